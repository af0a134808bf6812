/// The durations of the event loop's turns.
struct TurnMeasure {
  /// Seconds that count as recent, including the current one.
  private static let secondsMax = 60

  private var longest: UInt64 = 0
  /// The longest turn of each recent second; the current one is last.
  private var recent: [UInt64] = [0]

  /// Records a turn between these monotonic nanoseconds.
  mutating func note(from start: UInt64, to end: UInt64) {
    let microseconds = (end - min(start, end)) / 1_000
    longest = max(longest, microseconds)
    recent[recent.count - 1] = max(recent[recent.count - 1], microseconds)
  }

  /// The longest turn ever and the longest recent one, in microseconds. Starts the next second.
  mutating func next() -> (UInt64, UInt64) {
    let most = recent.max() ?? 0
    recent.append(0)
    if recent.count > Self.secondsMax { recent.removeFirst() }
    return (longest, most)
  }
}
