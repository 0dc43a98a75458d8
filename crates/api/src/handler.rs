//! Registers handlers with their types erased, which shortens the build. Given a handler directly, axum compiles its
//! chain of service wrappers for that handler, and the compiler proves the handler's future `Send` for each wrapper.
//!
//! The erased handler also runs the middleware, because each axum layer would clone and box that chain per request.

use axum::extract::Request;
use axum::handler::Handler;
use axum::response::Response;
use futures::future::BoxFuture;

use crate::state::SharedApi;

pub type ResponseFuture = BoxFuture<'static, Response>;
pub(crate) type ErasedHandler = Box<dyn Fn(Request, SharedApi) -> ResponseFuture + Send + Sync>;

/// An async function whose arguments are the extractors `T`.
pub trait ApiHandler<T>: Handler<T, SharedApi, Future = ResponseFuture> {}

impl<T, H: Handler<T, SharedApi, Future = ResponseFuture>> ApiHandler<T> for H {}

pub(crate) fn erase<T>(handler: impl ApiHandler<T>) -> ErasedHandler {
    Box::new(move |request, api| handler.clone().call(request, api))
}
