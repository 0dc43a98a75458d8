//! A route: its handler, and what the middleware needs to know about it.

use std::sync::Arc;

use axum::extract::Request;
use axum::http::Method;
use axum::http::request::Parts;
use axum::response::IntoResponse;
use belfry_admin::users::DashboardPermission;
use belfry_core::ports::api_keys::{ApiKey, KeyPermission};
use belfry_directory::recipients::tokens::is_recipient_token;
use futures::FutureExt as _;

use super::operations::only_method;
use crate::handler::{ApiHandler, ErasedHandler, ResponseFuture, erase};
use crate::problem::Problem;
use crate::repeats::{Authenticate, Recording, Repeat, Replay, needs_receipt, run_once};
use crate::request::auth::{AuthorizeKey, bearer_token};
use crate::request::body::MAX_BODY_BYTES;
use crate::request::regions::{Region, RegionRule};
use crate::request::restricted::{Checked, RestrictedGrant};
use crate::state::SharedApi;

/// The metric label of requests whose route has no label of its own.
pub(crate) const OTHER_LABEL: &str = "other";

/// Lets the dashboard sessions that have a permission call a route.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SessionGrant {
    pub permission: DashboardPermission,
    pub is_audited: bool,
}

#[must_use]
pub struct Route {
    pub method: Method,
    /// A template, such as `/v1/keys/{id}`.
    pub path: String,
    /// `None` if the query string is not validated.
    pub query_parameters: Option<&'static [&'static str]>,
    /// A dashboard session that matches none of these is refused, whatever its role.
    pub session_grants: Vec<SessionGrant>,
    pub is_send: bool,
    pub(crate) is_stop: bool,
    pub(crate) region: Region,
    pub(crate) is_on_every_node: bool,
    /// Set for every documented write.
    pub(crate) repeat: Option<Repeat>,
    restricted_grant: Option<RestrictedGrant>,
    key_audit: Option<AuthorizeKey>,
    is_labelled: bool,
    has_secret_path: bool,
    handler: ErasedHandler,
}

impl Route {
    fn new(method: Method, path: &str, handler: ErasedHandler) -> Self {
        Self {
            method,
            path: path.to_owned(),
            query_parameters: None,
            session_grants: Vec::new(),
            is_send: false,
            is_stop: false,
            region: Region::Local,
            is_on_every_node: false,
            repeat: None,
            restricted_grant: None,
            key_audit: None,
            is_labelled: false,
            has_secret_path: false,
            handler,
        }
    }

    pub fn get<T>(path: &str, handler: impl ApiHandler<T>) -> Self {
        Self::new(Method::GET, path, erase(handler))
    }

    pub fn post<T>(path: &str, handler: impl ApiHandler<T>) -> Self {
        Self::new(Method::POST, path, erase(handler))
    }

    pub fn delete<T>(path: &str, handler: impl ApiHandler<T>) -> Self {
        Self::new(Method::DELETE, path, erase(handler))
    }

    /// Creates the route of the operation `O`. It is labelled, and accepts no query parameters.
    pub(super) fn documented<O: utoipa::Path, T>(handler: impl ApiHandler<T>) -> Self {
        Self::new(only_method(&O::methods()), &O::path(), erase(handler)).labelled().query(&[])
    }

    /// Uses the path template as the `route` label of metrics and logs.
    pub fn labelled(self) -> Self {
        Self { is_labelled: true, ..self }
    }

    pub(super) fn region(self, region: Region) -> Self {
        Self { region, ..self }
    }

