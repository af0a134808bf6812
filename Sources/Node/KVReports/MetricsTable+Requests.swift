import KVAdmin
import KVMetrics

extension MetricsTable {
  static let requests = [
    NodeMetric(
      "shardkv_requests_total", .counter, "Answered requests, by operation and result.",
      labels: ["operation", "result"]
    ) { reading in
      let requests = reading.measures.requests
      return requests.operations.flatMap { operation in
        RequestResult.allCases.map {
          Sample(Double(requests.count(operation, $0)), operation.name, $0.name)
        }
      }
    },
    NodeMetric(
      "shardkv_request_duration_seconds", .histogram,
      "Time from a request to its answer, for requests that were carried "
        + "out.", labels: ["operation"]
    ) { reading in
      let requests = reading.measures.requests
      return requests.operations.map { Sample(requests.latencies(of: $0), $0.name) }
    },
    NodeMetric(
      "shardkv_requests_waiting", .gauge,
      "Requests without an answer, by what they wait for.", labels: ["for"]
    ) { reading in
      let waiting = reading.waiting
      return [
        Sample(Double(waiting.commit), "commit"), Sample(Double(waiting.readIndex), "read_index"),
        Sample(Double(waiting.shard), "shard"), Sample(Double(waiting.leader), "leader"),
      ]
    },
  ]

  static let redis = [
    NodeMetric("shardkv_redis_clients", .gauge, "Connected Redis clients.") {
      $0.redis.map { Double($0.clients) }
    },
    NodeMetric("shardkv_redis_clients_max", .gauge, "The most Redis clients that may be connected.")
    {
      $0.redis.map { Double($0.clientsMax) }
    },
    NodeMetric(
      "shardkv_redis_connections_total", .counter,
      "Connections of Redis clients, accepted and refused.",
      labels: ["result"]
    ) { reading in
      guard let redis = reading.redis else { return [] }
      let accepted = redis.connections - min(redis.connections, redis.refusedConnections)
      return [
        Sample(Double(accepted), "accepted"), Sample(Double(redis.refusedConnections), "refused"),
      ]
    },
    NodeMetric("shardkv_redis_commands_total", .counter, "Commands of Redis clients.") {
      $0.redis.map { Double($0.commands) }
    },
    NodeMetric(
      "shardkv_redis_host_commands_per_second", .gauge,
      "Recent commands per second, for the ten hosts that send the most.", labels: ["host"]
    ) { reading in
      (reading.redis?.busiest ?? []).prefix(RedisReading.busiestMax).map {
        Sample(Double($0.commands), $0.host)
      }
    },
    NodeMetric(
      "shardkv_redis_blocked_clients", .gauge, "Redis clients that wait in a blocking command."
    ) { $0.redis.map { Double($0.blockedClients) } },
    NodeMetric("shardkv_redis_subscribers", .gauge, "Redis clients with a subscription.") {
      $0.redis.map { Double($0.subscribers) }
    },
    NodeMetric(
      "shardkv_redis_dropped_connections_total", .counter,
      "Connections of Redis clients that the node has closed, because a client was too slow, idle "
        + "or wrong."
    ) { $0.redis.map { Double($0.droppedConnections) } },
    NodeMetric(
      "shardkv_redis_scripts_total", .counter,
      "Scripts that have run here to their end, and scripts that were ended: by SCRIPT KILL, or "
        + "because they needed too much time or memory.", labels: ["result"]
    ) { reading in
      guard let redis = reading.redis else { return [] }
      return [
        Sample(Double(redis.finishedScripts), "finished"),
        Sample(Double(redis.endedScripts), "ended"),
      ]
    },
    NodeMetric(
      "shardkv_redis_script_seconds", .gauge,
      "How long the present scripts have run. Writes wait for those that write."
    ) { $0.redis.map { $0.scriptSeconds } },
    NodeMetric(
      "shardkv_transactions_committed_total", .counter,
      "Requests with keys of several groups that this node has coordinated to their end."
    ) { $0.transactions.map { Double($0.committed) } },
    NodeMetric(
      "shardkv_transactions_failed_total", .counter,
      "Such requests that got an error, and changed nothing."
    ) { $0.transactions.map { Double($0.failed) } },
    NodeMetric(
      "shardkv_transaction_conflicts_total", .counter,
      "Attempts that were aborted because a key was locked or moving, or a group did not answer."
    ) { $0.transactions.map { Double($0.conflicts) } },
    NodeMetric(
      "shardkv_transaction_locked_keys", .gauge,
      "Keys of this group that transactions over several groups have locked."
    ) { $0.transactions.map { Double($0.lockedKeys) } },
    NodeMetric(
      "shardkv_transaction_oldest_lock_seconds", .gauge,
      "The age of the oldest of these locks. Clients of its keys wait."
    ) { $0.transactions.map { $0.oldestLockSeconds } },
    NodeMetric(
      "shardkv_transaction_decisions", .gauge,
      "Transactions that this group has committed, and another group has not confirmed yet."
    ) { $0.transactions.map { Double($0.decisions) } },
    NodeMetric(
      "shardkv_deleted_keys_total", .counter,
      "Keys that were deleted without a client's command: because they had expired, or were "
        + "evicted for lack of memory; from a leader.", labels: ["reason"]
    ) { reading in
      guard let redis = reading.redis else { return [] }
      return [
        Sample(Double(redis.expiredKeys), "expired"), Sample(Double(redis.evictedKeys), "evicted"),
      ]
    },
    NodeMetric(
      "shardkv_redis_protocol_errors_total", .counter, "Invalid requests of Redis clients."
    ) { $0.redis.map { Double($0.protocolErrors) } },
    NodeMetric(
      "shardkv_redis_received_bytes_total", .counter,
      "Bytes received from Redis clients."
    ) {
      $0.redis.map { Double($0.receivedBytes) }
    },
    NodeMetric("shardkv_redis_sent_bytes_total", .counter, "Bytes sent to Redis clients.") {
      $0.redis.map { Double($0.sentBytes) }
    },
  ]
}
