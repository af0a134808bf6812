import KVBackup
import KVBasics
import KVKeyspace
import KVSavedShards
import KVShardMap
import ShardKV
import Testing

/// Backups whose checksums are right, and whose content is not.
struct ProofTests {
  private func volume(_ entries: [BackupEntry]) throws -> BackupVolume {
    try BackupVolume(Samples.backup(1, entries.map { .entry($0) }, all: entries))
  }

  @Test func keysOfAnotherShardAreDetected() throws {
    let check = BackupCheck(try BackupChain([volume([Samples.entry("b", "in shard 0")])]))
    #expect(check.faults.first?.fault.problem.hasPrefix("shard 1 has the keys of shard 0") == true)
  }

  @Test(arguments: [("key", 0), ("kex", 1)])
  func filesAreComparedWithTheDigestOfTheSource(name: String, faults: Int) throws {
    let saved = try volume([Samples.entry(name, "value")])
    var (manifest, digest) = (saved.manifest, ShardDigest())
    Array("key".utf8).withUnsafeBytes {
      digest.add($0, EntryMarks(version: 2, modified: 1), length: 5)
    }
    manifest.shards[1].digest = digest
    let read = try BackupManifest(encoded: manifest.encoded())
    #expect(BackupCheck(try BackupChain([BackupVolume(read, saved.files)])).faults.count == faults)
    #expect(digest.sum == 2_717_639_571_210_886_872, "stored digests must stay valid")
  }

  @Test func twoStatesOfOneGroupAreNotOneMoment() throws {
    var manifest = try volume([]).manifest
    manifest.isOfOneMoment = true
    #expect(!manifest.mixesMoments)
    manifest.shards[1].logIndex += 1
    #expect(manifest.mixesMoments)
  }

  /// As in the first incremental backup after FLUSHALL.
  @Test func removalsMayExceedOneBlock() throws {
    let padding = [UInt8](repeating: 0, count: 60_000)
    let records = (1_000..<2_500).map { BackupRecord.removed(key: "k\($0)".utf8 + padding) }
    #expect(try Samples.read([Samples.backup(1, records, all: [], blockCount: 1_500)]).isEmpty)
  }
}
