import Glibc

/// A system call on a data folder failed. The node stops and does not retry, because after a failed
/// sync the kernel may mark pages as clean that never reached the disk.
package struct StorageError: Error, Hashable, Sendable, CustomStringConvertible {
  package var file: String
  package var call: String
  /// `errno`; 0: another error.
  package var code: Int32
  package var reason: String

  init(_ call: String, _ file: String, code: Int32 = errno) {
    self.file = file
    self.call = call
    self.code = code
    reason = String(cString: strerror(code))
  }

  init(_ call: String, _ file: String, reason: String) {
    self.file = file
    self.call = call
    code = 0
    self.reason = reason
  }

  /// The disk was too full to create or write a file. A failed sync does not count, even for this
  /// reason: data that should be durable may be lost.
  package var isForLackOfRoom: Bool {
    (code == ENOSPC || code == EDQUOT) && (call == "open" || call == "pwrite" || call == "rename")
  }

  package var description: String {
    code == 0
      ? "\(call) \(file): \(reason)" : "\(call) \(file): \(reason) (error \(code))"
  }
}
