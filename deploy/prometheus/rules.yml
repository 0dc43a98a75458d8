# Alerting rules for Belfry. Each alert links to its section of docs/runbooks.md; rules.test.yml shows when it fires.
#
# All nodes report the same queues (lanes), so the rules drop the `instance` and `pod` labels. An incident then raises
# one alert, regardless of the number of nodes. All other labels remain, to keep installations apart.
#
# increase() needs two samples, so it misses what a series had counted when it appeared: on a new node, or with new
# labels. A rule that must notice a single event therefore also fires if
#   - the counter differs from its last sample before the window, or has none. That sample is looked up over 6 hours,
#     because a failed scrape makes a series stale, and a plain `offset` would then take it for a new one.
#   - a labelled counter was missing from a successful scrape. After a restart, it may return with its old value.
groups:
  - name: belfry
    rules:
      # The queue delay that more workers would reduce. Excludes waits caused by an open circuit breaker, a send rate
      # limit or a pause.
      - record: belfry:lane_age_to_scale:seconds
        expr: |
          max without (instance, pod, provider, priority) (
            belfry_lane_oldest_due_seconds
              unless ignoring (instance, pod, priority) belfry_circuit_open == 1
              unless ignoring (instance, pod, priority) belfry_pace_calls_per_second
              unless ignoring (instance, pod, provider, priority) belfry_pauses > 0
          )
          or 0 * max without (instance, pod) (belfry_pauses)

      # Each node's successful scrapes. The rules that use it must come after it, in the same group.
      - record: belfry:scrapes:count15m
        expr: max by (job, instance, pod) (count_over_time(belfry_store_available[15m]))

      - alert: BelfryAbsent
        expr: absent(belfry_build_info)
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "No Belfry node is being scraped."
          description: "Belfry may not be accepting or sending anything, and no other rule can fire. Check the nodes' logs: exit code 78 means an invalid configuration."
          runbook: docs/runbooks.md#node_down

      - alert: BelfryNodeDown
        expr: up{job=~".*belfry.*"} == 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} is not responding."
          description: "Other nodes take over its work. Check its logs and restart it."
          runbook: docs/runbooks.md#node_down

      - alert: BelfryStoreAway
        expr: min without (instance, pod) (belfry_store_available) == 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "The store is unavailable on at least one node."
          description: "Requests fail with 503 and nothing is sent. /readyz?verbose shows the cause. Belfry recovers automatically; do not restart it."
          runbook: docs/runbooks.md#store_away

      - alert: BelfryStoreWentBack
        expr: |
          sum without (instance, pod) (
            increase(belfry_store_went_back_total[15m]) > 0
            or (
              max_over_time(belfry_store_went_back_total[15m]) > 0
              unless max_over_time(belfry_store_went_back_total[15m]) == last_over_time(belfry_store_went_back_total[6h] offset 15m)
            )
          )
        labels:
          severity: critical
        annotations:
          summary: "The store has lost acknowledged writes."
          description: "The log lists the lost notifications. Ask their callers to resubmit them with the same idempotency keys."
          runbook: docs/runbooks.md#store_went_back

      - alert: BelfryHistoryWentBack
        expr: |
          sum without (instance, pod) (
            increase(belfry_history_went_back_total[15m]) > 0
            or (
              max_over_time(belfry_history_went_back_total[15m]) > 0
              unless max_over_time(belfry_history_went_back_total[15m]) == last_over_time(belfry_history_went_back_total[6h] offset 15m)
            )
          )
        labels:
          severity: critical
        annotations:
          summary: "Postgres has lost writes, or may have in a failover."
          description: "The log names the period. Ask callers to repeat its triggers with the same idempotency keys."
          runbook: docs/runbooks.md#history_went_back

      - alert: BelfryStoreUnreadable
        expr: |
          sum without (instance, pod) (
            increase(belfry_store_unreadable_total[15m]) > 0
            or (
              max_over_time(belfry_store_unreadable_total[15m]) > 0
              unless max_over_time(belfry_store_unreadable_total[15m]) == last_over_time(belfry_store_unreadable_total[6h] offset 15m)
            )
          )
        labels:
          severity: warning
        annotations:
          summary: "Stored deliveries cannot be read."
          description: "They are left unchanged and do not block other deliveries."
          runbook: docs/runbooks.md#store_unreadable

      - alert: BelfryEncryptionKeyMissing
        expr: |
          sum without (instance, pod) (
            increase(belfry_encryption_key_missing_total[15m]) > 0
            or (
              max_over_time(belfry_encryption_key_missing_total[15m]) > 0
              unless max_over_time(belfry_encryption_key_missing_total[15m]) == last_over_time(belfry_encryption_key_missing_total[6h] offset 15m)
            )
          )
        labels:
          severity: critical
        annotations:
          summary: "Stored records need an encryption key that is not configured."
          description: "Requests that use them fail, and their messages wait. belfry doctor names the key."
          runbook: docs/runbooks.md#encryption_key_missing

      - alert: BelfryHeldAfterRestore
        expr: max without (instance, pod) (belfry_held_after_restore) > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "Deliveries held since the store was restored: {{ $value }}."
          description: "They wait until an operator releases or cancels them. See `belfry restored`."
          runbook: docs/runbooks.md#held_after_restore

      - alert: BelfryClockStepped
        expr: belfry_clock_step_seconds != 0
        labels:
          severity: critical
        annotations:
          summary: "The clock of {{ $labels.instance }} has jumped."
          description: "The node keeps its previous time for a day. If the new time is right, restart the node; otherwise correct the clock."
          runbook: docs/runbooks.md#clock_stepped

      - alert: BelfryClockSkew
        expr: abs(belfry_store_clock_skew_milliseconds) > 5000
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "Clock skew between {{ $labels.instance }} and the store."
          description: "Expiry, send_at and quiet hours use the node's clock. Fix time synchronisation."
          runbook: docs/runbooks.md#clock_skew

      - alert: BelfryCircuitOpen
        expr: max without (instance, pod) (belfry_circuit_open) == 1
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "The circuit for {{ $labels.provider }} is open; its messages are waiting."
          description: "/readyz?verbose shows the cause, and `belfry doctor` tests the provider. After fixing a secret, reload with SIGHUP."
          runbook: docs/runbooks.md#circuit_open

      - alert: BelfryLaneStuck
        expr: |
          max without (instance, pod) (
            belfry_lane_oldest_due_seconds{priority="high"} > 60
            or belfry_lane_oldest_due_seconds{priority="normal"} > 900
            or belfry_lane_oldest_due_seconds{priority="low"} > 21600
          )
          unless ignoring (priority) (max without (instance, pod) (belfry_circuit_open) == 1)
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "Deliveries for {{ $labels.provider }} at {{ $labels.priority }} priority have been due for {{ $value | humanizeDuration }}."
          description: "Check for a pause (`belfry pauses list`), a running worker (`belfry status`) and a low rate limit. Otherwise add workers or connections."
          runbook: docs/runbooks.md#lane_stuck

      - alert: BelfryUnknownOutcomes
        expr: max without (instance, pod) (belfry_oldest_unknown_seconds) > 3600
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "The outcome of a delivery has been unknown for {{ $value | humanizeDuration }}."
          description: "It will not be resent automatically. Find it with `belfry find --state unknown`, check with the provider, and run `belfry resolve`."
          runbook: docs/runbooks.md#unknown_outcomes

      - alert: BelfryParked
        expr: max without (instance, pod) (belfry_parked_deliveries) > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "Parked deliveries waiting for an operator: {{ $value }}."
          description: "`belfry find --state parked` lists them, and `belfry explain` shows the reason. Redrive or resolve them."
          runbook: docs/runbooks.md#parked

      - alert: BelfryDeliveriesFailing
        expr: |
          sum without (instance, pod, class, state) (rate(belfry_deliveries_ended_total{state=~"failed|expired|bounced"}[15m])) > 0.01
          and
          sum without (instance, pod, class, state) (rate(belfry_deliveries_ended_total{state=~"failed|expired|bounced"}[15m]))
            / sum without (instance, pod, class, state) (rate(belfry_deliveries_ended_total[15m])) > 0.05
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "More than 5% of {{ $labels.channel }} deliveries fail, expire or bounce."
          description: "`belfry find --state failed` and `belfry explain` show the reasons. Pause a bad broadcast before it harms your sender reputation."
          runbook: docs/runbooks.md#deliveries_failing

      - alert: BelfryExpired
        expr: |
          sum without (instance, pod, state) (
            increase(belfry_deliveries_ended_total{state="expired"}[15m]) > 0
            or (
              max_over_time(belfry_deliveries_ended_total{state="expired"}[15m]) > 0
              unless max_over_time(belfry_deliveries_ended_total[15m]) == last_over_time(belfry_deliveries_ended_total[6h] offset 15m)
            )
            or (
              belfry_deliveries_ended_total{state="expired"} > 0
              and count_over_time(belfry_deliveries_ended_total[15m]) < on (job, instance, pod) group_left belfry:scrapes:count15m
            )
          )
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.class }} messages on {{ $labels.channel }} have expired before they could be sent."
          description: "Fix the cause, then preview sending them with `belfry dead-letters redrive --kind expired`."
          runbook: docs/runbooks.md#expired

      # The causes for which Belfry's own alert fires at the first miss.
      - alert: BelfryRequiredMissed
        expr: |
          sum without (instance, pod) (
            increase(belfry_required_missed_total{cause!~"no_address|bad_address|suppressed|no_device|empty_topic|other_region"}[15m]) > 0
            or (
              max_over_time(belfry_required_missed_total{cause!~"no_address|bad_address|suppressed|no_device|empty_topic|other_region"}[15m]) > 0
              unless max_over_time(belfry_required_missed_total[15m]) == last_over_time(belfry_required_missed_total[6h] offset 15m)
            )
            or (
              belfry_required_missed_total{cause!~"no_address|bad_address|suppressed|no_device|empty_topic|other_region"} > 0
              and count_over_time(belfry_required_missed_total[15m]) < on (job, instance, pod) group_left belfry:scrapes:count15m
            )
          )
        labels:
          severity: critical
        annotations:
          summary: "Required {{ $labels.class }} messages were missed: {{ $labels.cause }}."
          description: "`belfry status` counts them, and names a command that shows more."
          runbook: docs/runbooks.md#required_missed

      - alert: BelfrySetupRefused
        expr: |
          sum without (instance, pod) (
            increase(belfry_setup_refusals_total[15m]) > 0
            or (
              max_over_time(belfry_setup_refusals_total[15m]) > 0
              unless max_over_time(belfry_setup_refusals_total[15m]) == last_over_time(belfry_setup_refusals_total[6h] offset 15m)
            )
            or (
              belfry_setup_refusals_total > 0
              and count_over_time(belfry_setup_refusals_total[15m]) < on (job, instance, pod) group_left belfry:scrapes:count15m
            )
          )
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.provider }} is rejecting messages because of a misconfiguration ({{ $labels.why }})."
          description: "Fix the setting at the provider or in the configuration, then redrive the failed deliveries."
          runbook: docs/runbooks.md#setup_refused

      - alert: BelfryCertificateEnds
        expr: min without (instance, pod) (belfry_certificate_end_timestamp_seconds) - time() < 14 * 86400
        labels:
          severity: warning
        annotations:
          summary: "The certificate for {{ $labels.provider }} has expired or expires within 14 days."
          description: "Replace the certificate file and reload with SIGHUP."
          runbook: docs/runbooks.md#certificate_ends

      - alert: BelfryApiKeyExpiring
        # A node counts the keys up to ten minutes after it starts.
        expr: max without (instance, pod) (max_over_time(belfry_api_keys_expiring[15m])) > 0
        labels:
          severity: warning
        annotations:
          summary: "An API key expires within 14 days."
          description: "Find it with `belfry keys list`, and roll it."
          runbook: docs/runbooks.md#api_key_expiring

      - alert: BelfryRepeatsNearWindow
        expr: |
          sum without (instance, pod) (
            increase(belfry_repeats_near_window_total[15m]) > 0
            or (
              max_over_time(belfry_repeats_near_window_total[15m]) > 0
              unless max_over_time(belfry_repeats_near_window_total[15m]) == last_over_time(belfry_repeats_near_window_total[6h] offset 15m)
            )
            or (
              belfry_repeats_near_window_total > 0
              and count_over_time(belfry_repeats_near_window_total[15m]) < on (job, instance, pod) group_left belfry:scrapes:count15m
            )
          )
        labels:
          severity: warning
        annotations:
          summary: "A duplicate ({{ $labels.hop }}) arrived in the last 10% of its deduplication window."
          description: "A slightly later duplicate would have been sent again. Increase the class's dedup_window, or make the source retry sooner."
          runbook: docs/runbooks.md#repeats_near_window

      - alert: BelfryKeysReused
        expr: sum without (instance, pod) (rate(belfry_fingerprint_mismatches_total[15m])) > 0.01
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "A caller is reusing idempotency keys for different requests ({{ $labels.hop }})."
          description: "Each later request is rejected and never sent. The caller must use a distinct key for each notification."
          runbook: docs/runbooks.md#keys_reused

      - alert: BelfryApiErrors
        expr: |
          sum without (instance, pod, route, method, status) (rate(belfry_http_requests_total{route=~"/v1/.*", status=~"5.."}[5m]))
            / sum without (instance, pod, route, method, status) (rate(belfry_http_requests_total{route=~"/v1/.*"}[5m])) > 0.02
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "{{ $value | humanizePercentage }} of API requests fail."
          description: "A 503 means that the store is unavailable, is full, or cannot meet its durability setting. Callers can retry with the same idempotency keys."
          runbook: docs/runbooks.md#api_errors

      - alert: BelfryClaimsLapse
        expr: |
          sum without (instance, pod, provider, may_have_sent) (
            increase(belfry_claims_lapsed_total[10m]) > 0
            or (
              max_over_time(belfry_claims_lapsed_total[10m]) > 0
              unless max_over_time(belfry_claims_lapsed_total[10m]) == last_over_time(belfry_claims_lapsed_total[6h] offset 10m)
            )
            or (
              belfry_claims_lapsed_total > 0
              and count_over_time(belfry_claims_lapsed_total[15m]) < on (job, instance, pod) group_left belfry:scrapes:count15m
            )
          )
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: "Worker leases have been expiring for half an hour."
          description: "Nodes are being killed or are stalling. Check for out-of-memory kills, CPU throttling, and shutdowns that do not wait for the drain."
          runbook: docs/runbooks.md#claims_lapse

      - alert: BelfryTaskPanicked
        expr: |
          sum without (instance, pod) (
            increase(belfry_task_panics_total[15m]) > 0
            or (
              max_over_time(belfry_task_panics_total[15m]) > 0
              unless max_over_time(belfry_task_panics_total[15m]) == last_over_time(belfry_task_panics_total[6h] offset 15m)
            )
            or (
              belfry_task_panics_total > 0
              and count_over_time(belfry_task_panics_total[15m]) < on (job, instance, pod) group_left belfry:scrapes:count15m
            )
          )
        labels:
          severity: warning
        annotations:
          summary: "A task has panicked ({{ $labels.task }})."
          description: "This is a bug in Belfry. The node keeps running; save its log and report the bug."
          runbook: docs/runbooks.md#task_panicked

      - alert: BelfryWorkerStalled
        expr: max without (instance, pod) (belfry_worker_stalled) == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "A background worker is making no progress ({{ $labels.task }})."
          description: "It hangs, or panics after every restart. Save the node's log, then restart the node."
          runbook: docs/runbooks.md#worker_stalled

      - alert: BelfryFlowTroubled
        expr: min without (instance, pod) (belfry_source_healthy) == 0 or min without (instance, pod) (belfry_sink_healthy) == 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "Event processing for {{ $labels.source }}{{ $labels.sink }} may be interrupted."
          description: "/readyz?verbose shows the cause. Belfry keeps retrying, and events wait in the meantime."
          runbook: docs/runbooks.md#flow_troubled

      - alert: BelfryEventsLost
        expr: |
          sum without (instance, pod) (
            increase(belfry_source_lost_total[15m]) > 0
            or (
              max_over_time(belfry_source_lost_total[15m]) > 0
              unless max_over_time(belfry_source_lost_total[15m]) == last_over_time(belfry_source_lost_total[6h] offset 15m)
            )
            or (
              belfry_source_lost_total > 0
              and count_over_time(belfry_source_lost_total[15m]) < on (job, instance, pod) group_left belfry:scrapes:count15m
            )
          )
          or
          sum without (instance, pod) (
            increase(belfry_sink_lost_total[15m]) > 0
            or (
              max_over_time(belfry_sink_lost_total[15m]) > 0
              unless max_over_time(belfry_sink_lost_total[15m]) == last_over_time(belfry_sink_lost_total[6h] offset 15m)
            )
            or (
              belfry_sink_lost_total > 0
              and count_over_time(belfry_sink_lost_total[15m]) < on (job, instance, pod) group_left belfry:scrapes:count15m
            )
          )
        labels:
          severity: critical
        annotations:
          summary: "Events of {{ $labels.source }}{{ $labels.sink }} were removed before they could be processed."
          description: "Publish them again with the same ids, and increase the broker's retention."
          runbook: docs/runbooks.md#events_lost

      - alert: BelfryDeadLetters
        expr: |
          sum without (instance, pod) (
            increase(belfry_source_events_total{fate="dead_letter"}[15m]) > 0
            or (
              max_over_time(belfry_source_events_total{fate="dead_letter"}[15m]) > 0
              unless max_over_time(belfry_source_events_total[15m]) == last_over_time(belfry_source_events_total[6h] offset 15m)
            )
            or (
              belfry_source_events_total{fate="dead_letter"} > 0
              and count_over_time(belfry_source_events_total[15m]) < on (job, instance, pod) group_left belfry:scrapes:count15m
            )
          )
        labels:
          severity: warning
        annotations:
          summary: "Events from {{ $labels.source }} are being dead-lettered."
          description: "`belfry dead-letters list` shows the reasons. Fix the route or the publisher, then redrive them."
          runbook: docs/runbooks.md#dead_letters

      - alert: BelfryWorkflowRunsFailed
        expr: |
          sum without (instance, pod) (
            increase(belfry_workflow_runs_ended_total{outcome="failed"}[15m]) > 0
            or (
              max_over_time(belfry_workflow_runs_ended_total{outcome="failed"}[15m]) > 0
              unless max_over_time(belfry_workflow_runs_ended_total[15m]) == last_over_time(belfry_workflow_runs_ended_total[6h] offset 15m)
            )
            or (
              belfry_workflow_runs_ended_total{outcome="failed"} > 0
              and count_over_time(belfry_workflow_runs_ended_total[15m]) < on (job, instance, pod) group_left belfry:scrapes:count15m
            )
          )
        labels:
          severity: warning
        annotations:
          summary: "Workflow runs have failed, so their remaining steps send nothing."
          description: "`belfry workflows runs --failed` lists them. Fix the cause, then redrive them."
          runbook: docs/runbooks.md#workflow_runs_failed

      - alert: BelfryWorkflowLag
        expr: |
          max without (instance, pod) (
            belfry_workflow_lag_seconds{tier="urgent"} > 5
            or belfry_workflow_lag_seconds{tier="ordinary"} > 60
            or belfry_workflow_lag_seconds{tier="bulk"} > 3600
          )
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "Due {{ $labels.tier }} workflow runs are waiting for a worker."
          description: "Their messages are late. Check the store's latency, and add worker nodes."
          runbook: docs/runbooks.md#workflow_lag

      - alert: BelfryMailboxAway
        expr: max without (instance, pod) (belfry_mailbox_away) == 1
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "The bounce mailbox of {{ $labels.provider }} cannot be read."
          description: "Until it can be read, its bounces and complaints create no suppressions. The log shows the cause."
          runbook: docs/runbooks.md#mailbox_away

      - alert: BelfryArchiveFailing
        expr: max without (instance, pod) (belfry_archive_failing) == 1
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "The archive cannot be written."
          description: "Records stay in the store, which grows until archiving recovers. The log shows the cause."
          runbook: docs/runbooks.md#archive_failing

      # The value is the growth in records per hour.
      - alert: BelfryHistoryDown
        expr: |
          (
            3600 * clamp_min(max without (instance, pod) (deriv(belfry_history_live_records[10m])), 0)
            or 0 * max without (instance, pod) (belfry_history_down)
          )
          and max without (instance, pod) (belfry_history_down) == 1
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "The history database is unavailable, and the store is growing by {{ $value | humanize }} records an hour."
          description: "Sending continues, but searches and requests about moved records fail with 503. Each record takes about 1.7 kB of Redis; `belfry doctor` says how long the memory will last."
          runbook: docs/runbooks.md#history_down

      - alert: BelfryHistoryWrongDatabase
        expr: max without (instance, pod) (belfry_history_wrong_database) == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "history.url names a database that is not this installation's."
          description: "Sending continues, but no records move, and searches, exports and erasures fail with 503. Correct history.url; `belfry doctor` has the details."
          runbook: docs/runbooks.md#history_wrong_database

      # A backlog that shrinks, as after history is turned on, needs no attention. The value is the growth in records per
      # hour.
      - alert: BelfryHistoryBehind
        expr: |
          3600 * max without (instance, pod) (deriv(belfry_history_live_records[10m])) > 0
          and (
            max without (instance, pod) (max_over_time(belfry_history_backlog[2m])) == 1
            or sum without (instance, pod, operation) (increase(belfry_history_failures_total{operation="move"}[5m])) > 0
          )
          unless max without (instance, pod) (belfry_history_down) == 1
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "Records finish faster than they move to history: the store is growing by {{ $value | humanize }} records an hour."
          description: "Look for `history_failed` in the log, and check Postgres's load and free disk space. Otherwise add scheduler nodes."
          runbook: docs/runbooks.md#history_behind

      - alert: BelfryReconcileNotClean
        expr: |
          sum without (instance, pod) (
            increase(belfry_reconcile_runs_total{end!="clean"}[1h]) > 0
            or (
              max_over_time(belfry_reconcile_runs_total{end!="clean"}[1h]) > 0
              unless max_over_time(belfry_reconcile_runs_total[1h]) == last_over_time(belfry_reconcile_runs_total[6h] offset 1h)
            )
            or (
              belfry_reconcile_runs_total{end!="clean"} > 0
              and count_over_time(belfry_reconcile_runs_total[15m]) < on (job, instance, pod) group_left belfry:scrapes:count15m
            )
          )
        labels:
          severity: warning
        annotations:
          summary: "A reconciliation run ended with the result {{ $labels.end }}."
          description: "Belfry's records differ from what was sent, or could not be compared. The dashboard has the report."
          runbook: docs/runbooks.md#reconcile_not_clean

      - alert: BelfryReloadRefused
        expr: |
          sum without (instance, pod) (
            increase(belfry_reloads_total{result="refused"}[15m]) > 0
            or (
              max_over_time(belfry_reloads_total{result="refused"}[15m]) > 0
              unless max_over_time(belfry_reloads_total[15m]) == last_over_time(belfry_reloads_total[6h] offset 15m)
            )
            or (
              belfry_reloads_total{result="refused"} > 0
              and count_over_time(belfry_reloads_total[15m]) < on (job, instance, pod) group_left belfry:scrapes:count15m
            )
          )
        labels:
          severity: warning
        annotations:
          summary: "A configuration reload was rejected."
          description: "The previous configuration remains in effect, and the next start may fail. `belfry check-config` names the invalid key."
          runbook: docs/runbooks.md#reload_refused

      - alert: BelfryAlertsFailing
        expr: |
          sum without (instance, pod) (
            increase(belfry_alerts_total{result="failed"}[15m]) > 0
            or (
              max_over_time(belfry_alerts_total{result="failed"}[15m]) > 0
              unless max_over_time(belfry_alerts_total[15m]) == last_over_time(belfry_alerts_total[6h] offset 15m)
            )
            or (
              belfry_alerts_total{result="failed"} > 0
              and count_over_time(belfry_alerts_total[15m]) < on (job, instance, pod) group_left belfry:scrapes:count15m
            )
          )
        labels:
          severity: warning
        annotations:
          summary: "Belfry's built-in alerts are not being delivered."
          description: "`belfry alerts test` shows which target fails."
          runbook: docs/runbooks.md#alerts_failing
