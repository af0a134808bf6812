import KVBasics
import KVShardMap
import ShardCtrler
import Testing

/// Shards that follow the load, with groups that measure as real ones do: late and not exactly.
struct LoadTests {
  #if DEBUG
  private static let seeds: UInt64 = 8
  #else
  private static let seeds: UInt64 = 60
  #endif

  /// Groups that report each other second, and copy a shard in three.
  private struct LoadedCluster {
    var live: LiveController
    /// What clients ask of each shard, reads a second.
    var loads: [Double]
    /// Measured values are off by up to this part.
    var noise: Double
    var random: SeededGenerator
    /// What owners measure, which is less at first.
    private var measured: [Double]
    private var owners: [UInt32]
    private var second = 0
    private var ready: [Int: Int] = [:]
    /// When shards changed hands.
    private(set) var moves: [(shard: Int, second: Int)] = []

    init(loads: [Double], groups: UInt32 = 3, noise: Double = 0.2, seed: UInt64) throws {
      live = try LiveController(shardCount: loads.count, groups: 1...groups)
      live.controller.run(.balanceLoad(true))
      self.loads = loads
      self.noise = noise
      random = SeededGenerator(seed: seed)
      measured = Array(repeating: 0, count: loads.count)
      owners = live.controller.owners
    }

    mutating func run(seconds: Int) throws {
      for _ in 0..<seconds {
        second += 1
        live.pass(milliseconds: 1_000)
        for shard in loads.indices { measured[shard] += (loads[shard] - measured[shard]) * 0.067 }
        if second % 2 == 0 { report() }
        live.turn()
        for shard in live.targets.keys.sorted() where ready[shard] == nil {
          ready[shard] = second + 3
        }
        for (shard, time) in ready.sorted(by: { $0.key < $1.key }) where time <= second {
          ready[shard] = nil
          try live.arrive(shard)
          measured[shard] = 0
          moves.append((shard, second))
        }
      }
    }

    private mutating func report() {
      for group in live.current.groupIDs {
        let loads = live.current.shards.indices
          .filter { live.current.shards[$0].owner == group }
          .map { shard in
            let error = Double(random.next(in: -1_000...1_000)) / 1_000 * noise
            return ShardLoad(
              shard: ShardID(shard), reads: UInt64(measured[shard] * (1 + error)), writes: 0,
              bytes: 0)
          }
        live.report(group.rawValue, loads: loads)
      }
    }

    /// How many times its share each group has, by weight.
    func ratios(_ weights: [Double]) -> [Double] {
      let whole = loads.reduce(0, +)
      return weights.enumerated().map { place, weight in
        let load = zip(live.controller.owners, loads).filter { $0.0 == place + 1 }
          .reduce(0) { $0 + $1.1 }
        return load / whole / weight * weights.reduce(0, +)
      }
    }
  }

  /// Keys of falling popularity, each hashed to a shard: 20,000 reads a second in all.
  private func zipf(_ shardCount: Int, seed: UInt64) -> [Double] {
    var random = SeededGenerator(seed: seed)
    var loads = Array(repeating: 0.0, count: shardCount)
    // Nearly 1 / rank: the exponent 0.99 without a power function.
    for rank in 1...5_000 { loads[random.next(in: 0..<shardCount)] += 1 / (Double(rank) * 0.97) }
    let whole = loads.reduce(0, +)
    return loads.map { $0 / whole * 20_000 }
  }

  @Test(arguments: [64, 16])
  func aSkewedLoadIsSpreadInAMinuteAndThenRests(shardCount: Int) throws {
    var moved = 0
    for seed in 0..<Self.seeds {
      var cluster = try LoadedCluster(loads: zipf(shardCount, seed: seed), seed: seed)
      try cluster.run(seconds: 59)
      let ratios = cluster.ratios([1, 1, 1])
      #expect(ratios.allSatisfy { $0 <= 1.3 }, "seed \(seed): \(ratios)")
      let moves = cluster.moves.count
      moved += moves
      try cluster.run(seconds: 600)
      #expect(cluster.moves.count == moves, "seed \(seed): \(cluster.moves), \(ratios)")
    }
    #expect(moved > 0)
  }

  @Test(arguments: [64, 16])
  func anEvenLoadRests(shardCount: Int) throws {
    for seed in 0..<Self.seeds / 2 {
      var cluster = try LoadedCluster(
        loads: Array(repeating: 20_000 / Double(shardCount), count: shardCount), noise: 0.5,
        seed: seed)
      try cluster.run(seconds: 600)
      #expect(cluster.moves.isEmpty)
      #expect(cluster.live.current.number == ConfigNumber(1))
    }
  }

  @Test func aShardThatIsTheHeatStays() throws {
    var loads = Array(repeating: 100.0, count: 16)
    loads[3] = 10_000
    var cluster = try LoadedCluster(loads: loads, seed: 1)
    let owner = cluster.live.controller.owners[3]
    try cluster.run(seconds: 600)
    #expect(cluster.live.controller.owners[3] == owner)
    #expect(Set(cluster.moves.map(\.shard)).count == cluster.moves.count)
    let moves = cluster.moves.count
    try cluster.run(seconds: 600)
    #expect(cluster.moves.count == moves)
  }

  @Test func weightsAreHeeded() throws {
    var cluster = try LoadedCluster(loads: zipf(64, seed: 5), seed: 5)
    cluster.live.controller.run(.policy(.weighted))
    cluster.live.controller.run(.weight(GroupID(2), 3))
    try cluster.run(seconds: 120)
    let ratios = cluster.ratios([1, 3, 1])
    #expect(ratios.allSatisfy { $0 <= 1.3 }, "\(ratios)")
  }

  @Test func littleLoadOrSilentGroupsMoveNothing() throws {
    var cluster = try LoadedCluster(loads: zipf(16, seed: 1).map { $0 / 200 }, seed: 1)
    try cluster.run(seconds: 300)
    #expect(cluster.moves.isEmpty)

    var live = try LiveController()
    live.controller.run(.balanceLoad(true))
    live.turn()
    for _ in 0..<100 {
      live.pass(milliseconds: 1_000)
      live.report(1, loads: [ShardLoad(shard: ShardID(0), reads: 9_000, writes: 0, bytes: 0)])
      live.report(2, loads: [])
      live.report(3)
      #expect(live.turn().isEmpty)
    }
    #expect(reason(live.controller.run(.rebalance)).contains("try again in a few seconds"))
  }

  /// An operator need not wait until it is worth it.
  @Test func rebalanceFollowsTheLoad() throws {
    var loads = Array(repeating: 100.0, count: 15)
    for shard in 0..<2 { loads[shard] = 200 }
    var cluster = try LoadedCluster(loads: loads, noise: 0, seed: 1)
    try cluster.run(seconds: 60)
    #expect(cluster.moves.isEmpty)
    #expect(cluster.ratios([1, 1, 1])[0] > 1.2)
    cluster.live.controller.run(.rebalance)
    #expect(cluster.live.targets.count == 1)
    try cluster.run(seconds: 60)
    #expect(cluster.ratios([1, 1, 1]).allSatisfy { $0 < 1.1 })
    #expect(cluster.live.controller.run(.rebalance) == .done(cluster.live.current.number))
  }
}
