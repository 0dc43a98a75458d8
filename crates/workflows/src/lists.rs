//! The keys of lists and counter groups, and paging through lists.

use std::fmt;
use std::str::FromStr;

use belfry_core::generation::is_resettable;
use belfry_core::ports::deliveries::Owner;
use belfry_core::ports::records::{ListEntry, ListMembership, ListOrder, ListQuery, RecordWrite, Transaction};
use belfry_core::records::{Records, Result};
use belfry_domain::key::ParseIdError;
use belfry_domain::workflow::{TriggerId, recipient_partition};
use belfry_domain::{Key, KeyKind, UnixMs, derive_key};
use serde::{Deserialize, Serialize};

/// Maximum number of items in a page.
pub const MAX_PAGE_SIZE: u16 = 128;

/// The position after which the next page starts. Its text form is opaque.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Cursor(u32, Key);

impl Cursor {
    /// Starts a list of [`oldest_first`] entries at this time.
    pub(crate) fn oldest_first_from(at: UnixMs) -> Self {
        Self(unix_seconds(at), Key::from_bytes([0; 12]))
    }

    /// Starts a list of [`newest_first`] entries at the second of this time.
    pub(crate) fn newest_first_from(at: UnixMs) -> Self {
        // A time beyond the positions' range is later than every entry.
        Self(u32::MAX - u32::try_from(at.0.max(0) / 1000).unwrap_or(u32::MAX), Key::from_bytes([0; 12]))
    }
}

impl fmt::Display for Cursor {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{}-{}", self.0, self.1)
    }
}

impl FromStr for Cursor {
    type Err = ParseIdError;

