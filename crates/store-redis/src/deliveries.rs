//! Implements [`DeliveryStore`] for Redis by delegating each operation to its module.

use std::collections::{BTreeMap, BTreeSet};

use async_trait::async_trait;
use belfry_core::history_status::RedisLoss;
use belfry_core::message::attachments::AttachmentId;
use belfry_core::ports::StoreError;
use belfry_core::ports::claim_at_accept::{AcceptedBatch, ClaimOffer};
use belfry_core::ports::deliveries::{
    AcceptResult, ActiveClaim, ClaimBatch, ClaimRequest, ClaimToken, DeliveryStore, DueUrgency, MarkAttemptedRequest,
    Owner, PlannedNotification, PurgeCounts, PurgeRequest, QueueDepths, ReclaimRequest, RenewResult, SettleRequest,
    SmsSummary, WriteResult,
};
use belfry_core::ports::search::{SearchPage, SearchQuery};
use belfry_domain::notification::{NotificationRecord, Tombstone};
use belfry_domain::{Delivery, DeliveryId, Key, NotificationId, UnixMs};
use futures::future::join_all;

use crate::codec::Result;
use crate::store::RedisStore;
use crate::tokens::recipient_digest;

#[async_trait]
impl DeliveryStore for RedisStore {
    async fn accept(&self, batch: Vec<PlannedNotification>) -> Result<Vec<AcceptResult>> {
        self.ensure_clock_in_sync()?;
        Ok(self.accept_all(batch, None).await?.results)
    }

    async fn accept_and_claim(&self, batch: Vec<PlannedNotification>, offer: ClaimOffer) -> Result<AcceptedBatch> {
        self.ensure_clock_in_sync()?;
        if self.loss_gate.refuses_claims() {
            let results = self.accept_all(batch, None).await?.results;
            return Ok(AcceptedBatch { results, claims: vec![None; offer.deliveries.len()] });
        }
        self.accept_all(batch, Some(&offer)).await
    }

    async fn claim(&self, request: ClaimRequest) -> Result<ClaimBatch> {
        self.ensure_clock_in_sync()?;
        if self.loss_gate.refuses_claims() {
            return Ok(ClaimBatch::default());
        }
        self.claim_over_shards(&request).await
    }

    async fn renew(&self, claims: Vec<(DeliveryId, ClaimToken)>) -> Result<Vec<RenewResult>> {
        self.renew_all(&claims).await
    }

    async fn mark_attempted(&self, batch: Vec<MarkAttemptedRequest>) -> Result<Vec<WriteResult>> {
        self.write_under_claims(&[], &batch).await
    }

    async fn settle(&self, batch: Vec<SettleRequest>) -> Result<Vec<WriteResult>> {
        self.write_under_claims(&batch, &[]).await
    }

    async fn settle_and_mark(
        &self,
        settles: Vec<SettleRequest>,
        marks: Vec<MarkAttemptedRequest>,
    ) -> Result<Vec<WriteResult>> {
        if self.client.waits_for_replicas() || self.client.waits_for_disk() {
            // Only marks must be durable. A settle must succeed even while no replica answers.
            return belfry_core::ports::deliveries::settle_and_mark_separately(self, settles, marks).await;
        }
        self.write_under_claims(&settles, &marks).await
    }

    async fn apply(&self, batch: Vec<Delivery>) -> Result<Vec<WriteResult>> {
        self.compare_and_set_all(&batch).await
    }

    async fn list_active_claims(&self, limit: u32) -> Result<Vec<ActiveClaim>> {
        self.collect_active_claims(limit).await
    }

    async fn reclaim(&self, batch: Vec<ReclaimRequest>) -> Result<Vec<WriteResult>> {
        self.reclaim_all(&batch).await
    }

    async fn load(&self, ids: Vec<DeliveryId>) -> Result<Vec<Delivery>> {
        self.load_deliveries_from_shards(&ids).await
    }

    async fn list_receipt_overdue(&self, now: UnixMs, limit: u16) -> Result<Vec<Delivery>> {
        self.ensure_clock_in_sync()?;
        self.collect_overdue_receipts(now, limit).await
    }

    async fn read(&self, owner: &Owner, id: NotificationId) -> Result<Option<NotificationRecord>> {
        self.read_owned_record(owner, self.key_names.shard_of(&id.0), self.key_names.notification(id)).await
    }

    async fn get_tombstone(&self, id: NotificationId) -> Result<Option<Tombstone>> {
        self.fetch_tombstone(id).await
    }

    async fn wait_until_durable(&self) -> Result<()> {
        self.client.wait_durable().await
    }

    async fn wait_until_durable_for(&self, ids: &[Key]) -> Result<()> {
        self.wait_until_shards_durable(BTreeSet::from_iter(ids.iter().map(|id| self.key_names.shard_of(id)))).await
    }

    async fn confirm_profiles(&self, owner: &Owner, recipients: &[&str]) -> Vec<Result<Vec<RedisLoss>>> {
        let shard_of = |recipient: &&str| self.key_names.shard_of_digest(&recipient_digest(owner, recipient));
        let shards = BTreeSet::from_iter(recipients.iter().map(shard_of));
        let confirmations = shards.into_iter().map(|shard| async move { (shard, self.confirm_shard(shard).await) });
        let results = BTreeMap::from_iter(join_all(confirmations).await);
        recipients.iter().map(|recipient| results[&shard_of(recipient)].clone()).collect()
    }

    async fn read_by_delivery(&self, owner: &Owner, id: DeliveryId) -> Result<Option<NotificationRecord>> {
        self.read_owned_record(owner, self.key_names.shard_of(&id.0), self.key_names.delivery(id)).await
    }

    async fn get_inputs(&self, id: NotificationId) -> Result<Option<String>> {
        self.read_stored_inputs(id).await
    }

    async fn newest_version(&self, groups: Vec<String>) -> Result<Option<i64>> {
        let versions = self.newest_collapse_versions(groups.clone()).await;
        if !groups.iter().all(|group| versions.contains_key(group)) {
            return Err(StoreError::Unavailable("the shard of a collapse group did not answer".into()));
        }
        Ok(versions.into_values().flatten().max())
    }

    async fn get_attachments(
        &self,
        notification_id: NotificationId,
        ids: Vec<AttachmentId>,
    ) -> Result<Vec<Option<Vec<u8>>>> {
        self.read_attachment_contents(notification_id, &ids).await
    }

    async fn search(&self, query: SearchQuery) -> Result<SearchPage> {
        self.search_shards(&query).await
    }

    async fn latest_sms_to(&self, address_hash: &str) -> Result<Vec<(Owner, SmsSummary)>> {
        self.find_latest_sms(address_hash).await
    }

    async fn update_phone_index(&self) -> Result<()> {
        self.backfill_phone_index().await
    }

    async fn purge(&self, request: PurgeRequest) -> Result<PurgeCounts> {
        self.ensure_clock_in_sync()?;
        Ok(self.purge_all_shards(request, None).await?.purged)
    }

    async fn queue_depths(&self) -> Result<QueueDepths> {
        self.sum_shard_depths().await
    }

    async fn wait_for_due(&self) -> DueUrgency {
        self.due_signal.wait().await
    }

    async fn probe(&self) -> Result<Vec<String>> {
        self.ensure_clock_in_sync()?;
        self.probe_all_shards().await
    }
}
