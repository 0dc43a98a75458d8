//! The stored records, with their keys, lists and due times. The serde names are the stored format.

use std::collections::BTreeSet;
use std::time::Duration;

use belfry_core::ports::deliveries::Owner;
use belfry_core::ports::records::{Due, ListMembership, WorkQueue};
use belfry_core::records::{Index, JsonRecord};
use belfry_domain::inbox::MessageSources;
use belfry_domain::{Key, KeyKind, UnixMs, derive_key};
use serde::{Deserialize, Serialize};

use super::collapse::Newest;
use super::mark_all::MarkAll;
use super::stored_item::StoredItem;
use super::withdrawal::Withdrawal;
use crate::{Counts, Folder, Group, Message, Removal};

/// A stream that resumes within this time receives every `removed` event.
pub(super) const MIN_TOMBSTONE_LIFETIME: Duration = Duration::from_secs(3_600);

#[derive(Clone, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Entry {
    Head(Head),
    #[serde(rename = "i")]
    Item(Box<Item>),
    #[serde(rename = "t")]
    Tombstone(Tombstone),
    MarkAll(MarkAll),
    Withdrawal(Withdrawal),
    #[serde(rename = "n")]
    Newest(Newest),
}

impl JsonRecord for Entry {}

/// Stored under the inbox's own key, for as long as the inbox has a message.
#[derive(Clone, Default, Serialize, Deserialize)]
pub(super) struct Head {
    /// The first version since the inbox was last empty.
    pub epoch: u64,
    /// Increases with every transaction, to at least the time in milliseconds. Streams use it as the event id.
    pub version: u64,
    /// The last list position that was given out.
    pub sequence: u32,
    /// The version of the last removal.
    pub removed: u64,
    /// The last position of the messages that were converted with their versions.
    pub converted: u32,
    pub counts: Counts,
}

/// A message with its place in an inbox.
#[derive(Clone, Serialize, Deserialize)]
#[serde(from = "StoredItem", into = "StoredItem")]
pub(super) struct Item {
    pub inbox: Key,
    pub message: Message,
    /// With the [`withdrawal_key`] of each source.
    pub sources: MessageSources,
    pub retry_until: UnixMs,
    pub position: u32,
    /// The version at which it got its position.
    pub added: u64,
    /// `None` until the first change. Streams find such a message in the unread folder.
    pub edit: Option<Edit>,
    /// When the recipient first changed it.
    pub seen_at: Option<UnixMs>,
}

/// A record's entry in its inbox's [`edit_list`].
#[derive(Clone, Copy, Serialize, Deserialize)]
pub(super) struct Edit {
    #[serde(rename = "l")]
    pub list: Key,
    #[serde(rename = "p")]
    pub position: u32,
}

/// Takes a message's place, so that a repeated delivery adds nothing.
#[derive(Clone, Serialize, Deserialize)]
pub(super) struct Tombstone {
    #[serde(rename = "u")]
    pub until: UnixMs,
    /// `None` if the message never arrived, or could not be read.
    #[serde(rename = "r", skip_serializing_if = "Option::is_none")]
    pub removed: Option<RemovedItem>,
    /// Whether the message was withdrawn before it arrived.
    #[serde(rename = "b", default, skip_serializing_if = "std::ops::Not::not")]
    pub is_block: bool,
}

#[derive(Clone, Serialize, Deserialize)]
pub(super) struct RemovedItem {
    #[serde(rename = "i")]
    pub id: Key,
    #[serde(rename = "r")]
    pub reason: Removal,
    /// `None` if it is unknown.
    #[serde(rename = "b", skip_serializing_if = "Option::is_none")]
    pub brand: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub app: Option<String>,
    #[serde(rename = "p")]
    pub position: u32,
    #[serde(rename = "v")]
    pub version: u64,
    #[serde(rename = "e")]
    pub edit: Edit,
    #[serde(rename = "o", skip_serializing_if = "Option::is_none")]
    pub seen_at: Option<UnixMs>,
}

