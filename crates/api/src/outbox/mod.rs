//! The outbox API: messages that would have been sent, for development and for callers' own tests.

use std::time::Duration;

use axum::Json;
use axum::extract::{Request, State};
use axum::http::Uri;
use belfry_core::message::{Attachment, EmailMessage, Mailbox, RenderedContent};
use belfry_core::ports::api_keys::{ApiKey, KeyPermission};
use belfry_core::ports::deliveries::Owner;
use belfry_core::ports::outbox::{OutboxMessage, SeqRange};
use belfry_core::simulated_failures::SimulatedFailure;
use belfry_domain::{ChannelKind, DeliveryId};
use belfry_request::instant::rfc3339;
use belfry_request::object::request;
use belfry_request::rules::{self, Reader, Rule};
use serde::Serialize;
use utoipa::ToSchema;

use crate::annotations::{BodyProblems, ListProblems, closed_sets};
use crate::paging::{NOT_FROM_ENDPOINT, Pager};
use crate::problem::{Code, Problem};
use crate::request::auth::{Authorized, CanAdmin, CanRead, CanSend};
use crate::request::body::MAX_BODY_BYTES;
use crate::request::query::{QueryParams, decode_cursor, encode_cursor};
use crate::state::{Api, SharedApi};

/// Maximum time that a request may wait for a message, in seconds.
const MAX_WAIT_SECS: u64 = 30;
/// How often a waiting request polls the store.
const POLL_INTERVAL: Duration = Duration::from_millis(50);
pub const LIST_PARAMETERS: &[&str] = &["to", "after", "cursor", "wait", "limit"];
pub const CLEAR_PARAMETERS: &[&str] = &["to"];

type OutboxPager = Pager<u64, 100, 100>;

/// Messages that would have been sent.
#[derive(Debug, Serialize, ToSchema)]
pub struct OutboxMessages {
    /// Newest first.
    pub messages: Vec<OutboxMessageView>,
    /// Present if older messages match too. Send it as `cursor` to continue.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub next_cursor: Option<String>,
}

#[derive(Debug, Serialize, ToSchema)]
#[schema(as = OutboxMessage)]
pub struct OutboxMessageView {
    /// Sequence number that increases with every message. Use it as `after`.
    pub seq: u64,
    #[schema(format = DateTime)]
    pub at: String,
    #[schema(value_type = closed_sets::Channel)]
    pub channel: ChannelKind,
    pub notification: String,
    pub delivery: String,
    /// The same on every copy of one send.
    pub send_key: String,
    pub to: String,
    /// The token that a real channel's payload carries. A device uses it to report that the message was seen.
    pub seen_token: String,
    pub message: MessageView,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub collapse: Option<String>,
}

/// A rendered message.
#[derive(Debug, Serialize, ToSchema)]
#[schema(as = Message)]
#[serde(tag = "kind", rename_all = "snake_case")]
pub enum MessageView {
    Email(Box<EmailView>),
    Sms {
        text: String,
        /// The brand's sender, if it has one.
        #[serde(skip_serializing_if = "Option::is_none")]
        #[schema(nullable = false)]
        from: Option<String>,
    },
    Push {
        payload: String,
    },
    Webhook {
        body: String,
    },
    Chat {
        text: String,
        /// The JSON text of the Block Kit blocks that Slack shows instead of `text`.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        #[schema(nullable = false)]
        blocks: Option<String>,
    },
    Inbox {
        payload: String,
    },
    #[serde(rename = "whatsapp")]
    WhatsApp {
        /// JSON text in the format of `content.whatsapp`.
        payload: String,
    },
}

#[derive(Debug, Serialize, ToSchema)]
#[schema(as = Email)]
pub struct EmailView {
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub from: Option<MailboxView>,
    pub reply_to: Vec<MailboxView>,
    pub to: Vec<MailboxView>,
    pub cc: Vec<MailboxView>,
    pub subject: String,
    pub text: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub html: Option<String>,
    /// Name and value pairs, in order.
    pub headers: Vec<Vec<String>>,
    pub attachments: Vec<AttachmentView>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schema(required = false)]
    pub alternatives: Vec<AlternativeView>,
}

