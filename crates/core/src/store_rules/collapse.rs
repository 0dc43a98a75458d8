//! Derives collapse groups, within which versions are compared. A group is not part of a record, so it is derived again
//! when a moved record is restored.
//!
//! Before store format 0.5, all workspaces shared one group. A check also reads that group, so that a version from
//! before an upgrade still supersedes an older one.

use belfry_domain::device::DEVICE_SLOT_PREFIX;
use belfry_domain::{ChannelKind, Delivery, Notification, hex};

use super::search::address_hash_at_accept;
use crate::brand::DEFAULT_BRAND;
use crate::crypto::secret::Secret;
use crate::ports::deliveries::CollapseGroup;
use crate::ports::recipients::Device;

#[derive(Clone, Copy)]
enum Grouping {
    PerWorkspace,
    Shared,
}

/// Returns each delivery's group: one owner, workspace, collapse key, channel and address. `keyed_hash` is the keyed
/// hash under the installation's secret.
#[must_use]
pub fn collapse_groups_of(
    notification: &Notification,
    deliveries: &[Delivery],
    keyed_hash: impl Fn(&[&[u8]]) -> [u8; 32],
) -> Vec<Option<CollapseGroup>> {
    let group_of = |delivery: &Delivery| {
        let version = notification.collapse.as_ref()?.version?;
        let address = address_of(notification, delivery);
        let group = group_name(notification, delivery.channel, &address, Grouping::PerWorkspace, &keyed_hash)?;
        Some(CollapseGroup { group, version })
    };
    deliveries.iter().map(group_of).collect()
}

/// Returns the groups that may have a newer version for the delivery's address.
#[must_use]
pub fn delivery_groups(notification: &Notification, delivery: &Delivery, secret: &Secret) -> Vec<String> {
    groups_to_read(notification, delivery.channel, &address_of(notification, delivery), secret)
}

/// Like [`delivery_groups`], for a delivery that the notification would have to this stored device.
#[must_use]
pub fn device_groups(notification: &Notification, device: &Device, secret: &Secret) -> Vec<String> {
    let Some(recipient) = &notification.recipient else { return Vec::new() };
    groups_to_read(notification, device.kind, &format!("{recipient}/{DEVICE_SLOT_PREFIX}{}", device.id), secret)
}

/// Like [`delivery_groups`], for a delivery that the notification would have to its recipient's inbox.
#[must_use]
pub fn inbox_groups(notification: &Notification, secret: &Secret) -> Vec<String> {
    let Some(recipient) = &notification.recipient else { return Vec::new() };
    groups_to_read(notification, ChannelKind::Inbox, &secret.address_hash(recipient), secret)
}

fn groups_to_read(notification: &Notification, channel: ChannelKind, address: &str, secret: &Secret) -> Vec<String> {
    let name = |grouping| group_name(notification, channel, address, grouping, |parts| secret.hash(parts));
    [Grouping::PerWorkspace, Grouping::Shared].into_iter().filter_map(name).collect()
}

/// A stored device or destination keeps its identity when its token or URL changes.
fn address_of(notification: &Notification, delivery: &Delivery) -> String {
    if delivery.slot.starts_with(DEVICE_SLOT_PREFIX) || delivery.destination_id().is_some() {
        format!("{}/{}", notification.recipient.as_deref().unwrap_or_default(), delivery.slot)
    } else {
        address_hash_at_accept(delivery).to_owned()
    }
}

fn group_name(
    notification: &Notification,
    channel: ChannelKind,
    address: &str,
    grouping: Grouping,
    keyed_hash: impl Fn(&[&[u8]]) -> [u8; 32],
) -> Option<String> {
    let key = &notification.collapse.as_ref()?.key;
    let workspace = match grouping {
        Grouping::PerWorkspace => Some(notification.brand.as_deref().unwrap_or(DEFAULT_BRAND)),
        Grouping::Shared => None,
    };
    let parts = ["collapse", &notification.tenant, &notification.environment, key, channel.name(), address];
    let parts = Vec::from_iter(parts.into_iter().chain(workspace).map(str::as_bytes));
    Some(hex(&keyed_hash(&parts)[..16]))
}
