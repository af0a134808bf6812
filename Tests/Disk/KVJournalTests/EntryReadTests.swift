import KVBasics
import KVJournal
import KVRaftMessages
import KVSimulation
import Raft
import Testing

/// Entries that are read back while the replica runs.
struct EntryReadTests {
  private func read(_ index: LogIndex, _ journal: Journal, _ disk: SimulatedDisk) throws -> [Entry]
  {
    let place = try #require(journal.readEntries(from: index))
    return Array(Journal.decodeEntries(try disk.read(place), from: index))
  }

  /// Later leaders replace entries, also those of earlier segments.
  @Test(arguments: 1...10) func eachEntryIsFoundBeforeAndAfterAStart(seed: UInt64) throws {
    var random = SeededGenerator(seed: seed)
    var disk = try SimulatedDisk.formatted()
    var journal = try disk.recovered().journal
    var log: [Entry] = []
    for term in 1...30 as ClosedRange<UInt64> {
      if random.chance(0.3) { log.removeLast(random.next(in: 0...min(25, log.count))) }
      let new = (1...random.next(in: 1...12)).map {
        entry(UInt64(log.count + $0), term: term, bytes: random.next(in: 0...300))
      }
      try disk.append(new, to: &journal)
      log += new
    }
    var settings = smallSegments
    settings.recoveredBytesMax = 1_000
    let recovery = try disk.recovered(settings)
    let state = recovery.state
    #expect(state.entries.reduce(0) { $0 + $1.weight } <= 1_000)
    #expect(log.reversed().starts(with: state.entries.reversed()) && !state.entries.isEmpty)
    for one in log {
      #expect(try read(one.index, journal, disk).first == one)
      #expect(try read(one.index, recovery.journal, disk).first == one)
      #expect(state.stored.term(at: one.index) == (state.entries.contains(one) ? nil : one.term))
    }
  }

  @Test func noDamagedEntryIsReturned() throws {
    var disk = try SimulatedDisk.formatted()
    var journal = try disk.recovered().journal
    let log = (1...6).map { entry($0, term: 1) }
    for one in log { try disk.append([one], to: &journal) }
    let bytes = try disk.read(try #require(journal.readEntries(from: LogIndex(1))))
    for place in bytes.indices {
      var damaged = bytes
      damaged[place] ^= 4
      let found = Journal.decodeEntries(damaged, from: LogIndex(1))
      #expect(found.count < log.count && log.starts(with: found), "byte \(place)")
      #expect(log.starts(with: Journal.decodeEntries(Array(bytes[..<place]), from: LogIndex(1))))
    }
  }

  @Test func membershipsStayInMemory() throws {
    var disk = try SimulatedDisk.formatted()
    var journal = try disk.recovered().journal
    var log = (1...40).map { entry($0, term: 1) }
    log[3].kind = .membership
    try disk.append(log, to: &journal)
    var settings = smallSegments
    settings.recoveredBytesMax = 0
    let state = try disk.recovered(settings).state
    #expect(state.entries == [log[39]] && state.storedMemberships == [log[3]])
  }

  @Test func theLogForFollowersIsRemovedLater() throws {
    var disk = try SimulatedDisk.formatted()
    var journal = try disk.recovered().journal
    for index in 1...60 as ClosedRange<UInt64> {
      try disk.append([entry(index, term: 1, bytes: 200)], to: &journal)
    }
    try disk.snapshot(
      &journal, snapshotMetadata(55, term: 1), sections: [[1]], retainLogFrom: LogIndex(1))
    #expect(journal.oldestBase(bytesMax: 0) == LogIndex(55))
    #expect(journal.oldestBase(bytesMax: .max) == .zero)
    #expect(LogIndex(30)..<LogIndex(50) ~= journal.oldestBase(bytesMax: 5_000))
    let before = journal.journalBytes
    journal.dropLog(before: LogIndex(30))
    #expect(journal.journalBytes < before * 2 / 3 && journal.readEntries(from: LogIndex(9)) == nil)
    try disk.flush(&journal)
    #expect(try read(LogIndex(30), journal, disk).first == entry(30, term: 1, bytes: 200))
  }
}
