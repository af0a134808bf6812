import KVBasics
import KVMachines
import KVShardMap

/// Writes machines and the planner's steps into the table.
extension Situation {
  /// Why a machine cannot be a member; `nil`: it can.
  func refusal(of report: MachineReport) -> String? {
    let machine = report.machine
    let mustStay = machine.replicas.contains { isNeeded($0, report.recoveries) }
    let advice =
      (table.recoveries.controllers != nil || wasGivenUp(report)
        ? "Its data folder may have writes that the cluster lost in a recovery. " : "")
      + "To add it again, empty its data folder"
    if !mustStay, table.removed.contains(where: { $0.id == machine.id }) {
      return "this machine was removed from the cluster. \(advice)"
    }
    if let address = observations.original(of: report) { return Machine.refusal(ofCopyOf: address) }
    guard table.machine(machine.id) == nil else { return nil }
    let awaitsSurvivors = !table.isManaged || hasRebuiltControllers && table.leftBehind != nil
    if !awaitsSurvivors, !mustStay, wasGivenUp(report) {
      return "this machine was given up in a recovery. \(advice)"
    }
    if table.machines.count >= Machine.countMax {
      return "the cluster has \(Machine.countMax) machines, which is the limit"
    }
    let needed = table.settings.replicaMemory
    guard machine.memory < needed else { return nil }
    return "this machine has too little memory: a replica of this cluster has \(sized(needed)), "
      + "for which a machine needs \(sized(Machine.limit(forMemory: needed))). "
      + "'shardkv-cli machines set replica-memory' can lower that"
  }

  /// Whether a member may need this replica: one without a leader, or one that is not taken over
  /// yet. Recovered controllers may have removed its machine, because they did not know of it.
  /// A member may also have just been recovered from a machine that was removed long ago.
  private func isNeeded(_ replica: PlacedReplica, _ theirs: Recoveries) -> Bool {
    guard configuration.groups[replica.group]?.identity == replica.identity else { return false }
    if theirs.count(of: replica.identity) > table.recoveries.count(of: replica.identity) {
      return true
    }
    guard table.recoveries.controllers != nil,
      !table.recoveries.hasGivenUp(replica.group, replica.identity, membership: 0)
    else { return false }
    return !table.groups.contains { $0.identity == replica.identity }
      || observations.isComplete(now) && observations.group(replica.identity, now) == nil
  }

  /// Controllers that a recovery has created have never known the machines that it gave up. Such a
  /// machine has retired its replicas, or has not heard of the recovery yet.
  private func wasGivenUp(_ report: MachineReport) -> Bool {
    let known = table.recoveries
    return report.keptFolders.contains(where: known.hasGivenUp)
      || known.hasLaterControllers(than: report.recoveries)
        && report.machine.replicas.contains {
          known.hasGivenUp($0.group, $0.identity, membership: 0)
        }
  }

  /// Takes over what the machines say about themselves.
  /// - Returns: whether one has joined.
  mutating func registerMachines() -> Bool {
    let (needed, count) = (Set(table.groups.flatMap(\.replicas)), table.machines.count)
    for id in observations.machines.keys.sorted() {
      guard let report = observations.report(of: id, now) else { continue }
      var machine = report.machine
      // A machine that has lost its file returns with a new id and its old replicas.
      for place in table.machines.indices
      where table.machines[place].address == machine.address && isSuperseded(table.machines[place])
      {
        table.machines[place].replicas.removeAll { old in
          machine.replicas.contains { $0.id == old.id }
        }
      }
      if let place = table.machines.firstIndex(where: { $0.id == id }) {
        // It may not have created a new replica yet, or may have lost one.
        machine.replicas += table.machines[place].replicas.filter { known in
          needed.contains(known.id) && !report.machine.replicas.contains { $0.id == known.id }
        }
        machine.replicas.sort { $0.id < $1.id }
        table.machines[place] = machine
      } else if refusal(of: report) == nil {
        machine.replicas.sort { $0.id < $1.id }
        table.removed.removeAll { $0.id == id }
        table.machines.insert(machine, at: table.machines.count { $0.id < id })
        let zone = machine.zone.isEmpty ? "" : " in zone \(machine.zone)"
        table.news.append("machine \(machine.name)\(zone) has joined")
      }
    }
    return table.machines.count > count
  }

