import KVBasics
import KVMachines
import KVShardMap

/// The replicated state of the controllers, as far as the planner needs it, and the time.
package struct ControllerFacts: Sendable {
  /// `nil`: no machine has reported yet.
  package var table: MachineTable?
  /// The newest configuration, with its goal.
  package var configuration: Configuration
  /// The feature level of the controllers.
  package var level: FeatureLevel
  package var now: Moment

  package init(table: MachineTable?, configuration: Configuration, level: FeatureLevel, now: Moment)
  {
    (self.table, self.configuration, self.level, self.now) = (table, configuration, level, now)
  }
}

/// The table of machines together with what is heard of them: everything that a decision is made
/// from. A decision changes the table of a copy.
struct Situation {
  var table: MachineTable
  let configuration: Configuration
  let level: FeatureLevel
  /// Monotonic nanoseconds, and milliseconds since 1970.
  let now: UInt64
  let wall: UInt64
  let observations: Observations
  /// Until when machines get no replicas, and when the last one has joined.
  var restsUntil: [MachineID: UInt64] = [:]
  var joinedAt: UInt64 = 0
  /// When ``areManyAbsent`` was last true.
  var manyAbsentAt: UInt64 = 0
  var bugs: MachineBugs = []

  init(_ table: MachineTable, _ facts: ControllerFacts, _ observations: Observations) {
    (self.table, configuration, level) = (table, facts.configuration, facts.level)
    (now, wall, self.observations) = (facts.now.monotonic, facts.now.wall, observations)
  }

  var delays: Delays { Delays(table.settings) }
  var isPaused: Bool { wall < table.pausedUntil }

  func isSteady(_ machine: MachineID) -> Bool {
    observations.presence(of: machine).isSteady(delays, now)
  }

  /// For each replica, the position of its machine in the table.
  var places: [ReplicaID: Int] {
    var places: [ReplicaID: Int] = [:]
    for (place, machine) in table.machines.enumerated() {
      for replica in machine.replicas { places[replica.id] = place }
    }
    return places
  }

  /// Whether an operator has changed the group's members.
  func isEdited(_ group: ManagedGroup) -> Bool {
    guard let members = observations.group(group, now)?.health.members else { return false }
    let voters = Set(members.filter(\.isVoter).map(\.id))
    let learners = members.filter { !$0.isVoter }.map(\.id)
    return voters != Set(group.voters) && voters != group.votersAfterChange
      || learners.contains { !group.standbys.contains($0) && $0 != group.change?.replica }
  }

  /// Whether so many machines are absent that they will probably return together.
  var areManyAbsent: Bool {
    let (members, all) = (Set(table.groups.flatMap(\.voters)), table.machines)
    let absent = all.count { machine in
      !isSteady(machine.id) && !wasFoundLost(machine.id)
        && machine.replicas.contains { members.contains($0.id) }
    }
    return absent > 1 && 3 * absent >= absent + all.count { isSteady($0.id) }
      && !bugs.contains(.noLongerDelay)
  }

  /// Such a machine stays lost, whatever happens to others or to this leader.
  private func wasFoundLost(_ machine: MachineID) -> Bool {
    table.lost.contains(machine) && !isSteady(machine) && !bugs.contains(.lossIsForgotten)
  }

  /// The machines that have not been steady for their whole delay.
  var lostMachines: [MachineID] {
    let areManyAbsent = areManyAbsent
    return table.machines.map(\.id).filter { isOverdue($0, areManyAbsent: areManyAbsent) }
  }

  private func isOverdue(_ machine: MachineID, areManyAbsent: Bool) -> Bool {
    let presence = observations.presence(of: machine)
    return wasFoundLost(machine)
      || presence.isUnsteady(
        for: lossDelay(of: presence, areManyAbsent: areManyAbsent), delays, now)
  }

  /// For how long an absent machine must not have been steady to be lost. When the first of many
  /// have returned, the others have the usual delay from then on.
  func lossDelay(of presence: Presence, areManyAbsent: Bool) -> UInt64 {
    if areManyAbsent { return delays.manyLost }
    return min(delays.manyLost, delays.lost + manyAbsentAt - min(manyAbsentAt, presence.steadyAt))
  }

  /// Whether a machine with an empty disk has taken its address.
  func isSuperseded(_ machine: Machine) -> Bool {
    !observations.presence(of: machine.id).isHeard(now)
      && table.machines.contains { $0.address == machine.address && isSteady($0.id) }
  }

  /// Positions in the layout are those in the table.
  var layout: Layout {
    var layout = Layout(
      settings: table.settings, shardCount: configuration.layout.shardCount, level: level)
    (layout.areShardsMoving, layout.bugs) = (!configuration.isSettled, bugs)
    layout.isFounding = table.founders > 0
    layout.mayGrow = layout.isFounding || now >= joinedAt + delays.growth
    let numbers = configuration.groupIDs + configuration.departed.keys
    layout.lastGroup = (numbers + observations.groups.values.map(\.id)).reduce(table.lastGroup, max)
    let (places, areManyAbsent) = (places, areManyAbsent)
    var (managed, inUse) = (Set(table.retired), Set<ReplicaID>())
    for group in table.groups {
      guard let placed = self.layout(of: group, places) else {
        if group.id != .none, group.isStaying { layout.unmanagedCount += 1 }
        continue
      }
      layout.groups.append(placed)
      managed.insert(group.identity)
      inUse.formUnion(group.replicas)
    }
    for machine in table.machines {
      var place = place(machine, areManyAbsent: areManyAbsent)
      for replica in machine.replicas where !inUse.contains(replica.id) {
        if managed.contains(replica.identity) {
          place.leftovers.append(replica.group)
        } else {
          place.unmanaged.append(replica.group)
        }
      }
      layout.places.append(place)
    }
    return layout
  }

