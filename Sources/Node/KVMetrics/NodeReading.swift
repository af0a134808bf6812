import KVAdmin
import KVWire

/// All data for a node's metrics at one moment. This is a value, so another thread can write the
/// page.
package struct NodeReading: Sendable {
  package var status: NodeStatus
  package var measures: NodeMeasures
  /// `nil`: this is a controller, which has no shards.
  package var shards: ShardMeasures?
  /// The version of the program.
  package var version: String
  package var waiting = WaitingRequests()
  /// If fewer bytes are free on the disk, the node refuses writes that may make the data grow.
  package var diskReserve: UInt64 = 0
  /// `nil`: the node has no port for Redis clients.
  package var redis: RedisReading?
  /// `nil`: this is a controller.
  package var transactions: TransactionReading?
  package var etcd: EtcdReading = EtcdReading()
  /// The resources that the process uses; `nil`: not measured.
  package var process: ProcessReading?

  package init(status: NodeStatus, measures: NodeMeasures, version: String) {
    self.status = status
    self.measures = measures
    self.version = version
  }
}

/// Facts that the program around a node knows about itself and its files.
package struct ProgramReading: Hashable, Sendable {
  /// The commit that the program was built from; empty: unknown.
  package var commit = ""
  /// Whether the newest settings are in force.
  package var isReloadSuccessful = true
  /// When the first certificate in use expires, in seconds since 1970; `nil`: there is none.
  package var certificateExpiry: Int64?

  package init() {}
}

/// The clients of etcd's API.
package struct EtcdReading: Hashable, Sendable {
  package var calls: UInt64 = 0
  package var watchers: Int = 0
  /// Those of the group's namespaces; `nil`: this is a controller.
  package var leases: Int?
}

/// Requests without an answer, by what they wait for.
package struct WaitingRequests: Hashable, Sendable {
  /// Requests that wait until an entry is committed and applied.
  package var commit = 0
  /// Reads that wait for an index, or until it is applied.
  package var readIndex = 0
  /// Requests for a shard that is moving.
  package var shard = 0
  /// Requests that wait until a leader is known, or until there is room.
  package var leader = 0

  package init() {}
}

/// The Redis clients of one replica. Counters begin when the process starts, or at CONFIG
/// RESETSTAT.
package struct RedisReading: Hashable, Sendable {
  package var clients = 0
  package var clientsMax = 0
  /// All connections, including refused ones.
  package var connections: UInt64 = 0
  package var refusedConnections: UInt64 = 0
  package var commands: UInt64 = 0
  package var protocolErrors: UInt64 = 0
  package var receivedBytes: UInt64 = 0
  package var sentBytes: UInt64 = 0
  /// Clients that wait in a blocking command.
  package var blockedClients = 0
  /// Clients with a subscription.
  package var subscribers = 0
  /// Connections that the node has closed, because a client was too slow, idle or wrong.
  package var droppedConnections: UInt64 = 0
  /// Scripts that have run to their end, and scripts that were ended.
  package var finishedScripts: UInt64 = 0
  package var endedScripts: UInt64 = 0
  /// Keys that were deleted while this node led its group: because they had expired, and because
  /// memory ran out.
  package var expiredKeys: UInt64 = 0
  package var evictedKeys: UInt64 = 0
  /// How long the present scripts have run.
  package var scriptSeconds: Double = 0
  /// The hosts that send the most, the busiest first. Only ``busiestMax`` of them are reported.
  package var busiest: [BusyHost] = []

  /// Each reported host becomes a time series of its own, which Prometheus keeps.
  package static let busiestMax = 10

  package struct BusyHost: Hashable, Sendable {
    package var host: String
    /// Recent commands per second.
    package var commands: UInt64

    package init(host: String, commands: UInt64) {
      self.host = host
      self.commands = commands
    }
  }

  package init() {}
}

/// Transactions over several groups.
package struct TransactionReading: Sendable {
  /// Requests that this node has coordinated to their end, and those that it has refused.
  package var committed: UInt64 = 0
  package var failed: UInt64 = 0
  /// Attempts that it has aborted and repeated.
  package var conflicts: UInt64 = 0
  package var lockedKeys = 0
  package var oldestLockSeconds: Double = 0
  /// Committed transactions whose writes another group has not confirmed yet.
  package var decisions = 0

  package init() {}
}
