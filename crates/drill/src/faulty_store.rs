//! A drill node's wrapper around the store. It blocks calls while the node is stopped, and can disable one guard (a
//! mechanism that prevents lost or duplicated messages).

use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use belfry_core::message::attachments::AttachmentId;
use belfry_core::ports::StoreError;
use belfry_core::ports::claim_at_accept::{AcceptedBatch, ClaimOffer};
use belfry_core::ports::clock::{Clock, TaskSpawner};
use belfry_core::ports::deliveries::{
    AcceptResult, ActiveClaim, ClaimBatch, ClaimRequest, ClaimToken, DeliveryStore, DueUrgency, MarkAttemptedRequest,
    Owner, PlannedNotification, PurgeCounts, PurgeRequest, QueueDepths, ReclaimRequest, RenewResult, SettleRequest,
    SmsSummary, WriteResult,
};
use belfry_core::ports::search::{SearchPage, SearchQuery};
use belfry_core::system::SystemTasks;
use belfry_domain::delivery::State;
use belfry_domain::notification::{NotificationRecord, Tombstone};
use belfry_domain::timeline::TimelineEvent;
use belfry_domain::{Delivery, DeliveryId, NotificationId, UnixMs};
use tokio::sync::Notify;

use crate::Guard;
use crate::lifecycle::{FaultPoint, NodeLifecycle};

type Result<T> = std::result::Result<T, StoreError>;

/// How long a write stays in the write-behind buffer when [`Guard::DurableBeforeReply`] is disabled.
const WRITE_BEHIND_DELAY: Duration = Duration::from_secs(1);
/// Limit for listing active claims. No scenario creates this many.
const MAX_ACTIVE_CLAIMS: u32 = 100;

pub struct FaultyStore {
    pub inner: Arc<dyn DeliveryStore>,
    pub lifecycle: Arc<NodeLifecycle>,
    pub disabled_guard: Option<Guard>,
    pub clock: Arc<dyn Clock>,
    /// The node's own tasks, so that pending writes are lost when the node is killed.
    pub tasks: Arc<SystemTasks>,
    /// Notified when the node's worker has polled the queue.
    pub queue_polled: Notify,
}

impl FaultyStore {
    /// Runs a store call. While the node is stopped, the call does not start and its result is not returned.
    async fn call_while_running<T>(&self, call: impl Future<Output = Result<T>> + Send) -> Result<T> {
        self.lifecycle.wait_until_running().await;
        let result = call.await;
        self.lifecycle.wait_until_running().await;
        result
    }

    /// Reports the batch as created immediately, and writes it to the store only after `WRITE_BEHIND_DELAY`.
    fn write_behind(&self, batch: Vec<PlannedNotification>) -> Vec<AcceptResult> {
        let results = batch.iter().map(|_| AcceptResult::Created).collect();
        let (inner, clock, lifecycle) = (self.inner.clone(), self.clock.clone(), self.lifecycle.clone());
        let delayed_write = async move {
            clock.sleep_until(clock.monotonic() + WRITE_BEHIND_DELAY).await;
            lifecycle.wait_until_running().await;
            // The response has already been sent, so there is no one to report an error to.
            inner.accept(batch).await.ok();
        };
        self.tasks.spawn("write-behind", Box::pin(delayed_write));
        results
    }

    async fn load_current(&self, id: DeliveryId) -> Result<Option<Delivery>> {
        Ok(self.inner.load(vec![id]).await?.into_iter().next())
    }

    /// Settles without the fence: the last writer wins, whether or not it still holds the claim.
    async fn settle_unfenced(&self, batch: Vec<SettleRequest>) -> Result<Vec<WriteResult>> {
        let active_claims = self.inner.list_active_claims(MAX_ACTIVE_CLAIMS).await?;
        let mut results = Vec::with_capacity(batch.len());
        for mut settle_request in batch {
            if let Some(stored_delivery) = self.load_current(settle_request.next.id).await? {
                Arc::make_mut(&mut settle_request.next).rev = stored_delivery.rev + 1;
            }
            results.extend(match active_claims.iter().find(|claim| claim.id == settle_request.next.id) {
                Some(active_claim) => {
                    self.inner.settle(vec![SettleRequest { token: active_claim.token, ..settle_request }]).await?
                }
                None => self.inner.apply(vec![Arc::unwrap_or_clone(settle_request.next)]).await?,
            });
        }
        Ok(results)
    }

