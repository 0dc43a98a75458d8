//! The cases in which a required message is not sent, and how each is reported.

/// Each row has a scenario, the misses that the operator's statistics and metric count, and the alert that arrives.
/// The scenario asserts what the caller is told.
macro_rules! endings {
    ($($scenario:ident: $missed:literal, $alerts:literal;)+) => {$(
        #[test]
        fn $scenario() {
            super::scenarios::$scenario().expect_reported($missed, $alerts);
        }
    )+};
}

endings! {
    invalid_request:          "", "";                // The caller gets a 422.
    repeated_key:             "", "";                // The caller gets the first response.
    blocked_address:          "1 suppressed", "";    // The caller gets the state and a warning.
    full_cap:                 "1 capped", "required_missed capped";
    dead_device:              "1 no_device", "";
    bounce:                   "1 bad_address", "";
    refused_message:          "1 refused", "required_missed refused";
    refused_account:          "", "circuit_open main";
    refused_after_a_timeout:  "", "unknown_outcomes relay";
    attempts_used_up:         "1 parked", "parked, required_missed parked";
    expiry_behind_a_pause:    "1 expired", "expired relay, required_missed expired";
    expiry_in_a_paused_lane:  "1 expired", "expired relay, required_missed expired";
    replaced_while_held:      "", "";                // Not wanted.
    unneeded_held_fallback:   "", "";                // The email has reached her.
    higher_version:           "", "";                // Not wanted.
    cancellation:             "", "";                // Not wanted.
    refused_digest:           "1 refused", "required_missed refused";
    partial_request:          "", "";                // The caller gets `skipped_channels`.
    higher_sequence:          "", "";                // The caller gets `superseded`.
    failed_run:               "1 run_failed", "required_missed run_failed";
    throttled_run:            "", "";                // Not wanted.
    // The caller gets the broadcast's counts.
    rejected_rows:            "1 no_address, 1 row_rejected", "required_missed row_rejected";
    repeated_broadcast:       "", "";                // The caller gets the finished broadcast.
    expired_event:            "1 event_rejected", "required_missed event_rejected";
    event_for_blocked:        "", "";                // Not wanted.
    outbox_fallback:          "1 no_provider", "required_missed no_provider";
    step_without_address:     "1 no_address", "";
    blocked_without_address:  "1 no_address", "";    // Only for someone who is not blocked.
    step_leaves_out_channels: "", "";                // The email has reached the person.
    expired_step:             "1 too_late", "required_missed too_late";
    false_condition:          "", "";                // Not wanted.
    only_the_actor:           "", "";                // The caller gets a warning.
    muted_topic:              "", "";                // It is sent.
    empty_topic:              "1 empty_topic", "";
    unusable_recipients:      "1 invalid_recipient, 1 other_region", "required_missed invalid_recipient";
    skipped_slots:            "2 schedule_missed", "required_missed schedule_missed";
    late_broadcast:           "2 broadcast_halted", "required_missed broadcast_halted";
    unrouted_event:           "", "";                // Not wanted.
}
