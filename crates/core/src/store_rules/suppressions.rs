//! Suppression list logic shared by both stores. The list is ordered newest first by a sort key: the start time as 15
//! digits, followed by the id's hex digits.

use std::collections::BTreeSet;

use belfry_domain::UnixMs;

use super::devices::sortable_time;
use crate::ports::suppressions::{
    OnConflict, SuppressionEntry, SuppressionEntryPage, SuppressionId, UNKNOWN_PERSON, is_cursor,
};

#[must_use]
pub fn sort_key(since: UnixMs, id: SuppressionId) -> String {
    format!("{}{}{}", sortable_time(since), id.address_key, id.rule_key)
}

/// Returns `text` if it is a well-formed list cursor.
#[must_use]
pub fn parse_cursor(text: &str) -> Option<&str> {
    is_cursor(text).then_some(text)
}

/// Further people at one address are recorded as unknown.
const MAX_PEOPLE: usize = 16;

#[must_use]
pub fn people_of_both(existing: &SuppressionEntry, new_entry: &SuppressionEntry) -> BTreeSet<String> {
    let mut people = &existing.people | &new_entry.people;
    if people.len() > MAX_PEOPLE {
        people.clone_from(&existing.people);
        people.insert(UNKNOWN_PERSON.to_owned());
    } else if !people.is_empty() && (existing.people.is_empty() || new_entry.people.is_empty()) {
        people.insert(UNKNOWN_PERSON.to_owned());
    }
    people
}

/// Returns the entry to store in place of `existing`. If that is still in effect, its start and its people stay.
#[must_use]
pub fn merge_entry(
    existing: Option<&SuppressionEntry>,
    new_entry: &SuppressionEntry,
    on_conflict: OnConflict,
) -> SuppressionEntry {
    let expiry_of = |entry: &SuppressionEntry| entry.until.unwrap_or(UnixMs(i64::MAX));
    let Some(active) = existing.filter(|entry| !entry.is_expired(new_entry.since)) else { return new_entry.clone() };
    let keeps_active = on_conflict == OnConflict::KeepLonger && expiry_of(active) > expiry_of(new_entry);
    let kept = if keeps_active { active } else { new_entry };
    SuppressionEntry { since: active.since, people: people_of_both(active, new_entry), ..kept.clone() }
}

/// Builds a page from entries that are sorted and paired with their sort keys. `None` stands for an unreadable entry,
/// which takes up its place so that the cursor moves past it.
#[must_use]
pub fn build_page(mut entries: Vec<(String, Option<SuppressionEntry>)>, limit: usize) -> SuppressionEntryPage {
    let has_more = entries.len() > limit;
    entries.truncate(limit);
    let next_cursor = if has_more { entries.last().map(|(key, _)| key.clone()) } else { None };
    SuppressionEntryPage { entries: entries.into_iter().filter_map(|(_, entry)| entry).collect(), next_cursor }
}
