/// The times that TIME gives to scripts, in microseconds since 1970. Each script gets one time,
/// which is later than that of the script before it, because scripts make names of it.
package struct ScriptClock: Sendable {
  /// The time for the next script that asks.
  private var next: UInt64
  /// The time of the present script; `nil`: it has not asked.
  private var present: UInt64?
  /// The latest time that a script has got; 0: none has asked.
  package private(set) var latest: UInt64 = 0

  /// How far a time of another group may be ahead of a group's clock, in milliseconds. A clock that
  /// is further ahead is wrong, and must not stop the time of the others.
  private static let leadMax: UInt64 = 5_000

  /// - Parameters:
  ///   - milliseconds: the group's clock.
  ///   - earlier: the latest time that a script has got before.
  package init(milliseconds: UInt64, after earlier: UInt64 = 0) {
    next = max(Self.microseconds(milliseconds), earlier &+ 1)
  }

  /// Gives only later times than this from now on.
  package mutating func advance(past time: UInt64) { next = max(next, time &+ 1) }

  mutating func beginScript() { present = nil }

  mutating func read() -> UInt64 {
    if let present { return present }
    (present, latest, next) = (next, next, next &+ 1)
    return latest
  }

  /// Whether a group whose clock shows `milliseconds` follows this time of another one.
  package static func isPlausible(_ time: UInt64, at milliseconds: UInt64) -> Bool {
    time / 1_000 <= milliseconds &+ leadMax
  }

  static func microseconds(_ milliseconds: UInt64) -> UInt64 {
    min(milliseconds, UInt64(Int64.max) / 1_000) * 1_000
  }
}
