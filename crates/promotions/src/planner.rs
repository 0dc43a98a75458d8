//! Compares two environments, and validates each change as its own endpoint would once the earlier ones are applied.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use belfry_core::brand::Brand;
use belfry_core::brand::store::MAX_BRANDS;
use belfry_core::category::{Category, PutCategoryResult};
use belfry_core::policy::Policy;
use belfry_core::store_deadline;
use belfry_directory::brands::NewBrand;
use belfry_directory::categories::{Catalog, NewCategory};
use belfry_directory::views::{BrandView, CategoryView};
use belfry_domain::workflow::Workflow;
use belfry_request::fields::FieldProblem;
use belfry_request::json;
use belfry_request::object::RequestObject as _;
use belfry_templates::FilesByPath;
use belfry_templates::diff::diff_file;
use belfry_templates::lint::ClassPages;
use belfry_templates::stored::{MAX_TEMPLATES, publish_warnings};
use belfry_workflows::definitions::{MAX_WORKFLOWS, expression_problems, reference_problems};
use belfry_workflows::{step_warnings, template_warnings};
use serde::Serialize;
use serde_json::value::RawValue;

use crate::environment::Environment;
use crate::error::PromotionError;
use crate::plan::{Item, MAX_CHANGES, Plan, Write};
use crate::request::NewPromotion;
use crate::stores::Stores;
use crate::view::PromotionItem;

/// With [`WORKSPACE_FIELDS`], the only fields of a brand that are shown and copied. Never add a credential.
const BRAND_FIELDS: &[&str] = &["name", "from", "reply_to", "sms_from", "logo_url", "color", "footer", "data"];
const WORKSPACE_FIELDS: &[&str] = &["workspace", "defaults"];
/// Maximum size of the changed templates in both environments.
const MAX_TEMPLATE_BYTES: usize = 32 * 1024 * 1024;

/// Checks that the caller may publish a workflow in place of the target's. The error is the reason.
type AuthorizeWorkflow<'a> = dyn Fn(&Workflow, Option<&Workflow>) -> Result<(), String> + Sync + 'a;

pub struct Planner<'a> {
    pub stores: &'a Stores<'a>,
    pub policy: Arc<Policy>,
    pub class_pages: ClassPages,
    pub tenant: &'a str,
    pub authorize: &'a AuthorizeWorkflow<'a>,
    pub source: &'a Environment,
    pub target: &'a Environment,
}

/// What a promotion compares.
#[derive(Default)]
struct Selection {
    categories: BTreeSet<String>,
    brands: Vec<Brand>,
    templates: BTreeSet<String>,
    workflows: BTreeSet<String>,
}

