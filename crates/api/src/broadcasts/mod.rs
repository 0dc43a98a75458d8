//! Broadcast endpoints: create, upload an audience as a streamed file, preview, start and stop.

pub(crate) mod audience;
pub mod results;
pub mod view;

pub use audience::UPLOAD_PARAMETERS;
use axum::Json;
use axum::extract::{Request, State};
use axum::http::StatusCode;
use axum::response::{IntoResponse as _, Response};
use belfry_accept::references::References;
use belfry_core::ports::broadcasts::MAX_BROADCASTS;
use belfry_domain::BroadcastId;
use belfry_domain::broadcast::{BroadcastError, BroadcastState};
use belfry_request::canonical::to_canonical_json;
use belfry_request::object::request;
use belfry_request::warnings::Warnings;
pub use belfry_service::broadcasts::file::SCHEMA as AUDIENCE_SCHEMA;
use belfry_service::broadcasts::request::NewBroadcast;
use belfry_service::broadcasts::{BroadcastCommand, CreateBroadcastOutcome};
use view::{BroadcastList, BroadcastView, PreviewView};

use crate::annotations::{BroadcastProblems, ListProblems, NewBroadcastProblems, PreviewProblems, ReadProblems};
use crate::problem::{Code, Problem};
use crate::repeats::RequestAttempt;
use crate::request::auth::{Authorized, CanReadOrSend, CanSend};
use crate::request::body::{MAX_BODY_BYTES, parse_json};
use crate::request::headers::{KeyHeader, idempotency_key, mark_replayed};
use crate::request::path::Id;
use crate::state::{Api, SharedApi};
use crate::stored_content::StoredContent;
use crate::warnings::WarningHeaders;

/// Maximum size of a create request. It is small because the content is combined with many rows in memory at once.
pub const MAX_CREATE_BYTES: usize = 128 * 1024;

/// Create a broadcast
///
/// A broadcast is a draft until it has an audience, and nothing is sent until it is started. Repeating the request with
/// the same key returns the broadcast's current state with `Idempotency-Replayed: true`. A different request with the
/// same key is rejected.
#[utoipa::path(
    post,
    path = "/v1/broadcasts",
    tag = "broadcasts",
    operation_id = "create_broadcast",
    params(KeyHeader),
    request_body(content = NewBroadcast, description = "The broadcast to create. At most 128 KiB."),
    responses(
        (status = 200, description = "The broadcast was already created by an earlier request.", body = BroadcastView),
        (status = 201, description = "The broadcast was created.", body = BroadcastView),
        NewBroadcastProblems
    ),
    security(("key" = []))
)]
pub async fn create(
    State(api): State<SharedApi>,
    auth: Authorized<CanSend>,
    request: Request,
) -> Result<Response, Problem> {
    let key = idempotency_key(request.headers())?;
    let body = api.json_body(request, MAX_CREATE_BYTES).await?;
    let node = parse_json(&body.bytes)?;
    let references = References::find(node.source().member("notification"));
    let StoredContent { brands, templates, .. } = StoredContent::load(&api, &auth.caller, references).await?;
    let mut warnings = Warnings::default();
    let parsed =
        api.deps.broadcasts.parse_request((&auth.caller, &brands, &templates), &key, &node, &mut warnings).await;
    let outcome = match parsed {
        Ok((new_broadcast, content)) => {
            api.call_store("create_broadcast", api.deps.broadcasts.create(new_broadcast, &content)).await?
        }
        // An invalid request may still be a duplicate of one that was accepted before its brand or template was
        // deleted.
        Err(problems) => {
            let content = to_canonical_json(&node);
            let duplicate = api.deps.broadcasts.find_duplicate(&auth.caller, &key, &content);
            let duplicate = api.call_store("create_broadcast", duplicate).await?;
            CreateBroadcastOutcome::Replayed(Box::new(duplicate.ok_or_else(|| Problem::invalid(problems))?))
        }
    };
    let to_view = |broadcast| Json(BroadcastView::new(broadcast, api.deps.clock.now()));
    match outcome {
        CreateBroadcastOutcome::New(broadcast) => {
            Ok((StatusCode::CREATED, WarningHeaders(warnings), to_view(*broadcast)).into_response())
        }
        CreateBroadcastOutcome::Replayed(broadcast) => {
            let mut response = to_view(*broadcast).into_response();
            mark_replayed(&mut response);
            Ok(response)
        }
        CreateBroadcastOutcome::Mismatch(id) => {
            let detail = format!("This idempotency key was already used for a different request, which created {id}.");
            Err(Problem::new(Code::KeyReused, detail))
        }
        CreateBroadcastOutcome::TooMany => {
            let detail =
                format!("The limit of {MAX_BROADCASTS} broadcasts is reached, and none has finished. Abort some.");
            Err(Problem::new(Code::TooManyBroadcasts, detail))
        }
    }
}

