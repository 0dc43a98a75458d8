//! Endpoints for schedules: recurring notifications, with their next runs and the outcome of the last run.

pub mod view;

use axum::Json;
use axum::extract::{FromRequestParts, Path, Request, State};
use axum::http::request::Parts;
use axum::http::{StatusCode, Uri};
use belfry_accept::references::References;
use belfry_core::ports::schedules::{MAX_SCHEDULE_PAGE_SIZE, Schedule};
use belfry_core::text::schedule_name::{INVALID_NAME_MESSAGE, is_valid_name};
use belfry_request::caller::Caller;
use belfry_request::fields::FieldProblem;
use belfry_service::schedules::request::NewSchedule;
use belfry_service::schedules::{PutScheduleResult, ScheduleSpec, limit_reached_message};
pub use view::{SchedulePage, ScheduleView};

use crate::annotations::{ListProblems, PathIdLookupProblems, PathIdProblems, ScheduleProblems};
use crate::paging::{NOT_FROM_ENDPOINT, Page, Pager};
use crate::problem::{Code, Problem};
use crate::repeats::RequestAttempt;
use crate::request::auth::{Authorized, CanReadOrSend, CanSend};
use crate::request::body::{MAX_BODY_BYTES, parse_json};
use crate::request::query::QueryParams;
use crate::state::{Api, SharedApi};
use crate::stored_content::StoredContent;
use crate::warnings::WarningHeaders;

/// Query parameters for creating or updating a schedule.
pub const PUT_PARAMS: &[&str] = &["dry_run"];

type SchedulePager = Pager<String, MAX_SCHEDULE_PAGE_SIZE, MAX_SCHEDULE_PAGE_SIZE>;

/// Extracts and validates the schedule name in the path.
pub struct ScheduleName(String);

impl FromRequestParts<SharedApi> for ScheduleName {
    type Rejection = Problem;

    async fn from_request_parts(parts: &mut Parts, api: &SharedApi) -> Result<Self, Problem> {
        let name = Path::<String>::from_request_parts(parts, api).await.ok().map(|Path(name)| name);
        let name = name.filter(|name| is_valid_name(name)).map(Self);
        name.ok_or_else(|| Problem::invalid(vec![FieldProblem::new("/path/name", INVALID_NAME_MESSAGE)]))
    }
}

/// Parses a schedule, and validates it against the stored recipient, brand, template or workflow that it refers to.
async fn parse_definition(api: &Api, caller: &Caller, name: &str, request: Request) -> Result<ScheduleSpec, Problem> {
    let body = api.json_body(request, MAX_BODY_BYTES).await?;
    let node = parse_json(&body.bytes)?;
    let stored = StoredContent::load(api, caller, References::find(node.source().member("notification"))).await?;
    let mut spec = api.deps.schedules.parse(stored.context(caller), name, &node).await.map_err(Problem::invalid)?;
    let problems = api.call_store("workflows", api.deps.schedules.check_trigger(caller, name, &mut spec)).await?;
    if problems.is_empty() { Ok(spec) } else { Err(Problem::invalid(problems)) }
}

/// Create or update a schedule
///
/// Replaces any schedule of the same name; sending the same definition again changes nothing. From the next run on,
/// each run sends the notification under its own id, regardless of the number of nodes. The notification is validated
/// as it would be at send time, and is rejected now if it would be rejected then. With `dry_run=true` the schedule is
/// validated and its next runs are returned, but nothing is stored.
#[utoipa::path(
    put,
    path = "/v1/schedules/{name}",
    tag = "schedules",
    operation_id = "put_schedule",
    params(
        (
            "name" = String,
            Path,
            pattern = "^[a-z0-9][a-z0-9._-]{0,63}$",
            description = "Your name for the schedule. It appears in logs."
        ),
        (
            "dry_run" = Option<bool>,
            Query,
            description = "If true, validates the schedule and returns its next runs without storing it."
        )
    ),
    request_body = NewSchedule,
    responses(
        (
            status = 200,
            description = "The existing schedule was replaced or is unchanged. For a dry run, the schedule that would \
                be stored.",
            body = ScheduleView
        ),
        (status = 201, description = "The schedule was created.", body = ScheduleView),
        ScheduleProblems
    ),
    security(("key" = []))
)]
pub async fn put(
    State(api): State<SharedApi>,
    auth: Authorized<CanSend>,
    ScheduleName(name): ScheduleName,
    uri: Uri,
    request: Request,
) -> Result<(StatusCode, WarningHeaders, Json<ScheduleView>), Problem> {
    let mut params = QueryParams::from_uri(&uri, PUT_PARAMS);
    let dry_run = params.parsed("dry_run", "must be true or false", |text| text.parse().ok()).unwrap_or(false);
    params.finish()?;
    let (service, caller) = (&api.deps.schedules, &auth.caller);
    let definition = parse_definition(&api, caller, &name, request).await?;
    let warnings = WarningHeaders(definition.warnings());
    if dry_run {
        let preview = api.call_store("schedule", service.preview(caller, &name, &definition)).await?;
        return Ok((StatusCode::OK, warnings, Json(ScheduleView::new(preview))));
    }
    match api.call_store("write_schedule", service.put(caller, &name, &definition)).await? {
        PutScheduleResult::TooMany => Err(Problem::new(Code::TooManySchedules, limit_reached_message())),
        PutScheduleResult::Stored(saved) => {
            let status = if saved.is_new { StatusCode::CREATED } else { StatusCode::OK };
            Ok((status, warnings, Json(ScheduleView::new(saved.value))))
        }
    }
}

