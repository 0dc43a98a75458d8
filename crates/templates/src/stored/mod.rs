//! Templates that tenants store through the API: drafts, published versions and their history.
//!
//! A version is immutable and complete: it holds every shared file that it uses. Once compiled, it is a
//! [`TemplateCatalog`] with one template. Compiling, linting and rendering it happen in the sandbox.

mod authoring;
mod compiled_cache;
pub(crate) mod draft;
mod history;
mod listing;
mod record;
pub(crate) mod sandboxed;
mod warnings;

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use belfry_core::crypto::vault::Vault;
use belfry_core::document_cache::DocumentCache;
use belfry_core::ports::StoreError;
use belfry_core::ports::clock::{Clock, MonotonicTime};
use belfry_core::ports::deliveries::Owner;
use belfry_core::ports::installation::InstallationStore;
use belfry_domain::Key;
use belfry_sandbox::Sandbox;
use parking_lot::{Mutex, MutexGuard};
use tokio::sync::{Semaphore, watch};

use crate::files::TemplateFiles;
use crate::folder::is_valid_template_name;
use crate::{TemplateCatalog, TemplateImportError};
use compiled_cache::CompiledCache;
use record::LivePointer;

pub use authoring::AuthoringError;
pub use draft::{Draft, Finding, MAX_TEMPLATE_BYTES, TemplateVersion};
pub use history::{Change, MAX_TEMPLATES, WriteError};
pub use listing::{ListCursor, ListEntry};
pub use record::{MAX_VERSIONS, Publication, TemplateRecord, VersionEntry};
pub use warnings::{PublishWarning, publish_warnings};

type Result<T> = std::result::Result<T, StoreError>;

/// Maximum number of templates, across all tenants and environments, whose live version a node caches.
const MAX_CACHED_POINTERS: usize = 50_000;
/// How often a node renews the stored snapshot of a version that new notifications use. Snapshots that are neither
/// renewed nor referenced are purged.
const SNAPSHOT_RENEWAL_INTERVAL: Duration = Duration::from_secs(3_600);

/// The stored templates of all owners (an owner is a tenant and environment). Every fallible method is safe to retry.
pub struct StoredTemplates {
    /// Caches which version of each template is live (published).
    pointers: DocumentCache<LivePointer>,
    vault: Arc<Vault>,
    installation: Arc<dyn InstallationStore>,
    clock: Arc<dyn Clock>,
    folder: watch::Receiver<Arc<TemplateCatalog>>,
    compiled: CompiledCache,
    /// When this node last stored the snapshot of each version.
    snapshot_times: Mutex<HashMap<String, MonotonicTime>>,
    sandbox: Sandbox,
    lint_permits: Arc<Semaphore>,
}

impl StoredTemplates {
    /// Creates the service. `folder` yields the current catalog of folder and built-in templates.
    #[must_use]
    pub fn new(
        folder: watch::Receiver<Arc<TemplateCatalog>>,
        vault: Arc<Vault>,
        installation: Arc<dyn InstallationStore>,
        clock: Arc<dyn Clock>,
        sandbox: Sandbox,
    ) -> Arc<Self> {
        Arc::new(Self {
            pointers: DocumentCache::new("template", MAX_CACHED_POINTERS, vault.clone(), clock.clone()),
            vault,
            installation,
            clock,
            folder,
            compiled: CompiledCache::new(sandbox.clone()),
            snapshot_times: Mutex::default(),
            sandbox,
            lint_permits: Arc::new(Semaphore::new(authoring::MAX_CONCURRENT_LINTS)),
        })
    }

    #[must_use]
    pub const fn sandbox(&self) -> &Sandbox {
        &self.sandbox
    }

    /// Returns the catalog of folder and built-in templates, which apply where an owner has published none.
    #[must_use]
    pub fn folder(&self) -> Arc<TemplateCatalog> {
        self.folder.borrow().clone()
    }

    /// See [`DocumentCache::invalidate`].
    pub async fn invalidate(&self, owner: &Owner) -> Result<()> {
        self.pointers.invalidate(owner).await
    }

