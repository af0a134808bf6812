import KVPorts
import KVRaftMessages
import Raft
import Testing

@testable import KVNode
@testable import KVNodeFixtures

/// What follows from measurements of a process with 256 MiB, of which 32 are the reserve. Sizes are
/// MiB, and times seconds.
struct MemoryAccountTests {
  private struct Process {
    var account = MemoryAccount()
    var facts = MemoryAccount.Facts()
    var returnsFreeMemory = false
    private var now: UInt64 = 1

    /// A leader whose program takes 6 MiB.
    init(evicts: Bool) {
      (facts.evicts, facts.isLeader) = (evicts, true)
      measure(data: 0)
      facts.isQuiet = false
    }

    mutating func measure(data: Int, more: Int = 0, free: Int = 0, after seconds: Double = 0) {
      now += UInt64(seconds * 1e9)
      facts.data = data << 20
      let allocated = UInt64(6 + data + more) << 20
      var space = MemorySpace(
        used: allocated + UInt64(free) << 20, limit: 256 << 20, allocated: allocated)
      space.returning = returnsFreeMemory ? free << 20 : 0
      account.measured(space, facts, now: now)
    }

    var dataMax: Int { account.allowance.dataMax >> 20 }
  }

  @Test func whatComesBackByItselfCostsNoKey() {
    var cache = Process(evicts: true)
    cache.measure(data: 210)
    #expect(cache.dataMax == 210 && !cache.account.holdsWrites)
    cache.facts.isRetaining = true
    cache.measure(data: 210, more: 22)
    #expect(cache.dataMax == 210 && cache.account.holdsWrites && cache.account.holdsEntries)
    cache.facts.isRetaining = false
    cache.measure(data: 210, free: 18)
    #expect(cache.dataMax == 210 && !cache.account.holdsWrites && cache.account.level == .enough)
  }

  /// The last write that is admitted needs room for all its copies.
  @Test func longWritesWaitEarlier() {
    var store = Process(evicts: false)
    store.measure(data: 200, free: 33)
    #expect(!store.account.holdsWrites)
    store.account.reserve(entry: 2 << 20)
    store.measure(data: 200, free: 33, after: 1)
    #expect(store.account.holdsWrites)
    store.measure(data: 200, free: 33, after: 1)
    #expect(!store.account.holdsWrites)
  }

  /// 8 MiB stay free for the requests that arrive while scripts run.
  @Test func scriptsGetWhatWritesHaveNotReserved() {
    var cache = Process(evicts: true)
    cache.measure(data: 210, free: 10)
    #expect(cache.account.scriptRoom == 8 << 20)
    cache.account.reserve(4 << 20)
    #expect(cache.account.scriptRoom == 4 << 20)
    cache.measure(data: 210, free: 32)
    #expect(cache.account.scriptRoom == 2 << 20)
  }

  @Test func aCacheMakesRoomForReadsOfTheLog() {
    var cache = Process(evicts: true)
    cache.measure(data: 210, free: 18)
    #expect(cache.dataMax == 210 && !cache.account.holdsWrites)
    #expect(cache.account.fitsLogReads(8 << 20) && !cache.account.fitsLogReads(16 << 20))
    cache.facts.logReads = 16 << 20
    cache.measure(data: 210, free: 18, after: 1)
    #expect(cache.dataMax < 210 && cache.account.holdsWrites)
  }

  @Test func aLongWriteAndAReadOfTheLogBothNeedRoom() {
    var store = Process(evicts: false)
    store.facts.logReads = 8 << 20
    store.measure(data: 200, free: 27)
    #expect(!store.account.holdsWrites)
    store.account.reserve(entry: 1 << 20)
    store.measure(data: 200, free: 27, after: 1)
    #expect(store.account.holdsWrites && !store.account.fitsLogReads(8 << 20))
  }

  @Test func aFollowerWithASnapshotKeepsRoomForALargeEntry() {
    var cache = Process(evicts: true)
    cache.measure(data: 210)
    (cache.facts.isLeader, cache.facts.isRetaining) = (false, true)
    cache.measure(data: 210, more: 4)
    #expect(!cache.account.holdsEntries)
    cache.measure(data: 210, more: 14)
    #expect(cache.account.holdsEntries)
  }

  @Test func writesWaitUntilFollowersHaveAppliedEvictions() {
    var cache = Process(evicts: true)
    cache.account.noteShortGroup(now: 1)
    #expect(cache.account.mayRelieveFollowers(now: 2))
    cache.measure(data: 300, after: 10)
    cache.measure(data: 200, after: 1)
    #expect(cache.account.mayRelieveFollowers(now: 12_000_000_000))
    #expect(!cache.account.mayRelieveFollowers(now: 15_000_000_000))
  }

