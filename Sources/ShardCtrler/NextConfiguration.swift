import KVBalancing
import KVBasics
import KVShardMap

/// Why a command is not possible, in words.
struct PlanRefusal: Error {
  var reason: String
  init(_ reason: String) { self.reason = reason }
}

/// Finds the final configuration after a command, in which every shard is at its target.
///
/// The starting point is the present targets of the shards, not their present owners.
/// ``ControllerMachine/split(_:_:)`` decides which parts take effect at once.
struct NextConfiguration {
  private let machine: ControllerMachine
  private let context: PlanningContext
  /// The newest configuration after all its planned moves.
  private let current: Configuration

  init(_ machine: ControllerMachine, _ context: PlanningContext) {
    self.machine = machine
    self.context = context
    current = machine.current.settled
  }

  /// The configuration after a command; `nil`: the command changes nothing.
  func after(_ command: ControlCommand) throws(PlanRefusal) -> Configuration? {
    switch command {
    case .join(let requests): try joined(requests)
    case .leave(let groups, let force): try left(groups, force: force)
    case .giveUp(let groups): try givenUp(groups)
    case .move(let shard, let group): try moved(shard, to: group)
    case .weight(let group, let weight): try weighted(group, weight)
    case .policy(let policy): try following(policy)
    case .drain(let groups): try drained(groups, true)
    case .undrain(let groups): try drained(groups, false)
    case .rebalance: try rebalanced()
    case .balanceLoad, .moveRate: try set(from: .loadBalancing)
    case .eviction(_, let policy): try set(from: policy?.level ?? .eviction)
    }
  }

  private func joined(_ requests: [JoinRequest]) throws(PlanRefusal) -> Configuration? {
    guard !requests.isEmpty else {
      throw PlanRefusal(
        "join needs the number of at least one group")
    }
    var next = current
    for request in requests {
      let group = request.group
      guard group != .none else {
        throw PlanRefusal(
          "group 0 cannot join, because 0 means no group: number your groups from 1")
      }
      if let weight = request.weight { try check(weight) }
      if next.groups[group] != nil {
        let weight = next.share(of: group).weight
        guard let asked = request.weight, asked != weight else { continue }
        let word = current.groups[group] == nil ? "joins twice, once" : "is a member"
        throw PlanRefusal(
          "group \(group) \(word) with weight \(weight): to change it, use 'weight \(group) "
            + "\(asked)'")
      }
      next.groups[group] = try joining(request)
      next.setShare(GroupShare(weight: request.weight ?? 1), of: group)
    }
    let added = next.groupIDs.filter { current.groups[$0] == nil }
    guard !added.isEmpty else { return nil }
    guard next.canOwnShards else {
      throw PlanRefusal(
        "no group could own shards, because all would have weight 0 or are drained: join with a "
          + "weight above 0")
    }
    return try placed(next, .join(added))
  }

  /// The registration of a group that joins.
  private func joining(_ request: JoinRequest) throws(PlanRefusal) -> GroupRecord {
    let group = request.group
    guard let record = machine.registered(group) else {
      throw PlanRefusal(
        "group \(group) has not registered: start its replicas with the addresses of these "
          + "controllers, wait until the group has a leader, and join again")
    }
    if let seed = request.seeds.first(where: { seed in
      !record.replicas.contains { $0.peer == seed }
    }) {
      let known = record.replicas.map(\.peer).joined(separator: ", ")
      throw PlanRefusal(
        "\(seed) is not an address of group \(group), which has registered \(known): use these "
          + "addresses")
    }
    return record
  }

  private func left(_ groups: [GroupID], force: Bool) throws(PlanRefusal) -> Configuration? {
    guard !groups.isEmpty else { throw PlanRefusal("leave needs the number of at least one group") }
    var next = current
    var changed: Set<GroupID> = []
    for group in groups {
      if machine.current.goal.leaving.contains(group) {
        if force { changed.insert(group) }
        continue
      }
      try checkMember(group)
      next.groups[group] = nil
      next.setShare(GroupShare(), of: group)
      changed.insert(group)
    }
    guard !changed.isEmpty else { return nil }
    guard force || !next.groups.isEmpty else {
      throw PlanRefusal(
        "no group would be left to own the \(current.shards.count) shards: join another group "
          + "first. With --force the groups leave anyway, and the data stays where it is, but is "
          + "not served until a group joins")
    }
    if !force { try checkOwners(next) }
    return try placed(next, .leave(changed.sorted(), forced: force))
  }

