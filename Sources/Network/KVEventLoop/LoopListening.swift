import CKVLinux
import Glibc
import KVAccess
import KVBasics
import KVLinks
import KVTLS

/// A listening socket. It can be given to the loop of any thread, and to another process.
package struct ListeningSocket: Hashable, Sendable {
  package let descriptor: Int32
  /// The `host:port` with an IP address.
  package let address: String

  fileprivate init(descriptor: Int32, address: String) {
    self.descriptor = descriptor
    self.address = address
  }

  /// Takes a socket that this process has inherited; `nil` if the descriptor is anything else.
  package init?(inherited descriptor: Int32) {
    var isListening: Int32 = 0
    var size = socklen_t(MemoryLayout<Int32>.size)
    guard getsockopt(descriptor, SOL_SOCKET, SO_ACCEPTCONN, &isListening, &size) == 0,
      isListening != 0, let address = SocketAddress(of: descriptor, local: true),
      [AF_INET, AF_INET6].contains(address.family)
    else { return nil }
    // A loop must not block in accept, and programs that are started later must not inherit the
    // socket.
    _ = fcntl(descriptor, F_SETFL, fcntl(descriptor, F_GETFL) | O_NONBLOCK)
    _ = fcntl(descriptor, F_SETFD, FD_CLOEXEC)
    self.init(descriptor: descriptor, address: address.description)
  }

  package var port: Int { address.split(separator: ":").last.flatMap { Int($0) } ?? 0 }

  /// Another descriptor for the same queue of connections, for the loop of another thread; `nil`:
  /// the system has none left.
  package func copy() -> ListeningSocket? {
    let copy = fcntl(descriptor, F_DUPFD_CLOEXEC, 0)
    return copy < 0 ? nil : ListeningSocket(descriptor: copy, address: address)
  }

  /// Call this if no loop has the socket.
  package func close() { _ = Glibc.close(descriptor) }
}

extension Loop {
  /// Accepts connections at `host:port`, where port 0 means any free one. The port must not have
  /// another socket.
  ///
  /// - Returns: the port.
  /// - Throws: the error of the first address, with the endpoint.
  package func listen(
    on endpoint: String, for portKind: PortKind, _ portLimits: PortLimits = PortLimits()
  ) throws(LoopError) -> Int {
    let socket = try openSocket(on: endpoint, sharesPort: portLimits.sharesPort)
    try listen(at: socket, for: portKind, portLimits)
    return socket.port
  }

  /// Opens a socket that listens at `host:port`, before any loop accepts from it.
  ///
  /// - Parameter sharesPort: see ``PortLimits/sharesPort``.
  /// - Throws: the error of the first address, with the endpoint.
  package func openSocket(
    on endpoint: String, sharesPort: Bool
  ) throws(LoopError) -> ListeningSocket {
    try bindSocket(to: endpoint, sharesPort: sharesPort, listens: true)
  }

  /// Checks that no process listens at this address, and returns it as an IP address with a free
  /// port. No client can connect during the check, which would break its connection.
  ///
  /// - Throws: like ``openSocket(on:sharesPort:)``.
  package func freeAddress(_ endpoint: String) throws(LoopError) -> String {
    let socket = try bindSocket(to: endpoint, sharesPort: false, listens: false)
    socket.close()
    return socket.address
  }

  private func bindSocket(
    to endpoint: String, sharesPort: Bool, listens: Bool
  ) throws(LoopError) -> ListeningSocket {
    let (host, port) = try SocketAddress.split(endpoint)
    var address = SocketAddress(host, port: port)
    if address == nil, let first = try names.resolve(host).first {
      address = SocketAddress(first, port: port)
    }
    guard let address else {
      throw LoopError("the host in \(endpoint) has no address")
    }
    let descriptor = makeSocket(address.family)
    guard descriptor >= 0 else { throw LoopError("\(endpoint): socket: \(systemError())") }
    // Lets a restarted server use its port although the system still remembers old connections.
    set(descriptor, SOL_SOCKET, SO_REUSEADDR)
    if sharesPort { set(descriptor, SOL_SOCKET, SO_REUSEPORT) }
    guard address.withPointer({ bind(descriptor, $0, $1) }) == 0,
      !listens || Glibc.listen(descriptor, LoopLimits.backlog) == 0,
      let bound = SocketAddress(of: descriptor, local: true)
    else {
      let mayPass = errno == EADDRNOTAVAIL || errno == EADDRINUSE
      let reason = systemError()
      close(descriptor)
      throw LoopError("cannot listen on \(endpoint): \(reason)", mayPass: mayPass)
    }
    return ListeningSocket(descriptor: descriptor, address: bound.description)
  }

