import KVBasics
import KVMachines
import KVPlanner
import KVShardMap
import Testing

@testable import KVMachineSimulation

/// The waits and ends that the manual promises, with the default settings. Times are seconds.
final class MachineDelayTests {
  private let world: MachineWorld
  private var lines: [String] = []

  init() throws {
    let founding = FoundingOptions(
      join: (0..<3).map { "m\($0):7100" }, replicas: 3, groups: 1,
      layout: try #require(ShardLayout(mapping: .slots, shardCount: 32)))
    world = MachineWorld(founding, seed: 1, bugs: [])
    world.machines = (0..<3).map { ModelMachine(number: $0, zone: 0, capacity: 1) }
    world.trace = { [unowned self] in lines.append($0) }
  }

  /// Runs until the log has this text, and returns how long that took.
  private func wait(for text: String, each step: () -> Void = {}) throws -> Int {
    let begin = world.now
    lines = []
    while !lines.contains(where: { $0.contains(text) }) {
      try #require(world.now < begin + 5_000, "no line with '\(text)'")
      try world.tick()
      step()
    }
    return world.now - begin
  }

  /// A fourth machine starts after one of three was lost.
  private func beginRepair() throws -> ModelMachine {
    _ = try wait(for: "has elected its first controller")
    for _ in 0..<120 { try world.tick() }
    world.machines[0].backAt = .max
    for _ in 0..<700 { try world.tick() }
    world.machines.append(ModelMachine(number: 3, zone: 0, capacity: 1))
    #expect((60...75).contains(try wait(for: "begins to move")))
    return world.machines[3]
  }

  @Test func aTargetThatFailsIsGivenUpAndRestsForAnHour() throws {
    let target = try beginRepair()
    target.backAt = world.now + 200
    #expect((115...130).contains(try wait(for: "because its machine is not steady")))
    #expect((3_595...3_615).contains(try wait(for: "begins to move")))
  }

  @Test func aCopyWithoutProgressIsGivenUpAfterTenMinutes() throws {
    let target = try beginRepair()
    let waited = try wait(for: "because it makes no progress") {
      for folder in target.sortedFolders { folder.speed = 0 }
    }
    #expect((595...615).contains(waited))
  }

  @Test func theReplicasOfAGroupThatHasLeftStop() throws {
    // The smallest founder decides the memory of a replica, so the others have room for two.
    world.machines = (0..<4).map { ModelMachine(number: $0, zone: 0, capacity: $0 == 0 ? 1 : 4) }
    world.mayGroupsLeave = true
    for count in [2, 1] {
      for _ in 0..<120 { try world.tick() }
      let controllers = try #require(world.clusters.first?.controllers)
      guard
        case .accepted(let table, _)? = controllers.manager?.decide(
          .setGroups(count), controllers.facts(world.moment))
      else { throw BrokenRule("the command is refused") }
      try world.commit(table, controllers)
    }
    _ = try wait(for: "has left, and its replicas stop")
    for _ in 0..<10 { try world.tick() }
    try world.checkAtRest()
  }

  @Test func machinesWithAClusterIDFoundNothing() throws {
    for machine in world.machines { machine.cluster = ClusterID(rawValue: 7) }
    for _ in 0..<600 { try world.tick() }
    #expect(world.machines.allSatisfy { $0.supervisor != nil && $0.file?.cluster == nil })
  }
}
