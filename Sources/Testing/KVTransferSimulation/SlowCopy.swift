import KVBasics
import KVShardMap
import KVSimulation
import KVTransfers

/// A command whose only fault is its reader, which pauses for longer than any time limit of the
/// command or the nodes. That must cost nothing but time.
enum SlowCopy: CaseIterable {
  case backup, backupShardByShard, export, exportKeyByKey, exportRDB

  private static let pauseMilliseconds = 65_000

  /// Throws if the command fails, gives up its moment, or reads a shard twice.
  func run(in world: TransferWorld) throws {
    let (client, command) = try world.startCommand()
    // A backup writes when a shard is complete, so the others are under way at its first write. An
    // export writes each piece.
    var reader = SlowReader(
      seed: world.random.next(), pauseMilliseconds: Self.pauseMilliseconds,
      after: self == .backup || self == .backupShardByShard ? 0...0 : 1...5)
    command.outputDelay = {
      world.writeOnce()
      return reader.nextDelay()
    }
    var backup = BackupJob(client, of: ClusterID(rawValue: 1)) { _, _ in }
    backup.consistency = self == .backup ? .oneMoment : .shardByShard
    var export = ExportJob(client) { _ in }
    switch self {
    case .backup, .backupShardByShard: _ = try backup.run()
    case .export, .exportKeyByKey: try export.run(.jsonl, prefersOneMoment: self == .export)
    case .exportRDB: try export.run(.redis)
    }
    command.kill()
    try world.endFaults()
    guard command.lostShards == 0, command.messages.isEmpty else {
      throw Failure(
        .no, "a slow reader has cost \(self) \(command.lostShards) shards: \(command.messages)")
    }
  }
}
