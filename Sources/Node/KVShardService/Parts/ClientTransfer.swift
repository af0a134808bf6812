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
    var file: CutStream
    var keepTimer: KeepTimer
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

  /// - Returns: the refusal, if the transfer cannot begin.
  mutating func begin(
    _ options: TransferOptions, for requester: Requester, seed: UInt64, now: UInt64
  ) -> LongAnswerStep? {
    guard active.isEmpty else {
      return Self.refusal("this node is sending a file to another client", for: requester)
    }
    var random: SeededGenerator = SeededGenerator(seed: seed)
    let mark: [UInt8] = (0..<40).map { _ in Array("0123456789abcdef".utf8)[random.next(in: 0..<16)]
    }
    let file: CutStream = CutStream(
      .redis, hasKeys: options.wantsKeys, patience: Self.patience, seed: random.next(), now: now)
    active = [Active(requester: requester, mark: mark, file: file, keepTimer: KeepTimer(now: now))]
    return nil
  }

  mutating func answered(_ operation: OperationID, _ outcome: ClerkOutcome) {
    if active.first?.round.contains(operation) == true { active[0].outcomes[operation] = outcome }
  }

  /// Returns what has arrived for the client, and asks for more.
  mutating func advance(
    _ configuration: Configuration, _ port: RedisPort, _ clerk: inout Clerk, _ now: Moment
  ) -> (step: LongAnswerStep?, warning: String?) {
    guard active.first?.outcomes.count == active.first?.round.count, var one = active.popLast()
    else { return (nil, nil) }
    let takesPart = port.takesPart(one.requester)
    var step: LongAnswerStep?
    var warning: String?
    do {
      if takesPart != nil { step = try Self.nextPart(&one, now: now.monotonic) }
    } catch {
      warning = "cannot send an RDB file: \(error.message)"
      step = one.hasBegun ? .lost(one.requester) : Self.refusal(error.message, for: one.requester)
    }
    let isOver = takesPart == nil || warning != nil || one.file.isDone
    let deadline = now.monotonic + CutStream.timeout
    let keeps = !isOver && one.keepTimer.fire(now: now.monotonic) ? one.file.keeps : []
    for operation in one.file.takeReleases(isOver: isOver) + keeps {
      clerk.submit(operation, for: .nobody, deadline: deadline, now: now)
    }
    if !isOver, takesPart == true {
      one.round = one.file.nextRound(configuration, now: now.monotonic).map {
        clerk.submit($0, for: .transfer, deadline: deadline, now: now)
      }
    }
    if !isOver { active = [one] }
    return (step, warning)
  }

  private static func nextPart(_ one: inout Active, now: UInt64) throws(Failure) -> LongAnswerStep?
  {
    if one.round.isEmpty { return nil }
    let outcomes = one.round.compactMap { one.outcomes[$0] }
    (one.round, one.outcomes) = ([], [:])
    var bytes = try one.file.take(outcomes, now: now)
    if bytes.isEmpty { return nil }
    if !one.hasBegun { bytes = "$EOF:".utf8 + one.mark + [0x0D, 0x0A] + bytes }
    one.hasBegun = true
    return .part(one.file.isDone ? bytes + one.mark : bytes, isLast: one.file.isDone, one.requester)
  }

  private static func refusal(_ reason: String, for requester: Requester) -> LongAnswerStep {
    let line = "-ERR \(reason)".utf8.map { max($0, UInt8(ascii: " ")) }
    return .part(line + [0x0D, 0x0A], isLast: true, requester)
  }
}
