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
mod providers;
mod recipients;
mod reconcile;
mod rules;
mod session_auth;
mod sso;
mod users;

use std::sync::Arc;

use axum::routing::{get, post};
use axum::{Extension, Json, Router, middleware};
use belfry_admin::Admin;
use belfry_api::Deps;
use belfry_api::problem::Problem;
use belfry_api::state::SharedApi;

type AdminExtension = Extension<Arc<Admin>>;
type JsonResult = Result<Json<serde_json::Value>, Problem>;

/// Builds the router for the full API and the dashboard.
pub fn router(deps: Deps, admin: Arc<Admin>) -> Router {
    belfry_api::extended_router(deps, |routes, api| add_routes(routes, api, admin))
}

fn add_routes(routes: Router<SharedApi>, api: &SharedApi, admin: Arc<Admin>) -> Router<SharedApi> {
    routes
        .merge(assets::routes())
        .route("/admin/login", get(sso::sign_in_methods).post(users::log_in))
        .route("/admin/oidc/start", get(sso::start))
        .route("/admin/oidc/back", get(sso::callback))
        .route("/admin/api/drill", get(drill::latest).post(drill::start))
        .route("/admin/api/due/{id}", get(due::list_due))
        .route("/admin/api/outbox", get(outbox::list))
        .route("/admin/api/outbox/{id}", post(outbox::open))
        .route("/admin/api/session", get(users::session).delete(users::log_out))
        .route("/admin/api/password", post(users::change_password))
        .route("/admin/api/users", get(users::list).post(users::change_user))
        .route("/admin/api/audit", get(installation::audit))
        .route("/admin/api/live", get(installation::stream_overview))
        .route("/admin/api/history/{id}", get(installation::history))
        .route("/admin/api/guarantees", get(async || Json(include_str!("../../../docs/guarantees.md"))))
        .merge(reconcile::routes())
        .route("/admin/api/refused", get(installation::rejected_requests))
        .route("/admin/api/reload", post(installation::reload))
        .route("/admin/api/notes", post(installation::add_note))
        .route("/admin/api/providers/{id}", get(providers::read_backlog).post(providers::apply_override))
        .route("/admin/api/pauses", get(pauses::list))
        .route("/admin/api/would-hold", post(pauses::preview))
        .route("/admin/api/names", post(names::look_up))
        .route("/admin/api/choices", get(overview::list_choices))
        .route("/admin/api/first-steps", get(overview::read_first_steps))
        .route("/admin/api/outcomes/{id}", get(overview::read_outcomes))
        .route("/admin/api/activity", post(activity::list))
        .route("/admin/api/activity/content", post(activity::reveal_content))
        .route("/admin/api/notifications/{id}/same-content", get(activity::list_same_content))
        .route("/admin/api/broadcasts/{id}/sample", post(messages::render_broadcast_sample))
        .route("/admin/api/digests", get(providers::list_open_digests))
        .route("/admin/api/notifications/{id}", get(rules::notification_details))
        .route("/admin/api/caps", post(rules::list_cap_usage))
        .route("/admin/api/caps/lift", post(rules::lift_cap))
        .route("/admin/api/codes/lift", post(otp::lift_cap))
        .route("/admin/api/codes/send", post(otp::resend_on_channel))
        .route("/admin/api/recipients", post(recipients::list))
        .route("/admin/api/recipient", post(recipients::read))
        .route("/admin/api/recipient/runs", post(recipients::list_runs))
        .route("/admin/api/addresses", post(recipients::reveal_addresses))
        .route("/admin/api/messages/{id}", post(messages::reveal_message))
        .route("/admin/api/templates", get(messages::list_templates))
        .route("/admin/api/templates/{id}", get(messages::render_samples).post(messages::send_test_email))
        .layer(middleware::from_fn_with_state((Arc::clone(api), admin), session_auth::session_middleware))
}
