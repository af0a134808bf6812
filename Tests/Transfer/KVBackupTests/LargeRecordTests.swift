import KVBackup
import KVBasics
import KVShardMap
import ShardKV
import Testing

/// Records that are too large to stay in memory while other shards are read.
struct LargeRecordTests {
  private static func entries(seed: UInt64) -> [BackupEntry] {
    var random = SeededGenerator(seed: seed)
    func bytes() -> [UInt8] {
      let count = [5, 5, 700_000, 1 << 20, 3 << 20][random.next(in: 0..<5)]
      return [UInt8](repeating: UInt8(random.next(in: 0..<256)), count: count)
    }
    return Samples.entries(8).map { entry in
      var entry = entry
      entry.value = bytes()
      if random.chance(0.3) { (entry.kind, entry.more) = (.list, [bytes(), bytes()]) }
      return entry
    }
  }

  @Test(arguments: 1...4 as ClosedRange<UInt64>) func theyAreReadAgain(seed: UInt64) throws {
    let (old, new) = (Self.entries(seed: seed), Self.entries(seed: seed + 9))
    let all = old.prefix(3) + new[3..<6] + old.suffix(2)
    let full = Samples.backup(1, old.map { .entry($0) }, all: old, blockCount: 4)
    let next = Samples.backup(2, on: 1, new[3..<6].map { .entry($0) }, all: Array(all))
    let isSame = try Samples.read([full, next]) == Array(all)
    #expect(isSame)
  }

  @Test func partsOfCollectionsComeOneByOne() throws {
    var list = Samples.entry("a", "head")
    (list.kind, list.more) = (.list, [[1], [2], [3]])
    let all = [list, Samples.entry("c", "")]
    let files = Samples.backup(1, all.map { .entry($0) }, all: all)
    var entries = try BackupChain([BackupVolume(files)]).entries(of: ShardID(1))
    #expect(try entries.nextKey()?.more == [] && entries.nextPart() == [1])
    #expect(try entries.nextKey() == all[1] && entries.nextPart() == nil)
    #expect(try entries.nextKey() == nil)
  }
}
