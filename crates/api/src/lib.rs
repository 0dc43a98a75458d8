//! The HTTP API. Requests authenticate with bearer keys and get either a JSON response or a problem document. Decisions
//! about deliveries are made in the service and domain crates, not here.

pub mod annotations;
pub mod api_keys;
mod api_reference;
pub mod brands;
pub mod broadcasts;
pub mod categories;
mod connection_slots;
mod dead_letters;
mod deliveries;
pub mod drain;
mod engagement;
mod events;
pub mod handler;
pub mod health;
pub mod html;
pub mod inbox;
pub mod integrations;
pub mod key_audit;
pub mod key_format;
pub mod missed;
mod names;
pub mod notifications;
mod offload;
pub mod openapi;
pub mod otp;
pub mod outbox;
pub mod paging;
pub mod pauses;
mod precondition;
pub mod preferences;
pub mod privacy;
pub mod problem;
mod promotions;
mod receipts;
pub mod recipients;
pub mod repeats;
pub mod request;
mod reset;
pub mod restore;
pub mod routes;
pub mod schedules;
pub mod server;
pub mod settings;
pub mod settings_host;
mod slack;
pub mod state;
pub mod static_pages;
pub mod store;
mod stored_content;
pub mod suppressions;
pub mod templates;
pub mod topics;
pub mod warnings;
pub mod webhook_endpoints;
pub mod workflows;

use axum::Router;

use self::routes::ROUTES;
use self::server::router::{Dashboard, build_router};
use self::state::Api;

pub use self::drain::Drain;
pub use self::events::route_test::RouteTestReport;
pub use self::openapi::document;
pub use self::privacy::to_archive_line;
pub use self::state::{ApiLimits, Deps, WorkerCounter};

/// Builds the router for the full API.
pub fn router(deps: Deps) -> Router {
    build_router(ROUTES.iter().collect(), Api::shared(deps), None)
}

/// Builds the router for the full API and the dashboard.
pub fn dashboard_router(deps: Deps, dashboard: Dashboard) -> Router {
    let Dashboard { admin, routes, middleware } = dashboard;
    build_router(ROUTES.iter().chain(routes).collect(), Api::with_admin(deps, Some(admin)), Some(middleware))
}

/// Builds the router for a node that does not serve the API: liveness, readiness and metrics only.
pub fn ops_router(deps: Deps) -> Router {
    build_router(ROUTES.iter().filter(|route| route.is_on_every_node).collect(), Api::shared(deps), None)
}
