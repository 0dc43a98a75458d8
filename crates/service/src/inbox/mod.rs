//! Connects inboxes to the deliveries of their messages.

use std::sync::Arc;

use async_trait::async_trait;
use belfry_core::ports::deliveries::{DeliveryStore, MAX_BATCH_ITEMS};
use belfry_core::ports::preferences::RecipientRef;
use belfry_core::records::Result;
use belfry_domain::timeline::ReceiptKind;
use belfry_domain::{ChannelKind, DeliveryEvent, DeliveryId, Key, NotificationId, UnixMs};
use belfry_inbox::{Inboxes, Message, SeenRecorder, WithdrawalScope};
use belfry_request::caller::Caller;
use belfry_templates::inputs::INBOX_SLOT;
use serde_json::Value;

use crate::deliveries::DeliveryService;
use crate::deliveries::cancel::StopCounts;

/// How many of a delivery's sends are searched when its record may have expired.
const SEARCHED_SENDS: u32 = 8;

/// Returns the ids of the inbox messages of a notification's first sends.
fn message_ids(notification: NotificationId, sends: u32) -> Vec<Key> {
    let delivery = DeliveryId::new(notification, ChannelKind::Inbox.name(), INBOX_SLOT);
    (1..=sends).map(|send| delivery.send_key(send)).collect()
}

/// What a withdrawal did.
#[derive(Clone, Copy, Debug)]
pub struct Withdrawn {
    /// Whether all inbox messages are removed.
    pub is_finished: bool,
    pub messages: StopCounts,
}

#[derive(Clone)]
pub struct InboxService {
    pub(crate) inboxes: Option<Arc<Inboxes>>,
    pub(crate) delivery_service: DeliveryService,
    pub(crate) deliveries: Arc<dyn DeliveryStore>,
}

impl InboxService {
    /// Withdraws a notification's inbox messages and stops its deliveries.
    pub async fn withdraw(&self, inboxes: &Inboxes, caller: &Caller, id: NotificationId) -> Result<Withdrawn> {
        let owner = caller.owner();
        let is_finished = inboxes.withdraw(&owner, id.0, WithdrawalScope::OneRequest).await?;
        let Some((result, record)) = self.delivery_service.cancel(caller, id, "withdrawn").await? else {
            return Ok(Withdrawn { is_finished, messages: StopCounts::default() });
        };
        // Only the record leads to a workflow's message, which is listed under its trigger.
        if let Some(delivery) = record.deliveries.iter().find(|delivery| delivery.channel == ChannelKind::Inbox)
            && let Some(recipient) = record.notification.recipient
        {
            inboxes.withdraw_messages(&RecipientRef { owner, recipient }, &message_ids(id, delivery.send)).await?;
        }
        Ok(Withdrawn { is_finished, messages: result.counts() })
    }
}

#[async_trait]
impl SeenRecorder for InboxService {
    async fn record_seen(&self, ids: Vec<DeliveryId>) -> Result<()> {
        for batch in ids.chunks(MAX_BATCH_ITEMS) {
            let deliveries = self.deliveries.load(batch.to_vec()).await?;
            self.delivery_service.apply_event_to_all(deliveries, |_| DeliveryEvent::Receipt(ReceiptKind::Seen)).await?;
        }
        Ok(())
    }
}

impl InboxService {
    /// Returns when the recipient first saw a notification in their inbox.
    pub async fn seen_at(&self, recipient: &RecipientRef, id: NotificationId) -> Result<Option<UnixMs>> {
        let Some(inboxes) = &self.inboxes else { return Ok(None) };
        inboxes.seen_at(recipient, &message_ids(id, SEARCHED_SENDS)).await
    }

    /// Returns those of a notification's inbox messages that have `actor` as a whole word.
    pub async fn messages_with_actor(
        &self,
        recipient: &RecipientRef,
        id: NotificationId,
        actor: &str,
    ) -> Result<Vec<Message>> {
        let Some(inboxes) = &self.inboxes else { return Ok(Vec::new()) };
        let mut messages = inboxes.find(recipient, &message_ids(id, SEARCHED_SENDS)).await?;
        messages
            .retain(|message| serde_json::from_str(&message.payload).is_ok_and(|payload| mentions(&payload, actor)));
        Ok(messages)
    }

    /// Deletes the [`Self::messages_with_actor`].
    pub async fn erase_actor(&self, recipient: &RecipientRef, id: NotificationId, actor: &str) -> Result<()> {
        let Some(inboxes) = &self.inboxes else { return Ok(()) };
        for message in self.messages_with_actor(recipient, id, actor).await? {
            inboxes.erase(recipient, &message).await?;
        }
        Ok(())
    }
}

fn mentions(value: &Value, word: &str) -> bool {
    let has_word = |text: &str| {
        text.match_indices(word).any(|(start, _)| {
            !text[..start].ends_with(char::is_alphanumeric)
                && !text[start + word.len()..].starts_with(char::is_alphanumeric)
        })
    };
    match value {
        Value::String(text) => has_word(text),
        Value::Number(number) => number.to_string() == word,
        Value::Array(items) => items.iter().any(|item| mentions(item, word)),
        Value::Object(members) => members.iter().any(|(name, member)| has_word(name) || mentions(member, word)),
        Value::Null | Value::Bool(_) => false,
    }
}
