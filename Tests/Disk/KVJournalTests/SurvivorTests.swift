import KVBasics
import KVRaftMessages
import KVShardMap
import KVSimulation
import Raft
import Testing

@testable import KVJournal

/// A replica that is made its whole group.
struct SurvivorTests {
  private static let address = ReplicaAddress(
    id: ReplicaID(rawValue: 99), peer: "a:1", redis: "a:2")

  private let survivor = Survivor(
    address: address, incarnation: Incarnation(rawValue: 5), former: [identity.replica],
    lost: [identity.members[1]], last: EntryID(index: LogIndex(9), term: Term(1)),
    madeAt: 1_700_000_000_000, term: Term(1_000_000_000),
    membership: Membership(voters: [address.id], contexts: [address.id: [1, 2, 3]]))

  /// A folder with nine entries, and as it is once it was decided.
  private func folder() throws -> SimulatedDisk {
    var disk = try SimulatedDisk.formatted()
    var journal = try disk.recovered().journal
    journal.append(
      hardState: HardState(term: Term(1), vote: ReplicaID(rawValue: 14)),
      entries: (1...9).map { entry($0, term: 1) })
    try disk.flush(&journal)
    return disk
  }

  private func check(_ recovery: Recovery) {
    #expect(recovery.identity.replica == Self.address.id)
    #expect(recovery.identity.members == [Self.address])
    #expect(recovery.survivor?.stage == .behind)
    #expect(recovery.state.entries.count == 10)
    #expect(recovery.state.entries.last?.kind == .membership)
    #expect(recovery.state.entries.last?.term == survivor.term)
    #expect(recovery.membership == survivor.membership)
    #expect(recovery.state.hardState == HardState(term: survivor.term, vote: Self.address.id))
    #expect(recovery.state.trust.cause == nil)
  }

  @Test func isReadAsItWasWritten() throws {
    let bytes = survivor.encoded()
    #expect(try Survivor.decode(bytes) == survivor)
    for count in bytes.indices {
      #expect(throws: Envelope.Problem.self) { try Survivor.decode(Array(bytes[..<count])) }
    }
    for place in bytes.indices {
      var damaged = bytes
      damaged[place] ^= 4
      #expect(throws: Envelope.Problem.self) { try Survivor.decode(damaged) }
    }
  }

  /// Whenever it is interrupted, the next start ends it, and once it is done nothing is left to do.
  @Test func isMadeOnceHoweverOftenItIsInterrupted() throws {
    var decided = try folder()
    try decided.perform(survivor.effects)
    let first = try decided.recovered()
    let effects = first.repairs + first.syncs
    for count in 0...effects.count {
      var disk = decided
      try disk.perform(Array(effects[..<count]))
      for _ in 0..<2 {
        let recovery = try disk.recovered()
        check(recovery)
        try disk.perform(recovery.repairs + recovery.syncs)
      }
      var journal = try disk.recovered().journal
      try disk.append([entry(11, term: 1_000_000_001)], to: &journal)
      let later = try disk.recovered()
      #expect(later.state.entries.count == 11)
      #expect(later.repairs.isEmpty)
    }
  }

  /// What the log lost by damage was given up with the others; but damage that comes later is
  /// refused, as of each group of one.
  @Test func damageIsBearableOnceOnly() throws {
    var disk = try folder()
    let name = FileNames.segment(1)
    let size = disk.contents(of: name)?.count ?? 0
    disk.flipBit(of: name, at: 8 * (SegmentHeader.size + 200))
    #expect(size > SegmentHeader.size + 200)
    try disk.perform(survivor.effects)
    let recovery = try disk.recovered()
    #expect(recovery.state.trust.cause == nil && recovery.state.entries.last?.kind == .membership)
    try disk.perform(recovery.repairs + recovery.syncs)
    var journal = try disk.recovered().journal
    for index in 1...3 {
      let next = journal.last.index.rawValue + 1
      try disk.append([entry(next, term: 1_000_000_001, seed: UInt8(index))], to: &journal)
    }
    let newest = try #require(disk.fileNames.last { FileNames.segmentID($0) != nil })
    disk.flipBit(of: newest, at: 8 * (SegmentHeader.size + 60))
    #expect(throws: RecoveryError.self) { try disk.recovered() }
  }

  /// Files of anybody else are as foreign as ever.
  @Test func foldersOfOthersStayForeign() throws {
    var disk = try folder()
    var other = survivor
    other.former = [ReplicaID(rawValue: 77)]
    try disk.perform(other.effects)
    #expect(throws: RecoveryError.foreign(file: FileNames.segment(1))) { try disk.recovered() }
  }

  @Test func inspectionSaysWhoseItIs() throws {
    var disk = try folder()
    try disk.perform(survivor.effects)
    let recovery = try disk.recovered()
    try disk.perform(recovery.repairs + recovery.syncs)
    let report = try JournalReport(disk.reader, settings: smallSegments)
    #expect(report.findings.isEmpty)
    #expect(report.identity?.replica == Self.address.id)
    #expect(report.others.contains { $0.kind == .survivor })
  }
}
