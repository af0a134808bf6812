import CKVLinux
import Glibc
import KVJournal

/// Detects that a data folder is a copy.
///
/// Copying creates new files, and no copy tool can set a file's creation time. Owners, modes and
/// names may change whenever a container starts, and device numbers when the machine does. So the
/// file `birth` contains its own creation time. Each start creates it anew, so that an older copy
/// restored over the folder is detected, too.
extension Folder {
  private static let birthName = "birth"
  private static let newBirthName = "birth.tmp"

  /// Whether the files were copied since ``noteBirth()``. `false` if the file system records no
  /// creation times.
  static func isCopy(_ folder: Int32) -> Bool {
    guard let made = birth(of: birthName, in: folder), let noted = notedBirth(in: folder) else {
      return false
    }
    return made != noted
  }

  /// Marks the folder as the original. For a copy, call this only when the replica's journal
  /// records that it started from one.
  package func noteBirth() throws(StorageError) {
    let name = Self.newBirthName
    if unlinkat(descriptor, name, 0) != 0, errno != ENOENT {
      throw StorageError("unlink", "\(path)/\(name)")
    }
    do throws(StorageError) {
      try perform(.create(name))
      let made = Self.birth(of: name, in: descriptor)
      try perform([
        .write(name, offset: 0, bytes: Array("\(made ?? 0)\n".utf8)), .sync(name),
        .rename(name, to: Self.birthName), .syncFolder,
      ])
    } catch {
      // The old file remains valid.
      guard error.isForLackOfRoom else { throw error }
      unlinkat(descriptor, name, 0)
    }
  }

  static var millisecondsNow: UInt64 {
    var now = timespec()
    clock_gettime(CLOCK_REALTIME, &now)
    return UInt64(max(0, now.tv_sec)) * 1_000 + UInt64(now.tv_nsec) / 1_000_000
  }

  /// The time in the file; `nil`: the file is missing or damaged.
  private static func notedBirth(in folder: Int32) -> UInt64? {
    let file = openat(folder, birthName, O_RDONLY | O_CLOEXEC | O_NOFOLLOW)
    guard file >= 0 else { return nil }
    defer { close(file) }
    var bytes = [UInt8](repeating: 0, count: 32)
    let count = Glibc.read(file, &bytes, bytes.count)
    guard count > 1, bytes[count - 1] == UInt8(ascii: "\n"),
      let noted = UInt64(String(decoding: bytes[..<(count - 1)], as: UTF8.self)), noted > 0
    else { return nil }
    return noted
  }

  /// The creation time of a file in nanoseconds since 1970; `nil`: no such file, or the file system
  /// does not record it.
  private static func birth(of name: String, in folder: Int32) -> UInt64? {
    var status = statx()
    let wanted = UInt32(STATX_BTIME)
    guard linux_statx(folder, name, AT_SYMLINK_NOFOLLOW, wanted, &status) == 0,
      status.stx_mask & wanted != 0, status.stx_btime.tv_sec > 0
    else { return nil }
    return UInt64(status.stx_btime.tv_sec) &* 1_000_000_000 &+ UInt64(status.stx_btime.tv_nsec)
  }
}
