//! What an environment has stored, read without the node's caches.

use std::collections::BTreeMap;

use belfry_core::category::Categories;
use belfry_core::generation::environment_name;
use belfry_core::ports::deliveries::Owner;
use belfry_templates::stored::VersionEntry;
use belfry_workflows::definitions::CurrentWorkflow;

use crate::error::PromotionError;
use crate::stores::Stores;

const PAGE_SIZE: u16 = 200;

pub struct Environment {
    pub owner: Owner,
    pub categories: Categories,
    /// Each stored template, with its live version.
    pub templates: BTreeMap<String, Option<VersionEntry>>,
    /// Includes the folder's workflows.
    pub workflows: BTreeMap<String, CurrentWorkflow>,
}

impl Environment {
    pub async fn load(stores: &Stores<'_>, owner: Owner) -> Result<Self, PromotionError> {
        let categories = stores.call("category", stores.categories.read(&owner)).await?;
        let workflows = stores.call("workflow", stores.workflows.list(&owner)).await?;
        let workflows = workflows.into_iter().map(|current| (current.workflow.name.clone(), current)).collect();
        let mut templates = BTreeMap::new();
        let mut cursor = None;
        loop {
            let (page, next_cursor) =
                stores.call("template", stores.templates.list(&owner, cursor.as_ref(), PAGE_SIZE)).await?;
            templates.extend(page.into_iter().filter_map(|entry| Some((entry.name, entry.record?.live))));
            cursor = next_cursor;
            if cursor.is_none() {
                return Ok(Self { owner, categories, templates, workflows });
            }
        }
    }

    pub fn name(&self) -> &str {
        environment_name(&self.owner.environment)
    }

    pub fn live_template(&self, name: &str) -> Option<&VersionEntry> {
        self.templates.get(name)?.as_ref()
    }

    pub fn stored_workflow(&self, name: &str) -> Option<&CurrentWorkflow> {
        self.workflows.get(name).filter(|current| current.last_change.is_some())
    }
}
