//! The outermost middleware: the checks, headers, problem bodies and telemetry common to all requests.

use std::panic::AssertUnwindSafe;

use axum::body::Body;
use axum::extract::Request;
use axum::http::{HeaderValue, Method, Response as HttpResponse, header};
use axum::response::Response;
use belfry_core::observe::TelemetryEvent;
use belfry_core::store_deadline;
use belfry_directory::slack::CALLBACK_PATH;
use futures::FutureExt as _;

use super::cors::Cors;
use super::rejections::RequestIdentity;
use crate::inbox;
use crate::problem::{Code, Problem, RejectedItems};
use crate::request::headers::accepts_json;
use crate::request::query::QueryParams;
use crate::routes::{OTHER_LABEL, Route, SENSITIVE_PREFIXES};
use crate::server::router::Endpoint;
use crate::state::SharedApi;
use crate::state::rate_limit::RateLimitHeaders;

/// Runs the request, converts problems and panics to problem responses, and reports the response to telemetry.
pub(crate) async fn observe(api: SharedApi, mut request: Request, endpoint: Endpoint) -> Response {
    let started_at = api.deps.clock.monotonic();
    let matched_route = endpoint.matched_route().map(|route| route.path.as_str());
    let route = endpoint.matched_route().map_or(OTHER_LABEL, Route::label);
    let method = method_name(request.method());
    let uri = request.uri().clone();
    let is_api_path = uri.path().starts_with("/v1/");
    let limit_headers = RateLimitHeaders::default();
    request.extensions_mut().insert(limit_headers.clone());
    let cors = Cors::from_request(&api, route, &request);
    let identity = RequestIdentity::new(&request);
    let mut response =
        match check_headers(&request, is_api_path && ![inbox::STREAM_ROUTE, CALLBACK_PATH].contains(&route))
            .or_else(|| check_query_parameters(&request, endpoint))
            .or_else(|| check_connection_slot(&request))
        {
            _ if cors.is_some() && request.method() == Method::OPTIONS => {
                axum::response::IntoResponse::into_response(axum::http::StatusCode::NO_CONTENT)
            }
            Some(problem) => axum::response::IntoResponse::into_response(problem),
            None => run_catching_panics(&api, request, endpoint).await,
        };
    if let Some(problems) = RejectedItems::take(&mut response) {
        Box::pin(identity.record_rejections(&api, &uri, endpoint.matched_route(), problems)).await;
    }
    if let Some(problem) = response.extensions_mut().remove::<Problem>() {
        problem.set_location(&uri, &mut response);
        response =
            with_problem_body(&problem, &api.problem_docs_url(), redact_path(uri.path(), matched_route), response);
        if route == inbox::STREAM_ROUTE {
            // A refused browser would otherwise keep its connection until the idle timeout.
            super::close_connection_after(&mut response);
        }
    }
    let headers = response.headers_mut();
    cors.into_iter().for_each(|cors| cors.write_headers(headers));
    headers.insert(header::X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff"));
    if let Some(limit_status) = limit_headers.get() {
        limit_status.write_headers(headers);
    }
    if is_api_path {
        headers.insert(header::CACHE_CONTROL, HeaderValue::from_static("no-store"));
    }
    let elapsed = api.deps.clock.monotonic().saturating_sub(started_at);
    api.deps.telemetry.record(&TelemetryEvent::HttpResponded {
        route,
        method,
        status: response.status().as_u16(),
        duration: elapsed,
    });
    response
}

/// Returns the path to show in a problem, with sensitive parts hidden. The link to a recipient's page is a credential,
/// and recipient ids may be addresses.
pub fn redact_path<'a>(path: &'a str, matched_route: Option<&'a str>) -> &'a str {
    let prefix = SENSITIVE_PREFIXES.iter().copied().find(|prefix| path.starts_with(prefix));
    prefix.map_or(path, |prefix| matched_route.unwrap_or(prefix))
}

async fn run_catching_panics(api: &SharedApi, request: Request, endpoint: Endpoint) -> Response {
    match AssertUnwindSafe(store_deadline::scope(endpoint.run(api, request))).catch_unwind().await {
        Ok(response) => response,
        Err(_) => {
            api.deps.telemetry.record(&TelemetryEvent::TaskPanicked { task: "http" });
            axum::response::IntoResponse::into_response(Problem::new(
                Code::Internal,
                "The request failed unexpectedly.",
            ))
        }
    }
}

fn check_connection_slot(request: &Request) -> Option<Problem> {
    request.extensions().get::<crate::connection_slots::NoSlot>()?;
    Some(Problem::new(Code::Busy, "All of this node's connections are in use (http.max_connections)."))
}

/// Checks the Accept and Content-Encoding headers, for any route.
fn check_headers(request: &Request, responds_with_json: bool) -> Option<Problem> {
    if responds_with_json && !accepts_json(request.headers()) {
        return Some(Problem::new(Code::NotAcceptable, "Send `Accept: application/json`, or no Accept header."));
    }
    let mut encodings = request.headers().get_all(header::CONTENT_ENCODING).iter();
    let is_supported = match (encodings.next(), encodings.next()) {
        (None, _) => true,
        (Some(encoding), None) => encoding.to_str().is_ok_and(|encoding| {
            ["gzip", "br", "identity"].iter().any(|supported| encoding.trim().eq_ignore_ascii_case(supported))
        }),
        (Some(_), Some(_)) => false,
    };
    (!is_supported)
        .then(|| Problem::new(Code::UnsupportedEncoding, "Send the body with `Content-Encoding: gzip`, `br`, or none."))
}

/// Rejects unknown query parameters, so that a mistyped parameter is not silently ignored.
fn check_query_parameters(request: &Request, endpoint: Endpoint) -> Option<Problem> {
    request.uri().query().filter(|query| !query.is_empty())?;
    QueryParams::from_uri(request.uri(), endpoint.query_parameters()?).finish().err()
}

pub(super) fn with_problem_body(problem: &Problem, docs_url: &str, path: &str, response: Response) -> Response {
    let (mut parts, _) = response.into_parts();
    let body = serde_json::to_vec(&problem.to_body(docs_url, path)).unwrap_or_default();
    parts.headers.insert(header::CONTENT_TYPE, HeaderValue::from_static("application/problem+json"));
    parts.headers.remove(header::CONTENT_LENGTH);
    HttpResponse::from_parts(parts, Body::from(body))
}

pub(super) const fn method_name(method: &Method) -> &'static str {
    match *method {
        Method::GET => "GET",
        Method::POST => "POST",
        Method::PUT => "PUT",
        Method::DELETE => "DELETE",
        Method::HEAD => "HEAD",
        Method::OPTIONS => "OPTIONS",
        Method::PATCH => "PATCH",
        _ => "other",
    }
}

impl crate::state::Api {
    /// Returns the URL of the page that documents problem codes.
    #[must_use]
    pub fn problem_docs_url(&self) -> String {
        format!("{}/docs/problems", (self.deps.policy)().links.base_url)
    }
}
