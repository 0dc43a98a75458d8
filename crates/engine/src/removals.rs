//! Suppresses a message that has waited, if its recipient or address may belong to someone else by now.

use belfry_core::policy::removals::Removals;
use belfry_core::ports::StoreError;
use belfry_core::ports::deliveries::{Claim, Owner};
use belfry_domain::admission::AdmissionVerdict;
use belfry_domain::{ChannelKind, DeliveryEvent, Reason};

use crate::EngineState;

/// Whether [`check`] applies. Outside the classes with `unsubscribe`, it covers only what is found by
/// the recipient's id, which would lead to whoever has that id next.
pub(super) fn may_have_lost_recipient(engine: &EngineState, claim: &Claim) -> bool {
    let Claim { delivery, notification, .. } = claim;
    delivery.recipient_id(notification).is_some()
        && delivery.has_waited_unattempted(notification)
        && (delivery.channel == ChannelKind::Inbox
            || delivery.stored_device_id().is_some()
            || engine.policy().offers_unsubscribe(&delivery.class))
}

/// # Errors
/// The event to settle if the recipient was deleted, or the address left their profile, since the accept.
pub(super) async fn check(engine: &EngineState, claim: &Claim) -> Result<(), DeliveryEvent> {
    let deps = &engine.deps;
    let Claim { delivery, notification, .. } = claim;
    let (Some(vault), Some(recipient)) = (&deps.vault, &notification.recipient) else { return Ok(()) };
    let read =
        vault.get::<Removals>(Removals::key(&deps.secret, &Owner::from_notification(notification), recipient)).await;
    let removals = read
        .or_else(StoreError::absent_if_missing_key)
        .map_err(|error| engine.defer_for_unreadable(claim, "read", error))?;
    match removals.and_then(|removals| removals.block_reason(&delivery.address_hash, notification.created_at)) {
        Some(code) => Err(DeliveryEvent::Admitted(AdmissionVerdict::Suppress(Reason::new(code)))),
        None => Ok(()),
    }
}
