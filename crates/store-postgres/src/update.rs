//! Changes and deletes stored records. Every writer locks the ids first and reads their rows second.

use std::collections::BTreeMap;

use belfry_core::ports::history::{ErasureMarker, HistoryRow, MovedDuplicate, RowVersion};
use belfry_core::ports::support::{DuplicateRequest, MAX_STORED_DUPLICATES};
use belfry_domain::{NotificationId, UnixMs};
use tokio_postgres::Row;
use tokio_postgres::types::Type;

use crate::error::Result;
use crate::pool::{Param, Priority, Transaction};
use crate::read::{decode_row, latest_by_id};
use crate::store::PostgresHistory;
use crate::{attachments, codec, sql};

/// Identifies a stored row and its partition.
#[derive(Clone, Copy)]
pub(crate) struct StoredRow {
    pub version: RowVersion,
    pub expires_at: UnixMs,
    pub is_restored: bool,
}

/// A set of rows, as the three arrays (id, creation time, expiry time) that a statement takes as its first parameters.
#[derive(Default)]
pub(crate) struct RowSelection {
    ids: Vec<Vec<u8>>,
    created_at: Vec<i64>,
    expires_at: Vec<i64>,
}

impl RowSelection {
    pub fn push(&mut self, version: RowVersion, expires_at: UnixMs) {
        self.ids.push(version.id.0.as_bytes().to_vec());
        self.created_at.push(version.created_at.0);
        self.expires_at.push(expires_at.0);
    }

    fn matching(rows: &[StoredRow], is_selected: impl Fn(RowVersion) -> bool) -> Self {
        let mut selection = Self::default();
        for row in rows.iter().filter(|row| is_selected(row.version)) {
            selection.push(row.version, row.expires_at);
        }
        selection
    }

    /// Runs the statement, unless no row is selected.
    async fn run(
        &self,
        transaction: &Transaction<'_>,
        statement: &str,
        extra_params: &[Param<'_>],
    ) -> Result<Vec<Row>> {
        if self.ids.is_empty() {
            return Ok(Vec::new());
        }
        let columns: [Param<'_>; 3] = [
            (&self.ids, Type::BYTEA_ARRAY),
            (&self.created_at, Type::INT8_ARRAY),
            (&self.expires_at, Type::INT8_ARRAY),
        ];
        let params = [columns.as_slice(), extra_params].concat();
        transaction.query(statement, &params).await
    }

    /// Deletes the rows with their keys and content. Returns their attachment references, for
    /// [`attachments::delete_if_unused`].
    pub async fn delete(&self, transaction: &Transaction<'_>) -> Result<Vec<Row>> {
        self.run(transaction, sql::DELETE_RECORDS, &[]).await
    }

    pub async fn set_restored(&self, transaction: &Transaction<'_>, is_restored: bool) -> Result<()> {
        self.run(transaction, sql::SET_RESTORED, &[(&is_restored, Type::BOOL)]).await.map(drop)
    }
}

/// Locks the ids and returns their rows.
pub(crate) async fn lock_rows(transaction: &Transaction<'_>, ids: &[NotificationId]) -> Result<Vec<StoredRow>> {
    transaction.lock_notifications(ids).await?;
    let encoded_ids = codec::encode_ids(ids);
    let rows = transaction.query(sql::STORED_VERSIONS, &[(&encoded_ids, Type::BYTEA_ARRAY)]).await?;
    rows.iter().map(decode_stored_row).collect()
}

fn decode_stored_row(row: &Row) -> Result<StoredRow> {
    let version = RowVersion {
        id: codec::decode_id(row.try_get("id")?)?,
        created_at: UnixMs(row.try_get("created_at")?),
        revision: row.try_get::<_, i64>("revision")?.cast_unsigned(),
    };
    Ok(StoredRow { version, expires_at: UnixMs(row.try_get("expires_at")?), is_restored: row.try_get("is_restored")? })
}

async fn insert_markers(
    transaction: &Transaction<'_>,
    ids: &[NotificationId],
    markers: &[ErasureMarker],
) -> Result<()> {
    let encoded_ids = codec::encode_ids(ids);
    let created_at: Vec<i64> = markers.iter().map(|marker| marker.created_at.0).collect();
    let expires_at: Vec<i64> = markers.iter().map(|marker| marker.expires_at.0).collect();
    let dedup_until: Vec<i64> = markers.iter().map(|marker| marker.tombstone.dedup_until.0).collect();
    let states: Vec<&str> = markers.iter().map(|marker| marker.tombstone.state.name()).collect();
    let fingerprints: Vec<&[u8]> = markers.iter().map(|marker| marker.tombstone.fingerprint.as_bytes()).collect();
    let params: [Param<'_>; 6] = [
        (&encoded_ids, Type::BYTEA_ARRAY),
        (&created_at, Type::INT8_ARRAY),
        (&expires_at, Type::INT8_ARRAY),
        (&dedup_until, Type::INT8_ARRAY),
        (&states, Type::TEXT_ARRAY),
        (&fingerprints, Type::BYTEA_ARRAY),
    ];
    transaction.execute(sql::INSERT_ERASURES, &params).await.map(drop)
}

/// A row and its log of duplicate requests, held in memory while a batch of new duplicates is added.
struct RowWithDuplicates {
    row: HistoryRow,
    log: Vec<DuplicateRequest>,
    has_changed: bool,
}

impl RowWithDuplicates {
    fn count_if_matching(&mut self, duplicate: &MovedDuplicate) {
        let record = &mut self.row.record;
        if record.notification.fingerprint.request_hash == duplicate.request_hash {
            record.duplicate_count = record.duplicate_count.saturating_add(1);
            self.log.push(duplicate.request.clone());
            let excess = self.log.len().saturating_sub(MAX_STORED_DUPLICATES);
            self.log.drain(..excess);
            self.has_changed = true;
        }
    }
}

impl PostgresHistory {
    pub(crate) async fn store_markers(&self, markers: &[ErasureMarker]) -> Result<()> {
        let ids: Vec<NotificationId> = markers.iter().map(|marker| marker.tombstone.id).collect();
        let transaction = self.begin(Priority::Request).await?;
        transaction.lock_notifications(&ids).await?;
        insert_markers(&transaction, &ids, markers).await?;
        transaction.commit().await
    }

