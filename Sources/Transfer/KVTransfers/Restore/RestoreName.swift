import KVBackup
import KVBasics
import KVRedisCommands
import KVShardMap

/// Identifies a restore by its source, target and options, so that it can continue after an
/// interruption.
package struct RestoreName: Hashable {
  let backup: BackupID
  let cluster: ClusterID
  /// `nil`: all keys, into an empty cluster.
  package let prefix: [UInt8]?
  package let isReplacing: Bool
  /// The shards of the cluster that get keys; `nil`: all.
  package var shards: Set<Int>?
  /// Whether only keys of database 0 are restored. Those of another one have a common ``prefix``.
  package var isOfDatabaseZero = false
  /// The key of the only namespace to restore; `nil`: there is no such limit.
  package var only: [UInt8]?
  /// Keys that are left out.
  package var skippedKeys: [[UInt8]] = []
  /// The shards of the backup that its source leaves out.
  package var damagedShards: [ShardID] = []

  package init(backup: BackupID, cluster: ClusterID, prefix: [UInt8]?, isReplacing: Bool) {
    (self.backup, self.cluster) = (backup, cluster)
    (self.prefix, self.isReplacing) = (prefix, isReplacing)
  }

  /// Whether this key is restored. Backups of version 0.3.0 may have the record of a live copy.
  package func includes(_ key: [UInt8], in layout: ShardLayout) -> Bool {
    key.starts(with: prefix ?? []) && shards?.contains(layout.shard(of: key).index) ?? true
      && only.map { $0 == key } ?? true && !skippedKeys.contains(key)
      && key != DatabaseNames.liveCopy && !(isOfDatabaseZero && DatabaseNames.isReserved(key))
  }

  /// Whether the filter lets namespaces of etcd's API pass.
  var mayIncludeNamespaces: Bool {
    let (own, given) = (DatabaseNames.prefix(DatabaseNames.count), prefix ?? [])
    return !isOfDatabaseZero && (own.starts(with: given) || given.starts(with: own))
  }

  /// The name of the progress file.
  package var fileName: String {
    var hash = StableHash()
    for number in [
      backup.rawValue, cluster.rawValue, isReplacing ? 1 : 0, prefix == nil ? 0 : 1,
    ] { hash.add(number) }
    hash.add(prefix ?? [])
    for shard in (shards ?? []).sorted() { hash.add(UInt64(shard)) }
    for shard in damagedShards { hash.add(~UInt64(shard.index)) }
    for key in [only ?? []] + skippedKeys { hash.add(key) }
    if isOfDatabaseZero { hash.add(Array("database 0".utf8)) }
    return "restore-" + String(hash.value, radix: 16)
  }
}
