//! The overview's charts, and the choices that filters and forms offer.

use std::collections::BTreeMap;

use axum::Json;
use axum::extract::State;
use belfry_admin::outcomes::TimeRange;
use belfry_api::request::auth::{Authorized, CanRead};
use belfry_api::request::path::Id;
use belfry_api::state::SharedApi;
use belfry_core::policy::UNSERVED_PROVIDER;
use belfry_domain::ChannelKind;
use belfry_domain::engagement::Engagement;
use serde_json::{Value, json};

use crate::{AdminExtension, JsonResult};

pub(crate) async fn read_outcomes(
    State(api): State<SharedApi>,
    admin: AdminExtension,
    auth: Authorized<CanRead>,
    Id(range): Id<TimeRange>,
) -> JsonResult {
    Ok(Json(json!(api.call_store("history", admin.outcome_report(&auth.caller.environment, range)).await?)))
}

/// Returns the classes, channels and providers that filters and forms offer.
pub(crate) async fn list_choices(State(api): State<SharedApi>) -> Json<Value> {
    let policy = (api.deps.policy)();
    let unmeasured = unmeasured_stages(&api);
    let providers = Vec::from_iter(policy.providers.keys().filter(|name| *name != UNSERVED_PROVIDER));
    let required_classes = policy.classes.values().filter(|class| class.required).map(|class| &class.name);
    let trackable = policy.links.pages.iter().filter(|(class, _)| !policy.is_sensitive(class));
    let sends_receipts =
        |name: &String| policy.providers.get(name).is_some_and(|provider| provider.adapter.sends_receipts());
    let is_confirmed =
        |channel: &&ChannelKind| policy.channel_providers(**channel).any(|route| sends_receipts(&route.provider));
    Json(json!({
        "confirmed_channels": Vec::from_iter(ChannelKind::ALL.iter().filter(is_confirmed)),
        "unmeasured": unmeasured,
        "track": BTreeMap::from_iter(trackable.map(|(class, page)| (class, &page.track))),
        "classes": Vec::from_iter(policy.classes.keys()),
        "required_classes": Vec::from_iter(required_classes),
        "channels": ChannelKind::ALL,
        "providers": providers,
    }))
}

/// Returns the stages of the funnel whose zeros mean nothing, whatever a class or category tracks.
fn unmeasured_stages(api: &SharedApi) -> &'static [Engagement] {
    if (api.deps.policy)().links.is_unreachable { &[Engagement::Opened, Engagement::Clicked] } else { &[] }
}
