import KVBasics
import KVDataCommands
import KVLinks
import KVPorts
import KVRESP
import KVRedisCommands
import KVStoreRequests

/// Work that would only add to an overload: that of clients which have given up, and long answers
/// for which there is no memory.
extension RedisPort {
  /// A client that closes its side sooner may only have finished sending. In nanoseconds.
  private static var giveUpTime: UInt64 { 100 * nanosecondsPerMillisecond }

  /// A client has closed its connection or its side of it. If it had sent everything long before,
  /// and has waited since, its request is withdrawn from the queue in which it may be. One that
  /// uses CLIENT REPLY may not be waiting at all.
  mutating func noteDeparture(of client: RedisClient) {
    guard !client.hasGivenUp, !client.pipeline.isIdle, !client.state.wasPaused,
      client.parser.bufferedBytes == 0, !client.session.hasMuted,
      polls.readUntil >= client.pipeline.begunAt + Self.giveUpTime
    else { return }
    client.interruptions.insert(.gaveUp)
    if case .underWay = client.pipeline.phase { blocked.withdrawn.append(client.connection) }
  }

  /// The node has more input than it has read for this turn, perhaps the end of a connection.
  package mutating func noteUnreadInput() { polls.noteUnreadInput() }

  /// Whether a client is gone, or has closed its side after waiting in vain.
  package func hasGivenUp(_ connection: ConnectionID) -> Bool {
    clients.client(of: connection)?.hasGivenUp ?? true
  }

  /// Refuses what the client's ``RedisClient/interruptions`` keep from being submitted.
  /// - Returns: whether there was any.
  @inline(never)
  mutating func refusesRequests(of client: RedisClient) -> Bool {
    dropsRequests(of: client) || refusesForLogin(client)
  }

  /// Refuses the commands of a client that has given up, unless a part of them was carried out.
  /// - Returns: whether it has refused any.
  private mutating func dropsRequests(of client: RedisClient) -> Bool {
    guard client.hasGivenUp, client.pipeline.stage == .commands,
      client.pipeline.openCount == client.pipeline.commands.count,
      client.pipeline.refuse(with: Self.abandoned, where: { _ in true })
    else { return false }
    dropTail(of: client)
    (client.pipeline.phase, client.state.isClosing) = (.new, true)
    return true
  }

  /// Closes a client that has given up, and whose request has no result. It may still read, so it
  /// gets an error for each request.
  mutating func dismiss(_ client: RedisClient, after refusal: ActionRefusal) {
    fail(client, refusal == .unknown ? .outcomeUnknown : Self.abandoned)
    if client.pipeline.stage == .commands {
      _ = client.pipeline.refuse(with: Self.abandoned) { _ in true }
      dropTail(of: client)
      writeAnswers(of: client)
    }
    close(client, nil)
  }

  private func dropTail(of client: RedisClient) {
    guard client.pipeline.tail.take() != nil else { return }
    client.pipeline.add(client.session.style.bytes(.error(Self.abandoned.text)))
  }

  private static var abandoned: CommandError {
    CommandError(
      "TRYAGAIN the client has closed its connection while it waited; nothing was changed")
  }

  /// Takes the decisions about the large requests that wait for memory.
  package mutating func take(_ verdicts: MemoryVerdicts) { clients.take(verdicts) }

  /// Call this with another node's answer while answers lack memory.
  /// - Returns: whether the answer is dropped, and its read repeated when there is memory.
  package mutating func postpones(_ result: StoreResult, for requester: Requester) -> Bool {
    guard let client = takeWaiting(requester) else { return false }
    guard client.pipeline.request?.isWrite == false, lacksAnswerRoom(for: client),
      result.replies.reduce(0, { $0 + ReplyBudget.bytes(of: $1) })
        > MemoryAllowance.shortAnswerBytes
    else {
      clients.putBack(client)
      return false
    }
    client.pipeline.awaitsAnswerRoom = true
    stall(client, withoutTimeout: true)
    leave(client)
    return true
  }

  func lacksAnswerRoom(for client: RedisClient) -> Bool {
    lacksMemoryForAnswers && now.monotonic < client.pipeline.begunAt + MemoryAllowance.answerTimeout
  }
}
