import KVBasics
import KVMachines
import KVShardMap
import KVWire

/// The rules that must always hold, and those for a cluster at rest. They are judged by what is
/// true in the world, not by what the planner believes.
extension MachineWorld {
  /// The groups of the first cluster that have not been given up or left.
  var liveGroups: [ModelGroup] {
    guard let (id, controllers) = clusters.first else { return [] }
    return groups.filter {
      $0.cluster == id && !$0.isGivenUp && controllers.table?.retired.contains($0.identity) != true
    }
  }

  /// Whether the replica's folder was there, and is lost or damaged.
  func isBroken(_ member: ReplicaAddress) -> Bool {
    guard let machine = machine(of: member) else { return true }
    if let folder = machine.folders.values.first(where: { $0.replica.id == member.id }) {
      return folder.isDamaged
    }
    let owner = clusters.first?.controllers.table?.machines.first {
      $0.replicas.contains { $0.id == member.id }
    }
    return machine.file?.replicas.contains { $0.replica.id == member.id } == true
      || owner.map { $0.id != machine.file?.id } ?? false
  }

  func machine(of member: ReplicaAddress) -> ModelMachine? {
    machines.first { $0.host == member.peer.hostPart }
  }

  func checkMembers() throws(BrokenRule) {
    var used: [String: Int] = [:]
    for group in liveGroups {
      let managed = clusters.first?.controllers.table?.groups.first { $0.id == group.id }
      // One that a bad disk has kept down may be replaced in place, too.
      let hosts = group.members.filter { member in
        !isBroken(member)
          && (managed?.change?.replaces != member.id
            || machine(of: member)?.disk.trouble.until == 0)
      }.map(\.peer.hostPart)
      guard Set(hosts).count == hosts.count else {
        throw BrokenRule("group \(group.id) has two replicas on one machine")
      }
      guard (group.size...max(group.size, managed?.size ?? 0)).contains(group.voters.count) else {
        throw BrokenRule("group \(group.id) has \(group.voters.count) voters")
      }
      for host in hosts where group.id != .none { used[host, default: 0] += 1 }
      if group.id != .none, group.members.contains(where: { machine(of: $0)?.disk.isSmall == true })
      {
        throw BrokenRule("a replica of group \(group.id) is on a disk without room for it")
      }
    }
    if let full = machines.first(where: { used[$0.host] ?? 0 > $0.capacity }) {
      throw BrokenRule("\(full.host) has more replicas than its capacity")
    }
  }

  func checkIsNoMember(_ replica: ReplicaID) throws(BrokenRule) {
    let configuration = clusters.first?.controllers.configuration
    guard let group = groups.first(where: { $0.includes(replica) }),
      liveGroups.contains(where: { $0 === group })
        || configuration?.groups[group.id]?.identity == group.identity
    else { return }
    throw BrokenRule("the folder of a member of group \(group.id) is retired")
  }

  /// If `machines check` passes for a machine, each group has a majority that stores without it.
  func checkStop(of machine: ModelMachine) throws(BrokenRule) {
    for group in liveGroups {
      let here = group.members.filter { $0.peer.hostPart == machine.host }.map(\.id)
      guard let health = group.health(running, now: now, bugs: bugs),
        FaultTolerance(health.members).survives(stopOf: here)
      else { continue }
      let left = group.voters.count { !here.contains($0.id) && running[$0.id]?.stores == true }
      guard 2 * left > group.voters.count else {
        throw BrokenRule("\(machine.host) passes the check, but group \(group.id) needs it")
      }
    }
  }

  func checkStart(of folder: ModelFolder, on machine: ModelMachine) throws(BrokenRule) {
    if clones.contains(where: { $0 === machine }) { throw BrokenRule("a clone runs a replica") }
    guard former.groups.contains(where: { $0 === folder.group }),
      let witness = machines.first(where: {
        !$0.isRemoved && areConnected($0, machine)
          && machine.file?.machines.contains($0.address) == true
      })
    else { return }
    throw BrokenRule(
      "\(machine.host) starts a given-up replica, although it reaches \(witness.host)")
  }

  /// A member runs again soon after its disk has recovered.
  func checkRestarts() throws(BrokenRule) {
    // The power may have failed within this second.
    for machine in machines where machine.supervisor != nil {
      guard now - 30 == machine.disk.trouble.until, let since = machine.upSince, now > since + 30
      else { continue }
      let wanted = machine.sortedFolders.last { folder in
        liveGroups.contains { $0.voters.contains { $0.id == folder.replica.id } }
      }
      if let wanted, wanted.runsSince == nil, !wanted.isDamaged,
        machine.sortedFolders.count(where: { $0.replica.group == wanted.replica.group }) == 1
      {
        throw BrokenRule("a replica on \(machine.host) stays down although its disk works")
      }
    }
  }

