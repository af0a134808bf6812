import KVBasics
import KVMachines
import KVShardMap

/// All machines with voters are lost but one, from which the cluster is recovered. New machines
/// must get its replicas, and the lost ones must do no harm when they return.
struct RecoveryRun {
  private let world: MachineWorld

  init(_ world: MachineWorld) { self.world = world }

  private func run(seconds: Int) throws { for _ in 0..<seconds { try world.tick() } }

  func run() throws {
    let voters = world.liveGroups.filter { $0.id != .none }.flatMap(\.voters)
    let candidates = voters.filter {
      world.running[$0.id]?.fault == nil && world.running[$0.id] != nil
    }
    .compactMap(world.machine).filter { !$0.isGone && !$0.isRemoved }
    guard !candidates.isEmpty, let controllers = world.clusters.first?.controllers else { return }
    let survivor = candidates[world.random.next(in: 0..<candidates.count)]
    // One without replicas that could be recovered stays, too.
    let bystander = world.machines.first { machine in
      !machine.isGone && !machine.isRemoved && machine.file?.cluster != nil
        && !world.liveGroups.flatMap(\.voters).contains { world.machine(of: $0) === machine }
    }
    let lost = world.machines.filter { $0 !== survivor && $0 !== bystander }
    let returning = lost.filter { !$0.isGone && !$0.isRemoved && $0.file?.cluster != nil }
    for machine in lost { (machine.backAt, machine.isRemoved) = (.max, true) }
    world.clones = []
    try run(seconds: 10)
    world.note("the cluster is recovered on \(survivor.host)")
    recover(survivor, controllers)
    for _ in 0..<3 {
      let machine = ModelMachine(
        number: world.machines.count, zone: world.machines.count, capacity: 6)
      (machine.join, machine.level) = ([survivor.address], survivor.level)
      world.machines.append(machine)
    }
    try watchAdvice()
    try awaitReplicas()
    let rival = returning.first { machine in
      world.former.groups.contains { copy(of: $0, on: machine) != nil }
    }
    if let rival, world.random.chance(0.3) { recoverRival(rival, controllers) }
    try bringBack(returning, survivor: survivor)
    try awaitReplicas()
    let givenUp = world.clusters.first?.controllers.configuration.givenUp ?? []
    for machine in world.machines where machine.supervisor?.introduction.hasControllers == true {
      guard
        machine.file?.replicas.contains(where: { givenUp.contains($0.replica.identity) }) == true
      else { continue }
      throw BrokenRule("\(machine.host) keeps its place for a group that was given up")
    }
  }

  /// While the cluster works, somebody recovers a copy of a machine's folder, or the folder of a
  /// machine that was replaced long ago. No member may follow it.
  func recoverByMistake() throws {
    // A machine that has just started cannot ask its controllers yet.
    guard !world.machines.contains(where: \.flaps),
      let file = world.machines.first(where: { $0.supervisor?.introduction.hasControllers == true }
      )?.file
    else { return }
    let (stray, isCopy) = (ModelMachine(number: 99, zone: 0, capacity: 1), world.random.chance(0.5))
    stray.file = MachineFile(id: isCopy ? file.id : world.random.nextID())
    stray.file?.address = file.address
    stray.file?.machines = file.machines
    stray.file?.cluster = file.cluster
    stray.file?.cluster?.controllers = ["\(stray.host):7101"]
    for group in world.liveGroups {
      note(.init(group: group.id, identity: group.identity, recoveries: 1), on: stray)
    }
    world.note("\(stray.host) is recovered from \(isCopy ? "a copy" : "an outdated folder")")
    world.clones.append(stray)
    try run(seconds: 20)
    guard isCopy || stray.supervisor?.cluster?.recoveries.lineage == [.veto] else {
      throw BrokenRule("a recovery from an outdated folder does not give way")
    }
    world.clones = []
  }

  /// What `shardkv-server recover` does, and `leave --give-up-data` for groups without a folder.
  private func recover(_ machine: ModelMachine, _ old: ModelControllers) {
    machine.cutPower()
    var (recovered, givenUp) = ([ModelGroup](), [ModelGroup]())
    for group in world.liveGroups {
      if let new = recover(group, on: machine) {
        recovered.append(new)
      } else {
        givenUp.append(group)
      }
    }
    let kept = recovered.first { $0.id == .none }
    let leading = kept ?? rebuildControllers(on: machine, old.group)
    let new = ModelControllers(leading, old.configuration, table: kept == nil ? nil : old.table)
    world.former = (
      world.liveGroups.filter { one in one.id == .none || !givenUp.contains { $0 === one } }, old
    )
    for group in world.former.groups { group.isGivenUp = true }
    for group in givenUp where group.id != .none { new.giveUp(group) }
    // New controllers do not know the groups that have left.
    world.groups.removeAll { old.table?.retired.contains($0.identity) == true }
    world.groups.removeAll { one in world.former.groups.contains { $0 === one } }
    world.groups += recovered + (kept == nil ? [leading] : [])
    world.clusters[0].controllers = new
    machine.file?.cluster?.controllers = leading.voters.map(\.peer)
  }

