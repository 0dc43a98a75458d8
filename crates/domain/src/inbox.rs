//! One recipient's in-app inbox as a document, without message contents, which is how releases before 0.3 store it.
//! Operations are idempotent: states are set, never toggled, and there are no counters to adjust.

use serde::{Deserialize, Serialize};

use crate::key::{DeliveryId, Key};
use crate::lane::named_enum;
use crate::time::UnixMs;

/// Maximum number of messages in an inbox document.
pub const MAX_INBOX_MESSAGES: usize = 200;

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
    /// The trigger's `sequence` among those with its cancel key. Needs store format 0.5.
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
    /// Advances the version to at least the current time in milliseconds, so that an emptied inbox does not restart
    /// below a version that a browser remembers.
    fn advance_version(&mut self, now: UnixMs) -> u64 {
        self.version = u64::try_from(now.0).unwrap_or_default().max(self.version + 1);
        self.version
    }

    /// Adds a message unless it is already present. Returns the message evicted to make space: the oldest, with unread
    /// messages evicted last.
    pub fn add(&mut self, id: Key, delivery: DeliveryId, expires_at: UnixMs, now: UnixMs) -> Option<Key> {
        self.entries.retain(|entry| now < entry.expires_at);
        if self.entries.iter().any(|entry| entry.id == id) {
            return None;
        }
        let version = self.advance_version(now);
        self.entries.push(InboxEntry {
            id,
            delivery,
            expires_at,
            state: MessageState::Unread,
            added_version: version,
            changed_version: version,
        });
        let eviction_index = self.entries.iter().position(|entry| entry.state != MessageState::Unread).unwrap_or(0);
        (self.entries.len() > MAX_INBOX_MESSAGES).then(|| self.entries.remove(eviction_index).id)
    }

    /// Sets the state of the given messages, ignoring unknown ids.
    pub fn set_state(&mut self, ids: &[Key], state: MessageState, now: UnixMs) {
        for index in 0..self.entries.len() {
            if self.entries[index].state != state && ids.contains(&self.entries[index].id) {
                self.entries[index] =
                    InboxEntry { state, changed_version: self.advance_version(now), ..self.entries[index] };
            }
        }
    }

    pub fn remove(&mut self, id: Key, now: UnixMs) {
        self.entries.retain(|entry| entry.id != id);
        self.advance_version(now);
    }

    /// Returns the unexpired messages, newest first.
    pub fn entries(&self, now: UnixMs) -> impl Iterator<Item = InboxEntry> {
        self.entries.iter().rev().copied().filter(move |entry| now < entry.expires_at)
    }

    /// Returns the messages changed after `version`, in order of their last change.
    #[must_use]
    pub fn changed_since(&self, version: u64, now: UnixMs) -> Vec<InboxEntry> {
        let mut changed_entries: Vec<_> = self.entries(now).filter(|entry| entry.changed_version > version).collect();
        changed_entries.sort_by_key(|entry| entry.changed_version);
        changed_entries
    }

    #[must_use]
    pub fn unread_count(&self, now: UnixMs) -> usize {
        self.entries(now).filter(|entry| entry.state == MessageState::Unread).count()
    }

    /// Returns when the last message expires.
    #[must_use]
    pub fn expires_at(&self) -> Option<UnixMs> {
        self.entries.iter().map(|entry| entry.expires_at).max()
    }
}
