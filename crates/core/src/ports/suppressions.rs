//! Storage of suppressions: addresses that must no longer receive certain kinds of message. Entries are stored only by
//! the keyed hash of the address. [`belfry_domain::suppression`] defines which messages each kind blocks.

use std::collections::BTreeSet;
use std::fmt;
use std::str::FromStr;

use async_trait::async_trait;
use belfry_domain::channel::AddressKind;
use belfry_domain::key::{KeyKind, ParseIdError, derive_key};
use belfry_domain::suppression::{Resubscription, Suppression, SuppressionKind};
use belfry_domain::{ChannelKind, Delivery, Key, UnixMs};
use serde::{Deserialize, Serialize};

use super::StoreError;
use super::deliveries::{Owner, SmsSummary};
use crate::crypto::links::LinkedAddress;

/// Maximum number of entries for one address, not counting [`RESERVED_ENTRIES`].
pub const MAX_ENTRIES_PER_ADDRESS: usize = 32;
/// Extra capacity per address for entries without a category, so that category entries can never crowd out a bounce or
/// a complaint.
pub const RESERVED_ENTRIES: usize = 8;

/// Returns the number of entries at which an address is full for this new one.
#[must_use]
pub const fn max_entries(entry: &SuppressionEntry) -> usize {
    match (&entry.category, &entry.brand) {
        (Some(_), _) => MAX_ENTRIES_PER_ADDRESS,
        (None, Some(_)) => MAX_ENTRIES_PER_ADDRESS + RESERVED_ENTRIES / 2,
        (None, None) => MAX_ENTRIES_PER_ADDRESS + RESERVED_ENTRIES,
    }
}

/// Maximum number of exceptions to one entry. Beyond it, the oldest is suppressed again.
const MAX_EXCEPTIONS: usize = 256;

/// Maximum number of entries in one page.
pub const MAX_SUPPRESSIONS_PER_PAGE: u16 = 500;

/// Whether suppressions apply to a channel. They do not apply to device tokens: a provider's verdict on a token is
/// stored with the device.
#[must_use]
pub const fn supports_suppression(channel: ChannelKind) -> bool {
    !matches!(channel.spec().address, AddressKind::Device | AddressKind::Recipient)
}

/// Returns the owner of the STOPs that hold for every tenant. No tenant can have its name, so none can list or remove
/// them.
#[must_use]
pub fn shared_stop_owner() -> Owner {
    Owner { tenant: "(senders)".into(), environment: "live".into() }
}

/// Returns the exception by which a shared STOP no longer holds for an owner. No category can have its name.
#[must_use]
pub fn stop_exception(owner: &Owner) -> Resubscription {
    Resubscription { category: format!("{} {}", owner.tenant, owner.environment), brand: None }
}

/// An address on a channel, scoped to one owner (tenant and environment).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Addressee {
    pub owner: Owner,
    pub channel: ChannelKind,
    /// Keyed hash of the normalised address, as in `Delivery::address_hash`.
    pub address_hash: String,
}

impl Addressee {
    #[must_use]
    pub fn key(&self) -> Key {
        address_key(&self.owner.tenant, &self.owner.environment, self.channel, &self.address_hash)
    }
}

/// Returns the key under which an address's entries are stored.
pub(crate) fn address_key(tenant: &str, environment: &str, channel: ChannelKind, address_hash: &str) -> Key {
    derive_key(KeyKind::SuppressionTarget, &[tenant, environment, channel.name(), address_hash].map(str::as_bytes))
}

/// A stored suppression. Its debug output contains only the hashed and masked address.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SuppressionEntry {
    pub channel: ChannelKind,
    pub address_hash: String,
    pub address_mask: String,
    pub kind: SuppressionKind,
    /// See [`Suppression::category`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub category: Option<String>,
    /// See [`Suppression::brand`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub brand: Option<String>,
    /// See [`Suppression::except`].
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub except: Vec<Resubscription>,
    /// See [`Suppression::sender`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sender: Option<String>,
    pub since: UnixMs,
    /// When the entry expires. If absent, it applies until it is removed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub until: Option<UnixMs>,
    /// Source of the entry: the public id of an API key, or the id of the delivery whose outcome caused it.
    pub origin: String,
    /// Free-text note from an operator.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub note: Option<String>,
    /// Who made an unsubscribe, by their [hashes](crate::policy::retained::RetainedOptOuts::person_hash). Empty, or
    /// with [`UNKNOWN_PERSON`], if nobody knows.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub people: BTreeSet<String>,
}

/// In [`SuppressionEntry::people`], stands for an unsubscribe that belongs to the address.
pub const UNKNOWN_PERSON: &str = "*";
/// Stands in place of the masked address if the person is, or may have been, erased.
pub const REDACTED_ADDRESS: &str = "…";

