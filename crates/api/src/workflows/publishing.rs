//! Endpoints to publish a workflow's draft, roll back, and list the history.

use std::sync::Arc;

use axum::Json;
use axum::extract::{Request, State};
use axum::http::StatusCode;
use belfry_core::ports::StoreError;
use belfry_core::ports::deliveries::Owner;
use belfry_core::store_deadline;
use belfry_domain::Key;
use belfry_domain::workflow::Workflow;
use belfry_request::fields::{FieldProblem, Problems};
use belfry_request::instant::rfc3339;
use belfry_request::object::{Field, request};
use belfry_request::schema::Kind;
use belfry_workflows::definitions::{DraftError, Expected, MAX_WORKFLOWS, Publication, SaveResult};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use utoipa::ToSchema;

use super::definition_view::WorkflowView;
use super::definitions::{CanReadWorkflows, WorkflowName};
use super::drafts::{draft_problem, hash, read_expected};
use super::validation::{authorize_fetches, live_workflow, step_warnings, validate};
use crate::annotations::{PathIdProblems, WorkflowEditProblems};
use crate::key_audit::KeyAudit;
use crate::problem::{Code, Problem};
use crate::repeats::RequestAttempt;
use crate::request::auth::{Authorized, CanEditTemplates};
use crate::state::{Api, SharedApi};

request! {
    /// Has either `revision` or `version`.
    struct NewWorkflowPublication {
        /// The draft to publish and remove.
        revision: Field<Key> = hash(),
        /// An earlier version to roll back to. The draft stays.
        version: Field<Key> = hash(),
        /// The live version that the author saw, or null if there was none. Omit it to publish regardless.
        expected: Field<Key> = hash().doc_kind(Kind::NullableString),
    }
}

#[derive(Clone, Copy)]
enum Source {
    Draft(Key),
    Version(Key),
}

impl Source {
    async fn load(self, api: &Api, owner: &Owner, name: &str) -> Result<Value, Problem> {
        let definitions = &api.deps.workflow_definitions;
        let workflow = match self {
            Self::Version(version) => {
                api.call_store("workflow", definitions.version(owner, name, version)).await?.ok_or_else(|| {
                    Problem::invalid(vec![FieldProblem::new("/version", "is not in the workflow's history")])
                })?
            }
            Self::Draft(revision) => match api.call_store("workflow", definitions.draft(owner, name)).await? {
                Some(draft) if draft.revision == revision => return Ok(draft.document()),
                // An earlier attempt may have published and removed the draft.
                other => live_workflow(api, owner, name)
                    .await?
                    .filter(|live| live.version == revision)
                    .ok_or_else(|| draft_problem(DraftError::Conflict(other.map(|draft| draft.last_change.by))))?,
            },
        };
        Ok(json!(workflow.definition))
    }
}

