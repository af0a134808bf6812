import CKVLinux
import Glibc
import KVBasics
import KVLinks

extension Loop {
  /// Carries out effects. Bytes are queued until ``flush()``, which sends them once per turn. Many
  /// bytes at once are not copied if the socket accepts them. Effects on a connection that is gone
  /// are ignored, because its end is about to be reported.
  package func perform(_ effects: [LinkEffect]) {
    for effect in effects {
      switch effect {
      case .connect(let id, let endpoint): open(id, endpoint)
      case .send(let id, let bytes):
        guard let connection = connections[id] else { continue }
        queue(bytes, on: connection)
      case .abort(let id):
        guard let connection = take(id) else { continue }
        // A linger time of zero resets the connection (socket(7)).
        var none = linger(l_onoff: 1, l_linger: 0)
        let size = socklen_t(MemoryLayout<linger>.size)
        setsockopt(connection.descriptor, SOL_SOCKET, SO_LINGER, &none, size)
        release(connection)
      case .close(let id):
        guard let connection = take(id) else { continue }
        // If the connection was never opened, its waiting bytes are dropped.
        if connection.phase == .connecting || connection.phase == .handshake {
          release(connection)
          continue
        }
        connection.phase = .draining
        if let own = connection.encryption { seal(connection, own) }
        limitClosing(connection)
        markDirty(connection)
      case .finish(let id):
        guard let connection = connections[id], connection.ending == .open else { continue }
        connection.ending = .wanted
        markDirty(connection)
      case .pause(let id): hold(id, true)
      case .resume(let id): hold(id, false)
      }
    }
  }

  /// Removes a connection that the deciding side has closed.
  private func take(_ id: ConnectionID) -> Connection? {
    // The deciding side need not learn of an end that was noticed after the last poll.
    reports.removeAll { if case .closed(id, _, _) = $0 { true } else { false } }
    return connections.removeValue(forKey: id)
  }

  private func queue(_ bytes: [UInt8], on connection: Connection) {
    if limits.sparesLongestSend {
      connection.longestSend = max(
        bytes.count, connection.waitingBytes == 0 ? 0 : connection.longestSend)
    }
    if let own = connection.encryption { return queue(bytes, on: connection, own) }
    let before = connection.output.count
    if bytes.count >= LoopLimits.largeBytesMin, connection.phase == .open, !connection.isFull {
      let error = connection.output.send(
        to: connection.descriptor, followedBy: bytes, pool: pool)
      pendingBytes += connection.output.count - before
      if error != 0 { return fail(connection, "sending: \(text(of: error))") }
      (connection.isFull, connection.sentAt) = (!connection.output.isEmpty, wokeAt)
    } else {
      connection.output.append(bytes, pool: pool)
      pendingBytes += bytes.count
    }
    markDirty(connection)
  }

  func limitClosing(_ connection: Connection) {
    connection.waitedFor = connection.output.count
    closing.add(connection, deadline: Self.monotonic() + limits.closeTimeout)
  }

  /// The time for closing a connection has passed. It continues only while the other side accepts
  /// the waiting bytes.
  func endClosing(_ connection: Connection) {
    if connection.phase != .closed, connection.output.count < connection.waitedFor {
      limitClosing(connection)
    } else {
      release(connection)
    }
  }

  /// The port of this end of a connection; `nil`: it is closed.
  package func localPort(of id: ConnectionID) -> Int? {
    connections[id].flatMap { SocketAddress(of: $0.descriptor, local: true) }.map { Int($0.port) }
  }

  private func hold(_ id: ConnectionID, _ isHeld: Bool) {
    guard let connection = connections[id], connection.phase == .open else { return }
    connection.isHeld = isHeld
    if isHeld, limits.shortReadTime > 0 {
      connection.shortReadBytes = LoopLimits.shortReadBytes
      shortReadsUntil = wokeAt + limits.shortReadTime
      connection.listener?.shortReadsUntil = shortReadsUntil
    }
    watch(connection)
  }

  /// Sends the waiting bytes with one system call per connection, however many messages there are.
  package func flush() {
    for connection in dirty {
      connection.isDirty = false
      send(connection)
    }
    dirty.removeEach()
    while pendingBytes > limits.outputTotalMax,
      let fullest = connections.values.max(by: { $0.waitingBytes < $1.waitingBytes }),
      fullest.waitingBytes > 0
    {
      fail(
        fullest,
        "more than \(limits.outputTotalMax) bytes wait to be sent on all connections together",
        fault: .overfull)
    }
  }

