# promtool test rules: when the alerts of deploy/monitoring/alerts.yml come, and when they do not.
rule_files: [../../../deploy/monitoring/alerts.yml]
evaluation_interval: 15s
tests:
  - name: a node goes, and another one leads
    interval: 15s
    input_series:
      - { series: 'up{job="varve", instance="varve1:9080"}', values: "1x3 0x20" }
      - { series: 'up{job="varve", instance="varve2:9080"}', values: "1x23" }
      - { series: 'varve_cluster_leader{job="varve", instance="varve2:9080", member="1"}', values: "1x3 0x20" }
      - { series: 'varve_cluster_leader{job="varve", instance="varve2:9080", member="2"}', values: "0x3 1x20" }
      - { series: 'varve_cluster_leader_switches_total{job="varve", instance="varve2:9080"}', values: "1x3 2x20" }
    alert_rule_test:
      - { eval_time: 1m, alertname: VarveNodeDown }
      - eval_time: 3m
        alertname: VarveNodeDown
        exp_alerts:
          - exp_labels: { severity: warning, job: varve, instance: "varve1:9080" }
            exp_annotations:
              summary: "varve1:9080 does not answer."
              description: "A majority of the voters has to run for the cluster to take writes. The log of the node says why it ended."
      - { eval_time: 5m, alertname: VarveNoLeader }
      - { eval_time: 5m, alertname: VarveLeaderChangesOften }

  - name: backups stop after one with a date in the future
    interval: 1m
    input_series:
      - { series: 'varve_backup_newest_timestamp_seconds{instance="a"}', values: "86400x200" }
      - { series: 'varve_backup_age_seconds{instance="a"}', values: "0+60x200" }
      - { series: 'varve_backup_interval_seconds{instance="a"}', values: "3600x200" }
    alert_rule_test:
      - eval_time: 3h
        alertname: VarveBackupOverdue
        exp_alerts:
          - exp_labels: { severity: warning, instance: a }
            exp_annotations:
              summary: "a has missed a scheduled backup."
              description: "Its log has the reason. Run varve backup to try again."

  - name: backups stop and a certificate gets old
    interval: 1m
    input_series:
      - { series: 'varve_backup_newest_timestamp_seconds{instance="a"}', values: "0x200" }
      - { series: 'varve_backup_interval_seconds{instance="a"}', values: "3600x200" }
      - { series: 'varve_backup_newest_timestamp_seconds{instance="unscheduled"}', values: "0x200" }
      - { series: 'varve_backup_interval_seconds{instance="unscheduled"}', values: "0x200" }
      - { series: 'varve_certificate_expiry_timestamp_seconds{instance="a"}', values: "1821600x200" }
    alert_rule_test:
      - { eval_time: 2h, alertname: VarveBackupOverdue }
      - eval_time: 3h
        alertname: VarveBackupOverdue
        exp_alerts:
          - exp_labels: { severity: warning, instance: a }
            exp_annotations:
              summary: "a has missed a scheduled backup."
              description: "Its log has the reason. Run varve backup to try again."
      - { eval_time: 2h, alertname: VarveCertificateExpires }
      - eval_time: 3h
        alertname: VarveCertificateExpires
        exp_alerts:
          - exp_labels: { severity: warning, instance: a }
            exp_annotations:
              summary: "A certificate of a expires within three weeks or has expired."
              description: "Replace the file. The server reads it without a restart, except under Docker Compose."

  - name: a disk that hangs, and one that stalls for a moment
    interval: 15s
    input_series:
      - { series: 'varve_disk_stalled{job="varve", instance="varve1:9080"}', values: "0x3 1x20" }
      - { series: 'varve_disk_stalled{job="varve", instance="varve2:9080"}', values: "0x11 1 0x10" }
    alert_rule_test:
      - eval_time: 3m
        alertname: VarveDiskStalled
        exp_alerts:
          - exp_labels: { severity: critical, job: varve, instance: "varve1:9080" }
            exp_annotations:
              summary: "The disk of varve1:9080 does not answer."
              description: "Look at the device and the log of the kernel. The node goes on by itself once the disk answers."

  - name: nobody leads
    interval: 15s
    input_series:
      - { series: 'varve_cluster_leader{job="varve", instance="varve1:9080", member="1"}', values: "1x3 0x20" }
      - { series: 'varve_cluster_leader{job="varve", instance="varve1:9080", member="2"}', values: "0x23" }
    alert_rule_test:
      - eval_time: 3m
        alertname: VarveNoLeader
        exp_alerts:
          - exp_labels: { severity: critical, job: varve }
            exp_annotations:
              summary: "No node leads the cluster, so it takes no writes."
              description: "Most of its nodes have to run and reach each other."

  - name: a disk that fills up by a gigabyte an hour
    interval: 1m
    input_series:
      - { series: 'varve_disk_free_bytes{job="varve", instance="varve1:9080"}', values: "20e9-16666667x600" }
      - { series: 'varve_disk_reserve_bytes{job="varve", instance="varve1:9080"}', values: "64e6x600" }
      - { series: 'varve_disk_free_bytes{job="varve", instance="varve2:9080"}', values: "20e9x600" }
      - { series: 'varve_disk_reserve_bytes{job="varve", instance="varve2:9080"}', values: "64e6x600" }
    alert_rule_test:
      - eval_time: 8h
        alertname: VarveDiskFillsUp
        exp_alerts:
          - exp_labels: { severity: warning, job: varve, instance: "varve1:9080" }
            exp_annotations:
              summary: "The disk of varve1:9080 will be full within a day."
              description: "Free space, delete keys, or give it a larger disk."

  - name: a bucket that is down for twenty minutes, and one that fails for a moment
    interval: 1m
    input_series:
      - { series: 'varve_archive_lag_seconds{job="varve", instance="varve1:9080"}', values: "0+60x20 1x5" }
      - { series: 'varve_archive_lag_seconds{job="varve", instance="varve2:9080"}', values: "1x2 70 1x20" }
      - { series: 'varve_archive_state{job="varve", instance="varve1:9080", state="failing"}', values: "1x20 0x5" }
      - { series: 'varve_archive_state{job="varve", instance="varve2:9080", state="failing"}', values: "0x15 1 0x5" }
    alert_rule_test:
      - eval_time: 3m
        alertname: VarveArchiveBehind
        exp_alerts:
          - exp_labels: { severity: critical, job: varve, instance: "varve1:9080" }
            exp_annotations:
              summary: "The archive of varve1:9080 lacks the writes of the last 3m 0s."
              description: "The log of the node has the reason. The upload catches up by itself."
      - eval_time: 16m
        alertname: VarveArchiveFailing
        exp_alerts:
          - exp_labels: { severity: warning, job: varve, instance: "varve1:9080", state: failing }
            exp_annotations:
              summary: "varve1:9080 cannot write to its archive."
              description: "Check the bucket, the credentials and their rights."
      - { eval_time: 22m, alertname: VarveArchiveBehind, exp_alerts: [] }

  - name: an import that stops after an hour, one that runs, and a server without one
    interval: 1m
    input_series:
      - { series: 'varve_import_open{job="varve", instance="varve1:9080"}', values: "1x120" }
      - { series: 'varve_import_batches_total{job="varve", instance="varve1:9080"}', values: "0+120x60 7200x59" }
      - { series: 'varve_import_open{job="varve", instance="varve2:9080"}', values: "1x120" }
      - { series: 'varve_import_batches_total{job="varve", instance="varve2:9080"}', values: "0+120x120" }
      - { series: 'varve_import_open{job="varve", instance="varve3:9080"}', values: "0x120" }
      - { series: 'varve_import_batches_total{job="varve", instance="varve3:9080"}', values: "0x120" }
    alert_rule_test:
      - { eval_time: 80m, alertname: VarveImportForgotten, exp_alerts: [] }
      - eval_time: 100m
        alertname: VarveImportForgotten
        exp_alerts:
          - exp_labels: { severity: warning, job: varve, instance: "varve1:9080" }
            exp_annotations:
              summary: "varve1:9080 has an open import from Redis, which has stopped."
              description: "Its keys do not expire. Run varve import <url> with --follow, --finish or --detach."

  - name: a gap before the first scrape, and a second writer
    interval: 1m
    input_series:
      - { series: 'varve_archive_losses_total{job="varve", instance="varve1:9080"}', values: "0 1x89" }
      - { series: 'varve_archive_gaps_total{job="varve", instance="varve1:9080"}', values: "1x90" }
      - { series: 'process_start_time_seconds{job="varve", instance="varve1:9080"}', values: "0x90" }
      - { series: 'varve_archive_state{job="varve", instance="varve1:9080", state="conflict"}', values: "0 1x5" }
    alert_rule_test:
      - eval_time: 1m
        alertname: VarveArchiveGap
        exp_alerts:
          - exp_labels: { severity: warning, job: varve, instance: "varve1:9080" }
            exp_annotations:
              summary: "varve1:9080 has removed a part of its log before it was uploaded."
              description: "It makes a new base backup. varve backups shows which moments can be restored."
      - eval_time: 2m
        alertname: VarveArchiveDamaged
        exp_alerts:
          - exp_labels: { severity: warning, job: varve, instance: "varve1:9080" }
            exp_annotations:
              summary: "The archive of varve1:9080 has lost an object."
              description: "A new base backup follows. Check the lifecycle rules of the bucket."
      - { eval_time: 70m, alertname: VarveArchiveDamaged, exp_alerts: [] }
      - { eval_time: 70m, alertname: VarveArchiveGap, exp_alerts: [] }
      - eval_time: 1m
        alertname: VarveArchiveConflict
        exp_alerts:
          - exp_labels: { severity: critical, job: varve, instance: "varve1:9080", state: conflict }
            exp_annotations:
              summary: "The archive of varve1:9080 has another writer, so this node refuses writes."
              description: "Stop this node, or keep its data with npx --no-install varve backup --take-over-archive."

  - name: a member without the key of its archive
    interval: 1m
    input_series:
      - { series: 'varve_archive_lacks_key{job="varve", instance="varve1:9080"}', values: "0 1 0" }
    alert_rule_test:
      - eval_time: 1m
        alertname: VarveArchiveLacksKey
        exp_alerts:
          - exp_labels: { severity: critical, job: varve, instance: "varve1:9080" }
            exp_annotations:
              summary: "varve1:9080 has no key, so it cannot upload to its encrypted archive."
              description: "Stop it, run npx --no-install varve encrypt on its directory, and set storage.encryption_key_file."
      - { eval_time: 2m, alertname: VarveArchiveLacksKey, exp_alerts: [] }

  - name: a member without an archive comes to lead
    interval: 1m
    input_series:
      - { series: 'varve_archive_state{job="varve", instance="varve1:9080", state="standby"}', values: "0x9 1x10" }
      - { series: 'varve_archive_state{job="varve", instance="varve2:9080", state="standby"}', values: "1x20" }
    alert_rule_test:
      - { eval_time: 9m, alertname: VarveArchiveUnused, exp_alerts: [] }
      - eval_time: 16m
        alertname: VarveArchiveUnused
        exp_alerts:
          - exp_labels: { severity: critical, job: varve }
            exp_annotations:
              summary: "No member uploads to the archive."
              description: "Set archive.url on all members."

  - name: a healthy shard does not hide the faults of another
    interval: 1m
    input_series:
      - { series: 'varve_cluster_leader{job="varve", shard="a"}', values: "1x9" }
      - { series: 'varve_cluster_leader{job="varve", shard="b"}', values: "0x9" }
      - { series: 'varve_archive_state{job="varve", shard="a", state="standby"}', values: "0x9" }
      - { series: 'varve_archive_state{job="varve", shard="b", state="standby"}', values: "1x9" }
    alert_rule_test:
      - eval_time: 6m
        alertname: VarveNoLeader
        exp_alerts:
          - exp_labels: { severity: critical, job: varve, shard: b }
            exp_annotations:
              summary: "No node leads the shard b, so it takes no writes."
              description: "Most of its nodes have to run and reach each other."
      - eval_time: 6m
        alertname: VarveArchiveUnused
        exp_alerts:
          - exp_labels: { severity: critical, job: varve, shard: b }
            exp_annotations:
              summary: "No member of the shard b uploads to the archive."
              description: "Set archive.url on all members."

  - name: one member that is cut off with an old record raises no alert for its shard
    interval: 1m
    input_series:
      - { series: 'varve_shard_unowned_slots{job="varve", shard="a", instance="1"}', values: "7x9" }
      - { series: 'varve_shard_unowned_slots{job="varve", shard="a", instance="2"}', values: "0x4 7x4" }
      - { series: 'varve_shard_contested_slots{job="varve", shard="a", instance="1"}', values: "7x9" }
      - { series: 'varve_shard_contested_slots{job="varve", shard="a", instance="2"}', values: "0x4 7x4" }
      - { series: 'varve_shard_fence_age_seconds{job="varve", shard="a", instance="1"}', values: "60+60x9" }
      - { series: 'varve_shard_fence_age_seconds{job="varve", shard="a", instance="2"}', values: "0x4 60+60x4" }
      - { series: 'varve_cluster_quorum{job="varve", shard="a", instance="1"}', values: "0x9" }
      - { series: 'varve_cluster_quorum{job="varve", shard="a", instance="2"}', values: "1x9" }
    alert_rule_test:
      - { eval_time: 4m, alertname: VarveSlotsUnowned }
      - { eval_time: 4m, alertname: VarveFenceLong }
      - { eval_time: 4m, alertname: VarveSlotsContested }
      - eval_time: 7m
        alertname: VarveSlotsContested
        exp_alerts:
          - exp_labels: { severity: critical, job: varve }
            exp_annotations:
              summary: "Two shards claim 7 slots."
              description: "Stop the shard that varve shards status calls outdated."
      - eval_time: 7m
        alertname: VarveSlotsUnowned
        exp_alerts:
          - exp_labels: { severity: critical, job: varve }
            exp_annotations:
              summary: "7 slots have no owner, so their keys are not served."
              description: "Look for a shard that was started from old disks."
      - eval_time: 7m
        alertname: VarveFenceLong
        exp_alerts:
          - exp_labels: { severity: critical, job: varve, shard: a }
            exp_annotations:
              summary: "The slots that leave the shard a are not served."
              description: "The target of the move needs a majority, and a connection to this shard."

  - name: a long move advances, and then stops without an error
    interval: 1m
    input_series:
      - { series: 'varve_shard_move_bytes{job="varve", source="a", target="b"}', values: "0+9x20 180x20" }
      - { series: 'varve_shard_move_progress_ratio{job="varve", source="a", target="b"}', values: "0.99x40" }
    alert_rule_test:
      - { eval_time: 25m, alertname: VarveMoveStuck }
      - eval_time: 32m
        alertname: VarveMoveStuck
        exp_alerts:
          - exp_labels: { severity: warning, job: varve, source: a, target: b }
            exp_annotations:
              summary: "The move from a to b does not advance."
              description: "varve shards status shows the cause."

  - name: an outage of etcd raises one alert
    interval: 1m
    input_series:
      - { series: 'varve_shard_etcd_available{job="varve", shard="a"}', values: "0x9 1x9" }
      - { series: 'varve_shard_etcd_available{job="varve", shard="b"}', values: "0x9 1x9" }
      - { series: 'varve_shard_controller_known{job="varve", shard="a"}', values: "0x19" }
    alert_rule_test:
      - eval_time: 8m
        alertname: VarveEtcdUnavailable
        exp_alerts:
          - exp_labels: { severity: warning, job: varve }
            exp_annotations:
              summary: "Members that cannot use etcd: 2."
              description: "Clients are served, but changes of the shards may wait. varve shards status shows the cause."
      - { eval_time: 8m, alertname: VarveNoController }
      - eval_time: 16m
        alertname: VarveNoController
        exp_alerts:
          - exp_labels: { severity: warning, job: varve }
            exp_annotations:
              summary: "etcd answers, but the shards have no controller."
              description: "The leader of a shard has to be able to write to etcd."

  - name: a shard is at risk, unlike one with a member that is cut off, and one with a single voter
    interval: 1m
    input_series:
      - { series: 'varve_cluster_failures_tolerated{job="varve", instance="a1", shard="a"}', values: "1 0x9" }
      - { series: 'varve_cluster_quorum{job="varve", instance="a1", shard="a"}', values: "1x10" }
      - { series: 'varve_cluster_voters{job="varve", instance="a1", shard="a"}', values: "3x10" }
      - { series: 'varve_cluster_failures_tolerated{job="varve", instance="b1", shard="b"}', values: "1x10" }
      - { series: 'varve_cluster_quorum{job="varve", instance="b1", shard="b"}', values: "1x10" }
      - { series: 'varve_cluster_voters{job="varve", instance="b1", shard="b"}', values: "5x10" }
      - { series: 'varve_cluster_failures_tolerated{job="varve", instance="b2", shard="b"}', values: "0x10" }
      - { series: 'varve_cluster_quorum{job="varve", instance="b2", shard="b"}', values: "0x10" }
      - { series: 'varve_cluster_voters{job="varve", instance="b2", shard="b"}', values: "5x10" }
      - { series: 'varve_cluster_failures_tolerated{job="varve", instance="c1", shard="c"}', values: "0x10" }
      - { series: 'varve_cluster_quorum{job="varve", instance="c1", shard="c"}', values: "1x10" }
      - { series: 'varve_cluster_voters{job="varve", instance="c1", shard="c"}', values: "1x10" }
    alert_rule_test:
      - { eval_time: 2m, alertname: VarveClusterAtRisk }
      - eval_time: 5m
        alertname: VarveClusterAtRisk
        exp_alerts:
          - exp_labels: { severity: warning, job: varve, shard: a }
            exp_annotations:
              summary: "One more failure would stop the shard a."
              description: "Do not stop a member. varve cluster status names the voters that do not work."

  - name: members have a slow disk, a slow name, too little space, and a snapshot that is slower than the writes
    interval: 1m
    input_series:
      - { series: 'varve_cluster_sync_seconds{job="varve", instance="a", member="1"}', values: "0.7x20" }
      - { series: 'varve_cluster_slow_disk{job="varve", instance="a", member="1"}', values: "1x20" }
      - { series: 'varve_cluster_sync_seconds{job="varve", instance="a", member="2"}', values: "0.002x20" }
      - { series: 'varve_cluster_slow_disk{job="varve", instance="a", member="2"}', values: "0x20" }
      - { series: 'varve_cluster_snapshot_missing_bytes{job="varve", instance="a", member="1"}', values: "0x20" }
      - { series: 'varve_cluster_snapshot_missing_bytes{job="varve", instance="a", member="2"}', values: "1073741824x20" }
      - { series: 'varve_cluster_snapshot_progress_ratio{job="varve", instance="a", member="3"}', values: "0.4x20" }
      - { series: 'varve_cluster_snapshot_remaining_seconds{job="varve", instance="a", member="3"}', values: "90x20" }
      - { series: 'varve_cluster_catch_up_failing{job="varve", instance="a", member="3"}', values: "1x20" }
      - { series: 'varve_cluster_catch_up_receive_bytes_per_second{job="varve", instance="a", member="3"}', values: "1048576x20" }
      - { series: 'varve_cluster_catch_up_write_bytes_per_second{job="varve", instance="a", member="3"}', values: "2097152x20" }
      - { series: 'varve_cluster_catch_up_failing{job="varve", instance="a", member="4"}', values: "0x20" }
      - { series: 'varve_cluster_catch_up_receive_bytes_per_second{job="varve", instance="a", member="4"}', values: "4194304x20" }
      - { series: 'varve_cluster_peer_lookup_seconds{job="varve", instance="a", peer="5", state="slow"}', values: "5x20" }
    alert_rule_test:
      - eval_time: 3m
        alertname: VarveDiskSlow
        exp_alerts:
          - exp_labels: { severity: warning, job: varve, member: "1" }
            exp_annotations:
              summary: "Member 1 has a slow disk: a sync takes 700ms."
              description: "Check the device and its I/O limits."
      - eval_time: 3m
        alertname: VarveNoRoomForSnapshot
        exp_alerts:
          - exp_labels: { severity: warning, job: varve, member: "2" }
            exp_annotations:
              summary: "Member 2 lacks 1GiB of disk space for a snapshot."
              description: "It stores no writes. Free space on its disk, or enlarge it."
      - eval_time: 3m
        alertname: VarveCannotCatchUp
        exp_alerts:
          - exp_labels: { severity: warning, job: varve, member: "3" }
            exp_annotations:
              summary: "Member 3 cannot catch up."
              description: "It receives 1MiB/s, and the cluster writes 2MiB/s."
      - eval_time: 3m
        alertname: VarveLookupSlow
        exp_alerts:
          - exp_labels: { severity: warning, job: varve, peer: "5" }
            exp_annotations:
              summary: "Lookups of the name of member 5 are slow or fail."
              description: "The slowest took 5s. Start the member, or check the name server (DNS)."
      - { eval_time: 3m, alertname: VarveSnapshotTakesLong }
      - eval_time: 11m
        alertname: VarveSnapshotTakesLong
        exp_alerts:
          - exp_labels: { severity: info, job: varve, member: "3" }
            exp_annotations:
              summary: "Member 3 has received 40% of a snapshot."
              description: "It receives 1MiB/s. Time left: 1m 30s."

  - name: a single server has a damaged table, which a member would replace by itself
    interval: 1m
    input_series:
      - { series: 'varve_table_damaged{job="varve", instance="single"}', values: "1x5" }
      - { series: 'varve_table_damaged{job="varve", instance="member"}', values: "1x5" }
      - { series: 'varve_cluster_damaged{job="varve", instance="member"}', values: "1x5" }
    alert_rule_test:
      - eval_time: 1m
        alertname: VarveDatabaseDamaged
        exp_alerts:
          - exp_labels: { severity: critical, job: varve, instance: single }
            exp_annotations:
              summary: "single has a damaged table, so some reads fail."
              description: "Stop it, run varve verify, and restore or repair the database."
