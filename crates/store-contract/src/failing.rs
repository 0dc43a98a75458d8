//! A store wrapper that fails on demand: before an operation, after it, or by never responding.

use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, OnceLock};

use async_trait::async_trait;
use belfry_core::loss_gate::LossGate;
use belfry_core::message::attachments::AttachmentId;
use belfry_core::ports::StoreError;
use belfry_core::ports::deliveries::DueUrgency;
use belfry_core::ports::deliveries::*;
use belfry_core::ports::search::{SearchPage, SearchQuery};
use belfry_domain::notification::{NotificationRecord, Tombstone};
use belfry_domain::{Delivery, DeliveryId, NotificationId, UnixMs};
use belfry_store_sqlite::SqliteStore;

pub struct FailingStore {
    inner: OnceLock<Arc<SqliteStore>>,
    /// Number of calls that will still succeed; `usize::MAX` means healthy.
    calls_left: AtomicUsize,
    should_lose_reply: AtomicBool,
    should_hang: AtomicBool,
    accepted_count: AtomicUsize,
    /// A server that answers the next `read`, and is then replaced.
    old_primary: Mutex<Option<Arc<SqliteStore>>>,
    server_generation: Arc<AtomicU64>,
}

impl FailingStore {
    pub fn new() -> Arc<Self> {
        Arc::new(Self {
            inner: OnceLock::new(),
            calls_left: AtomicUsize::new(usize::MAX),
            should_lose_reply: AtomicBool::new(false),
            should_hang: AtomicBool::new(false),
            accepted_count: AtomicUsize::new(0),
            old_primary: Mutex::default(),
            server_generation: Arc::default(),
        })
    }

    pub fn set_inner(&self, inner: Arc<SqliteStore>) {
        assert!(self.inner.set(inner).is_ok());
    }

    /// Lets `calls` more calls succeed, then fails.
    pub fn fail_after(&self, calls: usize) {
        self.calls_left.store(calls, Ordering::SeqCst);
    }

    pub fn stop_failing(&self) {
        self.fail_after(usize::MAX);
    }

    /// Makes every further call hang forever.
    pub fn hang(&self) {
        self.should_hang.store(true, Ordering::SeqCst);
    }

    pub fn lose_next_reply(&self) {
        self.should_lose_reply.store(true, Ordering::SeqCst);
    }

    /// Answers the next `read` from `old_primary`, as a node does just before it learns of a failover.
    pub fn read_once_from(&self, old_primary: Arc<SqliteStore>) {
        *self.old_primary.lock().unwrap() = Some(old_primary);
    }

    /// Returns a gate that notices this store's failovers.
    pub fn loss_gate(&self) -> Arc<LossGate> {
        Arc::new(LossGate::new(self.server_generation.clone()))
    }

    /// Returns how many notifications were durably created.
    pub fn accepted_count(&self) -> usize {
        self.accepted_count.load(Ordering::SeqCst)
    }

    async fn inner_or_fail(&self) -> Result<&Arc<SqliteStore>, StoreError> {
        if self.should_hang.load(Ordering::SeqCst) {
            std::future::pending::<()>().await;
        }
        let decrement = |remaining: usize| (remaining != usize::MAX).then(|| remaining.saturating_sub(1));
        match self.calls_left.try_update(Ordering::SeqCst, Ordering::SeqCst, decrement) {
            Ok(0) => Err(StoreError::Unavailable("away".into())),
            Ok(_) | Err(_) => Ok(self.inner.get().unwrap()),
        }
    }
}