    fn from_str(text: &str) -> std::result::Result<Self, ParseIdError> {
        let (position, key) = text.split_once('-').ok_or(ParseIdError)?;
        Ok(Self(position.parse().map_err(|_| ParseIdError)?, key.parse()?))
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Page<T> {
    pub items: Vec<T>,
    /// `None` on the last page.
    pub next_cursor: Option<Cursor>,
}

/// Identifies an ordered list of records in the store, which serves as a secondary index.
#[derive(Clone, Copy)]
pub(crate) struct List {
    pub key: Key,
    is_in_one_partition: bool,
}

/// Selects one of the lists of [`List::waiting_triggers`].
#[derive(Clone, Copy)]
pub(crate) enum Waiting<'a> {
    /// Those for topics or for several recipients.
    Everyone,
    /// Those of `Everyone` that are in this list of a cancel key.
    CancelKey(List),
    /// Those for this recipient alone.
    Person(&'a str),
}

impl List {
    pub const fn across_partitions(key: Key) -> Self {
        Self { key, is_in_one_partition: false }
    }

    pub const fn runs_of_trigger(trigger: TriggerId) -> Self {
        Self::across_partitions(trigger.0)
    }

    pub fn runs_of_recipient(owner: &Owner, recipient: &str) -> Self {
        let key = owner.document_key("recipient runs", &[recipient]).in_partition_of(recipient_partition(recipient));
        Self { key, is_in_one_partition: true }
    }

    pub fn runs_awaiting_events(owner: &Owner, workflow: &str, recipient: &str) -> Self {
        let key =
            owner.document_key("awaiting runs", &[workflow, recipient]).in_partition_of(recipient_partition(recipient));
        Self { key, is_in_one_partition: true }
    }

    /// The triggers whose runs an earlier release left out of [`Self::runs_awaiting_events`].
    pub fn unindexed_triggers(owner: &Owner, workflow: &str) -> Self {
        Self::across_partitions(owner.document_key("unindexed triggers", &[workflow]))
    }

    pub fn step_data_of_recipient(owner: &Owner, recipient: &str) -> Self {
        let key = owner.document_key("step data", &[recipient]).in_partition_of(recipient_partition(recipient));
        Self { key, is_in_one_partition: true }
    }

    pub fn step_data_of_trigger(trigger: TriggerId) -> Self {
        Self::across_partitions(derive_key(KeyKind::Document, &[b"trigger step data", trigger.0.as_bytes()]))
    }

    /// Every owner's runs, by the time of their last notification. Kept only in a separate record store.
    pub fn runs_by_last_send() -> Self {
        Self::across_partitions(derive_key(KeyKind::Document, &[b"runs by last send"]))
    }

    pub fn failed_runs(owner: &Owner) -> Self {
        Self::across_partitions(owner.document_key("failed runs", &[]))
    }

    pub fn triggers_of_workflow(owner: &Owner, workflow: &str) -> Self {
        Self::across_partitions(owner.document_key("workflow triggers", &[workflow]))
    }

    /// All triggers of an environment that can be reset, including those of deleted workflows.
    pub fn resettable_triggers(owner: &Owner) -> Option<Self> {
        is_resettable(&owner.environment).then(|| Self::across_partitions(owner.document_key("triggers", &[])))
    }

    pub fn triggers_with_cancel_key(owner: &Owner, workflow: &str, cancel_key: &str) -> Self {
        Self::across_partitions(owner.document_key("cancel key", &[workflow, cancel_key]))
    }

    /// The triggers with `start_at` that have yet to create some of their runs.
    pub fn waiting_triggers(owner: &Owner, scope: Waiting<'_>) -> Self {
        Self::across_partitions(match scope {
            Waiting::Everyone => owner.document_key("waiting triggers", &[]),
            Waiting::CancelKey(list) => owner.document_key("waiting triggers with key", &[&list.key.to_string()]),
            Waiting::Person(id) => owner.document_key("waiting triggers of person", &[id]),
        })
    }

    /// The other triggers that have yet to create some of their runs.
    pub fn unfinished_fan_outs(owner: &Owner) -> Self {
        Self::across_partitions(owner.document_key("unfinished fan-outs", &[]))
    }

    /// The events about ended runs that a sink has yet to receive.
    pub fn run_events(sink: &str) -> Self {
        Self::across_partitions(derive_key(KeyKind::Document, &[b"run events", sink.as_bytes()]))
    }

    /// The triggers whose actor or only recipient is this person.
    pub fn triggers_of_person(owner: &Owner, recipient: &str) -> Self {
        Self::across_partitions(owner.document_key("person triggers", &[recipient]))
    }

    /// The triggers that have the address with this hash in their Cc or Bcc.
    pub fn triggers_with_copy(owner: &Owner, address_hash: &str) -> Self {
        Self::across_partitions(owner.document_key("copied triggers", &[address_hash]))
    }

    /// The triggers whose actor this person was until they were erased.
    pub fn triggers_of_erased_actor(owner: &Owner, actor: &str) -> Self {
        Self::across_partitions(owner.document_key("erased actor triggers", &[actor]))
    }
}

/// Returns the entry in `list` for a record with timestamp `at`. The entries sort newest first, with a resolution of
/// one second.
pub(crate) fn newest_first(list: Key, at: UnixMs) -> ListMembership {
    ListMembership { list, position: u32::MAX - unix_seconds(at) }
}

pub(crate) fn oldest_first(list: Key, at: UnixMs) -> ListMembership {
    ListMembership { list, position: unix_seconds(at) }
}

fn unix_seconds(at: UnixMs) -> u32 {
    u32::try_from(at.0 / 1000).unwrap_or(0)
}

/// Returns the key of the group that holds a workflow's per-step counters. All versions of the workflow share it.
pub(crate) fn step_counter_group(owner: &Owner, workflow: &str) -> Key {
    owner.document_key("workflow steps", &[workflow])
}

/// Returns the first page of a list that the caller empties. If more pages follow, also removes the page's entries
/// whose records were deleted as unreadable, because a page of those would hide the rest for good.
pub(crate) async fn first_page_to_erase(records: &Records, list: List) -> Result<Page<Key>> {
    let page = list_keys(records, list, None, MAX_PAGE_SIZE).await?;
    if page.next_cursor.is_some() {
        let is_in_one_partition = list.is_in_one_partition;
        let query = ListQuery {
            list: list.key,
            is_in_one_partition,
            order: ListOrder::Ascending,
            after: None,
            limit: MAX_PAGE_SIZE,
        };
        // With an empty stamp, the write conflicts if the record exists.
        let remove_if_absent = |ListEntry { position, key }| {
            let leave_lists = vec![ListMembership { list: list.key, position }];
            let write =
                RecordWrite { key, expected_stamp: vec![], body: vec![], due: None, leave_lists, join_lists: vec![] };
            Transaction { writes: vec![write], counters: vec![] }
        };
        let removals = records.store.list_records(query).await?.into_iter().map(remove_if_absent).collect();
        records.store.commit_records(removals).await?;
    }
    Ok(page)
}

/// Returns the keys of the next records in a list.
pub(crate) async fn list_keys(records: &Records, list: List, after: Option<Cursor>, limit: u16) -> Result<Page<Key>> {
    let limit = limit.clamp(1, MAX_PAGE_SIZE);
    let query = ListQuery {
        list: list.key,
        is_in_one_partition: list.is_in_one_partition,
        order: ListOrder::Ascending,
        after: after.map(|Cursor(position, key)| ListEntry { position, key }),
        limit: limit + 1,
    };
    let mut entries = records.store.list_records(query).await?;
    let has_more = entries.len() > usize::from(limit);
    entries.truncate(limit.into());
    let next_cursor = entries.last().filter(|_| has_more).map(|entry| Cursor(entry.position, entry.key));
    Ok(Page { items: entries.into_iter().map(|entry| entry.key).collect(), next_cursor })
}
