import CKVLinux
import Glibc
import KVBasics
import KVLinks

extension Loop {
  func open(_ id: ConnectionID, _ endpoint: String) {
    let connection = Connection(opening: id, isRelay: relays.contains(id.portKind))
    connections[id] = connection
    do throws(LoopError) {
      let (host, port) = try SocketAddress.split(endpoint)
      connection.port = port
      connection.encryption = try encryption(for: id.portKind, to: endpoint, host)
      if SocketAddress(host, port: port) != nil {
        connection.otherAddresses = [host]
      } else {
        connection.name = host
        connection.otherAddresses = try names.addresses(of: host, for: connection)[...]
        if connection.otherAddresses.isEmpty { return limitConnecting(connection) }
      }
      tryNextAddress(connection, after: "no address")
    } catch {
      fail(connection, error.description)
    }
  }

  /// Continues the connections that waited for a name.
  func takeNames() {
    for answer in names.answers.takeAll() {
      let (waiting, news) = names.take(answer)
      var problem: String?
      if case .failure(let error) = answer.found { problem = error.description }
      if let news { reports.append(.name(news, answer.name, problem: problem)) }
      for connection in waiting where connection.phase == .connecting {
        if let problem {
          fail(connection, problem, fault: .unresolved)
        } else if case .success(let addresses) = answer.found {
          connection.otherAddresses = addresses[...]
          tryNextAddress(connection, after: "no address")
        }
      }
    }
  }

  private func limitConnecting(_ connection: Connection) {
    connection.connectDeadline = Self.monotonic() + limits.connectTimeout
    connecting.add(connection, deadline: connection.connectDeadline)
  }

  /// Starts to connect to the next address, or reports why the last one failed.
  func tryNextAddress(_ connection: Connection, after reason: String) {
    if connection.descriptor >= 0 {
      forget(connection.slot)
      close(connection.descriptor)
      connection.descriptor = -1
    }
    var reason = reason
    while let host = connection.otherAddresses.popFirst() {
      connection.address = host
      if let name = connection.name { names.move(host, of: name, toFront: false) }
      guard let address = SocketAddress(host, port: connection.port) else { continue }
      let descriptor = makeSocket(address.family)
      guard descriptor >= 0 else {
        reason = "socket: \(systemError())"
        continue
      }
      setUp(descriptor, deliveryTimeout: limits.deliveryTimeout)
      let status = address.withPointer { connect(descriptor, $0, $1) }
      guard status == 0 || errno == EINPROGRESS || errno == EINTR else {
        reason = systemError()
        close(descriptor)
        continue
      }
      connection.descriptor = descriptor
      guard register(connection) else {
        reason = "epoll: \(systemError())"
        close(descriptor)
        connection.descriptor = -1
        continue
      }
      return limitConnecting(connection)
    }
    fail(connection, "cannot connect: \(reason)")
  }

  func finishConnecting(_ connection: Connection) {
    var code: Int32 = 0
    var size = socklen_t(MemoryLayout<Int32>.size)
    getsockopt(connection.descriptor, SOL_SOCKET, SO_ERROR, &code, &size)
    if code != 0 { return tryNextAddress(connection, after: text(of: code)) }
    connection.phase = .open
    if let name = connection.name, let address = connection.address {
      names.move(address, of: name, toFront: true)
    }
    if connection.encryption != nil { return beginHandshake(connection) }
    reports.append(.connected(connection.id))
    send(connection)
  }

  func makeSocket(_ family: Int32) -> Int32 {
    let kind = SOCK_STREAM.rawValue | SOCK_NONBLOCK.rawValue | SOCK_CLOEXEC.rawValue
    return socket(family, Int32(kind), 0)
  }

  /// Sets the options for both ends. Small messages are sent at once. A dead connection is noticed
  /// by what is not acknowledged or, while nothing is sent, by keep-alive packets.
  func setUp(_ descriptor: Int32, deliveryTimeout: UInt64) {
    let protocolNumber = Int32(IPPROTO_TCP)
    set(descriptor, protocolNumber, TCP_NODELAY)
    set(descriptor, SOL_SOCKET, SO_KEEPALIVE)
    set(descriptor, protocolNumber, TCP_KEEPIDLE, 60)
    set(descriptor, protocolNumber, TCP_KEEPINTVL, 15)
    set(
      descriptor, protocolNumber, TCP_USER_TIMEOUT,
      Int32(clamping: deliveryTimeout / nanosecondsPerMillisecond))
  }

  /// Sets an option. Errors are ignored, because a socket also works without these options.
  func set(_ descriptor: Int32, _ level: Int32, _ option: Int32, _ value: Int32 = 1) {
    var value = value
    setsockopt(descriptor, level, option, &value, socklen_t(MemoryLayout<Int32>.size))
  }
}
