import KVBackup
import KVBasics
import KVEtcdMessages
import KVJSON
import KVShardMap

/// What a backup lacks, or may lack.
extension App {
  static func shards(_ shards: [ShardID]) -> String { named(shards: shards.map(\.index)) }

  /// Warns of namespaces, given by their keys, that were saved during their own restore.
  static func warn(ofUnfinished namespaces: [[UInt8]]) {
    for name in namespaces.compactMap({ NamespaceName(key: $0) }) {
      Console.message(
        "Warning: this backup has only a part of the namespace \(name), whose restore was "
          + "unfinished. It cannot be served from this backup, and replaces no existing one.")
    }
  }

  /// Sentences about shards that are missing or may be older than the others.
  static func gaps(of backup: BackupManifest) -> [String] {
    var lines: [String] = []
    let absent = backup.absent
    if !absent.isEmpty {
      lines.append(
        "This backup is incomplete: it lacks \(shards(absent)), which could not be read.")
    }
    let unchanged = backup.shards.filter { $0.isMissing && $0.group != .none }
    if !unchanged.isEmpty {
      let time = UniversalTime(milliseconds: unchanged.map(\.clock).min() ?? 0).text
      lines.append(
        "This backup is incomplete: \(shards(unchanged.map(\.shard))) could not be read. An "
          + "earlier backup has them, as of \(time) or later.")
    }
    let older = backup.shards.filter(\.isOlder)
    if !older.isEmpty {
      let time = UniversalTime(milliseconds: older.map(\.clock).min() ?? 0).text
      lines.append(
        "The last changes of \(shards(older.map(\.shard))) may be missing, because their group has "
          + "no leader. They are as of \(time) or later.")
    }
    if !backup.isOfOneMoment {
      lines.append(
        "This backup does not show one moment: its shards were saved one after the other, so it "
          + "can contain a part of a transaction.")
    }
    if backup.mixesMoments {
      lines.append(
        "This backup started again and mixes two moments, so it can contain a part of a "
          + "transaction: make a new one.")
    }
    if !backup.unchecked.isEmpty {
      lines.append(
        "This backup cannot prove that it has all keys of \(shards(backup.unchecked)): that needs "
          + "version 0.4.0 of the nodes and of the command that makes it.")
    }
    return lines
  }
}

extension BackupManifest {
  var missingShards: JSON {
    .array(shards.filter(\.isMissing).map { .integer($0.shard.index) })
  }

  var uncheckedShards: JSON { .array(unchecked.map { .integer($0.index) }) }

  var oneMoment: JSON { .bool(isOfOneMoment && !mixesMoments) }

  var olderShards: JSON { .array(shards.filter(\.isOlder).map { .integer($0.shard.index) }) }
}
