//! The texts that people send in answer to an SMS or a WhatsApp message, from their receipt until every sink has them.
//!
//! A reply is three kinds of document, written in this order, so that a provider's repeat completes what a crash left:
//! its state, which fixes the message that it answers and outlives the text to recognise repeats; its text, listed
//! under the person's address so that an erasure finds it; and an entry in the queue of each sink.

mod matching;
mod queue;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use belfry_core::crypto::vault::Document;
use belfry_core::observe::{ProviderEvent, TelemetryEvent};
use belfry_core::platform::Platform;
use belfry_core::policy::recent_sends::RecentSend;
use belfry_core::ports::StoreError;
use belfry_core::ports::callback::{InboundMessage, InboundText};
use belfry_core::ports::deliveries::{DeliveryStore, Owner};
use belfry_core::ports::documents::DocumentKey;
use belfry_core::ports::search::SearchQuery;
use belfry_domain::notification::NotificationRecord;
use belfry_domain::{ChannelKind, DeliveryId, Key, KeyKind, NotificationId, UnixMs, derive_key};
use serde::{Deserialize, Serialize};

pub(crate) use self::queue::{QueuedReply, queue_key};
use crate::workflows::{RunTrigger, WorkflowHandle};

type Result<T> = std::result::Result<T, StoreError>;

/// How long an unpublished text is kept.
const TEXT_RETENTION: Duration = Duration::from_secs(7 * 24 * 3_600);
/// How long a repeat is recognised. Meta retries a callback for seven days.
const REPEAT_WINDOW: Duration = Duration::from_secs(8 * 24 * 3_600);
/// The length of the longest WhatsApp message.
const MAX_TEXT_CHARS: usize = 4_096;
const PAGE_SIZE: u16 = 100;

/// A reply that some sink has yet to confirm. Not `Debug`, because it is content.
#[derive(Clone, Serialize, Deserialize)]
pub struct Reply {
    pub id: Key,
    /// The message that it answers.
    pub notification: NotificationId,
    pub recipient: Option<String>,
    pub channel: ChannelKind,
    /// `None` if the provider withholds the number.
    pub from: Option<String>,
    pub to: String,
    pub text: String,
    pub button: Option<String>,
    /// `stop` or `start`, if the text also acted as one.
    pub keyword: Option<String>,
    pub received_at: UnixMs,
}

impl Reply {
    #[must_use]
    pub fn public_id(&self) -> String {
        format!("rpl_{}", self.id)
    }
}

impl Document for Reply {
    fn retain_until(&self) -> Option<UnixMs> {
        Some(self.received_at.plus(TEXT_RETENTION))
    }
}

/// The message that a reply answers.
#[derive(Clone, Serialize, Deserialize)]
struct Answered {
    address_hash: String,
    send: RecentSend,
}

impl Answered {
    fn text_key(&self, id: Key) -> DocumentKey {
        text_key(&self.send.owner, &self.address_hash, id)
    }
}

/// What is known about an inbound message, without its content.
#[derive(Clone, Serialize, Deserialize)]
struct ReplyState {
    /// `None` if the reply is not to be published, or has been.
    answered: Option<Answered>,
    pending_sinks: BTreeSet<String>,
    received_at: UnixMs,
}

impl Document for ReplyState {
    fn retain_until(&self) -> Option<UnixMs> {
        Some(self.received_at.plus(REPEAT_WINDOW))
    }
}

fn text_list_key(owner: &Owner, address_hash: &str) -> Key {
    owner.document_key("replies", &[address_hash])
}

fn text_key(owner: &Owner, address_hash: &str, id: Key) -> DocumentKey {
    DocumentKey::in_list(text_list_key(owner, address_hash), owner.document_key("reply", &[&id.to_string()]))
}

/// Postgres, which a sink may write to, cannot store a NUL.
fn storable(text: &str) -> String {
    text.chars().filter(|character| *character != '\0').take(MAX_TEXT_CHARS).collect()
}

/// Stores replies until they are published. Every method is safe to retry.
#[derive(Clone)]
pub struct ReplyService {
    pub(crate) platform: Arc<Platform>,
    pub(crate) deliveries: Arc<dyn DeliveryStore>,
    pub(crate) workflows: WorkflowHandle,
}

impl ReplyService {
    /// Durably stores the message's text for the sinks of the one owner that it answers. Does nothing for a repeat.
    ///
    /// # Errors
    /// [`StoreError`]: the callback must not be acknowledged.
    pub async fn receive(&self, provider: &str, message: &InboundMessage, keyword: Option<&str>) -> Result<()> {
        let Platform { vault, clock, secret, policy, .. } = &*self.platform;
        let Some(text) = message.text.as_ref().filter(|_| !policy().reply_sinks.is_empty()) else { return Ok(()) };
        let person = message.phone_number.as_ref().map(|number| &number.0).or(message.user_id.as_ref());
        let person = person.map_or("", String::as_str);
        let id =
            derive_key(KeyKind::Document, &[&secret.hash(&[b"reply", person.as_bytes(), text.message_id.as_bytes()])]);
        let new_state = match vault.get::<ReplyState>(id).await.or_else(StoreError::absent_if_missing_key)? {
            Some(known) => known,
            None => self.decide(provider, message, clock.now()).await?,
        };
        // Also written for a repeat, which must not be answered before the original is durable.
        let keep_first = |stored: &mut Option<ReplyState>| stored.get_or_insert_with(|| new_state.clone()).clone();
        let state = vault.replace(id.into(), keep_first).await?;
        self.store_text(id, &state, (message, text), keyword).await
    }

