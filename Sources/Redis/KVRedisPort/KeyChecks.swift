import KVBasics

/// Keys that may have something for clients that wait, although no change will say so.
struct KeyChecks: Sendable {
  /// Longer than most attempts take, so that a check seldom wakes a client in vain.
  private static let delayNanoseconds = 100 * nanosecondsPerMillisecond

  private var urgent: [[UInt8]] = []
  private var delayed = Queue<(key: [UInt8], at: UInt64)>()
  private var delayedKeys: Set<[UInt8]> = []

  /// When the next delayed key is due, in monotonic nanoseconds.
  var deadline: UInt64 { delayed.first?.at ?? .max }

  func isDue(now: UInt64) -> Bool { !urgent.isEmpty || deadline <= now }

  /// A client has begun to wait for these keys. They may have got elements since its attempt.
  mutating func addAtOnce(_ keys: [[UInt8]]) { urgent += keys }

  /// Some clients that wait for this key were woken, and others were not. The first ones may take
  /// nothing, because they get an error, are served from another key, or leave.
  mutating func addLater(_ key: [UInt8], now: UInt64) {
    if delayedKeys.insert(key).inserted { delayed.append((key, now + Self.delayNanoseconds)) }
  }

  mutating func takeDue(now: UInt64) -> [[UInt8]] {
    var seen: Set<[UInt8]> = []
    var due = urgent.filter { seen.insert($0).inserted }
    urgent = []
    while deadline <= now, let (key, _) = delayed.popFirst() {
      delayedKeys.remove(key)
      due.append(key)
    }
    return due
  }
}
