import Glibc
import KVBackup
import KVBasics
import KVDaemon

/// Deletes older backups after a new one, for `backup --keep`.
struct OldBackupFolders {
  /// The folder that contains the folder of each backup.
  private let parent: String
  private let current: String

  /// - Parameter path: the folder of the full backup that the new one belongs to.
  init(beside path: String) throws(Failure) {
    guard let resolved = realpath(path, nil) else {
      throw Failure(.inputOutput, "cannot find \(path): \(String(cString: strerror(errno)))")
    }
    defer { free(resolved) }
    let whole = String(cString: resolved)
    let slash = whole.lastIndex(of: "/") ?? whole.startIndex
    parent = String(whole[..<slash])
    current = String(whole[slash...].dropFirst())
  }

  /// Keeps the newest `count` backups of the cluster and the full ones that they need. Folders with
  /// other files remain.
  /// - Parameter isOwn: whether a backup is of this cluster.
  /// - Returns: the paths of the deleted folders.
  func delete(keeping count: Int, where isOwn: (BackupManifest) -> Bool) throws(Failure) -> [String]
  {
    let folders = (Files.names(in: parent + "/") ?? []).compactMap { name in
      Self.isFolder("\(parent)/\(name)") ? read(name, isOwn) : nil
    }
    let old = OldBackups.superfluous(among: folders, keeping: count, and: current)
    for name in old { try Self.delete("\(parent)/\(name)") }
    return old.map { "\(parent)/\($0)" }
  }

  /// `nil`: the folder has no complete backup of this cluster.
  private func read(_ name: String, _ isOwn: (BackupManifest) -> Bool) -> OldBackups.Folder? {
    guard let found = try? BackupStore.open("\(parent)/\(name)"),
      isOwn(found.chain.newest)
    else { return nil }
    return OldBackups.Folder(name: name, ended: found.chain.volumes.map(\.manifest.ended))
  }

  /// Deletes the newest incremental backups first, and the manifest of each last, so that the next
  /// call can continue after an interruption.
  private static func delete(_ path: String) throws(Failure) {
    let names = Files.names(in: path) ?? []
    for name in names.reversed() where name.hasPrefix("incremental-") {
      try delete("\(path)/\(name)")
    }
    let parts = names.filter { $0.hasPrefix("shard-") && $0.hasSuffix(".skb") }
    for name in parts + [BackupManifest.name + ".partial", BackupManifest.name] {
      if unlink("\(path)/\(name)") != 0, errno != ENOENT { throw failure("\(path)/\(name)") }
    }
    // The folder remains if it contains files that are not part of a backup.
    if rmdir(path) != 0, errno != ENOTEMPTY, errno != EEXIST { throw failure(path) }
  }

  private static func isFolder(_ path: String) -> Bool {
    var status = stat()
    return lstat(path, &status) == 0 && status.st_mode & S_IFMT == S_IFDIR
  }

  private static func failure(_ path: String) -> Failure {
    Failure(
      .inputOutput,
      "The new backup is complete, but an older one cannot be deleted: \(path): "
        + String(cString: strerror(errno)))
  }
}
