//! Endpoints for a recipient's chat and webhook destinations. No response contains a URL.

use axum::Json;
use axum::extract::{FromRequestParts, Request, State};
use axum::http::StatusCode;
use axum::http::request::Parts;
use belfry_core::destination::{Destination, DestinationMap, is_url};
use belfry_core::message::Address;
use belfry_core::ports::deliveries::Owner;
use belfry_core::slack::ADDRESS_PREFIX;
use belfry_directory::destinations::PutDestinationResult;
use belfry_directory::destinations::request::{NewDestination, SlackTarget, slack_target};
use belfry_domain::ChannelKind;
use belfry_request::address;
use serde::Serialize;
use serde_json::{Value, json};
use utoipa::ToSchema;

use super::{RecipientPath, read_two_ids};
use crate::annotations::{ConflictProblems, Identifier, PathIdLookupProblems, PathIdProblems, closed_sets};
use crate::paging::{Page, page};
use crate::problem::{Code, Problem};
use crate::request::auth::{CanReadOrSend, CanSend};
use crate::request::recipient_auth::{KeyOrToken, OwnSlack};
use crate::state::{Api, SharedApi};

/// A stored destination.
#[derive(Serialize, ToSchema)]
#[schema(as = Destination)]
pub struct DestinationView {
    id: String,
    /// Absent if it gets the messages of every brand.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    brand: Option<String>,
    #[schema(value_type = closed_sets::Channel)]
    channel: ChannelKind,
    /// For display. URLs, Telegram chats and email addresses are masked.
    address: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = SlackTarget, required = false)]
    slack: Option<Value>,
    /// Present if the platform has reported the webhook as deleted. Nothing is sent until the URL is replaced.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    #[schema(required = false)]
    gone: bool,
}

page!(
    /// All of a recipient's destinations, by ID.
    DestinationPage = Page<DestinationView>
);

impl DestinationView {
    /// Describes stored destinations, with what is known of their state.
    ///
    /// # Errors
    /// The store is unavailable.
    pub async fn load(api: &Api, owner: &Owner, destinations: DestinationMap) -> Result<Vec<Self>, Problem> {
        let are_gone =
            api.call_store("suppressions", api.directory.suppressions.are_gone(owner, &destinations)).await?;
        Ok(destinations.into_iter().zip(are_gone).map(|(entry, gone)| Self { gone, ..Self::masked(entry) }).collect())
    }

    fn masked((id, destination): (String, Destination)) -> Self {
        match slack_target(&destination.address) {
            Some(("email", email)) => {
                let email = address::mask(ChannelKind::Email, &Address(email.to_owned()));
                Self {
                    address: format!("{ADDRESS_PREFIX}{email}"),
                    slack: Some(json!({"email": email})),
                    ..Self::for_export((id, destination))
                }
            }
            Some(_) => Self::for_export((id, destination)),
            None => Self { address: destination.mask.clone(), ..Self::for_export((id, destination)) },
        }
    }

    /// Masks only a URL, which is a credential.
    pub(crate) fn for_export((id, destination): (String, Destination)) -> Self {
        let Destination { brand, channel, address, mask, .. } = destination;
        let slack = slack_target(&address).map(|(field, value)| json!({field: value}));
        Self { id, brand, channel, slack, gone: false, address: if is_url(&address) { mask } else { address.0 } }
    }
}

pub(crate) struct DestinationPath {
    recipient: String,
    id: String,
}

impl FromRequestParts<SharedApi> for DestinationPath {
    type Rejection = Problem;

    async fn from_request_parts(parts: &mut Parts, api: &SharedApi) -> Result<Self, Problem> {
        read_two_ids(parts, api, "destination").await.map(|(recipient, id)| Self { recipient, id })
    }
}

/// An API key reaches every destination, and a token only the Slack destinations of its own brand.
fn can_access<P>(auth: &KeyOrToken<P, OwnSlack>, destination: &Destination) -> bool {
    auth.key_id.is_some()
        || auth.brand.is_some() && auth.brand == destination.brand && slack_target(&destination.address).is_some()
}

fn forbidden() -> Problem {
    Problem::new(Code::Forbidden, "A token can store and replace only `slack` destinations of its own `brand`.")
}

