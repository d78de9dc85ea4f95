# What the alerts do with made-up series: promtool test rules quorate.rules.test.yaml
rule_files: [quorate.rules.yaml]
evaluation_interval: 15s
tests:
  - interval: 1m
    input_series:
      - series: kv_moves_stuck{instance="a"}
        values: 2x8 0x4
      - { series: 'quorate_blobs_moves_stuck{instance="a"}', values: 1x8 }
    alert_rule_test:
      - eval_time: 6m
        alertname: QuorateBlobMovesStuck
        exp_alerts:
          - exp_labels: { severity: warning, instance: a }
            exp_annotations: { summary: 'Blob blocks are not being copied: run quorate status' }
      - { eval_time: 4m, alertname: QuorateMoveStuck }
      - eval_time: 6m
        alertname: QuorateMoveStuck
        exp_alerts:
          - exp_labels: { severity: warning, instance: a }
            exp_annotations: { summary: '2 moves are stuck: the log of a has the cause' }
      - { eval_time: 10m, alertname: QuorateMoveStuck }
  - interval: 5m
    input_series:
      # Test time starts at 0, so earlier backups have negative times.
      - { series: 'kv_backup_timestamp_seconds{instance="a",store="kv"}', values: -89400x15 4800x2 }
      - { series: 'kv_backup_timestamp_seconds{instance="b",store="kv"}', values: -200000x18 }
      - { series: 'kv_restore_unfinished{instance="a",store="kv"}', values: 0 1x5 0x5 }
    alert_rule_test:
      - { eval_time: 15m, alertname: QuorateRestoreUnfinished }
      - eval_time: 25m
        alertname: QuorateRestoreUnfinished
        exp_alerts:
          - exp_labels: { severity: warning, store: kv }
            exp_annotations: { summary: A running or interrupted restore keeps store kv closed }
      - { eval_time: 40m, alertname: QuorateRestoreUnfinished }
      - { eval_time: 65m, alertname: QuorateBackupOld }
      - eval_time: 75m
        alertname: QuorateBackupOld
        exp_alerts:
          - exp_labels: { severity: warning, store: kv }
            exp_annotations: { summary: Store kv has had no complete backup for over a day }
      - { eval_time: 85m, alertname: QuorateBackupOld }
  - interval: 15s
    input_series:
      - series: up{job="quorate", instance="a"}
        values: 1x8 0x40
      - series: quorate_groups_without_quorum{instance="b"}
        values: 0x8 3x40
      - series: quorate_leader_changes_total{instance="a"}
        values: 16x40
      - series: quorate_leader_changes_total{instance="b"}
        values: 0+4x48
      - series: quorate_replicas{instance="a"}
        values: 17x48
      - series: quorate_replicas{instance="b"}
        values: 17x48
      - series: quorate_storage_sync_seconds_bucket{instance="a", le="0.1"}
        values: 0+90x80
      - series: quorate_storage_sync_seconds_bucket{instance="a", le="1"}
        values: 0+100x80
      - series: quorate_storage_sync_seconds_bucket{instance="a", le="+Inf"}
        values: 0+100x80
    alert_rule_test:
      - { eval_time: 2m, alertname: QuorateHostDown }
      - eval_time: 4m
        alertname: QuorateHostDown
        exp_alerts:
          - exp_labels: { severity: warning, job: quorate, instance: a }
            exp_annotations: { summary: Host a does not answer }
      - { eval_time: 2m, alertname: QuorateNoQuorum }
      - eval_time: 4m
        alertname: QuorateNoQuorum
        exp_alerts:
          - exp_labels: { severity: critical, instance: b }
            exp_annotations:
              summary: '3 shards of b have no quorum: they are unavailable'
      - eval_time: 10m
        alertname: QuorateLeadersChange
        exp_alerts:
          - exp_labels: { severity: warning, instance: b }
            exp_annotations:
              summary: Shards of b change their leaders again and again
      - { eval_time: 5m, alertname: QuorateDiskSlow }
      - eval_time: 16m
        alertname: QuorateDiskSlow
        exp_alerts:
          - exp_labels: { severity: warning, instance: a }
            exp_annotations:
              summary: One of a hundred syncs of a takes 910ms
  - interval: 15s
    input_series:
      - series: quorate_groups_unavailable{instance="a"}
        values: 0x8 3x40
      - series: quorate_ready{instance="a"}
        values: 1x8 0x40
      - series: quorate_peers_unreachable{instance="a"}
        values: 0x8 3x40
      - series: quorate_tls_cert_expiry_timestamp_seconds{instance="a"}
        values: +Inf 1209720x48
      - series: quorate_tls_ca_expiry_timestamp_seconds{instance="a"}
        values: +Inf 2592120x48
      - { series: 'quorate_tokens_expiring{instance="a"}', values: 0x8 2x40 }
      - { series: 'quorate_tokens_expiring{instance="b"}', values: 0x8 2x40 }
    alert_rule_test:
      - { eval_time: 2m, alertname: QuorateGroupsUnavailable }
      - eval_time: 6m
        alertname: QuorateGroupsUnavailable
        exp_alerts:
          - exp_labels: { severity: critical, instance: a }
            exp_annotations:
              summary: 3 groups of a have no leader or have failed
      - { eval_time: 2m, alertname: QuorateNotReady }
      - eval_time: 6m
        alertname: QuorateNotReady
        exp_alerts:
          - exp_labels: { severity: critical, instance: a }
            exp_annotations:
              summary: Host a cannot serve; its /readyz has the reasons
      - { eval_time: 2m, alertname: QuoratePeerUnreachable }
      - eval_time: 6m
        alertname: QuoratePeerUnreachable
        exp_alerts:
          - exp_labels: { severity: warning, instance: a }
            exp_annotations:
              summary: Host a cannot reach 3 peers
      - { eval_time: 2m, alertname: QuorateCertificateExpires }
      - eval_time: 6m
        alertname: QuorateCertificateExpires
        exp_alerts:
          - exp_labels: { severity: warning, instance: a }
            exp_annotations:
              summary: The certificate of a expires within 14 days
      - { eval_time: 2m, alertname: QuorateCaExpires }
      - eval_time: 6m
        alertname: QuorateCaExpires
        exp_alerts:
          - exp_labels: { severity: warning, instance: a }
            exp_annotations:
              summary: The CA of a expires within 30 days
      - { eval_time: 2m, alertname: QuorateTokensExpire }
      - eval_time: 6m
        alertname: QuorateTokensExpire
        exp_alerts:
          - exp_labels: { severity: warning }
            exp_annotations:
              summary: 2 tokens expire soon; see quorate token list
  - interval: 1m
    input_series:
      - { series: 'kv_quota_used_bytes{instance="a"}', values: 85x9 100x5 }
      - { series: 'kv_quota_bytes{instance="a"}', values: 100x15 }
      - { series: 'kv_quota_used_bytes{instance="unlimited"}', values: 500x15 }
      - { series: 'kv_quota_bytes{instance="unlimited"}', values: 0x15 }
      - { series: 'quorate_memory_used_bytes{instance="a"}', values: 50x5 95x10 }
      - { series: 'quorate_memory_limit_bytes{instance="a"}', values: 100x15 }
    alert_rule_test:
      - eval_time: 6m
        alertname: QuorateQuotaNearlyReached
        exp_alerts:
          - exp_labels: { severity: warning, instance: a }
            exp_annotations: { summary: a uses 85% of its quota }
      - { eval_time: 6m, alertname: QuorateQuotaExceeded }
      - eval_time: 12m
        alertname: QuorateQuotaExceeded
        exp_alerts:
          - exp_labels: { severity: critical, instance: a }
            exp_annotations: { summary: Shards of a refuse writes that add data }
      - { eval_time: 6m, alertname: QuorateMemoryHigh }
      - eval_time: 12m
        alertname: QuorateMemoryHigh
        exp_alerts:
          - exp_labels: { severity: warning, instance: a }
            exp_annotations: { summary: a is close to its memory limit }

  # Custom stores have a heap limit even if keys have no quota. Host b raises each alert once.
  - interval: 1m
    input_series:
      - { series: 'quorate_store_bytes{instance="a",store="x"}', values: 45x9 60x5 }
      - { series: 'quorate_store_bytes{instance="a",store="y"}', values: 40x15 }
      - { series: 'quorate_store_limit_bytes{instance="a"}', values: 100x15 }
      - { series: 'kv_quota_used_bytes{instance="a",store="kv"}', values: 85x9 100x5 }
      - { series: 'kv_quota_bytes{instance="a",store="kv"}', values: 0x15 }
      - { series: 'quorate_store_bytes{instance="b",store="x"}', values: 90x9 100x5 }
      - { series: 'quorate_store_limit_bytes{instance="b"}', values: 100x15 }
      - { series: 'kv_quota_used_bytes{instance="b",store="kv"}', values: 90x9 100x5 }
      - { series: 'kv_quota_bytes{instance="b",store="kv"}', values: 100x15 }
      - { series: 'quorate_store_bytes{instance="unlimited",store="x"}', values: 500x15 }
      - { series: 'quorate_store_limit_bytes{instance="unlimited"}', values: 0x15 }
    alert_rule_test:
      - eval_time: 6m
        alertname: QuorateQuotaNearlyReached
        exp_alerts:
          - exp_labels: { severity: warning, instance: a }
            exp_annotations: { summary: a uses 85% of its quota }
          - exp_labels: { severity: warning, instance: b, store: kv }
            exp_annotations: { summary: b uses 90% of its quota }
      - { eval_time: 6m, alertname: QuorateQuotaExceeded }
      - eval_time: 12m
        alertname: QuorateQuotaExceeded
        exp_alerts:
          - exp_labels: { severity: critical, instance: a }
            exp_annotations: { summary: Shards of a refuse writes that add data }
          - exp_labels: { severity: critical, instance: b, store: kv }
            exp_annotations: { summary: Shards of b refuse writes that add data }

  - interval: 1m
    input_series:
      - { series: 'quorate_blobs_under_replicated{instance="a",store="default"}', values: 1x20 }
      - { series: 'quorate_blobs_unavailable{instance="a",store="default"}', values: 1x20 }
      - { series: 'quorate_blobs_gc_suspended{instance="a",store="default"}', values: 1x20 }
    alert_rule_test:
      - eval_time: 16m
        alertname: QuorateBlobsUnderReplicated
        exp_alerts:
          - exp_labels: { severity: warning, store: default }
            exp_annotations: { summary: 1 blob blocks miss a replica }
      - eval_time: 16m
        alertname: QuorateBlobsUnavailable
        exp_alerts:
          - exp_labels: { severity: critical, store: default }
            exp_annotations: { summary: 1 blob blocks have no available replica }
      - eval_time: 16m
        alertname: QuorateBlobsGcSuspended
        exp_alerts:
          - exp_labels: { severity: warning, store: default }
            exp_annotations:
              { summary: Blob garbage collection is suspended after a restore or recovery }

  - interval: 1m
    input_series:
      - { series: 'quorate_host_slow{instance="a"}', values: 1x5 }
      - { series: 'quorate_host_stalled{instance="b"}', values: 1x5 }
    alert_rule_test:
      - eval_time: 3m
        alertname: QuorateHostSlow
        exp_alerts:
          - exp_labels: { severity: warning, instance: a }
            exp_annotations: { summary: Host a has a slow disk or failing snapshots }
      - eval_time: 1m
        alertname: QuorateHostStalled
        exp_alerts:
          - exp_labels: { severity: critical, instance: b }
            exp_annotations: { summary: Host b makes no progress }

  - interval: 1m
    input_series:
      - { series: 'kv_set_shards_under_replicated{instance="a"}', values: 0x20 }
      - { series: 'kv_set_replicas_not_running{instance="a"}', values: 1x20 }
    alert_rule_test:
      - eval_time: 16m
        alertname: QuorateSetsUnderReplicated
        exp_alerts:
          - exp_labels: { severity: warning, instance: a }
            exp_annotations: { summary: Topics or custom stores of a miss a replica }
  - interval: 1m
    input_series:
      # Both hosts find damage at a start: a after a restart, and b after a long absence.
      - { series: 'quorate_storage_damage_total{instance="a"}', values: 0x70 _ 1x80 }
      - { series: 'quorate_storage_damage_total{instance="b"}', values: _x72 1x80 }
    alert_rule_test:
      - { eval_time: 70m, alertname: QuorateDiskDamaged }
      - eval_time: 75m
        alertname: QuorateDiskDamaged
        exp_alerts:
          - exp_labels: { severity: critical, instance: a }
            exp_annotations: { summary: The disk of a loses data }
          - exp_labels: { severity: critical, instance: b }
            exp_annotations: { summary: The disk of b loses data }
      - { eval_time: 140m, alertname: QuorateDiskDamaged }

  - interval: 1m
    input_series:
      # The shard with the failed work changes its leader after three minutes.
      - { series: 'quorate_store_failed_tasks{instance="a", store="s"}', values: 2x2 0x60 }
      - { series: 'quorate_store_failed_tasks{instance="b", store="s"}', values: 0x2 2x60 }
      - { series: 'quorate_store_failed_timers{instance="a", store="s"}', values: 3x60 }
      - { series: 'quorate_store_failed_migrations{instance="a", store="s"}', values: 1x60 }
      - { series: 'quorate_store_pending_tasks{instance="a", store="s"}', values: 200+10x60 }
      - { series: 'quorate_store_pending_tasks{instance="a", store="t"}', values: 900-10x60 }
    alert_rule_test:
      - eval_time: 6m
        alertname: QuorateTasksFailed
        exp_alerts:
          - exp_labels: { severity: warning, store: s }
            exp_annotations: { summary: Store s has 2 failed tasks }
      - eval_time: 6m
        alertname: QuorateTimersFailed
        exp_alerts:
          - exp_labels: { severity: warning, store: s }
            exp_annotations: { summary: Store s has 3 failed timers }
      - eval_time: 6m
        alertname: QuorateMigrationFailed
        exp_alerts:
          - exp_labels: { severity: critical, store: s }
            exp_annotations: { summary: A migration of store s has failed }
      - { eval_time: 20m, alertname: QuorateTasksBacklog }
      - eval_time: 40m
        alertname: QuorateTasksBacklog
        exp_alerts:
          - exp_labels: { severity: warning, store: s }
            exp_annotations: { summary: The backlog of tasks of store s keeps growing }
