//! Pages and counts. Their cost depends on the page size and the number of matching groups, not on the inbox's size.

use belfry_core::ports::preferences::RecipientRef;
use belfry_core::ports::records::{ListEntry, ListOrder, ListQuery};
use belfry_core::records::Result;
use belfry_domain::{Key, UnixMs};
use futures::future::try_join_all;

use super::layout::{Entry, Head, Item, folder_list, item_keys};
use crate::Inboxes;
use crate::{Counts, Filter, Folder, MAX_PAGE_SIZE, Message, Page, PageQuery};

impl Head {
    /// Returns the lists that together hold the matching messages, apart from empty ones.
    pub(super) fn lists(&self, inbox: Key, filter: &Filter, folders: &[Folder]) -> Vec<Key> {
        let matching = filter.select(&self.counts);
        let mut lists = Vec::new();
        for &folder in folders.iter().filter(|folder| matching.in_folder(**folder) > 0) {
            if matching.in_folder(folder) == self.counts.in_folder(folder) {
                lists.push(folder_list(inbox, folder, None));
            } else {
                let groups = matching.0.iter().filter(|(_, counts)| counts[folder as usize] > 0);
                lists.extend(groups.map(|(group, _)| folder_list(inbox, folder, Some(group))));
            }
        }
        lists
    }
}

pub(super) fn keys_of(entries: &[ListEntry]) -> Vec<Key> {
    entries.iter().map(|entry| entry.key).collect()
}

impl Inboxes {
    pub(super) async fn head(&self, inbox: Key) -> Result<Head> {
        Ok(self.records.get::<Entry>(inbox).await?.map(|record| record.value.into_head()).unwrap_or_default())
    }

    pub(crate) async fn versions(&self, inboxes: Vec<Key>) -> Vec<Result<u64>> {
        let heads = self.records.get_each::<Entry>(inboxes).await;
        heads.into_iter().map(|head| Ok(head?.map_or(0, |record| record.value.into_head().version))).collect()
    }

    /// Merges the first entries of one inbox's lists.
    pub(super) async fn merge(
        &self,
        lists: &[Key],
        order: ListOrder,
        after: Option<ListEntry>,
        limit: u16,
    ) -> Result<Vec<ListEntry>> {
        let mut reads = Vec::new();
        for &list in lists {
            reads.push(self.records.store.list_records(ListQuery {
                list,
                is_in_one_partition: true,
                order,
                after,
                limit,
            }));
        }
        let mut entries = try_join_all(reads).await?.concat();
        entries.sort_unstable();
        entries.dedup();
        if order == ListOrder::Descending {
            entries.reverse();
        }
        entries.truncate(limit.into());
        Ok(entries)
    }

    /// Returns the newest entries up to and including the position `through`, newest first.
    pub(super) async fn newest(&self, lists: &[Key], through: u32, limit: u16) -> Result<Vec<ListEntry>> {
        let after = ListEntry { position: through, key: Key::from_bytes([u8::MAX; 12]) };
        self.merge(lists, ListOrder::Descending, Some(after), limit).await
    }

    pub(super) async fn items(&self, keys: Vec<Key>) -> Result<Vec<Item>> {
        let records = self.records.get_all::<Entry>(keys).await?;
        Ok(records.iter().filter_map(|record| record.value.item().cloned()).collect())
    }

    /// Returns those of the messages that are in the inbox.
    pub async fn find(&self, recipient: &RecipientRef, ids: &[Key]) -> Result<Vec<Message>> {
        let inbox = self.convert(recipient).await?;
        let messages = self.items(item_keys(inbox, ids)).await?.into_iter().map(|item| item.message);
        Ok(messages.filter(|message| self.now() < message.expires_at).collect())
    }

    /// Returns when the recipient first saw one of the messages.
    pub async fn seen_at(&self, recipient: &RecipientRef, ids: &[Key]) -> Result<Option<UnixMs>> {
        let inbox = self.convert(recipient).await?;
        let records = self.records.get_all::<Entry>(item_keys(inbox, ids)).await?;
        Ok(records.iter().filter_map(|record| record.value.seen_at()).min())
    }

    pub async fn counts(&self, recipient: &RecipientRef, filter: &Filter) -> Result<Counts> {
        let inbox = self.convert(recipient).await?;
        Ok(filter.select(&self.head(inbox).await?.counts))
    }

    pub async fn page(&self, recipient: &RecipientRef, query: &PageQuery) -> Result<Page> {
        let inbox = self.convert(recipient).await?;
        let (page, is_intact) = self.read_page(inbox, query).await?;
        if is_intact {
            return Ok(page);
        }
        self.repair(inbox, Err).await?;
        Ok(self.read_page(inbox, query).await?.0)
    }

    /// Also returns whether every listed record exists.
    async fn read_page(&self, inbox: Key, query: &PageQuery) -> Result<(Page, bool)> {
        let head = self.head(inbox).await?;
        let through = self.resolve_cursor(inbox, &head, query.cursor).await?;
        let mut entries =
            self.newest(&head.lists(inbox, &query.filter, &query.folders), through, query.limit + 1).await?;
        let has_more = entries.len() > query.limit.into();
        entries.truncate(query.limit.into());
        let records = self.records.get_all::<Entry>(keys_of(&entries)).await?;
        let mut messages: Vec<Message> =
            records.iter().filter_map(|record| Some(record.value.item()?.message.clone())).collect();
        let now = self.now();
        messages.retain(|message| {
            now < message.expires_at
                && query.folders.contains(&message.folder())
                && query.filter.matches(&message.group)
        });
        let page = Page {
            messages,
            next_cursor: entries.last().filter(|_| has_more).map(|entry| entry.position.into()),
            unread: query.filter.select(&head.counts).unread(),
            version: head.version,
        };
        Ok((page, records.iter().filter(|record| !record.value.is_placeholder()).count() == entries.len()))
    }

    /// Returns the position at which a page starts. A cursor is a position, or a version if it came from a document.
    async fn resolve_cursor(&self, inbox: Key, head: &Head, cursor: Option<u64>) -> Result<u32> {
        let Some(cursor) = cursor else { return Ok(head.sequence) };
        if let Ok(position) = u32::try_from(cursor) {
            return Ok(position.saturating_sub(1));
        }
        let lists = head.lists(inbox, &Filter::default(), &Folder::ALL);
        let converted = self.items(keys_of(&self.newest(&lists, head.converted, MAX_PAGE_SIZE).await?)).await?;
        Ok(converted.iter().find(|item| item.added < cursor).map_or(0, |item| item.position))
    }
}
