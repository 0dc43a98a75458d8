//! Checks a definition against an environment's categories and templates, and against the caller's permissions.

use std::sync::Arc;

use belfry_accept::templates::LoadedTemplates;
use belfry_core::ports::StoreError;
use belfry_core::ports::api_keys::{ApiKey, KeyPermission};
use belfry_core::ports::deliveries::Owner;
use belfry_domain::workflow::Workflow;
use belfry_request::fields::FieldProblem;
use belfry_workflows::definitions::{parse_workflow, reference_problems};
use belfry_workflows::{template_warnings, unsubscribe_warnings};
use serde_json::Value;

use crate::key_audit::KeyAudit;
use crate::problem::{Code, Problem};
use crate::state::Api;

/// Returns the live version, unless there is none or its encryption key is missing.
pub(super) async fn live_workflow(api: &Api, owner: &Owner, name: &str) -> Result<Option<Arc<Workflow>>, Problem> {
    let read =
        async { api.deps.workflow_definitions.get(owner, name).await.or_else(StoreError::absent_if_missing_key) };
    Ok(api.call_store("workflow", read).await?.map(|current| current.workflow))
}

/// Validates a definition for publishing.
pub(super) async fn validate(api: &Api, owner: &Owner, name: &str, document: &Value) -> Result<Workflow, Problem> {
    let workflow = parse_workflow(name, document).map_err(Problem::invalid)?;
    let catalog = api.call_store("category", api.directory.catalog(owner)).await?;
    let templates = load_templates(api, owner, &workflow).await?;
    let content = |name: &str| templates.content_check(Some(name), &*api.deps.services.loader.content_check);
    let problems = reference_problems(&workflow, &catalog.policy, &catalog.categories, &content);
    if problems.is_empty() { Ok(workflow) } else { Err(Problem::invalid(problems)) }
}

/// Returns what keeps a valid workflow's steps from working in the owner's environment.
pub(super) async fn step_warnings(api: &Api, owner: &Owner, workflow: &Workflow) -> Result<Vec<FieldProblem>, Problem> {
    let catalog = api.call_store("category", api.directory.catalog(owner)).await?;
    let mut warnings = api
        .call_store("workflow", belfry_workflows::step_warnings(&api.deps.workflows.fetches, owner, &catalog, workflow))
        .await?;
    let templates = load_templates(api, owner, workflow).await?;
    let content = |name: &str| templates.content_check(Some(name), &*api.deps.services.loader.content_check);
    warnings.extend(template_warnings(workflow, &content));
    warnings.extend(unsubscribe_warnings(&catalog, workflow, &content));
    Ok(warnings)
}

async fn load_templates(api: &Api, owner: &Owner, workflow: &Workflow) -> Result<LoadedTemplates, Problem> {
    let names = workflow.sends().map(|(_, send)| send.template.clone()).collect();
    api.call_store("template", api.deps.services.loader.load_templates(owner, names)).await
}

/// Refuses a `fetch` that `live` does not make, unless the caller may also send. It would let someone who only edits
/// wording make signed requests, and read or pass on recipients' data.
pub(crate) fn authorize_fetches(
    key: &ApiKey,
    audit: &KeyAudit,
    workflow: &Workflow,
    live: Option<&Workflow>,
) -> Result<(), Problem> {
    let requests = |workflow: &Workflow| {
        let fetches = workflow.definition.flat_steps().into_iter().filter_map(|flat| flat.step.fetch.clone());
        Vec::from_iter(fetches.map(|fetch| (fetch.endpoint, fetch.url, fetch.method)))
    };
    let (is_allowed, requirement) = match audit.user {
        Some(_) => (audit.user_can_operate, "the admin role"),
        None => (key.is_operator || key.permissions.contains(&KeyPermission::Send), "the `send` permission"),
    };
    let approved = live.map(requests).unwrap_or_default();
    if is_allowed || requests(workflow).iter().all(|request| approved.contains(request)) {
        return Ok(());
    }
    Err(Problem::new(
        Code::Forbidden,
        format!("Adding, changing or testing the request of a `fetch` step requires {requirement}."),
    ))
}

/// Moves a problem's pointers into the request's `definition`.
pub(super) fn in_definition(mut problem: Problem) -> Problem {
    for error in &mut problem.errors {
        error.pointer.insert_str(0, "/definition");
    }
    problem
}
