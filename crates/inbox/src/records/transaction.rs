//! One atomic change to an inbox. It keeps the head's counts, sequence and version in step with the messages.

use std::collections::{BTreeMap, BTreeSet};

use belfry_core::records::{Change, MAX_WRITE_ATTEMPTS, Result, Tracked, contention_error};
use belfry_domain::inbox::{MessageSources, MessageState};
use belfry_domain::{Key, UnixMs};
use tokio::sync::OwnedSemaphorePermit;

use super::layout::{Edit, Entry, Head, Item, MIN_TOMBSTONE_LIFETIME, RemovedItem, Tombstone, edit_list, item_key};
use crate::Inboxes;
use crate::{Group, Message, NewMessage, Removal};

/// Limits the size of the head and the cost of a filter. The messages of further groups lose their category and, at
/// twice as many, their app and their brand, which hides them from tokens with a brand.
const MAX_GROUPS: usize = 256;

pub(super) struct Transaction<'a> {
    inboxes: &'a Inboxes,
    pub inbox: Key,
    pub now: UnixMs,
    pub head: Head,
    /// The version that changes get.
    pub version: u64,
    loaded: BTreeMap<Key, Tracked<Entry>>,
    changed: BTreeSet<Key>,
}

impl Inboxes {
    /// Makes this node's writers of an inbox take turns, so that they conflict only with other nodes.
    pub(super) async fn lock(&self, inbox: Key) -> Option<OwnedSemaphorePermit> {
        self.records.vault.update_lock(inbox).acquire_owned().await.ok()
    }

