import Glibc

/// Files that a running program reads again after they were replaced or saved, or got another owner
/// or mode.
package struct WatchedFiles: Sendable {
  package let paths: [String]
  private var versions: [Version?]

  /// Call this before the files are read, so that a change in the meantime is noticed.
  package init(_ paths: [String] = []) {
    self.paths = paths
    versions = paths.map { Version($0) }
  }

  /// Whether a file was replaced or saved since the last call.
  package mutating func haveChanged() -> Bool {
    if paths.isEmpty { return false }
    let before = versions
    versions = paths.map { Version($0) }
    return versions != before
  }

  /// Distinguishes the states of a file.
  private struct Version: Equatable {
    let inode: UInt
    let size: Int
    let seconds: Int
    let nanoseconds: Int

    /// `nil`: the file does not exist.
    init?(_ path: String) {
      var status = stat()
      guard stat(path, &status) == 0 else { return nil }
      (inode, size) = (status.st_ino, status.st_size)
      // This time also changes with the owner and the mode, after which a file may be readable.
      (seconds, nanoseconds) = (status.st_ctim.tv_sec, status.st_ctim.tv_nsec)
    }
  }
}
