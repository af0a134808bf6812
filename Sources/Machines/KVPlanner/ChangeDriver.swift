import KVBasics
import KVMachines
import KVShardMap
import KVWire

/// What the controllers' leader asks of a group, or of itself. Each is one that an operator could
/// give, so the safety of the data does not depend on the planner.
package enum Order: Hashable, Sendable {
  /// A fenced command for the leader of the group at these addresses.
  case members(GroupID, GroupRecord, MembershipCommand)
  /// A change of the configuration, to be made only if that still has this number.
  case control(ControlCommand, expected: ConfigNumber)

  init(_ command: MembershipCommand, to group: Observations.HeardGroup, _ identity: GroupIdentity) {
    let (number, voters) = (group.health.membership, group.health.members.filter(\.isVoter))
    let record = GroupRecord(
      identity: identity, membershipIndex: number, replicas: voters.map(\.address))
    self = .members(group.id, record, .fenced(command, membership: number))
  }
}

/// Takes the changes in the table to their ends, one order at a time. It gives orders only for what
/// was committed before the present turn. Times are monotonic nanoseconds.
struct ChangeDriver: Sendable {
  /// How far a learner or a new group has come, and since when.
  private struct Progress: Sendable {
    var position: UInt64
    var since: UInt64
    /// When this leader has first seen the change.
    let begunAt: UInt64
    /// Whether the leader that is to be replaced was asked to hand over.
    var hasAskedLeader = false
  }

  /// By the learner, or by the first voter of a new group.
  private var progress: [ReplicaID: Progress] = [:]
  /// Until when the targets of cancelled changes get no others.
  private(set) var restsUntil: [MachineID: UInt64] = [:]

  mutating func advance(_ situation: inout Situation) -> [Order] {
    var orders = controlOrders(situation)
    for group in situation.table.groups {
      var next = group
      if let heard = situation.observations.group(group, situation.now),
        let command = advanceChange(of: &next, heard.health, &situation)
      {
        orders.append(Order(command, to: heard, group.identity))
      }
      guard let index = situation.table.groups.firstIndex(where: { $0.id == group.id }) else {
        continue
      }
      situation.table.groups[index] = next
      if group.id != .none { advanceStage(of: index, &situation) }
    }
    let open = Set(situation.table.groups.compactMap { $0.change?.replica ?? $0.voters.first })
    progress = progress.filter { open.contains($0.key) }
    restsUntil = restsUntil.filter { $0.value > situation.now }
    return orders
  }

  /// For how long the position has been the same.
  private mutating func stall(of replica: ReplicaID, at position: UInt64, now: UInt64) -> UInt64 {
    var known = progress[replica] ?? Progress(position: position, since: now, begunAt: now)
    if known.position != position { (known.position, known.since) = (position, now) }
    progress[replica] = known
    return now - known.since
  }

  // Replicas.

  private mutating func advanceChange(
    of group: inout ManagedGroup, _ health: GroupHealth, _ situation: inout Situation
  ) -> MembershipCommand? {
    guard let change = group.change else {
      // An operator may have removed one.
      group.standbys.removeAll { health.member($0) == nil }
      return nil
    }
    let (member, machine) = (health.member(change.replica), situation.table.machine(change.machine))
    let name = "the replica of \(group.id.inWords) on \(machine?.name ?? "\(change.machine)")"
    func end(_ news: String) -> MembershipCommand? {
      (group.change, group.membership) = (nil, health.membership)
      situation.table.news.append("\(name) \(news)")
      return nil
    }
    if member?.isVoter == true {
      group.voters = group.votersAfterChange?.sorted() ?? group.voters
      group.standbys.removeAll { $0 == change.replica }
      return end("votes now")
    }
    if let number = change.cancelledAt {
      guard member == nil, health.membership > number else { return .remove(change.replica) }
      group.standbys.removeAll { $0 == change.replica }
      return end("has left")
    }
    if member != nil, change.isStandby {
      group.standbys.append(change.replica)
      return end("is a standby now")
    }
    if let reason = reasonToCancel(change, of: group, member, situation) {
      group.change?.cancelledAt = health.membership
      restsUntil[change.machine] = situation.now + situation.delays.rest
      situation.table.news.append("gives up \(name), because \(reason)")
      return nil
    }
    guard let member else {
      return machine?.replicas.first { $0.id == change.replica }.map { .add($0.address) }
    }
    guard member.isHealthy, member.percent == 100 else { return nil }
    guard let old = change.replaces else { return .promote(change.replica) }
    // A standby may have died just before the change, which only a later report shows.
    if group.standbys.contains(change.replica), health.member(old)?.isHealthy == true,
      let begunAt = progress[change.replica]?.begunAt, situation.now < begunAt + Delays.gap
    {
      return nil
    }
    // A leader that removes itself hands over too, but its clients' requests wait less this way.
    if health.leader == old, group.voters.count > 1,
      progress[change.replica]?.hasAskedLeader == false
    {
      progress[change.replica]?.hasAskedLeader = true
      return .transfer(to: nil)
    }
    return .replace(old, with: change.replica)
  }

