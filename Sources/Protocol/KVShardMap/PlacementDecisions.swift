/// How the controllers distribute shards over groups.
package enum PlacementPolicy: UInt8, Hashable, Sendable, CaseIterable {
  /// Equal numbers of shards, with as few moves as possible. Of the weights it only matters whether
  /// they are 0.
  case balanced = 0
  /// Numbers of shards in proportion to the groups' weights, with as few moves as possible.
  case weighted = 1
  /// Each shard belongs to its owner on a Ketama ring of the groups. So its place depends only on
  /// the groups, and not on its previous place, but the numbers of shards are not equal.
  case consistentHash = 2

  /// The name in commands and on the wire.
  package var name: String {
    switch self {
    case .balanced: "balanced"
    case .weighted: "weighted"
    case .consistentHash: "consistent-hash"
    }
  }

  /// The policy with this name.
  package init?(name: String) {
    guard let policy = Self.allCases.first(where: { $0.name == name }) else { return nil }
    self = policy
  }
}

/// An operator's settings for how much a member should own. They belong to the controllers, and a
/// registration of the group does not change them.
package struct GroupShare: Hashable, Sendable {
  /// The group's part of the sum of all weights, up to ``Limits/groupWeightMax``; with 0 it owns
  /// nothing.
  package var weight: UInt32
  /// Whether the group is drained: it owns nothing until it is undrained, and keeps its weight.
  package var isDrained: Bool

  package init(weight: UInt32 = 1, isDrained: Bool = false) {
    self.weight = weight
    self.isDrained = isDrained
  }

  /// The weight for placing shards; 0 for a drained group.
  package var effectiveWeight: UInt32 { isDrained ? 0 : weight }
}

/// Why a configuration was created.
package enum ConfigurationCause: Hashable, Sendable {
  /// Configuration 0.
  case created
  /// These groups became members.
  case join([GroupID])
  case leave([GroupID], forced: Bool)
  case move(ShardID, to: GroupID)
  case weight(GroupID, UInt32)
  case policy(PlacementPolicy)
  case drain([GroupID])
  case undrain([GroupID])
  /// All shards were placed again, which reverted manual moves.
  case rebalance
}