  /// Closes the accepted connections on which more than `bytesMin` wait, and whose other side has
  /// read nothing for `duration` nanoseconds. Each of them costs a system call.
  package func closeStalledReaders(bytesMin: Int, duration: UInt64) {
    func holdsMuch(_ connection: Connection) -> Bool {
      connection.isAccepted && connection.waitingBytes > bytesMin
    }
    for connection in connections.values.filter(holdsMuch) {
      // Epoll only reports space in a socket when there is much of it.
      connection.isFull = false
      send(connection)
      guard holdsMuch(connection), wokeAt >= connection.sentAt + duration else { continue }
      fail(
        connection, "it does not read its answers, and other clients wait for their memory",
        fault: .overfull)
    }
  }

  func markDirty(_ connection: Connection) {
    if connection.isDirty { return }
    connection.isDirty = true
    dirty.append(connection)
  }

  func send(_ connection: Connection) {
    guard
      connection.phase == .open || connection.phase == .draining
        || connection.phase == .handshake
    else { return }
    if let own = connection.encryption { seal(connection, own) }
    let before = connection.output.count
    let error =
      connection.isFull ? 0 : connection.output.send(to: connection.descriptor, pool: pool)
    pendingBytes -= before - connection.output.count
    if error != 0 { return fail(connection, "sending: \(text(of: error))") }
    let waiting = connection.output.count
    if waiting < before { connection.sentAt = wokeAt }
    if waiting > limits.outputHardMax + connection.longestSend {
      return fail(
        connection, "it does not read its answers: \(waiting) bytes are waiting", fault: .overfull)
    }
    connection.isFull = waiting > 0
    if connection.isAccepted || connection.isRelay, connection.phase == .open {
      // Half the limit, so that the state does not change back and forth.
      let isCongested =
        waiting > (connection.isCongested ? limits.outputSoftMax / 2 : limits.outputSoftMax)
      if isCongested || connection.isCongested {
        if isCongested != connection.isCongested {
          reports.append(.congested(connection.id, isCongested))
        }
        connection.isCongested = isCongested
        if connection.isAccepted { watchReading(of: connection, hasSent: waiting < before) }
      }
    }
    if waiting == 0, connection.phase == .draining || connection.ending == .wanted,
      connection.phase != .handshake
    {
      // Everything was read, so there is nothing to wait for.
      if connection.phase == .draining, connection.isFinished { return release(connection) }
      shutdown(connection.descriptor, Int32(SHUT_WR))
      connection.ending = .said
      if connection.phase == .draining { connection.phase = .lingering }
    }
    watch(connection)
  }

  func watch(_ connection: Connection) {
    let wanted = connection.wantedInterest
    if wanted == connection.interest { return }
    connection.interest = wanted
    update(connection.slot, connection.descriptor, wanted)
  }

  /// Handles the events of a connection.
  func handle(_ connection: Connection, _ events: UInt32) {
    let isBroken = events & (EPOLLERR.rawValue | EPOLLHUP.rawValue) != 0
    if connection.phase == .connecting {
      if isBroken || events & EPOLLOUT.rawValue != 0 { finishConnecting(connection) }
      return
    }
    if events & EPOLLOUT.rawValue != 0 {
      connection.isFull = false
      send(connection)
    }
    if connection.readAhead.socket == .stalled || connection.readAhead.count > 0,
      connection.phase == .open
    {
      return readAhead(connection, isBroken: isBroken)
    }
    // Epoll would report a broken connection forever if it were not read.
    let isRead = connection.interest & EPOLLIN.rawValue != 0
    if isRead, isBroken || events & EPOLLIN.rawValue != 0 {
      receive(connection)
    } else if isBroken, connection.phase != .closed {
      if connection.isFinished {
        fail(connection, text(of: socketError(of: connection.descriptor)))
      } else {
        // The bytes before the end can still be read, and no more follow.
        receive(connection)
      }
    }
  }

  private func receive(_ connection: Connection) {
    if connection.phase == .closed { return }
    if inputBudget <= 0 {
      if firstLate == nil { firstLate = connection }
      return
    }
    let isHandshake = connection.phase == .handshake
    let count = read(connection)
    if count > 0 {
      inputBudget -= isHandshake ? max(count, LoopLimits.handshakeBytes) : count
    } else if count == 0 {
      endInput(of: connection)
    } else if errno != EAGAIN {
      fail(connection, "receiving: \(systemError())")
    }
  }

