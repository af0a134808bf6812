import KVAdmin
import KVMetrics

extension MetricsTable {
  static let raft = [
    NodeMetric("shardkv_raft_is_leader", .gauge, "1 while this replica leads its group.") {
      $0.status.isLeader ? 1 : 0
    },
    NodeMetric(
      "shardkv_raft_has_leader", .gauge,
      "1 while this replica knows the leader of its group."
    ) {
      $0.status.leader == nil ? 0 : 1
    },
    NodeMetric(
      "shardkv_raft_term", .gauge,
      "The number of the latest election that this replica knows of."
    ) {
      Double($0.status.term.rawValue)
    },
    NodeMetric(
      "shardkv_raft_elections_started_total", .counter,
      "Elections in which this replica was a candidate."
    ) {
      $0.status.counter("elections")
    },
    NodeMetric(
      "shardkv_raft_leader_changes_total", .counter,
      "How often this replica became leader; the sum over a group is its number of leader changes."
    ) { $0.status.counter("leaderships") },
    NodeMetric(
      "shardkv_raft_voters", .gauge,
      "Voting members of the group, as this replica knows them."
    ) { Double($0.status.voters.count) },
    NodeMetric("shardkv_raft_learners", .gauge, "Members that receive the log but do not vote.") {
      Double($0.status.learners.count)
    },
    NodeMetric(
      "shardkv_raft_tolerated_failures", .gauge,
      "How many more hosts may fail before the group stops; from a leader."
    ) { $0.status.isLeader ? Double($0.status.toleratedFailures) : nil },
    NodeMetric(
      "shardkv_raft_in_doubt", .gauge,
      "1 while the replica's disk may lack acknowledged data, so that it neither votes nor counts "
        + "for majorities."
    ) { $0.status.doubt == nil ? 0 : 1 },
    NodeMetric(
      "shardkv_raft_first_log_index", .gauge,
      "The index of the first entry that is still in the log."
    ) {
      Double($0.status.firstIndex.rawValue)
    },
    NodeMetric("shardkv_raft_last_log_index", .gauge, "The index of the last entry in the log.") {
      Double($0.status.lastIndex.rawValue)
    },
    NodeMetric(
      "shardkv_raft_commit_index", .gauge,
      "The index of the last entry that this replica knows to be committed."
    ) {
      Double($0.status.commitIndex.rawValue)
    },
    NodeMetric(
      "shardkv_raft_applied_index", .gauge,
      "The index of the last entry that this replica has applied."
    ) {
      Double($0.status.appliedIndex.rawValue)
    },
    NodeMetric(
      "shardkv_raft_follower_lag_entries", .gauge,
      "Entries that a follower has not yet confirmed to be on its disk; from a leader.",
      labels: ["follower"]
    ) { reading in
      let status = reading.status
      return status.followers.map { follower in
        let last = max(status.lastIndex, follower.match).rawValue
        return Sample(
          Double(last - follower.match.rawValue), status.address(of: follower.replica))
      }
    },
    NodeMetric(
      "shardkv_raft_follower_silent_seconds", .gauge,
      "Time since a follower's last answer; from a leader.", labels: ["follower"]
    ) { reading in
      reading.status.followers.map {
        Sample(Double($0.silentMilliseconds) / 1_000, reading.status.address(of: $0.replica))
      }
    },
    NodeMetric(
      "shardkv_raft_peer_silent_seconds", .gauge,
      "Time since this replica has heard from another member of its group.", labels: ["peer"]
    ) { reading in
      reading.status.peers.map {
        Sample(Double($0.silentMilliseconds) / 1_000, reading.status.address(of: $0.replica))
      }
    },
    NodeMetric(
      "shardkv_raft_detours", .gauge,
      "Nodes that this one reaches only through another replica of their group."
    ) { Double($0.status.detours.count) },
    NodeMetric(
      "shardkv_raft_round_trip_duration_seconds", .histogram,
      "Time until a follower has received and synced what its leader sends; from a leader.",
      labels: ["follower"]
    ) { reading in
      reading.status.followers.compactMap { follower in
        reading.measures.roundTrips.latencies(of: follower.replica).map {
          Sample($0, reading.status.address(of: follower.replica))
        }
      }
    },
    NodeMetric(
      "shardkv_raft_commit_duration_seconds", .histogram,
      "Time from the proposal of a command until it is committed and applied, on the "
        + "leader.", labels: []
    ) { [Sample($0.measures.commits)] },
    NodeMetric(
      "shardkv_raft_read_index_duration_seconds", .histogram,
      "Time until linearizable reads know the index that they must wait for.", labels: []
    ) { [Sample($0.measures.readIndexes)] },
    NodeMetric(
      "shardkv_raft_reads_total", .counter,
      "Linearizable reads, answered by the leader under its lease, or by a follower that asked the "
        + "leader.",
      labels: ["by"]
    ) { $0.status.samples([("leaseReads", "lease"), ("followerReads", "follower")]) },
    NodeMetric(
      "shardkv_raft_state_comparisons_total", .counter,
      "Comparisons of this replica's state with the group's, by result.",
      labels: ["result"]
    ) { $0.status.samples([("statesAgreed", "equal"), ("statesDiffered", "different")]) },
    NodeMetric(
      "shardkv_raft_contradictions_total", .counter,
      "How often this replica gave up its data because its group had continued from older folders "
        + "without it."
    ) { $0.status.counter("contradictions") },
    NodeMetric(
      "shardkv_raft_state_split", .gauge,
      "1 while the replicas' states differ and no quorum has the same one."
    ) { reading in reading.status.agreement.map { $0.isSplit ? 1 : 0 } },
  ]
}
