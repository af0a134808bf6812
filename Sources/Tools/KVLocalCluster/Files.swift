import Glibc
import KVBasics
import KVDaemon

extension Files {
  /// Reads only the end, because the file may be long.
  static func lastLines(_ count: Int, of path: String) -> String {
    let descriptor = open(path, O_RDONLY | O_CLOEXEC)
    guard descriptor >= 0 else { return "" }
    defer { close(descriptor) }
    lseek(descriptor, max(0, lseek(descriptor, 0, SEEK_END) - 16 << 10), SEEK_SET)
    let end = String(decoding: bytes(of: descriptor) ?? [], as: UTF8.self)
    let lines = end.split(separator: "\n")
    return lines.suffix(count).joined(separator: "\n")
  }

  /// Replaces a file atomically.
  static func write(_ text: String, to path: String, mode: mode_t = 0o644) throws(Failure) {
    let descriptor = open("\(path).tmp", O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, mode)
    guard descriptor >= 0 else { throw .system("open", path) }
    let bytes = Array(text.utf8)
    let written = Glibc.write(descriptor, bytes, bytes.count)
    close(descriptor)
    guard written == bytes.count else { throw .system("write", path) }
    guard rename("\(path).tmp", path) == 0 else { throw .system("rename", path) }
  }

  /// The target of a symbolic link; empty for other files.
  static func target(of path: String) -> String {
    var target = [CChar](repeating: 0, count: 4_096)
    let count = readlink(path, &target, target.count)
    let bytes = target.prefix(max(0, count)).map { UInt8(bitPattern: $0) }
    return String(decoding: bytes, as: UTF8.self)
  }

  static func exists(_ path: String) -> Bool { access(path, F_OK) == 0 }

  static func absolute(_ path: String) -> String {
    if path.first == "/" { return path }
    guard let folder = getcwd(nil, 0) else { return path }
    defer { free(folder) }
    return "\(String(cString: folder))/\(path)"
  }

  static func isProgram(_ path: String) -> Bool {
    var status = stat()
    return stat(path, &status) == 0 && status.st_mode & S_IFMT == S_IFREG && access(path, X_OK) == 0
  }

  /// Creates a folder and its parents.
  static func makeFolder(_ path: String) throws(Failure) {
    var status = stat()
    if stat(path, &status) == 0, status.st_mode & S_IFMT == S_IFDIR { return }
    if let slash = path.lastIndex(of: "/"), slash > path.startIndex {
      try makeFolder(String(path[..<slash]))
    }
    guard mkdir(path, 0o755) == 0 || errno == EEXIST else { throw .system("mkdir", path) }
  }

  /// Deletes a file, or a folder with its content. Does not follow links.
  static func delete(_ path: String) throws(Failure) {
    var status = stat()
    guard lstat(path, &status) == 0 else { return }
    if status.st_mode & S_IFMT == S_IFDIR {
      for name in names(in: path) ?? [] { try delete("\(path)/\(name)") }
      guard rmdir(path) == 0 || errno == ENOENT else { throw .system("rmdir", path) }
    } else {
      guard unlink(path) == 0 || errno == ENOENT else { throw .system("unlink", path) }
    }
  }
}

extension Failure {
  /// The error of a failed system call.
  static func system(_ call: String, _ path: String) -> Failure {
    Failure(.inputOutput, "\(call) \(path): \(String(cString: strerror(errno)))")
  }
}

/// Prints a message to standard error.
func say(_ text: String) { EventLog.put(text + "\n", on: STDERR_FILENO) }