  /// Forgets the machines that are being removed or were replaced, once no group needs them.
  mutating func forgetEmptyMachines() {
    var needed = Set(table.groups.flatMap(\.replicas))
    for group in observations.groups.values { needed.formUnion(group.health.members.map(\.id)) }
    for machine in table.machines
    where !machine.replicas.contains(where: { needed.contains($0.id) }) {
      if table.leaving.contains(machine.id) {
        // Its supervisor retires the folders before it is sent away.
        guard machine.replicas.isEmpty || !observations.presence(of: machine.id).isHeard(now)
        else { continue }
        table.leaving.removeAll { $0 == machine.id }
        if !machine.replicas.isEmpty {
          let others = table.removedWhileDown.filter { $0 != machine.address }
          table.removedWhileDown = (others + [machine.address]).suffix(MachineTable.historyMax)
        }
        var removed = machine
        removed.replicas = []
        table.removed = (table.removed + [removed]).suffix(MachineTable.historyMax)
        table.news.append("machine \(machine.name) is removed")
      } else if isSuperseded(machine) {
        table.news.append("machine \(machine.name) is replaced by a new one at its address")
      } else {
        continue
      }
      table.machines.removeAll { $0.id == machine.id }
    }
  }

  /// Records that a group has ended, so that its replicas stop.
  mutating func retire(_ group: GroupIdentity) {
    table.retired = (table.retired + [group]).suffix(MachineTable.historyMax)
    table.givenUp = table.retired.filter(wasGivenUp)
  }

  /// Commits to a step of `layout`, which must be this situation's.
  mutating func begin(_ step: Layout.Step, in layout: Layout, _ random: inout SeededGenerator) {
    let before = table
    table.news.append("begins to \(describe(step, in: layout))")
    if !record(step, lastGroup: layout.lastGroup, &random) { table = before }
  }

  /// - Returns: `false` if a machine has no free port.
  private mutating func record(
    _ step: Layout.Step, lastGroup: GroupID, _ random: inout SeededGenerator
  ) -> Bool {
    switch step {
    case .addVoter(let id, let place, _), .addStandby(let id, let place):
      guard let index = table.groups.firstIndex(where: { $0.id == id }),
        let replica = standby(of: table.groups[index], on: place)
          ?? addReplica(of: id, table.groups[index].identity, on: place, &random)
      else { return false }
      var change = ReplicaChange(
        replica: replica, machine: table.machines[place].id, isStandby: true)
      if case .addVoter(_, _, let old) = step { (change.isStandby, change.replaces) = (false, old) }
      table.groups[index].change = change
    case .removeLearner(let id, let place):
      guard let index = table.groups.firstIndex(where: { $0.id == id }),
        let replica = standby(of: table.groups[index], on: place)
      else { return false }
      var change = ReplicaChange(
        replica: replica, machine: table.machines[place].id, isStandby: true)
      change.cancelledAt = table.groups[index].membership
      table.groups[index].change = change
    case .addGroup(let places):
      let (id, identity): (GroupID, GroupIdentity)
      (id, identity) = (GroupID(lastGroup.rawValue &+ 1), random.nextID())
      let voters = places.compactMap { addReplica(of: id, identity, on: $0, &random) }
      guard voters.count == places.count, id != .none else { return false }
      table.groups.append(
        ManagedGroup(id: id, identity: identity, stage: .creating, voters: voters))
      table.lastGroup = id
      table.settings.groups = max(table.settings.groups, table.groupCount)
    case .removeGroup(let id):
      guard let index = table.groups.firstIndex(where: { $0.id == id }) else { return false }
      table.groups[index].stage = .surplus
    }
    return true
  }

  private func standby(of group: ManagedGroup, on place: Int) -> ReplicaID? {
    group.standbys.first { id in table.machines[place].replicas.contains { $0.id == id } }
  }

