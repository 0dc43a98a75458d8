//! An in-memory history store, for tests and the simulation. Every query scans all rows.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::time::Duration;

use async_trait::async_trait;
use belfry_core::ports::StoreError;
use belfry_core::ports::changes::{CHANGE_PAGE_SIZE, ChangeEntry, ChangePosition};
use belfry_core::ports::deliveries::{Owner, find_sms_to};
use belfry_core::ports::history::{
    AttentionCounts, ErasureMarker, ExpireRequest, HistoryEntry, HistoryIdentity, HistoryPage, HistoryRow,
    HistoryStore, MovedDuplicate, RebuiltTombstone, RowVersion, TombstonePage, UpsertResult,
};
use belfry_core::ports::mirror::{MirrorHeader, MirrorRow};
use belfry_core::ports::search::SearchQuery;
use belfry_core::ports::support::MAX_STORED_DUPLICATES;
use belfry_core::records::Result;
use belfry_domain::{DeliveryId, NotificationId, State, UnixMs};
use belfry_history::is_overdue;
use parking_lot::{Mutex, MutexGuard};

const SCAN_PAGE_SIZE: usize = 200;

struct StoredEntry {
    entry: HistoryEntry,
    is_restored: bool,
    leased_until: UnixMs,
}

#[derive(Default)]
struct Tables {
    /// By id and creation time.
    entries: BTreeMap<(NotificationId, UnixMs), StoredEntry>,
    markers: BTreeMap<NotificationId, ErasureMarker>,
    /// Each entry with its expiry.
    changes: BTreeMap<ChangePosition, (ChangeEntry, UnixMs)>,
    identity: HistoryIdentity,
    mirror: MirrorHeader,
    mirror_rows: BTreeMap<Vec<u8>, MirrorRow>,
    /// How many more calls succeed, before a simulated outage. `None` means that no outage is planned.
    calls_left: Option<usize>,
}

impl Tables {
    fn latest_entry(&mut self, id: NotificationId) -> Option<&mut HistoryEntry> {
        let versions = self.entries.range_mut((id, UnixMs(i64::MIN))..=(id, UnixMs(i64::MAX)));
        versions.map(|(_, stored)| &mut stored.entry).next_back()
    }

    /// Returns the rows that have not expired, highest position first.
    fn unexpired_rows(&self, now: UnixMs) -> Vec<&HistoryRow> {
        let mut rows: Vec<&HistoryRow> =
            self.entries.values().map(|stored| &stored.entry.row).filter(|row| row.expires_at > now).collect();
        rows.sort_by_key(|row| Reverse(row.position));
        rows
    }

    fn unrestored_rows(&self) -> impl Iterator<Item = &HistoryRow> {
        self.entries.values().filter(|stored| !stored.is_restored).map(|stored| &stored.entry.row)
    }

    fn upsert(&mut self, entry: &HistoryEntry) -> UpsertResult {
        let RowVersion { id, created_at, revision } = entry.row.version();
        if self.markers.get(&id).is_some_and(|marker| created_at <= marker.created_at) {
            return UpsertResult::Erased;
        }
        match self.entries.get_mut(&(id, created_at)) {
            Some(stored) if stored.entry.row.revision > revision => {}
            Some(stored) if stored.entry.row.revision == revision => stored.is_restored = false,
            _ => {
                let stored = StoredEntry { entry: entry.clone(), is_restored: false, leased_until: UnixMs(0) };
                self.entries.insert((id, created_at), stored);
            }
        }
        UpsertResult::Stored
    }

    /// Stores an erasure marker, unless the id already has a newer marker.
    fn block(&mut self, marker: &ErasureMarker) {
        let id = marker.tombstone.id;
        if self.markers.get(&id).is_none_or(|existing_marker| existing_marker.created_at <= marker.created_at) {
            self.markers.insert(id, marker.clone());
        }
    }

