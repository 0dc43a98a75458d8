//! Exports the whole database, one query per part.

mod inventory;
mod queries;

use async_trait::async_trait;
use belfry_core::ports::StoreError;
use belfry_core::ports::copy::{BATCH_BYTES, BATCH_ITEMS, Export, Import, Item, Section};
use belfry_core::ports::deliveries::DeliveryStore as _;
use belfry_domain::UnixMs;
use rusqlite::params_from_iter;
use rusqlite::types::Value;

use crate::database::{Result, SqliteCore};
use crate::errors::{DbError, StoreResult};
use crate::read::ReadQueries;
use crate::store::SqliteStore;
use crate::writer::AckMode::OnDisk;
use queries::{ExportedRow, Query, queries_of};

#[async_trait]
impl Export for SqliteStore {
    fn part_count(&self, section: Section) -> usize {
        queries_of(section).len()
    }

    async fn export(&self, section: Section, part: usize, target: &dyn Import) -> StoreResult<()> {
        if part == 0 {
            self.executor.read(|reads, _| inventory::ensure_all_known(reads.conn)).await?;
        }
        let query = &queries_of(section)[part];
        // In SQLite, numbers sort before text and blobs.
        let mut cursor = Some(vec![Value::Integer(i64::MIN); query.key.split(',').count()]);
        while let Some(after) = cursor {
            let (items, next) = self.executor.read(move |reads, now| read_batch(reads, now, query, &after)).await?;
            self.import_with_contents(items, target).await?;
            cursor = next;
        }
        Ok(())
    }
}

/// Returns the items after a key, and the key to continue after.
fn read_batch(
    reads: ReadQueries<'_>,
    now: UnixMs,
    query: &Query,
    after: &[Value],
) -> Result<(Vec<Item>, Option<Vec<Value>>)> {
    let mut statement = reads.conn.prepare(&query.sql())?;
    let column_count = statement.column_count();
    let mut rows = statement.query(params_from_iter(after))?;
    let mut items = Vec::new();
    let mut row_count = 0;
    let mut byte_count = 0;
    while let Some(row) = rows.next()? {
        let item =
            (query.to_item)(&ExportedRow { reads, row, now }).map_err(|error| match (error, row.get::<_, i64>(0)) {
                (DbError::Corrupt(what), Ok(number)) => {
                    DbError::Corrupt(format!("{what}, in row {number} of {}", query.table).into())
                }
                (error, _) => error,
            })?;
        let values = (0..column_count).filter_map(|index| row.get_ref(index).ok()?.as_bytes().ok());
        byte_count += values.map(<[u8]>::len).sum::<usize>() + item.as_ref().map_or(0, bytes_from_other_tables);
        row_count += 1;
        items.extend(item);
        if row_count == BATCH_ITEMS || byte_count >= BATCH_BYTES {
            let key = (0..after.len()).map(|index| row.get(index)).collect::<rusqlite::Result<_>>()?;
            return Ok((items, Some(key)));
        }
    }
    Ok((items, None))
}

fn bytes_from_other_tables(item: &Item) -> usize {
    const TYPICAL_DELIVERY_BYTES: usize = 1_000;
    match item {
        Item::Notification(copied) => {
            let content = copied.whole.content.as_ref();
            content.map_or(0, |content| content.inputs.len()) + copied.fences.len() * TYPICAL_DELIVERY_BYTES
        }
        Item::TemplateSnapshot { value, .. } => value.attachments.iter().map(|blob| blob.content.len()).sum(),
        _ => 0,
    }
}

impl SqliteStore {
    /// Passes items to `target`, with the attachment contents that it needs.
    async fn import_with_contents(&self, items: Vec<Item>, target: &dyn Import) -> StoreResult<()> {
        let mut batch = Vec::new();
        let mut byte_count = 0;
        for mut item in items {
            if let Item::Notification(copied) = &mut item
                && let Some(content) = &mut copied.whole.content
            {
                let id = copied.whole.record.notification.id;
                for blob in &mut content.attachments {
                    if target.needs_content(id, blob.id) {
                        let stored = self.get_attachments(id, vec![blob.id]).await?.pop().flatten();
                        blob.content =
                            stored.ok_or_else(|| StoreError::Corrupt(format!("an attachment of {id}").into()))?.into();
                        byte_count += blob.content.len();
                    }
                }
            }
            batch.push(item);
            if byte_count >= BATCH_BYTES {
                target.import(std::mem::take(&mut batch)).await?;
                byte_count = 0;
            }
        }
        target.import(batch).await
    }

    /// Empties the record store, after it has been copied elsewhere.
    ///
    /// # Errors
    /// The store is unavailable; some records may remain.
    pub async fn delete_record_store(&self) -> StoreResult<()> {
        for Query { table, key, .. } in [Section::Records, Section::Counters].into_iter().flat_map(queries_of) {
            let delete_batch = move |db: &mut SqliteCore, _| {
                db.needs_vacuum = true;
                let batch = format!("SELECT {key} FROM {table} t LIMIT {BATCH_ITEMS}");
                Ok(db.conn.execute(&format!("DELETE FROM {table} AS t WHERE ({key}) IN ({batch})"), [])?)
            };
            while self.executor.write(OnDisk, delete_batch).await? > 0 {}
        }
        Ok(())
    }
}
