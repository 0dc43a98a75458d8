//! Two safeguards against duplicates when retrying after an unknown outcome: waiting for a receipt, and checking the
//! provider's idempotency window. The third is in `provider_lookup`.

use belfry_core::policy::ConfiguredProvider;
use belfry_domain::outcome::DuplicateProtection;
use belfry_domain::{Delivery, Notification, Outcome, Priority, UnixMs};

/// Returns when the provider may forget the idempotency key of the earliest call with an unknown outcome.
pub(super) fn idempotency_window_end(
    provider: &ConfiguredProvider,
    notification: &Notification,
    delivery: &Delivery,
) -> Option<UnixMs> {
    let DuplicateProtection::IdempotencyKey(window) = provider.adapter.duplicate_protection() else {
        return None;
    };
    Some(delivery.earliest_unknown_call(notification.send_at).plus(window))
}

/// Delays the retry so that a receipt has time to confirm that the message was accepted. High-priority deliveries
/// are not delayed.
pub(super) fn delay_retry_for_receipt(provider: &ConfiguredProvider, delivery: &Delivery, outcome: &mut Outcome) {
    if let Outcome::Unknown { retry_after, .. } = outcome
        && delivery.lane.priority != Priority::High
        && let Some(wait) = provider.adapter.receipt_wait().filter(|wait| !wait.is_zero())
    {
        *retry_after = (*retry_after).max(Some(wait));
    }
}
