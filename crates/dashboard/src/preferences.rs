//! Lets support staff change a recipient's preferences. The recipient's id is in the body, because it may be an address.

use axum::Json;
use axum::extract::{Request, State};
use belfry_api::preferences::access::PreferenceAccess;
use belfry_api::preferences::view::PreferencesView;
use belfry_api::problem::Problem;
use belfry_api::repeats::RequestAttempt;
use belfry_api::request::auth::{Authorized, CanSend};
use belfry_api::request::body::MAX_SMALL_BODY_BYTES;
use belfry_api::state::{Api, SharedApi};
use belfry_request::fields::Problems;
use belfry_request::json::Node;
use belfry_request::object::{RequestObject as _, request};

use crate::recipients::reject_unknown_address;

request! {
    struct Target {
        recipient: Option<String> = identifier(parse_id).required(),
        brand: Option<String> = brand_id(),
    }
}

fn parse_access(auth: Authorized<CanSend>, body: &Node<'_>) -> Result<PreferenceAccess, Problem> {
    Problems::collect(|problems| {
        let Target { recipient, brand } = Target::read_fields(body, problems);
        Some(PreferenceAccess::new(auth.caller.owner(), Some(auth.key.id.clone()), recipient?, brand))
    })
    .map_err(Problem::invalid)
}

async fn require_recipient_id(api: &Api, access: &PreferenceAccess) -> Result<(), Problem> {
    let scope = access.scope();
    reject_unknown_address(api, &scope.owner, scope.recipient.as_deref().unwrap_or_default()).await
}

pub(crate) async fn update(
    State(api): State<SharedApi>,
    auth: Authorized<CanSend>,
    request: Request,
) -> Result<Json<PreferencesView>, Problem> {
    let body = api.optional_json_body(request, MAX_SMALL_BODY_BYTES).await?;
    let access = parse_access(auth, &body.json()?)?;
    require_recipient_id(&api, &access).await?;
    access.update(&api, &body.json()?, Target::field_names()).await?;
    access.view(&api).await.map(Json)
}

pub(crate) async fn resubscribe(
    State(api): State<SharedApi>,
    auth: Authorized<CanSend>,
    request: Request,
) -> Result<Json<PreferencesView>, Problem> {
    let body = api.optional_json_body(request, MAX_SMALL_BODY_BYTES).await?;
    let access = parse_access(auth, &body.json()?)?;
    require_recipient_id(&api, &access).await?;
    access.resubscribe(&api, &RequestAttempt::default(), &body.json()?, Target::field_names()).await?;
    access.view(&api).await.map(Json)
}