  /// Keeps other programs from listening at an address for as long as this process runs, except
  /// with ``PortLimits/sharesPort``. A second reservation fails, so two stores cannot share a port.
  ///
  /// - Throws: like ``openSocket(on:sharesPort:)``.
  package func reserve(_ endpoint: String) throws(LoopError) {
    let (host, port) = try SocketAddress.split(try freeAddress(endpoint))
    guard let address = SocketAddress(host, port: port) else { return }
    let descriptor = makeSocket(address.family)
    guard descriptor >= 0 else { throw LoopError("\(endpoint): socket: \(systemError())") }
    // Without SO_REUSEADDR it counts as in use although it does not listen. Then only connections
    // that another program has just closed can be in the way, and the port is free all the same.
    set(descriptor, SOL_SOCKET, SO_REUSEPORT)
    if address.withPointer({ bind(descriptor, $0, $1) }) != 0 { close(descriptor) }
  }

  /// Accepts from a socket, which belongs to the loop from now on. The sockets of one port share
  /// the limits of the first.
  package func listen(
    at socket: ListeningSocket, for portKind: PortKind, _ portLimits: PortLimits = PortLimits()
  ) throws(LoopError) {
    // Accepted connections inherit these options.
    setUp(socket.descriptor, deliveryTimeout: limits.acceptedDeliveryTimeout)
    let listener = Listener(descriptor: socket.descriptor, portKind: portKind, limits: portLimits)
    guard register(listener) else {
      close(socket.descriptor)
      throw LoopError("cannot watch \(socket.address)")
    }
    listener.first = listeners.first { $0.portKind == portKind }
    listeners.append(listener)
  }

  /// The number of connections that were accepted by sockets that still listen, and are not closed
  /// yet.
  package var acceptedCount: Int { listeners.reduce(0) { $0 + $1.accepted } }

  /// Whether closed connections still have bytes on their way, which would be lost if the loop were
  /// freed now.
  package var isClosing: Bool {
    closing.skip { $0.phase == .closed }
    return closing.first != nil
  }

  /// Closes the listening sockets; existing connections stay. Connections that wait to be accepted
  /// are accepted first, because they would be broken otherwise.
  /// - Parameter socket: the only one to close, which is not the first of its port; `nil`: all.
  package func stopListening(at socket: ListeningSocket? = nil) {
    for listener in listeners where socket?.descriptor ?? listener.descriptor == listener.descriptor
    {
      var rounds = Int(LoopLimits.backlog) / limits.acceptsPerTurnMax + 1
      while rounds > 0, accept(from: listener) { rounds -= 1 }
      unwatch(listener.slot, listener.descriptor)
      close(listener.descriptor)
      listeners.removeAll { $0 === listener }
    }
    if listeners.isEmpty { acceptAgainAt = nil }
  }

  /// Accepts waiting connections, up to a limit.
  /// - Returns: whether the limit was reached, so that more may be waiting.
  @discardableResult
  func accept(from listener: Listener) -> Bool {
    for _ in 0..<limits.acceptsPerTurnMax {
      let flags = Int32(SOCK_NONBLOCK.rawValue | SOCK_CLOEXEC.rawValue)
      let descriptor = retrying { linux_accept4(listener.descriptor, nil, nil, flags) }
      if descriptor >= 0 {
        admit(descriptor, at: listener.first ?? listener)
        continue
      }
      // Without descriptors or memory the queue would not change, and would be reported without
      // end.
      if [EMFILE, ENFILE, ENOBUFS, ENOMEM].contains(errno) {
        for listener in listeners { update(listener.slot, listener.descriptor, 0) }
        acceptAgainAt = Self.monotonic() + limits.acceptPause
      }
      // Any other error means that there are no more, or that a connection has already ended
      // (accept(2)).
      return false
    }
    return true
  }

