import KVBasics
import KVClerk
import KVMigration
import KVRaftMessages
import KVShardMap

/// A leader's requests to others, and when it next checks which ones are needed. Times are
/// monotonic nanoseconds.
struct BackgroundRequests: Sendable {
  private var asked: [OperationID: BackgroundRequest] = [:]
  /// Requests that must not be started again: the request is still open (`nil`), or its result was
  /// proposed at this index.
  private var busy: [BackgroundRequest.Key: LogIndex?] = [:]
  /// The groups with open requests, and those that did not answer the last one.
  private var groups: [GroupIdentity: AskedGroup] = [:]
  /// The last command that this leader proposed by itself.
  private var lastProposal: LogIndex?

  /// Whether anything except new entries has changed that background requests depend on.
  private var hasNews = true
  /// The last applied entry at the latest check, and the time of that check.
  private var seen = LogIndex.zero
  private var seenAt: UInt64 = 0
  /// When to check again if anything has changed.
  private var nextLook: UInt64 = 0
  /// When the health of the members is reported next.
  private var nextHealth: UInt64 = 0

  /// The least time between two checks. It is short enough for requests that depend on time, and
  /// avoids a check in each turn.
  private static let pause = 2 * nanosecondsPerMillisecond

  /// The most requests to one group at a time, so that one that does not answer leaves room for
  /// requests to others.
  private static let perGroupMax = 4
  /// The time before a group that did not answer is asked again. Until it answers, it gets one
  /// request at a time.
  private static let silencePause = 1_000 * nanosecondsPerMillisecond

  private struct AskedGroup {
    var open = 0
    /// When the group may be asked again; `nil`: it has answered the last request.
    var silentUntil: UInt64?
  }

  var count: Int { asked.count }

  /// Something may have changed that background requests depend on.
  mutating func noteNews() { hasNews = true }

  /// Something has changed that must not wait.
  mutating func hurry() {
    hasNews = true
    nextLook = 0
  }

  /// When to check: soon after the last time if anything has changed, otherwise when the service
  /// asks for it. 0: at once.
  func lookTime(applied: LogIndex, service next: UInt64) -> UInt64 {
    if next == 0 { return 0 }
    let timed = max(next, seenAt + Self.pause)
    return hasNews || applied != seen ? min(nextLook, timed) : timed
  }

  /// A check begins. The next one follows after `pause` nanoseconds if anything changes until then,
  /// or if `isDone` is false because some requests were not started.
  mutating func beginLook(applied: LogIndex, isDone: Bool, pause: UInt64, now: UInt64) {
    seen = applied
    seenAt = now
    hasNews = !isDone
    nextLook = now + pause
  }

  func isHealthDue(now: UInt64) -> Bool { now >= nextHealth }

  mutating func noteHealth(now: UInt64) { nextHealth = now + 900 * nanosecondsPerMillisecond }

  // Commands that the leader proposes by itself, one after the other.

  func mayPropose(applied: LogIndex) -> Bool { lastProposal.map { $0 <= applied } ?? true }

  mutating func noteProposal(at index: LogIndex) { lastProposal = index }

  // Background requests.

  /// Whether a background request can start: none with its key is open, the result of the last one
  /// has been applied, and the group that is asked may get another one.
  func mayBegin(_ request: BackgroundRequest, applied: LogIndex, now: UInt64) -> Bool {
    if let index = busy[request.key] {
      guard let index, index <= applied else { return false }
    }
    guard let group = request.askedGroup, let known = groups[group] else { return true }
    guard let end = known.silentUntil else { return known.open < Self.perGroupMax }
    return known.open == 0 && now >= end
  }

  mutating func begin(_ request: BackgroundRequest, as operation: OperationID, now: UInt64) {
    busy[request.key] = .some(nil)
    asked[operation] = request
    asked[operation]?.begunAt = now
    if let group = request.askedGroup { groups[group, default: AskedGroup()].open += 1 }
  }

  /// Ends a request, and returns it unless it was given up.
  mutating func finish(_ operation: OperationID, _ outcome: ClerkOutcome, now: UInt64)
    -> BackgroundRequest?
  {
    guard let request = asked.removeValue(forKey: operation) else { return nil }
    busy[request.key] = nil
    hasNews = true
    if let group = request.askedGroup, var known = groups[group] {
      known.open -= 1
      known.silentUntil = outcome.isSilence ? now + Self.silencePause : nil
      groups[group] = known.open == 0 && known.silentUntil == nil ? nil : known
    }
    return request
  }

  /// The result was proposed at this index. The request is not started again before that entry is
  /// applied.
  mutating func propose(_ key: BackgroundRequest.Key, at index: LogIndex) {
    busy[key] = .some(index)
  }

  /// Leadership has ended, so the next leader makes the background requests.
  /// - Returns: the open requests, in their order.
  mutating func abandon() -> [OperationID] {
    defer { (asked, busy, groups, lastProposal, nextHealth) = ([:], [:], [:], nil, 0) }
    return asked.keys.sorted()
  }
}

extension BackgroundRequest {
  /// The group that gets the request; `nil`: the controllers get it, or it is a comparison, which
  /// has its own pace and must not delay moves.
  fileprivate var askedGroup: GroupIdentity? {
    guard case .toGroup(_, let record, _) = operation, key != .sharedComparison else { return nil }
    return record.identity
  }
}

extension ClerkOutcome {
  /// Whether no replica that could carry out the request has answered it.
  fileprivate var isSilence: Bool {
    guard case .failed(let error) = self else { return false }
    return error.code == .unavailable || error.code == .outcomeUnknown
  }
}
