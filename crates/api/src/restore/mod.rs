//! Endpoints to view, release or cancel the deliveries held since the store was restored from a backup. The hold covers
//! all tenants of the installation, so these endpoints require an operator key.

use axum::Json;
use axum::extract::{Request, State};
use axum::http::Uri;
use axum::response::{IntoResponse as _, Response};
use belfry_domain::broadcast::Broadcast;
use belfry_domain::{Delivery, UnixMs};
use belfry_request::fields::Problems;
use belfry_request::instant::rfc3339;
use belfry_request::object::{RequestObject as _, request};
use belfry_service::restore::{CancelHeldResult, HoldPreview, HoldRequest, ReleaseResult};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::annotations::{ListProblems, RestoreHoldProblems, closed_sets};
use crate::names::require_classes;
use crate::paging::{CURSOR_PARAMETER, NextPage};
use crate::problem::{Code, Problem};
use crate::request::auth::{Authorized, CanAdmin};
use crate::request::body::{MAX_BODY_BYTES, parse_json};
use crate::request::headers::mark_replayed;
use crate::request::query::QueryParams;
use crate::state::SharedApi;

const MAX_CLASSES: usize = 100;
const MAX_CURSOR_CHARS: usize = 512;

request! {
    struct ReleaseHeld {
        /// The `restored_at` of the hold that you reviewed. The response is 409 if a different hold is in effect.
        restored_at: Option<UnixMs> =
            timestamp().required_with("is required: the `restored_at` of the hold that you reviewed"),
    }

    struct CancelHeld {
        #[flatten]
        hold: ReleaseHeld,
        /// The classes to cancel. Defaults to all.
        classes: Vec<String> =
            non_empty_list(MAX_CLASSES, text(64), "must contain at least one class; omit it to select all"),
        /// The reason, recorded in the timelines.
        why: Option<String> = text(200),
        /// The `next_cursor` of the previous response.
        cursor: Option<String> = text(MAX_CURSOR_CHARS),
    }
}

/// A broadcast that waits for an operator to resume or abort it.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct PausedBroadcast {
    /// The broadcast's id.
    pub id: String,
    /// The name that it was created with.
    pub name: String,
    /// The tenant whose key can resume or abort it.
    pub tenant: String,
    /// The environment of that key.
    pub environment: String,
}

/// The deliveries held after a restore: the total, and details of those that this call examined.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
#[schema(as = Held)]
pub struct HeldView {
    /// Deliveries due by this time are held. Absent if there is no hold.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(format = DateTime, nullable = false)]
    pub restored_at: Option<String>,
    /// The total number of held deliveries; a lower bound if there are very many.
    pub held: u64,
    /// True if the workflow runs and schedules from before the restore wait for the release, whenever they are due. They
    /// do after an empty store was restored from Postgres, and `held` does not count them. Absent otherwise.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub holds_runs_and_schedules: Option<bool>,
    /// The broadcasts that were paused because the store went back. Releasing the hold does not resume them. Only on the
    /// first page, and absent if there are none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub paused_broadcasts: Vec<PausedBroadcast>,
    /// The deliveries counted by this call, by class and channel. Continue with `next_cursor` for the rest.
    pub counted: Vec<HeldCount>,
    /// The earliest due time among the counted deliveries.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(format = DateTime, nullable = false)]
    pub oldest_due: Option<String>,
    /// The latest due time among the counted deliveries.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(format = DateTime, nullable = false)]
    pub newest_due: Option<String>,
    /// Up to 20 of the counted deliveries.
    #[schema(max_items = 20)]
    pub sample: Vec<HeldDelivery>,
    #[serde(flatten)]
    #[schema(inline)]
    pub next: NextPage,
}

#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct HeldCount {
    pub class: String,
    #[schema(value_type = closed_sets::Channel)]
    pub channel: String,
    pub held: u64,
    /// How many of the held deliveries are past their expiry. If released, they end as `expired`.
    pub expired: u64,
}

