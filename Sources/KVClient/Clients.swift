import KVAccess
import KVBasics
import KVClerk
import KVEventLoop
import KVShardMap
import KVWire

/// Several independent clerks with their own connections. Results arrive in batches.
///
/// Use it in one thread only.
package final class Clients {
  /// A completed operation.
  package struct Finished {
    package var client: Int
    package var operation: OperationID
    package var outcome: ClerkOutcome
  }

  private let host: ClerkLoop
  @exclusivity(unchecked) private var finished: [Finished] = []
  /// One for each clerk.
  private var waiters: [ClerkLoop.Waiter] = []
  package private(set) var now: Moment
  /// Whether to retry host names that do not exist, because they may be created soon.
  private let waitsForHosts: Bool
  /// The message about silent controllers was printed.
  package var hasToldOfSilence = false

  package init(
    count: Int, controllers: [String], certificates: ClientCertificates? = nil,
    waitsForHosts: Bool = false, credentials: Credentials? = nil
  ) {
    var settings = ClerkSettings()
    settings.credentials = credentials
    settings.awaitsLongReads = true
    host = ClerkLoop(
      endpoints: controllers, clients: count, settings: settings, certificates: certificates)
    self.waitsForHosts = waitsForHosts
    now = Loop.now()
    waiters = (0..<count).map { client in
      ClerkLoop.Waiter { [unowned self] in
        finished.append(Finished(client: client, operation: $0, outcome: $1))
      }
    }
  }

  /// Queues an operation for a clerk. The next ``turn(until:)`` sends it. Its time counts from this
  /// call, because the caller may have worked for long since the last turn.
  package func submit(_ operation: ClerkOperation, client: Int = 0, timeout: UInt64) -> OperationID
  {
    submit(operation, client: client, timeout: timeout, from: Loop.now())
  }

  /// The same for a caller that has just read the clock.
  package func submit(_ operation: ClerkOperation, client: Int, timeout: UInt64, from now: Moment)
    -> OperationID
  {
    host.submit(
      operation, client: client, deadline: now.monotonic.addingClamped(timeout), now: now,
      completion: waiters[client].completion)
  }

  /// Sends queued operations and waits for an event or `deadline` (monotonic nanoseconds). Returns
  /// completed operations.
  package func turn(until deadline: UInt64) -> [Finished] {
    host.work()
    host.wait(until: finished.isEmpty ? (deadline == .max ? nil : deadline) : 0)
    now = Loop.now()
    host.work()
    defer {
      let count = finished.count
      finished = []
      if count > 1 { finished.reserveCapacity(count) }
    }
    return finished
  }

  /// These signals end a wait instead of the process.
  package func catchSignals(_ numbers: [Int32]) { host.catchSignals(numbers) }

  /// Lets another thread end a wait.
  package func watch(_ wakeup: Wakeup) { host.watch(wakeup) }

  /// The signals since the last call.
  package func takeSignals() -> [Int32] { host.takeSignals() }

  /// Whether a connection to an endpoint was ever open.
  package var isInContact: Bool { host.contact.isMade }

  /// Why no endpoint has been reached yet.
  package var problem: String? { host.contact.problem }
  /// Why a node refused this program.
  package var turnedAway: Reason? { host.turnedAway }

  /// Why TLS handshakes with nodes have failed since the last call.
  package func takeFailedHandshakes() -> [String] { host.takeFailedHandshakes() }

  /// Why waiting is useless, because no endpoint can be reached; `nil`: it may help.
  package var lack: String? {
    host.contact.isWithoutHost && !waitsForHosts ? host.contact.problem : nil
  }

  package var configuration: Configuration? { host.configuration }

  /// Executes one operation. Returns early if no endpoint's host name exists.
  package func run(_ operation: ClerkOperation, client: Int = 0, timeout: UInt64) -> ClerkOutcome {
    now = Loop.now()
    let wanted = submit(operation, client: client, timeout: timeout)
    while true {
      for end in turn(until: .max) where end.client == client && end.operation == wanted {
        guard case .failed(var error) = end.outcome, let problem = host.contact.problem else {
          return end.outcome
        }
        error.message += ": \(problem)"
        return .failed(error)
      }
      if let lack {
        host.cancel(wanted, client: client)
        return .failed(ClerkError(code: .unavailable, message: lack))
      }
    }
  }

  /// Waits, unless this would exceed `deadline`, in monotonic nanoseconds.
  /// - Returns: whether it has waited.
  @discardableResult
  package func pause(milliseconds: UInt64, before deadline: UInt64 = .max) -> Bool {
    let end = now.monotonic + milliseconds * nanosecondsPerMillisecond
    guard end < deadline else { return false }
    while now.monotonic < end { _ = turn(until: end) }
    return true
  }

  /// Requests the status of nodes. Returns only those that answer.
  package func statuses(
    of addresses: [String], timeout: UInt64
  ) -> [(address: String, status: NodeStatus)] {
    let outcomes = runAll(addresses.map { .status(address: $0) }, timeout: timeout)
    return zip(addresses, outcomes).compactMap { address, outcome in
      if case .reply(.status(let status)) = outcome { (address, status) } else { nil }
    }
  }

  /// Executes several operations at the same time. Returns the outcomes in the same order.
  package func runAll(_ operations: [ClerkOperation], timeout: UInt64) -> [ClerkOutcome] {
    measureAll(operations, timeout: timeout).map(\.outcome)
  }

  /// As ``runAll(_:timeout:)``, with the time until each outcome.
  package func measureAll(
    _ operations: [ClerkOperation], timeout: UInt64
  ) -> [(outcome: ClerkOutcome, nanoseconds: UInt64)] {
    now = Loop.now()
    let start = now.monotonic
    let wanted = operations.map { submit($0, timeout: timeout) }
    var outcomes = [(ClerkOutcome, UInt64)?](repeating: nil, count: operations.count)
    var open = operations.count
    while open > 0 {
      for end in turn(until: .max) {
        guard let index = wanted.firstIndex(of: end.operation) else { continue }
        outcomes[index] = (end.outcome, now.monotonic - start)
        open -= 1
      }
    }
    return outcomes.compactMap(\.self)
  }
}