    fn record_duplicate(&mut self, duplicate: &MovedDuplicate) -> Option<HistoryRow> {
        let entry = self.latest_entry(duplicate.id)?;
        if entry.row.record.notification.fingerprint.request_hash == duplicate.request_hash {
            entry.row.record.duplicate_count = entry.row.record.duplicate_count.saturating_add(1);
            entry.duplicates.push(duplicate.request.clone());
            if entry.duplicates.len() > MAX_STORED_DUPLICATES {
                entry.duplicates.remove(0);
            }
        }
        Some(entry.row.clone())
    }
}

#[derive(Default)]
pub struct MemoryHistory(Mutex<Tables>);

impl MemoryHistory {
    /// Creates an empty store with this [`HistoryIdentity::database`].
    #[must_use]
    pub fn with_id(database: &str) -> Self {
        let identity = HistoryIdentity { database: database.to_owned(), installation: None };
        Self(Mutex::new(Tables { identity, ..Tables::default() }))
    }

    /// Starts an outage once this many more calls have succeeded.
    pub fn fail_after(&self, call_count: usize) {
        self.lock().calls_left = Some(call_count);
    }

    /// Starts or ends an outage, during which every call fails without any effect.
    pub fn set_available(&self, is_available: bool) {
        self.lock().calls_left = (!is_available).then_some(0);
    }

    /// Returns everything that is stored, including expired content, even during an outage.
    #[must_use]
    pub fn entries(&self) -> Vec<HistoryEntry> {
        self.lock().entries.values().map(|stored| stored.entry.clone()).collect()
    }

    fn lock(&self) -> MutexGuard<'_, Tables> {
        self.0.lock()
    }

    /// Locks the tables for one store call, or fails during a simulated outage.
    fn tables(&self) -> Result<MutexGuard<'_, Tables>> {
        let mut tables = self.lock();
        if let Some(calls_left) = &mut tables.calls_left {
            *calls_left =
                calls_left.checked_sub(1).ok_or_else(|| StoreError::Unavailable("simulated outage".into()))?;
        }
        Ok(tables)
    }
}

#[async_trait]
impl HistoryStore for MemoryHistory {
    async fn probe(&self) -> Result<HistoryIdentity> {
        Ok(self.tables()?.identity.clone())
    }

    async fn bind(&self, observed: &HistoryIdentity, installation: &str) -> Result<bool> {
        let mut tables = self.tables()?;
        if tables.identity == *observed {
            tables.identity.installation = Some(installation.to_owned());
        }
        Ok(tables.identity.database == observed.database
            && tables.identity.installation.as_deref() == Some(installation))
    }

    async fn upsert(&self, entries: &[HistoryEntry]) -> Result<Vec<UpsertResult>> {
        let mut tables = self.tables()?;
        Ok(entries.iter().map(|entry| tables.upsert(entry)).collect())
    }

    async fn get(&self, ids: &[NotificationId]) -> Result<Vec<Option<HistoryRow>>> {
        let mut tables = self.tables()?;
        Ok(ids.iter().map(|id| tables.latest_entry(*id).map(|entry| entry.row.clone())).collect())
    }

    async fn get_by_delivery(&self, ids: &[DeliveryId]) -> Result<Vec<Option<HistoryRow>>> {
        let tables = self.tables()?;
        let find_row = |id: &DeliveryId| {
            let mut rows = tables.entries.values().map(|stored| &stored.entry.row);
            rows.rfind(|row| row.record.deliveries.iter().any(|delivery| delivery.id == *id)).cloned()
        };
        Ok(ids.iter().map(find_row).collect())
    }

    async fn get_entries(&self, ids: &[NotificationId]) -> Result<Vec<Option<HistoryEntry>>> {
        let mut tables = self.tables()?;
        Ok(ids.iter().map(|id| tables.latest_entry(*id).cloned()).collect())
    }

    async fn record_duplicates(&self, batch: &[MovedDuplicate]) -> Result<Vec<Option<HistoryRow>>> {
        let mut tables = self.tables()?;
        Ok(batch.iter().map(|duplicate| tables.record_duplicate(duplicate)).collect())
    }

