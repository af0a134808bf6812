import KVBasics
import KVRESP
import KVRedisCommands
import KVRedisSessions
import KVShardMap
import KVStoreRequests

/// Lets consecutive PUBLISH commands, or transactions, of a pipeline share one round trip.
extension RedisPort {
  private func lookahead(of client: RedisClient) -> Lookahead? {
    guard client.parser.bufferedBytes > 0, monitors.isEmpty, !clients.siblings.haveMonitor,
      !client.session.isTracking,
      !client.session.style.isMuted, server.replica.level.batchesPipelines
    else { return nil }
    return Lookahead(parser: client.parser, session: client.session)
  }

  /// Takes the PUBLISH commands behind the present one.
  mutating func takeMessages(of client: RedisClient) -> [ChannelMessage] {
    // A subscriber would get its own messages before the earlier answers.
    guard client.subscriptions == nil,
      case .messages(_, client.session.style)? = client.pipeline.tail,
      var ahead = lookahead(of: client)
    else { return [] }
    let messages = ahead.messages(countMax: settings.batchCommandsMax, server)
    skip(messages.count, of: client)
    return messages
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
    var writer = ReplyWriter(version: client.session.version)
    for count in merged.counts {
      writer.write(.ok)
      for _ in 0..<count { writer.write(.simple("QUEUED")) }
      writer.write(
        rest.map { .array(Array($0.prefix(count))) } ?? .error(CommandError.outcomeUnknown.text))
      rest = rest?.dropFirst(count)
      skip(count + 2, of: client)
    }
    clients.send(writer.bytes, client.connection)
  }

  /// Removes requests from the parser that were read ahead, and counts them.
  private mutating func skip(_ number: Int, of client: RedisClient) {
    for _ in 0..<number {
      guard let request = try? client.parser.next(),
        let command = CommandTable.standard.lookUp(request)
      else { return invariant(false, "a request that was read ahead is missing") }
      client.state.noteRequest()
      requestsLeft -= 1
      _ = count(request, of: client)
      clients.counters.byCommand.add(command, isRejected: false)
    }
  }
}
