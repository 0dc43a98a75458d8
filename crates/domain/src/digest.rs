//! Digest batching: frequent notifications of a class are sent together as one digest. Until then, each item is stored
//! as a separate waiting notification, which ends only once its digest is stored.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::key::{Key, KeyKind, NotificationId, derive_key};
use crate::time::UnixMs;

/// How a class batches messages into digests.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DigestRules {
    /// Time from a slot's first item to the slot's end.
    pub window: Duration,
    /// Maximum items per digest. A slot ends as soon as it is full.
    pub max_items: u16,
}

/// How long after its slot's end an unmerged item becomes due. A worker then claims the item and puts it back into the
/// slot, so the item survives even if the store lost the slot.
pub const MERGE_GRACE_PERIOD: Duration = Duration::from_secs(60);

/// One batch: the items of one group up to one end time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct DigestSlot {
    /// Hash of owner, class, template, digest key, channel and address; see [`digest_group_key`].
    pub group: Key,
    #[serde(rename = "until")]
    pub ends_at: UnixMs,
}

impl DigestSlot {
    /// Returns the id of the slot's digest. `part` counts from 0; items that did not fit, or arrived after the digest
    /// was stored, go into the next part.
    #[must_use]
    pub fn digest_id(&self, part: u32) -> NotificationId {
        let parts: [&[u8]; 3] = [self.group.as_bytes(), &self.ends_at.0.to_be_bytes(), &part.to_be_bytes()];
        NotificationId(derive_key(KeyKind::Digest, &parts))
    }
}

/// The digest state stored on an item's delivery while it waits.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DigestMembership {
    #[serde(flatten)]
    pub slot: DigestSlot,
    /// The digest that the item is being merged into. Once this is set, it is too late to cancel the item.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[serde(rename = "into")]
    pub digest_id: Option<NotificationId>,
}

impl DigestMembership {
    #[must_use]
    pub const fn new(slot: DigestSlot) -> Self {
        Self { slot, digest_id: None }
    }
}

/// Returns the key shared by items that are batched together. `parts`, in order: tenant, environment, class, the
/// caller's digest key, template, its version and locale, channel, and the keyed hash of the address or the stored
/// device's id; then the recipient, the caller's group, and the send time of a scheduled item.
#[must_use]
pub fn digest_group_key<const N: usize>(parts: [&str; N]) -> Key {
    derive_key(KeyKind::DigestGroup, &parts.map(str::as_bytes))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Golden values: if the id changed, a digest stored before a crash would be sent a second time.
    #[test]
    fn golden_vectors() {
        let group =
            digest_group_key(["default", "live", "digest", "comments", "activity", "v1", "en", "email", "0c0c"]);
        assert_eq!(group.to_string(), "56bc26c6bb0d4709cddd05f0");
        let slot = DigestSlot { group, ends_at: UnixMs(1_700_000_000_000) };
        assert_eq!(slot.digest_id(0).to_string(), "ntf_43fbbe06e845c590f48808d9");
        assert_ne!(slot.digest_id(0), slot.digest_id(1));
        assert_ne!(slot.digest_id(0), DigestSlot { ends_at: UnixMs(1_700_000_000_001), ..slot }.digest_id(0));
    }
}
