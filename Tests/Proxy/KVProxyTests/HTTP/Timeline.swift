import KVBasics

/// Virtual time and chance, and what is planned: the earliest first, and of the same time in the
/// order in which it was planned.
final class Timeline {
  static let second: UInt64 = 1_000_000_000

  /// Monotonic nanoseconds.
  private(set) var now = 1_000 * second
  var random: SeededGenerator
  /// The numbers of `acts`.
  private var plans = TimerHeap<Int>()
  private var acts: [Int: () -> Void] = [:]
  private var planned = 0

  init(seed: UInt64) { random = SeededGenerator(seed: seed) }

  func at(_ time: UInt64, _ act: @escaping () -> Void) {
    planned += 1
    acts[planned] = act
    plans.push(planned, at: max(time, now))
  }

  /// After so many nanoseconds, which chance decides.
  func after(_ nanoseconds: ClosedRange<Int>, _ act: @escaping () -> Void) {
    at(now + UInt64(random.next(in: nanoseconds)), act)
  }

  /// Lets everything happen until `end`, or until `isOver` says that it is enough.
  func run(until end: UInt64, isOver: () -> Bool = { false }) {
    while !isOver() {
      guard let next = plans.first, next.at <= end else {
        now = max(now, end)
        return
      }
      _ = plans.popFirst()
      now = next.at
      acts.removeValue(forKey: next.kind)?()
    }
  }
}
