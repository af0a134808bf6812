import Glibc
import KVEventLoop
import KVJournal

/// Checks whether a path still leads to the data folder that was opened there. A process does not
/// notice when its open folder is deleted or the disk is unmounted.
package struct FolderWatch: Sendable {
  /// Microseconds between checks.
  private static let pause: UInt32 = 2_000_000

  private let path: String
  private let device: dev_t
  private let inode: ino_t

  /// - Parameter path: an open folder; `nil` if the system does not identify it.
  package init?(_ path: String) {
    var status = stat()
    guard stat(path, &status) == 0 else { return nil }
    self.path = path
    device = status.st_dev
    inode = status.st_ino
  }

  /// Whether the folder is missing, replaced, or without the files of a replica. Other errors do
  /// not count, such as those of a network file system that does not respond.
  package var isLost: Bool {
    var status = stat()
    guard stat(path, &status) == 0 else { return errno == ENOENT || errno == ENOTDIR }
    if status.st_dev != device || status.st_ino != inode { return true }
    return [FileNames.identity, FileNames.identityCopy].allSatisfy { name in
      stat("\(path)/\(name)", &status) != 0 && errno == ENOENT
    }
  }

  /// Starts a thread for the checks, because they can block as long as the disk does. It calls
  /// `lost` once and ends.
  package func start(_ lost: @escaping @Sendable () -> Void) {
    startThread {
      while !isLost { usleep(Self.pause) }
      lost()
    }
  }
}