  /// The place in the machine's file, and the folder, of a replica that can be recovered.
  private func copy(of group: ModelGroup, on machine: ModelMachine) -> (Int, ModelFolder)? {
    guard
      let place = machine.file?.replicas.firstIndex(where: { group.includes($0.replica.id) }),
      let folder = machine.file.flatMap({ machine.folders[$0.replicas[place].folder] }),
      !folder.isDamaged, folder.percent == 100
    else { return nil }
    return (place, folder)
  }

  private func recover(_ group: ModelGroup, on machine: ModelMachine) -> ModelGroup? {
    guard let (place, folder) = copy(of: group, on: machine) else { return nil }
    folder.replica.address.id = world.random.nextID()
    let new = ModelGroup(recovering: group, from: folder.replica)
    folder.group = new
    machine.file?.replicas[place].replica = folder.replica
    machine.file?.replicas[place].membership = new.number
    let count = GroupRecord.recoveries(before: new.number)
    note(.init(group: new.id, identity: new.identity, recoveries: count), on: machine)
    return new
  }

  private func rebuildControllers(on machine: ModelMachine, _ old: ModelGroup) -> ModelGroup {
    let address = ReplicaAddress(id: world.random.nextID(), peer: "\(machine.host):7101")
    let replica = PlacedReplica(group: .none, identity: world.random.nextID(), address: address)
    let new = NewReplica(replica, firstMembers: [address], membership: 0)
    machine.folders[replica.folderName] = ModelFolder(new, incarnation: .max, speed: 100)
    machine.file?.replicas.append(
      LocalReplica(replica, folder: replica.folderName, membership: 0, isAdopted: false))
    note(.init(group: .none, identity: replica.identity, recoveries: 0, rebuilds: 1), on: machine)
    return ModelGroup(new, cluster: old.cluster, level: old.level)
  }

  private func note(_ count: Recoveries.Count, on machine: ModelMachine) {
    if count.group == .none, let id = machine.file?.id {
      machine.file?.cluster?.recoveries.lineage.append(.init(time: world.moment.wall, machine: id))
    }
    machine.file?.cluster?.recoveries.add(count)
    let machines = machine.file?.machines ?? []
    machine.file?.cluster?.recoveries.add(formerMachines: machines)
  }

  /// An operator also recovers a machine that was given up, while it reaches no member.
  private func recoverRival(_ machine: ModelMachine, _ old: ModelControllers) {
    let groups = world.former.groups.compactMap { recover($0, on: machine) }
    let leading = groups.first { $0.id == .none } ?? rebuildControllers(on: machine, old.group)
    machine.file?.cluster?.controllers = leading.voters.map(\.peer)
    for group in groups + [leading] where !world.former.groups.contains(where: { $0 === group }) {
      group.isGivenUp = true
      world.former.groups.append(group)
    }
    world.note("the cluster is also recovered on \(machine.host)")
  }

  /// The controllers take the groups over by themselves, so they must not ask for that.
  private func watchAdvice() throws {
    for _ in 0..<15 {
      try world.tick()
      guard let controllers = world.clusters.first?.controllers,
        let overview = controllers.manager?.overview(controllers.facts(world.moment)),
        let advice = overview.warnings.first(where: { $0.contains("machines manage") })
      else { continue }
      throw BrokenRule("after a recovery, the controllers warn: \(advice)")
    }
  }

  private func awaitReplicas() throws {
    let end = world.now + 1_500
    while world.now < world.actedAt + 30
      || world.liveGroups.contains(where: { group in
        group.voters.count { world.running[$0.id] != nil } < 3
      })
    {
      guard world.now < end else { throw BrokenRule("a recovered group does not get its replicas") }
      try world.tick()
    }
  }

  /// In half of the runs they first reach only each other, and so go on with their old data. In a
  /// third, the survivor is down, so that they may know no member.
  private func bringBack(_ machines: [ModelMachine], survivor: ModelMachine) throws {
    let isApart = world.random.chance(0.5)
    if world.random.chance(0.33) { survivor.backAt = .max }
    defer { survivor.backAt = 0 }
    for machine in machines { (machine.backAt, machine.isApart) = (0, isApart) }
    try run(seconds: 40)
    for machine in machines { machine.isApart = false }
    try run(seconds: world.machines.count + 10)
    let stale = world.former.groups.flatMap(\.members).first { world.running[$0.id] != nil }
    if let stale { throw BrokenRule("the given-up replica at \(stale.peer) still runs") }
    try run(seconds: 100)
  }
}
