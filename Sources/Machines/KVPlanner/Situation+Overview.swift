import KVBasics
import KVMachines
import KVShardMap

/// Tells people what the planner does, and why it does not do more.
extension Situation {
  private typealias Change = MachineOverview.Change

  /// Later steps are only counted.
  private static let listedStepsMax = 12

  var overview: MachineOverview {
    let layout = layout
    var overview = MachineOverview(settings: table.settings, isManaged: table.isManaged)
    overview.pauseSeconds = isPaused ? Int((table.pausedUntil - wall + 999) / 1_000) : 0
    overview.machines = zip(table.machines, layout.places).map(entry).sorted {
      ($0.zone, $0.name, $0.id) < ($1.zone, $1.name, $1.id)
    }
    overview.warnings = unmanagedGroups(layout)
    overview.lacksCopies =
      table.isManaged
      ? table.groups.contains { $0.stage == .member && $0.voters.count < min($0.size, 3) }
      : hasRebuiltControllers
    guard table.isManaged else { return overview }
    let (steps, end) = layout.forecast()
    overview.changes =
      underWay(layout) + absences(layout) + upcoming(steps, layout, end) + blocked(layout, end)
    overview.warnings += sharedZones(end) + overloaded(end)
    if let machine = machineForMoreCopies {
      overview.lacksCopies = true
      overview.warnings.append(
        "This cluster keeps one copy of its data, but \(machine.name) was started for more. Run "
          + "'shardkv-cli machines set replicas 3' when three machines have joined, or give it "
          + "--replicas 1.")
    }
    return overview
  }

  private func entry(_ machine: Machine, _ place: Layout.Place) -> MachineOverview.Entry {
    // A new leader has not heard of any machine.
    let isHeard = place.isHeard || !observations.isComplete(now)
    let state: MachineOverview.State =
      place.isLeaving
      ? .leaving : place.isSteady ? .steady : isHeard ? .starting : place.isLost ? .lost : .absent
    var entry = MachineOverview.Entry(
      id: machine.id, name: machine.name, address: machine.address, zone: machine.zone,
      state: state, capacity: place.capacity)
    entry.memory = machine.memory
    entry.condition = observations.machines[machine.id]?.report.condition ?? entry.condition
    entry.reportAge = observations.presence(of: machine.id).run.map {
      Int((now - min(now, $0.upperBound)) / nanosecondsPerMillisecond)
    }
    let report = observations.report(of: machine.id, now)
    entry.retired = (report?.keptFolders ?? []).compactMap { kept in
      guard let group = configuration.groups.first(where: { $1.identity == kept.identity })?.key,
        let replica = kept.replicas.first, !table.recoveries.hasGivenUp(kept)
      else { return nil }
      return .init(group: group, name: RetiredReplica.keptFolder(of: replica))
    }
    let failures = report?.failures ?? []
    entry.replicas = machine.replicas.sorted { $0.group < $1.group }.compactMap { replica in
      let group = table.groups.first { $0.identity == replica.identity }
      let health = observations.group(replica.identity, now)?.health
      let member = health?.member(replica.id)
      let isWanted =
        group?.replicas.contains(replica.id) ?? !table.retired.contains(replica.identity)
      guard isWanted || member != nil else { return nil }
      let role: MachineOverview.Role =
        if health?.leader == replica.id {
          .leader
        } else if member?.isVoter == true {
          .voter
        } else if group?.change?.replica == replica.id {
          .learner
        } else if member != nil {
          group?.standbys.contains(replica.id) == true ? .standby : .learner
        } else {
          .unknown
        }
      // The changes show how far a learner has come.
      let fault = member?.isVoter == false && member?.fault == .behind ? nil : member?.fault
      return MachineOverview.Replica(
        group: replica.group, address: replica.address.peer, role: role,
        problem: failures.first { $0.replica == replica.id }?.reason ?? fault?.clause)
    }
    return entry
  }

  // Changes.

  private func underWay(_ layout: Layout) -> [Change] {
    var changes: [Change] = []
    for group in table.groups {
      let health = observations.group(group, now)?.health
      // An election, or the restart of a process, takes less time.
      let heardAt = observations.groups[group.identity]?.heardAt ?? observations.since
      let isDown = now >= heardAt + min(delays.lost, 60 * second)
      switch group.stage {
      case .creating, .joining:
        let wait = group.stage == .creating ? "all its replicas to start" : "its first shards"
        changes.append(Change("create group \(group.id)", waitsFor: wait))
      case .surplus, .leaving:
        let wait = isDown ? "the group to have a leader" : "its shards to move"
        changes.append(Change("remove group \(group.id)", waitsFor: wait, isBlocked: isDown))
      case .member: break
      }
      for member in group.standbys.compactMap({ health?.member($0) })
      where !member.isHealthy || member.percent < 100 {
        changes.append(
          Change(
            "start a standby of \(group.id.inWords)", percent: member.percent,
            waitsFor: "\(member.address.peer) to catch up"))
      }
      guard let change = group.change,
        let step = layout.groups.first(where: { $0.id == group.id })?.step
      else { continue }
      let member = change.cancelledAt == nil ? health?.member(change.replica) : nil
      let wait =
        if health == nil {
          "the group to have a leader"
        } else if member?.fault == .silent {
          "the new replica to start"
        } else if let member, member.percent < 100 || !member.isHealthy {
          "the new replica to get the data"
        } else {
          "the group to commit its new members"
        }
      changes.append(
        Change(
          describe(step, in: layout), percent: member?.percent, waitsFor: wait, isBlocked: isDown))
    }
    return changes
  }

