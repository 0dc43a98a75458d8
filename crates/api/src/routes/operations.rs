//! Turns handlers that have a `#[utoipa::path]` attribute into routes.

use axum::http::Method;
use utoipa::openapi::HttpMethod;

pub(super) fn only_method(methods: &[HttpMethod]) -> Method {
    match methods {
        [HttpMethod::Get] => Method::GET,
        [HttpMethod::Post] => Method::POST,
        [HttpMethod::Put] => Method::PUT,
        [HttpMethod::Patch] => Method::PATCH,
        [HttpMethod::Delete] => Method::DELETE,
        _ => panic!("an operation needs exactly one of GET, POST, PUT, PATCH and DELETE"),
    }
}

/// Declares `documented_routes()`, and `Operations`, which describes them. The routes do not refer to `Operations`, so
/// the linker leaves the code that builds the schemas out of the server.
macro_rules! operations {
    // The type that the attribute generates for a handler.
    (@type $folder:ident $name:ident) => { pastey::paste!($folder::[<__path_ $name>]) };
    (@type $folder:ident $file:ident $name:ident) => { pastey::paste!($folder::$file::[<__path_ $name>]) };
    ($($($handler:ident)::+ => $region:ident $(, $option:ident($($argument:expr),*))*;)+) => {
        #[derive(utoipa::OpenApi)]
        #[openapi(paths($($($handler)::+),+))]
        pub(crate) struct Operations;

        pub(super) fn documented_routes() -> Vec<Route> {
            let declarations: &[fn() -> Route] = &[$(|| {
                Route::documented::<operations!(@type $($handler)+), _>($($handler)::+)
                    .region($region)
                    $(.$option($($argument),*))*
            }),+];
            declarations.iter().map(|declare| declare().require_repeat()).collect()
        }
    };
}

pub(super) use operations;
