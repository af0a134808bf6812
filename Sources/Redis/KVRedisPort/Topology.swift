import KVBasics
import KVRedisCommands
import KVShardMap

/// Which groups own the keys, and which of them answer, as far as a Redis port knows.
struct Topology: Sendable {
  private let anchor = Anchor()
  private let group: GroupID
  private let identity: GroupIdentity
  /// The newest one that the replica has applied.
  private(set) var configuration: Configuration
  /// This node's own group in the configuration; `nil`: the group there with this number is another
  /// one.
  private(set) var ownGroup: GroupID?
  /// Whether the group owns all shards.
  private(set) var ownsAll = false
  /// Whether one group owns all shards, this one or another.
  private(set) var hasOneOwner = false
  private(set) var health = LeaderAvailability()

  init(group: GroupID, identity: GroupIdentity, layout: ShardLayout) {
    (self.group, self.identity) = (group, identity)
    configuration = Configuration(layout: layout)
  }

  var layout: ShardLayout { configuration.layout }

  mutating func learn(_ configuration: Configuration) {
    self.configuration = configuration
    ownGroup = configuration.groups[group]?.identity == identity ? group : nil
    let owner = configuration.onlyOwner
    hasOneOwner = owner != nil
    ownsAll = hasOneOwner && owner == ownGroup
  }

  mutating func learn(_ map: ClusterMap) { health = LeaderAvailability(map, configuration) }

  func owner(ofKey key: [UInt8]) -> GroupID { configuration.owner(ofKey: key) }

  /// Whether this node's group has all keys of the command, so that the node sees them change.
  func ownsKeys(of command: KeyedCommand) -> Bool {
    command.keys.allSatisfy { owner(ofKey: $0) == ownGroup }
  }

  /// Whether some other group than these owns a shard.
  func hasOwner(besides groups: Set<GroupID>) -> Bool {
    configuration.shards.contains { $0.owner != .none && !groups.contains($0.owner) }
  }
}
