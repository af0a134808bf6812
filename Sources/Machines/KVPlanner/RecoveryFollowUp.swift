import KVBasics
import KVMachines
import KVShardMap

/// Does what remains after `shardkv-server recover`: it takes the recovered groups over, so that
/// they get their replicas back, and removes the machines that were given up with them. Times are
/// monotonic nanoseconds.
struct RecoveryFollowUp: Sendable {
  /// When this leader has begun, or last learned of a recovery.
  private var noticedAt: UInt64

  init(since: UInt64) { noticedAt = since }

  mutating func advance(_ situation: inout Situation) {
    learn(&situation)
    if situation.bugs.contains(.recoveryUnnoticed) { return }
    if !situation.table.isManaged { manageRebuilt(&situation) }
    guard situation.table.isManaged else { return }
    for group in situation.table.groups { takeOver(group, &situation) }
    if !situation.bugs.contains(.givenUpGroupStays) { retireGivenUpGroups(&situation) }
    giveUpUnknownGroups(&situation)
    if situation.table.leftBehind == nil, !situation.missedGroups.isEmpty {
      (situation.table.leftBehind, noticedAt) = ([], situation.now)
    }
    guard hasWaited(situation), let machines = situation.table.leftBehind.take() else { return }
    adoptMissedGroups(&situation)
    for machine in machines.compactMap(situation.table.machine)
    where !situation.observations.presence(of: machine.id).isHeard(situation.now)
      && !situation.table.leaving.contains(machine.id)
    {
      situation.table.leaving.append(machine.id)
      situation.table.news.append("machine \(machine.name) was given up, and is to be removed")
    }
  }

  /// Whether all machines that are left have had time to report, also those that were stopped for a
  /// recovery of their own.
  private func hasWaited(_ situation: Situation) -> Bool {
    situation.now >= noticedAt + max(situation.delays.steady, 2 * Delays.gap)
  }

  private func learn(_ situation: inout Situation) {
    for id in situation.observations.machines.keys.sorted() {
      guard let report = situation.observations.report(of: id, situation.now) else { continue }
      situation.table.recoveries.add(report.recoveries)
      guard let claim = report.claim, situation.accepts(claim) == false else { continue }
      situation.table.recoveries.lineage.append(.veto)
      situation.table.news.append(
        "rejects a recovery from a copy or an outdated folder of machine \(claim.recovery.machine)")
    }
    for (identity, group) in situation.observations.groups.sorted(by: { $0.key < $1.key }) {
      let count = GroupRecord.recoveries(before: group.health.membership)
      var known = Recoveries.Count(group: group.id, identity: identity, recoveries: count)
      // A recovered group is heard only after its registration, and registers when it serves.
      known.hasServed = group.id != .none
      situation.table.recoveries.add(known)
    }
  }

  private mutating func takeOver(_ group: ManagedGroup, _ situation: inout Situation) {
    guard let health = situation.observations.group(group, situation.now)?.health else { return }
    let isRecovered = situation.isRecovered(group)
    guard situation.awaitsTakeOver(group) else { return }
    situation.table.takeOver(group.id, group.identity, health, stage: group.stage)
    guard isRecovered else { return }
    let addresses = health.members.map(\.address.peer)
    let machines = situation.table.machines.filter { machine in
      machine.replicas.contains {
        group.replicas.contains($0.id) && !addresses.contains($0.address.peer)
      }
    }
    situation.table.leftBehind = Set((situation.table.leftBehind ?? []) + machines.map(\.id))
      .sorted()
    situation.table.news.append("takes over \(group.id.inWords) after a recovery")
    noticedAt = situation.now
  }

  private func adoptMissedGroups(_ situation: inout Situation) {
    for (id, identity, health) in situation.missedGroups {
      situation.table.takeOver(id, identity, health, size: situation.table.settings.replicas)
      situation.table.lastGroup = max(situation.table.lastGroup, id)
      situation.table.settings.groups = situation.table.groupCount
      situation.table.news.append("takes over \(id.inWords), which it has missed")
    }
    situation.addMachinesOfUnknownMembers()
  }

