import KVShardMap
import KVSimulation
import Testing

/// The scenarios of the 2025 sharded lab in which one administrator lets groups join and leave
/// (5A).
struct ReconfigurationScenarios {
  @Test("InitQuery5A, JoinBasic5A, StaticShards") func joinBasic() throws {
    let stage = try ShardedLab.with2025(groups: 2)
    try stage.joinAndSettle(1)
    let after = try stage.lab.query()
    #expect(after.groupIDs == stage.groups)
    try stage.checkShutdownSharding(0)
    try stage.check()
    try stage.checkShutdownSharding(1)
    try stage.check()
  }

  @Test("JoinLeaveBasic5A, JoinLeave") func joinLeaveBasic() throws {
    let stage = try ShardedLab.with2025(groups: 2)
    try stage.joinAndSettle(1)
    try stage.leaveAndSettle(0)
    stage.stop(0)
    try stage.check()
    stage.start(0)
    try stage.joinAndSettle(0)
    try stage.check()
    try stage.checkShutdownSharding(1)
  }

  /// Shards that stay where they are, in groups that give or get others: at least a hundred reads
  /// of them in four seconds.
  @Test("ProgressJoin5A") func progressJoin() throws {
    let stage = try ShardedLab.with2025(groups: 6)
    for group in 1...4 { try stage.joinAndSettle(group) }
    let first = try stage.lab.query().number
    let administrator = Administrator(stage, of: 5)
    administrator.begin()
    var reads = Array(repeating: 0, count: stage.model.count)
    var isOver = false
    let readers = stage.model.indices.map { key in
      let client = stage.lab.makeClient()
      var pauses = false
      client.work {
        if isOver { return nil }
        pauses.toggle()
        if pauses { return .pause(milliseconds: 50) }
        return .operation(.get, key: "\(key)") { _ in reads[key] += 1 }
      }
      return client
    }
    try stage.lab.run(milliseconds: 4_000)
    isOver = true
    administrator.isOver = true
    try stage.lab.require("the reads to finish") { readers.allSatisfy { $0.openCount == 0 } }
    #expect(administrator.finished >= 4)

    let last = try stage.lab.query()
    let configurations = try (first.rawValue...last.number.rawValue).map {
      try stage.lab.query(ConfigNumber($0))
    }
    let layout = last.layout
    let stayed = (0..<layout.shardCount).filter { shard in
      Set(configurations.map { $0.shards[shard].owner }).count == 1
    }
    let taking = Set(
      (0..<layout.shardCount).filter { !stayed.contains($0) }.flatMap { shard in
        configurations.map { $0.shards[shard].owner }
      })
    let counted = stage.model.indices.filter { key in
      let shard = layout.shard(of: Array("\(key)".utf8))
      return stayed.contains(shard.index) && taking.contains(last.owner(of: shard))
    }
    #expect(counted.reduce(0) { $0 + reads[$1] } >= 100)
    try stage.check()
  }

  @Test(
    "ManyConcurrentClerkReliable5A, ManyConcurrentClerkUnreliable5A",
    arguments: [false, true])
  func manyConcurrentClerks(isUnreliable: Bool) throws {
    let stage = try ShardedLab.with2025(groups: 9, isUnreliable: isUnreliable, maxLogBytes: 8_000)
    let clerks = stage.startClerks(10)
    let begin = stage.lab.seconds
    for group in 1..<9 {
      try stage.joinAndSettle(group)
      try stage.lab.run(milliseconds: 200)
    }
    for group in 1..<9 {
      try stage.leaveAndSettle(group)
      try stage.lab.run(milliseconds: 200)
    }
    try stage.lab.run(milliseconds: max(0, 20_000 - Int((stage.lab.seconds - begin) * 1_000)))
    try stage.finish(clerks)
    try stage.check()
  }
}
