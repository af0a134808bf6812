# Alerts for a shardkv cluster and for its proxies. Each says what it means (description) and what
# to do (action).
# `critical` needs somebody now: clients are refused or data is at risk. `warning` can wait until the
# morning.
#
# Group 0 is the controllers.
groups:
  - name: shardkv-availability
    rules:
      # Nodes that are down have no metrics of their own: only 'up' is left then.
      - alert: ShardkvClusterDown
        expr: max by (cluster) (up{job="shardkv"}) == 0
        for: 30s
        labels:
          severity: critical
        annotations:
          summary: No node of the cluster {{ $labels.cluster }} answers.
          description: >-
            All nodes are down, or Prometheus cannot reach them. If they are down, no client is
            served.
          action: >-
            Check whether clients are served. If not, start all nodes again: their data is on their
            disks. If disks are lost, too, follow docs/guides/disaster-recovery.md.

      - alert: ShardkvGroupDown
        expr: |-
          count by (cluster, group) (
            last_over_time(shardkv_raft_has_leader[7d:5m])
              and on (instance) up{job="shardkv"} == 0
          )
            unless count by (cluster, group) (shardkv_raft_has_leader)
        for: 30s
        labels:
          severity: critical
        annotations:
          summary: No replica of group {{ $labels.group }} answers.
          description: >-
            All {{ $value }} replicas are down. The shards of the group are not served. If it is
            group 0, the controllers, data is served but no shard can move. Also fires for a removed
            group as long as Prometheus looks for its nodes.
          action: >-
            Start the nodes of the group again: nothing else brings the data back. If their disks
            are lost, follow docs/guides/disaster-recovery.md.

      - alert: ShardkvGroupHasNoLeader
        expr: max by (cluster, group) (shardkv_raft_has_leader) == 0
        for: 30s
        labels:
          severity: critical
        annotations:
          summary: Group {{ $labels.group }} has no leader.
          description: >-
            The replicas cannot elect a leader, because most of them are down, cannot reach each
            other, or are in doubt. The shards of the group are not served. If it is group 0, the
            controllers, data is served but no shard can move.
          action: >-
            'shardkv-cli status' lists the replicas that do not answer. Start their nodes again:
            nothing else brings the data back.

      - alert: ShardkvShardNotServed
        expr: |-
          max by (cluster) (shardkv_shards)
            - (
              count by (cluster) (max by (cluster, shard) (shardkv_shard_served) == 1)
              or 0 * max by (cluster) (shardkv_shards)
            )
            > 0
        for: 30s
        labels:
          severity: critical
        annotations:
          summary: No group serves {{ $value }} shards.
          description: >-
            Clients get no answer for the keys in these shards. Their group has no leader, or waits
            for their data from a group that is down, or no group owns them.
          action: "'shardkv-cli status' lists the shards and why they are not served."

      - alert: ShardkvGroupToleratesNoFailure
        expr: |-
          max by (cluster, group) (shardkv_raft_tolerated_failures)
            - sum by (cluster, group) (shardkv_raft_in_doubt)
            <= 0
          and max by (cluster, group) (shardkv_raft_voters) > 2
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: Group {{ $labels.group }} stops if one more replica fails.
          description: >-
            Everything works, but so many replicas are down, cut off, in doubt or on one host that no
            more may fail.
          action: >-
            'shardkv-cli status' lists these replicas. Start their nodes again. If one is lost for
            good, 'shardkv-cli status' also prints the commands that replace it.

      - alert: ShardkvLinkCut
        # A replica that is down is silent for all others, and has an alert of its own.
        expr: |-
          shardkv_raft_peer_silent_seconds > 3
            and on (cluster, group, peer) shardkv_raft_peer_silent_seconds <= 3
          or shardkv_raft_detours > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} cannot reach a node that others can reach."
          description: >-
            Requests take another way, but a group with a cut link survives fewer failures.
          action: "'shardkv-cli status' names both ends of the link. Check the network between them."

      - alert: ShardkvNodeDown
        expr: up{job="shardkv"} == 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: The node {{ $labels.instance }} does not answer.
          description: The process or its machine is down, or Prometheus cannot reach it.
          action: >-
            Start the node again; it catches up without help. If it exits at once, its log shows the
            cause, and docs/guides/troubleshooting.md explains the exit codes. If its machine or folder is
            lost for good, 'shardkv-cli status' says how it is replaced.

      - alert: ShardkvRequestsFail
        expr: |-
          sum by (cluster, group) (
            rate(shardkv_requests_total{result=~"overloaded|no_room|not_ready|outcome_unknown"}[5m])
          )
            / sum by (cluster, group) (rate(shardkv_requests_total[5m]))
            > 0.05
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: Group {{ $labels.group }} fails {{ $value | humanizePercentage }} of requests.
          description: >-
            The requests are refused because the group is overloaded or out of disk or memory, or
            their outcome is unknown because the leader changed. Redirections to other nodes are not
            counted.
          action: The dashboard shows the results of each operation, which point to the cause.

  - name: shardkv-speed
    rules:
      - alert: ShardkvLeaderChangesOften
        expr: sum by (cluster, group) (increase(shardkv_raft_leader_changes_total[15m])) > 3
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: Group {{ $labels.group }} had {{ $value | humanize }} leaders in 15 minutes.
          description: >-
            Each change stops the clients of the group for up to a second. The leaders are too busy
            to send heartbeats, or the network loses these.
          action: >-
            Check the round trips, syncs and longest turns of the nodes. If machines are far apart
            or overloaded, raise --election-timeout on all of them.

      - alert: ShardkvSyncSlow
        expr: |-
          histogram_quantile(0.99, sum by (cluster, group, instance, le) (
            rate(shardkv_journal_sync_duration_seconds_bucket[5m])
          )) > 0.5
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: The disk of {{ $labels.instance }} takes {{ $value | humanizeDuration }} to sync.
          description: >-
            One of a hundred syncs takes longer than that. Writes wait for the disks of a majority,
            so one slow disk reduces safety, and two reduce speed.
          action: >-
            Check what else uses the disk, and whether it reports errors. Give the data folder its
            own disk.

      - alert: ShardkvCommitSlow
        expr: |-
          histogram_quantile(0.99, sum by (cluster, group, le) (
            rate(shardkv_raft_commit_duration_seconds_bucket[5m])
          )) > 0.25
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: Group {{ $labels.group }} takes {{ $value | humanizeDuration }} to commit.
          description: One of a hundred writes takes longer than that to reach a majority of disks.
          action: >-
            On the dashboard, slow syncs point to a disk and slow round trips to the network. If
            both are fast, the leader is overloaded: move shards to other groups.

      - alert: ShardkvRoundTripSlow
        expr: |-
          histogram_quantile(0.99, sum by (cluster, group, follower, le) (
            rate(shardkv_raft_round_trip_duration_seconds_bucket[5m])
          )) > 0.15
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: >-
            {{ $labels.follower }} takes {{ $value | humanizeDuration }} to answer the leader of
            group {{ $labels.group }}.
          description: The network to this replica or its disk is slow, or it is overloaded.
          action: Compare its syncs and longest turns with those of the other replicas.

      - alert: ShardkvRequestsSlow
        expr: |-
          histogram_quantile(0.99, sum by (cluster, group, operation, le) (
            rate(shardkv_request_duration_seconds_bucket{operation!~"control|hand_over"}[5m])
          )) > 0.5
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: >-
            Group {{ $labels.group }} takes {{ $value | humanizeDuration }} for
            {{ $labels.operation }}.
          description: One of a hundred such requests takes longer than that.
          action: >-
            Look for a hot shard ('shardkv-cli hot'), a slow disk, or one client that sends most of
            the requests.

      - alert: ShardkvFollowerFarBehind
        expr: min_over_time(shardkv_raft_follower_lag_entries[15m]) > 10000
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.follower }} lacks {{ $value }} entries of group {{ $labels.group }}."
          description: >-
            The replica has not caught up for 15 minutes. It does not count for a majority, so the
            group survives fewer failures.
          action: >-
            If the replica runs, its disk or network is too slow for the writes of the group. See
            its log.

  - name: shardkv-data
    rules:
      - alert: ShardkvReplicasDiffer
        expr: |-
          increase(shardkv_raft_state_comparisons_total{result="different"}[1h]) > 0
          or shardkv_raft_state_split == 1
        labels:
          severity: critical
        annotations:
          summary: The state of {{ $labels.instance }} differed from that of its group.
          description: >-
            A bit flipped in its memory, or two versions compute different results. The replica is
            rebuilt automatically, unless no majority agrees on a state.
          action: >-
            If it happens once, look for memory errors in the system log. If it happens again,
            replace the machine. If the log says "no quorum tells which is right", ask each replica
            for its keys and replace the wrong one.

      - alert: ShardkvFileDamaged
        expr: increase(shardkv_damaged_files_total[1h]) > 0
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} found damaged files when it read them back."
          description: The disk loses data. The replica writes what it can again.
          action: "'shardkv-server journal verify' lists the damage. Replace the disk."

      - alert: ShardkvReplicaInDoubt
        expr: shardkv_raft_in_doubt == 1
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} may lack data that it acknowledged, and does not count."
          description: >-
            Its folder was damaged or cut off. The replica votes again when its leader has sent the
            missing data, which takes seconds if the group has a leader.
          action: >-
            Start the other replicas of the group. 'shardkv-cli status' lists the missing ones.

      - alert: ShardkvClockOff
        expr: abs(shardkv_clock_offset_seconds) > 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: >-
            The machines of group {{ $labels.group }} are {{ $value | humanizeDuration }} ahead of
            the group's clock.
          description: >-
            Keys keep their time to live, but absolute times (EXPIREAT) are wrong by this
            difference. The group's clock follows the machines slowly, and needs 16 hours for each
            hour.
          action: Correct the machines' clocks, and keep them correct with chrony or ntpd.

      - alert: ShardkvMoveStandsStill
        expr: |-
          sum by (cluster, group) (changes(shardkv_shard_copied_bytes[2m])) == 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: Shards that move to group {{ $labels.group }} make no progress.
          description: >-
            Nothing was copied for minutes. The shards are served by their present groups, so
            clients notice nothing.
          action: >-
            'shardkv-cli status' shows what each shard waits for, mostly a group that is down or a
            full disk.

      - alert: ShardkvBackupOld
        # Shards that no backup has read within 36 hours. A node that starts again has forgotten when
        # it was read, so Prometheus remembers it.
        expr: |-
          max by (cluster) (shardkv_shards)
            - (
              count by (cluster) (
                max by (cluster, shard) (
                  max_over_time(shardkv_shard_backup_timestamp_seconds[36h:10m])
                )
                  > time() - 36 * 3600
              )
              or 0 * max by (cluster) (shardkv_shards)
            )
            > 0
        for: 12h
        labels:
          severity: warning
        annotations:
          summary: "{{ $value }} shards have no backup from the last two days."
          description: >-
            No 'shardkv-cli backup', full or incremental, has read these shards completely. Only the
            exit code of the backup tells whether it could also write them.
          action: >-
            Find out why the last backup failed, and run it again; docs/guides/backups.md has a crontab.
            Delete this alert if you can lose the data.

  - name: shardkv-files
    rules:
      # Of nodes and of proxies.
      - alert: ShardkvCertificateExpires
        expr: |-
          {__name__=~"shardkv_(proxy_)?certificate_expiry_timestamp_seconds"} - time()
            < 14 * 86400 > 2 * 86400
        labels:
          severity: warning
        annotations:
          summary: "A certificate of {{ $labels.instance }} expires in {{ $value | humanizeDuration }}."
          description: >-
            This is the certificate of the program or of an authority that it needs. After it
            expires, new connections to the program fail.
          action: >-
            Replace the file that 'status' and the log name. The program reads it again at once.

      - alert: ShardkvCertificateExpiresNow
        expr: |-
          {__name__=~"shardkv_(proxy_)?certificate_expiry_timestamp_seconds"} - time() <= 2 * 86400
        labels:
          severity: critical
        annotations:
          summary: A certificate of {{ $labels.instance }} has expired, or will within two days.
          description: >-
            After a certificate expires, new connections to the program fail. Nodes whose
            certificates expire on the same day lose contact with each other.
          action: >-
            Replace the file that 'status' and the log name. The program reads it again at once.

      - alert: ShardkvSettingsRejected
        expr: shardkv_reload_successful == 0 or shardkv_proxy_reload_successful == 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} rejects its newest settings."
          description: >-
            It keeps its old settings. At its next start it reads the new ones, and may fail.
          action: Its log and 'status' show the mistake. Check the corrected file with 'run --test'.

  - name: shardkv-proxy
    rules:
      - alert: ShardkvProxiesDown
        expr: max by (cluster) (up{job="shardkv-proxy"}) == 0
        for: 30s
        labels:
          severity: critical
        annotations:
          summary: No proxy answers.
          description: All proxies are down, or Prometheus cannot reach them.
          action: Start them again. Their logs show why they stopped.

      - alert: ShardkvProxyDown
        expr: up{job="shardkv-proxy"} == 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: The proxy {{ $labels.instance }} does not answer.
          description: The process or its machine is down, or Prometheus cannot reach it.
          action: Start the proxy again. Its log shows why it stopped.

      - alert: ShardkvProxyHasNoBackend
        expr: max by (instance, pool) (shardkv_proxy_backend_up * shardkv_proxy_backend_enabled) == 0
        for: 30s
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} has no healthy backend in pool {{ $labels.pool }}."
          description: >-
            All backends fail their checks or requests, or were switched off. Clients get errors.
          action: "'shardkv-proxy status' shows what is wrong with each backend."

      - alert: ShardkvProxyBackendDown
        expr: shardkv_proxy_backend_up == 0
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: The backend {{ $labels.backend }} of {{ $labels.instance }} is failing.
          description: The other backends of its pool get its requests.
          action: "'shardkv-proxy status' shows what is wrong with it."

      - alert: ShardkvProxyRequestsFail
        # Those that the proxy answered itself, of all.
        expr: |-
          sum by (instance) (rate(shardkv_proxy_refusals_total{code=~"5.."}[5m]))
            / (
              sum by (instance) (rate(shardkv_proxy_refusals_total[5m]))
              + sum by (instance) (rate(shardkv_proxy_requests_total[5m]))
            )
            > 0.05
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} fails {{ $value | humanizePercentage }} of requests."
          description: No backend answered these requests, or not in time.
          action: "'shardkv-proxy status' shows the state of the backends."

  - name: shardkv-room
    rules:
      - alert: ShardkvGrowthRefused
        expr: shardkv_growth_refused == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} has too little {{ $labels.resource }} for more data."
          description: >-
            While this node leads, its group refuses writes that make the data grow. Deletes still
            work.
          action: >-
            Add disk or memory, delete keys, or move shards to another group. Writes are accepted
            again when the free space is a tenth above the reserve.

      - alert: ShardkvDataFolderLost
        expr: shardkv_data_folder_lost == 1
        labels:
          severity: critical
        annotations:
          summary: The data folder of {{ $labels.instance }} is gone.
          description: >-
            It was deleted or unmounted while the node runs. The node has its data only in memory.
          action: >-
            Do not stop the node before its data is safe: see 'A data folder was deleted' in
            docs/guides/disaster-recovery.md.

      - alert: ShardkvDiskNearlyFull
        expr: |-
          shardkv_disk_free_bytes - shardkv_disk_reserve_bytes < 0.1 * shardkv_disk_size_bytes
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: The disk of {{ $labels.instance }} has {{ $value | humanize1024 }}B left for data.
          description: >-
            The rest of the free space is reserved for the next snapshot, among others. When nothing
            is left for data, the node refuses writes that make the data grow.
          action: >-
            Delete keys, other files on the disk, and '*.broken' in the data folder. Enlarge the disk,
            or move shards to another group.

      - alert: ShardkvDiskFillsUp
        expr: |-
          predict_linear(shardkv_disk_free_bytes[6h], 86400) < shardkv_disk_reserve_bytes
          and shardkv_disk_free_bytes < 0.5 * shardkv_disk_size_bytes
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: The disk of {{ $labels.instance }} will be full within a day.
          description: This is the forecast from the last six hours.
          action: Find out which shard grows. Enlarge the disk or add a group.

      - alert: ShardkvMemoryNearlyFull
        expr: shardkv_memory_used_bytes > 0.8 * shardkv_memory_limit_bytes
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} uses {{ $value | humanize1024 }}B of memory."
          description: >-
            This is more than four fifths of its limit. At seven eighths, or earlier if the limit is
            small, the node refuses writes that make the data grow.
          action: Delete keys, move shards to another group, or raise --memory-max.

      - alert: ShardkvFilesNearlyAllOpen
        expr: process_open_fds{job="shardkv"} > 0.8 * process_max_fds{job="shardkv"}
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} has {{ $value }} open files and connections."
          description: >-
            If the number grows by another quarter, the node can accept no connection and write no
            snapshot.
          action: >-
            Raise the limit ('ulimit -n', LimitNOFILE), or find out which clients keep connections
            open.

      - alert: ShardkvKeysStayLocked
        expr: max by (cluster, group) (shardkv_transaction_oldest_lock_seconds) > 10
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "Keys of group {{ $labels.group }} have been locked for {{ $value | humanizeDuration }}."
          description: >-
            A transaction over several groups has locked them and does not end, usually because the
            group that coordinates it does not answer. Clients of these keys get errors.
          action: "'shardkv-cli status' names a key, that group and the reason."

      - alert: ShardkvRedisClientsNearlyAll
        expr: shardkv_redis_clients > 0.8 * shardkv_redis_clients_max
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} has {{ $value }} Redis clients."
          description: >-
            If the number grows by another quarter, it reaches --redis-clients-max, and the node
            refuses more clients.
          action: >-
            The dashboard shows which hosts send the most. --redis-idle-timeout closes idle
            connections, and --redis-clients-per-address-max limits each host.

      - alert: ShardkvRepairBlocked
        expr: shardkv_machine_changes{blocked="true"} > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "The controllers cannot make {{ $value }} changes that the cluster needs."
          description: >-
            Usually a machine is lost, and the others have no room for its replicas. The next failure
            may stop a group.
          action: "'shardkv-cli machines' says what each change waits for."

      - alert: ShardkvRepairsOff
        expr: shardkv_machines_repairing == 0
        for: 12h
        labels:
          severity: warning
        annotations:
          summary: "The controllers have replaced no lost replicas for 12 hours."
          description: >-
            Changes are paused, or the machines were adopted and are not managed yet.
          action: "Use 'shardkv-cli machines resume' or 'machines manage'."
