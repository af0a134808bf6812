import KVBasics
import KVMachines
import KVShardMap

/// Finds the next step for a layout. It only counts replicas: all have the same memory limit, and
/// measured sizes would make them wander. Sizes only rule out targets.
struct Planner {
  typealias Step = Layout.Step

  /// The most replicas that a machine receives at a time.
  private static let incomingMax = 2
  /// Each costs its leader as much as a follower. With three, `--groups auto` leaves no machine
  /// without a replica.
  private static let standbysMax = 3

  /// By how much a move changes what is wrong with a layout, in the order of importance. A replica
  /// moves only if that is negative, so the planner cannot oscillate.
  private struct Cost: Comparable {
    static let zero = Cost()

    /// Voters that are lost or missing.
    var lost = 0
    /// Voters on machines that are being removed, or have more than their capacity.
    var leaving = 0
    /// Voters that share a zone with another of their group.
    var sharedZones = 0
    /// The sum of replicas² / capacity over all machines.
    var unevenness = 0

    var isUrgent: Bool { (lost, leaving) < (0, 0) }
    /// Whether it gains more than evenness.
    var isNeeded: Bool { (lost, leaving, sharedZones) < (0, 0, 0) }

    static func < (one: Cost, other: Cost) -> Bool {
      (one.lost, one.leaving, one.sharedZones, one.unevenness)
        < (other.lost, other.leaving, other.sharedZones, other.unevenness)
    }
  }

  private struct Move {
    var cost: Cost
    /// Among equal costs, a standby is best because it needs no copy, and the machine on which the
    /// replica has failed is worse. Tight disks, and sources that still store, come last.
    var rank: Int
    var group: GroupID
    var source: Layout.Replica?
    var target: Int
    /// Whether it takes a further place on the machine, and whether there is one.
    var needsRoom: Bool
    var hasRoom: Bool
    /// Whether the new replica does not vote yet.
    var isStandby: Bool

    func isBetter(than other: Move) -> Bool {
      cost == other.cost ? rank < other.rank : cost < other.cost
    }
  }

  private let layout: Layout
  /// For each machine: its data replicas that vote or will, and the replicas on their way to it.
  private var used: [Int]
  private var incoming: [Int]
  /// For each machine, the data replicas that are being moved away.
  private var outgoing: [Int]
  /// For each machine, the positions of the groups that have a learner there that will not vote.
  private var standbys: [[Int]]

  init(_ layout: Layout) {
    self.layout = layout
    used = layout.places.map { place in place.unmanaged.count { $0 != .none } }
    incoming = used.map { _ in 0 }
    outgoing = incoming
    standbys = used.map { _ in [] }
    for (index, group) in layout.groups.enumerated() {
      var (voters, learners) = (group.voters.map(\.place), group.standbys.map(\.place))
      switch group.step {
      case .addVoter(_, let place, let old):
        incoming[place] += 1
        if group.id != .none, let source = group.voters.first(where: { $0.id == old })?.place {
          outgoing[source] += 1
        }
        learners.removeAll { $0 == place }
        if !voters.contains(place), !layout.bugs.contains(.changesNotCounted) {
          voters.append(place)
        }
      case .addStandby(_, let place), .removeLearner(_, let place):
        if !learners.contains(place) { learners.append(place) }
      default: break
      }
      guard group.id != .none else { continue }
      if group.isGrowing { (voters, learners) = (voters + learners, []) }
      for place in voters { used[place] += 1 }
      for place in learners { standbys[place].append(index) }
    }
  }

  /// `nil`: nothing can be improved now.
  func nextStep() -> Step? {
    if layout.isFounding { return newGroup() }
    if let step = surplusGroup() ?? uselessStandby() { return step }
    let moves = possibleMoves()
    let best = moves.lazy.filter(\.hasRoom).min { $0.isBetter(than: $1) }
    if let best, best.cost.isUrgent || isCalm && best.cost.isNeeded { return step(for: best) }
    if let first = moveThatMakesRoom(among: moves) { return step(for: first) }
    if let repair = repairOnRestingMachine() { return step(for: repair) }
    guard isCalm else { return nil }
    if let first = moveThatBeginsExchange(among: moves) { return step(for: first) }
    if let step = newGroup() { return step }
    if let best,
      best.cost < .zero || layout.bugs.contains(.equalCostMoves) && best.cost == .zero
    {
      return step(for: best)
    }
    return newStandby()
  }

