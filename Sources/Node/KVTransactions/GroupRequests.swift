import KVBasics
import KVClerk
import KVPorts
import KVShardMap
import KVWire

/// The requests of transactions to the leaders of other groups, with who waits for each.
struct GroupRequests: Sendable {
  /// How long an answer may take, which is enough for an election there.
  private static let timeout = 1_500 * nanosecondsPerMillisecond

  private var asked: [OperationID: Requester] = [:]

  mutating func ask(
    _ group: GroupID, _ record: GroupRecord, _ shard: ShardID, _ work: [UInt8],
    for requester: Requester, _ clerk: inout Clerk, _ now: Moment
  ) {
    let operation = clerk.askGroup(
      .toGroup(group, record, .redis(shard, work: work)), for: .transactions,
      timeout: Self.timeout, isExempt: true, now: now)
    asked[operation] = requester
  }

  /// - Returns: who has waited for this request; `nil`: nobody.
  mutating func finish(_ operation: OperationID) -> Requester? {
    asked.removeValue(forKey: operation)
  }
}
