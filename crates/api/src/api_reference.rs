//! The API reference at `/docs`: Scalar's viewer and the script that configures it, embedded in the binary.

use axum::body::Body;
use axum::http::{HeaderMap, header};
use axum::response::{Html, IntoResponse as _, Response};

use crate::request::decoding::Compression;
use crate::request::headers::accepts_gzip;

static PAGE: &str = include_str!("../../../dashboard/api-reference/index.html");
static MAIN_SCRIPT: &str = include_str!("../../../dashboard/api-reference/dist/main.js");
static VIEWER_GZIP: &[u8] = include_bytes!("../../../dashboard/api-reference/dist/scalar.js.gz");

/// Allows only this server's scripts, and no request to another host. The viewer adds its styles inline.
const CONTENT_SECURITY_POLICY: &str = "default-src 'none'; script-src 'self'; style-src 'unsafe-inline'; \
    img-src data: blob:; connect-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'";

pub(crate) async fn page() -> Response {
    let headers = [
        ("content-security-policy", CONTENT_SECURITY_POLICY),
        ("referrer-policy", "no-referrer"),
        ("cross-origin-opener-policy", "same-origin"),
        // `no-store` also keeps the page, which may hold a typed API key, out of the browser's back/forward cache.
        ("cache-control", "no-store"),
    ];
    (headers, Html(PAGE)).into_response()
}

pub(crate) async fn main_script() -> Response {
    ([(header::CONTENT_TYPE, "text/javascript"), (header::CACHE_CONTROL, "no-cache")], MAIN_SCRIPT).into_response()
}

/// Serves the viewer's script gzipped, or decompresses it as a stream for a client that does not accept gzip.
pub(crate) async fn viewer_script(request_headers: HeaderMap) -> Response {
    let headers = [
        (header::CONTENT_TYPE, "text/javascript"),
        (header::CACHE_CONTROL, "max-age=3600"),
        (header::VARY, "Accept-Encoding"),
    ];
    if accepts_gzip(&request_headers) {
        (headers, [(header::CONTENT_ENCODING, "gzip")], VIEWER_GZIP).into_response()
    } else {
        (headers, Body::from_stream(Compression::Gzip.decompress(VIEWER_GZIP))).into_response()
    }
}

/// Serves the committed document, which a test compares with [`crate::document`].
pub(crate) async fn serve_document() -> Response {
    ([(header::CONTENT_TYPE, "application/json")], include_str!("../../../docs/openapi.json")).into_response()
}
