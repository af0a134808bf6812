import KVBasics
import KVMachines
import KVShardMap
import KVSupervisor
import Testing

@testable import KVMachineSimulation

/// A store of one machine gets three copies.
struct GrowthTests {
  @Test(arguments: [1, 2])
  func aSingleVoterGetsOthersOnlyWhenTwoHaveAllData(groups: Int) throws {
    let founding = FoundingOptions(
      join: ["m0:7100"], replicas: 1, groups: groups,
      layout: try #require(ShardLayout(mapping: .slots, shardCount: 32)))
    let world = MachineWorld(founding, seed: 1, bugs: [])
    func run(seconds: Int) throws -> Set<Int> {
      for _ in 0..<seconds { try world.tick() }
      return Set(world.liveGroups.map(\.voters.count))
    }
    world.machines = [ModelMachine(number: 0, zone: 0, capacity: groups)]
    _ = try run(seconds: 100)
    world.machines += (1...2).map { ModelMachine(number: $0, zone: $0, capacity: 4) }
    _ = try run(seconds: 200)
    #expect(Set(world.liveGroups.flatMap(\.voters).map(\.peer.hostPart)) == ["m0"])

    let controllers = try #require(world.clusters.first?.controllers)
    let result = controllers.manager?.decide(.setReplicas(3), controllers.facts(world.moment))
    guard case .accepted(let table, _)? = result else { throw BrokenRule("the command is refused") }
    try world.commit(table, controllers)

    world.machines[2].backAt = world.now + 900
    #expect(try run(seconds: 890) == [1])
    #expect(try run(seconds: 200) == [3])
    #expect(world.liveGroups.count == groups + 1)
  }
}
