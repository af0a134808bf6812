import Glibc

/// Functions for small files and folders. After a failure, `errno` contains the reason.
package enum Files {
  /// The rest of an open file, at most `max` bytes; `nil`: it cannot be read.
  package static func bytes(of descriptor: Int32, max: Int = .max) -> [UInt8]? {
    var bytes: [UInt8] = []
    var chunk = [UInt8](repeating: 0, count: min(max, 64 << 10))
    while bytes.count < max {
      let count = read(descriptor, &chunk, min(chunk.count, max - bytes.count))
      if count < 0, errno == EINTR { continue }
      if count < 0 { return nil }
      if count == 0 { break }
      bytes += chunk[..<count]
    }
    return bytes
  }

  /// The content of a file, at most `max` bytes; `nil`: it cannot be read. Does not wait for pipes.
  package static func bytes(in path: String, max: Int = .max) -> [UInt8]? {
    let descriptor = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK)
    guard descriptor >= 0 else { return nil }
    defer { close(descriptor) }
    return bytes(of: descriptor, max: max)
  }

  package static func text(_ path: String, max: Int = .max) -> String? {
    bytes(in: path, max: max).map { String(decoding: $0, as: UTF8.self) }
  }

  /// The absolute path without links; `nil`: it does not exist.
  package static func resolved(_ path: String) -> String? {
    guard let real = realpath(path, nil) else { return nil }
    defer { free(real) }
    return String(cString: real)
  }

  /// The sorted names in a folder; `nil`: it cannot be read.
  package static func names(in path: String) -> [String]? {
    guard let stream = opendir(path) else { return nil }
    defer { closedir(stream) }
    var names: [String] = []
    while let item = readdir(stream) {
      let name = withUnsafePointer(to: &item.pointee.d_name) {
        $0.withMemoryRebound(to: CChar.self, capacity: 256) { String(cString: $0) }
      }
      if name != ".", name != ".." { names.append(name) }
    }
    return names.sorted()
  }
}