/// Get a schedule
///
/// Includes the next runs and the outcome of the last run. Requires a key with `read` or `send`.
#[utoipa::path(
    get,
    path = "/v1/schedules/{name}",
    tag = "schedules",
    operation_id = "schedule",
    params(("name" = String, Path, pattern = "^[a-z0-9][a-z0-9._-]{0,63}$")),
    responses((status = 200, description = "The schedule's current state.", body = ScheduleView), PathIdLookupProblems),
    security(("key" = []))
)]
pub async fn read(
    State(api): State<SharedApi>,
    auth: Authorized<CanReadOrSend>,
    ScheduleName(name): ScheduleName,
) -> Result<Json<ScheduleView>, Problem> {
    view_or_not_found(api.call_store("schedule", api.deps.schedules.get(&auth.caller.owner(), &name)).await?)
}

fn view_or_not_found(stored_schedule: Option<Schedule>) -> Result<Json<ScheduleView>, Problem> {
    stored_schedule.map(|schedule| Json(ScheduleView::new(schedule))).ok_or_else(Problem::not_found)
}

/// List schedules
///
/// Ordered by name. Requires a key with `read` or `send`.
#[utoipa::path(
    get,
    path = "/v1/schedules",
    tag = "schedules",
    operation_id = "schedules",
    params(SchedulePager),
    responses((status = 200, description = "A page of schedules.", body = SchedulePage), ListProblems),
    security(("key" = []))
)]
pub async fn list(
    State(api): State<SharedApi>,
    auth: Authorized<CanReadOrSend>,
    uri: Uri,
) -> Result<Json<SchedulePage>, Problem> {
    let Pager { after, limit } =
        SchedulePager::from_uri(&uri, NOT_FROM_ENDPOINT, |text| is_valid_name(text).then(|| text.to_owned()))?;
    let owner = auth.caller.owner();
    let page = api.call_store("schedules", api.deps.schedules.list(&owner, after.as_deref(), limit)).await?;
    Ok(Json(Page::new(page.schedules.into_iter().map(ScheduleView::new), page.next_cursor)))
}

/// Pause a schedule
///
/// No run is sent after the response. Notifications that were already accepted continue. A run that was due at that
/// very moment may have been accepted; it is cancelled unless it has already been sent. Idempotent.
#[utoipa::path(
    post,
    path = "/v1/schedules/{name}/pause",
    tag = "schedules",
    operation_id = "pause_schedule",
    params(("name" = String, Path, pattern = "^[a-z0-9][a-z0-9._-]{0,63}$")),
    responses((status = 200, description = "The schedule is paused.", body = ScheduleView), PathIdLookupProblems),
    security(("key" = []))
)]
pub async fn pause(
    State(api): State<SharedApi>,
    auth: Authorized<CanSend>,
    ScheduleName(name): ScheduleName,
) -> Result<Json<ScheduleView>, Problem> {
    view_or_not_found(api.call_store("write_schedule", api.deps.schedules.pause(&auth.caller, &name)).await?)
}

/// Resume a schedule
///
/// The schedule continues with its next run. Runs that fell within the pause do not count as missed. Idempotent.
#[utoipa::path(
    post,
    path = "/v1/schedules/{name}/resume",
    tag = "schedules",
    operation_id = "resume_schedule",
    params(("name" = String, Path, pattern = "^[a-z0-9][a-z0-9._-]{0,63}$")),
    responses(
        (status = 200, description = "The schedule is no longer paused.", body = ScheduleView),
        PathIdLookupProblems
    ),
    security(("key" = []))
)]
pub async fn resume(
    State(api): State<SharedApi>,
    attempt: RequestAttempt,
    auth: Authorized<CanSend>,
    ScheduleName(name): ScheduleName,
) -> Result<Json<ScheduleView>, Problem> {
    let schedule = api.call_store("schedule", api.deps.schedules.get(&auth.caller.owner(), &name)).await?;
    let pause = schedule.ok_or_else(Problem::not_found)?.paused;
    attempt.undo_only(&api, pause.map(|pause| pause.since).as_slice()).await?;
    view_or_not_found(api.call_store("write_schedule", api.deps.schedules.resume(&auth.caller, &name)).await?)
}

/// Remove a schedule
///
/// No run is sent after the response. Notifications that were already accepted continue, as after a pause. Idempotent.
#[utoipa::path(
    delete,
    path = "/v1/schedules/{name}",
    tag = "schedules",
    operation_id = "remove_schedule",
    params(("name" = String, Path, pattern = "^[a-z0-9][a-z0-9._-]{0,63}$")),
    responses((status = 204, description = "The schedule was removed or did not exist."), PathIdProblems),
    security(("key" = []))
)]
pub async fn remove(
    State(api): State<SharedApi>,
    auth: Authorized<CanSend>,
    ScheduleName(name): ScheduleName,
) -> Result<StatusCode, Problem> {
    api.call_store("write_schedule", api.deps.schedules.remove(&auth.caller, &name)).await?;
    Ok(StatusCode::NO_CONTENT)
}