  /// New controllers have never managed a group that was lost with the old ones. If its machines
  /// return, they must set its replicas aside all the same.
  private func retireGivenUpGroups(_ situation: inout Situation) {
    if situation.configuration.givenUp.isEmpty { return }
    for replica in situation.table.machines.flatMap(\.replicas)
    where situation.configuration.givenUp.contains(replica.identity)
      && !situation.table.retired.contains(replica.identity)
      && !situation.table.groups.contains(where: { $0.identity == replica.identity })
    {
      situation.retire(replica.identity)
      situation.table.lastGroup = max(situation.table.lastGroup, replica.group)
    }
  }

  /// A recovered group may have acknowledged writes to the shards of a group that came later than
  /// all that the members know. So that one cannot return, and its folders are set aside.
  private func giveUpUnknownGroups(_ situation: inout Situation) {
    let configuration = situation.configuration
    guard situation.table.recoveries.controllers != nil, configuration.hasRecoveredGroup,
      configuration.groups.values.allSatisfy({
        situation.observations.group($0.identity, situation.now) != nil
      })
    else { return }
    for replica in situation.table.machines.flatMap(\.replicas) where situation.isUnknown(replica) {
      situation.table.givenUp.append(replica.identity)
      situation.retire(replica.identity)
      situation.table.news.append(
        "gives up an earlier group \(replica.group), which has returned after the recovery")
    }
  }

  /// Controllers that `recover` has created again know only the machines that report. They wait
  /// only if a member's machine is missing, because only a managed table knows how many replicas
  /// the groups are to have, and version 0.4 would not complete it.
  private func manageRebuilt(_ situation: inout Situation) {
    guard situation.hasRebuiltControllers,
      situation.table.settings.replicaMemory > 0, situation.configuration.number > .zero
    else { return }
    var managed = situation
    managed.table.isManaged = true
    // This fails until all groups report.
    guard (try? managed.manage()) != nil else { return }
    let replicas = managed.table.settings.replicas
    for (index, group) in managed.table.groups.enumerated() {
      managed.table.groups[index].size = max(
        group.size, group.id == .none ? min(replicas, 3) : replicas)
    }
    managed.addMachinesOfUnknownMembers()
    if !hasWaited(situation) {
      guard managed.table.leaving == situation.table.leaving else { return }
      managed.table.leftBehind = []
    }
    situation = managed
  }
}

extension Situation {
  /// Whether these controllers give way to a recovery; `nil`: they cannot tell yet, or have decided
  /// before.
  ///
  /// If its machine still reports here, it was made from a copy. If that machine has been replaced,
  /// it was made from old data, and stays only if it has got further machines.
  func accepts(_ claim: RecoveryClaim) -> Bool? {
    guard observations.isComplete(now), table.recoveries.lineage.count <= claim.position else {
      return nil
    }
    if bugs.contains(.everyRecoveryWins) { return true }
    if observations.presence(of: claim.recovery.machine).isHeard(now) { return false }
    let members = Set(table.groups.flatMap(\.replicas))
    let replicas = table.machine(claim.recovery.machine)?.replicas ?? []
    return !claim.isAlone || replicas.contains { members.contains($0.id) || !table.isManaged }
  }

  /// Whether the replica belongs to a shard group of which these controllers have never heard.
  fileprivate func isUnknown(_ replica: PlacedReplica) -> Bool {
    replica.group != .none && !table.retired.contains(replica.identity)
      && configuration.record(of: replica.group)?.identity != replica.identity
      && !table.groups.contains { $0.identity == replica.identity }
  }

