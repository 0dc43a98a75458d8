# promtool test rules deploy/prometheus/rules.test.yml
#
# Each alert is checked at a time when it must not fire, and at a time when it must fire exactly once.
# tests/deploy.py also runs every rule that reads a counter through failed scrapes, restarts and new nodes.
rule_files:
  - rules.yml
evaluation_interval: 1m
tests:
  - name: no node is scraped any more
    interval: 1m
    input_series:
      - { series: 'belfry_build_info{job="belfry", instance="a"}', values: '1x5 stale' }
    promql_expr_test:
      - { eval_time: 5m, expr: 'ALERTS{alertname="BelfryAbsent", alertstate="firing"}', exp_samples: [] }
      - eval_time: 10m
        expr: 'ALERTS{alertname="BelfryAbsent", alertstate="firing"}'
        exp_samples:
          - { value: 1, labels: 'ALERTS{alertname="BelfryAbsent", alertstate="firing", severity="critical"}' }

  - name: a failed scrape is not counted, and raises no alert
    interval: 1m
    input_series:
      - { series: 'up{job="belfry", instance="a"}', values: '1 1 0 1x7' }
      - { series: 'belfry_build_info{job="belfry", instance="a"}', values: '1 1 stale 1x7' }
      - { series: 'belfry_store_available{job="belfry", instance="a"}', values: '1 1 stale 1x7' }
    promql_expr_test:
      - { eval_time: 10m, expr: 'count_over_time(ALERTS{alertstate="firing"}[10m])', exp_samples: [] }
      - eval_time: 4m
        expr: 'belfry:scrapes:count15m'
        exp_samples:
          - { value: 4, labels: 'belfry:scrapes:count15m{job="belfry", instance="a"}' }

  - name: one node stops responding
    interval: 1m
    input_series:
      - { series: 'up{job="belfry", instance="a"}', values: '1x5 0x20' }
    promql_expr_test:
      - { eval_time: 8m, expr: 'ALERTS{alertname="BelfryNodeDown", alertstate="firing"}', exp_samples: [] }
      - eval_time: 12m
        expr: 'ALERTS{alertname="BelfryNodeDown", alertstate="firing"}'
        exp_samples:
          - { value: 1, labels: 'ALERTS{alertname="BelfryNodeDown", alertstate="firing", job="belfry", severity="warning", instance="a"}' }

  - name: a brief outage does not fire, and an outage on two nodes fires once
    interval: 1m
    input_series:
      - { series: 'belfry_store_available{job="belfry", instance="a"}', values: '1 0 1 1 0x10' }
      - { series: 'belfry_store_available{job="belfry", instance="b"}', values: '1 0 1 1 0x10' }
    promql_expr_test:
      - { eval_time: 2m, expr: 'ALERTS{alertname="BelfryStoreAway", alertstate="firing"}', exp_samples: [] }
      - eval_time: 6m
        expr: 'ALERTS{alertname="BelfryStoreAway", alertstate="firing"}'
        exp_samples:
          - { value: 1, labels: 'ALERTS{alertname="BelfryStoreAway", alertstate="firing", job="belfry", severity="critical"}' }

  - name: the store loses acknowledged writes
    interval: 1m
    input_series:
      - { series: 'belfry_store_went_back_total{job="belfry", instance="a"}', values: '0x5 1x10' }
      - { series: 'belfry_store_went_back_total{job="belfry", instance="b"}', values: '0x5 1x10' }
    promql_expr_test:
      - { eval_time: 4m, expr: 'ALERTS{alertname="BelfryStoreWentBack", alertstate="firing"}', exp_samples: [] }
      - eval_time: 8m
        expr: 'ALERTS{alertname="BelfryStoreWentBack", alertstate="firing"}'
        exp_samples:
          - { value: 1, labels: 'ALERTS{alertname="BelfryStoreWentBack", alertstate="firing", job="belfry", severity="critical"}' }

  - name: Postgres loses acknowledged writes
    interval: 1m
    input_series:
      - { series: 'belfry_history_went_back_total{job="belfry", instance="a"}', values: '0x5 1x10' }
      - { series: 'belfry_history_went_back_total{job="belfry", instance="b"}', values: '0x5 1x10' }
    promql_expr_test:
      - { eval_time: 4m, expr: 'ALERTS{alertname="BelfryHistoryWentBack", alertstate="firing"}', exp_samples: [] }
      - eval_time: 8m
        expr: 'ALERTS{alertname="BelfryHistoryWentBack", alertstate="firing"}'
        exp_samples:
          - { value: 1, labels: 'ALERTS{alertname="BelfryHistoryWentBack", alertstate="firing", job="belfry", severity="critical"}' }

  - name: a record cannot be read
    interval: 1m
    input_series:
      - { series: 'belfry_store_unreadable_total{job="belfry", instance="a"}', values: '0x5 1x10' }
      - { series: 'belfry_store_unreadable_total{job="belfry", instance="b"}', values: '0x5 1x10' }
    promql_expr_test:
      - { eval_time: 4m, expr: 'ALERTS{alertname="BelfryStoreUnreadable", alertstate="firing"}', exp_samples: [] }
      - eval_time: 8m
        expr: 'ALERTS{alertname="BelfryStoreUnreadable", alertstate="firing"}'
        exp_samples:
          - { value: 1, labels: 'ALERTS{alertname="BelfryStoreUnreadable", alertstate="firing", job="belfry", severity="warning"}' }

  - name: an encryption key is missing
    interval: 1m
    input_series:
      - { series: 'belfry_encryption_key_missing_total{job="belfry", instance="a"}', values: '0x5 1x10' }
      - { series: 'belfry_encryption_key_missing_total{job="belfry", instance="b"}', values: '0x5 1x10' }
    promql_expr_test:
      - { eval_time: 4m, expr: 'ALERTS{alertname="BelfryEncryptionKeyMissing", alertstate="firing"}', exp_samples: [] }
      - eval_time: 8m
        expr: 'ALERTS{alertname="BelfryEncryptionKeyMissing", alertstate="firing"}'
        exp_samples:
          - { value: 1, labels: 'ALERTS{alertname="BelfryEncryptionKeyMissing", alertstate="firing", job="belfry", severity="critical"}' }

  - name: deliveries stay on hold after a restore
    interval: 1m
    input_series:
      - { series: 'belfry_held_after_restore{job="belfry", instance="a"}', values: '4x30' }
      - { series: 'belfry_held_after_restore{job="belfry", instance="b"}', values: '4x30' }
    promql_expr_test:
      - { eval_time: 10m, expr: 'ALERTS{alertname="BelfryHeldAfterRestore", alertstate="firing"}', exp_samples: [] }
      - eval_time: 16m
        expr: 'ALERTS{alertname="BelfryHeldAfterRestore", alertstate="firing"}'
        exp_samples:
          - { value: 1, labels: 'ALERTS{alertname="BelfryHeldAfterRestore", alertstate="firing", job="belfry", severity="warning"}' }

  - name: a clock that jumps
    interval: 1m
    input_series:
      - { series: 'belfry_clock_step_seconds{job="belfry", instance="a"}', values: '0x5 -7200x5' }
    promql_expr_test:
      - { eval_time: 4m, expr: 'ALERTS{alertname="BelfryClockStepped", alertstate="firing"}', exp_samples: [] }
      - eval_time: 8m
        expr: 'ALERTS{alertname="BelfryClockStepped", alertstate="firing"}'
        exp_samples:
          - { value: 1, labels: 'ALERTS{alertname="BelfryClockStepped", alertstate="firing", job="belfry", severity="critical", instance="a"}' }

  - name: a clock is ahead of the store's
    interval: 1m
    input_series:
      - { series: 'belfry_store_clock_skew_milliseconds{job="belfry", instance="a"}', values: '0x5 -9000x20' }
    promql_expr_test:
      - { eval_time: 8m, expr: 'ALERTS{alertname="BelfryClockSkew", alertstate="firing"}', exp_samples: [] }
      - eval_time: 12m
        expr: 'ALERTS{alertname="BelfryClockSkew", alertstate="firing"}'
        exp_samples:
          - { value: 1, labels: 'ALERTS{alertname="BelfryClockSkew", alertstate="firing", job="belfry", severity="warning", instance="a"}' }

  - name: a circuit stays open on two nodes
    interval: 1m
    input_series:
      - { series: 'belfry_circuit_open{job="belfry", instance="a", provider="main"}', values: '0 1x20' }
      - { series: 'belfry_circuit_open{job="belfry", instance="b", provider="main"}', values: '0 1x20' }
    promql_expr_test:
      - { eval_time: 3m, expr: 'ALERTS{alertname="BelfryCircuitOpen", alertstate="firing"}', exp_samples: [] }
      - eval_time: 7m
        expr: 'ALERTS{alertname="BelfryCircuitOpen", alertstate="firing"}'
        exp_samples:
          - { value: 1, labels: 'ALERTS{alertname="BelfryCircuitOpen", alertstate="firing", job="belfry", severity="critical", provider="main"}' }

  - name: delayed codes fire; delayed marketing and lanes with an open circuit do not
    interval: 1m
    input_series:
      - { series: 'belfry_lane_oldest_due_seconds{job="belfry", instance="a", provider="main", priority="high"}', values: '0+60x20' }
      - { series: 'belfry_lane_oldest_due_seconds{job="belfry", instance="b", provider="main", priority="high"}', values: '0+60x20' }
      - { series: 'belfry_lane_oldest_due_seconds{job="belfry", instance="a", provider="main", priority="low"}', values: '0+60x20' }
      - { series: 'belfry_lane_oldest_due_seconds{job="belfry", instance="b", provider="main", priority="low"}', values: '0+60x20' }
      - { series: 'belfry_lane_oldest_due_seconds{job="belfry", instance="a", provider="texts", priority="high"}', values: '0+60x20' }
      - { series: 'belfry_circuit_open{job="belfry", instance="b", provider="texts"}', values: '1x20' }
    promql_expr_test:
      - { eval_time: 2m, expr: 'ALERTS{alertname="BelfryLaneStuck", alertstate="firing"}', exp_samples: [] }
      - eval_time: 5m
        expr: 'ALERTS{alertname="BelfryLaneStuck", alertstate="firing"}'
        exp_samples:
          - { value: 1, labels: 'ALERTS{alertname="BelfryLaneStuck", alertstate="firing", job="belfry", severity="critical", provider="main", priority="high"}' }

  - name: an outcome stays unknown for more than an hour
    interval: 1m
    input_series:
      - { series: 'belfry_oldest_unknown_seconds{job="belfry", instance="a"}', values: '0+60x90' }
      - { series: 'belfry_oldest_unknown_seconds{job="belfry", instance="b"}', values: '0+60x90' }
    promql_expr_test:
      - { eval_time: 60m, expr: 'ALERTS{alertname="BelfryUnknownOutcomes", alertstate="firing"}', exp_samples: [] }
      - eval_time: 70m
        expr: 'ALERTS{alertname="BelfryUnknownOutcomes", alertstate="firing"}'
        exp_samples:
          - { value: 1, labels: 'ALERTS{alertname="BelfryUnknownOutcomes", alertstate="firing", job="belfry", severity="warning"}' }

  - name: deliveries stay parked
    interval: 1m
    input_series:
      - { series: 'belfry_parked_deliveries{job="belfry", instance="a"}', values: '2x30' }
      - { series: 'belfry_parked_deliveries{job="belfry", instance="b"}', values: '2x30' }
    promql_expr_test:
      - { eval_time: 10m, expr: 'ALERTS{alertname="BelfryParked", alertstate="firing"}', exp_samples: [] }
      - eval_time: 16m
        expr: 'ALERTS{alertname="BelfryParked", alertstate="firing"}'
        exp_samples:
          - { value: 1, labels: 'ALERTS{alertname="BelfryParked", alertstate="firing", job="belfry", severity="warning"}' }

  - name: 10% of email failing fires; 1% of SMS does not
    interval: 1m
    input_series:
      - { series: 'belfry_deliveries_ended_total{job="belfry", instance="a", channel="email", class="receipt", state="failed"}', values: '0+10x40' }
      - { series: 'belfry_deliveries_ended_total{job="belfry", instance="a", channel="email", class="receipt", state="accepted"}', values: '0+90x40' }
      - { series: 'belfry_deliveries_ended_total{job="belfry", instance="a", channel="sms", class="code", state="failed"}', values: '0+10x40' }
      - { series: 'belfry_deliveries_ended_total{job="belfry", instance="a", channel="sms", class="code", state="accepted"}', values: '0+990x40' }
    promql_expr_test:
      - { eval_time: 5m, expr: 'ALERTS{alertname="BelfryDeliveriesFailing", alertstate="firing"}', exp_samples: [] }
      - eval_time: 20m
        expr: 'ALERTS{alertname="BelfryDeliveriesFailing", alertstate="firing"}'
        exp_samples:
          - { value: 1, labels: 'ALERTS{alertname="BelfryDeliveriesFailing", alertstate="firing", job="belfry", severity="warning", channel="email"}' }

  - name: the first misconfiguration fires, then resolves
    interval: 1m
    input_series:
      - { series: 'belfry_setup_refusals_total{job="belfry", instance="a", provider="ios", why="third_party_refused"}', values: '_x5 1x40' }
    promql_expr_test:
      - { eval_time: 30m, expr: 'ALERTS{alertname="BelfrySetupRefused", alertstate="firing"}', exp_samples: [] }
      - eval_time: 7m
        expr: 'ALERTS{alertname="BelfrySetupRefused", alertstate="firing"}'
        exp_samples:
          - { value: 1, labels: 'ALERTS{alertname="BelfrySetupRefused", alertstate="firing", job="belfry", severity="warning", provider="ios", why="third_party_refused"}' }

  - name: a single expired message fires
    interval: 1m
    input_series:
      - { series: 'belfry_deliveries_ended_total{job="belfry", instance="a", class="receipt", channel="email", state="expired"}', values: '_x5 1x40' }
    promql_expr_test:
      - { eval_time: 30m, expr: 'ALERTS{alertname="BelfryExpired", alertstate="firing"}', exp_samples: [] }
      - eval_time: 7m
        expr: 'ALERTS{alertname="BelfryExpired", alertstate="firing"}'
        exp_samples:
          - { value: 1, labels: 'ALERTS{alertname="BelfryExpired", alertstate="firing", job="belfry", severity="warning", class="receipt", channel="email"}' }

  - name: a certificate expires within 14 days
    interval: 1m
    input_series:
      - { series: 'belfry_certificate_end_timestamp_seconds{job="belfry", instance="a", provider="ios"}', values: '1210200x20' }
      - { series: 'belfry_certificate_end_timestamp_seconds{job="belfry", instance="b", provider="ios"}', values: '1210200x20' }
    promql_expr_test:
      - { eval_time: 5m, expr: 'ALERTS{alertname="BelfryCertificateEnds", alertstate="firing"}', exp_samples: [] }
      - eval_time: 15m
        expr: 'ALERTS{alertname="BelfryCertificateEnds", alertstate="firing"}'
        exp_samples:
          - { value: 1, labels: 'ALERTS{alertname="BelfryCertificateEnds", alertstate="firing", job="belfry", severity="warning", provider="ios"}' }

  - name: an API key expires within 14 days
    interval: 1m
    input_series:
      - { series: 'belfry_api_keys_expiring{job="belfry", instance="a"}', values: '0x9 2x10' }
      - { series: 'belfry_api_keys_expiring{job="belfry", instance="b"}', values: '0x20' }
    promql_expr_test:
      - { eval_time: 5m, expr: 'ALERTS{alertname="BelfryApiKeyExpiring", alertstate="firing"}', exp_samples: [] }
      - eval_time: 15m
        expr: 'ALERTS{alertname="BelfryApiKeyExpiring", alertstate="firing"}'
        exp_samples:
          - { value: 1, labels: 'ALERTS{alertname="BelfryApiKeyExpiring", alertstate="firing", job="belfry", severity="warning"}' }

  - name: a further late duplicate fires like the first
    interval: 1m
    input_series:
      - { series: 'belfry_repeats_near_window_total{job="belfry", instance="a", hop="queue"}', values: '1x30 2x10' }
    promql_expr_test:
      - { eval_time: 25m, expr: 'ALERTS{alertname="BelfryRepeatsNearWindow", alertstate="firing"}', exp_samples: [] }
      - eval_time: 35m
        expr: 'ALERTS{alertname="BelfryRepeatsNearWindow", alertstate="firing"}'
        exp_samples:
          - { value: 1, labels: 'ALERTS{alertname="BelfryRepeatsNearWindow", alertstate="firing", job="belfry", severity="warning", hop="queue"}' }

  - name: a caller keeps reusing keys
    interval: 1m
    input_series:
      - { series: 'belfry_fingerprint_mismatches_total{job="belfry", instance="a", hop="http"}', values: '0+5x40' }
    promql_expr_test:
      - { eval_time: 10m, expr: 'ALERTS{alertname="BelfryKeysReused", alertstate="firing"}', exp_samples: [] }
      - eval_time: 25m
        expr: 'ALERTS{alertname="BelfryKeysReused", alertstate="firing"}'
        exp_samples:
          - { value: 1, labels: 'ALERTS{alertname="BelfryKeysReused", alertstate="firing", job="belfry", severity="warning", hop="http"}' }

  - name: the API fails; probes do not count
    interval: 1m
    input_series:
      - { series: 'belfry_http_requests_total{job="belfry", instance="a", route="/readyz", method="GET", status="503"}', values: '0+100x40' }
      - { series: 'belfry_http_requests_total{job="belfry", instance="a", route="/v1/notifications", method="POST", status="202"}', values: '0+90x40' }
      - { series: 'belfry_http_requests_total{job="belfry", instance="a", route="/v1/notifications", method="POST", status="503"}', values: '0x15 10+10x25' }
    promql_expr_test:
      - { eval_time: 14m, expr: 'ALERTS{alertname="BelfryApiErrors", alertstate="firing"}', exp_samples: [] }
      - eval_time: 25m
        expr: 'ALERTS{alertname="BelfryApiErrors", alertstate="firing"}'
        exp_samples:
          - { value: 1, labels: 'ALERTS{alertname="BelfryApiErrors", alertstate="firing", job="belfry", severity="critical"}' }

  - name: leases expire repeatedly
    interval: 1m
    input_series:
      - { series: 'belfry_claims_lapsed_total{job="belfry", instance="a", provider="main", may_have_sent="yes"}', values: '0+1x50' }
    promql_expr_test:
      - { eval_time: 20m, expr: 'ALERTS{alertname="BelfryClaimsLapse", alertstate="firing"}', exp_samples: [] }
      - eval_time: 40m
        expr: 'ALERTS{alertname="BelfryClaimsLapse", alertstate="firing"}'
        exp_samples:
          - { value: 1, labels: 'ALERTS{alertname="BelfryClaimsLapse", alertstate="firing", job="belfry", severity="warning"}' }

  - name: a worker stalls on one of two nodes
    interval: 1m
    input_series:
      - { series: 'belfry_worker_stalled{job="belfry", instance="a", task="digests"}', values: '0x5 1x10' }
      - { series: 'belfry_worker_stalled{job="belfry", instance="b", task="digests"}', values: '0x16' }
    promql_expr_test:
      - { eval_time: 5m, expr: 'ALERTS{alertname="BelfryWorkerStalled", alertstate="firing"}', exp_samples: [] }
      - eval_time: 8m
        expr: 'ALERTS{alertname="BelfryWorkerStalled", alertstate="firing"}'
        exp_samples:
          - { value: 1, labels: 'ALERTS{alertname="BelfryWorkerStalled", alertstate="firing", job="belfry", severity="critical", task="digests"}' }

  - name: a task panics
    interval: 1m
    input_series:
      - { series: 'belfry_task_panics_total{job="belfry", instance="a", task="attempt"}', values: '_x5 1x40' }
    promql_expr_test:
      - { eval_time: 3m, expr: 'ALERTS{alertname="BelfryTaskPanicked", alertstate="firing"}', exp_samples: [] }
      - eval_time: 7m
        expr: 'ALERTS{alertname="BelfryTaskPanicked", alertstate="firing"}'
        exp_samples:
          - { value: 1, labels: 'ALERTS{alertname="BelfryTaskPanicked", alertstate="firing", job="belfry", severity="warning", task="attempt"}' }

  - name: a broker is unavailable
    interval: 1m
    input_series:
      - { series: 'belfry_source_healthy{job="belfry", instance="a", source="orders"}', values: '1 0x20' }
      - { series: 'belfry_source_healthy{job="belfry", instance="b", source="orders"}', values: '1 0x20' }
      - { series: 'belfry_sink_healthy{job="belfry", instance="a", sink="audit"}', values: '1x20' }
      - { series: 'belfry_sink_healthy{job="belfry", instance="b", sink="audit"}', values: '1x20' }
    promql_expr_test:
      - { eval_time: 3m, expr: 'ALERTS{alertname="BelfryFlowTroubled", alertstate="firing"}', exp_samples: [] }
      - eval_time: 7m
        expr: 'ALERTS{alertname="BelfryFlowTroubled", alertstate="firing"}'
        exp_samples:
          - { value: 1, labels: 'ALERTS{alertname="BelfryFlowTroubled", alertstate="firing", job="belfry", severity="warning", source="orders"}' }

  - name: a sink loses events
    interval: 1m
    input_series:
      - { series: 'belfry_source_lost_total{job="belfry", instance="a", source="orders"}', values: '0x20' }
      - { series: 'belfry_sink_lost_total{job="belfry", instance="a", sink="audit"}', values: '0x5 3x10' }
    promql_expr_test:
      - { eval_time: 3m, expr: 'ALERTS{alertname="BelfryEventsLost", alertstate="firing"}', exp_samples: [] }
      - eval_time: 8m
        expr: 'ALERTS{alertname="BelfryEventsLost", alertstate="firing"}'
        exp_samples:
          - { value: 1, labels: 'ALERTS{alertname="BelfryEventsLost", alertstate="firing", job="belfry", severity="critical", sink="audit"}' }

  - name: an event is not accepted
    interval: 1m
    input_series:
      - { series: 'belfry_source_events_total{job="belfry", instance="a", source="orders", fate="accepted"}', values: '0+9x20' }
      - { series: 'belfry_source_events_total{job="belfry", instance="a", source="orders", fate="dead_letter"}', values: '_x5 1x10' }
    promql_expr_test:
      - { eval_time: 3m, expr: 'ALERTS{alertname="BelfryDeadLetters", alertstate="firing"}', exp_samples: [] }
      - eval_time: 8m
        expr: 'ALERTS{alertname="BelfryDeadLetters", alertstate="firing"}'
        exp_samples:
          - { value: 1, labels: 'ALERTS{alertname="BelfryDeadLetters", alertstate="firing", job="belfry", severity="warning", source="orders", fate="dead_letter"}' }

  - name: a required message is missed, beside the usual bad addresses
    interval: 1m
    input_series:
      - { series: 'belfry_required_missed_total{job="belfry", instance="a", class="code", cause="bad_address"}', values: '0+1x30' }
      - { series: 'belfry_required_missed_total{job="belfry", instance="a", class="code", cause="not_allowed"}', values: '_x5 1x25' }
    promql_expr_test:
      - { eval_time: 3m, expr: 'ALERTS{alertname="BelfryRequiredMissed", alertstate="firing"}', exp_samples: [] }
      - eval_time: 8m
        expr: 'ALERTS{alertname="BelfryRequiredMissed", alertstate="firing"}'
        exp_samples:
          - { value: 1, labels: 'ALERTS{alertname="BelfryRequiredMissed", alertstate="firing", job="belfry", severity="critical", class="code", cause="not_allowed"}' }
      - { eval_time: 25m, expr: 'ALERTS{alertname="BelfryRequiredMissed", alertstate="firing"}', exp_samples: [] }

  - name: a required message expires
    interval: 1m
    input_series:
      - { series: 'belfry_required_missed_total{job="belfry", instance="a", class="code", cause="expired"}', values: '0x5 1x10' }
    promql_expr_test:
      - eval_time: 8m
        expr: 'ALERTS{alertname="BelfryRequiredMissed", alertstate="firing"}'
        exp_samples:
          - { value: 1, labels: 'ALERTS{alertname="BelfryRequiredMissed", alertstate="firing", job="belfry", severity="critical", class="code", cause="expired"}' }

  - name: a workflow run fails
    interval: 1m
    input_series:
      - { series: 'belfry_workflow_runs_ended_total{job="belfry", instance="a", outcome="completed"}', values: '0+9x30' }
      - { series: 'belfry_workflow_runs_ended_total{job="belfry", instance="a", outcome="failed"}', values: '_x5 1x25' }
    promql_expr_test:
      - { eval_time: 3m, expr: 'ALERTS{alertname="BelfryWorkflowRunsFailed", alertstate="firing"}', exp_samples: [] }
      - eval_time: 8m
        expr: 'ALERTS{alertname="BelfryWorkflowRunsFailed", alertstate="firing"}'
        exp_samples:
          - { value: 1, labels: 'ALERTS{alertname="BelfryWorkflowRunsFailed", alertstate="firing", job="belfry", severity="warning", outcome="failed"}' }
      - { eval_time: 25m, expr: 'ALERTS{alertname="BelfryWorkflowRunsFailed", alertstate="firing"}', exp_samples: [] }

  - name: workflow lag is judged by its tier
    interval: 1m
    input_series:
      - { series: 'belfry_workflow_lag_seconds{job="belfry", instance="a", tier="urgent"}', values: '30x10' }
      - { series: 'belfry_workflow_lag_seconds{job="belfry", instance="a", tier="ordinary"}', values: '30x10' }
      - { series: 'belfry_workflow_lag_seconds{job="belfry", instance="a", tier="bulk"}', values: '900x10' }
    promql_expr_test:
      - { eval_time: 3m, expr: 'ALERTS{alertname="BelfryWorkflowLag", alertstate="firing"}', exp_samples: [] }
      - eval_time: 8m
        expr: 'ALERTS{alertname="BelfryWorkflowLag", alertstate="firing"}'
        exp_samples:
          - { value: 1, labels: 'ALERTS{alertname="BelfryWorkflowLag", alertstate="firing", job="belfry", severity="warning", tier="urgent"}' }

  - name: a bounce mailbox cannot be read
    interval: 1m
    input_series:
      - { series: 'belfry_mailbox_away{job="belfry", instance="a", provider="main"}', values: '0 1x30' }
      - { series: 'belfry_mailbox_away{job="belfry", instance="b", provider="main"}', values: '0 1x30' }
    promql_expr_test:
      - { eval_time: 10m, expr: 'ALERTS{alertname="BelfryMailboxAway", alertstate="firing"}', exp_samples: [] }
      - eval_time: 17m
        expr: 'ALERTS{alertname="BelfryMailboxAway", alertstate="firing"}'
        exp_samples:
          - { value: 1, labels: 'ALERTS{alertname="BelfryMailboxAway", alertstate="firing", job="belfry", severity="warning", provider="main"}' }

  - name: the archive cannot be written on one of two nodes
    interval: 1m
    input_series:
      - { series: 'belfry_archive_failing{job="belfry", instance="a"}', values: '0 1x30' }
      - { series: 'belfry_archive_failing{job="belfry", instance="b"}', values: '0x31' }
    promql_expr_test:
      - { eval_time: 10m, expr: 'ALERTS{alertname="BelfryArchiveFailing", alertstate="firing"}', exp_samples: [] }
      - eval_time: 17m
        expr: 'ALERTS{alertname="BelfryArchiveFailing", alertstate="firing"}'
        exp_samples:
          - { value: 1, labels: 'ALERTS{alertname="BelfryArchiveFailing", alertstate="firing", job="belfry", severity="warning"}' }

  - name: the first reconciliation with findings
    interval: 1m
    input_series:
      - { series: 'belfry_reconcile_runs_total{job="belfry", instance="a", end="clean"}', values: '0+1x20' }
      - { series: 'belfry_reconcile_runs_total{job="belfry", instance="a", end="findings"}', values: '_x5 1x10' }
    promql_expr_test:
      - { eval_time: 3m, expr: 'ALERTS{alertname="BelfryReconcileNotClean", alertstate="firing"}', exp_samples: [] }
      - eval_time: 8m
        expr: 'ALERTS{alertname="BelfryReconcileNotClean", alertstate="firing"}'
        exp_samples:
          - { value: 1, labels: 'ALERTS{alertname="BelfryReconcileNotClean", alertstate="firing", job="belfry", severity="warning", end="findings"}' }

  - name: two nodes reject a reload
    interval: 1m
    input_series:
      - { series: 'belfry_reloads_total{job="belfry", instance="a", result="done"}', values: '0+1x20' }
      - { series: 'belfry_reloads_total{job="belfry", instance="b", result="done"}', values: '0+1x20' }
      - { series: 'belfry_reloads_total{job="belfry", instance="a", result="refused"}', values: '_x5 1x10' }
      - { series: 'belfry_reloads_total{job="belfry", instance="b", result="refused"}', values: '_x5 1x10' }
    promql_expr_test:
      - { eval_time: 3m, expr: 'ALERTS{alertname="BelfryReloadRefused", alertstate="firing"}', exp_samples: [] }
      - eval_time: 8m
        expr: 'ALERTS{alertname="BelfryReloadRefused", alertstate="firing"}'
        exp_samples:
          - { value: 1, labels: 'ALERTS{alertname="BelfryReloadRefused", alertstate="firing", job="belfry", severity="warning", result="refused"}' }

  - name: a history outage fires once and says how fast the store grows
    interval: 1m
    input_series:
      - { series: 'belfry_history_down{job="belfry", instance="a"}', values: '0x4 1x40' }
      - { series: 'belfry_history_down{job="belfry", instance="b"}', values: '0x4 1x40' }
      - { series: 'belfry_history_live_records{job="belfry", instance="a"}', values: '600x4 600+600x40' }
      - { series: 'belfry_history_live_records{job="belfry", instance="b"}', values: '0x45' }
      - { series: 'belfry_history_backlog{job="belfry", instance="a"}', values: '1x45' }
    promql_expr_test:
      - { eval_time: 8m, expr: 'ALERTS{alertname="BelfryHistoryDown", alertstate="firing"}', exp_samples: [] }
      - { eval_time: 30m, expr: 'ALERTS{alertname="BelfryHistoryBehind", alertstate="firing"}', exp_samples: [] }
    alert_rule_test:
      - eval_time: 20m
        alertname: BelfryHistoryDown
        exp_alerts:
          - exp_labels: { job: belfry, severity: critical }
            exp_annotations:
              summary: "The history database is unavailable, and the store is growing by 36k records an hour."
              description: "Sending continues, but searches and requests about moved records fail with 503. Each record takes about 1.7 kB of Redis; `belfry doctor` says how long the memory will last."
              runbook: docs/runbooks.md#history_down

  - name: one node has the wrong history database
    interval: 1m
    input_series:
      - { series: 'belfry_history_wrong_database{job="belfry", instance="a"}', values: '0x4 1x10' }
      - { series: 'belfry_history_wrong_database{job="belfry", instance="b"}', values: '0x15' }
    promql_expr_test:
      - { eval_time: 4m, expr: 'ALERTS{alertname="BelfryHistoryWrongDatabase", alertstate="firing"}', exp_samples: [] }
      - eval_time: 8m
        expr: 'ALERTS{alertname="BelfryHistoryWrongDatabase", alertstate="firing"}'
        exp_samples:
          - { value: 1, labels: 'ALERTS{alertname="BelfryHistoryWrongDatabase", alertstate="firing", job="belfry", severity="critical"}' }

  - name: a history outage fires although the store does not grow
    interval: 1m
    input_series:
      - { series: 'belfry_history_down{job="belfry", instance="a"}', values: '1x20' }
      - { series: 'belfry_history_live_records{job="belfry", instance="a"}', values: '600-10x20' }
    promql_expr_test:
      - eval_time: 10m
        expr: 'ALERTS{alertname="BelfryHistoryDown", alertstate="firing"}'
        exp_samples:
          - { value: 1, labels: 'ALERTS{alertname="BelfryHistoryDown", alertstate="firing", job="belfry", severity="critical"}' }

  - name: a mover that never pauses falls behind
    interval: 1m
    input_series:
      - { series: 'belfry_history_down{job="belfry", instance="a"}', values: '0x40' }
      - { series: 'belfry_history_backlog{job="belfry", instance="a"}', values: '0x4 1x35' }
      - { series: 'belfry_history_backlog{job="belfry", instance="b"}', values: '0x4 1x35' }
      - { series: 'belfry_history_live_records{job="belfry", instance="a"}', values: '600+60x40' }
      - { series: 'belfry_history_live_records{job="belfry", instance="b"}', values: '600+60x40' }
    promql_expr_test:
      - { eval_time: 15m, expr: 'ALERTS{alertname="BelfryHistoryBehind", alertstate="firing"}', exp_samples: [] }
      - eval_time: 25m
        expr: 'ALERTS{alertname="BelfryHistoryBehind", alertstate="firing"}'
        exp_samples:
          - { value: 1, labels: 'ALERTS{alertname="BelfryHistoryBehind", alertstate="firing", job="belfry", severity="warning"}' }

  - name: moves that keep failing leave records behind
    interval: 1m
    input_series:
      - { series: 'belfry_history_down{job="belfry", instance="a"}', values: '0x40' }
      - { series: 'belfry_history_backlog{job="belfry", instance="a"}', values: '0x40' }
      - { series: 'belfry_history_failures_total{job="belfry", instance="a", operation="move"}', values: '1+60x40' }
      - { series: 'belfry_history_live_records{job="belfry", instance="a"}', values: '600+60x40' }
    promql_expr_test:
      - { eval_time: 10m, expr: 'ALERTS{alertname="BelfryHistoryBehind", alertstate="firing"}', exp_samples: [] }
      - eval_time: 25m
        expr: 'ALERTS{alertname="BelfryHistoryBehind", alertstate="firing"}'
        exp_samples:
          - { value: 1, labels: 'ALERTS{alertname="BelfryHistoryBehind", alertstate="firing", job="belfry", severity="warning"}' }

  - name: a backlog of records that shrinks does not fire
    interval: 1m
    input_series:
      - { series: 'belfry_history_down{job="belfry", instance="a"}', values: '0x40' }
      - { series: 'belfry_history_backlog{job="belfry", instance="a"}', values: '1x40' }
      - { series: 'belfry_history_live_records{job="belfry", instance="a"}', values: '900000-9000x40' }
    promql_expr_test:
      - { eval_time: 30m, expr: 'ALERTS{alertname="BelfryHistoryBehind", alertstate="firing"}', exp_samples: [] }

  - name: growth from unsent notifications does not fire
    interval: 1m
    input_series:
      - { series: 'belfry_history_down{job="belfry", instance="a"}', values: '0x40' }
      - { series: 'belfry_history_backlog{job="belfry", instance="a"}', values: '0x40' }
      - { series: 'belfry_history_live_records{job="belfry", instance="a"}', values: '600+6000x40' }
    promql_expr_test:
      - { eval_time: 30m, expr: 'ALERTS{alertname="BelfryHistoryBehind", alertstate="firing"}', exp_samples: [] }
      - { eval_time: 30m, expr: 'ALERTS{alertname="BelfryHistoryDown", alertstate="firing"}', exp_samples: [] }

  - name: an alert does not arrive
    interval: 1m
    input_series:
      - { series: 'belfry_alerts_total{job="belfry", instance="a", result="sent"}', values: '0+1x20' }
      - { series: 'belfry_alerts_total{job="belfry", instance="a", result="failed"}', values: '_x5 1x10' }
    promql_expr_test:
      - { eval_time: 3m, expr: 'ALERTS{alertname="BelfryAlertsFailing", alertstate="firing"}', exp_samples: [] }
      - eval_time: 8m
        expr: 'ALERTS{alertname="BelfryAlertsFailing", alertstate="firing"}'
        exp_samples:
          - { value: 1, labels: 'ALERTS{alertname="BelfryAlertsFailing", alertstate="firing", job="belfry", severity="warning", result="failed"}' }

  - name: waits caused by a circuit, a rate limit or a pause do not add workers
    interval: 1m
    input_series:
      - { series: 'belfry_lane_oldest_due_seconds{job="belfry", instance="a", provider="main", priority="low"}', values: '40x20' }
      - { series: 'belfry_lane_oldest_due_seconds{job="belfry", instance="b", provider="main", priority="low"}', values: '40x20' }
      - { series: 'belfry_lane_oldest_due_seconds{job="belfry", instance="a", provider="broken", priority="high"}', values: '900x20' }
      - { series: 'belfry_lane_oldest_due_seconds{job="belfry", instance="b", provider="broken", priority="high"}', values: '900x20' }
      - { series: 'belfry_lane_oldest_due_seconds{job="belfry", instance="a", provider="paced", priority="low"}', values: '900x20' }
      - { series: 'belfry_lane_oldest_due_seconds{job="belfry", instance="b", provider="paced", priority="low"}', values: '900x20' }
      - { series: 'belfry_circuit_open{job="belfry", instance="a", provider="broken"}', values: '1x20' }
      - { series: 'belfry_circuit_open{job="belfry", instance="a", provider="main"}', values: '0x20' }
      - { series: 'belfry_pace_calls_per_second{job="belfry", instance="a", provider="paced"}', values: '5x20' }
      - { series: 'belfry_pauses{job="belfry", instance="a"}', values: '0x5 1x10' }
      - { series: 'belfry_pauses{job="belfry", instance="b"}', values: '0x5 1x10' }
    promql_expr_test:
      - eval_time: 3m
        expr: belfry:lane_age_to_scale:seconds
        exp_samples:
          - { value: 40, labels: 'belfry:lane_age_to_scale:seconds{job="belfry"}' }
      - eval_time: 10m
        expr: belfry:lane_age_to_scale:seconds
        exp_samples:
          - { value: 0, labels: 'belfry:lane_age_to_scale:seconds{job="belfry"}' }
