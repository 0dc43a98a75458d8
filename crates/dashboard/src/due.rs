//! Lists a lane's stuck and retrying deliveries across all tenants, using the store's index by due time.

use std::time::Duration;

use axum::Json;
use axum::extract::State;
use axum::http::Uri;
use belfry_api::notifications::view::{DetailLevel, NotificationView};
use belfry_api::notifications::wait_context;
use belfry_api::problem::Problem;
use belfry_api::request::path::Id;
use belfry_api::request::query::QueryParams;
use belfry_api::state::SharedApi;
use belfry_core::generation::environment_name;
use belfry_core::ports::due::DueQuery;
use belfry_domain::delivery::StateName;
use belfry_domain::notification::NotificationRecord;
use belfry_domain::{Delivery, Notification, UnixMs};
use serde_json::json;

use crate::{AdminExtension, JsonResult};

/// A delivery that has been due for longer than this is stuck.
const STUCK_AFTER: Duration = Duration::from_secs(120);
const PAGE_SIZE: u16 = 50;
/// A time later than any due time, which every store can represent exactly.
const FAR_FUTURE: UnixMs = UnixMs(1 << 48);

pub(crate) async fn list_due(
    State(api): State<SharedApi>,
    admin: AdminExtension,
    Id(list_name): Id<String>,
    uri: Uri,
) -> JsonResult {
    let mut params = QueryParams::from_uri(&uri, &["lane", "cursor"]);
    let lane = params.parsed("lane", "must be a provider and a priority, such as main/high", |text| text.parse().ok());
    let cursor = params.parsed("cursor", "must be a `next_cursor` of this list", |text| text.parse::<u64>().ok());
    params.finish()?;
    let now = api.deps.clock.now();
    let (from, until, should_include): (_, _, fn(&Delivery) -> bool) = match list_name.as_str() {
        "stuck" => (UnixMs(0), now.minus(STUCK_AFTER), |_| true),
        // Deliveries that are due later are either deferred or scheduled. Only deferred ones are retrying.
        "retrying" => (now, FAR_FUTURE, |delivery| delivery.state.name() == StateName::Deferred),
        _ => return Err(Problem::not_found()),
    };
    let after = cursor.map_or(from, |at| from.max(UnixMs(i64::try_from(at).unwrap_or(FAR_FUTURE.0).min(FAR_FUTURE.0))));
    let due_query = DueQuery { lane: lane.ok_or_else(Problem::not_found)?, after, until, limit: PAGE_SIZE + 1 };
    let mut due_deliveries = api.call_store("due", admin.deps.due_index.list_earliest_due(due_query)).await?;
    let next_page = truncate_page(&mut due_deliveries);
    let view_context = wait_context(&api).await;
    let to_row = |(delivery, notification): (Delivery, Notification)| {
        let (owner, due_at) =
            (format!("{}/{}", notification.tenant, environment_name(&notification.environment)), delivery.due_at);
        let record = NotificationRecord { notification, deliveries: vec![delivery], duplicate_count: 0 };
        json!({"owner": owner, "due": due_at, "of": NotificationView::new(&record, DetailLevel::Summary, &view_context)})
    };
    Ok(Json(json!({
        "data": Vec::from_iter(due_deliveries.into_iter().filter(|(delivery, _)| should_include(delivery)).map(to_row)),
        "next_cursor": next_page.map(|(at, _)| at.0.to_string()),
        "crowded": next_page.is_some_and(|(_, is_crowded)| is_crowded),
    })))
}

/// Truncates a page at a boundary between due times. Returns `(due time to continue after, is_crowded)`, or `None` on
/// the last page. `is_crowded` means that deliveries with that due time overflow a whole page. The overflow is skipped,
/// so that a million deliveries with the same `send_at` take one page.
fn truncate_page(due_deliveries: &mut Vec<(Delivery, Notification)>) -> Option<(UnixMs, bool)> {
    let next_due_at = due_deliveries.get(usize::from(PAGE_SIZE))?.0.due_at;
    let earlier_count = due_deliveries.partition_point(|(delivery, _)| delivery.due_at < next_due_at);
    due_deliveries.truncate(if earlier_count == 0 { PAGE_SIZE.into() } else { earlier_count });
    Some((due_deliveries.last()?.0.due_at, earlier_count == 0))
}
