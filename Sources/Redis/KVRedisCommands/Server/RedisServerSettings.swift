import KVAccess
import KVRESP
import KVShardMap

/// The settings of a server, which do not change while it runs, except for the accounts.
package struct RedisServerSettings: Hashable, Sendable {
  /// The version of Redis that this server reports.
  package var redisVersion: String { hasNewerRedis ? Self.newestRedisVersion : "7.0.15" }
  package static let newestRedisVersion: String = "7.4.7"
  /// Whether the commands of Redis 7.2 and 7.4 can be used. Libraries decide that by the version.
  package var hasNewerRedis: Bool = false
  package var port: UInt16 = 6379
  /// How many databases clients can select.
  package var databases = DatabaseNames.count
  /// Whether clients are redirected to the node that has a key; otherwise this server asks that
  /// node for them.
  package var isCluster = false
  package var accounts = Accounts()
  /// After so many wrong passwords, a connection is refused even with the right one.
  package var wrongPasswordsMax = Int.max
  /// The largest value in bytes.
  package var valueBytesMax = Limits.valueBytesMax
  package var clientsMax = 10_000
  package var allowsDebug = false
  package var notifications = KeyNotifications()
  /// The name of the cluster for clients of Redis Sentinel.
  package var masterName = "mymaster"
  /// For clients at the port for Sentinel: how far it is above ``port``; `nil` for all others.
  package var sentinelOffset: UInt16?
  /// The databases that delete keys when memory runs out.
  package var eviction: EvictionPolicies = [:]
  /// The memory that the server may use, in bytes; 0: unknown.
  package var memoryMax: UInt64 = 0
  package var transaction = TransactionLimits()

  package init() {}

  /// The kind of server that HELLO and INFO report.
  package var mode: String {
    sentinelOffset != nil ? "sentinel" : isCluster ? "cluster" : "standalone"
  }

  /// The settings of Redis for eviction, as they apply to one database. Without a policy there is
  /// no `maxmemory`, because nothing would be deleted.
  package func eviction(of database: Int) -> (policy: String, memoryMax: UInt64) {
    eviction[database].map { ($0.name, memoryMax) } ?? (EvictionPolicy.none, 0)
  }
}

/// The limits for one transaction of a client.
package struct TransactionLimits: Hashable, Sendable {
  /// The most commands between MULTI and EXEC.
  package var commandsMax = 16_384
  /// The most bytes of their arguments, where each argument counts 16 more.
  package var bytesMax = Limits.commandBytesMax
  /// The most bytes of the keys that are watched at a time, where each counts 128 more.
  package var watchedBytesMax = 16 << 20

  package init() {}
}
