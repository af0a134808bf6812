import KVBackup
import KVBasics
import KVShardMap
import Testing

struct BackupChainTests {
  @Test func fullBackupGivesAllThatWasWritten() throws {
    let all = Samples.entries(20)
    #expect(try Samples.read([Samples.backup(1, all.map { .entry($0) }, all: all)]) == all)
  }

  @Test func emptyShardHasNoFiles() throws {
    let files = Samples.backup(1, [], all: [])
    #expect(files.files.count == 1)
    #expect(try Samples.read([files]).isEmpty)
  }

  @Test func incrementalBackupsChangeAddAndRemove() throws {
    let first = Samples.entries(10)
    let changed = Samples.entry("key 103", "other", modified: 20)
    let added = Samples.entry("key 1035", "new", modified: 21)
    var second = first
    second[3] = changed
    second.insert(added, at: 4)
    second.remove(at: 0)
    let third = second.filter { $0.key != added.key }
    let volumes = [
      Samples.backup(1, first.map { .entry($0) }, all: first),
      Samples.backup(
        2, on: 1, [.removed(key: first[0].key), .entry(changed), .entry(added)], all: second),
      Samples.backup(3, on: 2, [.removed(key: added.key)], all: third),
    ]
    #expect(try Samples.read(Array(volumes.prefix(2))) == second)
    #expect(try Samples.read(volumes) == third)
  }

  @Test func missingLinkIsRefused() {
    let all = Samples.entries(3)
    let full = Samples.backup(1, all.map { .entry($0) }, all: all)
    let next = Samples.backup(3, on: 2, [], all: all)
    #expect(throws: BackupFault.self) { try Samples.read([full, next]) }
    #expect(throws: BackupFault.self) { try Samples.read([next]) }
    #expect(throws: BackupFault.self) { try Samples.read([]) }
  }

  /// As where somebody copies files of two backups into one folder.
  @Test func partOfAnotherBackupIsRefused() {
    let all = Samples.entries(20)
    var files = Samples.backup(1, all.map { .entry($0) }, all: all)
    let other = Samples.backup(2, all.map { .entry($0) }, all: all)
    let name = "shard-0001-0002.skb"
    files.files[name] = other.files[name]
    #expect { try Samples.read([files]) } throws: { error in
      (error as? BackupFault)?.file == name && (error as? BackupFault)?.offset == 12
    }
  }

  /// The same shard, backed up twice under one id, has parts that fit by their heads.
  @Test func partOfAnotherMomentIsRefused() {
    let all = Samples.entries(20)
    var files = Samples.backup(1, all.map { .entry($0) }, all: all)
    let other = Samples.entries(20).map { Samples.entry(text($0.key), "else") }
    let name = "shard-0001-0002.skb"
    files.files[name] =
      Samples.backup(1, other.map { .entry($0) }, all: other).files[name]
    #expect { try Samples.read([files]) } throws: { ($0 as? BackupFault)?.file == name }
  }

  @Test func keysOutOfOrderAreRefused() {
    let all = Samples.entries(5)
    let records = all.reversed().map { BackupRecord.entry($0) }
    #expect(throws: BackupFault.self) { try Samples.read([Samples.backup(1, records, all: all)]) }
  }

  @Test func manifestThatPromisesMoreIsRefused() {
    let all = Samples.entries(5)
    let records = all.dropLast().map { BackupRecord.entry($0) }
    #expect(throws: BackupFault.self) { try Samples.read([Samples.backup(1, records, all: all)]) }
  }

  private func text(_ bytes: [UInt8]) -> String { String(decoding: bytes, as: UTF8.self) }
}
