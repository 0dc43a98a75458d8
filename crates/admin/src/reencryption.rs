//! Re-encrypts the store page by page, and counts the records that need each key. Works on bytes, so it covers every
//! kind of record (see `docs/decisions/formats.md#key-rotation-re-encrypts-bytes`).

use std::collections::BTreeMap;
use std::fmt;
use std::str::FromStr;
use std::sync::Arc;
use std::time::Duration;

use belfry_core::crypto::links::KeyId;
use belfry_core::crypto::snapshots::is_unencrypted;
use belfry_core::crypto::vault::Vault;
use belfry_core::document_cache::is_change_index;
use belfry_core::history_usage::PairedDatabase;
use belfry_core::ports::StoreError;
use belfry_core::ports::clock::Clock;
use belfry_core::ports::documents::{DocumentPart, version_stamp};
use belfry_core::ports::installation::InstallationStore;
use belfry_core::ports::raw::{Collection, RawEntry, RawValue, ScanCursor};
use belfry_core::ports::records::RecordStore;
use belfry_domain::Key;
use futures::future::try_join_all;

use crate::Result;
use crate::heartbeat::{Heartbeat, heartbeat_keys};

const PAGE_SIZE: u16 = 128;
const SNAPSHOT_PAGE_SIZE: u16 = 8;
/// Limits the memory that a page takes, because a template version can have megabytes.
const MAX_CONCURRENT_REWRITES: usize = 32;
/// A node whose heartbeat is older than this has stopped.
const MAX_HEARTBEAT_AGE: Duration = Duration::from_secs(30);

#[derive(Clone, Copy, Debug, Default)]
pub struct Options {
    /// Only count.
    pub dry_run: bool,
    /// Delete the records of this key that cannot be decrypted.
    pub delete_unreadable: Option<KeyId>,
}

/// A position in a pass over all collections. The default is the start.
#[derive(Clone, Copy, Debug, Default)]
pub struct Cursor {
    collection_index: usize,
    scan: ScanCursor,
}

impl fmt::Display for Cursor {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{}.{}.{}", self.collection_index, self.scan.shard, self.scan.position)
    }
}

impl FromStr for Cursor {
    type Err = &'static str;

    fn from_str(text: &str) -> std::result::Result<Self, Self::Err> {
        let mut parts = text.splitn(3, '.');
        let mut parse = || {
            let collection_index = parts.next()?.parse().ok().filter(|index| *index < Collection::ALL.len())?;
            let scan = ScanCursor { shard: parts.next()?.parse().ok()?, position: parts.next()?.parse().ok()? };
            Some(Self { collection_index, scan })
        };
        parse().ok_or("must be the next_cursor of the previous response")
    }
}

#[derive(Debug, Default)]
pub struct Page {
    /// The number of records that were found under each key. `None` counts unencrypted snapshots.
    pub found: BTreeMap<Option<KeyId>, u64>,
    pub rewritten: u64,
    pub deleted: u64,
    pub next: Option<Cursor>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Outcome {
    /// The record is gone, or never uses the configured keys.
    Ignored,
    Unchanged,
    Rewritten,
    Deleted,
}

pub struct Reencryptor {
    pub vault: Arc<Vault>,
    pub installation: Arc<dyn InstallationStore>,
    pub workflows: Arc<dyn RecordStore>,
    pub clock: Arc<dyn Clock>,
}

impl Reencryptor {
    /// Processes one page. The inner error says why a running node could not read the result; nothing has changed then.
    pub async fn run_page(&self, options: Options, cursor: Cursor) -> Result<std::result::Result<Page, String>> {
        if !options.dry_run
            && let Some(problem) = self.find_unprepared_node().await?
        {
            return Ok(Err(problem));
        }
        let collection = Collection::ALL[cursor.collection_index];
        let limit = if collection == Collection::Snapshots { SNAPSHOT_PAGE_SIZE } else { PAGE_SIZE };
        let scanned = self.installation.scan(collection, cursor.scan, limit).await?;
        let next = match scanned.next {
            Some(scan) => Cursor { scan, ..cursor },
            None => Cursor { collection_index: cursor.collection_index + 1, scan: ScanCursor::default() },
        };
        let mut page =
            Page { next: (next.collection_index < Collection::ALL.len()).then_some(next), ..Page::default() };
        for entries in scanned.entries.chunks(MAX_CONCURRENT_REWRITES) {
            let calls: Vec<_> = entries.iter().map(|entry| self.process(collection, entry, options)).collect();
            for (outcome, entry) in try_join_all(calls).await?.into_iter().zip(entries) {
                if outcome != Outcome::Ignored {
                    *page.found.entry(key_of(entry)).or_default() += 1;
                }
                page.rewritten += u64::from(outcome == Outcome::Rewritten);
                page.deleted += u64::from(outcome == Outcome::Deleted);
            }
        }
        Ok(Ok(page))
    }

