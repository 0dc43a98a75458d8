//! What a recipient can do to messages, besides setting their state.

use axum::Json;
use axum::extract::{Request, State};
use belfry_domain::inbox::MessageState;
use belfry_domain::{Key, UnixMs};
use belfry_inbox::{MAX_PAGE_SIZE, MarkAllRequest, Message};
use belfry_request::fields::FieldProblem;
use belfry_request::instant::rfc3339;
use belfry_request::object::request;
use serde::Serialize;
use serde_json::Value;
use utoipa::ToSchema;

use super::access::InboxAccess;
use super::filters::{self, MAX_LIST_CHARS, MAX_NAME_CHARS};
use super::{Unread, parse_message_id};
use crate::annotations::InboxProblems;
use crate::problem::{Code, Problem};
use crate::repeats::RequestAttempt;
use crate::request::auth::CanSend;
use crate::state::SharedApi;

const SEEN_STATES: &[MessageState] = &[MessageState::Read, MessageState::Archived];
const NOT_IN_INBOX: &str = "is not a message of this inbox";

request! {
    struct InboxMarkAll {
        /// `read` or `archived`.
        state: Option<MessageState> = line()
            .parse(one_of(SEEN_STATES, MessageState::name, "must be read or archived"))
            .required()
            .doc_pattern("^(read|archived)$"),
        /// The newest message to mark: usually the first one that the recipient was shown.
        up_to: Option<Key> = identifier(parse_message_id),
        /// Comma-separated, like `class` and `category`.
        brand: Option<String> = text(MAX_LIST_CHARS),
        class: Option<String> = text(MAX_LIST_CHARS),
        category: Option<String> = text(MAX_LIST_CHARS),
        /// Leaves out the messages that were sent with another `to.app`.
        app: Option<String> = text(MAX_NAME_CHARS),
    }

    struct InboxDeletion {
        ids: Vec<Key> = list(MAX_PAGE_SIZE.into(), identifier(parse_message_id)).required(),
    }

    struct InboxSnooze {
        ids: Vec<Key> = list(MAX_PAGE_SIZE.into(), identifier(parse_message_id)).required(),
        /// A time in the past ends the snooze.
        until: Option<UnixMs> = timestamp().required(),
    }

    struct InboxCompletion {
        id: Option<Key> = identifier(parse_message_id).required(),
        /// The `id` of one of the message's `content.actions`.
        action: Option<String> = text(MAX_NAME_CHARS).required(),
        /// Defaults to `true`.
        completed: Option<bool> = boolean(),
    }
}

#[derive(Serialize, ToSchema)]
pub struct InboxMarkedAll {
    /// Number of unread messages in all of the inbox that the caller can reach.
    pub unread: u32,
    /// `false` if messages remain, which Belfry marks in the background.
    pub done: bool,
}

fn invalid(pointer: &str, detail: &str) -> Problem {
    Problem::invalid(vec![FieldProblem::new(pointer, detail)])
}

fn has_action(message: &Message, id: &str) -> bool {
    let content: Value = serde_json::from_str(&message.payload).unwrap_or_default();
    content["actions"].as_array().is_some_and(|actions| actions.iter().any(|action| action["id"] == id))
}

/// Mark all messages
///
/// Marks the matching messages that are neither archived nor snoozed. The newest 200 are marked before the response.
/// Without `up_to` or an `Idempotency-Key`, a repeat also marks what has arrived since.
#[utoipa::path(
    post,
    path = "/v1/inbox/{recipient}/mark-all",
    tag = "inbox",
    operation_id = "mark_all_inbox",
    params(("recipient" = String, Path, description = "Your ID for the recipient.")),
    request_body = InboxMarkAll,
    responses((status = 200, description = "The request is stored.", body = InboxMarkedAll), InboxProblems),
    security(("key" = []))
)]
pub(crate) async fn mark_all(
    State(api): State<SharedApi>,
    attempt: RequestAttempt,
    access: InboxAccess<CanSend>,
    request: Request,
) -> Result<Json<InboxMarkedAll>, Problem> {
    let mut request = api
        .parse_fields(request, |InboxMarkAll { state, up_to, brand, class, category, app }, _| {
            Some(MarkAllRequest {
                filter: filters::from_lists([brand, class, category], app),
                state: state?,
                up_to,
                scope: access.scope.clone(),
                as_of: None,
            })
        })
        .await?;
    request.filter = access.restrict(request.filter)?;
    let inboxes = &api.deps.inboxes;
    if attempt.has_key() {
        let version = api.call_store("inbox", inboxes.version(&access.recipient_ref)).await?;
        request.as_of = Some(attempt.select(&api, "version", version).await?);
    }
    let update = inboxes.mark_all(&access.recipient_ref, request, &api.features.inbox);
    let result = api.call_store("inbox", update).await?.ok_or_else(|| invalid("/up_to", NOT_IN_INBOX))?;
    Ok(Json(InboxMarkedAll { unread: access.unread(&api, result.unread).await?, done: result.is_finished }))
}

