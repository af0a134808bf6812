import KVBackup
import KVBasics
import KVShardMap
import KVSimulation
import Testing

@testable import shardkv_cli

/// Backups of what is left while a group is unavailable.
struct PartialBackupTests {
  private static let group = GroupID(2)

  private struct Stage {
    let lab: LabCluster
    let client: LabClient
    /// The keys by their shard.
    var keys: [String]
    /// The shards of the group that becomes unavailable.
    var shards: [ShardID]

    init() throws {
      let layout = try #require(ShardLayout(mapping: .slots, shardCount: 4))
      var settings = LabCluster.Settings(layout: layout)
      settings.groups = [(GroupID(1), 3), (group, 3)]
      lab = LabCluster(settings)
      client = lab.makeClient()
      try lab.join([GroupID(1), group])
      let configuration = try lab.settledConfiguration()
      shards = (0..<4).map { ShardID($0) }.filter { configuration.owner(of: $0) == group }
      keys = BackupRunTests.tags(layout)
      for key in keys { try client.put(key, "old") }
    }

    func backUp(before: BackupChain? = nil, seed: UInt64) throws -> BackupVolume {
      try BackupRunTests().backUp(
        lab, by: client, before: before, isPartial: true, seed: seed, meanwhile: {})
    }

    func values(_ chain: BackupChain) throws -> [String] {
      try (0..<4).map { shard in
        var entries = chain.entries(of: ShardID(shard))
        return try entries.next().map { String(decoding: $0.value, as: UTF8.self) } ?? ""
      }
    }
  }

  @Test func shardsThatNobodyGivesAreNamed() throws {
    let stage = try Stage()
    stage.lab.stop(Self.group)
    let volume = try stage.backUp(seed: 1)
    #expect(volume.manifest.absent == stage.shards)
    #expect(volume.manifest.shards.filter(\.isMissing).map(\.shard) == stage.shards)
    let expected = (0..<4).map { stage.shards.contains(ShardID($0)) ? "" : "old" }
    #expect(try stage.values(BackupChain([volume])) == expected)
    let names = App.shards(stage.shards)
    #expect(
      App.gaps(of: volume.manifest) == [
        "This backup is incomplete: it lacks \(names), which could not be read.",
        "This backup does not show one moment: its shards were saved one after the other, so it "
          + "can contain a part of a transaction.",
      ])
    // An incremental backup would have nothing to build on.
    #expect(throws: Failure.self) {
      try App.check(
        volume.manifest, fits: stage.lab.query(), of: volume.manifest.cluster)
    }
  }

  @Test func incrementalBackupsKeepWhatTheyCannotRead() throws {
    let stage = try Stage()
    let full = try stage.backUp(seed: 1)
    #expect(full.manifest.shards.filter(\.isMissing).isEmpty)
    for key in stage.keys { try stage.client.put(key, "new") }
    stage.lab.stop(Self.group)
    let second = try stage.backUp(before: BackupChain([full]), seed: 2)
    #expect(second.manifest.absent.isEmpty)
    #expect(second.manifest.shards.filter(\.isMissing).map(\.shard) == stage.shards)
    let expected = (0..<4).map { stage.shards.contains(ShardID($0)) ? "old" : "new" }
    #expect(try stage.values(BackupChain([full, second])) == expected)
    // The next one has everything that has changed since the first.
    stage.lab.start(Self.group)
    _ = try stage.lab.leader(of: Self.group)
    let third = try stage.backUp(before: BackupChain([full, second]), seed: 3)
    #expect(
      try stage.values(BackupChain([full, second, third])) == Array(repeating: "new", count: 4))
  }

  @Test func aReplicaWithoutALeaderGivesWhatItHas() throws {
    let stage = try Stage()
    let leader = try stage.lab.leader(of: Self.group)
    let servers = stage.lab.servers(of: Self.group)
    try stage.lab.run(milliseconds: 500)
    for place in [leader, (leader + 1) % 3] { stage.lab.stop(servers[place]) }
    try stage.lab.run(milliseconds: 2_000)
    let volume = try stage.backUp(seed: 1)
    #expect(volume.manifest.shards.filter(\.isOlder).map(\.shard) == stage.shards)
    #expect(volume.manifest.shards.filter(\.isMissing).isEmpty)
    #expect(try stage.values(BackupChain([volume])) == Array(repeating: "old", count: 4))
    #expect(App.gaps(of: volume.manifest).first?.hasPrefix("The last changes of shard") == true)
  }
}