    /// Advances the record's revision without marking the delivery attempted.
    async fn skip_attempted_mark(&self, batch: Vec<MarkAttemptedRequest>) -> Result<Vec<WriteResult>> {
        let mut results = Vec::with_capacity(batch.len());
        for request in batch {
            let stored_delivery =
                self.load_current(request.id).await?.filter(|stored_delivery| stored_delivery.rev == request.rev);
            let Some(mut updated_delivery) = stored_delivery else {
                results.push(WriteResult::Stale);
                continue;
            };
            updated_delivery.rev += 1;
            results.extend(self.inner.settle(vec![SettleRequest::new(updated_delivery, request.token)]).await?);
        }
        Ok(results)
    }
}

/// Requeues a delivery with an unknown outcome as if it had never been attempted.
fn requeue_as_unattempted(reclaim: &mut ReclaimRequest) {
    let updated_delivery = &mut reclaim.next;
    if updated_delivery.state == State::Unknown {
        updated_delivery.state = State::Queued;
        updated_delivery.due_at = updated_delivery.created_at;
        updated_delivery.ended_at = None;
        updated_delivery.marked_attempted = false;
        updated_delivery.maybe_sent = false;
    }
}

#[async_trait]
impl DeliveryStore for FaultyStore {
    async fn accept(&self, batch: Vec<PlannedNotification>) -> Result<Vec<AcceptResult>> {
        self.lifecycle.wait_until_running().await;
        if self.disabled_guard == Some(Guard::DurableBeforeReply) {
            return Ok(self.write_behind(batch));
        }
        let result = self.inner.accept(batch).await;
        // Block only if the pending fault is for this point. If the node's worker has meanwhile stopped the node at a
        // later fault point, the caller must still get its response.
        self.lifecycle.checkpoint_if_pending(FaultPoint::Committed).await;
        result
    }

    async fn accept_and_claim(&self, batch: Vec<PlannedNotification>, offer: ClaimOffer) -> Result<AcceptedBatch> {
        if self.disabled_guard == Some(Guard::DurableBeforeReply) {
            return Ok(offer.decline(self.accept(batch).await?));
        }
        self.lifecycle.wait_until_running().await;
        let result = self.inner.accept_and_claim(batch, offer).await;
        self.lifecycle.checkpoint_if_pending(FaultPoint::Committed).await;
        result
    }

    async fn claim(&self, request: ClaimRequest) -> Result<ClaimBatch> {
        self.lifecycle.wait_until_running().await;
        let is_isolated_claim = request.is_isolated;
        let claim_batch = self.inner.claim(request).await?;
        if !is_isolated_claim {
            self.queue_polled.notify_one();
        }
        if !claim_batch.claims.is_empty() {
            self.lifecycle.checkpoint(FaultPoint::Claimed).await;
        }
        self.lifecycle.wait_until_running().await;
        Ok(claim_batch)
    }

    async fn renew(&self, claims: Vec<(DeliveryId, ClaimToken)>) -> Result<Vec<RenewResult>> {
        self.call_while_running(self.inner.renew(claims)).await
    }

    async fn mark_attempted(&self, batch: Vec<MarkAttemptedRequest>) -> Result<Vec<WriteResult>> {
        self.lifecycle.checkpoint(FaultPoint::BeforeMarkAttempted).await;
        match self.disabled_guard {
            Some(Guard::AttemptedMark) => self.call_while_running(self.skip_attempted_mark(batch)).await,
            Some(Guard::Fence) => {
                let results = self.call_while_running(self.inner.mark_attempted(batch)).await?;
                // Report success even if the fence rejected the write.
                Ok(results.into_iter().map(|_| WriteResult::Done).collect())
            }
            _ => self.call_while_running(self.inner.mark_attempted(batch)).await,
        }
    }

