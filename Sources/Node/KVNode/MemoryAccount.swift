import KVBasics
import KVPorts
import KVRaftMessages
import KVShardMap
import KVWire

/// What a node's memory is used for, and what follows from that: whether writes continue, wait or
/// are refused, and how much data a cache keeps. Sizes are bytes, and times monotonic nanoseconds.
///
/// *Lasting* memory only comes back when keys are deleted. It must leave the reserve free, which is
/// for all memory that comes back by itself. docs/internals/memory.md explains the thresholds.
struct MemoryAccount: Sendable {
  /// What the node knows when the process is measured.
  struct Facts: Sendable {
    var data = 0
    var log = 0
    var requests = 0
    /// Whether keys can be evicted.
    var evicts = false
    var isLeader = false
    /// Whether a snapshot or a comparison keeps old values, until it is done.
    var isRetaining = false
    /// Whether nothing is under way, so that all allocated memory is lasting.
    var isQuiet = true
    /// How much more the oldest large request waits for.
    var lacking = 0
    /// What the reads of the log need that wait or are under way.
    var logReads = 0
    var applied = LogIndex.zero
    var lastIndex = LogIndex.zero
  }

  private static let timeout = MemoryQueue.timeout
  private static let writes = Reservation.Key(.writes)
  /// The time between two increases of ``pressure``, in which the allocator returns memory.
  private static let pressurePause = 50 * nanosecondsPerMillisecond
  /// The same if the allocator is asked less often, because returning its memory takes long.
  private static let pressurePauseMax = 1_000 * nanosecondsPerMillisecond
  /// A process that is too large for so long does not become smaller by itself.
  private static let excessTime = 200 * nanosecondsPerMillisecond

  /// The latest measurement; `nil`: none yet, or there is no limit.
  private(set) var space: MemorySpace?
  private var facts = Facts()
  private(set) var level = NodeStatus.Room.enough
  /// The last time at which the level was ``NodeStatus/Room/enough``.
  private(set) var lacksSince: UInt64 = 0

  /// Lasting memory besides the data, such as the program, connections and subscriptions, and when
  /// it was determined.
  private var overhead = 0
  private var overheadAt: UInt64?
  /// Until then, deleted keys may still be freed in the background.
  private var freesUntil: UInt64 = 0
  /// Old values in copies of the state, and copies of requests.
  private var temporary = 0
  /// What a cache gives up because the allocator's free memory is in pieces that do not fit.
  private var fragmentation = 0
  /// What a cache gives up in addition while work waits for the process to become smaller.
  private var pressure = 0
  private var pressureAt: UInt64 = 0
  /// Since when the process has left no room for writes, although it keeps no old values.
  private var exceededSince: UInt64?
  /// By how much it must become smaller, once that has lasted for a while.
  private var excess = 0
  /// Until then a new excess counts at once, because it continues the last one.
  private var excessLastsUntil: UInt64 = 0
  /// Follows ``dataMax`` down a little more slowly than keys are evicted, so that other writes
  /// continue under ``pressure``, which can last for seconds.
  private var writeCeiling = Int.max / 2
  /// The least data since large requests began to wait, and whether that is the latest measurement.
  private var lowestData = 0
  private(set) var isFreeingForRequests = false

  /// How much writes can take until the next measurement, and what they have reserved of it.
  private var budget = Int.max / 2
  private var reserved = 0
  /// What short writes may still take while the others wait, and whether a measurement found that.
  private var shortBudget = (bytes: 0, isInUse: false)
  /// The parts of ``reserved`` that will be in a measurement once an entry is applied.
  private var reservations: [(index: LogIndex, bytes: Int)] = []
  /// The longest of the entries that were proposed lately.
  private var longestEntry = RecentMaximum()
  /// Followers apply evictions and deletes later, and replay a log at their own pace.
  private var relievesUntil: UInt64 = 0
  private(set) var queue = MemoryQueue()
  /// What the parts of the node wait for.
  private var wanted: [Reservation] = []
  /// How much of ``scriptRoom`` the large commands take that are proposed and not applied.
  var proposedGrowth = 0
  /// How many measurements have shown that memory was freed.
  private var freeings: UInt64 = 0
  /// Since when there has been neither a budget nor a snapshot or comparison, whatever was freed.
  private var heldSince: UInt64?

