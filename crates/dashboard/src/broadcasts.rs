//! What a broadcast's page shows beyond the API's figures, and moving a broadcast to another time.

use axum::Json;
use axum::extract::{Request, State};
use belfry_accept::send_window::MAX_SCHEDULE_AHEAD;
use belfry_api::broadcasts::broadcast_error_problem;
use belfry_api::broadcasts::view::RuleView;
use belfry_api::problem::Problem;
use belfry_api::request::auth::{Authorized, CanRead, CanSend};
use belfry_api::request::path::Id;
use belfry_api::state::{Api, SharedApi};
use belfry_core::ports::deliveries::Owner;
use belfry_domain::broadcast::Broadcast;
use belfry_domain::{BroadcastId, UnixMs};
use belfry_request::instant;
use belfry_request::object::request;
use serde_json::json;

use crate::JsonResult;

request! {
    struct NewTime {
        starts_at: Option<UnixMs> = timestamp().required(),
    }
}

pub(crate) async fn find(api: &Api, owner: &Owner, id: BroadcastId) -> Result<Broadcast, Problem> {
    api.call_store("broadcast", api.deps.broadcasts.find(owner, id)).await?.ok_or_else(Problem::not_found)
}

pub(crate) async fn read_setup(
    State(api): State<SharedApi>,
    auth: Authorized<CanRead>,
    Id(id): Id<BroadcastId>,
) -> JsonResult {
    let broadcast = find(&api, &auth.caller.owner(), id).await?;
    let request = api.call_store("broadcast", api.deps.broadcasts.create_request(&broadcast)).await?;
    let rule = api.call_store("broadcast", api.deps.broadcasts.audience_rule(&broadcast)).await?;
    Ok(Json(json!({"request": request, "recipients": rule.map(RuleView::from)})))
}

pub(crate) async fn reschedule(
    State(api): State<SharedApi>,
    auth: Authorized<CanSend>,
    Id(id): Id<BroadcastId>,
    request: Request,
) -> Result<(), Problem> {
    let broadcast = find(&api, &auth.caller.owner(), id).await?;
    let created_with = api.call_store("broadcast", api.deps.broadcasts.create_request(&broadcast)).await?;
    let expires_at = created_with["notification"]["expires_at"].as_str().and_then(instant::parse);
    let now = api.deps.clock.now();
    let starts_at = api
        .parse_fields(request, |NewTime { starts_at }, problems| {
            let starts_at = starts_at?;
            if starts_at < now {
                problems.add("/starts_at", "must not be in the past");
            } else if starts_at > now.plus(MAX_SCHEDULE_AHEAD) {
                problems.add("/starts_at", "must be within 90 days from now");
            } else if expires_at.is_some_and(|expires_at| expires_at <= starts_at) {
                problems.add("/starts_at", "must be before the notification's expires_at");
            }
            Some(starts_at)
        })
        .await?;
    let result = api.call_store("write_broadcast", api.deps.broadcasts.reschedule(&broadcast, starts_at)).await?;
    result.ok_or_else(Problem::not_found)?.map_err(broadcast_error_problem)
}