  /// Makes one system call and reports the bytes. Returns their number, or a negative value.
  private func read(_ connection: Connection) -> Int {
    if connection.largeReads > 0 { return readMuch(connection) }
    let isShort = wokeAt < shortReadsUntil && wokeAt < connection.listener?.shortReadsUntil ?? 0
    let size = isShort ? min(connection.shortReadBytes, readBuffer.count) : readBuffer.count
    let count = retrying { recv(connection.descriptor, readBuffer.baseAddress, size, 0) }
    if isShort { connection.shortReadBytes = count == size ? 2 * size : LoopLimits.shortReadBytes }
    if limits.passesLargeReads, count >= LoopLimits.largeBytesMin, connection.encryption == nil {
      connection.largeReads = Connection.largeReadsMax
    }
    if count > 0, let own = connection.encryption {
      decrypt(UnsafeRawBufferPointer(rebasing: readBuffer[..<count]), of: connection, by: own)
      return count
    }
    report(readBuffer[..<max(0, count)], of: connection)
    return count
  }

  /// If a connection has recently sent many bytes, they are read directly into an array instead of
  /// being copied. The first bytes are reported separately, because they usually contain the head;
  /// the others are passed on unchanged.
  private func readMuch(_ connection: Connection) -> Int {
    var count = 0
    let first = LoopLimits.firstBytesMax
    let rest = [UInt8](unsafeUninitializedCapacity: LoopLimits.readBytesMax) { room, used in
      withUnsafeTemporaryAllocation(of: iovec.self, capacity: 2) { parts in
        parts[0] = iovec(iov_base: readBuffer.baseAddress, iov_len: first)
        parts[1] = iovec(iov_base: room.baseAddress, iov_len: room.count)
        count = retrying { readv(connection.descriptor, parts.baseAddress, 2) }
      }
      used = max(0, count - first)
    }
    if count < LoopLimits.largeBytesMin {
      connection.largeReads -= 1
    } else {
      connection.largeReads = Connection.largeReadsMax
    }
    report(readBuffer[..<max(0, min(count, first))], of: connection)
    if !rest.isEmpty, connection.phase == .open {
      // The array may be kept for long, so it must not have much more memory than it needs.
      reports.append(
        .received(
          connection.id,
          rest.count >= LoopLimits.largeBytesMin ? rest : rest.withUnsafeBytes { [UInt8]($0) }))
    }
    return count
  }

  private func report(_ bytes: Slice<UnsafeMutableRawBufferPointer>, of connection: Connection) {
    guard !bytes.isEmpty, connection.phase == .open else { return }
    reports.append(.received(connection.id, [UInt8](UnsafeRawBufferPointer(rebasing: bytes))))
  }

  /// The other side has ended its direction. If both sides have, the connection is over.
  func endInput(of connection: Connection) {
    if let own = connection.encryption, !own.session.isEnded { return cut(connection, own) }
    let isOver = connection.ending == .said
    if connection.phase == .open, connection.isRelay || connection.isAccepted && !isOver {
      connection.isFinished = true
      reports.append(.finished(connection.id))
      if !isOver { return watch(connection) }
    }
    fail(connection, "closed by the other side")
  }

  /// Reports the end of a connection, unless the deciding side has closed it.
  func fail(_ connection: Connection, _ reason: String, fault: LinkFault = .other) {
    if connections[connection.id] === connection {
      connections[connection.id] = nil
      reports.append(.closed(connection.id, reason: reason, fault: fault))
    }
    release(connection)
  }

  /// Frees everything that belongs to a connection.
  func release(_ connection: Connection) {
    if connection.phase == .closed { return }
    if connection.phase == .handshake { handshakeCount -= 1 }
    connection.phase = .closed
    connection.listener?.lose(connection)
    connection.listener = nil
    pendingBytes -= connection.waitingBytes
    connection.output.removeAll(pool: pool)
    connection.encryption = nil
    if connection.descriptor >= 0 {
      forget(connection.slot)
      close(connection.descriptor)
      connection.descriptor = -1
    }
  }

  func socketError(of descriptor: Int32) -> Int32 {
    var code: Int32 = 0
    var size = socklen_t(MemoryLayout<Int32>.size)
    getsockopt(descriptor, SOL_SOCKET, SO_ERROR, &code, &size)
    return code == 0 ? ECONNRESET : code
  }
}
