//! Routes a request to its handler, through the middleware.

use std::collections::BTreeMap;
use std::sync::Arc;

use axum::Router;
use axum::extract::Request;
use axum::handler::Handler;
use axum::http::StatusCode;
use axum::response::{IntoResponse as _, Response};
use axum::routing::{MethodFilter, MethodRouter};
use belfry_admin::Admin;

use super::observe::observe;
use crate::handler::ResponseFuture;
use crate::problem::{Code, Problem};
use crate::routes::Route;
use crate::state::SharedApi;

/// What the dashboard adds to the API.
pub struct Dashboard {
    pub admin: Arc<Admin>,
    pub routes: &'static [Route],
    pub middleware: Middleware,
}

/// Runs around the handler of every route, after the checks that are common to all requests.
pub type Middleware = fn(SharedApi, Arc<Admin>, Request, &'static Route) -> ResponseFuture;

pub(crate) fn build_router(routes: Vec<&'static Route>, api: SharedApi, middleware: Option<Middleware>) -> Router {
    let mut by_path: BTreeMap<&str, MethodRouter<SharedApi>> = BTreeMap::new();
    for route in routes {
        let filter = MethodFilter::try_from(route.method.clone()).expect("a route has a standard method");
        let methods = by_path
            .remove(route.path.as_str())
            .unwrap_or_else(|| MethodRouter::new().fallback(Endpoint::WrongMethod(route)));
        by_path.insert(&route.path, methods.on(filter, Endpoint::Route(route, middleware)));
    }
    let router = by_path.into_iter().fold(Router::new(), |router, (path, methods)| router.route(path, methods));
    router.fallback(Endpoint::NotFound).with_state(api)
}

/// What a request was routed to.
#[derive(Clone, Copy)]
pub(crate) enum Endpoint {
    Route(&'static Route, Option<Middleware>),
    /// Holds another route with the requested path.
    WrongMethod(&'static Route),
    NotFound,
}

impl Endpoint {
    /// Returns a route with the requested path.
    pub(crate) const fn matched_route(self) -> Option<&'static Route> {
        match self {
            Self::Route(route, _) | Self::WrongMethod(route) => Some(route),
            Self::NotFound => None,
        }
    }

    /// Returns the accepted query parameters, or `None` if the query string is not validated.
    pub(crate) fn query_parameters(self) -> Option<&'static [&'static str]> {
        match self {
            Self::Route(route, _) => route.query_parameters,
            Self::WrongMethod(route) => route.query_parameters.and(Some(&[])),
            Self::NotFound => None,
        }
    }

    pub(crate) fn run(self, api: &SharedApi, request: Request) -> ResponseFuture {
        let response = self.dispatch(api, request);
        match self {
            Self::Route(route, _) if route.repeat.is_some() && !route.is_send => {
                Box::pin(confirm_absence(Arc::clone(api), route, response))
            }
            _ => response,
        }
    }

    fn dispatch(self, api: &SharedApi, request: Request) -> ResponseFuture {
        match (self, &api.admin) {
            (Self::Route(route, Some(middleware)), Some(admin)) => {
                middleware(Arc::clone(api), Arc::clone(admin), request, route)
            }
            (Self::Route(route, _), _) => route.run(api, request),
            (Self::WrongMethod(_), _) => refuse(Code::MethodNotAllowed, "This path does not support this method."),
            (Self::NotFound, _) => refuse(Code::NotFound, "No endpoint exists at this path."),
        }
    }
}

/// A write that finds nothing stores nothing, so it would also get its answer from a Redis primary that is cut off, and
/// lacks what its successor has accepted. Its caller would then give up on a message that is still sent.
async fn confirm_absence(api: SharedApi, route: &'static Route, response: ResponseFuture) -> Response {
    let pin = api.platform.loss_gate.pin_servers();
    let response = response.await;
    if (response.status() == StatusCode::NOT_FOUND || route.is_stop && response.status().is_success())
        && let Err(problem) = api.call_store("confirm", pin.confirm(api.deps.deliveries.wait_until_durable())).await
    {
        return problem.into_response();
    }
    response
}

fn refuse(code: Code, detail: &'static str) -> ResponseFuture {
    Box::pin(async move { Problem::new(code, detail).into_response() })
}

impl Handler<(), SharedApi> for Endpoint {
    type Future = ResponseFuture;

    fn call(self, request: Request, api: SharedApi) -> ResponseFuture {
        Box::pin(observe(api, request, self))
    }
}
