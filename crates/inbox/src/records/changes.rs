//! Finds what has changed since a version. New messages are at the top of the unread folder, and all other changes at
//! the top of the edit list.

use std::collections::BTreeMap;

use belfry_core::ports::preferences::RecipientRef;
use belfry_core::records::Result;
use belfry_domain::Key;

use super::layout::{Entry, Head, MIN_TOMBSTONE_LIFETIME, edit_list, folder_list};
use super::read::keys_of;
use crate::Inboxes;
use crate::{Changes, Event, Filter, Folder, Removal, StreamPosition};

/// The sizes of the reads from one list. A stream that is further behind is reset.
const READ_SIZES: [u16; 4] = [2, 16, 128, 256];

/// Changes by sequence number.
type Events = BTreeMap<u32, LastChange>;

struct LastChange {
    sequence: u32,
    version: u64,
    brand: Option<String>,
    app: Option<String>,
    event: Event,
}

fn last_change(entry: Entry) -> Option<LastChange> {
    match entry {
        Entry::Item(item) => {
            let sequence = item.edit.map_or(item.position, |edit| edit.position);
            let version = item.message.version;
            let brand = item.message.group.brand.clone();
            let app = item.message.group.app.clone();
            let event = match item.message.snoozed_until {
                Some(_) => Event::Removed { id: item.message.id, reason: Removal::Snoozed },
                None => Event::Message(item.message.into()),
            };
            Some(LastChange { sequence, version, brand, app, event })
        }
        Entry::Tombstone(tombstone) => tombstone.removed.map(|removed| LastChange {
            sequence: removed.edit.position,
            version: removed.version,
            brand: removed.brand,
            app: removed.app,
            event: Event::Removed { id: removed.id, reason: removed.reason },
        }),
        Entry::Head(_) | Entry::MarkAll(_) | Entry::Withdrawal(_) | Entry::Newest(_) => None,
    }
}

impl Head {
    /// Whether the inbox was emptied after `since`, or the store has lost the writes that led there.
    fn has_diverged_from(&self, since: StreamPosition) -> bool {
        let is_other_head = |(epoch, sequence)| epoch != self.epoch || sequence > self.sequence;
        since.version != 0
            && (!(self.epoch..=self.version).contains(&since.version) || since.head.is_some_and(is_other_head))
    }
}

impl Inboxes {
    /// Returns what has changed after `since` among the messages of the filter's brands and app. Without `since`, it
    /// returns only the current position.
    pub async fn changes(
        &self,
        recipient: &RecipientRef,
        since: Option<StreamPosition>,
        filter: &Filter,
    ) -> Result<Changes> {
        let inbox = recipient.inbox_key();
        let known_head = since.and_then(|since| since.head);
        if known_head.is_none() {
            self.convert(recipient).await?;
        }
        let head = self.head(inbox).await?;
        let position = StreamPosition { version: head.version, head: Some((head.epoch, head.sequence)) };
        let since = since.unwrap_or(position);
        let mut is_reset = head.has_diverged_from(since);
        let after = if is_reset { 0 } else { since.version };
        let mut events = Events::new();
        if after < head.version {
            let lists = [folder_list(inbox, Folder::Unread, None), edit_list(inbox, &head)];
            let [added, edited] = lists.map(|list| self.read_events(inbox, list, &head, after));
            for (found, is_complete) in <[_; 2]>::from(futures::try_join!(added, edited)?) {
                events.extend(found);
                is_reset |= !is_complete;
            }
        }
        is_reset |= match known_head {
            // A sequence number was given out again, so its first write is lost.
            Some((_, sequence)) => events.keys().next().is_some_and(|first| *first <= sequence),
            // The tombstones of removals since then may have expired.
            None => (1..head.removed.min(self.now().minus(MIN_TOMBSTONE_LIFETIME).0.unsigned_abs())).contains(&after),
        };
        events.retain(|_, change| filter.matches_scope(change.brand.as_deref(), change.app.as_deref()));
        let mut events: Vec<_> = events.into_values().map(|change| (change.version, change.event)).collect();
        // A stream that breaks within a transaction's events must resume before all of them.
        for index in 1..events.len() {
            if events[index - 1].0 == events[index].0 {
                events[index - 1].0 -= 1;
            }
        }
        Ok(Changes { is_reset, events, unread: filter.select(&head.counts).unread(), position })
    }

    /// Reads a list's changes between the version `after` and `head`. Also returns whether it has reached `after`.
    async fn read_events(&self, inbox: Key, list: Key, head: &Head, after: u64) -> Result<(Events, bool)> {
        let is_edit_list = list == edit_list(inbox, head);
        let mut events = Events::new();
        let mut through = head.sequence;
        for limit in READ_SIZES {
            let entries = self.newest(&[list], through, limit).await?;
            for record in self.records.get_all::<Entry>(keys_of(&entries)).await? {
                let added = record.value.item().filter(|_| !is_edit_list).map(|item| item.added);
                let Some(change) = last_change(record.value) else { continue };
                if added.unwrap_or(change.version) <= after {
                    return Ok((events, true));
                }
                // A change after `head` belongs to the next call.
                if change.version <= head.version {
                    events.insert(change.sequence, change);
                }
            }
            let Some(last) = entries.get(usize::from(limit) - 1) else { return Ok((events, true)) };
            through = last.position.saturating_sub(1);
        }
        Ok((events, false))
    }
}