impl SuppressionEntry {
    /// Creates an entry that blocks every category and never expires.
    #[must_use]
    pub fn new(address: LinkedAddress, kind: SuppressionKind, origin: String, now: UnixMs) -> Self {
        Self {
            channel: address.channel,
            address_hash: address.hash,
            address_mask: address.mask,
            kind,
            category: None,
            brand: None,
            except: Vec::new(),
            sender: None,
            since: now,
            until: None,
            origin,
            note: None,
            people: BTreeSet::new(),
        }
    }

    /// Creates the entry for a STOP that the recipient of `sms` sent to `sender`.
    #[must_use]
    pub fn from_stop(sms: SmsSummary, sender: &str, now: UnixMs) -> Self {
        let channel = ChannelKind::of_sender(sender);
        let address = LinkedAddress { channel, hash: sms.address_hash, mask: sms.address_mask };
        Self { sender: Some(sender.to_owned()), ..Self::new(address, SuppressionKind::Stop, sms.id.to_string(), now) }
    }

    /// Creates an entry for the address of `delivery`, caused by that delivery's outcome.
    #[must_use]
    pub fn from_delivery(delivery: &Delivery, kind: SuppressionKind, now: UnixMs) -> Self {
        let hash = delivery.address_hash.clone();
        let address = LinkedAddress { channel: delivery.channel, hash, mask: delivery.address_mask.clone() };
        Self::new(address, kind, delivery.id.to_string(), now)
    }

    /// Removes what can describe the person.
    pub fn redact(&mut self) {
        self.address_mask = REDACTED_ADDRESS.into();
        self.note = None;
    }

    pub fn add_exception(&mut self, exception: &Resubscription) {
        self.except.retain(|other| other != exception);
        self.except.push(exception.clone());
        self.except.drain(..self.except.len().saturating_sub(MAX_EXCEPTIONS));
    }

    #[must_use]
    pub fn belongs_to_address(&self) -> bool {
        self.people.is_empty() || self.people.contains(UNKNOWN_PERSON)
    }

    /// Whether this is an unsubscribe that goes with the person to their other addresses.
    #[must_use]
    pub fn follows(&self, person_hash: &str) -> bool {
        self.kind == SuppressionKind::Unsubscribe && (self.belongs_to_address() || self.people.contains(person_hash))
    }

    #[must_use]
    pub fn addressee(&self, owner: &Owner) -> Addressee {
        Addressee { owner: owner.clone(), channel: self.channel, address_hash: self.address_hash.clone() }
    }

    /// Derives the id from the address, kind, category, sender and brand, so a later entry with the same values
    /// replaces an earlier one.
    #[must_use]
    pub fn id(&self, owner: &Owner) -> SuppressionId {
        let parts = [self.kind.name(), self.category.as_deref().unwrap_or(""), self.sender.as_deref().unwrap_or("")];
        let parts: Vec<&[u8]> = parts.into_iter().chain(self.brand.as_deref()).map(str::as_bytes).collect();
        let rule_key = derive_key(KeyKind::Suppression, &parts);
        SuppressionId { address_key: self.addressee(owner).key(), rule_key }
    }

    /// Converts the entry to the rule that is checked before a provider call.
    #[must_use]
    pub fn to_rule(&self) -> Suppression {
        Suppression {
            kind: self.kind,
            category: self.category.clone(),
            brand: self.brand.clone(),
            except: self.except.clone(),
            channel: Some(self.channel),
            sender: self.sender.clone(),
            since: self.since,
            until: self.until,
            inheritance: None,
        }
    }

    #[must_use]
    pub fn is_expired(&self, now: UnixMs) -> bool {
        self.until.is_some_and(|until| until <= now)
    }
}

/// Id of a suppression: `sup_` and 48 hex digits. The first half is the key of the address, so a store can locate the
/// entry from the id alone. The second half is the key of the kind, category, sender and brand.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct SuppressionId {
    pub address_key: Key,
    pub rule_key: Key,
}

impl SuppressionId {
    pub const PREFIX: &'static str = "sup_";
}

impl fmt::Display for SuppressionId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}{}{}", Self::PREFIX, self.address_key, self.rule_key)
    }
}

impl FromStr for SuppressionId {
    type Err = ParseIdError;

    fn from_str(text: &str) -> Result<Self, ParseIdError> {
        let digits = text.strip_prefix(Self::PREFIX).ok_or(ParseIdError)?;
        let (address_key, rule_key) = digits.split_at_checked(24).ok_or(ParseIdError)?;
        Ok(Self { address_key: address_key.parse()?, rule_key: rule_key.parse()? })
    }
}

/// What a write does if an entry with the same id exists.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum OnConflict {
    Replace,
    /// Leaves the stored entry unchanged if it lasts longer than the new one, so that the order of writes does not
    /// affect when the suppression ends.
    KeepLonger,
}

/// Result of storing an entry.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum PutSuppressionResult {
    /// The entry as it is now stored.
    Stored(Box<SuppressionEntry>),
    /// The address already has the maximum number of other entries ([`max_entries`]), and none of them has expired.
    TooMany,
}

/// One page of an owner's entries, newest first.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SuppressionEntryPage {
    pub entries: Vec<SuppressionEntry>,
    /// Opaque cursor for the next page. `None` on the last page.
    pub next_cursor: Option<String>,
}

