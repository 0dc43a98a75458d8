//! Stops a delivery that has a newer version. The claim brings the newest version of the one group that the delivery was
//! stored with; the others are read here.

use belfry_core::ports::StoreError;
use belfry_core::ports::deliveries::{Claim, Owner};
use belfry_core::store_rules::collapse::{delivery_groups, device_groups, inbox_groups};
use belfry_domain::admission::{AdmissionVerdict, check_expiry_and_stop_requests};
use belfry_domain::{ChannelKind, Delivery, DeliveryEvent, Notification};

use crate::{EngineDeps, EngineState};

pub(super) fn own_version(notification: &Notification) -> Option<i64> {
    notification.collapse.as_ref()?.version
}

/// Whether the delivery may be the fallback for a message that nobody can see any more, because a newer version has
/// replaced it.
fn is_fallback(notification: &Notification, delivery: &Delivery) -> bool {
    let is_workflow_fallback = notification.workflow.is_some()
        && (delivery.channel.uses_phone() || delivery.channel == ChannelKind::Email)
        && delivery.actions.is_empty();
    delivery.pending_stage().is_some() || is_workflow_fallback
}

/// Returns the version that has replaced the delivery at its address or, for a fallback, at an earlier stage's address,
/// on a device or in the inbox.
pub(super) async fn find_newer_version(
    deps: &EngineDeps,
    notification: &Notification,
    delivery: &Delivery,
) -> Result<Option<i64>, StoreError> {
    let Some(version) = own_version(notification) else { return Ok(None) };
    let newest = deps.deliveries.newest_version(replacing_groups(deps, notification, delivery).await?).await?;
    Ok(newest.filter(|newest| *newest > version))
}

/// Returns the collapse groups in which a newer version replaces the delivery.
async fn replacing_groups(
    deps: &EngineDeps,
    notification: &Notification,
    delivery: &Delivery,
) -> Result<Vec<String>, StoreError> {
    let mut groups = delivery_groups(notification, delivery, &deps.secret);
    if is_fallback(notification, delivery) {
        groups.extend(preferred_groups(deps, notification, delivery).await?);
    }
    Ok(groups)
}

/// Returns the collapse groups of the addresses that the delivery is a fallback for.
async fn preferred_groups(
    deps: &EngineDeps,
    notification: &Notification,
    delivery: &Delivery,
) -> Result<Vec<String>, StoreError> {
    let owner = Owner::from_notification(notification);
    let mut groups = inbox_groups(notification, &deps.secret);
    if let Some(recipient) = &notification.recipient {
        let devices = deps.recipients.get_recipient(&owner, recipient).await?.unwrap_or_default().devices;
        groups.extend(devices.iter().flat_map(|device| device_groups(notification, device, &deps.secret)));
    }
    if let Some(stage) = delivery.pending_stage()
        && let Some(record) = deps.deliveries.without_history().read(&owner, notification.id).await?
    {
        let earlier = record.deliveries.iter().filter(|other| other.precedes_stage(stage));
        groups.extend(earlier.flat_map(|other| delivery_groups(notification, other, &deps.secret)));
    }
    Ok(groups)
}

/// # Errors
/// The event to settle if one of the groups has a newer version than the delivery.
pub(super) async fn check_versions(
    engine: &EngineState,
    claim: &Claim,
    delivery: &Delivery,
    groups: Vec<String>,
) -> Result<(), DeliveryEvent> {
    let deps = &engine.deps;
    let Some(version) = claim.collapse_versions().0 else { return Ok(()) };
    let newest =
        deps.deliveries.newest_version(groups).await.map_err(|error| engine.defer_for_unreadable("read", error))?;
    match check_expiry_and_stop_requests(delivery, Some(version), newest, deps.clock.now()) {
        AdmissionVerdict::Call => Ok(()),
        verdict => Err(DeliveryEvent::Admitted(verdict)),
    }
}
