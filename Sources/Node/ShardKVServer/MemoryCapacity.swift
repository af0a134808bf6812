import NodeParts
import Ports
import Wire

/// How much more memory a replica may use, by the latest measurement.
///
/// The data stops growing while there is still memory for everything that must continue: a snapshot
/// and what is written in the meantime, the log since the last snapshot, waiting clients, and the
/// next start, which needs about as much as the process had before.
struct MemoryCapacity: Sendable {
  /// The latest measurement; `nil`: none yet, or there is no limit.
  private(set) var space: MemorySpace?
  private(set) var level = NodeStatus.Room.enough
  /// Whether the group deletes keys when memory runs out. Then the data does not grow into the
  /// reserve, and half of it may be used for its purposes before writes are refused.
  private var evicts = false
  /// The last time at which the level was ``NodeStatus/Room/enough``, in monotonic nanoseconds.
  private(set) var lacksSince: UInt64 = 0

  private var reserve: UInt64 { space?.reserve ?? 0 }

  /// Whether less than a quarter above the reserve is free. Then no shards of other groups are
  /// copied here, because they would use what is left for clients.
  var isTight: Bool { space.map { $0.free < reserve / 4 * 5 } ?? false }

  /// Whether twice the reserve is free, so that the log may grow for longer than usual.
  var isAmple: Bool { space.map { $0.free / 2 >= reserve } ?? true }

  /// The free bytes below which writes are refused.
  private var needed: UInt64 { evicts ? reserve / 2 : reserve }

  /// How many more bytes the process can use before writes are refused; negative if they are.
  var spareBytes: Int { space.map { Int(clamping: $0.free) - Int(clamping: needed) } ?? .max / 2 }

  mutating func measured(_ space: MemorySpace, evicts: Bool = false, now: UInt64) {
    if level == .enough { lacksSince = now }
    self.space = space
    self.evicts = evicts
    level = level.next(free: space.free, reserve: needed, slack: reserve / 10)
  }

  /// The log line for a change of the level; `nil`: the level is the same.
  func event(after before: NodeStatus.Room) -> LogEvent? {
    guard level != before, let space else { return nil }
    let left =
      "the process uses \(space.used) of its \(space.limit) bytes of memory"
    return level == .enough
      ? LogEvent(.info, "\(left): all writes are accepted again")
      : LogEvent(
        .warning,
        "\(left), so that less than \(evicts ? "half of " : "")the reserve of \(reserve) is free: "
          + "writes that may make the data grow are refused, and no shard is copied here. Delete "
          + "keys, add groups, or raise --memory-max")
  }
}

extension NodeStatus.Room {
  /// The level for this number of free bytes. Refused writes are accepted again only when `slack`
  /// more than the reserve is free, so that the level does not change with each measurement.
  func next(free: UInt64, reserve: UInt64, slack: UInt64) -> NodeStatus.Room {
    free < reserve + (self == .enough ? 0 : slack) ? .low : .enough
  }
}
