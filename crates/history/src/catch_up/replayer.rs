//! Applies the changes to consent and access that a restore or a failover has undone.

use std::sync::Arc;
use std::time::Duration;

use belfry_core::crypto::vault::Vault;
use belfry_core::history_status::RedisLoss;
use belfry_core::ports::api_keys::ApiKeyStore;
use belfry_core::ports::changes::{Change, CompletedErasure, DocumentCopy};
use belfry_core::ports::documents::{DocumentKey, DocumentPart};
use belfry_core::ports::preferences::PreferenceStore;
use belfry_core::ports::recipients::{DeviceRef, RecipientStore};
use belfry_core::ports::suppressions::SuppressionStore;
use belfry_core::ports::topics::{SubscriberChanges, TopicStore};
use belfry_core::worker::WorkerContext;
use parking_lot::{Mutex, MutexGuard};

use super::{CatchUpTarget, RETRY_DELAY};
use crate::mirror::Mirror;
use crate::{ChangeLog, LostChange, MirroredPeriod, Result};

/// The log does not record when a document expires.
const MAX_DOCUMENT_TTL: Duration = Duration::from_secs(400 * 24 * 3_600);

/// The log can have entries from shortly after the last write that the mirror saw.
const LOSS_END_MARGIN: Duration = Duration::from_secs(60);

pub struct Replayer {
    pub change_log: Arc<ChangeLog>,
    pub mirror: Option<Arc<Mirror>>,
    pub target: Arc<dyn CatchUpTarget>,
    pub vault: Arc<Vault>,
    pub suppressions: Arc<dyn SuppressionStore>,
    pub preferences: Arc<dyn PreferenceStore>,
    pub topics: Arc<dyn TopicStore>,
    pub recipients: Arc<dyn RecipientStore>,
    pub api_keys: Arc<dyn ApiKeyStore>,
    /// Erasures of people whose messages were in flight during the backup.
    pub unfinished: Mutex<Vec<CompletedErasure>>,
}

impl Replayer {
    /// Returns the number of changes applied.
    pub async fn replay(&self, mirrored: &MirroredPeriod) -> Result<usize> {
        let mut replay = self.change_log.begin_replay(mirrored.clone()).await?;
        let mut count = 0;
        while let Some(changes) = replay.next_page().await? {
            count += changes.len();
            for change in changes {
                self.apply(change).await?;
            }
        }
        replay.finish().await?;
        Ok(count)
    }

    async fn apply(&self, LostChange { change, is_mirrored }: LostChange) -> Result<()> {
        let Self { suppressions, preferences, topics, recipients, api_keys, .. } = self;
        match change {
            Change::Suppressed { owner, entry, on_conflict } => {
                suppressions.write_suppression(&owner, &entry, on_conflict).await.map(drop)
            }
            Change::Lifted { owner, id } => suppressions.remove_suppression(&owner, id).await,
            Change::Preferences { recipient, record: None } => preferences.remove_preferences(&recipient).await,
            Change::Preferences { recipient, record } => {
                let stored = preferences.get_preferences(vec![recipient.clone()]).await.pop().transpose()?.flatten();
                // A conflict means that a newer write has won.
                preferences.swap_preferences(&recipient, stored.as_ref(), record.as_ref()).await.map(drop)
            }
            Change::Subscribers { owner, topic, add, remove } => {
                topics.update_subscribers(&owner, &topic, &SubscriberChanges { add, remove }).await.map(drop)
            }
            Change::Muted { owner, topic, recipient, is_muted } => {
                topics.set_topic_muted(&owner, &recipient, &topic, is_muted).await
            }
            Change::TopicDeleted { owner, topic } => topics.delete_topic(&owner, &topic).await.map(drop),
            Change::RecipientRemoved { owner, recipient } => {
                recipients.remove_recipient(&owner, &recipient).await.map(drop)
            }
            Change::DeviceRemoved { owner, recipient, device } => {
                recipients.remove_device(&owner, &DeviceRef { recipient, device }).await.map(drop)
            }
            Change::KeyCreated(key) => api_keys.create(key).await,
            Change::KeyRevoked { id, at } => api_keys.revoke(&id, at).await.map(drop),
            Change::KeyRetired { id, at } => api_keys.retire(&id, at).await.map(drop),
            Change::Document(copy) => self.put_document(&copy, is_mirrored).await,
            Change::Erased(erasure) => {
                if !self.target.replay_erasure(&erasure, is_mirrored).await? {
                    self.lock_unfinished().push(erasure);
                }
                Ok(())
            }
        }
    }

    async fn put_document(&self, copy: &DocumentCopy, is_mirrored: bool) -> Result<()> {
        let body = copy.bytes()?;
        // The log is not re-encrypted, so its old entries may need a key that has been retired.
        if is_mirrored
            && let Some(mirror) = &self.mirror
            && (self.vault.missing_key(&body).is_some() || mirror.redis.is_permanent_document(&copy.key).await?)
        {
            return Ok(());
        }
        let ttl = is_mirrored.then_some(MAX_DOCUMENT_TTL);
        let documents = &self.vault.documents;
        let stamp = documents.get_documents(vec![copy.key], DocumentPart::Stamp).await.pop().transpose()?;
        let key = DocumentKey { list_key: copy.list_key, ..copy.key.into() };
        documents.swap_document(key, &stamp.unwrap_or_default(), &body, ttl).await.map(drop)
    }

    fn lock_unfinished(&self) -> MutexGuard<'_, Vec<CompletedErasure>> {
        self.unfinished.lock()
    }

    /// Treats the erasures of a replayed loss as unfinished, because the node that replayed them may have stopped before
    /// their deliveries in flight had ended. Finishing an erasure twice does no harm.
    pub(super) async fn resume_erasures(&self, loss: RedisLoss) -> Result<()> {
        let erasures = self.change_log.erasures_in(loss.since..=loss.until.plus(LOSS_END_MARGIN)).await?;
        self.lock_unfinished().extend(erasures);
        Ok(())
    }

    /// Tries each unfinished erasure once more. Returns whether none is left.
    pub(super) async fn retry_erasures(&self) -> bool {
        let erasures = std::mem::take(&mut *self.lock_unfinished());
        for erasure in erasures {
            if self.target.replay_record_erasure(&erasure).await != Ok(true) {
                self.lock_unfinished().push(erasure);
            }
        }
        self.lock_unfinished().is_empty()
    }

    pub async fn finish_erasures(self: Arc<Self>, context: WorkerContext) {
        while !self.retry_erasures().await {
            context.sleep(RETRY_DELAY).await;
        }
    }
}
