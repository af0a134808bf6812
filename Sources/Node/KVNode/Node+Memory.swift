import KVBasics
import KVPorts
import KVServices

/// Connects the ``MemoryAccount`` with the parts that use memory.
extension Node {
  /// Takes a measurement of the memory. Deletes are accepted however little is left, because
  /// nothing else frees memory.
  mutating func measured(_ space: MemorySpace) {
    let before = capacity.memory.level
    let usage = service.usage
    var facts = MemoryAccount.Facts()
    (facts.data, facts.log, facts.evicts) = (usage.dataBytes, raft.bytesInMemory, usage.evicts)
    // Long proposals share the memory of their requests.
    facts.requests =
      max(usage.requestBytes, waiters.long.bytes) + callers.requestBytes + http.requestBytes
      + usage.partBytes + space.input
    (facts.isLeader, facts.isRetaining) = (raft.role == .leader, isRetaining)
    (facts.applied, facts.lastIndex) = (applied, raft.lastIndex)
    facts.lacking = capacity.memory.queue.lackingBytes
    facts.logReads = logReadBytes
    facts.isQuiet =
      applied == raft.lastIndex && !isRetaining && !usage.retainsState && disk.flight == nil
      && space.output == 0 && usage.partBytes == 0
    capacity.memory.measured(space, facts, now: now.monotonic)
    raft.bufferBytesMax = max(2 << 20, Int(clamping: space.reserve / 8))
    let allowance = capacity.memory.requestAllowance
    callers.limitRequests(to: allowance, readsOldest: usage.awaitsCommittedWrites)
    http.limitRequests(to: allowance)
    tell(.memoryMeasured(capacity.memory.allowance))
    if usesMemoryQueue { serveMemoryQueue() }
    if case let isShort = capacity.memory.isShort(now: now.monotonic), isShort != capacity.isShort {
      capacity.isShort = isShort
      tell(.memoryChanged(isShort: isShort))
    }
    guard capacity.memory.level != before else { return }
    raft.hasRoom = hasRoom
    noteGroupCapacity()
    if let event = capacity.memory.event(after: before) { effects.events.append(event) }
  }

  /// Whether work waits for memory, or has done so in the last turn.
  @inline(__always)
  var usesMemoryQueue: Bool {
    !capacity.memory.queue.isEmpty || !demand.reservations.isEmpty
      || waiters.long.reservation != nil
      || !callers.large.isEmpty || !http.large.isEmpty || disk.logReadQueue.isActive
  }

  private var reservations: [Reservation] {
    let reads = Reservation(Reservation.Key(.logReads), .bytes(lasting: 0, peak: logReadBytes))
    return demand.reservations + callers.large.reservations + http.large.reservations
      + [waiters.long.reservation, disk.logReadQueue.isActive ? reads : nil].compactMap { $0 }
  }

  /// Whether the service has asked for memory that the queue has not decided about yet.
  var hasNewReservations: Bool {
    !demand.reservations.isEmpty
      && demand.reservations.contains { !capacity.memory.queue.contains($0.key) }
  }

  /// Lets the queue decide, and tells the owners of the reservations.
  @inline(never)
  mutating func serveMemoryQueue() {
    capacity.memory.proposedGrowth = waiters.long.growth(after: applied)
    capacity.memory.serve(reservations, now: now.monotonic)
    let verdicts = capacity.memory.queue.verdicts
    let reads = disk.logReadQueue.takeDue(verdicts[Reservation.Key(.logReads)], now: now.monotonic)
    effects.background += reads.map { .read($0) }
    callers.take(verdicts)
    http.take(verdicts)
    tell(.memoryDecided(verdicts))
  }

  /// How much the engine for scripts can grow: see ``MemoryAccount/scriptRoom``.
  mutating func scriptRoom() -> Int {
    capacity.memory.proposedGrowth = waiters.long.growth(after: applied)
    return capacity.memory.scriptRoom
  }

  /// Takes note of deletes at once while writes are refused, because their clients expect that the
  /// next write is accepted.
  @inline(never)
  mutating func noteDeletes() {
    guard var space = capacity.memory.space, capacity.memory.isMuchLess(service.usage.dataBytes)
    else { return }
    space.isExact = false
    measured(space)
  }

  /// Whether a snapshot or a comparison keeps a state besides the present one.
  private var isRetaining: Bool {
    if case .none = disk.writing { comparison.hashing != nil } else { true }
  }

  /// Call this when a snapshot or a comparison begins.
  mutating func noteRetaining() {
    guard capacity.memory.space != nil else { return }
    capacity.memory.noteRetaining()
    tell(.memoryMeasured(capacity.memory.allowance))
  }

  /// Whether committed entries wait for memory. A leader lets new writes wait instead, so that it
  /// can still serve reads.
  @inline(__always)
  var holdsEntries: Bool { capacity.memory.holdsEntries && keepsOldValuesAsFollower }

  @inline(never)
  private var keepsOldValuesAsFollower: Bool {
    raft.role != .leader && (disk.isWritingOwn || comparison.hashing != nil)
  }

  /// Whether writes that may make the data grow wait until memory is freed.
  var awaitsMemory: Bool {
    if capacity.memory.holdsWrites { return hasRoom }
    return capacity.disk.isGroupShort && hasRoom
      && capacity.memory.mayRelieveFollowers(now: now.monotonic)
  }

  /// Whether work waits for the next measurement of the memory.
  package var awaitsMeasurement: Bool {
    capacity.memory.holdsWrites && hasRoom || capacity.memory.queue.lackingBytes > 0
      || !disk.logReadQueue.isEmpty
  }

  /// How many bytes of memory answers can still take; not positive if there are none.
  package var answerRoom: Int { capacity.memory.answerRoom }

  /// Whether the process has only the margin for work that has begun.
  package var isProcessFull: Bool { capacity.memory.isProcessFull }

  /// Whether the node needs the memory of answers that clients have not read.
  package var awaitsReaders: Bool { capacity.memory.awaitsReaders(now: now.monotonic) }

  /// Whether work waits until free memory is returned to the system.
  package var awaitsFreeMemory: Bool { capacity.memory.awaitsFreeMemory }

  /// Moves some keys out of sparse memory. Call this only between turns.
  package mutating func compact(_ cursor: inout CompactionCursor) -> CompactionCursor.Step {
    service.compact(&cursor)
  }

  /// Whether there is not enough memory to restore a leader's snapshot, whose state would be as
  /// large as the present one and exist beside it.
  var hasNoMemoryForTwoStates: Bool {
    guard let space = capacity.memory.space, !capacity.memory.fitsSecondState else { return false }
    // Without much data here, something else uses the memory, and would use it again after a
    // restart.
    return storedBytes > space.limit / 8
  }

  /// Whether the snapshot that is being restored has used up the memory. The leader's state can be
  /// much larger than that of a replica which has been away.
  var isOutgrownBySnapshot: Bool {
    guard let space = capacity.memory.space, isProcessFull else { return false }
    return storedBytes > space.limit / 32
  }

  private var storedBytes: UInt64 { UInt64(service.usage.shards.reduce(0) { $0 + $1.bytes }) }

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
}
