import KVBasics

/// When the allocator may be asked to count its memory, or to return what is free. Both block all
/// allocations while they visit the free blocks, of which a cache can have millions. So each may
/// take only a part of the time. Times are monotonic nanoseconds.
struct AllocatorPacing: Sendable {
  /// The times of the latest calls.
  var lastCount: Range<UInt64> = 0..<0
  var lastTrim: Range<UInt64> = 0..<0

  /// A count is most useful after a trim. But it cannot follow each one, because it also visits the
  /// small blocks, and can take a hundred times as long.
  ///
  /// - Parameter isNearLimit: otherwise nothing depends on how much of the memory is free.
  func mayCount(isNearLimit: Bool, now: UInt64) -> Bool {
    let isTrimmed: Bool = lastTrim.upperBound > lastCount.upperBound
    return hasPaused(after: lastCount, factor: isTrimmed ? 10 : isNearLimit ? 50 : 1_000, now)
  }

  /// - Parameter isUrgent: whether clients wait for the memory.
  func mayTrim(isUrgent: Bool, now: UInt64) -> Bool {
    hasPaused(after: lastTrim, factor: isUrgent ? 10 : 1_000, now)
  }

  /// The pause is `factor` times the call's duration, and at least so many milliseconds.
  private func hasPaused(after call: Range<UInt64>, factor: UInt64, _ now: UInt64) -> Bool {
    now >= call.upperBound + factor * max(UInt64(call.count), nanosecondsPerMillisecond)
  }
}