  /// Voters that will be replaced unless they return.
  private func absences(_ layout: Layout) -> [Change] {
    func wait(for event: String, _ presence: Presence?, _ delay: UInt64) -> String {
      let end = (presence?.steadyAt ?? now) + delay
      return "\(event), for another \(lasting(seconds: Int((end - min(end, now)) / second) + 1))"
    }
    guard observations.isComplete(now) else { return [] }
    var changes: [Change] = []
    for (index, place) in layout.places.enumerated() where !place.isLost {
      let name = table.machines[index].name
      for group in layout.groups {
        guard let voter = group.voters.first(where: { $0.place == index }) else { continue }
        if !place.isHeard {
          let presence = observations.presence(of: place.id)
          let delay = lossDelay(of: presence, areManyAbsent: areManyAbsent)
          changes.append(
            Change("replace machine \(name)", waitsFor: wait(for: "its return", presence, delay)))
          break
        }
        guard place.isSteady, group.isWorking, !voter.isHealthy, !voter.isLost else { continue }
        let heard = table.groups.first { $0.id == group.id }.flatMap { observations.group($0, now) }
        changes.append(
          Change(
            "replace the replica of \(group.id.inWords) on \(name)",
            waitsFor: wait(for: "it to work again", heard?.members[voter.id], delays.lost)))
      }
    }
    return changes
  }

  private func upcoming(_ steps: [Layout.Step], _ layout: Layout, _ end: Layout) -> [Change] {
    guard let first = steps.first else {
      // The last step of a removal is not the planner's. One that cannot get so far is blocked.
      let needed = Set(end.groups.flatMap(\.members).map(\.place))
      return table.machines.indices.filter { end.places[$0].isLeaving && !needed.contains($0) }.map
      {
        Change(
          "remove machine \(table.machines[$0].name)", waitsFor: "its replicas to leave and stop")
      }
    }
    let listed = Array(steps.prefix(Self.listedStepsMax))
    var changes = describe(listed, from: layout).map { Change($0, waitsFor: "the change before") }
    changes[0].waitsFor = delay(of: first, layout)
    if steps.count > listed.count {
      changes.append(Change("\(steps.count - listed.count) more", waitsFor: "the changes before"))
    }
    return changes
  }

  /// Why a step has not begun.
  private func delay(of step: Layout.Step, _ layout: Layout) -> String {
    func names(_ isSuch: (Layout.Place) -> Bool) -> String? {
      let found = zip(table.machines, layout.places).filter { isSuch($1) }.map(\.0.name).sorted()
      return found.isEmpty ? nil : found.joined(separator: ", ")
    }
    if isPaused { return "the end of the pause" }
    if layout.groups.contains(where: { $0.step != nil || $0.stage != .member }) {
      return "the changes under way"
    }
    if let starting = names({ $0.isHeard && !$0.isSteady }) {
      return "\(starting) to run for \(lasting(seconds: Int(delays.steady / second)))"
    }
    if let resting = names(\.isResting), let end = restsUntil.values.max() {
      let left = lasting(seconds: Int((end - min(end, now)) / second) + 1)
      return "a rest of \(resting), where a change has failed, for another \(left)"
    }
    if layout.areShardsMoving { return "shards to arrive" }
    if let left = names({ $0.isSteady && !$0.leftovers.isEmpty }) {
      return "former replicas on \(left) to stop"
    }
    if layout.settings.scalesGroups, !layout.mayGrow, Planner(layout).isCalm {
      let left = Int((joinedAt + delays.growth - now) / second) + 1
      return "more machines to join, for another \(lasting(seconds: left))"
    }
    return "all replicas to be healthy"
  }

  /// What is still wrong when the planner has done all that it can.
  private func blocked(_ layout: Layout, _ end: Layout) -> [Change] {
    var changes: [Change] = []
    for group in end.groups {
      var texts = group.voters.compactMap { voter -> String? in
        let name = "the replica of \(group.id.inWords) on \(table.machines[voter.place].name)"
        return end.isLost(voter)
          ? "replace \(name)" : end.places[voter.place].isLeaving ? "move \(name)" : nil
      }
      for standby in group.standbys where end.places[standby.place].isLeaving {
        texts.append(
          "remove the standby of \(group.id.inWords) on \(table.machines[standby.place].name)")
      }
      if group.voters.count < group.size { texts.append("add a replica of \(group.id.inWords)") }
      changes += texts.map { Change($0, waitsFor: obstacle(to: group, in: end), isBlocked: true) }
    }
    guard end.groupCount < end.settings.groups, table.founders == 0 else { return changes }
    let isConfirmed = end.places.allSatisfy { !$0.isHeard || $0.level == level }
    let wait =
      !isConfirmed
      ? "the upgrade to be confirmed"
      : Planner(end).isCalm ? "room: add \(neededMachine)" : "all replicas to be healthy"
    return changes + [Change("create a group", waitsFor: wait, isBlocked: true)]
  }