  private func place(_ machine: Machine, areManyAbsent: Bool) -> Layout.Place {
    let presence = observations.presence(of: machine.id)
    var place = Layout.Place(
      id: machine.id, zone: table.machines.firstIndex { $0.zone == machine.zone } ?? 0,
      capacity: machine.capacity(replicaMemory: table.settings.replicaMemory), level: machine.level)
    place.isHeard = presence.isHeard(now)
    place.isSteady = table.founders > 0 ? place.isHeard : presence.isSteady(delays, now)
    place.isLeaving = table.leaving.contains(machine.id)
    place.isLost =
      place.isLeaving && !presence.isSteady(delays, now) || isSuperseded(machine)
      || isOverdue(machine.id, areManyAbsent: areManyAbsent)
    place.isResting = now < restsUntil[machine.id] ?? 0
    guard table.founders == 0, !bugs.contains(.disksIgnored) else { return place }
    let room = DiskRoom(of: machine, self)
    var allBytes = 0
    for group in table.groups {
      let bytes = observations.group(group.identity, now)?.health.diskBytes ?? 0
      allBytes += group.id == .none ? 0 : bytes
      if case let fit = room.fit(of: group.id, bytes: bytes), fit != .ample {
        place.diskFits[group.id] = fit
      }
    }
    place.fitsNewGroup = room.fit(of: nil, bytes: allBytes / (table.groupCount + 1)) == .ample
    return place
  }

  /// `nil`: the planner leaves the group alone.
  private func layout(of group: ManagedGroup, _ places: [ReplicaID: Int]) -> Layout.Group? {
    guard !isEdited(group), group.replicas.allSatisfy({ places[$0] != nil }) else { return nil }
    let heard = observations.group(group, now)
    func replica(_ id: ReplicaID) -> Layout.Replica? {
      guard let place = places[id] else { return nil }
      var replica = Layout.Replica(id: id, place: place)
      let machine = table.machines[place].id
      replica.isHealthy = heard?.health.member(id)?.isHealthy ?? false
      // The delay of a machine that is absent may be longer.
      replica.isLost =
        !replica.isHealthy && isSteady(machine)
        && heard?.members[id]?.isUnsteady(for: delays.lost, delays, now) == true
      replica.isBehind = group.standbys.contains(id) && heard?.health.member(id)?.percent != 100
      let fault = heard?.health.member(id)?.fault
      replica.isShortOfDisk = fault == .diskLow
      replica.isDown = fault == .folderLost || hasFailed(id, on: machine)
      return replica
    }
    var placed = Layout.Group(
      id: group.id, level: heard?.level ?? level, size: group.size,
      voters: group.voters.compactMap(replica))
    placed.standbys = group.standbys.compactMap(replica)
    (placed.isWorking, placed.stage) = (heard != nil, group.stage)
    if let change = group.change, let place = places[change.replica] {
      placed.step =
        change.cancelledAt != nil
        ? .removeLearner(group.id, from: place)
        : change.isStandby
          ? .addStandby(group.id, on: place)
          : .addVoter(group.id, on: place, replacing: change.replaces)
    }
    return placed
  }

  /// Whether a supervisor says that a replica does not run.
  func hasFailed(_ replica: ReplicaID, on machine: MachineID) -> Bool {
    observations.report(of: machine, now)?.failures.contains { $0.replica == replica } ?? false
  }

  /// A step of this layout in words.
  func describe(_ step: Layout.Step, in layout: Layout) -> String {
    func name(_ place: Int) -> String { table.machines[place].name }
    switch step {
    case .addVoter(let id, let target, let old):
      let source = layout.groups.first { $0.id == id }?.voters.first { $0.id == old }?.place
      guard let source else { return "add a replica of \(id.inWords) on \(name(target))" }
      return source == target
        ? "create the replica of \(id.inWords) on \(name(target)) again"
        : "move a replica of \(id.inWords) from \(name(source)) to \(name(target))"
    case .addStandby(let id, let place): return "add a standby of \(id.inWords) on \(name(place))"
    case .removeLearner(let id, let place):
      return "remove the learner of \(id.inWords) from \(name(place))"
    case .addGroup(let places):
      return "create group \(layout.lastGroup.rawValue &+ 1) on "
        + places.map(name).sorted().joined(separator: ", ")
    case .removeGroup(let id): return "remove group \(id), after its shards have moved"
    }
  }

  /// Steps that follow each other in words.
  func describe(_ steps: [Layout.Step], from start: Layout) -> [String] {
    var layout = start
    for step in start.groups.compactMap(\.step) { layout.apply(step) }
    return steps.map { step in
      defer { layout.apply(step) }
      return describe(step, in: layout)
    }
  }
}

extension ManagedGroup {
  /// All replicas that it has or is getting.
  var replicas: [ReplicaID] { voters + standbys + (change.map { [$0.replica] } ?? []) }

  /// `nil`: no change adds a voter.
  var votersAfterChange: Set<ReplicaID>? {
    guard let change, !change.isStandby else { return nil }
    return Set(voters.filter { $0 != change.replaces } + [change.replica])
  }
}
