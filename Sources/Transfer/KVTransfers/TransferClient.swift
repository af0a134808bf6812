import KVBackup
import KVBasics
import KVClerk
import KVShardMap
import KVStoreRequests

/// The world of a backup, restore, import or export: the process of `shardkv-cli`, or the
/// simulator. Times are monotonic nanoseconds.
package protocol TransferHost: AnyObject {
  typealias Finished = (operation: OperationID, outcome: ClerkOutcome)

  var now: Moment { get }
  func submit(_ operation: ClerkOperation, timeout: UInt64) -> OperationID
  /// Waits for outcomes, the end of an output or an interruption, at most until the deadline.
  /// Throws if the simulator has killed the process.
  func turn(until deadline: UInt64) throws(Failure) -> [Finished]
  /// Begins to write to a file or a pipe, which may block for any time. Turns go on meanwhile.
  /// There is one such output at a time.
  func beginOutput(_ write: @escaping () throws(Failure) -> Void)
  /// How that output has ended; `nil`: it has not ended yet.
  func takeOutputResult() -> Result<Void, Failure>?
  /// Whether the user has interrupted the command since the last call.
  func takeInterruption() -> Bool
  /// A number that no other call has returned, in any process.
  func randomNumber() -> UInt64
  /// Prints a line for the user.
  func say(_ message: String)
  /// Updates the progress line, if it is due.
  func show(progress: () -> String)
}

/// Sends the requests of a transfer, and waits for them. Times are nanoseconds.
package final class TransferClient {
  /// Enough for an election.
  static let roundTimeout = 2_000 * nanosecondsPerMillisecond

  let host: any TransferHost
  /// The time limit of one request.
  let timeout: UInt64
  /// How long a group may be unavailable.
  let patience: UInt64
  let bugs: PlantedBugs
  /// The newest known one.
  package private(set) var configuration: Configuration
  /// Outcomes that have arrived while others were awaited.
  private var unclaimed: [TransferHost.Finished] = []
  private var keepTimer: KeepTimer
  /// Open requests of ``keep(_:)``, whose outcomes are discarded.
  private var keeps: Set<OperationID> = []

  package init(
    _ host: any TransferHost, _ configuration: Configuration, timeout: UInt64, patience: UInt64,
    bugs: PlantedBugs = []
  ) {
    (self.host, self.configuration) = (host, configuration)
    (self.timeout, self.patience, self.bugs) = (timeout, patience, bugs)
    keepTimer = KeepTimer(now: host.now.monotonic)
  }

  var now: UInt64 { host.now.monotonic }
  var shards: [ShardID] { configuration.shards.indices.map { ShardID($0) } }

  /// See ``TransferHost/turn(until:)``.
  func turn(until deadline: UInt64) throws(Failure) -> [TransferHost.Finished] {
    defer { unclaimed = [] }
    return unclaimed.isEmpty ? try newOutcomes(until: deadline) : unclaimed
  }

  private func newOutcomes(until deadline: UInt64) throws(Failure) -> [TransferHost.Finished] {
    try host.turn(until: deadline).filter { keeps.remove($0.operation) == nil }
  }

  /// Sends the requests that let nodes keep their states, if these are due.
  /// - Returns: when they are due again.
  @discardableResult
  func keep(_ operations: () -> [ClerkOperation]) -> UInt64 {
    if keepTimer.fire(now: now) {
      for operation in operations() {
        keeps.insert(host.submit(operation, timeout: Self.roundTimeout))
      }
    }
    return keepTimer.deadline
  }

  /// Writes to a file or a pipe, however long that takes. Meanwhile open requests get their
  /// replies, so that a slow reader does not look like a silent node.
  /// - Parameter operations: see ``keep(_:)``.
  /// - Throws: the error of `output`. If the user interrupts, `output` may still be running.
  package func write(
    keeping operations: () -> [ClerkOperation] = { [] },
    _ output: @escaping () throws(Failure) -> Void
  ) throws(Failure) {
    host.beginOutput(output)
    while true {
      if let result = host.takeOutputResult() { return try result.get() }
      try checkInterruption()
      unclaimed += try newOutcomes(until: keep(operations))
    }
  }

  func checkInterruption() throws(Failure) {
    if host.takeInterruption() { throw Failure(.interrupted, "interrupted") }
  }

  /// Waits until this time. Throws if the user interrupts.
  package func pause(until deadline: UInt64) throws(Failure) {
    repeat {
      unclaimed += try newOutcomes(until: deadline)
      try checkInterruption()
    } while now < deadline
  }

  /// Sends requests together, and returns their outcomes in the same order.
  package func outcomes(of operations: [ClerkOperation], timeout: UInt64) throws(Failure)
    -> [ClerkOutcome]
  {
    let ids = operations.map { host.submit($0, timeout: timeout) }
    var open = Set(ids)
    var found: [OperationID: ClerkOutcome] = [:]
    while !open.isEmpty {
      for end in try newOutcomes(until: .max) {
        if open.remove(end.operation) == nil {
          unclaimed.append(end)
        } else {
          found[end.operation] = end.outcome
        }
      }
      try checkInterruption()
    }
    return ids.compactMap { found[$0] }
  }

  /// Sends store requests that are safe to repeat until each is answered or refused for good, or
  /// the ``patience`` is over.
  func results(of operations: [ClerkOperation]) throws(Failure) -> [Result<StoreResult, ClerkError>]
  {
    let moving = ClerkError(code: .unavailable, message: "a shard is not served now")
    var results = operations.map { _ in Result<StoreResult, ClerkError>.failure(moving) }
    var open = Array(operations.indices)
    let deadline = now + patience
    while true {
      let round = zip(open, try outcomes(of: open.map { operations[$0] }, timeout: timeout))
      open = []
      for (place, outcome) in round {
        switch try outcome.storeResult() {
        case .success(.elsewhere), .success(.restore(.elsewhere)): open.append(place)
        case .failure(let error) where error.code != .invalid && !error.isDenied:
          results[place] = .failure(error)
          open.append(place)
        case let result: results[place] = result
        }
      }
      if open.isEmpty || now >= deadline { return results }
      try pause(until: now + 100 * nanosecondsPerMillisecond)
    }
  }

  /// Tells nodes to drop a state. Waits only briefly, because they also do that by themselves.
  func release(_ operations: [ClerkOperation]) throws(Failure) {
    _ = try outcomes(of: operations, timeout: Self.roundTimeout / 10)
  }

  /// Asks where the shards are. If the controllers are down, the known owners stay.
  func refreshConfiguration() throws(Failure) {
    for outcome in try outcomes(of: [.query(nil)], timeout: Self.roundTimeout / 4) {
      learn(outcome)
    }
  }

  /// Takes the outcome of a query for the newest configuration.
  func learn(_ outcome: ClerkOutcome) {
    if case .reply(.configuration(let newer, _, _)) = outcome, newer.number > configuration.number {
      configuration = newer
    }
  }
}
