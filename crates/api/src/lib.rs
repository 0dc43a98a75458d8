//! The HTTP API. Requests authenticate with bearer keys and get either a JSON response or a problem document. Decisions
//! about deliveries are made in the service and domain crates, not here.

pub mod api_keys;
mod api_reference;
pub mod brands;
pub mod broadcasts;
pub mod categories;
mod dead_letters;
mod deliveries;
mod engagement;
mod events;
pub mod handler;
pub mod health;
pub mod inbox;
pub mod integrations;
pub mod key_audit;
pub mod notifications;
mod offload;
pub mod openapi;
pub mod otp;
pub mod outbox;
pub mod paging;
pub mod pauses;
pub mod preferences;
pub mod privacy;
pub mod problem;
pub mod promotions;
mod receipts;
pub mod recipients;
pub mod request;
mod reset;
pub mod restore;
mod routes;
pub mod schedules;
pub mod server;
mod slack;
pub mod state;
pub mod static_pages;
pub mod store;
pub mod suppressions;
pub mod templates;
pub mod topics;
pub mod webhook_endpoints;
pub mod workflows;

use std::sync::LazyLock;

use axum::Router;
use axum::http::header;
use axum::response::IntoResponse as _;

use self::handler::{Endpoint, Middleware, RouterExt as _};
pub use self::privacy::to_archive_line;
use self::problem::Code;
use self::routes::Routes;
pub use self::server::drain::Drain;
use self::state::{Api, SharedApi};
pub use self::state::{ApiLimits, Deps, WorkerCounter};

/// Builds the router for the full API.
pub fn router(deps: Deps) -> Router {
    finish_router(api_routes(), Api::shared(deps))
}

/// Builds the router for the full API and further `routes`. `middleware` applies to both.
pub fn extended_router(deps: Deps, routes: Router<SharedApi>, middleware: Middleware) -> Router {
    finish_router(api_routes().merge(routes), Api::with_middleware(deps, Some(middleware)))
}

/// The serialised OpenAPI document. Built on first request.
static OPENAPI_JSON: LazyLock<String> = LazyLock::new(|| document().to_json().unwrap_or_default());

fn api_routes() -> Router<SharedApi> {
    let openapi = || async { ([(header::CONTENT_TYPE, "application/json")], OPENAPI_JSON.as_str()).into_response() };
    documented_routes()
        .into_router()
        .get("/", static_pages::index)
        .get("/openapi.json", openapi)
        .get("/inbox.js", inbox::serve_widget_script)
        .get("/u/{token}/click", engagement::links::click)
        .get("/u/{token}/open", engagement::links::open)
        .get(belfry_directory::slack::CALLBACK_PATH, slack::callback::complete)
        .merge(api_reference::routes())
        .get("/docs/problems", static_pages::problems_page)
        .get("/admin/outbox", static_pages::outbox_page)
}

/// Builds the router for a node that does not serve the API: liveness, readiness and metrics only.
pub fn ops_router(deps: Deps) -> Router {
    finish_router(health::routes().into_router(), Api::shared(deps))
}

fn finish_router(routes: Router<SharedApi>, api: SharedApi) -> Router {
    routes
        .fallback(Endpoint::Fallback(Code::NotFound, "No endpoint exists at this path."))
        .method_not_allowed_fallback(Endpoint::Fallback(
            Code::MethodNotAllowed,
            "This path does not support this method.",
        ))
        .with_state(api)
}

/// The OpenAPI document, as served at `/openapi.json`.
#[must_use]
pub fn document() -> utoipa::openapi::OpenApi {
    let mut document = documented_routes().into_document(openapi::base_document());
    openapi::finalize(&mut document);
    document
}

fn documented_routes() -> Routes {
    api_keys::routes()
        .merge(brands::routes())
        .merge(categories::routes())
        .merge(broadcasts::routes())
        .merge(dead_letters::routes())
        .merge(deliveries::routes())
        .merge(engagement::routes())
        .merge(events::routes())
        .merge(health::routes())
        .merge(inbox::routes())
        .merge(integrations::routes())
        .merge(notifications::routes())
        .merge(otp::routes())
        .merge(outbox::routes())
        .merge(pauses::routes())
        .merge(preferences::routes())
        .merge(privacy::routes())
        .merge(promotions::routes())
        .merge(receipts::routes())
        .merge(recipients::routes())
        .merge(recipients::destinations::routes())
        .merge(reset::routes())
        .merge(restore::routes())
        .merge(store::routes())
        .merge(schedules::routes())
        .merge(slack::routes())
        .merge(suppressions::routes())
        .merge(templates::routes())
        .merge(topics::routes())
        .merge(webhook_endpoints::routes())
        .merge(workflows::routes())
}
