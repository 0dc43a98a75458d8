//! The store traits on [`CombinedStore`].

use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use belfry_core::history_status::{HistoryStatus, RedisLoss};
use belfry_core::message::attachments::AttachmentId;
use belfry_core::ports::caps::CapLimit;
use belfry_core::ports::changes::{Change, CompletedErasure};
use belfry_core::ports::claim_at_accept::{AcceptedBatch, ClaimOffer};
use belfry_core::ports::deliveries::{
    AcceptResult, ActiveClaim, ClaimBatch, ClaimRequest, ClaimToken, DeliveryStore, DueUrgency, MarkAttemptedRequest,
    Owner, PlannedNotification, PurgeCounts, PurgeRequest, QueueDepths, ReclaimRequest, RenewResult, SettleRequest,
    SmsSummary, WriteResult,
};
use belfry_core::ports::holds::HeldPage;
use belfry_core::ports::journal::{JournalBatch, JournalEntry, JournalStore};
use belfry_core::ports::retention::{PartialPurge, RecordVersion, RetentionStore};
use belfry_core::ports::search::{SearchPage, SearchQuery};
use belfry_core::ports::support::{CapUsage, DuplicateRequest, SupportStore};
use belfry_domain::notification::{NotificationRecord, Tombstone};
use belfry_domain::{Delivery, DeliveryId, Key, NotificationId, UnixMs};

use super::{CombinedStore, duplicates};
use crate::Result;
use crate::breaker::CallKind;

#[async_trait]
impl DeliveryStore for CombinedStore {
    fn live_store(&self) -> Option<&dyn DeliveryStore> {
        let live: &dyn DeliveryStore = &*self.live;
        Some(live)
    }

    fn history_status(&self) -> Option<HistoryStatus> {
        Some(self.status())
    }

    async fn accept(&self, batch: Vec<PlannedNotification>) -> Result<Vec<AcceptResult>> {
        let potential_duplicates = duplicates::to_potential_duplicates(&batch);
        let mut results = self.live.accept(batch).await?;
        self.answer_duplicates(&potential_duplicates, &mut results).await;
        Ok(results)
    }

    async fn accept_and_claim(&self, batch: Vec<PlannedNotification>, offer: ClaimOffer) -> Result<AcceptedBatch> {
        let potential_duplicates = duplicates::to_potential_duplicates(&batch);
        let mut accepted = self.live.accept_and_claim(batch, offer).await?;
        self.answer_duplicates(&potential_duplicates, &mut accepted.results).await;
        Ok(accepted)
    }

    async fn claim(&self, request: ClaimRequest) -> Result<ClaimBatch> {
        self.live.claim(request).await
    }

    async fn renew(&self, claims: Vec<(DeliveryId, ClaimToken)>) -> Result<Vec<RenewResult>> {
        self.live.renew(claims).await
    }

    async fn mark_attempted(&self, batch: Vec<MarkAttemptedRequest>) -> Result<Vec<WriteResult>> {
        self.settle_and_mark(Vec::new(), batch).await
    }

    async fn settle(&self, batch: Vec<SettleRequest>) -> Result<Vec<WriteResult>> {
        self.settle_and_mark(batch, Vec::new()).await
    }

    async fn settle_and_mark(
        &self,
        settles: Vec<SettleRequest>,
        marks: Vec<MarkAttemptedRequest>,
    ) -> Result<Vec<WriteResult>> {
        let (mut ids, updated_deliveries): (Vec<DeliveryId>, Vec<Arc<Delivery>>) =
            settles.iter().map(|request| (request.next.id, request.next.clone())).unzip();
        ids.extend(marks.iter().map(|request| request.id));
        let mut results = self.live.settle_and_mark(settles, marks).await?;
        self.correct_claim_results(&mut results, &ids, &updated_deliveries).await;
        Ok(results)
    }

    async fn apply(&self, batch: Vec<Delivery>) -> Result<Vec<WriteResult>> {
        self.apply_restoring(batch).await
    }

    async fn list_active_claims(&self, limit: u32) -> Result<Vec<ActiveClaim>> {
        self.live.list_active_claims(limit).await
    }