  /// The groups leave like forced ones. So if their replicas return after all, they lose their
  /// shards in the usual way, whichever program they run.
  private func givenUp(_ groups: [GroupID]) throws(PlanRefusal) -> Configuration? {
    guard context.level.allowsGivingUpData else {
      throw PlanRefusal(
        "data cannot be given up until the upgrade of the controllers is confirmed: let the lost "
          + "groups leave with --force, then run 'shardkv-cli upgrade --confirm', and repeat this "
          + "command")
    }
    let known = machine.configuration(nil)
    var new: [GroupID] = []
    for group in groups {
      guard let record = known.record(of: group) else {
        throw PlanRefusal("group \(group) is not a member, and no shard waits for its data")
      }
      if !known.givenUp.contains(record.identity), !new.contains(group) { new.append(group) }
    }
    guard !new.isEmpty else { return nil }
    let cause = ConfigurationCause.leave(new.sorted(), forced: true)
    let members = new.filter { known.groups[$0] != nil }
    guard !members.isEmpty else {
      return following(current, current.shards.map(\.owner), cause)
    }
    var next = current
    for group in members {
      next.groups[group] = nil
      next.setShare(GroupShare(), of: group)
    }
    return try placed(next, cause)
  }

  private func moved(_ shard: ShardID, to group: GroupID) throws(PlanRefusal) -> Configuration? {
    guard shard.index < current.shards.count else {
      throw PlanRefusal(
        "there is no shard \(shard): shards have the numbers 0 to \(current.shards.count - 1)")
    }
    guard current.groups[group] != nil else {
      let word = machine.current.groups[group] == nil ? "is not a member" : "is leaving"
      throw PlanRefusal("group \(group) \(word): it must join before shards can move to it")
    }
    guard current.owner(of: shard) != group else { return nil }
    let share = current.share(of: group)
    guard !share.isDrained else {
      throw PlanRefusal("group \(group) is drained: undrain it before you move shards to it")
    }
    guard share.weight > 0 else {
      throw PlanRefusal(
        "group \(group) has weight 0, so it cannot own shards: give it a weight before you move "
          + "shards to it")
    }
    var owners = current.shards.map(\.owner)
    owners[shard.index] = group
    return following(current, owners, .move(shard, to: group))
  }

  private func weighted(_ group: GroupID, _ weight: UInt32) throws(PlanRefusal) -> Configuration? {
    try checkMember(group)
    try check(weight)
    var share = current.share(of: group)
    guard share.weight != weight else { return nil }
    share.weight = weight
    var next = current
    next.setShare(share, of: group)
    try checkOwners(next)
    return try placed(next, .weight(group, weight))
  }

  private func following(_ policy: PlacementPolicy) throws(PlanRefusal) -> Configuration? {
    guard policy != current.policy else { return nil }
    var next = current
    next.policy = policy
    return try placed(next, .policy(policy))
  }

  private func drained(_ groups: [GroupID], _ isDrained: Bool) throws(PlanRefusal) -> Configuration?
  {
    let word = isDrained ? "drain" : "undrain"
    guard !groups.isEmpty else {
      throw PlanRefusal(
        "\(word) needs the number of at least one group")
    }
    var next = current
    var changed: Set<GroupID> = []
    for group in groups {
      try checkMember(group)
      var share = next.share(of: group)
      guard share.isDrained != isDrained else { continue }
      share.isDrained = isDrained
      next.setShare(share, of: group)
      changed.insert(group)
    }
    guard !changed.isEmpty else { return nil }
    try checkOwners(next)
    return try placed(next, isDrained ? .drain(changed.sorted()) : .undrain(changed.sorted()))
  }

  private func rebalanced() throws(PlanRefusal) -> Configuration? {
    if current.goal.balancesLoad { return try rebalancedByLoad() }
    let next = try placed(current, .rebalance)
    return next.shards.map(\.owner) == current.shards.map(\.owner) ? nil : next
  }

  private func rebalancedByLoad() throws(PlanRefusal) -> Configuration? {
    guard let loads = context.loads else {
      throw PlanRefusal(
        "shards follow the load, but not all groups have reported their load yet: try again in a "
          + "few seconds")
    }
    let moves = current.movesByLoad(loads, .thorough)
    return moves.isEmpty ? nil : following(current, current.owners(after: moves), .rebalance)
  }

  /// Checks a setting, which does not create a configuration.
  /// - Parameter level: the first level of the controllers with this setting.
  private func set(from level: FeatureLevel) throws(PlanRefusal) -> Configuration? {
    guard context.level < level else { return nil }
    throw PlanRefusal(
      "this setting is not available until the upgrade of the controllers is confirmed, because "
        + "the previous version cannot read it: 'shardkv-cli upgrade' shows what to do")
  }

