//! Routes with their OpenAPI descriptions. A description is built only when the document is requested, because the
//! schemas take more memory than everything else on an idle node. utoipa's `OpenApiRouter` would build them at startup.

use axum::Router;
use axum::handler::Handler;
use axum::routing::{MethodRouter, on};
use utoipa::openapi::OpenApi;
use utoipa_axum::PathItemExt as _;
use utoipa_axum::router::{OpenApiRouter, UtoipaMethodRouter};

use crate::state::SharedApi;

/// Builds the description of one operation.
type DescribeOperationFn = fn() -> UtoipaMethodRouter<SharedApi>;

#[derive(Default)]
pub(crate) struct Routes {
    router: Router<SharedApi>,
    operations: Vec<DescribeOperationFn>,
}

impl Routes {
    /// Routes the path and methods of the operation `O` to `handler`. Called by [`routes!`].
    pub(crate) fn with_operation<O: utoipa::Path, T: 'static, H: Handler<T, SharedApi>>(
        mut self,
        handler: H,
        describe: DescribeOperationFn,
    ) -> Self {
        for method in O::methods() {
            self.router = self.router.route(&O::path(), on(method.to_method_filter(), handler.clone()));
        }
        self.operations.push(describe);
        self
    }

    /// Adds a route that the OpenAPI document does not list.
    pub(crate) fn with_undocumented(mut self, path: &str, handlers: MethodRouter<SharedApi>) -> Self {
        self.router = self.router.route(path, handlers);
        self
    }

    pub(crate) fn merge(mut self, other: Self) -> Self {
        self.router = self.router.merge(other.router);
        self.operations.extend(other.operations);
        self
    }

    pub(crate) fn into_router(self) -> Router<SharedApi> {
        self.router
    }

    /// Returns `base` with every operation and the schemas that they use.
    pub(crate) fn into_document(self, base: OpenApi) -> OpenApi {
        let add_operation =
            |document: OpenApiRouter<SharedApi>, describe: DescribeOperationFn| document.routes(describe());
        self.operations.into_iter().fold(OpenApiRouter::with_openapi(base), add_operation).into_openapi()
    }
}

/// Builds [`Routes`] from handlers that have a `#[utoipa::path]` attribute, each given as `name` or `module::name`.
macro_rules! routes {
    // The type that the attribute generates for a handler.
    (@operation $name:ident) => { pastey::paste!([<__path_ $name>]) };
    (@operation $module:ident :: $name:ident) => { pastey::paste!($module::[<__path_ $name>]) };
    ($($first:ident $(:: $second:ident)?),+ $(,)?) => {
        $crate::routes::Routes::default()$(
            .with_operation::<$crate::routes::routes!(@operation $first $(:: $second)?), _, _>(
                $first $(:: $second)?,
                || utoipa_axum::routes!($first $(:: $second)?),
            )
        )+
    };
}

pub(crate) use routes;