impl Planner<'_> {
    pub async fn plan(&self, request: &NewPromotion) -> Result<Plan, PromotionError> {
        let mut plan =
            Plan { environments: [self.source, self.target].map(|side| side.name().to_owned()), ..Plan::default() };
        let selection = self.select(request, &mut plan).await?;
        // The target's categories as the promotion will leave them.
        let mut catalog =
            Catalog { policy: Arc::clone(&self.policy), categories: Arc::new(self.target.categories.clone()) };
        for name in &selection.categories {
            self.add_category(name, &mut catalog, &mut plan)?;
        }
        for brand in selection.brands {
            self.add_brand(brand, &catalog, &mut plan).await?;
        }
        let mut template_bytes = 0;
        for name in &selection.templates {
            template_bytes += self.add_template(name, &mut plan).await?;
            check_size(&plan, template_bytes)?;
        }
        for name in &selection.workflows {
            self.add_workflow(name, &catalog, &mut plan).await?;
        }
        check_size(&plan, template_bytes)?;
        self.warn_of_overrides(&mut plan);
        self.check_kept_workflows(&catalog, &mut plan).await?;
        self.check_quotas(&mut plan).await?;
        Ok(plan)
    }

    async fn select(&self, request: &NewPromotion, plan: &mut Plan) -> Result<Selection, PromotionError> {
        let mut selection = Selection::default();
        if request.workflows.is_none() && request.templates.is_none() {
            for side in [self.source, self.target] {
                selection.categories.extend(side.categories.live.keys().cloned());
                selection.templates.extend(side.templates.keys().cloned());
                selection.workflows.extend(side.workflows.keys().cloned());
            }
        }
        for name in request.workflows.iter().flatten() {
            let Some(current) = self.source.workflows.get(name) else {
                plan.problems.push(format!("workflow {name}: is not published in {}", self.source.name()));
                continue;
            };
            selection.workflows.insert(name.clone());
            selection.categories.extend(current.workflow.definition.category.clone());
            for (_, send) in current.workflow.sends() {
                selection.categories.extend(send.category.clone());
                selection.templates.insert(send.template.clone());
            }
        }
        for name in request.templates.iter().flatten() {
            if self.source.live_template(name).is_none() {
                plan.problems.push(format!("template {name}: is not published in {}", self.source.name()));
            }
            selection.templates.insert(name.clone());
        }
        for id in BTreeSet::from_iter(&request.brands) {
            let Some(brand) = self.read_brand(self.source, id).await? else {
                plan.problems.push(format!("brand {id}: does not exist in {}", self.source.name()));
                continue;
            };
            selection
                .categories
                .extend(brand.defaults.categories.keys().chain(brand.defaults.frequency.keys()).cloned());
            selection.brands.push(brand);
        }
        Ok(selection)
    }

    fn add_category(&self, name: &str, catalog: &mut Catalog, plan: &mut Plan) -> Result<(), PromotionError> {
        let to_json =
            |category: &Category| request_json(&CategoryView::from(category.clone()), NewCategory::field_names());
        let [old, new] = [self.target, self.source].map(|side| side.categories.live.get(name).map(to_json));
        let Some(mut item) = plan.compare("category", name, old, new) else { return Ok(()) };
        item.diff = self.diff("categories", name, item.old.as_deref(), Some(&item.new));
        let parsed = NewCategory::parse_with(
            &json::parse(item.new.as_bytes()).map_err(PromotionError::Json)?,
            |new, problems| new.validate(name, catalog, problems),
        );
        let write =
            parsed.map_err(describe).and_then(|category| match Arc::make_mut(&mut catalog.categories).put(&category) {
                PutCategoryResult::Created | PutCategoryResult::Replaced => Ok(Write::Category(category)),
                PutCategoryResult::OtherClass(class) => {
                    Err(vec![format!("has the class {class} in {}, which cannot change", self.target.name())])
                }
                PutCategoryResult::TooMany => Err(vec![format!("{} has too many categories", self.target.name())]),
            });
        plan.add(item, write);
        Ok(())
    }

    async fn add_brand(&self, mut brand: Brand, catalog: &Catalog, plan: &mut Plan) -> Result<(), PromotionError> {
        let id = brand.id.clone();
        let to_json = |brand: Brand| {
            // A request that omitted these would keep the target's values.
            let view = BrandView {
                workspace: Some(brand.workspace),
                defaults: Some((&brand.defaults).into()),
                ..brand.into()
            };
            request_json(&view, &[BRAND_FIELDS, WORKSPACE_FIELDS].concat())
        };
        let old = self.read_brand(self.target, &id).await?;
        // An existing workspace's settings are its customer's choices, so they are neither compared nor written.
        let request = if let Some(workspace) = old.as_ref().filter(|old| old.workspace) {
            brand.workspace = true;
            brand.defaults.clone_from(&workspace.defaults);
            request_json(&BrandView::from(brand.clone()), BRAND_FIELDS)
        } else {
            to_json(brand.clone())
        };
        let Some(mut item) = plan.compare("brand", &id, old.map(to_json), Some(to_json(brand))) else { return Ok(()) };
        item.diff = self.diff("brands", &id, item.old.as_deref(), Some(&item.new));
        let write =
            NewBrand::parse_with(&json::parse(request.as_bytes()).map_err(PromotionError::Json)?, |new, problems| {
                Some(Write::Brand(Box::new(new.validate(&id, self.tenant, catalog, problems))))
            });
        plan.add(item, write.map_err(describe));
        Ok(())
    }

    /// Returns the number of bytes read.
    async fn add_template(&self, name: &str, plan: &mut Plan) -> Result<usize, PromotionError> {
        let entries = [self.target, self.source].map(|side| side.live_template(name));
        let [old, new] = entries.map(|entry| entry.map(|entry| entry.version.clone()));
        let (Some(mut item), [old, Some(new)]) = (plan.compare("template", name, old, new), entries) else {
            return Ok(0);
        };
        let candidate = self.stores.read_template(&self.source.owner, new).await?;
        let replaced = match old {
            Some(old) => Some(self.stores.read_template(&self.target.owner, old).await?),
            None if self.stores.templates.folder().origin(name).is_none() => None,
            None => self
                .stores
                .templates
                .draft_from_folder(name, self.class_pages.clone())
                .await
                .map_err(PromotionError::Template)?,
        };
        let warnings = publish_warnings(&self.target.owner.tenant, name, replaced.as_ref(), &candidate)
            .await
            .map_err(PromotionError::Template)?;
        store_deadline::renew();
        plan.warnings.extend(warnings.iter().map(|warning| format!("template {name}: {warning}")));
        if old.is_some_and(|old| old.created_at > new.created_at) {
            plan.warn_of_newer_target(&item);
        }
        let version = candidate.version;
        item.old = replaced.as_ref().map(|replaced| replaced.version.version.clone());
        let old_files: FilesByPath = replaced.map(|replaced| replaced.version.sources).unwrap_or_default();
        for path in BTreeSet::from_iter(old_files.keys().chain(version.sources.keys())) {
            let [old, new] = [&old_files, &version.sources].map(|files| files.get(path).map(String::as_str));
            item.diff += &self.diff(name, path, old, new);
        }
        if item.diff.is_empty() {
            "the template's own files are the same; the shared files saved with it may differ\n"
                .clone_into(&mut item.diff);
        }
        plan.add(item, Ok(Write::Template(Box::new(version))));
        Ok(new.bytes + old.map_or(0, |old| old.bytes))
    }

    async fn add_workflow(&self, name: &str, catalog: &Catalog, plan: &mut Plan) -> Result<(), PromotionError> {
        let new = self.source.stored_workflow(name).map(|current| &current.workflow);
        let old = if new.is_some() { self.target.workflows.get(name) } else { self.target.stored_workflow(name) };
        let old = old.map(|current| &current.workflow);
        let [old_version, new_version] = [old, new].map(|side| side.map(|workflow| workflow.version.to_string()));
        let (Some(mut item), Some(workflow)) = (plan.compare("workflow", name, old_version, new_version), new) else {
            return Ok(());
        };
        let [old_json, new_json] = [old, new].map(|side| side.map(|workflow| pretty_json(&workflow.definition)));
        item.diff = self.diff("workflows", name, old_json.as_deref(), new_json.as_deref());
        let changed_at = |side: &Environment| Some(side.workflows.get(name)?.last_change.as_ref()?.at);
        if changed_at(self.target) > changed_at(self.source) {
            plan.warn_of_newer_target(&item);
        }
        let warnings = step_warnings(self.stores.fetches, &self.target.owner, catalog, workflow);
        let warnings = self.stores.call("workflow", warnings).await?;
        plan.warnings.extend(warnings.iter().map(|warning| format!("workflow {name}: {}", warning.detail)));
        let Findings { mut problems, warnings } =
            self.check_workflow(workflow, catalog, &plan.changed_names("template")).await?;
        plan.warnings.extend(warnings.iter().map(|warning| format!("workflow {name}: {warning}")));
        problems.extend((self.authorize)(workflow, old.map(Arc::as_ref)).err());
        plan.add(item, if problems.is_empty() { Ok(Write::Workflow(workflow.clone())) } else { Err(problems) });
        Ok(())
    }

    /// A promotion deletes nothing, so the target keeps overriding what the source takes from the server.
    fn warn_of_overrides(&self, plan: &mut Plan) {
        let [source, target] = &plan.environments;
        for PromotionItem { kind, name } in &plan.only_in_target {
            if kind == "template" && self.stores.templates.folder().origin(name).is_some()
                || kind == "workflow" && self.source.workflows.contains_key(name)
            {
                plan.warnings.push(format!(
                    "{kind} {name}: {source} uses the server's version, but {target} keeps its own until you delete it"
                ));
            }
        }
    }

    /// Reports what the promoted templates would break in the workflows that the target keeps.
    async fn check_kept_workflows(&self, catalog: &Catalog, plan: &mut Plan) -> Result<(), PromotionError> {
        let templates = plan.changed_names("template");
        let replaced = plan.changed_names("workflow");
        for (name, current) in &self.target.workflows {
            if replaced.contains(name) || !current.workflow.sends().any(|(_, send)| templates.contains(&send.template))
            {
                continue;
            }
            let before = self.check_workflow(&current.workflow, catalog, &BTreeSet::new()).await?;
            let after = self.check_workflow(&current.workflow, catalog, &templates).await?;
            let describe = |finding: &String| format!("workflow {name} in {}: {finding}", self.target.name());
            plan.problems.extend(after.problems.iter().filter(|new| !before.problems.contains(new)).map(describe));
            plan.warnings.extend(after.warnings.iter().filter(|new| !before.warnings.contains(new)).map(describe));
        }
        Ok(())
    }

    async fn check_workflow(
        &self,
        workflow: &Workflow,
        catalog: &Catalog,
        promoted_templates: &BTreeSet<String>,
    ) -> Result<Findings, PromotionError> {
        let mut templates = BTreeMap::new();
        for name in BTreeSet::from_iter(workflow.sends().map(|(_, send)| send.template.as_str())) {
            let side = if promoted_templates.contains(name) { self.source } else { self.target };
            let template = match side.live_template(name) {
                Some(entry) => self.stores.read_template(&side.owner, entry).await?.catalog,
                None => self.stores.templates.folder(),
            };
            templates.insert(name, template);
        }
        let problems = reference_problems(workflow, &catalog.policy, &catalog.categories, &|name| &*templates[name]);
        let warnings = template_warnings(workflow, &|name| &*templates[name]);
        Ok(Findings {
            problems: problems.into_iter().map(|problem| problem.detail).chain(expression_problems(workflow)).collect(),
            warnings: warnings.into_iter().map(|warning| warning.detail).collect(),
        })
    }

    async fn check_quotas(&self, plan: &mut Plan) -> Result<(), PromotionError> {
        let target = self.target;
        let brands = self.stores.call("brand", self.stores.brands.count(&target.owner)).await?;
        let workflows = target.workflows.values().filter(|current| current.last_change.is_some()).count();
        let is_new = |item: &&Item| match item.write {
            Some(Write::Template(_)) => !target.templates.contains_key(&item.name),
            Some(Write::Workflow(_)) => target.stored_workflow(&item.name).is_none(),
            _ => item.old.is_none(),
        };
        for (kind, stored, limit) in [
            ("brand", brands, MAX_BRANDS),
            ("template", target.templates.len(), MAX_TEMPLATES),
            ("workflow", workflows, MAX_WORKFLOWS),
        ] {
            if plan.changes().filter(|item| item.kind == kind).filter(is_new).count()
                > usize::from(limit).saturating_sub(stored)
            {
                plan.problems.push(format!("{} would exceed the limit of {limit} {kind}s", target.name()));
            }
        }
        Ok(())
    }

    async fn read_brand(&self, side: &Environment, id: &str) -> Result<Option<Brand>, PromotionError> {
        self.stores.call("brand", self.stores.brands.read(&side.owner, id)).await
    }

    fn diff(&self, folder: &str, file: &str, old: Option<&str>, new: Option<&str>) -> String {
        diff_file([self.target.name(), self.source.name()], folder, file, old, new).unwrap_or_default()
    }
}