    async fn search(&self, query: &SearchQuery, now: UnixMs) -> Result<HistoryPage> {
        let tables = self.tables()?;
        let mut rows = tables.unexpired_rows(now);
        rows.retain(|row| query.after.is_none_or(|after| row.position < after) && query.matches(&row.record));
        let limit = usize::from(query.limit.clamp(1, 100));
        let next_cursor = (rows.len() > limit).then(|| rows[limit - 1].position);
        Ok(HistoryPage { rows: rows.into_iter().take(limit).cloned().collect(), next_cursor })
    }

    async fn latest_sms_to(&self, address_hash: &str, now: UnixMs) -> Result<Vec<HistoryRow>> {
        let tables = self.tables()?;
        let mut latest_rows: Vec<HistoryRow> = Vec::new();
        for row in tables.unexpired_rows(now) {
            let owner = Owner::from_notification(&row.record.notification);
            let is_new_owner = !latest_rows.iter().any(|newer_row| owner.owns(&newer_row.record));
            if is_new_owner && find_sms_to(row.record.clone(), address_hash).is_some() {
                latest_rows.push(row.clone());
            }
        }
        Ok(latest_rows)
    }

    async fn mark_restored(&self, rows: &[RowVersion]) -> Result<()> {
        for stored in self.tables()?.entries.values_mut() {
            stored.is_restored |= rows.contains(&stored.entry.row.version());
        }
        Ok(())
    }

    async fn list_receipt_overdue(&self, now: UnixMs, limit: u16) -> Result<Vec<HistoryRow>> {
        let tables = self.tables()?;
        let overdue_since = |row: &HistoryRow| {
            let overdue_deliveries = row.record.deliveries.iter().filter(|delivery| is_overdue(delivery, now));
            overdue_deliveries.filter_map(|delivery| delivery.receipt_until).min()
        };
        let mut rows: Vec<HistoryRow> =
            tables.unrestored_rows().filter(|row| overdue_since(row).is_some()).cloned().collect();
        rows.sort_by_key(overdue_since);
        rows.truncate(limit.into());
        Ok(rows)
    }

    async fn attention_counts(&self, now: UnixMs) -> Result<AttentionCounts> {
        let tables = self.tables()?;
        let mut counts = AttentionCounts::default();
        for delivery in
            tables.unrestored_rows().filter(|row| row.expires_at > now).flat_map(|row| &row.record.deliveries)
        {
            counts.parked_count += u64::from(matches!(delivery.state, State::Parked { .. }));
            if delivery.state == State::Unknown {
                counts.unknown_count += 1;
                counts.oldest_unknown_at = counts.oldest_unknown_at.into_iter().chain(delivery.ended_at).min();
            }
        }
        Ok(counts)
    }

    async fn block(&self, markers: &[ErasureMarker]) -> Result<()> {
        let mut tables = self.tables()?;
        for marker in markers {
            tables.block(marker);
        }
        Ok(())
    }

    async fn erase(&self, markers: &[ErasureMarker]) -> Result<()> {
        let mut tables = self.tables()?;
        for marker in markers {
            let erased_id = marker.tombstone.id;
            tables.entries.retain(|(id, created_at), _| *id != erased_id || *created_at > marker.created_at);
            tables.block(marker);
        }
        Ok(())
    }

    async fn expire(&self, request: ExpireRequest) -> Result<()> {
        let mut tables = self.tables()?;
        tables.markers.retain(|_, marker| marker.expires_at > request.now);
        tables.changes.retain(|_, (_, expires_at)| *expires_at > request.now);
        tables.entries.retain(|_, stored| request.keep_rows || stored.entry.row.expires_at > request.now);
        for stored in tables.entries.values_mut().filter(|stored| stored.entry.content_expires_at <= request.now) {
            stored.entry.content = None;
        }
        Ok(())
    }

    async fn lease_expired(&self, now: UnixMs, lease: Duration, limit: u16) -> Result<Vec<HistoryRow>> {
        let mut tables = self.tables()?;
        let expired_entries =
            tables.entries.values_mut().filter(|stored| stored.entry.row.expires_at.max(stored.leased_until) <= now);
        let mut rows = Vec::new();
        for stored in expired_entries.take(limit.into()) {
            stored.leased_until = now.plus(lease);
            rows.push(stored.entry.row.clone());
        }
        Ok(rows)
    }

