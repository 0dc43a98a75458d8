//! Keeps a copy of each triggered workflow version beside its runs, which could neither continue nor be erased if the
//! live store lost the version.

use std::collections::BTreeSet;
use std::sync::Arc;

use belfry_core::ports::deliveries::Owner;
use belfry_core::records::{Change, Index, JsonRecord, Records, Result, Tracked};
use belfry_domain::Key;
use belfry_domain::workflow::Workflow;
use parking_lot::Mutex;

use crate::definitions::{Definitions, MAX_CACHED, StoredVersion, compile, version_key};

impl JsonRecord for StoredVersion {}

/// Loads workflow versions, and copies them to a separate record store.
pub(crate) struct VersionCopies {
    pub definitions: Arc<Definitions>,
    pub records: Arc<Records>,
    pub has_separate_store: bool,
    /// The versions that are known to have a copy in the record store.
    pub copied: Mutex<BTreeSet<Key>>,
}

impl VersionCopies {
    /// Writes the copy when this node first uses the version. Does nothing unless the record store is separate.
    pub(crate) async fn copy_version(&self, owner: &Owner, workflow: &Workflow) -> Result<()> {
        if !self.has_separate_store {
            return Ok(());
        }
        let lock_copied = || self.copied.lock();
        let key = version_key(owner, &workflow.name, workflow.version);
        if lock_copied().contains(&key) {
            return Ok(());
        }
        let mut change = Change::default();
        let mut copy = Tracked::new(key, StoredVersion { definition: workflow.definition.clone() });
        self.records.put(&mut change, &mut copy, None, |_| Index::default());
        // A conflict means that the copy exists.
        self.records.commit_all(vec![change]).await?;
        let mut copied = lock_copied();
        if copied.len() >= MAX_CACHED {
            copied.clear();
        }
        copied.insert(key);
        Ok(())
    }

    /// Returns a version from the live store, or else puts its copy back there.
    pub(crate) async fn load_version(&self, owner: &Owner, name: &str, version: Key) -> Result<Option<Arc<Workflow>>> {
        if let Some(workflow) = self.definitions.version(owner, name, version).await? {
            return Ok(Some(workflow));
        }
        let Some(copy) = self.records.get::<StoredVersion>(version_key(owner, name, version)).await? else {
            return Ok(None);
        };
        let workflow = compile(name, copy.value.definition)?;
        // The live store may have lost the workflow itself too.
        self.definitions.store_name(owner, name).await?;
        self.definitions.store_version(owner, &workflow).await?;
        Ok(Some(workflow))
    }
}
