//! Counts the deliveries that pauses hold or would hold, including the rows that broadcasts have yet to send.

use std::collections::{BTreeMap, BTreeSet};

use axum::Json;
use axum::extract::{Request, State};
use belfry_api::pauses::PauseWithCountView;
use belfry_api::problem::Problem;
use belfry_api::request::auth::{Authorized, CanRead};
use belfry_api::request::body::{MAX_SMALL_BODY_BYTES, parse_json};
use belfry_api::state::{Api, SharedApi};
use belfry_core::ports::deliveries::Owner;
use belfry_domain::broadcast::Broadcast;
use belfry_domain::pause::Pause;
use belfry_service::broadcasts::unsent::UnfinishedBroadcast;
use futures::future::join;
use serde_json::{Value, json};

use crate::JsonResult;
use crate::names::find_names;

/// The started broadcasts of all tenants that have rows left.
struct UnfinishedBroadcasts {
    broadcasts: Vec<UnfinishedBroadcast>,
    is_complete: bool,
}

impl UnfinishedBroadcasts {
    /// Loads the broadcasts. A store error gives an empty, incomplete list, which makes the counts lower bounds: an
    /// operator must be able to pause and resume regardless.
    async fn load(api: &Api) -> Self {
        let (broadcasts, is_complete) =
            api.call_store("broadcasts", api.deps.broadcasts.list_unfinished()).await.unwrap_or_default();
        Self { broadcasts, is_complete }
    }

    fn held_by(&self, api: &Api, pause: &Pause) -> Vec<&Broadcast> {
        let (policy, now) = ((api.deps.policy)(), api.deps.clock.now());
        let held_broadcasts = self.broadcasts.iter().filter(|unfinished| unfinished.is_held_by(pause, &policy, now));
        held_broadcasts.map(|unfinished| &unfinished.broadcast).collect()
    }

    /// Like [`find_names`], but also resolves the ids of other owners' unfinished broadcasts.
    async fn find_names(&self, api: &Api, owner: &Owner, mut ids: BTreeSet<String>) -> BTreeMap<String, String> {
        let mut names = BTreeMap::new();
        for UnfinishedBroadcast { broadcast, .. } in &self.broadcasts {
            names.extend(ids.take(&broadcast.id.to_string()).map(|id| (id, broadcast.name.clone())));
        }
        names.extend(find_names(api, owner, ids).await);
        names
    }
}

fn count_unsent_rows(broadcasts: &[&Broadcast]) -> u64 {
    broadcasts.iter().map(|broadcast| broadcast.remaining_rows()).sum()
}

pub(crate) async fn list(State(api): State<SharedApi>, auth: Authorized<CanRead>) -> JsonResult {
    let pauses = api.call_store("pauses", api.deps.pauses.list(None)).await?;
    if pauses.is_empty() {
        return Ok(Json(json!({"data": [], "names": {}})));
    }
    let (unfinished, mut ids_to_name, mut rows) = (UnfinishedBroadcasts::load(&api).await, BTreeSet::new(), Vec::new());
    for mut counted_pause in pauses {
        ids_to_name.insert(counted_pause.record.set_by.clone());
        ids_to_name.extend(counted_pause.record.pause.target.name().map(str::to_owned));
        counted_pause.is_lower_bound |= !unfinished.is_complete;
        let unsent_rows = count_unsent_rows(&unfinished.held_by(&api, &counted_pause.record.pause));
        let mut row = json!(PauseWithCountView::new(&api, counted_pause));
        row["unsent_rows"] = json!(unsent_rows);
        rows.push(row);
    }
    let names = unfinished.find_names(&api, &auth.caller.owner(), ids_to_name).await;
    Ok(Json(json!({"data": rows, "names": names})))
}

/// Counts what a pause would hold, without creating the pause.
pub(crate) async fn preview(State(api): State<SharedApi>, auth: Authorized<CanRead>, request: Request) -> JsonResult {
    let body = api.json_body(request, MAX_SMALL_BODY_BYTES).await?;
    let record = api.deps.pauses.parse(&parse_json(&body.bytes)?, None, "").map_err(Problem::invalid)?;
    let (counted_pause, unfinished) =
        join(api.deps.pauses.preview_pause(record), UnfinishedBroadcasts::load(&api)).await;
    let pause = &counted_pause.record.pause;
    let ids_to_name = BTreeSet::from_iter(pause.target.name().map(str::to_owned));
    let names = unfinished.find_names(&api, &auth.caller.owner(), ids_to_name).await;
    let held_broadcasts = unfinished.held_by(&api, pause);
    let unsent_rows = count_unsent_rows(&held_broadcasts);
    let broadcasts = Value::from_iter(held_broadcasts.iter().map(|broadcast| {
        let (state, unsent_rows) = (broadcast.state.name(), broadcast.remaining_rows());
        json!({"id": broadcast.id, "name": broadcast.name, "state": state, "unsent_rows": unsent_rows})
    }));
    Ok(Json(json!({
        "held": counted_pause.held_count,
        "at_least": counted_pause.is_lower_bound || !unfinished.is_complete,
        "unsent_rows": unsent_rows,
        "total": counted_pause.held_count + unsent_rows,
        "broadcasts": broadcasts,
        "names": names,
    })))
}