    /// Reads the head and the records at `keys` in one call.
    pub(super) async fn begin(&self, inbox: Key, keys: &[Key]) -> Result<Transaction<'_>> {
        let records = self.records.get_all::<Entry>([&[inbox], keys].concat()).await?;
        let loaded: BTreeMap<_, _> = records.into_iter().map(|record| (record.key, record)).collect();
        let head = loaded.get(&inbox).map(|record| record.value.clone().into_head()).unwrap_or_default();
        let now = self.now();
        let version = now.0.unsigned_abs().max(head.version + 1);
        Ok(Transaction { inboxes: self, inbox, now, head, version, loaded, changed: BTreeSet::new() })
    }

    /// Lets `modify` change the records at `keys`, and retries on a conflict. Returns the unread count.
    pub(super) async fn update(
        &self,
        inbox: Key,
        keys: &[Key],
        modify: impl Fn(&mut Transaction<'_>) + Send,
    ) -> Result<u32> {
        let _permit = self.lock(inbox).await;
        for _ in 0..MAX_WRITE_ATTEMPTS {
            let mut transaction = self.begin(inbox, keys).await?;
            modify(&mut transaction);
            let unread = transaction.head.counts.unread();
            if transaction.commit().await? {
                return Ok(unread);
            }
        }
        Err(contention_error())
    }

    /// Like [`Self::update`], with one call of `modify` per key.
    pub(super) async fn update_each(
        &self,
        inbox: Key,
        keys: &[Key],
        modify: impl Fn(&mut Transaction<'_>, Key) + Send + Sync,
    ) -> Result<u32> {
        self.update(inbox, keys, |transaction| keys.iter().for_each(|key| modify(transaction, *key))).await
    }

    pub(super) fn put(&self, change: &mut Change, mut record: Tracked<Entry>) {
        let due = record.value.due(self.now());
        self.records.put(change, &mut record, due, Entry::index);
    }

    /// Replaces or deletes a record that no head counts, and returns whether there was no conflict.
    pub(super) async fn replace(&self, record: Tracked<Entry>, value: Option<Entry>) -> Result<bool> {
        let mut change = Change::default();
        match value {
            Some(value) => self.put(&mut change, Tracked { value, ..record }),
            None => change.delete(&record, Entry::index),
        }
        self.records.commit_all(vec![change]).await
    }

    /// Commits `change` if the stored head still has `stamp`, and returns whether it did.
    pub(super) async fn commit_with_head(
        &self,
        inbox: Key,
        mut change: Change,
        head: Head,
        stamp: Vec<u8>,
    ) -> Result<bool> {
        let is_empty = head.counts.0.is_empty();
        let record = Tracked { stamp, ..Tracked::new(inbox, Entry::Head(head)) };
        if is_empty {
            change.delete(&record, Entry::index);
        } else {
            self.put(&mut change, record);
        }
        let result = self.records.commit_all(vec![change]).await;
        // A failed commit may have been applied.
        if result != Ok(false) {
            self.watchers.wake(inbox);
            self.watchers.announce(inbox);
        }
        result
    }
}

impl Transaction<'_> {
    pub async fn load(&mut self, keys: Vec<Key>) -> Result<()> {
        for record in self.inboxes.records.get_all(keys).await? {
            self.loaded.entry(record.key).or_insert(record);
        }
        Ok(())
    }

    pub fn get(&self, key: Key) -> Option<&Entry> {
        self.loaded.get(&key).map(|record| &record.value)
    }

    pub fn item(&self, key: Key) -> Option<&Item> {
        self.get(key)?.item()
    }

    /// Whether one of the loaded withdrawals covers a message.
    pub fn is_withdrawn(&self, sources: &MessageSources) -> bool {
        let mut entries = sources.keys.iter().filter_map(|source| self.get(*source));
        entries.any(|entry| matches!(entry, Entry::Withdrawal(withdrawal) if withdrawal.covers(sources)))
    }

    pub fn set(&mut self, key: Key, value: Entry) {
        let previous = self.loaded.remove(&key);
        if let Some(item) = previous.as_ref().and_then(|record| record.value.item()) {
            self.head.counts.adjust(&item.message, -1);
        }
        if let Some(item) = value.item() {
            self.head.counts.adjust(&item.message, 1);
        }
        let record = match previous {
            Some(record) => Tracked { value, ..record },
            None => Tracked::new(key, value),
        };
        self.loaded.insert(key, record);
        self.changed.insert(key);
    }

    fn next_position(&mut self) -> u32 {
        if self.head.version == 0 {
            self.head.epoch = self.version;
        }
        self.head.version = self.head.version.max(self.version);
        self.head.sequence = self.head.sequence.saturating_add(1);
        self.head.sequence
    }

    fn next_edit(&mut self) -> Edit {
        Edit { position: self.next_position(), list: edit_list(self.inbox, &self.head) }
    }

    /// Puts a message at the top of the inbox, unread.
    pub fn push(&mut self, NewMessage { message, sources, retry_until, .. }: NewMessage) {
        let mut message =
            Message { state: MessageState::Unread, snoozed_until: None, version: self.version, ..message };
        let groups = &self.head.counts.0;
        let exceeds = |limit, new: &Group| groups.len() >= limit && groups.iter().all(|(group, _)| group != new);
        if exceeds(MAX_GROUPS, &message.group) {
            message.group.category = None;
        }
        if exceeds(2 * MAX_GROUPS, &message.group) {
            message.group.brand = None;
            message.group.app = None;
        }
        let position = self.next_position();
        let key = item_key(self.inbox, message.id);
        let seen_at = self.get(key).and_then(Entry::seen_at);
        let item = Item {
            inbox: self.inbox,
            message,
            sources,
            retry_until,
            position,
            added: self.version,
            edit: None,
            seen_at,
        };
        self.set(key, Entry::Item(item.into()));
    }

    /// Brings a snoozed message back as if it had just arrived.
    pub fn end_snooze(&mut self, key: Key) {
        if let Some(item) = self.item(key).filter(|item| item.message.snoozed_until.is_some()).cloned() {
            self.push(NewMessage {
                message: item.message,
                sources: item.sources,
                retry_until: item.retry_until,
                collapse: None,
            });
        }
    }

    pub fn edit(&mut self, key: Key, modify: impl FnOnce(&mut Message)) {
        let Some(item) = self.item(key).cloned() else { return };
        let mut message = item.message.clone();
        modify(&mut message);
        if message != item.message {
            message.version = self.version;
            let edit = Some(self.next_edit());
            let seen_at = item.seen_at.or(Some(message.changed_at()));
            self.set(key, Entry::Item(Item { message, edit, seen_at, ..item }.into()));
        }
    }

    pub fn remove(&mut self, key: Key, reason: Removal) {
        let Some(Item { message, position, retry_until, seen_at, .. }) = self.item(key).cloned() else { return };
        let removed = RemovedItem {
            id: message.id,
            reason,
            brand: message.group.brand,
            app: message.group.app,
            position,
            version: self.version,
            edit: self.next_edit(),
            seen_at,
        };
        let until = retry_until.max(self.now.plus(MIN_TOMBSTONE_LIFETIME));
        self.head.removed = self.version;
        self.set(key, Entry::Tombstone(Tombstone { until, removed: Some(removed), is_block: false }));
    }

    /// Deletes a message for its recipient. Until the message would have expired, its tombstone says that it was seen.
    pub fn dismiss(&mut self, key: Key) {
        if let Some(Tracked { value: Entry::Item(item), .. }) = self.loaded.get_mut(&key) {
            item.seen_at.get_or_insert(self.now);
            item.retry_until = item.retry_until.max(item.message.expires_at);
        }
        self.remove(key, Removal::Deleted);
    }

    /// Keeps out a message that has not arrived.
    pub fn block(&mut self, key: Key, until: UnixMs) {
        if self.get(key).is_none() {
            self.set(key, Entry::Tombstone(Tombstone { until, removed: None, is_block: true }));
        }
    }

    /// Returns `false` on a conflict. An unchanged head is written too, so that a repeated request is not answered
    /// before the original is durable.
    pub async fn commit(mut self) -> Result<bool> {
        let stamp = self.loaded.remove(&self.inbox).map(|record| record.stamp).unwrap_or_default();
        let mut change = Change::default();
        for record in self.loaded.into_values().filter(|record| self.changed.contains(&record.key)) {
            self.inboxes.put(&mut change, record);
        }
        self.inboxes.commit_with_head(self.inbox, change, self.head, stamp).await
    }
}
