//! The changes of a promotion, the token that identifies them, and their application.

use std::collections::BTreeSet;
use std::sync::Arc;

use belfry_core::brand::store::PutBrandResult;
use belfry_core::category::{Category, PutCategoryResult};
use belfry_core::ports::StoreError;
use belfry_core::ports::deliveries::Owner;
use belfry_directory::brands::BrandChange;
use belfry_domain::workflow::Workflow;
use belfry_domain::{hex, sha256};
use belfry_templates::stored::{Change, TemplateVersion};
use belfry_workflows::definitions::{Expected, SaveResult};
use serde_json::json;

use crate::environment::Environment;
use crate::error::PromotionError;
use crate::stores::Stores;
use crate::view::{Promotion, PromotionChange, PromotionItem};

pub const MAX_CHANGES: usize = 1_000;
/// With the longest names, this many changes fit in an audit entry.
const CHANGES_PER_SUMMARY: usize = 10;
const HASH_CHARS: usize = 16;
pub const MAX_TOKEN_CHARS: usize = (MAX_CHANGES + 1) * (HASH_CHARS + 1);

pub enum Write {
    Category(Category),
    Brand(Box<BrandChange>),
    Template(Box<TemplateVersion>),
    Workflow(Arc<Workflow>),
}

pub struct Item {
    pub kind: &'static str,
    pub name: String,
    /// The target's content, or a hash of it.
    pub old: Option<String>,
    /// The same for the source.
    pub new: String,
    pub diff: String,
    /// `None` if the item is unchanged or has a problem.
    pub write: Option<Write>,
}

#[derive(Default)]
pub struct Plan {
    /// Each comes after those that it depends on.
    pub items: Vec<Item>,
    pub only_in_target: Vec<PromotionItem>,
    pub problems: Vec<String>,
    pub warnings: Vec<String>,
    /// The names of the source and the target.
    pub environments: [String; 2],
}

impl Item {
    pub fn is_changed(&self) -> bool {
        self.old.as_ref() != Some(&self.new)
    }
}

impl Plan {
    pub fn changes(&self) -> impl Iterator<Item = &Item> {
        self.items.iter().filter(|item| item.is_changed())
    }

    /// Returns a hash of the source, and one of everything that will be overwritten.
    fn hashes(&self) -> impl Iterator<Item = String> {
        let source = json!([self.environments, Vec::from_iter(self.items.iter().map(|item| [&item.name, &item.new]))]);
        let overwritten = self.changes().map(|item| json!([item.kind, item.name, item.old]));
        std::iter::once(source).chain(overwritten).map(|part| hex(&sha256(part.to_string()))[..HASH_CHARS].to_owned())
    }

    pub fn token(&self) -> String {
        Vec::from_iter(self.hashes()).join(".")
    }

    /// Whether this is the plan with that token, or what remains of it.
    pub fn is_covered_by(&self, token: &str) -> bool {
        let shown = BTreeSet::from_iter(token.split('.'));
        self.hashes().all(|hash| shown.contains(hash.as_str()))
    }

    pub fn changed_names(&self, kind: &str) -> BTreeSet<String> {
        self.changes().filter(|item| item.kind == kind).map(|item| item.name.clone()).collect()
    }

    /// Lists the changes for the audit log.
    pub fn summaries(&self) -> Vec<String> {
        let [from, to] = &self.environments;
        let changes = Vec::from_iter(self.changes().map(|item| format!("{}={}", item.kind, item.name)));
        changes
            .chunks(CHANGES_PER_SUMMARY)
            .map(|changes| format!("from={from} to={to} {}", changes.join(" ")))
            .collect()
    }

    pub fn into_view(self, is_applied: bool) -> Promotion {
        let plan = self.token();
        let to_change = |item: Item| PromotionChange {
            action: match item.old {
                None => "create",
                Some(_) if item.is_changed() => "update",
                Some(_) => "unchanged",
            }
            .to_owned(),
            applied: is_applied && item.is_changed(),
            kind: item.kind.to_owned(),
            name: item.name,
            diff: item.diff,
        };
        Promotion {
            plan,
            changes: self.items.into_iter().map(to_change).collect(),
            only_in_target: self.only_in_target,
            problems: self.problems,
            warnings: self.warnings,
        }
    }

    /// The source holds the same content, so the store already has the format that it needs.
    pub async fn apply(&self, stores: &Stores<'_>, target: &Environment, author: &str) -> Result<(), PromotionError> {
        // An earlier attempt may have written what is now unchanged, and failed before the nodes' caches were told.
        for kind in BTreeSet::from_iter(self.items.iter().filter(|item| !item.is_changed()).map(|item| item.kind)) {
            stores.call(kind, invalidate_caches(stores, &target.owner, kind)).await?;
        }
        for Item { kind, name, write, .. } in &self.items {
            if let Some(write) = write
                && !write.apply(stores, target, name, author).await?
            {
                return Err(PromotionError::TargetChanged { kind, name: name.clone() });
            }
        }
        Ok(())
    }
}

impl Write {
    /// Returns `false` if the store refuses what the plan allowed.
    async fn apply(
        &self,
        stores: &Stores<'_>,
        target: &Environment,
        name: &str,
        author: &str,
    ) -> Result<bool, PromotionError> {
        let owner = &target.owner;
        Ok(match self {
            Self::Category(category) => {
                let result = stores.call("category", stores.categories.put(owner, category)).await?;
                matches!(result, PutCategoryResult::Created | PutCategoryResult::Replaced)
            }
            Self::Brand(change) => {
                let put = stores.brands.put_with(owner, name, |stored| change.apply_to(stored), |_| true);
                stores.call("brand", put).await?.0 != PutBrandResult::TooMany
            }
            Self::Template(version) => {
                let expected = Some(target.live_template(name).map(|entry| entry.version.as_str()));
                let publish = stores.templates.publish_copy(owner, name, version, Change { author, expected });
                stores.call("write_template", publish).await?.is_ok()
            }
            Self::Workflow(workflow) => {
                let expected = Expected::Exactly(target.workflows.get(name).map(|current| current.workflow.version));
                let publish = stores.workflows.publish(owner, workflow.clone(), author, expected);
                !matches!(stores.call("write_workflow", publish).await?, SaveResult::TooMany | SaveResult::Conflict(_))
            }
        })
    }
}

async fn invalidate_caches(stores: &Stores<'_>, owner: &Owner, kind: &str) -> Result<(), StoreError> {
    match kind {
        "category" => stores.categories.invalidate(owner).await,
        "brand" => stores.brands.invalidate(owner).await,
        "template" => stores.templates.invalidate(owner).await,
        _ => stores.workflows.invalidate(owner).await,
    }
}
