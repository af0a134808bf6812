import Glibc
import KVEventLoop

/// Finds out whether the disk of a folder takes writes, also while nothing else is written there.
/// It syncs a new time of the folder's lock file, which changes no content and needs no space.
package struct DiskProbe {
  package enum Finding: Sendable {
    case works
    case hangs
    /// A write has failed, as on a read-only file system.
    case fails
  }

  /// Microseconds between tests.
  private static let pause: UInt32 = 2_000_000
  /// A test hangs if none has ended for so many calls of ``takeChange()``.
  private static let callsMax = 7

  private let results = Mailbox<Bool>()
  package private(set) var finding = Finding.works
  private var callsInVain = 0

  /// Starts a thread for the tests, because they block as long as the disk does.
  package init(_ folder: String) {
    startThread { [results] in
      while true {
        usleep(Self.pause)
        results.send(Self.write(to: "\(folder)/\(Folder.lockName)"))
      }
    }
  }

  private static func write(to path: String) -> Bool {
    let file = open(path, O_WRONLY | O_CLOEXEC | O_NOFOLLOW)
    // Other errors, such as a lack of descriptors, say nothing about the disk.
    guard file >= 0 else { return errno != EROFS && errno != EIO }
    defer { close(file) }
    return futimens(file, nil) == 0 && fsync(file) == 0 || errno != EROFS && errno != EIO
  }

  /// Call this once a second. Calls count instead of time, which also passes while the whole
  /// process is suspended.
  /// - Returns: the finding, if it differs from the last one.
  package mutating func takeChange() -> Finding? {
    let (before, result) = (finding, results.takeAll().last)
    callsInVain = result == nil ? callsInVain + 1 : 0
    if let result { finding = result ? .works : .fails }
    if callsInVain >= Self.callsMax { finding = .hangs }
    return finding == before ? nil : finding
  }
}
