//! Saves, publishes, reads and deletes versions.

use belfry_core::crypto::vault::Document;
use belfry_core::ports::StoreError;
use belfry_core::ports::deliveries::Owner;
use belfry_domain::UnixMs;
use serde::{Deserialize, Serialize};

use super::draft::{Draft, TemplateVersion};
use super::record::{TemplateRecord, VersionEntry};
use super::{Result, StoredTemplates, version_key};

/// Maximum number of templates per tenant and environment.
pub const MAX_TEMPLATES: u16 = 10_000;

/// The author of a change and its precondition.
#[derive(Clone, Copy, Debug)]
pub struct Change<'a> {
    pub author: &'a str,
    /// For optimistic locking: the version that the author last saw, or `Some(None)` if there was none. `None` skips
    /// the check.
    pub expected: Option<Option<&'a str>>,
}

impl Change<'_> {
    /// Rejects a change from `current` to `target` if `current` is not the expected version. Succeeds if `current` is
    /// already `target`, so that a change can be retried.
    fn check(self, current: Option<&str>, target: &str) -> std::result::Result<(), WriteError> {
        if current == Some(target) || self.expected.is_none_or(|expected| expected == current) {
            return Ok(());
        }
        Err(WriteError::Conflict { current: current.map(str::to_owned) })
    }
}

/// Why a change was not made.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum WriteError {
    /// The expected version is not the current one.
    Conflict { current: Option<String> },
    /// The template has no such version.
    UnknownVersion,
    /// The owner has [`MAX_TEMPLATES`] other templates.
    TooManyTemplates,
}

type WriteResult<T> = Result<std::result::Result<T, WriteError>>;

/// An upper bound on the number of an owner's templates, which avoids recounting them on each creation.
#[derive(Default, Serialize, Deserialize)]
struct TemplateCount(usize);

impl Document for TemplateCount {
    fn retain_until(&self) -> Option<UnixMs> {
        None
    }
}

impl StoredTemplates {
    /// Reads a template's history from the store.
    ///
    /// # Errors
    /// [`StoreError`].
    pub async fn record(&self, owner: &Owner, name: &str) -> Result<Option<TemplateRecord>> {
        self.vault.get(self.pointers.document_key(owner, name).key).await
    }

    /// Reads a version from a template's history and compiles it, unless this node has done so already.
    ///
    /// # Errors
    /// [`StoreError`].
    pub async fn read_version(&self, owner: &Owner, entry: &VersionEntry) -> Result<Option<Draft>> {
        let Some(version) = self.vault.get::<TemplateVersion>(version_key(owner, entry)).await? else {
            return Ok(None);
        };
        let catalog = self
            .compiled
            .load(&owner.tenant, &entry.version, async { Ok(Some(version.clone().into_compiled_files())) });
        let catalog = catalog.await?.ok_or_else(|| StoreError::Corrupt("a stored template does not compile".into()))?;
        Ok(Some(Draft { version, catalog }))
    }

    /// Stores a version as the newest of a template, without publishing it.
    ///
    /// # Errors
    /// [`StoreError`].
    pub async fn save(
        &self,
        owner: &Owner,
        name: &str,
        version: &TemplateVersion,
        change: Change<'_>,
    ) -> WriteResult<()> {
        self.add_version(owner, name, version, change, false).await
    }

    /// Stores and publishes a version from another environment. A draft stays the newest version. `change` expects a
    /// live version.
    ///
    /// # Errors
    /// [`StoreError`].
    pub async fn publish_copy(
        &self,
        owner: &Owner,
        name: &str,
        version: &TemplateVersion,
        change: Change<'_>,
    ) -> WriteResult<()> {
        if let Err(error) = self.add_version(owner, name, version, Change { expected: None, ..change }, true).await? {
            return Ok(Err(error));
        }
        belfry_core::store_deadline::renew();
        Ok(self.publish(owner, name, &version.version, change).await?.map(drop))
    }

