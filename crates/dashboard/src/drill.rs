//! Endpoints to start a drill (a fault-injection test) and follow its progress.

use axum::Json;
use axum::extract::{Extension, Request, State};
use belfry_admin::drill::HOPS;
use belfry_admin::users::Session;
use belfry_api::problem::{Code, Problem};
use belfry_api::state::SharedApi;
use belfry_service::request::fields::{ObjectReader, Problems};
use serde_json::json;

use crate::{AdminExtension, JsonResult};

pub(crate) async fn latest(State(api): State<SharedApi>, admin: AdminExtension) -> JsonResult {
    Ok(Json(json!({"hops": HOPS, "run": api.call_store("drill", admin.latest_drill()).await?})))
}

pub(crate) async fn start(
    State(api): State<SharedApi>,
    admin: AdminExtension,
    Extension(session): Extension<Session>,
    request: Request,
) -> Result<(), Problem> {
    let parse = |object: &ObjectReader<'_, '_>, problems: &mut Problems| {
        Some(object.parse_text("hop", problems, |text| {
            HOPS.into_iter()
                .find(|hop| *hop == text)
                .ok_or("must be app, balancer, api, queue, worker, provider, device or callback")
        }))
    };
    let hop = api.parse_fields(request, &["hop"], parse).await?;
    if api.call_store("drill", admin.start_drill(&session.name, hop)).await? {
        return Ok(());
    }
    Err(Problem::new(Code::InvalidState, "A drill is already running. Only one can run at a time."))
}
