//! Descriptions of notifications and deliveries that several commands print.

use belfry_api::notifications::view::{DeliveryDeviceView, DeliveryView, LeftOutView, NotificationView};

/// Describes a delivery's destination; a stored device is named by its id. Empty if nothing is known.
#[must_use]
pub fn describe_destination(delivery: &DeliveryView) -> String {
    let Some(DeliveryDeviceView { id, app, environment }) = &delivery.device else {
        let copy_kind = delivery.slot.split('/').next().filter(|kind| ["cc", "bcc"].contains(kind));
        return copy_kind.map(|kind| format!("{kind} ")).unwrap_or_default() + &delivery.address;
    };
    let address = Some(delivery.address.as_str()).filter(|text| !text.is_empty());
    let mut known_parts = [id.as_deref(), address, app.as_deref(), environment.as_deref()].into_iter().flatten();
    let name = known_parts.next().unwrap_or_default();
    let details: Vec<&str> = known_parts.collect();
    if details.is_empty() { name.to_owned() } else { format!("{name} ({})", details.join(", ")) }
}

/// Explains why devices were skipped, one per line.
#[must_use]
pub fn describe_skipped_devices(notification: &NotificationView) -> String {
    let describe = |LeftOutView { device, kind, why, since }: &LeftOutView| {
        let explanation = if why == "quarantined" { ", because the provider rejects it" } else { "" };
        format!("Not sent to {device} ({kind}): its token has been {why} since {since}{explanation}.\n")
    };
    notification.left_out.iter().map(describe).collect()
}

/// Returns one sentence for each channel that the request or its workflow step left out.
pub fn describe_skipped_channels(notification: &NotificationView) -> impl Iterator<Item = String> {
    let skipped_by_step = notification.workflow.iter().flat_map(|step| &step.skipped_channels);
    let skipped = skipped_by_step.chain(&notification.skipped_channels);
    skipped.map(|(channel, reason)| format!("Not sent by {channel}: {}.", reason.replace('_', " ")))
}
