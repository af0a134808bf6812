import Basics
import Journal
import NodeParts
import Ports
import RedisCommands
import Services
import Wire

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

  /// Takes a measurement of the memory. Deletes are accepted however little is left, because
  /// nothing else frees memory.
  mutating func measured(_ space: MemorySpace) {
    let before = capacity.memory.level
    let usage = service.usage
    capacity.memory.measured(space, evicts: usage.evicts, now: now.monotonic)
    let spare = capacity.memory.spareBytes
    callers.large.measured(spare: spare, readsOldest: usage.awaitsCommittedWrites)
    http.large.measured(spare: spare)
    // A cache deletes keys for a large request, too.
    let wanted = MemorySpace(used: space.used + UInt64(lackingBytes), limit: space.limit)
    tell(.memoryMeasured(wanted, spare: spare))
    guard capacity.memory.level != before else { return }
    raft.hasRoom = hasRoom
    tell(.memoryChanged(isShort: capacity.memory.level != .enough))
    noteGroupCapacity()
    if let event = capacity.memory.event(after: before) { effects.events.append(event) }
  }

  /// Whether there is not enough memory to restore a leader's snapshot, whose state would be as
  /// large as the present one and exist beside it.
  var hasNoMemoryForTwoStates: Bool {
    guard let space = capacity.memory.space,
      space.free < space.used + space.reserve
    else { return false }
    // Without much data here, something else uses the memory, and would use it again after a
    // restart.
    let data = service.usage.shards.reduce(0) { $0 + $1.bytes }
    return UInt64(data) > space.limit / 8
  }

  /// Ends this process, so that the next one begins without a state and then gets the leader's.
  /// Otherwise the system would kill it at each start.
  mutating func startOver() {
    guard effects.stop == nil else { return }
    let reason =
      "the leader sends a snapshot, but there is not enough memory for a second state beside the "
      + "present one. This replica restarts without data, and gets everything again from its group"
    effects.stop = .rebuild(reason, .wrongState)
    effects.events.append(LogEvent(.warning, reason))
  }

  private var hasRoom: Bool { capacity.disk.level == .enough && capacity.memory.level == .enough }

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
  package var watchesCapacity: Bool { !hasRoom || lackingBytes > 0 }

  /// How many bytes of memory large requests wait for.
  var lackingBytes: Int {
    waiters.long.lackingBytes + callers.large.lackingBytes + http.large.lackingBytes
      + demand.lackingBytes
  }

  /// Whether freed memory must be returned to the system, so that it counts as free.
  package var lacksMemory: Bool { capacity.memory.level != .enough }

  /// Whether writes that may make the data grow are refused.
  var refusesGrowth: Bool { !hasRoom || capacity.disk.isGroupShort }

  /// Whether all writes are refused.
  var refusesWrites: Bool { capacity.disk.level == .out }

  /// Whether another replica may have enough space and take over. Requests that lack space here
  /// wait for that.
  var seeksCapacity: Bool {
    let lacks = [
      capacity.disk.level == .enough ? nil : capacity.disk.lacksSince,
      lacksMemory ? capacity.memory.lacksSince : nil,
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
    case .pull, .copy:
      guard refusesGrowth || capacity.memory.isTight else { return true }
      effects.rarePaths.insert(.errandPutOffForRoom)
      return false
    case .configuration, .registration, .deletion, .leftover, .orphan, .newest: return true
    }
  }

  /// The largest shard that can still arrive here, in bytes. On disk its data is temporarily in the
  /// journal and in two snapshots, and in memory a key takes more than its bytes.
  var shardRoom: Int? {
    let onDisk = capacity.disk.space.map { space in
      (Int(clamping: space.free) - Int(clamping: capacity.disk.reserve(settings))) / 3
    }
    let inMemory = capacity.memory.space.map { space in
      (Int(clamping: space.free) - Int(clamping: space.reserve)) / 2
    }
    return [onDisk, inMemory].compactMap { $0 }.min()
  }

  var memoryReport: NodeStatus.Memory? {
    capacity.memory.space.map {
      NodeStatus.Memory(used: $0.used, limit: $0.limit, room: capacity.memory.level)
    }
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
