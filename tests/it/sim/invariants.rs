//! Checks the delivery guarantees after a run, against the messages that reached recipients.
//!
//! `docs/outbox.md` defines the guarantees P1 to P5.

use std::collections::BTreeMap;
use std::time::Duration;

use belfry_domain::delivery::{ParkReason, State};
use belfry_domain::{Delivery, DeliveryId, SendOrder};

use super::accept_path::Intent;
use super::scenario::{SimRun, classes};
use super::world::ReceivedMessage;

/// A node reads a waiting message again after a second, and may wait as long for the store's answer.
const MAX_CALL_DELAY: Duration = Duration::from_secs(2);

/// Returns a description of every violated guarantee.
pub fn violations(run: &SimRun, intents: &[Intent], finished: bool) -> Vec<String> {
    let mut violations = run.world.observations().violations.clone();
    if !finished {
        violations.push("P3: a delivery never reached a final state".into());
    }
    let observed = run.world.observations();
    let (acknowledged_ids, received_messages) = (observed.acknowledged_ids.clone(), observed.received_messages.clone());
    drop(observed);
    let mut messages_by_send: BTreeMap<(DeliveryId, u32), Vec<&ReceivedMessage>> = BTreeMap::new();
    for message in &received_messages {
        messages_by_send.entry((message.delivery, message.send_number)).or_default().push(message);
    }
    let mut checked_delivery_ids = Vec::new();
    for intent in intents {
        let Some(id) = acknowledged_ids.get(&intent.key) else { continue };
        let Some(record) = run.read_record(*id) else {
            violations.push(format!("P1: {} was acknowledged but is missing", intent.key));
            continue;
        };
        let digests = run.digests_of(*id).into_iter().filter_map(|digest| run.read_record(digest));
        for delivery in digests.chain([record]).flat_map(|record| record.deliveries) {
            let received_copies = messages_by_send.get(&(delivery.id, 1)).map_or(&[][..], Vec::as_slice);
            if !checked_delivery_ids.contains(&delivery.id) {
                check_delivery(&delivery, received_copies, &mut violations);
            }
            checked_delivery_ids.push(delivery.id);
            violations.extend(late_call(run, delivery.id, &intent.key));
        }
    }
    for message in &received_messages {
        if !checked_delivery_ids.contains(&message.delivery) {
            violations.push(format!("P2: a message of {} was received that belongs to no intent", message.delivery));
        }
    }
    violations
}

/// Describes a call that started long after its message was cancelled or its recipient was blocked.
fn late_call(run: &SimRun, id: DeliveryId, recipient: &str) -> Option<String> {
    let ledger = &run.world.observations().ledger;
    let withdrawn_at = ledger.cancelled_at.get(&id).into_iter().chain(ledger.blocked_at.get(recipient)).min()?;
    let delay = ledger.last_call_at.get(&id)?.saturating_sub(*withdrawn_at);
    (delay > MAX_CALL_DELAY).then(|| format!("a call for {id} started {delay:?} after it was withdrawn"))
}

fn check_delivery(delivery: &Delivery, received_copies: &[&ReceivedMessage], violations: &mut Vec<String>) {
    let mut report_violation =
        |guarantee: &str| violations.push(format!("{guarantee}: {} {:?}", delivery.id, delivery.state));
    let is_at_most_once = classes()[&delivery.class].send_order == SendOrder::RecordThenSend;
    if is_at_most_once && received_copies.len() > 1 {
        report_violation("P3: at-most-once, but received more than once");
    }
    for (earlier_copy_count, copy) in received_copies.iter().enumerate() {
        if copy.recorded_unknown_count < earlier_copy_count {
            report_violation("P4: received again without a recorded unknown outcome");
        }
        if copy.idempotency_key != received_copies[0].idempotency_key {
            report_violation("P4: received again with a different key");
        }
        if copy.content_hash != received_copies[0].content_hash {
            report_violation("P4: received again with different content");
        }
    }
    let is_recorded_as_sent = matches!(delivery.state, State::Accepted | State::Delivered);
    if is_recorded_as_sent && received_copies.is_empty() {
        report_violation("P3: recorded as accepted, but never received");
    }
    let is_recorded_as_never_sent = match delivery.state {
        State::Failed | State::Expired | State::Cancelled | State::Superseded => !delivery.maybe_sent,
        State::Parked { reason } => reason == ParkReason::AttemptsExhausted,
        _ => false,
    };
    if is_recorded_as_never_sent && !received_copies.is_empty() {
        report_violation("P5: recorded as never sent, but received");
    }
    if !delivery.has_ended() || delivery.explain_state().is_empty() {
        report_violation("P5: no final state, or one without a reason");
    }
}
