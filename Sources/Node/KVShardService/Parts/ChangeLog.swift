import KVBasics
import KVPorts
import KVRedisCommands
import KVStoreRequests

/// The keys that a leader has changed lately, while nodes of other groups ask for them
/// (``RemoteChanges``). Times are monotonic nanoseconds.
struct ChangeLog: Sendable {
  /// Keys are recorded for so long after the last request.
  private static let lifetime = 3_000 * nanosecondsPerMillisecond
  /// Above this the older half is dropped. A node that has missed it must forget all keys.
  private static let bytesMax = 2 << 20
  private static let keyUpkeepBytes = 48

  private let leadership: UInt64
  private var keys: [[UInt8]] = []
  /// The position of the first of these.
  private var first: UInt64 = 0
  private var bytes = 0
  /// The nodes that have all changes up to a position.
  private var held = HeldRequests<(node: Requester, position: UInt64)>()
  /// When recording ends; `nil`: nothing is recorded.
  private var end: UInt64?

  /// - Parameter leadership: a random number.
  init(leadership: UInt64) { self.leadership = leadership }

  var isRecording: Bool { end != nil }
  var waitingCount: Int { held.count }
  private var next: UInt64 { first + UInt64(keys.count) }

  /// When ``takeAnswers(now:)`` has something to do.
  var deadline: UInt64 {
    guard let oldest = held.first else { return end ?? .max }
    return oldest.position < next ? 0 : held.deadline
  }

  mutating func add(_ events: [KeyEvent]) {
    if events.contains(where: { $0.kind == .flushed }) { return forgetAll() }
    for event in events {
      keys.append(event.key)
      bytes += event.key.count + Self.keyUpkeepBytes
    }
    while bytes > Self.bytesMax {
      let count = (keys.count + 1) / 2
      bytes -= keys.prefix(count).reduce(0) { $0 + $1.count + Self.keyUpkeepBytes }
      keys.removeFirst(count)
      first += UInt64(count)
    }
  }

  /// Makes all cursors invalid.
  private mutating func forgetAll() { (first, keys, bytes) = (next + 1, [], 0) }

  /// Takes a request.
  /// - Returns: the answer, unless it must wait for a change.
  mutating func take(_ request: ChangesRequest, of node: Requester, now: UInt64) -> KeyChanges? {
    end = now + Self.lifetime
    let position = request.cursor.flatMap { $0.leadership == leadership ? $0.position : nil }
    guard position == next else { return changes(after: position) }
    held.add((node, next), now: now)
    return nil
  }

  /// The answers to the requests that need not wait any more.
  mutating func takeAnswers(now: UInt64) -> [(Requester, KeyChanges)] {
    if held.isEmpty, now >= end ?? .max {
      end = nil
      forgetAll()
    }
    let due = held.take(dueAt: now) { [next] in $0.position < next }
    return due.map { ($0.node, changes(after: $0.position)) }
  }

  /// The nodes that wait.
  var nodes: [Requester] { held.map(\.node) }

  private func changes(after position: UInt64?) -> KeyChanges {
    let known = position.flatMap { first...next ~= $0 ? Array(keys[Int($0 - first)...]) : nil }
    return KeyChanges(keys: known, next: ChangeCursor(leadership: leadership, position: next))
  }
}
