//! The dashboard: its static files and the endpoints it needs beyond `/v1`. Nothing under `/admin/api` is a stable API.

mod activity;
mod assets;
mod audiences;
mod audit;
mod block;
mod broadcasts;
mod cookies;
mod due;
mod first_steps;
mod import;
mod installation;
mod masking;
mod messages;
mod names;
mod otp;
mod outbox;
mod overview;
mod own_tests;
mod pauses;
mod preferences;
mod profiles;
mod providers;
mod recipient_links;
mod recipients;
mod reconcile;
mod routes;
mod rules;
mod samples;
mod session_auth;
mod sso;
mod stop_email;
mod support_access;
mod topics;
mod users;

use std::sync::Arc;

use axum::{Extension, Json, Router};
use belfry_admin::Admin;
use belfry_api::Deps;
use belfry_api::problem::Problem;
use belfry_api::server::router::Dashboard;

pub use self::routes::ROUTES;

type AdminExtension = Extension<Arc<Admin>>;
type JsonResult = Result<Json<serde_json::Value>, Problem>;

/// Builds the router for the full API and the dashboard.
pub fn router(deps: Deps, admin: Arc<Admin>) -> Router {
    let dashboard = Dashboard {
        admin,
        routes: &ROUTES,
        middleware: |api, admin, request, route| Box::pin(session_auth::session_middleware(api, admin, request, route)),
    };
    belfry_api::dashboard_router(deps, dashboard)
}
