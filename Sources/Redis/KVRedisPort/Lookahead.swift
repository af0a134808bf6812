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
  let counts: [Int]

  /// The number of requests of the later ones, with MULTI and EXEC.
  var requestCount: Int { counts.reduce(0) { $0 + $1 + 2 } }

  /// The answers to those requests.
  /// - Parameter replies: those to their commands; `nil`: their outcome is unknown.
  func answers(_ replies: ArraySlice<RESPReply>?, _ version: RESPVersion) -> [UInt8] {
    var (writer, rest) = (ReplyWriter(version: version), replies)
    for count in counts {
      writer.write(.ok)
      for _ in 0..<count { writer.write(.simple("QUEUED")) }
      writer.write(
        rest.map { .array(Array($0.prefix(count))) } ?? .error(CommandError.outcomeUnknown.text))
      rest = rest?.dropFirst(count)
    }
    return writer.bytes
  }
}

/// Reads the next requests of a client on copies of its parser and session.
struct Lookahead {
  /// Limits what is read ahead, in bytes with the upkeep of the arguments.
  private static let bytesMax = 64 << 10
  private static let queued = Array("+QUEUED\r\n".utf8)

  var parser: RequestParser
  var session: RedisSession

  private mutating func request() -> RESPRequest? {
    guard let request = try? parser.next(), parser.takeExcess() == nil else { return nil }
    return request
  }

  static func publishes(_ request: RESPRequest) -> Bool {
    request.isWord("PUBLISH", at: 0) || request.isWord("SPUBLISH", at: 0)
  }

  /// The number of requests up to the last PUBLISH that only PUBLISH commands and short writes
  /// separate from the first one.
  mutating func countMessages(behind first: RESPRequest, countMax: Int, _ server: SessionServer)
    -> Int
  {
    guard case .messages(.publish, _) = session.receive(first, server).action else { return 0 }
    var (seen, joining, bytesLeft) = (0, 0, Self.bytesMax)
    while seen < countMax, let next = request(), next.cost <= bytesLeft,
      Self.publishes(next) || CommandTable.standard.lookUp(next)?.isOnKeys == true
    {
      (seen, bytesLeft) = (seen + 1, bytesLeft - next.cost)
      switch session.receive(next, server).action {
      case .messages(.publish, _): joining = seen
      case .run(let command, _, _) where command.mayOvertakeMessages: break
      default: return joining
      }
    }
    return joining
  }

  /// Joins a transaction with those behind it that have the same groups.
  /// - Returns: all commands, and how many each later transaction has; `nil`: it must run alone.
  mutating func transactions(
    behind first: Transaction, _ server: SessionServer, _ topology: Topology,
    _ blocked: BlockedClients
  ) -> (all: Transaction, counts: [Int])? {
    func mayShare(_ transaction: Transaction) -> Bool {
      transaction.commands.allSatisfy { $0.mayShareTransaction(beside: blocked) }
    }
    func owners(_ transaction: Transaction) -> Set<GroupID> {
      Set(transaction.keys.map(topology.owner(ofKey:)))
    }
    /// The keys of other leaders that may get elements.
    func remoteQueues(_ transaction: Transaction) -> [[UInt8]] {
      transaction.commands.filter(\.mayBringElements).flatMap(\.keys).filter {
        !server.replica.isLeader || topology.owner(ofKey: $0) != topology.ownGroup
      }
    }
    var bytesLeft = Self.bytesMax - first.size.bytes
    guard bytesLeft > 0, mayShare(first) else { return nil }
    let groups = owners(first)
    var (commands, counts, pushed) = (first.commands, [Int](), Set(remoteQueues(first)))
    while let next = transaction(server), next.size.bytes <= bytesLeft, mayShare(next),
      owners(next) == groups
    {
      // Clients that wait at another node must get the elements before anything else meets them.
      guard pushed.isEmpty || pushed.isDisjoint(with: next.keys) else { break }
      pushed.formUnion(remoteQueues(next))
      bytesLeft -= next.size.bytes
      counts.append(next.commands.count)
      for command in next.commands { commands.append(command) }
    }
    return (Transaction(commands: commands), counts)
  }

  /// The transaction behind the one for which the session waits, if the store has all its replies.
  private mutating func transaction(_ server: SessionServer) -> Transaction? {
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

extension KeyedCommand {
  /// A worker that gets a job may publish at once, and must not be heard before an earlier message.
  /// A long reply could not be sent in parts while an earlier one is missing.
  fileprivate var mayOvertakeMessages: Bool {
    isWrite && repliesBriefly && !runsScript && !isBlocking && !mayBringElements
  }

  fileprivate var mayBringElements: Bool {
    switch description.group {
    case .list, .sortedSet, .stream, .geo: growsData
    default: description.name.hasPrefix("rename")
    }
  }
}
