import KVBasics
import KVRESP
import KVRedisCommands
import KVRedisSessions

/// Errors for clients whose commands cannot be carried out.
extension RedisPort {
  /// Answers the present or next commands with an error.
  mutating func fail(_ client: RedisClient, _ error: CommandError) {
    switch (client.pipeline.stage, client.pipeline.tail) {
    case (.commands, _):
      for place in client.pipeline.run { client.pipeline.setReply(.error(error.text), at: place) }
      client.pipeline.phase = .new
    case (.tail, .watch):
      clients.finishTail(client.session.finishWatch(.failure(error)), of: client)
    case (.tail, .commit): finish(.failed(error), of: client)
    case (.tail, .keyspace), (.tail, .replicas), (.tail, .messages), (.tail, .undivided):
      clients.finishTail(.error(error.text), of: client)
    case (.tail, .describe), (.tail, .transfer), (.tail, .held), (.tail, nil), (.idle, _): break
    }
  }

  /// Refuses the next commands for groups that have failed, so that a client waits only once.
  /// - Returns: whether there were any.
  mutating func refuseForFailedGroups(_ client: RedisClient) -> Bool {
    guard client.setbacks.hasTimedOut else { return false }
    let error = CommandError.unavailable("the group with these keys does not answer")
    func hasFailed(_ key: [UInt8]) -> Bool {
      topology.health.failed.contains(topology.owner(ofKey: key))
    }
    guard client.pipeline.stage == .tail else {
      return client.pipeline.refuse(with: error) { $0.keys.contains(where: hasFailed) }
    }
    guard client.pipeline.keys.contains(where: hasFailed) else { return false }
    fail(client, error)
    return true
  }

  /// Checks whether there is enough space for a pipeline's writes; `nil`: it may be submitted.
  mutating func checkCapacity(_ client: RedisClient) -> Submission? {
    switch server.replica.room {
    case .enough: return nil
    case .awaited:
      // The node ends this state by itself.
      let grows = client.pipeline.request.map { $0.growsData || $0.needsScriptEngine } ?? false
      let passes =
        client.pipeline.request?.isShortWrite(bytesMax: server.replica.passingWriteBytes) == true
      return grows && !passes ? stall(client, withoutTimeout: true) : nil
    case .sought where client.pipeline.isWrite: return stall(client)
    case .sought, .noGrowth: return refuse(client, for: .room(growthOnly: true)) ? .answered : nil
    case .noWrites: return refuse(client, for: .room(growthOnly: false)) ? .answered : nil
    }
  }

  /// Refuses what the group lacks something for. Other commands are still carried out.
  /// - Returns: whether anything was refused.
  mutating func refuse(_ client: RedisClient, for shortfall: Shortfall) -> Bool {
    switch shortfall.part(of: client.pipeline) {
    case nil: return false
    case .sweep: clients.finishTail(.error(shortfall.error.text), of: client)
    case .transaction: finish(.failed(shortfall.error.discardingTransaction), of: client)
    case .commands(let places):
      if continueWaiting(client) { break }
      for place in places { client.pipeline.setReply(.error(shortfall.error.text), at: place) }
      client.pipeline.phase = .new
    }
    return true
  }
}