impl Entry {
    pub fn item(&self) -> Option<&Item> {
        if let Self::Item(item) = self { Some(item) } else { None }
    }

    pub fn seen_at(&self) -> Option<UnixMs> {
        if let Self::Tombstone(tombstone) = self { tombstone.removed.as_ref()?.seen_at } else { self.item()?.seen_at }
    }

    /// Whether it stands for a message whose list entries are unknown, so that some may remain.
    pub fn is_placeholder(&self) -> bool {
        matches!(self, Self::Tombstone(Tombstone { removed: None, is_block: false, .. }))
    }

    pub fn into_head(self) -> Head {
        if let Self::Head(head) = self { head } else { Head::default() }
    }

    pub fn index(&self) -> Index {
        let mut lists = BTreeSet::new();
        let edit = match self {
            Self::Item(item) => {
                let keys = [None, Some(&item.message.group)]
                    .map(|group| folder_list(item.inbox, item.message.folder(), group));
                lists.extend(keys.map(|list| ListMembership { list, position: item.position }));
                lists.extend(item.sources.keys.iter().map(|source| ListMembership { list: *source, position: 0 }));
                item.edit
            }
            Self::Tombstone(tombstone) => tombstone.removed.as_ref().map(|removed| removed.edit),
            Self::Head(_) | Self::MarkAll(_) | Self::Withdrawal(_) | Self::Newest(_) => None,
        };
        lists.extend(edit.map(|Edit { list, position }| ListMembership { list, position }));
        Index { lists, ..Index::default() }
    }

    pub fn due(&self, now: UnixMs) -> Option<Due> {
        let at = match self {
            Self::Head(_) => return None,
            Self::Item(item) => item.message.snoozed_until.into_iter().fold(item.message.expires_at, UnixMs::min),
            Self::Tombstone(tombstone) => tombstone.until,
            Self::Newest(newest) => newest.until,
            Self::MarkAll(_) => now,
            Self::Withdrawal(withdrawal) => withdrawal.due_at(now),
        };
        Some(Due { queue: WorkQueue::Inbox, at })
    }
}

/// Derives a key in the partition of `parent`.
pub(super) fn child_key(parent: Key, kind: &str, parts: &[&[u8]]) -> Key {
    let prefix: [&[u8]; 2] = [kind.as_bytes(), parent.as_bytes()];
    derive_key(KeyKind::Document, &[&prefix, parts].concat()).in_partition_of(parent)
}

pub(super) fn item_key(inbox: Key, id: Key) -> Key {
    child_key(inbox, "inbox item", &[id.as_bytes()])
}

pub(super) fn item_keys(inbox: Key, ids: &[Key]) -> Vec<Key> {
    ids.iter().map(|id| item_key(inbox, *id)).collect()
}

/// The messages in a folder, of one group or of all, in order of arrival.
pub(super) fn folder_list(inbox: Key, folder: Folder, group: Option<&Group>) -> Key {
    let names = group.map(|group| [group.brand.as_deref().unwrap_or_default(), &group.class, group.category()]);
    let [brand, class, category] = names.unwrap_or_default().map(str::as_bytes);
    let app = group.and_then(|group| group.app.as_deref()).map(str::as_bytes);
    child_key(inbox, "inbox folder", &[&[&[folder as u8], brand, class, category], app.as_slice()].concat())
}

/// The changed and removed messages, in order of their last change.
pub(super) fn edit_list(inbox: Key, head: &Head) -> Key {
    child_key(inbox, "inbox edits", &[&head.epoch.to_be_bytes()])
}

/// The key of a source's withdrawal, and of the list of its messages in all inboxes.
pub(super) fn withdrawal_key(owner: &Owner, source: Key) -> Key {
    owner.document_key("inbox withdrawal", &[&source.to_string()])
}
