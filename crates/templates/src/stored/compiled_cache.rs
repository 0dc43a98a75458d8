//! Caches of template versions, in the server and in each sandbox process, bounded by their estimated memory.

use std::collections::HashMap;
use std::sync::{Arc, Weak};

use belfry_sandbox::Sandbox;
use parking_lot::Mutex;
use tokio::sync::Semaphore;

use super::{Result, lock, sandboxed};
use crate::files::{SOURCE_HASH, TemplateFiles};
use crate::{TemplateCatalog, TemplateImportError};

/// Maximum estimated memory of the server's versions.
const MAX_BYTES: usize = 128 * 1024 * 1024;
/// Estimated memory of a compiled version apart from its files: the engine's tables of filters and tests.
const BYTES_PER_VERSION: usize = 24 * 1024;
/// Estimated memory per byte of a file: the source, the engine's copy and the instructions.
const BYTES_PER_SOURCE_BYTE: usize = 6;

pub(super) fn estimated_bytes(files: &TemplateFiles) -> usize {
    BYTES_PER_VERSION + BYTES_PER_SOURCE_BYTE * files.total_bytes()
}

struct Entry<T> {
    value: Arc<T>,
    bytes: usize,
    /// The value of [`LruCache::use_count`] when this entry was last used.
    last_use: u64,
}

pub(super) struct LruCache<T> {
    by_version: HashMap<String, Entry<T>>,
    max_bytes: usize,
    total_bytes: usize,
    /// Incremented on every hit and insertion; the logical clock for LRU eviction.
    use_count: u64,
}

/// Compiled versions by id. An id is a hash of the content, so owners with identical files share an entry.
pub(super) struct CompiledCache {
    sandbox: Sandbox,
    entries: Mutex<LruCache<TemplateCatalog>>,
    /// One permit per version that is being loaded, so that a burst of requests compiles it once.
    load_semaphores: Mutex<HashMap<String, Weak<Semaphore>>>,
}

impl CompiledCache {
    pub fn new(sandbox: Sandbox) -> Self {
        Self { sandbox, entries: Mutex::new(LruCache::new(MAX_BYTES)), load_semaphores: Mutex::default() }
    }

    pub fn get(&self, version: &str) -> Option<Arc<TemplateCatalog>> {
        lock(&self.entries).get(version)
    }

    /// Compiles and caches the files that `load_files` yields. Returns `None` if there are none or they do not compile.
    pub async fn load(
        &self,
        tenant: &str,
        version: &str,
        load_files: impl Future<Output = Result<Option<TemplateFiles>>> + Send,
    ) -> Result<Option<Arc<TemplateCatalog>>> {
        let _permit = self.load_semaphore_for(version).acquire_owned().await;
        if let Some(catalog) = self.get(version) {
            return Ok(Some(catalog));
        }
        let Some(files) = load_files.await? else { return Ok(None) };
        let bytes = estimated_bytes(&files);
        let is_from_tenant = files.contains(SOURCE_HASH);
        let template = if is_from_tenant {
            sandboxed::load(&self.sandbox, tenant, version, files).await
        } else {
            crate::compile_stored(files)
        };
        let catalog = match template {
            Ok(template) => Arc::new(TemplateCatalog::new(vec![Arc::new(template)])),
            Err(TemplateImportError::Retryable(error)) => return Err(error),
            Err(TemplateImportError::Invalid(_)) => return Ok(None),
        };
        lock(&self.entries).insert(version, Arc::clone(&catalog), bytes);
        Ok(Some(catalog))
    }

    fn load_semaphore_for(&self, version: &str) -> Arc<Semaphore> {
        let mut load_semaphores = lock(&self.load_semaphores);
        load_semaphores.retain(|_, semaphore| semaphore.strong_count() > 0);
        let semaphore =
            load_semaphores.get(version).and_then(Weak::upgrade).unwrap_or_else(|| Arc::new(Semaphore::new(1)));
        load_semaphores.insert(version.to_owned(), Arc::downgrade(&semaphore));
        semaphore
    }
}

impl<T> LruCache<T> {
    pub fn new(max_bytes: usize) -> Self {
        Self { by_version: HashMap::new(), max_bytes, total_bytes: 0, use_count: 0 }
    }

    pub fn get(&mut self, version: &str) -> Option<Arc<T>> {
        let entry = self.by_version.get_mut(version)?;
        self.use_count += 1;
        entry.last_use = self.use_count;
        Some(Arc::clone(&entry.value))
    }

    pub fn insert(&mut self, version: &str, value: Arc<T>, bytes: usize) {
        if self.total_bytes + bytes > self.max_bytes {
            // Evict an eighth of the cache at a time, so that the entries are not sorted on every miss.
            self.shrink_to((self.max_bytes - self.max_bytes / 8).saturating_sub(bytes));
        }
        self.use_count += 1;
        let replaced = self.by_version.insert(version.to_owned(), Entry { value, bytes, last_use: self.use_count });
        self.total_bytes = self.total_bytes + bytes - replaced.map_or(0, |entry| entry.bytes);
    }

    /// Evicts the least recently used versions.
    fn shrink_to(&mut self, target_bytes: usize) {
        let mut uses: Vec<(u64, usize)> = self.by_version.values().map(|entry| (entry.last_use, entry.bytes)).collect();
        uses.sort_unstable();
        let mut eviction_cutoff = 0;
        for (last_use, bytes) in uses {
            if self.total_bytes <= target_bytes {
                break;
            }
            self.total_bytes -= bytes;
            eviction_cutoff = last_use;
        }
        self.by_version.retain(|_, entry| entry.last_use > eviction_cutoff);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_cache_stays_within_its_limit_and_keeps_versions_in_use() {
        let (mut entries, catalog) = (LruCache::new(MAX_BYTES), Arc::new(TemplateCatalog::new(Vec::new())));
        for number in 0..10_000 {
            entries.insert(&number.to_string(), Arc::clone(&catalog), 100_000);
            assert!(entries.get("0").is_some());
            assert!(entries.total_bytes <= MAX_BYTES);
        }
        assert_eq!(entries.total_bytes, entries.by_version.len() * 100_000);
        assert!(entries.get("1").is_none() && entries.get("9999").is_some());
    }
}
