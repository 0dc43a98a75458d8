//! Endpoints for a workflow's draft. Drafts change nothing that is sent, so they are not audited.

use axum::Json;
use axum::extract::{Request, State};
use axum::http::{StatusCode, Uri};
use belfry_core::ports::deliveries::Owner;
use belfry_domain::Key;
use belfry_request::fields::{FieldProblem, ProblemKind, Problems};
use belfry_request::instant::rfc3339;
use belfry_request::object::{Field, request};
use belfry_request::rules::{self, Reader, Rule};
use belfry_request::schema::Kind;
use belfry_workflows::definitions::{
    DraftChange, DraftError, Expected, MAX_DEFINITION_BYTES, MAX_WORKFLOWS, WorkflowDraft,
};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use utoipa::ToSchema;

use super::definitions::{CanReadWorkflows, WorkflowName, is_dry_run};
use super::validation::{live_workflow, step_warnings, validate};
use crate::annotations::{PathIdLookupProblems, WorkflowEditProblems};
use crate::key_audit::KeyAudit;
use crate::problem::{Code, Problem};
use crate::request::auth::{Authorized, CanEditTemplates};
use crate::request::body::MAX_BODY_BYTES;
use crate::request::query::QueryParams;
use crate::state::{Api, SharedApi};

pub(crate) const DELETE_PARAMS: &[&str] = &["expected"];
const HASH_RULE: &str = "must be 24 lowercase hex digits";

request! {
    /// A draft to save.
    struct NewWorkflowDraft {
        /// Any object of at most 64 KiB.
        definition: Option<Value> = document().required(),
        /// The `revision` that the author last saw, or null if there was no draft. Omit it to save regardless.
        expected: Field<Key> = hash().doc_kind(Kind::NullableString),
        /// Replaces `based_on`, after the author has merged a newer live version.
        based_on: Field<Key> = hash().doc_kind(Kind::NullableString),
    }
}

/// A definition or a scenario.
pub(super) fn document<'a>() -> Rule<impl Reader<'a, Value>> {
    rules::raw_object().then(|json, problems| {
        rules::check_size(json.as_str(), MAX_DEFINITION_BYTES, problems).then_some(())?;
        problems
            .check("", serde_json::from_str(json.as_str()).map_err(|_| "has a number or an escape that cannot be read"))
    })
}

/// A version or a revision.
pub(super) fn hash<'a>() -> Rule<impl Reader<'a, Key>> {
    rules::line().parse(|text| text.parse::<Key>().map_err(|_| HASH_RULE)).doc_pattern("^[0-9a-f]{24}$")
}

pub(super) fn read_expected(mut field: Field<Key>, problems: &mut Problems) -> Expected {
    if field.is_present() || field.is_null() { Expected::Exactly(field.take(problems)) } else { Expected::Any }
}

