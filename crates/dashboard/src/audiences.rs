//! Dashboard endpoints that help to write an audience's rule, and to check whom it selects.

use axum::Json;
use axum::extract::{Extension, State};
use belfry_admin::users::{DashboardPermission, Session};
use belfry_api::request::auth::{Authorized, CanRead};
use belfry_api::request::path::Id;
use belfry_api::state::SharedApi;
use belfry_domain::{BroadcastId, ChannelKind};
use belfry_request::address;
use belfry_service::broadcasts::attributes::{AttributeSurvey, Frequency, SamplePerson, may_be_address};
use serde_json::{Value, json};

use crate::JsonResult;
use crate::masking::MIN_SHARED_BY;

const MAX_LISTED_ATTRIBUTES: usize = 100;
const MAX_LISTED_VALUES: usize = 10;

fn sees_personal_data(session: &Session) -> bool {
    session.permissions.contains(&DashboardPermission::Support)
}

fn visible_values<'a>(survey: &'a AttributeSurvey, name: &str, session: &Session) -> Vec<Frequency<'a>> {
    let mut values = survey.values(name);
    values.retain(|value| value.recipient_count >= MIN_SHARED_BY || sees_personal_data(session));
    values
}

/// Lists the attributes that recipients have, with their most common values.
pub(crate) async fn list_attributes(
    State(api): State<SharedApi>,
    Extension(session): Extension<Session>,
    auth: Authorized<CanRead>,
) -> JsonResult {
    let survey = api.call_store("recipient", api.deps.broadcasts.survey_attributes(&auth.caller.owner())).await?;
    let attributes = survey.names().into_iter().take(MAX_LISTED_ATTRIBUTES).map(|name| {
        let values = visible_values(&survey, name.text, &session).into_iter().take(MAX_LISTED_VALUES);
        let values =
            Value::from_iter(values.map(|value| json!({"value": value.text, "recipients": value.recipient_count})));
        json!({"name": name.text, "recipients": name.recipient_count, "values": values})
    });
    Ok(Json(
        json!({"data": Value::from_iter(attributes), "checked": survey.checked_count, "complete": survey.is_complete}),
    ))
}

/// Lists the first people in a broadcast's audience, with the attributes that its rule reads.
pub(crate) async fn list_sample_people(
    State(api): State<SharedApi>,
    Extension(session): Extension<Session>,
    auth: Authorized<CanRead>,
    Id(id): Id<BroadcastId>,
) -> JsonResult {
    let owner = auth.caller.owner();
    let broadcasts = &api.deps.broadcasts;
    let broadcast = crate::broadcasts::find(&api, &owner, id).await?;
    let notes = api.call_store("broadcast", broadcasts.upload_notes(&broadcast)).await?;
    let names = notes.filter.map(|filter| filter.attribute_names()).unwrap_or_default();
    let people = api.call_store("recipient", broadcasts.sample_people(&broadcast)).await?;
    let survey = if sees_personal_data(&session) || names.is_empty() {
        AttributeSurvey::default()
    } else {
        api.call_store("recipient", broadcasts.survey_attributes(&owner)).await?
    };
    let is_visible = |name: &str, value: &str| {
        (sees_personal_data(&session) && !may_be_address(value))
            || visible_values(&survey, name, &session).iter().any(|shared| shared.text == value)
    };
    let to_json = |SamplePerson { id, profile }| {
        let attributes = Value::from_iter(names.iter().map(|name| {
            let value = profile.attributes.get(name);
            let is_hidden = value.is_some_and(|value| !is_visible(name, value));
            json!({"name": name, "value": value.filter(|_| !is_hidden), "hidden": is_hidden})
        }));
        let identity = api.platform.vault.readable_identity(&owner, &id, &profile);
        json!({
            // The session's middleware masks a member with this name.
            "recipient": id,
            "name": identity.name.filter(|_| sees_personal_data(&session)),
            "email": profile.email.map(|mailbox| address::mask(ChannelKind::Email, &mailbox.email)),
            "phone": profile.phone.map(|number| address::mask(ChannelKind::Sms, &number)),
            "attributes": attributes,
        })
    };
    Ok(Json(json!({"data": Value::from_iter(people.into_iter().map(to_json))})))
}
