import KVBasics
import KVClerk
import KVPorts
import KVShardMap
import KVStoreRequests
import KVWire

/// Asks the leaders of the other groups which keys change (``ChangeLog``), while clients of this
/// node track keys. Times are monotonic nanoseconds.
struct RemoteChanges: Sendable {
  private struct Feed: Sendable {
    var cursor: ChangeCursor?
    /// When to ask next; `UInt64.max`: a request is open.
    var nextRequest: UInt64 = 0
    /// Whether a request has ended, with or without an answer.
    var hasBegun = false
  }

  private static let timeout = 2 * holdNanoseconds
  private static let pauseAfterFailure = 200 * nanosecondsPerMillisecond

  private var feeds: [GroupID: Feed] = [:]
  private var asked: [OperationID: GroupID] = [:]
  /// The configuration whose groups have feeds; `nil`: none has.
  private var number: ConfigNumber?
  /// When a request is due.
  private(set) var deadline = UInt64.max

  var isEmpty: Bool { number == nil }

  /// Whether each group has answered or failed once, so that later changes are not missed.
  var hasBegun: Bool { feeds.allSatisfy(\.value.hasBegun) }

  /// Sends the requests that are due, to all groups but this node's own.
  mutating func ask(
    _ configuration: Configuration, besides own: GroupIdentity, _ clerk: inout Clerk, _ now: Moment
  ) {
    guard number != configuration.number || now.monotonic >= deadline else { return }
    let before = feeds
    (feeds, number, deadline) = ([:], configuration.number, .max)
    for group in configuration.groupIDs {
      guard let record = configuration.groups[group], record.identity != own else { continue }
      var feed = before[group] ?? Feed()
      if now.monotonic >= feed.nextRequest {
        let work = ChangesRequest(after: feed.cursor).encoded()
        let operation = clerk.submit(
          .toGroup(group, record, .redis(ShardID(0), work: work)), for: .remoteChanges,
          deadline: now.monotonic + Self.timeout, now: now)
        (asked[operation], feed.nextRequest) = (group, .max)
      }
      feeds[group] = feed
      deadline = min(deadline, feed.nextRequest)
    }
  }

  /// Takes the outcome of a request.
  /// - Returns: the keys that have changed; `nil`: any key may have.
  mutating func answered(_ operation: OperationID, _ outcome: ClerkOutcome, now: UInt64)
    -> [[UInt8]]?
  {
    guard let group = asked.removeValue(forKey: operation), feeds[group] != nil else { return [] }
    var changes: KeyChanges?
    if case .reply(.redis(let bytes)) = outcome,
      case .changes(let found)? = try? StoreResult(encoded: bytes)
    {
      changes = found
    }
    let next = changes == nil ? now + Self.pauseAfterFailure : 0
    feeds[group] = Feed(cursor: changes?.next, nextRequest: next, hasBegun: true)
    deadline = min(deadline, next)
    return changes?.keys
  }
}