/// List broadcasts
///
/// Newest first. The oldest finished broadcasts are deleted to make space for new ones.
#[utoipa::path(
    get,
    path = "/v1/broadcasts",
    tag = "broadcasts",
    operation_id = "broadcasts",
    responses((status = 200, description = "All broadcasts.", body = BroadcastList), ListProblems),
    security(("key" = []))
)]
pub async fn list(
    State(api): State<SharedApi>,
    auth: Authorized<CanReadOrSend>,
) -> Result<Json<BroadcastList>, Problem> {
    let broadcasts = api.call_store("broadcasts", api.deps.broadcasts.list(&auth.caller.owner())).await?;
    let now = api.deps.clock.now();
    Ok(Json(BroadcastList {
        data: broadcasts.into_iter().map(|broadcast| BroadcastView::new(broadcast, now)).collect(),
    }))
}

/// Get a broadcast
///
/// Includes its progress. `GET /v1/broadcasts/{id}/results` counts what was sent.
#[utoipa::path(
    get,
    path = "/v1/broadcasts/{id}",
    tag = "broadcasts",
    operation_id = "broadcast",
    params(("id" = String, Path, description = "The broadcast ID (`brc_…`).")),
    responses((status = 200, description = "The broadcast's current state.", body = BroadcastView), ReadProblems),
    security(("key" = []))
)]
pub async fn read(
    State(api): State<SharedApi>,
    auth: Authorized<CanReadOrSend>,
    Id(id): Id<BroadcastId>,
) -> Result<Json<BroadcastView>, Problem> {
    let broadcast = api.call_store("broadcast", api.deps.broadcasts.find(&auth.caller.owner(), id)).await?;
    let broadcast = broadcast.ok_or_else(Problem::not_found)?;
    let remaining = api.call_store("broadcast", api.deps.broadcasts.time_at_rate_limit(&broadcast)).await?;
    let notes = api.call_store("broadcast", api.deps.broadcasts.upload_notes(&broadcast)).await?;
    let file_fingerprint = api.call_store("broadcast", api.deps.broadcasts.file_fingerprint(&broadcast)).await?;
    let view = BroadcastView::at_rate_limit(broadcast, remaining, api.deps.clock.now()).with_notes(notes);
    Ok(Json(BroadcastView { file_fingerprint, ..view }))
}

request! {
    /// The position from which to continue a preview.
    struct NewPreview {
        /// The `next_cursor` of the previous page.
        cursor: Option<u32> =
            text(64).parse(|text| text.parse::<u32>().or(Err("must be the `next_cursor` of the previous page"))),
        /// Adds `sendable_ids` and `sendable_hashes`, with which you can find repeated rows on different pages.
        ids: Option<bool> = boolean(),
    }
}

/// Preview a broadcast
///
/// Reports what would happen to up to 1,024 rows at a time if they were sent now. Nothing is accepted. Continue with
/// `next_cursor` while there are more rows.
#[utoipa::path(
    post,
    path = "/v1/broadcasts/{id}/preview",
    tag = "broadcasts",
    operation_id = "preview_broadcast",
    params(("id" = String, Path, description = "The broadcast ID (`brc_…`).")),
    request_body(content = Option<NewPreview>, description = "The request body is optional."),
    responses((status = 200, description = "The preview of one page of rows.", body = PreviewView), PreviewProblems),
    security(("key" = []))
)]
pub async fn preview(
    State(api): State<SharedApi>,
    auth: Authorized<CanSend>,
    Id(id): Id<BroadcastId>,
    request: Request,
) -> Result<(WarningHeaders, Json<PreviewView>), Problem> {
    let body = api.optional_json_body(request, MAX_BODY_BYTES).await?;
    let (chunk_index, lists_ids) =
        body.parse(|NewPreview { cursor, ids }, _| Some((cursor.unwrap_or(0), ids == Some(true))))?;
    let broadcast = api.call_store("broadcast", api.deps.broadcasts.find(&auth.caller.owner(), id)).await?;
    let broadcast = broadcast.ok_or_else(Problem::not_found)?;
    let preview = api.call_store("preview", api.deps.broadcasts.preview(&broadcast, chunk_index)).await?;
    let mut preview = preview.map_err(broadcast_error_problem)?;
    if !lists_ids {
        preview.sendable_ids.clear();
        preview.sendable_hashes.clear();
    }
    Ok((WarningHeaders(std::mem::take(&mut preview.warnings)), Json(PreviewView::new(preview))))
}

