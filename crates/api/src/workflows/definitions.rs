//! Endpoints to store, read and delete workflow definitions.

use axum::Json;
use axum::extract::{FromRequestParts, Path, Request, State};
use axum::http::request::Parts;
use axum::http::{StatusCode, Uri};
use belfry_core::ports::api_keys::KeyPermission;
use belfry_domain::Key;
use belfry_domain::workflow::{Definition, SendStep, Workflow, check_workflow_name};
use belfry_service::request::caller::Caller;
use belfry_service::request::fields::FieldProblem;
use belfry_workflows::definitions::{
    CurrentWorkflow, DeleteResult, MAX_DEFINITION_BYTES, MAX_WORKFLOWS, SaveResult, check_classes, check_templates,
    missing_content_problem, parse_workflow, resolve_categories,
};

use super::definition_view::{WorkflowList, WorkflowOrigin, WorkflowView};
use crate::key_audit::KeyAudit;
use crate::openapi::{DeleteWorkflowProblems, ListProblems, PathIdLookupProblems, WorkflowProblems};
use crate::problem::{Code, Problem};
use crate::request::auth::{Authorized, CanEditTemplates, Permission};
use crate::request::body::parse_json;
use crate::request::query::QueryParams;
use crate::routes::{Routes, routes};
use crate::state::{Api, SharedApi};

/// Query parameters for storing a workflow.
pub(crate) const PUT_PARAMS: &[&str] = &["dry_run"];
/// Query parameters for reading a workflow.
pub(crate) const READ_PARAMS: &[&str] = &["version"];

pub(super) fn routes() -> Routes {
    routes![list, put, read, remove]
}

/// Permission to read workflows: for keys that edit them, trigger them, or investigate messages.
struct CanReadWorkflows;

impl Permission for CanReadWorkflows {
    const ANY_OF: &'static [KeyPermission] = &[KeyPermission::Read, KeyPermission::Send, KeyPermission::Templates];
    const NAME: &'static str = "`read`, `send` or `templates`";
}

/// Extracts and validates the workflow name in the path.
pub(super) struct WorkflowName(pub String);

impl FromRequestParts<SharedApi> for WorkflowName {
    type Rejection = Problem;

    async fn from_request_parts(parts: &mut Parts, api: &SharedApi) -> Result<Self, Problem> {
        let name = Path::<String>::from_request_parts(parts, api).await.map(|Path(name)| name).unwrap_or_default();
        check_workflow_name(&name).map_err(|detail| Problem::invalid(vec![FieldProblem::new("/path/name", detail)]))?;
        Ok(Self(name))
    }
}

async fn parse_and_validate_workflow(
    api: &Api,
    caller: &Caller,
    name: &str,
    request: Request,
) -> Result<Workflow, Problem> {
    let body = api.json_body(request, MAX_DEFINITION_BYTES).await?;
    let document: serde_json::Value = serde_json::from_str(parse_json(&body.bytes)?.source().as_str())
        .map_err(|_| Problem::new(Code::InvalidJson, "The body contains a number or an escape that cannot be read."))?;
    let workflow = parse_workflow(name, &document).map_err(Problem::invalid)?;
    let classes = api.call_store("category", resolve_categories(&api.deps.intake, &caller.owner(), &workflow)).await?;
    let resolved = workflow.clone().with_classes(&classes.map_err(Problem::invalid)?);
    let policy = (api.deps.policy)();
    let mut problems = check_classes(&workflow, &policy.classes.keys().map(String::as_str).collect::<Vec<_>>());
    let template_names = workflow.sends().map(|(_, send)| send.template.clone()).collect();
    let templates = api.call_store("template", api.deps.intake.load_templates(&caller.owner(), template_names)).await?;
    let folder_content_check = &*api.deps.intake.deps().content_check;
    let template_problem = |send: &SendStep| {
        let content_check = templates.content_check(Some(&send.template), folder_content_check);
        if let Err(problem) = content_check.pin_template(&send.template, None) {
            return Some(problem.detail);
        }
        let class = policy.classes.get(&send.class)?;
        let class_channels = match &policy.admission_rules(&class.name).escalation {
            Some(escalation) => escalation.channels().collect(),
            None => class.channels.clone(),
        };
        missing_content_problem(send, &class_channels, content_check)
    };
    problems.extend(check_templates(&resolved, template_problem));
    if problems.is_empty() { Ok(workflow) } else { Err(Problem::invalid(problems)) }
}