#[derive(Debug, Serialize, ToSchema)]
#[schema(as = SentAlternative)]
pub struct AlternativeView {
    pub content_type: String,
    pub text: String,
}

#[derive(Debug, Serialize, ToSchema)]
#[schema(as = Mailbox)]
pub struct MailboxView {
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub name: Option<String>,
    pub email: String,
}

#[derive(Debug, Serialize, ToSchema)]
#[schema(as = SentAttachment)]
pub struct AttachmentView {
    pub filename: String,
    pub content_type: String,
    pub base64: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub cid: Option<String>,
}

/// The number of deleted messages.
#[derive(Debug, Serialize, ToSchema)]
pub struct Cleared {
    pub deleted: u64,
}

request! {
    /// Fault injection: how many of the outbox's next calls fail in each way. 0 turns a fault off.
    struct Misbehave {
        fail_next: Option<u32> = call_count(),
        time_out_after_accept: Option<u32> = call_count(),
        crash_mid_send: Option<u32> = call_count(),
    }
}

fn call_count<'a>() -> Rule<impl Reader<'a, u32>> {
    rules::integer_in(0..=1000, "must be a number from 0 to 1000")
}

/// The number of upcoming calls that each simulated failure will affect.
#[derive(Debug, Serialize, ToSchema)]
pub struct Misbehaving {
    /// The call fails with a temporary error before anything is stored.
    pub fail_next: u32,
    /// The message is stored, then the response is lost.
    pub time_out_after_accept: u32,
    /// The message is stored, then the worker crashes before recording that.
    pub crash_mid_send: u32,
    /// Whether the configuration allows simulated failures.
    pub misbehave_allowed: bool,
    /// The permissions of the calling key.
    #[schema(value_type = Vec<closed_sets::Permission>)]
    pub may: Vec<KeyPermission>,
}

/// List outbox messages
///
/// With `wait`, responds as soon as there is a matching message, or with an empty list after that many seconds.
#[utoipa::path(
    get,
    path = "/v1/outbox",
    tag = "outbox",
    operation_id = "outbox",
    params(
        (
            "to" = Option<String>,
            Query,
            min_length = 1,
            max_length = 1024,
            description = "Only return messages sent to this address. Case-insensitive."
        ),
        ("after" = Option<u64>, Query, description = "Only return messages after this `seq`."),
        (
            "cursor" = Option<String>,
            Query,
            min_length = 1,
            max_length = 64,
            description = "The `next_cursor` of the previous page."
        ),
        (
            "wait" = Option<u64>,
            Query,
            minimum = 0,
            maximum = 30,
            description = "How long to wait for a matching message, in seconds."
        ),
        (
            "limit" = Option<u16>,
            Query,
            minimum = 1,
            maximum = 100,
            description = "Maximum number of messages to return. Defaults to 100."
        )
    ),
    responses(
        (status = 200, description = "The matching messages, newest first.", body = OutboxMessages),
        ListProblems
    ),
    security(("key" = []))
)]
pub async fn list(
    State(api): State<SharedApi>,
    auth: Authorized<CanRead>,
    uri: Uri,
) -> Result<Json<OutboxMessages>, Problem> {
    let mut params = QueryParams::from_uri(&uri, LIST_PARAMETERS);
    let to = params.bounded_text("to", 1024);
    // The stores hold sequence numbers as signed integers, so the value must fit in an `i64`.
    let after = params
        .parsed("after", "must be a `seq`", |text| text.parse::<u64>().ok().filter(|seq| i64::try_from(*seq).is_ok()));
    let Pager { after: before, limit } = OutboxPager::read(&mut params, NOT_FROM_ENDPOINT, decode_cursor);
    let query = OutboxQuery { owner: auth.caller.owner(), to, after, before, limit };
    let wait_secs = params.parsed("wait", "must be a number of seconds from 0 to 30", |text| {
        text.parse().ok().filter(|wait_secs| *wait_secs <= MAX_WAIT_SECS)
    });
    params.finish()?;
    let deadline = api.deps.clock.monotonic() + Duration::from_secs(wait_secs.unwrap_or(0));
    loop {
        let mut stored_messages = list_outbox(&api, &query).await?;
        let now = api.deps.clock.monotonic();
        if !stored_messages.is_empty() || now >= deadline || api.deps.drain.has_begun() {
            let has_more = stored_messages.len() > usize::from(query.limit);
            stored_messages.truncate(query.limit.into());
            let next_cursor = stored_messages.last().filter(|_| has_more).map(|oldest| encode_cursor(oldest.seq));
            let seen_token = |id| api.features.deliveries.seen_token(id);
            let messages =
                stored_messages.into_iter().map(|message| OutboxMessageView::new(message, seen_token)).collect();
            return Ok(Json(OutboxMessages { messages, next_cursor }));
        }
        tokio::select! {
            biased;
            () = api.deps.drain.begun() => {}
            () = api.deps.clock.sleep_until(deadline.min(now + POLL_INTERVAL)) => {}
        }
    }
}

