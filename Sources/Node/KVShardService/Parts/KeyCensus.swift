import KVBasics
import KVClerk
import KVPorts
import KVRedisCommands
import KVShardMap
import KVStoreRequests
import KVWire

/// Asks the other groups how many keys they have, for INFO. A group that does not answer in time
/// counts with its last answer, because clients send INFO to find out whether a server is ready.
struct KeyCensus: Sendable {
  /// In nanoseconds.
  private static let timeout = 250 * nanosecondsPerMillisecond

  private var latest: [GroupID: [InfoFacts.Database]] = [:]
  private var asked: [OperationID: (group: GroupID, client: Requester)] = [:]
  /// For each client, how many groups have not answered.
  private var awaited: [Requester: Int] = [:]

  /// - Returns: whether the client must wait for ``answered(_:_:)``.
  mutating func ask(
    for client: Requester, _ configuration: Configuration, besides own: GroupIdentity,
    withFields: Bool,
    _ clerk: inout Clerk, _ now: Moment
  ) -> Bool {
    let before = latest
    latest = [:]
    for group in configuration.groupIDs {
      guard let record = configuration.groups[group], record.identity != own,
        let shard = configuration.shards.firstIndex(where: { $0.owner == group })
      else { continue }
      latest[group] = before[group] ?? []
      let request = StoreRequest.keyspace(
        KeyspaceQuestion(topic: .census(withFields: withFields), shards: shard..<shard))
      let operation = clerk.submit(
        .toGroup(group, record, .redis(ShardID(shard), work: request.encoded())), for: .census,
        deadline: now.monotonic + Self.timeout, now: now)
      asked[operation] = (group, client)
      awaited[client, default: 0] += 1
    }
    return awaited[client] != nil
  }

  /// - Returns: the client that has waited for nothing else.
  mutating func answered(_ operation: OperationID, _ outcome: ClerkOutcome) -> Requester? {
    guard let (group, client) = asked.removeValue(forKey: operation), let count = awaited[client]
    else { return nil }
    if case .reply(.redis(let bytes)) = outcome, latest[group] != nil,
      case .census(let databases)? = try? StoreResult(encoded: bytes)
    {
      latest[group] = databases
    }
    awaited[client] = count > 1 ? count - 1 : nil
    return count > 1 ? nil : client
  }

  /// The databases of this node's group, with the keys of the others added.
  func total(with own: [InfoFacts.Database]) -> [InfoFacts.Database] {
    let all = own + latest.sorted { $0.key < $1.key }.flatMap(\.value)
    return Set(all.map(\.number)).sorted().map { number in
      let parts = all.filter { $0.number == number }
      let expiring = parts.reduce(0) { $0.addingClamped($1.withDeadline) }
      let life = parts.reduce(0.0) {
        $0 + Double($1.withDeadline) * Double($1.meanLifeMilliseconds)
      }
      return InfoFacts.Database(
        number: number, keys: parts.reduce(0) { $0.addingClamped($1.keys) }, withDeadline: expiring,
        meanLifeMilliseconds: UInt64(min(life / Double(max(1, expiring)), 0x1p62)),
        withFieldDeadlines: parts.reduce(0) { $0.addingClamped($1.withFieldDeadlines) })
    }
  }
}
