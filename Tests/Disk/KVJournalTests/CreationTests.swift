import KVBasics
import KVJournal
import KVShardMap
import KVSimulation
import Testing

/// Folders that are created by the first of many equal starts.
struct CreationTests {
  /// A new replica in the same folder.
  private let other: ReplicaIdentity = {
    var other = identity
    other.replica = ReplicaID(rawValue: 99)
    return other
  }()

  /// Interrupts the creation after each step, by a crash and by a power cut, and starts again.
  private func interrupt(
    _ new: ReplicaIdentity, on start: SimulatedDisk, expecting stages: Set<FolderStage>
  ) throws {
    let effects = Journal.create(new, settings: smallSegments, replacing: start.fileNames)
    for count in 0...effects.count {
      var crashed = start
      try crashed.perform(Array(effects.prefix(count)))
      for var disk in [crashed, crashed.afterLosingEverythingUnsynced()] {
        let stage = FolderStage(disk.fileNames)
        #expect(count == effects.count ? stage == .complete : stages.contains(stage))
        if stage != .complete {
          try disk.perform(
            Journal.create(new, settings: smallSegments, replacing: disk.fileNames))
        }
        #expect(FolderStage(disk.fileNames) == .complete)
        #expect(try disk.recovered().identity == new)
      }
    }
  }

  @Test func interruptedCreationBeginsAgain() throws {
    try interrupt(identity, on: SimulatedDisk(), expecting: [.empty, .unfinished, .complete])
  }

  @Test func supersededFolderStaysSoUntilItIsReplaced() throws {
    var disk = try SimulatedDisk.formatted()
    try disk.perform(Journal.supersede)
    try interrupt(other, on: disk, expecting: [.superseded, .complete])
  }

  @Test func filesOfOthersAreNotReplaced() {
    #expect(FolderStage(["notes.txt"]) == .foreign("notes.txt"))
    #expect(FolderStage(["identity-copy", "wal-0000000000000001.log"]) == .complete)
  }
}
