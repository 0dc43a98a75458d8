//! A stored recipient's chat and webhook destinations, which share one encrypted document.

use std::collections::BTreeMap;

use belfry_domain::{ChannelKind, Key, UnixMs};
use serde::{Deserialize, Serialize};

use crate::crypto::vault::Document;
use crate::message::Address;
use crate::ports::deliveries::Owner;

/// Maximum destinations of one recipient for one brand, and also without a brand. Both groups together must fit one
/// notification.
pub const MAX_PER_BRAND: usize = 20;
/// Maximum size of one recipient's destinations as JSON. A fan-out reads those of a whole batch at once.
pub const MAX_BYTES: usize = 32 * 1024;
const MAX_PREVIOUS_HASHES: usize = 3;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Destination {
    /// `None` if it gets the messages of every brand.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub brand: Option<String>,
    /// Tells the brand apart from deleted ones with the same id.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub brand_generation: Option<u64>,
    pub channel: ChannelKind,
    pub address: Address,
    /// The `address_hash` of deliveries to it.
    pub hash: String,
    /// Their `address_mask`.
    pub mask: String,
    /// The hashes of the URLs that it had before a rotation, newest first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub previous_hashes: Vec<String>,
    /// The hash of the URL that it had before the first rotation.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub first_hash: Option<String>,
    /// When it got its address. A rotation does not count.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub added_at: Option<UnixMs>,
}

impl Destination {
    /// Takes over the waiting deliveries of the destination that it replaces, if only the URL's secret part changes.
    pub fn inherit_from(&mut self, previous: Self) {
        let is_rotation = is_url(&self.address) && self.mask == previous.mask && self.brand == previous.brand;
        if is_rotation || self.hash == previous.hash {
            self.added_at = previous.added_at;
        }
        if is_rotation {
            self.first_hash = previous.first_hash.or(Some(previous.hash.clone())).filter(|hash| *hash != self.hash);
            let hashes = std::iter::once(previous.hash).chain(previous.previous_hashes);
            self.previous_hashes = hashes.filter(|hash| *hash != self.hash).take(MAX_PREVIOUS_HASHES).collect();
        }
    }

    #[must_use]
    pub fn receives(&self, channel: ChannelKind, brand: Option<&str>) -> bool {
        self.channel == channel && (self.brand.is_none() || self.brand.as_deref() == brand)
    }
}

/// One recipient's destinations, by id.
pub type DestinationMap = BTreeMap<String, Destination>;

impl Document for DestinationMap {
    fn retain_until(&self) -> Option<UnixMs> {
        None
    }
}

impl Owner {
    #[must_use]
    pub fn destinations_key(&self, recipient: &str) -> Key {
        self.document_key("destinations", &[recipient])
    }
}

/// Whether the address is a URL, and so a secret.
#[must_use]
pub fn is_url(address: &Address) -> bool {
    address.0.starts_with("http")
}

/// Returns the address that notifications and the outbox hold, which is never a URL.
#[must_use]
pub fn concealed_address(recipient: &str, id: &str, address: &Address) -> Address {
    if is_url(address) { Address(format!("destination:{recipient}/{id}")) } else { address.clone() }
}
