import KVLinks
import KVPorts
import KVRESP

/// What happens next to an answer that a client gets in parts.
package enum LongAnswerStep: Sendable {
  case part([UInt8], isLast: Bool, Requester)
  /// The rest of the answer is lost.
  case lost(Requester)
}

/// Answers that are sent in parts while the client reads them.
extension RedisPort {
  /// Whether a client waits for commands that change nothing.
  package func onlyReads(_ requester: Requester) -> Bool {
    clients.client(of: requester.connection).map { !$0.pipeline.isWrite } ?? false
  }

  /// The version of the protocol for the answer that a client waits for; `nil`: it wants none, or
  /// is gone.
  package func version(for requester: Requester) -> RESPVersion? {
    clients.waiting(requester)?.pipeline.nextVersion
  }

  /// Whether a client can take the next part of its answer; `nil`: it is gone.
  package func takesPart(_ requester: Requester) -> Bool? {
    clients.waiting(requester).map { !$0.state.isCongested }
  }

  /// Carries a step out, if there is one.
  package mutating func take(_ step: LongAnswerStep?) {
    switch step {
    case .part(let bytes, let isLast, let client): answer(client, part: bytes, isLast: isLast)
    case .lost(let client): loseAnswer(client)
    case nil: break
    }
  }

  /// Sends a part of the answer to the first command that a client waits for.
  private mutating func answer(_ requester: Requester, part: [UInt8], isLast: Bool) {
    guard let client = clients.takeWaiting(requester) else { return }
    guard client.delayed?.count ?? 0 <= RedisConnections.delayedBytesMax else {
      return close(client, "it reads a long answer more slowly than its messages arrive")
    }
    guard isLast else {
      if client.delayed == nil { client.delayed = [] }
      clients.send(part, client.connection)
      return clients.putBack(consume client)
    }
    client.pipeline.phase = .new
    if client.pipeline.stage == .tail {
      clients.finishTail(part, of: client)
    } else {
      clients.send(part, client.connection)
      client.pipeline.noteReplyWritten()
    }
    if let messages = client.delayed.take() { clients.send(messages, client.connection) }
    leave(consume client)
  }

  /// The rest of a long answer is lost. If the client has got a part of it, only the end of its
  /// connection can tell it so; otherwise its request starts again.
  private mutating func loseAnswer(_ requester: Requester) {
    guard clients.waiting(requester)?.delayed != nil, let client = clients.takeWaiting(requester)
    else {
      return refused(requester, .notNow)
    }
    close(client, "the node that has the rest of its long answer does not send it")
  }

  /// Closes the clients that have missed a message.
  mutating func closeLostSubscribers() {
    while let connection = clients.lostSubscribers.popLast() {
      guard let client = clients.take(connection) else { continue }
      close(client, "it does not read its messages, and this node has no memory for them")
    }
  }
}