  private func checkMember(_ group: GroupID) throws(PlanRefusal) {
    guard current.groups[group] == nil else { return }
    guard machine.current.groups[group] == nil else {
      throw PlanRefusal("group \(group) is leaving: to keep it, let it join again first")
    }
    let names = current.groupIDs.map(\.description).joined(separator: ", ")
    throw PlanRefusal(
      "group \(group) is not a member: "
        + (names.isEmpty ? "there are none" : "the members are \(names)"))
  }

  private func check(_ weight: UInt32) throws(PlanRefusal) {
    guard weight > Limits.groupWeightMax else { return }
    throw PlanRefusal(
      "weight \(weight) is too high: weights go from 0 to \(Limits.groupWeightMax), and only their "
        + "proportions matter")
  }

  /// Refuses a change after which no group could own shards.
  private func checkOwners(_ next: Configuration) throws(PlanRefusal) {
    guard current.canOwnShards, !next.canOwnShards else { return }
    throw PlanRefusal(
      "no group would be left to own the \(current.shards.count) shards, because all members would "
        + "be drained or have weight 0: join or undrain another group first, or give one a weight")
  }

  /// The configuration with the members, shares and policy of `next`, and a new placement of all
  /// shards.
  private func placed(
    _ next: Configuration, _ cause: ConfigurationCause
  ) throws(PlanRefusal) -> Configuration {
    let groups = next.placementGroups
    let owners: [UInt32]
    switch next.policy {
    case .balanced, .weighted:
      owners = withoutExchanges(
        Placement.weighted(current: wantedOwners(before: next), groups: groups))
    case .consistentHash:
      let total = groups.reduce(0) { $0 + $1.weight }
      guard total <= Limits.ringWeightMax else {
        throw PlanRefusal(
          "the sum of all weights is \(total), but at most \(Limits.ringWeightMax) is possible "
            + "with a ring: use smaller weights in the same proportion")
      }
      owners = Placement.consistentHash(shards: current.shards.count, groups: groups)
    }
    return following(next, owners.map { GroupID($0) }, cause)
  }

  /// The present targets of the shards. A shard whose target can no longer own any shards stays at
  /// its owner, if possible.
  private func wantedOwners(before next: Configuration) -> [UInt32] {
    zip(machine.current.shards, current.shards).map { now, later in
      let mayArrive =
        next.groups[later.owner] != nil && next.share(of: later.owner).effectiveWeight > 0
      return (mayArrive ? later.owner : now.owner).rawValue
    }
  }

  /// Removes pairs of moves in which shards would only exchange their places, which happens because
  /// one of them was already moving.
  private func withoutExchanges(_ owners: [UInt32]) -> [UInt32] {
    guard !machine.current.goal.targets.isEmpty else { return owners }
    var result = owners
    /// Moving shards, by their source and target.
    var moving: [[UInt32]: [Int]] = [:]
    for (place, shard) in machine.current.shards.enumerated() {
      let owner = shard.owner.rawValue
      guard owner != owners[place] else { continue }
      if let other = moving[[owners[place], owner]]?.popLast() {
        result[other] = owners[place]
        result[place] = owner
      } else {
        moving[[owner, owners[place]], default: []].append(place)
      }
    }
    return result
  }

  private func following(
    _ members: Configuration, _ owners: [GroupID], _ cause: ConfigurationCause
  ) -> Configuration {
    machine.current.successor(members, owners, cause)
  }
}

extension Configuration {
  /// The members in the form that the placement uses.
  fileprivate var placementGroups: [Placement.Group] {
    groupIDs.map { group in
      let weight = share(of: group).effectiveWeight
      return Placement.Group(group.rawValue, weight: policy == .balanced ? min(weight, 1) : weight)
    }
  }

  /// The moves that these loads require, by shard.
  func movesByLoad(_ loads: [Double], _ rules: LoadPlan.Rules) -> [LoadPlan.Move] {
    LoadPlan.moves(
      owners: shards.map(\.owner.rawValue), loads: loads, groups: placementGroups, rules: rules)
  }

  /// The move of a database that these costs require, by shard.
  func moveOfDatabase(_ costs: [Double], fits: (ShardID, GroupID) -> Bool) -> LoadPlan.Move? {
    SpreadPlan.move(
      of: layout.placedDatabases.map(\.shard.index), owners: shards.map(\.owner.rawValue),
      costs: costs, groups: placementGroups
    ) { fits(ShardID($0), GroupID($1)) }
  }

  func owners(after moves: [LoadPlan.Move]) -> [GroupID] {
    var owners = shards.map(\.owner)
    for move in moves { owners[move.shard] = GroupID(move.to) }
    return owners
  }

  /// Whether any group can own shards.
  fileprivate var canOwnShards: Bool { groupIDs.contains { share(of: $0).effectiveWeight > 0 } }
}