    async fn delete(&self, rows: &[RowVersion]) -> Result<()> {
        self.tables()?.entries.retain(|_, stored| !rows.contains(&stored.entry.row.version()));
        Ok(())
    }

    async fn scan_tombstones(&self, after: Option<&str>, now: UnixMs) -> Result<TombstonePage> {
        let tables = self.tables()?;
        let moved_tombstones = tables.entries.values().map(|stored| stored.entry.row.rebuilt_tombstone());
        let erased_tombstones = tables
            .markers
            .values()
            .filter(|marker| marker.expires_at > now)
            .map(|marker| RebuiltTombstone { tombstone: marker.tombstone.clone(), moved_revision: None, position: 0 });
        let offset: usize = after.and_then(|after| after.parse().ok()).unwrap_or(0);
        let unexpired_tombstones =
            moved_tombstones.filter(|rebuilt| rebuilt.tombstone.dedup_until > now).chain(erased_tombstones);
        let tombstones: Vec<RebuiltTombstone> = unexpired_tombstones.skip(offset).take(SCAN_PAGE_SIZE).collect();
        let next_cursor = (tombstones.len() == SCAN_PAGE_SIZE).then(|| (offset + SCAN_PAGE_SIZE).to_string());
        Ok(TombstonePage { tombstones, next_cursor })
    }

    async fn insert_changes(&self, entries: &[ChangeEntry], expires_at: UnixMs) -> Result<()> {
        let mut tables = self.tables()?;
        for entry in entries {
            tables.changes.entry(entry.position).or_insert_with(|| (entry.clone(), expires_at));
        }
        Ok(())
    }

    async fn list_changes(&self, after: ChangePosition) -> Result<Vec<ChangeEntry>> {
        let tables = self.tables()?;
        let entries = tables.changes.values().map(|(entry, _)| entry).filter(|entry| entry.position > after);
        Ok(entries.take(CHANGE_PAGE_SIZE.into()).cloned().collect())
    }

    async fn mirror_header(&self) -> Result<MirrorHeader> {
        Ok(self.tables()?.mirror.clone())
    }

    async fn reset_mirror(&self, generation: i64, partition_count: u16, key_id: &str, now: UnixMs) -> Result<()> {
        let mut tables = self.tables()?;
        if tables.mirror.generation == generation {
            let zeros = vec![0; partition_count.into()];
            tables.mirror_rows.clear();
            tables.mirror = MirrorHeader {
                generation: (generation + 1).max(now.0 * 1_000),
                // Without a clock, the header always counts as due for a write.
                age: Duration::MAX,
                versions: zeros.clone(),
                complete_until: zeros,
                key_id: key_id.to_owned(),
                ..MirrorHeader::default()
            };
        }
        Ok(())
    }

    async fn write_mirror(&self, expected_versions: &[i64], header: &MirrorHeader, rows: &[MirrorRow]) -> Result<bool> {
        let mut tables = self.tables()?;
        let is_expected = tables.mirror.generation == header.generation && tables.mirror.versions == expected_versions;
        if is_expected {
            tables.mirror = header.clone();
            tables.mirror_rows.extend(rows.iter().map(|row| (row.id.clone(), row.clone())));
        }
        Ok(is_expected)
    }

    async fn confirm_mirror(&self, versions: &[i64], markers: &[String], complete_until: &[i64]) -> Result<bool> {
        let header = &mut self.tables()?.mirror;
        let is_expected = header.versions == versions && header.markers == markers;
        if is_expected {
            header.complete_until.iter_mut().zip(complete_until).for_each(|(stored, new)| *stored = *new.max(stored));
        }
        Ok(is_expected)
    }

    async fn mirror_page(&self, partition: u16, versions: RangeInclusive<i64>) -> Result<Vec<(i64, Vec<u8>)>> {
        let tables = self.tables()?;
        let rows =
            tables.mirror_rows.values().filter(|row| row.partition == partition && versions.contains(&row.version));
        let by_version: BTreeMap<_, _> = rows.map(|row| (row.version, row.body.clone())).collect();
        Ok(by_version.into_iter().take(SCAN_PAGE_SIZE).collect())
    }
}
