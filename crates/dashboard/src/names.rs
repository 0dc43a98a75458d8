//! Display names for the ids of broadcasts, API keys and dashboard users.

use std::collections::{BTreeMap, BTreeSet};

use axum::Json;
use axum::extract::{Request, State};
use belfry_api::request::auth::{Authorized, CanRead};
use belfry_api::state::{Api, SharedApi};
use belfry_core::ports::deliveries::Owner;
use belfry_domain::BroadcastId;
use belfry_request::caller::DASHBOARD_USER_PREFIX;
use belfry_request::object::request;
use futures::future::join_all;
use serde_json::json;

use crate::JsonResult;

const MAX_IDS: usize = 100;

request! {
    struct NameLookup {
        ids: Vec<String> = list(MAX_IDS, text(255)),
    }
}

pub(crate) async fn look_up(State(api): State<SharedApi>, auth: Authorized<CanRead>, request: Request) -> JsonResult {
    let ids = api.parse_fields(request, |NameLookup { ids }, _| Some(BTreeSet::from_iter(ids))).await?;
    Ok(Json(json!({"names": find_names(&api, &auth.caller.owner(), ids).await})))
}

/// Returns display names by id. An id whose name is missing or cannot be read is omitted; the dashboard then shows the
/// id.
pub(crate) async fn find_names(api: &Api, owner: &Owner, ids: BTreeSet<String>) -> BTreeMap<String, String> {
    let lookups = ids.into_iter().map(|id| async move { find_name(api, owner, &id).await.map(|name| (id, name)) });
    join_all(lookups).await.into_iter().flatten().collect()
}

async fn find_name(api: &Api, owner: &Owner, id: &str) -> Option<String> {
    if let Some(user) = id.strip_prefix(DASHBOARD_USER_PREFIX) {
        return user.rsplit_once('~').map(|(name, _)| name.to_owned());
    }
    if let Ok(broadcast_id) = id.parse::<BroadcastId>() {
        return Some(api.call_store("broadcast", api.deps.broadcasts.find(owner, broadcast_id)).await.ok()??.name);
    }
    if api.deps.bootstrap_key.as_ref().is_some_and(|key| key.id == id) {
        return Some("Bootstrap key".to_owned());
    }
    if id.starts_with("key_") {
        return api.call_store("keys", api.deps.api_keys.find_key_by_id(id)).await.ok()??.name;
    }
    None
}
