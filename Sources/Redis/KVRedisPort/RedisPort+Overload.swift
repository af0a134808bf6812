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
  package var hasWithdrawn: Bool { !departures.withdrawn.isEmpty }

  /// The clients that have left, and whose requests under way must be withdrawn.
  package mutating func takeWithdrawn() -> [ConnectionID] {
    defer { departures.withdrawn = [] }
    return departures.withdrawn
  }

  /// A client has closed its side of the connection. If it waits, it gets nothing more: whoever has
  /// gone would take elements that others need.
  mutating func noteHalfClose(of connection: ConnectionID) {
    guard let client = clients.take(connection) else { return }
    switch (client.pipeline.phase, client.pipeline.tail) {
    case (.blocked, _), (.stalled, .replicas): close(client, nil)
    default:
      departures.noteDeparture(of: client)
      departures.withdrawAttempt(of: client, spansGroups: servesOtherGroups, now: now.monotonic)
      clients.putBack(client)
    }
  }

  /// Decides about the next request of a client that has closed its side. It may only have finished
  /// sending, so a blocking command gets what this replica can give it at once. A later attempt
  /// could take what has arrived since.
  /// - Returns: `false` if the request was refused.
  mutating func admitAfterClose(_ client: RedisClient) -> Bool {
    if servesOtherGroups { departures.noteScripts(of: client, now: now.monotonic) }
    guard client.pipeline.takesElements else { return true }
    let isAdmitted =
      !client.pipeline.hasTriedAfterClose && client.pipeline.waitsSince == nil && !client.isBlocked
      && (settings.routing == .redirect
        || server.replica.isLeader && client.pipeline.runCommands.allSatisfy(topology.ownsKeys))
    client.pipeline.hasTriedAfterClose = true
    if !isAdmitted { fail(client, PortError.closed) }
    return isAdmitted
  }

  /// The node has more input than it has read for this turn, perhaps the end of a connection.
  package mutating func noteUnreadInput() { departures.polls.noteUnreadInput() }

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
      client.pipeline.refuse(with: PortError.abandoned, where: { _ in true })
    else { return false }
    dropTail(of: client)
    (client.pipeline.phase, client.state.isClosing) = (.new, true)
    return true
  }

  /// Closes a client that has given up, and whose request has no result. It may still read, so it
  /// gets an error for each request.
  mutating func dismiss(_ client: RedisClient, after refusal: ActionRefusal) {
    fail(client, refusal == .unknown ? .outcomeUnknown : PortError.abandoned)
    if client.pipeline.stage == .commands {
      _ = client.pipeline.refuse(with: PortError.abandoned) { _ in true }
      dropTail(of: client)
      clients.writeAnswers(of: client)
    }
    close(client, nil)
  }

  private func dropTail(of client: RedisClient) {
    guard client.pipeline.tail.take() != nil else { return }
    let error = client.session.style.bytes(.error(PortError.abandoned.text))
    guard !client.pipeline.messages.isEmpty else { return client.pipeline.add(error) }
    client.pipeline.answerMessages(client.pipeline.messages.map { _ in error })
  }

  /// Takes the decisions about the large requests that wait for memory.
  package mutating func take(_ verdicts: MemoryVerdicts) { clients.table.take(verdicts) }

  /// Call this with another node's answer while answers lack memory.
  /// - Returns: whether the answer is dropped, and its read repeated when there is memory.
  package mutating func postpones(_ result: StoreResult, for requester: Requester) -> Bool {
    guard let client = clients.takeWaiting(requester) else { return false }
    guard client.pipeline.request?.isWrite == false, lacksAnswerRoom(for: client),
      result.replies.reduce(0, { $0 + ReplyBudget.bytes(of: $1) })
        > MemoryAllowance.shortAnswerBytes
    else {
      clients.putBack(client)
      return false
    }
    client.pipeline.history.awaitsAnswerRoom = true
    stall(client, withoutTimeout: true)
    leave(client)
    return true
  }

  func lacksAnswerRoom(for client: RedisClient) -> Bool {
    lacksMemoryForAnswers && now.monotonic < client.pipeline.begunAt + MemoryAllowance.answerTimeout
  }
}
