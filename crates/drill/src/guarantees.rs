//! Checks the delivery guarantees after a run against what the recipient received.
//!
//! `docs/outbox.md` defines the guarantees P1 to P5.

use std::collections::BTreeMap;

use belfry_domain::delivery::{ParkReason, State};
use belfry_domain::notification::NotificationRecord;
use belfry_domain::{Delivery, DeliveryId};

use crate::provider::ReceivedCopy;

/// Returns a description of each violated guarantee. `acknowledged_records` holds the record for each id returned to
/// the caller, or `None` if the record is missing.
pub fn find_violations(
    acknowledged_records: &[Option<NotificationRecord>],
    copies: &[ReceivedCopy],
    at_most_once: bool,
) -> Vec<String> {
    let mut violations = Vec::new();
    let mut report_violation = |violation: &str| violations.push(violation.to_owned());
    if acknowledged_records.is_empty() {
        report_violation("P1: no request was ever acknowledged");
    }
    if acknowledged_records.iter().any(Option::is_none) {
        report_violation("P1: an acknowledged notification was lost");
    }
    if acknowledged_records.len() > 1 {
        report_violation("P2: one intent created several notifications");
    }
    let records: Vec<&NotificationRecord> = acknowledged_records.iter().flatten().collect();
    let deliveries: Vec<&Delivery> = records.iter().flat_map(|record| &record.deliveries).collect();
    if copies.iter().any(|copy| !deliveries.iter().any(|delivery| delivery.id == copy.delivery)) {
        report_violation("P2: a copy was received that has no record");
    }
    let mut copies_by_send: BTreeMap<(DeliveryId, u32), Vec<&ReceivedCopy>> = BTreeMap::new();
    for copy in copies {
        copies_by_send.entry((copy.delivery, copy.send)).or_default().push(copy);
    }
    for delivery in deliveries {
        let received_copies = copies_by_send.get(&(delivery.id, delivery.send)).map_or(&[][..], Vec::as_slice);
        check_delivery(delivery, received_copies, at_most_once, &mut report_violation);
    }
    violations
}

fn check_delivery(
    delivery: &Delivery,
    received_copies: &[&ReceivedCopy],
    at_most_once: bool,
    report_violation: &mut impl FnMut(&str),
) {
    if at_most_once && received_copies.len() > 1 {
        report_violation("P3: an at-most-once message was duplicated");
    }
    for (earlier_copy_count, copy) in received_copies.iter().enumerate() {
        if copy.unknown_outcome_count < earlier_copy_count {
            report_violation("P4: resent without a recorded unknown outcome");
        }
        if copy.provider_key != received_copies[0].provider_key {
            report_violation("P4: resent with a different key");
        }
        if copy.content_hash != received_copies[0].content_hash {
            report_violation("P4: resent with different content");
        }
    }
    if matches!(delivery.state, State::Accepted | State::Delivered) && received_copies.is_empty() {
        report_violation("P3: recorded as accepted but never received");
    }
    let recorded_as_unsent = match delivery.state {
        State::Failed | State::Expired | State::Cancelled | State::Superseded => !delivery.maybe_sent,
        State::Parked { reason } => reason == ParkReason::AttemptsExhausted,
        _ => false,
    };
    if recorded_as_unsent && !received_copies.is_empty() {
        report_violation("P5: recorded as never sent but received");
    }
    if !delivery.has_ended() {
        report_violation("P3: the delivery never finished");
    } else if delivery.explain_state().is_empty() {
        report_violation("P5: the delivery finished without a reason");
    }
}
