import KVBasics
import KVClerk
import KVPorts
import KVRedisCommands
import KVShardMap

extension SwarmOptions {
  /// The mean time between two shortages of memory in milliseconds; 0: there are none. By a
  /// generator of its own, so that the seed's other choices do not depend on it.
  static func drawMemoryPause(seed: UInt64, isCertain: Bool) -> Int {
    var generator = SeededGenerator(seed: seed ^ 0x3E30_2F51_0A7B)
    return generator.chance(0.25) || isCertain ? generator.next(in: 1_000...5_000) : 0
  }
}

/// Nodes that run short of memory, and a cache from which they evict. The keys of all other clients
/// are in another database, so their histories show if one of them is evicted.
extension Nemesis {
  private static let limit: UInt64 = 1 << 30
  private static let reserve: UInt64 = limit / 8

  /// Reports for a while that a process has nearly all of its memory.
  func runShortOfMemory() {
    var space: MemorySpace
    switch generator.next(in: 0..<4) {
    case 0: space = MemorySpace(used: Self.limit - Self.reserve / 4, limit: Self.limit)
    case 1:
      // As if a snapshot kept many old values.
      space = MemorySpace(used: Self.limit - Self.reserve / 4, limit: Self.limit)
      space.isExact = false
    default:
      let excess = UInt64(generator.next(in: 0...20_000))
      space = MemorySpace(used: Self.limit - Self.reserve / 4 * 5 + excess, limit: Self.limit)
    }
    counters[.memoryShortages] += 1
    // Only the leader of a shard group evicts.
    let group = cluster.plan.groups[generator.next(in: 1..<cluster.plan.groups.count)].id
    let host = (generator.chance(0.5) ? cluster.leader(of: group)?.host : nil) ?? victim()
    simulator.trace("\(host.name) runs short of memory")
    report(space, to: host, times: generator.next(in: 5...60))
  }

  private func report(_ space: MemorySpace, to host: SimulatedHost, times: Int) {
    let isOver = times == 0 || !isActive
    if host.isUp {
      simulator.report(isOver ? MemorySpace(used: 0, limit: Self.limit) : space, to: host)
    }
    guard !isOver else { return }
    simulator.after(50 * nanosecondsPerMillisecond) { [unowned self] in
      report(space, to: host, times: times - 1)
    }
  }

  /// Makes database 1 a cache, and writes to it until the faults end.
  func useCache() {
    let policy = [EvictionPolicy.allKeysLRU, .allKeysLFU, .allKeysRandom][generator.next(in: 0..<3)]
    writeCache(by: cluster.addClient(), setting: policy)
  }

  private func writeCache(by client: SimulatedCluster.Client, setting policy: EvictionPolicy?) {
    let key = DatabaseNames.prefix(1) + Array("page\(generator.next(in: 0..<200))".utf8)
    let operation: ClerkOperation =
      policy.map { .control(.eviction(database: 1, $0), expected: nil) }
      ?? .write(key: key, .put(value: [1, 2, 3]))
    cluster.submit(operation, by: client, timeout: 1_000 * nanosecondsPerMillisecond) {
      [unowned self] outcome in
      let isDone = if case .reply(.done) = outcome { true } else { false }
      later(50...200) { $0.writeCache(by: client, setting: isDone ? nil : policy) }
    }
  }
}