  /// Whether no step is under way, and all machines have caught up with the last one.
  private var isIdle: Bool {
    layout.groups.allSatisfy { $0.step == nil && $0.isStaying }
      && layout.places.allSatisfy { !$0.isSteady || $0.leftovers.isEmpty }
  }

  /// Whether there is time for steps that are not urgent.
  var isCalm: Bool {
    isIdle && !layout.areShardsMoving && !isUpgrading
      && layout.groups.allSatisfy { group in
        group.isWorking && group.stage == .member && group.voters.allSatisfy(layout.isSound)
      }
  }

  var isUpgrading: Bool { Set(layout.places.filter(\.isHeard).map(\.level)).count > 1 }

  // Machines.

  private func accepts(_ place: Int, level: FeatureLevel, resting: Bool = false) -> Bool {
    let machine = layout.places[place]
    return machine.isSteady && !machine.isLeaving && machine.isResting == resting
      && machine.level >= level && incoming[place] < Self.incomingMax
  }

  /// How many more data replicas fit, if the standbys give way.
  private func room(on place: Int) -> Int {
    let machine = layout.places[place]
    return machine.capacity - used[place] - machine.leftovers.count { $0 != .none }
  }

  /// The group whose standby must go before a replica of `group` fits; `nil`: none.
  private func standbyInTheWay(on place: Int, of group: GroupID?) -> Layout.Group? {
    guard group != GroupID.none, room(on: place) <= standbys[place].count else { return nil }
    let present = standbys[place].map { layout.groups[$0] }
    return present.contains { $0.id == group } ? nil : present.first
  }

  /// What the replica with this number, counted from 1, adds to the unevenness. Integers keep the
  /// sum exact.
  private func weight(ofReplica number: Int, on place: Int) -> Int {
    (2 * number - 1) * 720_720 / max(1, layout.places[place].capacity)
  }

  // Moves.

  private func possibleMoves(toResting resting: Bool = false) -> [Move] {
    var moves: [Move] = []
    for group in layout.groups where group.isChangeable {
      guard layout.hasMajority(group) else { continue }
      let missing: [Layout.Replica?] = group.voters.count < group.size ? [nil] : []
      for source in missing + group.voters.map({ Optional($0) }) {
        let isRepair = source.map(layout.isLost) ?? true
        let isSafe = group.voters.allSatisfy { layout.isSound($0) || isRepair && layout.isLost($0) }
        guard isSafe, isRepair || group.isStaying else { continue }
        // Nobody expects that starting a machine takes the only copy away from another.
        let isLeaving = source.map { layout.places[$0.place].isLeaving } ?? false
        guard isRepair || isLeaving || group.voters.count > 1 else { continue }
        for target in layout.places.indices
        where accepts(target, level: group.level, resting: resting) {
          if let move = move(group, source, to: target) { moves.append(move) }
        }
      }
    }
    return moves
  }

  /// Whether a lost or missing voter of this group can get a place now.
  /// - Parameter resting: whether to look at the machines on which a change has failed instead.
  func canRepair(_ group: GroupID, onResting resting: Bool = false) -> Bool {
    possibleMoves(toResting: resting).contains {
      $0.group == group && $0.hasRoom && $0.cost.lost < 0
    }
  }

  /// A machine on which a change has failed is better than none.
  private func repairOnRestingMachine() -> Move? {
    guard layout.places.contains(where: \.isResting) else { return nil }
    return possibleMoves(toResting: true).filter { $0.hasRoom && $0.cost.lost < 0 }
      .min { $0.isBetter(than: $1) }
  }