  private func admit(_ descriptor: Int32, at listener: Listener) {
    // Clients that were refused, and keep their end open, must not take the place of others.
    if listener.accepted >= listener.limits.acceptedMax {
      closing.skip { $0.phase == .closed }
      let oldest = closing.oldest { $0.phase == .lingering && $0.listener === listener }
      if let oldest { release(oldest) }
    }
    guard listener.accepted < listener.limits.acceptedMax else {
      return dismiss(descriptor, listener.limits.refusal)
    }
    let from = SocketAddress(of: descriptor, local: false)?.description ?? "unknown"
    let rules = rules[listener.portKind]
    if let rules, let answer = refusal(of: from, at: listener, by: rules) {
      return dismiss(descriptor, answer)
    }
    let connection = Connection(
      accepted: ConnectionID(listener.portKind, listener.nextConnection), descriptor: descriptor,
      by: listener)
    do throws(TLSFailure) {
      connection.encryption = try encryption(for: listener.portKind, from: from)
    } catch {
      refuse(error.description)
      close(descriptor)
      return
    }
    guard register(connection) else {
      close(descriptor)
      return
    }
    listener.nextConnection += 1
    listener.accepted += 1
    if rules?.perAddressMax != nil, let host = Endpoint(from)?.host {
      connection.countedHost = host
      listener.hosts.enter(host)
    }
    if connection.encryption != nil { return beginHandshake(connection) }
    admit(connection, from: from)
  }

  /// Closes a socket that is not accepted.
  private func dismiss(_ descriptor: Int32, _ answer: [UInt8]) {
    answer.withUnsafeBytes { bytes in
      _ = Glibc.send(descriptor, bytes.baseAddress, bytes.count, Int32(MSG_NOSIGNAL))
    }
    close(descriptor)
  }

  /// From now on this port only accepts connections that the rules allow; existing ones stay.
  /// ``takeRefusals()`` lists those that were refused.
  package func restrict(_ portKind: PortKind, to rules: AddressRules) {
    self.rules[portKind] = rules.isForAll ? nil : rules
  }

  /// Closes the accepted connections of addresses that are no longer allowed, and counts the others
  /// against the limit of their address.
  package func applyRulesToOpenConnections() {
    for connection in liveConnections where connection.isAccepted {
      guard let rules = rules[connection.id.portKind],
        let origin = SocketAddress(of: connection.descriptor, local: false)?.description,
        let host = Endpoint(origin)?.host
      else { continue }
      if rules.refusal(of: host, connections: 0) == .stranger {
        refuse("\(origin) is not in the list of allowed addresses (access.allow)")
        fail(connection, "its address is no longer allowed")
      } else if rules.perAddressMax != nil, connection.countedHost == nil {
        connection.countedHost = host
        connection.listener?.hosts.enter(host)
      }
    }
  }

  /// The answer to a client that may not connect; `nil`: it may.
  private func refusal(
    of origin: String, at listener: Listener, by rules: AddressRules
  ) -> [UInt8]? {
    let host = Endpoint(origin)?.host ?? origin
    switch rules.refusal(of: host, connections: listener.hosts[host]) {
    case nil: return nil
    case .stranger?:
      refuse("\(origin) is not in the list of allowed addresses (access.allow)")
      return []
    case .crowd(let count)?:
      refuse("\(origin): its address already has \(count) connections, which is the limit")
      // A TLS client would not understand it.
      return contexts[listener.portKind]?.accepted == nil ? listener.limits.crowdRefusal : []
    }
  }

  /// Reports the connection to the deciding side.
  func admit(_ connection: Connection, from origin: String) {
    admittedCount += 1
    connections[connection.id] = connection
    reports.append(.accepted(connection.id, from: origin))
  }
}
