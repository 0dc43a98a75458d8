//! The router used while the node waits for its store. It serves liveness, readiness (with the reason for the wait) and
//! metrics, and answers all other requests with 503. Liveness succeeds so that a supervisor does not restart the
//! process in a loop, which would not help the store recover.

use std::sync::Arc;

use axum::extract::{Request, State};
use axum::http::{HeaderMap, HeaderValue, StatusCode, header};
use axum::middleware::Next;
use axum::response::{IntoResponse as _, Response};
use axum::routing::get;
use axum::{Json, Router, middleware};
use belfry_core::observe::{TelemetryEvent, TelemetrySink};
use belfry_core::ports::clock::Clock;
use belfry_domain::UnixMs;
use belfry_request::instant::rfc3339;

use super::observe::{method_name, redact_path, with_problem_body};
use crate::health::{self, Check, Readiness};
use crate::problem::{Code, Problem};

/// Why, and since when, startup is waiting for the store.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StoreWait {
    /// The store's error message, or a note that it did not respond.
    pub reason: String,
    pub since: UnixMs,
}

/// The dependencies available before the store is open.
pub struct StartupDeps {
    /// Returns the current wait, or `None` while the store is being opened.
    pub store_wait: Arc<dyn Fn() -> Option<StoreWait> + Send + Sync>,
    pub metrics: Arc<dyn Fn() -> String + Send + Sync>,
    pub clock: Arc<dyn Clock>,
    pub telemetry: Arc<dyn TelemetrySink>,
    /// The public base URL, without a trailing slash. Problem type URLs are built from it.
    pub public_url: String,
    /// The roles that this node will run.
    pub roles: Vec<&'static str>,
}

const STARTUP_ROUTES: [&str; 3] = ["/livez", "/readyz", "/metrics"];

/// Builds the router that serves until the store is open.
pub fn router(deps: StartupDeps) -> Router {
    let deps = Arc::new(deps);
    Router::new()
        .route("/livez", get(health::livez))
        .route("/readyz", get(readyz))
        .route("/metrics", get(metrics))
        .fallback(store_unavailable_problem)
        .method_not_allowed_fallback(store_unavailable_problem)
        .layer(middleware::from_fn_with_state(Arc::clone(&deps), observe_request))
        .with_state(deps)
}

async fn readyz(State(deps): State<Arc<StartupDeps>>) -> Response {
    let detail = match (deps.store_wait)() {
        Some(wait) => format!("waiting for the store since {}: {}", rfc3339(wait.since), wait.reason),
        None => "the store is being opened".into(),
    };
    let check = Check { name: "store".into(), ok: false, detail: detail.into(), took_ms: 0 };
    let roles = Some(deps.roles.iter().map(ToString::to_string).collect());
    let readiness = Readiness { ready: false, checks: Some(vec![check]), durability: None, roles };
    (StatusCode::SERVICE_UNAVAILABLE, Json(readiness)).into_response()
}

async fn metrics(State(deps): State<Arc<StartupDeps>>, headers: HeaderMap) -> Response {
    // No key can be checked without the store.
    if health::is_forwarded(&headers) {
        return store_unavailable_problem().await.into_response();
    }
    health::metrics_response((deps.metrics)())
}

async fn store_unavailable_problem() -> Problem {
    let detail =
        "The server is starting and is waiting for its store. Retry the same request with the same idempotency key.";
    Problem::new(Code::StoreUnavailable, detail)
}

/// Renders problems, sets `nosniff` and records the request, like the outermost layer of the full API.
async fn observe_request(State(deps): State<Arc<StartupDeps>>, request: Request, next: Next) -> Response {
    let started_at = deps.clock.monotonic();
    let path = request.uri().path().to_owned();
    let route = STARTUP_ROUTES.into_iter().find(|known| *known == path).unwrap_or("other");
    let method = method_name(request.method());
    let mut response = next.run(request).await;
    if let Some(problem) = response.extensions_mut().remove::<Problem>() {
        let problems_url = format!("{}/docs/problems", deps.public_url);
        response = with_problem_body(&problem, &problems_url, redact_path(&path, None), response);
    }
    response.headers_mut().insert(header::X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff"));
    let elapsed = deps.clock.monotonic().saturating_sub(started_at);
    deps.telemetry.record(&TelemetryEvent::HttpResponded {
        route,
        method,
        status: response.status().as_u16(),
        duration: elapsed,
    });
    response
}