    async fn process(&self, collection: Collection, entry: &RawEntry, options: Options) -> Result<Outcome> {
        if entry.id == PairedDatabase::key().as_bytes() {
            return Ok(Outcome::Ignored);
        }
        let is_up_to_date = !self.vault.is_from_other_key(&entry.stamp);
        // Only the whole document tells a change index from a record whose key is missing.
        let may_be_index = collection == Collection::Documents && self.vault.missing_key(&entry.stamp).is_some();
        if is_up_to_date || options.dry_run && !may_be_index {
            return Ok(Outcome::Unchanged);
        }
        let stored = self.read(collection, entry).await?;
        if stored.body.is_empty() || may_be_index && is_change_index(&stored.body) {
            return Ok(Outcome::Ignored);
        }
        if options.dry_run || version_stamp(&stored.body) != version_stamp(&entry.stamp) {
            return Ok(Outcome::Unchanged);
        }
        let (value, outcome) = match self.convert(collection, &entry.id, stored) {
            Ok(value) => (value, Outcome::Rewritten),
            Err(_) if options.delete_unreadable.is_some_and(|key| key_of(entry) == Some(key)) => {
                (RawValue::default(), Outcome::Deleted)
            }
            Err(_) => return Ok(Outcome::Unchanged),
        };
        let is_written = self.installation.rewrite(collection, entry.clone(), value).await?;
        Ok(if is_written { outcome } else { Outcome::Unchanged })
    }

    async fn read(&self, collection: Collection, entry: &RawEntry) -> Result<RawValue> {
        let id = entry.id.as_slice();
        let key = id.try_into().map(Key::from_bytes).map_err(|_| StoreError::Corrupt("a record's key".into()));
        Ok(match collection {
            Collection::Identities => entry.stamp.clone().into(),
            Collection::Documents => self.vault.read_sealed(key?, DocumentPart::Whole).await?.into(),
            Collection::Records => {
                self.workflows.get_records(vec![key?]).await.pop().transpose()?.unwrap_or_default().into()
            }
            Collection::Snapshots => {
                self.installation.get_raw_snapshot(&String::from_utf8_lossy(id)).await?.unwrap_or_default()
            }
        })
    }

    fn convert(&self, collection: Collection, id: &[u8], stored: RawValue) -> Result<RawValue> {
        if collection != Collection::Snapshots {
            return self.vault.reencrypt(&stored.body).map(RawValue::from);
        }
        let version = String::from_utf8_lossy(id);
        let snapshot = self.vault.open_snapshot(&version, stored)?;
        self.vault.seal_snapshot(&version, &snapshot)
    }

    /// Describes a running node that has another first key, which its heartbeat shows.
    async fn find_unprepared_node(&self) -> Result<Option<String>> {
        let keys = heartbeat_keys(&self.vault).await?;
        let stamps = self.vault.documents.get_documents(keys.clone(), DocumentPart::Stamp).await;
        for (heartbeat, stamp) in self.vault.get_each::<Heartbeat>(keys).await.into_iter().zip(stamps) {
            let stamp = stamp?;
            if let Some(key) = self.vault.missing_key(&stamp) {
                return Ok(Some(format!(
                    "A node encrypts with key {key}, which is not in this encryption.keys_file. Use the same file \
                     everywhere. If that node has stopped, a running node forgets it within about a minute."
                )));
            }
            let is_running = |heartbeat: &Heartbeat| self.clock.now().since(heartbeat.at) <= MAX_HEARTBEAT_AGE;
            let Some(Heartbeat { node, .. }) = heartbeat?.filter(is_running) else { continue };
            if self.vault.is_from_other_key(&stamp) {
                return Ok(Some(format!(
                    "Node {node} encrypts with another key. Restart every node with the same first line in \
                     encryption.keys_file. If that node has stopped, try again in a minute."
                )));
            }
        }
        Ok(None)
    }
}

fn key_of(entry: &RawEntry) -> Option<KeyId> {
    KeyId::of(&entry.stamp).filter(|_| !is_unencrypted(&entry.stamp))
}
