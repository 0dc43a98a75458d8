//! Registers handlers with their types erased, which shortens the build. Given a handler directly, axum compiles its
//! chain of service wrappers for that handler, and the compiler proves the handler's future `Send` for each wrapper.
//!
//! The erased handler also runs the middleware, because each axum layer would clone and box that chain per request.

use std::sync::Arc;

use axum::Router;
use axum::extract::Request;
use axum::handler::Handler;
use axum::response::{IntoResponse as _, Response};
use axum::routing::{MethodFilter, on};
use futures::future::BoxFuture;

use crate::problem::{Code, Problem};
use crate::server::observe::observe;
use crate::state::SharedApi;

type ResponseFuture = BoxFuture<'static, Response>;

/// Runs around the handler of every route, after the checks that are common to all requests.
pub type Middleware = Box<dyn Fn(SharedApi, Request, Next) -> ResponseFuture + Send + Sync>;

/// An async function whose arguments are the extractors `T`.
pub trait ApiHandler<T>: Handler<T, SharedApi, Future = ResponseFuture> {}

impl<T, H: Handler<T, SharedApi, Future = ResponseFuture>> ApiHandler<T> for H {}

/// Adds handlers to a router. Use these methods instead of [`Router::route`], which would skip the middleware.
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
        let next = Next(Arc::new(move |request, api| handler.clone().call(request, api)));
        self.route(path, on(methods, Endpoint::Route(next)))
    }
}

/// The handler of the matched route.
#[derive(Clone)]
pub struct Next(Arc<dyn Fn(Request, SharedApi) -> ResponseFuture + Send + Sync>);

impl Next {
    pub fn run(self, api: &SharedApi, request: Request) -> ResponseFuture {
        (self.0)(request, Arc::clone(api))
    }
}

/// What a request was routed to.
#[derive(Clone)]
pub(crate) enum Endpoint {
    Route(Next),
    Fallback(Code, &'static str),
}

impl Endpoint {
    pub(crate) fn run(self, api: &SharedApi, request: Request) -> ResponseFuture {
        match (self, &api.middleware) {
            (Self::Route(next), Some(middleware)) => middleware(Arc::clone(api), request, next),
            (Self::Route(next), None) => next.run(api, request),
            (Self::Fallback(code, detail), _) => Box::pin(async move { Problem::new(code, detail).into_response() }),
        }
    }
}

impl Handler<(), SharedApi> for Endpoint {
    type Future = ResponseFuture;

    fn call(self, request: Request, api: SharedApi) -> ResponseFuture {
        Box::pin(observe(api, request, self))
    }
}
