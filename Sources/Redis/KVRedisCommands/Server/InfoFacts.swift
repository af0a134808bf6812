import KVAccess

/// The data for INFO, measured by the server. Counters begin at its start or at CONFIG RESETSTAT.
package struct InfoFacts: Hashable, Sendable {
  package var program = ProgramFacts()
  package var process = ProcessMeasure()
  /// The id of the shardkv cluster, in hexadecimal digits.
  package var cluster: String = ""
  package var uptimeSeconds: Int64 = 0
  package var wallMicroseconds: Int64 = 0

  package var connectedClients = 0
  package var transactionClients = 0
  package var watchingClients = 0
  package var pausedReason = "none"
  /// Clients that wait in a blocking command.
  package var blockedClients = 0
  /// The keys for which they wait.
  package var blockingKeys = 0
  /// Clients with CLIENT TRACKING ON.
  package var trackingClients = 0
  /// Clients with a subscription, and different names with subscribers.
  package var subscribers = 0
  package var channels = 0
  package var patterns = 0
  /// Hashes of the names that ``blockingKeys``, ``channels`` and ``patterns`` count, in this order.
  /// They are needed only to count a name once that several replicas of a machine have.
  package var nameHashes: [Set<UInt64>] = [[], [], []]

  /// The size of keys and values in bytes.
  package var dataMemory: Int64 = 0
  /// What the memory of the process is used for; empty if it has no limit.
  package var memoryUses: [MemoryUse] = []

  /// One line of the account of memory.
  package struct MemoryUse: Hashable, Sendable {
    package let name: String
    package let bytes: Int

    package init(_ name: String, bytes: Int) {
      self.name = name
      self.bytes = bytes
    }
  }

  package var connectionsReceived: Int64 = 0
  package var connectionsRejected: Int64 = 0
  package var commandsProcessed: Int64 = 0
  package var commandsPerSecond: Int64 = 0
  package var bytesIn: Int64 = 0
  package var bytesOut: Int64 = 0
  package var kilobytesInPerSecond = 0.0
  package var kilobytesOutPerSecond = 0.0
  package var expiredKeys: Int64 = 0
  package var expiredFields: Int64 = 0
  package var evictedKeys: Int64 = 0
  package var keyHits: Int64 = 0
  package var keyMisses: Int64 = 0
  package var errorReplies: Int64 = 0
  package var denials: [Denial.Cause: Int64] = [:]
  package var protocolErrors: Int64 = 0

  /// Commands that were appended to the log since the last snapshot, and the time of that snapshot
  /// in Unix seconds.
  package var changesSinceSnapshot: Int64 = 0
  package var lastSnapshotSeconds: Int64 = 0
  package var isSnapshotUnderWay = false
  /// `nil`: not measured.
  package var disk: Disk?

  package var replication = Replication()
  /// Sorted by name.
  package var commands: [Command] = []
  /// The first words of error replies and their numbers, sorted by name.
  package var errors: [ErrorCount] = []

  /// Databases with keys, in ascending order.
  package var databases: [Database] = []

  package struct Database: Hashable, Sendable {
    package let number: Int
    package let keys: Int
    package let withDeadline: Int
    /// The mean remaining time to live of these; 0: not measured.
    package let meanLifeMilliseconds: UInt64
    /// How many hashes have fields with deadlines.
    package let withFieldDeadlines: Int

    package init(
      number: Int, keys: Int, withDeadline: Int, meanLifeMilliseconds: UInt64 = 0,
      withFieldDeadlines: Int = 0
    ) {
      self.withFieldDeadlines = withFieldDeadlines
      self.number = number
      self.keys = keys
      self.withDeadline = withDeadline
      self.meanLifeMilliseconds = meanLifeMilliseconds
    }
  }

  package struct Replication: Hashable, Sendable {
    package var isLeader = true
    /// Whether this replica does not know yet what is committed, so that it answers no request.
    package var isLoading = false
    /// 40 hexadecimal digits that identify the group's log.
    package var logID = String(repeating: "0", count: 40)
    /// The index of the last applied entry.
    package var appliedIndex: UInt64 = 0
    /// The address of the leader, if this replica knows it and is not the leader itself.
    package var leader: (host: String, port: UInt16)? {
      get { leaderHost.map { ($0, leaderPort) } }
      set { (leaderHost, leaderPort) = (newValue?.host, newValue?.port ?? 0) }
    }
    private var leaderHost: String?
    private var leaderPort: UInt16 = 0
    /// On a leader: the other replicas that answer.
    package var replicas: [Replica] = []
    /// How many of them have every acknowledged write, as far as known.
    package var acknowledging = 0

    package init() {}
  }

  package struct Replica: Hashable, Sendable {
    package let host: String
    package let port: UInt16
    package let index: UInt64
    package let lagSeconds: Int64
    /// Whether the replica does not have the data yet.
    package let isLoading: Bool

    package init(
      host: String, port: UInt16, index: UInt64, lagSeconds: Int64, isLoading: Bool = false
    ) {
      self.isLoading = isLoading
      self.host = host
      self.port = port
      self.index = index
      self.lagSeconds = lagSeconds
    }
  }

  package struct Command: Hashable, Sendable {
    package let name: String
    package var calls: Int64
    package var microseconds: Int64
    package var rejected: Int64
    package var failed: Int64

    package init(
      name: String, calls: Int64, microseconds: Int64, rejected: Int64 = 0, failed: Int64 = 0
    ) {
      self.name = name
      self.calls = calls
      self.microseconds = microseconds
      self.rejected = rejected
      self.failed = failed
    }
  }

  /// The file system of the data folder, in bytes.
  package struct Disk: Hashable, Sendable {
    package let free: UInt64
    package let total: UInt64
    /// If fewer bytes are free, the node refuses writes that may make the data grow.
    package let reserve: UInt64
    /// One word for the state of the free space.
    package let room: String

    package init(free: UInt64, total: UInt64, reserve: UInt64, room: String) {
      self.free = free
      self.total = total
      self.reserve = reserve
      self.room = room
    }
  }

  package struct ErrorCount: Hashable, Sendable {
    package let word: String
    package let count: Int64

    package init(word: String, count: Int64) {
      self.word = word
      self.count = count
    }
  }

  package init() {}
}
