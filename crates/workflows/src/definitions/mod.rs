//! Workflow definitions: those stored through the API, and those in the workflows folder. A stored workflow overrides
//! the folder's workflow of the same name, for its tenant and environment.
//!
//! Every version is also stored under its content hash before a trigger can use it. Versions are never changed or
//! deleted, so any node can read the version that a run started with, whatever has been saved, deleted or reloaded
//! since.

mod categories;
mod drafts;
mod folder;
mod history;
mod names;
mod parse;
mod references;

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};
use std::sync::Arc;

use belfry_core::crypto::vault::{Document, Vault};
use belfry_core::document_cache::{DocumentCache, MAX_STALENESS};
use belfry_core::ports::StoreError;
use belfry_core::ports::clock::{Clock, MonotonicTime};
use belfry_core::ports::deliveries::Owner;
use belfry_domain::workflow::{Definition, Workflow};
use belfry_domain::{ChannelKind, Class, Key, UnixMs};
use parking_lot::{Mutex, MutexGuard};
use serde::{Deserialize, Serialize};

pub use categories::{category_classes, resolve_categories};
pub use drafts::{DraftChange, DraftError, WorkflowDraft};
pub use folder::{WorkflowFolder, load_file, read_document};
pub use history::{Expected, Publication};
pub(crate) use parse::deserialize;
pub use parse::{
    MAX_DEFINITION_BYTES, check_classes, check_templates, expression_problems, missing_content_problem, parse_workflow,
    toml_to_json,
};
pub use references::{class_channels, reference_problems};

type Result<T> = std::result::Result<T, StoreError>;

/// Maximum number of stored workflows per tenant and environment, and of workflows in the folder.
pub const MAX_WORKFLOWS: u16 = 200;
/// Maximum number of current definitions, and of versions, that a node keeps in memory.
pub(crate) const MAX_CACHED: usize = 1_000;
const PAGE_SIZE: u16 = 100;

/// When a stored workflow last changed, and who changed it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LastChange {
    pub at: UnixMs,
    /// The id of the API key, or the name of the dashboard user.
    pub by: String,
}

/// The current version of a workflow.
#[derive(Clone, Debug)]
pub struct CurrentWorkflow {
    pub workflow: Arc<Workflow>,
    /// `None` for a workflow from the folder.
    pub last_change: Option<LastChange>,
}

#[derive(Clone, Debug)]
pub enum SaveResult {
    Created(CurrentWorkflow),
    Replaced(CurrentWorkflow),
    /// The same version was already stored.
    Unchanged(CurrentWorkflow),
    /// The owner already has [`MAX_WORKFLOWS`] other workflows.
    TooMany,
    /// The live version is this one instead of the expected one.
    Conflict(Option<Key>),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DeleteResult {
    Deleted,
    NotFound,
    /// The workflow is not stored but comes from the folder.
    InFolder,
}

#[derive(Clone, Serialize, Deserialize)]
struct StoredWorkflow {
    name: String,
    version: Key,
    definition: Definition,
    last_change: LastChange,
}

#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct StoredVersion {
    pub definition: Definition,
}

impl Document for StoredWorkflow {
    fn retain_until(&self) -> Option<UnixMs> {
        None
    }
}

impl Document for StoredVersion {
    fn retain_until(&self) -> Option<UnixMs> {
        None
    }
}

/// The channels that `send` steps name, by category. `None` stands for a step that uses the class's channels.
type ChannelsByCategory = BTreeMap<String, BTreeSet<Option<ChannelKind>>>;

/// The workflows of all owners. Every fallible method fails with a [`StoreError`] and is safe to retry.
pub struct Definitions {
    vault: Arc<Vault>,
    clock: Arc<dyn Clock>,
    stored: DocumentCache<StoredWorkflow>,
    folder: Mutex<Arc<WorkflowFolder>>,
    /// Versions that are known to be stored, by their document key.
    versions: Mutex<HashMap<Key, Arc<Workflow>>>,
    /// The keys of the names that this node has written with [`Self::store_name`].
    stored_names: Mutex<HashSet<Key>>,
    /// A cache of the channels that each owner's workflows use, with each entry's expiry time.
    channels: Mutex<HashMap<Owner, (Arc<ChannelsByCategory>, MonotonicTime)>>,
}

