//! Marks all matching messages, newest first. The request does the first page, and leaves the rest to the worker.

use belfry_core::ports::preferences::RecipientRef;
use belfry_core::records::{Record as _, Result, Tracked};
use belfry_domain::Key;
use belfry_domain::inbox::MessageState;
use serde::{Deserialize, Serialize};

use super::layout::{Entry, Item, Tombstone, child_key, item_key};
use super::read::keys_of;
use crate::Inboxes;
use crate::{Filter, Folder, MAX_PAGE_SIZE, SeenRecorder};

pub struct MarkAllRequest {
    pub filter: Filter,
    /// Read or archived.
    pub state: MessageState,
    /// The newest message to mark.
    pub up_to: Option<Key>,
    /// A message of any other brand or app counts as unknown for `up_to`.
    pub scope: Filter,
    /// Leaves out what has arrived or changed since this [version](Inboxes::version).
    pub as_of: Option<u64>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MarkAllResult {
    pub unread: u32,
    pub is_finished: bool,
}

#[derive(Clone, Serialize, Deserialize)]
pub(super) struct MarkAll {
    inbox: Key,
    filter: Filter,
    state: MessageState,
    /// The inbox's version at the request.
    version: u64,
    /// The newest position that remains.
    through: u32,
}

impl MarkAll {
    fn folders(&self) -> &'static [Folder] {
        if self.state == MessageState::Archived { &[Folder::Unread, Folder::Read] } else { &[Folder::Unread] }
    }

    /// Leaves out what has arrived, or was marked as unread, since the request.
    fn covers(&self, item: &Item) -> bool {
        let message = &item.message;
        let version = if message.state == MessageState::Unread { message.version } else { item.added };
        version <= self.version && self.folders().contains(&message.folder()) && self.filter.matches(&message.group)
    }
}

impl Inboxes {
    /// Returns a number that grows with every change to the inbox.
    pub async fn version(&self, recipient: &RecipientRef) -> Result<u64> {
        Ok(self.head(self.convert(recipient).await?).await?.version)
    }

    /// Returns `None` if the inbox does not know the message `up_to`.
    pub async fn mark_all(
        &self,
        recipient: &RecipientRef,
        request: MarkAllRequest,
        seen: &dyn SeenRecorder,
    ) -> Result<Option<MarkAllResult>> {
        let inbox = self.convert(recipient).await?;
        let bound = request.up_to.map(|id| item_key(inbox, id));
        let snapshot = self.begin(inbox, bound.as_slice()).await?;
        let version = request.as_of.unwrap_or(snapshot.head.version);
        let through = match bound.map(|key| snapshot.get(key)) {
            None => snapshot.head.sequence,
            Some(Some(Entry::Item(item))) if request.scope.matches(&item.message.group) => item.position,
            Some(Some(Entry::Tombstone(Tombstone { removed: Some(removed), .. })))
                if request.scope.matches_scope(removed.brand.as_deref(), removed.app.as_deref()) =>
            {
                // If the inbox has been empty since, all of its messages are newer.
                if removed.version < snapshot.head.epoch { 0 } else { removed.position }
            }
            Some(_) => return Ok(None),
        };
        let job = MarkAll { inbox, filter: request.filter, state: request.state, version, through };
        let (unread, rest) = self.mark_page(job, seen).await?;
        let is_finished = rest.is_none();
        if let Some(rest) = rest.map(Entry::MarkAll) {
            let key = child_key(inbox, "inbox mark all", &[&rest.encode()]);
            // A conflict means that the same job is already stored.
            self.replace(Tracked::new(key, rest.clone()), Some(rest)).await?;
        }
        Ok(Some(MarkAllResult { unread, is_finished }))
    }

    /// Marks one page, and returns the unread count and what remains.
    pub(super) async fn mark_page(&self, job: MarkAll, seen: &dyn SeenRecorder) -> Result<(u32, Option<MarkAll>)> {
        let lists = self.head(job.inbox).await?.lists(job.inbox, &job.filter, job.folders());
        let mut entries = self.newest(&lists, job.through, MAX_PAGE_SIZE + 1).await?;
        let next = entries.get(usize::from(MAX_PAGE_SIZE)).copied();
        entries.truncate(MAX_PAGE_SIZE.into());
        let keys = keys_of(&entries);
        let mut unseen = self.items(keys.clone()).await?;
        unseen.retain(|item| job.covers(item) && item.message.state == MessageState::Unread);
        seen.record_seen(unseen.iter().map(|item| item.message.delivery).collect()).await?;
        let update = self.update_each(job.inbox, &keys, |transaction, key| {
            if transaction.item(key).is_some_and(|item| job.covers(item)) {
                transaction.edit(key, |message| message.set_state(job.state));
            }
        });
        Ok((update.await?, next.map(|entry| MarkAll { through: entry.position, ..job })))
    }
}