  private mutating func reasonToCancel(
    _ change: ReplicaChange, of group: ManagedGroup, _ member: GroupHealth.Member?,
    _ situation: Situation
  ) -> String? {
    let (delays, now) = (situation.delays, situation.now)
    let stalled = stall(of: change.replica, at: member?.position ?? 0, now: now)
    if situation.isEdited(group) { return "an operator has changed the group" }
    if situation.table.leaving.contains(change.machine) { return "its machine is being removed" }
    // Otherwise the machine would need memory for both until the copy has ended.
    if let old = change.replaces, situation.places[old] == situation.places[change.replica],
      situation.observations.group(group, now)?.health.member(old)?.isHealthy == true
    {
      return "the replica that it would replace works again"
    }
    let target = situation.observations.presence(of: change.machine)
    if target.isUnsteady(for: delays.unsteadyTarget, delays, now) {
      return "its machine is not steady"
    }
    if let fault = member?.fault, fault.isOfDisk { return fault.clause }
    if !target.isHeard(now) && situation.observations.isComplete(now)
      || situation.hasFailed(change.replica, on: change.machine),
      !change.isStandby, hasOtherPlace(group, besides: change.machine, situation)
    {
      return "it does not run, and another machine can take the repair"
    }
    return stalled >= delays.stalled ? "it makes no progress" : nil
  }

  /// Whether the group lacks a voter that another machine could give it now.
  private func hasOtherPlace(
    _ group: ManagedGroup, besides target: MachineID, _ situation: Situation
  )
    -> Bool
  {
    var layout = situation.layout
    guard let index = layout.groups.firstIndex(where: { $0.id == group.id }),
      let place = layout.places.firstIndex(where: { $0.id == target }),
      !situation.bugs.contains(.repairWaitsForTarget)
    else { return false }
    (layout.groups[index].step, layout.places[place].isResting) = (nil, true)
    let planner = Planner(layout)
    // A machine on which a change has failed is better than a dead one, but not better than
    // another of its kind: the repair would go back and forth between them.
    return planner.canRepair(group.id)
      || !layout.places[place].isHeard && planner.canRepair(group.id, onResting: true)
  }

  // Groups.

  /// All groups join or leave at once, so that no shard moves twice.
  private func controlOrders(_ situation: Situation) -> [Order] {
    let (groups, configuration) = (situation.table.groups, situation.configuration)
    let surplus = groups.filter { $0.stage == .surplus && configuration.keeps($0) }
    if !surplus.isEmpty {
      return [.control(.leave(surplus.map(\.id), force: false), expected: configuration.number)]
    }
    guard !groups.contains(where: { $0.stage == .creating }) else { return [] }
    let requests = groups.compactMap { group -> JoinRequest? in
      guard group.stage == .joining, !configuration.keeps(group),
        let health = situation.observations.group(group, situation.now)?.health
      else { return nil }
      return JoinRequest(
        group: group.id, seeds: health.members.filter(\.isVoter).map(\.address.peer))
    }
    return requests.isEmpty ? [] : [.control(.join(requests), expected: configuration.number)]
  }

  private mutating func advanceStage(of index: Int, _ situation: inout Situation) {
    let group = situation.table.groups[index]
    func enter(_ stage: ManagedGroup.Stage) { situation.table.groups[index].stage = stage }
    func retire(_ news: String) {
      situation.table.groups.remove(at: index)
      situation.retire(group.identity)
      situation.table.news.append("group \(group.id) \(news)")
    }
    switch (group.stage, situation.configuration.keeps(group)) {
    case (.creating, _) where situation.observations.group(group, situation.now) != nil:
      enter(.joining)
    case (.creating, _) where cannotBeCreated(group, situation):
      retire("is given up, because not all of its replicas have started")
    case (.joining, true): enter(.member)
    case (.surplus, false): enter(.leaving)
    case (.member, false), (.leaving, true):
      // An operator has decided this.
      enter(group.stage == .member ? .leaving : .member)
      situation.table.settings.groups = situation.table.groupCount
      situation.table.settings.scalesGroups = false
      situation.table.news.append("the number of groups is \(situation.table.groupCount) now")
    case (.leaving, false) where !isNeeded(group, situation):
      retire("has left, and its replicas stop")
    default: break
    }
  }

  /// Its first election needs all its replicas.
  private mutating func cannotBeCreated(_ group: ManagedGroup, _ situation: Situation) -> Bool {
    let (delays, now) = (situation.delays, situation.now)
    guard let first = group.voters.first else { return true }
    let waited = stall(of: first, at: 0, now: now)
    let isAbsent = situation.table.machines.contains { machine in
      machine.replicas.contains { $0.identity == group.identity }
        && !situation.observations.presence(of: machine.id).isHeard(now)
    }
    return waited >= (isAbsent ? delays.unsteadyTarget : delays.stalled)
  }

  /// Whether a group that leaves may have data that no other has. A shard has arrived only when its
  /// source has deleted it.
  private func isNeeded(_ group: ManagedGroup, _ situation: Situation) -> Bool {
    let configuration = situation.configuration
    return configuration.groups[group.id]?.identity == group.identity
      || configuration.shards.contains { $0.owner == .none && $0.source == group.id }
      || configuration.groups.values.contains { record in
        guard let health = situation.observations.group(record.identity, situation.now)?.health
        else { return true }
        return health.configuration < configuration.number || health.isMigrating
      }
  }
}

extension Configuration {
  /// Whether the group is a member that is not leaving.
  fileprivate func keeps(_ group: ManagedGroup) -> Bool {
    groups[group.id]?.identity == group.identity && !goal.leaving.contains(group.id)
  }
}
