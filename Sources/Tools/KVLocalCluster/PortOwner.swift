import Glibc
import KVDaemon

/// Who listens on the ports of this machine, at the moment when this value is made.
struct PortOwner {
  /// The listening socket of each port, as links in /proc/PID/fd name it.
  private(set) var sockets: [Int: String] = [:]

  /// Reads tables in the format of /proc/net/tcp.
  init(tables: [String] = ["/proc/net/tcp", "/proc/net/tcp6"].compactMap(Self.listeners)) {
    for line in tables.flatMap({ Array($0.utf8).split(separator: UInt8(ascii: "\n")) }) {
      let fields = line.split(separator: UInt8(ascii: " "))
      // State 0A: LISTEN.
      guard fields.count > 9, fields[3].elementsEqual("0A".utf8),
        let port = Int(String(decoding: fields[1].suffix(4), as: UTF8.self), radix: 16)
      else { continue }
      sockets[port] = "socket:[\(String(decoding: fields[9], as: UTF8.self))]"
    }
  }

  /// The first lines of a table, where Linux lists the listening sockets. The rest has a line for
  /// each connection, also for those that have just ended: megabytes on a busy machine.
  private static func listeners(in path: String) -> String? {
    guard let file = fopen(path, "re") else { return nil }
    defer { fclose(file) }
    var (text, line) = ("", [CChar](repeating: 0, count: 512))
    // The first line is the heading.
    while fgets(&line, Int32(line.count), file) != nil, text.isEmpty || strstr(line, " 0A ") != nil
    {
      text += line.withUnsafeBytes { String(decoding: $0.prefix(strlen(line)), as: UTF8.self) }
    }
    return text
  }

  /// A description of the process that listens on the port; `nil`: none does.
  func find(_ port: Int) -> String? {
    guard let socket = sockets[port] else { return nil }
    for id in (Files.names(in: "/proc") ?? []).compactMap({ Int($0) }).sorted() {
      let folder = "/proc/\(id)/fd"
      let isOwner = (Files.names(in: folder) ?? []).contains {
        Files.target(of: "\(folder)/\($0)") == socket
      }
      if isOwner { return "process \(id) (\(words(of: id)))" }
    }
    return "a process of another user"
  }

  private func words(of process: Int) -> String {
    let line = (Files.text("/proc/\(process)/cmdline") ?? "").map { $0 == "\0" ? " " : $0 }
    let text = String(line.prefix(120))
    return text.last == " " ? String(text.dropLast()) : text
  }
}
