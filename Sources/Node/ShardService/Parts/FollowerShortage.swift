import Basics
import Clerk
import NodeParts
import StoreRequests

/// Lets the leader of a cache evict for followers that lack memory, because they cannot delete keys
/// themselves. Times are monotonic nanoseconds.
struct FollowerShortage: Sendable {
  private static let pause = 50 * nanosecondsPerMillisecond
  /// A report counts for so long.
  private static let lifetime = 120 * nanosecondsPerMillisecond

  private var nextReport: UInt64 = 0
  private var reported = (bytes: 0, until: UInt64(0))

  /// On a follower: tells these replicas how many bytes it lacks, if it is time for that.
  mutating func report(
    _ bytes: Int, to addresses: @autoclosure () -> [String], _ clerk: inout Clerk, _ now: Moment
  ) {
    guard now.monotonic >= nextReport else { return }
    nextReport = now.monotonic + Self.pause
    clerk.tell(addresses(), MessageRequest.lacksMemory(bytes).encoded(), now: now)
  }

  /// On a leader: takes a report.
  mutating func note(_ bytes: Int, now: UInt64) { reported = (bytes, now + Self.lifetime) }

  /// How many bytes a follower lacks now.
  func lackingBytes(now: UInt64) -> Int { now < reported.until ? reported.bytes : 0 }
}