#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct HeldDelivery {
    #[schema(pattern = "^dlv_[0-9a-f]{24}$")]
    pub id: String,
    pub class: String,
    #[schema(value_type = closed_sets::Channel)]
    pub channel: String,
    #[schema(value_type = closed_sets::State)]
    pub state: String,
    #[schema(format = DateTime)]
    pub due_at: String,
}

/// Confirms that the held deliveries were released for sending.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
#[schema(as = HeldReleased)]
pub struct ReleasedView {
    #[schema(format = DateTime)]
    pub restored_at: String,
    /// Nothing is held any more.
    pub released: bool,
}

/// The result of one cancel call, counted in deliveries.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
#[schema(as = HeldCancelled)]
pub struct CancelledView {
    /// Deliveries that were cancelled and will not be sent.
    pub cancelled: u64,
    /// Deliveries that are still held because their class was not among those named.
    pub left: u64,
    #[serde(flatten)]
    #[schema(inline)]
    pub next: NextPage,
}

impl HeldView {
    #[must_use]
    pub fn new(preview: HoldPreview) -> Self {
        let to_count = |((class, channel), totals): (
            (String, belfry_domain::ChannelKind),
            belfry_service::restore::HeldCounts,
        )| {
            HeldCount { class, channel: channel.name().into(), held: totals.held_count, expired: totals.expired_count }
        };
        let to_paused = |Broadcast { id, name, tenant, environment, .. }| PausedBroadcast {
            id: id.to_string(),
            name,
            tenant,
            environment,
        };
        let to_sample = |delivery: &Delivery| HeldDelivery {
            id: delivery.id.to_string(),
            class: delivery.class.clone(),
            channel: delivery.channel.name().into(),
            state: delivery.state.name().to_string(),
            due_at: rfc3339(delivery.due_at),
        };
        Self {
            restored_at: preview.restored_at.map(rfc3339),
            held: preview.held_count,
            holds_runs_and_schedules: preview.holds_runs_and_schedules.then_some(true),
            paused_broadcasts: preview.paused_broadcasts.into_iter().map(to_paused).collect(),
            counted: preview.by_class_and_channel.into_iter().map(to_count).collect(),
            oldest_due: preview.oldest_due_at.map(rfc3339),
            newest_due: preview.newest_due_at.map(rfc3339),
            sample: preview.sample.iter().map(to_sample).collect(),
            next: NextPage::new(preview.next_cursor),
        }
    }
}

impl ReleasedView {
    /// # Errors
    /// Returns 409 if a different hold is in effect.
    pub fn new(restored_at: UnixMs, release_result: ReleaseResult) -> Result<Self, Problem> {
        match release_result {
            ReleaseResult::OtherHold(current_restored_at) => Err(hold_changed_problem(current_restored_at)),
            ReleaseResult::Done | ReleaseResult::AlreadyReleased => {
                Ok(Self { restored_at: rfc3339(restored_at), released: true })
            }
        }
    }
}

impl CancelledView {
    /// # Errors
    /// Returns 409 if a different hold is in effect.
    pub fn new(outcome: CancelHeldResult) -> Result<Self, Problem> {
        match outcome.other_hold {
            Some(current_restored_at) => Err(hold_changed_problem(current_restored_at)),
            None => Ok(Self {
                cancelled: outcome.cancelled_count,
                left: outcome.still_held_count,
                next: NextPage::new(outcome.next_cursor),
            }),
        }
    }
}

fn hold_changed_problem(current_restored_at: UnixMs) -> Problem {
    let detail = format!(
        "A different hold, from {}, is in effect. Fetch it again before deciding.",
        rfc3339(current_restored_at)
    );
    Problem::new(Code::RestoreHoldConflict, detail)
}