  private var limit: Int { space.map { Int(min($0.limit, 1 << 60)) } ?? .max / 2 }
  private var reserve: Int { Int(min(space?.reserve ?? 0, 1 << 57)) }
  private var lasting: Int { facts.data + overhead + fragmentation }
  /// How much the process can still grow, with a margin for work that has begun.
  private var processRoom: Int { limit - margin - Int(clamping: space?.used ?? 0) }
  private var margin: Int { margin(forLogReads: facts.logReads) }
  /// The part of the margin for requests that are arriving and for messages to followers. These
  /// need as much in a small process as in a larger one.
  private var socketMargin: Int { max(reserve / 4, min(reserve / 8 * 3, 12 << 20)) }
  /// A write and reads of the log can be under way together. The sum is limited so that it cannot
  /// empty a small cache.
  private func margin(forLogReads bytes: Int) -> Int {
    // A write begins as long as there is any budget. It is then copied for its entry, the journal,
    // two followers and the state.
    let forWrite = min(5 * longestEntry.bytes, reserve / 8 * 3)
    return min(socketMargin + max(reserve / 8, forWrite + bytes), reserve)
  }
  /// How long writes wait for a snapshot: 30 s, and its time at 8 MiB a second on a busy machine.
  private var retentionTimeout: UInt64 {
    UInt64(30 + facts.data >> 23) * 1_000 * nanosecondsPerMillisecond
  }

  // Decisions.

  /// Whether writes that may make the data grow wait, because memory is about to be freed.
  var holdsWrites: Bool { reserved >= budget }

  /// The longest write that need not wait. Otherwise it would wait until a cache has evicted
  /// thousands of keys for another client's pipeline, or has written a snapshot.
  var passingWriteBytes: Int {
    holdsWrites && shortBudget.bytes > 0 && processRoom + reserve / 8 > reserved ? 1_024 : 0
  }

  /// Whether this is a leader whose evictions or deletes may soon give its followers room, so that
  /// it need not refuse any write.
  func mayRelieveFollowers(now: UInt64) -> Bool { facts.isLeader && now < relievesUntil }

  /// Whether this much data is so much less than at the last measurement that writes may fit again.
  func isMuchLess(_ data: Int) -> Bool { facts.data - data > reserve / 64 }

  /// Whether memory is short, and answers that wait to be sent may be the reason.
  func awaitsReaders(now: UInt64) -> Bool {
    isProcessFull && space?.output ?? 0 > reserve
      || heldSince.map { now >= $0 + Self.timeout / 4 } ?? false
  }

  /// Whether applying entries must wait for a snapshot or comparison that keeps old values. Unlike
  /// a leader, a follower does not know what its next entry needs, so it expects a large one.
  var holdsEntries: Bool { facts.isRetaining && budget <= min(reserve / 4, Limits.valueBytesMax) }

  /// Whether no shards of other groups are copied here, because they would use what is left for
  /// clients.
  var isTight: Bool { space != nil && (dataRoom < reserve / 4 || holdsWrites) }

  /// How much the data can grow before it reaches the reserve; negative if it has.
  var dataRoom: Int { limit - reserve - lasting }

  /// Whether data of this size could be stored, now or after eviction.
  func mayEverFit(_ bytes: Int) -> Bool {
    bytes <= (facts.evicts ? limit - reserve - overhead : dataRoom)
  }

  /// The same for a command that stores `growth` bytes, and needs more for a moment, for which it
  /// may use the reserve.
  func mayEverFit(_ growth: Int, temporary: Int) -> Bool {
    (growth == 0 || mayEverFit(growth))
      && (temporary == 0 || mayEverFit(growth + temporary - reserve))
  }

