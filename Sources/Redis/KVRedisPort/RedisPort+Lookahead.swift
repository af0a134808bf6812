import KVBasics
import KVRESP
import KVRedisCommands
import KVRedisSessions
import KVShardMap
import KVStoreRequests

/// Consecutive transactions of a pipeline that are carried out as one. The requests of the later
/// ones stay in the parser until the result is there, so that they can run alone after a refusal.
struct MergedTransactions: Sendable {
  let first: Transaction
  /// The number of commands of each later one.
  var counts: [Int] = []
}

/// Reads the next requests of a client on copies of its parser and session.
private struct Lookahead {
  private static let queued = Array("+QUEUED\r\n".utf8)

  var parser: RequestParser
  var session: RedisSession

  private mutating func request() -> RESPRequest? {
    guard let request = try? parser.next(), parser.takeExcess() == nil else { return nil }
    return request
  }

  mutating func message(_ server: SessionServer) -> ChannelMessage? {
    guard let next = request(), next.isWord("PUBLISH", at: 0) || next.isWord("SPUBLISH", at: 0),
      case .messages(.publish(let message), _) = session.receive(next, server).action
    else { return nil }
    return message
  }

  /// The transaction behind the one for which the session waits, if the store has all its replies.
  mutating func transaction(_ server: SessionServer) -> Transaction? {
    guard let multi = request(), multi.count == 1, multi.isWord("MULTI", at: 0) else { return nil }
    _ = session.finishTransaction(.changed, server)
    guard case .answer(session.style.bytes(.ok)) = session.receive(multi, server).action else {
      return nil
    }
    while let next = request() {
      switch session.receive(next, server).action {
      case .answer(Self.queued): break
      case .commit(let transaction) where session.awaitsOnlyStore: return transaction
      default: return nil
      }
    }
    return nil
  }
}

/// Lets consecutive PUBLISH commands, or transactions, of a pipeline share one round trip.
extension RedisPort {
  /// Limits what is read ahead, in bytes with the upkeep of the arguments.
  private static var lookaheadBytesMax: Int { 64 << 10 }

  private func lookahead(of client: RedisClient) -> Lookahead? {
    guard client.parser.bufferedBytes > 0, !isMonitored, !client.session.isTracking,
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
    var (messages, room) = ([ChannelMessage](), Self.lookaheadBytesMax)
    while messages.count < settings.batchCommandsMax, let message = ahead.message(server) {
      room -= message.channel.name.count + message.text.count
      if room < 0 { break }
      messages.append(message)
    }
    skip(messages.count, of: client)
    return messages
  }

  /// The transaction with those behind it that have the same groups.
  func merge(_ first: Transaction, of client: RedisClient) -> Transaction {
    guard first.conditions.isEmpty, !client.setbacks.hasFailedMerge,
      var ahead = lookahead(of: client), client.session.awaitsOnlyStore,
      case var room = Self.lookaheadBytesMax - first.size.bytes, room > 0,
      first.commands.allSatisfy(isOrdinary)
    else { return first }
    let groups = owners(of: first)
    var (merged, commands) = (MergedTransactions(first: first), first.commands)
    var pushed = Set(remoteQueues(of: first))
    while let next = ahead.transaction(server), next.size.bytes <= room,
      next.commands.allSatisfy(isOrdinary), owners(of: next) == groups
    {
      // Clients that wait at another node must get the elements before anything else meets them.
      guard pushed.isEmpty || pushed.isDisjoint(with: next.keys) else { break }
      pushed.formUnion(remoteQueues(of: next))
      room -= next.size.bytes
      merged.counts.append(next.commands.count)
      for command in next.commands { commands.append(command) }
    }
    if !merged.counts.isEmpty { client.merged = merged }
    return Transaction(commands: commands)
  }

  /// The keys of other leaders that may get elements.
  private func remoteQueues(of transaction: Transaction) -> [[UInt8]] {
    transaction.commands.filter(\.mayBringElements).flatMap(\.keys).filter {
      !leads(layout.shard(of: $0))
    }
  }

  private func owners(of transaction: Transaction) -> Set<GroupID> {
    Set(transaction.keys.map { configuration.owner(of: layout.shard(of: $0)) })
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
    for case .error(let text, _) in rest ?? [] { counters.errors.add(text) }
    var writer = ReplyWriter(version: client.session.version)
    for count in merged.counts {
      writer.write(.ok)
      for _ in 0..<count { writer.write(.simple("QUEUED")) }
      writer.write(
        rest.map { .array(Array($0.prefix(count))) } ?? .error(CommandError.outcomeUnknown.text))
      rest = rest?.dropFirst(count)
      skip(count + 2, of: client)
    }
    send(writer.bytes, client.connection)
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
      counters.byCommand.add(command, isRejected: false)
    }
  }
}

extension KeyedCommand {
  fileprivate var mayBringElements: Bool {
    switch description.group {
    case .list, .sortedSet, .stream, .geo: growsData
    default: description.name.hasPrefix("rename")
    }
  }
}
