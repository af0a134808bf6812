import Glibc
import KVBasics

extension Loop {
  /// The present time. The monotonic clock includes the time in which the machine sleeps, so that a
  /// leader does not rely on an old lease after it.
  package static func now() -> Moment {
    Moment(monotonic: read(CLOCK_BOOTTIME), wall: read(CLOCK_REALTIME) / nanosecondsPerMillisecond)
  }

  /// Nanoseconds of the clock that deadlines use.
  package static func monotonic() -> UInt64 { read(CLOCK_BOOTTIME) }

  private static func read(_ clock: clockid_t) -> UInt64 {
    var time = timespec()
    clock_gettime(clock, &time)
    return UInt64(max(0, time.tv_sec)) * 1_000_000_000 + UInt64(time.tv_nsec)
  }
}
