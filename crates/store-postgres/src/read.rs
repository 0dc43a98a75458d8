//! Lookups of records.

use std::collections::{BTreeMap, BTreeSet};

use belfry_core::message::attachments::{AttachmentBlob, AttachmentId};
use belfry_core::ports::history::{AttentionCounts, HistoryEntry, HistoryRow, RecordContent};
use belfry_domain::{Delivery, DeliveryId, NotificationId, UnixMs};
use tokio_postgres::Row;
use tokio_postgres::types::Type;

use crate::error::Result;
use crate::pool::{Param, Priority};
use crate::store::PostgresHistory;
use crate::{attachments, codec, sql, terms};

/// Decodes the columns that every query for records starts with.
pub(crate) fn decode_row(row: &Row) -> Result<HistoryRow> {
    Ok(HistoryRow {
        position: row.try_get::<_, i64>("position")?.cast_unsigned(),
        revision: row.try_get::<_, i64>("revision")?.cast_unsigned(),
        expires_at: UnixMs(row.try_get("expires_at")?),
        record: codec::decode_record(row.try_get("body")?)?,
    })
}

/// Decodes the rows, skipping unreadable records so that they cannot make a list fail. Such a record is reported when
/// it is looked up by id.
pub(crate) fn readable_rows(rows: &[Row]) -> Vec<HistoryRow> {
    rows.iter().filter_map(|row| decode_row(row).ok()).collect()
}

/// Returns the most recently created row of each id. An id has several rows if it was reused.
pub(crate) fn latest_by_id(rows: &[Row]) -> Result<BTreeMap<NotificationId, &Row>> {
    let mut rows_by_creation_time = BTreeMap::new();
    for row in rows {
        rows_by_creation_time
            .insert((codec::decode_id(row.try_get("id")?)?, row.try_get::<_, i64>("created_at")?), row);
    }
    let mut latest = BTreeMap::new();
    for ((id, _), row) in rows_by_creation_time {
        latest.insert(id, row);
    }
    Ok(latest)
}

fn attachment_ids(row: &Row) -> Result<Vec<AttachmentId>> {
    attachments::decode_ids(row.try_get::<_, Option<&[u8]>>("attachments")?.unwrap_or_default())
}

fn decode_entry(row: &Row, blobs: &BTreeMap<AttachmentId, AttachmentBlob>) -> Result<HistoryEntry> {
    let history_row = decode_row(row)?;
    let inputs = row.try_get::<_, Option<&[u8]>>("inputs")?.map(codec::decode_text).transpose()?;
    // An attachment is missing only if the content is being deleted.
    let attachments: Option<Vec<_>> = attachment_ids(row)?.iter().map(|id| blobs.get(id).cloned()).collect();
    Ok(HistoryEntry {
        content: inputs.zip(attachments).map(|(inputs, attachments)| RecordContent { inputs, attachments }),
        content_expires_at: row.try_get::<_, Option<i64>>("content_expires_at")?.map_or(history_row.expires_at, UnixMs),
        duplicates: codec::decode_duplicates(row.try_get("duplicates")?)?,
        row: history_row,
    })
}

impl PostgresHistory {
    pub(crate) async fn read_rows(&self, ids: &[NotificationId]) -> Result<Vec<Option<HistoryRow>>> {
        let encoded_ids = codec::encode_ids(ids);
        let rows = self.query(Priority::Request, sql::RECORDS_BY_ID, &[(&encoded_ids, Type::BYTEA_ARRAY)]).await?;
        let latest = latest_by_id(&rows)?;
        ids.iter().map(|id| latest.get(id).map(|row| decode_row(row)).transpose()).collect()
    }

    pub(crate) async fn read_rows_by_delivery(&self, ids: &[DeliveryId]) -> Result<Vec<Option<HistoryRow>>> {
        let keys: Vec<i64> = ids.iter().copied().map(terms::delivery_key).collect();
        let rows = self.query(Priority::Request, sql::RECORDS_BY_KEY, &[(&keys, Type::INT8_ARRAY)]).await?;
        let rows = rows.iter().map(decode_row).collect::<Result<Vec<_>>>()?;
        let find_row = |id: &DeliveryId| {
            rows.iter()
                .filter(|row| row.record.deliveries.iter().any(|delivery| delivery.id == *id))
                .max_by_key(|row| row.record.notification.created_at)
                .cloned()
        };
        Ok(ids.iter().map(find_row).collect())
    }

    pub(crate) async fn read_entries(&self, ids: &[NotificationId]) -> Result<Vec<Option<HistoryEntry>>> {
        let encoded_ids = codec::encode_ids(ids);
        let transaction = self.begin(Priority::Request).await?;
        let rows = transaction.query(sql::ENTRIES_BY_ID, &[(&encoded_ids, Type::BYTEA_ARRAY)]).await?;
        let latest = latest_by_id(&rows)?;
        let mut needed_attachments = BTreeSet::new();
        for row in latest.values() {
            needed_attachments.extend(attachment_ids(row)?);
        }
        let blobs = attachments::load(&transaction, &needed_attachments).await?;
        transaction.commit().await?;
        ids.iter().map(|id| latest.get(id).map(|row| decode_entry(row, &blobs)).transpose()).collect()
    }

    pub(crate) async fn read_latest_sms(&self, address_hash: &str, now: UnixMs) -> Result<Vec<HistoryRow>> {
        let key = terms::sms_key(address_hash);
        let params: [Param<'_>; 2] = [(&key, Type::INT8), (&now.0, Type::INT8)];
        let stored_rows = self.query(Priority::Request, sql::LATEST_BY_KEY_PER_OWNER, &params).await?;
        let mut rows = readable_rows(&stored_rows);
        let is_match = |delivery: &Delivery| delivery.channel.uses_phone() && delivery.address_hash == address_hash;
        rows.retain(|row| row.record.deliveries.iter().any(is_match));
        Ok(rows)
    }

    pub(crate) async fn read_receipt_overdue(&self, now: UnixMs, limit: u16) -> Result<Vec<HistoryRow>> {
        let mut scan_limit = i64::from(limit);
        loop {
            let params: [Param<'_>; 2] = [(&now.0, Type::INT8), (&scan_limit, Type::INT8)];
            let scanned_rows = self.query(Priority::Background, sql::RECEIPT_OVERDUE, &params).await?;
            let mut rows = readable_rows(&scanned_rows);
            if rows.len() >= usize::from(limit) || i64::try_from(scanned_rows.len()) != Ok(scan_limit) {
                rows.truncate(limit.into());
                return Ok(rows);
            }
            // Unreadable rows stay at the head of the index.
            scan_limit *= 2;
        }
    }

    pub(crate) async fn read_attention_counts(&self, now: UnixMs) -> Result<AttentionCounts> {
        let transaction = self.begin(Priority::Request).await?;
        let row = transaction.query_one(sql::ATTENTION_COUNTS, &[(&now.0, Type::INT8)]).await?;
        transaction.commit().await?;
        Ok(AttentionCounts {
            unknown_count: row.try_get::<_, i64>(0)?.cast_unsigned(),
            oldest_unknown_at: row.try_get::<_, Option<i64>>(1)?.map(UnixMs),
            parked_count: row.try_get::<_, i64>(2)?.cast_unsigned(),
        })
    }
}
