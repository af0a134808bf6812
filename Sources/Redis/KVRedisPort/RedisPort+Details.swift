import KVBasics
import KVPorts
import KVRedisCommands
import KVRedisSessions
import KVServerReplies
import KVStoreRequests

/// What INFO, CLIENT LIST and similar commands show of the server.
extension RedisPort {
  /// The next step of a request that needs details.
  func nextForDetails(of client: RedisClient, _ requester: Requester) -> Action {
    if !clients.siblings.addresses.isEmpty, client.siblingDetails == nil,
      case .describe(let undescribed)? = client.pipeline.tail
    {
      client.siblingDetails = SiblingDetails(for: undescribed, of: client.describedIDs)
    }
    if !clients.siblings.addresses.isEmpty, let question = client.siblingDetails?.question {
      return .tellNodes(requester, .sibling(question), .documents([]))
    }
    let countsKeys = servesOtherGroups && client.pipeline.showsKeyCounts
    return countsKeys ? .reportWithKeys(requester) : .report(requester)
  }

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
    follow(step, of: client)
    if case .answer(let bytes) = step.action {
      // The answer says that the change is made, also at the siblings.
      if client.awaitedConfirmations > 0 {
        client.heldAnswer = bytes
      } else {
        finishTail(bytes, of: client)
      }
    }
    leave(consume client)
  }

  private func details(_ information: InfoFacts, for client: RedisClient) -> ServerDetails {
    var details = ServerDetails(
      information: adding(to: information), link: client.link(at: now.monotonic),
      otherClients: clients.descriptions(of: client.describedIDs))
    details.denials = clients.denials.log
    var slowLog = server.slowLog
    client.siblingDetails.take()?.add(to: &details, &slowLog)
    details.slowRequests = slowLog.requests
    return details
  }

  /// The answer to a sibling's request for the counters.
  package func counters(besides information: InfoFacts) -> [UInt8] {
    adding(to: information).counters
  }

  /// The text of INFO for a script that has selected this database.
  package func text(of information: InfoFacts, sections: [[UInt8]], database: Int) -> [UInt8] {
    InfoReply(adding(to: information), server.settings, database: database).bytes(sections)
  }

  /// Adds the counters of this port.
  private func adding(to information: InfoFacts) -> InfoFacts {
    var information = information
    information.connectedClients = clients.table.count
    (information.blockedClients, information.blockingKeys) = (
      blocking.waiting.count, blocking.waiting.keyCount
    )
    information.pausedReason =
      pause.current.map { $0.writesOnly ? "client_pause_write" : "client_pause" } ?? "none"
    clients.counters.add(to: &information)
    information.channels = server.topics.count(.channel)
    information.patterns = server.topics.count(.pattern)
    if !clients.siblings.addresses.isEmpty {
      let names = [blocking.waiting.keys, server.topics.all(.channel), server.topics.all(.pattern)]
      information.nameHashes = names.map { list in
        Set(
          list.map { name in
            var hash = StableHash()
            hash.add(name)
            return hash.value
          })
      }
    }
    information.trackingClients = tracking.index.clientCount
    information.subscribers = subscriberCount
    if hasPause || clients.siblings.awaitsPause {
      clients.table.forEach {
        if $0.pipeline.phase == .stalled, pause.holds($0, clients) {
          information.blockedClients += 1
        }
      }
    }
    return information
  }
}
