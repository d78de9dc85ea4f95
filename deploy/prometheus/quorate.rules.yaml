# Alerts for hosts that Prometheus scrapes as the job "quorate".
# docs/operate/monitoring.md says what to do about each.
groups:
  - name: quorate
    rules:
      - alert: QuorateHostDown
        expr: up{job="quorate"} == 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: Host {{ $labels.instance }} does not answer

      - alert: QuorateHostSlow
        expr: quorate_host_slow > 0
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: Host {{ $labels.instance }} has a slow disk or failing snapshots

      - alert: QuorateHostStalled
        expr: quorate_host_stalled > 0
        labels: { severity: critical }
        annotations:
          summary: Host {{ $labels.instance }} makes no progress

      - alert: QuorateNoQuorum
        expr: quorate_groups_without_quorum > 0
        for: 30s
        labels: { severity: critical }
        annotations:
          summary: '{{ $value }} shards of {{ $labels.instance }} have no quorum: they are unavailable'

      - alert: QuorateGroupsUnavailable
        expr: quorate_groups_unavailable > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: '{{ $value }} groups of {{ $labels.instance }} have no leader or have failed'

      - alert: QuorateNotReady
        expr: quorate_ready == 0
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: 'Host {{ $labels.instance }} cannot serve; its /readyz has the reasons'

      - alert: QuoratePeerUnreachable
        expr: quorate_peers_unreachable > 0
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: 'Host {{ $labels.instance }} cannot reach {{ $value }} peers'

      - alert: QuorateCertificateExpires
        expr: quorate_tls_cert_expiry_timestamp_seconds - time() < 14 * 86400
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: 'The certificate of {{ $labels.instance }} expires within 14 days'

      - alert: QuorateCaExpires
        expr: quorate_tls_ca_expiry_timestamp_seconds - time() < 30 * 86400
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: 'The CA of {{ $labels.instance }} expires within 30 days'

      - alert: QuorateTokensExpire
        expr: max without (instance) (quorate_tokens_expiring) > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: '{{ $value }} tokens expire soon; see quorate token list'

      - alert: QuorateUnderReplicated
        expr: kv_shards_under_replicated > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: '{{ $value }} shards of {{ $labels.instance }} miss a replica'

      - alert: QuorateSetsUnderReplicated
        expr: kv_set_shards_under_replicated + kv_set_replicas_not_running > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: 'Topics or custom stores of {{ $labels.instance }} miss a replica'

      - alert: QuorateBlobsUnderReplicated
        expr: max by (job, store) (quorate_blobs_under_replicated) > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: '{{ $value }} blob blocks miss a replica'

      - alert: QuorateBlobsUnavailable
        expr: max by (job, store) (quorate_blobs_unavailable) > 0
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: '{{ $value }} blob blocks have no available replica'

      - alert: QuorateBlobsGcSuspended
        expr: max by (job, store) (quorate_blobs_gc_suspended) > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: 'Blob garbage collection is suspended after a restore or recovery'

      - alert: QuorateBlobMovesStuck
        expr: quorate_blobs_moves_stuck > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: 'Blob blocks are not being copied: run quorate status'

      - alert: QuorateMoveStuck
        expr: kv_moves_stuck > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: '{{ $value }} moves are stuck: the log of {{ $labels.instance }} has the cause'

      - alert: QuorateReplicasDiffer
        expr: increase(kv_replicas_differing_total[2h]) > 0
        labels: { severity: critical }
        annotations:
          summary: A replica of a shard that {{ $labels.instance }} leads had different data than the majority

      - alert: QuorateDiskNearlyFull
        expr: |
          quorate_storage_free_bytes < 2e9
            or quorate_storage_ballast_bytes == 0
            or min without (store) (quorate_store_disk_free_bytes) < 2e9
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: The disk of {{ $labels.instance }} is nearly full

      # The last condition is for damage found at a start: increase() ignores the first sample of a series.
      - alert: QuorateDiskDamaged
        expr: |
          quorate_storage_faulty_entries > 0
            or quorate_storage_faulty_snapshots > 0
            or increase(quorate_storage_damage_total[1h]) > 0
            or (quorate_storage_damage_total > 0 unless quorate_storage_damage_total offset 1h)
        labels: { severity: critical }
        annotations:
          summary: The disk of {{ $labels.instance }} loses data

      - alert: QuorateDiskSlow
        expr: |
          histogram_quantile(0.99, sum by (job, instance, le) (rate(quorate_storage_sync_seconds_bucket[5m]))) > 0.1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: One of a hundred syncs of {{ $labels.instance }} takes {{ $value | humanizeDuration }}

      - alert: QuorateLeadersChange
        expr: increase(quorate_leader_changes_total[15m]) > 4 * quorate_replicas
        labels: { severity: warning }
        annotations:
          summary: Shards of {{ $labels.instance }} change their leaders again and again

      - alert: QuorateProcessStalls
        expr: |
          histogram_quantile(0.99, sum by (job, instance, le) (rate(quorate_loop_stall_seconds_bucket[5m]))) > 0.1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: The process of {{ $labels.instance }} is too busy for heartbeats

      - alert: QuorateClockOff
        expr: abs(kv_clock_offset_seconds) > 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: The clock of {{ $labels.instance }} differs from the others by {{ $value }} s

      - alert: QuoratePeerRefused
        expr: increase(quorate_transport_refused_handshakes_total[5m]) > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.instance }} refuses connections: an unknown or duplicate host, or another cluster, version, secret or certificate'

      - alert: QuorateBackupOld
        expr: time() - max by (job, store) (kv_backup_timestamp_seconds) > 25 * 3600
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: Store {{ $labels.store }} has had no complete backup for over a day

      - alert: QuorateRestoreUnfinished
        expr: max by (job, store) (kv_restore_unfinished) > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: A running or interrupted restore keeps store {{ $labels.store }} closed

      # A leader reports the work of its shards, so the sum over all hosts survives a change of leader.
      - alert: QuorateTasksFailed
        expr: sum by (job, store) (quorate_store_failed_tasks) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: Store {{ $labels.store }} has {{ $value }} failed tasks

      - alert: QuorateTimersFailed
        expr: sum by (job, store) (quorate_store_failed_timers) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: Store {{ $labels.store }} has {{ $value }} failed timers

      - alert: QuorateMigrationFailed
        expr: max by (job, store) (quorate_store_failed_migrations) > 0
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: A migration of store {{ $labels.store }} has failed

      - alert: QuorateTasksBacklog
        expr: |
          sum by (job, store) (quorate_store_pending_tasks) > 100
            and deriv((sum by (job, store) (quorate_store_pending_tasks))[15m:1m]) > 0
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: The backlog of tasks of store {{ $labels.store }} keeps growing

      - alert: QuorateQuotaNearlyReached
        expr: |
          kv_quota_used_bytes / (kv_quota_bytes > 0) >= 0.8
            or ignoring (store) sum without (store) (quorate_store_bytes) / (quorate_store_limit_bytes > 0) >= 0.8
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.instance }} uses {{ $value | humanizePercentage }} of its quota'

      - alert: QuorateQuotaExceeded
        expr: |
          kv_quota_used_bytes >= (kv_quota_bytes > 0)
            or increase(kv_quota_refusals_total[5m]) > 0
            or ignoring (store) sum without (store) (quorate_store_bytes) >= (quorate_store_limit_bytes > 0)
        labels: { severity: critical }
        annotations:
          summary: Shards of {{ $labels.instance }} refuse writes that add data

      - alert: QuorateMemoryHigh
        expr: |
          quorate_memory_used_bytes / quorate_memory_limit_bytes > 0.9
            or quorate_heap_used_bytes / quorate_heap_limit_bytes > 0.8
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.instance }} is close to its memory limit'
