import KVPorts
import KVRedisCommands
import KVRedisSessions

/// What INFO, CLIENT LIST and similar commands show of the server.
extension RedisPort {
  /// Takes the server's details for a client that needs them.
  package mutating func informed(_ requester: Requester, _ information: InfoFacts) {
    guard let client = takeWaiting(requester) else { return }
    guard case .describe(let undescribed)? = client.pipeline.tail else {
      return clients.putBack(consume client)
    }
    server.details = details(information, for: client)
    let step =
      switch undescribed {
      case .request(let request): client.session.receive(request, server)
      case .result(let result): client.session.finishTransaction(result, server)
      }
    server.details = nil
    if case .answer(let bytes) = step.action { finishTail(bytes, of: client) }
    follow(step, of: client)
    leave(consume client)
  }

  private func details(_ information: InfoFacts, for client: RedisClient) -> ServerDetails {
    var information = information
    information.connectedClients = clients.count
    (information.blockedClients, information.blockingKeys) = (blocked.count, blocked.keyCount)
    information.pausedReason =
      pause.map { $0.writesOnly ? "client_pause_write" : "client_pause" } ?? "none"
    information.connectionsReceived = counters.connections
    information.connectionsRejected = counters.rejected
    information.commandsProcessed = counters.commands
    information.bytesIn = counters.bytesIn
    information.bytesOut = counters.bytesOut
    information.protocolErrors = counters.protocolErrors
    information.keyHits = counters.keys.hits
    information.keyMisses = counters.keys.misses
    information.expiredKeys = counters.keys.expired
    information.expiredFields = counters.keys.expiredFields
    information.evictedKeys = counters.keys.evicted
    information.errorReplies = counters.errors.total
    information.errors = counters.errors.sorted.map { .init(word: $0.word, count: $0.count) }
    information.commands = counters.byCommand.sorted
    information.channels = server.topics.count(.channel)
    information.patterns = server.topics.count(.pattern)
    var others: [ClientDescription] = []
    information.trackingClients = client.session.tracking == nil ? 0 : 1
    clients.forEach {
      others.append($0.session.description($0.link(at: now.monotonic)))
      if $0.session.tracking != nil { information.trackingClients += 1 }
    }
    information.subscribers =
      others.count { $0.kind == .pubsub } + (client.subscriptions == nil ? 0 : 1)
    return ServerDetails(
      information: information, link: client.link(at: now.monotonic), otherClients: others)
  }
}
