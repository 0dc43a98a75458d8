//! In-app inbox endpoints, accessible with an API key or with a recipient's own token.

mod access;
pub(crate) mod actions;
pub(crate) mod filters;
pub(crate) mod stream;
pub(crate) mod withdrawal;

use axum::Json;
use axum::extract::{Request, State};
use axum::http::{StatusCode, Uri, header};
use axum::response::{IntoResponse, Response};
use belfry_core::ports::preferences::RecipientRef;
use belfry_domain::Key;
use belfry_domain::inbox::MessageState;
use belfry_inbox::{Folder, MAX_PAGE_SIZE, Message, PageQuery};
use belfry_request::instant::rfc3339;
use belfry_request::object::request;
use serde::Serialize;
use serde_json::value::RawValue;
use utoipa::ToSchema;

use self::access::InboxAccess;
use crate::annotations::{InboxProblems, closed_sets};
use crate::paging::{NOT_FROM_PAGE, NextPage};
use crate::problem::Problem;
use crate::repeats::RequestAttempt;
use crate::request::auth::{Authorized, CanReadOrSend, CanSend};
use crate::request::path::Id;
use crate::request::query::{self, QueryParams};
use crate::state::SharedApi;

pub(super) const LIST_ROUTE: &str = "/v1/inbox/{recipient}";
pub(super) const STATE_ROUTE: &str = "/v1/inbox/{recipient}/state";
pub(super) const STREAM_ROUTE: &str = "/v1/inbox/{recipient}/stream";
pub(super) const COUNTS_ROUTE: &str = "/v1/inbox/{recipient}/counts";
pub(super) const ACTION_ROUTES: [&str; 4] = [
    "/v1/inbox/{recipient}/mark-all",
    "/v1/inbox/{recipient}/delete",
    "/v1/inbox/{recipient}/snooze",
    "/v1/inbox/{recipient}/complete",
];
pub(super) const FILTERS: &[&str] = &["state", "limit", "cursor", "snoozed", "brand", "app", "class", "category"];
pub(super) const GROUP_FILTERS: &[&str] = &["brand", "app", "class", "category"];
pub(super) const STREAM_FILTERS: &[&str] = &["brand", "app"];
const INVALID_STATE_MESSAGE: &str = "must be unread, read or archived";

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
    /// The message's category, or else its class.
    pub category: String,
    /// `default` for a message without a brand. Absent if the brand is unknown, as for messages from version 0.2.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub brand: Option<String>,
    #[schema(value_type = closed_sets::InboxState)]
    pub state: MessageState,
    /// When the message arrived in the inbox.
    #[schema(format = DateTime)]
    pub created_at: String,
    /// The same fields as a push notification: `title`, `body`, `link`, `data` and so on.
    #[schema(value_type = Object)]
    pub content: Box<RawValue>,
    /// When a snoozed message returns.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(format = DateTime, nullable = false)]
    pub snoozed_until: Option<String>,
    /// The ids of the completed `content.actions`. Absent if there are none.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schema(required = false)]
    pub completed_actions: Vec<String>,
    /// The trigger's actor, if they had a name or an avatar. After a batch, that of the last item.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub actor: Option<InboxActor>,
}

#[derive(Serialize, ToSchema)]
pub struct InboxActor {
    pub id: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub name: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub avatar_url: Option<String>,
}

