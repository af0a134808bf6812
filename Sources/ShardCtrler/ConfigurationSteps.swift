import KVBasics
import KVShardMap

extension Configuration {
  /// The configuration after all planned moves: each shard belongs to its target, and leaving
  /// groups are gone.
  var settled: Configuration {
    guard !isSettled else { return self }
    var result = self
    for (shard, group) in goal.targets {
      result.shards[shard.index] = shards[shard.index].handedOver(to: group, in: number.next)
    }
    for group in goal.leaving { result.groups[group] = nil }
    result.goal.targets = [:]
    result.goal.leaving = []
    return result
  }

  /// The next configuration, with the members, shares and policy of `members`. Groups that have
  /// left remain known while they are the source of a shard.
  func successor(
    _ members: Configuration, _ owners: [GroupID], _ cause: ConfigurationCause
  ) -> Configuration {
    var next = members
    next.number = number.next
    next.cause = cause
    next.madeAt = 0
    next.shards = zip(shards, owners).map { $0.handedOver(to: $1, in: next.number) }
    next.departed = [:]
    for shard in next.shards where shard.source != .none && next.groups[shard.source] == nil {
      next.departed[shard.source] = record(of: shard.source)
    }
    return next
  }

  /// The next configuration, in which a shard has reached its target. A leaving member is removed
  /// with its last shard.
  ///
  /// Each replica computes this itself, so the result must never change.
  func arrival(of shard: ShardID, at group: GroupID) -> Configuration {
    var owners = shards.map(\.owner)
    owners[shard.index] = group
    var members = self
    members.goal.targets[shard] = nil
    members.goal.decidedIn = decidedIn
    members.goal.leaving.removeAll { !owners.contains($0) }
    for group in goal.leaving where !owners.contains(group) { members.groups[group] = nil }
    return successor(members, owners, .move(shard, to: group))
  }

  /// The latest configuration that a command has created; the ones after it only carried out its
  /// moves.
  var decidedIn: ConfigNumber { goal.decidedIn == .zero ? number : goal.decidedIn }

  /// Whether the goal is valid for this configuration.
  var isGoalPossible: Bool {
    let isOnWay = goal.targets.allSatisfy { shard, group in
      let owner = owner(of: shard)
      return owner != .none && owner != group && groups[group] != nil
        && !goal.leaving.contains(group)
    }
    return isOnWay && goal.leaving.allSatisfy { groups[$0] != nil }
      && zip(goal.leaving, goal.leaving.dropFirst()).allSatisfy { $0 < $1 }
  }
}

extension ControllerMachine {
  /// The part of a command's final configuration that can take effect at once. Shards whose data
  /// can be copied first keep their owners until then, and get a target.
  func split(_ final: Configuration, _ context: PlanningContext) -> Configuration {
    guard context.level.allowsShardCopies else { return final }
    var forced: [GroupID] = []
    if case .leave(let groups, forced: true) = final.cause { forced = groups }
    let moving = Set(current.groups.keys).union(final.groups.keys)
      .filter { !forced.contains($0) && level(of: $0, context).allowsShardCopies }
    var targets: [ShardID: GroupID] = [:]
    var owners = final.shards.map(\.owner)
    for (place, now) in current.shards.enumerated() where now.owner != owners[place] {
      guard moving.contains(now.owner), moving.contains(owners[place]) else { continue }
      targets[ShardID(place)] = owners[place]
      owners[place] = now.owner
    }
    let staying = Set(owners)
    var members = final
    let leaving = current.groupIDs.filter { final.groups[$0] == nil && staying.contains($0) }
    for group in leaving { members.groups[group] = current.groups[group] }
    members.goal = PlacementGoal(targets: targets, leaving: leaving)
    return current.successor(members, owners, final.cause)
  }

  /// The feature level that the group has last reported.
  func level(of group: GroupID, _ context: PlanningContext) -> FeatureLevel {
    guard let identity = (current.groups[group] ?? registered(group))?.identity else {
      return .zero
    }
    return context.levels[identity] ?? directory.level(group, identity)
  }
}
