//! Serves the files of `dashboard/dist` and the SDK packages under `/admin`. `build.rs` embeds and compresses them.
//!
//! The dashboard's own routes are in the URL's fragment, so the server needs no fallback route.

use axum::extract::Path;
use axum::http::{HeaderMap, HeaderName, HeaderValue, StatusCode, header};
use axum::response::{IntoResponse, Response};
use belfry_api::request::headers::accepts_gzip;
use belfry_api::routes::Route;

/// The Content Security Policy. Inline styles and remote images are allowed for emails shown in sandboxed frames, which
/// inherit this policy. A frame's own policy blocks those images until the user asks for them. The hash is that of the
/// script in `dashboard/index.html`, which applies the theme before the first paint.
const CONTENT_SECURITY_POLICY: &str = "default-src 'none'; \
    script-src 'self' 'sha256-URxPIF8iILFin+9mDseRoVlJrqXvglgldpANMBaa+go='; \
    style-src 'self' 'unsafe-inline'; img-src data: https:; \
    font-src 'self'; connect-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'";

/// The files in this folder have a hash of their content in their name.
const HASHED_FOLDER: &str = "assets/";

struct Asset {
    /// Relative to `/admin/`.
    path: &'static str,
    content_type: &'static str,
    /// A weak ETag, because the plain and gzipped bodies share it.
    etag: &'static str,
    body: &'static [u8],
    gzip: Option<&'static [u8]>,
}

static ASSETS: &[Asset] = include!(concat!(env!("OUT_DIR"), "/assets.rs"));

/// Returns the routes for the embedded files. Those in [`HASHED_FOLDER`] share one route, so that their number does not
/// affect the router's size or start-up time.
pub(crate) fn routes() -> Vec<Route> {
    let serve_hashed =
        async |Path(name): Path<String>, headers: HeaderMap| serve_asset(&format!("{HASHED_FOLDER}{name}"), &headers);
    let mut routes = vec![
        Route::get("/admin/assets/{name}", serve_hashed),
        Route::get("/admin/", async |headers: HeaderMap| serve_asset("index.html", &headers)),
    ];
    for asset in ASSETS.iter().filter(|asset| !asset.path.starts_with(HASHED_FOLDER)) {
        let serve = move |headers: HeaderMap| std::future::ready(asset.response(&headers));
        routes.push(match asset.path {
            "index.html" => Route::get("/admin", serve).labelled(),
            path => Route::get(&format!("/admin/{path}"), serve),
        });
    }
    routes
}

/// Responds with the file at `path`, relative to `dashboard/dist`.
fn serve_asset(path: &str, request_headers: &HeaderMap) -> Response {
    match ASSETS.iter().find(|asset| asset.path == path) {
        Some(asset) => asset.response(request_headers),
        None => StatusCode::NOT_FOUND.into_response(),
    }
}

impl Asset {
    fn response(&self, request_headers: &HeaderMap) -> Response {
        let cache_control =
            if self.path.starts_with(HASHED_FOLDER) { "public, max-age=31536000, immutable" } else { "no-cache" };
        let headers = [
            (header::CONTENT_TYPE, self.content_type),
            (header::CONTENT_SECURITY_POLICY, CONTENT_SECURITY_POLICY),
            (header::REFERRER_POLICY, "no-referrer"),
            (header::CACHE_CONTROL, cache_control),
            (header::ETAG, self.etag),
            (header::VARY, "accept-encoding"),
        ];
        if header_items(request_headers, header::IF_NONE_MATCH).any(|etag| etag == self.etag) {
            return (StatusCode::NOT_MODIFIED, headers).into_response();
        }
        match self.gzip.filter(|_| accepts_gzip(request_headers)) {
            Some(body) => (headers, [(header::CONTENT_ENCODING, "gzip")], body).into_response(),
            None => (headers, self.body).into_response(),
        }
    }
}

/// Returns the items of a comma-separated header.
fn header_items(headers: &HeaderMap, name: HeaderName) -> impl Iterator<Item = &str> {
    let lines = headers.get_all(name).into_iter().filter_map(|line| HeaderValue::to_str(line).ok());
    lines.flat_map(|line| line.split(',')).map(str::trim)
}