/// Whether `text` has the form of a store's cursor: the entry's `since` time in 15 digits, then the 48 hex digits of
/// its id.
#[must_use]
pub fn is_cursor(text: &str) -> bool {
    let is_hex = |byte: u8| byte.is_ascii_digit() || (b'a'..=b'f').contains(&byte);
    let parts = text.split_at_checked(15).filter(|(_, id)| id.len() == 48);
    parts.is_some_and(|(time, id)| time.bytes().all(|byte| byte.is_ascii_digit()) && id.bytes().all(is_hex))
}

/// The entries stored for one address, or the error that prevented reading them.
pub type SuppressionLookupResult = Result<Vec<SuppressionEntry>, StoreError>;

#[async_trait]
pub trait SuppressionStore: Send + Sync + 'static {
    /// Stores an entry atomically. If it replaces one that has not expired by the new entry's `since`, the original
    /// `since` is preserved. If the address is full ([`max_entries`]), its entries that have expired by then are
    /// deleted. Idempotent, and durable before it returns.
    async fn write_suppression(
        &self,
        owner: &Owner,
        entry: &SuppressionEntry,
        on_conflict: OnConflict,
    ) -> Result<PutSuppressionResult, StoreError>;

    /// Stores an entry, replacing any with the same id.
    async fn put_suppression(
        &self,
        owner: &Owner,
        entry: &SuppressionEntry,
    ) -> Result<PutSuppressionResult, StoreError> {
        self.write_suppression(owner, entry, OnConflict::Replace).await
    }

    /// Replaces `expected` with `updated`, which has the same id and `since`, and returns whether it did. Changes
    /// nothing if the stored entry is not `expected`. Durable before it returns.
    async fn swap_suppression(
        &self,
        owner: &Owner,
        expected: &SuppressionEntry,
        updated: &SuppressionEntry,
    ) -> Result<bool, StoreError>;

    /// Removes the owner's entry with this id, if there is one. Durable before it returns.
    async fn remove_suppression(&self, owner: &Owner, id: SuppressionId) -> Result<(), StoreError>;

    /// Returns the entries of each address in input order, including expired ones. Sees every write acknowledged before
    /// the call. Each address has its own result, so one unavailable part of the store does not fail the rest.
    async fn find_suppressions(&self, addressees: Vec<Addressee>) -> Vec<SuppressionLookupResult> {
        self.find_suppressions_by_key(addressees.iter().map(Addressee::key).collect()).await
    }

    /// Like [`Self::find_suppressions`], given each [`Addressee::key`].
    async fn find_suppressions_by_key(&self, addresses: Vec<Key>) -> Vec<SuppressionLookupResult>;

    /// Lists up to `limit` (at most [`MAX_SUPPRESSIONS_PER_PAGE`]) of the owner's entries. Each appears once unless
    /// entries change during paging. A cursor that the store did not issue starts at the beginning.
    async fn list_suppressions(
        &self,
        owner: &Owner,
        after: Option<&str>,
        limit: u16,
    ) -> Result<SuppressionEntryPage, StoreError>;
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ids_are_derived_and_round_trip() {
        let owner = Owner { tenant: "acme".into(), environment: "live".into() };
        let entry = SuppressionEntry {
            channel: ChannelKind::Email,
            address_hash: "ab".repeat(16),
            address_mask: "a…@example.com".into(),
            kind: SuppressionKind::Unsubscribe,
            category: Some("marketing".into()),
            brand: None,
            except: Vec::new(),
            sender: None,
            since: UnixMs(1),
            until: None,
            origin: "key_1".into(),
            note: None,
            people: Default::default(),
        };
        let id = entry.id(&owner);
        // Golden value: changing it would orphan every stored entry.
        assert_eq!(id.to_string(), "sup_593848f5ead8ac86c5d6406acd1e1d895e8a179c39fc6d55");
        assert_eq!(id.to_string().parse(), Ok(id));
        for malformed_id in
            ["", "sup_", "sup_00", &id.to_string()[4..], &format!("{id}0"), &id.to_string().to_uppercase()]
        {
            assert_eq!(malformed_id.parse::<SuppressionId>(), Err(ParseIdError), "{malformed_id}");
        }
        let same_rule_entry =
            SuppressionEntry { since: UnixMs(9), until: Some(UnixMs(10)), note: Some("x".into()), ..entry.clone() };
        assert_eq!(same_rule_entry.id(&owner), id);
        let different_rule_entries = [
            SuppressionEntry { kind: SuppressionKind::Manual, ..entry.clone() },
            SuppressionEntry { category: None, ..entry.clone() },
            SuppressionEntry { category: None, sender: entry.category.clone(), ..entry.clone() },
        ];
        for other in different_rule_entries {
            let other = other.id(&owner);
            assert_eq!((other.address_key == id.address_key, other.rule_key == id.rule_key), (true, false));
        }
        let other_owner = Owner { environment: "test".into(), ..owner };
        assert_ne!(entry.id(&other_owner).address_key, id.address_key);
    }
}
