import KVBasics
import KVClerk
import KVPorts
import KVStoreRequests

/// Lets the leader of a cache evict for followers that lack memory, because they cannot delete keys
/// themselves. Times are monotonic nanoseconds.
struct FollowerShortage: Sendable {
  private static let pause = 50 * nanosecondsPerMillisecond
  /// A report counts for so long.
  private static let lifetime = 120 * nanosecondsPerMillisecond

  private var nextReport: UInt64 = 0
  private var reported = (bytes: 0, data: 0, until: UInt64(0))

  /// On a follower: tells these replicas how many bytes it lacks, if it is time for that.
  mutating func report(
    _ memory: MemoryAllowance, to addresses: @autoclosure () -> [String], _ clerk: inout Clerk,
    _ now: Moment
  ) {
    guard now.monotonic >= nextReport else { return }
    nextReport = now.monotonic + Self.pause
    let request = MessageRequest.lacksMemory(min(memory.lacking, 1 << 30), data: memory.data)
    clerk.tell(addresses(), request.encoded(), now: now)
  }

  /// On a leader: takes a report.
  mutating func note(_ bytes: Int, data: Int, now: UInt64) {
    reported = (bytes, data, now + Self.lifetime)
  }

  func isReported(now: UInt64) -> Bool { now < reported.until }

  /// How many bytes a follower will still lack when it has applied the evictions that have left the
  /// leader with `data` bytes of keys and values.
  func lackingBytes(data: Int, now: UInt64) -> Int {
    now < reported.until ? max(0, reported.bytes - max(0, reported.data - data)) : 0
  }
}