  /// How much large requests can still take. A cache lends them half of its reserve.
  var spareBytes: Int { -lackingBytes(lasting: 0, atOnce: 0) }

  /// How much more memory large work needs, which may keep `lasting` bytes and takes `atOnce` for a
  /// moment; not positive if it can begin.
  func lackingBytes(lasting: Int, atOnce: Int) -> Int {
    let room = dataRoom + (facts.evicts ? reserve / 2 : 0)
    return reserved + max(lasting - room, atOnce - processRoom)
  }

  /// Whether the process has room for reads of the log that need so many bytes, so many times over.
  func fitsLogReads(_ bytes: Int, times: Int = 1) -> Bool {
    lackingBytes(forLogReads: bytes, times: times) <= 0
  }

  private func lackingBytes(forLogReads bytes: Int, times: Int = 1) -> Int {
    times * margin(forLogReads: bytes) - (processRoom + margin - reserved)
  }

  /// How much answers can still take. They leave a part of the reserve for writes.
  var answerRoom: Int {
    space.map { min($0.outputMax - $0.output, processRoom - reserve / 8) } ?? .max / 2
  }

  var lacksAnswerRoom: Bool { answerRoom <= 0 && space?.output ?? 0 >= 1 << 20 }

  /// How much a batch of scripts can take; negative if its copy of the state has no room for the
  /// proposed commands. It has a part of the margin, so that usual ones never wait. It leaves a
  /// quarter of the reserve for the requests that arrive while it runs, and for the buffers that
  /// the engine has freed and the allocator keeps.
  var scriptRoom: Int {
    max(0, processRoom - reserved - reserve / 4) + reserve / 16 - proposedGrowth
  }

  /// Whether the process has only the margin for work that has begun.
  var isProcessFull: Bool { processRoom <= 0 }

  /// Whether a second state fits beside the present one.
  var fitsSecondState: Bool { dataRoom >= facts.data + overhead }

  private var dataMax: Int { max(0, facts.data + dataRoom - reserve / 4 - pressure) }

  var requestAllowance: RequestAllowance {
    var allowance = RequestAllowance()
    (allowance.spare, allowance.inputMax) = (spareBytes, reserve / 8)
    allowance.isFull = isProcessFull
    allowance.hasExcessOutput = answerRoom < reserve && space?.output ?? 0 > reserve
    return allowance
  }

  var allowance: MemoryAllowance {
    var allowance = MemoryAllowance()
    (allowance.limit, allowance.dataMax) = (space?.limit ?? 0, dataMax)
    (allowance.requests, allowance.isRetaining) = (requestAllowance, facts.isRetaining)
    (allowance.answerRoom, allowance.output) = (answerRoom, space?.output ?? 0)
    (allowance.data, allowance.lacking) = (facts.data, max(facts.lacking, excess))
    // An answer is in memory up to three times while it is made. Any single value can be read.
    allowance.answerBytesMax = max(Limits.valueBytesMax + (1 << 20), (limit - lasting) / 3)
    if space != nil { allowance.temporaryBytesMax = max(reserve / 2, limit - lasting) }
    return allowance
  }

  /// Whether copies of the state that can be given up, as those of backups, must be.
  func isShort(now: UInt64) -> Bool {
    level != .enough
      || !facts.isRetaining && queue.stallTime(of: Self.writes, now: now) >= Self.timeout / 4
  }

  /// Whether work waits until free memory is returned to the system.
  var awaitsFreeMemory: Bool { processRoom <= reserved || facts.lacking > 0 }

  // Changes.

  /// Reserves memory for an entry that is proposed now, until it is applied and measured.
  mutating func reserve(_ bytes: Int) { reserved += bytes }

  /// The same for a whole write in an entry of this size: the log, and then the state or the
  /// messages to followers.
  mutating func reserve(entry bytes: Int) {
    if shortBudget.isInUse { shortBudget.bytes -= bytes }
    reserved += 2 * bytes
    longestEntry.note(bytes)
  }

