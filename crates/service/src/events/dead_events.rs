//! Events that could not be accepted, stored with the reason until an operator has fixed the cause.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use belfry_core::crypto::vault::Document;
use belfry_core::platform::Platform;
use belfry_core::policy::event_routes::SourceRules;
use belfry_core::ports::clock::MonotonicTime;
use belfry_core::ports::deliveries::Owner;
use belfry_core::ports::documents::DocumentKey;
use belfry_core::ports::events::{MAX_EVENT_BYTES, ReceivedMessage};
use belfry_core::records::Result;
use belfry_domain::{Key, UnixMs, hex};
use serde::{Deserialize, Serialize};

/// How long a dead event is stored. It is shorter than the default deduplication window, so that a redrive does not
/// duplicate the notifications that the event's successful routes already created.
const DEAD_EVENT_RETENTION: Duration = Duration::from_secs(14 * 24 * 3_600);
const SWEEP_INTERVAL: Duration = Duration::from_secs(3_600);
const PAGE_SIZE: u16 = 100;

#[derive(Clone, Serialize, Deserialize)]
pub struct DeadEvent {
    pub id: Key,
    pub source: String,
    pub position: String,
    pub reason: String,
    /// When the event was first dead-lettered.
    #[serde(rename = "at")]
    pub dead_lettered_at: UnixMs,
}

/// The payload of a dead event. Stored separately from its [`DeadEvent`], so that listing reads little.
#[derive(Clone, Serialize, Deserialize)]
pub struct DeadEventPayload {
    pub attributes: BTreeMap<String, String>,
    pub body: String,
    enqueued_at: Option<UnixMs>,
    #[serde(rename = "until")]
    expires_at: UnixMs,
}

impl Document for DeadEvent {
    fn retain_until(&self) -> Option<UnixMs> {
        None
    }
}

impl Document for DeadEventPayload {
    fn retain_until(&self) -> Option<UnixMs> {
        Some(self.expires_at)
    }
}

/// Returns the key of the list that holds an owner's dead events.
fn list_key(owner: &Owner) -> Key {
    owner.definition_key("dead letters", &[])
}

/// Returns the document keys of a dead event and of its payload. They derive from the owner, so that no id can reach
/// another owner's document or a document of another kind.
fn document_keys(owner: &Owner, id: Key) -> (DocumentKey, DocumentKey) {
    let [event_key, payload_key] =
        ["dead letter", "dead event"].map(|kind| owner.definition_key(kind, &[&id.to_string()]));
    (DocumentKey::in_list(list_key(owner), event_key), payload_key.into())
}

#[derive(Clone)]
pub struct DeadEventStore {
    pub(crate) platform: Arc<Platform>,
}

impl DeadEventStore {
    /// Stores an event as a dead letter. Its id derives from the event's bytes, since the event may have no id of its
    /// own, so the same bytes always give one dead letter.
    pub async fn store(&self, owner: &Owner, source: &str, event: &ReceivedMessage, reason: &str) -> Result<()> {
        let attributes = event.attributes.iter().flat_map(|(name, text)| [name.as_bytes(), text.as_bytes()]);
        let hashed_parts: Vec<&[u8]> = attributes.chain([event.body.as_slice()]).collect();
        let (id, now) = (
            owner.definition_key("letter", &[source, &hex(&self.platform.secret.hash(&hashed_parts))]),
            self.platform.clock.now(),
        );
        let (event_key, payload_key) = document_keys(owner, id);
        let new_event = DeadEvent {
            id,
            source: source.into(),
            position: event.position.clone(),
            reason: reason.into(),
            dead_lettered_at: now,
        };
        let upsert = |dead_event: &mut Option<DeadEvent>| {
            let dead_lettered_at = dead_event.as_ref().map_or(now, |existing| existing.dead_lettered_at);
            dead_event
                .insert(DeadEvent { dead_lettered_at, ..new_event.clone() })
                .dead_lettered_at
                .plus(DEAD_EVENT_RETENTION)
        };
        let expires_at = self.platform.vault.update(event_key, upsert).await?;
        // Oversized or non-UTF-8 payloads are not stored: no route could ever accept them.
        let is_within_size_limit = hashed_parts.iter().map(|part| part.len()).sum::<usize>() <= MAX_EVENT_BYTES;
        let (Ok(body), true) = (std::str::from_utf8(&event.body), is_within_size_limit) else { return Ok(()) };
        let payload = DeadEventPayload {
            attributes: event.attributes.clone(),
            body: body.into(),
            enqueued_at: event.enqueued_at,
            expires_at,
        };
        self.platform
            .vault
            .update(payload_key, |stored: &mut Option<DeadEventPayload>| {
                stored.get_or_insert_with(|| payload.clone());
            })
            .await
    }

