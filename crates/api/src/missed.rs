//! The counts of required messages that did not reach their people.

use axum::Json;
use axum::extract::State;
use axum::http::Uri;
use belfry_admin::outcomes::TimeRange;
use belfry_admin::outcomes::misses::MissReport;
use belfry_core::observe::misses::MissGroup;
use belfry_domain::ending::MissCause;
use belfry_request::instant::rfc3339;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::annotations::ListProblems;
use crate::problem::Problem;
use crate::request::auth::{Authorized, CanRead};
use crate::request::query::QueryParams;
use crate::state::SharedApi;

pub(crate) const PARAMETERS: &[&str] = &["range"];

/// The messages in required classes that were missed in a time range.
#[derive(Serialize, Deserialize, ToSchema)]
pub struct MissedMessages {
    /// The start of the range.
    #[schema(format = DateTime)]
    pub from: String,
    /// In descending order of `count`.
    pub data: Vec<MissedGroup>,
}

/// The misses that have one class, cause and state.
#[derive(Serialize, Deserialize, ToSchema)]
pub struct MissedGroup {
    pub class: String,
    /// A stable identifier, such as `no_address` or `run_failed`.
    pub cause: String,
    /// The cause, for people. The wording may change.
    pub description: String,
    /// Includes messages that were sent later, as by a redrive.
    pub count: u64,
    /// For deliveries, the state in which they ended.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub state: Option<String>,
    #[schema(format = DateTime)]
    pub last_at: String,
    /// The notification, trigger or broadcast of the latest miss. Absent for schedules and events.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub last_id: Option<String>,
}

impl From<MissGroup> for MissedGroup {
    fn from(MissGroup { key, count, last_at, last_id }: MissGroup) -> Self {
        let description =
            key.cause.parse::<MissCause>().map_or(key.cause.as_str(), |cause| cause.description()).to_owned();
        Self {
            class: key.class,
            cause: key.cause,
            description,
            count,
            state: key.state,
            last_at: rfc3339(last_at),
            last_id,
        }
    }
}

/// Count missed messages
///
/// Counts the messages in required classes that did not reach their people, for the key's tenant and environment in
/// this region. A miss usually appears within three seconds.
#[utoipa::path(
    get,
    path = "/v1/missed",
    tag = "notifications",
    operation_id = "missed",
    params(("range" = Option<String>, Query, pattern = "^(1h|24h|7d|30d|90d)$", description = "`24h` by default.")),
    responses((status = 200, description = "The counts.", body = MissedMessages), ListProblems),
    security(("key" = []))
)]
pub(crate) async fn read(
    State(api): State<SharedApi>,
    auth: Authorized<CanRead>,
    uri: Uri,
) -> Result<Json<MissedMessages>, Problem> {
    let mut params = QueryParams::from_uri(&uri, PARAMETERS);
    let range = params.parsed("range", "must be one of 1h, 24h, 7d, 30d, 90d", |text| text.parse().ok());
    params.finish()?;
    let owner = auth.caller.owner();
    let load = MissReport::load(&api.platform.vault, &owner, range.unwrap_or(TimeRange::DAY), api.deps.clock.now());
    let report = api.call_store("history", load).await?;
    Ok(Json(MissedMessages { from: rfc3339(report.from), data: report.groups.into_iter().map(Into::into).collect() }))
}
