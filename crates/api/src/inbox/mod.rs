//! In-app inbox endpoints, accessible with an API key or with a recipient's own token.

mod access;
pub(crate) mod budget;
mod stream;

use std::time::Duration;

use axum::Json;
use axum::extract::{Request, State};
use axum::http::{StatusCode, Uri, header};
use axum::response::{IntoResponse, Response};
use belfry_core::inbox::InboxMessageContent;
use belfry_core::ports::preferences::RecipientRef;
use belfry_domain::Key;
use belfry_domain::inbox::{InboxEntry, MAX_INBOX_MESSAGES, MessageState};
use belfry_service::recipients::tokens::DEFAULT_TOKEN_LIFETIME;
use belfry_service::request::instant::rfc3339;
use belfry_service::request::object::request;
use serde::Serialize;
use serde_json::value::RawValue;
use utoipa::ToSchema;

use self::access::InboxAccess;
use crate::notifications::Id;
use crate::openapi::{InboxProblems, closed_sets};
use crate::paging::{NOT_FROM_PAGE, NextPage};
use crate::problem::Problem;
use crate::recipients::token::token_lifetime;
use crate::request::auth::{Authorized, CanReadOrSend, CanSend};
use crate::request::query::{self, QueryParams};
use crate::routes::{Routes, routes};
use crate::state::SharedApi;

pub(super) use self::stream::InboxWatchers;

pub(super) const LIST_ROUTE: &str = "/v1/inbox/{recipient}";
pub(super) const STATE_ROUTE: &str = "/v1/inbox/{recipient}/state";
pub(super) const STREAM_ROUTE: &str = "/v1/inbox/{recipient}/stream";
pub(super) const FILTERS: &[&str] = &["state", "limit", "cursor"];
const INVALID_STATE_MESSAGE: &str = "must be unread, read or archived";

pub(super) fn routes() -> Routes {
    routes![list, clear, mark_messages, token, stream::stream_events]
}

/// Serves the notification bell widget's script, which any page may load.
pub(super) async fn serve_widget_script() -> Response {
    let headers = [
        (header::CONTENT_TYPE, "text/javascript; charset=utf-8"),
        (header::CACHE_CONTROL, "max-age=3600"),
        (header::ACCESS_CONTROL_ALLOW_ORIGIN, "*"),
    ];
    (headers, include_str!("../../../../dashboard/inbox.js")).into_response()
}

#[derive(Serialize, ToSchema)]
pub struct InboxMessage {
    pub id: String,
    pub notification: String,
    pub class: String,
    #[schema(value_type = closed_sets::InboxState)]
    pub state: MessageState,
    /// When the message arrived in the inbox.
    #[schema(format = DateTime)]
    pub created_at: String,
    /// The same fields as a push notification: `title`, `body`, `link`, `data` and so on.
    #[schema(value_type = Object)]
    pub content: Box<RawValue>,
}

impl From<(InboxEntry, InboxMessageContent)> for InboxMessage {
    fn from((entry, message): (InboxEntry, InboxMessageContent)) -> Self {
        Self {
            id: entry.id.to_string(),
            notification: message.notification.to_string(),
            class: message.class,
            state: entry.state,
            created_at: rfc3339(message.created_at),
            content: RawValue::from_string(message.payload).unwrap_or_default(),
        }
    }
}

#[derive(Serialize, ToSchema)]
pub struct InboxPage {
    pub data: Vec<InboxMessage>,
    #[serde(flatten)]
    #[schema(inline)]
    pub next: NextPage,
    /// Number of unread messages in the whole inbox.
    pub unread: usize,
    /// Pass this as `Last-Event-ID` to the stream to receive every change after this page.
    pub last_event_id: String,
}

#[derive(Serialize, ToSchema)]
pub struct Unread {
    pub unread: usize,
}

request! {
    struct InboxMark {
        ids: Vec<Key> = list(MAX_INBOX_MESSAGES, identifier(parse_message_id)).required(),
        state: Option<MessageState> = line()
            .parse(one_of(MessageState::ALL, MessageState::name, INVALID_STATE_MESSAGE))
            .required()
            .doc_as::<closed_sets::InboxState>(),
    }

    struct NewInboxToken {
        /// The token's lifetime, from `1s` to `1h`. Defaults to `15m`.
        lasts: Option<Duration> = token_lifetime(),
    }
}

fn parse_message_id(text: &str) -> Result<Key, &'static str> {
    text.parse().or(Err("must be a message id: 24 hex digits"))
}

#[derive(Serialize, ToSchema)]
pub struct InboxToken {
    pub recipient: String,
    /// Send it as `Authorization: Bearer`, never in a URL.
    pub token: String,
    #[schema(format = DateTime)]
    pub expires_at: String,
}