macro_rules! action_handlers {
    ($($(#[doc = $doc:literal])+ $name:ident = $path:literal, $id:literal, $action:expr;)+) => {$(
        $(#[doc = $doc])+
        #[utoipa::path(
            post,
            path = $path,
            tag = "broadcasts",
            operation_id = $id,
            params(("id" = String, Path, description = "The broadcast ID (`brc_…`).")),
            responses(
                (status = 200, description = "The broadcast's state after the action.", body = BroadcastView),
                BroadcastProblems
            ),
            security(("key" = []))
        )]
        pub async fn $name(
            State(api): State<SharedApi>,
            attempt: RequestAttempt,
            auth: Authorized<CanSend>,
            Id(id): Id<BroadcastId>,
        ) -> Result<Json<BroadcastView>, Problem> {
            apply_action(&api, &attempt, &auth, id, $action).await
        }
    )+};
}

action_handlers! {
    /// Start a broadcast
    ///
    /// Begins processing its rows. Safe to repeat: a broadcast that is running, paused or complete does not change.
    start = "/v1/broadcasts/{id}/start", "start_broadcast", BroadcastCommand::Start;
    /// Resume a broadcast
    ///
    /// Continues from where it was paused, whether manually or by its canary. Safe to repeat.
    resume = "/v1/broadcasts/{id}/resume", "resume_broadcast", BroadcastCommand::Resume;
    /// Pause a broadcast
    ///
    /// No further rows are accepted. Notifications that were already accepted are still sent; to hold them too, pause
    /// the broadcast's group. Safe to repeat.
    pause = "/v1/broadcasts/{id}/pause", "pause_broadcast", BroadcastCommand::Pause;
    /// Abort a broadcast
    ///
    /// Stops it permanently: no further rows are accepted, and its audience is deleted. Notifications that were already
    /// accepted are still sent; to stop them, cancel by the broadcast's group. Safe to repeat.
    abort = "/v1/broadcasts/{id}/abort", "abort_broadcast", BroadcastCommand::Abort;
}

async fn apply_action(
    api: &Api,
    attempt: &RequestAttempt,
    auth: &Authorized<CanSend>,
    id: BroadcastId,
    command: BroadcastCommand,
) -> Result<Json<BroadcastView>, Problem> {
    if matches!(command, BroadcastCommand::Resume) {
        let broadcast = api.call_store("broadcast", api.deps.broadcasts.find(&auth.caller.owner(), id)).await?;
        let broadcast = broadcast.ok_or_else(Problem::not_found)?;
        let paused_at = matches!(broadcast.state, BroadcastState::Paused(_)).then_some(broadcast.touched_at);
        attempt.undo_only(api, paused_at.as_slice()).await?;
    }
    let result = api
        .call_store("write_broadcast", api.deps.broadcasts.execute_command(&auth.caller.owner(), id, command))
        .await?;
    let broadcast = result.ok_or_else(Problem::not_found)?.map_err(broadcast_error_problem)?;
    Ok(Json(BroadcastView::new(broadcast, api.deps.clock.now())))
}

pub fn broadcast_error_problem(error: BroadcastError) -> Problem {
    let (code, detail) = match error {
        BroadcastError::NoAudience => (Code::InvalidState, "The broadcast has no audience. Upload one first."),
        BroadcastError::Uploading => (
            Code::InvalidState,
            "The audience upload is in progress or was interrupted. Upload it again, or abort the broadcast.",
        ),
        BroadcastError::UploadSuperseded => (
            Code::InvalidState,
            "Another upload has begun, or the broadcast was started or aborted during this upload.",
        ),
        BroadcastError::Running => (Code::InvalidState, "The broadcast is running. Pause it first."),
        BroadcastError::NotRunning => (Code::InvalidState, "The broadcast has not been started."),
        BroadcastError::Finished => (Code::InvalidState, "The broadcast has finished. Create a new one."),
        BroadcastError::RowsForgotten => (
            Code::InvalidState,
            "The class's dedup_window has passed since the broadcast began, so rows could be sent twice. Create a new \
             broadcast for those who have not got it.",
        ),
        BroadcastError::Begun => {
            (Code::InvalidState, "The broadcast has begun, so its time cannot change. Pause it instead.")
        }
        BroadcastError::CleanupPending => (Code::Busy, "Earlier uploads are still being cleaned up."),
        BroadcastError::TooLarge => {
            (Code::BodyTooLarge, "An audience can have at most 12,800,000 rows, or fewer if the rows are large.")
        }
    };
    Problem::new(code, detail)
}
