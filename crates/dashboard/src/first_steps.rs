//! Reports which steps of the overview's checklist are done. Everything is read from existing records, so the checklist
//! stores nothing and adds no work to sending.

use axum::Json;
use axum::extract::State;
use belfry_api::request::auth::{Authorized, CanRead};
use belfry_api::state::{Api, SharedApi};
use belfry_core::ports::StoreError;
use belfry_core::ports::deliveries::Owner;
use belfry_core::ports::search::SearchQuery;
use belfry_domain::timeline::EntryPoint;
use belfry_domain::workflow::TEST_SUFFIX;
use belfry_domain::{ChannelKind, Notification};
use futures::future::{try_join_all, try_join5};
use serde_json::json;

use crate::{AdminExtension, JsonResult};

/// Number of a tenant's oldest API keys that are checked to see whether a user has created one.
const MAX_KEYS_TO_CHECK: u16 = 20;
/// Number of workflows whose newest trigger is checked. A call to another one is noticed with its first message.
const MAX_WORKFLOWS_TO_CHECK: usize = 10;

pub(crate) async fn read(State(api): State<SharedApi>, admin: AdminExtension, auth: Authorized<CanRead>) -> JsonResult {
    let deps = &api.deps;
    let owner = auth.caller.owner();
    let reads = try_join5(
        deps.deliveries.search(SearchQuery { limit: 1, ..SearchQuery::for_owner(owner.clone()) }),
        deps.api_keys.list_key_page(Some(&owner.tenant), None, MAX_KEYS_TO_CHECK),
        deps.templates.is_used_by(&owner),
        api.directory.brands.is_used_by(&owner),
        admin.list_users(),
    );
    let (newest, keys, has_template, has_brand, users) = api.call_store("read", reads).await?;
    // In an installation that is in use, the newest notification usually settles it.
    let has_api_call = newest.records.iter().any(|record| is_api_call(&record.notification))
        || api.call_store("read", has_recent_api_call(&api, &owner)).await?;
    let policy = (deps.policy)();
    Ok(Json(json!({
        "notification": !newest.records.is_empty(),
        "api_call": has_api_call,
        "provider": policy.has_real_provider(),
        "inbox": policy.has_provider(ChannelKind::Inbox),
        "api_key": keys.keys.iter().any(|key| !key.is_operator),
        "template": has_template,
        "brand": has_brand,
        "teammate": users.len() > 1,
    })))
}

/// Whether a requester is an API key, and not a dashboard user or an event source.
fn is_api_key(requester: &str) -> bool {
    requester.starts_with("key_")
}

/// Whether an application asked for the notification. Broadcasts, schedules and tests are the work of an operator.
fn is_api_call(notification: &Notification) -> bool {
    let is_workflow_test = notification.workflow.as_ref().is_some_and(|origin| origin.name.ends_with(TEST_SUFFIX));
    notification.requested_by.as_deref().is_some_and(is_api_key)
        && !matches!(notification.entry_point, EntryPoint::Broadcast | EntryPoint::Schedule | EntryPoint::Action)
        && !notification.is_provider_test()
        && !is_workflow_test
}

/// Checks the newest page of notifications, and then triggers, because a workflow may wait before its first message.
async fn has_recent_api_call(api: &Api, owner: &Owner) -> Result<bool, StoreError> {
    let page = api.deps.deliveries.search(SearchQuery::for_owner(owner.clone())).await?;
    if page.records.iter().any(|record| is_api_call(&record.notification)) {
        return Ok(true);
    }
    let workflows = api.deps.workflow_definitions.list(owner).await?;
    let mut checks = Vec::new();
    for current in workflows.iter().take(MAX_WORKFLOWS_TO_CHECK) {
        checks.push(was_last_triggered_by_api_key(api, owner, &current.workflow.name));
    }
    Ok(try_join_all(checks).await?.contains(&true))
}

async fn was_last_triggered_by_api_key(api: &Api, owner: &Owner, workflow: &str) -> Result<bool, StoreError> {
    let triggers = &api.deps.workflows.triggers;
    let page = triggers.list_triggers(owner, workflow, None, None, 1).await?;
    let Some(newest) = page.items.first() else { return Ok(false) };
    let status = triggers.trigger_status(owner, newest.id).await?;
    Ok(status.is_some_and(|status| is_api_key(&status.requested_by)))
}
