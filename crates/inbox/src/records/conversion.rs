//! Converts an inbox document: merges it into the records by message id, then removes it by compare-and-set. A document
//! that survives a crash, or that a slower node writes meanwhile, is merged again.

use belfry_core::ports::deliveries::Owner;
use belfry_core::ports::documents::DocumentPart;
use belfry_core::ports::preferences::RecipientRef;
use belfry_core::records::{MAX_WRITE_ATTEMPTS, Result, contention_error};
use belfry_domain::Key;
use belfry_domain::inbox::{InboxEntry, MessageSources};

use super::layout::{item_key, withdrawal_key};
use super::transaction::Transaction;
use crate::Inboxes;
use crate::{Message, NewMessage, Removal};

impl Inboxes {
    pub(crate) async fn has_document(&self, inbox: Key) -> Result<bool> {
        Ok(self.may_have_documents && !self.records.vault.read_sealed(inbox, DocumentPart::Stamp).await?.is_empty())
    }

    /// Converts the recipient's inbox document, if there is one, and returns the inbox's key.
    pub(crate) async fn convert(&self, recipient: &RecipientRef) -> Result<Key> {
        let inbox = recipient.inbox_key();
        if !self.may_have_documents {
            return Ok(inbox);
        }
        let vault = &self.records.vault;
        for _ in 0..MAX_WRITE_ATTEMPTS {
            let stamp = vault.read_sealed(inbox, DocumentPart::Stamp).await?;
            if stamp.is_empty() {
                return Ok(inbox);
            }
            Box::pin(self.merge_document(&recipient.owner, inbox)).await?;
            if vault.documents.swap_document(inbox.into(), &stamp, &[], None).await? {
                return Ok(inbox);
            }
        }
        Err(contention_error())
    }

    async fn merge_document(&self, owner: &Owner, inbox: Key) -> Result<()> {
        let document = self.documents.load(inbox).await?;
        let entries: Vec<InboxEntry> = document.entries(self.now()).collect();
        let messages = self.documents.load_messages(&entries).await?;
        let mut keys: Vec<Key> = entries.iter().map(|entry| item_key(inbox, entry.id)).collect();
        keys.extend(messages.iter().map(|message| withdrawal_key(owner, message.notification.0)));
        self.update(inbox, &keys, |transaction| merge(transaction, owner, document.version, &entries, &messages))
            .await?;
        self.documents.remove_contents(&document).await
    }
}

/// Replays a document's additions and last changes in their order. An empty inbox takes over their versions, so that
/// event ids and cursors stay valid. In any other they are new changes.
fn merge(
    transaction: &mut Transaction<'_>,
    owner: &Owner,
    document_version: u64,
    entries: &[InboxEntry],
    messages: &[Message],
) {
    let is_empty = transaction.head.version == 0;
    let new_version = transaction.version.max(document_version + 1);
    let mut steps = Vec::new();
    for entry in entries {
        let stored = transaction.item(item_key(transaction.inbox, entry.id));
        let stored_version = stored.map_or(0, |item| item.message.version);
        let versions =
            [entry.added_version, entry.changed_version].into_iter().filter(|version| *version > stored_version);
        steps.extend(versions.map(|version| (version, entry)));
    }
    steps.sort_by_key(|(version, _)| *version);
    steps.dedup();
    let mut withdrawn = Vec::new();
    for (version, entry) in steps {
        let key = item_key(transaction.inbox, entry.id);
        transaction.version = if is_empty { version } else { new_version };
        if version > entry.added_version {
            transaction.edit(key, |message| {
                message.set_state(entry.state);
                message.version = version;
            });
        } else if let (None, Some(message)) =
            (transaction.get(key), messages.iter().find(|message| message.id == entry.id))
        {
            let sources = MessageSources {
                keys: vec![withdrawal_key(owner, message.notification.0)],
                at: message.created_at,
                sequence: None,
            };
            withdrawn.extend(transaction.is_withdrawn(&sources).then_some(key));
            transaction.push(NewMessage {
                message: message.clone(),
                sources,
                retry_until: message.expires_at,
                collapse: None,
            });
        }
    }
    if is_empty {
        transaction.head.version = document_version;
        transaction.head.converted = transaction.head.sequence;
    }
    transaction.version = new_version;
    withdrawn.into_iter().for_each(|key| transaction.remove(key, Removal::Withdrawn));
}
