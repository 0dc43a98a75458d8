//! The funnel of a tenant's messages, and the links that feed it.

pub(crate) mod links;

use axum::Json;
use axum::extract::State;
use axum::http::Uri;
use belfry_accept::request::MAX_NAME_CHARS;
use belfry_admin::outcomes::TimeRange;
use belfry_admin::outcomes::funnels::{FunnelQuery, FunnelReport};
use belfry_core::observe::funnels::Funnel;
use belfry_domain::BroadcastId;
use belfry_request::instant::rfc3339;
use serde::Serialize;
use utoipa::ToSchema;

use crate::annotations::ListProblems;
use crate::problem::Problem;
use crate::request::auth::{Authorized, CanRead};
use crate::request::query::QueryParams;
use crate::state::SharedApi;

pub(crate) const PARAMETERS: &[&str] = &["range", "workflow", "step", "template", "broadcast"];

/// What happened to the deliveries that were sent in a time range.
#[derive(Serialize, ToSchema)]
pub(crate) struct Engagement {
    /// The start of the first interval.
    #[schema(format = DateTime)]
    from: String,
    /// The length of an interval: an hour, or a day in UTC.
    step_ms: i64,
    totals: EngagementCounts,
    series: EngagementSeries,
    /// Like `steps` and `templates`, in descending order of `sent`.
    workflows: Vec<EngagementGroup>,
    /// Empty unless the request names a `workflow`.
    steps: Vec<EngagementGroup>,
    templates: Vec<EngagementGroup>,
}

/// Numbers of deliveries. Each counts at most once per field.
#[derive(Serialize, ToSchema)]
struct EngagementCounts {
    sent: u64,
    /// Confirmed by a receipt or by what the recipient did, or stored in an inbox, and not bounced later.
    delivered: u64,
    /// Seen in the inbox or on a device.
    read: u64,
    /// An email's images were loaded, possibly by a proxy.
    opened: u64,
    clicked: u64,
    unsubscribed: u64,
    /// Those sent by email: the denominator for `opened`, `clicked` and `unsubscribed`.
    emails: u64,
    /// Those sent to an inbox or by push: the denominator for `read`.
    readable: u64,
}

/// One count per interval, by the time of the send.
#[derive(Serialize, ToSchema)]
struct EngagementSeries {
    sent: Vec<u64>,
    delivered: Vec<u64>,
    read: Vec<u64>,
    opened: Vec<u64>,
    clicked: Vec<u64>,
    unsubscribed: Vec<u64>,
}

/// The counts of one workflow, step or template.
#[derive(Serialize, ToSchema)]
struct EngagementGroup {
    /// `(none)` for inline content, and `(other)` beyond 500 combinations of step and template in an interval.
    name: String,
    totals: EngagementCounts,
}

impl From<Funnel> for EngagementCounts {
    fn from(Funnel { sent, delivered, read, opened, clicked, unsubscribed, emails, readable, .. }: Funnel) -> Self {
        Self { sent, delivered, read, opened, clicked, unsubscribed, emails, readable }
    }
}

impl From<FunnelReport> for Engagement {
    fn from(report: FunnelReport) -> Self {
        let series = |count: fn(&Funnel) -> u64| report.series.iter().map(count).collect();
        let groups = |funnels: Vec<(String, Funnel)>| {
            funnels.into_iter().map(|(name, funnel)| EngagementGroup { name, totals: funnel.into() }).collect()
        };
        Self {
            from: rfc3339(report.from),
            step_ms: report.step_ms,
            totals: report.totals.into(),
            series: EngagementSeries {
                sent: series(|point| point.sent),
                delivered: series(|point| point.delivered),
                read: series(|point| point.read),
                opened: series(|point| point.opened),
                clicked: series(|point| point.clicked),
                unsubscribed: series(|point| point.unsubscribed),
            },
            workflows: groups(report.workflows),
            steps: groups(report.steps),
            templates: groups(report.templates),
        }
    }
}

/// Get engagement counts
///
/// Counts the deliveries of the key's tenant and environment in this region. A later event counts in the interval of
/// its send, usually within three seconds.
#[utoipa::path(
    get,
    path = "/v1/engagement",
    tag = "notifications",
    operation_id = "engagement",
    params(
        ("range" = Option<String>, Query, pattern = "^(24h|7d|30d|90d)$", description = "`7d` by default."),
        ("workflow" = Option<String>, Query, min_length = 1, max_length = 255, description = "A workflow's name."),
        ("step" = Option<String>, Query, min_length = 1, max_length = 255, description = "A step's name."),
        ("template" = Option<String>, Query, min_length = 1, max_length = 255, description = "A template's name."),
        ("broadcast" = Option<String>, Query, pattern = "^brc_[0-9a-f]{24}$", description = "A broadcast's ID. Broadcasts that share a `group` are counted together.")
    ),
    responses((status = 200, description = "The counts.", body = Engagement), ListProblems),
    security(("key" = []))
)]
pub(crate) async fn read(
    State(api): State<SharedApi>,
    auth: Authorized<CanRead>,
    uri: Uri,
) -> Result<Json<Engagement>, Problem> {
    let mut params = QueryParams::from_uri(&uri, PARAMETERS);
    let range = params
        .parsed("range", "must be one of 24h, 7d, 30d, 90d", |text| text.parse().ok().filter(TimeRange::has_funnels));
    let [workflow, step, template] =
        ["workflow", "step", "template"].map(|name| params.bounded_text(name, MAX_NAME_CHARS));
    let broadcast = params.parsed("broadcast", "must be a broadcast ID", |text| text.parse::<BroadcastId>().ok());
    params.finish()?;
    let owner = auth.caller.owner();
    let broadcast_group = match broadcast {
        Some(id) => Some(api.call_store("broadcast", api.deps.broadcasts.group(&owner, id)).await?),
        None => None,
    };
    let query = FunnelQuery { range: range.unwrap_or(TimeRange::WEEK), workflow, step, template, broadcast_group };
    let report = query.run(&api.platform.vault, &owner, api.deps.clock.now());
    Ok(Json(api.call_store("history", report).await?.into()))
}
