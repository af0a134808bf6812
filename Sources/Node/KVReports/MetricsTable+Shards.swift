import KVAdmin
import KVMetrics
import KVShardMap

// Only leaders report shards, so that sums over all nodes count each shard once.
extension MetricsTable {
  static let shards = [
    NodeMetric(
      "shardkv_shards", .gauge,
      "The number of shards in the cluster; from all nodes except the controllers."
    ) { $0.shards.map { Double($0.shardCount) } },
    NodeMetric(
      "shardkv_shard_served", .gauge,
      "1 while the group serves a shard that it owns, 0 while the shard's data has not arrived; "
        + "from a leader.",
      labels: ["shard"]
    ) { reading in
      reading.ownedShards.map { Sample($0.isServed ? 1 : 0, "\($0.shard)") }
    },
    NodeMetric(
      "shardkv_shard_keys", .gauge,
      "The number of keys in a shard; from a leader.", labels: ["shard"]
    ) {
      $0.ownedShards.map { Sample(Double($0.keys), "\($0.shard)") }
    },
    NodeMetric(
      "shardkv_shard_size_bytes", .gauge, "The size of a shard's keys and values; from a leader.",
      labels: ["shard"]
    ) { reading in
      reading.ownedShards.map { Sample(Double($0.bytes), "\($0.shard)") }
    },
    NodeMetric(
      "shardkv_shard_operations_total", .counter,
      "Clients' reads and writes in a shard; from a leader.", labels: ["shard", "kind"]
    ) { reading in
      reading.ownedShards.flatMap { summary in
        let totals = reading.totals(of: summary)
        return [
          Sample(Double(totals.reads), "\(summary.shard)", "read"),
          Sample(Double(totals.writes), "\(summary.shard)", "write"),
        ]
      }
    },
    NodeMetric(
      "shardkv_shard_traffic_bytes_total", .counter,
      "Bytes of keys and values that clients read and wrote in a shard; from a "
        + "leader.", labels: ["shard"]
    ) { reading in
      reading.ownedShards.map {
        Sample(Double(reading.totals(of: $0).bytes), "\($0.shard)")
      }
    },
    NodeMetric(
      "shardkv_shard_copied_bytes", .gauge,
      "How much the group has copied of a shard that will move to it and that another group still "
        + "serves.",
      labels: ["shard", "source"]
    ) { reading in
      reading.status.copies.map { Sample(Double($0.bytes), "\($0.shard)", "\($0.from)") }
    },
    NodeMetric(
      "shardkv_shard_copy_size_bytes", .gauge,
      "The whole size of a shard that is being copied, at the group that serves it.",
      labels: ["shard", "source"]
    ) { reading in
      reading.status.copies.filter { $0.total > 0 }.map {
        Sample(Double($0.total), "\($0.shard)", "\($0.from)")
      }
    },
    NodeMetric(
      "shardkv_shard_backup_timestamp_seconds", .gauge,
      "When a backup last read a whole shard from this replica, in seconds since 1970; from any "
        + "replica.",
      labels: ["shard"]
    ) { reading in
      guard let shards = reading.shards else { return [] }
      return shards.backups.map { Sample(Double($0.at) / 1_000, "\($0.shard)") }
    },
    NodeMetric(
      "shardkv_shard_move_pause_seconds", .histogram,
      "How long no group served a shard while it moved from this group to another; from a leader.",
      labels: []
    ) { $0.shards.map { [Sample($0.pauses)] } ?? [] },
    NodeMetric(
      "shardkv_shard_move_seconds_total", .counter,
      "The total time that moves of shards from this group to others took; from a leader."
    ) { $0.shards.map { Double($0.moveMilliseconds) / 1_000 } },
  ]
}

extension NodeReading {
  fileprivate var ownedShards: [ShardSummary] {
    status.isLeader ? status.shards.filter(\.isOwned) : []
  }

  fileprivate func totals(of summary: ShardSummary) -> ShardMeasures.Totals {
    shards?[summary.shard] ?? ShardMeasures.Totals()
  }
}