  /// `nil`: the machine has a replica of the group.
  private func move(_ group: Layout.Group, _ source: Layout.Replica?, to target: Int) -> Move? {
    let machine = layout.places[target]
    let isInPlace = source.map { $0.place == target && $0.isLost && $0.isDown } ?? false
    let mayShare = layout.bugs.contains(.targetHasGroup) && source?.place != target
    let standby = group.standbys.first { $0.place == target }
    guard isInPlace || mayShare || !group.voters.contains(where: { $0.place == target }),
      !machine.leftovers.contains(group.id), standby?.isLost != true
    else { return nil }
    let isSecondVoter = source == nil && group.isGrowing && group.voters.count == 1
    if isSecondVoter, !mayGrow(group, by: standby) { return nil }
    var others = group.voters.filter { $0 != source }
    if isSecondVoter { others += group.standbys.filter { $0 != standby } }
    func isAlone(on place: Int) -> Int {
      others.contains { layout.places[$0.place].zone == layout.places[place].zone } ? 0 : 1
    }
    var cost = Cost()
    cost.lost = source.map(layout.isLost) ?? true ? -1 : 0
    cost.leaving = source.map { mustLeave($0.place, group.id) } == true ? -1 : 0
    let isShort = source?.isShortOfDisk == true
    let fit = machine.diskFits[group.id] ?? .ample
    guard fit == .ample || fit == .tight && cost.lost < 0 && !isShort else { return nil }
    if !layout.bugs.contains(.zonesIgnored) {
      cost.sharedZones = (source.map { isAlone(on: $0.place) } ?? 0) - isAlone(on: target)
    }
    if layout.bugs.contains(.zonesBlockRepair), cost.sharedZones > 0 { return nil }
    let needsRoom = group.id != .none && !isInPlace && !(group.isGrowing && standby != nil)
    if needsRoom {
      cost.unevenness = weight(ofReplica: used[target] + 1, on: target)
      if let source { cost.unevenness -= weight(ofReplica: used[source.place], on: source.place) }
    }
    let hasRoom =
      !needsRoom
      || room(on: target) > 0 && standbyInTheWay(on: target, of: group.id)?.isChangeable != false
    let rank = (standby != nil ? 0 : isInPlace ? 2 : 1) + (fit == .tight ? 3 : isShort ? 6 : 0)
    return Move(
      cost: cost, rank: rank, group: group.id, source: source,
      target: target, needsRoom: needsRoom, hasRoom: hasRoom,
      isStandby: isSecondVoter && standby == nil)
  }

  /// A machine can restart with less memory or fewer cores than its replicas need.
  private func mustLeave(_ place: Int, _ group: GroupID) -> Bool {
    let machine = layout.places[place]
    return machine.isLeaving || group != .none && used[place] - outgoing[place] > machine.capacity
  }

  /// Two voters stop when either fails. So a single one first gets two standbys, and these vote
  /// only when both have all data.
  /// - Parameter standby: the one that would vote; `nil`: the group would get another.
  private func mayGrow(_ group: Layout.Group, by standby: Layout.Replica?) -> Bool {
    guard let standby else { return group.standbys.count { layout.places[$0.place].isSteady } < 2 }
    let ready = group.standbys.filter { layout.isSound($0) && !$0.isBehind }
    return ready.count >= 2 && ready.contains(standby)
  }

  /// The first of two moves that are needed together. Without it, the last free place could be on a
  /// machine that has the group.
  private func moveThatMakesRoom(among moves: [Move]) -> Move? {
    guard isIdle, !layout.bugs.contains(.noSecondMove) else { return nil }
    var leavers = [[Move]](repeating: [], count: layout.places.count)
    for move in moves where move.hasRoom && move.group != .none {
      if let place = move.source?.place, place != move.target { leavers[place].append(move) }
    }
    var best: (sum: Cost, first: Move)?
    for wanted in moves where wanted.cost.isNeeded && room(on: wanted.target) == 0 {
      for first in leavers[wanted.target] where first.group != wanted.group {
        let sum = Cost(
          lost: wanted.cost.lost + first.cost.lost,
          leaving: wanted.cost.leaving + first.cost.leaving,
          sharedZones: wanted.cost.sharedZones + first.cost.sharedZones)
        if let best, sum == best.sum ? !first.isBetter(than: best.first) : sum > best.sum {
          continue
        }
        best = (sum, first)
      }
    }
    guard let best, best.sum.isUrgent || isCalm && best.sum.isNeeded else { return nil }
    return best.first
  }

