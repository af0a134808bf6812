import KVBackup
import KVBasics
import KVShardMap
import Testing

@testable import shardkv_cli

struct BackupCheckTests {
  private let identity = GroupIdentity(rawValue: 7)
  private let layout: ShardLayout

  init() throws { layout = try #require(ShardLayout(mapping: .slots, shardCount: 1)) }

  private func configuration(recoveries: UInt64) -> Configuration {
    var configuration = Configuration(layout: layout)
    configuration.groups[GroupID(1)] = GroupRecord(
      identity: identity,
      membershipIndex: GroupRecord.number(ofMembershipAt: 5, recoveries: recoveries), replicas: [])
    return configuration
  }

  /// Numbers of changes that were lost are given again.
  @Test func recoveredGroupNeedsFullBackup() throws {
    var shard = ShardBackup(shard: ShardID(0), group: GroupID(1), identity: identity)
    shard.recoveries = 1
    let last = BackupManifest(
      backup: BackupID(rawValue: 1), base: nil, cluster: ClusterID(rawValue: 1),
      layout: layout, configuration: .zero, configurationMadeAt: 0,
      began: 1, ended: 2, program: "test", shards: [shard])
    try App.check(last, fits: configuration(recoveries: 1), of: ClusterID(rawValue: 1))
    #expect(throws: Failure.self) {
      try App.check(last, fits: configuration(recoveries: 2), of: ClusterID(rawValue: 1))
    }
    // The shard may have moved there and lost changes.
    var other = configuration(recoveries: 1)
    other.groups[GroupID(2)] = other.groups[GroupID(1)]
    #expect(throws: Failure.self) {
      try App.check(last, fits: other, of: ClusterID(rawValue: 1))
    }
  }
}
