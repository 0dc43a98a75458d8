//! Empties an inbox, and repairs one whose records were deleted or are unreadable after the loss of an encryption key.

use std::time::Duration;

use belfry_core::facts::Fact;
use belfry_core::ports::StoreError;
use belfry_core::ports::documents::version_stamp;
use belfry_core::ports::preferences::RecipientRef;
use belfry_core::ports::records::{ListEntry, ListMembership, ListOrder};
use belfry_core::records::{Change, MAX_WRITE_ATTEMPTS, Result, Tracked, contention_error};
use belfry_core::store_deadline;
use belfry_domain::Key;

use super::layout::{Entry, Head, Tombstone, folder_list};
use super::read::keys_of;
use crate::Inboxes;
use crate::{Counts, Folder, MAX_CAPACITY, MAX_PAGE_SIZE, Removal};

/// The default deduplication window, for a message whose own cannot be read.
const TOMBSTONE_LIFETIME: Duration = Duration::from_secs(15 * 24 * 3_600);

/// Decides whether a record that cannot be read is dropped (`Ok`), or fails the repair.
type OnUnreadable = fn(StoreError) -> Result<()>;

fn drop_if_corrupt(error: StoreError) -> Result<()> {
    if matches!(error, StoreError::Corrupt(_)) { Ok(()) } else { Err(error) }
}

impl Inboxes {
    /// Deletes all messages, including those that cannot be decrypted.
    pub async fn clear(&self, recipient: &RecipientRef) -> Result<()> {
        let inbox = recipient.inbox_key();
        self.records.remember(|| Fact::InboxCleared { inbox, at: self.now() }).await?;
        let permit = self.lock(inbox).await;
        self.repair(inbox, drop_if_corrupt).await?;
        drop(permit);
        if let Err(error) = self.convert(recipient).await {
            drop_if_corrupt(error)?;
            self.documents.clear(inbox).await?;
        }
        let lists = Folder::ALL.map(|folder| folder_list(inbox, folder, None));
        // Reading from the oldest also finds a message that moves to the top meanwhile.
        for _ in 0..=2 * MAX_CAPACITY / u32::from(MAX_PAGE_SIZE) {
            let keys = keys_of(&self.merge(&lists, ListOrder::Ascending, None, MAX_PAGE_SIZE).await?);
            if keys.is_empty() && self.head(inbox).await?.version == 0 {
                return Ok(());
            }
            self.update_each(inbox, &keys, |transaction, key| transaction.remove(key, Removal::Deleted)).await?;
            store_deadline::renew();
        }
        Err(contention_error())
    }

    /// Drops the list entries that have no message, and counts the others again.
    pub(super) async fn repair(&self, inbox: Key, on_unreadable: OnUnreadable) -> Result<()> {
        for _ in 0..MAX_WRITE_ATTEMPTS {
            let body = self.records.store.get_records(vec![inbox]).await.pop().transpose()?.unwrap_or_default();
            let stored = self.open(inbox, &body, on_unreadable)?.map(Entry::into_head).unwrap_or_default();
            let mut head = Head { counts: Counts::default(), ..stored.clone() };
            for folder in Folder::ALL {
                self.recount(inbox, folder, &stored, &mut head, on_unreadable).await?;
            }
            if head.counts.total() != stored.counts.total() {
                // A new epoch resets the streams.
                head.version = self.now().0.unsigned_abs().max(head.version + 1);
                head.epoch = head.version;
            }
            if self.commit_with_head(inbox, Change::default(), head, version_stamp(&body).to_vec()).await? {
                return Ok(());
            }
        }
        Err(contention_error())
    }

    async fn recount(
        &self,
        inbox: Key,
        folder: Folder,
        stored: &Head,
        head: &mut Head,
        on_unreadable: OnUnreadable,
    ) -> Result<()> {
        let groups =
            stored.counts.0.iter().filter(|(_, counts)| counts[folder as usize] > 0).map(|(group, _)| Some(group));
        let lists: Vec<Key> = [None].into_iter().chain(groups).map(|group| folder_list(inbox, folder, group)).collect();
        let mut after = None;
        loop {
            let entries = self.merge(&lists, ListOrder::Ascending, after, MAX_PAGE_SIZE).await?;
            if entries.is_empty() {
                return Ok(());
            }
            let mut removals = Vec::new();
            for (entry, body) in entries.iter().zip(self.records.store.get_records(keys_of(&entries)).await) {
                let body = body?;
                match self.open(entry.key, &body, on_unreadable)?.filter(|record| !record.is_placeholder()) {
                    Some(Entry::Item(item)) if item.position == entry.position && item.message.folder() == folder => {
                        head.counts.adjust(&item.message, 1);
                        head.sequence = head.sequence.max(item.position);
                    }
                    Some(_) => {}
                    None => removals.push(self.plan_removal(*entry, &body, &lists)),
                }
            }
            self.records.commit_all(removals).await?;
            store_deadline::renew();
            after = entries.last().copied();
        }
    }

    fn open(&self, key: Key, body: &[u8], on_unreadable: OnUnreadable) -> Result<Option<Entry>> {
        let record = (!body.is_empty()).then(|| self.records.open(key, body)).transpose();
        Ok(record.or_else(|error| on_unreadable(error).map(|()| None))?.map(|record| record.value))
    }

    fn plan_removal(&self, entry: ListEntry, body: &[u8], lists: &[Key]) -> Change {
        let tombstone =
            Entry::Tombstone(Tombstone { until: self.now().plus(TOMBSTONE_LIFETIME), removed: None, is_block: false });
        let mut change = Change::default();
        self.put(&mut change, Tracked { stamp: version_stamp(body).to_vec(), ..Tracked::new(entry.key, tombstone) });
        change.leave_lists(lists.iter().map(|list| ListMembership { list: *list, position: entry.position }));
        change
    }
}
