//! Finds the classes of a workflow's categories. They differ by tenant, even for a workflow from the folder.

use std::collections::BTreeMap;

use belfry_core::category::{Categories, CategoryStore};
use belfry_core::policy::{Policy, PolicySource};
use belfry_core::ports::StoreError;
use belfry_core::ports::deliveries::Owner;
use belfry_directory::categories::find_class;
use belfry_domain::workflow::{DefinitionError, FlatStep, Workflow};
use belfry_request::fields::FieldProblem;

use super::parse::to_problems;

/// Returns the class of each category that the workflow sends, or the first category that is unknown or that a
/// `class` contradicts.
///
/// # Errors
/// [`StoreError`].
pub async fn resolve_categories(
    store: &CategoryStore,
    policy: &PolicySource,
    owner: &Owner,
    workflow: &Workflow,
) -> Result<Result<BTreeMap<String, String>, Vec<FieldProblem>>, StoreError> {
    if workflow.sends().all(|(_, send)| send.category.is_none()) {
        return Ok(Ok(BTreeMap::new()));
    }
    let categories = store.all(owner).await?;
    Ok(category_classes(workflow, &categories, &policy()))
}

/// Like [`resolve_categories`], with the given categories.
pub fn category_classes(
    workflow: &Workflow,
    categories: &Categories,
    policy: &Policy,
) -> Result<BTreeMap<String, String>, Vec<FieldProblem>> {
    let mut classes = BTreeMap::new();
    for (index, send) in workflow.sends() {
        let Some(category) = &send.category else { continue };
        let class = Some(send.class.as_str()).filter(|class| !class.is_empty());
        match find_class(categories, policy, class, category, false) {
            Ok(class) => classes.insert(category.clone(), class),
            Err(problem) => return Err(to_problems(&[locate(problem, workflow, index.into())])),
        };
    }
    Ok(classes)
}

/// Attributes a step's problem to its own field, or to the workflow's if the step inherits that.
fn locate(problem: FieldProblem, workflow: &Workflow, index: usize) -> DefinitionError {
    let FlatStep { step, pointer, .. } = workflow.definition.flat_steps().swap_remove(index);
    let send = step.send.clone().unwrap_or_default();
    let in_step = |field| DefinitionError::in_step(&pointer, &step.name, field, &problem.detail);
    match problem.pointer.as_str() {
        "/class" if send.class.is_some() => in_step("send/class"),
        "/class" => DefinitionError::outside_steps("class", problem.detail),
        _ if send.category.is_some() => in_step("send/category"),
        _ => DefinitionError::outside_steps("category", problem.detail),
    }
}
