import KVBasics

/// Long requests and answers, which would delay those of other clients.
extension RedisProxy {
  /// A longer request gets its own connection to the node, because a node that does not allow a
  /// value of this length closes the connection. No node refuses less than 1 MiB.
  static var longRequestBytes: Int { 256 << 10 }
  /// Once so much of an answer has arrived or was announced, other commands use another connection.
  static var longAnswerBytes: Int { 4 << 20 }

  /// Moves other commands to another connection, if this one is receiving a long answer.
  mutating func relieve(_ upstream: Upstream) {
    guard upstream.replies.unfinishedBytes > Self.longAnswerBytes, upstreams.isShared(upstream)
    else { return }
    upstreams.unshare(upstream)
    upstream.isRelieved = true
    var writers: Set<CallOrigin> = []
    for place in 0..<upstream.calls.count {
      let call = upstream.calls[place]
      clients[call.requester]?.spread()
      if !call.flags.contains(.isReadOnly) { writers.insert(call.requester.connection) }
    }
    // Reads are sent again, unless their client has a write on this connection before or after
    // them.
    for place in 1..<max(1, upstream.calls.count) {
      let call = upstream.calls[place]
      guard call.flags.contains(.isReadOnly), !call.flags.contains(.isRepeated),
        !writers.contains(call.requester.connection), let client = clients[call.requester]
      else { continue }
      let bytes = upstream.bytes(of: call)
      upstream.calls[place].requester = .nobody
      var again = call
      again.flags.insert(.isRepeated)
      send(again, bytes, 0..<bytes.count, client)
    }
  }

  /// Ends the use of a connection that the other commands have left: it is kept for the next
  /// client, or closed if nobody needs the rest of its answers.
  mutating func endRelieved(_ upstream: Upstream) {
    guard upstream.isRelieved, upstream.replies.unfinishedBytes == 0, !upstream.isAwaited else {
      return
    }
    guard upstream.calls.isEmpty, !upstream.isRetired, upstream.master == nil else {
      return drop(upstream)
    }
    upstream.isRelieved = false
    upstream.activeAt = now.monotonic
    upstreams.keep(upstream)
  }
}

extension CallOrigin {
  /// Identifies the client of a call, and not which of its requests it is.
  fileprivate var connection: CallOrigin { CallOrigin(client: client, number: number, request: 0) }
}

extension ProxyClient {
  /// Notes that the client's active requests use several connections.
  func spread() { spreadEnd = answers.next }
}
