//! The transition table: every state × every event, for at-least-once and at-most-once classes, with and without
//! receipts. It is a golden file, so any policy change shows up in its diff.

use std::fmt::Write;

use belfry_domain::step::{StepError, StepTelemetry};
use belfry_domain::timeline::TimelineEvent;
use belfry_domain::{Delivery, SendOrder, State, Transition, step};

use crate::fixtures::{ACCEPTED_AT, NOW, class, deliveries_in_each_state, events, step_context};
use crate::golden;

#[test]
fn transition_table_matches_the_golden_file() {
    let mut table = String::from("Transitions by send order, state and event. Generated from the code.\n");
    for order in SendOrder::ALL {
        for expects_receipts in [false, true] {
            let receipts_label = if expects_receipts { "with receipts" } else { "no receipts" };
            writeln!(table, "\n## {order}, {receipts_label}").unwrap();
            for (state_label, delivery) in deliveries_in_each_state(&class(*order)) {
                write_rows(&mut table, *order, expects_receipts, state_label, &delivery);
            }
        }
    }
    golden::assert_file("crates/domain/tests/policy/step_table.txt", &table);
}

/// Appends the result of every event for one delivery. Rejected events are grouped by reason.
fn write_rows(table: &mut String, order: SendOrder, expects_receipts: bool, state_label: &str, delivery: &Delivery) {
    writeln!(table, "\n{state_label}").unwrap();
    let mut rejections: Vec<(String, Vec<String>)> = Vec::new();
    for (event_name, event) in events() {
        match step(delivery, &class(order), event, step_context(expects_receipts)) {
            Ok(transition) => {
                writeln!(table, "  {event_name} → {}", describe_transition(delivery, &transition)).unwrap()
            }
            Err(error) => {
                let reason = describe_rejection(error);
                match rejections.iter_mut().find(|(known_reason, _)| *known_reason == reason) {
                    Some((_, event_names)) => event_names.push(event_name),
                    None => rejections.push((reason, vec![event_name])),
                }
            }
        }
    }
    for (reason, event_names) in rejections {
        writeln!(table, "  {reason}: {}", event_names.join(" · ")).unwrap();
    }
}

fn describe_rejection(error: StepError) -> String {
    match error {
        StepError::Duplicate => "duplicate event".into(),
        StepError::InvalidState(state) => format!("invalid while {state}"),
        StepError::KeyReused { action_name, .. } => format!("key already used for {action_name}"),
        StepError::OutdatedSend { current_send } => format!("outdated send, current is {current_send}"),
        StepError::EarlyReceipt => "too early, to be replayed".into(),
    }
}

/// Describes the next state and everything else that changed.
fn describe_transition(before: &Delivery, transition: &Transition) -> String {
    let after = &transition.next;
    let mut summary = describe_state(&after.state);
    let mut note_if = |changed: bool, description: String| {
        if changed {
            summary.push_str(", ");
            summary.push_str(&description);
        }
    };
    note_if(after.send != before.send, format!("send {}", after.send));
    note_if(after.attempts != before.attempts, format!("attempts {}", after.attempts));
    note_if(after.unknown_outcomes != before.unknown_outcomes, format!("unknowns {}", after.unknown_outcomes));
    note_if(after.maybe_sent != before.maybe_sent, format!("maybe_sent {}", after.maybe_sent));
    note_if(after.possibly_reached != before.possibly_reached, "reached".into());
    note_if(after.possibly_duplicated != before.possibly_duplicated, "twice".into());
    note_if(after.address_hash != before.address_hash, format!("to {}", after.address_mask));
    note_if(after.manual_resolution != before.manual_resolution, "resolved manually".into());
    note_if(after.marked_attempted != before.marked_attempted, format!("marked_attempted {}", after.marked_attempted));
    note_if(
        after.expired_leases != before.expired_leases,
        format!("expired leases {} alone {}", after.expired_leases, after.expired_leases_alone),
    );
    note_if(after.digest_membership != before.digest_membership, describe_digest_membership(after));
    note_if(
        after.stop_request != before.stop_request,
        format!("stop {}", if after.stop_request.is_some() { "asked" } else { "forgotten" }),
    );
    note_if(after.receipt_until != before.receipt_until, "receipt window ".to_owned() + receipt_window_status(after));
    note_if(after.has_ended() && !before.has_ended(), "ended".into());
    note_if(!after.has_ended() && before.has_ended(), "reopened".into());
    note_if(after.expires_at != before.expires_at, "expiry renewed".into());
    let entries = after.timeline.entries[before.timeline.entries.len()..].iter();
    let entries: Vec<String> = entries.map(|entry| describe_entry(&entry.event)).collect();
    let telemetry: Vec<String> = transition.telemetry.iter().map(describe_telemetry).collect();
    format!("{summary} | {} | {}", entries.join(", "), telemetry.join(", "))
}