    async fn settle(&self, batch: Vec<SettleRequest>) -> Result<Vec<WriteResult>> {
        self.lifecycle.checkpoint(FaultPoint::BeforeSettle).await;
        match self.disabled_guard {
            Some(Guard::Fence) => self.call_while_running(self.settle_unfenced(batch)).await,
            _ => self.call_while_running(self.inner.settle(batch)).await,
        }
    }

    async fn apply(&self, batch: Vec<Delivery>) -> Result<Vec<WriteResult>> {
        if self.disabled_guard == Some(Guard::EarlyReceiptHeld)
            && batch.iter().all(|delivery| matches!(delivery.state, State::Sending { .. }))
        {
            return Ok(vec![WriteResult::NotFound; batch.len()]);
        }
        self.call_while_running(self.inner.apply(batch)).await
    }

    async fn list_active_claims(&self, limit: u32) -> Result<Vec<ActiveClaim>> {
        if self.disabled_guard == Some(Guard::LeaseExpiry) {
            // With this guard disabled, no node ever finds the claims that another node abandoned.
            return Ok(Vec::new());
        }
        self.call_while_running(self.inner.list_active_claims(limit)).await
    }

    async fn reclaim(&self, mut batch: Vec<ReclaimRequest>) -> Result<Vec<WriteResult>> {
        if self.disabled_guard == Some(Guard::ExpiredLeaseIsUnknown) {
            batch.iter_mut().for_each(requeue_as_unattempted);
        }
        self.call_while_running(self.inner.reclaim(batch)).await
    }

    async fn load(&self, ids: Vec<DeliveryId>) -> Result<Vec<Delivery>> {
        let mut deliveries = self.call_while_running(self.inner.load(ids)).await?;
        for delivery in deliveries.iter_mut().filter(|_| self.disabled_guard == Some(Guard::ReceiptsStored)) {
            delivery.timeline.entries.retain(|entry| !matches!(entry.event, TimelineEvent::Reported(_)));
            delivery.provider_ref = None;
        }
        Ok(deliveries)
    }

    async fn list_receipt_overdue(&self, now: UnixMs, limit: u16) -> Result<Vec<Delivery>> {
        self.call_while_running(self.inner.list_receipt_overdue(now, limit)).await
    }

    async fn read(&self, owner: &Owner, id: NotificationId) -> Result<Option<NotificationRecord>> {
        self.call_while_running(self.inner.read(owner, id)).await
    }

    async fn get_tombstone(&self, id: NotificationId) -> Result<Option<Tombstone>> {
        self.call_while_running(self.inner.get_tombstone(id)).await
    }

    async fn wait_until_durable(&self) -> Result<()> {
        self.call_while_running(self.inner.wait_until_durable()).await
    }

    async fn read_by_delivery(&self, owner: &Owner, id: DeliveryId) -> Result<Option<NotificationRecord>> {
        self.call_while_running(self.inner.read_by_delivery(owner, id)).await
    }

    async fn get_inputs(&self, id: NotificationId) -> Result<Option<String>> {
        self.call_while_running(self.inner.get_inputs(id)).await
    }

    async fn newest_version(&self, groups: Vec<String>) -> Result<Option<i64>> {
        self.call_while_running(self.inner.newest_version(groups)).await
    }

    async fn get_attachments(
        &self,
        notification: NotificationId,
        ids: Vec<AttachmentId>,
    ) -> Result<Vec<Option<Vec<u8>>>> {
        self.call_while_running(self.inner.get_attachments(notification, ids)).await
    }

    async fn search(&self, query: SearchQuery) -> Result<SearchPage> {
        self.call_while_running(self.inner.search(query)).await
    }

    async fn latest_sms_to(&self, address_hash: &str) -> Result<Vec<(Owner, SmsSummary)>> {
        self.call_while_running(self.inner.latest_sms_to(address_hash)).await
    }

    async fn purge(&self, request: PurgeRequest) -> Result<PurgeCounts> {
        self.call_while_running(self.inner.purge(request)).await
    }

    async fn queue_depths(&self) -> Result<QueueDepths> {
        self.call_while_running(self.inner.queue_depths()).await
    }

    async fn wait_for_due(&self) -> DueUrgency {
        self.inner.wait_for_due().await
    }

    async fn probe(&self) -> Result<Vec<String>> {
        self.call_while_running(self.inner.probe()).await
    }
}
