import KVBasics
import KVMachines
import KVPlanner
import KVShardMap
import Testing

/// Recovered controllers have removed a machine, and did not know that it has a replica.
struct ReturningMachineTests {
  @Test(arguments: [true, false])
  func itStaysOnlyIfAMemberMayNeedThatReplica(isMember: Bool) throws {
    let address = ReplicaAddress(id: ReplicaID(rawValue: 3), peer: "a:7111")
    let (controllers, group) = (GroupIdentity(rawValue: 1), GroupIdentity(rawValue: 2))
    var machine = Machine(
      id: MachineID(rawValue: 1), address: "a:7100", zone: "", memory: 1 << 30, cores: 2,
      level: .newest)
    var table = MachineTable()
    (table.isManaged, table.removed) = (true, [machine])
    table.recoveries.add(.init(group: .none, identity: controllers, recoveries: 1))
    var configuration = Configuration(
      layout: try #require(ShardLayout(mapping: .slots, shardCount: 8)))
    if isMember {
      configuration.groups[GroupID(2)] = GroupRecord(
        identity: group, membershipIndex: 0, replicas: [address])
    }
    let facts = ControllerFacts(
      table: table, configuration: configuration, level: .newest,
      now: Moment(monotonic: 1 << 40, wall: 1 << 40))
    machine.replicas = [PlacedReplica(group: GroupID(2), identity: group, address: address)]

    var (manager, random) = (MachineManager(now: 0), SeededGenerator(seed: 1))
    manager.hear(MachineReport(machine: machine, run: 1), facts)
    let next = manager.turn(facts, &random).table ?? table
    #expect(next.machines.map(\.id) == (isMember ? [machine.id] : []))
    #expect(next.removed.isEmpty == isMember)
  }
}
