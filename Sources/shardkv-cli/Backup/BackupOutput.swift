import CKVLinux
import Glibc
import KVBackup
import KVBasics
import KVDaemon

/// The destination of a new backup: a folder, or standard output as a tar archive.
enum BackupOutput {
  case folder(NewFolder)
  case archive

  /// Writes a part. Replaces an earlier one with the same name.
  func write(_ name: String, _ bytes: [UInt8]) throws(Failure) {
    switch self {
    case .folder(let folder): try folder.write(name, bytes)
    case .archive: try Self.archive(name, bytes)
    }
  }

  /// Syncs all parts, then writes the manifest, which makes the backup valid.
  func finish(_ manifest: BackupManifest) throws(Failure) {
    switch self {
    case .folder(let folder): try folder.finish(manifest)
    case .archive:
      try Self.archive(BackupManifest.name, manifest.encoded())
      try Self.output(Tar.end)
    }
  }

  private static func archive(_ name: String, _ bytes: [UInt8]) throws(Failure) {
    let now = UInt64(clamping: time(nil))
    try output(Tar.head(name: name, bytes: bytes.count, modified: now))
    try output(bytes)
    try output(Tar.padding(after: bytes.count))
  }

  private static func output(_ bytes: [UInt8]) throws(Failure) {
    if let code = Console.write(bytes, to: STDOUT_FILENO) {
      throw .file("the archive", "write", code)
    }
  }
}

/// The folder of a new backup, locked against other programs.
final class NewFolder {
  /// Parts go to the disk in steps of this size. A node may share the disk, and its syncs would
  /// wait behind a whole backup that is written at the end.
  private static let stepBytes = 256 << 10
  /// `SYNC_FILE_RANGE_WAIT_BEFORE | SYNC_FILE_RANGE_WRITE`: waits for the last step, and begins the
  /// next.
  private static let awaitAndWrite: UInt32 = 3

  let path: String
  /// The descriptor holds the lock.
  private let lock: Int32
  private var names: [String] = []
  /// Parts of an unfinished backup were deleted.
  private(set) var hasReplaced = false

  /// Creates the folder and its files so that only their owner can read them. Deletes parts without
  /// a manifest; throws if there are other files.
  init(_ path: String) throws(Failure) {
    self.path = path
    if mkdir(path, 0o700) != 0, errno != EEXIST { throw .file(path, "make") }
    lock = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC)
    if lock < 0 { throw .file(path, "open") }
    guard flock(lock, LOCK_EX | LOCK_NB) == 0 else {
      throw Failure(.no, "another backup is being written to \(path)")
    }
    guard let found = Files.names(in: path) else { throw .file(path, "read") }
    if found.contains(BackupManifest.name) {
      throw Failure(
        .no,
        "\(path) already has a backup: name another folder, or add --incremental to write only "
          + "what has changed since")
    }
    let old = found.filter { $0.hasPrefix("shard-") && $0.hasSuffix(".skb") }
    let others = found.filter { !old.contains($0) && $0 != BackupManifest.name + ".partial" }
    if let other = others.first {
      throw Failure(
        .no, "\(path) contains other files, such as \(other): name an empty or a new folder")
    }
    for name in old where unlink("\(path)/\(name)") != 0 {
      throw .file("\(path)/\(name)", "delete")
    }
    hasReplaced = !old.isEmpty
  }

  deinit { close(lock) }

  func write(_ name: String, _ bytes: [UInt8]) throws(Failure) {
    let file = "\(path)/\(name)"
    let descriptor = open(file, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0o600)
    guard descriptor >= 0 else { throw .file(file, "write") }
    defer { close(descriptor) }
    if !names.contains(name) { names.append(name) }
    for start in stride(from: 0, to: bytes.count, by: Self.stepBytes) {
      let step = Array(bytes[start..<min(bytes.count, start + Self.stepBytes)])
      if let code = Console.write(step, to: descriptor) { throw .file(file, "write", code) }
      // An error that this call reports is not reported again by the final sync.
      if linux_sync_file_range(descriptor, 0, 0, Self.awaitAndWrite) != 0, errno != ENOSYS {
        throw .file(file, "write")
      }
    }
  }

  func finish(_ manifest: BackupManifest) throws(Failure) {
    let wanted = Set(manifest.shards.flatMap(\.parts).map(\.name))
    for name in names {
      let file = "\(path)/\(name)"
      // An earlier attempt for a shard may have had more parts.
      if wanted.contains(name) { try Self.sync(file) } else { unlink(file) }
    }
    try Self.sync(path)
    let file = try WholeFile("\(path)/\(BackupManifest.name)")
    try file.write(manifest.encoded())
    try file.finish()
    try Self.sync(path)
  }

  /// Deletes the folder with all parts.
  func discard() {
    for name in names { unlink("\(path)/\(name)") }
    rmdir(path)
  }

  private static func sync(_ path: String) throws(Failure) {
    let descriptor = open(path, O_RDONLY | O_CLOEXEC)
    defer { close(descriptor) }
    if descriptor < 0 || fsync(descriptor) != 0 { throw .file(path, "sync") }
  }
}
