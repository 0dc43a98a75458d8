//! Row ids: derives them for rows that have none, and detects ids shared by different addresses.

use std::collections::HashMap;
use std::hash::BuildHasher as _;

use belfry_core::crypto::secret::Secret;
use belfry_domain::channel::AddressKind;
use belfry_domain::{BroadcastId, ChannelKind, hex};
use belfry_tables::values::number::is_scientific;

use super::warnings::Warnings;

/// The members of `to` that can identify a row, best first, each with its kind of address.
const IDENTIFYING_FIELDS: [(&str, AddressKind); 5] = [
    ("recipient", AddressKind::Recipient),
    ("email", AddressKind::Email),
    ("phone", AddressKind::Phone),
    ("webhook", AddressKind::Webhook),
    ("chat", AddressKind::Chat),
];
/// Maximum number of recent ids remembered for detecting shared ids. The limit keeps memory use constant.
const MAX_REMEMBERED_IDS: usize = 50_000;
/// Maximum number of id conflicts whose warning names the line of the earlier row.
const MAX_DETAILED_CONFLICTS: usize = 20;
pub(super) const ROUNDED_ID_WARNING: &str = "is in scientific notation, so Excel has rounded it and different rows may share one id; format \
                       the column as text and export the ids again";

/// Derives the ids of one broadcast's rows from their addresses.
pub struct RowIdDeriver {
    secret: Secret,
    broadcast_id: String,
    /// The members of `to` in the order in which they identify a row.
    pub(super) fields: Vec<&'static str>,
}

impl RowIdDeriver {
    /// `secret` is the installation's secret, which all nodes share and which rotating the encryption keys does not
    /// change. Addresses on the broadcast's `channels` take precedence, so that in an SMS broadcast two people who
    /// share an email address both get a message.
    #[must_use]
    pub fn new(secret: &Secret, broadcast: BroadcastId, channels: &[String]) -> Self {
        let mut fields = IDENTIFYING_FIELDS;
        let requested: Vec<_> =
            channels.iter().filter_map(|name| Some(name.parse::<ChannelKind>().ok()?.spec().address)).collect();
        fields.sort_by_key(|(_, kind)| *kind != AddressKind::Recipient && !requested.contains(kind));
        Self {
            secret: secret.clone(),
            broadcast_id: broadcast.to_string(),
            fields: fields.map(|(field, _)| field).to_vec(),
        }
    }

    /// Derives a row's id from its address. The id is a keyed hash that differs between broadcasts, because it becomes
    /// the notification's `reference`, which is shown unmasked.
    pub(super) fn derive(&self, field: &str, normalized_address: &str) -> String {
        let parts = ["audience row", self.broadcast_id.as_str(), field, normalized_address].map(str::as_bytes);
        hex(&self.secret.hash(&parts)[..16])
    }
}

/// Finds rows that have the same id but different addresses. Only the first of them is sent.
#[derive(Default)]
pub(super) struct SharedIdDetector {
    /// Maps the hash of an id to the line number and address hash of the first row with that id.
    recent_ids: HashMap<u64, (u64, u64)>,
    conflict_count: usize,
}

impl SharedIdDetector {
    pub fn check(&mut self, (column, line): (&str, u64), id: &str, address: &str, warnings: &mut Warnings) {
        let is_rounded = is_scientific(id);
        if is_rounded {
            warnings.add(column, line, ROUNDED_ID_WARNING);
        }
        if self.recent_ids.len() == MAX_REMEMBERED_IDS {
            self.recent_ids.clear();
        }
        let (id_hash, address_hash) =
            (self.recent_ids.hasher().hash_one(id), self.recent_ids.hasher().hash_one(address));
        let (first_line, first_address_hash) = *self.recent_ids.entry(id_hash).or_insert((line, address_hash));
        if first_address_hash == address_hash {
            return;
        }
        self.conflict_count += 1;
        let earlier_line = if self.conflict_count <= MAX_DETAILED_CONFLICTS {
            format!("line {first_line}")
        } else {
            "an earlier line".into()
        };
        let cause = if is_rounded { ", because Excel has rounded both" } else { "" };
        let detail = format!("is the same as on {earlier_line}{cause}, but the address differs; this row is not sent");
        warnings.add(column, line, &detail);
    }
}