/// Delete messages
///
/// A deleted message counts as seen. Ids that are not in the inbox are ignored. Safe to repeat.
#[utoipa::path(
    post,
    path = "/v1/inbox/{recipient}/delete",
    tag = "inbox",
    operation_id = "delete_inbox_messages",
    params(("recipient" = String, Path, description = "Your ID for the recipient.")),
    request_body = InboxDeletion,
    responses((status = 200, description = "The messages are deleted.", body = Unread), InboxProblems),
    security(("key" = []))
)]
pub(crate) async fn delete(
    State(api): State<SharedApi>,
    access: InboxAccess<CanSend>,
    request: Request,
) -> Result<Json<Unread>, Problem> {
    let ids = api.parse_fields(request, |InboxDeletion { ids }, _| Some(ids)).await?;
    let ids = access.reachable(&api, ids).await?;
    let update = api.deps.inboxes.delete(&access.recipient_ref, &ids, &api.features.inbox);
    Ok(Json(access.unread(&api, api.call_store("inbox", update).await?).await?.into()))
}

/// Snooze messages
///
/// Hides messages until a time before their expiry. They then return to the top of the inbox, unread. A snoozed message
/// counts as seen. Ids that are not in the inbox are ignored. Safe to repeat.
#[utoipa::path(
    post,
    path = "/v1/inbox/{recipient}/snooze",
    tag = "inbox",
    operation_id = "snooze_inbox_messages",
    params(("recipient" = String, Path, description = "Your ID for the recipient.")),
    request_body = InboxSnooze,
    responses((status = 200, description = "The messages are snoozed.", body = Unread), InboxProblems),
    security(("key" = []))
)]
pub(crate) async fn snooze(
    State(api): State<SharedApi>,
    access: InboxAccess<CanSend>,
    request: Request,
) -> Result<Json<Unread>, Problem> {
    let (ids, until) = api.parse_fields(request, |InboxSnooze { ids, until }, _| Some((ids, until?))).await?;
    let ids = access.reachable(&api, ids).await?;
    let inboxes = &api.deps.inboxes;
    let messages = api.call_store("inbox", inboxes.find(&access.recipient_ref, &ids)).await?;
    if let Some(expiry) = messages.iter().map(|message| message.expires_at).min().filter(|expiry| *expiry <= until) {
        return Err(invalid("/until", &format!("must be before {}, when a message expires", rfc3339(expiry))));
    }
    let update = inboxes.snooze(&access.recipient_ref, &ids, until, &api.features.inbox);
    Ok(Json(access.unread(&api, api.call_store("inbox", update).await?).await?.into()))
}

/// Complete an action
///
/// Records whether one of a message's action buttons is done. Completing it marks an unread message as read. While one
/// action is completed, completing another gets 409.
#[utoipa::path(
    post,
    path = "/v1/inbox/{recipient}/complete",
    tag = "inbox",
    operation_id = "complete_inbox_action",
    params(("recipient" = String, Path, description = "Your ID for the recipient.")),
    request_body = InboxCompletion,
    responses((status = 200, description = "The action has the requested state.", body = Unread), InboxProblems),
    security(("key" = []))
)]
pub(crate) async fn complete(
    State(api): State<SharedApi>,
    access: InboxAccess<CanSend>,
    request: Request,
) -> Result<Json<Unread>, Problem> {
    let (id, action, is_completed) = api
        .parse_fields(request, |InboxCompletion { id, action, completed }, _| {
            Some((id?, action?, completed.unwrap_or(true)))
        })
        .await?;
    let inboxes = &api.deps.inboxes;
    let message = api.call_store("inbox", inboxes.find(&access.recipient_ref, &[id])).await?.pop();
    let message = message.filter(|message| access.scope.matches(&message.group));
    if !has_action(&message.ok_or_else(|| invalid("/id", NOT_IN_INBOX))?, &action) {
        return Err(invalid("/action", "is not the id of one of the message's actions"));
    }
    let update = inboxes.set_completed(&access.recipient_ref, id, &action, is_completed, &api.features.inbox);
    let excluded = || Problem::new(Code::InvalidState, "Another `action` of this message is already completed.");
    let unread = api.call_store("inbox", update).await?.ok_or_else(excluded)?;
    Ok(Json(access.unread(&api, unread).await?.into()))
}
