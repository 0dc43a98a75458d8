//! An address slot is the destination of one delivery: a channel, an address and a name within the notification.

use belfry_core::crypto::secret::Secret;
use belfry_core::message::Address;
use belfry_core::policy::DeviceScope;
use belfry_domain::ChannelKind;
use belfry_domain::destination::SLOT_SEPARATOR;
use belfry_request::address;
use belfry_templates::inputs::{DEVICE_SLOT_PREFIX, FrozenDevice};

/// One destination address of a notification.
#[derive(Clone, Debug)]
pub struct AddressSlot {
    pub channel: ChannelKind,
    /// Identifies the slot within its notification and channel. The delivery's id derives from it.
    pub name: String,
    pub address: Address,
}

impl AddressSlot {
    /// Returns the address hash, as stored in `Delivery::address_hash`.
    #[must_use]
    pub fn hash(&self, secret: &Secret) -> String {
        address::hash(secret, self.channel, &self.address.0)
    }
}

/// Returns the app and environment that a device belongs to.
#[must_use]
pub fn device_scope(device: &FrozenDevice) -> DeviceScope<'_> {
    DeviceScope { app: device.app.as_deref(), environment: device.environment.as_deref() }
}

/// Returns the JSON pointer to a slot's address in the request.
pub fn slot_pointer(slot: &AddressSlot) -> String {
    match (slot.channel, slot.name.split_once('/')) {
        _ if slot.name.starts_with(DEVICE_SLOT_PREFIX) || slot.name.contains(SLOT_SEPARATOR) => "/to/recipient".into(),
        (ChannelKind::Email, Some((copy_field, index))) => format!("/content/{copy_field}/{index}"),
        (ChannelKind::Email, None) => "/to/email".into(),
        (_, Some((_, index))) => format!("/to/devices/{index}"),
        (_, None) => format!("/to/{}", slot.name),
    }
}