/// List deliveries held after a restore
///
/// Deliveries that were due before the store was restored from a backup (`belfry serve --after-restore`) are held,
/// because they may have been sent between the backup and the data loss. Each call counts up to about 1,000 deliveries;
/// continue with `next_cursor` while there are more. Requires an operator key.
#[utoipa::path(
    get,
    path = "/v1/restore",
    tag = "restore",
    operation_id = "see_held",
    params(
        (
            "cursor" = Option<String>,
            Query,
            min_length = 1,
            max_length = 512,
            description = "The `next_cursor` of the previous response."
        )
    ),
    responses((status = 200, description = "A summary of the held deliveries.", body = HeldView), ListProblems),
    security(("key" = []))
)]
pub async fn preview(
    State(api): State<SharedApi>,
    auth: Authorized<CanAdmin>,
    uri: Uri,
) -> Result<Json<HeldView>, Problem> {
    require_operator(&auth)?;
    let mut params = QueryParams::from_uri(&uri, CURSOR_PARAMETER);
    let after = params.bounded_text("cursor", MAX_CURSOR_CHARS);
    params.finish()?;
    Ok(Json(HeldView::new(api.call_store("held_back", api.deps.restore_holds.preview(after)).await?)))
}

/// Release deliveries held after a restore
///
/// Every delivery that is still held is sent now. Idempotent. Requires an operator key.
#[utoipa::path(
    post,
    path = "/v1/restore/release",
    tag = "restore",
    operation_id = "release_held",
    request_body = ReleaseHeld,
    responses((status = 200, description = "No deliveries are held any longer.", body = ReleasedView, headers(
        ("Idempotency-Replayed" = Option<String>, description = "`true` if nothing was held.")
    )), RestoreHoldProblems),
    security(("key" = []))
)]
pub async fn release(
    State(api): State<SharedApi>,
    auth: Authorized<CanAdmin>,
    request: Request,
) -> Result<Response, Problem> {
    require_operator(&auth)?;
    let body = api.json_body(request, MAX_BODY_BYTES).await?;
    let json = parse_json(&body.bytes)?;
    // The fields of a cancellation are unknown here, and their values are checked as well.
    let read =
        |problems: &mut Problems| CancelHeld::read_known(&json, ReleaseHeld::field_names(), problems)?.hold.restored_at;
    let restored_at = Problems::collect(read).map_err(Problem::invalid)?;
    let hold_request = HoldRequest { requested_by: auth.caller.key_id.clone(), restored_at, note: String::new() };
    let release_result = api.call_store("release", api.deps.restore_holds.release(&hold_request)).await?;
    api.hold_cache.set(None);
    let mut response = Json(ReleasedView::new(hold_request.restored_at, release_result)?).into_response();
    if release_result == ReleaseResult::AlreadyReleased {
        mark_replayed(&mut response);
    }
    Ok(response)
}

/// Cancel deliveries held after a restore
///
/// Cancels all held deliveries, or only those of the named classes; the rest stay held until they are released. Each
/// call examines up to about 500 deliveries; continue with `next_cursor` while there are more. Idempotent. Requires an
/// operator key.
#[utoipa::path(
    post,
    path = "/v1/restore/cancel",
    tag = "restore",
    operation_id = "cancel_held",
    request_body = CancelHeld,
    responses(
        (status = 200, description = "The result of the cancellation.", body = CancelledView),
        RestoreHoldProblems
    ),
    security(("key" = []))
)]
pub async fn cancel(
    State(api): State<SharedApi>,
    auth: Authorized<CanAdmin>,
    request: Request,
) -> Result<Json<CancelledView>, Problem> {
    require_operator(&auth)?;
    let body = api.json_body(request, MAX_BODY_BYTES).await?;
    let (hold_request, classes, after) = body.parse(|CancelHeld { hold, classes, why, cursor }, _| {
        let note = why.unwrap_or_default();
        Some((
            HoldRequest { requested_by: auth.caller.key_id.clone(), restored_at: hold.restored_at?, note },
            classes,
            cursor,
        ))
    })?;
    require_classes(&api, "/classes", &classes)?;
    let outcome = api.call_store("apply", api.deps.restore_holds.cancel(&hold_request, &classes, after)).await?;
    Ok(Json(CancelledView::new(outcome)?))
}

fn require_operator(auth: &Authorized<CanAdmin>) -> Result<(), Problem> {
    if auth.key.is_operator {
        return Ok(());
    }
    let detail = "A hold after a restore applies to the whole installation, so it requires an operator key: the first key, \
         or the one in BELFRY_BOOTSTRAP_KEY.";
    Err(Problem::new(Code::Forbidden, detail))
}
