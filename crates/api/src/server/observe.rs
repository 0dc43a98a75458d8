//! The outermost middleware: the checks, headers, problem bodies and telemetry common to all requests.

use std::panic::AssertUnwindSafe;

use axum::body::Body;
use axum::extract::{MatchedPath, Request};
use axum::http::{HeaderValue, Method, Response as HttpResponse, header};
use axum::response::Response;
use belfry_core::observe::TelemetryEvent;
use belfry_core::store_deadline;
use belfry_directory::slack::CALLBACK_PATH;
use futures::FutureExt as _;

use super::cors::Cors;
use crate::handler::Endpoint;
use crate::notifications::lists;
use crate::paging::{CURSOR_PARAMETER, PAGE_PARAMETERS};
use crate::problem::{Code, Problem};
use crate::recipients::dead_tokens;
use crate::request::headers::accepts_json;
use crate::request::query::QueryParams;
use crate::request::rate_limit::RateLimitHeaders;
use crate::state::SharedApi;
use crate::{inbox, outbox, schedules};

/// The receipt route. Its query string is chosen and signed by the provider, so it is not validated.
const RECEIPTS_ROUTE: &str = "/v1/receipts/{provider}";

/// Route templates used as metric labels. A label is one of these or `other`, never the requested path.
pub const ROUTES: &[&str] = &[
    "/v1/notifications",
    "/v1/notifications/batch",
    "/v1/notifications/search",
    "/v1/notifications/{id}",
    "/v1/notifications/{id}/cancel",
    "/v1/cancellations",
    "/v1/deliveries/{id}",
    "/v1/deliveries/{id}/redrive",
    "/v1/deliveries/{id}/send-again",
    "/v1/deliveries/{id}/resolve",
    "/v1/deliveries/{id}/seen",
    RECEIPTS_ROUTE,
    "/v1/brands",
    "/v1/brands/{id}",
    "/v1/brands/{id}/connections/slack",
    "/v1/brands/{id}/connections/slack/authorize",
    "/v1/brands/{id}/connections/slack/channels",
    "/v1/recipients/{id}/slack",
    "/v1/recipients/{id}/slack/authorize",
    "/v1/recipients/{id}/slack/channels",
    CALLBACK_PATH,
    "/v1/categories",
    "/v1/categories/{name}",
    "/v1/recipients",
    "/v1/recipients/{id}",
    "/v1/recipients/{id}/destinations",
    "/v1/recipients/{id}/destinations/{destination}",
    "/v1/recipients/{id}/devices/{device}",
    "/v1/recipients/{id}/runs",
    "/v1/recipients/{id}/token",
    "/v1/recipients/{id}/topics",
    "/v1/recipients/{id}/topics/{topic}",
    "/v1/recipients/{id}/topics/{topic}/mute",
    "/v1/topics",
    "/v1/topics/{topic}",
    "/v1/topics/{topic}/subscribers",
    "/v1/topics/{topic}/notifications",
    "/v1/devices/dead",
    "/v1/erasures",
    "/v1/exports",
    "/v1/dead-letters",
    "/v1/dead-letters/{id}",
    "/v1/redrives",
    "/v1/redrives/{id}",
    "/v1/redrives/{id}/start",
    "/v1/redrives/{id}/resume",
    "/v1/redrives/{id}/abort",
    "/v1/sources",
    "/v1/sources/{id}/pause",
    "/v1/sources/{id}/resume",
    "/v1/codes",
    "/v1/codes/check",
    "/v1/codes/status",
    "/v1/codes/unlock",
    "/notify",
    "/notify/{target}",
    "/v1/alerts/alertmanager/{target}",
    "/v1/alerts/grafana/{target}",
    "/v1/endpoints",
    "/v1/endpoints/{id}",
    "/v1/endpoints/{id}/secret",
    "/v1/endpoints/{id}/rotate",
    "/v1/endpoints/{id}/enable",
    "/v1/endpoints/{id}/disable",
    "/v1/endpoints/{id}/replay",
    inbox::LIST_ROUTE,
    inbox::STATE_ROUTE,
    inbox::COUNTS_ROUTE,
    inbox::ACTION_ROUTES[0],
    inbox::ACTION_ROUTES[1],
    inbox::ACTION_ROUTES[2],
    inbox::ACTION_ROUTES[3],
    "/v1/withdrawals",
    inbox::STREAM_ROUTE,
    "/v1/inbox/{recipient}/token",
    "/inbox.js",
    "/v1/preferences/{id}",
    "/v1/preferences/{id}/link",
    "/v1/preferences/{id}/resubscribe",
    "/v1/suppressions",
    "/v1/suppressions/check",
    "/v1/suppressions/{id}",
    "/v1/broadcasts",
    "/v1/broadcasts/{id}",
    "/v1/broadcasts/{id}/audience",
    "/v1/broadcasts/{id}/preview",
    "/v1/broadcasts/{id}/start",
    "/v1/broadcasts/{id}/resume",
    "/v1/broadcasts/{id}/pause",
    "/v1/broadcasts/{id}/abort",
    "/v1/engagement",
    "/v1/pauses",
    "/v1/pauses/{id}",
    "/v1/schedules",
    "/v1/schedules/{name}",
    "/v1/schedules/{name}/pause",
    "/v1/schedules/{name}/resume",
    "/v1/workflows",
    "/v1/workflows/{name}",
    "/v1/workflows/{name}/trigger",
    "/v1/workflows/{name}/cancel",
    "/v1/workflows/{name}/events",
    "/v1/workflows/{name}/triggers",
    "/v1/workflows/{name}/steps",
    "/v1/workflows/{name}/draft",
    "/v1/workflows/{name}/publish",
    "/v1/workflows/{name}/versions",
    "/v1/workflows/{name}/play",
    "/v1/workflows/{name}/test",
    "/v1/promotions",
    "/v1/promotions/preview",
    "/v1/triggers/{id}",
    "/v1/triggers/{id}/data",
    "/v1/triggers/{id}/runs",
    "/v1/runs/{id}",
    "/v1/runs/{id}/redrive",
    "/v1/runs/{id}/discard",
    "/v1/failed-runs",
    "/v1/templates",
    "/v1/templates/{name}",
    "/v1/templates/{name}/versions",
    "/v1/templates/{name}/publish",
    "/v1/templates/{name}/preview",
    "/v1/templates/{name}/test",
    "/v1/keys",
    "/v1/keys/{id}",
    "/v1/restore",
    "/v1/restore/release",
    "/v1/restore/cancel",
    "/v1/store/reencrypt",
    "/v1/outbox",
    "/v1/outbox/misbehaviour",
    "/v1/test/reset",
    "/livez",
    "/readyz",
    "/metrics",
    "/",
    "/openapi.json",
    "/docs",
    "/docs/problems",
    "/admin",
    "/u/{token}",
    "/u/{token}/preferences",
    "/u/{token}/click",
    "/u/{token}/open",
];

