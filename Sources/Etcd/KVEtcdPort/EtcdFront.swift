import KVBasics
import KVClerk
import KVEtcdMessages

/// A call of one client, from its beginning to its end.
package struct CallID: Hashable, Comparable, Sendable {
  fileprivate let number: UInt64
  package static func < (left: Self, right: Self) -> Bool { left.number < right.number }
}

/// Serves etcd's API at one node, for all namespaces of the cluster. It knows messages of Protocol
/// Buffers, but not how they travel.
///
/// 1. ``begin(_:in:mayWrite:)``, ``receive(_:for:)`` and ``endRequests(of:)`` take a call.
/// 2. ``advance(_:now:)`` sends what calls need through the clerk, and ``answered(_:_:)`` takes the
///    results.
/// 3. ``next()`` returns the responses, as fast as the caller asks for them.
package struct EtcdFront: Sendable {
  package struct Settings: Sendable {
    /// The tag of its operations at the clerk.
    package let tag: UInt8
    /// For the headers of responses.
    package var cluster: UInt64 = 1
    package var member: UInt64 = 1
    /// How long it looks for a leader and waits for its answer, in nanoseconds.
    package var timeout: UInt64 = 5_000 * nanosecondsPerMillisecond
    package var bugs: PlantedBugs = []

    package init(tag: UInt8) { self.tag = tag }
  }

  package enum Output: Sendable {
    case message(CallID, [UInt8])
    /// The last output of a call that was not canceled; `nil`: it has succeeded.
    case end(CallID, EtcdError?)
  }

  /// The first version whose reports of progress Kubernetes trusts.
  package static let version: String = "3.5.13"
  package static let clusterVersion: String = "3.5.0"
  /// Above so many operations in progress, or so many bytes of them and of unfinished answers,
  /// requests are refused.
  package static let operationsMax: Int = 16_384
  package static let heldBytesMax: Int = 256 << 20

  private struct Call: Sendable {
    let method: EtcdMethod
    let name: NamespaceName
    let mayWrite: Bool
    var unanswered: Int = 0
    var hasAllRequests: Bool = false
    var pages: PagedRange?
  }

  private enum Purpose: Sendable {
    case call(CallID)
    case watch(Watches.Question)
  }

  private let settings: Settings
  private var random: SeededGenerator
  private var calls: [CallID: Call] = [:]
  private var batches: OperationBatches<Purpose> = OperationBatches()
  private var pageBytes: Int = 0
  private var outputs: Queue<Output> = Queue()
  /// Those of each namespace that has had watchers here.
  private var watches: [Watches] = []
  /// Which of these comes next; 0 stands for ``outputs``.
  private var turn: Int = 0
  package private(set) var callCount: UInt64 = 0

  package init(_ settings: Settings, seed: UInt64) {
    (self.settings, random) = (settings, SeededGenerator(seed: seed))
  }

  package var watcherCount: Int { watches.reduce(0) { $0 + $1.watcherCount } }
  /// About how many bytes of memory it holds for clients.
  package var heldBytes: Int { watches.reduce(batches.bytes + pageBytes) { $0 + $1.bytes } }
  /// Whether ``advance(_:now:)`` or ``next()`` has something to do.
  package var hasWork: Bool {
    batches.hasUnsent || !outputs.isEmpty || watches.contains(where: \.hasWork)
  }

  /// The term is a constant: that of the group can fall when the namespace moves, and Patroni would
  /// then take all nodes for stale.
  package func header(revision: Int64) -> ResponseHeader {
    var header: ResponseHeader = ResponseHeader()
    (header.cluster, header.member) = (settings.cluster, settings.member)
    (header.revision, header.term) = (revision, 1)
    return header
  }

  // Calls.

  package mutating func begin(_ method: EtcdMethod, in name: NamespaceName, mayWrite: Bool)
    -> CallID
  {
    callCount += 1
    let id: CallID = CallID(number: callCount)
    calls[id] = Call(method: method, name: name, mayWrite: mayWrite)
    if method == .watch { watches[place(of: name)].open(id) }
    return id
  }

  private mutating func place(of name: NamespaceName) -> Int {
    if let place = watches.firstIndex(where: { $0.name == name }) { return place }
    watches.append(Watches(name, header: header(revision: 0), bugs: settings.bugs))
    return watches.count - 1
  }

  package mutating func receive(_ message: [UInt8], for id: CallID) {
    guard let call = calls[id] else { return }
    do throws(EtcdError) {
      guard message.count <= EtcdLimits.requestBytesMax else { throw .requestTooLarge }
      guard batches.count < Self.operationsMax, batches.bytes + pageBytes < Self.heldBytesMax
      else { throw .tooManyRequests }
      if call.method == .watch {
        let request: WatchRequest = try WatchRequest(protobuf: message)
        return try watches[place(of: call.name)].take(request, bytes: message.count, of: id)
      }
      let operation: NamespaceOperation = try call.method.operation(for: message) {
        Int64(random.next() >> 1 | 1)
      }
      guard call.mayWrite || !operation.isWrite else { throw .permissionDenied }
      calls[id]?.unanswered += 1
      ask(operation, in: call.name, bytes: message.count, for: .call(id))
    } catch {
      end(id, with: error)
    }
  }

  /// The client sends no more requests. The call ends when they are answered, and its watchers are
  /// gone.
  package mutating func endRequests(of id: CallID) {
    guard let call = calls[id] else { return }
    if call.method == .watch { return watches[place(of: call.name)].endRequests(of: id) }
    calls[id]?.hasAllRequests = true
    if call.unanswered == 0 { end(id, with: nil) }
  }

  /// Whether the client of a call reads too slowly. Its watchers get no events meanwhile.
  package mutating func setCongested(_ id: CallID, _ isCongested: Bool) {
    guard let call = calls[id], call.method == .watch else { return }
    watches[place(of: call.name)].setCongested(id, isCongested)
  }

  /// Ends a call with this result.
  package mutating func end(_ id: CallID, with error: EtcdError?) {
    if cancel(id) { outputs.append(.end(id, error)) }
  }

  /// Forgets a call whose client has left. Its write may still be applied.
  /// - Returns: whether it was in progress.
  @discardableResult
  package mutating func cancel(_ id: CallID) -> Bool {
    guard let call = calls.removeValue(forKey: id) else { return false }
    pageBytes -= call.pages?.bytes ?? 0
    if call.method == .watch { watches[place(of: call.name)].close(id) }
    return true
  }

  /// The next response or end of a call. Watchers and other calls take turns.
  package mutating func next() -> Output? {
    for _ in 0...watches.count {
      turn = (turn + 1) % (watches.count + 1)
      guard let output = turn == 0 ? outputs.popFirst() : watches[turn - 1].next() else { continue }
      if turn > 0, case .end(let id, _) = output { calls[id] = nil }
      return output
    }
    return nil
  }

  // The leaders.

  private mutating func ask(
    _ operation: NamespaceOperation, in name: NamespaceName, bytes: Int, for purpose: Purpose
  ) {
    batches.add(.init(name: name, operation: operation, bytes: bytes + 256, purpose: purpose))
  }

  package mutating func advance(_ clerk: inout Clerk, now: Moment) {
    for place in watches.indices {
      for (question, operation) in watches[place].advance(now: now.monotonic) {
        ask(operation, in: watches[place].name, bytes: 0, for: .watch(question))
      }
    }
    batches.send(settings, &clerk, now: now)
  }

  /// Takes the outcome of an operation of the clerk.
  package mutating func answered(_ operation: OperationID, _ outcome: ClerkOutcome) {
    let ended: [(OperationBatches<Purpose>.Item, NamespaceResult)] = batches.answered(
      operation, outcome
    ) { [calls] in
      if case .call(let id) = $0 { calls[id] != nil } else { true }
    }
    for (item, result) in ended {
      switch item.purpose {
      case .watch(let question): watches[place(of: item.name)].take(result, for: question)
      case .call(let id):
        do {
          try take(result, of: item.operation, for: id)
        } catch {
          end(id, with: error)
        }
      }
    }
  }

  private mutating func take(
    _ result: NamespaceResult, of operation: NamespaceOperation, for id: CallID
  ) throws(EtcdError) {
    if case .page = result.outcome, calls[id]?.pages == nil, case .keys(let keys) = operation {
      calls[id]?.pages = keys.range.map(PagedRange.init)
    }
    if var pages = calls[id]?.pages.take() { return try take(result, &pages, for: id) }
    switch (result.outcome, operation) {
    case (.response(let body), .status):
      var status: StatusResponse = try StatusResponse(protobuf: body)
      (status.version, status.term) = (Array(Self.version.utf8), header(revision: 0).term)
      respond(status.protobuf, revision: result.revision, to: id)
    case (.response(let body), _): respond(body, revision: result.revision, to: id)
    case (.failure(let error), _): throw error
    default: throw EtcdError(.internal, "shardkv: the leader has answered another request")
    }
  }

  private mutating func take(_ result: NamespaceResult, _ pages: inout PagedRange, for id: CallID)
    throws(EtcdError)
  {
    pageBytes -= pages.bytes
    switch try pages.take(result) {
    case .done(let body, let revision): respond(body, revision: revision, to: id)
    case .ask(let request):
      guard let name = calls[id]?.name, pageBytes + pages.bytes < Self.heldBytesMax else {
        throw .tooManyRequests
      }
      var keys: RequestOp = RequestOp()
      keys.range = request
      ask(.keys(keys), in: name, bytes: request.key.count + request.rangeEnd.count, for: .call(id))
      pageBytes += pages.bytes
      calls[id]?.pages = pages
    }
  }

  private mutating func respond(_ body: [UInt8], revision: Int64, to id: CallID) {
    guard let call = calls[id] else { return }
    var head: HeaderResponse = HeaderResponse()
    head.header = header(revision: revision)
    outputs.append(.message(id, head.protobuf + body))
    calls[id]?.unanswered -= 1
    if call.unanswered == 1, call.hasAllRequests { end(id, with: nil) }
  }
}