/// List inbox messages
///
/// Newest first. Without `state`, lists all messages that are not archived.
#[utoipa::path(
    get,
    path = "/v1/inbox/{recipient}",
    tag = "inbox",
    operation_id = "inbox",
    params(
        ("recipient" = String, Path, description = "Your ID for the recipient."),
        ("state" = Option<closed_sets::InboxState>, Query),
        ("limit" = Option<u16>, Query, minimum = 1, maximum = 200, description = "Page size. Defaults to 50."),
        ("cursor" = Option<String>, Query)
    ),
    responses((status = 200, description = "A page of inbox messages.", body = InboxPage), InboxProblems),
    security(("key" = []))
)]
async fn list(
    State(api): State<SharedApi>,
    access: InboxAccess<CanReadOrSend>,
    uri: Uri,
) -> Result<Json<InboxPage>, Problem> {
    let mut params = QueryParams::from_uri(&uri, FILTERS);
    let state = params.parsed("state", INVALID_STATE_MESSAGE, |text| text.parse::<MessageState>().ok());
    let limit = params.parsed("limit", "must be from 1 to 200", |text| {
        text.parse().ok().filter(|count| (1..=MAX_INBOX_MESSAGES).contains(count))
    });
    let before_version = params.parsed("cursor", NOT_FROM_PAGE, query::decode_cursor);
    params.finish()?;
    let (inbox, now) =
        (api.call_store("inbox", api.services.inbox.load(&access.recipient_ref)).await?, api.deps.clock.now());
    let matches_state =
        |entry: &InboxEntry| state.map_or(entry.state != MessageState::Archived, |state| entry.state == state);
    let mut entries: Vec<_> = inbox
        .entries(now)
        .filter(|entry| {
            matches_state(entry) && before_version.is_none_or(|before_version| entry.added_version < before_version)
        })
        .collect();
    let limit = limit.unwrap_or(50);
    let has_more = entries.len() > limit;
    entries.truncate(limit);
    let next_cursor =
        entries.last().filter(|_| has_more).map(|last_entry| query::encode_cursor(last_entry.added_version));
    let data =
        api.call_store("inbox", api.services.inbox.load_messages(entries)).await?.into_iter().map(Into::into).collect();
    Ok(Json(InboxPage {
        data,
        next: NextPage::new(next_cursor),
        unread: inbox.unread_count(now),
        last_event_id: inbox.version.to_string(),
    }))
}

/// Mark messages
///
/// A message marked `read` or `archived` permanently counts as seen. Ids that are not in the inbox are ignored. Safe to
/// repeat.
#[utoipa::path(
    put,
    path = "/v1/inbox/{recipient}/state",
    tag = "inbox",
    operation_id = "mark_inbox",
    params(("recipient" = String, Path, description = "Your ID for the recipient.")),
    request_body = InboxMark,
    responses((status = 200, description = "The messages now have the requested state.", body = Unread), InboxProblems),
    security(("key" = []))
)]
async fn mark_messages(
    State(api): State<SharedApi>,
    access: InboxAccess<CanSend>,
    request: Request,
) -> Result<Json<Unread>, Problem> {
    let (ids, state) = api.parse_fields(request, |InboxMark { ids, state }, _| Some((ids, state?))).await?;
    Ok(Json(Unread {
        unread: api.call_store("inbox", api.services.inbox.mark_messages(&access.recipient_ref, &ids, state)).await?,
    }))
}

/// Empty an inbox
///
/// For API keys only.
#[utoipa::path(
    delete,
    path = "/v1/inbox/{recipient}",
    tag = "inbox",
    operation_id = "empty_inbox",
    params(("recipient" = String, Path, description = "Your ID for the recipient.")),
    responses((status = 204, description = "The inbox was emptied."), InboxProblems),
    security(("key" = []))
)]
async fn clear(
    State(api): State<SharedApi>,
    auth: Authorized<CanSend>,
    Id(recipient): Id<String>,
) -> Result<StatusCode, Problem> {
    api.call_store("inbox", api.services.inbox.clear(&RecipientRef { owner: auth.caller.owner(), recipient })).await?;
    Ok(StatusCode::NO_CONTENT)
}

/// Create an inbox token
///
/// For API keys only. With the token, a browser or app can read, stream and mark this one inbox until the token
/// expires. `POST /v1/recipients/{id}/token` creates tokens that can also cover preferences and topics.
#[utoipa::path(
    post,
    path = "/v1/inbox/{recipient}/token",
    tag = "inbox",
    operation_id = "inbox_token",
    params(("recipient" = String, Path, description = "Your ID for the recipient.")),
    request_body = Option<NewInboxToken>,
    responses((status = 200, description = "The inbox token.", body = InboxToken), InboxProblems),
    security(("key" = []))
)]
async fn token(
    State(api): State<SharedApi>,
    auth: Authorized<CanSend>,
    Id(recipient): Id<String>,
    request: Request,
) -> Result<Json<InboxToken>, Problem> {
    let lifetime =
        api.parse_fields(request, |NewInboxToken { lasts }, _| lasts.or(Some(DEFAULT_TOKEN_LIFETIME))).await?;
    let expires_at = api.deps.clock.now().plus(lifetime);
    let recipient_ref = RecipientRef { owner: auth.caller.owner(), recipient };
    let token = api.services.recipient_tokens.issue_for_inbox(&recipient_ref, expires_at);
    Ok(Json(InboxToken { recipient: recipient_ref.recipient, token, expires_at: rfc3339(expires_at) }))
}