struct OutboxQuery {
    owner: Owner,
    to: Option<String>,
    after: Option<u64>,
    before: Option<u64>,
    limit: u16,
}

/// Lists the matching messages. Fetches one more than the limit, so that the caller can tell whether there is another
/// page.
async fn list_outbox(api: &Api, query: &OutboxQuery) -> Result<Vec<OutboxMessage>, Problem> {
    let range = SeqRange { after: query.after, before: query.before };
    let list_future = api.deps.outbox.list_range(&query.owner, query.to.as_deref(), range, query.limit + 1);
    api.call_store("outbox.list", list_future).await
}

/// Empty the outbox
///
/// Deletes the messages for one address, or all messages in the key's environment.
#[utoipa::path(
    delete,
    path = "/v1/outbox",
    tag = "outbox",
    operation_id = "clear_outbox",
    params(
        (
            "to" = Option<String>,
            Query,
            min_length = 1,
            max_length = 1024,
            description = "Only delete messages sent to this address."
        )
    ),
    responses((status = 200, description = "The messages were deleted.", body = Cleared), ListProblems),
    security(("key" = []))
)]
pub async fn clear(
    State(api): State<SharedApi>,
    auth: Authorized<CanSend>,
    uri: Uri,
) -> Result<Json<Cleared>, Problem> {
    let mut params = QueryParams::from_uri(&uri, CLEAR_PARAMETERS);
    let to = params.bounded_text("to", 1024);
    params.finish()?;
    let owner = auth.caller.owner();
    let deleted = api.call_store("outbox.clear", api.deps.outbox.clear(&owner, to.as_deref())).await?;
    Ok(Json(Cleared { deleted }))
}

/// Get the outbox's simulated failures
#[utoipa::path(
    get,
    path = "/v1/outbox/misbehaviour",
    tag = "outbox",
    operation_id = "misbehaviour",
    responses(
        (
            status = 200,
            description = "The number of upcoming calls that each simulated failure will affect.",
            body = Misbehaving
        ),
        ListProblems
    ),
    security(("key" = []))
)]
pub async fn get_simulated_failures(State(api): State<SharedApi>, auth: Authorized<CanRead>) -> Json<Misbehaving> {
    Json(simulated_failure_status(&api, &auth.key))
}