/// Create or replace a workflow
///
/// The definition is validated, and its classes and templates must exist; a stored template must be published. New
/// triggers use it at once on this node and within two seconds on the others; runs that have started keep their
/// version. It overrides a workflow of the same name in the server's workflows folder. Safe to repeat. Requires a key
/// with `templates`.
#[utoipa::path(
    put,
    path = "/v1/workflows/{name}",
    tag = "workflows",
    operation_id = "put_workflow",
    params(
        ("name" = String, Path, pattern = "^[a-z0-9][a-z0-9._-]{0,63}$"),
        ("dry_run" = Option<bool>, Query, description = "If true, validates the definition without storing it.")
    ),
    request_body = Definition,
    responses(
        (status = 200, description = "Replaced or unchanged, or a dry run.", body = WorkflowView),
        (status = 201, description = "The workflow was created.", body = WorkflowView),
        WorkflowProblems
    ),
    security(("key" = []))
)]
async fn put(
    State(api): State<SharedApi>,
    auth: Authorized<CanEditTemplates>,
    audit: KeyAudit,
    WorkflowName(name): WorkflowName,
    uri: Uri,
    request: Request,
) -> Result<(StatusCode, Json<WorkflowView>), Problem> {
    let mut params = QueryParams::from_uri(&uri, PUT_PARAMS);
    let dry_run = params.parsed("dry_run", "must be true or false", |text| text.parse().ok()).unwrap_or(false);
    params.finish()?;
    let workflow = parse_and_validate_workflow(&api, &auth.caller, &name, request).await?;
    if dry_run {
        let view = WorkflowView::new(&workflow, WorkflowOrigin::DryRun);
        return Ok((StatusCode::OK, Json(view.with_implied_fields(&api, &auth.caller.owner()).await?)));
    }
    if let Some(field) = workflow.definition.newer_field() {
        api.require_people_format(field).await?;
    }
    let (owner, audit_summary) = (auth.caller.owner(), format!("version={}", workflow.version));
    let save_and_get_status = async {
        let save_future = api.deps.workflow_definitions.save(&owner, workflow, audit.author(&auth.key));
        match api.call_store("write_workflow", save_future).await? {
            SaveResult::Created(current) => Ok((StatusCode::CREATED, current)),
            SaveResult::Replaced(current) | SaveResult::Unchanged(current) => Ok((StatusCode::OK, current)),
            SaveResult::TooMany => {
                let detail = format!("A tenant can store at most {MAX_WORKFLOWS} workflows in each environment.");
                Err(Problem::new(Code::TooManyWorkflows, detail))
            }
        }
    };
    let (status, current): (StatusCode, CurrentWorkflow) =
        audit.run(&api, &auth.key, audit_summary.as_str(), save_and_get_status, |(status, _)| *status).await?;
    Ok((status, Json(WorkflowView::from_current(current).with_implied_fields(&api, &auth.caller.owner()).await?)))
}

/// Get a workflow
///
/// Returns the version that new triggers use, or an earlier one. Requires a key with `read`, `send` or `templates`.
#[utoipa::path(
    get,
    path = "/v1/workflows/{name}",
    tag = "workflows",
    operation_id = "workflow",
    params(
        ("name" = String, Path, pattern = "^[a-z0-9][a-z0-9._-]{0,63}$"),
        (
            "version" = Option<String>,
            Query,
            pattern = "^[0-9a-f]{24}$",
            description = "A version that was once stored or triggered, such as that of a run."
        )
    ),
    responses((status = 200, description = "The workflow.", body = WorkflowView), PathIdLookupProblems),
    security(("key" = []))
)]
async fn read(
    State(api): State<SharedApi>,
    auth: Authorized<CanReadWorkflows>,
    WorkflowName(name): WorkflowName,
    uri: Uri,
) -> Result<Json<WorkflowView>, Problem> {
    let mut params = QueryParams::from_uri(&uri, READ_PARAMS);
    let version = params.parsed("version", "must be 24 lowercase hex digits", |text| text.parse::<Key>().ok());
    params.finish()?;
    let (owner, definitions) = (auth.caller.owner(), &api.deps.workflow_definitions);
    let current = api.call_store("workflow", definitions.get(&owner, &name)).await?;
    let view =
        match version.filter(|version| current.as_ref().is_none_or(|current| current.workflow.version != *version)) {
            Some(version) => {
                let earlier_version = api.call_store("workflow", definitions.version(&owner, &name, version)).await?;
                earlier_version.map(|workflow| WorkflowView::new(&workflow, WorkflowOrigin::History))
            }
            None => current.map(WorkflowView::from_current),
        };
    view.ok_or_else(Problem::not_found)?.with_implied_fields(&api, &owner).await.map(Json)
}

/// List workflows
///
/// Returns all stored workflows and those of the server's folder, ordered by name. Requires a key with `read`, `send`
/// or `templates`.
#[utoipa::path(
    get,
    path = "/v1/workflows",
    tag = "workflows",
    operation_id = "workflows",
    responses((status = 200, description = "All workflows.", body = WorkflowList), ListProblems),
    security(("key" = []))
)]
async fn list(State(api): State<SharedApi>, auth: Authorized<CanReadWorkflows>) -> Result<Json<WorkflowList>, Problem> {
    let workflows = api.call_store("workflow", api.deps.workflow_definitions.list(&auth.caller.owner())).await?;
    let mut data = Vec::new();
    for workflow in workflows {
        data.push(WorkflowView::from_current(workflow).with_implied_fields(&api, &auth.caller.owner()).await?);
        // Each view parses its workflow's expressions.
        tokio::task::yield_now().await;
    }
    Ok(Json(WorkflowList { data }))
}

/// Delete a workflow
///
/// Runs that have started go on. New triggers use the workflow of the same name in the server's folder, if there is
/// one; that workflow cannot be deleted here. Idempotent. Requires a key with `templates`.
#[utoipa::path(
    delete,
    path = "/v1/workflows/{name}",
    tag = "workflows",
    operation_id = "remove_workflow",
    params(("name" = String, Path, pattern = "^[a-z0-9][a-z0-9._-]{0,63}$")),
    responses((status = 204, description = "The workflow was deleted or did not exist."), DeleteWorkflowProblems),
    security(("key" = []))
)]
async fn remove(
    State(api): State<SharedApi>,
    auth: Authorized<CanEditTemplates>,
    audit: KeyAudit,
    WorkflowName(name): WorkflowName,
) -> Result<StatusCode, Problem> {
    let owner = auth.caller.owner();
    let delete_future = async {
        match api.call_store("write_workflow", api.deps.workflow_definitions.delete(&owner, &name)).await? {
            DeleteResult::Deleted | DeleteResult::NotFound => Ok(StatusCode::NO_CONTENT),
            DeleteResult::InFolder => Err(Problem::new(
                Code::InvalidState,
                "No workflow of this name is stored, but the server's workflows folder has one. Remove its file and \
                 reload the server.",
            )),
        }
    };
    audit.run(&api, &auth.key, "", delete_future, |_| StatusCode::NO_CONTENT).await
}
