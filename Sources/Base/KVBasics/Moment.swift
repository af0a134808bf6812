/// Time as an input: the machine's clocks at the beginning of a turn.
package struct Moment: Hashable, Sendable {
  /// Nanoseconds of a clock that never jumps, and that includes the time in which the machine
  /// sleeps.
  package var monotonic: UInt64
  /// The wall clock in milliseconds since 1970; it may be wrong, and may jump.
  package var wall: UInt64

  package init(monotonic: UInt64, wall: UInt64) {
    self.monotonic = monotonic
    self.wall = wall
  }
}

/// Nanoseconds in one millisecond, the factor between the units of ``Moment``.
package let nanosecondsPerMillisecond: UInt64 = 1_000_000
