import KVAdmin
import KVBasics
import KVMachines
import KVMetrics
import KVRaftMessages
import KVShardMap
import KVWire
import Raft

/// A node with a value for every metric.
enum SampleNode {
  private static let ids = (1...3).map { ReplicaID(rawValue: UInt64($0) * 0x1111_1111_1111_1111) }

  static func leader() -> NodeReading {
    var reading = NodeReading(status: status(), measures: measures(), version: "1.4.0")
    reading.shards = shards()
    var overview = MachineOverview(settings: PlannerSettings(), isManaged: true)
    overview.machines = [
      .init(
        id: MachineID(rawValue: 1), name: "10.0.0.1", address: "10.0.0.1:7100", zone: "a",
        state: .steady, capacity: 2)
    ]
    reading.status.machines = overview.encoded()
    reading.waiting.commit = 3
    reading.diskReserve = 256 << 20
    reading.redis = redis()
    (reading.etcd.calls, reading.etcd.watchers, reading.etcd.leases) = (310, 4, 2)
    reading.transactions = TransactionReading()
    reading.transactions?.oldestLockSeconds = 0.004
    reading.process = process()
    return reading
  }

  private static func process() -> ProcessReading {
    var process = ProcessReading()
    process.processorSeconds = 12.75
    process.residentBytes = 90 << 20
    (process.openFiles, process.openFilesMax) = (41, 1_024)
    process.startedSeconds = 1_797_000_000.25
    return process
  }

  private static func status() -> NodeStatus {
    func summary(_ shard: Int, _ status: ShardStatus, isOwned: Bool = true) -> ShardSummary {
      ShardSummary(
        shard: ShardID(shard), status: status, isOwned: isOwned, keys: 100 * shard,
        bytes: 25_600 * shard)
    }
    var status = NodeStatus(
      cluster: ClusterID(rawValue: 0x32F3_F63B_4079_6264), group: GroupID(2), replica: ids[0],
      role: .leader
    ) { status in
      status.term = Term(7)
      status.leader = ids[0]
      status.firstIndex = LogIndex(900)
      status.lastIndex = LogIndex(1_000)
      status.commitIndex = LogIndex(998)
      status.appliedIndex = LogIndex(997)
      status.snapshotIndex = LogIndex(899)
      status.journalBytes = 32 << 20
      status.snapshotBytes = 9 << 20
      status.configuration = ConfigNumber(12)
      // The address of the third is not known.
      status.replicas = ids.prefix(2).enumerated().map {
        ReplicaAddress(id: $0.element, peer: "10.0.0.\($0.offset + 1):7121")
      }
      status.voters = ids
      status.followers = [
        NodeStatus.Follower(replica: ids[1], match: LogIndex(998), silentMilliseconds: 20),
        NodeStatus.Follower(replica: ids[2], match: LogIndex(640), silentMilliseconds: 41_500),
      ]
      status.shards = [
        summary(5, .settled), summary(6, .gcing), summary(7, .pulling),
        summary(8, .bePulling, isOwned: false),
      ]
      status.counters = counters.map { NodeStatus.Counter(name: $0.key, value: $0.value) }
      status.disk = NodeStatus.Disk(free: 40 << 30, total: 100 << 30, room: .enough)
      status.memory = .sample
      status.clock = NodeStatus.Clock(group: 1_797_000_100_000, machines: 1_797_000_101_500)
      status.agreement = NodeStatus.Agreement(
        index: LogIndex(990), agreeing: 1, differed: 1, isSplit: false)
      status.level = .one
      status.knownLevel = .two
    }
    status.peers = [.init(replica: ids[1], silentMilliseconds: 400)]
    status.copies = [
      NodeStatus.CopyReport(
        shard: ShardID(9), from: GroupID(1), bytes: 3 << 20, total: 8 << 20, rate: 1 << 20),
      NodeStatus.CopyReport(
        shard: ShardID(10), from: GroupID(1), bytes: 0, total: 0, rate: 0, obstacle: "waits"),
    ]
    return status
  }

  private static let counters: KeyValuePairs<String, UInt64> = [
    "connections": 12, "contradictions": 0, "damagedFiles": 0, "elections": 2, "followerReads": 30,
    "leaderships": 1,
    "leaseReads": 4_000, "longestRecentTurnMicroseconds": 2_500, "messagesReceived": 9_000,
    "messagesSent": 9_100, "scrubs": 3, "snapshotsMade": 4, "snapshotsReceived": 1,
    "snapshotsWithoutRoom": 0, "statesAgreed": 55, "statesDiffered": 1,
  ]

  private static func measures() -> NodeMeasures {
    var measures = NodeMeasures()
    for step in 0..<100 {
      let time = UInt64(step) * 90_000
      measures.requests.record(.put, .ok, nanoseconds: 2_000_000 + time)
      measures.requests.record(.get, .ok, nanoseconds: time)
      measures.commits.record(nanoseconds: 1_900_000 + time)
      measures.syncs.record(nanoseconds: 800_000 + time)
      measures.readIndexes.record(nanoseconds: time)
    }
    measures.program.commit = "495c0cf4aecd"
    measures.program.certificateExpiry = 1_799_000_000
    measures.requests.record(.put, .outcomeUnknown, nanoseconds: 3_000_000_000)
    measures.roundTrips.sent(upTo: LogIndex(998), to: ids[1], now: 1_000_000)
    measures.roundTrips.matched(LogIndex(998), by: ids[1], now: 1_700_000)
    measures.roundTrips.sent(upTo: LogIndex(1_000), to: ids[2], now: 1_000_000)
    return measures
  }

  private static func shards() -> ShardMeasures {
    var shards = ShardMeasures(shardCount: 64)
    for step in 0..<100 {
      shards.countWrite(ShardID(5), bytes: 256)
      shards.countRead(ShardID(step % 2 + 5), bytes: 256)
    }
    shards.noteBackup(of: ShardID(6), at: 1_796_990_000_500)
    shards.record(
      FinishedMove(shard: ShardID(6), number: ConfigNumber(12), duration: 793, pause: 3))
    return shards
  }

  private static func redis() -> RedisReading {
    var redis = RedisReading()
    (redis.clients, redis.clientsMax) = (25, 10_000)
    (redis.connections, redis.refusedConnections) = (130, 4)
    (redis.commands, redis.protocolErrors) = (120_000, 1)
    (redis.receivedBytes, redis.sentBytes) = (9_000_000, 30_000_000)
    // One more than are shown.
    redis.busiest = (1...11).map {
      RedisReading.BusyHost(host: "10.0.1.\($0)", commands: UInt64(5_000 / $0))
    }
    return redis
  }
}

extension MetricsPage {
  var text: String { String(decoding: bytes, as: UTF8.self) }
}

extension NodeStatus.Memory {
  fileprivate static var sample: Self {
    var memory = Self(used: 900 << 20, limit: 1 << 30, room: .low)
    memory.uses = NodeStatus.MemoryUses(
      data: 880 << 20, log: 1 << 20, requests: 2 << 20, answers: 3 << 20, temporary: 4 << 20,
      other: 5 << 20, free: 5 << 20)
    return memory
  }
}
