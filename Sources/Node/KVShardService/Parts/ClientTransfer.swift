import KVBackup
import KVBasics
import KVClerk
import KVPorts
import KVRedisCommands
import KVRedisPort
import KVShardMap

/// Sends an RDB file with all keys of the cluster to a client that has sent SYNC. The next piece
/// is fetched when the client can take it. There is one such client at a time.
struct ClientTransfer: Sendable {
  /// How long a group may be unavailable, in nanoseconds.
  private static let patience: UInt64 = 10_000 * nanosecondsPerMillisecond

  private struct Active: Sendable {
    let requester: Requester
    /// Stands before and after the file, whose length is not known in advance.
    let mark: [UInt8]
    var file: RDBTransfer
    var hasBegun: Bool = false
    /// The operations of the present round, and their outcomes so far.
    var round: [OperationID] = []
    var outcomes: [OperationID: ClerkOutcome] = [:]
  }

  /// At most one. An array keeps it out of the service, which each request touches.
  private var active: [Active] = []

  var isActive: Bool { !active.isEmpty }
  /// Whether a round is complete.
  var hasAnswers: Bool {
    active.contains { !$0.round.isEmpty && $0.outcomes.count == $0.round.count }
  }

  mutating func begin(
    _ options: TransferOptions, for requester: Requester, _ port: inout RedisPort, seed: UInt64,
    now: UInt64
  ) {
    guard active.isEmpty else {
      return Self.refuse(requester, "this node is sending a file to another client", &port)
    }
    var random: SeededGenerator = SeededGenerator(seed: seed)
    let mark: [UInt8] = (0..<40).map { _ in Array("0123456789abcdef".utf8)[random.next(in: 0..<16)]
    }
    let file: RDBTransfer = RDBTransfer(
      .redis, hasKeys: options.wantsKeys, patience: Self.patience, seed: random.next(), now: now)
    active = [Active(requester: requester, mark: mark, file: file)]
  }

  mutating func answered(_ operation: OperationID, _ outcome: ClerkOutcome) {
    if active.first?.round.contains(operation) == true { active[0].outcomes[operation] = outcome }
  }

  /// Passes on what has arrived, and asks for more.
  mutating func advance(
    _ configuration: Configuration, _ port: inout RedisPort, _ clerk: inout Clerk, _ now: Moment
  ) {
    guard active.first?.outcomes.count == active.first?.round.count, var one = active.popLast()
    else { return }
    let goesOn: Bool =
      port.takesPart(one.requester) != nil && Self.deliver(&one, &port, now: now.monotonic)
    let deadline: UInt64 = now.monotonic + RDBTransfer.timeout
    for operation in one.file.takeReleases(isOver: !goesOn) {
      clerk.submit(operation, for: .nobody, deadline: deadline, now: now)
    }
    guard goesOn else { return }
    if port.takesPart(one.requester) == true {
      one.round = one.file.nextRound(configuration, now: now.monotonic).map {
        clerk.submit($0, for: .transfer, deadline: deadline, now: now)
      }
    }
    active = [one]
  }

  /// - Returns: whether more follows.
  private static func deliver(_ one: inout Active, _ port: inout RedisPort, now: UInt64) -> Bool {
    if one.round.isEmpty { return true }
    let outcomes: [ClerkOutcome] = one.round.compactMap { one.outcomes[$0] }
    (one.round, one.outcomes) = ([], [:])
    do {
      var bytes: [UInt8] = try one.file.take(outcomes, now: now)
      if bytes.isEmpty { return true }
      if !one.hasBegun { bytes = "$EOF:".utf8 + one.mark + [0x0D, 0x0A] + bytes }
      one.hasBegun = true
      port.answer(
        one.requester, part: one.file.isDone ? bytes + one.mark : bytes, isLast: one.file.isDone)
      return !one.file.isDone
    } catch {
      port.log(LogEvent(.warning, "cannot send an RDB file: \(error.message)"))
      if one.hasBegun {
        port.loseAnswer(one.requester)
      } else {
        refuse(one.requester, error.message, &port)
      }
      return false
    }
  }

  private static func refuse(_ requester: Requester, _ reason: String, _ port: inout RedisPort) {
    let line: [UInt8] = "-ERR \(reason)".utf8.map { max($0, UInt8(ascii: " ")) }
    port.answer(requester, part: line + [0x0D, 0x0A], isLast: true)
  }
}
