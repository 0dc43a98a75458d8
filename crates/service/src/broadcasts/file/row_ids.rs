//! Derives ids for the rows that have none.

use belfry_core::crypto::secret::Secret;
use belfry_domain::channel::AddressKind;
use belfry_domain::{BroadcastId, ChannelKind, hex};

/// The members of `to` that can identify a row, best first, each with its kind of address.
const IDENTIFYING_FIELDS: [(&str, AddressKind); 5] = [
    ("recipient", AddressKind::Recipient),
    ("email", AddressKind::Email),
    ("phone", AddressKind::Phone),
    ("webhook", AddressKind::Webhook),
    ("chat", AddressKind::Chat),
];
pub(super) const ROUNDED_ID_WARNING: &str = "is in scientific notation, so Excel has rounded it and different rows may share one id; format \
                       the column as text and export the ids again";

/// Derives the ids of one broadcast's rows from their addresses.
#[derive(Clone)]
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
    pub(crate) fn derive(&self, field: &str, normalized_address: &str) -> String {
        let parts = ["audience row", self.broadcast_id.as_str(), field, normalized_address].map(str::as_bytes);
        hex(&self.secret.hash(&parts)[..16])
    }
}