    async fn add_version(
        &self,
        owner: &Owner,
        name: &str,
        version: &TemplateVersion,
        change: Change<'_>,
        keeps_draft: bool,
    ) -> WriteResult<()> {
        let record = self.record(owner, name).await.or_else(StoreError::absent_if_missing_key)?;
        if let Err(conflict) = change.check(record.as_ref().and_then(TemplateRecord::latest_version), &version.version)
        {
            return Ok(Err(conflict));
        }
        if record.is_none() && !self.reserve_template_quota(owner).await? {
            return Ok(Err(WriteError::TooManyTemplates));
        }
        // A version that is saved again keeps its document, whose encryption key may be missing.
        if let Some(existing) = record.as_ref().and_then(|record| record.find(&version.version)) {
            let repair = |stored: &mut Option<TemplateVersion>| {
                stored.get_or_insert_with(|| version.to_stored());
            };
            self.vault.replace(version_key(owner, existing).into(), repair).await?;
        }
        let entry = VersionEntry {
            version: version.version.clone(),
            author: change.author.to_owned(),
            created_at: self.clock.now(),
            bytes: version.stored_bytes(),
        };
        // The version is stored before the record that refers to it.
        self.vault.update(version_key(owner, &entry).into(), |stored| *stored = Some(version.to_stored())).await?;
        let add_version = |stored: &mut Option<TemplateRecord>| {
            let outcome = change.check(stored.as_ref().and_then(TemplateRecord::latest_version), &entry.version);
            let mut unused_entries = Vec::new();
            if outcome.is_ok() {
                let record = stored.get_or_insert_default();
                name.clone_into(&mut record.name);
                let draft = record.draft().filter(|_| keeps_draft).cloned();
                unused_entries = record.add(entry.clone());
                if let Some(draft) = draft.filter(|draft| !unused_entries.contains(draft)) {
                    unused_entries.extend(record.add(draft));
                } else {
                    record.description = version.description.chars().take(500).collect();
                    record.channels.clone_from(&version.channels);
                }
            }
            let recorded_entry = stored.as_ref().and_then(|record| record.find(&entry.version));
            if recorded_entry.is_none_or(|recorded| recorded.created_at != entry.created_at) {
                unused_entries.push(entry.clone());
            }
            (outcome, unused_entries)
        };
        // The live version does not change, so the nodes' caches need no invalidation.
        let (outcome, unused_entries) =
            self.vault.replace(self.pointers.document_key(owner, name), add_version).await?;
        self.delete_versions(owner, &unused_entries).await?;
        Ok(outcome)
    }

    /// Makes a version live, and returns the version that was live before.
    ///
    /// # Errors
    /// [`StoreError`].
    pub async fn publish(
        &self,
        owner: &Owner,
        name: &str,
        version: &str,
        change: Change<'_>,
    ) -> WriteResult<Option<String>> {
        let now = self.clock.now();
        let set_live = |stored: &mut Option<TemplateRecord>| {
            let record = stored.as_mut().ok_or(WriteError::UnknownVersion)?;
            let entry = record.find(version).cloned().ok_or(WriteError::UnknownVersion)?;
            change.check(record.live_version(), version)?;
            let previous = record.live_version().map(str::to_owned);
            record.set_live(Some(entry), change.author, now);
            Ok(previous)
        };
        self.pointers.update_as(owner, name, set_live).await
    }

    /// Unpublishes a template, so that the folder or built-in template of that name applies again. Keeps the history,
    /// unless its encryption key is missing.
    ///
    /// # Errors
    /// [`StoreError`].
    pub async fn unpublish(&self, owner: &Owner, name: &str, author: &str) -> Result<()> {
        let now = self.clock.now();
        let clear_live = |stored: &mut Option<TemplateRecord>| {
            if let Some(record) = stored {
                record.set_live(None, author, now);
            }
        };
        match self.pointers.update_as(owner, name, clear_live).await {
            Err(error) if error.missing_key().is_some() => self.purge(owner, name).await,
            result => result,
        }
    }

    /// Deletes a template with its history. Accepted notifications keep their own snapshots.
    ///
    /// # Errors
    /// [`StoreError`].
    pub async fn purge(&self, owner: &Owner, name: &str) -> Result<()> {
        let record = match self.pointers.update_as(owner, name, Option::<TemplateRecord>::take).await {
            // The list of versions cannot be read, so they stay in the store, unreferenced.
            Err(StoreError::Corrupt(_)) => {
                return self.pointers.remove(owner, name).await.map(drop);
            }
            record => record?,
        };
        self.delete_versions(owner, &record.unwrap_or_default().versions).await
    }

    async fn delete_versions(&self, owner: &Owner, entries: &[VersionEntry]) -> Result<()> {
        let deletions = entries.iter().map(|entry| self.vault.remove(version_key(owner, entry).into()));
        futures::future::try_join_all(deletions.collect::<Vec<_>>()).await.map(drop)
    }

    /// Increments the owner's template count, and returns whether the count is within [`MAX_TEMPLATES`].
    async fn reserve_template_quota(&self, owner: &Owner) -> Result<bool> {
        let (key, limit) = (owner.definition_key("template count", &[]), usize::from(MAX_TEMPLATES));
        let increment = |count: &mut Option<TemplateCount>| {
            let count = count.get_or_insert_default();
            count.0 += 1;
            count.0
        };
        if self.vault.replace(key.into(), increment).await? <= limit {
            return Ok(true);
        }
        // The stored count is only an upper bound (it includes purged templates and failed creations), so recount.
        let count = self.pointers.count(owner, MAX_TEMPLATES).await?;
        self.vault.update(key.into(), |stored| *stored = Some(TemplateCount(count + 1))).await?;
        Ok(count < limit)
    }
}