    /// Returns a page of dead events in a stable order, and the next cursor.
    pub async fn list(&self, owner: &Owner, after: Option<Key>) -> Result<(Vec<DeadEvent>, Option<Key>)> {
        self.platform.vault.list_page(list_key(owner), after, PAGE_SIZE).await
    }

    pub async fn get(&self, owner: &Owner, id: Key) -> Result<Option<DeadEvent>> {
        self.platform.vault.get(document_keys(owner, id).0.key).await
    }

    pub async fn get_payload(&self, owner: &Owner, id: Key) -> Result<Option<DeadEventPayload>> {
        self.platform.vault.get(document_keys(owner, id).1.key).await
    }

    pub async fn delete(&self, owner: &Owner, id: Key) -> Result<()> {
        let (event_key, payload_key) = document_keys(owner, id);
        self.platform.vault.remove(event_key).await?;
        self.platform.vault.remove(payload_key).await
    }

    /// Deletes expired dead events from one page for each owner that has a source. `progress` holds each owner's cursor
    /// and next sweep time.
    pub async fn sweep(&self, progress: &mut BTreeMap<Key, (Option<Key>, MonotonicTime)>) -> Result<()> {
        for SourceRules { owner, .. } in (self.platform.policy)().sources.values() {
            let (cursor, next_sweep_at) = progress.entry(list_key(owner)).or_default();
            if self.platform.clock.monotonic() < *next_sweep_at {
                continue;
            }
            let (page, next_cursor) =
                self.platform.vault.list_readable_page::<DeadEvent>(list_key(owner), *cursor, PAGE_SIZE).await?;
            let expired_events = page
                .iter()
                .filter(|event| self.platform.clock.now().since(event.dead_lettered_at) >= DEAD_EVENT_RETENTION);
            let deletions: Vec<_> = expired_events.map(|event| self.delete(owner, event.id)).collect();
            futures::future::try_join_all(deletions).await?;
            (*cursor, *next_sweep_at) = (
                next_cursor,
                next_cursor.map_or(self.platform.clock.monotonic() + SWEEP_INTERVAL, |_| MonotonicTime::ZERO),
            );
        }
        Ok(())
    }

    /// Restores the event as it was received, together with its source's current rules. Returns `None` if the payload
    /// is not stored or the source is no longer configured.
    pub async fn restore(
        &self,
        owner: &Owner,
        dead_event: &DeadEvent,
    ) -> Result<Option<(ReceivedMessage, SourceRules)>> {
        let payload = self.get_payload(owner, dead_event.id).await?;
        let event = payload.map(|DeadEventPayload { attributes, body, enqueued_at, .. }| ReceivedMessage {
            position: dead_event.position.clone(),
            // Fall back to the time it became a dead letter. An event without any timestamp would never be rejected as
            // too old to deduplicate, so its other routes would send again after their deduplication window.
            enqueued_at: enqueued_at.or(Some(dead_event.dead_lettered_at)),
            attributes,
            body: body.into_bytes(),
            ..ReceivedMessage::default()
        });
        Ok(event.zip(
            (self.platform.policy)()
                .sources
                .get(&dead_event.source)
                .filter(|rules| rules.owner == owner.in_generation(0))
                .map(|rules| SourceRules { accepts_expired: true, ..rules.clone() }),
        ))
    }
}