    async fn reclaim(&self, batch: Vec<ReclaimRequest>) -> Result<Vec<WriteResult>> {
        let (ids, updated_deliveries): (Vec<DeliveryId>, Vec<Arc<Delivery>>) =
            batch.iter().map(|request| (request.next.id, Arc::new(request.next.clone()))).unzip();
        let mut results = self.live.reclaim(batch).await?;
        self.correct_claim_results(&mut results, &ids, &updated_deliveries).await;
        Ok(results)
    }

    async fn load(&self, ids: Vec<DeliveryId>) -> Result<Vec<Delivery>> {
        self.load_from_both(ids).await
    }

    async fn list_receipt_overdue(&self, now: UnixMs, limit: u16) -> Result<Vec<Delivery>> {
        let mut deliveries = self.live.list_receipt_overdue(now, limit).await?;
        // Errors are ignored: during a history store outage, the receipt windows of moved records stay open.
        for moved_delivery in self.moved_deliveries_with_overdue_receipts(now, limit).await.unwrap_or_default() {
            if deliveries.iter().all(|delivery| delivery.id != moved_delivery.id) {
                deliveries.push(moved_delivery);
            }
        }
        deliveries.sort_by_key(|delivery| delivery.receipt_until);
        deliveries.truncate(limit.into());
        Ok(deliveries)
    }

    async fn read(&self, owner: &Owner, id: NotificationId) -> Result<Option<NotificationRecord>> {
        Ok(self.records_by_id(&[id]).await?.pop().filter(|record| owner.owns(record)))
    }

    /// Also returns the tombstone of a moved record, which is all that is known about it during a history
    /// store outage.
    async fn get_tombstone(&self, id: NotificationId) -> Result<Option<Tombstone>> {
        self.live.get_tombstone(id).await
    }

    async fn wait_until_durable(&self) -> Result<()> {
        self.live.wait_until_durable().await
    }

    async fn wait_until_durable_for(&self, ids: &[Key]) -> Result<()> {
        self.live.wait_until_durable_for(ids).await
    }

    async fn confirm_profiles(&self, owner: &Owner, recipients: &[&str]) -> Vec<Result<Vec<RedisLoss>>> {
        self.live.confirm_profiles(owner, recipients).await
    }

    async fn read_by_delivery(&self, owner: &Owner, id: DeliveryId) -> Result<Option<NotificationRecord>> {
        if let Some(record) = self.live.read_by_delivery(owner, id).await? {
            return Ok(Some(record));
        }
        Ok(self.records_by_delivery(&[id], CallKind::Required).await?.remove(&id).filter(|record| owner.owns(record)))
    }

    async fn get_inputs(&self, id: NotificationId) -> Result<Option<String>> {
        if let Some(inputs) = self.live.get_inputs(id).await? {
            return Ok(Some(inputs));
        }
        match self.moved_entry(id).await? {
            Some(entry) => Ok(entry.content.map(|content| content.inputs)),
            // The record may have been restored after the first read.
            None => self.live.get_inputs(id).await,
        }
    }

    async fn newest_version(&self, groups: Vec<String>) -> Result<Option<i64>> {
        self.live.newest_version(groups).await
    }

    async fn get_attachments(
        &self,
        notification: NotificationId,
        ids: Vec<AttachmentId>,
    ) -> Result<Vec<Option<Vec<u8>>>> {
        let contents = self.live.get_attachments(notification, ids.clone()).await?;
        if contents.iter().all(Option::is_some) {
            return Ok(contents);
        }
        let Some(entry) = self.moved_entry(notification).await? else {
            return self.live.get_attachments(notification, ids).await;
        };
        let blobs = entry.content.map(|content| content.attachments).unwrap_or_default();
        Ok(ids.iter().map(|id| blobs.iter().find(|blob| blob.id == *id).map(|blob| blob.content.to_vec())).collect())
    }

    async fn search(&self, query: SearchQuery) -> Result<SearchPage> {
        self.search_both(query, self.expiry_cutoff()).await
    }

