import KVBasics
import KVHTTP2
import KVLinks
import KVPorts

// Responses. Those to a call that has ended are dropped.
extension GRPCPort {
  static var stopping: HTTP2Error { HTTP2Error(.noError, "this node is stopping") }

  /// Whether this turn may still send more.
  package var sendsMore: Bool { bytesLeft > 0 }

  /// Sends a message, which waits if the client reads slowly.
  /// - Returns: whether the call has become congested: send no more until ``Event/drained(_:)``.
  /// - Parameter length: that of the whole message, if ``send(more:to:)`` continues it.
  package mutating func send(_ message: [UInt8], length: Int? = nil, to id: GRPCCallID) -> Bool {
    var bytes: [UInt8] = []
    bytes.reserveCapacity(GRPCCall.prefixBytes + message.count)
    bytes.append(bigEndian: length ?? message.count, count: GRPCCall.prefixBytes)
    bytes += message
    return send(more: bytes, to: id)
  }

  /// The same for the next bytes of a message, or of a response that is not gRPC.
  package mutating func send(more bytes: [UInt8], to id: GRPCCallID) -> Bool {
    guard let client = clients.client(of: id.connection),
      let place = client.calls.index(forKey: id.stream)
    else { return false }
    if !client.calls.values[place].hasBegun { client.http.begin(GRPCStatus.head, on: id.stream) }
    client.calls.values[place].hasBegun = true
    let before: Int = client.http.unsentBytes
    let waiting: Int = client.http.send(bytes, on: id.stream)
    unsentBytes += client.http.unsentBytes - before
    bytesLeft -= bytes.count
    touch(client)
    guard waiting > (unsentBytes > limits.congestionBytes.all ? 0 : limits.congestionBytes.stream),
      !client.calls.values[place].isCongested
    else { return false }
    client.calls.values[place].isCongested = true
    return true
  }

  /// Whether responses of this call wait, while those of all have a third of their memory.
  package func isBacklogged(_ id: GRPCCallID) -> Bool {
    unsentBytes > limits.unsentBytesMax / 3
      && clients.client(of: id.connection)?.calls[id.stream]?.isCongested == true
  }

  /// Ends a call after its messages.
  package mutating func finish(_ id: GRPCCallID, _ status: GRPCStatus) {
    guard let client = clients.client(of: id.connection), let call = remove(id.stream, of: client)
    else { return }
    client.http.end(
      id.stream, with: call.isPlain ? HeaderBlock([]) : status.trailers(hasBegun: call.hasBegun))
    touch(client)
  }

  /// Ends a call at once, and frees what waits of its response. If that has filled the socket, the
  /// connection ends, too.
  package mutating func abort(_ id: GRPCCallID, _ error: HTTP2Error, now: UInt64) {
    guard let client = clients.client(of: id.connection), remove(id.stream, of: client) != nil
    else { return }
    if client.state.isCongested, let client = clients.take(id.connection) {
      return close(client, error, now: now)
    }
    let before: Int = client.http.unsentBytes
    client.http.abort(id.stream, error.code)
    unsentBytes += client.http.unsentBytes - before
    touch(client)
  }

  /// Sends the head of the response to ``Event/plain(_:_:from:_:isEnd:)``. ``send(more:to:)`` and
  /// ``finish(_:_:)`` follow.
  package mutating func respond(_ head: HeaderBlock, to id: GRPCCallID) {
    guard let client = clients.client(of: id.connection), client.calls[id.stream] != nil else {
      return
    }
    client.calls[id.stream]?.hasBegun = true
    client.http.begin(head, on: id.stream)
    touch(client)
  }

  /// Makes the client stop sending a request once its window is used, or lets it go on.
  package mutating func hold(_ id: GRPCCallID, _ isHeld: Bool) {
    guard let client = clients.client(of: id.connection) else { return }
    client.http.hold(id.stream, isHeld)
    touch(client)
  }

  /// Tells all clients to make new calls elsewhere. Each connection ends with its last call.
  package mutating func drain(now: UInt64) {
    (isDraining, finalGoAwayAt) = (true, now + 500 * nanosecondsPerMillisecond)
    for client in allClients where !client.http.isGoingAway {
      client.http.announceEnd(Self.stopping)
      touch(client)
    }
  }

  mutating func sendFinalGoAways() {
    finalGoAwayAt = .max
    for client in allClients where client.http.announcedEnd != nil {
      client.http.goAway(Self.stopping)
      touch(client)
    }
  }

  /// Whether a client waits for an answer, or may still send a call to this port that stops.
  package var isBusy: Bool { callCount > 0 || finalGoAwayAt < .max && clientCount > 0 }

  private var allClients: [GRPCClient] {
    var all: [GRPCClient] = []
    clients.forEach { all.append($0) }
    return all
  }

  mutating func touch(_ client: GRPCClient) {
    if !client.isTouched { touched.append(client.connection) }
    client.isTouched = true
  }

  /// Makes one piece of the bytes for each client. Call this after the responses of a turn.
  package mutating func write(now: UInt64) {
    let connections: [ConnectionID] = touched
    touched = []
    for connection in connections {
      guard let client = clients.take(connection) else { continue }
      let before: Int = client.http.unsentBytes
      for stream in client.http.writeWaiting() where client.calls[stream]?.isCongested == true {
        client.calls[stream]?.isCongested = false
        events.append(.drained(GRPCCallID(connection: connection, stream: stream)))
      }
      unsentBytes += client.http.unsentBytes - before
      clients.send(client.http.takeOutput(), to: connection)
      client.isTouched = false
      if client.http.hasWaiting { touch(client) }
      client.state.isClosing = client.http.isGoingAway && client.http.streamCount == 0
      settle(client, now: now)
    }
    while unsentBytes > limits.unsentBytesMax, let client = take(most: \.http.unsentBytes) {
      let reason: String = "it does not read its responses, which use too much memory"
      close(client, HTTP2Error(.enhanceYourCalm, reason), now: now)
    }
    // Refusing further ones would also keep users from logging in.
    while strangerCount > limits.strangerCallsMax, let client = take(most: \.strangerCount) {
      close(client, HTTP2Error(.enhanceYourCalm, "it has too many calls without a login"), now: now)
    }
  }

  private mutating func take(most amount: (GRPCClient) -> Int) -> GRPCClient? {
    var found: GRPCClient?
    clients.forEach { if amount($0) > found.map(amount) ?? 0 { found = $0 } }
    return found.flatMap { clients.take($0.connection) }
  }

  /// Returns what must be done on connections, and the new log lines.
  package mutating func flush(into links: inout [LinkEffect], _ log: inout [LogEvent], now: UInt64)
  {
    if !lines.isEmpty { (log, lines) = (log + lines, []) }
    clients.flush(into: &links, now: now)
  }
}
