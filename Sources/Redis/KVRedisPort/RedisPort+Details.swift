import KVBasics
import KVPorts
import KVRedisCommands
import KVRedisSessions
import KVServerReplies
import KVStoreRequests

/// What INFO, CLIENT LIST and similar commands show of the server.
extension RedisPort {
  /// The next step of a request that needs details.
  func nextForDetails(of client: RedisClient, _ requester: Requester) -> PortAction {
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
    guard let client = clients.takeWaiting(requester) else { return }
    guard case .describe(let undescribed)? = client.pipeline.tail else {
      return clients.putBack(consume client)
    }
    server.details = survey.details(information, for: client)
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
        clients.finishTail(bytes, of: client)
      }
    }
    leave(consume client)
  }

  /// The answer to a sibling's request for the counters.
  package func counters(besides information: InfoFacts) -> [UInt8] {
    survey.adding(to: information).counters
  }

  /// The text of INFO for a script that has selected this database.
  package func text(of information: InfoFacts, sections: [[UInt8]], database: Int) -> [UInt8] {
    InfoReply(survey.adding(to: information), server.settings, database: database).bytes(sections)
  }

  private var survey: PortSurvey {
    PortSurvey(
      clients: clients, topics: server.topics, blocking: blocking, tracking: tracking, pause: pause)
  }
}
