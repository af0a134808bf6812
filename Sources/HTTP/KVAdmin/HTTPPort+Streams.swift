import KVHTTP
import KVPorts

// Responses whose length is not known in advance.
extension HTTPPort {
  /// Whether this turn may still send more.
  package var sendsMore: Bool { bytesLeft > 0 }

  /// Sends a piece of JSON as one chunk to a client that waits for this answer. The first piece
  /// begins a response with the status 200.
  package mutating func stream(_ piece: [UInt8], to requester: Requester) {
    guard isWaiting(requester), let client = clients.client(of: requester.connection) else {
      return
    }
    if client.stream == nil {
      var fields: HTTPFields = Response.json([]).fields
      addFields(to: &fields)
      let isChunked: Bool = client.request?.version != .http10
      if !isChunked || client.request?.keepsAlive == false { fields.add("Connection", "close") }
      client.stream = HTTPWriter()
      client.stream?.write(
        HTTPResponseHead(status: 200, fields: fields, framing: isChunked ? .chunked : .untilClose))
    }
    client.stream?.write(body: piece)
    send(client.stream?.takeBytes() ?? [], to: client)
  }

  /// Ends a response that ``stream(_:to:)`` has begun.
  package mutating func endStream(to requester: Requester) {
    guard isWaiting(requester), let client = clients.take(requester.connection) else { return }
    client.stream?.end()
    send(client.stream.take().map(\.bytes) ?? [], to: client)
    let keepsAlive: Bool = client.request.map { $0.keepsAlive && $0.version != .http10 } ?? false
    finish(client, keepsAlive: keepsAlive && !isDraining)
    settle(client)
  }

  /// Breaks off the connection of a client that waits for this answer.
  package mutating func abandon(_ requester: Requester) {
    guard isWaiting(requester), let client = clients.take(requester.connection) else { return }
    if client.state.isCongested { clients.abort(client) } else { clients.close(client) }
  }
}
