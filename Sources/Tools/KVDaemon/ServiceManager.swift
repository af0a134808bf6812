import Glibc

/// Notifies systemd about the state of this process with datagrams to NOTIFY_SOCKET; see
/// sd_notify(3). Does nothing if that variable is not set.
package enum ServiceManager {
  package enum News {
    /// Ready: systemd now starts units that depend on this one. `systemctl status` shows the text.
    case serving(String)
    case reloading
    case reloaded
    case stopping
    /// Another process takes over, and this one exits.
    case replaced(by: Int32)
  }

  /// Notifies systemd.
  /// - Returns: the error, if there is one.
  @discardableResult
  package static func tell(_ news: News) -> String? {
    guard let name = getenv("NOTIFY_SOCKET").map({ String(cString: $0) }), !name.isEmpty else {
      return nil
    }
    guard let problem = send(Array(text(news).utf8), to: name) else { return nil }
    return "cannot notify systemd at \(name) (NOTIFY_SOCKET): \(problem)"
  }

  private static func text(_ news: News) -> String {
    switch news {
    case .serving(let status): return "READY=1\nSTATUS=\(status)"
    case .reloading:
      // Type=notify-reload needs the time in the same datagram, to match the answer to its request.
      var now = timespec()
      clock_gettime(CLOCK_MONOTONIC, &now)
      return "RELOADING=1\nMONOTONIC_USEC=\(now.tv_sec * 1_000_000 + now.tv_nsec / 1_000)"
    case .reloaded: return "READY=1"
    case .stopping: return "STOPPING=1\nSTATUS=stopping"
    case .replaced(let process): return "MAINPID=\(process)"
    }
  }

  private static func send(_ message: [UInt8], to name: String) -> String? {
    var address = sockaddr_un()
    address.sun_family = sa_family_t(AF_UNIX)
    var path = Array(name.utf8)
    guard let first = path.first, first == UInt8(ascii: "/") || first == UInt8(ascii: "@"),
      path.count < MemoryLayout.size(ofValue: address.sun_path)
    else { return "it is not the path or abstract name of a socket" }
    // An abstract socket name starts with a zero byte and is not terminated.
    if first == UInt8(ascii: "@") { path[0] = 0 }
    withUnsafeMutableBytes(of: &address.sun_path) { $0.copyBytes(from: path) }
    let place = MemoryLayout.offset(of: \sockaddr_un.sun_path) ?? 0
    let length = socklen_t(place + path.count)

    let type = Int32(SOCK_DGRAM.rawValue | SOCK_CLOEXEC.rawValue)
    let descriptor = socket(AF_UNIX, type, 0)
    guard descriptor >= 0 else { return String(cString: strerror(errno)) }
    defer { close(descriptor) }
    // This call delays heartbeats, so it must be short.
    var patience = timeval(tv_sec: 0, tv_usec: 50_000)
    let size = socklen_t(MemoryLayout<timeval>.size)
    setsockopt(descriptor, SOL_SOCKET, SO_SNDTIMEO, &patience, size)
    let sent = withUnsafePointer(to: &address) { address in
      address.withMemoryRebound(to: sockaddr.self, capacity: 1) {
        sendto(descriptor, message, message.count, Int32(MSG_NOSIGNAL), $0, length)
      }
    }
    return sent < 0 ? String(cString: strerror(errno)) : nil
  }
}
