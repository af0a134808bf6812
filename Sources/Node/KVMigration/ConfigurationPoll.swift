import KVBasics
import KVShardMap
import ShardKV

/// When a leader asks the controllers for the next configuration, and what it tells them in the
/// same request. Times are monotonic nanoseconds.
struct ConfigurationPoll: Sendable {
  /// The leader of the controllers may change, and forget what it has not proposed.
  private static let reportsOfAMove = 20
  /// The time between two requests for a configuration that is expected soon.
  private static let shortPause = 5 * nanosecondsPerMillisecond
  private static let postponement = 300 * nanosecondsPerMillisecond

  private(set) var next: UInt64 = 0
  /// The loads to report next.
  var loads: [ShardLoad]?
  /// The health of the group, until the controllers have it.
  var health: GroupHealth?
  /// Finished moves, and how often each will still be reported.
  private var moves: [(move: FinishedMove, reportsLeft: Int)] = []
  /// The newest configuration in which another group waits for a shard of this one.
  private var awaitedAt = ConfigNumber.zero
  /// A configuration that waits for such a group, and the time at which this began.
  private var postponed: (number: ConfigNumber, since: UInt64)?

  mutating func askNow() { next = 0 }
  mutating func askSoon(now: UInt64) { next = now + Self.shortPause }

  /// Whether to ask now. The next request then follows after about `pause`: chance keeps the
  /// requests of many groups apart, which would otherwise coincide after a common pause.
  mutating func begin(now: UInt64, pause: Int, _ random: inout SeededGenerator) -> Bool {
    guard now >= next else { return false }
    next = now + UInt64(random.next(in: pause * 3 / 4...pause * 5 / 4))
    return true
  }

  mutating func add(_ finished: [FinishedMove]) {
    moves += finished.map { ($0, Self.reportsOfAMove) }
  }

  /// The content of one report.
  mutating func takeNews() -> (moves: [FinishedMove], loads: [ShardLoad]?) {
    defer {
      loads = nil
      moves = moves.filter { $0.reportsLeft > 1 }.map { ($0.move, $0.reportsLeft - 1) }
    }
    return (moves.map(\.move), loads)
  }

  /// Another group has reached this configuration, and waits for a shard that it takes from here.
  mutating func noteTaker(at number: ConfigNumber) {
    askNow()
    awaitedAt = max(awaitedAt, number)
  }

  /// Whether to stay in the present configuration for a moment. The next one moves a shard to a
  /// group that has a copy but does not know that configuration yet, so no group would serve the
  /// shard until then.
  mutating func waitsForTaker(_ next: Configuration, _ machine: ShardGroupMachine, now: UInt64)
    -> Bool
  {
    guard awaitedAt < next.number,
      machine.lent.contains(where: { next.owner(of: $0.shard) != machine.group })
    else { return false }
    if postponed?.number != next.number { postponed = (next.number, now) }
    return now < (postponed?.since ?? 0) + Self.postponement
  }
}

extension GroupReport {
  /// Adds what the controllers need from the state of the group.
  /// - Parameter newest: the newest configuration that they have sent.
  mutating func addFacts(
    of machine: ShardGroupMachine, beyond newest: Configuration?, room: ShardRoom
  ) {
    if machine.datedEviction.changedAt > newest?.goal.evictionChangedAt ?? 0 {
      eviction = machine.datedEviction
    }
    guard loads != nil, machine.layout.mapping == .databases else { return }
    self.room = room.bytes().map { UInt64(clamping: $0) }
    for shard in machine.report() where shard.isOwned {
      sizes[shard.shard] = UInt64(clamping: shard.bytes)
    }
  }
}