impl From<Message> for InboxMessage {
    fn from(message: Message) -> Self {
        Self {
            id: message.id.to_string(),
            notification: message.notification.to_string(),
            category: message.group.category().to_owned(),
            class: message.group.class,
            brand: message.group.brand,
            state: message.state,
            actor: message.actor.map(|actor| InboxActor {
                id: actor.id,
                name: actor.name,
                avatar_url: actor.avatar_url,
            }),
            snoozed_until: message.snoozed_until.map(rfc3339),
            completed_actions: Vec::from_iter(message.completed_actions),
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
    /// Number of unread messages that match `brand`, `app`, `class` and `category`, without snoozed ones.
    pub unread: usize,
    /// Pass this as `Last-Event-ID` to the stream to receive every change after this page.
    pub last_event_id: String,
}

#[derive(Serialize, ToSchema)]
pub struct Unread {
    pub unread: usize,
}

impl From<u32> for Unread {
    fn from(count: u32) -> Self {
        Self { unread: count as usize }
    }
}

request! {
    struct InboxMark {
        ids: Vec<Key> = list(MAX_PAGE_SIZE.into(), identifier(parse_message_id)).required(),
        state: Option<MessageState> = line()
            .parse(one_of(MessageState::ALL, MessageState::name, INVALID_STATE_MESSAGE))
            .required()
            .doc_as::<closed_sets::InboxState>(),
    }
}

fn parse_message_id(text: &str) -> Result<Key, &'static str> {
    text.parse().or(Err("must be a message id: 24 hex digits"))
}

/// List inbox messages
///
/// Newest first. Without `state`, lists all messages that are neither archived nor snoozed.
#[utoipa::path(
    get,
    path = "/v1/inbox/{recipient}",
    tag = "inbox",
    operation_id = "inbox",
    params(
        ("recipient" = String, Path, description = "Your ID for the recipient."),
        ("state" = Option<closed_sets::InboxState>, Query),
        ("limit" = Option<u16>, Query, minimum = 1, maximum = 200, description = "Page size. Defaults to 50."),
        ("cursor" = Option<String>, Query),
        ("snoozed" = Option<bool>, Query, description = "Lists the snoozed messages instead. Not with `state`."),
        ("brand" = Option<String>, Query, description = "Comma-separated ids; `default` for messages without one."),
        ("app" = Option<String>, Query, description = "Leaves out the messages that were sent with another `to.app`."),
        ("class" = Option<String>, Query, description = "Comma-separated names."),
        ("category" = Option<String>, Query, description = "Comma-separated names.")
    ),
    responses((status = 200, description = "A page of inbox messages.", body = InboxPage), InboxProblems),
    security(("key" = []))
)]
pub(crate) async fn list(
    State(api): State<SharedApi>,
    access: InboxAccess<CanReadOrSend>,
    uri: Uri,
) -> Result<Json<InboxPage>, Problem> {
    let mut params = QueryParams::from_uri(&uri, FILTERS);
    let state = params.parsed("state", INVALID_STATE_MESSAGE, |text| text.parse::<MessageState>().ok());
    let limit = params.parsed("limit", "must be from 1 to 200", |text| {
        text.parse().ok().filter(|count| (1..=MAX_PAGE_SIZE).contains(count))
    });
    let cursor = params.parsed("cursor", NOT_FROM_PAGE, query::decode_cursor);
    let is_snoozed = params.parsed("snoozed", "must be true or false", |text| text.parse().ok()).unwrap_or(false);
    if is_snoozed && state.is_some() {
        params.add_problem("state", "cannot be combined with snoozed=true");
    }
    let filter = access.restrict(filters::read(&mut params))?;
    params.finish()?;
    let folders = match state {
        Some(state) => vec![state.into()],
        None if is_snoozed => vec![Folder::Snoozed],
        None => vec![Folder::Unread, Folder::Read],
    };
    let page_query = PageQuery { filter, folders, cursor, limit: limit.unwrap_or(50) };
    let page = api.call_store("inbox", api.deps.inboxes.page(&access.recipient_ref, &page_query)).await?;
    Ok(Json(InboxPage {
        data: page.messages.into_iter().map(Into::into).collect(),
        next: NextPage::new(page.next_cursor.map(query::encode_cursor)),
        unread: page.unread as usize,
        last_event_id: page.version.to_string(),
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
pub(crate) async fn mark_messages(
    State(api): State<SharedApi>,
    access: InboxAccess<CanSend>,
    request: Request,
) -> Result<Json<Unread>, Problem> {
    let (ids, state) = api.parse_fields(request, |InboxMark { ids, state }, _| Some((ids, state?))).await?;
    let ids = access.reachable(&api, ids).await?;
    let update = api.deps.inboxes.set_state(&access.recipient_ref, &ids, state, &api.features.inbox);
    Ok(Json(access.unread(&api, api.call_store("inbox", update).await?).await?.into()))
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
pub(crate) async fn clear(
    State(api): State<SharedApi>,
    attempt: RequestAttempt,
    auth: Authorized<CanSend>,
    Id(recipient): Id<String>,
) -> Result<StatusCode, Problem> {
    let recipient = RecipientRef { owner: auth.caller.owner(), recipient };
    let until = attempt.select(&api, "until", api.deps.clock.now()).await?;
    if attempt.is_repeat() {
        api.call_store("inbox", api.deps.inboxes.repeat_clear(&recipient, until)).await?;
    } else {
        api.call_store("inbox", api.deps.inboxes.clear(&recipient)).await?;
    }
    Ok(StatusCode::NO_CONTENT)
}