  @Test func writesWaitUntilFollowersHaveAppliedDeletes() {
    var store = Process(evicts: false)
    store.measure(data: 219)
    store.account.noteShortGroup(now: 1)
    #expect(!store.account.mayRelieveFollowers(now: 2))
    store.measure(data: 150)
    #expect(store.account.mayRelieveFollowers(now: 2))
    #expect(!store.account.mayRelieveFollowers(now: 2_000_000_000))
  }

  @Test func clientsThatDoNotReadGiveWayBeforeWritesAreRefused() {
    var store = Process(evicts: false)
    store.measure(data: 200, more: 40)
    #expect(store.account.holdsWrites && !store.account.awaitsReaders(now: 2))
    store.measure(data: 199, more: 41, after: 1)
    #expect(store.account.awaitsReaders(now: 1_000_000_001) && store.account.level == .enough)
  }

  /// As after FLUSHALL.
  @Test func keysThatAreFreedInTheBackgroundAreNotLasting() {
    var store = Process(evicts: false)
    store.facts.isQuiet = true
    store.measure(data: 210)
    store.measure(data: 0, more: 210, after: 0.1)
    #expect(store.account.mayEverFit(100 << 20))
  }

  /// The process does not become smaller when keys are deleted.
  @Test func aLargeProcessDoesNotLoseAllKeys() {
    var cache = Process(evicts: true)
    cache.measure(data: 210, free: 23)
    #expect(cache.dataMax == 204)
    for _ in 0..<100 { cache.measure(data: 204, free: 29, after: 0.1) }
    #expect(cache.dataMax == 204 && !cache.account.holdsWrites)
  }

  @Test func aCacheAboveItsLimitLetsWritesWaitWhileItEvicts() {
    var cache = Process(evicts: true)
    for data in stride(from: 500, to: 220, by: -10) {
      cache.measure(data: data, after: 1)
      #expect(cache.account.holdsWrites && cache.account.level == .enough)
    }
    cache.measure(data: 200)
    #expect(!cache.account.holdsWrites && cache.dataMax == 210)
  }

  @Test func onlyTheDataMakesANodeRefuseAtOnce() {
    var store = Process(evicts: false)
    store.measure(data: 217, more: 20)
    #expect(store.account.holdsWrites && store.account.level == .enough)
    store.measure(data: 219)
    #expect(store.account.level == .low)
    // Deleted keys leave free memory in the process.
    store.measure(data: 200, free: 19)
    #expect(store.account.level == .enough && store.account.report?.available == 18 << 20)
  }

  /// The old values of a snapshot leave free memory between the keys, which the next ones reuse.
  @Test func overwritingDuringSnapshotsMakesNoNodeRefuse() {
    var store = Process(evicts: false)
    store.measure(data: 215)
    store.facts.isRetaining = true
    for _ in 0..<30 { store.measure(data: 215, more: 10, after: 1) }
    #expect(store.account.level == .enough && store.account.report?.available == 3 << 20)
    store.facts.isRetaining = false
    store.measure(data: 215, free: 18, after: 0.1)
    #expect(store.account.level == .enough && !store.account.holdsWrites)
  }

  @Test(arguments: [false, true]) func writesDoNotWaitForever(isRetaining: Bool) {
    var store = Process(evicts: false)
    store.facts.isRetaining = isRetaining
    store.measure(data: 150, more: 99)
    store.measure(data: 150, more: 99, after: isRetaining ? 30 + 18 - 1 : 3)
    #expect(store.account.level == .enough)
    store.measure(data: 150, more: 99, after: 1)
    #expect(store.account.level == .low)
  }

  @Test func writesWaitForTheMemoryOfASnapshotThatHasJustEnded() {
    var cache = Process(evicts: true)
    cache.facts.isRetaining = true
    cache.measure(data: 150, more: 99)
    cache.facts.isRetaining = false
    cache.measure(data: 150, more: 99, after: 10)
    #expect(cache.account.level == .enough && cache.account.holdsWrites)
    cache.measure(data: 150, more: 99, after: 4)
    #expect(cache.account.level == .low)
  }

  @Test func aReservationLastsUntilItsEntryIsAppliedAndMeasured() {
    var store = Process(evicts: false)
    store.measure(data: 200)
    store.account.reserve(34 << 20)
    store.facts.lastIndex = LogIndex(7)
    store.measure(data: 200)
    #expect(store.account.holdsWrites)
    store.facts.applied = LogIndex(7)
    store.measure(data: 200)
    #expect(!store.account.holdsWrites)
  }

