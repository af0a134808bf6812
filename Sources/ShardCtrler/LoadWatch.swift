import KVBalancing
import KVShardMap

/// The smoothed loads of all shards, and for how long they have been unevenly distributed.
///
/// This is the memory of one leader and is not replicated: the next leader first watches for a
/// while. Times are monotonic nanoseconds.
struct LoadWatch: Sendable {
  /// The time between two checks.
  static let interval: UInt64 = 1_000_000_000
  /// After this time a measurement has lost two thirds of its weight.
  private static let memory: UInt64 = 10_000_000_000
  /// All checks must have the same result for this long before it counts.
  private static let patience: UInt64 = 12_000_000_000
  /// For this long after a move, the new owner measures too little load for the shard.
  private static let settling: UInt64 = 60_000_000_000
  /// The most moves that begin in one minute.
  private static let movesPerMinuteMax = 8
  private static let minute: UInt64 = 60_000_000_000
  /// Once the groups are found to be even, they must differ by this many more shares than usual, so
  /// that small variations near the limit do not cause moves.
  private static let calmness = 0.05

  private struct Shard {
    var owner: GroupID
    var measured: Double
    /// The cost when the shard changed its owner, which counts until `settledAt` if it is higher.
    var before = 0.0
    var settledAt: UInt64 = 0
    var cost: Double
  }

  /// Empty before the first check.
  private var shards: [Shard] = []
  private var lastLook: UInt64 = 0
  /// The latest result, and since when it has been the same.
  private var finding: (isEven: Bool, since: UInt64)?
  private var isCalm = false
  /// The start times of the latest moves.
  private var begun: [UInt64] = []

  /// The cost of each shard for its group; `nil`: unknown.
  var costs: [Double]? { shards.isEmpty ? nil : shards.map(\.cost) }

  /// Takes the measurements of the owners, by shard.
  mutating func look(_ measured: [Double], _ configuration: Configuration, now: UInt64) {
    let owners = configuration.shards.map(\.owner)
    if shards.isEmpty {
      shards = zip(owners, measured).map { Shard(owner: $0, measured: $1, cost: $1) }
    }
    let passed = Double(now - lastLook)
    let weight = passed / (passed + Double(Self.memory))
    for place in shards.indices {
      var shard = shards[place]
      if shard.owner != owners[place] {
        shard.owner = owners[place]
        shard.before = shard.cost
        shard.settledAt = now + Self.settling
      }
      shard.measured += (measured[place] - shard.measured) * weight
      shard.cost = shard.settledAt <= now ? shard.measured : max(shard.measured, shard.before)
      shards[place] = shard
    }
    lastLook = now
  }

  /// The moves that are due. Call ``look`` first.
  /// - Parameter fits: whether a group has room for the shard of a database.
  mutating func moves(
    _ configuration: Configuration, now: UInt64, fits: (ShardID, GroupID) -> Bool = { _, _ in true }
  ) -> [LoadPlan.Move] {
    begun.removeAll { $0 + Self.minute <= now }
    guard let costs else { return [] }
    var rules = LoadPlan.Rules(movesMax: Self.movesPerMinuteMax - begun.count)
    if isCalm { rules.begin += Self.calmness }
    var moves = configuration.goal.balancesLoad ? configuration.movesByLoad(costs, rules) : []
    if moves.isEmpty, rules.movesMax > 0, let move = configuration.moveOfDatabase(costs, fits: fits)
    {
      moves = [move]
    }
    if finding?.isEven != moves.isEmpty { finding = (moves.isEmpty, now) }
    guard let finding, now - finding.since >= Self.patience else { return [] }
    isCalm = finding.isEven
    guard !moves.isEmpty else { return [] }
    self.finding = nil
    begun += moves.map { _ in now }
    return moves
  }

  /// A shard moves, or the load of a group is unknown: the waiting time starts again, and after a
  /// while all measurements are dropped.
  mutating func pause(_ now: UInt64) {
    finding = nil
    isCalm = false
    if lastLook + Self.minute < now { shards = [] }
  }
}