    pub(crate) async fn erase_rows(&self, markers: &[ErasureMarker]) -> Result<()> {
        let ids: Vec<NotificationId> = markers.iter().map(|marker| marker.tombstone.id).collect();
        let transaction = self.begin(Priority::Request).await?;
        let rows = lock_rows(&transaction, &ids).await?;
        let erased_rows = RowSelection::matching(&rows, |row| {
            markers.iter().any(|marker| marker.tombstone.id == row.id && row.created_at <= marker.created_at)
        });
        let deleted_uses = erased_rows.delete(&transaction).await?;
        insert_markers(&transaction, &ids, markers).await?;
        attachments::delete_if_unused(&transaction, &deleted_uses).await?;
        transaction.commit().await
    }

    pub(crate) async fn delete_rows(&self, versions: &[RowVersion]) -> Result<()> {
        let ids: Vec<NotificationId> = versions.iter().map(|version| version.id).collect();
        let transaction = self.begin(Priority::Background).await?;
        let rows = lock_rows(&transaction, &ids).await?;
        let unchanged_rows = RowSelection::matching(&rows, |row| versions.contains(&row));
        let deleted_uses = unchanged_rows.delete(&transaction).await?;
        attachments::delete_if_unused(&transaction, &deleted_uses).await?;
        transaction.commit().await
    }

    pub(crate) async fn mark_rows_restored(&self, versions: &[RowVersion]) -> Result<()> {
        let ids: Vec<NotificationId> = versions.iter().map(|version| version.id).collect();
        let transaction = self.begin(Priority::Request).await?;
        let rows = lock_rows(&transaction, &ids).await?;
        let unchanged_rows = RowSelection::matching(&rows, |row| versions.contains(&row));
        unchanged_rows.set_restored(&transaction, true).await?;
        transaction.commit().await
    }

    pub(crate) async fn count_duplicates(&self, batch: &[MovedDuplicate]) -> Result<Vec<Option<HistoryRow>>> {
        let ids: Vec<NotificationId> = batch.iter().map(|duplicate| duplicate.id).collect();
        let encoded_ids = codec::encode_ids(&ids);
        let transaction = self.begin(Priority::Request).await?;
        transaction.lock_notifications(&ids).await?;
        let rows = transaction.query(sql::RECORDS_BY_ID, &[(&encoded_ids, Type::BYTEA_ARRAY)]).await?;
        let mut rows_by_id = BTreeMap::new();
        for (id, row) in latest_by_id(&rows)? {
            let log = codec::decode_duplicates(row.try_get("duplicates")?)?;
            rows_by_id.insert(id, RowWithDuplicates { row: decode_row(row)?, log, has_changed: false });
        }
        let mut results = Vec::new();
        for duplicate in batch {
            results.push(rows_by_id.get_mut(&duplicate.id).map(|entry| {
                entry.count_if_matching(duplicate);
                entry.row.clone()
            }));
        }
        let (mut changed_rows, mut bodies, mut logs) = (RowSelection::default(), Vec::new(), Vec::new());
        let mut encoder = crate::codec::RecordEncoder::new();
        for entry in rows_by_id.values().filter(|entry| entry.has_changed) {
            changed_rows.push(entry.row.version(), entry.row.expires_at);
            bodies.push(encoder.encode(&entry.row.record)?);
            logs.push(codec::encode_duplicates(&entry.log)?);
        }
        let params: [Param<'_>; 2] = [(&bodies, Type::BYTEA_ARRAY), (&logs, Type::BYTEA_ARRAY)];
        changed_rows.run(&transaction, sql::SET_DUPLICATES, &params).await?;
        transaction.commit().await?;
        Ok(results)
    }
}