/// Simulate failures in the outbox
///
/// Use this to see how failures are handled. Omitted fields stay unchanged.
#[utoipa::path(
    put,
    path = "/v1/outbox/misbehaviour",
    tag = "outbox",
    operation_id = "misbehave",
    request_body = Misbehave,
    responses(
        (
            status = 200,
            description = "The number of upcoming calls that each simulated failure will affect.",
            body = Misbehaving
        ),
        BodyProblems
    ),
    security(("key" = []))
)]
pub async fn set_simulated_failures(
    State(api): State<SharedApi>,
    auth: Authorized<CanAdmin>,
    request: Request,
) -> Result<Json<Misbehaving>, Problem> {
    if !api.deps.simulated_failures_allowed {
        let detail = "Simulated failures are disabled: outbox.fault_injection is off in the configuration.";
        return Err(Problem::new(Code::Forbidden, detail));
    }
    let body = api.json_body(request, MAX_BODY_BYTES).await?;
    let counts = body.parse(|counts: Misbehave, _| Some(counts))?;
    for (failure, call_count) in [
        (SimulatedFailure::FailNext, counts.fail_next),
        (SimulatedFailure::TimeOutAfterAccept, counts.time_out_after_accept),
        (SimulatedFailure::CrashMidSend, counts.crash_mid_send),
    ] {
        if let Some(call_count) = call_count {
            api.deps.simulated_failures.arm(failure, call_count);
        }
    }
    Ok(Json(simulated_failure_status(&api, &auth.key)))
}

fn simulated_failure_status(api: &Api, key: &ApiKey) -> Misbehaving {
    let remaining = |failure| api.deps.simulated_failures.remaining(failure);
    Misbehaving {
        fail_next: remaining(SimulatedFailure::FailNext),
        time_out_after_accept: remaining(SimulatedFailure::TimeOutAfterAccept),
        crash_mid_send: remaining(SimulatedFailure::CrashMidSend),
        misbehave_allowed: api.deps.simulated_failures_allowed,
        may: key.permissions.clone(),
    }
}

impl OutboxMessageView {
    fn new(stored: OutboxMessage, seen_token: impl Fn(DeliveryId) -> String) -> Self {
        Self {
            seen_token: seen_token(stored.delivery),
            seq: stored.seq,
            at: rfc3339(stored.at),
            channel: stored.channel,
            notification: stored.notification.to_string(),
            delivery: stored.delivery.to_string(),
            send_key: stored.send_key,
            to: stored.to,
            message: stored.message.into(),
            collapse: stored.collapse,
        }
    }
}

impl From<RenderedContent> for MessageView {
    fn from(message: RenderedContent) -> Self {
        match message {
            RenderedContent::Email(email) => Self::Email(Box::new((*email).into())),
            RenderedContent::Sms { text, from } => Self::Sms { text, from },
            RenderedContent::Push { payload, .. } => Self::Push { payload },
            RenderedContent::Webhook { body } => Self::Webhook { body },
            RenderedContent::Chat { text, blocks } => Self::Chat { text, blocks },
            RenderedContent::Inbox { payload, .. } => Self::Inbox { payload },
            RenderedContent::WhatsApp { payload } => Self::WhatsApp { payload },
        }
    }
}

impl From<EmailMessage> for EmailView {
    fn from(email: EmailMessage) -> Self {
        let to_views = |mailboxes: Vec<Mailbox>| mailboxes.into_iter().map(MailboxView::from).collect();
        Self {
            from: email.from.map(MailboxView::from),
            reply_to: to_views(email.reply_to),
            to: to_views(email.to),
            cc: to_views(email.cc),
            subject: email.subject,
            text: email.text,
            html: email.html,
            headers: email
                .headers
                .into_iter()
                .chain(email.raw_headers)
                .map(|(name, value)| vec![name, value])
                .collect(),
            attachments: email.attachments.into_iter().map(AttachmentView::from).collect(),
            alternatives: email
                .alternatives
                .into_iter()
                .map(|part| AlternativeView { content_type: part.content_type, text: part.text })
                .collect(),
        }
    }
}

impl From<Mailbox> for MailboxView {
    fn from(mailbox: Mailbox) -> Self {
        Self { name: mailbox.name, email: mailbox.email.0 }
    }
}

impl From<Attachment> for AttachmentView {
    fn from(attachment: Attachment) -> Self {
        Self {
            filename: attachment.filename,
            content_type: attachment.content_type,
            base64: attachment.base64,
            cid: attachment.cid,
        }
    }
}
