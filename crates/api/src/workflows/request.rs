//! The parameters of the trigger and run endpoints, and the schemas of their request bodies.

use std::borrow::Cow;

use axum::extract::{FromRequestParts, Path};
use axum::http::Uri;
use axum::http::request::Parts;
use belfry_domain::zone::Zone;
use belfry_workflows::triggers::{SINGLE_INTENT_MEMBERS, TOPIC_NOTIFICATION_WORKFLOW};
use belfry_workflows::{Cursor, MAX_PAGE_SIZE};
use utoipa::openapi::RefOr;
use utoipa::openapi::schema::Schema;
use utoipa::{IntoParams, PartialSchema, ToSchema};

use super::definitions::WorkflowName;
use crate::notifications::schema::NewNotification;
use crate::problem::Problem;
use crate::request::query::QueryParams;
use crate::state::SharedApi;

pub(crate) const TRIGGER_LIST_PARAMETERS: &[&str] = &["cursor", "limit"];
pub(crate) const RUN_LIST_PARAMETERS: &[&str] = &["cursor", "limit", "time_zone"];
pub(crate) const RUN_PARAMETERS: &[&str] = &["time_zone"];
const DEFAULT_PAGE_SIZE: u16 = 50;

/// Extracts a workflow's name from the path. Also accepts `@topic`, the workflow name of topic notifications.
pub(super) struct TriggeredWorkflowName(pub String);

impl FromRequestParts<SharedApi> for TriggeredWorkflowName {
    type Rejection = Problem;

    async fn from_request_parts(parts: &mut Parts, api: &SharedApi) -> Result<Self, Problem> {
        match Path::<String>::from_request_parts(parts, api).await {
            Ok(Path(name)) if name == TOPIC_NOTIFICATION_WORKFLOW => Ok(Self(name)),
            _ => WorkflowName::from_request_parts(parts, api).await.map(|WorkflowName(name)| Self(name)),
        }
    }
}

/// The parsed query string.
pub(super) struct ReadOptions {
    pub after: Option<Cursor>,
    pub limit: u16,
    pub time_zone: Option<Zone>,
}

impl ReadOptions {
    pub fn from_uri(uri: &Uri, known_names: &[&str]) -> Result<Self, Problem> {
        let mut params = QueryParams::from_uri(uri, known_names);
        let after =
            params.parsed("cursor", "must be the next_cursor of the previous response", |text| text.parse().ok());
        let limit = params.parsed("limit", &format!("must be a number from 1 to {MAX_PAGE_SIZE}"), |text| {
            text.parse::<u16>().ok().filter(|limit| (1..=MAX_PAGE_SIZE).contains(limit))
        });
        let time_zone =
            params.parsed("time_zone", "must be an IANA time zone such as Europe/Stockholm", |text| text.parse().ok());
        params.finish()?;
        Ok(Self { after, limit: limit.unwrap_or(DEFAULT_PAGE_SIZE), time_zone })
    }
}

#[derive(IntoParams)]
#[into_params(parameter_in = Query)]
pub struct PageParameters {
    /// The `next_cursor` of the previous page.
    #[param(nullable = false, min_length = 1, max_length = 64)]
    pub cursor: Option<String>,
    /// Page size. Defaults to 50.
    #[param(nullable = false, minimum = 1, maximum = 128)]
    pub limit: Option<u16>,
}

#[derive(IntoParams)]
#[into_params(parameter_in = Query)]
pub struct TimeZoneParameter {
    /// The IANA time zone of the times in each step's `sentence`. Defaults to UTC.
    #[param(nullable = false, min_length = 1, max_length = 64)]
    pub time_zone: Option<String>,
}

/// A request to run a workflow once for each person in an audience.
#[derive(ToSchema)]
pub struct NewTrigger {
    pub to: TriggerAudience,
    /// The recipient who caused the event. They get no run.
    #[schema(nullable = false, pattern = "^[A-Za-z0-9._~:@-]{1,255}$")]
    pub actor: Option<String>,
    /// Other recipients who get no run.
    #[schema(nullable = false, max_items = 1000)]
    pub exclude: Option<Vec<String>>,
    /// The data for the workflow's templates, conditions and keys. At most 128 KiB.
    #[schema(value_type = Object, required = false)]
    pub data: Option<()>,
    /// The id of a stored brand. Every message of the trigger uses the brand as it is now.
    #[schema(nullable = false, min_length = 1, max_length = 255)]
    pub brand: Option<String>,
    /// Your name for cancelling the trigger's runs later. Several triggers can share one.
    #[schema(nullable = false, min_length = 1, max_length = 255)]
    pub cancel_key: Option<String>,
}

/// At least one topic or recipient. A person who is reached in several ways gets one run.
#[derive(ToSchema)]
pub struct TriggerAudience {
    #[schema(nullable = false, max_items = 100)]
    pub topics: Option<Vec<String>>,
    /// Recipient ids. An invalid one is reported in the trigger's status and does not affect the others.
    #[schema(nullable = false, max_items = 1000)]
    pub recipients: Option<Vec<String>>,
}

#[derive(ToSchema)]
pub struct NewWorkflowCancellation {
    /// The `cancel_key` of the triggers.
    #[schema(min_length = 1, max_length = 255)]
    pub cancel_key: String,
    /// Cancels only these recipients' runs. Omit it to cancel all.
    #[schema(nullable = false, min_items = 1, max_items = 1000)]
    pub recipients: Option<Vec<String>>,
}

/// A notification to a topic's subscribers.
pub struct NewTopicNotification;

impl PartialSchema for NewTopicNotification {
    fn schema() -> RefOr<Schema> {
        match (NewNotification::schema(), NewTrigger::schema()) {
            (RefOr::T(Schema::Object(mut object)), RefOr::T(Schema::Object(trigger))) => {
                object.properties.retain(|name, _| !SINGLE_INTENT_MEMBERS.contains(&name.as_str()));
                object.required.retain(|name| !SINGLE_INTENT_MEMBERS.contains(&name.as_str()));
                let exclusion_properties =
                    trigger.properties.into_iter().filter(|(name, _)| matches!(name.as_str(), "actor" | "exclude"));
                object.properties.extend(exclusion_properties);
                object.description = Some(TOPIC_NOTIFICATION_DESCRIPTION.into());
                RefOr::T(Schema::Object(object))
            }
            (other, _) => other,
        }
    }
}

const TOPIC_NOTIFICATION_DESCRIPTION: &str = "The body of `POST /v1/notifications` without `to`, `unique` and \
    `intent_at`, and with `actor` and `exclude`. `data` and `content` can have at most 128 KiB.";

impl ToSchema for NewTopicNotification {
    fn name() -> Cow<'static, str> {
        Cow::Borrowed("NewTopicNotification")
    }

    fn schemas(schemas: &mut Vec<(String, RefOr<Schema>)>) {
        NewNotification::schemas(schemas);
    }
}
