import KVBasics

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
