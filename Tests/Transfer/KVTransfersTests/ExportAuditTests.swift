import KVBackup
import KVBasics
import KVClerk
import KVKeyFiles
import KVKeyspace
import KVRDB
import KVRESP
import KVRedisCommands
import KVShardMap
import KVSimulation
import KVStoreRequests
import KVTransfers
import Testing

/// An export notices what its own walk has missed.
struct ExportAuditTests {
  enum Fault: CaseIterable { case none, skippedKey, shortValue, keyDeletedMeanwhile }

  @Test(arguments: ["a", "b"]) func joinedCollectionHasAllElements(second: String) {
    func part(_ member: String) -> [UInt8] { PortableParts(.set([Array(member.utf8)])).value }
    var entry = BackupEntry(key: [1], value: part("a"), version: 1, modified: 1)
    entry.kind = .set
    var writer = ByteWriter()
    BackupRecord.entry(entry).write(into: &writer)
    BackupRecord.more(key: [1], part(second)).write(into: &writer)
    var records = RecordKeys()
    let keys = try? records.take(writer.bytes, isLast: true, clock: 1)
    #expect(keys?.count == (second == "a" ? nil : 1))
  }

  @Test(arguments: Fault.allCases) func walkIsComparedWithTheShard(fault: Fault) throws {
    let layout = try #require(ShardLayout(mapping: .slots, shardCount: 1))
    let lab = LabCluster(LabCluster.Settings(layout: layout))
    try lab.join([GroupID(1)])
    let client = lab.makeClient()
    for key in ["a", "b", "c"] { try client.put(key, "value") }
    var walk = ShardWalk(ShardID(0), prefix: [], detail: .lifetimes, isAudited: true)
    var code = ExitCode.done
    while code == .done, let request = walk.question {
      var result = try client.outcome(of: .store(request, at: ShardID(0))).storeResult().get()
      switch (fault, result) {
      case (.skippedKey, .scanned(let keys, let next)):
        result = .scanned(keys.dropLast(), next: next)
      case (.shortValue, .commands):
        result = .commands(([.bulk("val")] + result.replies.dropFirst()).map { .reply($0) })
      case (.keyDeletedMeanwhile, .scanned):
        _ = try client.outcome(of: .write(key: Array("b".utf8), .delete))
      default: break
      }
      do { try walk.take(result) } catch { code = error.code }
    }
    #expect(code == ([.skippedKey, .shortValue].contains(fault) ? .damagedData : .done))
  }
}
