//! Streams an inbox as server-sent events. Every event is read from the store, so any node can resume a stream. One
//! poll, shared by all streams on a node, detects which inboxes have changed.

use std::collections::HashMap;
use std::convert::Infallible;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use axum::Extension;
use axum::extract::State;
use axum::http::HeaderMap;
use axum::response::sse::{Event, KeepAlive, Sse};
use axum::response::{IntoResponse, Response};
use belfry_core::ports::clock::MonotonicTime;
use belfry_domain::Key;
use futures::{StreamExt, stream};
use tokio::sync::watch;

use super::access::InboxAccess;
use super::budget::StreamPermit;
use super::{InboxMessage, Unread};
use crate::openapi::InboxProblems;
use crate::problem::{Code, Problem};
use crate::request::auth::CanReadOrSend;
use crate::server::slots::CountedAsStream;
use crate::state::SharedApi;

const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// The inboxes that have open streams on this node.
#[derive(Default)]
pub(crate) struct InboxWatchers(Mutex<WatchState>);

#[derive(Default)]
struct WatchState {
    /// The latest change stamp of each inbox: a few bytes that change whenever the inbox does. `None` before the first
    /// poll.
    stamp_senders: HashMap<Key, watch::Sender<Option<Vec<u8>>>>,
    next_poll_at: MonotonicTime,
}

impl InboxWatchers {
    fn lock_state(&self) -> MutexGuard<'_, WatchState> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Subscribes to an inbox's change stamp.
    fn subscribe(&self, inbox: Key) -> watch::Receiver<Option<Vec<u8>>> {
        let stamp_senders = &mut self.lock_state().stamp_senders;
        // Polls remove closed entries too, but only while a stream stays open.
        if stamp_senders.len() == stamp_senders.capacity() {
            stamp_senders.retain(|_, stamp_sender| !stamp_sender.is_closed());
        }
        stamp_senders.entry(inbox).or_default().subscribe()
    }

    /// Polls all watched inboxes if a poll is due. The first stream to call this polls for all streams.
    async fn poll_changes(&self, api: &SharedApi) {
        let inboxes: Vec<Key> = {
            let (mut state, now) = (self.lock_state(), api.deps.clock.monotonic());
            if now < state.next_poll_at {
                return;
            }
            state.next_poll_at = now + POLL_INTERVAL;
            state.stamp_senders.retain(|_, stamp_sender| !stamp_sender.is_closed());
            state.stamp_senders.keys().copied().collect()
        };
        let results = api.services.inbox.change_stamps(inboxes.clone()).await;
        let state = self.lock_state();
        for (inbox, result) in inboxes.iter().zip(results) {
            // If a read fails, a later poll detects the change.
            if let (Some(stamp_sender), Ok(latest_stamp)) = (state.stamp_senders.get(inbox), result) {
                stamp_sender.send_if_modified(|last_stamp| last_stamp.replace(latest_stamp) != *last_stamp);
            }
        }
    }
}

struct InboxStream {
    api: SharedApi,
    access: InboxAccess<CanReadOrSend>,
    stamp_receiver: watch::Receiver<Option<Vec<u8>>>,
    /// The inbox version that the client has seen. `None` if the client sent none; the stream then starts at the
    /// current version.
    version: Option<u64>,
    unread_count: Option<usize>,
    _permit: StreamPermit,
}

impl InboxStream {
    /// Returns the events for all changes since `self.version`, and advances that version.
    async fn load_events(&mut self) -> Result<Vec<Event>, Problem> {
        let (api, service) = (&self.api, &self.api.services.inbox);
        let (inbox, now) =
            (api.call_store("inbox", service.load(&self.access.recipient_ref)).await?, api.deps.clock.now());
        let changed_entries = inbox.changed_since(self.version.unwrap_or(inbox.version), now);
        let messages = api.call_store("inbox", service.load_messages(changed_entries)).await?;
        let new_event = |name, version: u64| Event::default().event(name).id(version.to_string());
        let mut events: Vec<_> = messages
            .into_iter()
            .map(|message| new_event("message", message.0.changed_version).json_data(InboxMessage::from(message)))
            .collect();
        let unread_count = inbox.unread_count(now);
        if (self.version, self.unread_count) != (Some(inbox.version), Some(unread_count)) {
            events.push(new_event("unread", inbox.version).json_data(Unread { unread: unread_count }));
        }
        (self.version, self.unread_count) = (Some(inbox.version), Some(unread_count));
        events
            .into_iter()
            .collect::<Result<_, _>>()
            .map_err(|_| Problem::new(Code::Internal, "An event could not be serialized."))
    }

    /// Waits for the next events. Returns `None` when the stream ends or the store is unavailable; the client then
    /// reconnects with its last event id.
    async fn next_events(mut self) -> Option<(Vec<Event>, Self)> {
        let api = self.api.clone();
        while api.deps.clock.now() < self.access.expires_at {
            let next_poll_at = api.inbox_watchers.lock_state().next_poll_at;
            tokio::select! {
                biased;
                () = api.deps.drain.begun() => break,
                _ = self.stamp_receiver.changed() => return Some((self.load_events().await.ok()?, self)),
                () = api.deps.clock.sleep_until(next_poll_at) => api.inbox_watchers.poll_changes(&api).await,
            }
        }
        None
    }
}

/// Stream an inbox
///
/// Sends server-sent events: a `message` event with the current state of each message that arrived or changed since
/// `Last-Event-ID`, then an `unread` event. The stream ends when its token expires, or after 15 minutes with an API
/// key. You can reconnect to any node.
#[utoipa::path(
    get,
    path = "/v1/inbox/{recipient}/stream",
    tag = "inbox",
    operation_id = "follow_inbox",
    params(
        ("recipient" = String, Path, description = "Your ID for the recipient."),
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
pub(super) async fn stream_events(
    State(api): State<SharedApi>,
    access: InboxAccess<CanReadOrSend>,
    headers: HeaderMap,
) -> Result<Response, Problem> {
    let invalid_id_problem =
        || Problem::new(Code::BadParameter, "Last-Event-ID must be the id of an event, or a list's last_event_id.");
    let version = headers
        .get("last-event-id")
        .map(|id| id.to_str().ok().and_then(|id| id.parse().ok()).ok_or_else(invalid_id_problem))
        .transpose()?;
    let inbox = access.recipient_ref.inbox_key();
    let permit = api
        .stream_budget
        .acquire(&access.recipient_ref.owner.tenant, inbox)
        .map_err(|detail| Problem::new(Code::Busy, detail))?;
    let stamp_receiver = api.inbox_watchers.subscribe(inbox);
    let mut inbox_stream = InboxStream { api, access, stamp_receiver, version, unread_count: None, _permit: permit };
    let initial_events = inbox_stream.load_events().await?;
    let events = stream::iter([initial_events])
        .chain(stream::unfold(inbox_stream, InboxStream::next_events))
        .flat_map(stream::iter);
    let events = Sse::new(events.map(Ok::<_, Infallible>)).keep_alive(KeepAlive::default());
    // Without this header, nginx delays events until its buffer is full.
    Ok(([("x-accel-buffering", "no")], Extension(CountedAsStream), events).into_response())
}
