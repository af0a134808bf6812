import KVBasics
import KVMachines
import KVPlanner
import KVShardMap
import KVSupervisor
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

  private func run(seconds: Int) throws { for _ in 0..<seconds { try world.tick() } }

  /// The first machine has room for one replica, and so decides the memory of all.
  private func found(machines count: Int, capacity: Int = 1) throws {
    world.machines = (0..<count).map {
      ModelMachine(number: $0, zone: 0, capacity: $0 == 0 ? 1 : capacity)
    }
    _ = try wait(for: "has elected its first controller")
    try run(seconds: 200)
  }

  private func order(_ command: MachineCommand) throws {
    let controllers = try #require(world.clusters.first?.controllers)
    let result = controllers.manager?.decide(command, controllers.facts(world.moment))
    guard case .accepted(let table, _)? = result else { throw BrokenRule("the command is refused") }
    try world.commit(table, controllers)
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

  @Test func aTargetThatHasFailedIsUsedForARepairWithoutAnotherPlace() throws {
    let target = try beginRepair()
    target.backAt = world.now + 200
    #expect((115...130).contains(try wait(for: "because its machine is not steady")))
    #expect((130...160).contains(try wait(for: "begins to move")))
  }

  @Test func aTargetThatHasFailedGetsNoOtherChangeForAnHour() throws {
    try found(machines: 3)
    let target = ModelMachine(number: 3, zone: 0, capacity: 1)
    world.machines.append(target)
    try run(seconds: 10)
    world.machines[0].isRemoved = true
    try order(.remove(["m0"]))
    _ = try wait(for: "begins to move")
    target.backAt = world.now + 200
    _ = try wait(for: "because its machine is not steady")
    #expect((3_595...3_615).contains(try wait(for: "begins to move")))
  }

  @Test func machinesThatReturnOneAfterTheOtherKeepTheirReplicas() throws {
    try found(machines: 6, capacity: 4)
    try order(.setGroups(2))
    try run(seconds: 300)
    let members = world.liveGroups.map(\.voters)
    // Two machines with voters, without which all groups keep their majorities.
    let placed = members.map { Set($0.map(\.peer.hostPart)) }
    let used = Set(placed.joined()).sorted()
    let pairs = used.flatMap { first in used.filter { $0 > first }.map { [first, $0] } }
    let hosts = try #require(pairs.first { pair in !placed.contains { $0.isSuperset(of: pair) } })
    for (host, absence) in zip(hosts, [1_200, 1_500]) {
      world.machines.first { $0.host == host }?.backAt = world.now + absence
    }
    try run(seconds: 1_800)
    #expect(world.liveGroups.map(\.voters) == members)
  }

  @Test func aRemovalCanBeRepeated() throws {
    try found(machines: 4)
    world.machines[3].isRemoved = true
    try order(.remove(["m3"]))
    _ = try wait(for: "machine m3 is removed")
    try run(seconds: 5)
    try order(.remove(["M3:7100"]))
    #expect(throws: BrokenRule.self) { try self.order(.remove(["m4"])) }
  }

  @Test func sixMachinesWithOneGroupAllHaveAReplica() throws {
    try found(machines: 6)
    #expect(world.liveGroups.first { $0.id != .none }?.members.count == 6)
  }

  @Test(arguments: [4, 8, 9, 12])
  func withAutomaticGroupsEachMachineHasAReplica(count: Int) throws {
    try found(machines: count)
    try order(.setGroups(nil))
    try run(seconds: 800)
    let members = world.liveGroups.filter { $0.id != .none }.flatMap(\.members)
    #expect(Set(members.map(\.peer.hostPart)).count == count)
  }

  /// `machines --wait` waits while a change is listed, and fails if all are blocked.
  private func changes() throws -> [MachineOverview.Change] {
    let controllers = try #require(world.clusters.first?.controllers)
    return try #require(controllers.manager?.overview(controllers.facts(world.moment))).changes
  }

  @Test func aRemovalIsBlockedWhenItsTargetIsLost() throws {
    try found(machines: 4)
    let voters = try #require(world.liveGroups.first { $0.id != .none }).voters.map(\.peer.hostPart)
    let spare = try #require(world.machines.first { !voters.contains($0.host) })
    try order(.pause(seconds: 100))
    try order(.remove([voters[0]]))
    #expect(try changes().allSatisfy { !$0.isBlocked })
    spare.backAt = .max
    try run(seconds: 900)
    let left = try changes()
    #expect(!left.isEmpty && left.allSatisfy { $0.isBlocked && $0.waitsFor.hasPrefix("room") })
  }

  @Test func aStandbyReplacesAHealthyVoterOnlyAfterItsSilenceWouldShow() throws {
    try found(machines: 4)
    let group = try #require(world.liveGroups.first { $0.id != .none })
    let (voters, standby) = (group.voters, try #require(group.learners.first))
    let leaving = try #require(world.machine(of: voters[0]))
    leaving.isRemoved = true
    try order(.remove([leaving.host]))
    try run(seconds: 5)
    #expect(group.voters == voters)
    try run(seconds: 60)
    #expect(group.voters.contains(standby))
  }

  @Test func aChangeIsBlockedWhenItsGroupHasHadNoLeaderForAMinute() throws {
    let target = try beginRepair()
    let group = try #require(world.liveGroups.first { $0.id != .none })
    try #require(group.voters.allSatisfy { world.machine(of: $0) !== target })
    for folder in world.machines[1].sortedFolders where folder.replica.group != .none {
      (folder.isDamaged, folder.runsSince) = (true, nil)
    }
    try run(seconds: 50)
    #expect(try changes().contains { !$0.isBlocked })
    try run(seconds: 15)
    #expect(try changes().map(\.isBlocked) == [true, true])
  }

  @Test func theStandbyOfAGroupWithoutAMajorityIsNotRemoved() throws {
    try found(machines: 4)
    let group = try #require(world.liveGroups.first { $0.id != .none })
    let host = try #require(group.learners.first).peer.hostPart
    try order(.pause(seconds: 30))
    try order(.remove([host]))
    for voter in group.voters {
      let folder = try #require(world.running[voter.id])
      (folder.isDamaged, folder.runsSince) = (true, nil)
    }
    try run(seconds: 100)
    #expect(try changes().map(\.isBlocked) == [true])
    try order(.keep([host]))
    #expect(throws: BrokenRule.self) { try self.order(.remove([host])) }
  }

  @Test func aStandbyIsListedUntilItHasCaughtUp() throws {
    try found(machines: 3)
    let new = ModelMachine(number: 3, zone: 0, capacity: 1)
    world.machines.append(new)
    for _ in 0..<200 {
      try world.tick()
      for folder in new.sortedFolders { folder.speed = 0 }
    }
    #expect(try changes().map(\.text) == ["start a standby of group 1"])
    for folder in new.sortedFolders { folder.speed = 50 }
    try run(seconds: 5)
    #expect(try changes().isEmpty)
  }

  @Test(arguments: [ReplicaFault.diskHangs, .diskFull, .diskFails])
  func aVoterWithABadDiskIsReplacedLikeALostOne(fault: ReplicaFault) throws {
    try found(machines: 4)
    let group = try #require(world.liveGroups.first { $0.id != .none })
    let machine = try #require(world.machine(of: group.voters[0]))
    machine.disk.trouble = (fault, .max)
    #expect((595...615).contains(try wait(for: "move a replica of group 1 from \(machine.host)")))
  }

  @Test func aMachineThatRestartsWithLessMemoryGivesItsReplicaAway() throws {
    try found(machines: 3)
    let old = world.machines[1]
    let smaller = ModelMachine(number: 1, zone: 0, capacity: 0)
    (smaller.file, smaller.folders) = (old.file, old.folders)
    old.cutPower()
    world.machines[1] = smaller
    try run(seconds: 100)
    let controllers = try #require(world.clusters.first?.controllers)
    let overview = try #require(controllers.manager?.overview(controllers.facts(world.moment)))
    #expect(overview.warnings.contains { $0.contains("m1 has too little memory") })
    world.machines.append(ModelMachine(number: 3, zone: 0, capacity: 1))
    #expect((60...75).contains(try wait(for: "begins to move a replica of group 1 from m1")))
  }

  @Test func aReplicaThatHangsIsKilled() throws {
    try found(machines: 3)
    let machine = world.machines[0]
    let id = try #require(machine.sortedFolders.first).replica.id
    func examine(_ activity: Int) {
      machine.inbox.append((world.now, .examined(id, activity: UInt64(activity))))
    }
    let begin = world.now
    let waited = try wait(for: "has hung") { examine(min(self.world.now, begin + 100)) }
    #expect((130...132).contains(waited))
    _ = try wait(for: "It is started again")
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
      try run(seconds: 120)
      try order(.setGroups(count))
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