  private var neededMachine: String {
    let memory = table.settings.replicaMemory
    return "a machine with \(sized(Machine.limit(forMemory: memory))) of memory, which leaves "
      + "\(sized(memory)) for a replica"
  }

  /// What a group waits for whose voter the planner cannot move.
  func obstacle(to group: Layout.Group, in layout: Layout) -> String {
    guard group.isWorking else { return "the group to have a leader" }
    if let other = group.voters.first(where: { !layout.isSound($0) && !layout.isLost($0) }) {
      return "machine \(table.machines[other.place].name) to return, or to be removed too"
    }
    let members = group.voters + (group.isGrowing ? group.standbys.filter(layout.isSound) : [])
    let staying = members.filter { !layout.isLost($0) && !layout.places[$0.place].isLeaving }
    let taken = Set(staying.map { table.machines[$0.place].zone } + [""])
    let zones = Set(table.machines.map(\.zone)).subtracting(taken).sorted()
    let lacksDisk = layout.places.contains { $0.isSteady && $0.diskFits[group.id] != nil }
    let bytes = table.groups.first { $0.id == group.id }.flatMap { observations.group($0, now) }
      .map { 3 * $0.health.diskBytes + (300 << 20) }
    let disk = bytes.flatMap { lacksDisk ? " and \(sized($0)) of free disk" : nil } ?? ""
    return "room: add \(neededMachine)\(disk)" + (zones.first.map { " in zone \($0)" } ?? "")
  }

  // Warnings.

  private func unmanagedGroups(_ layout: Layout) -> [String] {
    if !table.isManaged, hasRebuiltControllers {
      return [
        "The controllers were created in a recovery. They begin to repair after a minute, when all "
          + "groups report to them."
      ]
    }
    guard table.isManaged else {
      return table.machines.isEmpty
        ? []
        : [
          "The controllers repair nothing yet. When all machines are listed, run 'shardkv-cli "
            + "machines manage'."
        ]
    }
    guard table.founders == 0 else { return [] }
    let others = configuration.groupIDs.filter { id in !table.groups.contains { $0.id == id } }
    let edited = table.groups.filter(isEdited).map(\.id) + others
    let orphans = table.groups.map(\.id).filter { id in
      !edited.contains(id) && !layout.groups.contains { $0.id == id }
    }
    let recovered =
      table.groups.filter(awaitsTakeOver).map(\.id)
      + others.filter { id in
        // Recovered controllers take such a group over when it reports.
        table.leftBehind != nil
          || table.recoveries.controllers != nil
            && configuration.groups[id].flatMap { observations.group($0.identity, now) } == nil
      }
    return edited.filter { !recovered.contains($0) }.map {
      "An operator has changed the members of \($0.inWords), so they are not repaired before "
        + "'shardkv-cli machines manage'."
    }
      + orphans.map {
        "The replicas of \($0.inWords) are not repaired, because one runs without "
          + "'shardkv-server start'."
      }
  }

  /// A machine whose options ask for several copies, in a cluster that was founded with one.
  private var machineForMoreCopies: Machine? {
    guard table.settings.replicas == 1 else { return nil }
    return table.machines.first { observations.report(of: $0.id, now)?.wantedReplicas ?? 0 > 1 }
  }

  /// The machines that have become too small for their replicas, if these have no other place.
  private func overloaded(_ end: Layout) -> [String] {
    end.places.indices.compactMap { place in
      let count = end.groups.count { $0.id != .none && $0.voters.contains { $0.place == place } }
      guard count > end.places[place].capacity, !end.places[place].isLost else { return nil }
      return "Machine \(table.machines[place].name) has too little memory or too few cores for its "
        + "replicas. Enlarge it, or add \(neededMachine)."
    }
  }

  private func sharedZones(_ end: Layout) -> [String] {
    guard Set(end.places.filter { !$0.isLeaving }.map(\.zone)).count > 1 else { return [] }
    var weak: [String: [GroupID]] = [:]
    for group in end.groups where group.voters.count > 2 {
      let zones = Dictionary(grouping: group.voters) { table.machines[$0.place].zone }
      for (zone, voters) in zones where 2 * voters.count >= group.voters.count {
        weak[zone, default: []].append(group.id)
      }
    }
    return weak.sorted { $0.key < $1.key }.map { zone, groups in
      "The loss of \(zone.isEmpty ? "the machines without a zone" : "zone \(zone)") would stop "
        + "\(groups.map(\.inWords).joined(separator: ", ")): add machines in other zones."
    }
  }
}
