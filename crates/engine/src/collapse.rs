//! Stops a delivery whose newer version went to another of the recipient's addresses. The claim itself brings the newest
//! version for the delivery's own address.

use belfry_core::ports::StoreError;
use belfry_core::store_rules::collapse::{collapse_groups_of, device_group, inbox_group};
use belfry_domain::admission::{AdmissionVerdict, check_expiry_and_stop_requests};
use belfry_domain::{ChannelKind, Delivery, DeliveryEvent};

use crate::attempt::Attempt;

impl Attempt<'_> {
    /// Whether the delivery has a version, and may be the fallback for a message that nobody can see any more because
    /// a newer version has replaced it.
    pub(super) fn is_versioned_fallback(&self, delivery: &Delivery) -> bool {
        let is_workflow_fallback = || {
            self.claim.notification.workflow.is_some()
                && (delivery.channel.uses_phone() || delivery.channel == ChannelKind::Email)
                && delivery.actions.is_empty()
        };
        self.claim.collapse_versions().0.is_some() && (delivery.pending_stage().is_some() || is_workflow_fallback())
    }

    /// # Errors
    /// The event to settle if an earlier stage's address, a device or the inbox has a newer version.
    pub(super) async fn check_fallback(&self, delivery: &Delivery) -> Result<(), DeliveryEvent> {
        let groups = self.preferred_groups(delivery).await.map_err(|error| self.defer_for_unreadable("read", error))?;
        self.check_versions(delivery, groups).await
    }

    /// Returns the collapse groups of the addresses that the delivery is a fallback for.
    async fn preferred_groups(&self, delivery: &Delivery) -> Result<Vec<String>, StoreError> {
        let deps = &self.engine.deps;
        let notification = &self.claim.notification;
        let mut groups = Vec::from_iter(inbox_group(notification, &deps.secret));
        if let Some(recipient) = &notification.recipient {
            let devices = deps.recipients.get_recipient(&self.owner(), recipient).await?.unwrap_or_default().devices;
            groups.extend(devices.iter().filter_map(|device| device_group(notification, device, &deps.secret)));
        }
        if let Some(stage) = delivery.pending_stage()
            && let Some(mut record) = deps.deliveries.without_history().read(&self.owner(), notification.id).await?
        {
            record.deliveries.retain(|other| other.precedes_stage(stage));
            let earlier = collapse_groups_of(notification, &record.deliveries, |parts| deps.secret.hash(parts));
            groups.extend(earlier.into_iter().flatten().map(|earlier| earlier.group));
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
