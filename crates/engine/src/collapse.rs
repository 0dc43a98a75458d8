//! Stops a delivery that has a newer version. The claim brings the newest version of the one group that the delivery was
//! stored with; the others are read here.

use belfry_core::ports::StoreError;
use belfry_core::store_rules::collapse::{delivery_groups, device_groups, inbox_groups};
use belfry_domain::admission::{AdmissionVerdict, check_expiry_and_stop_requests};
use belfry_domain::{ChannelKind, Delivery, DeliveryEvent};

use crate::attempt::Attempt;

impl Attempt<'_> {
    pub(super) fn has_version(&self) -> bool {
        self.claim.collapse_versions().0.is_some()
    }

    /// Whether the delivery may be the fallback for a message that nobody can see any more, because a newer version has
    /// replaced it.
    fn is_fallback(&self, delivery: &Delivery) -> bool {
        let is_workflow_fallback = self.claim.notification.workflow.is_some()
            && (delivery.channel.uses_phone() || delivery.channel == ChannelKind::Email)
            && delivery.actions.is_empty();
        delivery.pending_stage().is_some() || is_workflow_fallback
    }

    /// # Errors
    /// The event to settle if the delivery's address has a newer version or, for a fallback, an earlier stage's address,
    /// a device or the inbox has.
    pub(super) async fn check_newer_versions(&self, delivery: &Delivery) -> Result<(), DeliveryEvent> {
        let mut groups = delivery_groups(&self.claim.notification, delivery, &self.engine.deps.secret);
        if self.is_fallback(delivery) {
            let preferred = self.preferred_groups(delivery).await;
            groups.extend(preferred.map_err(|error| self.defer_for_unreadable("read", error))?);
        }
        self.check_versions(delivery, groups).await
    }

    /// Returns the collapse groups of the addresses that the delivery is a fallback for.
    async fn preferred_groups(&self, delivery: &Delivery) -> Result<Vec<String>, StoreError> {
        let deps = &self.engine.deps;
        let notification = &self.claim.notification;
        let mut groups = inbox_groups(notification, &deps.secret);
        if let Some(recipient) = &notification.recipient {
            let devices = deps.recipients.get_recipient(&self.owner(), recipient).await?.unwrap_or_default().devices;
            groups.extend(devices.iter().flat_map(|device| device_groups(notification, device, &deps.secret)));
        }
        if let Some(stage) = delivery.pending_stage()
            && let Some(record) = deps.deliveries.without_history().read(&self.owner(), notification.id).await?
        {
            let earlier = record.deliveries.iter().filter(|other| other.precedes_stage(stage));
            groups.extend(earlier.flat_map(|other| delivery_groups(notification, other, &deps.secret)));
        }
        Ok(groups)
    }

    /// # Errors
    /// The event to settle if one of the groups has a newer version than the delivery.
    pub(super) async fn check_versions(&self, delivery: &Delivery, groups: Vec<String>) -> Result<(), DeliveryEvent> {
        let deps = &self.engine.deps;
        let Some(version) = self.claim.collapse_versions().0 else { return Ok(()) };
        let newest =
            deps.deliveries.newest_version(groups).await.map_err(|error| self.defer_for_unreadable("read", error))?;
        match check_expiry_and_stop_requests(delivery, Some(version), newest, deps.clock.now()) {
            AdmissionVerdict::Call => Ok(()),
            verdict => Err(DeliveryEvent::Admitted(verdict)),
        }
    }
}
