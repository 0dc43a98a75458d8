//! Stores records, with one statement per table for a whole batch.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;

use belfry_core::ports::history::{HistoryEntry, UpsertResult};
use belfry_domain::delivery::StateName;
use belfry_domain::{NotificationId, UnixMs};
use tokio_postgres::Row;
use tokio_postgres::error::SqlState;
use tokio_postgres::types::Type;

use crate::codec::RecordEncoder;
use crate::error::Result;
use crate::partitions::{CONTENTS, Partition, RECORD_KEYS, RECORDS};
use crate::pool::{Param, Priority, Transaction};
use crate::store::PostgresHistory;
use crate::terms::{TermCache, Terms};
use crate::update::{RowSelection, lock_rows};
use crate::{attachments, codec, search, sql};

/// Batches are split, because each record takes an entry in the server's lock table, which by default holds a few
/// thousand.
const MAX_RECORDS_PER_TRANSACTION: usize = 128;
const RECORDS_BETWEEN_YIELDS: usize = 16;
/// A sign, 19 digits and a comma.
const MAX_LITERAL_ITEM_BYTES: usize = 21;

/// The values of [`sql::INSERT_RECORDS`], one array per column.
#[derive(Default)]
struct RecordColumns<'a> {
    ids: Vec<&'a [u8]>,
    expires_at: Vec<i64>,
    created_at: Vec<i64>,
    positions: Vec<i64>,
    revisions: Vec<i64>,
    owners: Vec<i64>,
    dedup_until: Vec<i64>,
    content_expires_at: Vec<Option<i64>>,
    receipt_due_at: Vec<Option<i64>>,
    oldest_unknown_at: Vec<Option<i64>>,
    unknown_counts: Vec<i32>,
    parked_counts: Vec<i32>,
    states: Vec<&'static str>,
    fingerprints: Vec<&'a [u8]>,
    keys: Vec<String>,
    attributes: Vec<String>,
    duplicates: Vec<Option<Vec<u8>>>,
    bodies: Vec<Vec<u8>>,
    term_cache: TermCache<'a>,
}

impl<'a> RecordColumns<'a> {
    fn push(&mut self, entry: &'a HistoryEntry, encoder: &mut RecordEncoder) -> Result<()> {
        let (row, record) = (&entry.row, &entry.row.record);
        let terms = Terms::of_record(record, &mut self.term_cache);
        let in_state =
            |state: StateName| record.deliveries.iter().filter(move |delivery| delivery.state.name() == state);
        let awaiting_receipt = in_state(StateName::Accepted).filter(|delivery| !delivery.has_ended());
        self.ids.push(record.notification.id.0.as_bytes().as_slice());
        self.expires_at.push(row.expires_at.0);
        self.created_at.push(record.notification.created_at.0);
        self.positions.push(row.position.cast_signed());
        self.revisions.push(row.revision.cast_signed());
        self.owners.push(terms.owner);
        self.dedup_until.push(record.notification.dedup_until.0);
        self.content_expires_at.push(entry.content.is_some().then_some(entry.content_expires_at.0));
        self.receipt_due_at.push(awaiting_receipt.filter_map(|delivery| delivery.receipt_until).min().map(|at| at.0));
        let oldest_unknown_at = in_state(StateName::Unknown).filter_map(|delivery| delivery.ended_at).min();
        self.oldest_unknown_at.push(oldest_unknown_at.map(|at| at.0));
        self.unknown_counts.push(in_state(StateName::Unknown).count() as i32);
        self.parked_counts.push(in_state(StateName::Parked).count() as i32);
        self.states.push(record.state().name());
        self.fingerprints.push(record.notification.fingerprint.short_hash().as_bytes());
        self.keys.push(array_literal(&terms.keys));
        self.attributes.push(array_literal(&terms.attributes));
        self.duplicates.push(codec::encode_duplicates(&entry.duplicates)?);
        self.bodies.push(encoder.encode(record)?);
        Ok(())
    }

