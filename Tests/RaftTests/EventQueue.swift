import KVRaftMessages
import Raft

/// What happens at a moment of simulated time.
enum Event {
  case deliver(Message)
  case tick(node: Int, life: Int)
  case synced(node: Int, life: Int)
}

/// Events by time, then in the order they were added.
struct EventQueue {
  /// The next one is the last.
  private var items: [(time: UInt64, event: Event)] = []

  var nextTime: UInt64? { items.last?.time }

  mutating func add(_ event: Event, at time: UInt64) {
    var (low, high) = (0, items.count)
    while low < high {
      let middle = (low + high) / 2
      if items[middle].time > time { low = middle + 1 } else { high = middle }
    }
    items.insert((time, event), at: low)
  }

  mutating func removeFirst() -> Event { items.removeLast().event }
}
