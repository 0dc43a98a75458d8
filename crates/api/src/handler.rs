//! Registers handlers with their types erased, which shortens the build. Given a handler directly, axum compiles its
//! chain of service wrappers for that handler, and the compiler proves the handler's future `Send` for each wrapper.

use std::sync::Arc;

use axum::Router;
use axum::extract::Request;
use axum::handler::Handler;
use axum::response::Response;
use axum::routing::{MethodFilter, on};
use futures::future::BoxFuture;

use crate::state::SharedApi;

type ResponseFuture = BoxFuture<'static, Response>;

/// An async function whose arguments are the extractors `T`.
pub trait ApiHandler<T>: Handler<T, SharedApi, Future = ResponseFuture> {}

impl<T, H: Handler<T, SharedApi, Future = ResponseFuture>> ApiHandler<T> for H {}

/// Adds handlers to a router. Use these methods instead of [`Router::route`].
pub trait RouterExt: Sized {
    /// Routes requests for `path` that have one of `methods` to `handler`.
    #[must_use]
    fn on<T>(self, methods: MethodFilter, path: &str, handler: impl ApiHandler<T>) -> Self;

    #[must_use]
    fn get<T>(self, path: &str, handler: impl ApiHandler<T>) -> Self {
        self.on(MethodFilter::GET, path, handler)
    }

    #[must_use]
    fn post<T>(self, path: &str, handler: impl ApiHandler<T>) -> Self {
        self.on(MethodFilter::POST, path, handler)
    }
}

impl RouterExt for Router<SharedApi> {
    fn on<T>(self, methods: MethodFilter, path: &str, handler: impl ApiHandler<T>) -> Self {
        let handler = ErasedHandler(Arc::new(move |request, api| handler.clone().call(request, api)));
        self.route(path, on(methods, handler))
    }
}

#[derive(Clone)]
struct ErasedHandler(Arc<dyn Fn(Request, SharedApi) -> ResponseFuture + Send + Sync>);

impl Handler<(), SharedApi> for ErasedHandler {
    type Future = ResponseFuture;

    fn call(self, request: Request, api: SharedApi) -> ResponseFuture {
        (self.0)(request, api)
    }
}
