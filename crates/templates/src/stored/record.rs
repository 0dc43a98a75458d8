//! A template's record: its history and which version is live. It is one document, so every change is atomic.

use belfry_core::crypto::vault::Document;
use belfry_domain::{ChannelKind, UnixMs};
use serde::{Deserialize, Serialize};

/// Maximum number of versions in a template's history.
pub const MAX_VERSIONS: usize = 50;
/// Maximum total size of the versions in a template's history. The live and the newest version are kept regardless.
const MAX_HISTORY_BYTES: usize = 16 * 1024 * 1024;
/// Maximum number of publications in a template's history.
const MAX_PUBLICATIONS: usize = 100;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct VersionEntry {
    pub version: String,
    /// The dashboard user's name or the API key's id.
    pub author: String,
    pub created_at: UnixMs,
    /// The approximate size of the stored version.
    pub bytes: usize,
}

/// A change of the live version.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Publication {
    /// `None` if the template was unpublished.
    pub version: Option<String>,
    pub author: String,
    pub at: UnixMs,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct TemplateRecord {
    pub name: String,
    /// The description of the newest version.
    pub description: String,
    /// The channels of the newest version.
    pub channels: Vec<ChannelKind>,
    pub live: Option<VersionEntry>,
    /// Most recently saved first.
    pub versions: Vec<VersionEntry>,
    /// Newest first.
    pub publications: Vec<Publication>,
}

/// The only part of a [`TemplateRecord`] that nodes cache.
#[derive(Serialize, Deserialize)]
pub(super) struct LivePointer {
    pub live: Option<VersionEntry>,
}

impl Document for TemplateRecord {
    fn retain_until(&self) -> Option<UnixMs> {
        None
    }
}

impl Document for LivePointer {
    fn retain_until(&self) -> Option<UnixMs> {
        None
    }
}

impl TemplateRecord {
    #[must_use]
    pub fn live_version(&self) -> Option<&str> {
        self.live.as_ref().map(|entry| entry.version.as_str())
    }

    #[must_use]
    pub fn latest_version(&self) -> Option<&str> {
        self.versions.first().map(|entry| entry.version.as_str())
    }

    #[must_use]
    pub fn find(&self, version: &str) -> Option<&VersionEntry> {
        self.versions.iter().find(|entry| entry.version == version)
    }

    /// Returns the newest version if it was never published.
    #[must_use]
    pub fn draft(&self) -> Option<&VersionEntry> {
        self.versions.first().filter(|entry| !self.was_published(entry))
    }

    fn was_published(&self, entry: &VersionEntry) -> bool {
        self.publications.iter().any(|publication| publication.version.as_ref() == Some(&entry.version))
    }

    /// Makes a version the newest, and returns the entries that were pruned from the history. A version that is saved
    /// again keeps its original entry.
    pub(super) fn add(&mut self, entry: VersionEntry) -> Vec<VersionEntry> {
        let existing_index = self.versions.iter().position(|existing_entry| existing_entry.version == entry.version);
        let entry = existing_index.map_or(entry, |index| self.versions.remove(index));
        self.versions.insert(0, entry);
        let mut pruned_entries = Vec::new();
        while let Some(index) = self.next_index_to_prune() {
            pruned_entries.push(self.versions.remove(index));
        }
        pruned_entries
    }

    /// Returns the index of the version to drop, or `None` if the history is within its limits. Prefers the oldest that
    /// was never published, so that frequent drafts do not displace the versions to roll back to. The newest few are
    /// dropped last, since editors may be using them.
    fn next_index_to_prune(&self) -> Option<usize> {
        const RECENT_VERSIONS: usize = 5;
        let total_bytes: usize = self.versions.iter().map(|entry| entry.bytes).sum();
        if self.versions.len() <= MAX_VERSIONS && total_bytes <= MAX_HISTORY_BYTES {
            return None;
        }
        let candidates = self.versions.iter().enumerate().skip(1);
        candidates
            .filter(|(_, entry)| self.live_version() != Some(entry.version.as_str()))
            .max_by_key(|(index, entry)| (*index >= RECENT_VERSIONS, !self.was_published(entry), *index))
            .map(|(index, _)| index)
    }

    /// Sets the live version and records the publication. Does nothing if the live version would not change.
    pub(super) fn set_live(&mut self, live: Option<VersionEntry>, author: &str, at: UnixMs) {
        if self.live == live {
            return;
        }
        let version = live.as_ref().map(|entry| entry.version.clone());
        self.publications.insert(0, Publication { version, author: author.to_owned(), at });
        self.publications.truncate(MAX_PUBLICATIONS);
        self.live = live;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn entry(number: usize, bytes: usize) -> VersionEntry {
        VersionEntry { version: number.to_string(), author: "ada".into(), created_at: UnixMs(0), bytes }
    }

    #[test]
    fn drafts_do_not_displace_published_versions() {
        let mut record = TemplateRecord::default();
        for number in 0..200 {
            record.add(entry(number, 1));
            if number < 3 {
                record.set_live(Some(entry(number, 1)), "ada", UnixMs(0));
            }
        }
        assert_eq!((record.versions.len(), record.latest_version()), (MAX_VERSIONS, Some("199")));
        assert!(["0", "1", "2"].iter().all(|version| record.find(version).is_some()) && record.find("3").is_none());
    }

    #[test]
    fn large_versions_are_pruned_by_size_except_the_live_and_the_newest() {
        let mut record = TemplateRecord::default();
        record.add(entry(0, MAX_HISTORY_BYTES));
        record.set_live(Some(entry(0, MAX_HISTORY_BYTES)), "ada", UnixMs(0));
        assert_eq!(record.add(entry(1, 1)), []);
        assert_eq!(record.add(entry(2, 1)), [entry(1, 1)]);
    }
}
