import KVBasics
import KVSavedShards
import KVShardMap

/// A file with keys.
package struct BackupPart: Hashable, Sendable {
  package var name: String
  package var bytes: Int
  /// The last checksum in the file.
  package var checksum: UInt32

  package init(name: String, bytes: Int, checksum: UInt32) {
    self.name = name
    self.bytes = bytes
    self.checksum = checksum
  }
}

/// The state of one shard after an entry of its group's log.
package struct ShardBackup: Hashable, Sendable {
  package var shard: ShardID
  package var group: GroupID
  /// Another identity than in the last backup means that the group was created again.
  package var identity: GroupIdentity
  /// How often the group was recovered without its majority. Each recovery may repeat change
  /// numbers.
  package var recoveries: UInt64 = 0
  /// The replica that sent the data.
  package var replica = ""
  /// The last log entry in the backup.
  package var logIndex: UInt64 = 0
  /// The group's clock at that time, in milliseconds since 1970. Keys that had expired are left
  /// out.
  package var clock: UInt64 = 0
  /// The number of the shard's changes, in all groups.
  package var changes: UInt64 = 0
  /// All keys of the shard with their size, including those in earlier backups.
  package var keys = 0
  package var bytes = 0
  /// What the source has counted; `nil`: the node or the command was older than version 0.4.0.
  package var digest: ShardDigest?
  /// See ``RecordTally/unfinishedNamespaces``. Known to the command that makes the backup, and not
  /// part of the manifest's file.
  package var unfinishedNamespaces: [[UInt8]] = []
  /// Entries in this backup, including deleted keys.
  package var entries = 0
  package var removed = 0
  package var parts: [BackupPart] = []
  /// The feature level that reading the parts requires.
  package var level = FeatureLevel.zero
  /// No replica could send the shard. Then an incremental backup keeps its previous state, and a
  /// full backup has no data for it: its ``group`` is ``GroupID/none``.
  package var isMissing = false
  /// The last acknowledged changes may be missing, because the replica had no leader.
  package var isOlder = false

  package init(shard: ShardID, group: GroupID, identity: GroupIdentity) {
    self.shard = shard
    self.group = group
    self.identity = identity
  }
}

/// The content of a backup. Written last, so a backup without it is incomplete.
package struct BackupManifest: Hashable, Sendable {
  package static let name = "manifest.json"
  /// The format of the manifest; parts have their own.
  static let format: UInt64 = 1
  /// Adds the required feature level of each shard.
  static let leveledFormat: UInt64 = 2
  /// For the mapping `databases`, which older programs would otherwise take for damage.
  static let databasesFormat: UInt64 = 3

  package var backup: BackupID
  /// The previous backup; `nil`: this is a full one.
  package var base: BackupID?
  package var cluster: ClusterID
  package var layout: ShardLayout
  /// The configuration at the start.
  package var configuration: ConfigNumber
  /// The time of that configuration by the controllers' clock. It distinguishes clusters with the
  /// same name.
  package var configurationMadeAt: UInt64
  /// By the clock of this machine, in milliseconds since 1970.
  package var began: UInt64
  package var ended: UInt64
  /// The program's version.
  package var program: String
  /// All shards by number.
  package var shards: [ShardBackup]
  /// Whether all shards are as they were at the same moment.
  package var isOfOneMoment = false
  /// Scripts that Redis clients can run by SHA-1.
  package var scripts: [[UInt8]] = []

  package init(
    backup: BackupID, base: BackupID?, cluster: ClusterID, layout: ShardLayout,
    configuration: ConfigNumber, configurationMadeAt: UInt64, began: UInt64, ended: UInt64,
    program: String,
    shards: [ShardBackup]
  ) {
    self.backup = backup
    self.base = base
    self.cluster = cluster
    self.layout = layout
    self.configuration = configuration
    self.configurationMadeAt = configurationMadeAt
    self.began = began
    self.ended = ended
    self.program = program
    self.shards = shards
  }

  /// Shards without data in this backup and all previous ones.
  package var absent: [ShardID] {
    shards.filter { $0.isMissing && $0.group == .none }.map(\.shard)
  }

  /// Shards with data that was not compared with its source.
  package var unchecked: [ShardID] {
    shards.filter { $0.digest == nil && $0.group != .none }.map(\.shard)
  }

  /// Whether it claims one moment, but has two states of a group. Version 0.3.0 can write that.
  package var mixesMoments: Bool {
    isOfOneMoment
      && Dictionary(grouping: shards, by: \.group).values.contains { shards in
        shards.contains { $0.logIndex != shards[0].logIndex }
      }
  }

  /// Whether it has fewer than half as many keys as an earlier backup.
  package func hasLostMostKeys(of earlier: BackupManifest) -> Bool { keys < earlier.keys - keys }

  package var keys: Int { shards.reduce(0) { $0 + $1.keys } }
  package var bytes: Int { shards.reduce(0) { $0 + $1.bytes } }
  package var highestRevision: UInt64 { shards.reduce(0) { max($0, $1.changes) } }
  package var entries: Int { shards.reduce(0) { $0 + $1.entries } }
  package var removed: Int { shards.reduce(0) { $0 + $1.removed } }
  /// The size of all parts.
  package var fileBytes: Int {
    shards.reduce(0) { $0 + $1.parts.reduce(0) { $0 + $1.bytes } }
  }
}
