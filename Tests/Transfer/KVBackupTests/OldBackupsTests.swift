import KVBackup
import Testing

/// Which backups `--keep` deletes.
struct OldBackupsTests {
  private static let folders = [
    OldBackups.Folder(name: "week-1", ended: [10, 11, 12]),
    OldBackups.Folder(name: "week-2", ended: [20, 21, 22]),
    OldBackups.Folder(name: "week-3", ended: [30, 31]),
  ]

  private static func superfluous(_ count: Int, current: String = "week-3") -> [String] {
    OldBackups.superfluous(among: folders, keeping: count, and: current)
  }

  /// An incremental backup needs all earlier ones in its folder.
  @Test func foldersAreDeletedAsAWhole() {
    #expect(Self.superfluous(1) == ["week-1", "week-2"])
    #expect(Self.superfluous(2) == ["week-1", "week-2"])
    #expect(Self.superfluous(3) == ["week-1"])
    #expect(Self.superfluous(5) == ["week-1"])
    #expect(Self.superfluous(6) == [])
    #expect(Self.superfluous(100) == [])
  }

  /// The clock of the machine may have been wrong.
  @Test func newBackupIsKeptWhateverItsTime() {
    #expect(Self.superfluous(2, current: "week-1") == ["week-2"])
  }
}