/// Runs the request, converts problems and panics to problem responses, and reports the response to telemetry.
pub(crate) async fn observe(api: SharedApi, mut request: Request, endpoint: Endpoint) -> Response {
    let started_at = api.deps.clock.monotonic();
    let matched_path = request.extensions().get::<MatchedPath>().cloned();
    let matched_route = matched_path.as_ref().map(MatchedPath::as_str);
    let route = ROUTES.iter().find(|route| Some(**route) == matched_route).copied().unwrap_or("other");
    let method = method_name(request.method());
    let uri = request.uri().clone();
    let is_api_path = uri.path().starts_with("/v1/");
    let limit_headers = RateLimitHeaders::default();
    request.extensions_mut().insert(limit_headers.clone());
    let cors = Cors::from_request(&api, route, &request);
    let mut response =
        match check_headers(&request, is_api_path && ![inbox::STREAM_ROUTE, CALLBACK_PATH].contains(&route))
            .or_else(|| check_query_parameters(&request, route))
            .or_else(|| check_connection_slot(&request))
        {
            _ if cors.is_some() && request.method() == Method::OPTIONS => {
                axum::response::IntoResponse::into_response(axum::http::StatusCode::NO_CONTENT)
            }
            Some(problem) => axum::response::IntoResponse::into_response(problem),
            None => run_catching_panics(&api, request, endpoint).await,
        };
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

/// Path prefixes that are followed by a link token or a caller-chosen recipient id.
const SENSITIVE_PATH_PREFIXES: [&str; 4] = ["/u/", "/v1/recipients/", "/v1/inbox/", "/v1/preferences/"];

/// Returns the path to show in a problem, with sensitive parts hidden. The link to a recipient's page is a credential,
/// and recipient ids may be addresses.
pub(super) fn redact_path<'a>(path: &'a str, matched_route: Option<&'a str>) -> &'a str {
    let prefix = SENSITIVE_PATH_PREFIXES.into_iter().find(|prefix| path.starts_with(prefix));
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
    request.extensions().get::<super::slots::NoSlot>()?;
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

/// The query parameters that each route accepts. Routes that are not listed accept none. A test checks this table
/// against the OpenAPI document.
pub const QUERY_PARAMETERS: &[(Method, &str, &[&str])] = &[
    (Method::GET, "/v1/notifications", lists::LIST_PARAMETERS),
    (Method::GET, "/v1/templates", PAGE_PARAMETERS),
    (Method::GET, "/v1/templates/{name}", crate::templates::READ_PARAMS),
    (Method::DELETE, "/v1/templates/{name}", crate::templates::DELETE_PARAMS),
    (Method::GET, "/v1/engagement", crate::engagement::PARAMETERS),
    (Method::GET, "/v1/keys", PAGE_PARAMETERS),
    (Method::PUT, "/v1/broadcasts/{id}/audience", crate::broadcasts::UPLOAD_PARAMETERS),
    (Method::GET, "/v1/devices/dead", dead_tokens::LIST_PARAMETERS),
    (Method::GET, "/v1/topics", PAGE_PARAMETERS),
    (Method::GET, "/v1/topics/{topic}/subscribers", PAGE_PARAMETERS),
    (Method::GET, "/v1/recipients", PAGE_PARAMETERS),
    (Method::GET, "/v1/recipients/{id}/topics", PAGE_PARAMETERS),
    (Method::GET, "/v1/suppressions", PAGE_PARAMETERS),
    (Method::POST, "/notify", crate::integrations::PARAMETERS),
    (Method::POST, "/notify/{target}", crate::integrations::PARAMETERS),
    (Method::GET, "/v1/brands", CURSOR_PARAMETER),
    (Method::GET, "/v1/brands/{id}/connections/slack/channels", CURSOR_PARAMETER),
    (Method::GET, "/v1/recipients/{id}/slack/channels", CURSOR_PARAMETER),
    (Method::GET, "/v1/preferences/{id}", crate::preferences::PARAMETERS),
    (Method::PUT, "/v1/preferences/{id}", crate::preferences::PARAMETERS),
    (Method::PATCH, "/v1/preferences/{id}", crate::preferences::PARAMETERS),
    (Method::DELETE, "/v1/preferences/{id}", crate::preferences::PARAMETERS),
    (Method::POST, "/v1/preferences/{id}/resubscribe", crate::preferences::PARAMETERS),
    (Method::GET, "/v1/endpoints", CURSOR_PARAMETER),
    (Method::GET, inbox::LIST_ROUTE, inbox::FILTERS),
    (Method::GET, inbox::COUNTS_ROUTE, inbox::GROUP_FILTERS),
    (Method::GET, inbox::STREAM_ROUTE, inbox::STREAM_FILTERS),
    (Method::GET, "/v1/dead-letters", crate::dead_letters::PARAMETERS),
    (Method::GET, "/v1/outbox", outbox::LIST_PARAMETERS),
    (Method::DELETE, "/v1/outbox", outbox::CLEAR_PARAMETERS),
    (Method::GET, "/readyz", &["verbose"]),
    (Method::GET, "/v1/restore", CURSOR_PARAMETER),
    (Method::GET, "/v1/schedules", PAGE_PARAMETERS),
    (Method::PUT, "/v1/schedules/{name}", schedules::PUT_PARAMS),
    (Method::PUT, "/v1/workflows/{name}", crate::workflows::definitions::PUT_PARAMS),
    (Method::GET, "/v1/workflows/{name}", crate::workflows::definitions::READ_PARAMS),
    (Method::PUT, "/v1/workflows/{name}/draft", crate::workflows::definitions::PUT_PARAMS),
    (Method::DELETE, "/v1/workflows/{name}/draft", crate::workflows::drafts::DELETE_PARAMS),
    (Method::POST, "/v1/workflows/{name}/play", crate::workflows::request::RUN_PARAMETERS),
    (Method::GET, "/v1/workflows/{name}/triggers", PAGE_PARAMETERS),
    (Method::GET, "/v1/triggers/{id}/runs", crate::workflows::request::RUN_LIST_PARAMETERS),
    (Method::GET, "/v1/recipients/{id}/runs", crate::workflows::request::RUN_LIST_PARAMETERS),
    (Method::GET, "/v1/failed-runs", crate::workflows::request::RUN_LIST_PARAMETERS),
    (Method::GET, "/v1/runs/{id}", crate::workflows::request::RUN_PARAMETERS),
];

/// Routes that serve pages and documents to browsers. They take no query parameters as filters, so their query strings
/// are not validated.
const PAGE_ROUTES: &[&str] = &[
    "/",
    "/inbox.js",
    "/openapi.json",
    "/docs",
    "/docs/problems",
    "/admin",
    "/u/{token}",
    "/u/{token}/preferences",
    "/u/{token}/click",
    "/u/{token}/open",
    CALLBACK_PATH,
    "other",
];

/// Rejects unknown query parameters, so that a mistyped parameter is not silently ignored.
fn check_query_parameters(request: &Request, route: &str) -> Option<Problem> {
    if PAGE_ROUTES.contains(&route) || route == RECEIPTS_ROUTE || request.uri().query().is_none_or(str::is_empty) {
        return None;
    }
    let method = if request.method() == Method::HEAD { &Method::GET } else { request.method() };
    let known_parameters =
        QUERY_PARAMETERS.iter().find(|(route_method, path, _)| route_method == method && *path == route);
    QueryParams::from_uri(request.uri(), known_parameters.map_or(&[], |(.., known_parameters)| *known_parameters))
        .finish()
        .err()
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn problem_paths_hide_link_tokens_and_recipient_names() {
        let token_route = Some("/u/{token}");
        assert_eq!(redact_path("/u/secret", token_route), "/u/{token}");
        assert_eq!(redact_path("/u/secret/", None), "/u/");
        assert_eq!(redact_path("/u/secret/x", None), "/u/");
        let recipient_route = Some("/v1/recipients/{id}");
        assert_eq!(redact_path("/v1/recipients/ann@example.com", recipient_route), "/v1/recipients/{id}");
        assert_eq!(redact_path("/v1/notifications/ntf_1", Some("/v1/notifications/{id}")), "/v1/notifications/ntf_1");
        assert_eq!(redact_path("/v1/inbox/ann@example.com/no-such-route", None), "/v1/inbox/");
        assert_eq!(redact_path("/v2", None), "/v2");
    }
}
