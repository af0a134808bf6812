import KVBasics
import KVClerk
import KVEventLoop
import KVLinks
import KVShardMap
import KVWire

/// Runs clerks and their event loop in one thread. Each request has a closure that is called in the
/// same thread with the result.
///
/// A clerk uses one connection per endpoint for many parallel requests. Several clerks act as
/// independent clients with their own connections and sessions, as a benchmark needs.
package final class ClerkLoop {
  package typealias Completion = (OperationID, ClerkOutcome) -> Void

  /// A clerk with its open requests.
  private struct Client {
    var clerk: Clerk
    var inputs: [LinkInput] = []
    var completions: [OperationID: Waiter] = [:]
    /// It has work before its deadline.
    var isDue = false
  }

  /// A closure that is itself an element of a collection is wrapped in a new one for each use.
  struct Waiter {
    let completion: Completion
  }

  private let loop: Loop
  private var certificates: ClientCertificates?
  @exclusivity(unchecked) private var clients: [Client]
  /// That of each client; `UInt64.max`: none. Each turn searches them, which must not copy the
  /// clerks.
  @exclusivity(unchecked) private var deadlines: [UInt64]
  @exclusivity(unchecked) private var due: [Int] = []
  @exclusivity(unchecked) private var links: [LinkInput] = []
  /// The result of the first connection attempts of all clerks.
  @exclusivity(unchecked) package private(set) var contact: FirstContact
  /// Requests that were neither completed nor cancelled.
  @exclusivity(unchecked) package private(set) var pendingCount = 0

  /// - Parameters:
  ///   - cluster: `nil`: that of the first node which answers.
  ///   - certificates: `nil`: no TLS.
  package init(
    endpoints: [String], cluster: ClusterID? = nil, clients count: Int = 1,
    settings: ClerkSettings = ClerkSettings(),
    limits: LoopLimits = .store, certificates: ClientCertificates? = nil
  ) {
    loop = Loop(limits: limits)
    self.certificates = certificates
    contact = FirstContact(to: endpoints)
    deadlines = Array(repeating: .max, count: count)
    var settings = settings
    settings.programVersion = programVersion
    clients = (0..<count).map { number in
      Client(
        clerk: Clerk(
          settings: settings, controllers: endpoints, cluster: cluster,
          portKind: PortKind(rawValue: UInt32(number)), seed: .random(in: .min ... .max)))
    }
    secure()
  }

  /// Applies to new connections.
  private func secure() {
    guard let certificates else { return }
    for number in clients.indices {
      loop.secure(PortKind(rawValue: UInt32(number)), opened: certificates.context)
    }
  }

  @inline(never)
  private func renewCertificates() {
    if certificates?.renew() ?? false { secure() }
  }

  /// Lets this object end ``wait(until:)``.
  package func watch(_ wakeup: Wakeup) { loop.watch(wakeup) }

  /// Lets these signals end it, too, instead of the process; see ``Loop/catchSignals(_:)``.
  package func catchSignals(_ numbers: [Int32]) { loop.catchSignals(numbers) }

  /// The signals since the last call.
  package func takeSignals() -> [Int32] { loop.takeSignals() }

  /// Why a node refused a clerk, unless another has accepted it since.
  package var turnedAway: Reason? { clients.lazy.compactMap(\.clerk.turnedAway).first }

  /// Why TLS handshakes with nodes have failed since the last call.
  package func takeFailedHandshakes() -> [String] { loop.takeFailedHandshakes() }

  package var configuration: Configuration? {
    clients.lazy.compactMap(\.clerk.configuration).max { $0.number < $1.number }
  }

  /// Submits a request. A later ``work()`` calls `completion` once, unless it is cancelled first.
  /// `deadline` is in monotonic nanoseconds, see ``Loop/now()``.
  @discardableResult
  package func submit(
    _ operation: ClerkOperation, client: Int = 0, deadline: UInt64, now: Moment = Loop.now(),
    completion: @escaping Completion
  ) -> OperationID {
    let id = clients[client].clerk.submit(operation, deadline: deadline, now: now)
    clients[client].completions[id] = Waiter(completion: completion)
    pendingCount += 1
    markDue(client)
    return id
  }

  /// Drops a request without calling its completion. A write may still be applied.
  package func cancel(_ id: OperationID, client: Int = 0) {
    guard clients[client].completions.removeValue(forKey: id) != nil else { return }
    pendingCount -= 1
    clients[client].clerk.cancel(id)
    markDue(client)
  }

  /// Waits for an event, at most until `deadline`.
  package func wait(until deadline: UInt64? = nil) {
    let earliest = due.isEmpty ? min(deadline ?? .max, deadlines.min() ?? .max) : 0
    loop.poll(until: earliest == .max ? nil : earliest, into: &links)
    // One poll reports only some hundred events, and no clerk must time out with its answer unread.
    for _ in 0..<clients.count / 128 {
      let count = links.count
      loop.poll(until: 0, into: &links)
      if links.count == count { break }
    }
  }

  /// Processes events, calls completions, and sends the resulting requests.
  package func work() {
    let now = Loop.now()
    for link in links {
      contact.note(link)
      let client = Int(link.connection.portKind.rawValue)
      clients[client].inputs.append(link)
      markDue(client)
    }
    links.removeAll(keepingCapacity: true)
    for client in deadlines.indices where deadlines[client] <= now.monotonic { markDue(client) }
    // The second round sends requests that completions submitted. A third could continue forever if
    // these fail at once and submit more.
    for _ in 0..<2 where !due.isEmpty {
      let round = due
      due.removeAll(keepingCapacity: true)
      for client in round { turn(client, now) }
    }
    loop.flush()
  }

  private func markDue(_ client: Int) {
    if clients[client].isDue { return }
    clients[client].isDue = true
    due.append(client)
  }

  private func turn(_ client: Int, _ now: Moment) {
    clients[client].isDue = false
    var inputs: [LinkInput] = []
    swap(&inputs, &clients[client].inputs)
    let effects = clients[client].clerk.turn(now, inputs)
    deadlines[client] = clients[client].clerk.nextDeadline ?? .max
    inputs.removeAll(keepingCapacity: true)
    swap(&inputs, &clients[client].inputs)
    contact.note(effects.links)
    let connects = effects.links.contains { if case .connect = $0 { true } else { false } }
    if connects { renewCertificates() }
    loop.perform(effects.links)
    for (id, outcome, _) in effects.finished {
      guard let waiter = clients[client].completions.removeValue(forKey: id) else { continue }
      pendingCount -= 1
      waiter.completion(id, outcome)
    }
  }
}