  /// Decides about the work that waits, by the latest measurement.
  mutating func serve(_ reservations: [Reservation], now: UInt64) {
    wanted = reservations
    let writes = budget > 0 ? [] : [Reservation(Self.writes, .more(0), progress: freeings)]
    let relief = MemoryQueue.Relief(
      isEvicting: isFreeingForRequests, retentionTimeout: facts.isRetaining ? retentionTimeout : nil
    )
    var queue = queue
    queue.serve(reservations + writes, relief, now: now) { owner, lasting, peak in
      switch owner {
      case .logReads: lackingBytes(forLogReads: peak)
      // What the proposed commands take comes back by itself, so nothing is evicted for it.
      case .scriptBatch: scriptRoom < 0 ? max(1, peak) : peak - scriptRoom
      default: lackingBytes(lasting: lasting, atOnce: peak)
      }
    }
    self.queue = queue
  }

  /// Too few replicas of the group have room from now on.
  mutating func noteShortGroup(now: UInt64) {
    if facts.evicts { relievesUntil = now + Self.timeout }
  }

  /// A snapshot or comparison has begun.
  mutating func noteRetaining() { facts.isRetaining = true }

  mutating func measured(_ space: MemorySpace, _ facts: Facts, now: UInt64) {
    if level == .enough { lacksSince = now }
    // The old values of a snapshot are freed a moment after its end.
    let isFreeing = facts.data < self.facts.data || self.facts.isRetaining && !facts.isRetaining
    if self.facts.data - facts.data > reserve / 8 {
      // The allocator has not had the time to return that memory.
      (freesUntil, exceededSince, excessLastsUntil) = (now + Self.timeout, nil, 0)
    }
    // A cache without any key that it may delete has nothing more to give.
    if self.facts.evicts, !facts.evicts { relievesUntil = 0 }
    if isMuchLess(facts.data) { relievesUntil = max(relievesUntil, now + Self.timeout / 4) }
    let freed = max(0, self.facts.data - facts.data)
    (self.space, self.facts) = (space, facts)
    // A new low, so that a request which can never fit does not wait for ever beside other writes.
    isFreeingForRequests = facts.evicts && facts.lacking > 0 && facts.data < lowestData - (64 << 10)
    if isFreeingForRequests || facts.lacking == 0 { lowestData = facts.data }
    releaseReservations()
    longestEntry.age(now: now)
    correct(by: space, now: now)
    noteExcess(space, now: now)
    adjustPressure(space, now: now)
    budget = min(processRoom, dataRoom + fragmentation + reserve / 8 * 3 - temporary)
    if facts.evicts, facts.data > dataMax { relievesUntil = now + Self.timeout }
    // Eviction must keep up.
    writeCeiling = max(
      dataMax, min(facts.data + dataRoom - reserve / 4, writeCeiling - freed / 8 * 7))
    if facts.evicts, facts.isLeader {
      budget = min(budget, writeCeiling + reserve / 4 - facts.data)
    }
    shortBudget = holdsWrites ? (shortBudget.bytes, true) : (facts.evicts ? 64 << 10 : 0, false)
    if isFreeing { freeings += 1 }
    serve(wanted, now: now)
    heldSince = budget > 0 || facts.isRetaining ? nil : heldSince ?? now
    let isStalled = queue.verdicts[Self.writes] == .refused
    // Some slack, so that the level does not change with each measurement.
    let room = dataRoom + (facts.evicts ? reserve / 2 : 0) - (level == .enough ? 0 : reserve / 10)
    level = isStalled || room < 0 && !(facts.evicts && facts.isLeader) ? .low : .enough
  }

  private mutating func releaseReservations() {
    let new = reservations.reduce(reserved) { $0 - $1.bytes }
    if new > 0 { reservations.append((facts.lastIndex, new)) }
    // Entries of a former leadership may have been replaced by fewer.
    reservations.removeAll { $0.index <= facts.applied || !facts.isLeader }
    reserved = reservations.reduce(0) { $0 + $1.bytes }
  }