    /// Finds the message that a new reply answers, and the sinks that get it.
    async fn decide(&self, provider: &str, message: &InboundMessage, now: UnixMs) -> Result<ReplyState> {
        let Platform { policy, telemetry, .. } = &*self.platform;
        let mut state = ReplyState { answered: None, pending_sinks: BTreeSet::new(), received_at: now };
        match self.find_answered(message, now).await? {
            Ok(answered) => {
                let owner = answered.send.owner.in_generation(0);
                let sinks = policy().reply_sinks.clone().into_iter().filter(|(_, sink_owner)| *sink_owner == owner);
                let sinks: BTreeSet<String> = sinks.map(|(name, _)| name).collect();
                if !sinks.is_empty() {
                    state.answered = Some(answered);
                    state.pending_sinks = sinks;
                }
            }
            Err(cause) => {
                let event = ProviderEvent::ReplyDiscarded { cause };
                telemetry.record(&TelemetryEvent::Provider { provider: provider.to_owned(), event });
            }
        }
        Ok(state)
    }

    async fn store_text(
        &self,
        id: Key,
        state: &ReplyState,
        (message, text): (&InboundMessage, &InboundText),
        keyword: Option<&str>,
    ) -> Result<()> {
        let vault = &self.platform.vault;
        let Some(answered) = &state.answered else { return Ok(()) };
        let Some(record) = self.load_record(&answered.send).await? else { return Ok(()) };
        let reply = Reply {
            id,
            notification: answered.send.notification,
            recipient: record.notification.recipient,
            channel: ChannelKind::of_sender(&answered.send.sender),
            from: message.phone_number.as_ref().map(|number| number.0.clone()),
            to: answered.send.sender.clone(),
            text: storable(&text.body),
            button: text.button.as_deref().map(storable),
            keyword: keyword.map(str::to_owned),
            received_at: state.received_at,
        };
        let keep_first = |stored: &mut Option<Reply>| {
            stored.get_or_insert_with(|| reply.clone());
        };
        vault.replace(answered.text_key(id), keep_first).await?;
        // An erasure that has deleted the record meanwhile may have missed the text.
        if self.load_record(&answered.send).await?.is_none() {
            return vault.remove(answered.text_key(id)).await;
        }
        for sink in &state.pending_sinks {
            self.enqueue(sink, id, answered, state.received_at).await?;
        }
        Ok(())
    }

    async fn load_record(&self, send: &RecentSend) -> Result<Option<NotificationRecord>> {
        let query = SearchQuery { ids: Some(vec![send.notification]), ..SearchQuery::for_owner(send.owner.clone()) };
        Ok(self.deliveries.search(query).await?.records.pop())
    }

    /// Returns the trigger of a workflow's message. A damaged one does not hold back the reply.
    async fn load_trigger(&self, record: &NotificationRecord) -> Result<Option<RunTrigger>> {
        let Some(origin) = &record.notification.workflow else { return Ok(None) };
        match self.workflows.get()?.trigger_of_run(origin.run).await {
            Err(error @ StoreError::Corrupt(_)) if !error.is_missing_key() => Ok(None),
            trigger => trigger,
        }
    }

    /// Returns the unpublished replies from an address, for an export.
    pub(crate) async fn list(&self, owner: &Owner, address_hash: &str) -> Result<Vec<Reply>> {
        let (mut replies, mut cursor) = (Vec::new(), None);
        loop {
            let page = self.platform.vault.list_readable_page(text_list_key(owner, address_hash), cursor, PAGE_SIZE);
            let (page, next_cursor) = page.await?;
            replies.extend(page);
            cursor = next_cursor;
            if cursor.is_none() {
                return Ok(replies);
            }
        }
    }

    /// Deletes the replies from an address for which `is_erased` is true, and those that cannot be read. Counts them.
    pub(crate) async fn erase(
        &self,
        owner: &Owner,
        address_hash: &str,
        is_erased: &(dyn Fn(&Reply) -> bool + Sync),
    ) -> Result<u32> {
        let vault = &self.platform.vault;
        let list_key = text_list_key(owner, address_hash);
        let mut cursor = None;
        let mut erased_count = 0;
        loop {
            let keys = vault.documents.list_document_keys(list_key, cursor, PAGE_SIZE).await?;
            for key in &keys {
                match vault.get::<Reply>(*key).await {
                    Ok(Some(reply)) if !is_erased(&reply) => {}
                    Err(error @ StoreError::Unavailable(_)) => return Err(error),
                    stored => {
                        vault.remove(DocumentKey::in_list(list_key, *key)).await?;
                        erased_count += u32::from(!matches!(stored, Ok(None)));
                    }
                }
            }
            if keys.len() < usize::from(PAGE_SIZE) {
                return Ok(erased_count);
            }
            cursor = keys.last().copied();
        }
    }
}

/// A reply with the message that it answers.
pub(crate) struct PublishableReply {
    pub reply: Reply,
    pub delivery: DeliveryId,
    pub record: NotificationRecord,
    pub trigger: Option<RunTrigger>,
    /// Whether the message is too old to count as answered. It then identifies only the tenant, the person and the brand.
    pub is_late: bool,
}
