import KVBasics
import KVJournal
import KVPorts
import KVServices
import KVShardMap
import KVWire

/// The free space on disk and in memory.
struct Capacity: Sendable {
  var disk = DiskCapacity()
  var memory = MemoryAccount()
  /// Whether the service was told that memory is short.
  var isShort = false
}

/// How much a replica may still write, by the latest measurement of the file system.
///
/// Other programs can fill the disk at any moment. So the data stops growing while there is still
/// space for everything that must continue: snapshots, deletes, changes of the configuration.
struct DiskCapacity: Sendable {
  /// The latest measurement; `nil`: none yet.
  private(set) var space: DiskSpace?
  /// The part of the free space that the next snapshot needs, at the latest measurement. Only a new
  /// snapshot makes the log shorter, so without this space a full disk would stay full.
  private(set) var snapshotReserve: UInt64 = 0
  private(set) var level = NodeStatus.Room.enough
  /// The last time at which the level was ``NodeStatus/Room/enough``, in monotonic nanoseconds.
  private(set) var lacksSince: UInt64 = 0
  /// Whether the data folder was deleted or replaced, so that nothing more is written to it.
  private(set) var isLost = false
  /// On a leader: whether fewer than a quorum of the group have enough space, as far as known.
  var isGroupShort = false

  /// What the latest test of the disk has found; `nil`: it takes writes.
  var probe: ReplicaFault?

  /// What is wrong with the disk; `nil`: nothing.
  var fault: ReplicaFault? {
    if isLost { return .folderLost }
    return probe ?? (level == .out ? .diskFull : level == .low ? .diskLow : nil)
  }

  /// Growth is refused while fewer bytes than this are free.
  func reserve(_ settings: NodeSettings) -> UInt64 {
    let fixed = fixedReserve(settings)
    return fixed == 0 ? 0 : fixed + snapshotReserve
  }

  /// The reserve for everything except snapshots; 0: the data may use all space.
  func fixedReserve(_ settings: NodeSettings) -> UInt64 {
    settings.diskReserveBytes ?? min(Self.usualReserveMax, (space?.total ?? 0) / 20)
  }

  /// Whether twice the fixed reserve is free beside the space for the next snapshot, so that the
  /// log may grow for longer than usual.
  /// - Parameter more: bytes that must be free in addition.
  func isAmple(_ settings: NodeSettings, beside more: UInt64 = 0) -> Bool {
    guard let free = space?.free else { return true }
    let margin = max(fixedReserve(settings), UInt64(settings.journal.segmentBytes))
    return (free - min(free, snapshotReserve + more)) / 2 >= margin
  }

  private static let usualReserveMax: UInt64 = 256 << 20

  /// Takes a measurement. `journalBytes` can still be appended without using any free space.
  mutating func measured(
    _ space: DiskSpace, journalBytes: Int, snapshotReserve: UInt64 = 0, _ settings: NodeSettings,
    now: UInt64
  ) {
    if level == .enough { lacksSince = now }
    self.space = space
    if isLost { return }
    self.snapshotReserve = snapshotReserve
    let reserve = reserve(settings)
    let segment = UInt64(settings.journal.segmentBytes)
    let needed = UInt64(settings.journalReserveBytes)
    if space.free < segment + (level == .out ? segment / 10 : 0),
      UInt64(journalBytes) < needed + (level == .out ? needed / 10 : 0)
    {
      level = .out
    } else {
      // Some slack, so that the level does not change with each measurement.
      let slack = level == .enough ? 0 : fixedReserve(settings) / 10
      level = space.free < reserve + slack ? .low : .enough
    }
  }

  /// The data folder is gone, whatever is free.
  mutating func lose(now: UInt64) {
    if level == .enough { lacksSince = now }
    isLost = true
    level = .out
  }

  /// The log line for a change of the level; `nil`: the level is the same.
  func event(after before: NodeStatus.Room, _ settings: NodeSettings) -> LogEvent? {
    guard level != before, let space else { return nil }
    let left = "\(space.free) of \(space.total) bytes of the disk are free"
    return switch level {
    case .enough: LogEvent(.info, "\(left): all writes are accepted again")
    case .low:
      LogEvent(
        .warning,
        "\(left), less than the reserve of \(reserve(settings)), of which \(snapshotReserve) are "
          + "for the next snapshot: writes that may make the data grow are refused, and no shard "
          + "is copied here. Delete keys, or enlarge the disk")
    case .out:
      LogEvent(
        .error,
        "\(left), and the journal has hardly any space: only reads are served. Free some space, or "
          + "enlarge the disk")
    }
  }
}
