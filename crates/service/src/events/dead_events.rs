//! Events that could not be accepted, stored with the reason until an operator has fixed the cause.

use std::collections::BTreeMap;
use std::panic::{AssertUnwindSafe, catch_unwind};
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
use belfry_domain::{Key, Notification, UnixMs, hex};
use belfry_request::json;
use serde::{Deserialize, Serialize};

use super::dead_payload::DeadEventPayload;
use super::embedded_json::text_within;
use super::inbound::{decode_body, is_enclosed_like_json, text_at, to_structured_json};
use super::plain;
use super::route::shorten_type;

/// How long a dead event is stored. It is shorter than the default deduplication window, so that a redrive does not
/// duplicate the notifications that the event's successful routes already created.
const DEAD_EVENT_RETENTION: Duration = Duration::from_secs(14 * 24 * 3_600);
const SWEEP_INTERVAL: Duration = Duration::from_secs(3_600);
const PAGE_SIZE: u16 = 100;

#[derive(Clone, Serialize, Deserialize)]
pub struct DeadEvent {
    pub id: Key,
    pub source: String,
    #[serde(rename = "position")]
    pub label: EventLabel,
    pub reason: String,
    /// When the event was first dead-lettered.
    #[serde(rename = "at")]
    pub dead_lettered_at: UnixMs,
}

/// How an operator recognises a dead event. It is stored as one text, such as `3/17 ["7","order.shipped"]`.
#[derive(Clone, Serialize, Deserialize)]
#[serde(from = "String", into = "String")]
pub struct EventLabel {
    pub position: String,
    /// The publisher's id for the event, if it could be read.
    pub event_id: Option<String>,
    pub event_type: Option<String>,
}

impl From<String> for EventLabel {
    fn from(text: String) -> Self {
        let (position, identity) = text.split_at(text.find(" [").unwrap_or(text.len()));
        let [event_id, event_type] = serde_json::from_str::<[Option<String>; 2]>(identity).unwrap_or_default();
        Self { position: position.into(), event_id, event_type }
    }
}

impl From<EventLabel> for String {
    fn from(label: EventLabel) -> Self {
        match [label.event_id, label.event_type] {
            [None, None] => label.position,
            identity => format!("{} {}", label.position, serde_json::json!(identity)),
        }
    }
}

impl Document for DeadEvent {
    fn retain_until(&self) -> Option<UnixMs> {
        None
    }
}

/// What can be read of a dead event's identity.
#[derive(Default)]
struct Identity {
    event_id: Option<String>,
    event_type: Option<String>,
    /// What tells the event from others with the same attributes and body. Those need dead letters of their own, or a
    /// redrive would send only one of them.
    distinguishing_values: Vec<String>,
}

impl Identity {
    fn read(message: &ReceivedMessage, source: &str, rules: &SourceRules) -> Self {
        // Parsing this event may be what crashed earlier nodes, or what panicked on this one.
        let may_parse = message.prior_deliveries < rules.max_attempts.into();
        let parse = AssertUnwindSafe(|| Self::parse(message, source, rules));
        let parsed = if may_parse { catch_unwind(parse).ok().flatten() } else { None };
        let mut identity = parsed.unwrap_or_else(|| {
            // Only an object or a list can become an event once `plain` is corrected.
            let may_be_plain = decode_body(&message.body).is_ok_and(|text| is_enclosed_like_json(text.as_bytes()));
            Self {
                distinguishing_values: if may_be_plain { stable_metadata(message) } else { Vec::new() },
                ..Self::default()
            }
        });
        if may_parse && identity.event_id.is_none() {
            identity.event_id = catch_unwind(AssertUnwindSafe(|| Self::plain_id(message, rules))).ok().flatten();
        }
        identity
    }

