# Alerting rules for Prometheus. The scrape job for the nodes must be named "varve".
# docs/cluster/alerts.md says what to do at each alert.
# The members of shards label all their metrics with "shard", so a rule about one group aggregates by it.
groups:
  - name: varve
    rules:
      - alert: VarveNodeDown
        expr: up{job="varve"} == 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} does not answer."
          description: "A majority of the voters has to run for the cluster to take writes. The log of the node says why it ended."
      # The other critical alerts need the metrics of a running node. absent() also holds if there is no target to scrape.
      - alert: VarveNoNodeServes
        expr: absent(up{job="varve"} == 1 unless on (job, instance) varve_starting == 1)
        for: 1m
        labels: { severity: critical, job: varve }
        annotations:
          summary: "No node serves: all are down, still starting, or unknown to Prometheus."
          description: "Start the nodes, and read their logs. If they serve, check the targets of the job varve."
      - alert: VarveNoLeader
        expr: max by (job, shard) (varve_cluster_leader) == 0
        for: 30s
        labels: { severity: critical }
        annotations:
          summary: "No node leads the {{ with $labels.shard }}shard {{ . }}{{ else }}cluster{{ end }}, so it takes no writes."
          description: "Most of its nodes have to run and reach each other."
      - alert: VarveQuorumLost
        expr: varve_cluster_quorum == 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} does not reach a majority of the voters."
          description: "Start the missing members, or repair the network."
      # A member that is cut off has no quorum, so its view does not count.
      - alert: VarveClusterAtRisk
        expr: min by (job, shard) (varve_cluster_failures_tolerated and varve_cluster_quorum == 1 and varve_cluster_voters > 1) == 0
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "One more failure would stop the {{ with $labels.shard }}shard {{ . }}{{ else }}cluster{{ end }}."
          description: "Do not stop a member. varve cluster status names the voters that do not work."
      - alert: VarveStartTakesLong
        expr: varve_starting == 1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} is still starting."
          description: "Its /readyz says what it waits for."
      - alert: VarveDrainForgotten
        expr: varve_cluster_drained == 1
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} is drained, but has not restarted."
          description: "Restart it, or cancel the drain."
      # increase() alone would miss a repair that ends before the first scrape.
      - alert: VarveTableDamaged
        expr: >-
          varve_cluster_damaged == 1 or increase(varve_cluster_repairs_total[1h]) > 0
          or (varve_cluster_repairs_total > 0 and time() - process_start_time_seconds < 3600)
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has found a damaged table."
          description: "It takes the tables of the leader. Run varve cluster verify, and check its disk."
      - alert: VarveDatabaseDamaged
        expr: varve_table_damaged == 1 unless varve_cluster_damaged
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} has a damaged table, so some reads fail."
          description: "Stop it, run varve verify, and restore or repair the database."
      - alert: VarveClockWrong
        expr: max by (job, shard, member) (abs(varve_cluster_clock_offset_seconds)) > 0.5
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The clock of member {{ $labels.member }}{{ with $labels.shard }} of the shard {{ . }}{{ end }} is wrong by {{ $value | humanizeDuration }}."
          description: "Synchronize it, for example by NTP."
      - alert: VarveLogFailed
        expr: varve_health{state="poisoned"} == 1
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} could not write its log, and takes no writes."
          description: "Look at its disk, then start it again."
      - alert: VarveDiskFull
        expr: varve_health{state="stopped"} == 1 unless ignoring (state) varve_archive_state{state="conflict"} == 1
        labels: { severity: critical }
        annotations:
          summary: "The disk of {{ $labels.instance }} is full, so it stores nothing more."
          description: "Free space, or delete keys. Writing goes on by itself."
      - alert: VarveDiskStalled
        expr: varve_disk_stalled == 1
        for: 30s
        labels: { severity: critical }
        annotations:
          summary: "The disk of {{ $labels.instance }} does not answer."
          description: "Look at the device and the log of the kernel. The node goes on by itself once the disk answers."
      - alert: VarveDiskSlow
        expr: max by (job, shard, member) (varve_cluster_sync_seconds and varve_cluster_slow_disk == 1)
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "Member {{ $labels.member }}{{ with $labels.shard }} of the shard {{ . }}{{ end }} has a slow disk: a sync takes {{ $value | humanizeDuration }}."
          description: "Check the device and its I/O limits."
      - alert: VarveDiskFillsUp
        expr: predict_linear(varve_disk_free_bytes[6h], 24 * 3600) < varve_disk_reserve_bytes
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: "The disk of {{ $labels.instance }} will be full within a day."
          description: "Free space, delete keys, or give it a larger disk."
      - alert: VarveBackupOverdue
        expr: >-
          (varve_backup_age_seconds or time() - varve_backup_newest_timestamp_seconds)
          > 2 * (varve_backup_interval_seconds > 0)
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has missed a scheduled backup."
          description: "Its log has the reason. Run varve backup to try again."
      # A running import stores a batch twice a second, also if its source is idle.
      - alert: VarveImportForgotten
        expr: varve_import_open == 1 unless changes(varve_import_batches_total[5m]) > 0
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has an open import from Redis, which has stopped."
          description: "Its keys do not expire. Run varve import <url> with --follow, --finish or --detach."
      - alert: VarveArchiveBehind
        expr: varve_archive_lag_seconds > 60
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "The archive of {{ $labels.instance }} lacks the writes of the last {{ $value | humanizeDuration }}."
          description: "The log of the node has the reason. The upload catches up by itself."
      - alert: VarveArchiveFailing
        expr: varve_archive_state{state="failing"} == 1
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} cannot write to its archive."
          description: "Check the bucket, the credentials and their rights."
      - alert: VarveArchiveConflict
        expr: varve_archive_state{state="conflict"} == 1
        labels: { severity: critical }
        annotations:
          summary: "The archive of {{ $labels.instance }} has another writer, so this node refuses writes."
          description: "Stop this node, or keep its data with npx --no-install varve backup --take-over-archive."
      - alert: VarveArchiveLacksKey
        expr: varve_archive_lacks_key == 1
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} has no key, so it cannot upload to its encrypted archive."
          description: "Stop it, run npx --no-install varve encrypt on its directory, and set storage.encryption_key_file."
      - alert: VarveArchiveGap
        expr: >-
          increase(varve_archive_gaps_total[1h]) > 0
          or (varve_archive_gaps_total > 0 and time() - process_start_time_seconds < 3600)
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has removed a part of its log before it was uploaded."
          description: "It makes a new base backup. varve backups shows which moments can be restored."
      - alert: VarveArchiveDamaged
        expr: >-
          increase(varve_archive_losses_total[1h]) > 0
          or (varve_archive_losses_total > 0 and time() - process_start_time_seconds < 3600)
        labels: { severity: warning }
        annotations:
          summary: "The archive of {{ $labels.instance }} has lost an object."
          description: "A new base backup follows. Check the lifecycle rules of the bucket."
      - alert: VarveArchiveUnused
        expr: min by (job, shard) (varve_archive_state{state="standby"}) == 1
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "No member{{ with $labels.shard }} of the shard {{ . }}{{ end }} uploads to the archive."
          description: "Set archive.url on all members."
      - alert: VarveCertificateExpires
        expr: varve_certificate_expiry_timestamp_seconds - time() < 21 * 86400
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: "A certificate of {{ $labels.instance }} expires within three weeks or has expired."
          description: "Replace the file. The server reads it without a restart, except under Docker Compose."
      - alert: VarveCertificateFault
        expr: varve_certificate_fault == 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} refuses its certificate files, or TLS handshakes fail with them."
          description: "Its /readyz names the cause. Correct the files before you restart it."
      - alert: VarveFollowerBehind
        expr: varve_cluster_peer_lag_records > 10000
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Node {{ $labels.peer }}{{ with $labels.shard }} of the shard {{ . }}{{ end }} lacks {{ $value | humanize }} records of the log."
          description: "Its disk or its network is slower than those of the others, or it has just come back."
      - alert: VarveSnapshotTakesLong
        expr: max by (job, shard, member) (varve_cluster_snapshot_progress_ratio)
        for: 10m
        labels: { severity: info }
        annotations:
          summary: "Member {{ $labels.member }}{{ with $labels.shard }} of the shard {{ . }}{{ end }} has received {{ $value | humanizePercentage }} of a snapshot."
          description: >-
            It receives {{ with printf "max(varve_cluster_catch_up_receive_bytes_per_second{job=%q, shard=%q, member=%q})" $labels.job $labels.shard $labels.member | query }}{{ . | first | value | humanize1024 }}{{ end }}B/s.
            Time left: {{ with printf "max(varve_cluster_snapshot_remaining_seconds{job=%q, shard=%q, member=%q})" $labels.job $labels.shard $labels.member | query }}{{ . | first | value | humanizeDuration }}{{ else }}unknown{{ end }}.
      - alert: VarveCannotCatchUp
        expr: max by (job, shard, member) (varve_cluster_catch_up_receive_bytes_per_second and varve_cluster_catch_up_failing == 1)
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "Member {{ $labels.member }}{{ with $labels.shard }} of the shard {{ . }}{{ end }} cannot catch up."
          description: >-
            It receives {{ $value | humanize1024 }}B/s, and the cluster writes
            {{ with printf "max(varve_cluster_catch_up_write_bytes_per_second{job=%q, shard=%q, member=%q})" $labels.job $labels.shard $labels.member | query }}{{ . | first | value | humanize1024 }}{{ end }}B/s.
      - alert: VarveNoRoomForSnapshot
        expr: max by (job, shard, member) (varve_cluster_snapshot_missing_bytes) > 0
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "Member {{ $labels.member }}{{ with $labels.shard }} of the shard {{ . }}{{ end }} lacks {{ $value | humanize1024 }}B of disk space for a snapshot."
          description: "It stores no writes. Free space on its disk, or enlarge it."
      - alert: VarveLookupSlow
        expr: max by (job, shard, peer) (varve_cluster_peer_lookup_seconds)
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "Lookups of the name of member {{ $labels.peer }}{{ with $labels.shard }} of the shard {{ . }}{{ end }} are slow or fail."
          description: "The slowest took {{ $value | humanizeDuration }}. Start the member, or check the name server (DNS)."
      - alert: VarvePeerUnreachable
        expr: varve_cluster_peer_connected == 0
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has no connection to node {{ $labels.peer }}."
          description: "The node is down, or something between them keeps them apart."
      - alert: VarveLeaderChangesOften
        expr: max by (job, shard) (increase(varve_cluster_leader_switches_total[15m])) > 4
        labels: { severity: warning }
        annotations:
          summary: "Another node{{ with $labels.shard }} of the shard {{ . }}{{ end }} came to lead {{ $value | humanize }} times within 15 minutes."
          description: "Look for a slow disk, a busy processor, or a network that loses packets."
      - alert: VarveWritersWait
        expr: avg_over_time(varve_health{state="slowed"}[5m]) > 0.5
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Writers of {{ $labels.instance }} wait most of the time."
          description: "More is written than its disk can merge."
      - alert: VarveEventLoopSlow
        expr: nodejs_event_loop_delay_seconds{share="0.99"} > 0.1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The event loop of {{ $labels.instance }} is {{ $value | humanizeDuration }} late."
          description: "The processor is busy, or commands read very much at once: SLOWLOG GET names them."
  - name: varve-shards
    rules:
      - alert: VarveSlotsUnowned
        expr: max by (job) (min by (job, shard) (varve_shard_unowned_slots)) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $value }} slots have no owner, so their keys are not served."
          description: "Look for a shard that was started from old disks."
      - alert: VarveSlotsContested
        expr: max by (job) (min by (job, shard) (varve_shard_contested_slots)) > 0
        for: 15s
        labels: { severity: critical }
        annotations:
          summary: "Two shards claim {{ $value }} slots."
          description: "Stop the shard that varve shards status calls outdated."
      - alert: VarveFenceLong
        expr: max by (job, shard) (varve_shard_fence_age_seconds and varve_cluster_quorum == 1) > 5
        for: 15s
        labels: { severity: critical }
        annotations:
          summary: "The slots that leave the shard {{ $labels.shard }} are not served."
          description: "The target of the move needs a majority, and a connection to this shard."
      - alert: VarveMoveStuck
        expr: >-
          count by (job, source, target) (varve_shard_move_blocked == 1 or varve_shard_move_aborts >= 3
          or (changes(varve_shard_move_bytes[5m]) + changes(varve_shard_move_progress_ratio[5m]) == 0
          and varve_shard_move_bytes and varve_shard_move_bytes offset 5m))
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The move from {{ $labels.source }} to {{ $labels.target }} does not advance."
          description: "varve shards status shows the cause."
      - alert: VarveShardUnreachable
        expr: count by (job, peer) (varve_shard_unreachable)
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "Another shard does not reach the shard {{ $labels.peer }}."
          description: "Start its members, or repair the network between the shards."
      - alert: VarveEtcdUnavailable
        expr: count by (job) (varve_shard_etcd_available == 0)
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Members that cannot use etcd: {{ $value }}."
          description: "Clients are served, but changes of the shards may wait. varve shards status shows the cause."
      - alert: VarveNoController
        expr: max by (job) (varve_shard_controller_known) == 0 and max by (job) (varve_shard_etcd_available) == 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "etcd answers, but the shards have no controller."
          description: "The leader of a shard has to be able to write to etcd."
