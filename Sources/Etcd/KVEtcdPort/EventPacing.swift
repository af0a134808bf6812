import KVBasics
import KVGRPC

/// Makes events wait while one client reads a large response and memory for responses is short.
/// Otherwise the copies of a large event would exceed that memory before any watcher has read its
/// own. Times are monotonic nanoseconds.
struct EventPacing: Sendable {
  /// Shorter responses do not make events wait.
  static let bytesMin = 256 << 10
  private static let patience = 2_000 * nanosecondsPerMillisecond
  /// For so long after a client has not read in time, events wait for nobody.
  private static let rest = 20_000 * nanosecondsPerMillisecond

  private var awaited: GRPCCallID?
  /// When events go on at the latest.
  private(set) var deadline: UInt64 = .max
  private var restsUntil: UInt64 = 0

  /// A call has got a large response.
  mutating func note(_ call: GRPCCallID, now: UInt64) {
    if awaited == nil, now >= restsUntil { (awaited, deadline) = (call, now + Self.patience) }
  }

  /// Whether events must wait.
  mutating func holds(_ port: GRPCPort, now: UInt64) -> Bool {
    guard let awaited else { return false }
    if port.isBacklogged(awaited) {
      if now < deadline { return true }
      restsUntil = now + Self.rest
    }
    (self.awaited, deadline) = (nil, .max)
    return false
  }
}
