//! Derives collapse groups. A group is not part of a record, so it is derived again when a moved record is restored.

use belfry_domain::device::DEVICE_SLOT_PREFIX;
use belfry_domain::{ChannelKind, Delivery, Notification, hex};

use super::search::address_hash_at_accept;
use crate::crypto::secret::Secret;
use crate::ports::deliveries::CollapseGroup;
use crate::ports::recipients::Device;

/// Returns, for each delivery, the group within which versions are compared: one owner, collapse key, channel and
/// address. `keyed_hash` is the keyed hash under the installation's secret.
#[must_use]
pub fn collapse_groups_of(
    notification: &Notification,
    deliveries: &[Delivery],
    keyed_hash: impl Fn(&[&[u8]]) -> [u8; 32],
) -> Vec<Option<CollapseGroup>> {
    let group_of = |delivery: &Delivery| {
        let version = notification.collapse.as_ref()?.version?;
        // A stored device or destination keeps its identity when its token or URL changes.
        let address = if delivery.slot.starts_with(DEVICE_SLOT_PREFIX) || delivery.destination_id().is_some() {
            format!("{}/{}", notification.recipient.as_deref().unwrap_or_default(), delivery.slot)
        } else {
            address_hash_at_accept(delivery).to_owned()
        };
        Some(CollapseGroup { group: group_name(notification, delivery.channel, &address, &keyed_hash)?, version })
    };
    deliveries.iter().map(group_of).collect()
}

/// Returns the group that a delivery of the notification to this stored device would have.
#[must_use]
pub fn device_group(notification: &Notification, device: &Device, secret: &Secret) -> Option<String> {
    let address = format!("{}/{DEVICE_SLOT_PREFIX}{}", notification.recipient.as_ref()?, device.id);
    group_name(notification, device.kind, &address, |parts| secret.hash(parts))
}

/// Returns the group that a delivery of the notification to its recipient's inbox would have.
#[must_use]
pub fn inbox_group(notification: &Notification, secret: &Secret) -> Option<String> {
    let address = secret.address_hash(notification.recipient.as_ref()?);
    group_name(notification, ChannelKind::Inbox, &address, |parts| secret.hash(parts))
}

fn group_name(
    notification: &Notification,
    channel: ChannelKind,
    address: &str,
    keyed_hash: impl Fn(&[&[u8]]) -> [u8; 32],
) -> Option<String> {
    let key = &notification.collapse.as_ref()?.key;
    let parts = ["collapse", &notification.tenant, &notification.environment, key, channel.name(), address];
    Some(hex(&keyed_hash(&parts.map(str::as_bytes))[..16]))
}
