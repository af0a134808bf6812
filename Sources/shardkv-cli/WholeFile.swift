import Glibc
import KVBasics

/// Creates a file under a temporary name and renames it when it is complete. Only its owner can
/// read it. Pipes and devices are written directly.
struct WholeFile {
  private let path: String
  private let partialPath: String?
  private let descriptor: Int32

  /// - Parameter waits: whether to wait for another writer of the file, instead of failing.
  init(_ path: String, waits: Bool = false) throws(Failure) {
    self.path = path
    var status = stat()
    let isPlain = stat(path, &status) != 0 || status.st_mode & S_IFMT == S_IFREG
    partialPath = isPlain ? path + ".partial" : nil
    guard let partialPath else {
      descriptor = open(path, O_WRONLY | O_CLOEXEC)
      if descriptor < 0 { throw .file(path, "write") }
      return
    }
    descriptor = try Self.lock(partialPath, waits: waits)
    // A file left by an interrupted export may have other permissions.
    if ftruncate(descriptor, 0) != 0 || fchmod(descriptor, 0o600) != 0 {
      throw .file(path, "write")
    }
  }

  private static func lock(_ path: String, waits: Bool) throws(Failure) -> Int32 {
    while true {
      let descriptor = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0o600)
      if descriptor < 0 { throw .file(path, "write") }
      // Other errors mean that the file system has no locks.
      if flock(descriptor, waits ? LOCK_EX : LOCK_EX | LOCK_NB) != 0, errno == EWOULDBLOCK {
        close(descriptor)
        throw Failure(.no, "another command is writing \(path)")
      }
      // The last holder of the lock may have renamed the file.
      var (opened, named) = (stat(), stat())
      guard fstat(descriptor, &opened) == 0 else { throw .file(path, "write") }
      if stat(path, &named) == 0, opened.st_ino == named.st_ino { return descriptor }
      close(descriptor)
    }
  }

  func write(_ bytes: [UInt8]) throws(Failure) {
    if let code = Console.write(bytes, to: descriptor) {
      // This process may try again, and must not wait for itself.
      flock(descriptor, LOCK_UN)
      throw .file(path, "write", code)
    }
  }

  func finish() throws(Failure) {
    // The rename needs the lock, which ends with the descriptor.
    if let partialPath, fsync(descriptor) != 0 || rename(partialPath, path) != 0 {
      defer { close(descriptor) }
      throw .file(path, "write")
    }
    guard close(descriptor) == 0 else { throw .file(path, "write") }
  }

  func discard() { if let partialPath { unlink(partialPath) } }
}