    /// Returns whether the owner has ever published a template. If not, [`Self::live`] finds nothing.
    ///
    /// # Errors
    /// [`StoreError`].
    pub async fn is_used_by(&self, owner: &Owner) -> Result<bool> {
        self.pointers.is_used_by(owner).await
    }

    /// Returns the owner's published version of a template, ready for use by new notifications.
    ///
    /// # Errors
    /// [`StoreError`].
    pub async fn live(&self, owner: &Owner, name: &str) -> Result<Option<Arc<TemplateCatalog>>> {
        if !is_valid_template_name(name) {
            return Ok(None);
        }
        let pointer = self.pointers.get(owner, name).await?;
        let Some(live) = pointer.as_ref().and_then(|pointer| pointer.live.as_ref()) else { return Ok(None) };
        let load_files = async {
            let version: Option<TemplateVersion> = self.vault.get(version_key(owner, live)).await?;
            Ok(version.map(TemplateVersion::into_compiled_files))
        };
        // Box the load, so that this method's future stays small for the common case of a cached version.
        let catalog = match self.compiled.get(&live.version) {
            Some(catalog) => Some(catalog),
            None => Box::pin(self.compiled.load(&owner.tenant, &live.version, load_files)).await?,
        };
        let catalog = catalog.ok_or_else(|| StoreError::Unavailable("a template was deleted while in use".into()))?;
        self.store_snapshot(&catalog, &live.version).await?;
        Ok(Some(catalog))
    }

    /// Returns the version, of a stored or a folder template, that a notification was accepted with. `None` if it is no
    /// longer stored or no longer compiles.
    ///
    /// # Errors
    /// [`StoreError`], also if compiling timed out.
    pub async fn frozen(&self, tenant: &str, version: &str) -> Result<Option<Arc<TemplateCatalog>>> {
        let folder = self.folder();
        if folder.has_version(version) {
            return Ok(Some(folder));
        }
        if let Some(catalog) = self.compiled.get(version) {
            return Ok(Some(catalog));
        }
        let load_files = async {
            let snapshot = self.installation.get_template(version).await?;
            match snapshot.as_ref().map(TemplateFiles::import).transpose() {
                Err(TemplateImportError::Retryable(error)) => Err(error),
                files => Ok(files.unwrap_or_default()),
            }
        };
        Box::pin(self.compiled.load(tenant, version, load_files)).await
    }

    /// Stores a snapshot of a version, from which workers render. This must happen before a notification is accepted
    /// with that version, so that the notification renders the same whatever is published or deleted afterwards.
    ///
    /// # Errors
    /// [`StoreError`], unless this call was only renewing an existing snapshot.
    pub async fn store_snapshot(&self, catalog: &TemplateCatalog, version: &str) -> Result<()> {
        let now = self.clock.monotonic();
        let is_renewal = match lock(&self.snapshot_times).get_mut(version) {
            Some(stored_at) if now.saturating_sub(*stored_at) < SNAPSHOT_RENEWAL_INTERVAL => return Ok(()),
            Some(stored_at) if now.saturating_sub(*stored_at) < 2 * SNAPSHOT_RENEWAL_INTERVAL => {
                // Only this caller renews the snapshot; concurrent callers do not have to wait for it.
                *stored_at = now;
                true
            }
            _ => false,
        };
        let Some(snapshot) = catalog.export(version) else { return Ok(()) };
        let result = self.installation.save_template(version, &snapshot).await;
        let mut snapshot_times = lock(&self.snapshot_times);
        if result.is_err() {
            snapshot_times.remove(version);
            return if is_renewal { Ok(()) } else { result };
        }
        if snapshot_times.len() >= MAX_CACHED_POINTERS {
            snapshot_times.clear();
        }
        snapshot_times.insert(version.to_owned(), now);
        Ok(())
    }
}

/// Returns the key of a version's document. The key includes the time of saving, so that pruning a version cannot
/// delete a copy of it that is being saved concurrently.
fn version_key(owner: &Owner, entry: &VersionEntry) -> Key {
    owner.definition_key("template version", &[&entry.version, &entry.created_at.0.to_string()])
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock()
}