fn describe_digest_membership(delivery: &Delivery) -> String {
    match delivery.digest_membership {
        None => "left digest slot".into(),
        Some(membership) if membership.digest_id.is_some() => "merging into digest".into(),
        Some(_) => "joined digest slot".into(),
    }
}

const fn receipt_window_status(delivery: &Delivery) -> &'static str {
    if delivery.receipt_until.is_some() { "open" } else { "closed" }
}

fn describe_state(state: &State) -> String {
    match state {
        State::Scheduled { .. } => "scheduled".into(),
        State::Deferred { until, reason } => format!("deferred {} s ({reason})", until.since(NOW).as_secs()),
        State::Parked { reason } => format!("parked ({reason})"),
        State::Queued
        | State::Sending { .. }
        | State::Accepted
        | State::Delivered
        | State::Bounced
        | State::Failed
        | State::Expired
        | State::Suppressed
        | State::Cancelled
        | State::Superseded
        | State::Unknown => state.name().to_string(),
    }
}

fn describe_entry(event: &TimelineEvent) -> String {
    let label = entry_label(event);
    match event {
        TimelineEvent::Attempt { attempt, outcome, .. } => format!("{label} {attempt} {outcome}"),
        TimelineEvent::LeaseExpired { may_have_sent, .. } => {
            format!("{label}{}", if *may_have_sent { " maybe sent" } else { " unsent" })
        }
        TimelineEvent::Ended { state } => format!("{label} {state}"),
        TimelineEvent::Receipt { kind } => format!("{label} {kind}"),
        TimelineEvent::Received { .. }
        | TimelineEvent::Reported(_)
        | TimelineEvent::StaleReport { .. }
        | TimelineEvent::Deferred { .. }
        | TimelineEvent::CapFull { .. }
        | TimelineEvent::MergedIntoDigest { .. }
        | TimelineEvent::LookedUp { .. }
        | TimelineEvent::TokenChanged
        | TimelineEvent::Escalated
        | TimelineEvent::FailedOver { .. }
        | TimelineEvent::StopRequested { .. }
        | TimelineEvent::Redriven { .. }
        | TimelineEvent::SentAgain { .. }
        | TimelineEvent::Resolved { .. } => label.into(),
    }
}

const fn entry_label(event: &TimelineEvent) -> &'static str {
    match event {
        TimelineEvent::Received { .. } => "received",
        TimelineEvent::Attempt { .. } => "attempt",
        TimelineEvent::LeaseExpired { .. } => "lease expired",
        TimelineEvent::StaleReport { .. } => "stale report",
        TimelineEvent::Deferred { .. } => "deferred",
        TimelineEvent::CapFull { .. } => "cap full",
        TimelineEvent::MergedIntoDigest { .. } => "merged into digest",
        TimelineEvent::LookedUp { .. } => "looked up",
        TimelineEvent::TokenChanged => "token changed",
        TimelineEvent::Escalated => "escalated",
        TimelineEvent::FailedOver { .. } => "failed over",
        TimelineEvent::StopRequested { .. } => "stop requested",
        TimelineEvent::Receipt { .. } | TimelineEvent::Reported(_) => "receipt",
        TimelineEvent::Redriven { .. } => "redriven",
        TimelineEvent::SentAgain { .. } => "sent again",
        TimelineEvent::Resolved { .. } => "resolved",
        TimelineEvent::Ended { .. } => "ended",
    }
}

fn describe_telemetry(telemetry: &StepTelemetry) -> String {
    match telemetry {
        StepTelemetry::Attempted { outcome, reason, .. } => format!("attempted {outcome} {reason}"),
        StepTelemetry::Escalated => "escalated".into(),
        StepTelemetry::FailedOver { cause, .. } => format!("failed over {cause}"),
        StepTelemetry::Resent => "resent".into(),
        StepTelemetry::UnknownOutcome { reason } => format!("unknown outcome {reason}"),
        StepTelemetry::Ended { state, since_accept } => {
            assert_eq!(*since_accept, NOW.since(ACCEPTED_AT));
            format!("ended {state}")
        }
        StepTelemetry::EndedUnconfirmed => "unconfirmed".into(),
        StepTelemetry::LeaseExpired { .. } => "lease expired".into(),
        StepTelemetry::StaleReport { outcome } => format!("stale report {outcome}"),
        StepTelemetry::ReceiptApplied { kind } => format!("receipt {kind}"),
    }
}
