//! Deliveries, and changes to messages that are named by id. Unknown ids are ignored.

use std::sync::atomic::{AtomicBool, Ordering};

use belfry_core::ports::preferences::RecipientRef;
use belfry_core::ports::records::ListOrder;
use belfry_core::records::{MAX_WRITE_ATTEMPTS, Result, contention_error};
use belfry_domain::inbox::MessageState;
use belfry_domain::{Key, UnixMs};

use super::layout::{Entry, item_key, item_keys, withdrawal_key};
use super::read::keys_of;
use super::transaction::Transaction;
use crate::Inboxes;
use crate::{AddResult, Filter, Folder, MAX_PAGE_SIZE, NewMessage, Removal, SeenRecorder};

const EVICTION_ORDER: [&[Folder]; 3] = [&[Folder::Read, Folder::Archived], &[Folder::Unread], &[Folder::Snoozed]];

impl Inboxes {
    /// Adds a message, unless it was added or withdrawn before. Calls `may_commit` right before the write that shows
    /// the message.
    pub async fn add(
        &self,
        recipient: &RecipientRef,
        new: &NewMessage,
        capacity: u32,
        may_commit: &(dyn Fn() -> bool + Sync),
    ) -> Result<AddResult> {
        let inbox = recipient.inbox_key();
        let mut new = new.clone();
        new.sources.keys.iter_mut().for_each(|source| *source = withdrawal_key(&recipient.owner, *source));
        let key = item_key(inbox, new.message.id);
        let keys: Vec<Key> = new.sources.keys.iter().copied().chain([key]).collect();
        let mut permit = self.lock(inbox).await;
        for _ in 0..MAX_WRITE_ATTEMPTS {
            let mut transaction = self.begin(inbox, &keys).await?;
            if transaction.head.version == 0 && self.has_document(inbox).await? {
                drop(permit);
                self.convert(recipient).await?;
                permit = self.lock(inbox).await;
                continue;
            }
            if transaction.is_withdrawn(&new.sources) {
                transaction.remove(key, Removal::Withdrawn);
                transaction.block(key, new.retry_until);
            } else if transaction.get(key).is_none() {
                if let Some(result) = transaction.collapse(&new).await? {
                    return Ok(result);
                }
                if !self.evict(&mut transaction, capacity).await? {
                    self.repair(inbox, Err).await?;
                    continue;
                }
                transaction.push(new.clone());
            }
            if !may_commit() {
                return Ok(AddResult::NotAllowed);
            }
            let is_blocked = matches!(transaction.get(key), Some(Entry::Tombstone(tombstone)) if tombstone.is_block);
            if transaction.commit().await? {
                return Ok(if is_blocked { AddResult::Withdrawn } else { AddResult::Added });
            }
        }
        Err(contention_error())
    }

    /// Makes room for one message; an inbox far above a lowered capacity shrinks over several deliveries. Returns
    /// whether every listed record exists.
    async fn evict(&self, transaction: &mut Transaction<'_>, capacity: u32) -> Result<bool> {
        let mut excess =
            (transaction.head.counts.total() + 1).saturating_sub(capacity).min(MAX_PAGE_SIZE.into()) as u16;
        for folders in EVICTION_ORDER {
            if excess == 0 {
                break;
            }
            let lists = transaction.head.lists(transaction.inbox, &Filter::default(), folders);
            let keys = keys_of(&self.merge(&lists, ListOrder::Ascending, None, excess).await?);
            transaction.load(keys.clone()).await?;
            for key in keys {
                if transaction.get(key).is_none() {
                    return Ok(false);
                }
                transaction.remove(key, Removal::Evicted);
                excess -= 1;
            }
        }
        Ok(true)
    }

    /// Converts the inbox, calls `modify` for each message, and returns the unread count.
    pub(super) async fn update_by_id(
        &self,
        recipient: &RecipientRef,
        ids: &[Key],
        modify: impl Fn(&mut Transaction<'_>, Key) + Send + Sync,
    ) -> Result<u32> {
        let inbox = self.convert(recipient).await?;
        self.update_each(inbox, &item_keys(inbox, ids), modify).await
    }

    /// Sets the state of messages, ignoring unknown ids. Returns the unread count.
    pub async fn set_state(
        &self,
        recipient: &RecipientRef,
        ids: &[Key],
        state: MessageState,
        seen: &dyn SeenRecorder,
    ) -> Result<u32> {
        if state != MessageState::Unread {
            self.record_seen(recipient, ids, seen).await?;
        }
        self.update_by_id(recipient, ids, |transaction, key| transaction.edit(key, |message| message.set_state(state)))
            .await
    }

    pub(crate) async fn remove(&self, recipient: &RecipientRef, ids: &[Key], reason: Removal) -> Result<u32> {
        self.update_by_id(recipient, ids, |transaction, key| transaction.remove(key, reason)).await
    }

    async fn record_seen(&self, recipient: &RecipientRef, ids: &[Key], seen: &dyn SeenRecorder) -> Result<()> {
        let deliveries = self.find(recipient, ids).await?.iter().map(|message| message.delivery).collect();
        seen.record_seen(deliveries).await
    }

    /// Deletes messages for their recipient, and returns the unread count.
    pub async fn delete(&self, recipient: &RecipientRef, ids: &[Key], seen: &dyn SeenRecorder) -> Result<u32> {
        self.record_seen(recipient, ids, seen).await?;
        self.update_by_id(recipient, ids, |transaction, key| transaction.dismiss(key)).await
    }

    /// Hides messages until `until`, or ends their snooze if that has passed. Returns the unread count.
    pub async fn snooze(
        &self,
        recipient: &RecipientRef,
        ids: &[Key],
        until: UnixMs,
        seen: &dyn SeenRecorder,
    ) -> Result<u32> {
        if until <= self.now() {
            return self.update_by_id(recipient, ids, |transaction, key| transaction.end_snooze(key)).await;
        }
        self.record_seen(recipient, ids, seen).await?;
        self.update_by_id(recipient, ids, |transaction, key| {
            transaction.edit(key, |message| message.snoozed_until = Some(until))
        })
        .await
    }

    /// Sets whether one of a message's actions is completed, and returns the unread count. Completing it also marks an
    /// unread message as read. Returns `None` if another of its actions is completed, because they exclude each other.
    pub async fn set_completed(
        &self,
        recipient: &RecipientRef,
        id: Key,
        action: &str,
        is_completed: bool,
        seen: &dyn SeenRecorder,
    ) -> Result<Option<u32>> {
        self.record_seen(recipient, &[id], seen).await?;
        let is_excluded = AtomicBool::new(false);
        let update = |transaction: &mut Transaction<'_>, key| {
            is_excluded.store(false, Ordering::Relaxed);
            transaction.edit(key, |message| {
                if !is_completed {
                    message.completed_actions.remove(action);
                } else if !message.completed_actions.is_empty() {
                    is_excluded.store(!message.completed_actions.contains(action), Ordering::Relaxed);
                } else if message.completed_actions.insert(action.to_owned()) && message.state == MessageState::Unread {
                    message.state = MessageState::Read;
                }
            });
        };
        let unread = self.update_by_id(recipient, &[id], update).await?;
        Ok((!is_excluded.into_inner()).then_some(unread))
    }
}
