//! Reads and deletes the inbox documents of releases before 0.3.

use std::sync::Arc;

use belfry_core::crypto::vault::{Document, Vault};
use belfry_core::ports::StoreError;
use belfry_core::ports::clock::Clock;
use belfry_core::records::Result;
use belfry_domain::inbox::{Inbox, InboxEntry};
use belfry_domain::{Key, NotificationId, UnixMs};
use futures::future::try_join_all;
use serde::{Deserialize, Serialize};

use crate::{Group, Message};

#[derive(Clone)]
pub(crate) struct DocumentInboxes {
    pub vault: Arc<Vault>,
    pub clock: Arc<dyn Clock>,
}

impl DocumentInboxes {
    pub async fn load(&self, inbox: Key) -> Result<Inbox> {
        Ok(self.vault.get(inbox).await?.unwrap_or_default())
    }

    /// Loads each entry's content. Entries whose content has been deleted in the meantime are omitted.
    pub async fn load_messages(&self, entries: &[InboxEntry]) -> Result<Vec<Message>> {
        let contents = self.vault.get_all(entries.iter().map(|entry| entry.id).collect()).await?;
        let to_message = |entry: &InboxEntry, content: InboxMessageContent| Message {
            id: entry.id,
            notification: content.notification,
            delivery: entry.delivery,
            group: Group { brand: None, class: content.class, category: None, app: None },
            payload: content.payload,
            created_at: content.created_at,
            expires_at: entry.expires_at,
            state: entry.state,
            actor: None,
            snoozed_until: None,
            completed_actions: [].into(),
            version: entry.changed_version,
        };
        Ok(entries.iter().zip(contents).filter_map(|(entry, content)| Some(to_message(entry, content?))).collect())
    }

    /// Deletes an inbox. Message contents are deleted first, because only the inbox references them.
    pub async fn clear(&self, inbox: Key) -> Result<()> {
        match self.load(inbox).await {
            // The inbox's encryption key is lost; deleting the inbox is the way to recover.
            Err(StoreError::Corrupt(_)) => {}
            document => self.remove_contents(&document?).await?,
        }
        self.vault.remove(inbox.into()).await
    }

    pub async fn remove_contents(&self, document: &Inbox) -> Result<()> {
        let removals: Vec<_> =
            document.entries(self.clock.now()).map(|entry| self.vault.remove(entry.id.into())).collect();
        try_join_all(removals).await.map(drop)
    }
}

/// The content of an inbox message, stored under the key of its send.
#[derive(Clone, Serialize, Deserialize)]
pub struct InboxMessageContent {
    pub notification: NotificationId,
    pub class: String,
    /// JSON text.
    pub payload: String,
    #[serde(rename = "at")]
    pub created_at: UnixMs,
    #[serde(rename = "until")]
    pub expires_at: UnixMs,
}

impl Document for InboxMessageContent {
    fn retain_until(&self) -> Option<UnixMs> {
        Some(self.expires_at)
    }
}
