import Backup
import Basics
import Clerk
import Cuts
import KVClient
import ShardMap

/// Backups that show all shards at one moment.
extension App {
  /// The time limit of a round, which is enough for an election.
  private static let roundTimeout = 2_000 * nanosecondsPerMillisecond

  /// Executes the run with a cut, and again with a new one if that is lost.
  /// - Returns: why that is not possible, and the run is unchanged; `nil`: the run is done.
  func executeAtOneMoment(
    _ run: inout BackupRun, _ output: BackupOutput, _ policy: consuming CutPolicy
  ) throws(Failure) -> String? {
    while true {
      let decision: CutPolicy.Decision
      let attempt = CutAttempt(
        ticket: .random(in: .min ... .max), run.configuration,
        pauseMilliseconds: policy.pauseMilliseconds)
      switch try execute(attempt) {
      case .failure(let failure):
        decision = policy.decide(after: failure, now: clients.now.monotonic)
      case .success(let cut):
        defer { release(cut.operations(.release)) }
        var reading = run
        reading.cut = cut
        try execute(&reading, output)
        guard let loss = reading.lossOfCut else {
          run = reading
          return nil
        }
        Console.message("Starting again, because a part of the backup's moment is lost: \(loss)")
        decision = policy.decide(afterLoss: loss, now: clients.now.monotonic)
      }
      switch decision {
      case .giveUp(let reason): return reason
      case .fail(let shard, let problem):
        throw Failure(.unavailable, BackupRun.unreadable(shard, problem))
      case .retry(let time):
        while clients.now.monotonic < time { _ = try turnOfBackup(until: time) }
      }
      // Shards may have moved. If the controllers are down, the known owners are tried again.
      _ = try outcomes(of: [.query(nil)], timeout: Self.roundTimeout / 4)
      run.learn(clients.configuration ?? run.configuration)
    }
  }

  private func execute(_ attempt: consuming CutAttempt) throws(Failure)
    -> Result<ConsistentCut, CutFailure>
  {
    while true {
      let answers = try outcomes(of: attempt.operations, timeout: Self.roundTimeout)
      do {
        if let cut = try attempt.take(answers) { return .success(cut) }
      } catch {
        release(attempt.releases)
        return .failure(error)
      }
    }
  }

  /// Waits only briefly, because a node that does not get these gives its state up by itself.
  func release(_ operations: [ClerkOperation]) {
    var open = Set(operations.map { clients.submit($0, timeout: Self.roundTimeout / 10) })
    while !open.isEmpty { open.subtract(clients.turn(until: .max).map(\.operation)) }
  }

  /// Sends requests together, and returns their outcomes in the same order.
  func outcomes(of operations: [ClerkOperation], timeout: UInt64) throws(Failure)
    -> [ClerkOutcome]
  {
    let ids = operations.map { clients.submit($0, timeout: timeout) }
    var found: [OperationID: ClerkOutcome] = [:]
    while !ids.allSatisfy({ found[$0] != nil }) {
      for end in try turnOfBackup(until: .max) { found[end.operation] = end.outcome }
    }
    return ids.compactMap { found[$0] }
  }
}
