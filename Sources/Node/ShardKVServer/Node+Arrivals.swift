import Fronts
import Basics
import ShardMap
import Wire

/// Requests that wait for moving shards, which takes a moment, for locks, or for the end of
/// scripts.
struct ArrivalQueue: Sendable {
  struct Waiter: Sendable {
    var requester: Requester
    var body: Request.Body
    /// When the request is answered in any case, in monotonic nanoseconds.
    var until: UInt64
    /// Whether the request waits for scripts.
    var isForScripts = false
  }

  private static let patience = 500 * nanosecondsPerMillisecond

  private var waiters: [Waiter] = []
  /// How many shards of this group had not arrived at the last check.
  var awaitedShards = 0

  var count: Int { waiters.count }
  /// When the first of these requests is answered in any case, in monotonic nanoseconds.
  var deadline: UInt64 { waiters.lazy.map(\.until).min() ?? .max }

  mutating func add(_ requester: Requester, _ body: Request.Body, now: UInt64) {
    waiters.append(Waiter(requester: requester, body: body, until: now + Self.patience))
  }

  mutating func addForScripts(_ requester: Requester, _ body: Request.Body, now: UInt64) {
    waiters.append(
      Waiter(
        requester: requester, body: body, until: now + Self.patience, isForScripts: true))
  }

  mutating func keep(_ waiter: Waiter) { waiters.append(waiter) }

  mutating func takeAll() -> [Waiter] {
    defer { waiters = [] }
    return waiters
  }
}

// A shard that was copied in advance moves within some milliseconds. A request in this time waits
// here, because a client that is told to try again pauses for longer.
extension Node {
  /// Whether a request must wait: from a client for a shard that is arriving here, or from another
  /// group for a shard that this group does not yet know to be lost.
  mutating func waitsForShard(_ requester: Requester, _ body: Request.Body) -> Bool {
    guard level.allowsShardCopies, raft.role == .leader,
      waiters.arrivals.count < settings.requestsMax
    else {
      return false
    }
    if case .shardData(_, let left, _) = body {
      guard left > service.configurationNumber else { return false }
      service.hurry(to: left)
    } else {
      guard isAwaited(body) else { return false }
    }
    waiters.arrivals.add(requester, body, now: now.monotonic)
    return true
  }

  /// Whether a client's write must wait for scripts, which run on a copy of the present state.
  mutating func waitsForScripts(_ requester: Requester, _ body: Request.Body) -> Bool {
    guard service.isRunningScripts, waiters.arrivals.count < settings.requestsMax else {
      return false
    }
    switch body {
    case .write, .redis:
      waiters.arrivals.addForScripts(requester, body, now: now.monotonic)
      return true
    default: return false
    }
  }

  /// Whether the client's shard belongs to this group and has not arrived yet, or a key is locked.
  private mutating func isAwaited(_ body: Request.Body) -> Bool {
    (waiters.arrivals.awaitedShards > 0 || service.hasLocks) && service.awaits(body)
  }

  /// Continues the requests whose shards have arrived.
  mutating func noteArrivals() {
    waiters.arrivals.awaitedShards = service.awaitedShards
    guard waiters.arrivals.count > 0 else { return }
    let waiting = waiters.arrivals.takeAll()
    for waiter in waiting {
      if now.monotonic >= waiter.until || raft.role != .leader {
        let answer =
          waiter.isForScripts && raft.role == .leader
          ? service.busyAnswer(to: waiter.body) : service.answerAnywhere(waiter.body)
        reply(waiter.requester, answer ?? .refused(.notReady))
      } else if !waitsOn(waiter) {
        if let answer = service.answerAnywhere(waiter.body) {
          reply(waiter.requester, answer)
        } else {
          decide(waiter.requester, waiter.body)
        }
      }
    }
    if waiters.arrivals.count < waiting.count {
      beginReads()
      settle()
    }
  }

  private mutating func waitsOn(_ waiter: ArrivalQueue.Waiter) -> Bool {
    let waits =
      if case .shardData(_, let left, _) = waiter.body {
        left > service.configurationNumber
      } else {
        waiter.isForScripts && service.isRunningScripts || isAwaited(waiter.body)
      }
    if waits { waiters.arrivals.keep(waiter) }
    return waits
  }
}
