//! The address slots of a stored recipient's chat and webhook destinations.

use crate::Delivery;
use crate::channel::{AddressKind, ChannelKind};
use crate::endpoint::ENDPOINT_PREFIX;

/// Precedes the destination's id in a slot. No endpoint name can contain it, but a device's id can.
pub const SLOT_SEPARATOR: char = '#';

/// Returns a destination's slot, such as `chat#team` or `endpoint:crm#sales`.
#[must_use]
pub fn slot(channel: ChannelKind, address: &str, id: &str) -> String {
    let prefix = if address.starts_with(ENDPOINT_PREFIX) { address } else { channel.name() };
    format!("{prefix}{SLOT_SEPARATOR}{id}")
}

impl ChannelKind {
    /// Whether a stored recipient's addresses on this channel are destinations.
    #[must_use]
    pub const fn has_destinations(self) -> bool {
        matches!(self.spec().address, AddressKind::Chat | AddressKind::Webhook)
    }
}

impl Delivery {
    /// Returns the id of the stored destination that the delivery targets.
    #[must_use]
    pub fn destination_id(&self) -> Option<&str> {
        self.channel.has_destinations().then_some(self.slot.split_once(SLOT_SEPARATOR)?.1)
    }
}
