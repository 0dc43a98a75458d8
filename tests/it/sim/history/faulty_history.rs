//! The history store as a node sees it: slow, with failed calls, lost replies, late writes and outages.

use std::ops::RangeInclusive;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use async_trait::async_trait;
use belfry_core::ports::StoreError;
use belfry_core::ports::changes::{ChangeEntry, ChangePosition};
use belfry_core::ports::history::{
    AttentionCounts, ErasureMarker, ExpireRequest, HistoryEntry, HistoryIdentity, HistoryPage, HistoryRow,
    HistoryStore, MovedDuplicate, RowVersion, TombstonePage, UpsertResult,
};
use belfry_core::ports::mirror::{MirrorHeader, MirrorRow};
use belfry_core::ports::search::SearchQuery;
use belfry_domain::{DeliveryId, NotificationId, UnixMs};
use belfry_store_contract::memory_history::MemoryHistory;

use super::cluster::spawn_awaited;
use super::oracle::Ledger;
use crate::sim::bugs::Bug;
use crate::sim::executor::NodeId;
use crate::sim::world::World;

type Result<T> = std::result::Result<T, StoreError>;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OutageKind {
    /// Calls fail at once.
    Refusing,
    /// Calls get no response until the outage ends.
    Hanging,
}

#[derive(Clone)]
pub struct FaultyHistory {
    pub node: NodeId,
    pub inner: Arc<MemoryHistory>,
    pub world: World,
    pub bug: Option<Bug>,
    pub ledger: Arc<Mutex<Ledger>>,
}

impl FaultyHistory {
    async fn with_faults<R>(&self, call: impl Future<Output = Result<R>>) -> Result<R> {
        loop {
            let outage = self.world.observations().history_outage;
            match outage {
                Some(OutageKind::Refusing) => return Err(StoreError::Unavailable("connection refused".into())),
                Some(OutageKind::Hanging) => self.world.sim.sleep(Duration::from_secs(1)).await,
                None => break,
            }
        }
        self.simulate_network_hop("failed before reaching the history store").await?;
        let result = call.await;
        self.simulate_network_hop("reply lost").await?;
        result
    }

    /// Adds a random network delay or failure. The delay leaves time for a record to change between two steps of a
    /// move, a restore or an erasure.
    async fn simulate_network_hop(&self, failure_message: &str) -> Result<()> {
        let sim = &self.world.sim;
        if !self.world.faults_enabled() {
            return Ok(());
        }
        let max_delay_ms = if sim.chance(10) { 2_000 } else { 50 };
        sim.sleep(Duration::from_millis(sim.random_below(max_delay_ms))).await;
        if sim.chance(2) { Err(StoreError::Unavailable(failure_message.into())) } else { Ok(()) }
    }

    /// Stores the entries, applying the injected bug if there is one.
    async fn store_entries(&self, entries: &[HistoryEntry]) -> Result<Vec<UpsertResult>> {
        let mut entries = entries.to_vec();
        if self.bug == Some(Bug::LastCopyWins) {
            let ids: Vec<NotificationId> = entries.iter().map(|entry| entry.row.version().id).collect();
            let stored_versions: Vec<RowVersion> =
                self.inner.get(&ids).await?.iter().flatten().map(HistoryRow::version).collect();
            self.inner.delete(&stored_versions).await?;
        }
        if self.bug == Some(Bug::PositionChangesOnMove) {
            entries.iter_mut().for_each(|entry| entry.row.position /= 2);
        }
        self.inner.upsert(&entries).await
    }

    /// Commits the entries after the node's call has already failed, possibly after later calls.
    fn store_late(&self, entries: Vec<HistoryEntry>) {
        let history = self.clone();
        spawn_awaited(&self.world, &self.ledger, async move {
            let sim = &history.world.sim;
            sim.sleep(Duration::from_millis(sim.random_below(40_000))).await;
            history.store_entries(&entries).await.unwrap();
        });
    }
}

#[async_trait]
impl HistoryStore for FaultyHistory {
    async fn probe(&self) -> Result<HistoryIdentity> {
        self.with_faults(self.inner.probe()).await
    }

    /// Injects no faults: `bind` always follows a probe, and calls the server only at first use.
    async fn bind(&self, identity: &HistoryIdentity, installation: &str) -> Result<bool> {
        self.inner.bind(identity, installation).await
    }

    async fn upsert(&self, entries: &[HistoryEntry]) -> Result<Vec<UpsertResult>> {
        let sim = &self.world.sim;
        if self.world.faults_enabled() && sim.chance(8) {
            self.store_late(entries.to_vec());
            return Err(StoreError::Unavailable("no response yet".into()));
        }
        let results = match self.with_faults(self.store_entries(entries)).await {
            Err(_) if self.bug == Some(Bug::ReplacedWithoutCommit) => vec![UpsertResult::Stored; entries.len()],
            results => results?,
        };
        if self.world.faults_enabled() && sim.chance(4) {
            self.ledger.lock().unwrap().reached_cases.insert("crash between copy and replace");
            sim.schedule_crash(self.node, sim.poll_count(self.node) + 1);
            sim.yield_times(1).await;
        }
        Ok(results)
    }

