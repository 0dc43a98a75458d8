//! Deterministic keys and ids. They are never random and never depend on content or an address, so a retried intent
//! gets the same key on any node and after any crash. The exception is [`crate::message_id`], which also uses a keyed
//! hash of the request.

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};

use crate::hex::decode_hex;
use crate::sha256::sha256_of_parts;
use crate::time::UnixMs;

/// What a key identifies. The kind is hashed too, so keys of different kinds differ even if their parts are equal. Each
/// variant lists its parts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum KeyKind {
    /// An intent received over HTTP: tenant, environment, namespace, Idempotency-Key.
    Http,
    /// An intent that carries a business key in its `unique` field: tenant, environment, class, `unique`.
    Unique,
    /// A delivery: notification, channel, address slot.
    Delivery,
    /// A send: delivery, send number.
    Send,
    /// An email's Message-ID: notification, send number, and any parts that [`crate::message_id::MessageIdVersion`]
    /// adds.
    Message,
    /// An operator's action: tenant, environment, namespace, Idempotency-Key, delivery.
    Action,
    /// A frozen template: its files.
    Template,
    /// Messages that replace each other on a device: tenant, environment, the caller's collapse key.
    Collapse,
    /// A cap's ledger: tenant, environment, cap name, the kind of thing counted and its value. A group of calls in it:
    /// ledger, notification, send number, channels.
    Cap,
    /// One call's reservation in cap ledgers: delivery, send number, fence.
    CapReservation,
    /// An address that can have suppressions: tenant, environment, channel, keyed hash of the address.
    SuppressionTarget,
    /// One suppression of such an address: kind, category, sender.
    Suppression,
    /// A recipient's preferences: tenant, environment, the caller's id for the recipient.
    Preferences,
    /// A pause: target kind, target name, tenant.
    Pause,
    /// One run of a schedule: tenant, environment, schedule name, due time (milliseconds, big endian).
    ScheduleSlot,
    /// A schedule: tenant, environment, its name.
    Schedule,
    /// Items batched into the same digests: tenant, environment, class, digest key, template, version, locale, channel,
    /// address or device.
    DigestGroup,
    /// A digest: group key, end of its slot, part number.
    Digest,
    /// A broadcast: tenant, environment, namespace, Idempotency-Key.
    Broadcast,
    /// A row of a broadcast's audience: tenant, environment, broadcast, the row's own id.
    Row,
    /// An encrypted document: kind, tenant, environment, the names that identify the document.
    Document,
    /// A sub-queue of webhooks: the endpoint's name, or the host.
    Queue,
    /// An intent received as an event: tenant, environment, source, event id, route.
    Event,
    /// A workflow's version: its settings and steps.
    WorkflowVersion,
    /// A workflow's trigger: tenant, environment, origin (HTTP, event or schedule), and its id within that origin.
    Trigger,
    /// A workflow run: trigger and recipient, or the batch that it continues.
    Run,
    /// The notification of a `send` step, or the reservation of a `throttle` step: run, step name.
    RunStep,
    /// Runs that are batched or throttled together: tenant, environment, workflow, step, recipient and the step's key.
    RunGroup,
    /// A batch of runs: group key, the run that opened it, that run's number of redrives.
    Batch,
}

impl KeyKind {
    /// Returns the kind's name, which is the first hashed part. Never change a name: stored ids depend on it.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Http => "http",
            Self::Unique => "unique",
            Self::Delivery => "delivery",
            Self::Send => "send",
            Self::Message => "message",
            Self::Action => "action",
            Self::Template => "template",
            Self::Collapse => "collapse",
            Self::Cap => "cap",
            Self::CapReservation => "take",
            Self::SuppressionTarget => "suppressed",
            Self::Suppression => "suppression",
            Self::Preferences => "preferences",
            Self::Pause => "pause",
            Self::ScheduleSlot => "slot",
            Self::Schedule => "schedule",
            Self::DigestGroup => "gather",
            Self::Digest => "digest",
            Self::Broadcast => "broadcast",
            Self::Row => "row",
            Self::Event => "event",
            Self::WorkflowVersion => "workflow_version",
            Self::Trigger => "trigger",
            Self::Run => "run",
            Self::RunStep => "run_step",
            Self::RunGroup => "run_group",
            Self::Batch => "batch",
            Self::Document => "document",
            Self::Queue => "queue",
        }
    }
}

/// 96 bits of SHA-256, written as 24 hex digits.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub struct Key([u8; 12]);

/// Orders keys by their bytes, using an integer comparison to avoid a `memcmp` call.
impl Ord for Key {
    fn cmp(&self, other: &Self) -> std::cmp::Ordering {
        let to_u128 = |key: &Self| {
            let mut bytes = [0; 16];
            bytes[..12].copy_from_slice(&key.0);
            u128::from_be_bytes(bytes)
        };
        to_u128(self).cmp(&to_u128(other))
    }
}

impl PartialOrd for Key {
    fn partial_cmp(&self, other: &Self) -> Option<std::cmp::Ordering> {
        Some(self.cmp(other))
    }
}

