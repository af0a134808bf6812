import KVBackup
import KVBasics
import KVShardMap

/// The files of a backup in memory.
struct StoredFiles: BackupFiles {
  let place = ""
  var files: [String: [UInt8]] = [:]

  func read(_ name: String, at offset: Int, count: Int) throws(BackupFault) -> [UInt8] {
    guard let bytes = files[name] else { throw BackupFault(name, "it is missing") }
    return Array(bytes.dropFirst(offset).prefix(count))
  }
}

/// Makes backups of one shard as a client does.
enum Samples {
  static let layout = {
    guard let layout = ShardLayout(mapping: .firstByte, shardCount: 2) else {
      fatalError("no layout")
    }
    return layout
  }()

  /// - Parameters:
  ///   - records: of shard 1; shard 0 is empty.
  ///   - all: what the shard has, whichever backup that is in.
  static func backup(
    _ id: UInt64, on base: UInt64? = nil, _ records: [BackupRecord], all: [BackupEntry],
    blockCount: Int = 3, blocksInPart: Int = 2
  ) -> StoredFiles {
    var files = StoredFiles()
    var shard = ShardBackup(
      shard: ShardID(1), group: GroupID(1), identity: GroupIdentity(rawValue: 7))
    shard.keys = all.count
    shard.bytes = all.reduce(0) { $0 + $1.bytes }
    let backup = BackupID(rawValue: id)
    let blocks = stride(from: 0, to: records.count, by: blockCount).map { start in
      var writer = ByteWriter()
      for record in records[start..<min(start + blockCount, records.count)] {
        record.write(into: &writer)
      }
      return writer.bytes
    }
    for start in stride(from: 0, to: blocks.count, by: blocksInPart) {
      var writer = PartWriter(backup: backup, shard: shard.shard, number: shard.parts.count + 1)
      for block in blocks[start..<min(start + blocksInPart, blocks.count)] { writer.add(block) }
      let (part, bytes) = writer.finish()
      files.files[part.name] = bytes
      shard.parts.append(part)
    }
    let manifest = BackupManifest(
      backup: backup, base: base.map { BackupID(rawValue: $0) }, cluster: ClusterID(rawValue: 5),
      layout: layout, configuration: ConfigNumber(3), configurationMadeAt: 900, began: 1_000,
      ended: 2_000, program: "1",
      shards: [
        ShardBackup(shard: ShardID(0), group: GroupID(1), identity: GroupIdentity(rawValue: 7)),
        shard,
      ])
    files.files[BackupManifest.name] = manifest.encoded()
    return files
  }

  static func entry(_ key: String, _ value: String, modified: UInt64 = 1) -> BackupEntry {
    BackupEntry(
      key: Array(key.utf8), value: Array(value.utf8), version: 2, modified: modified,
      deadline: modified % 2 == 0 ? 1_234_567 : 0)
  }

  static func entries(_ count: Int) -> [BackupEntry] {
    (0..<count).map { entry("key \($0 + 100)", "value \($0)", modified: UInt64($0 + 1)) }
  }

  /// All that a chain has of shard 1.
  static func read(_ volumes: [StoredFiles]) throws(BackupFault) -> [BackupEntry] {
    var opened: [BackupVolume] = []
    for files in volumes { opened.append(try BackupVolume(files)) }
    var entries = try BackupChain(opened).entries(of: ShardID(1))
    var found: [BackupEntry] = []
    while let entry = try entries.next() { found.append(entry) }
    return found
  }
}
