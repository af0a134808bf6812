import KVBasics
import KVClerk
import KVPorts
import KVRedisCommands
import KVShardMap
import KVStoreRequests

/// CLIENT TRACKING of keys that other groups have: both the node that asks, and the leader. Times
/// are monotonic nanoseconds.
struct RemoteTracking: Sendable {
  var feeds = RemoteChanges()
  /// `nil`: this replica does not lead.
  private var log: ChangeLog?
  /// Whether keys are tracked for, or at, other groups. It is stored, because each turn asks.
  private(set) var isActive = false

  /// When a request or an answer is due.
  var deadline: UInt64 { min(feeds.deadline, log?.deadline ?? .max) }

  /// - Parameter number: tells this leadership from all others.
  mutating func beginLeading(number: UInt64) { log = ChangeLog(leadership: number) }

  /// - Returns: the nodes that must ask the next leader.
  mutating func endLeading() -> [Requester] { log.take()?.nodes ?? [] }

  mutating func add(_ events: [KeyEvent]) { if log?.isRecording == true { log?.add(events) } }

  /// Takes the request of another node, and returns the answer unless it must wait for a change.
  mutating func take(_ request: ChangesRequest, of node: Requester, countMax: Int, now: UInt64)
    -> Completion?
  {
    guard let count = log?.waitingCount, count < countMax else { return .refused(.overloaded) }
    isActive = true
    return log?.take(request, of: node, now: now).map { .result(.changes($0)) }
  }

  /// Sends the requests that are due, and returns the answers for other nodes.
  /// - Parameter configuration: `nil`: no client here tracks keys of other groups.
  mutating func advance(
    _ configuration: Configuration?, besides own: GroupIdentity, _ clerk: inout Clerk, _ now: Moment
  ) -> [(Requester, KeyChanges)] {
    if let configuration {
      feeds.ask(configuration, besides: own, &clerk, now)
    } else if !feeds.isEmpty {
      feeds = RemoteChanges()
    }
    defer { isActive = !feeds.isEmpty || log?.isRecording == true }
    return log?.takeAnswers(now: now.monotonic) ?? []
  }
}
