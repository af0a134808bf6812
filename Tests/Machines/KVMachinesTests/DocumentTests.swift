import KVBasics
import KVMachines
import KVPlanner
import KVShardMap
import Testing

/// The documents come from sockets and files.
struct DocumentTests {
  private let layout: ShardLayout
  private let replica = PlacedReplica(
    group: GroupID(1), identity: GroupIdentity(rawValue: 2),
    address: ReplicaAddress(id: ReplicaID(rawValue: 3), peer: "a:7111", redis: "a:7311"))

  init() throws { layout = try #require(ShardLayout(mapping: .slots, shardCount: 8)) }

  private var machine: Machine {
    var machine = Machine(
      id: MachineID(rawValue: 1), address: "a:7100", zone: "zöne \"1\"", memory: 1 << 30, cores: 8,
      level: .newest)
    machine.replicas = [replica]
    return machine
  }

  private var table: MachineTable {
    var table = MachineTable()
    var group = ManagedGroup(
      id: replica.group, identity: replica.identity, stage: .member, voters: [replica.id])
    group.change = ReplicaChange(
      replica: ReplicaID(rawValue: 4), machine: machine.id, isStandby: false, replaces: replica.id)
    (table.isManaged, table.machines, table.groups) = (true, [machine], [group])
    return table
  }

  private var file: MachineFile {
    var file = MachineFile(id: machine.id)
    file.cluster = KnownCluster(
      id: ClusterID(rawValue: .max), layout: layout, controllers: ["a:7101"])
    file.cluster?.founding = Founding(
      settings: PlannerSettings(), founders: [machine.id], controllers: [replica])
    file.replicas = [LocalReplica(replica, folder: "group-1", membership: 7, isAdopted: false)]
    file.retired = [RetiredReplica(id: ReplicaID(rawValue: 5), folder: nil, time: 9)]
    file.retired[0].origin = KnownMembership(identity: replica.identity, number: 1, replicas: [])
    file.cluster?.recoveries.add(.init(group: .none, identity: replica.identity, recoveries: 1))
    return file
  }

  /// Reads the value back, and then many damaged forms of it.
  private func fuzz<Value: JSONCoded & Equatable>(_ value: Value, use: (Value) -> Void = { _ in })
    throws
  {
    let bytes = value.encoded()
    #expect(try Value(encoded: bytes) == value)
    var random = SeededGenerator(seed: 1)
    let pieces = [
      "", "0", "-1", "9223372036854775807", "1125899906842624", "null", "[]", "\"", "1e9", ":",
    ]
    for _ in 0..<300 {
      let start = random.next(in: 0..<bytes.count)
      let end = min(bytes.count, start + random.next(in: 0...3))
      let damaged = bytes[..<start] + pieces[random.next(in: 0..<pieces.count)].utf8 + bytes[end...]
      if let read = try? Value(encoded: Array(damaged)) { use(read) }
    }
  }

  private func facts(_ table: MachineTable) -> ControllerFacts {
    ControllerFacts(
      table: table, configuration: Configuration(layout: layout), level: .newest,
      now: Moment(monotonic: 1 << 40, wall: 1 << 40))
  }

  @Test func whatIsReadCanBePlannedWith() throws {
    var (manager, random) = (MachineManager(now: 0), SeededGenerator(seed: 1))
    try fuzz(table) {
      _ = manager.turn(facts($0), &random)
      _ = manager.overview(facts($0))
    }
    var report = MachineReport(machine: machine, run: 1)
    (report.condition.disk, report.condition.warnings) = (.init(free: 1, total: 2), ["a warning"])
    report.keptFolders = file.retired.compactMap(\.origin)
    report.recoveries.add(.init(group: replica.group, identity: replica.identity, recoveries: 1))
    var recovered = try #require(file.cluster)
    recovered.recoveries.lineage = [.veto, ControllerRecovery(time: 1, machine: machine.id)]
    report.claim = RecoveryClaim(of: recovered, after: Recoveries())
    try fuzz(MachineRequest.report(report)) {
      guard case .report(let report) = $0 else { return }
      manager.hear(report, facts(table))
      _ = manager.turn(facts(table), &random)
      _ = manager.answer(report, facts(table))
    }
    for command in [
      MachineCommand.remove(["a"]), .pause(seconds: 5), .setGroups(2),
      .setReplicaMemory(bytes: 1 << 28),
    ] {
      try fuzz(command) { _ = manager.decide($0, facts(table)) }
    }
    try fuzz(try #require(manager.overview(facts(table))))
  }

  @Test func theDocumentsOfSupervisorsAreReadBack() throws {
    var assignment = Assignment(settings: PlannerSettings())
    assignment.newReplicas = [NewReplica(replica, firstMembers: [replica.address], membership: 1)]
    assignment.memberships = [
      KnownMembership(identity: replica.identity, number: 2, replicas: [replica.id])
    ]
    var introduction = Introduction(
      machine: machine, run: 1,
      options: FoundingOptions(join: ["a:7100"], replicas: 3, groups: nil, layout: layout))
    introduction.cluster = file.cluster
    try fuzz(file)
    try fuzz(MachineReply.assignment(assignment))
    try fuzz(introduction)
  }

  @Test(arguments: ["..", "a/b", ""])
  func aFileCannotNameAFolderOutsideItsOwn(name: String) {
    var file = file
    file.replicas[0].folder = name
    #expect(throws: DocumentError.self) { try MachineFile(encoded: file.encoded()) }
  }

  @Test(arguments: [
    ([4, 4, 4], 4), ([4, 4, 4, 4], 4), ([4, 4, 4, 4, 4, 4], 6), ([1, 1, 8], 1), ([4, 4], 0),
  ])
  func autoLeavesRoomForALostMachine(capacities: [Int], groups: Int) {
    #expect(PlannerSettings().automaticGroups(capacities) == groups)
  }
}