    async fn insert(&self, transaction: &Transaction<'_>) -> Result<()> {
        let params: [Param<'_>; 18] = [
            (&self.ids, Type::BYTEA_ARRAY),
            (&self.expires_at, Type::INT8_ARRAY),
            (&self.created_at, Type::INT8_ARRAY),
            (&self.positions, Type::INT8_ARRAY),
            (&self.revisions, Type::INT8_ARRAY),
            (&self.owners, Type::INT8_ARRAY),
            (&self.dedup_until, Type::INT8_ARRAY),
            (&self.content_expires_at, Type::INT8_ARRAY),
            (&self.receipt_due_at, Type::INT8_ARRAY),
            (&self.oldest_unknown_at, Type::INT8_ARRAY),
            (&self.unknown_counts, Type::INT4_ARRAY),
            (&self.parked_counts, Type::INT4_ARRAY),
            (&self.states, Type::TEXT_ARRAY),
            (&self.fingerprints, Type::BYTEA_ARRAY),
            (&self.keys, Type::TEXT_ARRAY),
            (&self.attributes, Type::TEXT_ARRAY),
            (&self.duplicates, Type::BYTEA_ARRAY),
            (&self.bodies, Type::BYTEA_ARRAY),
        ];
        transaction.execute(sql::INSERT_RECORDS, &params).await.map(drop)
    }

