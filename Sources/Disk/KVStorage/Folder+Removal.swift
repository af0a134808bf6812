import Glibc

extension Folder {
  /// The most bytes that are freed at once. The log's syncs wait while the file system frees and
  /// discards blocks: about 1 ms for these, and 80 ms for a snapshot of 256 MiB.
  private static let freedBytesMax: off_t = 4 << 20
  /// `F_SETLEASE` of <linux/fcntl.h>, which Swift does not import.
  private static let setLease: Int32 = 1_024

  /// Removes a file. A large one loses its name first, and then its blocks step by step.
  func remove(_ name: String) throws(StorageError) {
    // A file that cannot be opened is removed at once.
    let file = openat(descriptor, name, O_WRONLY | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK)
    defer { if file >= 0 { close(file) } }
    try retrying("unlink", name) { unlinkat(descriptor, name, 0) }
    var status = stat()
    guard file >= 0, fstat(file, &status) == 0, status.st_size > 2 * Self.freedBytesMax,
      status.st_nlink == 0, Self.isOnlyUser(of: file)
    else { return }
    // After a crash, the name must not lead to a part of the file.
    try perform(.syncFolder)
    for size in stride(
      from: status.st_size - Self.freedBytesMax, to: 0, by: -Int(Self.freedBytesMax))
    {
      try retrying("ftruncate", name) { ftruncate(file, size) }
      try retrying("fdatasync", name) { fdatasync(file) }
    }
  }

  /// A program that is copying the file must get all of it. A write lease is granted only if there
  /// is no other open file description (fcntl(2), "Leases").
  private static func isOnlyUser(of file: Int32) -> Bool {
    fcntl(file, setLease, F_WRLCK) == 0 && fcntl(file, setLease, F_UNLCK) == 0
  }
}
