//! One recipient's in-app inbox, without the messages' contents. States are set, never toggled, and nothing is counted up
//! or down: a repeat changes nothing.

use serde::{Deserialize, Serialize};

use crate::key::{DeliveryId, Key};
use crate::lane::named_enum;
use crate::time::UnixMs;

/// Messages in one inbox.
pub const MOST: usize = 200;

named_enum!(
    MessageState {
        Unread = "unread",
        Read = "read",
        Archived = "archived",
    }
);

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Entry {
    /// Of its send.
    pub id: Key,
    pub delivery: DeliveryId,
    pub until: UnixMs,
    pub state: MessageState,
    /// The inbox's version when it came, and when it last changed.
    pub added: u64,
    pub changed: u64,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Inbox {
    /// Grows with every change.
    pub version: u64,
    /// The oldest first.
    entries: Vec<Entry>,
}

impl Inbox {
    /// Never below the clock: an inbox that was emptied must not begin below what a browser remembers.
    fn next_version(&mut self, now: UnixMs) -> u64 {
        self.version = u64::try_from(now.0).unwrap_or_default().max(self.version + 1);
        self.version
    }

    /// Keeps a message that it does not have. Answers what had to go for it: the oldest, and an unread one last.
    pub fn add(&mut self, id: Key, delivery: DeliveryId, until: UnixMs, now: UnixMs) -> Option<Key> {
        self.entries.retain(|entry| now < entry.until);
        if self.entries.iter().any(|entry| entry.id == id) {
            return None;
        }
        let added = self.next_version(now);
        self.entries.push(Entry { id, delivery, until, state: MessageState::Unread, added, changed: added });
        let oldest = self.entries.iter().position(|entry| entry.state != MessageState::Unread).unwrap_or(0);
        (self.entries.len() > MOST).then(|| self.entries.remove(oldest).id)
    }

    /// Passes over ids that it does not have.
    pub fn mark(&mut self, ids: &[Key], state: MessageState, now: UnixMs) {
        for at in 0..self.entries.len() {
            if self.entries[at].state != state && ids.contains(&self.entries[at].id) {
                self.entries[at] = Entry { state, changed: self.next_version(now), ..self.entries[at] };
            }
        }
    }

    /// The newest first.
    pub fn entries(&self, now: UnixMs) -> impl Iterator<Item = Entry> {
        self.entries.iter().rev().copied().filter(move |entry| now < entry.until)
    }

    /// In the order of their last changes.
    #[must_use]
    pub fn changed_since(&self, version: u64, now: UnixMs) -> Vec<Entry> {
        let mut changed: Vec<_> = self.entries(now).filter(|entry| entry.changed > version).collect();
        changed.sort_by_key(|entry| entry.changed);
        changed
    }

    #[must_use]
    pub fn unread(&self, now: UnixMs) -> usize {
        self.entries(now).filter(|entry| entry.state == MessageState::Unread).count()
    }

    /// When its last message goes.
    #[must_use]
    pub fn until(&self) -> Option<UnixMs> {
        self.entries.iter().map(|entry| entry.until).max()
    }
}
