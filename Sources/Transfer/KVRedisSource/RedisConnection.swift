import Glibc
import KVBasics
import KVLiveCopy
import KVRESP
import KVTLS

/// A connection to a Redis server whose calls wait. Only one thread may use it at a time. Errors
/// name its address.
package final class RedisConnection: @unchecked Sendable {
  package let address: String
  /// How long the server may be silent, in milliseconds.
  package var patience: Int32
  private let descriptor: Int32
  private var session: TLSSession?
  /// MEMORY USAGE only estimates, so a payload can be far larger than expected.
  private var parser = ReplyParser(
    limits: ReplyLimits(bulkBytesMax: 1 << 30, elementsMax: 1 << 22, depthMax: 16))
  private var room: [UInt8] = [UInt8](repeating: 0, count: 256 << 10)

  /// - Parameters:
  ///   - tls: `nil`: it is not encrypted.
  ///   - isTyped: whether the address is from the URL. If no such host exists, it may be a part of
  ///     the password, so the error does not name it.
  init(to address: String, tls: TLSContext?, patience: Int32, isTyped: Bool = false)
    throws(SourceError)
  {
    (self.address, self.patience) = (address, patience)
    guard let endpoint = Endpoint(address) else {
      throw SourceError("this is no address", isPermanent: true).at(address)
    }
    let list: UnsafeMutablePointer<addrinfo>
    do { list = try Self.resolve(endpoint) } catch {
      throw isTyped ? SourceError("has an unknown host: \(error.message)") : error.at(address)
    }
    defer { freeaddrinfo(list) }
    do { descriptor = try Self.connect(list, patience: patience) } catch {
      throw error.at(address)
    }
    guard let tls else { return }
    do { session = try TLSSession(tls, with: address, name: endpoint.host) } catch {
      throw fault("\(error)")
    }
    while session?.isReady == false {
      try flush()
      guard try receive(within: patience) != nil else {
        throw fault("no answer to TLS: does this port use it?")
      }
    }
    try flush()
  }

  deinit { close(descriptor) }

  private static func resolve(_ endpoint: Endpoint) throws(SourceError) -> UnsafeMutablePointer<
    addrinfo
  > {
    var hints: addrinfo = addrinfo()
    hints.ai_socktype = Int32(SOCK_STREAM.rawValue)
    var list: UnsafeMutablePointer<addrinfo>?
    let status: Int32 = getaddrinfo(endpoint.host, "\(endpoint.port)", &hints, &list)
    guard status == 0, let first = list else {
      throw SourceError(String(cString: gai_strerror(status)))
    }
    return first
  }

  private static func connect(_ first: UnsafeMutablePointer<addrinfo>, patience: Int32)
    throws(SourceError) -> Int32
  {
    var problem: Int32 = 0
    for entry in sequence(first: first, next: { $0.pointee.ai_next }) {
      let socket: Int32 = Glibc.socket(
        entry.pointee.ai_family, entry.pointee.ai_socktype | Int32(SOCK_CLOEXEC.rawValue), 0)
      // This limits `connect` and `send`.
      var limit: timeval = timeval(
        tv_sec: Int(patience) / 1_000, tv_usec: Int(patience) % 1_000 * 1_000)
      var isOn: Int32 = 1
      setsockopt(socket, SOL_SOCKET, SO_SNDTIMEO, &limit, socklen_t(MemoryLayout<timeval>.size))
      setsockopt(
        socket, Int32(IPPROTO_TCP), TCP_NODELAY, &isOn, socklen_t(MemoryLayout<Int32>.size))
      if Glibc.connect(socket, entry.pointee.ai_addr, entry.pointee.ai_addrlen) == 0 {
        return socket
      }
      problem = errno == EINPROGRESS ? ETIMEDOUT : errno
      close(socket)
    }
    throw SourceError(String(cString: strerror(problem)))
  }

  private func fault(_ text: String) -> SourceError { SourceError(text).at(address) }

  // Bytes.

  private func write(_ bytes: ArraySlice<UInt8>) throws(SourceError) {
    var rest: ArraySlice<UInt8> = bytes
    while !rest.isEmpty {
      let count: Int = rest.withUnsafeBytes {
        Glibc.send(descriptor, $0.baseAddress, $0.count, Int32(MSG_NOSIGNAL))
      }
      if count < 0, errno != EINTR { throw fault(String(cString: strerror(errno))) }
      rest = rest.dropFirst(max(0, count))
    }
  }

  /// Sends what TLS has encrypted.
  private func flush() throws(SourceError) {
    while let session,
      case let count = room.withUnsafeMutableBytes({ session.takeSealed(into: $0) }), count > 0
    {
      try write(room[..<count])
    }
  }

  /// The next bytes, which may be none; `nil`: nothing has arrived within so many milliseconds.
  func receive(within milliseconds: Int32) throws(SourceError) -> [UInt8]? {
    var wanted: pollfd = pollfd(fd: descriptor, events: Int16(POLLIN), revents: 0)
    let ready: Int32 = poll(&wanted, 1, milliseconds)
    guard ready > 0 else { return ready < 0 ? [] : nil }
    let count: Int = recv(descriptor, &room, room.count, 0)
    if count == 0 { throw fault("it has closed the connection") }
    if count < 0 { throw fault(String(cString: strerror(errno))) }
    guard let session else { return Array(room[..<count]) }
    let plain: [UInt8] = room[..<count].withUnsafeBytes { session.receive($0) }
    if let failure = session.failure {
      throw SourceError("\(failure)", isPermanent: true).at(address)
    }
    try flush()
    return plain
  }

  // Commands.

  /// Sends commands without waiting for their replies.
  package func send(_ commands: [[[UInt8]]]) throws(SourceError) {
    var writer: ReplyWriter = ReplyWriter()
    for command in commands { writer.write(.array(command.map { .bulk($0) })) }
    guard let session else { return try write(writer.bytes[...]) }
    writer.bytes.withUnsafeBytes { session.send($0) }
    try flush()
  }

  /// The next reply, which may be an error.
  package func reply() throws(SourceError) -> RESPReply {
    while true {
      do {
        if let reply = try parser.next() { return reply }
      } catch {
        throw SourceError("its answer is not that of Redis: \(error)", isPermanent: true).at(
          address)
      }
      guard let bytes = try receive(within: patience) else {
        throw fault("no answer within \(lasting(milliseconds: UInt64(patience)))")
      }
      parser.append(bytes)
    }
  }

  /// The reply to a command, which may be an error.
  package func attempt(_ words: [String]) throws(SourceError) -> RESPReply {
    try send([words.map { Array($0.utf8) }])
    return try reply()
  }

  /// The reply to a command. Throws if it is an error.
  @discardableResult
  package func ask(_ words: String...) throws(SourceError) -> RESPReply {
    try checked(try attempt(words), to: words[0])
  }

  /// Throws if a reply to this command is an error.
  package func checked(_ reply: RESPReply, to command: String) throws(SourceError) -> RESPReply {
    guard case .error(let text, _) = reply else { return reply }
    throw SourceError(refused: command, text).at(address)
  }

  /// The fields of a section of INFO.
  package func information(_ section: String) throws(SourceError) -> [String: String] {
    guard case .bulk(let text) = try ask("INFO", section) else { return [:] }
    var fields: [String: String] = [:]
    for line in text.split(whereSeparator: { $0 == 0x0D || $0 == 0x0A }) {
      let parts: [String] = line.split(separator: UInt8(ascii: ":"), maxSplits: 1).map {
        String(decoding: $0, as: UTF8.self)
      }
      if parts.count == 2 { fields[parts[0]] = parts[1] }
    }
    return fields
  }
}
