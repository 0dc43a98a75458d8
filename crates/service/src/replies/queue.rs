//! Each sink's queue of replies. An entry has no content, and is leased so that nodes do not all publish it.

use std::time::Duration;

use belfry_core::crypto::vault::Document;
use belfry_core::policy::recent_sends::REPLY_WINDOW;
use belfry_core::ports::deliveries::Owner;
use belfry_core::ports::documents::DocumentKey;
use belfry_core::ports::journal::JOURNAL_LEASE;
use belfry_domain::{Key, UnixMs};
use serde::{Deserialize, Serialize};

use super::{Answered, PAGE_SIZE, PublishableReply, REPEAT_WINDOW, Reply, ReplyService, ReplyState, Result};

/// A lease with less time left is renewed before the reply is published again.
const MIN_LEASE: Duration = Duration::from_secs(2);

#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct QueuedReply {
    id: Key,
    answered: Answered,
    received_at: UnixMs,
    /// The node that publishes the reply, and until when.
    lease: Option<(String, UnixMs)>,
}

impl Document for QueuedReply {
    fn retain_until(&self) -> Option<UnixMs> {
        Some(self.received_at.plus(REPEAT_WINDOW))
    }
}

impl QueuedReply {
    fn key(&self, sink: &str) -> DocumentKey {
        let owner = &self.answered.send.owner;
        DocumentKey::in_list(queue_key(owner, sink), owner.document_key("queued reply", &[sink, &self.id.to_string()]))
    }

    /// A lease that ends far in the future was taken by a node with a wrong clock.
    fn is_leased_to_other(&self, node: &str, now: UnixMs) -> bool {
        let is_current = |until: UnixMs| now < until && until.since(now) <= 2 * JOURNAL_LEASE;
        self.lease.as_ref().is_some_and(|(holder, until)| holder != node && is_current(*until))
    }
}

pub(crate) fn queue_key(owner: &Owner, sink: &str) -> Key {
    owner.in_generation(0).document_key("reply queue", &[sink])
}

/// The first page of a sink's queue.
#[derive(Default)]
pub(crate) struct ReplyBatch {
    /// The entries that this node has leased, each with its reply unless nothing is left to publish.
    pub entries: Vec<(QueuedReply, Option<PublishableReply>)>,
    pub lag: u64,
    /// Replies that expired before the sink confirmed them.
    pub lost_count: u64,
}

impl ReplyService {
    pub(super) async fn enqueue(&self, sink: &str, id: Key, answered: &Answered, received_at: UnixMs) -> Result<()> {
        let entry = QueuedReply { id, answered: answered.clone(), received_at, lease: None };
        let keep_first = |stored: &mut Option<QueuedReply>| {
            stored.get_or_insert_with(|| entry.clone());
        };
        self.platform.vault.replace(entry.key(sink), keep_first).await
    }

    /// Leases and loads waiting replies. One that needs a missing key stays.
    pub(crate) async fn fetch(&self, owner: &Owner, sink: &str, node: &str) -> Result<ReplyBatch> {
        let vault = &self.platform.vault;
        let list_key = queue_key(owner, sink);
        let keys = vault.documents.list_document_keys(list_key, None, PAGE_SIZE).await?;
        let mut batch = ReplyBatch { lag: keys.len() as u64, ..ReplyBatch::default() };
        if keys.is_empty() {
            return Ok(batch);
        }
        let started_at = self.platform.clock.monotonic();
        for (key, entry) in keys.clone().into_iter().zip(vault.get_each::<QueuedReply>(keys).await) {
            // The first lease must still cover the publication.
            if self.platform.clock.monotonic() >= started_at + MIN_LEASE / 2 {
                break;
            }
            let result = match entry {
                Ok(Some(entry)) => self.fetch_entry(entry, (sink, node), &mut batch).await,
                Ok(None) => vault.remove(DocumentKey::in_list(list_key, key)).await,
                Err(error) => Err(error),
            };
            result.or_else(|error| if error.is_missing_key() { Ok(()) } else { Err(error) })?;
        }
        Ok(batch)
    }

    async fn fetch_entry(&self, entry: QueuedReply, (sink, node): (&str, &str), batch: &mut ReplyBatch) -> Result<()> {
        if !self.lease(&entry, sink, node).await? {
            return Ok(());
        }
        let vault = &self.platform.vault;
        let state = vault.get::<ReplyState>(entry.id).await?;
        let is_pending = state.is_some_and(|state| state.pending_sinks.contains(sink));
        let is_expired = self.platform.clock.now() >= entry.received_at.plus(super::TEXT_RETENTION);
        batch.lost_count += u64::from(is_pending && is_expired);
        let mut publishable = None;
        if is_pending
            && !is_expired
            && let Some(reply) = vault.get::<Reply>(entry.answered.text_key(entry.id).key).await?
        {
            let record = self.load_record(&entry.answered.send).await?;
            batch.lost_count += u64::from(record.is_none());
            let delivery = entry.answered.send.delivery;
            if let Some(record) = record {
                let trigger = self.load_trigger(&record).await?;
                let is_late = entry.received_at >= entry.answered.send.at.plus(REPLY_WINDOW);
                publishable = Some(PublishableReply { reply, delivery, record, trigger, is_late });
            }
        }
        batch.entries.push((entry, publishable));
        Ok(())
    }

    /// Returns whether this node holds the entry's lease.
    async fn lease(&self, entry: &QueuedReply, sink: &str, node: &str) -> Result<bool> {
        let now = self.platform.clock.now();
        if entry.is_leased_to_other(node, now) {
            return Ok(false);
        }
        if entry.lease.as_ref().is_some_and(|(holder, until)| holder == node && until.since(now) >= MIN_LEASE) {
            return Ok(true);
        }
        let take = |stored: &mut Option<QueuedReply>| {
            let free = stored.as_mut().filter(|stored| !stored.is_leased_to_other(node, now));
            free.map(|stored| stored.lease = Some((node.to_owned(), now.plus(JOURNAL_LEASE)))).is_some()
        };
        self.platform.vault.update(entry.key(sink), take).await
    }

    /// Records that the sink has the reply, and deletes the text if no other sink waits for it.
    pub(crate) async fn mark_published(&self, sink: &str, entry: &QueuedReply) -> Result<()> {
        let vault = &self.platform.vault;
        let finish = |stored: &mut Option<ReplyState>| {
            let Some(state) = stored else { return true };
            state.pending_sinks.remove(sink);
            state.answered.take_if(|_| state.pending_sinks.is_empty());
            state.pending_sinks.is_empty()
        };
        if vault.update(entry.id.into(), finish).await? {
            vault.remove(entry.answered.text_key(entry.id)).await?;
        }
        vault.remove(entry.key(sink)).await
    }
}