/// First 24 hex digits of SHA-256 over the length-prefixed kind and parts.
#[must_use]
pub fn derive_key(kind: KeyKind, parts: &[&[u8]]) -> Key {
    let digest = sha256_of_parts(&[], std::iter::once(kind.name().as_bytes()).chain(parts.iter().copied()));
    Key(std::array::from_fn(|index| digest[index]))
}

impl Key {
    #[must_use]
    pub const fn from_bytes(bytes: [u8; 12]) -> Self {
        Self(bytes)
    }

    #[must_use]
    pub const fn as_bytes(&self) -> &[u8; 12] {
        &self.0
    }

    /// Writes a prefix of up to four bytes and the digits in one call, so that `to_string` allocates once.
    fn write_after(self, prefix: &str, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut buffer = [0; 28];
        let text = &mut buffer[..prefix.len() + 24];
        text[..prefix.len()].copy_from_slice(prefix.as_bytes());
        hex::encode_to_slice(self.0, &mut text[prefix.len()..]).map_err(|_| fmt::Error)?;
        out.write_str(std::str::from_utf8(text).unwrap_or_default())
    }
}

impl fmt::Display for Key {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.write_after("", f)
    }
}

impl fmt::Debug for Key {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

/// The text is not a valid id of the expected kind.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ParseIdError;

impl fmt::Display for ParseIdError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("invalid id: expected a prefix and 24 lowercase hex digits")
    }
}

impl std::error::Error for ParseIdError {}

impl FromStr for Key {
    type Err = ParseIdError;

    fn from_str(text: &str) -> Result<Self, ParseIdError> {
        decode_hex(text).map(Self).ok_or(ParseIdError)
    }
}

impl Serialize for Key {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

impl<'de> Deserialize<'de> for Key {
    fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let text = std::borrow::Cow::<'de, str>::deserialize(deserializer)?;
        text.parse().map_err(serde::de::Error::custom)
    }
}

macro_rules! prefixed_id {
    ($(#[$doc:meta])* $name:ident, $prefix:literal) => {
        $(#[$doc])*
        #[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub struct $name(pub Key);

        impl $name {
            pub const PREFIX: &'static str = $prefix;
        }

        impl fmt::Display for $name {
            fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
                self.0.write_after($prefix, out)
            }
        }

        impl fmt::Debug for $name {
            fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
                fmt::Display::fmt(self, out)
            }
        }

        impl FromStr for $name {
            type Err = ParseIdError;

            fn from_str(text: &str) -> Result<Self, ParseIdError> {
                text.strip_prefix($prefix).ok_or(ParseIdError)?.parse().map(Self)
            }
        }

        impl Serialize for $name {
            fn serialize<S: serde::Serializer>(&self, out: S) -> Result<S::Ok, S::Error> {
                out.collect_str(self)
            }
        }

        impl<'de> Deserialize<'de> for $name {
            fn deserialize<D: serde::Deserializer<'de>>(input: D) -> Result<Self, D::Error> {
                let text = std::borrow::Cow::<'de, str>::deserialize(input)?;
                text.parse().map_err(serde::de::Error::custom)
            }
        }
    };
}

prefixed_id!(
    /// Identifies one intent to notify one recipient: `ntf_` and 24 hex digits.
    NotificationId,
    "ntf_"
);
prefixed_id!(
    /// Identifies a notification on one channel to one address slot: `dlv_` and 24 hex digits.
    DeliveryId,
    "dlv_"
);

prefixed_id!(
    /// Identifies a broadcast: `brc_` and 24 hex digits.
    BroadcastId,
    "brc_"
);

prefixed_id!(
    /// Identifies a trigger of a workflow: `trg_` and 24 hex digits.
    TriggerId,
    "trg_"
);
prefixed_id!(
    /// Identifies one recipient's run of a workflow: `run_` and 24 hex digits.
    RunId,
    "run_"
);
prefixed_id!(
    /// Identifies a batch of workflow runs: `bat_` and 24 hex digits.
    BatchId,
    "bat_"
);

impl BroadcastId {
    /// Derives the id from the Idempotency-Key, so a retried request gets the same broadcast.
    #[must_use]
    pub fn from_idempotency_key(tenant: &str, environment: &str, namespace: &str, key: &str) -> Self {
        let parts = [tenant, environment, namespace, key].map(str::as_bytes);
        Self(derive_key(KeyKind::Broadcast, &parts))
    }
}

impl NotificationId {
    /// Derives the id for one row of a broadcast's audience. It is the same on every node and for every upload.
    #[must_use]
    pub fn from_broadcast_row(tenant: &str, environment: &str, broadcast: BroadcastId, row_id: &str) -> Self {
        let parts: [&[u8]; 4] = [tenant.as_bytes(), environment.as_bytes(), broadcast.0.as_bytes(), row_id.as_bytes()];
        Self(derive_key(KeyKind::Row, &parts))
    }

    /// Derives the id of the notification that `route` creates from an event, whichever queue delivers it.
    #[must_use]
    pub fn from_event(tenant: &str, environment: &str, source: &str, event_id: &str, route: &str) -> Self {
        Self(derive_key(KeyKind::Event, &[tenant, environment, source, event_id, route].map(str::as_bytes)))
    }

