//! Named documents of one kind per owner, such as templates or brands, with a per-node cache.
//!
//! Every write also raises the owner's revision in a change index. A node reads that index at most once a second, and
//! only when a document is requested, so an idle node makes no store calls. An owner without documents causes no other
//! read and takes no memory.

mod change_index;
#[cfg(test)]
mod tests;

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use belfry_domain::Key;
use futures::future::{Either, select};
use parking_lot::{Mutex, MutexGuard};

use crate::crypto::vault::{Document, Vault};
use crate::ports::StoreError;
use crate::ports::clock::{Clock, MonotonicTime};
use crate::ports::deliveries::Owner;
use crate::ports::documents::{DocumentKey, DocumentPart};
pub use change_index::is_change_index;
use change_index::{ChangeIndex, Revision};

type Result<T> = std::result::Result<T, StoreError>;

/// The longest that a node serves a document after its replacement was acknowledged.
pub const MAX_STALENESS: Duration = Duration::from_secs(2);
/// How long a cached document is used before it is read again, even if its owner's revision is unchanged. This covers a
/// writer that failed between writing the document and raising the revision.
const DOCUMENT_TTL: Duration = Duration::from_secs(60);
/// How long to wait for a read before using a fallback: the cached document, or separate reads of the index's copies.
const SLOW_READ: Duration = Duration::from_millis(200);

struct CachedDocument<T> {
    /// `None` if the document does not exist.
    value: Option<Arc<T>>,
    /// The owner's revision before the document was read.
    revision: Revision,
    expires_at: MonotonicTime,
}

struct CacheState<T> {
    owners: HashMap<Owner, HashMap<String, CachedDocument<T>>>,
    document_count: usize,
}

/// Stores and caches the documents of one kind. A change is visible at once on the node that made it, and within
/// [`MAX_STALENESS`] on the others: a node that cannot tell whether a document is current fails instead of returning
/// it. Every fallible method fails with a [`StoreError`] and is safe to retry.
pub struct DocumentCache<T> {
    kind: &'static str,
    max_documents: usize,
    vault: Arc<Vault>,
    clock: Arc<dyn Clock>,
    changes: ChangeIndex,
    state: Mutex<CacheState<T>>,
}

impl<T: Document + Sync> DocumentCache<T> {
    /// Creates a cache of at most `max_documents` over all owners. `kind` is part of the stored keys.
    #[must_use]
    pub fn new(kind: &'static str, max_documents: usize, vault: Arc<Vault>, clock: Arc<dyn Clock>) -> Self {
        let changes = ChangeIndex::new(kind, Arc::clone(&vault.documents), Arc::clone(&clock));
        let state = Mutex::new(CacheState { owners: HashMap::new(), document_count: 0 });
        Self { kind, max_documents, vault, clock, changes, state }
    }

    /// Returns whether the owner has ever stored a document. If not, [`Self::get`] finds nothing.
    pub async fn is_used_by(&self, owner: &Owner) -> Result<bool> {
        Ok(self.changes.revision(owner).await?.is_some())
    }

    /// Returns a document, from memory if possible. A cached document stays available during an outage of its shard.
    pub async fn get(&self, owner: &Owner, name: &str) -> Result<Option<Arc<T>>> {
        let Some(revision) = self.changes.revision(owner).await? else { return Ok(None) };
        let expired_value = {
            let state = self.lock();
            let cached = state.owners.get(owner).and_then(|documents| documents.get(name));
            match cached.filter(|cached| cached.revision >= revision) {
                Some(cached) if self.clock.monotonic() < cached.expires_at => return Ok(cached.value.clone()),
                cached => cached.map(|cached| cached.value.clone()),
            }
        };
        // Boxed, so that the common case of a cached document stays a small future.
        let read = Box::pin(self.read(owner, name));
        let value = match expired_value {
            None => read.await?.map(Arc::new),
            Some(value) => match select(read, self.clock.sleep_until(self.clock.monotonic() + SLOW_READ)).await {
                Either::Left((Ok(document), _)) => document.map(Arc::new),
                _ => value,
            },
        };
        let expires_at = self.clock.monotonic() + DOCUMENT_TTL;
        self.insert(owner, name, CachedDocument { value: value.clone(), revision, expires_at });
        Ok(value)
    }

    /// Reads a document from the store, bypassing the cache.
    pub async fn read(&self, owner: &Owner, name: &str) -> Result<Option<T>> {
        self.vault.get(self.document_key(owner, name).key).await
    }

    /// Returns one page of the owner's documents from the store, in no meaningful order, and the next page's cursor.
    pub async fn list_page(&self, owner: &Owner, after: Option<Key>, limit: u16) -> Result<(Vec<T>, Option<Key>)> {
        self.vault.list_page(self.list_key(owner), after, limit).await
    }

