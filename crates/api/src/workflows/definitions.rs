//! Endpoints to store, read and delete workflow definitions.

use axum::Json;
use axum::extract::{FromRequestParts, Path, Request, State};
use axum::http::request::Parts;
use axum::http::{StatusCode, Uri};
use axum::response::{IntoResponse as _, Response};
use belfry_core::ports::api_keys::KeyPermission;
use belfry_core::store_deadline;
use belfry_domain::Key;
use belfry_domain::workflow::{Definition, check_workflow_name};
use belfry_request::fields::FieldProblem;
use belfry_workflows::definitions::{DeleteResult, Expected, MAX_DEFINITION_BYTES};

use super::definition_view::{WorkflowList, WorkflowOrigin, WorkflowView};
use super::drafts::draft_problem;
use super::missing_templates::report_missing_templates;
use super::publishing::publish_workflow;
use super::triggers::unknown_workflow;
use super::validation::{step_warnings, validate};
use crate::annotations::{DeleteProblems, ListProblems, PathIdLookupProblems, WorkflowProblems};
use crate::key_audit::KeyAudit;
use crate::problem::{Code, Problem};
use crate::request::auth::{Authorized, CanEditTemplates, Permission};
use crate::request::body::parse_json;
use crate::request::query::QueryParams;
use crate::state::SharedApi;

/// The response header of a deletion that counts the runs that go on.
pub const RUNS_REMAINING: &str = "runs-remaining";
/// Query parameters for storing a workflow.
pub(crate) const PUT_PARAMS: &[&str] = &["dry_run"];
/// Query parameters for reading a workflow.
pub(crate) const READ_PARAMS: &[&str] = &["version"];

/// Permission to read workflows: for keys that edit them, trigger them, or investigate messages.
pub(crate) struct CanReadWorkflows;

impl Permission for CanReadWorkflows {
    const ANY_OF: &'static [KeyPermission] = &[KeyPermission::Read, KeyPermission::Send, KeyPermission::Templates];
    const NAME: &'static str = "`read`, `send` or `templates`";
}

/// Extracts and validates the workflow name in the path.
pub(crate) struct WorkflowName(pub String);

impl FromRequestParts<SharedApi> for WorkflowName {
    type Rejection = Problem;

    async fn from_request_parts(parts: &mut Parts, api: &SharedApi) -> Result<Self, Problem> {
        let name = Path::<String>::from_request_parts(parts, api).await.map(|Path(name)| name).unwrap_or_default();
        check_workflow_name(&name).map_err(|detail| Problem::invalid(vec![FieldProblem::new("/path/name", detail)]))?;
        Ok(Self(name))
    }
}

pub(super) fn is_dry_run(uri: &Uri) -> Result<bool, Problem> {
    let mut params = QueryParams::from_uri(uri, PUT_PARAMS);
    let dry_run = params.parsed("dry_run", "must be true or false", |text| text.parse().ok()).unwrap_or(false);
    params.finish().map(|()| dry_run)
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
pub(crate) async fn put(
    State(api): State<SharedApi>,
    auth: Authorized<CanEditTemplates>,
    audit: KeyAudit,
    WorkflowName(name): WorkflowName,
    uri: Uri,
    request: Request,
) -> Result<(StatusCode, Json<WorkflowView>), Problem> {
    let dry_run = is_dry_run(&uri)?;
    let body = api.json_body(request, MAX_DEFINITION_BYTES).await?;
    let document: serde_json::Value = serde_json::from_str(parse_json(&body.bytes)?.source().as_str())
        .map_err(|_| Problem::new(Code::InvalidJson, "The body contains a number or an escape that cannot be read."))?;
    let owner = auth.caller.owner();
    let workflow = validate(&api, &owner, &name, &document).await?;
    let warnings = step_warnings(&api, &owner, &workflow).await?;
    let (status, view) = if dry_run {
        (StatusCode::OK, WorkflowView::new(&workflow, WorkflowOrigin::DryRun))
    } else {
        publish_workflow(&api, &auth, &audit, workflow, Expected::Any).await?
    };
    Ok((status, Json(view.with_warnings(warnings))))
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
pub(crate) async fn read(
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
    let mut view = view.ok_or_else(|| if version.is_some() { Problem::not_found() } else { unknown_workflow() })?;
    report_missing_templates(&api, &owner, std::slice::from_mut(&mut view)).await;
    Ok(Json(view))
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
pub(crate) async fn list(
    State(api): State<SharedApi>,
    auth: Authorized<CanReadWorkflows>,
) -> Result<Json<WorkflowList>, Problem> {
    let workflows = api.call_store("workflow", api.deps.workflow_definitions.list(&auth.caller.owner())).await?;
    let mut data = Vec::new();
    for workflow in workflows {
        data.push(WorkflowView::from_current(workflow));
        // Each view parses its workflow's expressions.
        tokio::task::yield_now().await;
    }
    let drafts = api.call_store("workflow", api.deps.workflow_definitions.drafts(&auth.caller.owner())).await?;
    report_missing_templates(&api, &auth.caller.owner(), &mut data).await;
    Ok(Json(WorkflowList { data, drafts: drafts.into_iter().map(Into::into).collect() }))
}

/// Delete a workflow
///
/// Runs that have started go on, and `Runs-Remaining` says how many there are. To end them, send `POST /v1/cancellations`
/// with the filter `workflow` and `runs: true`. New triggers use the workflow of the same name in the server's folder, if
/// there is one; that workflow cannot be deleted here. Also discards the draft. Idempotent. Requires a key with
/// `templates`.
#[utoipa::path(
    delete,
    path = "/v1/workflows/{name}",
    tag = "workflows",
    operation_id = "remove_workflow",
    params(("name" = String, Path, pattern = "^[a-z0-9][a-z0-9._-]{0,63}$")),
    responses(
        (status = 204, description = "The workflow was deleted or did not exist.", headers(
            (
                "Runs-Remaining" = Option<String>,
                description = "The number of its runs that are waiting or have failed. Absent from the response to a repeat."
            )
        )),
        DeleteProblems
    ),
    security(("key" = []))
)]
pub(crate) async fn remove(
    State(api): State<SharedApi>,
    auth: Authorized<CanEditTemplates>,
    audit: KeyAudit,
    WorkflowName(name): WorkflowName,
) -> Result<Response, Problem> {
    let owner = auth.caller.owner();
    let delete_future = async {
        match api.call_store("write_workflow", api.deps.workflow_definitions.delete(&owner, &name)).await? {
            DeleteResult::Deleted | DeleteResult::NotFound => {
                store_deadline::renew();
                let discard = api.deps.workflow_definitions.discard_draft(&owner, &name, Expected::Any);
                api.call_store("write_workflow", discard).await?.map(|()| StatusCode::NO_CONTENT).map_err(draft_problem)
            }
            DeleteResult::InFolder => Err(Problem::new(
                Code::InvalidState,
                "No workflow of this name is stored, but the server's workflows folder has one. Remove its file and \
                 reload the server.",
            )),
        }
    };
    let status = audit.run(&api, &auth.key, "", delete_future, |_| StatusCode::NO_CONTENT).await?;
    // The workflow is deleted, even if its runs cannot be counted.
    let run_count = api.call_store("workflows", api.deps.workflows.runs.count_unfinished(&owner, &name)).await.ok();
    Ok((status, run_count.map(|count| [(RUNS_REMAINING, count.to_string())]), ()).into_response())
}
