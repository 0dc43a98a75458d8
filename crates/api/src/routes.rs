//! Routes with their OpenAPI descriptions. A description is built only when the document is requested, because the
//! schemas take more memory than everything else on an idle node. utoipa's `OpenApiRouter` would build them at startup.

use axum::Router;
use axum::routing::MethodFilter;
use utoipa::openapi::{HttpMethod, OpenApi};

use crate::handler::{ApiHandler, RouterExt as _};
use crate::state::SharedApi;

/// Builds the description of some operations, with the schemas that they use.
type DescribeFn = fn() -> OpenApi;

pub(crate) struct Routes {
    router: Router<SharedApi>,
    descriptions: Vec<DescribeFn>,
}

impl Routes {
    /// Starts a group of routes, which `describe` documents. Called by [`routes!`].
    pub(crate) fn described_by(describe: DescribeFn) -> Self {
        Self { router: Router::new(), descriptions: vec![describe] }
    }

    /// Routes the path and methods of the operation `O` to `handler`. Called by [`routes!`].
    pub(crate) fn with_operation<O: utoipa::Path, T>(mut self, handler: impl ApiHandler<T>) -> Self {
        self.router = self.router.on(method_filter(&O::methods()), &O::path(), handler);
        self
    }

    /// Adds a POST route that the OpenAPI document does not list.
    pub(crate) fn with_undocumented_post<T>(mut self, path: &str, handler: impl ApiHandler<T>) -> Self {
        self.router = self.router.post(path, handler);
        self
    }

    pub(crate) fn merge(mut self, other: Self) -> Self {
        self.router = self.router.merge(other.router);
        self.descriptions.extend(other.descriptions);
        self
    }

    pub(crate) fn into_router(self) -> Router<SharedApi> {
        self.router
    }

    /// Returns `base` with every operation and the schemas that they use.
    pub(crate) fn into_document(self, base: OpenApi) -> OpenApi {
        self.descriptions.into_iter().fold(base, |document, describe| document.merge_from(describe()))
    }
}

fn method_filter(methods: &[HttpMethod]) -> MethodFilter {
    let filters = methods.iter().map(|method| match method {
        HttpMethod::Get => MethodFilter::GET,
        HttpMethod::Post => MethodFilter::POST,
        HttpMethod::Put => MethodFilter::PUT,
        HttpMethod::Delete => MethodFilter::DELETE,
        HttpMethod::Options => MethodFilter::OPTIONS,
        HttpMethod::Head => MethodFilter::HEAD,
        HttpMethod::Patch => MethodFilter::PATCH,
        HttpMethod::Trace => MethodFilter::TRACE,
    });
    filters.reduce(MethodFilter::or).expect("utoipa::path requires a method")
}

/// Builds [`Routes`] from handlers that have a `#[utoipa::path]` attribute, each given as `name` or `module::name`.
macro_rules! routes {
    // The type that the attribute generates for a handler.
    (@operation $name:ident) => { pastey::paste!([<__path_ $name>]) };
    (@operation $module:ident :: $name:ident) => { pastey::paste!($module::[<__path_ $name>]) };
    ($($first:ident $(:: $second:ident)?),+ $(,)?) => {{
        #[derive(utoipa::OpenApi)]
        #[openapi(paths($($first $(:: $second)?),+))]
        struct Operations;

        $crate::routes::Routes::described_by(<Operations as utoipa::OpenApi>::openapi)$(
            .with_operation::<$crate::routes::routes!(@operation $first $(:: $second)?), _>($first $(:: $second)?)
        )+
    }};
}

pub(crate) use routes;
