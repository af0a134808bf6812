/// A binary heap of things to look at when their time has come, with the earliest first. What a
/// timer was set for may be over by then.
package struct TimerHeap<Kind: Sendable>: Sendable {
  package struct Timer: Sendable {
    package var at: UInt64
    /// Breaks ties, so that the order never depends on the heap's shape.
    fileprivate var number: UInt64
    package var kind: Kind

    fileprivate func isBefore(_ other: Timer) -> Bool { (at, number) < (other.at, other.number) }
  }

  private var timers: [Timer] = []
  private var nextNumber: UInt64 = 0

  package init() {}

  package var count: Int { timers.count }
  package var first: Timer? { timers.first }

  /// - Parameter order: decides between equal times; by default, the order of these calls does.
  package mutating func push(_ kind: Kind, at: UInt64, order: UInt64? = nil) {
    timers.append(Timer(at: at, number: order ?? nextNumber, kind: kind))
    nextNumber += 1
    siftUp(timers.count - 1)
  }

  package mutating func popFirst() -> Timer? {
    guard let first = timers.first else { return nil }
    let last = timers.removeLast()
    if !timers.isEmpty {
      timers[0] = last
      siftDown(0)
    }
    return first
  }

  /// Forgets all but those that still matter.
  package mutating func keep(where matters: (Timer) -> Bool) {
    timers.removeAll { !matters($0) }
    for index in stride(from: timers.count / 2 - 1, through: 0, by: -1) { siftDown(index) }
  }

  private mutating func siftUp(_ start: Int) {
    var index = start
    while index > 0 {
      let parent = (index - 1) / 2
      guard timers[index].isBefore(timers[parent]) else { return }
      timers.swapAt(index, parent)
      index = parent
    }
  }

  private mutating func siftDown(_ start: Int) {
    var index = start
    while true {
      var least = index
      for child in 2 * index + 1...2 * index + 2
      where child < timers.count && timers[child].isBefore(timers[least]) { least = child }
      if least == index { return }
      timers.swapAt(index, least)
      index = least
    }
  }
}
