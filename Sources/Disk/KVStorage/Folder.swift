import Glibc
import KVBasics
import KVJournal

/// A replica's data folder: applies the journal's effects to a real file system.
///
/// An instance belongs to one thread; other threads open their own with ``init(besides:)``. The
/// folder is locked against other processes. New files get the folder's owner.
package final class Folder {
  /// Files kept open between effects. Few, because a file that another thread deletes occupies disk
  /// space while it is open here.
  private static let openFilesMax = 4
  static let lockName = "lock"

  package let path: String
  let descriptor: Int32
  /// When the folder was detected as a copy, in milliseconds since 1970; `nil`: it was not.
  package let copySeenAt: UInt64?
  /// -1: another instance of this process holds the lock.
  private let lock: Int32
  /// `nil`: new files have the right owner already.
  private let owner: FolderOwner?
  private var files: [(name: String, descriptor: Int32)] = []

  /// Opens the folder and locks it.
  ///
  /// - Parameter create: creates the folder if it is missing, but not its parents.
  /// - Throws: when a system call fails, or when another process has the folder open.
  package init(_ path: String, create: Bool = false) throws(StorageError) {
    self.path = path
    if create { try Self.make(path) }
    descriptor = Glibc.open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC)
    guard descriptor >= 0 else { throw StorageError("open", path) }
    owner = FolderOwner(of: descriptor)
    lock = openat(descriptor, Self.lockName, O_RDWR | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0o600)
    guard lock >= 0 else {
      let error = StorageError("open", "\(path)/\(Self.lockName)")
      close(descriptor)
      throw error
    }
    owner?.giveAll(in: descriptor, path)
    guard flock(lock, LOCK_EX | LOCK_NB) == 0 else {
      let error =
        errno == EWOULDBLOCK
        ? StorageError(
          "lock", path,
          reason: "the folder is in use by another process: stop that one, or use another folder")
        : StorageError("flock", "\(path)/\(Self.lockName)")
      close(lock)
      close(descriptor)
      throw error
    }
    copySeenAt = Self.isCopy(descriptor) ? Self.millisecondsNow : nil
  }

  /// Opens a folder that this process has already locked, for another thread.
  package init(besides path: String) throws(StorageError) {
    self.path = path
    copySeenAt = nil
    lock = -1
    descriptor = Glibc.open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC)
    guard descriptor >= 0 else { throw StorageError("open", path) }
    owner = FolderOwner(of: descriptor)
  }

  deinit {
    closeFiles()
    if lock >= 0 { close(lock) }
    close(descriptor)
  }

  /// Closes the files that are open between effects.
  package func closeFiles() {
    for file in files { close(file.descriptor) }
    files = []
  }

  /// Creates the folder for `init`, or opens an empty one. Throws if it contains files.
  package static func openEmpty(_ path: String) throws(StorageError) -> Folder {
    let folder = try Folder(path, create: true)
    if let name = try folder.list().first?.name {
      throw StorageError(
        "initialise", path,
        reason:
          "the folder is not empty (it contains \(name)): use another one, or delete it first"
      )
    }
    return folder
  }

  /// Throws if its path leads elsewhere now, as after its disk was unmounted.
  package func requireInPlace() throws(StorageError) {
    var (opened, named) = (stat(), stat())
    guard fstat(descriptor, &opened) == 0, stat(path, &named) == 0 else {
      throw StorageError("stat", path)
    }
    guard (opened.st_dev, opened.st_ino) == (named.st_dev, named.st_ino) else {
      throw StorageError("stat", path, reason: "it was replaced, or its disk was unmounted")
    }
  }

  /// Whether the folder contains nothing but its lock.
  package func isEmpty() throws(StorageError) -> Bool { try list().isEmpty }

  /// Applies the effects in order. After an error the process must stop.
  package func perform(_ effects: [FileEffect]) throws(StorageError) {
    for effect in effects { try perform(effect) }
  }

  /// Applies one effect. After an error the process must stop, unless
  /// ``StorageError/isForLackOfRoom``.
  package func perform(_ effect: FileEffect) throws(StorageError) {
    switch effect {
    case .create(let name):
      // Another thread may have renamed a file to that name.
      forget(name)
      let file = try open(name, O_RDWR | O_CREAT | O_EXCL)
      owner?.give(file)
      try remember(name, file)
    case .write(let name, let offset, let bytes):
      try write(bytes, to: name, at: offset)
    case .truncate(let name, let size):
      guard let size = off_t(exactly: size) else { throw tooFar("ftruncate", name) }
      let file = try opened(name)
      try retrying("ftruncate", name) { ftruncate(file, size) }
    case .sync(let name):
      let file = try opened(name)
      try retrying("fdatasync", name) { fdatasync(file) }
    case .rename(let name, let newName):
      forget(name)
      forget(newName)
      guard renameat(descriptor, name, descriptor, newName) == 0 else {
        throw StorageError("rename", "\(full(name)) to \(newName)")
      }
    case .remove(let name):
      forget(name)
      try remove(name)
    case .syncFolder:
      try retrying("fsync", nil) { fsync(descriptor) }
    }
  }

  private func write(_ bytes: [UInt8], to name: String, at offset: UInt64) throws(StorageError) {
    guard let start = off_t(exactly: offset), start <= off_t.max - off_t(bytes.count) else {
      throw tooFar("pwrite", name)
    }
    let file = try opened(name)
    var done = 0
    while done < bytes.count {
      let count = bytes.withUnsafeBytes { all in
        let rest = UnsafeRawBufferPointer(rebasing: all[done...])
        return pwrite(file, rest.baseAddress, rest.count, start + off_t(done))
      }
      if count > 0 {
        done += count
      } else if count == 0 {
        throw StorageError("pwrite", full(name), reason: "nothing was written")
      } else if errno != EINTR {
        throw StorageError("pwrite", full(name))
      }
    }
  }

  /// Returns fewer bytes than requested only at the end of the file.
  package func read(_ place: FileRead) throws(StorageError) -> [UInt8] {
    var bytes: [UInt8] = []
    try read(place, into: &bytes)
    return bytes
  }

  /// Reads into an existing array, which avoids an allocation.
  private func read(_ place: FileRead, into bytes: inout [UInt8]) throws(StorageError) {
    try readBytes(place, from: try opened(place.name), folder: path, into: &bytes)
  }

  /// Reads from the disk instead of the page cache where possible; `nil`: there is no such file.
  /// Does not keep the file open.
  package func readBack(_ place: FileRead) throws(StorageError) -> [UInt8]? {
    try readOnce(place, bypassingCache: true)
  }

  /// Reads a file that another thread may rename or remove; `nil`: there is no such file. Does not
  /// keep the file open.
  func readOnce(_ place: FileRead, bypassingCache: Bool = false) throws(StorageError) -> [UInt8]? {
    let file: Int32
    do throws(StorageError) {
      file = try open(place.name, O_RDONLY)
    } catch {
      guard error.code == ENOENT else { throw error }
      return nil
    }
    defer { close(file) }
    let (start, count) = (off_t(clamping: place.offset), off_t(place.count))
    // Drops the pages before reading, to reach the disk, and afterwards, to free memory.
    if bypassingCache { posix_fadvise(file, start, count, Int32(POSIX_FADV_DONTNEED)) }
    var bytes: [UInt8] = []
    try readBytes(place, from: file, folder: path, into: &bytes)
    if bypassingCache { posix_fadvise(file, start, count, Int32(POSIX_FADV_DONTNEED)) }
    return bytes
  }

  /// Regular files, except for the lock.
  package func list() throws(StorageError) -> [FolderReader.File] {
    var found: [FolderReader.File] = []
    for name in try readNames(of: descriptor, folder: path) where name != Self.lockName {
      var status = stat()
      guard fstatat(descriptor, name, &status, AT_SYMLINK_NOFOLLOW) == 0 else {
        throw StorageError("stat", full(name))
      }
      guard status.st_mode & S_IFMT == S_IFREG else { continue }
      found.append(FolderReader.File(name: name, size: UInt64(max(0, status.st_size))))
    }
    return found
  }

  /// Free space of the file system, 0 if it has no free inodes; `nil`: unknown.
  package func space() -> DiskSpace? {
    var status = statvfs()
    guard fstatvfs(descriptor, &status) == 0 else { return nil }
    let unit = UInt64(status.f_frsize)
    let hasNames = status.f_files == 0 || status.f_favail > Self.namesKept
    return DiskSpace(
      free: hasNames ? UInt64(status.f_bavail).multipliedClamped(by: unit) : 0,
      total: UInt64(status.f_blocks).multipliedClamped(by: unit))
  }

  /// More files than a journal and its snapshots need at once.
  private static let namesKept = 32

  package var reader: FolderReader {
    var reader = FolderReader(list: { try self.list() }, fill: { try self.read($0, into: &$1) })
    reader.copySeenAt = copySeenAt
    return reader
  }

  private static func make(_ path: String) throws(StorageError) {
    if mkdir(path, 0o700) == 0 {
      // The folder's entry in its parent must be durable, too.
      let trimmed = path.hasSuffix("/") ? String(path.dropLast()) : path
      let slash = trimmed.lastIndex(of: "/")
      let parent = slash.map { $0 == trimmed.startIndex ? "/" : String(trimmed[..<$0]) } ?? "."
      let file = Glibc.open(parent, O_RDONLY | O_DIRECTORY | O_CLOEXEC)
      guard file >= 0 else { throw StorageError("open", parent) }
      defer { close(file) }
      // root creates the folder for a service that owns the parent folder.
      let made = Glibc.open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC | O_NOFOLLOW)
      guard made >= 0 else { throw StorageError("open", path) }
      FolderOwner(of: file)?.give(made)
      close(made)
      guard fsync(file) == 0 else { throw StorageError("fsync", parent) }
    } else if errno != EEXIST {
      throw StorageError("mkdir", path)
    }
  }

  private func open(_ name: String, _ flags: Int32) throws(StorageError) -> Int32 {
    while true {
      let file = openat(descriptor, name, flags | O_CLOEXEC | O_NOFOLLOW, 0o600)
      if file >= 0 { return file }
      if errno != EINTR { throw StorageError("open", full(name)) }
    }
  }

  private func opened(_ name: String) throws(StorageError) -> Int32 {
    if let file = files.first(where: { $0.name == name }) { return file.descriptor }
    let file = try open(name, O_RDWR)
    try remember(name, file)
    return file
  }

  private func remember(_ name: String, _ file: Int32) throws(StorageError) {
    if files.count >= Self.openFilesMax {
      let oldest = files.removeFirst()
      guard close(oldest.descriptor) == 0 else { throw StorageError("close", full(oldest.name)) }
    }
    files.append((name, file))
  }

  private func forget(_ name: String) {
    guard let position = files.firstIndex(where: { $0.name == name }) else { return }
    close(files.remove(at: position).descriptor)
  }

  func retrying(_ call: String, _ name: String?, _ body: () -> Int32) throws(StorageError) {
    while body() != 0 {
      if errno != EINTR { throw StorageError(call, name.map(full) ?? path) }
    }
  }

  private func tooFar(_ call: String, _ name: String) -> StorageError {
    StorageError(call, full(name), code: EFBIG)
  }

  private func full(_ name: String) -> String { "\(path)/\(name)" }
}