    /// Reads the id alone, which is possible even if the type is missing or the body is not JSON.
    fn plain_id(message: &ReceivedMessage, rules: &SourceRules) -> Option<String> {
        let (_, mapping) = rules.plain_json.as_ref()?.mappings().find(|(name, _)| *name == "id")?;
        let text = decode_body(&message.body).unwrap_or_default();
        let body = json::parse(text.as_bytes()).or_else(|_| json::parse(b"{}")).ok()?;
        plain::evaluate(mapping, message, &body).ok()?.filter(|id| id.len() <= Notification::MAX_EVENT_ID_BYTES)
    }

    fn parse(message: &ReceivedMessage, source: &str, rules: &SourceRules) -> Option<Self> {
        let inbound = to_structured_json(message, source, rules.plain_json.as_ref()).ok()?;
        let event = json::parse(inbound.json.as_bytes()).ok()?;
        let event_id = text_within(&event, rules.id_pointer.as_deref().unwrap_or("/id"));
        let event_type = text_at(&event, "/type").map(shorten_type);
        let distinguishing_values = match rules.plain_json.as_ref().filter(|_| inbound.is_plain) {
            Some(_) if event_id.is_none() => stable_metadata(message),
            Some(plain) if plain.expressions().next().is_some() => {
                event_id.iter().chain(&event_type).cloned().collect()
            }
            _ => Vec::new(),
        };
        let event_id = event_id.filter(|id| id.len() <= Notification::MAX_EVENT_ID_BYTES);
        Some(Self { event_id, event_type, distinguishing_values })
    }
}

/// Returns the metadata that identifies a message in its broker, and is the same in a redelivery.
fn stable_metadata(message: &ReceivedMessage) -> Vec<String> {
    const REDELIVERY_HEADERS: [&str; 2] = ["x-delivery-count", "x-acquired-count"];
    if !message.has_unstable_position {
        return vec![message.position.clone()];
    }
    let headers = message.headers.iter().filter(|(name, _)| !REDELIVERY_HEADERS.contains(&name.as_str()));
    headers
        .flat_map(|(name, value)| [name, value])
        .chain(&message.subject)
        .chain(&message.message_id)
        .cloned()
        .collect()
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
    /// own, so a redelivery gives the same dead letter.
    pub async fn store(&self, owner: &Owner, source: &str, event: &ReceivedMessage, reason: &str) -> Result<()> {
        let attributes = event.attributes.iter().flat_map(|(name, text)| [name.as_bytes(), text.as_bytes()]);
        let mut hashed_parts: Vec<&[u8]> = attributes.chain([event.body.as_slice()]).collect();
        // An oversized payload is not stored: no route could ever accept it.
        let is_within_size_limit = hashed_parts.iter().map(|part| part.len()).sum::<usize>() <= MAX_EVENT_BYTES;
        let identity = match (self.platform.policy)().sources.get(source) {
            Some(rules) if is_within_size_limit => Identity::read(event, source, rules),
            _ => Identity::default(),
        };
        hashed_parts.extend(identity.distinguishing_values.iter().map(String::as_bytes));
        let (id, now) = (
            owner.definition_key("letter", &[source, &hex(&self.platform.secret.hash(&hashed_parts))]),
            self.platform.clock.now(),
        );
        let (event_key, payload_key) = document_keys(owner, id);
        let new_event = DeadEvent {
            id,
            source: source.into(),
            label: EventLabel {
                position: event.position.clone(),
                event_id: identity.event_id,
                event_type: identity.event_type,
            },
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
        if !is_within_size_limit {
            return Ok(());
        }
        let payload = DeadEventPayload::new(event, expires_at);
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

    pub async fn get_payload(&self, owner: &Owner, id: Key) -> Result<Option<ReceivedMessage>> {
        Ok(self.platform.vault.get(document_keys(owner, id).1.key).await?.map(DeadEventPayload::into_message))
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
        let event = payload.map(|message| ReceivedMessage {
            position: dead_event.label.position.clone(),
            // Fall back to the time it became a dead letter. An event without any timestamp would never be rejected as
            // too old to deduplicate, so its other routes would send again after their deduplication window.
            enqueued_at: message.enqueued_at.or(Some(dead_event.dead_lettered_at)),
            ..message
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