  /// Checks the decisions that a table adds to the one before.
  func check(_ next: MachineTable, of controllers: ModelControllers) throws(BrokenRule) {
    for group in next.groups {
      guard let known = controllers.table?.groups.first(where: { $0.identity == group.identity })
      else {
        let hosts = next.machines.filter { $0.replicas.contains { $0.identity == group.identity } }
        if group.stage == .creating, hosts.allSatisfy({ $0.level > controllers.level }) {
          throw BrokenRule("a new group has a level that is not confirmed, so there is no way back")
        }
        continue
      }
      if group.stage == .surplus, known.stage != .surplus, !mayGroupsLeave {
        throw BrokenRule("group \(group.id) leaves although no operator has asked for that")
      }
      guard known.change == nil, let old = group.change?.replaces,
        let member = groups.flatMap(\.voters).first(where: { $0.id == old }), !isBroken(member),
        let source = machine(of: member)
      else { continue }
      try checkDelay(of: source)
    }
  }

  private func isDown(_ machine: ModelMachine) -> Bool {
    machine.upSince == nil && now > machine.downSince + 8
  }

  /// A machine that is lost stays so until it is steady, and does not count as one of many.
  func noteOverdueMachines() {
    let hosts = Set(liveGroups.flatMap(\.voters).map(\.peer.hostPart))
    let down = machines.count { isDown($0) && !$0.isOverdue && hosts.contains($0.host) }
    let areMany = down > 1 && 3 * down >= down + machines.count { !isDown($0) }
    // Only a leader can see that it is steady.
    let hasLeader = clusters.first?.controllers.manager != nil
    for machine in machines {
      machine.isOverdue =
        machine.isOverdue && (machine.steadyAt < now || !hasLeader)
        || now + 2 >= machine.steadyAt + Self.replaceAfter * (areMany ? 6 : 1)
    }
  }

  private func checkDelay(of source: ModelMachine) throws(BrokenRule) {
    guard isDown(source), !source.isRemoved, !source.isOverdue else { return }
    throw BrokenRule("a replica on \(source.host) is replaced after \(now - source.steadyAt) s")
  }

  /// Judges a cluster at rest.
  /// - Returns: whether the machines that are left have room for all groups.
  @discardableResult
  func checkAtRest() throws(BrokenRule) -> Bool {
    guard let table = clusters.first?.controllers.table else {
      throw BrokenRule("there is no cluster")
    }
    guard table.groups.allSatisfy({ $0.change == nil && $0.stage == .member }),
      table.groups.count > 1
    else { throw BrokenRule("a change never ends") }
    // A new machine finds the cluster only through one of its --join.
    let isOpen = machines.prefix(founding.join.count).contains { !$0.isGone && !$0.isRemoved }
    let good = machines.filter {
      !$0.isGone && !$0.isRemoved && (isOpen || $0.file?.cluster != nil)
    }
    let members = Set(liveGroups.flatMap(\.members).map(\.id))
    if let machine = good.first(where: { machine in
      machine.sortedFolders.contains { $0.runsSince != nil && !members.contains($0.replica.id) }
    }) {
      throw BrokenRule("\(machine.host) runs a replica that no group has")
    }
    let (count, settings) = (table.groups.count - 1, table.settings)
    func capacity(_ machine: ModelMachine) -> Int { machine.disk.isSmall ? 0 : machine.capacity }
    guard settings.groupsThatFit(good.map(capacity)) >= count else { return false }
    let placed = liveGroups.map { group in group.voters.map { isBroken($0) ? nil : machine(of: $0) }
    }
    guard placed.joined().allSatisfy({ machine in good.contains { $0 === machine } }) else {
      throw BrokenRule("a group is not repaired although there is room")
    }
    // Zones and evenness are only judged where every machine can take every replica.
    if machines.contains(where: { $0.disk.isSmall || $0.disk.isBroken }) { return true }
    let zones = Dictionary(grouping: good, by: \.zone).values.map {
      $0.reduce(0) { $0 + capacity($1) }
    }
    if settings.groupsThatFit(zones) >= count,
      count <= settings.automaticGroups(good.map(capacity)),
      Set(good.map(capacity)).count == 1,
      placed.contains(where: { Set($0.map(\.?.zone)).count < $0.count })
    {
      let hosts = placed.map { $0.compactMap { $0.map { "\($0.host)/\($0.zone)" } }.sorted() }
      throw BrokenRule("replicas share a zone without need: \(hosts)")
    }
    if Set(good.map(capacity)).count == 1, zones.count == 1 { try checkEvenness(on: good) }
    return true
  }

  private func checkEvenness(on good: [ModelMachine]) throws(BrokenRule) {
    let shardGroups = liveGroups.filter { $0.id != .none }
    func spread(_ replicas: [ReplicaAddress]) -> Int {
      let counts = good.map { machine in replicas.count { $0.peer.hostPart == machine.host } }
      return (counts.max() ?? 0) - (counts.min() ?? 0)
    }
    guard spread(shardGroups.flatMap(\.voters)) <= 1 else {
      throw BrokenRule("replicas are uneven")
    }
    let leaders = shardGroups.compactMap { group in group.voters.first { $0.id == group.leader } }
    guard spread(leaders) <= 1 else { throw .unevenLeaders }
  }
}