    async fn search_including_expired(&self, query: SearchQuery) -> Result<SearchPage> {
        self.search_both(query, UnixMs(0)).await
    }

    async fn latest_sms_to(&self, address_hash: &str) -> Result<Vec<(Owner, SmsSummary)>> {
        self.latest_sms_in_both(address_hash).await
    }

    async fn update_phone_index(&self) -> Result<()> {
        self.live.update_phone_index().await
    }

    async fn purge(&self, request: PurgeRequest) -> Result<PurgeCounts> {
        self.live.purge(request).await
    }

    async fn queue_depths(&self) -> Result<QueueDepths> {
        let mut depths = self.live.queue_depths().await?;
        self.add_moved_counts(&mut depths).await;
        Ok(depths)
    }

    async fn wait_for_due(&self) -> DueUrgency {
        self.live.wait_for_due().await
    }

    /// Checks only the live store: a node stays ready while the history store is down.
    async fn probe(&self) -> Result<Vec<String>> {
        self.live.probe().await
    }
}

#[async_trait]
impl RetentionStore for CombinedStore {
    async fn purge_keeping_records(&self, request: PurgeRequest, lease: Duration) -> Result<PartialPurge> {
        self.live.purge_keeping_records(request, lease).await
    }

    async fn tombstone_records(&self, batch: Vec<RecordVersion>) -> Result<Vec<bool>> {
        self.erase_records(batch).await
    }

    async fn delete_content(&self, version: RecordVersion) -> Result<bool> {
        self.erase_content(version).await
    }

    async fn insert_tombstones_if_absent(&self, batch: Vec<Tombstone>) -> Result<()> {
        self.live.insert_tombstones_if_absent(batch).await
    }

    async fn log_erasure(&self, erasure: CompletedErasure) -> Result<()> {
        self.live.append_change(Change::Erased(erasure)).await
    }

    async fn delete_old_stores(&self) -> Result<()> {
        self.live.delete_old_stores().await
    }
}

#[async_trait]
impl SupportStore for CombinedStore {
    async fn list_duplicates(&self, id: NotificationId) -> Result<Vec<DuplicateRequest>> {
        let duplicates = self.live.list_duplicates(id).await?;
        if !duplicates.is_empty() {
            return Ok(duplicates);
        }
        match self.moved_entry(id).await? {
            Some(entry) => Ok(entry.duplicates),
            None => self.live.list_duplicates(id).await,
        }
    }

    async fn cap_usage(&self, limit: CapLimit) -> Result<CapUsage> {
        self.live.cap_usage(limit).await
    }

    async fn lift_cap_once(&self, limit: CapLimit) -> Result<()> {
        self.live.lift_cap_once(limit).await
    }

    async fn list_waiting_for_provider(&self, provider: &str, after: Option<&str>) -> Result<HeldPage> {
        self.live.list_waiting_for_provider(provider, after).await
    }
}

#[async_trait]
impl JournalStore for CombinedStore {
    async fn register_sinks(&self, sinks: Vec<String>, forget_after: Duration) -> Result<()> {
        self.live.register_sinks(sinks, forget_after).await
    }

    /// Fails if an entry's record may have moved and cannot be read, because the caller would drop an entry that has no
    /// record.
    async fn fetch_changes(&self, sink: &str, node: &str) -> Result<JournalBatch> {
        let mut batch = self.live.fetch_changes(sink, node).await?;
        let mut missing_ids: Vec<DeliveryId> =
            batch.entries.iter().filter(|(_, record)| record.is_none()).map(|(entry, _)| entry.delivery).collect();
        missing_ids.sort_unstable();
        missing_ids.dedup();
        let records = self.records_by_delivery(&missing_ids, CallKind::Required).await?;
        for (entry, record) in batch.entries.iter_mut().filter(|(_, record)| record.is_none()) {
            *record = records.get(&entry.delivery).cloned();
        }
        Ok(batch)
    }

    async fn mark_published(&self, sink: &str, changes: Vec<JournalEntry>) -> Result<()> {
        self.live.mark_published(sink, changes).await
    }
}
