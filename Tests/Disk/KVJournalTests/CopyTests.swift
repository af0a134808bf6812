import KVBasics
import KVRaftMessages
import KVShardMap
import KVSimulation
import Raft
import Testing

@testable import KVJournal

/// Folders that were put back from copies.
struct CopyTests {
  private func life() throws -> SimulatedDisk {
    var disk = try SimulatedDisk.formatted()
    var journal = try disk.recovered().journal
    journal.append(
      hardState: HardState(term: Term(2), vote: nil), entries: (1...9).map { entry($0, term: 1) })
    try disk.flush(&journal)
    return disk
  }

  /// One doubt for each time that it is put back; the log goes on.
  @Test func areInDoubtUntilThatIsSettled() throws {
    var disk = try life()
    disk.copySeenAt = 1_700_000_000
    let found = try disk.recovered()
    #expect(found.state.trust.report.isOfCopy && found.state.trust.cause == .tornTail)
    #expect(found.state.entries.count == 9 && found.state.hardState.term == Term(2))
    #expect(found.notes.count == 1 && found.notes[0].contains("restored from a copy"))
    try disk.perform(found.repairs + found.syncs)
    disk.copySeenAt = nil
    let again = try disk.recovered()
    #expect(again.state.trust == found.state.trust && again.repairs.isEmpty)
    disk.copySeenAt = 1_700_000_009
    #expect(try disk.recovered().state.trust.doubts > found.state.trust.doubts)
  }

  /// What is bad in a copy is as if it had never been there: it may have been made meanwhile. Only
  /// where nothing is left the replica does not know its group.
  @Test(arguments: [false, true]) func areNoDamage(isAllLost: Bool) throws {
    var disk = try life()
    var journal = try disk.recovered().journal
    let place = isAllLost ? 200 : Int(journal.journalBytes) + 60
    for index: UInt64 in 10...11 {
      try disk.append([entry(index, term: 2)], to: &journal)
    }
    let name = try #require(disk.fileNames.first { $0.hasPrefix("wal-") })
    disk.flipBit(of: name, at: 8 * place)
    #expect(try disk.recovered().state.trust.cause == .damage)
    disk.copySeenAt = 1
    let found = try disk.recovered()
    #expect(found.state.entries.count == (isAllLost ? 0 : 9) && found.notes.count == 2)
    #expect(found.state.trust.cause == (isAllLost ? .damage : .tornTail))
    #expect(found.state.trust.report.isOfCopy)
  }

  @Test func aPlantedBugTakesThemForTheOriginal() throws {
    var disk = try life()
    disk.copySeenAt = 1
    var settings = smallSegments
    settings.bugs = [.copiedFolderVotes]
    #expect(try disk.recovered(settings).state.trust == Trust())
  }

  /// What the group went on without is kept aside, and its replica votes again when it has what its
  /// group has; any number of them may have to do that.
  @Test func whatIsContradictedIsGivenUp() throws {
    var disk = try life()
    try disk.perform(Journal.orderDiscard(.contradicted))
    for _ in 0..<2 {
      var found = try disk.recovered()
      #expect(found.state.trust.cause == .tornTail && found.state.trust.report.isOfCopy)
      #expect(found.state.entries.isEmpty && found.state.hardState.term == Term(2))
      if found.discarded != nil {
        #expect(found.discarded == .contradicted && found.notes[0].contains("older folders"))
      }
      try disk.perform(found.repairs + found.syncs)
      found = try disk.recovered()
      #expect(found.discarded == nil && found.repairs.isEmpty)
    }
    #expect(disk.fileNames.contains { $0.hasSuffix(Journal.asideSuffix) })
  }
}