    /// Adds the records to the tables that map accept times to positions, which time range searches use.
    async fn extend_periods(&self, transaction: &Transaction<'_>) -> Result<()> {
        let periods: Vec<i64> = self.created_at.iter().copied().map(search::period_of).collect();
        let params: [Param<'_>; 3] =
            [(&periods, Type::INT8_ARRAY), (&self.positions, Type::INT8_ARRAY), (&self.expires_at, Type::INT8_ARRAY)];
        transaction.execute(sql::EXTEND_PERIODS, &params).await?;
        let seconds: Vec<i64> = self.created_at.iter().copied().map(search::second_of).collect();
        let params: [Param<'_>; 3] =
            [(&periods, Type::INT8_ARRAY), (&self.positions, Type::INT8_ARRAY), (&seconds, Type::INT8_ARRAY)];
        transaction.execute(sql::EXTEND_SECONDS, &params).await.map(drop)
    }
}

fn array_literal(values: &[i64]) -> String {
    let mut literal = String::with_capacity(2 + values.len() * MAX_LITERAL_ITEM_BYTES);
    literal.push('{');
    for (index, value) in values.iter().enumerate() {
        if index > 0 {
            literal.push(',');
        }
        // Writing to a string cannot fail.
        write!(literal, "{value}").unwrap_or_default();
    }
    literal.push('}');
    literal
}

async fn insert_contents(transaction: &Transaction<'_>, entries: &[&HistoryEntry]) -> Result<()> {
    let (mut ids, mut created_at, mut expires_at) = (Vec::new(), Vec::new(), Vec::new());
    let (mut attachment_ids, mut inputs) = (Vec::new(), Vec::new());
    for entry in entries {
        let Some(content) = &entry.content else { continue };
        let notification = &entry.row.record.notification;
        ids.push(notification.id.0.as_bytes().as_slice());
        created_at.push(notification.created_at.0);
        expires_at.push(entry.content_expires_at.0);
        attachment_ids.push(attachments::encode_ids(&content.attachments));
        inputs.push(codec::encode_text(&content.inputs));
    }
    if ids.is_empty() {
        return Ok(());
    }
    let params: [Param<'_>; 5] = [
        (&ids, Type::BYTEA_ARRAY),
        (&created_at, Type::INT8_ARRAY),
        (&expires_at, Type::INT8_ARRAY),
        (&attachment_ids, Type::BYTEA_ARRAY),
        (&inputs, Type::BYTEA_ARRAY),
    ];
    transaction.execute(sql::INSERT_CONTENTS, &params).await?;
    attachments::insert(transaction, entries).await
}

/// Inserts entries that have no stored row. `deleted_uses` are the attachment uses of the rows that the entries
/// replace; attachments that are now unused are deleted.
async fn insert(
    transaction: &Transaction<'_>,
    entries: &[&HistoryEntry],
    deleted_uses: &[Row],
    mut encoder: RecordEncoder,
) -> Result<()> {
    if entries.is_empty() {
        return Ok(());
    }
    let mut columns = RecordColumns::default();
    for chunk in entries.chunks(RECORDS_BETWEEN_YIELDS) {
        chunk.iter().try_for_each(|entry| columns.push(entry, &mut encoder))?;
        // Compressing a whole batch takes milliseconds, for which a login code must not wait.
        tokio::task::yield_now().await;
    }
    columns.insert(transaction).await?;
    insert_contents(transaction, entries).await?;
    attachments::delete_if_unused(transaction, deleted_uses).await?;
    // Update the periods last: all nodes write the current period's row, and its lock is held until the commit.
    columns.extend_periods(transaction).await
}

fn needed_partitions(entries: &[HistoryEntry]) -> BTreeSet<Partition> {
    let mut partitions = BTreeSet::new();
    for entry in entries {
        partitions.extend([RECORDS, RECORD_KEYS].map(|table| Partition::containing(table, entry.row.expires_at)));
        if entry.content.is_some() {
            partitions.insert(Partition::containing(CONTENTS, entry.content_expires_at));
        }
    }
    partitions
}

/// Returns, for each id that has an erasure marker, the latest record creation time that the marker blocks.
async fn load_erasure_cutoffs(
    transaction: &Transaction<'_>,
    ids: &[NotificationId],
) -> Result<BTreeMap<NotificationId, UnixMs>> {
    let encoded_ids = codec::encode_ids(ids);
    let mut erasures = BTreeMap::new();
    for row in transaction.query(sql::ERASURES_BY_ID, &[(&encoded_ids, Type::BYTEA_ARRAY)]).await? {
        erasures.insert(codec::decode_id(row.try_get(0)?)?, UnixMs(row.try_get(1)?));
    }
    Ok(erasures)
}

impl PostgresHistory {
    pub(crate) async fn upsert_entries(&self, entries: &[HistoryEntry]) -> Result<Vec<UpsertResult>> {
        self.ensure_migrated().await?;
        let mut results = Vec::with_capacity(entries.len());
        for batch in entries.chunks(MAX_RECORDS_PER_TRANSACTION) {
            results.extend(match self.upsert_batch(batch).await {
                // A row's partition had expired and was dropped by some node. Clear the cache so the retry recreates
                // it.
                Err(error) if error.has_code(&SqlState::CHECK_VIOLATION) => {
                    self.partitions.clear();
                    self.upsert_batch(batch).await?
                }
                result => result?,
            });
        }
        Ok(results)
    }

    async fn upsert_batch(&self, entries: &[HistoryEntry]) -> Result<Vec<UpsertResult>> {
        self.partitions.ensure(&self.pool, &needed_partitions(entries)).await?;
        let ids: Vec<NotificationId> = entries.iter().map(|entry| entry.row.record.notification.id).collect();
        let transaction = self.begin(Priority::Background).await?;
        let stored_rows = lock_rows(&transaction, &ids).await?;
        let erasures = load_erasure_cutoffs(&transaction, &ids).await?;

        let (mut results, mut new_entries) = (Vec::new(), Vec::new());
        let (mut outdated_rows, mut rows_moved_again) = (RowSelection::default(), RowSelection::default());
        for entry in entries {
            let version = entry.row.version();
            if erasures.get(&version.id).is_some_and(|blocked_created_at| version.created_at <= *blocked_created_at) {
                results.push(UpsertResult::Erased);
                continue;
            }
            results.push(UpsertResult::Stored);
            match stored_rows
                .iter()
                .find(|row| (row.version.id, row.version.created_at) == (version.id, version.created_at))
            {
                None => new_entries.push(entry),
                // Delete and insert instead of updating: the new revision may have another partition and other keys.
                Some(stored) if stored.version.revision < version.revision => {
                    outdated_rows.push(stored.version, stored.expires_at);
                    new_entries.push(entry);
                }
                Some(stored) if stored.version.revision == version.revision && stored.is_restored => {
                    rows_moved_again.push(stored.version, stored.expires_at);
                }
                Some(_) => {}
            }
        }
        rows_moved_again.set_restored(&transaction, false).await?;
        let deleted_uses = outdated_rows.delete(&transaction).await?;
        insert(&transaction, &new_entries, &deleted_uses, RecordEncoder::new()).await?;
        transaction.commit().await?;
        Ok(results)
    }
}
