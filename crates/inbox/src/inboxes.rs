//! The inboxes of an installation, and the operations that only combine others.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use async_trait::async_trait;
use belfry_core::crypto::vault::Vault;
use belfry_core::observe::TelemetrySink;
use belfry_core::ports::StoreError;
use belfry_core::ports::clock::Clock;
use belfry_core::ports::preferences::RecipientRef;
use belfry_core::ports::records::RecordStore;
use belfry_core::records::{Records, Result};
use belfry_core::work_queue::QueuedWork;
use belfry_domain::{DeliveryId, UnixMs};

use crate::documents::DocumentInboxes;
use crate::watch::Watchers;
use crate::{Filter, Folder, MAX_PAGE_SIZE, Message, Page, PageQuery, Removal};

/// Records that a recipient has seen deliveries. It is called before their messages change, because a message that
/// shows as read must not be escalated to another channel.
#[async_trait]
pub trait SeenRecorder: Send + Sync + 'static {
    async fn record_seen(&self, deliveries: Vec<DeliveryId>) -> Result<()>;
}

pub struct InboxDeps {
    pub records: Arc<dyn RecordStore>,
    pub vault: Arc<Vault>,
    pub clock: Arc<dyn Clock>,
    pub telemetry: Arc<dyn TelemetrySink>,
    /// False for a store in which no release before 0.3 can have left an inbox document, so that none is looked for.
    pub may_have_documents: bool,
}

/// All inboxes of an installation, as one node sees them. Operations convert a remaining document first.
pub struct Inboxes {
    pub(crate) records: Records,
    pub(crate) documents: DocumentInboxes,
    pub(crate) may_have_documents: bool,
    pub(crate) watchers: Arc<Watchers>,
    /// The longest retention of any inbox provider.
    pub(crate) retention_secs: AtomicU64,
}

impl Inboxes {
    #[must_use]
    pub fn new(deps: InboxDeps) -> Arc<Self> {
        let InboxDeps { records: store, vault, clock, telemetry, may_have_documents } = deps;
        let documents = DocumentInboxes { vault: vault.clone(), clock: clock.clone() };
        let records = Records { store, vault, clock, telemetry, queued: QueuedWork::default() };
        Arc::new(Self { records, documents, may_have_documents, watchers: Arc::default(), retention_secs: 0.into() })
    }

    pub(crate) fn now(&self) -> UnixMs {
        self.records.clock.now()
    }

    /// Makes withdrawals outlast messages with this retention, which may be in a document that is converted later.
    pub fn keep_withdrawals_for(&self, retention: Duration) {
        self.retention_secs.fetch_max(retention.as_secs(), Ordering::Relaxed);
    }

    /// Returns a page of all messages.
    pub async fn export(&self, recipient: &RecipientRef, cursor: Option<u64>) -> Result<Page> {
        let query = PageQuery { filter: Filter::default(), folders: Folder::ALL.into(), cursor, limit: MAX_PAGE_SIZE };
        self.page(recipient, &query).await
    }

    /// Deletes one message, without recording it as seen.
    pub async fn erase(&self, recipient: &RecipientRef, message: &Message) -> Result<()> {
        self.remove(recipient, &[message.id], Removal::Deleted).await.map(drop)
    }

    /// Repeats a [`Self::clear`] that ended at `cleared_at`. Keeps later messages, which a restore of the live store
    /// leaves in the history database.
    pub async fn repeat_clear(&self, recipient: &RecipientRef, cleared_at: UnixMs) -> Result<()> {
        let mut cursor = None;
        loop {
            let page = match self.export(recipient, cursor).await {
                Err(StoreError::Corrupt(_)) => return self.clear(recipient).await,
                page => page?,
            };
            for message in &page.messages {
                if message.created_at <= cleared_at {
                    self.erase(recipient, message).await?;
                }
            }
            cursor = page.next_cursor;
            if cursor.is_none() {
                return Ok(());
            }
        }
    }
}