#[derive(Serialize, Deserialize, ToSchema)]
#[schema(as = WorkflowDraft)]
pub struct WorkflowDraftView {
    pub name: String,
    #[schema(value_type = Object)]
    pub definition: Value,
    /// Identifies the content.
    pub revision: String,
    /// The version that was live when the draft was first saved.
    pub based_on: Option<String>,
    #[schema(format = DateTime)]
    pub updated_at: String,
    pub updated_by: String,
    /// Why the draft cannot be published now.
    pub problems: Vec<WorkflowDraftProblem>,
    /// Steps that cannot work with this environment's settings. Empty while there are `problems`.
    pub warnings: Vec<WorkflowDraftProblem>,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct WorkflowDraftProblem {
    /// A JSON pointer into the definition.
    pub field: String,
    pub message: String,
    /// `no_provider` if a step uses a channel without a provider,
    /// `not_tracked` if it depends on opens or clicks that are not tracked, or `missing_unsubscribe` if its email
    /// lacks that link. More codes may be added.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub code: Option<String>,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct WorkflowDraftSummary {
    pub name: String,
    #[schema(format = DateTime)]
    pub updated_at: String,
    pub updated_by: String,
}

impl From<WorkflowDraft> for WorkflowDraftSummary {
    fn from(WorkflowDraft { name, last_change, .. }: WorkflowDraft) -> Self {
        Self { name, updated_at: rfc3339(last_change.at), updated_by: last_change.by }
    }
}

async fn to_view(api: &Api, owner: &Owner, draft: WorkflowDraft) -> Result<Json<WorkflowDraftView>, Problem> {
    let definition = draft.document();
    let (errors, warnings) = match validate(api, owner, &draft.name, &definition).await {
        Ok(workflow) => (Vec::new(), step_warnings(api, owner, &workflow).await?),
        Err(Problem { code: Code::Invalid, errors, .. }) => (errors, Vec::new()),
        Err(problem) => return Err(problem),
    };
    let to_problem = |problem: FieldProblem| WorkflowDraftProblem {
        field: problem.pointer,
        message: problem.detail,
        code: problem.kind.and_then(ProblemKind::code).map(Into::into),
    };
    Ok(Json(WorkflowDraftView {
        name: draft.name,
        definition,
        revision: draft.revision.to_string(),
        based_on: draft.based_on.map(|version| version.to_string()),
        updated_at: rfc3339(draft.last_change.at),
        updated_by: draft.last_change.by,
        problems: errors.into_iter().map(to_problem).collect(),
        warnings: warnings.into_iter().map(to_problem).collect(),
    }))
}

/// Returns the request's definition, or else the draft, or else the live version.
pub(super) async fn definition_to_try(
    api: &Api,
    owner: &Owner,
    name: &str,
    requested: Option<Value>,
) -> Result<Value, Problem> {
    if let Some(definition) = requested {
        return Ok(definition);
    }
    match api.call_store("workflow", api.deps.workflow_definitions.draft(owner, name)).await? {
        Some(draft) => Ok(draft.document()),
        None => {
            live_workflow(api, owner, name).await?.map(|live| json!(live.definition)).ok_or_else(Problem::not_found)
        }
    }
}

pub(super) fn draft_problem(error: DraftError) -> Problem {
    match error {
        DraftError::Conflict(Some(author)) => {
            Problem::new(Code::VersionConflict, format!("The draft has since been changed by {author}."))
        }
        DraftError::Conflict(None) => {
            Problem::new(Code::VersionConflict, "The draft has since been published or discarded.")
        }
        DraftError::TooMany => Problem::new(
            Code::TooManyWorkflows,
            format!("An environment can have at most {MAX_WORKFLOWS} workflow drafts."),
        ),
    }
}

/// Save a workflow's draft
///
/// The draft is stored even if it has problems. Safe to repeat. Requires a key with `templates`.
#[utoipa::path(
    put,
    path = "/v1/workflows/{name}/draft",
    tag = "workflows",
    operation_id = "put_workflow_draft",
    params(
        ("name" = String, Path, pattern = "^[a-z0-9][a-z0-9._-]{0,63}$"),
        ("dry_run" = Option<bool>, Query, description = "If true, lists the problems without storing anything.")
    ),
    request_body = NewWorkflowDraft,
    responses((status = 200, description = "The draft.", body = WorkflowDraftView), WorkflowEditProblems),
    security(("key" = []))
)]
pub(crate) async fn put(
    State(api): State<SharedApi>,
    auth: Authorized<CanEditTemplates>,
    audit: KeyAudit,
    WorkflowName(name): WorkflowName,
    request: Request,
) -> Result<Json<WorkflowDraftView>, Problem> {
    let dry_run = is_dry_run(request.uri())?;
    let parse = |NewWorkflowDraft { definition, expected, based_on }, problems: &mut Problems| {
        Some((read_expected(expected, problems), read_expected(based_on, problems), definition?))
    };
    let (expected, based_on, definition) = api.json_body(request, MAX_BODY_BYTES).await?.parse(parse)?;
    let owner = auth.caller.owner();
    let change = DraftChange { definition: &definition, author: audit.author(&auth.key), expected, based_on, dry_run };
    let saved =
        api.call_store("write_workflow", api.deps.workflow_definitions.save_draft(&owner, &name, change)).await?;
    to_view(&api, &owner, saved.map_err(draft_problem)?).await
}

/// Get a workflow's draft
///
/// Requires a key with `read`, `send` or `templates`.
#[utoipa::path(
    get,
    path = "/v1/workflows/{name}/draft",
    tag = "workflows",
    operation_id = "workflow_draft",
    params(("name" = String, Path, pattern = "^[a-z0-9][a-z0-9._-]{0,63}$")),
    responses((status = 200, description = "The draft.", body = WorkflowDraftView), PathIdLookupProblems),
    security(("key" = []))
)]
pub(crate) async fn read(
    State(api): State<SharedApi>,
    auth: Authorized<CanReadWorkflows>,
    WorkflowName(name): WorkflowName,
) -> Result<Json<WorkflowDraftView>, Problem> {
    let owner = auth.caller.owner();
    let draft = api.call_store("workflow", api.deps.workflow_definitions.draft(&owner, &name)).await?;
    to_view(&api, &owner, draft.ok_or_else(Problem::not_found)?).await
}

/// Discard a workflow's draft
///
/// Safe to repeat. Requires a key with `templates`.
#[utoipa::path(
    delete,
    path = "/v1/workflows/{name}/draft",
    tag = "workflows",
    operation_id = "remove_workflow_draft",
    params(
        ("name" = String, Path, pattern = "^[a-z0-9][a-z0-9._-]{0,63}$"),
        ("expected" = Option<String>, Query, pattern = "^[0-9a-f]{24}$", description = "The `revision` last seen.")
    ),
    responses((status = 204, description = "The workflow has no draft."), WorkflowEditProblems),
    security(("key" = []))
)]
pub(crate) async fn remove(
    State(api): State<SharedApi>,
    auth: Authorized<CanEditTemplates>,
    WorkflowName(name): WorkflowName,
    uri: Uri,
) -> Result<StatusCode, Problem> {
    let mut params = QueryParams::from_uri(&uri, DELETE_PARAMS);
    let revision = params.parsed("expected", HASH_RULE, |text| text.parse::<Key>().ok());
    params.finish()?;
    let expected = revision.map_or(Expected::Any, |_| Expected::Exactly(revision));
    let owner = auth.caller.owner();
    let discard = api.deps.workflow_definitions.discard_draft(&owner, &name, expected);
    api.call_store("write_workflow", discard).await?.map(|()| StatusCode::NO_CONTENT).map_err(draft_problem)
}
