//! A node's cache of compiled template versions, bounded by their estimated memory.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, Weak};

use tokio::sync::Semaphore;

use super::{Result, lock};
use crate::files::TemplateFiles;
use crate::{TemplateCatalog, TemplateImportError};

/// Maximum estimated memory of all compiled versions.
const MAX_BYTES: usize = 128 * 1024 * 1024;
/// Estimated memory of a compiled version apart from its files: the engine's tables of filters and tests.
const BYTES_PER_VERSION: usize = 24 * 1024;
/// Estimated memory per byte of a file: the source, the engine's copy and the instructions.
const BYTES_PER_SOURCE_BYTE: usize = 6;

struct Entry {
    catalog: Arc<TemplateCatalog>,
    bytes: usize,
    /// The value of [`Entries::use_count`] when this entry was last used.
    last_use: u64,
}

#[derive(Default)]
struct Entries {
    by_version: HashMap<String, Entry>,
    total_bytes: usize,
    /// Incremented on every hit and insertion; the logical clock for LRU eviction.
    use_count: u64,
}

/// Compiled versions by id. An id is a hash of the content, so owners with identical files share an entry.
#[derive(Default)]
pub(super) struct CompiledCache {
    entries: Mutex<Entries>,
    /// One permit per version that is being loaded, so that a burst of requests compiles it once.
    load_semaphores: Mutex<HashMap<String, Weak<Semaphore>>>,
}

impl CompiledCache {
    pub fn get(&self, version: &str) -> Option<Arc<TemplateCatalog>> {
        lock(&self.entries).get(version)
    }

    /// Compiles and caches the files that `load_files` yields. Returns `None` if there are none or they do not compile.
    pub async fn load(
        &self,
        version: &str,
        load_files: impl Future<Output = Result<Option<TemplateFiles>>> + Send,
    ) -> Result<Option<Arc<TemplateCatalog>>> {
        let _permit = self.load_semaphore_for(version).acquire_owned().await;
        if let Some(catalog) = self.get(version) {
            return Ok(Some(catalog));
        }
        let Some(files) = load_files.await? else { return Ok(None) };
        let bytes = BYTES_PER_VERSION + BYTES_PER_SOURCE_BYTE * files.total_bytes();
        let catalog = match crate::compile_stored(files) {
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

impl Entries {
    fn get(&mut self, version: &str) -> Option<Arc<TemplateCatalog>> {
        let entry = self.by_version.get_mut(version)?;
        self.use_count += 1;
        entry.last_use = self.use_count;
        Some(Arc::clone(&entry.catalog))
    }

    fn insert(&mut self, version: &str, catalog: Arc<TemplateCatalog>, bytes: usize) {
        if self.total_bytes + bytes > MAX_BYTES {
            // Evict an eighth of the cache at a time, so that the entries are not sorted on every miss.
            self.shrink_to((MAX_BYTES - MAX_BYTES / 8).saturating_sub(bytes));
        }
        self.use_count += 1;
        let replaced = self.by_version.insert(version.to_owned(), Entry { catalog, bytes, last_use: self.use_count });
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
        let (mut entries, catalog) = (Entries::default(), Arc::new(TemplateCatalog::new(Vec::new())));
        for number in 0..10_000 {
            entries.insert(&number.to_string(), Arc::clone(&catalog), 100_000);
            assert!(entries.get("0").is_some());
            assert!(entries.total_bytes <= MAX_BYTES);
        }
        assert_eq!(entries.total_bytes, entries.by_version.len() * 100_000);
        assert!(entries.get("1").is_none() && entries.get("9999").is_some());
    }
}
