import KVBasics

/// The controllers' decisions that their newest configuration has not reached yet.
///
/// A shard is copied before it changes its owner, so for a while the result of a command differs
/// from the present owners. Only the newest configuration has a goal, and it is not in the logs of
/// shard groups.
package struct PlacementGoal: Hashable, Sendable {
  /// Shards that will move, with their new groups. Their present owners serve them until then.
  package var targets: [ShardID: GroupID]
  /// Members that leave with their last shard, in ascending order.
  package var leaving: [GroupID]
  /// Whether shards move by the load of the groups.
  package var balancesLoad: Bool
  /// How many bytes per second each group copies at most; 0: each node uses its own setting.
  package var moveRate: UInt64
  /// Which keys may be deleted when memory runs out.
  package var eviction: EvictionPolicies
  /// See ``DatedPolicies/changedAt``.
  package var evictionChangedAt: UInt64 = 0
  /// The configuration that a command created, if this one only carries out a part of it; zero: a
  /// command created this one. Only controllers know this.
  package var decidedIn: ConfigNumber

  package init(
    targets: [ShardID: GroupID] = [:], leaving: [GroupID] = [], balancesLoad: Bool = false,
    moveRate: UInt64 = 0, eviction: EvictionPolicies = [:], decidedIn: ConfigNumber = .zero
  ) {
    self.targets = targets
    self.leaving = leaving
    self.balancesLoad = balancesLoad
    self.moveRate = moveRate
    self.eviction = eviction
    self.decidedIn = decidedIn
  }

  package var datedEviction: DatedPolicies {
    get { DatedPolicies(eviction, changedAt: evictionChangedAt) }
    set { (eviction, evictionChangedAt) = (newValue.policies, newValue.changedAt) }
  }
}

extension Configuration {
  /// Whether every shard is at its target and no group is leaving.
  package var isSettled: Bool { goal.targets.isEmpty && goal.leaving.isEmpty }

  /// Differs from that of another configuration if a group would have to act differently, except
  /// with a probability of 1 in 2⁶⁴.
  package var fingerprint: UInt64 {
    var hash = StableHash()
    var writer = ByteWriter()
    writer.configuration(self)
    hash.add(writer.bytes)
    for (shard, group) in goal.targets.sorted(by: { $0.key < $1.key }) {
      hash.add(UInt64(shard.rawValue) << 32 | UInt64(group.rawValue))
    }
    hash.add(UInt64(goal.targets.count))
    for group in goal.leaving { hash.add(UInt64(group.rawValue)) }
    hash.add(goal.balancesLoad ? 1 : 0)
    hash.add(goal.moveRate)
    for (database, policy) in goal.eviction.sorted(by: { $0.key < $1.key }) {
      hash.add(UInt64(database) << 8 | UInt64(policy.rawValue))
    }
    if goal.evictionChangedAt > 0 { hash.add(goal.evictionChangedAt) }
    return hash.value
  }
}

/// A leader's report to the controllers, sent with each request for a configuration.
package struct GroupReport: Hashable, Sendable {
  package var group: GroupID
  package var identity: GroupIdentity
  /// The feature level of the group.
  package var level: FeatureLevel
  /// Shards that the group has copied except for the last changes.
  package var ready: [ReadyShard]
  /// Finished moves from this group to others.
  package var finished: [FinishedMove]
  /// The loads of the shards that the group serves; `nil`: not included this time.
  package var loads: [ShardLoad]?
  /// The ``Configuration/fingerprint`` of the newest configuration that the group knows, which the
  /// answer need not repeat.
  package var known: UInt64?
  /// The configuration that the group follows; `nil`: its program does not report this.
  package var follows: ConfigNumber?
  /// The group's eviction policies, if the controllers may have older ones.
  package var eviction: DatedPolicies?
  /// Included about once a second, from feature level 7 on.
  package var health: GroupHealth?
  /// Whether the group was recovered from one replica, and serves no clients yet.
  package var isRecovering = false
  /// The bytes of keys and values in the group's shards. Included with the loads if the layout
  /// keeps databases in one shard each.
  package var sizes: [ShardID: UInt64] = [:]
  /// How many more such bytes certainly fit into the group's leader; included with ``sizes``.
  package var room: UInt64?

  package init(
    group: GroupID, identity: GroupIdentity, level: FeatureLevel, ready: [ReadyShard] = [],
    finished: [FinishedMove] = [], loads: [ShardLoad]? = nil, known: UInt64? = nil,
    follows: ConfigNumber? = nil
  ) {
    self.group = group
    self.identity = identity
    self.level = level
    self.ready = ready
    self.finished = finished
    self.loads = loads
    self.known = known
    self.follows = follows
  }
}

/// A copied shard that is ready to move.
package struct ReadyShard: Hashable, Sendable {
  package var shard: ShardID
  /// The configuration in which the group that it was copied from became its owner.
  package var since: ConfigNumber

  package init(shard: ShardID, since: ConfigNumber) {
    self.shard = shard
    self.since = since
  }
}

/// How long a move took, as measured by the previous owner.
package struct FinishedMove: Hashable, Sendable {
  package var shard: ShardID
  /// The configuration that completed the move.
  package var number: ConfigNumber
  /// Milliseconds from the new owner's first request to the last answer.
  package var duration: UInt64
  /// For how many milliseconds no group served the shard, at most.
  package var pause: UInt64

  package init(shard: ShardID, number: ConfigNumber, duration: UInt64, pause: UInt64) {
    self.shard = shard
    self.number = number
    self.duration = duration
    self.pause = pause
  }
}

/// Clients' requests to a shard per second, averaged over about the last minute.
package struct ShardLoad: Hashable, Sendable {
  package var shard: ShardID
  package var reads: UInt64
  package var writes: UInt64
  /// Bytes of keys and values, read and written.
  package var bytes: UInt64

  package init(shard: ShardID, reads: UInt64, writes: UInt64, bytes: UInt64) {
    self.shard = shard
    self.reads = reads
    self.writes = writes
    self.bytes = bytes
  }
}