/// What a workflow's check found. Only problems prevent a promotion.
struct Findings {
    problems: Vec<String>,
    warnings: Vec<String>,
}

impl Plan {
    /// Returns the item if it must be written, and otherwise records it.
    fn compare(&mut self, kind: &'static str, name: &str, old: Option<String>, new: Option<String>) -> Option<Item> {
        let name = name.to_owned();
        let Some(new) = new else {
            self.only_in_target.extend(old.map(|_| PromotionItem { kind: kind.to_owned(), name }));
            return None;
        };
        let item = Item { kind, name, old, new, diff: String::new(), write: None };
        if item.is_changed() {
            return Some(item);
        }
        self.items.push(item);
        None
    }

    fn warn_of_newer_target(&mut self, item: &Item) {
        let [source, target] = &self.environments;
        self.warnings
            .push(format!("{} {}: was changed in {target} more recently than in {source}", item.kind, item.name));
    }

    fn add(&mut self, mut item: Item, write: Result<Write, Vec<String>>) {
        match write {
            Ok(write) => item.write = Some(write),
            Err(problems) => {
                self.problems.extend(problems.iter().map(|problem| format!("{} {}: {problem}", item.kind, item.name)))
            }
        }
        self.items.push(item);
    }
}

fn check_size(plan: &Plan, template_bytes: usize) -> Result<(), PromotionError> {
    if template_bytes <= MAX_TEMPLATE_BYTES && plan.changes().count() <= MAX_CHANGES {
        return Ok(());
    }
    Err(PromotionError::TooLarge)
}

fn describe(problems: Vec<FieldProblem>) -> Vec<String> {
    problems
        .into_iter()
        .map(|problem| format!("`{}` {}", problem.pointer.trim_start_matches('/'), problem.detail))
        .collect()
}

/// Returns the request that stores these fields of a view, with one field per line.
fn request_json(view: &impl Serialize, fields: &[&str]) -> String {
    let json = serde_json::to_string(view).unwrap_or_default();
    let mut members: BTreeMap<&str, &RawValue> = serde_json::from_str(&json).unwrap_or_default();
    members.retain(|name, _| fields.contains(name));
    pretty_json(&members)
}

fn pretty_json(value: &impl Serialize) -> String {
    serde_json::to_string_pretty(value).unwrap_or_default() + "\n"
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_promotion_reads_at_most_32_mib_of_templates() {
        let is_allowed = |bytes| check_size(&Plan::default(), bytes).is_ok();
        assert_eq!([32 << 20, (32 << 20) + 1].map(is_allowed), [true, false]);
    }
}