#[async_trait]
impl DeliveryStore for FailingStore {
    async fn accept(&self, batch: Vec<PlannedNotification>) -> Result<Vec<AcceptResult>, StoreError> {
        let results = self.inner_or_fail().await?.accept(batch).await?;
        let created_count = results.iter().filter(|result| matches!(result, AcceptResult::Created)).count();
        self.accepted_count.fetch_add(created_count, Ordering::SeqCst);
        if self.should_lose_reply.swap(false, Ordering::SeqCst) {
            return Err(StoreError::Unavailable("the reply was lost".into()));
        }
        Ok(results)
    }
    async fn claim(&self, request: ClaimRequest) -> Result<ClaimBatch, StoreError> {
        self.inner_or_fail().await?.claim(request).await
    }
    async fn renew(&self, claims: Vec<(DeliveryId, ClaimToken)>) -> Result<Vec<RenewResult>, StoreError> {
        self.inner_or_fail().await?.renew(claims).await
    }
    async fn mark_attempted(&self, batch: Vec<MarkAttemptedRequest>) -> Result<Vec<WriteResult>, StoreError> {
        self.inner_or_fail().await?.mark_attempted(batch).await
    }
    async fn settle(&self, batch: Vec<SettleRequest>) -> Result<Vec<WriteResult>, StoreError> {
        self.inner_or_fail().await?.settle(batch).await
    }
    async fn apply(&self, batch: Vec<Delivery>) -> Result<Vec<WriteResult>, StoreError> {
        self.inner_or_fail().await?.apply(batch).await
    }
    async fn list_active_claims(&self, limit: u32) -> Result<Vec<ActiveClaim>, StoreError> {
        self.inner_or_fail().await?.list_active_claims(limit).await
    }
    async fn reclaim(&self, batch: Vec<ReclaimRequest>) -> Result<Vec<WriteResult>, StoreError> {
        self.inner_or_fail().await?.reclaim(batch).await
    }
    async fn load(&self, ids: Vec<DeliveryId>) -> Result<Vec<Delivery>, StoreError> {
        self.inner_or_fail().await?.load(ids).await
    }
    async fn list_receipt_overdue(&self, now: UnixMs, limit: u16) -> Result<Vec<Delivery>, StoreError> {
        self.inner_or_fail().await?.list_receipt_overdue(now, limit).await
    }
    async fn wait_until_durable(&self) -> Result<(), StoreError> {
        self.inner_or_fail().await?.wait_until_durable().await
    }
    async fn get_tombstone(&self, id: NotificationId) -> Result<Option<Tombstone>, StoreError> {
        self.inner_or_fail().await?.get_tombstone(id).await
    }
    async fn read(&self, owner: &Owner, id: NotificationId) -> Result<Option<NotificationRecord>, StoreError> {
        let Some(old_primary) = self.old_primary.lock().unwrap().take() else {
            return self.inner_or_fail().await?.read(owner, id).await;
        };
        let record = old_primary.read(owner, id).await;
        self.server_generation.fetch_add(1, Ordering::SeqCst);
        record
    }
    async fn read_by_delivery(&self, owner: &Owner, id: DeliveryId) -> Result<Option<NotificationRecord>, StoreError> {
        self.inner_or_fail().await?.read_by_delivery(owner, id).await
    }
    async fn get_inputs(&self, id: NotificationId) -> Result<Option<String>, StoreError> {
        self.inner_or_fail().await?.get_inputs(id).await
    }
    async fn newest_version(&self, groups: Vec<String>) -> Result<Option<i64>, StoreError> {
        self.inner_or_fail().await?.newest_version(groups).await
    }

    async fn get_attachments(
        &self,
        notification: NotificationId,
        ids: Vec<AttachmentId>,
    ) -> Result<Vec<Option<Vec<u8>>>, StoreError> {
        self.inner_or_fail().await?.get_attachments(notification, ids).await
    }
    async fn search(&self, query: SearchQuery) -> Result<SearchPage, StoreError> {
        self.inner_or_fail().await?.search(query).await
    }
    async fn latest_sms_to(&self, address_hash: &str) -> Result<Vec<(Owner, SmsSummary)>, StoreError> {
        self.inner_or_fail().await?.latest_sms_to(address_hash).await
    }
    async fn purge(&self, request: PurgeRequest) -> Result<PurgeCounts, StoreError> {
        self.inner_or_fail().await?.purge(request).await
    }
    async fn queue_depths(&self) -> Result<QueueDepths, StoreError> {
        self.inner_or_fail().await?.queue_depths().await
    }
    async fn wait_for_due(&self) -> DueUrgency {
        std::future::pending().await
    }
    async fn probe(&self) -> Result<Vec<String>, StoreError> {
        self.inner_or_fail().await?.probe().await
    }
}
