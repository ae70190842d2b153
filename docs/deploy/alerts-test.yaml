# Each alert fires for what it is meant to find, and none fires for a healthy node.
rule_files: [alerts.yaml]
evaluation_interval: 15s
tests:
  - interval: 15s
    input_series:
      - {series: 'up{job="millrace", instance="a"}', values: '0x20'}
    alert_rule_test:
      - eval_time: 2m
        alertname: MillraceNodeDown
        exp_alerts:
          - exp_labels: {instance: a, job: millrace, severity: critical}
            exp_annotations:
              summary: "a does not answer"
              runbook: runbook.md#millracenodedown
  - interval: 15s
    input_series:
      - {series: 'millrace_ready{instance="a"}', values: '0x20'}
    alert_rule_test:
      - eval_time: 2m
        alertname: MillraceNotReady
        exp_alerts:
          - exp_labels: {instance: a, severity: critical}
            exp_annotations:
              summary: "a runs but cannot decide"
              runbook: runbook.md#millracenotready
  - interval: 15s
    input_series:
      - {series: 'millrace_raft_leader{instance="a"}', values: '0x20'}
    alert_rule_test:
      - eval_time: 1m
        alertname: MillraceNoLeader
        exp_alerts:
          - exp_labels: {instance: a, severity: critical}
            exp_annotations:
              summary: "a knows no leader"
              runbook: runbook.md#millracenoleader
  - interval: 15s
    input_series:
      - {series: 'millrace_rejected_total{instance="a", rule="search", reason="overloaded"}', values: '0+100x20'}
      - {series: 'millrace_rejected_total{instance="a", rule="login", reason="overloaded"}', values: '0x20'}
    alert_rule_test:
      - eval_time: 3m
        alertname: MillraceOverloaded
        exp_alerts:
          - exp_labels: {rule: search, severity: warning}
            exp_annotations:
              summary: "the rule search has more calls than the cluster can decide"
              runbook: runbook.md#millraceoverloaded
  - interval: 15s
    input_series:
      - {series: 'millrace_rejected_total{instance="a", reason="unknown_rule"}', values: '0+1x20'}
      - {series: 'millrace_rejected_total{instance="a", reason="access_token"}', values: '0 0 1x18'}
      - {series: 'millrace_rejected_total{instance="a", reason="invalid_input"}', values: '0x20'}
      - {series: 'millrace_rejected_total{instance="a", rule="search", reason="overloaded"}', values: '0+100x20'}
    alert_rule_test:
      - eval_time: 3m
        alertname: MillraceRejectedCalls
        exp_alerts:
          - exp_labels: {reason: unknown_rule, severity: warning}
            exp_annotations:
              summary: "calls get errors and no verdicts, for the reason unknown_rule"
              runbook: runbook.md#millracerejectedcalls
  - interval: 15s
    input_series:
      - {series: 'millrace_replica_differs{instance="a"}', values: '1x20'}
      - {series: 'millrace_replica_differs{instance="b"}', values: '0x20'}
    alert_rule_test:
      - eval_time: 2m
        alertname: MillraceReplicasDiffer
        exp_alerts:
          - exp_labels: {instance: a, severity: critical}
            exp_annotations:
              summary: "a has another state than the other nodes"
              runbook: runbook.md#millracereplicasdiffer
  - interval: 15s
    input_series:
      - {series: 'millrace_decisions_total{instance="a", rule="api", outcome="allowed", by="node"}', values: '0+90x40'}
      - {series: 'millrace_decisions_total{instance="a", rule="api", outcome="unavailable", by="owner"}', values: '0+10x40'}
    alert_rule_test:
      - eval_time: 9m
        alertname: MillraceUndecided
        exp_alerts:
          - exp_labels: {instance: a, severity: critical}
            exp_annotations:
              summary: "a leaves 10% of the requests undecided"
              runbook: runbook.md#millraceundecided
  - interval: 15s
    input_series:
      - {series: 'millrace_isolated_total{instance="a"}', values: '0 0 0+5x30'}
    alert_rule_test:
      - eval_time: 4m
        alertname: MillraceIsolated
        exp_alerts:
          - exp_labels: {instance: a, severity: warning}
            exp_annotations:
              summary: "a has decided without the owners"
              runbook: runbook.md#millraceisolated
  - interval: 15s
    input_series:
      - {series: 'millrace_miss_duration_seconds_bucket{instance="a", le="0.25"}', values: '0x60'}
      - {series: 'millrace_miss_duration_seconds_bucket{instance="a", le="0.5"}', values: '0+100x60'}
      - {series: 'millrace_miss_duration_seconds_bucket{instance="a", le="+Inf"}', values: '0+100x60'}
    alert_rule_test:
      - eval_time: 12m
        alertname: MillraceSlowDecisions
        exp_alerts:
          - exp_labels: {instance: a, severity: warning}
            exp_annotations:
              summary: "one of 100 questions of a to owners takes 497.5ms"
              runbook: runbook.md#millraceslowdecisions
  - interval: 15s
    input_series:
      - {series: 'millrace_log_last_sync_seconds{instance="a"}', values: '0.5x20'}
    alert_rule_test:
      - eval_time: 2m
        alertname: MillraceSlowDisk
        exp_alerts:
          - exp_labels: {instance: a, severity: warning}
            exp_annotations:
              summary: "the disk of a takes 500ms for a write"
              runbook: runbook.md#millraceslowdisk
  - interval: 15s
    input_series:
      - {series: 'millrace_budget_used_ratio{instance="a", budget="memory"}', values: '0.95x20'}
    alert_rule_test:
      - eval_time: 2m
        alertname: MillraceBudgetNearlyUsed
        exp_alerts:
          - exp_labels: {instance: a, budget: memory, severity: warning}
            exp_annotations:
              summary: "a uses 95% of its memory"
              runbook: runbook.md#millracebudgetnearlyused
  - interval: 15s
    input_series:
      - {series: 'millrace_key_budget_used_ratio{instance="a"}', values: '0.8x20'}
      - {series: 'millrace_account_budget_used_ratio{instance="b"}', values: '0.9x20'}
    alert_rule_test:
      - eval_time: 2m
        alertname: MillraceKeyBudgetNearlyUsed
        exp_alerts:
          - exp_labels: {instance: a, severity: warning}
            exp_annotations:
              summary: "a uses 80% of its room for keys"
              runbook: runbook.md#millracekeybudgetnearlyused
          - exp_labels: {instance: b, severity: warning}
            exp_annotations:
              summary: "b uses 90% of its room for keys"
              runbook: runbook.md#millracekeybudgetnearlyused
  - interval: 15s
    input_series:
      - {series: 'millrace_owner_no_room_total{instance="a"}', values: '0 0 1x20'}
      - {series: 'millrace_account_no_room_total{instance="b"}', values: '0 0 1x20'}
    alert_rule_test:
      - eval_time: 1m
        alertname: MillraceNoRoomForKeys
        exp_alerts:
          - exp_labels: {instance: a, severity: critical}
            exp_annotations:
              summary: "a refuses new keys for lack of room"
              runbook: runbook.md#millracenoroomforkeys
          - exp_labels: {instance: b, severity: critical}
            exp_annotations:
              summary: "b refuses new keys for lack of room"
              runbook: runbook.md#millracenoroomforkeys
  - interval: 15s
    input_series:
      - {series: 'millrace_journal_outbox_used_ratio{job="busy", instance="a"}', values: '0 0.49 0.5x5 1x20'}
      - {series: 'millrace_journal_refuses_when_full{job="busy", instance="a"}', values: '1x30'}
      - {series: 'millrace_journal_seconds_left{job="busy", instance="a"}', values: '300x30'}
      - {series: 'millrace_journal_outbox_used_ratio{job="quiet", instance="b"}', values: '0.01x30'}
      - {series: 'millrace_journal_seconds_left{job="quiet", instance="b"}', values: '7200x30'}
      - {series: 'millrace_journal_oldest_age_seconds{job="quiet", instance="b"}', values: '570+15x30'}
      - {series: 'millrace_journal_reader_age_seconds{job="quiet", instance="b", reader="db"}', values: '570+15x30'}
      - {series: 'millrace_journal_reader_age_seconds{job="quiet", instance="b", reader="files"}', values: '0x30'}
    alert_rule_test:
      - {eval_time: 15s, alertname: MillraceJournalBehind, exp_alerts: []}
      - {eval_time: 1m, alertname: MillraceJournalFull, exp_alerts: []}
      - eval_time: 1m
        alertname: MillraceJournalBehind
        exp_alerts:
          - exp_labels: {job: busy, severity: warning}
            exp_annotations:
              summary: "the journal has no reader, and the outbox is full in 5m 0s"
              runbook: runbook.md#millracejournalbehind
          - exp_labels: {job: quiet, reader: db, severity: warning}
            exp_annotations:
              summary: "the reader db is behind, and the outbox is full in 2h 0m 0s"
              runbook: runbook.md#millracejournalbehind
      - eval_time: 3m
        alertname: MillraceJournalFull
        exp_alerts:
          - exp_labels: {job: busy, severity: critical}
            exp_annotations:
              summary: "the journal's outbox is full, so calls are refused or lines are dropped"
              runbook: runbook.md#millracejournalfull
  - interval: 15s
    input_series:
      - {series: 'millrace_idempotency_keys_shortened_life_seconds{instance="a"}', values: '0 0 600x20'}
      - {series: 'millrace_idempotency_keys_shortened_life_seconds{instance="c"}', values: '0 0 3600x20'}
      - {series: 'millrace_idempotency_keys_no_room_total{instance="b"}', values: '0 0 1x20'}
    alert_rule_test:
      - {eval_time: 15s, alertname: MillraceNoRoomForIds, exp_alerts: []}
      - eval_time: 1m
        alertname: MillraceNoRoomForIds
        exp_alerts:
          - exp_labels: {instance: a, severity: warning}
            exp_annotations:
              summary: "a is short of memory for idempotency keys"
              runbook: runbook.md#millracenoroomforids
          - exp_labels: {instance: b, severity: warning}
            exp_annotations:
              summary: "b is short of memory for idempotency keys"
              runbook: runbook.md#millracenoroomforids
  - interval: 15s
    input_series:
      - {series: 'millrace_cluster_clock_ahead_seconds{instance="a"}', values: '90x40'}
    alert_rule_test:
      - eval_time: 6m
        alertname: MillraceClusterClockAhead
        exp_alerts:
          - exp_labels: {instance: a, severity: warning}
            exp_annotations:
              summary: "the cluster's clock is 1m 30s ahead of a"
              runbook: runbook.md#millraceclusterclockahead
  - interval: 15s
    input_series:
      - {series: 'millrace_cluster_clock_offset_seconds{instance="a"}', values: '-259200x40'}
      - {series: 'millrace_cluster_clock_offset_seconds{instance="b"}', values: '-259200x40'}
    alert_rule_test:
      - eval_time: 2m
        alertname: MillraceClusterClockOff
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations:
              summary: "the cluster's clock is 3d 0h 0m 0s away from the wall clocks"
              runbook: runbook.md#millraceclusterclockoff
  - interval: 15s
    input_series:
      - {series: 'millrace_clock_bracket_seconds{instance="a"}', values: '0.2x40'}
    alert_rule_test:
      - eval_time: 6m
        alertname: MillraceWideClocks
        exp_alerts:
          - exp_labels: {instance: a, severity: warning}
            exp_annotations:
              summary: "a knows an owner's clock only to within 200ms"
              runbook: runbook.md#millracewideclocks
  - interval: 15s
    input_series:
      - {series: 'millrace_peer_violations_total{instance="a"}', values: '0 0 1x20'}
    alert_rule_test:
      - eval_time: 3m
        alertname: MillracePeerViolations
        exp_alerts:
          - exp_labels: {instance: a, severity: warning}
            exp_annotations:
              summary: "a got invalid messages from another node"
              runbook: runbook.md#millracepeerviolations
  - interval: 15s
    input_series:
      - {series: 'millrace_decisions_total{instance="a", rule="api", outcome="allowed", by="node"}', values: '0+20x100'}
      - {series: 'millrace_decisions_total{instance="a", rule="api", outcome="limited", by="node"}', values: '0+80x100'}
    alert_rule_test:
      - eval_time: 22m
        alertname: MillraceRuleRefusesMost
        exp_alerts:
          - exp_labels: {rule: api, severity: info}
            exp_annotations:
              summary: "the rule api refuses 80% of its requests"
              runbook: runbook.md#millracerulerefusesmost
  - interval: 15s
    input_series:
      - {series: 'millrace_disk_free_bytes{instance="a"}', values: '104857600x40'}
      - {series: 'millrace_disk_size_bytes{instance="a"}', values: '2147483648x40'}
    alert_rule_test:
      - eval_time: 6m
        alertname: MillraceDiskNearlyFull
        exp_alerts:
          - exp_labels: {instance: a, severity: warning}
            exp_annotations:
              summary: "the disk of a has 100MiB left"
              runbook: runbook.md#millracedisknearlyfull
  - interval: 15s
    input_series:
      - {series: 'millrace_certificate_expiry_timestamp_seconds{instance="a"}', values: '86760x40'}
    alert_rule_test:
      - eval_time: 6m
        alertname: MillraceCertificateExpiresSoon
        exp_alerts:
          - exp_labels: {instance: a, severity: warning}
            exp_annotations:
              summary: "the certificate of a has 1d 0h 0m 0s left"
              runbook: runbook.md#millracecertificateexpiressoon
  - interval: 15s
    input_series:
      - {series: 'millrace_rules_file_ok{instance="a"}', values: '0x60'}
    alert_rule_test:
      - eval_time: 11m
        alertname: MillraceRulesFileNotInForce
        exp_alerts:
          - exp_labels: {instance: a, severity: warning}
            exp_annotations:
              summary: "the rules files of a are invalid or not in force"
              runbook: runbook.md#millracerulesfilenotinforce
  - interval: 15s
    input_series:
      - {series: 'millrace_token_file_ok{instance="a"}', values: '0x20'}
    alert_rule_test:
      - eval_time: 3m
        alertname: MillraceTokenFileNotInForce
        exp_alerts:
          - exp_labels: {instance: a, severity: warning}
            exp_annotations:
              summary: "the token file of a is invalid, so its old tokens still work"
              runbook: runbook.md#millracetokenfilenotinforce
  - interval: 15s
    input_series:
      - {series: 'millrace_build_info{instance="a", version="0.2.0"}', values: '1x260'}
      - {series: 'millrace_build_info{instance="b", version="0.3.0"}', values: '1x260'}
    alert_rule_test:
      - eval_time: 61m
        alertname: MillraceMixedVersions
        exp_alerts:
          - exp_labels: {severity: info}
            exp_annotations:
              summary: "the nodes run 2 different versions"
              runbook: runbook.md#millracemixedversions
  - interval: 15s
    input_series:
      - {series: 'up{job="millrace", instance="a"}', values: '1x100'}
      - {series: 'millrace_ready{instance="a"}', values: '1x100'}
      - {series: 'millrace_raft_leader{instance="a"}', values: '2x100'}
      - {series: 'millrace_decisions_total{instance="a", rule="api", outcome="allowed", by="node"}', values: '0+900x100'}
      - {series: 'millrace_decisions_total{instance="a", rule="api", outcome="unavailable", by="owner"}', values: '0+1x100'}
      - {series: 'millrace_decisions_total{instance="a", rule="api", outcome="limited", by="node"}', values: '0+10x100'}
      - {series: 'millrace_isolated_total{instance="a"}', values: '3x100'}
      - {series: 'millrace_miss_duration_seconds_bucket{instance="a", le="0.001"}', values: '0+10x100'}
      - {series: 'millrace_miss_duration_seconds_bucket{instance="a", le="+Inf"}', values: '0+10x100'}
      - {series: 'millrace_log_last_sync_seconds{instance="a"}', values: '0.002x100'}
      - {series: 'millrace_budget_used_ratio{instance="a", budget="memory"}', values: '0.1x100'}
      - {series: 'millrace_key_budget_used_ratio{instance="a"}', values: '0.5x100'}
      - {series: 'millrace_owner_no_room_total{instance="a"}', values: '3x100'}
      - {series: 'millrace_clock_bracket_seconds{instance="a"}', values: '0.001x100'}
      - {series: 'millrace_account_budget_used_ratio{instance="a"}', values: '0.5x100'}
      - {series: 'millrace_account_no_room_total{instance="a"}', values: '3x100'}
      - {series: 'millrace_cluster_clock_ahead_seconds{instance="a"}', values: '0.5x100'}
      - {series: 'millrace_cluster_clock_offset_seconds{instance="a"}', values: '60x100'}
      - {series: 'millrace_peer_violations_total{instance="a"}', values: '0x100'}
      - {series: 'millrace_disk_free_bytes{instance="a"}', values: '1500000000x260'}
      - {series: 'millrace_disk_size_bytes{instance="a"}', values: '2147483648x260'}
      - {series: 'millrace_certificate_expiry_timestamp_seconds{instance="a"}', values: '2592000x260'}
      - {series: 'millrace_rules_file_ok{instance="a"}', values: '1x260'}
      - {series: 'millrace_token_file_ok{instance="a"}', values: '1x260'}
      - {series: 'millrace_build_info{instance="a", version="0.2.0"}', values: '1x260'}
      - {series: 'millrace_build_info{instance="b", version="0.2.0"}', values: '1x260'}
    alert_rule_test:
      - {eval_time: 22m, alertname: MillraceNodeDown, exp_alerts: []}
      - {eval_time: 22m, alertname: MillraceNotReady, exp_alerts: []}
      - {eval_time: 22m, alertname: MillraceNoLeader, exp_alerts: []}
      - {eval_time: 22m, alertname: MillraceUndecided, exp_alerts: []}
      - {eval_time: 22m, alertname: MillraceIsolated, exp_alerts: []}
      - {eval_time: 22m, alertname: MillraceSlowDecisions, exp_alerts: []}
      - {eval_time: 22m, alertname: MillraceSlowDisk, exp_alerts: []}
      - {eval_time: 22m, alertname: MillraceBudgetNearlyUsed, exp_alerts: []}
      - {eval_time: 22m, alertname: MillraceKeyBudgetNearlyUsed, exp_alerts: []}
      - {eval_time: 22m, alertname: MillraceNoRoomForKeys, exp_alerts: []}
      - {eval_time: 22m, alertname: MillraceWideClocks, exp_alerts: []}
      - {eval_time: 22m, alertname: MillraceClusterClockAhead, exp_alerts: []}
      - {eval_time: 22m, alertname: MillraceClusterClockOff, exp_alerts: []}
      - {eval_time: 22m, alertname: MillracePeerViolations, exp_alerts: []}
      - {eval_time: 22m, alertname: MillraceRuleRefusesMost, exp_alerts: []}
      - {eval_time: 62m, alertname: MillraceDiskNearlyFull, exp_alerts: []}
      - {eval_time: 62m, alertname: MillraceCertificateExpiresSoon, exp_alerts: []}
      - {eval_time: 62m, alertname: MillraceRulesFileNotInForce, exp_alerts: []}
      - {eval_time: 62m, alertname: MillraceTokenFileNotInForce, exp_alerts: []}
      - {eval_time: 62m, alertname: MillraceMixedVersions, exp_alerts: []}
