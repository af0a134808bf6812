import Glibc
import KVBasics

/// An IP address, version 4 or 6, with a port.
struct SocketAddress {
  private var storage = sockaddr_storage()
  private var length: socklen_t

  /// Copies the result of a system call, of which `length` bytes are valid.
  private init(_ pointer: UnsafePointer<sockaddr>, length: socklen_t) {
    self.length = min(length, socklen_t(MemoryLayout<sockaddr_storage>.size))
    withUnsafeMutableBytes(of: &storage) { target in
      target.copyMemory(from: UnsafeRawBufferPointer(start: pointer, count: Int(self.length)))
    }
  }

  /// The address of the other end of a connection, or of this end.
  init?(of descriptor: Int32, local: Bool) {
    length = socklen_t(MemoryLayout<sockaddr_storage>.size)
    let status = withUnsafeMutablePointer(to: &storage) { storage in
      storage.withMemoryRebound(to: sockaddr.self, capacity: 1) { address in
        local
          ? getsockname(descriptor, address, &length) : getpeername(descriptor, address, &length)
      }
    }
    if status != 0 { return nil }
  }

  /// `nil` if the host is not an IP address.
  init?(_ host: String, port: UInt16) {
    guard let found = try? Self.find(host, port, AI_NUMERICHOST).first else { return nil }
    self = found
  }

  /// All IP addresses of a host, in the order in which they are to be tried. A name server may take
  /// very long, so a running loop must not call this.
  static func resolve(_ name: String) throws(LoopError) -> [String] {
    try find(name, 0, 0).map { $0.texts.host }
  }

  private static func find(
    _ host: String, _ port: UInt16, _ flags: Int32
  ) throws(LoopError) -> [SocketAddress] {
    var hints = addrinfo()
    hints.ai_socktype = Int32(SOCK_STREAM.rawValue)
    hints.ai_flags = AI_NUMERICSERV | flags
    var list: UnsafeMutablePointer<addrinfo>?
    let status = getaddrinfo(host, String(port), &hints, &list)
    guard status == 0 else {
      throw LoopError(
        "cannot resolve \(host): \(String(cString: gai_strerror(status)))", mayPass: true)
    }
    defer { freeaddrinfo(list) }
    var found: [SocketAddress] = []
    var next = list
    while let item = next {
      if let address = item.pointee.ai_addr {
        found.append(SocketAddress(address, length: item.pointee.ai_addrlen))
      }
      next = item.pointee.ai_next
    }
    return found
  }

  /// The parts of `host:port` or `[host]:port`.
  static func split(_ endpoint: String) throws(LoopError) -> (host: String, port: UInt16) {
    guard let parts = Endpoint(endpoint), !parts.host.utf8.contains(0) else {
      throw LoopError("'\(endpoint)' is not an address: write HOST:PORT")
    }
    return (parts.host, parts.port)
  }

  var family: Int32 { Int32(storage.ss_family) }

  /// Calls `body` with the form that `connect` and `bind` need.
  func withPointer<Result>(_ body: (UnsafePointer<sockaddr>, socklen_t) -> Result) -> Result {
    withUnsafePointer(to: storage) { storage in
      storage.withMemoryRebound(to: sockaddr.self, capacity: 1) { body($0, length) }
    }
  }

  /// `host:port` with an IP address, in brackets for version 6.
  var description: String {
    let (host, port) = texts
    return (host.contains(":") ? "[\(host)]" : host) + ":" + port
  }

  private var texts: (host: String, port: String) {
    var host = [CChar](repeating: 0, count: Int(NI_MAXHOST))
    var port = [CChar](repeating: 0, count: Int(NI_MAXSERV))
    let status = withPointer { address, length in
      getnameinfo(
        address, length, &host, socklen_t(host.count), &port, socklen_t(port.count),
        NI_NUMERICHOST | NI_NUMERICSERV)
    }
    return status == 0 ? (Self.text(host), Self.text(port)) : ("unknown", "0")
  }

  var port: Int { description.split(separator: ":").last.flatMap { Int($0) } ?? 0 }

  private static func text(_ characters: [CChar]) -> String {
    String(decoding: characters.prefix { $0 != 0 }.map { UInt8(bitPattern: $0) }, as: UTF8.self)
  }
}

extension Loop {
  /// The IP addresses of a host name. This blocks for as long as a name server takes.
  package static func addresses(of name: String) throws(LoopError) -> [String] {
    try SocketAddress.resolve(name)
  }
}
