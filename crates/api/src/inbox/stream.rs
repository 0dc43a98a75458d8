//! Streams an inbox as server-sent events. Every event is read from the store, so any node can resume a stream.

use std::convert::Infallible;
use std::time::Duration;

use axum::Extension;
use axum::extract::State;
use axum::http::{HeaderMap, Uri};
use axum::response::sse::{Event, Sse};
use axum::response::{IntoResponse, Response};
use belfry_inbox::{Event as InboxEvent, Filter, StreamPosition, Watch};
use futures::{StreamExt, stream};
use serde_json::json;

use super::access::InboxAccess;
use super::{InboxMessage, STREAM_FILTERS, Unread, filters};
use crate::annotations::InboxProblems;
use crate::connection_slots::CountedAsStream;
use crate::problem::{Code, Problem};
use crate::request::auth::CanReadOrSend;
use crate::request::query::QueryParams;
use crate::state::SharedApi;
use crate::state::stream_budget::StreamPermit;

/// Clients reconnect after 45 seconds of silence, and some proxies give up after 30.
const KEEP_ALIVE_SECS: u64 = 25;

struct InboxStream {
    api: SharedApi,
    access: InboxAccess<CanReadOrSend>,
    filter: Filter,
    watch: Watch,
    /// What the client has seen. `None` if the client sent no event id; the stream then starts at the current version.
    position: Option<StreamPosition>,
    unread_count: Option<u32>,
    _permit: StreamPermit,
}

impl InboxStream {
    fn version(&self) -> u64 {
        self.position.map_or(0, |position| position.version)
    }

    /// Returns the events for all changes since `self.position`, and advances that position.
    async fn load_events(&mut self) -> Result<Vec<Event>, Problem> {
        let api = &self.api;
        let recipient = &self.access.recipient_ref;
        let changes = api.call_store("inbox", api.deps.inboxes.changes(recipient, self.position, &self.filter)).await?;
        let new_event = |name, version: u64| Event::default().event(name).id(version.to_string());
        let mut events = Vec::from_iter(changes.is_reset.then(|| Event::default().event("reset").json_data(json!({}))));
        events.extend(changes.events.into_iter().map(|(version, event)| match event {
            InboxEvent::Message(message) => new_event("message", version).json_data(InboxMessage::from(*message)),
            InboxEvent::Removed { id, reason } => {
                new_event("removed", version).json_data(json!({"id": id, "reason": reason}))
            }
        }));
        let version = changes.position.version;
        // A new version alone would reveal that another brand's message has changed.
        let has_advanced = self.filter.selects_all() && self.version() != version;
        if !events.is_empty() || has_advanced || self.unread_count != Some(changes.unread) {
            events.push(new_event("unread", version).json_data(Unread::from(changes.unread)));
        }
        self.position = Some(changes.position);
        self.unread_count = Some(changes.unread);
        events
            .into_iter()
            .collect::<Result<_, _>>()
            .map_err(|_| Problem::new(Code::Internal, "An event could not be serialized."))
    }

    /// Returns `None` if the stream's test environment has been reset, so that the client reconnects to its new inbox.
    async fn check_generation(&self) -> Option<()> {
        let owner = &self.access.recipient_ref.owner;
        (self.api.current_owner(owner.clone()).await.ok()? == *owner).then_some(())
    }

    /// Waits for the next events or keep-alive comment. Returns `None` when the stream ends or the store is unavailable;
    /// the client then reconnects with its last event id.
    async fn next_events(mut self) -> Option<(Vec<Event>, Self)> {
        let api = self.api.clone();
        let clock = &api.deps.clock;
        // Streams share whole seconds, so that their timers fire together.
        let keep_alive_at = Duration::from_secs(clock.monotonic().as_secs() + KEEP_ALIVE_SECS);
        while clock.now() < self.access.expires_at {
            let wake_at = keep_alive_at.min(clock.monotonic() + self.access.expires_at.since(clock.now()));
            tokio::select! {
                biased;
                () = api.deps.drain.begun() => break,
                () = clock.sleep_until(wake_at) => {
                    Box::pin(self.check_generation()).await?;
                    return Some((vec![Event::default().comment("")], self));
                }
                () = self.watch.changed(self.version()) => {}
            }
            Box::pin(self.check_generation()).await?;
            let events = Box::pin(self.load_events()).await.ok()?;
            if !events.is_empty() {
                return Some((events, self));
            }
        }
        None
    }
}

/// Stream an inbox
///
/// Sends server-sent events for what has changed since `Last-Event-ID`: a `message` event with the current state of each
/// new or changed message, and a `removed` event with the `id` and `reason` of each one that is gone or snoozed, then an
/// `unread` event. A `reset` event means that changes may be missing, so list the inbox again. The stream ends when its
/// token expires, or after 15 minutes with an API key. You can reconnect to any node.
#[utoipa::path(
    get,
    path = "/v1/inbox/{recipient}/stream",
    tag = "inbox",
    operation_id = "follow_inbox",
    params(
        ("recipient" = String, Path, description = "Your ID for the recipient."),
        ("brand" = Option<String>, Query, description = "Comma-separated ids; `default` for messages without one."),
        ("app" = Option<String>, Query, description = "Leaves out the messages that were sent with another `to.app`."),
        (
            "Last-Event-ID" = Option<String>,
            Header,
            description = "Where to resume: the ID of an event, or the `last_event_id` of a list response."
        )
    ),
    responses(
        (
            status = 200,
            description = "A stream of server-sent events.",
            body = String,
            content_type = "text/event-stream"
        ),
        InboxProblems
    ),
    security(("key" = []))
)]
pub(crate) async fn stream_events(
    State(api): State<SharedApi>,
    access: InboxAccess<CanReadOrSend>,
    uri: Uri,
    headers: HeaderMap,
) -> Result<Response, Problem> {
    let mut params = QueryParams::from_uri(&uri, STREAM_FILTERS);
    let filter = access.restrict(filters::read(&mut params))?;
    params.finish()?;
    let invalid_id_problem =
        || Problem::new(Code::BadParameter, "Last-Event-ID must be the id of an event, or a list's last_event_id.");
    let version: Option<u64> = headers
        .get("last-event-id")
        .map(|id| id.to_str().ok().and_then(|id| id.parse().ok()).ok_or_else(invalid_id_problem))
        .transpose()?;
    let inbox = access.recipient_ref.inbox_key();
    let permit = api
        .stream_budget
        .acquire(&access.recipient_ref.owner.tenant, inbox)
        .map_err(|detail| Problem::new(Code::Busy, detail))?;
    let watch = api.deps.inboxes.watch(inbox);
    let position = version.map(Into::into);
    let mut inbox_stream = InboxStream { api, access, filter, watch, position, unread_count: None, _permit: permit };
    let initial_events = inbox_stream.load_events().await?;
    let events = stream::iter([initial_events])
        .chain(stream::unfold(inbox_stream, InboxStream::next_events))
        .flat_map(stream::iter);
    let events = Sse::new(events.map(Ok::<_, Infallible>));
    // Without this header, nginx delays events until its buffer is full.
    Ok(([("x-accel-buffering", "no")], Extension(CountedAsStream), events).into_response())
}
