//! Dead letter endpoints: events that could not be accepted, and deliveries that failed or are parked, and their
//! redrives.

pub(crate) mod redrives;
pub(crate) mod search;

use std::collections::BTreeMap;

use axum::Json;
use axum::extract::State;
use axum::http::{StatusCode, Uri};
use base64::Engine;
use base64::engine::general_purpose::{STANDARD, URL_SAFE_NO_PAD};
use belfry_core::ports::events::ReceivedMessage;
use belfry_domain::ChannelKind;
use belfry_request::instant::{self, rfc3339};
use belfry_service::dead_letters::{DeadLetter, DeadLetterCursor, DeadLetterFilter, DeadLetterId, EXPIRED_KIND};
use serde::Serialize;
use utoipa::ToSchema;

use crate::annotations::{DeadLetterProblems, ListProblems, ReadProblems};
use crate::paging::{NOT_FROM_PAGE, Page, page};
use crate::problem::{Code, Problem};
use crate::request::auth::{Authorized, CanAdmin, CanRead};
use crate::request::path::Id;
use crate::request::query::QueryParams;
use crate::state::SharedApi;

pub(super) const PARAMETERS: &[&str] = &["kind", "source", "class", "channel", "provider", "since", "until", "cursor"];
const INVALID_KIND_MESSAGE: &str = "must be event, delivery or expired";
const INVALID_CHANNEL_MESSAGE: &str = "must be a channel, such as email, sms or apns";

pub(super) fn parse_kind(text: &str) -> Result<String, &'static str> {
    ["event", "delivery", EXPIRED_KIND].contains(&text).then(|| text.into()).ok_or(INVALID_KIND_MESSAGE)
}

pub(super) fn parse_channel(text: &str) -> Result<String, &'static str> {
    text.parse::<ChannelKind>().map(|_| text.into()).map_err(|_| INVALID_CHANNEL_MESSAGE)
}

#[derive(Default, Serialize, ToSchema)]
#[schema(as = DeadLetter)]
pub struct DeadLetterView {
    /// The event's id (`evt_…`) or the delivery's id.
    id: String,
    /// `event` or `delivery`, or `expired` in a list that asks for that kind.
    kind: &'static str,
    reason: String,
    #[schema(format = DateTime)]
    since: String,
    /// Events only: the configured name of the source. `position` is the event's position in that source.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(required = false, nullable = false)]
    source: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(required = false, nullable = false)]
    position: Option<String>,
    /// Events only: the id that the publisher gave the event, if it could be read. The same goes for `event_type`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(required = false, nullable = false)]
    event_id: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(required = false, nullable = false)]
    event_type: Option<String>,
    /// The event. Only present when a single dead letter is read and the event was at most 1 MiB.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(required = false, nullable = false)]
    event: Option<DeadEvent>,
    /// Deliveries only, as are `class`, `channel` and `state`: the notification's id.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(required = false, nullable = false)]
    notification: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(required = false, nullable = false)]
    class: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(required = false, nullable = false)]
    channel: Option<&'static str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(required = false, nullable = false)]
    state: Option<&'static str>,
}

#[derive(Serialize, ToSchema)]
struct DeadEvent {
    attributes: BTreeMap<String, String>,
    /// Empty if the body is not UTF-8. It is then in `body_base64`.
    body: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(required = false, nullable = false)]
    body_base64: Option<String>,
    /// Up to 8 KiB of headers. The longest are left out.
    headers: BTreeMap<String, String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(required = false, nullable = false)]
    subject: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(required = false, nullable = false)]
    message_id: Option<String>,
}

impl From<ReceivedMessage> for DeadEvent {
    fn from(ReceivedMessage { attributes, body, headers, subject, message_id, .. }: ReceivedMessage) -> Self {
        let text = String::from_utf8(body);
        let body_base64 = text.as_ref().err().map(|error| STANDARD.encode(error.as_bytes()));
        Self { attributes, body: text.unwrap_or_default(), body_base64, headers, subject, message_id }
    }
}

page!(DeadLetterPage = Page<DeadLetterView>);

impl From<DeadLetter> for DeadLetterView {
    fn from(dead_letter: DeadLetter) -> Self {
        let common_fields = Self {
            id: dead_letter.id().to_string(),
            kind: dead_letter.kind(),
            reason: dead_letter.reason(),
            since: rfc3339(dead_letter.dead_lettered_at()),
            ..Self::default()
        };
        match dead_letter {
            DeadLetter::Event(event) => Self {
                source: Some(event.source),
                position: Some(event.label.position),
                event_id: event.label.event_id,
                event_type: event.label.event_type,
                ..common_fields
            },
            DeadLetter::Delivery(delivery, notification) => Self {
                notification: Some(notification.id.to_string()),
                class: Some(notification.class),
                channel: Some(delivery.channel.name()),
                state: Some(delivery.state.name().name()),
                ..common_fields
            },
        }
    }
}