  /// Divides the allocated memory that no part has reported into lasting and temporary. What is
  /// there in each measurement is lasting, so a busy node follows the lowest ones.
  private mutating func correct(by space: MemorySpace, now: UInt64) {
    let allocated = Int(clamping: space.allocated)
    let unknown = max(0, allocated - facts.data - facts.log - facts.requests - space.output)
    // Old values can be there in each measurement for minutes, so that time does not count.
    if facts.isRetaining, overheadAt != nil { overheadAt = now }
    if space.isExact {
      let seconds = Double(now - min(now, overheadAt ?? now)) / 1e9
      let risen = overhead + Int(min(seconds, 64) * Double(reserve / 64))
      let isSettled = facts.isQuiet && now >= freesUntil
      overhead = isSettled || overheadAt == nil ? unknown : min(unknown, risen)
      overheadAt = now
      // Deleting keys does not lower this sum, so it cannot empty a cache. It makes larger pieces.
      let free = max(0, Int(clamping: space.used) - allocated - space.returning)
      let heap = facts.data + overhead + free
      let heapMax = limit - socketMargin - reserve / 4
      fragmentation = facts.evicts ? min(free, 2 * max(0, heap - heapMax)) : 0
    }
    temporary = max(0, unknown - overhead)
  }

  /// Requests come back by themselves, but not those that wait for the process to become smaller.
  private mutating func noteExcess(_ space: MemorySpace, now: UInt64) {
    let bytes = 1 - processRoom - space.output - space.returning
    exceededSince = bytes > 0 && !facts.isRetaining ? exceededSince ?? now : nil
    let hasLasted = exceededSince.map { now >= $0 + Self.excessTime || now < excessLastsUntil }
    excess = hasLasted == true ? bytes : 0
    if excess > 0 { excessLastsUntil = now + Self.excessTime }
  }

  /// Evicts more while the process stays too large, although no memory is on its way back.
  private mutating func adjustPressure(_ space: MemorySpace, now: UInt64) {
    let awaited = max(facts.lacking, -processRoom - facts.requests)
    let lacking = max(excess, awaited - space.output - space.returning)
    guard facts.evicts, lacking > 0 else { return pressure = 0 }
    guard !facts.isRetaining, facts.data <= dataMax + reserve / 16,
      now >= pressureAt + (space.isExact ? Self.pressurePause : Self.pressurePauseMax)
    else { return }
    let step = max(lacking / 2, pressure / 2, reserve / 32)
    pressure = min(limit, pressure + max(0, dataMax - facts.data) + step)
    pressureAt = now
  }

  // Reports.

  var report: NodeStatus.Memory? {
    space.map { space in
      var report = NodeStatus.Memory(used: space.used, limit: space.limit, room: level)
      report.uses = NodeStatus.MemoryUses(
        data: facts.data, log: facts.log, requests: facts.requests, answers: space.output,
        temporary: temporary, other: overhead,
        free: Int(clamping: space.used - space.allocated))
      report.available = max(0, facts.evicts ? dataMax - facts.data : dataRoom)
      return report
    }
  }

  /// The log line for a change of the level; `nil`: the level is the same.
  func event(after before: NodeStatus.Room) -> LogEvent? {
    guard level != before, let space else { return nil }
    let left =
      "the process uses \(space.used) of its \(space.limit) bytes of memory, \(facts.data) of them "
      + "for keys and values"
    return level == .enough
      ? LogEvent(.info, "\(left): all writes are accepted again")
      : LogEvent(
        .warning,
        "\(left), so that less than \(facts.evicts ? "half of " : "")the reserve of \(reserve) is "
          + "free: writes that may make the data grow are refused, and no shard is copied here. "
          + "Delete keys, add groups, or raise --memory-max")
  }
}
