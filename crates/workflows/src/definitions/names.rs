//! Lists the names of the workflows that can have runs without having a definition. Triggers are listed by workflow, so
//! a bulk cancellation could not find those runs otherwise.
//!
//! A stored workflow's name is listed before the workflow is deleted. A file can leave the folder at any time, so its
//! name is listed before its first trigger. Like versions, names are never removed.

use std::collections::BTreeSet;

use belfry_core::crypto::vault::Document;
use belfry_core::ports::deliveries::Owner;
use belfry_core::ports::documents::DocumentKey;
use belfry_core::store_deadline;
use belfry_domain::{Key, UnixMs};
use serde::{Deserialize, Serialize};

use super::{Definitions, MAX_CACHED, PAGE_SIZE, Result, lock};

#[derive(Serialize, Deserialize)]
struct StoredName {
    name: String,
}

impl Document for StoredName {
    fn retain_until(&self) -> Option<UnixMs> {
        None
    }
}

impl Definitions {
    /// Returns the names of the owner's workflows, including those that were deleted or removed from the folder.
    pub async fn names_including_deleted(&self, owner: &Owner) -> Result<BTreeSet<String>> {
        // The definitions are read first, so a workflow that is deleted meanwhile is in one of the two lists.
        let defined = self.list_readable(owner).await?;
        let mut names = BTreeSet::from_iter(defined.iter().map(|current| current.workflow.name.clone()));
        let mut after = None;
        loop {
            store_deadline::renew();
            let (page, next_cursor) =
                self.vault.list_readable_page::<StoredName>(list_key(owner), after, PAGE_SIZE).await?;
            names.extend(page.into_iter().map(|stored| stored.name));
            after = next_cursor;
            if after.is_none() {
                return Ok(names);
            }
        }
    }

    /// Keeps `name` in [`Self::names_including_deleted`], whatever happens to its definition.
    pub(crate) async fn store_name(&self, owner: &Owner, name: &str) -> Result<()> {
        let key = owner.definition_key("workflow_name", &["document", name]);
        if lock(&self.stored_names).contains(&key) {
            return Ok(());
        }
        let write_name = |stored: &mut Option<StoredName>| *stored = Some(StoredName { name: name.to_owned() });
        self.vault.replace(DocumentKey::in_list(list_key(owner), key), write_name).await?;
        store_deadline::renew();
        let mut stored_names = lock(&self.stored_names);
        if stored_names.len() >= MAX_CACHED {
            stored_names.clear();
        }
        stored_names.insert(key);
        Ok(())
    }
}

fn list_key(owner: &Owner) -> Key {
    owner.definition_key("workflow_name", &["list"])
}
