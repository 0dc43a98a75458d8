//! The overview's charts and first-steps checklist, and the choices that filters and forms offer.

use std::collections::BTreeMap;

use axum::Json;
use axum::extract::State;
use belfry_admin::outcomes::TimeRange;
use belfry_api::notifications::Id;
use belfry_api::request::auth::{Authorized, CanRead};
use belfry_api::state::SharedApi;
use belfry_core::policy::{OUTBOX_PROVIDER, UNSERVED_PROVIDER};
use belfry_core::ports::search::SearchQuery;
use belfry_core::store_format::StoreFormat;
use belfry_domain::ChannelKind;
use belfry_domain::engagement::{Engagement, is_trackable_class};
use futures::future::try_join5;
use serde_json::{Value, json};

use crate::{AdminExtension, JsonResult};

/// Number of a tenant's oldest API keys that are checked to see whether a user has created one.
const MAX_KEYS_TO_CHECK: u16 = 20;

pub(crate) async fn read_outcomes(
    State(api): State<SharedApi>,
    admin: AdminExtension,
    auth: Authorized<CanRead>,
    Id(range): Id<TimeRange>,
) -> JsonResult {
    Ok(Json(json!(api.call_store("history", admin.outcome_report(&auth.caller.environment, range)).await?)))
}

/// Returns which steps of the onboarding checklist are done.
pub(crate) async fn read_first_steps(
    State(api): State<SharedApi>,
    admin: AdminExtension,
    auth: Authorized<CanRead>,
) -> JsonResult {
    let (deps, owner) = (&api.deps, auth.caller.owner());
    let reads = try_join5(
        deps.deliveries.search(SearchQuery { limit: 1, ..SearchQuery::for_owner(owner.clone()) }),
        deps.api_keys.list_key_page(Some(&owner.tenant), None, MAX_KEYS_TO_CHECK),
        deps.templates.is_used_by(&owner),
        api.directory.brands.is_used_by(&owner),
        admin.list_users(),
    );
    let (notifications, keys, has_template, has_brand, users) = api.call_store("read", reads).await?;
    let policy = (deps.policy)();
    // The in-app inbox needs no external provider, so it does not count as a configured provider.
    let mut routes = policy
        .routes
        .iter()
        .filter(|(channel, _)| **channel != ChannelKind::Inbox)
        .flat_map(|(_, channel_routes)| channel_routes);
    let has_provider = routes.any(|route| route.provider != OUTBOX_PROVIDER && route.provider != UNSERVED_PROVIDER);
    Ok(Json(json!({
        "notification": !notifications.records.is_empty(),
        "provider": has_provider,
        "api_key": keys.keys.iter().any(|key| !key.is_operator),
        "template": has_template,
        "brand": has_brand,
        "teammate": users.len() > 1,
    })))
}

/// Returns the classes, channels and providers that filters and forms offer.
pub(crate) async fn list_choices(State(api): State<SharedApi>) -> Json<Value> {
    let policy = (api.deps.policy)();
    let unmeasured = unmeasured_stages(&api).await;
    let providers = Vec::from_iter(policy.providers.keys().filter(|name| *name != UNSERVED_PROVIDER));
    let required_classes = policy.classes.values().filter(|class| class.required).map(|class| &class.name);
    let trackable = policy.links.pages.iter().filter(|(class, _)| is_trackable_class(class));
    Json(json!({
        "unmeasured": unmeasured,
        "track": BTreeMap::from_iter(trackable.map(|(class, page)| (class, &page.track))),
        "classes": Vec::from_iter(policy.classes.keys()),
        "required_classes": Vec::from_iter(required_classes),
        "channels": ChannelKind::ALL,
        "providers": providers,
    }))
}

/// Returns the stages of the funnel whose zeros mean nothing, whatever a class or category tracks.
async fn unmeasured_stages(api: &SharedApi) -> &'static [Engagement] {
    // The other choices do not need the store, so its failure is not an error.
    match api.call_store("read", api.platform.format.is_blocked(StoreFormat::V0_3)).await {
        Ok(false) if (api.deps.policy)().links.is_unreachable => &[Engagement::Opened, Engagement::Clicked],
        Ok(false) => &[],
        Ok(true) | Err(_) => Engagement::ALL,
    }
}