  /// The first of three moves by which two full machines exchange replicas for better zones. It
  /// parks the replica that shares a zone anyway, and ``moveThatMakesRoom(among:)`` does the rest.
  private func moveThatBeginsExchange(among moves: [Move]) -> Move? {
    for wanted in moves where wanted.cost.isNeeded && room(on: wanted.target) == 0 {
      let hasPartner = moves.contains { back in
        back.source?.place == wanted.target && back.target == wanted.source?.place
          && back.group != wanted.group && back.group != .none
          && back.cost.sharedZones + wanted.cost.sharedZones < 0
      }
      guard hasPartner else { continue }
      let parking = moves.filter {
        $0.hasRoom && $0.group == wanted.group && $0.source == wanted.source
      }
      if let first = parking.min(by: { $0.isBetter(than: $1) }) { return first }
    }
    return nil
  }

  private func step(for move: Move) -> Step {
    if move.needsRoom, let other = standbyInTheWay(on: move.target, of: move.group) {
      return .removeLearner(other.id, from: move.target)
    }
    if move.isStandby { return .addStandby(move.group, on: move.target) }
    return .addVoter(move.group, on: move.target, replacing: move.source?.id)
  }

  // Groups.

  /// How many shard groups there should be.
  var wantedGroups: Int {
    let capacities = layout.places.filter { $0.isSteady && !$0.isLeaving && $0.fitsNewGroup }.map(
      \.capacity)
    var automatic = layout.settings.automaticGroups(capacities)
    if layout.bugs.contains(.noSpareRoom) { automatic = layout.settings.groupsThatFit(capacities) }
    guard layout.settings.scalesGroups, layout.mayGrow else { return layout.settings.groups }
    if layout.bugs.contains(.lossesLowerGroups) { return max(1, automatic) }
    return max(layout.settings.groups, min(automatic, layout.shardCount))
  }

  private func surplusGroup() -> Step? {
    guard layout.groupCount > wantedGroups else { return nil }
    return layout.groups.last { $0.id != .none && $0.isStaying }.map { .removeGroup($0.id) }
  }

  private func newGroup() -> Step? {
    // A new group takes the highest level that its replicas know, which would end the way back.
    let isConfirmed = layout.places.allSatisfy { !$0.isHeard || $0.level == layout.level }
    guard layout.groupCount < wantedGroups,
      isConfirmed || layout.bugs.contains(.growsDuringUpgrade),
      !layout.places.indices.contains(where: { layout.places[$0].isLeaving && used[$0] > 0 })
    else { return nil }
    let open = layout.places.indices.filter {
      accepts($0, level: layout.level) && layout.places[$0].fitsNewGroup
    }
    var chosen: [Int] = []
    func crowding(_ place: Int) -> (Int, Int) {
      let zone = layout.places[place].zone
      let load = used[place] * 720_720 / max(1, layout.places[place].capacity)
      return (chosen.count { layout.places[$0].zone == zone }, load)
    }
    while chosen.count < layout.settings.replicas {
      let free = open.filter { room(on: $0) > 0 && !chosen.contains($0) }
      guard let next = free.min(by: { crowding($0) < crowding($1) }) else { return nil }
      chosen.append(next)
    }
    func zoneCount(_ places: [Int]) -> Int { Set(places.map { layout.places[$0].zone }).count }
    let isSpread = zoneCount(chosen) >= min(chosen.count, zoneCount(open))
    guard isSpread || layout.groupCount < layout.settings.groups else { return nil }
    for place in chosen {
      if let other = standbyInTheWay(on: place, of: nil) {
        return .removeLearner(other.id, from: place)
      }
    }
    return .addGroup(on: chosen)
  }

  // Standbys.

  private func uselessStandby() -> Step? {
    for group in layout.groups where group.isChangeable {
      for standby in group.standbys
      where layout.isLost(standby) || layout.places[standby.place].isLeaving
        || (used[standby.place] > 0 || room(on: standby.place) <= 0) && !group.isGrowing
      {
        return .removeLearner(group.id, from: standby.place)
      }
    }
    return nil
  }

  private func newStandby() -> Step? {
    let groups = layout.groups.filter { $0.id != .none && $0.standbys.count < Self.standbysMax }
    guard let group = groups.min(by: { $0.standbys.count < $1.standbys.count }) else { return nil }
    return layout.places.indices.first {
      used[$0] == 0 && standbys[$0].isEmpty && room(on: $0) > 0 && accepts($0, level: group.level)
        && layout.places[$0].diskFits[group.id] == nil
    }.map { .addStandby(group.id, on: $0) }
  }
}