    async fn get(&self, ids: &[NotificationId]) -> Result<Vec<Option<HistoryRow>>> {
        match self.with_faults(self.inner.get(ids)).await {
            Err(_) if self.bug == Some(Bug::UnavailableIsNotFound) => Ok(vec![None; ids.len()]),
            rows => rows,
        }
    }

    async fn get_by_delivery(&self, ids: &[DeliveryId]) -> Result<Vec<Option<HistoryRow>>> {
        self.with_faults(self.inner.get_by_delivery(ids)).await
    }

    async fn get_entries(&self, ids: &[NotificationId]) -> Result<Vec<Option<HistoryEntry>>> {
        self.with_faults(self.inner.get_entries(ids)).await
    }

    async fn record_duplicates(&self, batch: &[MovedDuplicate]) -> Result<Vec<Option<HistoryRow>>> {
        self.with_faults(self.inner.record_duplicates(batch)).await
    }

    async fn search(&self, query: &SearchQuery, now: UnixMs) -> Result<HistoryPage> {
        self.with_faults(self.inner.search(query, now)).await
    }

    async fn latest_sms_to(&self, address_hash: &str, now: UnixMs) -> Result<Vec<HistoryRow>> {
        self.with_faults(self.inner.latest_sms_to(address_hash, now)).await
    }

    async fn mark_restored(&self, rows: &[RowVersion]) -> Result<()> {
        self.with_faults(self.inner.mark_restored(rows)).await
    }

    async fn list_receipt_overdue(&self, now: UnixMs, limit: u16) -> Result<Vec<HistoryRow>> {
        self.with_faults(self.inner.list_receipt_overdue(now, limit)).await
    }

    async fn attention_counts(&self, now: UnixMs) -> Result<AttentionCounts> {
        self.with_faults(self.inner.attention_counts(now)).await
    }

    async fn block(&self, markers: &[ErasureMarker]) -> Result<()> {
        if self.bug == Some(Bug::NoErasureMarker) {
            return Ok(());
        }
        self.with_faults(self.inner.block(markers)).await
    }

    async fn erase(&self, markers: &[ErasureMarker]) -> Result<()> {
        if self.bug == Some(Bug::NoErasureMarker) {
            let ids: Vec<NotificationId> = markers.iter().map(|marker| marker.tombstone.id).collect();
            let stored_versions: Vec<RowVersion> =
                self.get(&ids).await?.iter().flatten().map(HistoryRow::version).collect();
            return self.delete(&stored_versions).await;
        }
        self.with_faults(self.inner.erase(markers)).await
    }

    async fn expire(&self, request: ExpireRequest) -> Result<()> {
        self.with_faults(self.inner.expire(request)).await
    }

    async fn lease_expired(&self, now: UnixMs, lease: Duration, limit: u16) -> Result<Vec<HistoryRow>> {
        self.with_faults(self.inner.lease_expired(now, lease, limit)).await
    }

    async fn delete(&self, rows: &[RowVersion]) -> Result<()> {
        self.with_faults(self.inner.delete(rows)).await
    }

    async fn scan_tombstones(&self, after: Option<&str>, now: UnixMs) -> Result<TombstonePage> {
        self.with_faults(self.inner.scan_tombstones(after, now)).await
    }

    async fn insert_changes(&self, entries: &[ChangeEntry], expires_at: UnixMs) -> Result<()> {
        self.with_faults(self.inner.insert_changes(entries, expires_at)).await
    }

    async fn list_changes(&self, after: ChangePosition) -> Result<Vec<ChangeEntry>> {
        self.with_faults(self.inner.list_changes(after)).await
    }

    async fn mirror_header(&self) -> Result<MirrorHeader> {
        self.with_faults(self.inner.mirror_header()).await
    }

    async fn reset_mirror(&self, generation: i64, partition_count: u16, key_id: &str, now: UnixMs) -> Result<()> {
        self.with_faults(self.inner.reset_mirror(generation, partition_count, key_id, now)).await
    }

    async fn write_mirror(&self, expected_versions: &[i64], header: &MirrorHeader, rows: &[MirrorRow]) -> Result<bool> {
        self.with_faults(self.inner.write_mirror(expected_versions, header, rows)).await
    }

    async fn confirm_mirror(&self, versions: &[i64], markers: &[String], complete_until: &[i64]) -> Result<bool> {
        self.with_faults(self.inner.confirm_mirror(versions, markers, complete_until)).await
    }

    async fn mirror_page(&self, partition: u16, versions: RangeInclusive<i64>) -> Result<Vec<(i64, Vec<u8>)>> {
        self.with_faults(self.inner.mirror_page(partition, versions)).await
    }
}
