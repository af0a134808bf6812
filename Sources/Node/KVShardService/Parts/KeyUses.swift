import KVBasics
import KVClerk
import KVStoreRequests

/// Tells the other replicas of the group which keys clients have read here, because any of them may
/// lead next and choose keys for eviction. Times are monotonic nanoseconds.
struct KeyUses: Sendable {
  private static let bytesMax = 64 << 10
  private static let pause = 100 * nanosecondsPerMillisecond

  private var keys: [[UInt8]] = []
  private var bytes = 0
  private var nextMessage: UInt64 = 0

  /// Whether to leave out what does not fit into one message for each pause. A sample is enough for
  /// followers, which evict nothing yet.
  var isSample = true

  var areWaiting: Bool { !keys.isEmpty }

  mutating func add(_ used: [[UInt8]]) {
    for key in used where bytes < Self.bytesMax || !isSample {
      keys.append(key)
      bytes += key.count + 8
    }
  }

  /// The uses since the last call, if it is time to tell them.
  mutating func take(_ now: UInt64) -> [[UInt8]]? {
    guard areWaiting, now >= nextMessage || !isSample && bytes >= Self.bytesMax else { return nil }
    nextMessage = now + Self.pause
    defer { (keys, bytes) = ([], 0) }
    return keys
  }

  /// Sends them to these replicas.
  mutating func send(to addresses: @autoclosure () -> [String], _ clerk: inout Clerk, _ now: Moment)
  {
    guard let keys = take(now.monotonic) else { return }
    clerk.tell(addresses(), MessageRequest.used(keys).encoded(), now: now)
  }
}