/// A workflow's last 50 versions, most recently published first.
#[derive(Serialize, ToSchema)]
pub(crate) struct WorkflowHistory {
    data: Vec<WorkflowVersionInfo>,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct WorkflowVersionInfo {
    pub version: String,
    /// The dashboard user's name or the API key's id.
    pub author: String,
    #[schema(format = DateTime)]
    pub published_at: String,
    pub is_live: bool,
}

/// Authorizes, audits and publishes a valid workflow.
pub(super) async fn publish_workflow(
    api: &Api,
    auth: &Authorized<CanEditTemplates>,
    audit: &KeyAudit,
    workflow: Workflow,
    expected: Expected,
) -> Result<(StatusCode, WorkflowView), Problem> {
    let owner = auth.caller.owner();
    let live = live_workflow(api, &owner, &workflow.name).await?;
    authorize_fetches(&auth.key, audit, &workflow, live.as_deref())?;
    let summary = format!("version={}", workflow.version);
    let store = async {
        let publication =
            api.deps.workflow_definitions.publish(&owner, Arc::new(workflow), audit.author(&auth.key), expected);
        match api.call_store("write_workflow", publication).await? {
            SaveResult::Created(current) => Ok((StatusCode::CREATED, WorkflowView::from_current(current))),
            SaveResult::Replaced(current) | SaveResult::Unchanged(current) => {
                Ok((StatusCode::OK, WorkflowView::from_current(current)))
            }
            SaveResult::TooMany => {
                let detail = format!("A tenant can store at most {MAX_WORKFLOWS} workflows in each environment.");
                Err(Problem::new(Code::TooManyWorkflows, detail))
            }
            SaveResult::Conflict(live) => {
                let live = live.map_or_else(|| "none".to_owned(), |version| version.to_string());
                Err(Problem::new(
                    Code::VersionConflict,
                    format!("Someone else changed the workflow; the live version is now {live}."),
                ))
            }
        }
    };
    audit.run(api, &auth.key, &summary, store, |(status, _)| *status).await
}

/// Publish or roll back a workflow
///
/// Validates the draft or an earlier version, and makes it live. Runs that have started keep their version. Safe to
/// repeat. Requires a key with `templates`, and with `send` to add or change the request of a `fetch` step.
#[utoipa::path(
    post,
    path = "/v1/workflows/{name}/publish",
    tag = "workflows",
    operation_id = "publish_workflow",
    params(("name" = String, Path, pattern = "^[a-z0-9][a-z0-9._-]{0,63}$")),
    request_body = NewWorkflowPublication,
    responses((status = 200, description = "The live workflow.", body = WorkflowView), WorkflowEditProblems),
    security(("key" = []))
)]
pub(crate) async fn publish(
    State(api): State<SharedApi>,
    attempt: RequestAttempt,
    auth: Authorized<CanEditTemplates>,
    audit: KeyAudit,
    WorkflowName(name): WorkflowName,
    request: Request,
) -> Result<Json<WorkflowView>, Problem> {
    let parse = |NewWorkflowPublication { mut revision, mut version, expected }, problems: &mut Problems| {
        if revision.is_present() == version.is_present() {
            problems.add("", "must have exactly one of `revision` and `version`");
        }
        let source = revision.take(problems).map(Source::Draft).or_else(|| version.take(problems).map(Source::Version));
        Some((read_expected(expected, problems), source?))
    };
    let (expected, source) = api.parse_fields(request, parse).await?;
    let owner = auth.caller.owner();
    let workflow = validate(&api, &owner, &name, &source.load(&api, &owner, &name).await?).await?;
    let warnings = step_warnings(&api, &owner, &workflow).await?;
    let read =
        async { api.deps.workflow_definitions.get(&owner, &name).await.or_else(StoreError::absent_if_missing_key) };
    let replaced = api.call_store("workflow", read).await?.filter(|live| live.workflow.version != workflow.version);
    attempt.undo_only(&api, replaced.and_then(|live| Some(live.last_change?.at)).as_slice()).await?;
    let (_, view) = publish_workflow(&api, &auth, &audit, workflow, expected).await?;
    if let Source::Draft(revision) = source {
        store_deadline::renew();
        let discard = api.deps.workflow_definitions.discard_draft(&owner, &name, Expected::Exactly(Some(revision)));
        // A draft that someone has changed in the meantime stays.
        api.call_store("write_workflow", discard).await?.ok();
    }
    Ok(Json(view.with_warnings(warnings)))
}

/// List a workflow's versions
///
/// Empty for a workflow that was never stored. Requires a key with `read`, `send` or `templates`.
#[utoipa::path(
    get,
    path = "/v1/workflows/{name}/versions",
    tag = "workflows",
    operation_id = "list_workflow_versions",
    params(("name" = String, Path, pattern = "^[a-z0-9][a-z0-9._-]{0,63}$")),
    responses((status = 200, description = "The history.", body = WorkflowHistory), PathIdProblems),
    security(("key" = []))
)]
pub(crate) async fn versions(
    State(api): State<SharedApi>,
    auth: Authorized<CanReadWorkflows>,
    WorkflowName(name): WorkflowName,
) -> Result<Json<WorkflowHistory>, Problem> {
    let (publications, live) =
        api.call_store("workflow", api.deps.workflow_definitions.history(&auth.caller.owner(), &name)).await?;
    let to_view = |Publication { version, last_change }| WorkflowVersionInfo {
        version: version.to_string(),
        author: last_change.by,
        published_at: rfc3339(last_change.at),
        is_live: live == Some(version),
    };
    Ok(Json(WorkflowHistory { data: publications.into_iter().map(to_view).collect() }))
}