/// Create or replace a destination
///
/// The recipient's chat messages or webhooks then go to it. Creates the recipient if necessary. A recipient's token with
/// `slack` reaches only `slack` destinations of its brand, and can omit `brand`. Safe to repeat.
#[utoipa::path(
    put,
    path = "/v1/recipients/{id}/destinations/{destination}",
    tag = "recipients",
    operation_id = "put_destination",
    params(
        ("id" = Identifier, Path),
        ("destination" = Identifier, Path)
    ),
    request_body = NewDestination,
    responses(
        (status = 200, description = "The destination was replaced.", body = DestinationView),
        (status = 201, description = "The destination was created.", body = DestinationView),
        ConflictProblems
    ),
    security(("key" = []))
)]
pub(crate) async fn put(
    State(api): State<SharedApi>,
    auth: KeyOrToken<CanSend, OwnSlack>,
    DestinationPath { recipient, id }: DestinationPath,
    request: Request,
) -> Result<(StatusCode, Json<DestinationView>), Problem> {
    let mut destination = api
        .parse_fields(request, |new: NewDestination, problems| new.validate(&api.platform, &auth.owner, problems))
        .await?;
    destination.brand = auth.resolve_brand(destination.brand.take())?;
    if !can_access(&auth, &destination) {
        return Err(forbidden());
    }
    let write =
        api.directory.destinations.put(&auth.owner, &recipient, &id, &destination, |stored| can_access(&auth, stored));
    let status = match api.call_store("destination", write).await? {
        PutDestinationResult::Created => StatusCode::CREATED,
        PutDestinationResult::Replaced => StatusCode::OK,
        PutDestinationResult::Forbidden => return Err(forbidden()),
        PutDestinationResult::Invalid(problem) => return Err(Problem::invalid(vec![problem])),
    };
    Ok((status, Json(DestinationView::masked((id, destination)))))
}

/// Get a destination
///
/// Requires a key with `read` or `send`, or the recipient's token with `slack`.
#[utoipa::path(
    get,
    path = "/v1/recipients/{id}/destinations/{destination}",
    tag = "recipients",
    operation_id = "destination",
    params(
        ("id" = Identifier, Path),
        ("destination" = Identifier, Path)
    ),
    responses((status = 200, description = "The destination.", body = DestinationView), PathIdLookupProblems),
    security(("key" = []))
)]
pub(crate) async fn read(
    State(api): State<SharedApi>,
    auth: KeyOrToken<CanReadOrSend, OwnSlack>,
    DestinationPath { recipient, id }: DestinationPath,
) -> Result<Json<DestinationView>, Problem> {
    let mut stored = api.call_store("destination", api.directory.destinations.list(&auth.owner, &recipient)).await?;
    stored.retain(|stored_id, destination| *stored_id == id && can_access(&auth, destination));
    DestinationView::load(&api, &auth.owner, stored).await?.pop().map(Json).ok_or_else(Problem::not_found)
}

/// List a recipient's destinations
///
/// Returns all of them in one page. Requires a key with `read` or `send`, or the recipient's token with `slack`.
#[utoipa::path(
    get,
    path = "/v1/recipients/{id}/destinations",
    tag = "recipients",
    operation_id = "destinations",
    params(("id" = Identifier, Path)),
    responses((status = 200, description = "The destinations.", body = DestinationPage), PathIdProblems),
    security(("key" = []))
)]
pub(crate) async fn list(
    State(api): State<SharedApi>,
    auth: KeyOrToken<CanReadOrSend, OwnSlack>,
    RecipientPath(recipient): RecipientPath,
) -> Result<Json<DestinationPage>, Problem> {
    let mut stored = api.call_store("destination", api.directory.destinations.list(&auth.owner, &recipient)).await?;
    stored.retain(|_, destination| can_access(&auth, destination));
    Ok(Json(Page::new(DestinationView::load(&api, &auth.owner, stored).await?, None)))
}

/// Delete a destination
///
/// Deliveries that are waiting for it end as `suppressed`. Safe to repeat.
#[utoipa::path(
    delete,
    path = "/v1/recipients/{id}/destinations/{destination}",
    tag = "recipients",
    operation_id = "remove_destination",
    params(
        ("id" = Identifier, Path),
        ("destination" = Identifier, Path)
    ),
    responses((status = 204, description = "The destination was deleted or did not exist."), PathIdProblems),
    security(("key" = []))
)]
pub(crate) async fn remove(
    State(api): State<SharedApi>,
    auth: KeyOrToken<CanSend, OwnSlack>,
    DestinationPath { recipient, id }: DestinationPath,
) -> Result<StatusCode, Problem> {
    let matches = |stored_id: &str, stored: &Destination| stored_id == id && can_access(&auth, stored);
    api.call_store("destination", api.directory.destinations.remove(&auth.owner, &recipient, matches)).await?;
    Ok(StatusCode::NO_CONTENT)
}
