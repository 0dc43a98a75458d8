//! Imports and exports the record store in bulk.

use async_trait::async_trait;
use belfry_core::ports::StoreError;
use belfry_core::ports::copy::{BATCH_ITEMS, Export, Import, Item, Section};
use belfry_core::ports::records::{Due, WorkQueue};
use belfry_domain::{Key, UnixMs};
use tokio_postgres::Row;
use tokio_postgres::types::Type;

use super::{PostgresRecords, decode_entry, encode_entry};
use crate::error::{self, Error};
use crate::pool::{Param, Priority};

const INSERT: &str = "
    WITH items AS (
        INSERT INTO belfry_items (key, body, queue, due_at) SELECT * FROM unnest($1, $2, $3, $4) ON CONFLICT DO NOTHING
    ), entries AS (
        INSERT INTO belfry_list_entries SELECT unnest($5) ON CONFLICT DO NOTHING
    ), replaced AS (
        DELETE FROM belfry_counters WHERE counter = ANY($6)
    )
    INSERT INTO belfry_counters (counter, value) SELECT DISTINCT * FROM unnest($6, $7)";

struct Table {
    name: &'static str,
    /// Its value starts with a [`Key`].
    key: &'static str,
    other_columns: &'static str,
    /// Takes that key and the rest of the value.
    to_item: fn(Key, &[u8], &Row) -> Option<Item>,
}

const TABLES: &[Table] = &[
    Table { name: "belfry_items", key: "key", other_columns: ", body, queue, due_at", to_item: record },
    Table { name: "belfry_list_entries", key: "entry", other_columns: "", to_item: list_entry },
    Table { name: "belfry_counters", key: "counter", other_columns: ", sum(value)::bigint", to_item: counter },
];

fn tables_of(section: Section) -> &'static [Table] {
    match section {
        Section::Live => &[],
        Section::Records => &TABLES[..2],
        Section::Counters => &TABLES[2..],
    }
}

fn record(key: Key, _: &[u8], row: &Row) -> Option<Item> {
    let number: Option<i16> = row.try_get(2).ok()?;
    let queue = number.and_then(|number| WorkQueue::from_number(number.try_into().ok()?));
    let due = match number {
        Some(_) => Some(Due { queue: queue?, at: UnixMs(row.try_get(3).ok()?) }),
        None => None,
    };
    Some(Item::Record { key, body: row.try_get(1).ok()?, due, counters: Vec::new() })
}

fn list_entry(list: Key, _: &[u8], row: &Row) -> Option<Item> {
    Some(Item::ListEntry { list, entry: decode_entry(row.try_get(0).ok()?).ok()? })
}

fn counter(group: Key, name: &[u8], row: &Row) -> Option<Item> {
    Some(Item::Counter { group, name: str::from_utf8(name).ok()?.to_owned(), total: row.try_get(1).ok()? })
}

#[async_trait]
impl Import for PostgresRecords {
    async fn import(&self, items: Vec<Item>) -> Result<(), StoreError> {
        let mut keys = Vec::new();
        let mut bodies = Vec::new();
        let mut queues = Vec::new();
        let mut due_times = Vec::new();
        let mut entries = Vec::new();
        let mut counters = Vec::new();
        let mut totals = Vec::new();
        for item in items {
            match item {
                Item::Record { key, body, due, .. } => {
                    keys.push(key.as_bytes().to_vec());
                    bodies.push(body);
                    queues.push(due.map(|due| i16::from(due.queue.number())));
                    due_times.push(due.map(|due| due.at.0));
                }
                Item::ListEntry { list, entry } => entries.push(encode_entry(list, entry)),
                Item::Counter { group, name, total } => {
                    counters.push([group.as_bytes(), name.as_bytes()].concat());
                    totals.push(total);
                }
                _ => return Err(Error::Corrupt("an item outside the record store").into()),
            }
        }
        let params: [Param<'_>; 7] = [
            (&keys, Type::BYTEA_ARRAY),
            (&bodies, Type::BYTEA_ARRAY),
            (&queues, Type::INT2_ARRAY),
            (&due_times, Type::INT8_ARRAY),
            (&entries, Type::BYTEA_ARRAY),
            (&counters, Type::BYTEA_ARRAY),
            (&totals, Type::INT8_ARRAY),
        ];
        Ok(self.history.query(Priority::Request, INSERT, &params).await.map(drop)?)
    }
}

#[async_trait]
impl Export for PostgresRecords {
    fn part_count(&self, section: Section) -> usize {
        tables_of(section).len()
    }

    async fn export(&self, section: Section, part: usize, target: &dyn Import) -> Result<(), StoreError> {
        let Table { name, key, other_columns, to_item } = &tables_of(section)[part];
        let sql = format!(
            "SELECT {key}{other_columns} FROM {name} WHERE {key} > $1 GROUP BY 1 ORDER BY 1 LIMIT {BATCH_ITEMS}"
        );
        let decode = |row: &Row| {
            let (key, rest) = row.try_get::<_, &[u8]>(0).ok()?.split_first_chunk()?;
            to_item(Key::from_bytes(*key), rest, row)
        };
        let mut after = Vec::new();
        while let Some(rows) = self.next_page(&sql, &mut after).await? {
            let items: Option<Vec<Item>> = rows.iter().map(decode).collect();
            target.import(items.ok_or(Error::Corrupt("a record"))?).await?;
        }
        Ok(())
    }
}

impl PostgresRecords {
    /// Deletes what an unfinished copy has written.
    ///
    /// # Errors
    /// The database is unavailable; some records may remain.
    pub async fn delete_all(&self) -> Result<(), StoreError> {
        for Table { name, key, .. } in TABLES {
            let sql = format!(
                "WITH page AS (SELECT {key} FROM {name} WHERE {key} > $1 ORDER BY 1 LIMIT {BATCH_ITEMS}),
                    deleted AS (DELETE FROM {name} WHERE {key} = ANY(ARRAY(TABLE page)))
                TABLE page ORDER BY 1"
            );
            let mut after = Vec::new();
            while self.next_page(&sql, &mut after).await?.is_some() {}
        }
        Ok(())
    }

    /// Runs a query for the rows after a key, and advances the key. Returns `None` at the end.
    async fn next_page(&self, sql: &str, after: &mut Vec<u8>) -> error::Result<Option<Vec<Row>>> {
        let rows = self.history.query(Priority::Request, sql, &[(&*after, Type::BYTEA)]).await?;
        let Some(last) = rows.last() else { return Ok(None) };
        *after = last.try_get(0)?;
        Ok(Some(rows))
    }
}