    /// Counts the owner's documents, up to `limit`.
    pub async fn count(&self, owner: &Owner, limit: u16) -> Result<usize> {
        Ok(self.vault.documents.list_document_keys(self.list_key(owner), None, limit).await?.len())
    }

    /// Creates, changes or deletes a document like [`Vault::update`], and raises the owner's revision so that all nodes
    /// see the change.
    pub async fn update<R: Send>(
        &self,
        owner: &Owner,
        name: &str,
        modify: impl Fn(&mut Option<T>) -> R + Send,
    ) -> Result<R> {
        self.update_as(owner, name, modify).await
    }

    /// Like [`Self::update`], for a document of which the cached type `T` reads only a part.
    pub async fn update_as<Whole: Document, R: Send>(
        &self,
        owner: &Owner,
        name: &str,
        modify: impl Fn(&mut Option<Whole>) -> R + Send,
    ) -> Result<R> {
        self.announce(owner, self.vault.update(self.document_key(owner, name), modify)).await
    }

    /// Like [`Self::update`], but overwrites a document whose key is missing, as [`Vault::replace`] does.
    pub async fn replace<R: Send>(
        &self,
        owner: &Owner,
        name: &str,
        modify: impl Fn(&mut Option<T>) -> R + Send,
    ) -> Result<R> {
        self.announce(owner, self.vault.replace(self.document_key(owner, name), modify)).await
    }

    /// Returns whether a document is stored, even one that cannot be read.
    pub async fn exists(&self, owner: &Owner, name: &str) -> Result<bool> {
        Ok(!self.vault.read_sealed(self.document_key(owner, name).key, DocumentPart::Stamp).await?.is_empty())
    }

    /// Makes every node read the owner's documents again, after a writer may have failed before raising the revision.
    pub async fn invalidate(&self, owner: &Owner) -> Result<()> {
        self.changes.record_change(owner).await
    }

    /// Runs `write` and raises the owner's revision.
    async fn announce<R>(&self, owner: &Owner, write: impl Future<Output = Result<R>>) -> Result<R> {
        // Nodes read no documents of an owner without a revision, so the revision must be stored before the owner's
        // first document.
        if self.changes.known_revision(owner).is_none() {
            self.changes.record_change(owner).await?;
        }
        let result = write.await?;
        self.changes.record_change(owner).await?;
        Ok(result)
    }

    /// Deletes a document and returns whether it existed. One that cannot be read is deleted too.
    pub async fn remove(&self, owner: &Owner, name: &str) -> Result<bool> {
        match self.update(owner, name, |stored| stored.take().is_some()).await {
            Err(StoreError::Corrupt(_)) => {
                self.vault.remove(self.document_key(owner, name)).await?;
                self.changes.record_change(owner).await?;
                Ok(true)
            }
            result => result,
        }
    }

    /// Returns a document's storage key. Writing to that key directly does not invalidate the nodes' caches.
    #[must_use]
    pub fn document_key(&self, owner: &Owner, name: &str) -> DocumentKey {
        DocumentKey::in_list(self.list_key(owner), owner.definition_key(self.kind, &["document", name]))
    }

    /// Returns the key of the list of the owner's documents.
    #[must_use]
    pub fn list_key(&self, owner: &Owner) -> Key {
        owner.definition_key(self.kind, &["list"])
    }

    fn insert(&self, owner: &Owner, name: &str, document: CachedDocument<T>) {
        let mut state = self.lock();
        if state.document_count >= self.max_documents {
            state.evict();
        }
        let documents = state.owners.entry(owner.clone()).or_default();
        // A slow read must not overwrite the result of a later one.
        if documents.get(name).is_some_and(|cached| cached.revision > document.revision) {
            return;
        }
        if documents.insert(name.to_owned(), document).is_none() {
            state.document_count += 1;
        }
    }

    fn lock(&self) -> MutexGuard<'_, CacheState<T>> {
        self.state.lock()
    }
}

impl<T> CacheState<T> {
    /// Finds the owner with the most cached documents and evicts the older half of them, so that one owner cannot
    /// displace the others.
    fn evict(&mut self) {
        let Some(largest_owner_documents) = self.owners.values_mut().max_by_key(|documents| documents.len()) else {
            return;
        };
        let mut expiries: Vec<MonotonicTime> =
            largest_owner_documents.values().map(|cached| cached.expires_at).collect();
        expiries.sort_unstable();
        let Some(&median) = expiries.get(expiries.len() / 2) else { return };
        largest_owner_documents.retain(|_, cached| cached.expires_at > median);
        self.document_count -= expiries.len() - largest_owner_documents.len();
        self.owners.retain(|_, documents| !documents.is_empty());
    }
}
