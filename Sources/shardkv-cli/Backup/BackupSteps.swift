import Glibc
import KVBackup
import KVBasics
import KVClient
import KVJSON
import KVShardMap
import KVWire

extension App {
  /// Asks the replicas of all groups for their status, which also contains the cluster's id.
  func survey(
    _ configuration: Configuration
  ) throws(Failure) -> (cluster: ClusterID, replicas: [(address: String, status: NodeStatus)]) {
    let replicas = clients.statuses(
      of: configuration.replicaAddresses, timeout: min(timeout, 1_500 * nanosecondsPerMillisecond))
    guard let cluster = replicas.last?.status.cluster else {
      throw Failure(
        .unavailable,
        "no replica of any group answers. 'shardkv-cli status' shows which nodes are up.")
    }
    return (cluster, replicas)
  }

  /// The backups that an incremental one continues; `nil`: the folder is empty.
  func lastBackup(in path: String) throws(Failure) -> BackupChain? {
    if access("\(path)/\(BackupManifest.name)", F_OK) != 0, errno == ENOENT { return nil }
    if let (folder, _) = BackupStore.increment(at: path) {
      throw Failure(.no, "\(path) is an incremental backup: name its full backup, \(folder)")
    }
    do {
      return try BackupStore.open(path).chain
    } catch {
      throw Failure(
        .damagedData,
        "--incremental needs the last backup, but cannot read it: \(error)\n"
          + "Make a full backup in another folder.")
    }
  }

  /// Throws unless change numbers identify everything that changed since the last backup.
  static func check(
    _ last: BackupManifest, fits configuration: Configuration, of cluster: ClusterID
  ) throws(Failure) {
    func refuse(_ reason: String) -> Failure {
      Failure(.no, "\(reason): make a full backup in another folder.")
    }
    guard last.cluster == cluster else {
      throw refuse("the last backup is of cluster \(last.cluster), and this is \(cluster)")
    }
    guard last.layout == configuration.layout else {
      throw refuse("the last backup is of a cluster with another shard layout")
    }
    guard last.absent.isEmpty else {
      throw refuse("the last backup is incomplete: it lacks \(shards(last.absent))")
    }
    for shard in last.shards
    where configuration.record(of: shard.group)?.identity != shard.identity {
      throw refuse(
        "group \(shard.group), which owned shard \(shard.shard) then, has left or was created anew")
    }
    // Includes groups without shards at that time, because one may have received a shard and lost
    // its last changes.
    let recoveries = Dictionary(
      last.shards.map { ($0.group, $0.recoveries) }, uniquingKeysWith: { $1 })
    for group in configuration.groupIDs
    where configuration.record(of: group)?.recoveries ?? 0 != recoveries[group] ?? 0 {
      throw refuse("since the last backup, group \(group) was recovered without all of its data")
    }
  }

  /// Prints the summary. It goes to standard error if standard output contains the archive.
  func tell(_ manifest: BackupManifest, _ output: BackupOutput, seconds: Double) {
    var path: String?
    if case .folder(let folder) = output { path = folder.path }
    if isJSON {
      let document = JSON.fields([
        "backup": .string("\(manifest.backup)"),
        "base": manifest.base.map { .string("\($0)") } ?? .null,
        "path": path.map { .string($0) } ?? .null, "keys": .integer(manifest.keys),
        "bytes": .integer(manifest.bytes), "entries": .integer(manifest.entries),
        "removed": .integer(manifest.removed), "fileBytes": .integer(manifest.fileBytes),
        "seconds": .number(seconds), "missing": manifest.missingShards,
        "older": manifest.olderShards, "oneMoment": manifest.oneMoment,
        "unchecked": manifest.uncheckedShards,
      ])
      if path == nil { Console.message(document.text) } else { Console.line(document.text) }
      return
    }
    let rate = sized(UInt64(Double(manifest.fileBytes) / max(seconds, 0.001)))
    let place = path.map { "to \($0)" } ?? "to standard output"
    let what =
      manifest.base == nil
      ? counted(manifest.keys)
      : "\(counted(manifest.entries)) changed and \(grouped(manifest.removed)) removed, of "
        + "\(grouped(manifest.keys))"
    Console.message(
      "\(what), written \(place): \(sized(manifest.fileBytes)) in \(fixed(seconds, 1)) s "
        + "(\(rate)/s).")
    for line in Self.gaps(of: manifest) { Console.message(line) }
  }
}
