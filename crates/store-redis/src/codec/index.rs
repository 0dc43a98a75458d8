//! Search index entries, in the format of `lua/record.lua`.

use belfry_core::ports::deliveries::{Owner, PlannedNotification};
use belfry_core::store_rules::search::{Label, labels_of};
use belfry_domain::Delivery;
use belfry_domain::delivery::StateName;

use super::header::HeaderWriter;
use super::layout::{INDEX_TERM_LEN, STATE_HASH_MULTIPLIER, index_entry};
use super::{encode_u48, state_code};

/// The attribute that an index entry refers to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum IndexKind {
    Owner,
    Reference,
    Group,
    Address,
    Recipient,
    State,
    Event,
    Trace,
    Provider,
    Label(Label),
    /// The phone number of an SMS, regardless of its owner. Stored in the index in `lua/phone_index.lua`.
    Phone,
}

impl IndexKind {
    #[must_use]
    pub const fn code(self) -> u8 {
        match self {
            Self::Owner => b'o',
            Self::Reference => b'r',
            Self::Group => b'g',
            Self::Address => b'a',
            Self::Recipient => b'p',
            Self::State => b's',
            Self::Event => b'e',
            Self::Trace => b't',
            Self::Provider => b'v',
            Self::Label(Label::Workflow) => b'w',
            Self::Label(Label::Template) => b'm',
            Self::Label(Label::Category) => b'c',
            Self::Label(Label::Brand) => b'b',
            Self::Phone => b'n',
        }
    }
}

/// Returns a 48-bit hash. Collisions are harmless because each match is verified against its record.
#[must_use]
pub fn index_hash(kind: IndexKind, parts: &[&str]) -> u64 {
    let digest = belfry_domain::sha256_of_parts(&[kind.code()], parts.iter().map(|part| part.as_bytes()));
    digest[..index_entry::HASH.len].iter().fold(0, |hash, byte| hash << 8 | u64::from(*byte))
}

/// Returns the index hash under which an owner's records in `state` are listed. Only rare states are indexed. Must
/// match `index_state` in `record.lua`.
#[must_use]
pub fn state_hash(owner_hash: u64, state: StateName) -> u64 {
    (owner_hash + (u64::from(state_code(state)) + 1) * STATE_HASH_MULTIPLIER) % (1 << 48)
}

/// Returns the index hash of an owner's label. It is FNV-1a instead of SHA-256, because every accept computes several.
#[must_use]
pub fn label_hash(owner_hash: u64, value: &str) -> u64 {
    const FNV_PRIME: u64 = 0x100_0000_01b3;
    value.bytes().fold(owner_hash, |hash, byte| (hash ^ u64::from(byte)).wrapping_mul(FNV_PRIME)) >> 16
}

/// Returns the index hash of a provider's id for a delivery. Scoped by tenant only, because a delivery does not know
/// its environment.
#[must_use]
pub fn provider_hash(tenant: &str, provider_ref: &str) -> u64 {
    index_hash(IndexKind::Provider, &[tenant, provider_ref])
}

/// Encodes the search term that begins an index entry: the kind, then the hash.
#[must_use]
pub fn encode_index_entry(kind: IndexKind, hash: u64) -> [u8; INDEX_TERM_LEN] {
    let mut term = HeaderWriter::<INDEX_TERM_LEN>::new();
    term.set(index_entry::KIND, [kind.code()]);
    term.set(index_entry::HASH, encode_u48(hash));
    term.0
}

/// Returns the search term under which a phone number is indexed.
#[must_use]
pub fn phone_term(address_hash: &str) -> [u8; INDEX_TERM_LEN] {
    encode_index_entry(IndexKind::Phone, index_hash(IndexKind::Phone, &[address_hash]))
}

/// Returns the search term of each SMS delivery's phone number.
fn phone_terms(deliveries: &[Delivery]) -> impl Iterator<Item = [u8; INDEX_TERM_LEN]> {
    deliveries.iter().filter(|delivery| delivery.channel.uses_phone()).map(|sms| phone_term(&sms.address_hash))
}

/// Returns the concatenated search terms of a delivery's new address.
pub fn address_terms(owner: &Owner, delivery: &Delivery) -> Vec<u8> {
    let hash = index_hash(IndexKind::Address, &[&owner.tenant, &owner.environment, &delivery.address_hash]);
    let address_term = encode_index_entry(IndexKind::Address, hash);
    phone_terms(std::slice::from_ref(delivery)).chain([address_term]).flatten().collect()
}

/// Returns the owner's hash and the concatenated index entries of a new record.
pub fn index_entries(new_notification: &PlannedNotification) -> (u64, Vec<u8>) {
    let notification = &new_notification.notification;
    let owner = [notification.tenant.as_str(), notification.environment.as_str()];
    let entry_for =
        |kind: IndexKind, value: &str| encode_index_entry(kind, index_hash(kind, &[owner[0], owner[1], value]));
    let owner_hash = index_hash(IndexKind::Owner, &owner);
    let mut entries = Vec::with_capacity(8);
    entries.push(encode_index_entry(IndexKind::Owner, owner_hash));
    entries.extend(notification.reference.as_deref().map(|value| entry_for(IndexKind::Reference, value)));
    entries.extend(notification.group.as_deref().map(|value| entry_for(IndexKind::Group, value)));
    entries.extend(new_notification.recipient_hash.as_deref().map(|value| entry_for(IndexKind::Recipient, value)));
    entries.extend(notification.event_id.as_deref().map(|value| entry_for(IndexKind::Event, value)));
    entries.extend(notification.trace_id().map(|value| entry_for(IndexKind::Trace, value)));
    for (label, value) in labels_of(notification) {
        entries.push(encode_index_entry(IndexKind::Label(label), label_hash(owner_hash, value)));
    }
    for hash in new_notification.deliveries.iter().flat_map(Delivery::searchable_addresses) {
        let entry = entry_for(IndexKind::Address, hash);
        if !entries.contains(&entry) {
            entries.push(entry);
        }
    }
    entries.extend(phone_terms(&new_notification.deliveries));
    (owner_hash, entries.into_flattened())
}
