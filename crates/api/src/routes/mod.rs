//! The routes of the API, which `table.rs` declares.

mod operations;
mod route;
mod table;

use std::collections::BTreeSet;
use std::sync::LazyLock;

use axum::http::Method;

pub(crate) use route::OTHER_LABEL;
pub use route::{Route, SessionGrant};
pub(crate) use table::Operations;

pub static ROUTES: LazyLock<Vec<Route>> =
    LazyLock::new(|| table::documented_routes().into_iter().chain(table::undocumented_routes()).collect());

/// Path prefixes that are followed by a link token or a caller-chosen recipient id.
pub static SENSITIVE_PREFIXES: LazyLock<BTreeSet<&str>> =
    LazyLock::new(|| ROUTES.iter().filter(|route| route.has_sensitive_path()).map(Route::prefix).collect());

/// Returns the route that handles a method on a path template.
#[must_use]
pub fn find(method: &Method, path: &str) -> Option<&'static Route> {
    let method = if method == Method::HEAD { &Method::GET } else { method };
    ROUTES.iter().find(|route| route.path == path && route.method == method)
}
