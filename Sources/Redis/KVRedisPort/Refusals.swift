import KVBasics
import KVRESP
import KVRedisCommands
import KVRedisSessions

/// Errors for clients whose commands cannot be carried out.
extension RedisPort {
  static var noLeader: CommandError { CommandError("CLUSTERDOWN The cluster is down") }
  /// Clients recognize the whole text, and some then ask another replica.
  static var loading: CommandError {
    CommandError("LOADING Redis is loading the dataset in memory")
  }
  static var readOnly: CommandError {
    CommandError("READONLY You can't write against a read only replica.")
  }
  static var notReady: CommandError {
    CommandError(
      "TRYAGAIN the keys are moving to another group, or a transaction has locked them; nothing "
        + "was changed")
  }
  static var noGroup: CommandError {
    CommandError(
      "CLUSTERDOWN Hash slot not served: this node knows of no group that has joined the cluster; "
        + "see 'shardkv-cli status'")
  }
  static var overloaded: CommandError {
    CommandError("TRYAGAIN this server has too many waiting requests; nothing was changed")
  }
  static var closed: CommandError {
    CommandError("ERR the client has closed its side of the connection, so nothing was taken")
  }
  static var tooLong: CommandError {
    CommandError(
      "ERR the keys and arguments are too long together: split the request. Nothing was changed")
  }
  /// OOM is Redis' error code for missing memory. Redis refuses the same commands in that case and
  /// accepts the others, and clients know that this error is temporary.
  static var noRoom: CommandError {
    CommandError(
      "OOM command not allowed: the servers with these keys have too little disk or memory. "
        + "Nothing was changed; delete keys or add space")
  }

  /// Answers the present or next commands with an error.
  mutating func fail(_ client: RedisClient, _ error: CommandError) {
    switch (client.pipeline.stage, client.pipeline.tail) {
    case (.commands, _):
      for place in client.pipeline.run { client.pipeline.setReply(.error(error.text), at: place) }
      client.pipeline.phase = .new
    case (.tail, .watch): finishTail(client.session.finishWatch(.failure(error)), of: client)
    case (.tail, .commit): finish(.failed(error), of: client)
    case (.tail, .keyspace), (.tail, .replicas), (.tail, .messages), (.tail, .undivided):
      finishTail(.error(error.text), of: client)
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
      return grows ? stall(client, withoutTimeout: true) : nil
    case .sought where client.pipeline.isWrite: return stall(client)
    case .sought, .noGrowth: return refuseForCapacity(client, growthOnly: true) ? .answered : nil
    case .noWrites: return refuseForCapacity(client, growthOnly: false) ? .answered : nil
    }
  }

  /// Refuses the commands, or the transaction, for which there is too little space; the others are
  /// still carried out. With `growthOnly`, commands that do not make the data grow are accepted.
  /// - Returns: whether any command was refused.
  mutating func refuseForCapacity(_ client: RedisClient, growthOnly: Bool) -> Bool {
    if client.pipeline.stage == .tail, case .keyspace(let command, _)? = client.pipeline.tail {
      guard !growthOnly, command.isWrite else { return false }
      finishTail(.error(Self.noRoom.text), of: client)
    } else if !refuse(client, Self.noRoom, where: { growthOnly ? $0.growsData : $0.changesKeys }) {
      return false
    }
    return true
  }

  /// Refuses the commands, or the transaction, that need a higher feature level than `level`; the
  /// others are still carried out.
  /// - Returns: whether any command was refused.
  mutating func refuseForLevel(_ client: RedisClient, above level: FeatureLevel) -> Bool {
    if client.pipeline.stage == .tail, case .keyspace? = client.pipeline.tail,
      let request = client.pipeline.request, request.isWrite, request.level > level
    {
      finishTail(.error(CommandError.needsUpgrade.text), of: client)
      return true
    }
    return refuse(client, .needsUpgrade) { $0.level > level }
  }

  /// Refuses the commands, or the transaction, that are too large for a group below feature level
  /// 5; the others are still carried out.
  /// - Returns: whether any command was refused.
  mutating func refuseForSize(_ client: RedisClient) -> Bool {
    guard client.pipeline.request?.needsHigherLimits == true else { return false }
    return refuse(client, .needsHigherLimits) { [isCommands = client.pipeline.stage == .commands] in
      !isCommands || $0.size.needsLargeValues
    }
  }

  /// Answers the selected commands with an error, or the transaction if it contains one; the others
  /// are still carried out.
  /// - Returns: whether any command was refused.
  private mutating func refuse(
    _ client: RedisClient, _ error: CommandError, where isMeant: (KeyedCommand) -> Bool
  ) -> Bool {
    switch (client.pipeline.stage, client.pipeline.tail) {
    case (.commands, _):
      let refused = client.pipeline.run.filter { isMeant(client.pipeline.commands[$0]) }
      guard !refused.isEmpty else { return false }
      if continueWaiting(client) { return true }
      for place in refused { client.pipeline.setReply(.error(error.text), at: place) }
      client.pipeline.phase = .new
      return true
    case (.tail, .commit(let transaction)):
      guard transaction.commands.contains(where: isMeant) else { return false }
      finish(.failed(error.discardingTransaction), of: client)
      return true
    case (.tail, .keyspace), (.tail, .watch), (.tail, .replicas), (.tail, .messages),
      (.tail, .describe), (.tail, .transfer), (.tail, .undivided), (.tail, .held), (.tail, nil),
      (.idle, _):
      return false
    }
  }
}

extension KeyedCommand {
  /// Whether the command may need space in the log.
  fileprivate var changesKeys: Bool { isWrite && !description.flags.contains(.readOnly) }
}
