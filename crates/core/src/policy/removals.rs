//! When a recipient was last deleted, and when addresses left their profile. A message keeps the address that it was
//! accepted with, so one that has waited is checked against this.

use std::collections::BTreeMap;
use std::time::Duration;

use belfry_domain::notification::NotificationRecord;
use belfry_domain::{Key, ReasonCode, UnixMs, hex};
use serde::{Deserialize, Serialize};

use crate::crypto::secret::Secret;
use crate::crypto::vault::Document;
use crate::ports::deliveries::Owner;
use crate::ports::recipients::Device;

/// Twice as long as a message or a broadcast can be scheduled ahead.
pub const RETENTION: Duration = Duration::from_secs(180 * 24 * 3_600);
/// Maximum number of addresses per recipient. The oldest makes room.
const MAX_ADDRESSES: usize = 16;

#[derive(Default, Serialize, Deserialize)]
pub struct Removals {
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub deleted_at: Option<UnixMs>,
    /// The highest `sequence` that a deleted profile had.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub deleted_sequence: Option<i64>,
    /// When the last deleted profile with an address was created. An older email may have gone to someone else.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub owned_since: Option<UnixMs>,
    /// By the address's keyed hash.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    addresses: BTreeMap<String, UnixMs>,
}

impl Document for Removals {
    fn retain_until(&self) -> Option<UnixMs> {
        let latest = self.addresses.values().copied().chain(self.deleted_at).max();
        Some(latest.unwrap_or(UnixMs(0)).plus(RETENTION))
    }
}

impl Removals {
    /// Returns the key of a recipient's document. It derives from a keyed hash, because the document outlasts them.
    #[must_use]
    pub fn key(secret: &Secret, owner: &Owner, recipient: &str) -> Key {
        owner.document_key("removals", &[&hex(&secret.hash(&[b"removals", recipient.as_bytes()]))])
    }

    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.deleted_at.is_none() && self.addresses.is_empty()
    }

    /// Returns what outlasts an erasure: what keeps a late write from storing the profile again, and what keeps another
    /// person's links from lifting the opt-outs.
    #[must_use]
    pub fn into_erased(self, has_opt_outs: bool) -> Option<Self> {
        let owned_since = self.owned_since.filter(|_| has_opt_outs);
        let is_needed = self.deleted_sequence.is_some() || owned_since.is_some();
        is_needed.then(|| Self { addresses: BTreeMap::new(), owned_since, ..self })
    }

    pub fn add_address(&mut self, hash: String, now: UnixMs) {
        self.addresses.insert(hash, now);
        if self.addresses.len() > MAX_ADDRESSES
            && let Some(oldest) = self.addresses.iter().min_by_key(|(_, at)| **at).map(|(hash, _)| hash.clone())
        {
            self.addresses.remove(&oldest);
        }
    }

    /// Forgets an address that the profile has again.
    pub fn restore_address(&mut self, hash: &str) {
        self.addresses.remove(hash);
    }

    #[must_use]
    pub fn is_deleted_since(&self, at: UnixMs) -> bool {
        self.deleted_at > Some(at)
    }

    /// Whether any address has left the profile. Only the latest are kept, so this says more than any one hash.
    #[must_use]
    pub fn has_addresses(&self) -> bool {
        !self.addresses.is_empty()
    }

    #[must_use]
    pub fn is_removed_since(&self, address_hash: &str, at: UnixMs) -> bool {
        self.addresses.get(address_hash).is_some_and(|removed_at| *removed_at >= at)
    }

    /// Whether an address or a device that the notification may reach, or may have reached, has left the recipient, who
    /// now has `devices`. A login code in it is then void.
    #[must_use]
    pub fn has_lost_address_of(&self, record: &NotificationRecord, devices: &[Device]) -> bool {
        record.deliveries.iter().any(|delivery| {
            if delivery.stored_device_id().is_none() {
                return self.block_reason(&delivery.address_hash, record.notification.created_at).is_some();
            }
            // An application deletes a device as soon as it is reported dead, which must not void the other copies.
            let was_refused = delivery.has_ended()
                && !delivery.possibly_reached
                && delivery.last_reason.as_ref().is_none_or(|reason| reason.code != ReasonCode::DeviceRemoved);
            !was_refused && !devices.iter().any(|device| device.has_token(&delivery.address_hash))
        })
    }

    /// Returns why a message that was accepted for this address at `accepted_at` may now reach someone else.
    #[must_use]
    pub fn block_reason(&self, address_hash: &str, accepted_at: UnixMs) -> Option<ReasonCode> {
        if self.is_deleted_since(accepted_at) {
            return Some(ReasonCode::RecipientRemoved);
        }
        self.addresses.get(address_hash).filter(|at| **at > accepted_at).map(|_| ReasonCode::AddressRemoved)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_latest_addresses_are_kept() {
        let mut removals = Removals::default();
        for time in 1..=17 {
            removals.add_address(format!("hash{time}"), UnixMs(time));
        }
        assert_eq!(removals.block_reason("hash1", UnixMs(0)), None);
        assert_eq!(removals.block_reason("hash2", UnixMs(0)), Some(ReasonCode::AddressRemoved));
        assert_eq!(removals.block_reason("hash2", UnixMs(3)), None, "accepted after the change");
        assert_eq!(removals.retain_until(), Some(UnixMs(17).plus(RETENTION)));
    }
}
