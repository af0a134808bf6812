import KVBasics
import KVDataCommands
import KVHTTPAPI
import KVJournal
import KVMigration
import KVRedisPort
import KVShardMap
import Raft

/// The settings of one node. Times are in milliseconds of the monotonic clock.
package struct NodeSettings: Sendable {
  package var raft = RaftSettings()
  package var journal = JournalSettings()
  /// The `host:port` of the controllers, which give a shard group its configurations.
  package var controllers: [String] = []
  /// Where this replica finds its group if no leader finds it; `nil`: it waits for an operator.
  package var places: GroupPlaces?
  /// Whether `shardkv-server start` runs this replica.
  package var isSupervised = false
  /// For a recovered controller: a configuration that groups knew at the time of the recovery.
  package var foundConfiguration: Configuration?
  /// What to do about a folder that its group cannot use any more, as a sentence without its end.
  package var replacementAdvice: String {
    isSupervised
      ? "The controllers create a new replica if the group needs one: see 'shardkv-cli machines'"
      : "Delete the folder, and create one for a new replica with 'shardkv-server init --join'"
  }
  /// Whether a group may continue from copies of its folders although no controller confirms that
  /// its replicas are still the same.
  package var acceptsCopies = false

  /// Requests that take at least so long are logged; `UInt64.max`: none.
  package var slowRequestNanoseconds = UInt64.max

  /// After so many bytes of committed entries, or so many commands, no more are applied in a turn;
  /// small commands take as long as others. The last ``Ready`` may exceed the limits.
  package var appliedBytesMax = 256 << 10
  package var appliedCommandsMax = 256

  /// A longer command goes into the log in parts of ``partBytes``, so that other writes wait for a
  /// few parts at most.
  package var entryBytesMax = 960 << 10
  package var partBytes = 256 << 10
  /// The most parts that are proposed and not applied.
  package var partsAheadMax = 4

  /// A snapshot begins when the journal since the last one has at least this many bytes…
  package var snapshotBytes: UInt64 = 16 << 20
  /// …and at least this many times the size of the newest snapshot; a fifth of that while the disk
  /// is nearly full.
  package var snapshotFactor = 1.25
  /// If almost nothing was written for so long, a sixteenth of these bytes and half of the
  /// snapshot's size are enough, so that the next start has little to apply…
  package var quietMilliseconds: UInt64 = 10_000
  /// …and a fortieth of its size, if neither a snapshot nor the node has begun for so long. Both
  /// shares are in proportion to ``snapshotFactor``.
  package var shortLogMilliseconds: UInt64 = 3_600_000
  /// For a follower that is behind, a leader keeps the log before its snapshot, or puts the next
  /// snapshot off, until that log has this many times the size of the snapshot…
  package var catchUpFactor: UInt64 = 4
  /// …and this many times ``snapshotBytes``.
  package var catchUpBytesFactor: UInt64 = 16
  /// The older of two snapshots, and the log that only it needs, are deleted when the folder would
  /// become larger than this many times the newest snapshot…
  package var folderFactor = 2.25
  /// …and larger than this many times ``snapshotBytes``: a small amount of data can be kept twice.
  package var folderBytesFactor: UInt64 = 4
  /// The pause after the disk had no space for a snapshot, and the longest pause when that happens
  /// repeatedly.
  package var snapshotRetryMilliseconds: ClosedRange<UInt64> = 1_000...30_000
  /// How many bytes per second are read back and checked while only the journal uses the disk; 0:
  /// none.
  package var scrubBytesPerSecond: UInt64 = 4 << 20
  /// The time between two such passes.
  package var scrubMilliseconds: UInt64 = 600_000
  /// The states of a group's replicas are compared when the replicated clock passes a multiple of
  /// so many milliseconds; 0: never. Replicas with different values compare only at common
  /// multiples.
  package var comparisonMilliseconds: UInt64 = 20_000
  /// Data that takes more memory is compared in ranges of this size, one at each of those times.
  package var comparisonBytes = 80 << 20
  /// How many sections of a leader's snapshot may wait to be written. Above that, the next one is
  /// not requested.
  package var receivedSectionsMax = 8
  /// If fewer bytes are free on the file system of the folder, the data cannot grow; 0: it may use
  /// all space. `nil`: 256 MiB, or a twentieth of the file system if that is less.
  package var diskReserveBytes: UInt64?
  /// Space in the journal that is reserved for votes while the file system is almost full.
  package var journalReserveBytes = 1 << 20

  /// The time between two requests for a newer configuration.
  package var pollMilliseconds: UInt64 = 100
  /// The time between two checks of what a leader must do.
  package var backgroundLookMilliseconds: UInt64 = 20
  /// How long a background request may take before it is given up and started again.
  package var backgroundTimeoutMilliseconds: UInt64 = 2_000
  /// The most background requests at a time.
  package var backgroundRequestsMax = 16
  /// Bytes of keys and values in one chunk of a moving shard.
  package var shardChunkBytes = 256 << 10
  /// Bytes of keys and values in one chunk of a shard that is copied in advance, and the number of
  /// chunks in one answer. Each entry of the log has one chunk, which is small enough for memory
  /// that the allocator keeps ready.
  package var copyChunkBytes = 48 << 10
  package var copyChunksMax = 42
  /// The number of chunks in one answer while clients are active, so that no client waits long for
  /// it. A link with a long round trip gets more.
  package var busyCopyChunksMax = 2
  /// Bytes of keys and values in one piece of a backup, unless one key alone has more. This is
  /// large enough for a good speed, and small enough that no other client waits long for it.
  package var backupPieceBytes = 256 << 10
  /// How many bytes per second of arriving shards are copied at most, unless the controllers set
  /// another rate; 0: as many as leave clients their time.
  package var moveRate: UInt64 = 0
  /// The leader compacts the history of a namespace that has more bytes.
  package var historyBytesMax: Int = 256 << 20

  /// The most accepted connections at a time. Above that, a new one is refused with the reason.
  package var connectionsMax = 10_000
  /// How long a connection may take to send its complete hello.
  package var helloMilliseconds: UInt64 = 5_000
  package var access = NodeAccess()
  /// Settings of the port for Redis clients.
  package var redis = RedisSettings()
  /// Settings of the port for HTTP clients.
  package var http = HTTPSettings()
  package var httpPages = HTTPPages(settings: Array("{}".utf8))
  /// Limits of a shard group's state machine.
  package var shardGroup = MachineLimits()
  /// The most unanswered requests. Above that, a request is refused as overloaded.
  package var requestsMax = 65_536
  /// How often a read over several groups is tried without locks.
  package var optimisticReadsMax = 3
  /// The pause between attempts to reach another replica.
  package var reconnectMilliseconds = 20...200
  /// How long a node that was asked to stop waits for active requests.
  package var drainMilliseconds: UInt64 = 1_500

  /// The highest feature level that this program supports; lower when a simulation runs older
  /// programs.
  package var level = FeatureLevel.newest
  /// Whether effects list every applied command, so that a simulation can compare the replicas.
  package var tellsWhatIsApplied = false
  /// Whether the node has a turn for each tick, even if there is nothing to do. A test compares
  /// both ways.
  package var wakesAtEachTick = false
  package var bugs: PlantedBugs = [] {
    didSet {
      raft.bugs = bugs
      journal.bugs = bugs
      redis.bugs = bugs
    }
  }

  package init() {
    raft.firstElectionNeedsAll = true
    raft.termsSkippedMax = 1_000
  }

  /// The limits for a shard group's state machine, which reads everything that the program
  /// supports.
  package var machineLimits: MachineLimits {
    var limits = shardGroup
    limits.level = level
    return limits
  }

  /// Applies the settings that can change while a node runs.
  /// - Parameter now: milliseconds since 1970.
  package mutating func change(as new: NodeSettings, now: UInt64) {
    snapshotBytes = new.snapshotBytes
    diskReserveBytes = new.diskReserveBytes
    moveRate = new.moveRate
    slowRequestNanoseconds = new.slowRequestNanoseconds
    redis.change(as: new.redis, now: now)
    historyBytesMax = new.historyBytesMax
    (http.accounts, http.namespaces) = (redis.accounts, new.http.namespaces)
    (http.certifiedUsers, http.isEncrypted) = (new.http.certifiedUsers, new.http.isEncrypted)
    httpPages.settings = new.httpPages.settings
    access.change(as: new.access)
  }
}

/// Where a replica finds its group if it is not a member, because its folder is new or old.
package struct GroupPlaces: Hashable, Sendable {
  /// The addresses of the group's first replicas.
  package var members: [String]
  /// The address of this replica, or of the one that it replaces.
  package var own: String
  /// How long the replica at ``own`` must have been silent before this one replaces it, in
  /// milliseconds. A machine that only restarts is back before that.
  package var silenceMin: UInt64

  package init(members: [String], own: String, silenceMin: UInt64 = 60_000) {
    self.members = members
    self.own = own
    self.silenceMin = silenceMin
  }
}

extension Migration.Settings {
  /// The part of a node's settings that concerns moves.
  package init(_ settings: NodeSettings) {
    self.init(
      pollMilliseconds: settings.pollMilliseconds, shardChunkBytes: settings.shardChunkBytes,
      moveRate: settings.moveRate)
    expectsRepeats = settings.redis.routing == .redirect
  }
}
