import KVBasics
import KVMigration
import KVJournal
import KVMigration
import KVPorts
import KVServices
import KVShardMap
import KVWire

// What a replica accepts when its disk or memory is nearly full. Growth is refused when clients ask
// for it. Entries in the log are always applied, since all replicas must do the same.
extension Node {
  /// Takes a measurement of the disk.
  mutating func measured(_ space: DiskSpace) {
    let before = capacity.disk.level
    capacity.disk.measured(
      space, journalBytes: disk.journal.roomBytes,
      snapshotReserve: snapshotReserve(free: space.free), settings, now: now.monotonic)
    noteCapacity(after: before)
    retrySmallerSnapshot(free: space.free)
    noteStateSize()
  }

  /// The data folder was deleted or replaced. What this replica has acknowledged so far is only in
  /// its memory, so it keeps running, but promises nothing more. It does not create the folder
  /// again: if the old one came back later, the replica could vote twice.
  mutating func folderIsLost() {
    guard !capacity.disk.isLost else { return }
    let before = capacity.disk.level
    capacity.disk.lose(now: now.monotonic)
    raft.hasLostDisk = true
    effects.events.append(
      LogEvent(
        .error,
        "the data folder was deleted or replaced, so this replica has its data only in memory. It "
          + "acknowledges nothing more. Do not stop it before the data is safe: if its group has "
          + "other replicas, replace this one; otherwise run 'shardkv-cli backup --available'"))
    noteCapacity(after: before)
  }

  /// An idle replica would otherwise notice a bad disk only when its group needs it.
  mutating func diskWasProbed(_ fault: ReplicaFault?) {
    capacity.disk.probe = fault
    effects.events.append(
      fault.map { LogEvent(.warning, "this replica does not count as healthy: \($0.clause)") }
        ?? LogEvent(.info, "the disk takes writes again"))
  }

  /// The journal's reserve may be used up between two measurements.
  mutating func noteJournalCapacity() {
    if capacity.disk.level != .enough, let space = capacity.disk.space { measured(space) }
  }

  private mutating func noteCapacity(after before: NodeStatus.Room) {
    raft.hasRoom = hasRoom
    raft.isRefusingAppends = capacity.disk.level == .out
    noteGroupCapacity()
    if !capacity.disk.isLost, let event = capacity.disk.event(after: before, settings) {
      effects.events.append(event)
    }
    if before != .enough, capacity.disk.level == .enough { disk.foundRoom(now.monotonic) }
  }

  var hasRoom: Bool { capacity.disk.level == .enough && capacity.memory.level == .enough }

  /// Checks whether a quorum of replicas has enough space. If only this leader lacks space, another
  /// replica takes over, and clients' requests wait for that.
  mutating func noteGroupCapacity() {
    guard raft.role == .leader else { return }
    if let heir = raft.heirWithRoom, raft.transferTarget == nil {
      effects.rarePaths.insert(.handedOverForRoom)
      raft.transferLeadership(to: heir)
    }
    guard raft.groupHasRoom == capacity.disk.isGroupShort else { return }
    capacity.disk.isGroupShort.toggle()
    if capacity.disk.isGroupShort { capacity.memory.noteShortGroup(now: now.monotonic) }
    effects.events.append(
      capacity.disk.isGroupShort
        ? LogEvent(
          .warning,
          "too few replicas of the group have enough disk and memory: writes that may make the "
            + "data grow are refused")
        : LogEvent(
          .info,
          "enough replicas of the group have disk and memory again: all writes are accepted"))
  }

  /// Whether disk and memory must be measured often, so that writes are accepted again soon.
  package var watchesCapacity: Bool { !hasRoom }

  /// Whether writes that may make the data grow are refused.
  var refusesGrowth: Bool { !hasRoom || capacity.disk.isGroupShort }

  /// Whether all writes are refused.
  var refusesWrites: Bool { capacity.disk.level == .out }

  /// Whether another replica may have enough space and take over. Requests that lack space here
  /// wait for that.
  var seeksCapacity: Bool {
    let lacks = [
      capacity.disk.level == .enough ? nil : capacity.disk.lacksSince,
      capacity.memory.level == .enough ? nil : capacity.memory.lacksSince,
    ]
    guard !capacity.disk.isGroupShort, let since = lacks.compactMap({ $0 }).min() else {
      return false
    }
    return now.monotonic < since + Self.seekingNanoseconds
  }

  private static var seekingNanoseconds: UInt64 { 400 * nanosecondsPerMillisecond }

  /// Whether there is enough space for a background request. A chunk of a shard is data; everything
  /// else is small.
  mutating func mayBegin(_ request: BackgroundRequest) -> Bool {
    switch request.key {
    case .sharedComparison: return !refusesWrites
    case .pull, .copy, .sharedState:
      guard refusesGrowth || capacity.memory.isTight else { return true }
      effects.rarePaths.insert(.errandPutOffForRoom)
      return false
    case .configuration, .registration, .deletion, .leftover, .orphan, .newest, .order, .control:
      return true
    }
  }

  /// On disk, the data of an arriving shard is temporarily in the journal and in two snapshots.
  var shardRoom: ShardRoom {
    let onDisk = capacity.disk.space.map { space in
      (Int(clamping: space.free) - Int(clamping: capacity.disk.reserve(settings))) / 3
    }
    let memory = capacity.memory.space.map { _ in capacity.memory.dataRoom }
    return ShardRoom(disk: onDisk, memory: memory)
  }

  var diskReport: NodeStatus.Disk? {
    let unknown = capacity.disk.isLost ? DiskSpace(free: 0, total: 0) : nil
    return (capacity.disk.space ?? unknown).map {
      NodeStatus.Disk(
        free: $0.free, total: $0.total, reserve: capacity.disk.reserve(settings),
        room: capacity.disk.level, isFolderLost: capacity.disk.isLost)
    }
  }
}