impl Definitions {
    /// Creates the registry without calling the store.
    #[must_use]
    pub fn new(vault: Arc<Vault>, clock: Arc<dyn Clock>, folder: WorkflowFolder) -> Self {
        Self {
            stored: DocumentCache::new("workflow", MAX_CACHED, vault.clone(), clock.clone()),
            vault,
            clock,
            folder: Mutex::new(Arc::new(folder)),
            versions: Mutex::default(),
            stored_names: Mutex::default(),
            channels: Mutex::default(),
        }
    }

    /// Replaces the folder's workflows after a reload.
    pub fn set_folder(&self, folder: WorkflowFolder) {
        *lock(&self.folder) = Arc::new(folder);
        lock(&self.channels).clear();
    }

    #[must_use]
    pub fn folder(&self) -> Arc<WorkflowFolder> {
        lock(&self.folder).clone()
    }

    /// Returns the version that a new trigger uses. On return, [`Self::version`] finds it on every node.
    pub async fn for_trigger(&self, owner: &Owner, name: &str) -> Result<Option<Arc<Workflow>>> {
        if let Some(stored) = self.stored.get(owner, name).await? {
            let key = version_key(owner, name, stored.version);
            return match self.cached_version(key) {
                Some(workflow) => Ok(Some(workflow)),
                None => Ok(Some(self.cache_version(key, compile(name, stored.definition.clone())?))),
            };
        }
        let Some(workflow) = self.folder().get(name).cloned() else { return Ok(None) };
        self.store_name(owner, name).await?;
        if self.cached_version(version_key(owner, name, workflow.version)).is_none() {
            self.store_version(owner, &workflow).await?;
        }
        Ok(Some(workflow))
    }

    /// See [`DocumentCache::invalidate`].
    pub async fn invalidate(&self, owner: &Owner) -> Result<()> {
        self.stored.invalidate(owner).await
    }

    /// Returns any version that was ever saved or triggered.
    pub async fn version(&self, owner: &Owner, name: &str, version: Key) -> Result<Option<Arc<Workflow>>> {
        let key = version_key(owner, name, version);
        if let Some(workflow) = self.cached_version(key) {
            return Ok(Some(workflow));
        }
        let Some(stored) = self.vault.get::<StoredVersion>(key).await? else { return Ok(None) };
        Ok(Some(self.cache_version(key, compile(name, stored.definition)?)))
    }

    /// Reads the current version from the store, or else from the folder.
    pub async fn get(&self, owner: &Owner, name: &str) -> Result<Option<CurrentWorkflow>> {
        match self.stored.read(owner, name).await? {
            Some(stored) => stored.into_current().map(Some),
            None => Ok(self.folder().get(name).map(from_folder)),
        }
    }

    /// Returns all of the owner's workflows, ordered by name.
    pub async fn list(&self, owner: &Owner) -> Result<Vec<CurrentWorkflow>> {
        let mut by_name: BTreeMap<String, CurrentWorkflow> =
            self.folder().workflows().map(|workflow| (workflow.name.clone(), from_folder(workflow))).collect();
        let mut after = None;
        loop {
            let (page, next_cursor) = self.stored.list_page(owner, after, PAGE_SIZE).await?;
            for stored in page {
                by_name.insert(stored.name.clone(), stored.into_current()?);
            }
            after = next_cursor;
            if after.is_none() {
                return Ok(by_name.into_values().collect());
            }
        }
    }

    /// Deletes a stored workflow. Its runs continue, and new triggers use the folder's workflow of that name, if any.
    pub async fn delete(&self, owner: &Owner, name: &str) -> Result<DeleteResult> {
        match self.stored.read(owner, name).await {
            Ok(Some(stored)) => {
                self.store_name(owner, name).await?;
                self.add_to_history(owner, &stored).await?;
            }
            Ok(None) => {}
            Err(error @ StoreError::Unavailable(_)) => return Err(error),
            // A workflow that cannot be read is deleted too.
            Err(_) => self.store_name(owner, name).await?,
        }
        let was_stored = self.stored.remove(owner, name).await?;
        lock(&self.channels).remove(&owner.in_generation(0));
        Ok(match (was_stored, self.folder().get(name)) {
            (true, _) => DeleteResult::Deleted,
            (false, Some(_)) => DeleteResult::InFolder,
            (false, None) => DeleteResult::NotFound,
        })
    }

