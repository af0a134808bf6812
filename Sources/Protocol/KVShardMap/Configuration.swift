import KVBasics

/// The addresses of one replica. An empty string means that it has no such port.
package struct ReplicaAddress: Hashable, Sendable {
  package var id: ReplicaID
  /// The `host:port` for other servers and native clients.
  package var peer: String
  /// The `host:port` for Redis clients.
  package var redis: String
  /// The `host:port` for HTTP.
  package var http: String

  package init(id: ReplicaID, peer: String, redis: String = "", http: String = "") {
    self.id = id
    self.peer = peer
    self.redis = redis
    self.http = http
  }
}

/// What the controllers know about a group, as registered by its leader.
package struct GroupRecord: Hashable, Sendable {
  package var identity: GroupIdentity
  /// The number of the membership with these replicas, see ``number(ofMembershipAt:recoveries:)``.
  /// The record with the higher number is the newer one.
  package var membershipIndex: UInt64
  package var replicas: [ReplicaAddress]

  package init(identity: GroupIdentity, membershipIndex: UInt64, replicas: [ReplicaAddress]) {
    self.identity = identity
    self.membershipIndex = membershipIndex
    self.replicas = replicas
  }
}

/// The owner of a shard, the configuration in which it became the owner, and the previous location
/// of the data.
package struct ShardAssignment: Hashable, Sendable {
  /// The group that owns the shard, or ``GroupID/none``.
  package var owner: GroupID
  /// The configuration in which `owner` became the owner.
  package var since: ConfigNumber
  /// The last previous owner, which still has the data; ``GroupID/none`` if the shard never had an
  /// owner, in which case a new owner starts with an empty shard.
  package var source: GroupID
  /// The configuration in which `source` lost the shard. Together with the number of the shard this
  /// is the fence of the migration, which `GetShardsData` and `DeleteShardsData` contain.
  package var left: ConfigNumber

  package init(
    owner: GroupID = .none, since: ConfigNumber = .zero, source: GroupID = .none,
    left: ConfigNumber = .zero
  ) {
    self.owner = owner
    self.since = since
    self.source = source
    self.left = left
  }

  /// The assignment after configuration `number` has given the shard to `group`.
  ///
  /// The source is the last owner, which has the newest data. A shard without an owner keeps its
  /// source: that group still has the data, and its fence is the configuration in which it lost the
  /// shard.
  package func handedOver(to group: GroupID, in number: ConfigNumber) -> ShardAssignment {
    guard group != owner else { return self }
    return ShardAssignment(
      owner: group, since: number, source: owner == .none ? source : owner,
      left: owner == .none ? left : number)
  }
}

/// A numbered map from shards to groups, with the reason and time of its creation. Configuration 0
/// has no groups.
package struct Configuration: Hashable, Sendable {
  package var number: ConfigNumber
  package var layout: ShardLayout
  /// The assignments of all shards, by number.
  package var shards: [ShardAssignment]
  /// The members: groups that may own shards.
  package var groups: [GroupID: GroupRecord]
  /// Groups that have left while they are still the ``ShardAssignment/source`` of a shard. They are
  /// kept so that the next owner can reach them.
  package var departed: [GroupID: GroupRecord]
  /// The rule for placing shards from now on.
  package var policy: PlacementPolicy
  /// The shares of members that differ from the default, see ``share(of:)``. The default share has
  /// no entry, so that equal configurations are equal.
  package private(set) var shares: [GroupID: GroupShare] = [:]
  /// The command that led to this configuration.
  package var cause: ConfigurationCause
  /// When the configuration was applied, by the replicated clock, in milliseconds since 1970; 0
  /// before that and in configuration 0.
  package var madeAt: UInt64
  /// The planned moves; only set in the newest configuration.
  package var goal = PlacementGoal()
  /// How long the move that this configuration completed took; `nil`: there was no such move with a
  /// copy, or its end is not known yet. This is not in the logs of shard groups.
  package var move: FinishedMove?
  /// The groups whose data was given up, as the controllers know them now. Shards that wait for
  /// data of such a group start without it, and its replicas stop. This is not in the logs of shard
  /// groups.
  package var givenUp: Set<GroupIdentity> = []

  /// Creates configuration 0.
  package init(layout: ShardLayout) {
    self.init(
      number: .zero, layout: layout,
      shards: Array(repeating: ShardAssignment(), count: layout.shardCount), groups: [:],
      departed: [:])
  }

  package init(
    number: ConfigNumber, layout: ShardLayout, shards: [ShardAssignment],
    groups: [GroupID: GroupRecord], departed: [GroupID: GroupRecord],
    policy: PlacementPolicy = .balanced, cause: ConfigurationCause = .created, madeAt: UInt64 = 0
  ) {
    self.number = number
    self.layout = layout
    self.shards = shards
    self.groups = groups
    self.departed = departed
    self.policy = policy
    self.cause = cause
    self.madeAt = madeAt
  }

  /// The members in ascending order. Never iterate over an unsorted `Dictionary`.
  package var groupIDs: [GroupID] { groups.keys.sorted() }

  package func owner(of shard: ShardID) -> GroupID {
    shard.index < shards.count ? shards[shard.index].owner : .none
  }

  /// The group that owns all shards; `nil`: there are several, or some shards have no owner.
  package var onlyOwner: GroupID? {
    guard let owner = shards.first?.owner, owner != .none else { return nil }
    return shards.allSatisfy { $0.owner == owner } ? owner : nil
  }

  /// The group that will finally own the shard.
  package func nextOwner(of shard: ShardID) -> GroupID { goal.targets[shard] ?? owner(of: shard) }

  /// The record of a member, or of a group that has left but still has data.
  package func record(of group: GroupID) -> GroupRecord? { groups[group] ?? departed[group] }

  /// How much a group should own: weight 1, unless an operator has set another.
  package func share(of group: GroupID) -> GroupShare { shares[group] ?? GroupShare() }

  package mutating func setShare(_ share: GroupShare, of group: GroupID) {
    shares[group] = share == GroupShare() ? nil : share
  }
}
