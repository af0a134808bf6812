import KVBasics
import KVRedisCommands
import KVRedisSessions

/// A client that waits until enough replicas have its writes: WAIT.
struct ReplicaCount: Sendable {
  /// How long a client without a limit of its own waits, in milliseconds.
  private static let timeoutMilliseconds: UInt64 = 60_000

  let wait: ReplicaWait
  let style: ReplyStyle
  /// The end of the wait, in monotonic nanoseconds.
  let until: UInt64
  /// The last applied entry when the wait began; all writes of the client are at or before it.
  var index: UInt64?

  init(_ wait: ReplicaWait, _ style: ReplyStyle, now: UInt64) {
    self.wait = wait
    self.style = style
    let asked = wait.milliseconds == 0 ? Self.timeoutMilliseconds : wait.milliseconds
    until = now + min(asked, Self.timeoutMilliseconds) * nanosecondsPerMillisecond
  }
}
