import KVBasics

/// How much clients need a node, which decides how much of it copies may use.
package enum ClientLoad: Sendable {
  case none
  /// They are active, and leave time. Copies use that, in steps that delay no request for long.
  case light
  /// The node has no time left. Copies continue at a low rate.
  case heavy
}

/// Whether clients are active, judged by their requests in the last quarter of a second.
package struct ClientActivity: Sendable {
  private static let windowNanoseconds = 250 * nanosecondsPerMillisecond
  private static let busyOperations: UInt64 = 10

  private var began: UInt64 = 0
  private var operations: UInt64 = 0
  package private(set) var isBusy = false

  package init() {}

  /// `operations` counts all requests so far; `now` is in monotonic nanoseconds.
  package mutating func note(_ operations: UInt64, now: UInt64) {
    guard now >= began + Self.windowNanoseconds else { return }
    isBusy = operations >= self.operations + Self.busyOperations
    began = now
    self.operations = operations
  }
}
