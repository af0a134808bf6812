import KVBasics
import KVShardMap

/// For each shard the endpoint that has last answered as the leader of its owner. Most requests
/// need nothing else to find their way. The routes are only a shortcut: they are forgotten whenever
/// routing learns anything.
struct LeaderRoutes: Sendable {
  struct Route: Sendable {
    let group: GroupID
    let identity: GroupIdentity
    let endpoint: Int
  }

  /// That of the configuration; `nil`: there are no routes.
  private(set) var layout: ShardLayout?
  private var routes: [Route?] = []

  subscript(shard: ShardID) -> Route? { shard.index < routes.count ? routes[shard.index] : nil }

  /// The leader of the shard's owner has answered a request for it.
  mutating func add(_ route: Route, for shard: ShardID, in layout: ShardLayout) {
    if routes.isEmpty { routes = Array(repeating: nil, count: layout.shardCount) }
    self.layout = layout
    if shard.index < routes.count { routes[shard.index] = route }
  }

  mutating func removeAll() { (layout, routes) = (nil, []) }
}
