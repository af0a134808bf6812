import KVBasics
import KVPorts
import KVRedisCommands
import KVRedisSessions
import KVShardMap

/// The server as its clients' sessions see it.
struct SessionServer: ServerFacts, Sendable {
  private let anchor = Anchor()
  var settings: RedisServerSettings
  let routing: RedisSettings.Routing
  var replica = ReplicaState(now: Moment(monotonic: 0, wall: 0))
  /// The slots and their nodes.
  var map = ClusterMap(groups: [], epoch: 0, own: "")
  /// The leader that clients of Redis Sentinel know.
  var master: ClusterMap.Node?
  /// Whether some shards have no owner in the newest configuration that the replica has applied.
  var hasUnownedShards = true
  var hasConfiguration = false
  var details: ServerDetails?
  var topics = Topics()
  /// Whether another group cannot take part in transactions yet.
  var knowsOlderGroup = false
  /// Whether the node's own group has all keys.
  var ownsAll = false
  /// Whether each of the databases 1 to 15 is in one shard.
  var placesDatabases = false

  /// Whether the replica has just started and does not know the owners of all keys yet. A shard
  /// without an owner may then only be old information.
  var lacksMap: Bool { hasUnownedShards && !replica.isCaughtUp }

  /// Whether the replica's feature level gives the same decisions as its group's. It is too low
  /// until the log has arrived, and in a new group until that has its first configuration.
  var knowsLevel: Bool {
    replica.level.allowsCrossGroupTransactions || replica.isCaughtUp && hasConfiguration
  }

  var wallMicroseconds: Int64 { Int64(clamping: replica.now.wall).multipliedClamped(by: 1_000) }

  var seesAllKeys: Bool { ownsAll || routing == .redirect || replica.level.allowsRemoteTracking }
  func refusal(ofCall command: CommandDescription, in database: Int) -> CommandError? {
    let needsOneShard = placesDatabases && database != 0 && command.name != "flushall"
    if KeyedCommand.allKeysCallNames.contains(command.name), !needsOneShard,
      map.groups.count(where: { !$0.slots.isEmpty }) > 1
    {
      return .needsOneGroup
    }
    if replica.level.allowsKeylessCalls { return nil }
    return replica.isCaughtUp ? .needsUpgrade : PortError.loading
  }
  /// As a proxy the server forwards writes to the right group.
  var takesWrites: Bool { routing == .proxy || replica.isLeader }
  func clusterMap() -> ClusterMap { map }
  func subscriberCount(of message: ChannelMessage) -> Int { topics.subscriberCount(of: message) }

  func refusal(of keys: KeySlots, mayBeStale: Bool, isAsking: Bool) -> CommandError? {
    // A proxy asks the group with the keys.
    if routing == .proxy { return nil }
    // Without a map, requests wait for one.
    if lacksMap {
      if case .several = keys { return .crossSlot }
      return nil
    }
    // While this group has no leader, its requests wait.
    if replica.leader == nil {
      switch keys {
      case .one(let slot) where map.isOwn(slot: slot): return nil
      case .several(let first) where map.isOwn(slot: first): return .crossSlot
      default: break
      }
    }
    return map.refusal(of: keys, mayBeStale: mayBeStale)
  }
}
