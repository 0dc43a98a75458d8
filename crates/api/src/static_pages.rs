//! Pages embedded in the binary: the outbox at `/admin/outbox` and the error codes at `/docs/problems`. Each is one
//! self-contained file, served with a Content Security Policy that allows only its own script and no connections to
//! other hosts.

use axum::Json;
use axum::http::{HeaderName, HeaderValue, header};
use axum::response::{Html, IntoResponse, Response};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use belfry_domain::sha256;
use minijinja::{Value, context};
use serde::Serialize;

use crate::html;
use crate::problem::Code;

const OUTBOX_HTML: &str = include_str!("../../../dashboard/outbox.html");

/// Serves the root path: links to the main pages and endpoints.
pub async fn index() -> Json<Index> {
    Json(Index {
        name: "Belfry",
        dashboard: "/admin",
        outbox: "/admin/outbox",
        docs: "/docs",
        openapi: "/openapi.json",
        ready: "/readyz?verbose",
    })
}

/// The links returned at the root path.
#[derive(Serialize)]
pub struct Index {
    name: &'static str,
    dashboard: &'static str,
    outbox: &'static str,
    docs: &'static str,
    openapi: &'static str,
    ready: &'static str,
}

/// Serves the outbox page. The page contains no messages; its script fetches them from the API with the key that the
/// developer enters.
pub async fn outbox_page() -> Response {
    html_response(OUTBOX_HTML.to_owned())
}

/// Serves the page that explains each problem code. The `type` URL of a problem points here.
pub async fn problems_page() -> Response {
    let codes = Code::ALL.iter().map(|code| {
        let status = code.status().as_u16();
        context! { name => code.name(), status, title => code.title(), description => code.description() }
    });
    html_response(html::render("problems.html", context! { codes => Value::from_iter(codes) }))
}

fn html_response(html: String) -> Response {
    let content_security_policy = format!(
        "default-src 'none'; script-src {}; style-src 'unsafe-inline'; img-src data:; connect-src 'self'; \
         frame-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'",
        inline_script_hashes(&html)
    );
    let mut response = Html(html).into_response();
    let headers = response.headers_mut();
    for (name, value) in [
        (header::CONTENT_SECURITY_POLICY, HeaderValue::try_from(content_security_policy).ok()),
        (header::REFERRER_POLICY, Some(HeaderValue::from_static("no-referrer"))),
        (HeaderName::from_static("cross-origin-opener-policy"), Some(HeaderValue::from_static("same-origin"))),
        (header::CACHE_CONTROL, Some(HeaderValue::from_static("no-store"))),
    ] {
        headers.extend(value.map(|value| (name, value)));
    }
    response
}

/// Returns the CSP hashes of the inline scripts in `html`, so that an injected script cannot run.
fn inline_script_hashes(html: &str) -> String {
    let scripts = html.split("<script>").skip(1).filter_map(|rest| rest.split("</script>").next());
    let hashes: Vec<_> =
        scripts.map(|script| format!("'sha256-{}'", STANDARD.encode(sha256(script.as_bytes())))).collect();
    if hashes.is_empty() { "'none'".into() } else { hashes.join(" ") }
}
