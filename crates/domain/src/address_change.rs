//! What happens to a waiting message when its email address or phone number leaves the recipient's profile.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::admission::AdmissionRules;
use crate::delivery::Delivery;
use crate::lane::{Lane, named_enum};
use crate::notification::{Notification, is_guest};

named_enum!(
    /// A class's `on_address_change`.
    #[derive(Default)]
    OnAddressChange {
        #[default]
        Keep = "keep",
        Follow = "follow",
    }
);

/// What becomes of a delivery whose address has left the profile.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AddressRule {
    /// It is sent to the address that it was accepted with.
    Keep,
    Suppress,
    /// It is sent to the profile's current address.
    Follow,
}

/// The address to which a delivery has followed its recipient's profile. It replaces the one in the render inputs.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NewAddress {
    /// Removed when the delivery ends, because a record is kept for longer than its content. A redrive reads it from the
    /// profile again.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub address: Option<String>,
    /// The token of an email's unsubscribe and preferences links, if it has any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub link_token: Option<String>,
}

impl fmt::Debug for NewAddress {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.debug_struct("NewAddress").finish_non_exhaustive()
    }
}

/// An address that an earlier send may have reached, before the delivery followed the profile.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FormerAddress {
    pub hash: String,
    pub mask: String,
    /// The last send that had this address.
    pub until_send: u32,
}

/// Everything that a delivery stores before its first call to a new address.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AddressChange {
    pub new_address: NewAddress,
    pub address_hash: String,
    pub address_mask: String,
    pub content_hash: String,
    pub lane: Lane,
}

impl Delivery {
    /// `rules`, `offers_unsubscribe` and `is_at_most_once` are settings of the delivery's class.
    #[must_use]
    pub fn address_rule(
        &self,
        notification: &Notification,
        rules: &AdmissionRules,
        offers_unsubscribe: bool,
        is_at_most_once: bool,
    ) -> AddressRule {
        // Guests who share an email address share a profile, so its phone number may be another guest's.
        if self.new_address.is_none() && notification.recipient.as_deref().is_some_and(is_guest) {
            return AddressRule::Keep;
        }
        let is_scheduled = notification.send_at > self.profile_read_at && !(offers_unsubscribe && is_at_most_once);
        let follows = !rules.is_sensitive && (rules.on_address_change == OnAddressChange::Follow || is_scheduled);
        if self.new_address.is_some() || self.profile_read_at.is_some() && follows {
            AddressRule::Follow
        } else if offers_unsubscribe {
            AddressRule::Suppress
        } else {
            AddressRule::Keep
        }
    }

    /// Returns the address to which the delivery has followed the profile, or its mask once the delivery has ended.
    #[must_use]
    pub fn followed_address(&self) -> Option<&str> {
        Some(self.new_address.as_ref()?.address.as_deref().unwrap_or(&self.address_mask))
    }

    /// Returns the hash and the mask of the address that a send went to.
    #[must_use]
    pub fn address_of_send(&self, send: u32) -> (&str, &str) {
        let former = self.former_addresses.iter().find(|former| send <= former.until_send);
        former.map_or((&self.address_hash, &self.address_mask), |former| (&former.hash, &former.mask))
    }

    /// Returns the hashes of the addresses by which a search finds the delivery. A device's is that of its first token.
    pub fn searchable_addresses(&self) -> impl Iterator<Item = &str> {
        let current = self.original_address_hash.as_ref().unwrap_or(&self.address_hash);
        [current].into_iter().chain(self.former_addresses.iter().map(|former| &former.hash)).map(String::as_str)
    }

    /// Applies a change without any check. Only [`crate::step`] may store the result.
    pub fn apply_address_change(&mut self, change: AddressChange) {
        let until_send = self.send - 1;
        let has_had_send = until_send > self.former_addresses.last().map_or(0, |former| former.until_send);
        if has_had_send && change.address_hash != self.address_hash {
            let (hash, mask) = (self.address_hash.clone(), self.address_mask.clone());
            self.former_addresses.push(FormerAddress { hash, mask, until_send });
        }
        self.new_address = Some(Box::new(change.new_address));
        self.address_hash = change.address_hash;
        self.address_mask = change.address_mask;
        self.content_hash = change.content_hash;
        self.lane = change.lane;
    }
}
