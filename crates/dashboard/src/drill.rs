//! Endpoints to start a drill (a fault-injection test) and follow its progress.

use axum::Json;
use axum::extract::{Extension, Request, State};
use belfry_admin::drill::HOPS;
use belfry_admin::users::Session;
use belfry_api::problem::{Code, Problem};
use belfry_api::state::SharedApi;
use belfry_request::object::request;
use serde_json::json;

use crate::{AdminExtension, JsonResult};

const INVALID_HOP_MESSAGE: &str = "must be app, balancer, api, queue, worker, provider, device or callback";

request! {
    struct NewDrill {
        hop: Option<&'static str> = line().parse(one_of(&HOPS, |hop| hop, INVALID_HOP_MESSAGE)),
    }
}

pub(crate) async fn latest(State(api): State<SharedApi>, admin: AdminExtension) -> JsonResult {
    Ok(Json(json!({"hops": HOPS, "run": api.call_store("drill", admin.latest_drill()).await?})))
}

pub(crate) async fn start(
    State(api): State<SharedApi>,
    admin: AdminExtension,
    Extension(session): Extension<Session>,
    request: Request,
) -> Result<(), Problem> {
    let hop = api.parse_fields(request, |NewDrill { hop }, _| Some(hop)).await?;
    if api.call_store("drill", admin.start_drill(&session.name, hop)).await? {
        return Ok(());
    }
    Err(Problem::new(Code::InvalidState, "A drill is already running. Only one can run at a time."))
}
