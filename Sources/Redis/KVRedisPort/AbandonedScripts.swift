import KVBasics
import KVPorts

/// Scripts whose clients have left. A client may have closed only its own side, or may not want the
/// answer, so its script gets some time before it is withdrawn.
struct AbandonedScripts: Sendable {
  /// In nanoseconds.
  private static let grace = 2_000 * nanosecondsPerMillisecond

  private var oldestFirst = Queue<(script: Requester, until: UInt64)>()
  /// When the next one is due, in monotonic nanoseconds.
  private(set) var deadline = UInt64.max

  mutating func add(_ script: Requester, now: UInt64) {
    oldestFirst.append((script, now + Self.grace))
    deadline = min(deadline, now + Self.grace)
  }

  mutating func takeDue(now: UInt64) -> Requester? {
    guard now >= deadline else { return nil }
    defer { deadline = oldestFirst.first?.until ?? .max }
    return oldestFirst.popFirst()?.script
  }
}
