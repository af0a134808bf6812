// All ids of a cluster are derived from its name, so other controllers may look like those that a
// group knows. Only their history shows the difference.
extension Configuration {
  /// Whether `next`, the configuration after this one, leaves each shard at its group or moves it
  /// from there. For configurations of other controllers this is usually false, unless no relevant
  /// part differs.
  package func isContinued(by next: Configuration) -> Bool {
    next.number == number.next && next.layout == layout && next.shards.count == shards.count
      && zip(shards, next.shards).allSatisfy { now, later in
        later == now.handedOver(to: later.owner, in: next.number)
      }
  }

  /// Whether this can be an earlier configuration of the history that led to `later`: all shards
  /// that have not moved since have the same owner here.
  package func isPast(of later: Configuration) -> Bool {
    later.number >= number && later.layout == layout && later.shards.count == shards.count
      && zip(shards, later.shards).allSatisfy { now, later in
        now == later || max(later.since, later.left) > number
      }
  }

  /// Whether a member was recovered from one replica, and has served clients since. It registers
  /// only then.
  package var hasRecoveredGroup: Bool { groups.values.contains { $0.recoveries > 0 } }

  /// Whether a replica belongs to a group that has left: this configuration lacks the group, and
  /// was made after the replica's last entry at `lastStamp`, in milliseconds since 1970.
  package func hasOutlived(_ group: GroupID, lastStamp: UInt64) -> Bool {
    group != .none && groups[group] == nil && lastStamp > 0 && lastStamp < madeAt
  }

  /// Whether `later` shows each move to or from the group since this configuration. A shard
  /// remembers only its last move.
  package func showsAllMoves(of group: GroupID, in later: Configuration) -> Bool {
    zip(shards, later.shards).allSatisfy { now, later in
      now == later || (now.owner == group) == (later.source == group)
    }
  }

  /// The next configuration on the way to a later one, if those in between are lost. Each shard has
  /// the owner that the later one implies for that time, otherwise its present owner. The cause and
  /// time of such a step are unknown.
  /// - Parameter group: a group that is to follow the steps. It first gives away its shards that
  ///   have moved more than once.
  package func step(towards later: Configuration, for group: GroupID? = nil) -> Configuration {
    if later.number == number.next { return later }
    var next = later
    (next.number, next.cause, next.madeAt) = (number.next, .created, 0)
    (next.move, next.goal, next.departed) = (nil, PlacementGoal(), [:])
    for (place, (now, wanted)) in zip(shards, later.shards).enumerated() {
      if now.owner == group, wanted != now, wanted.source != group {
        let heir = wanted.owner == group ? wanted.source : wanted.owner
        next.shards[place] = now.handedOver(to: heir, in: next.number)
      } else if max(wanted.since, wanted.left) > next.number {
        next.shards[place] = now
      }
      let owner = next.shards[place].owner
      if next.groups[owner] == nil { next.groups[owner] = groups[owner] ?? later.departed[owner] }
    }
    for shard in next.shards where shard.source != .none && next.groups[shard.source] == nil {
      next.departed[shard.source] = later.record(of: shard.source) ?? record(of: shard.source)
    }
    return next
  }
}