  private mutating func addReplica(
    of group: GroupID, _ identity: GroupIdentity, on place: Int, _ random: inout SeededGenerator
  ) -> ReplicaID? {
    // A machine that was replaced at this address may still have members.
    let taken = Set(table.machines.flatMap(\.replicas).map(\.address.peer))
    guard
      let address = table.machines[place].address(for: random.nextID(), of: group, avoiding: taken)
    else { return nil }
    table.machines[place].replicas.append(
      PlacedReplica(group: group, identity: identity, address: address))
    table.machines[place].replicas.sort { $0.id < $1.id }
    return address.id
  }

  /// The answer to a machine of the table.
  func assignment(for report: MachineReport) -> Assignment {
    var assignment = Assignment(settings: table.settings)
    // With learners, one of which may be the only controller a moment later.
    assignment.controllers = (observations.controllers?.health.members ?? []).map(\.address.peer)
      .sorted()
    assignment.sender = observations.controllers.map {
      KnownMembership(identity: $0.identity, number: $0.health.membership, replicas: [])
    }
    assignment.recoveries = table.recoveries
    assignment.conceded = report.claim.flatMap { accepts($0) == true ? $0.recovery : nil }
    assignment.dispensable = report.keptFolders.filter(hasData).flatMap(\.replicas)
    assignment.machines = table.machines.map(\.address)
    assignment.removed = table.removedWhileDown
    assignment.lacksLeader =
      observations.isComplete(now)
      && configuration.groups.values.contains { observations.group($0.identity, now) == nil }
    assignment.isFounding = table.isManaged && configuration.number == .zero
    for identity in report.machine.replicas.map(\.identity) {
      // A supervisor of version 0.4 would delete the folder.
      if table.retired.contains(identity),
        !wasGivenUp(identity) || !report.condition.version.isEmpty
      {
        assignment.retired.append(identity)
      }
      guard let health = observations.group(identity, now)?.health else { continue }
      assignment.memberships.append(
        KnownMembership(
          identity: identity, number: health.membership, replicas: health.members.map(\.id)))
    }
    for replica in table.machine(report.machine.id)?.replicas ?? []
    where !report.machine.replicas.contains(where: { $0.id == replica.id }) {
      if let new = newReplica(replica) { assignment.newReplicas.append(new) }
    }
    return assignment
  }

  func wasGivenUp(_ group: GroupIdentity) -> Bool {
    table.givenUp.contains(group) || configuration.givenUp.contains(group)
  }

  /// Whether the cluster has all that a group had at this membership: it has passed its shards on,
  /// or works and was not recovered since.
  private func hasData(of origin: KnownMembership) -> Bool {
    if wasGivenUp(origin.identity) { return false }
    if table.retired.contains(origin.identity) {
      return !table.recoveries.hasGivenUp(origin)
    }
    guard let health = observations.group(origin.identity, now)?.health else { return false }
    return health.membership > origin.number
      && GroupRecord.recoveries(before: health.membership)
        == GroupRecord.recoveries(before: origin.number)
  }

  /// `nil`: the replica is not to be created now.
  private func newReplica(_ replica: PlacedReplica) -> NewReplica? {
    guard let group = table.groups.first(where: { $0.identity == replica.identity }) else {
      return nil
    }
    if group.stage == .creating {
      let members = table.machines.flatMap(\.replicas).filter { group.voters.contains($0.id) }
      return NewReplica(
        replica, firstMembers: members.map(\.address).sorted { $0.id < $1.id }, membership: 0)
    }
    guard
      group.change?.replica == replica.id && group.change?.cancelledAt == nil
        || group.standbys.contains(replica.id),
      let health = observations.group(group, now)?.health, health.member(replica.id) != nil
    else { return nil }
    return NewReplica(replica, firstMembers: [], membership: health.membership)
  }
}

extension MachineTable {
  /// The number of shard groups that are to stay.
  var groupCount: Int { groups.count { $0.id != .none && $0.isStaying } }
}
