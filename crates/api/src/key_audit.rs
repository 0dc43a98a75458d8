//! Writes the actions of API keys to the audit log, for the routes that change templates, brands, categories and
//! workflows. The dashboard's middleware does the same for its users, and for the routes that `audit_keys` marks. Both
//! use [`PendingAudit`].

use std::convert::Infallible;
use std::sync::{Arc, OnceLock};

use axum::extract::FromRequestParts;
use axum::http::StatusCode;
use axum::http::request::Parts;
use belfry_admin::Admin;
use belfry_admin::logs::{LogKind, LogLine};
use belfry_admin::users::{DashboardPermission, Session};
use belfry_core::ports::api_keys::ApiKey;
use belfry_core::store_deadline;

use crate::problem::Problem;
use crate::state::{Api, SharedApi};

/// A stored audit entry that has no status yet.
pub struct PendingAudit<'a> {
    api: &'a Api,
    admin: &'a Admin,
    entry: LogLine,
}

impl<'a> PendingAudit<'a> {
    /// Writes the entry. Call this before the action, so that an action that cannot be audited is not performed.
    ///
    /// # Errors
    /// Those of [`Api::call_store`].
    pub async fn begin(api: &'a Api, admin: &'a Admin, entry: LogLine) -> Result<Self, Problem> {
        api.call_store("audit", admin.write_log(LogKind::Audit, &entry)).await?;
        // Each durable write can take a second, if Redis syncs its disk that often.
        store_deadline::renew();
        Ok(Self { api, admin, entry })
    }

    /// Replaces the entry's action, once it is known what the request did.
    pub fn set_action(&mut self, action: &str) {
        self.entry.action = self.admin.new_log_line("", action, "").action;
    }

    /// Adds the action's status. If this write fails, the entry stays without one, as it would after a crash.
    pub async fn finish(mut self, status: StatusCode) {
        self.entry.status = Some(status.as_u16());
        if status != StatusCode::SERVICE_UNAVAILABLE {
            store_deadline::renew();
        }
        self.api.call_store("audit", self.admin.write_log(LogKind::Audit, &self.entry)).await.ok();
    }
}

/// What a dashboard user's request has changed. The session middleware adds this to the request's extensions, and puts
/// what the handler sets into its own audit entry.
#[derive(Clone, Default)]
pub struct AuditSummary(pub Arc<OnceLock<String>>);

/// A response's extension that names what the request has created, for its audit entry.
#[derive(Clone)]
pub struct CreatedId(pub String);

/// The error for a field with which a dashboard user would choose who gets a test.
pub const OWN_TESTS_ONLY: &str = "must be omitted: a dashboard user can send a test only to themselves";

/// An extractor that lets a handler record an API key's action in the audit log.
pub struct KeyAudit {
    /// `None` if the node has no audit log.
    pub(crate) admin: Option<Arc<Admin>>,
    /// The request's method and path.
    action: String,
    /// The dashboard user who makes the request, if any.
    pub user: Option<String>,
    /// Whether that user may send messages and view them.
    pub user_can_operate: bool,
    /// Whether that user is an admin, who may send a test to any address.
    pub user_is_admin: bool,
    /// Set if the session middleware audits the request.
    session_summary: Option<AuditSummary>,
}

impl FromRequestParts<SharedApi> for KeyAudit {
    type Rejection = Infallible;

    async fn from_request_parts(parts: &mut Parts, api: &SharedApi) -> Result<Self, Infallible> {
        let session = parts.extensions.get::<Session>();
        let has_permission = |permission| session.is_some_and(|session| session.permissions.contains(&permission));
        let user_can_operate = has_permission(DashboardPermission::Operate);
        let user_is_admin = has_permission(DashboardPermission::Administer);
        let user = session.map(|session| session.name.clone());
        let admin = api.admin.clone();
        let session_summary = parts.extensions.get::<AuditSummary>().cloned();
        let action = format!("{} {}", parts.method, parts.uri.path());
        Ok(Self { admin, action, user, user_can_operate, user_is_admin, session_summary })
    }
}

impl KeyAudit {
    /// Returns the name under which a change is recorded: the user's, or else the key's id.
    #[must_use]
    pub fn author<'a>(&'a self, key: &'a ApiKey) -> &'a str {
        self.user.as_deref().unwrap_or(&key.id)
    }

    /// Writes an audit entry, performs the action, then adds the resulting status to the entry. An action that cannot
    /// be audited is not performed. `success_status` gives the status to record if the action succeeds.
    ///
    /// # Errors
    /// The action's problem, or 503.
    pub async fn run<T: Send>(
        &self,
        api: &Api,
        key: &ApiKey,
        summary: &str,
        action: impl Future<Output = Result<T, Problem>> + Send,
        success_status: impl FnOnce(&T) -> StatusCode + Send,
    ) -> Result<T, Problem> {
        // The session middleware audits a user's request.
        let summaries = self.user.is_none().then(|| summary.to_owned());
        Box::pin(self.run_itemized(api, key, summaries.as_slice(), action, success_status)).await
    }

    /// Like [`Self::run`], for an action that learns what it changes only as it runs. Completes the entry with
    /// the summary of the result.
    pub(crate) async fn run_summarized<T: Send>(
        &self,
        api: &Api,
        key: &ApiKey,
        action: impl Future<Output = Result<T, Problem>> + Send,
        summarize: impl FnOnce(&T) -> String + Send,
        success_status: impl FnOnce(&T) -> StatusCode + Send,
    ) -> Result<T, Problem> {
        if let Some(AuditSummary(summary)) = &self.session_summary {
            let outcome = action.await?;
            summary.get_or_init(|| summarize(&outcome));
            return Ok(outcome);
        }
        let Some(admin) = &self.admin else { return action.await };
        let mut audit = PendingAudit::begin(api, admin, self.new_entry(admin, key, "")).await?;
        let result = action.await;
        if let Ok(outcome) = &result {
            audit.entry.action = self.new_entry(admin, key, &summarize(outcome)).action;
        }
        let status = result.as_ref().map_or_else(|problem| problem.code.status(), success_status);
        audit.finish(status).await;
        result
    }

    fn new_entry(&self, admin: &Admin, key: &ApiKey, summary: &str) -> LogLine {
        let reason = if self.user.is_some() { "" } else { key.name.as_deref().unwrap_or("API key") };
        let description = format!("{} in {}/{} {summary}", self.action, key.tenant, key.environment);
        admin.new_log_line(self.author(key), description.trim_end(), reason)
    }

    /// Like [`Self::run`], for an action whose request does not show what it changes. Writes an entry for each
    /// summary, also for a dashboard user.
    pub(crate) async fn run_itemized<T: Send>(
        &self,
        api: &Api,
        key: &ApiKey,
        summaries: &[String],
        action: impl Future<Output = Result<T, Problem>> + Send,
        success_status: impl FnOnce(&T) -> StatusCode + Send,
    ) -> Result<T, Problem> {
        let Some(admin) = &self.admin else { return action.await };
        let mut audits = Vec::new();
        for summary in summaries {
            audits.push(PendingAudit::begin(api, admin, self.new_entry(admin, key, summary)).await?);
        }
        let result = action.await;
        let status = result.as_ref().map_or_else(|problem| problem.code.status(), success_status);
        for audit in audits {
            audit.finish(status).await;
        }
        result
    }
}
