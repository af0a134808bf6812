import KVRESP
import KVRedisCommands
import KVShardCommands
import KVStoreRequests

/// CLIENT TRACKING of the keys that scripts read without declaring them. These are only known with
/// the result, so those that may have changed in the meantime are invalidated at once.
extension RedisPort {
  /// Decides whether the next request of a client asks for ``ReturnedKeys``.
  @inline(never)
  func askForKeys(of client: RedisClient) {
    let asks = client.pipeline.runsScript && server.replica.level.reportsScriptReads
    client.keysAskedAt = asks ? server.tracking.changeCount : nil
  }

  /// Removes the keys from the outcomes of a request that has asked for them, and tracks them.
  @inline(never)
  mutating func takeKeys(from outcomes: ArraySlice<CommandOutcome>, for client: RedisClient)
    -> ArraySlice<CommandOutcome>
  {
    guard client.pipeline.stage == .commands, outcomes.count > 1 else { return outcomes }
    var returned = ReturnedKeys()
    defer { track(returned, of: client) }
    return outcomes.dropLast().map { outcome in
      if case .reply(let reply) = outcome { .reply(returned.take(from: reply)) } else { outcome }
    }[...]
  }

  /// The same for a transaction.
  @inline(never)
  mutating func takeKeys(from result: Transaction.Result, for client: RedisClient)
    -> Transaction.Result
  {
    guard case .applied(let replies) = result else { return result }
    var returned = ReturnedKeys()
    defer { track(returned, of: client) }
    return .applied(replies.dropLast().map { returned.take(from: $0) })
  }

  private mutating func track(_ returned: ReturnedKeys, of client: RedisClient) {
    guard let since = client.keysAskedAt.take() else { return }
    guard let keys = returned.keys else { return client.forgetsAll = true }
    var known = Set(client.pipeline.keys)
    for key in keys where known.insert(key).inserted {
      if server.tracking.mayHaveChanged(key, since: since) {
        client.invalid.append(DatabaseNames.split(key).name)
      } else {
        server.tracking.note(key, readBy: client.connection)
      }
    }
  }
}

extension StoreRequest {
  /// The same request with ``ReturnedKeys/request`` at its end.
  var askingForKeys: StoreRequest {
    guard let question = ReturnedKeys.request else { return self }
    switch self {
    case .commands(var commands):
      commands.append(question)
      return .commands(commands)
    case .multiExec(let transaction):
      var commands = transaction.commands
      commands.append(question)
      return .multiExec(Transaction(conditions: transaction.conditions, commands: commands))
    default: return self
    }
  }
}
