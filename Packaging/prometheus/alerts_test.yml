# When the alerts come, and that they do not come while all is well. To run:
#
#   promtool test rules alerts_test.yml backup_test.yml
rule_files: [alerts.yml]
evaluation_interval: 30s

tests:
  - name: all is well
    interval: 15s
    input_series:
      - {series: 'up{job="shardkv", instance="a"}', values: '1x120'}
      - {series: 'shardkv_raft_has_leader{group="1", instance="a"}', values: '1x120'}
      - {series: 'shardkv_raft_has_leader{group="1", instance="b"}', values: '0x120'}
      - {series: 'shardkv_raft_in_doubt{group="1", instance="a"}', values: '0x120'}
      - {series: 'shardkv_raft_tolerated_failures{group="1", instance="a"}', values: '1x120'}
      - {series: 'shardkv_raft_voters{group="1", instance="a"}', values: '3x120'}
      - {series: 'shardkv_raft_leader_changes_total{group="1", instance="a"}', values: '1x120'}
      - series: 'shardkv_raft_state_comparisons_total{result="different", group="1", instance="a"}'
        values: '1x120'
      - {series: 'shardkv_raft_state_split{group="1", instance="a"}', values: '0x120'}
      - series: 'shardkv_raft_follower_lag_entries{group="1", follower="b"}'
        values: '0 20000 0x118'
      - {series: 'shardkv_damaged_files_total{group="1", instance="a"}', values: '0x120'}
      - {series: 'shardkv_clock_offset_seconds{group="1", instance="a"}', values: '-0.2x120'}
      - {series: 'shardkv_shards', values: '2x120'}
      - {series: 'shardkv_shard_served{group="1", shard="0", instance="a"}', values: '1x120'}
      - {series: 'shardkv_shard_served{group="2", shard="1", instance="c"}', values: '1x120'}
      - {series: 'shardkv_shard_copied_bytes{group="1", shard="1"}', values: '0+1000x120'}
      - {series: 'shardkv_growth_refused{resource="disk", instance="a"}', values: '0x120'}
      - {series: 'shardkv_disk_free_bytes{instance="a"}', values: '60e9x120'}
      - {series: 'shardkv_disk_size_bytes{instance="a"}', values: '100e9x120'}
      - {series: 'shardkv_disk_reserve_bytes{instance="a"}', values: '268435456x120'}
      - {series: 'shardkv_memory_used_bytes{instance="a"}', values: '1e9x120'}
      - {series: 'shardkv_memory_limit_bytes{instance="a"}', values: '4e9x120'}
      - {series: 'shardkv_redis_clients{instance="a"}', values: '100x120'}
      - {series: 'shardkv_redis_clients_max{instance="a"}', values: '10000x120'}
      - {series: 'process_open_fds{job="shardkv", instance="a"}', values: '200x120'}
      - {series: 'process_max_fds{job="shardkv", instance="a"}', values: '1024x120'}
      - series: 'shardkv_requests_total{group="1", operation="put", result="ok"}'
        values: '0+1000x120'
      - series: 'shardkv_requests_total{group="1", operation="put", result="wrong_leader"}'
        values: '0+900x120'
      - series: 'shardkv_requests_total{group="1", operation="put", result="overloaded"}'
        values: '0+10x120'
      - series: 'shardkv_journal_sync_duration_seconds_bucket{group="1", instance="a", le="0.0064"}'
        values: '0+1000x120'
      - series: 'shardkv_journal_sync_duration_seconds_bucket{group="1", instance="a", le="3.2768"}'
        values: '0+1001x120'
      - series: 'shardkv_journal_sync_duration_seconds_bucket{group="1", instance="a", le="+Inf"}'
        values: '0+1001x120'
      - series: 'shardkv_raft_commit_duration_seconds_bucket{group="1", le="0.0064"}'
        values: '0+1000x120'
      - series: 'shardkv_raft_commit_duration_seconds_bucket{group="1", le="3.2768"}'
        values: '0+1001x120'
      - series: 'shardkv_raft_commit_duration_seconds_bucket{group="1", le="+Inf"}'
        values: '0+1001x120'
      - series: 'shardkv_raft_round_trip_duration_seconds_bucket{follower="b", le="0.0064"}'
        values: '0+1000x120'
      - series: 'shardkv_raft_round_trip_duration_seconds_bucket{follower="b", le="3.2768"}'
        values: '0+1001x120'
      - series: 'shardkv_raft_round_trip_duration_seconds_bucket{follower="b", le="+Inf"}'
        values: '0+1001x120'
      - series: 'shardkv_request_duration_seconds_bucket{group="1", operation="put", le="0.0064"}'
        values: '0+1000x120'
      - series: 'shardkv_request_duration_seconds_bucket{group="1", operation="put", le="3.2768"}'
        values: '0+1001x120'
      - series: 'shardkv_request_duration_seconds_bucket{group="1", operation="put", le="+Inf"}'
        values: '0+1001x120'
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 30m
        exp_samples: []

  - name: one of three nodes is down
    interval: 15s
    input_series:
      - {series: 'up{job="shardkv", instance="a"}', values: '1x120'}
      - {series: 'up{job="shardkv", instance="b"}', values: '1 1 0x118'}
      - {series: 'shardkv_raft_tolerated_failures{group="1", instance="a"}', values: '1 1 0x118'}
      - {series: 'shardkv_raft_in_doubt{group="1", instance="a"}', values: '0x120'}
      - {series: 'shardkv_raft_voters{group="1", instance="a"}', values: '3x120'}
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 30m
        exp_samples:
          - labels: '{alertname="ShardkvNodeDown"}'
            value: 1
          - labels: '{alertname="ShardkvGroupToleratesNoFailure"}'
            value: 1

  - name: a link is cut in group 1, and a replica of group 2 is down
    interval: 15s
    input_series:
      - {series: 'shardkv_raft_peer_silent_seconds{group="1", instance="a", peer="b"}', values: '0+15x120'}
      - {series: 'shardkv_raft_peer_silent_seconds{group="1", instance="c", peer="b"}', values: '1x120'}
      - {series: 'shardkv_raft_peer_silent_seconds{group="2", instance="d", peer="e"}', values: '0+15x120'}
      - {series: 'shardkv_raft_peer_silent_seconds{group="2", instance="f", peer="e"}', values: '0+15x120'}
      - {series: 'shardkv_raft_detours{group="2", instance="d"}', values: '1x120'}
      - {series: 'shardkv_raft_detours{group="2", instance="f"}', values: '0x120'}
    promql_expr_test:
      - expr: 'count by (instance) (ALERTS{alertname="ShardkvLinkCut", alertstate="firing"})'
        eval_time: 30m
        exp_samples:
          - labels: '{instance="a"}'
            value: 1
          - labels: '{instance="d"}'
            value: 1

  - name: all nodes are down
    interval: 15s
    input_series:
      - {series: 'up{job="shardkv", cluster="x", instance="a"}', values: '1x20 0x100'}
      - {series: 'up{job="shardkv", cluster="x", instance="c"}', values: '1x20 0x100'}
      - {series: 'up{job="shardkv", cluster="y", instance="d"}', values: '1x120'}
      - series: 'shardkv_raft_has_leader{cluster="x", group="0", instance="c"}'
        values: '1x20 stale'
      - series: 'shardkv_raft_has_leader{cluster="x", group="1", instance="a"}'
        values: '1x20 stale'
      - {series: 'shardkv_shards{cluster="x", group="1", instance="a"}', values: '1x20 stale'}
    alert_rule_test:
      - eval_time: 30m
        alertname: ShardkvClusterDown
        exp_alerts:
          - exp_labels: {severity: critical, cluster: x}
            exp_annotations:
              summary: No node of the cluster x answers.
              description: >-
                All nodes are down, or Prometheus cannot reach them. If they are down, no client is
                served.
              action: >-
                Check whether clients are served. If not, start all nodes again: their data is on
                their disks. If disks are lost, too, follow docs/guides/disaster-recovery.md.
    promql_expr_test:
      - expr: 'count by (alertname, severity) (ALERTS{alertstate="firing"})'
        eval_time: 30m
        exp_samples:
          - labels: '{alertname="ShardkvClusterDown", severity="critical"}'
            value: 1
          - labels: '{alertname="ShardkvGroupDown", severity="critical"}'
            value: 2
          - labels: '{alertname="ShardkvNodeDown", severity="warning"}'
            value: 2

  - name: all controllers are down
    interval: 15s
    input_series:
      - {series: 'up{job="shardkv", cluster="x", instance="a"}', values: '1x120'}
      - {series: 'up{job="shardkv", cluster="x", instance="b"}', values: '1x20 0x100'}
      - {series: 'up{job="shardkv", cluster="x", instance="c"}', values: '1x20 0x100'}
      - series: 'shardkv_raft_has_leader{cluster="x", group="0", instance="b"}'
        values: '1x20 stale'
      - series: 'shardkv_raft_has_leader{cluster="x", group="0", instance="c"}'
        values: '1x20 stale'
      - series: 'shardkv_raft_has_leader{cluster="x", group="1", instance="a"}'
        values: '1x120'
    promql_expr_test:
      - expr: 'count by (alertname, severity, group) (ALERTS{alertstate="firing"})'
        eval_time: 30m
        exp_samples:
          - labels: '{alertname="ShardkvGroupDown", severity="critical", group="0"}'
            value: 1
          - labels: '{alertname="ShardkvNodeDown", severity="warning"}'
            value: 2

  - name: all replicas of one group are down
    interval: 15s
    input_series:
      - {series: 'up{job="shardkv", cluster="x", instance="a"}', values: '1x20 0x40 1x60'}
      - {series: 'up{job="shardkv", cluster="x", instance="b"}', values: '1x20 0x40 1x60'}
      - {series: 'up{job="shardkv", cluster="x", instance="c"}', values: '1x120'}
      - series: 'shardkv_raft_has_leader{cluster="x", group="2", instance="a"}'
        values: '1x20 stale _x39 1x60'
      - series: 'shardkv_raft_has_leader{cluster="x", group="2", instance="b"}'
        values: '1x20 stale _x39 1x60'
      - series: 'shardkv_raft_has_leader{cluster="x", group="1", instance="c"}'
        values: '1x120'
      - {series: 'shardkv_shards{cluster="x", group="1", instance="c"}', values: '2x120'}
      - {series: 'shardkv_shards{cluster="x", group="2", instance="a"}', values: '2x20 stale'}
      - series: 'shardkv_shard_served{cluster="x", group="1", shard="0", instance="c"}'
        values: '1x120'
      - series: 'shardkv_shard_served{cluster="x", group="2", shard="1", instance="a"}'
        values: '1x20 stale _x39 1x60'
    promql_expr_test:
      - expr: 'count by (alertname, severity) (ALERTS{alertstate="firing"})'
        eval_time: 14m
        exp_samples:
          - labels: '{alertname="ShardkvGroupDown", severity="critical"}'
            value: 1
          - labels: '{alertname="ShardkvShardNotServed", severity="critical"}'
            value: 1
          - labels: '{alertname="ShardkvNodeDown", severity="warning"}'
            value: 2
      # They are back.
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 25m
        exp_samples: []

  - name: one of three replicas is in doubt
    interval: 15s
    input_series:
      - {series: 'shardkv_raft_tolerated_failures{group="1", instance="a"}', values: '1x120'}
      - {series: 'shardkv_raft_in_doubt{group="1", instance="a"}', values: '0x120'}
      - {series: 'shardkv_raft_in_doubt{group="1", instance="b"}', values: '1x120'}
      - {series: 'shardkv_raft_voters{group="1", instance="a"}', values: '3x120'}
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 30m
        exp_samples:
          - labels: '{alertname="ShardkvGroupToleratesNoFailure"}'
            value: 1
          - labels: '{alertname="ShardkvReplicaInDoubt"}'
            value: 1

  - name: a group of one replica never tolerated a failure
    interval: 15s
    input_series:
      - {series: 'shardkv_raft_tolerated_failures{group="1", instance="a"}', values: '0x120'}
      - {series: 'shardkv_raft_in_doubt{group="1", instance="a"}', values: '0x120'}
      - {series: 'shardkv_raft_voters{group="1", instance="a"}', values: '1x120'}
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 30m
        exp_samples: []

  - name: a group has lost its majority
    interval: 15s
    input_series:
      - {series: 'shardkv_raft_has_leader{group="1", instance="a"}', values: '0x120'}
      - {series: 'shardkv_raft_has_leader{group="2", instance="b"}', values: '1x120'}
      - {series: 'shardkv_shards{group="1"}', values: '3x120'}
      - {series: 'shardkv_shards{group="2"}', values: '3x120'}
      - {series: 'shardkv_shard_served{group="2", shard="0"}', values: '1x120'}
      - {series: 'shardkv_shard_served{group="2", shard="1"}', values: '0x120'}
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 30m
        exp_samples:
          - labels: '{alertname="ShardkvGroupHasNoLeader"}'
            value: 1
          - labels: '{alertname="ShardkvShardNotServed"}'
            value: 1

  - name: nobody serves any shard
    interval: 15s
    input_series:
      - {series: 'shardkv_shards{group="1"}', values: '3x120'}
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 30m
        exp_samples:
          - labels: '{alertname="ShardkvShardNotServed"}'
            value: 1

  - name: a leader changes again and again
    interval: 15s
    input_series:
      - series: 'shardkv_raft_leader_changes_total{group="1", instance="a"}'
        values: '0x60 0 1 1 1 1 1 1 1 2 2 2 2 2 2 2 2 2 3x40'
      - series: 'shardkv_raft_leader_changes_total{group="1", instance="b"}'
        values: '0x64 0 1 1 1 1 1 1 1 2 2 2 2 2 2 2 2 2 3x40'
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 25m
        exp_samples:
          - labels: '{alertname="ShardkvLeaderChangesOften"}'
            value: 1

  - name: disks, network and clients are slow
    interval: 15s
    input_series:
      - series: 'shardkv_journal_sync_duration_seconds_bucket{group="1", instance="a", le="0.0064"}'
        values: '0+10x120'
      - series: 'shardkv_journal_sync_duration_seconds_bucket{group="1", instance="a", le="3.2768"}'
        values: '0+11x120'
      - series: 'shardkv_journal_sync_duration_seconds_bucket{group="1", instance="a", le="+Inf"}'
        values: '0+11x120'
      - series: 'shardkv_raft_commit_duration_seconds_bucket{group="1", le="0.0064"}'
        values: '0+10x120'
      - series: 'shardkv_raft_commit_duration_seconds_bucket{group="1", le="3.2768"}'
        values: '0+11x120'
      - series: 'shardkv_raft_commit_duration_seconds_bucket{group="1", le="+Inf"}'
        values: '0+11x120'
      - series: 'shardkv_raft_round_trip_duration_seconds_bucket{follower="b", le="0.0064"}'
        values: '0+10x120'
      - series: 'shardkv_raft_round_trip_duration_seconds_bucket{follower="b", le="3.2768"}'
        values: '0+11x120'
      - series: 'shardkv_raft_round_trip_duration_seconds_bucket{follower="b", le="+Inf"}'
        values: '0+11x120'
      - series: 'shardkv_request_duration_seconds_bucket{group="1", operation="put", le="0.0064"}'
        values: '0+10x120'
      - series: 'shardkv_request_duration_seconds_bucket{group="1", operation="put", le="3.2768"}'
        values: '0+11x120'
      - series: 'shardkv_request_duration_seconds_bucket{group="1", operation="put", le="+Inf"}'
        values: '0+11x120'
      - series: 'shardkv_request_duration_seconds_bucket{operation="control", le="0.0064"}'
        values: '0+0x120'
      - series: 'shardkv_request_duration_seconds_bucket{operation="control", le="3.2768"}'
        values: '0+1x120'
      - series: 'shardkv_request_duration_seconds_bucket{operation="control", le="+Inf"}'
        values: '0+1x120'
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 30m
        exp_samples:
          - labels: '{alertname="ShardkvSyncSlow"}'
            value: 1
          - labels: '{alertname="ShardkvCommitSlow"}'
            value: 1
          - labels: '{alertname="ShardkvRoundTripSlow"}'
            value: 1
          - labels: '{alertname="ShardkvRequestsSlow"}'
            value: 1

  - name: requests fail
    interval: 15s
    input_series:
      - series: 'shardkv_requests_total{group="1", operation="put", result="ok"}'
        values: '0+90x120'
      - series: 'shardkv_requests_total{group="1", operation="put", result="outcome_unknown"}'
        values: '0+10x120'
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 30m
        exp_samples:
          - labels: '{alertname="ShardkvRequestsFail"}'
            value: 1

  - name: a follower does not catch up
    interval: 15s
    input_series:
      - series: 'shardkv_raft_follower_lag_entries{group="1", follower="b"}'
        values: '0 20000+10x118'
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 30m
        exp_samples:
          - labels: '{alertname="ShardkvFollowerFarBehind"}'
            value: 1

  - name: the state of one replica differs, and two others are split
    interval: 15s
    input_series:
      - series: 'shardkv_raft_state_comparisons_total{result="different", instance="a"}'
        values: '0x60 1x60'
      - {series: 'shardkv_raft_state_split{instance="b"}', values: '1x120'}
      - {series: 'shardkv_raft_state_split{instance="c"}', values: '1x120'}
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 30m
        exp_samples:
          - labels: '{alertname="ShardkvReplicasDiffer"}'
            value: 3

  - name: files are damaged and clocks wrong
    interval: 15s
    input_series:
      - {series: 'shardkv_damaged_files_total{instance="a"}', values: '0x60 2x60'}
      - {series: 'shardkv_clock_offset_seconds{group="1"}', values: '-7x120'}
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 30m
        exp_samples:
          - labels: '{alertname="ShardkvFileDamaged"}'
            value: 1
          - labels: '{alertname="ShardkvClockOff"}'
            value: 1

  - name: one group gets shards, another gets nothing
    interval: 15s
    input_series:
      - {series: 'shardkv_shard_copied_bytes{group="1", shard="1"}', values: '0+5x40 200x80'}
      - {series: 'shardkv_shard_copied_bytes{group="1", shard="2"}', values: '0+5x120'}
      - {series: 'shardkv_shard_copied_bytes{group="2", shard="3"}', values: '0+5x40 200x80'}
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 30m
        exp_samples:
          - labels: '{alertname="ShardkvMoveStandsStill"}'
            value: 1

  - name: certificates expire, and settings are rejected
    interval: 15s
    input_series:
      # In 40 days, 10 days and one day from the beginning.
      - {series: 'shardkv_certificate_expiry_timestamp_seconds{instance="a"}', values: '3456000x120'}
      - {series: 'shardkv_certificate_expiry_timestamp_seconds{instance="b"}', values: '864000x120'}
      - {series: 'shardkv_certificate_expiry_timestamp_seconds{instance="c"}', values: '86400x120'}
      - {series: 'shardkv_reload_successful{instance="a"}', values: '0x120'}
      - {series: 'shardkv_reload_successful{instance="b"}', values: '1x120'}
      - {series: 'shardkv_proxy_reload_successful{instance="p"}', values: '0x120'}
    promql_expr_test:
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 30m
        exp_samples:
          - labels: '{alertname="ShardkvCertificateExpires", instance="b"}'
            value: 1
          - labels: '{alertname="ShardkvCertificateExpiresNow", instance="c"}'
            value: 1
          - labels: '{alertname="ShardkvSettingsRejected", instance="a"}'
            value: 1
          - labels: '{alertname="ShardkvSettingsRejected", instance="p"}'
            value: 1

  - name: a proxy and its backends
    interval: 15s
    input_series:
      - {series: 'up{job="shardkv-proxy", instance="p"}', values: '1x120'}
      - {series: 'up{job="shardkv-proxy", instance="q"}', values: '0x120'}
      - series: 'shardkv_proxy_backend_up{instance="p", pool="web", backend="a"}'
        values: '1x120'
      - series: 'shardkv_proxy_backend_up{instance="p", pool="web", backend="b"}'
        values: '0x120'
      - series: 'shardkv_proxy_backend_enabled{instance="p", pool="web", backend="a"}'
        values: '1x120'
      - series: 'shardkv_proxy_backend_enabled{instance="p", pool="web", backend="b"}'
        values: '1x120'
      - series: 'shardkv_proxy_requests_total{instance="p", backend="a", code="200"}'
        values: '0+1000x120'
      - series: 'shardkv_proxy_refusals_total{instance="p", code="503"}'
        values: '0+10x120'
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 30m
        exp_samples:
          - labels: '{alertname="ShardkvProxyDown"}'
            value: 1
          - labels: '{alertname="ShardkvProxyBackendDown"}'
            value: 1

  - name: all proxies are down, or can reach no backend
    interval: 15s
    input_series:
      - {series: 'up{job="shardkv-proxy", cluster="x", instance="p"}', values: '0x120'}
      - {series: 'up{job="shardkv-proxy", cluster="y", instance="q"}', values: '1x120'}
      - series: 'shardkv_proxy_backend_up{instance="q", pool="web", backend="a"}'
        values: '1x120'
      - series: 'shardkv_proxy_backend_enabled{instance="q", pool="web", backend="a"}'
        values: '0x120'
      - series: 'shardkv_proxy_requests_total{instance="q", backend="a", code="200"}'
        values: '0+100x120'
      - series: 'shardkv_proxy_refusals_total{instance="q", code="503"}'
        values: '0+10x120'
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 30m
        exp_samples:
          - labels: '{alertname="ShardkvProxiesDown"}'
            value: 1
          - labels: '{alertname="ShardkvProxyDown"}'
            value: 1
          - labels: '{alertname="ShardkvProxyHasNoBackend"}'
            value: 1
          - labels: '{alertname="ShardkvProxyRequestsFail"}'
            value: 1

  - name: there is too little room
    interval: 15s
    input_series:
      - {series: 'shardkv_growth_refused{resource="disk", instance="a"}', values: '1x120'}
      - {series: 'shardkv_data_folder_lost{instance="a"}', values: '1x120'}
      - {series: 'shardkv_data_folder_lost{instance="b"}', values: '0x120'}
      - {series: 'shardkv_disk_free_bytes{instance="a"}', values: '3e8x120'}
      - {series: 'shardkv_disk_free_bytes{instance="b"}', values: '9e9x120'}
      - {series: 'shardkv_disk_size_bytes{instance="a"}', values: '1e9x120'}
      - {series: 'shardkv_disk_size_bytes{instance="b"}', values: '100e9x120'}
      - {series: 'shardkv_disk_reserve_bytes{instance="a"}', values: '268435456x120'}
      - {series: 'shardkv_disk_reserve_bytes{instance="b"}', values: '268435456x120'}
      - {series: 'shardkv_memory_used_bytes{instance="a"}', values: '900e6x120'}
      - {series: 'shardkv_memory_limit_bytes{instance="a"}', values: '1e9x120'}
      - {series: 'process_open_fds{job="shardkv", instance="a"}', values: '1000x120'}
      - {series: 'process_max_fds{job="shardkv", instance="a"}', values: '1024x120'}
      - {series: 'process_open_fds{job="other", instance="a"}', values: '1000x120'}
      - {series: 'process_max_fds{job="other", instance="a"}', values: '1024x120'}
      - {series: 'shardkv_redis_clients{instance="a"}', values: '9000x120'}
      - {series: 'shardkv_redis_clients_max{instance="a"}', values: '10000x120'}
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 30m
        exp_samples:
          - labels: '{alertname="ShardkvGrowthRefused"}'
            value: 1
          - labels: '{alertname="ShardkvDataFolderLost"}'
            value: 1
          - labels: '{alertname="ShardkvDiskNearlyFull"}'
            value: 2
          - labels: '{alertname="ShardkvMemoryNearlyFull"}'
            value: 1
          - labels: '{alertname="ShardkvFilesNearlyAllOpen"}'
            value: 1
          - labels: '{alertname="ShardkvRedisClientsNearlyAll"}'
            value: 1

  - name: a lock stays, and others come and go
    interval: 15s
    input_series:
      - {series: 'shardkv_transaction_oldest_lock_seconds{group="1", instance="a"}', values: '0+15x20'}
      - {series: 'shardkv_transaction_oldest_lock_seconds{group="1", instance="b"}', values: '0+15x20'}
      - {series: 'shardkv_transaction_oldest_lock_seconds{group="2", instance="c"}', values: '0.004x20'}
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 5m
        exp_samples:
          - labels: '{alertname="ShardkvKeysStayLocked"}'
            value: 1

  - name: a disk will be full tomorrow
    interval: 5m
    input_series:
      - {series: 'shardkv_disk_free_bytes{instance="a"}', values: '49e9-2e8x24'}
      - {series: 'shardkv_disk_size_bytes{instance="a"}', values: '100e9x24'}
      - {series: 'shardkv_disk_reserve_bytes{instance="a"}', values: '268435456x24'}
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 2h
        exp_samples:
          - labels: '{alertname="ShardkvDiskFillsUp"}'
            value: 1

  - name: a lost machine cannot be replaced, and a pause is forgotten
    interval: 5m
    input_series:
      - {series: 'shardkv_machine_changes{blocked="true", instance="a"}', values: '2x150'}
      - {series: 'shardkv_machine_changes{blocked="false", instance="a"}', values: '1x150'}
      - {series: 'shardkv_machines_repairing{instance="a"}', values: '0x150'}
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 745m
        exp_samples:
          - labels: '{alertname="ShardkvRepairBlocked"}'
            value: 1
          - labels: '{alertname="ShardkvRepairsOff"}'
            value: 1