/// List dead letters
///
/// Lists events first, then parked deliveries, then failed deliveries. A page can be empty and still be followed by
/// more. `kind=expired` lists expired deliveries instead, which are otherwise left out.
#[utoipa::path(
    get,
    path = "/v1/dead-letters",
    tag = "dead-letters",
    operation_id = "dead_letters",
    params(
        ("kind" = Option<String>, Query),
        ("source" = Option<String>, Query),
        ("class" = Option<String>, Query),
        ("channel" = Option<String>, Query),
        ("provider" = Option<String>, Query),
        ("since" = Option<String>, Query),
        ("until" = Option<String>, Query),
        ("cursor" = Option<String>, Query)
    ),
    responses((status = 200, description = "A page of dead letters.", body = DeadLetterPage), ListProblems),
    security(("key" = []))
)]
pub(crate) async fn list(
    State(api): State<SharedApi>,
    auth: Authorized<CanRead>,
    uri: Uri,
) -> Result<Json<DeadLetterPage>, Problem> {
    let mut params = QueryParams::from_uri(&uri, PARAMETERS);
    let filter = DeadLetterFilter {
        kind: params.parsed("kind", INVALID_KIND_MESSAGE, |text| parse_kind(text).ok()),
        source: params.bounded_text("source", 64),
        class: params.bounded_text("class", 64),
        channel: params.parsed("channel", INVALID_CHANNEL_MESSAGE, |text| parse_channel(text).ok()),
        since: params.parsed("since", "must be an RFC 3339 timestamp", instant::parse),
        provider: params.bounded_text("provider", 64),
        until: params.parsed("until", "must be an RFC 3339 timestamp", instant::parse),
        ..DeadLetterFilter::default()
    };
    let cursor =
        params.parsed("cursor", NOT_FROM_PAGE, |text| serde_json::from_slice(&URL_SAFE_NO_PAD.decode(text).ok()?).ok());
    params.finish()?;
    let (dead_letters, next_position) = api
        .call_store(
            "dead_letters",
            api.features.dead_letters.list(&auth.caller.owner(), &filter, cursor.unwrap_or(DeadLetterCursor::FIRST)),
        )
        .await?;
    let next_cursor =
        next_position.map(|next_position| URL_SAFE_NO_PAD.encode(serde_json::json!(next_position).to_string()));
    Ok(Json(Page::new(dead_letters.into_iter().map(Into::into), next_cursor)))
}

/// Get a dead letter with its event
///
/// Requires a key with `admin`, because an event contains addresses.
#[utoipa::path(
    get,
    path = "/v1/dead-letters/{id}",
    tag = "dead-letters",
    operation_id = "dead_letter",
    params(("id" = String, Path)),
    responses((status = 200, description = "The stored dead letter.", body = DeadLetterView), ReadProblems),
    security(("key" = []))
)]
pub(crate) async fn read(
    State(api): State<SharedApi>,
    auth: Authorized<CanAdmin>,
    Id(id): Id<DeadLetterId>,
) -> Result<Json<DeadLetterView>, Problem> {
    let (dead_letters, owner) = (&api.features.dead_letters, auth.caller.owner());
    let mut view = DeadLetterView::from(
        api.call_store("dead_letters", dead_letters.get(&owner, id)).await?.ok_or_else(Problem::not_found)?,
    );
    if let DeadLetterId::Event(id) = id {
        view.event = api
            .call_store("dead_letters", api.features.dead_events.get_payload(&owner, id))
            .await?
            .map(DeadEvent::from);
    }
    Ok(Json(view))
}

/// Delete a dead event
///
/// Safe to repeat. Requires a key with `admin`.
#[utoipa::path(
    delete,
    path = "/v1/dead-letters/{id}",
    tag = "dead-letters",
    operation_id = "drop_dead_letter",
    params(("id" = String, Path)),
    responses((status = 204, description = "The dead event was deleted or did not exist."), DeadLetterProblems),
    security(("key" = []))
)]
pub(crate) async fn remove(
    State(api): State<SharedApi>,
    auth: Authorized<CanAdmin>,
    Id(id): Id<DeadLetterId>,
) -> Result<StatusCode, Problem> {
    let DeadLetterId::Event(id) = id else {
        return Err(Problem::new(
            Code::InvalidState,
            "A delivery cannot be deleted. A parked delivery can be resolved instead.",
        ));
    };
    api.call_store("dead_letters", api.features.dead_events.delete(&auth.caller.owner(), id)).await?;
    Ok(StatusCode::NO_CONTENT)
}
