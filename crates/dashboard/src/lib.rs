//! The dashboard: its static files and the endpoints it needs beyond `/v1`. Nothing under `/admin/api` is a stable API.

mod activity;
mod assets;
mod drill;
mod due;
mod installation;
mod masking;
mod messages;
mod names;
mod otp;
mod outbox;
mod overview;
mod pauses;
mod permissions;
mod preferences;
mod providers;
mod recipients;
mod reconcile;
mod rules;
mod session_auth;
mod sso;
mod users;

use std::sync::Arc;

use axum::routing::MethodFilter;
use axum::{Extension, Json, Router};
use belfry_admin::Admin;
use belfry_api::Deps;
use belfry_api::handler::{Middleware, RouterExt as _};
use belfry_api::problem::Problem;
use belfry_api::state::SharedApi;

type AdminExtension = Extension<Arc<Admin>>;
type JsonResult = Result<Json<serde_json::Value>, Problem>;

/// Builds the router for the full API and the dashboard.
pub fn router(deps: Deps, admin: Arc<Admin>) -> Router {
    let middleware: Middleware = Box::new(move |api, request, next| {
        Box::pin(session_auth::session_middleware(api, Arc::clone(&admin), request, next))
    });
    belfry_api::extended_router(deps, routes(), middleware)
}

fn routes() -> Router<SharedApi> {
    assets::routes()
        .get("/admin/login", sso::sign_in_methods)
        .post("/admin/login", users::log_in)
        .get("/admin/oidc/start", sso::start)
        .get("/admin/oidc/back", sso::callback)
        .get("/admin/api/drill", drill::latest)
        .post("/admin/api/drill", drill::start)
        .get("/admin/api/due/{id}", due::list_due)
        .get("/admin/api/outbox", outbox::list)
        .post("/admin/api/outbox/{id}", outbox::open)
        .get("/admin/api/session", users::session)
        .on(MethodFilter::DELETE, "/admin/api/session", users::log_out)
        .post("/admin/api/password", users::change_password)
        .get("/admin/api/users", users::list)
        .post("/admin/api/users", users::change_user)
        .get("/admin/api/audit", installation::audit)
        .get("/admin/api/live", installation::stream_overview)
        .get("/admin/api/history/{id}", installation::history)
        .get("/admin/api/guarantees", async || Json(include_str!("../../../docs/guarantees.md")))
        .merge(reconcile::routes())
        .get("/admin/api/refused", installation::rejected_requests)
        .post("/admin/api/reload", installation::reload)
        .post("/admin/api/notes", installation::add_note)
        .get("/admin/api/providers/{id}", providers::read_backlog)
        .post("/admin/api/providers/{id}", providers::apply_override)
        .get("/admin/api/pauses", pauses::list)
        .post("/admin/api/would-hold", pauses::preview)
        .post("/admin/api/names", names::look_up)
        .get("/admin/api/choices", overview::list_choices)
        .get("/admin/api/first-steps", overview::read_first_steps)
        .get("/admin/api/outcomes/{id}", overview::read_outcomes)
        .post("/admin/api/activity", activity::list)
        .post("/admin/api/activity/content", activity::reveal_content)
        .get("/admin/api/notifications/{id}/same-content", activity::list_same_content)
        .post("/admin/api/broadcasts/{id}/sample", messages::render_broadcast_sample)
        .get("/admin/api/digests", providers::list_open_digests)
        .get("/admin/api/notifications/{id}", rules::notification_details)
        .post("/admin/api/caps", rules::list_cap_usage)
        .post("/admin/api/caps/lift", rules::lift_cap)
        .post("/admin/api/codes/lift", otp::lift_cap)
        .post("/admin/api/codes/send", otp::resend_on_channel)
        .post("/admin/api/recipients", recipients::list)
        .post("/admin/api/recipient", recipients::read)
        .post("/admin/api/recipient/runs", recipients::list_runs)
        .merge(preferences::routes())
        .post("/admin/api/addresses", recipients::reveal_addresses)
        .post("/admin/api/messages/{id}", messages::reveal_message)
        .get("/admin/api/templates", messages::list_templates)
        .get("/admin/api/templates/{id}", messages::render_samples)
        .post("/admin/api/templates/{id}", messages::send_test_email)
}