  @Test(arguments: [false, true]) func holesCostKeysUnlessTheyAreCompacted(isCompacted: Bool) {
    var cache = Process(evicts: true)
    cache.returnsFreeMemory = isCompacted
    for _ in 0..<10 { cache.measure(data: 200, free: 45, after: 0.1) }
    #expect(cache.account.holdsWrites && (cache.dataMax == 210) == isCompacted)
  }

  @Test(arguments: [false, true]) func someShortWritesPassThoseThatWaitForEviction(evicts: Bool) {
    var process = Process(evicts: evicts)
    process.measure(data: 200)
    while !process.account.holdsWrites { process.account.reserve(entry: 100 << 10) }
    // This one was admitted in the same turn.
    process.account.reserve(entry: 100 << 10)
    process.facts.lastIndex = LogIndex(9)
    process.measure(data: 200)
    var passed = 0
    while process.account.passingWriteBytes > 0 {
      process.account.reserve(entry: 1_024)
      passed += 1
    }
    #expect(passed == (evicts ? 64 : 0))
  }

  @Test func shortWritesPassWhileASnapshotFillsTheProcess() {
    var cache = Process(evicts: true)
    cache.measure(data: 200)
    cache.facts.isRetaining = true
    cache.measure(data: 200, more: 36)
    #expect(cache.account.isProcessFull && cache.account.passingWriteBytes > 0)
    cache.measure(data: 200, more: 40)
    #expect(cache.account.passingWriteBytes == 0)
  }

  @Test func aCacheEvictsMoreAndMoreForALargeRequest() {
    var cache = Process(evicts: true)
    cache.facts.lacking = 8 << 20
    var sizes = [210]
    for _ in 0..<4 {
      cache.measure(data: sizes[sizes.count - 1], free: 210 - sizes[sizes.count - 1], after: 0.1)
      sizes.append(cache.dataMax)
    }
    #expect(sizes == [210, 206, 202, 198, 192] && cache.account.awaitsFreeMemory)
    cache.facts.lacking = 0
    cache.measure(data: 192)
    #expect(cache.dataMax == 210)
  }

  /// Only a new low is progress, or other writes could keep a request waiting for ever.
  @Test func evictionsForALargeRequestAreProgressAndStopNoOtherWrite() {
    var cache = Process(evicts: true)
    cache.measure(data: 210)
    cache.facts.lacking = 40 << 20
    for (data, isProgress) in [(209, true), (209, false), (210, false), (209, false), (205, true)] {
      cache.measure(data: data, free: 210 - data, after: 0.1)
      #expect(cache.account.isFreeingForRequests == isProgress)
      #expect(cache.dataMax < 200 && !cache.account.holdsWrites)
    }
  }

  /// The process is 1 MiB too large, which is less than the requests that wait for that reason.
  @Test(arguments: [true, false]) func aCacheMakesRoomForWritesThatWait(isLeader: Bool) {
    var cache = Process(evicts: true)
    (cache.facts.isLeader, cache.facts.requests) = (isLeader, 2 << 20)
    cache.measure(data: 150, more: 2, free: 83, after: 1)
    #expect(
      cache.account.holdsWrites && cache.dataMax > 150 && cache.account.allowance.lacking == 0)
    cache.measure(data: 150, more: 2, free: 83, after: 0.3)
    #expect(cache.dataMax < 150 && cache.account.allowance.lacking > 1 << 20)
    cache.measure(data: 149, more: 2, free: 82, after: 0.1)
    #expect(!cache.account.holdsWrites && cache.account.allowance.lacking == 0)
    // The writes that have waited use up that room at once.
    cache.measure(data: 150, more: 2, free: 83, after: 0.01)
    #expect(cache.dataMax < 150)
  }

  @Test func aProcessGetsTimeToShrinkAfterALargeEviction() {
    var cache = Process(evicts: true)
    cache.facts.isLeader = false
    for _ in 0..<2 { cache.measure(data: 400, after: 0.3) }
    #expect(cache.account.allowance.lacking > 150 << 20)
    cache.measure(data: 200, free: 200, after: 0.01)
    #expect(cache.account.allowance.lacking == 0 && cache.account.awaitsFreeMemory)
  }

  /// Connections, for example. A busy node cannot tell them from copies of requests at first.
  @Test func memoryThatStaysBecomesLasting() {
    var cache = Process(evicts: true)
    cache.measure(data: 100, more: 10, after: 1)
    #expect(cache.dataMax == 209)
    for _ in 0..<30 { cache.measure(data: 100, more: 10, after: 1) }
    #expect(cache.dataMax == 200)
  }
}
