import KVBackup
import KVBasics
import KVShardMap
import Testing

struct BackupDifferenceTests {
  /// What a node says of `entries` to somebody who knows of `since` changes, in pieces.
  private func answers(_ entries: [BackupEntry], since: UInt64, pieces: Int) -> [[UInt8]] {
    (0..<pieces).map { piece in
      var writer = ByteWriter()
      for entry in entries[entries.count * piece / pieces..<entries.count * (piece + 1) / pieces] {
        let record =
          entry.modified > since
          ? BackupRecord.entry(entry)
          : .kept(key: entry.key, modified: entry.modified, deadline: entry.deadline)
        record.write(into: &writer)
      }
      return writer.bytes
    }
  }

  private func records(_ bytes: [UInt8]) throws -> [BackupRecord] {
    var reader = ByteReader(bytes)
    var records: [BackupRecord] = []
    while !reader.isAtEnd { records.append(try BackupRecord(from: &reader)) }
    return records
  }

  /// Random shards that change at random: the chain gives the newest state, whatever changed.
  @Test func chainOfRandomChangesGivesTheNewestState() throws {
    var random = SeededGenerator(seed: 3)
    for _ in 0..<12 {
      var changes: UInt64 = 0
      var state: [[UInt8]: BackupEntry] = [:]
      var volumes: [StoredFiles] = []
      for backup in 1...UInt64(random.next(in: 2..<5)) {
        let since = changes
        for _ in 0..<random.next(in: 0..<40) {
          changes += 1
          let key = Array("k\(random.next(in: 0..<30))".utf8)
          state[key] =
            random.chance(0.4)
            ? nil
            : BackupEntry(
              key: key, value: Array("v\(changes)".utf8), version: changes, modified: changes)
        }
        // As when a shard came to a group with another clock.
        if random.chance(0.3), let key = state.keys.min(by: { $0.lexicographicallyPrecedes($1) }) {
          state[key]?.deadline += 5
        }
        let now = state.keys.sorted { $0.lexicographicallyPrecedes($1) }.compactMap { state[$0] }
        var written: [BackupRecord] = now.map { .entry($0) }
        if backup > 1 {
          var opened: [BackupVolume] = []
          for files in volumes { opened.append(try BackupVolume(files)) }
          var difference = BackupDifference(
            from: try BackupChain(opened).entries(of: ShardID(1)))
          var writer = ByteWriter()
          let pieces = answers(now, since: since, pieces: 3)
          for (index, piece) in pieces.enumerated() {
            try difference.take(piece, isLast: index == pieces.count - 1, into: &writer)
          }
          written = try records(writer.bytes)
          #expect(difference.keys == now.count)
          #expect(difference.entries + difference.removed == written.count)
          #expect(written.count <= Int(changes - since) + 1)
        }
        volumes.append(
          Samples.backup(backup, on: backup > 1 ? backup - 1 : nil, written, all: now))
        #expect(try Samples.read(volumes) == now)
      }
    }
  }

  /// The chain is of another cluster's life, as after a group was made anew from old files.
  @Test func backupThatDoesNotFitIsRefused() throws {
    let all = Samples.entries(5)
    let full = Samples.backup(1, all.map { .entry($0) }, all: all)
    var other = all
    other[2].modified = 2
    let chain = try BackupChain([BackupVolume(full)])
    var difference = BackupDifference(from: chain.entries(of: ShardID(1)))
    var writer = ByteWriter()
    #expect(throws: BackupFault.self) {
      try difference.take(answers(other, since: 9, pieces: 1)[0], isLast: true, into: &writer)
    }
  }
}