    /// Returns the channels on which the owner's current workflows send messages of `category`, which is in `class`.
    pub async fn channels_of_category(
        &self,
        owner: &Owner,
        class: &Class,
        category: &str,
    ) -> Result<BTreeSet<ChannelKind>> {
        let owner = &owner.in_generation(0);
        let now = self.clock.monotonic();
        let cached = lock(&self.channels).get(owner).filter(|(_, expires_at)| now < *expires_at).cloned();
        let by_category = match cached {
            Some((by_category, _)) => by_category,
            None => {
                // People must be able to see and change their preferences whatever a workflow uses.
                let workflows = self.list_readable(owner).await?;
                let by_category = Arc::new(channels_by_category(&workflows));
                lock(&self.channels).insert(owner.clone(), (by_category.clone(), now + MAX_STALENESS));
                by_category
            }
        };
        let step_channels = by_category.get(category).into_iter().flatten();
        Ok(step_channels
            .flat_map(|channel| channel.map_or_else(|| class.channels.clone(), |channel| vec![channel]))
            .collect())
    }

    /// Returns the folder's workflows, and the stored ones that this node can read.
    pub(crate) async fn list_readable(&self, owner: &Owner) -> Result<Vec<CurrentWorkflow>> {
        match self.list(owner).await {
            Err(error) if error.is_missing_key() => {}
            workflows => return workflows,
        }
        let mut workflows: Vec<CurrentWorkflow> = self.folder().workflows().map(from_folder).collect();
        // Concurrent saves can exceed the limit slightly.
        for key in self.vault.documents.list_document_keys(self.stored.list_key(owner), None, 2 * MAX_WORKFLOWS).await?
        {
            match self.vault.get(key).await.and_then(|stored| stored.map(StoredWorkflow::into_current).transpose()) {
                Err(error) if error.is_missing_key() => {}
                workflow => workflows.extend(workflow?),
            }
        }
        Ok(workflows)
    }

    pub(crate) async fn store_version(&self, owner: &Owner, workflow: &Arc<Workflow>) -> Result<()> {
        let key = version_key(owner, &workflow.name, workflow.version);
        let write_version = |stored: &mut Option<StoredVersion>| {
            *stored = Some(StoredVersion { definition: workflow.definition.clone() });
        };
        self.vault.replace(key.into(), write_version).await?;
        self.cache_version(key, workflow.clone());
        Ok(())
    }

    fn cached_version(&self, key: Key) -> Option<Arc<Workflow>> {
        lock(&self.versions).get(&key).cloned()
    }

    fn cache_version(&self, key: Key, workflow: Arc<Workflow>) -> Arc<Workflow> {
        let mut versions = lock(&self.versions);
        if versions.len() >= MAX_CACHED {
            versions.clear();
        }
        versions.insert(key, workflow.clone());
        workflow
    }
}

impl StoredWorkflow {
    fn into_current(self) -> Result<CurrentWorkflow> {
        Ok(CurrentWorkflow { workflow: compile(&self.name, self.definition)?, last_change: Some(self.last_change) })
    }
}

fn from_folder(workflow: &Arc<Workflow>) -> CurrentWorkflow {
    CurrentWorkflow { workflow: workflow.clone(), last_change: None }
}

/// Compiles a stored definition. It was valid when it was saved, so an error means damage.
pub(crate) fn compile(name: &str, definition: Definition) -> Result<Arc<Workflow>> {
    let workflow = Workflow::new(name, definition);
    workflow.map(Arc::new).map_err(|_| StoreError::Corrupt("a workflow definition".into()))
}

pub(crate) fn version_key(owner: &Owner, name: &str, version: Key) -> Key {
    owner.definition_key("workflow_version", &[name, &version.to_string()])
}

fn channels_by_category(workflows: &[CurrentWorkflow]) -> ChannelsByCategory {
    let mut by_category = ChannelsByCategory::new();
    for (_, send) in workflows.iter().flat_map(|current| current.workflow.sends()) {
        let channels = by_category.entry(send.category.as_ref().unwrap_or(&send.class).clone()).or_default();
        channels.extend(send.channel_kinds().into_iter().map(Some).chain(send.channels.is_empty().then_some(None)));
    }
    by_category
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock()
}