    /// Derives the id of an intent received over HTTP.
    #[must_use]
    pub fn from_idempotency_key(tenant: &str, environment: &str, namespace: &str, key: &str) -> Self {
        let parts = [tenant, environment, namespace, key].map(str::as_bytes);
        Self(derive_key(KeyKind::Http, &parts))
    }

    /// Derives the id for one run of a schedule. It is the same on every node that finds the run due.
    #[must_use]
    pub fn from_schedule_slot(tenant: &str, environment: &str, schedule: &str, due_at: UnixMs) -> Self {
        let due_at = due_at.0.to_be_bytes();
        let parts: [&[u8]; 4] = [tenant.as_bytes(), environment.as_bytes(), schedule.as_bytes(), &due_at];
        Self(derive_key(KeyKind::ScheduleSlot, &parts))
    }

    /// Derives the id of an intent from its business key, ignoring the Idempotency-Key header.
    #[must_use]
    pub fn from_unique_key(tenant: &str, environment: &str, class: &str, unique: &str) -> Self {
        let parts = [tenant, environment, class, unique].map(str::as_bytes);
        Self(derive_key(KeyKind::Unique, &parts))
    }
}

impl DeliveryId {
    /// Derives a delivery's id. `slot` identifies the address within the notification (`to`, `cc/0`); it is never the
    /// address itself. The first four digits are the notification's, so a sharded store can locate a delivery from its
    /// id alone.
    #[must_use]
    pub fn new(notification: NotificationId, channel: &str, slot: &str) -> Self {
        let parts: [&[u8]; 3] = [notification.0.as_bytes(), channel.as_bytes(), slot.as_bytes()];
        let mut key = derive_key(KeyKind::Delivery, &parts);
        key.0[..2].copy_from_slice(&notification.0.0[..2]);
        Self(key)
    }

    /// Returns the key of one send, which all its attempts share.
    #[must_use]
    pub fn send_key(self, send_number: u32) -> Key {
        derive_key(KeyKind::Send, &[self.0.as_bytes(), &send_number.to_be_bytes()])
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Golden values: if a derivation changed, no stored record would be found under its id any more.
    #[test]
    fn golden_vectors() {
        let id = NotificationId::from_idempotency_key("default", "live", "main", "order-42/shipped");
        assert_eq!(id.to_string(), "ntf_a442d9c1608d0723a015e185");
        let unique_id = NotificationId::from_unique_key("default", "live", "receipt", "order-42/receipt");
        assert_eq!(unique_id.to_string(), "ntf_0d8958b06ade174b15403b33");
        let delivery_id = DeliveryId::new(id, "email", "to");
        assert_eq!(delivery_id.to_string(), "dlv_a442935c72d410964c9d5c2b");
        assert_eq!(delivery_id.send_key(1).to_string(), "bb4cb2588897dad972ffb75e");
        let slot_id = NotificationId::from_schedule_slot("default", "live", "weekly-report", UnixMs(1_772_433_000_000));
        assert_eq!(slot_id.to_string(), "ntf_36fadcb4ce0a59b03ca9596d");
        let broadcast_id = BroadcastId::from_idempotency_key("default", "live", "main", "launch");
        assert_eq!(broadcast_id.to_string(), "brc_733ebb7a663aa4bf081ad4c8");
        let row_id = NotificationId::from_broadcast_row("default", "live", broadcast_id, "customer-7");
        assert_eq!(row_id.to_string(), "ntf_1ff568ac7f62a4ac232e479e");
    }

    #[test]
    fn keys_are_ordered_as_their_bytes() {
        let keys: Vec<Key> =
            (0..12).map(|position| Key(std::array::from_fn(|index| u8::from(index == position) << 7))).collect();
        for key in &keys {
            assert!(keys.iter().all(|other| key.cmp(other) == key.0.cmp(&other.0)), "{key}");
        }
    }

    #[test]
    fn part_boundaries_and_kind_affect_the_key() {
        assert_ne!(derive_key(KeyKind::Http, &[b"ab", b"c"]), derive_key(KeyKind::Http, &[b"a", b"bc"]));
        assert_ne!(derive_key(KeyKind::Http, &[b"a"]), derive_key(KeyKind::Unique, &[b"a"]));
        assert_ne!(derive_key(KeyKind::Http, &[b"a", b""]), derive_key(KeyKind::Http, &[b"a"]));
    }

    #[test]
    fn ids_round_trip_and_malformed_ids_are_rejected() {
        let id = NotificationId::from_idempotency_key("t", "e", "n", "k");
        assert_eq!(id.to_string().parse(), Ok(id));
        for malformed_id in [
            "",
            "ntf_",
            "ntf_00",
            "dlv_000000000000000000000000",
            "ntf_00000000000000000000000G",
            "ntf_0000000000000000000000AB",
            "ntf_+0+0+0+0+0+0+0+0+0+0+0+0",
            "ntf_0000000000000000000000000",
        ] {
            assert_eq!(malformed_id.parse::<NotificationId>(), Err(ParseIdError), "{malformed_id}");
        }
    }
}
