import KVBasics
import KVNode
import KVRedisPort
import KVShardMap
import KVSimulation
import Testing

/// Large clusters: what a node does for the others does not grow with their number.
struct ManyGroupsScenarios {
  /// Requests that a node of the groups answers in a second while each has a client of Redis that
  /// asks for nothing: only for those they ask each other.
  private static func backgroundRequests(groups: Int) throws -> Double {
    let layout = try #require(ShardLayout(mapping: .slots, shardCount: 64))
    var settings = LabCluster.Settings(layout: layout)
    settings.groups = (1...groups).map { (GroupID(UInt32($0)), 1) }
    settings.controllers = 1
    settings.redis = .redirect
    let lab = LabCluster(settings)
    try lab.join(settings.groups.map(\.id))
    _ = try lab.settledConfiguration(within: 120)
    let client = lab.makeRedisClient()
    for address in client.addresses {
      client.address = address
      _ = try client.ask("PING")
    }
    try lab.run(milliseconds: 1_000)
    let before = lab.groupRequests
    try lab.run(milliseconds: 4_000)
    return Double(lab.groupRequests - before) / Double(groups) / 4
  }

  @Test func nodesAskNoMoreInALargeCluster() throws {
    let few = try Self.backgroundRequests(groups: 9)
    let many = try Self.backgroundRequests(groups: 30)
    #expect(few > 0)
    #expect(
      many < few * 1.2, "with 9 groups a node answers \(few) requests a second, with 30 \(many)")
  }
}

extension LabCluster {
  fileprivate var groupRequests: UInt64 {
    settings.groups.flatMap { servers(of: $0.id) }.reduce(0) {
      $0 + ($1.node?.counters.requests ?? 0)
    }
  }
}
