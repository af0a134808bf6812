import KVRESP
import KVRedisCommands

/// What must be done for one request of a connection.
package struct Step: Sendable {
  package enum Action: Sendable {
    /// Send these bytes, if there are any.
    case answer([UInt8])
    /// Carry out the command, and answer in `style`. `mayBeStale`: a replica may answer from its
    /// applied state.
    case run(KeyedCommand, style: ReplyStyle, mayBeStale: Bool)
    case runOnAll(KeyspaceCommand, style: ReplyStyle)
    /// Answer when so many replicas have all earlier writes, or when the time is over.
    case waitForReplicas(ReplicaWait, style: ReplyStyle)
    /// Carry out the command, and set ``RedisSession/isSubscribed``.
    case messages(MessageCommand, style: ReplyStyle)
    /// Send all keys as an RDB file.
    case transfer(TransferOptions)
    /// Read the keys' versions and pass them to ``RedisSession/finishWatch(_:)``. Until then, pass
    /// nothing else of this connection to the session.
    case watch([[UInt8]])
    /// Carry out the transaction, and pass its result to ``RedisSession/finishTransaction(_:_:)``.
    /// Until then, pass nothing else of this connection to the session.
    case commit(Transaction)
    /// Nothing was done yet: pass the same request, or the same result, again with
    /// ``ServerFacts/details``. Until then, pass nothing else of this connection to the session.
    case describe
  }

  package var action: Action
  package var effects: [SessionEffect] = []
  /// Whether the connection closes after its answers were sent.
  package var closes = false
  /// Whether the answer sends the client to another node.
  package var isRedirection = false
}

/// What a request changes at the server in addition to its answer.
package enum SessionEffect: Hashable, Sendable {
  /// Close these other connections.
  case closeClients([Int64])
  /// Begin a pause now; a longer active pause continues.
  case pause(milliseconds: Int64, writesOnly: Bool)
  case unpause
  /// Send this message to its subscribers.
  case publish(ChannelMessage)
  /// End all subscriptions of this connection, without an answer.
  case unsubscribe
  case resetStatistics
  case forgetSlowRequests
  case forgetDenials
  /// End the wait of this other connection in a blocking command. The answer `:1` begins at
  /// `answerOffset` of the step's bytes, and must become `:0` if there is no wait any more.
  case unblock(Int64, withError: Bool, answerOffset: Int?)
  /// The connection's ``RedisSession/tracking`` has changed.
  case track
  /// The connection's ``RedisSession/isMonitor`` has changed.
  case monitor

  /// The effect of a command whose answer follows so many bytes of other answers.
  func behind(bytes: Int) -> SessionEffect {
    guard case .unblock(let id, let withError, let offset?) = self else { return self }
    return .unblock(id, withError: withError, answerOffset: offset + bytes)
  }
}

/// How an answer is written, as agreed when its request arrived.
package struct ReplyStyle: Hashable, Sendable {
  package var version: RESPVersion
  /// Whether no answer is written, because of CLIENT REPLY OFF or SKIP.
  package var isMuted: Bool

  package func bytes(_ reply: RESPReply) -> [UInt8] {
    if isMuted { return [] }
    var writer = ReplyWriter(version: version)
    writer.write(reply)
    return writer.bytes
  }
}