    /// Accepts these query parameters and rejects others. A test compares them with the OpenAPI document.
    pub(super) fn query(self, names: &'static [&'static str]) -> Self {
        Self { query_parameters: Some(names), ..self }
    }

    /// Accepts any query string, because a provider chooses it or a mail client may add to it.
    pub(super) fn any_query(self) -> Self {
        Self { query_parameters: None, ..self }
    }

    /// Hides the path in errors, because its first parameter is a credential.
    pub(super) fn secret_path(self) -> Self {
        Self { has_secret_path: true, ..self }
    }

    /// Marks a way of sending, whose duplicates and refusals the dashboard's overview counts.
    pub(super) fn sends(self) -> Self {
        Self { is_send: true, ..self }
    }

    /// Marks a way of stopping that also succeeds if it finds nothing.
    pub(super) fn stops(self) -> Self {
        Self { is_stop: true, ..self }
    }

    /// Declares why a write needs no receipt.
    pub(super) fn repeat(self, repeat: Repeat) -> Self {
        Self { repeat: Some(repeat), ..self }
    }

    /// Honours an optional idempotency key, and stores the response, which must have no secret and no personal data.
    /// `authenticate` names the permission that the handler requires.
    pub(super) fn recorded(self, authenticate: Authenticate) -> Self {
        self.recorded_with(authenticate, Replay::Stored)
    }

    /// Like [`Self::recorded`], but stores only the status. `read` answers repeats.
    pub(super) fn recorded_then_read<T>(self, authenticate: Authenticate, read: impl ApiHandler<T>) -> Self {
        self.recorded_with(authenticate, Replay::Read(erase(read)))
    }

    /// Like [`Self::recorded`], but stores only the handler's selection, with which it runs again.
    pub(super) fn recorded_then_rerun(self, authenticate: Authenticate) -> Self {
        self.recorded_with(authenticate, Replay::Rerun)
    }

    /// Like [`Self::recorded`], for a route whose body may be larger than usual.
    pub(super) fn recorded_up_to(self, authenticate: Authenticate, max_body_bytes: usize) -> Self {
        self.repeat(Repeat::Recorded(Recording { authenticate, replay: Replay::Stored, max_body_bytes }))
    }

    fn recorded_with(self, authenticate: Authenticate, replay: Replay) -> Self {
        self.repeat(Repeat::Recorded(Recording { authenticate, replay, max_body_bytes: MAX_BODY_BYTES }))
    }

    pub(super) fn require_repeat(self) -> Self {
        let is_declared = self.method == Method::GET || self.repeat.is_some();
        assert!(is_declared, "{} {} needs `repeat` or `recorded` in the route table", self.method, self.path);
        self
    }

    /// Also serves the route on nodes that do not serve the API.
    pub(super) fn on_every_node(self) -> Self {
        Self { is_on_every_node: true, ..self }
    }

    /// Allows dashboard sessions with `permission`. A handler that can show addresses or subjects writes its own audit
    /// entry.
    pub fn allow(mut self, permission: DashboardPermission) -> Self {
        self.session_grants.push(SessionGrant { permission, is_audited: false });
        self
    }

    /// Allows dashboard sessions with `permission` if the user gives a reason, and writes the call to the audit log.
    pub fn allow_audited(mut self, permission: DashboardPermission) -> Self {
        self.session_grants.push(SessionGrant { permission, is_audited: true });
        self
    }

    /// Allows the restricted keys that have `permission`, within their limits.
    pub(super) fn restricted(self, permission: KeyPermission, checked: Checked) -> Self {
        Self { restricted_grant: Some(RestrictedGrant { permission, checked }), ..self }
    }

    /// Writes the calls of API keys to the audit log. `authorize` names the permission that the handler requires.
    pub(super) fn audit_keys(self, authorize: AuthorizeKey) -> Self {
        Self { key_audit: Some(authorize), ..self }
    }

    pub const fn audits_keys(&self) -> bool {
        self.key_audit.is_some()
    }

    /// Returns the API key under which to audit a request. What people do with their own tokens is not audited.
    ///
    /// # Errors
    /// The key may not make the request.
    pub async fn audited_key(&self, parts: &mut Parts, api: &SharedApi) -> Result<Option<Arc<ApiKey>>, Problem> {
        match self.key_audit.filter(|_| !bearer_token(&parts.headers).is_some_and(is_recipient_token)) {
            Some(authorize) => authorize(parts, api).await.map(Some),
            None => Ok(None),
        }
    }

    pub(crate) fn label(&self) -> &str {
        if self.is_labelled { &self.path } else { OTHER_LABEL }
    }

    /// Returns the path up to its first parameter.
    pub fn prefix(&self) -> &str {
        self.path.split_once('{').map_or(&self.path, |(prefix, _)| prefix)
    }

    pub fn has_sensitive_path(&self) -> bool {
        self.has_secret_path || self.region == Region::Recipient
    }

    pub fn run(&'static self, api: &SharedApi, mut request: Request) -> ResponseFuture {
        if matches!(self.region, Region::Tenant | Region::Recipient) && (api.deps.policy)().regions.is_enabled() {
            request.extensions_mut().insert(RegionRule { region: self.region, path_prefix: self.prefix() });
        }
        if let Some(grant) = self.restricted_grant {
            request.extensions_mut().insert(grant);
        }
        if let Some(Repeat::Recorded(recording)) = &self.repeat
            && needs_receipt(&request)
        {
            return run_once(SharedApi::clone(api), recording, &self.handler, request)
                .map(IntoResponse::into_response)
                .boxed();
        }
        (self.handler)(request, SharedApi::clone(api))
    }
}