  /// See ``MachineManager/unknownReplica(besides:_:)``.
  func unknownReplica(besides recovered: Set<GroupID>) -> PlacedReplica? {
    observations.machines.keys.sorted()
      .filter { $0 != table.recoveries.lineage.last?.machine }
      .compactMap { observations.report(of: $0, now)?.machine.replicas }
      .filter { !$0.contains { recovered.contains($0.group) } }.joined()
      .first {
        isUnknown($0) && !wasGivenUp($0.identity) && observations.group($0.identity, now) == nil
      }
  }

  /// Whether the group was recovered since the table has last changed its members.
  fileprivate func isRecovered(_ group: ManagedGroup) -> Bool {
    guard let health = observations.group(group, now)?.health else { return false }
    return GroupRecord.recoveries(before: health.membership)
      > GroupRecord.recoveries(before: group.membership)
  }

  /// Whether its members differ from the table because of a recovery. Recovered controllers may
  /// lack the last changes of other groups.
  func awaitsTakeOver(_ group: ManagedGroup) -> Bool {
    isRecovered(group) || table.leftBehind != nil && isEdited(group)
  }

  /// Controllers from an outdated folder do not know the groups that came later. These are the ones
  /// that report now. A group that an operator runs by hand has no majority on machines.
  fileprivate var missedGroups: [(id: GroupID, identity: GroupIdentity, health: GroupHealth)] {
    guard table.recoveries.controllers != nil else { return [] }
    return configuration.groups.sorted { $0.key < $1.key }.compactMap { id, record in
      guard !configuration.goal.leaving.contains(id), !table.retired.contains(record.identity),
        !table.groups.contains(where: { $0.id == id }),
        let health = observations.group(record.identity, now)?.health,
        case let voters = health.members.filter(\.isVoter),
        2 * voters.count(where: { places[$0.id] != nil }) > voters.count
      else { return nil }
      return (id, record.identity, health)
    }
  }

  /// Lists the machines that never reported to these controllers, so that their replicas are
  /// replaced.
  fileprivate mutating func addMachinesOfUnknownMembers() {
    for group in table.groups {
      for member in observations.group(group, now)?.health.members ?? []
      where places[member.id] == nil && group.replicas.contains(member.id) {
        table.addLostMachine(
          with: PlacedReplica(group: group.id, identity: group.identity, address: member.address))
      }
    }
  }

  /// Whether `recover` has created these controllers.
  var hasRebuiltControllers: Bool {
    table.recoveries.controllers.map {
      $0.rebuilds > 0 && $0.identity == observations.controllers?.identity
    } ?? false
  }
}

extension MachineTable {
  /// Lets the planner place the replicas of a group, beginning with the members that it has.
  mutating func takeOver(
    _ id: GroupID, _ identity: GroupIdentity, _ health: GroupHealth,
    stage: ManagedGroup.Stage = .member, size: Int = 0
  ) {
    let known = groups.first { $0.identity == identity }
    let voters = health.members.filter(\.isVoter).map(\.id)
    var group = ManagedGroup(id: id, identity: identity, stage: stage, voters: voters)
    group.standbys = health.members.filter { !$0.isVoter }.map(\.id)
    (group.size, group.membership) = (max(known?.size ?? size, voters.count), health.membership)
    groups.removeAll { $0.id == id }
    groups.insert(group, at: groups.count { $0.id < id })
  }

  /// Lists a machine of which only a replica is known, so that this is replaced.
  fileprivate mutating func addLostMachine(with replica: PlacedReplica) {
    let host = replica.address.peer.hostPart
    if let place = machines.firstIndex(where: { $0.host == host && leaving.contains($0.id) }) {
      return machines[place].replicas.append(replica)
    }
    var machine = Machine(
      id: MachineID(rawValue: replica.id.rawValue),
      address: "\(host):\(machines.first?.ports.base ?? MachinePorts.usualBase)", zone: "",
      memory: 0, cores: 1, level: .zero)
    machine.replicas = [replica]
    machines.insert(machine, at: machines.count { $0.id < machine.id })
    leaving.append(machine.id)
  }
}
