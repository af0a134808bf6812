import KVBasics

/// A change of one key.
package enum WriteOperation: Hashable, Sendable {
  case put(value: [UInt8])
  case append(value: [UInt8])
  case delete
  /// Sets `value` if the key has the value `expected`; `nil`: if the key does not exist.
  case compareAndSet(expected: [UInt8]?, value: [UInt8])

  /// The size of the values.
  package var byteCount: Int {
    switch self {
    case .put(let value), .append(let value): value.count
    case .delete: 0
    case .compareAndSet(let expected, let value): (expected?.count ?? 0) + value.count
    }
  }
}

/// The answer to a ``WriteOperation``. It is small, because the session stores it for repeated
/// requests.
package enum WriteAnswer: Hashable, Sendable {
  /// The write was applied. The version is 1 for a new key, one more after each change, and 0 after
  /// a delete.
  case written(version: UInt64)
  /// There was no key to delete.
  case missing
  /// The key had another value, and nothing was changed.
  case compareFailed
}

/// A change of the configuration. All commands except `move` place every shard again.
package enum ControlCommand: Hashable, Sendable {
  /// Adds groups. Each given address must be one that the group has registered.
  case join([JoinRequest])
  /// Removes groups. Removing the last one is refused without `force`.
  case leave([GroupID], force: Bool)
  /// Removes groups whose replicas are all lost, members or not. Their shards belong to others at
  /// once, which do not wait for the data.
  case giveUp([GroupID])
  /// Moves a shard to a member, until shards are placed again.
  case move(ShardID, to: GroupID)
  /// Sets a member's weight, up to ``Limits/groupWeightMax``. With weight 0 it owns no shards.
  case weight(GroupID, UInt32)
  case policy(PlacementPolicy)
  /// Moves all shards away from these members, which keep their weights.
  case drain([GroupID])
  case undrain([GroupID])
  /// Places all shards again, which reverts manual moves.
  case rebalance
  /// Sets whether shards move by the load of the groups.
  case balanceLoad(Bool)
  /// Sets how many bytes per second each group copies at most for shards that move to it; 0: each
  /// node uses its own setting.
  case moveRate(UInt64)
  /// Sets which keys of a database may be deleted when memory runs out; `nil`: none.
  case eviction(database: Int, EvictionPolicy?)
}

package struct JoinRequest: Hashable, Sendable {
  package var group: GroupID
  package var seeds: [String]
  /// `nil`: not given. A new member then gets weight 1, and a present member keeps its weight.
  package var weight: UInt32?

  package init(group: GroupID, seeds: [String], weight: UInt32? = nil) {
    self.group = group
    self.seeds = seeds
    self.weight = weight
  }
}

/// The state of a shard in a group.
package enum ShardStatus: Sendable, CaseIterable {
  /// There is no migration. The group serves the shard if it owns it, and otherwise has no data of
  /// it.
  case settled
  /// This group owns the shard, but its data is still at the source, so the shard is not served.
  case pulling
  /// Another group owns and serves the shard, and this one, its next owner, copies it.
  case copying
  /// This group no longer owns the shard, and keeps its data until the new owner has committed it.
  case bePulling
  /// This group owns and serves the shard, but the source must still delete its copy.
  case gcing

  /// The name in the JSON form of `NodeStatus`. A copy and a shard in the state Pulling have the
  /// same name, but only the latter has an owner here.
  package var name: String {
    switch self {
    case .settled: "Serving"
    case .pulling, .copying: "Pulling"
    case .bePulling: "BePulling"
    case .gcing: "GCing"
    }
  }

  /// `nil`: no state has this name.
  package init?(name: String, isOwned: Bool) {
    guard let status = Self.allCases.first(where: { $0.name == name }) else { return nil }
    self = status == .pulling && !isOwned ? .copying : status
  }
}

/// The limits for client data.
package enum Limits {
  /// The longest key in bytes.
  package static let keyBytesMax = 64 << 10
  /// The longest value, element or message in bytes, also after an append.
  package static let valueBytesMax = 16 << 20
  /// The longest payload of DUMP and RESTORE in bytes.
  package static let payloadBytesMax = 64 << 20
  /// The most bytes of the arguments of a command or transaction, and of an answer that is not sent
  /// in parts: 64 MiB, and 1 MiB for the names of commands and keys.
  package static let commandBytesMax = payloadBytesMax + (1 << 20)
  /// The most groups that the controllers know at a time, members or not.
  package static let groupsMax = 1_024
  /// The highest weight of a group.
  package static let groupWeightMax: UInt32 = 1_000
  /// The highest sum of all weights with placement on a ring, which has 160 points for each unit.
  package static let ringWeightMax: UInt32 = 1_600
  /// The most replicas of one group.
  package static let replicasPerGroupMax = 15
  /// The longest address in bytes: a host name of 255, a colon and a port.
  package static let addressBytesMax = 261

  /// ``valueBytesMax`` in a group of this feature level.
  @inline(__always)
  package static func valueBytesMax(at level: FeatureLevel) -> Int {
    level.allowsLargeValues ? valueBytesMax : 1 << 20
  }

  /// The most bytes of arguments that write, in a group of this feature level.
  package static func commandBytesMax(at level: FeatureLevel) -> Int {
    level.allowsLargeValues ? commandBytesMax : 4 << 20
  }

  /// Why a group below feature level 5 refuses a request that later ones accept.
  package static let beforeUpgrade =
    "a value can have at most \(valueBytesMax(at: .smallValues)) bytes, and a command or "
    + "transaction \(commandBytesMax(at: .smallValues)), until the upgrade of the servers with "
    + "these keys is confirmed. 'shardkv-cli upgrade' shows what to do. Nothing was changed"
}

/// A group's state for one shard.
package struct ShardSummary: Hashable, Sendable {
  package var shard: ShardID
  package var status: ShardStatus
  /// Whether the configuration gives the shard to this group.
  package var isOwned: Bool
  package var keys: Int
  /// The size of keys and values in bytes.
  package var bytes: Int

  package init(shard: ShardID, status: ShardStatus, isOwned: Bool, keys: Int, bytes: Int) {
    self.shard = shard
    self.status = status
    self.isOwned = isOwned
    self.keys = keys
    self.bytes = bytes
  }
}
