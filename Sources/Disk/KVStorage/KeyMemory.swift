import CKVSharedBlock
import KVBasics
import KVEventLoop

/// Returns the memory of deleted keys to the system, in small steps between the turns of a loop: it
/// frees what other threads have released, empties sparse slabs, and gives back empty ones. A
/// process has one of these, in the thread that changes the keys.
package struct KeyMemory: Sendable {
  private var schedule = CompactionSchedule()
  private var cursor = CompactionCursor()
  /// The bytes of empty slabs that stay for the next keys, because new pages cost more than these.
  private var keptBytes = Self.keptBytesMin
  private var hasMore = false

  private static let keptBytesMin = 1 << 20
  /// The system takes about 10 µs for each slab.
  private static let slabsPerStep = 32

  package init() {}

  /// Call this once, before the first step.
  package func claimThread() { shardkv_blocks_keep() }

  /// When the next step is due, in monotonic nanoseconds, unless a turn comes earlier.
  package var nextStep: UInt64 { hasMore ? 0 : schedule.nextStep }

  /// Plans the next steps.
  /// - Parameter isAwaited: whether clients wait for free memory.
  /// - Returns: the bytes that they are expected to return.
  package mutating func plan(_ process: ProcessMemory.Measurement, isAwaited: Bool, now: UInt64)
    -> Int
  {
    let limit = Int(clamping: process.limit ?? .max)
    let urgency: MemoryUrgency =
      isAwaited ? .awaited : process.used > limit / 4 * 3 ? .nearLimit : .none
    let blocks = shardkv_blocks_memory()
    let facts = CompactionSchedule.Facts(
      sparse: blocks.sparse, resident: blocks.resident, urgency: urgency, limit: limit)
    schedule.measured(facts, now: now)
    keptBytes = urgency == .awaited ? 0 : Self.keptBytesMin + blocks.used / 128
    let surplus = max(0, blocks.empty - keptBytes)
    hasMore = hasMore || surplus > 0
    return blocks.waiting + surplus + schedule.expectedBytes
  }

  /// Does what is due, for a few milliseconds at most.
  /// - Parameter compact: takes one step through the keys.
  package mutating func step(compact: (inout CompactionCursor) -> CompactionCursor.Step) {
    let isWaiting = shardkv_blocks_free()
    if hasMore { hasMore = shardkv_slabs_trim(keptBytes, Self.slabsPerStep) }
    hasMore = hasMore || isWaiting
    guard schedule.isRunning, case let now = Loop.monotonic(), now >= schedule.nextStep else {
      return
    }
    let end = now + schedule.stepDuration(at: now)
    var step = compact(&cursor)
    while step == .advanced, Loop.monotonic() < end { step = compact(&cursor) }
    hasMore = true
    if step == .ended {
      schedule.noteEndOfRound(
        sparse: shardkv_blocks_memory().sparse, hasFreed: shardkv_slabs_end_round() > 0,
        now: Loop.monotonic())
    } else {
      schedule.noteStep(isBlocked: step == .blocked, now: Loop.monotonic())
    }
    guard !schedule.isRunning else { return }
    // After two rounds, all slabs that were chosen take new blocks again.
    for _ in 0..<2 { _ = shardkv_slabs_end_round() }
    cursor = CompactionCursor()
  }
}
