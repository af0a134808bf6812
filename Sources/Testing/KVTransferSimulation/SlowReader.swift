import KVBasics

/// The reader of a command's output. It is slow for each write, and pauses once.
struct SlowReader {
  private let pauseMilliseconds: Int
  private var random: SeededGenerator
  private var writesUntilPause: Int

  /// - Parameter writes: how many writes may come before the pause.
  init(seed: UInt64, pauseMilliseconds: Int, after writes: ClosedRange<Int> = 0...5) {
    self.pauseMilliseconds = pauseMilliseconds
    random = SeededGenerator(seed: seed)
    writesUntilPause = random.next(in: writes)
  }

  /// The milliseconds that the next write takes.
  mutating func nextDelay() -> Int {
    writesUntilPause -= 1
    return writesUntilPause == -1 ? pauseMilliseconds : random.next(in: 0...10)
  }
}
