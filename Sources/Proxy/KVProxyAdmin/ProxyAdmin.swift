import KVAdmin
import KVBalancing
import KVBasics
import KVHTTP
import KVLinks
import KVPorts
import KVProxy

/// The admin port of a proxy, which serves its status and changes its backends over HTTP.
///
/// This is a value that one thread drives, for the connections at ``Links/PortKind/http``:
///
///     admin.beginTurn(now)
///     for link in inputs { admin.handle(link) }
///     while let order = admin.next() { … }
///     admin.flush(into: &links, &events)
///
/// Workers take their inputs in order, so a report that is requested after a change includes it.
package struct ProxyAdmin: Sendable {
  /// What the program has to do.
  package enum Order: Hashable, Sendable {
    /// Ask every worker for its report, and pass all reports together to ``informed(_:process:)``.
    /// The next order of this kind comes only after that.
    case report
    /// Send this change to every worker.
    case change(BackendOrder)
  }

  /// The caller may change these at any time.
  package var facts: ProxyFacts

  private var access: AdminAccess
  private var port: HTTPPort<AdminRequest>
  /// Requests that need reports of the workers. There are at most as many as clients.
  private(set) var waiting: [Question] = []
  /// The requests that the present round of reports is for; `nil`: there is none.
  private var asking: [Question]?
  /// Changes for the workers, in order.
  private var changes = Queue<BackendOrder>()
  private var events: [LogEvent] = []

  private static let dashboard = Dashboard.page(EmbeddedFiles.index_html)

  struct Question: Sendable {
    let requester: Requester
    /// The client's address and port.
    let from: String
    /// The change to make, once it is known that the backend exists.
    var change: BackendChange?
  }

  package init(_ settings: ProxyAdminSettings, _ facts: ProxyFacts) {
    self.facts = facts
    access = AdminAccess(settings)
    port = HTTPPort(settings.clients)
  }

  /// Applies the new rules of access. The other settings only apply from the start.
  package mutating func change(_ settings: ProxyAdminSettings) { access = AdminAccess(settings) }

  /// Call this once at the beginning of each turn.
  package mutating func beginTurn(_ now: Moment) { port.beginTurn(now) }

  /// Takes an event of a connection at ``Links/PortKind/http``.
  package mutating func handle(_ link: LinkInput) { port.handle(link) }

  /// The next order for the program; `nil`: no more in this turn.
  package mutating func next() -> Order? {
    port.isDraining = facts.isDraining
    let access = access
    while let request = port.next({ head, isRemote throws(HTTPError) in
      try access.admit(head, isRemote: isRemote)
    }) {
      execute(request)
    }
    if let change = changes.popFirst() { return .change(change) }
    guard asking == nil, !waiting.isEmpty else { return nil }
    asking = waiting
    waiting = []
    return .report
  }

  /// Takes the result of ``Order/report``: one report from each worker, in any order.
  ///
  /// - Parameter process: the resources that the process uses; `nil`: not measured.
  package mutating func informed(_ reports: [WorkerReport], process: ProcessReading? = nil) {
    let questions = asking ?? []
    asking = nil
    let status = ProxyStatus(facts, reports, process, time: port.now.wall)
    for question in questions { answer(question, status) }
  }

  /// Returns what must be done on connections, and the new log lines.
  package mutating func flush(into links: inout [LinkEffect], _ events: inout [LogEvent]) {
    events += self.events
    self.events.removeAll()
    port.flush(into: &links, &events)
  }

  /// Whether another turn must follow at once.
  package var wantsTurn: Bool {
    port.wantsTurn || !changes.isEmpty || asking == nil && !waiting.isEmpty
  }
  /// When a turn is needed even without an event, in monotonic nanoseconds; `.max`: never.
  package var deadline: UInt64 { port.deadline }

  /// Answers a request that needs no worker, or keeps it for the next report.
  private mutating func execute(_ request: HTTPPort<AdminRequest>.Request) {
    var question = Question(requester: request.requester, from: request.from)
    switch request.resource {
    case .settings(let isPretty):
      port.respond(.success(.json(facts.settings, isPretty: isPretty)), to: request.requester)
      return
    case .dashboard:
      port.respond(.success(.dashboard(Self.dashboard)), to: request.requester)
      return
    case .change(let address, let change, isPretty: _):
      do throws(HTTPError) {
        question.change = try BackendChange(address, change, body: request.body)
      } catch {
        port.respond(.failure(error), to: request.requester)
        return
      }
    case .liveness, .readiness, .health, .status, .metrics, .backends: break
    }
    // Clients may leave while a worker hangs.
    if waiting.count >= port.limits.table.clientsMax {
      let port = port
      waiting.removeAll { !port.isWaiting($0.requester) }
    }
    waiting.append(question)
  }

  private mutating func answer(_ question: Question, _ status: ProxyStatus) {
    var isWanted = false
    port.answer(question.requester) { request throws(HTTPError) in
      guard let change = question.change else { return try request.response(status) }
      try status.check(change.address)
      isWanted = true
      return nil
    }
    guard isWanted, let change = question.change else { return }
    changes.append(change.order)
    let before = status.backends(at: change.address).map(\.words).joined(separator: ", ")
    events.append(
      LogEvent(
        .info, "admin client \(question.from) \(change.words), which was \(before)",
        audit: .administration))
    // The response shows the result of the change.
    waiting.append(Question(requester: question.requester, from: question.from))
  }
}
