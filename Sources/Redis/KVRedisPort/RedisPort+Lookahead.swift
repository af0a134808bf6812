import KVBasics
import KVRESP
import KVRedisCommands
import KVRedisSessions
import KVShardMap
import KVStoreRequests

/// Lets the PUBLISH commands, or consecutive transactions, of a pipeline share one round trip.
extension RedisPort {
  private func lookahead(of client: RedisClient) -> Lookahead? {
    guard client.parser.bufferedBytes > 0, monitors.isEmpty, !clients.siblings.haveMonitor,
      !client.session.isTracking,
      !client.session.style.isMuted, server.replica.level.batchesPipelines
    else { return nil }
    return Lookahead(parser: client.parser, session: client.session)
  }

  /// How many requests behind a PUBLISH may join its pipeline: more of them, and the writes between
  /// them. All messages are sent after the last write. `nil`: the PUBLISH must be handled alone.
  func countJoining(_ request: RESPRequest, of client: RedisClient) -> Int? {
    // A subscriber would get its own messages before the earlier answers.
    guard Lookahead.publishes(request), client.subscriptions == nil, !pause.isActive,
      client.awaitedConfirmations == 0, var ahead = lookahead(of: client)
    else { return nil }
    let count = ahead.countMessages(behind: request, countMax: settings.batchCommandsMax, server)
    return count > 0 ? count : nil
  }

  /// The transaction with those behind it that have the same groups.
  func merge(_ first: Transaction, of client: RedisClient) -> Transaction {
    guard first.conditions.isEmpty, !client.setbacks.hasFailedMerge,
      var ahead = lookahead(of: client), client.session.awaitsOnlyStore,
      let (all, counts) = ahead.transactions(behind: first, server, topology, blocking.waiting)
    else { return first }
    if !counts.isEmpty { client.merged = MergedTransactions(first: first, counts: counts) }
    return all
  }

  /// Answers all transactions, or lets the first start again if none was carried out.
  mutating func finish(
    _ merged: MergedTransactions, _ result: Transaction.Result, of client: RedisClient
  ) {
    var rest: ArraySlice<RESPReply>?
    switch result {
    case .applied(let replies):
      rest = replies.dropFirst(merged.first.commands.count)
      finish(.applied(Array(replies.prefix(merged.first.commands.count))), of: client)
    case .failed(.outcomeUnknown): finish(result, of: client)
    case .failed, .changed:
      client.setbacks.hasFailedMerge = true
      (client.pipeline.tail, client.pipeline.phase) = (.commit(merged.first), .new)
      return
    }
    for case .error(let text, _) in rest ?? [] { clients.counters.errors.add(text) }
    skip(merged.requestCount, of: client)
    clients.send(merged.answers(rest, client.session.version), client.connection)
  }

  mutating func takeReadAhead(of client: RedisClient) -> RESPRequest? {
    let request = try? client.parser.next()
    invariant(request != nil, "a request that was read ahead is missing")
    client.state.noteRequest()
    requestsLeft -= 1
    return request
  }

  /// Removes requests from the parser that were read ahead, and counts them.
  private mutating func skip(_ number: Int, of client: RedisClient) {
    for _ in 0..<number {
      guard let request = takeReadAhead(of: client),
        let command = CommandTable.standard.lookUp(request)
      else { return }
      _ = clients.count(request, of: client)
      clients.counters.byCommand.add(command, isRejected: false)
    }
  }
}
