//! The states of inbox messages, and the document in which releases before 0.3 stored an inbox without its contents.

use serde::{Deserialize, Serialize};

use crate::key::{DeliveryId, Key};
use crate::lane::named_enum;
use crate::time::UnixMs;

named_enum!(
    MessageState {
        Unread = "unread",
        Read = "read",
        Archived = "archived",
    }
);

/// What a sender can name to withdraw an inbox message.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MessageSources {
    /// The notification's id, or the trigger's id and the hash of its cancel key.
    pub keys: Vec<Key>,
    /// When the sender's request was accepted.
    pub at: UnixMs,
    /// The trigger's `sequence` among those with its cancel key.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sequence: Option<i64>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct InboxEntry {
    /// The key of the send that added the message.
    pub id: Key,
    pub delivery: DeliveryId,
    #[serde(rename = "until")]
    pub expires_at: UnixMs,
    pub state: MessageState,
    /// The inbox version when the message was added. `changed_version` is the version of its last change.
    #[serde(rename = "added")]
    pub added_version: u64,
    #[serde(rename = "changed")]
    pub changed_version: u64,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Inbox {
    /// Increases with every change.
    pub version: u64,
    /// Oldest first.
    entries: Vec<InboxEntry>,
}

impl Inbox {
    /// Returns the unexpired messages, newest first.
    pub fn entries(&self, now: UnixMs) -> impl Iterator<Item = InboxEntry> {
        self.entries.iter().rev().copied().filter(move |entry| now < entry.expires_at)
    }

    /// Returns when the last message expires.
    #[must_use]
    pub fn expires_at(&self) -> Option<UnixMs> {
        self.entries.iter().map(|entry| entry.expires_at).max()
    }
}
