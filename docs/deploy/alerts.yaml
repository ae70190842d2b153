# Alerts for Prometheus. runbook.md says what to do about each.
groups:
  - name: millrace
    rules:
      - alert: MillraceNodeDown
        expr: up{job="millrace"} == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} does not answer"
          runbook: runbook.md#millracenodedown
      - alert: MillraceNotReady
        expr: millrace_ready == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} runs but cannot decide"
          runbook: runbook.md#millracenotready
      - alert: MillraceNoLeader
        expr: millrace_raft_leader == 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} knows no leader"
          runbook: runbook.md#millracenoleader
      - alert: MillraceReplicasDiffer
        expr: millrace_replica_differs == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has another state than the other nodes"
          runbook: runbook.md#millracereplicasdiffer
      - alert: MillraceUndecided
        expr: >-
          sum by (instance) (rate(millrace_decisions_total{outcome="unavailable"}[5m]))
          / sum by (instance) (rate(millrace_decisions_total[5m])) > 0.01
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} leaves {{ $value | humanizePercentage }} of the requests undecided"
          runbook: runbook.md#millraceundecided
      - alert: MillraceOverloaded
        expr: sum by (rule) (rate(millrace_rejected_total{reason="overloaded"}[5m])) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "the rule {{ $labels.rule }} has more calls than the cluster can decide"
          runbook: runbook.md#millraceoverloaded
      # One stray call is in the rate for only a minute, so only a mistake that goes on fires this.
      - alert: MillraceRejectedCalls
        expr: sum by (reason) (rate(millrace_rejected_total{reason!="overloaded"}[1m])) > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "calls get errors and no verdicts, for the reason {{ $labels.reason }}"
          runbook: runbook.md#millracerejectedcalls
      - alert: MillraceIsolated
        expr: increase(millrace_isolated_total[5m]) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has decided without the owners"
          runbook: runbook.md#millraceisolated
      - alert: MillraceSlowDecisions
        expr: >-
          histogram_quantile(0.99, sum by (instance, le) (rate(millrace_miss_duration_seconds_bucket[5m]))) > 0.25
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "one of 100 questions of {{ $labels.instance }} to owners takes {{ $value | humanizeDuration }}"
          runbook: runbook.md#millraceslowdecisions
      - alert: MillraceSlowDisk
        expr: millrace_log_last_sync_seconds > 0.1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "the disk of {{ $labels.instance }} takes {{ $value | humanizeDuration }} for a write"
          runbook: runbook.md#millraceslowdisk
      - alert: MillraceDiskNearlyFull
        expr: millrace_disk_free_bytes < 2e9 and millrace_disk_free_bytes / millrace_disk_size_bytes < 0.2
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "the disk of {{ $labels.instance }} has {{ $value | humanize1024 }}B left"
          runbook: runbook.md#millracedisknearlyfull
      - alert: MillraceCertificateExpiresSoon
        expr: millrace_certificate_expiry_timestamp_seconds - time() < 7 * 86400
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "the certificate of {{ $labels.instance }} has {{ $value | humanizeDuration }} left"
          runbook: runbook.md#millracecertificateexpiressoon
      - alert: MillraceRulesFileNotInForce
        expr: millrace_rules_file_ok == 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "the rules files of {{ $labels.instance }} are invalid or not in force"
          runbook: runbook.md#millracerulesfilenotinforce
      - alert: MillraceTokenFileNotInForce
        expr: millrace_token_file_ok == 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "the token file of {{ $labels.instance }} is invalid, so its old tokens still work"
          runbook: runbook.md#millracetokenfilenotinforce
      - alert: MillraceMixedVersions
        expr: count(count by (version) (millrace_build_info)) > 1
        for: 60m
        labels: {severity: info}
        annotations:
          summary: "the nodes run {{ $value }} different versions"
          runbook: runbook.md#millracemixedversions
      - alert: MillraceBudgetNearlyUsed
        expr: millrace_budget_used_ratio > 0.9
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} uses {{ $value | humanizePercentage }} of its {{ $labels.budget }}"
          runbook: runbook.md#millracebudgetnearlyused
      - alert: MillraceKeyBudgetNearlyUsed
        expr: millrace_key_budget_used_ratio > 0.75 or millrace_account_budget_used_ratio > 0.75
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} uses {{ $value | humanizePercentage }} of its room for keys"
          runbook: runbook.md#millracekeybudgetnearlyused
      - alert: MillraceNoRoomForKeys
        expr: increase(millrace_owner_no_room_total[5m]) > 0 or increase(millrace_account_no_room_total[5m]) > 0
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} refuses new keys for lack of room"
          runbook: runbook.md#millracenoroomforkeys
      - alert: MillraceNoRoomForIds
        expr: >-
          millrace_idempotency_keys_shortened_life_seconds > 0 < 3600
          or millrace_idempotency_keys_nearly_full > 0
          or increase(millrace_idempotency_keys_no_room_total[5m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is short of memory for idempotency keys"
          runbook: runbook.md#millracenoroomforids
      - alert: MillraceJournalBehind
        # The second branch is for a journal without a reader.
        expr: >-
          (
            topk by (job) (1, max by (job, reader) (millrace_journal_reader_age_seconds)) * 0
              + on (job) group_left min by (job) (millrace_journal_seconds_left)
            or on (job) min by (job) (millrace_journal_seconds_left)
          ) and on (job) (
            max by (job) (millrace_journal_outbox_used_ratio) >= 0.5
            or max by (job) (millrace_journal_oldest_age_seconds) >= 600
              and min by (job) (millrace_journal_seconds_left) < 86400
          )
        labels: {severity: warning}
        annotations:
          summary: >-
            {{ with $labels.reader }}the reader {{ . }} is behind{{ else }}the journal has no reader{{ end }},
            and the outbox is full in {{ $value | humanizeDuration }}
          runbook: runbook.md#millracejournalbehind
      - alert: MillraceJournalFull
        expr: >-
          max by (job) (millrace_journal_outbox_used_ratio * millrace_journal_refuses_when_full) >= 1
          or max by (job) (increase(millrace_journal_dropped_lines_total[5m])) > 0
        labels: {severity: critical}
        annotations:
          summary: "the journal's outbox is full, so calls are refused or lines are dropped"
          runbook: runbook.md#millracejournalfull
      - alert: MillraceWideClocks
        expr: millrace_clock_bracket_seconds > 0.1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} knows an owner's clock only to within {{ $value | humanizeDuration }}"
          runbook: runbook.md#millracewideclocks
      - alert: MillraceClusterClockAhead
        expr: millrace_cluster_clock_ahead_seconds > 60
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "the cluster's clock is {{ $value | humanizeDuration }} ahead of {{ $labels.instance }}"
          runbook: runbook.md#millraceclusterclockahead
      - alert: MillraceClusterClockOff
        expr: max by (job) (abs(millrace_cluster_clock_offset_seconds)) > 60
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "the cluster's clock is {{ $value | humanizeDuration }} away from the wall clocks"
          runbook: runbook.md#millraceclusterclockoff
      - alert: MillracePeerViolations
        expr: increase(millrace_peer_violations_total[10m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} got invalid messages from another node"
          runbook: runbook.md#millracepeerviolations
      - alert: MillraceRuleRefusesMost
        expr: >-
          sum by (rule) (rate(millrace_decisions_total{outcome="limited"}[10m]))
          / sum by (rule) (rate(millrace_decisions_total[10m])) > 0.5
        for: 10m
        labels: {severity: info}
        annotations:
          summary: "the rule {{ $labels.rule }} refuses {{ $value | humanizePercentage }} of its requests"
          runbook: runbook.md#millracerulerefusesmost
