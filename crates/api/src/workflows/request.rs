//! The parameters of the trigger and run endpoints.

use axum::extract::{FromRequestParts, Path};
use axum::http::Uri;
use axum::http::request::Parts;
use belfry_accept::request::MAX_NAME_CHARS;
use belfry_domain::workflow::{TEST_SUFFIX, check_workflow_name};
use belfry_domain::zone::Zone;
use belfry_workflows::triggers::TOPIC_NOTIFICATION_WORKFLOW;
use belfry_workflows::{Cursor, MAX_PAGE_SIZE};
use utoipa::IntoParams;

use super::definitions::WorkflowName;
use crate::paging::{NOT_FROM_RESPONSE, Pager};
use crate::problem::Problem;
use crate::request::query::QueryParams;
use crate::state::SharedApi;

pub(crate) const RUN_LIST_PARAMETERS: &[&str] = &["cursor", "limit", "time_zone"];
pub(crate) const TRIGGER_RUN_LIST_PARAMETERS: &[&str] = &["cursor", "limit", "time_zone", "reached"];
pub(crate) const TRIGGER_LIST_PARAMETERS: &[&str] = &["cursor", "limit", "cancel_key"];
pub(crate) const RUN_PARAMETERS: &[&str] = &["time_zone"];

pub(super) type WorkflowPager = Pager<Cursor, 50, MAX_PAGE_SIZE>;

/// Extracts a workflow's name from the path. Also accepts `@topic`, the workflow name of topic notifications, and
/// `NAME@test`, that of a workflow's tests.
pub(crate) struct TriggeredWorkflowName(pub String);

impl FromRequestParts<SharedApi> for TriggeredWorkflowName {
    type Rejection = Problem;

    async fn from_request_parts(parts: &mut Parts, api: &SharedApi) -> Result<Self, Problem> {
        match Path::<String>::from_request_parts(parts, api).await {
            Ok(Path(name)) if is_derived_name(&name) => Ok(Self(name)),
            _ => WorkflowName::from_request_parts(parts, api).await.map(|WorkflowName(name)| Self(name)),
        }
    }
}

/// Whether triggers can have this workflow name although no definition can.
#[must_use]
pub fn is_derived_name(name: &str) -> bool {
    name == TOPIC_NOTIFICATION_WORKFLOW
        || name.strip_suffix(TEST_SUFFIX).is_some_and(|name| check_workflow_name(name).is_ok())
}

/// The parsed query string.
pub(super) struct ReadOptions {
    pub after: Option<Cursor>,
    pub limit: u16,
    pub time_zone: Option<Zone>,
    pub cancel_key: Option<String>,
    pub reached: Option<bool>,
}

impl ReadOptions {
    pub fn from_uri(uri: &Uri, known_names: &[&str]) -> Result<Self, Problem> {
        let mut params = QueryParams::from_uri(uri, known_names);
        let Pager { after, limit } = WorkflowPager::read(&mut params, NOT_FROM_RESPONSE, |text| text.parse().ok());
        let time_zone =
            params.parsed("time_zone", "must be an IANA time zone such as Europe/Stockholm", |text| text.parse().ok());
        let cancel_key = params.bounded_text("cancel_key", MAX_NAME_CHARS);
        let reached = params.parsed("reached", "must be true or false", |text| text.parse().ok());
        params.finish()?;
        Ok(Self { after, limit, time_zone, cancel_key, reached })
    }
}

#[derive(IntoParams)]
#[into_params(parameter_in = Query)]
pub struct CancelKeyParameter {
    /// Lists only the triggers with this `cancel_key`, without those that were replaced or superseded.
    #[param(nullable = false, min_length = 1, max_length = 255)]
    pub cancel_key: Option<String>,
}

#[derive(IntoParams)]
#[into_params(parameter_in = Query)]
pub struct TimeZoneParameter {
    /// The IANA time zone of the times in each step's `sentence`. Defaults to UTC.
    #[param(nullable = false, min_length = 1, max_length = 64)]
    pub time_zone: Option<String>,
}

#[derive(IntoParams)]
#[into_params(parameter_in = Query)]
pub struct ReachedParameter {
    /// With `false`, lists one run for each person whom the trigger has reached on no channel, with the reason in
    /// `unreached`. With `true`, lists the others. A page may be empty and still have a `next_cursor`.
    #[param(nullable = false)]
    pub reached: Option<bool>,
}
