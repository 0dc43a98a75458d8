//! Suppresses a message that has waited, if its recipient or address may belong to someone else by now.

use belfry_core::policy::removals::Removals;
use belfry_core::ports::StoreError;
use belfry_domain::admission::AdmissionVerdict;
use belfry_domain::{ChannelKind, Delivery, DeliveryEvent, Reason};

use crate::attempt::Attempt;

impl Attempt<'_> {
    /// Whether [`Self::check_removals`] applies. Outside the classes with `unsubscribe`, it covers only what is found by
    /// the recipient's id, which would lead to whoever has that id next.
    pub(super) fn may_have_lost_recipient(&self, delivery: &Delivery) -> bool {
        let notification = &self.claim.notification;
        delivery.recipient_id(notification).is_some()
            && delivery.has_waited_unattempted(notification)
            && (delivery.channel == ChannelKind::Inbox
                || delivery.stored_device_id().is_some()
                || self.engine.policy().offers_unsubscribe(&delivery.class))
    }

    /// # Errors
    /// The event to settle if the recipient was deleted, or the address left their profile, since the accept.
    pub(super) async fn check_removals(&self, delivery: &Delivery) -> Result<(), DeliveryEvent> {
        let deps = &self.engine.deps;
        let notification = &self.claim.notification;
        let (Some(vault), Some(recipient)) = (&deps.vault, &notification.recipient) else { return Ok(()) };
        let read = vault.get::<Removals>(Removals::key(&deps.secret, &self.owner(), recipient)).await;
        let removals = read
            .or_else(StoreError::absent_if_missing_key)
            .map_err(|error| self.defer_for_unreadable("read", error))?;
        match removals.and_then(|removals| removals.block_reason(&delivery.address_hash, notification.created_at)) {
            Some(code) => Err(DeliveryEvent::Admitted(AdmissionVerdict::Suppress(Reason::new(code)))),
            None => Ok(()),
        }
    }
}
