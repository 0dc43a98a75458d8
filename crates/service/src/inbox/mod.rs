//! Recipients' operations on their inboxes. Every fallible operation returns a [`StoreError`] and is safe to retry.

use std::sync::Arc;

use belfry_core::crypto::vault::Vault;
use belfry_core::inbox::InboxMessageContent;
use belfry_core::ports::StoreError;
use belfry_core::ports::clock::Clock;
use belfry_core::ports::deliveries::{DeliveryStore, MAX_BATCH_ITEMS};
use belfry_core::ports::documents::DocumentPart;
use belfry_core::ports::preferences::RecipientRef;
use belfry_domain::inbox::{Inbox, InboxEntry, MessageState};
use belfry_domain::timeline::ReceiptKind;
use belfry_domain::{DeliveryEvent, Key};

use crate::accept::Intake;
use crate::deliveries::DeliveryService;

type Result<T> = std::result::Result<T, StoreError>;

/// Reads and updates in-app inboxes.
#[derive(Clone)]
pub struct InboxService {
    delivery_service: DeliveryService,
    deliveries: Arc<dyn DeliveryStore>,
    vault: Arc<Vault>,
    clock: Arc<dyn Clock>,
}

impl InboxService {
    /// Creates the service over the same dependencies as the accept path.
    #[must_use]
    pub fn new(intake: &Intake) -> Self {
        Self {
            delivery_service: DeliveryService::new(intake),
            deliveries: intake.deps.deliveries.clone(),
            vault: intake.deps.vault.clone(),
            clock: intake.deps.clock.clone(),
        }
    }

    pub async fn load(&self, recipient: &RecipientRef) -> Result<Inbox> {
        Ok(self.vault.get(recipient.inbox_key()).await?.unwrap_or_default())
    }

    /// Returns, for each inbox, a few bytes that change whenever the inbox does.
    pub async fn change_stamps(&self, inbox_keys: Vec<Key>) -> Vec<Result<Vec<u8>>> {
        self.vault.documents.get_documents(inbox_keys, DocumentPart::Stamp).await
    }

    /// Loads each entry's content. Entries whose content has been deleted in the meantime are omitted.
    pub async fn load_messages(&self, entries: Vec<InboxEntry>) -> Result<Vec<(InboxEntry, InboxMessageContent)>> {
        let contents = self.vault.get_all(entries.iter().map(|entry| entry.id).collect()).await?;
        Ok(entries.into_iter().zip(contents).filter_map(|(entry, content)| Some((entry, content?))).collect())
    }

    /// Sets the state of messages; reading or archiving one also records it as seen. Returns the new unread count.
    pub async fn mark_messages(&self, recipient: &RecipientRef, ids: &[Key], state: MessageState) -> Result<usize> {
        let (inbox, now) = (self.load(recipient).await?, self.clock.now());
        let is_seen = |entry: &InboxEntry| state != MessageState::Unread && ids.contains(&entry.id);
        let seen_delivery_ids: Vec<_> = inbox.entries(now).filter(is_seen).map(|entry| entry.delivery).collect();
        // Record the receipts first: a message that shows as read must not be escalated to another channel.
        for batch in seen_delivery_ids.chunks(MAX_BATCH_ITEMS) {
            let deliveries = self.deliveries.load(batch.to_vec()).await?;
            self.delivery_service.apply_event_to_all(deliveries, |_| DeliveryEvent::Receipt(ReceiptKind::Seen)).await?;
        }
        let update_state = |inbox: &mut Option<Inbox>| {
            inbox.as_mut().map_or(0, |inbox| {
                inbox.set_state(ids, state, now);
                inbox.unread_count(now)
            })
        };
        self.vault.update(recipient.inbox_key().into(), update_state).await
    }

    /// Deletes an inbox. Message contents are deleted first, because only the inbox references them.
    pub async fn clear(&self, recipient: &RecipientRef) -> Result<()> {
        let inbox = match self.load(recipient).await {
            // The inbox's encryption key is lost; deleting the inbox is the way to recover.
            Err(StoreError::Corrupt(_)) => Inbox::default(),
            result => result?,
        };
        let deletions: Vec<_> =
            inbox.entries(self.clock.now()).map(|entry| self.vault.remove(entry.id.into())).collect();
        futures::future::try_join_all(deletions).await?;
        self.vault.remove(recipient.inbox_key().into()).await
    }
}
