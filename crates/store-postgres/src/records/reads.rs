//! Reads batches of bodies, list pages and counter groups.

use std::collections::BTreeMap;
use std::sync::Arc;

use belfry_core::ports::records::{ListEntry, ListOrder, ListQuery};
use belfry_domain::Key;
use tokio_postgres::Row;
use tokio_postgres::types::Type;

use super::{Database, decode_entry, encode_entry};
use crate::error::Result;
use crate::pool::Param;

impl Database {
    async fn call_with_keys(&self, function: &str, keys: &[Key]) -> Result<Vec<Row>> {
        let keys: Vec<&[u8]> = keys.iter().map(|key| key.as_bytes().as_slice()).collect();
        self.call(function, &[(&keys, Type::BYTEA_ARRAY)]).await
    }

    pub(super) async fn read_bodies(self: Arc<Self>, keys: Vec<Key>) -> Result<Vec<Vec<u8>>> {
        self.call_with_keys("belfry_get_items", &keys).await?.iter().map(|row| Ok(row.try_get(0)?)).collect()
    }

    pub(super) async fn read_counters(self: Arc<Self>, groups: Vec<Key>) -> Result<Vec<BTreeMap<String, i64>>> {
        self.call_with_keys("belfry_get_counters", &groups).await?.iter().map(decode_counters).collect()
    }

    pub(super) async fn read_lists(self: Arc<Self>, queries: Vec<ListQuery>) -> Result<Vec<Vec<ListEntry>>> {
        let (lows, highs): (Vec<_>, Vec<_>) = queries.iter().map(exclusive_bounds).unzip();
        let descending: Vec<bool> = queries.iter().map(|query| query.order == ListOrder::Descending).collect();
        let limits: Vec<i32> = queries.iter().map(|query| query.limit.into()).collect();
        let params: [Param<'_>; 4] = [
            (&lows, Type::BYTEA_ARRAY),
            (&highs, Type::BYTEA_ARRAY),
            (&descending, Type::BOOL_ARRAY),
            (&limits, Type::INT4_ARRAY),
        ];
        let rows = self.call("belfry_list_items", &params).await?;
        rows.iter().map(|row| row.try_get::<_, Vec<&[u8]>>(0)?.into_iter().map(decode_entry).collect()).collect()
    }
}

fn exclusive_bounds(query: &ListQuery) -> (Vec<u8>, Vec<u8>) {
    let before_first = query.list.as_bytes().to_vec();
    let after_last = [before_first.as_slice(), &[u8::MAX; size_of::<ListEntry>() + 1]].concat();
    let cursor = query.after.map(|entry| encode_entry(query.list, entry));
    match query.order {
        ListOrder::Ascending => (cursor.unwrap_or(before_first), after_last),
        ListOrder::Descending => (before_first, cursor.unwrap_or(after_last)),
    }
}

fn decode_counters(row: &Row) -> Result<BTreeMap<String, i64>> {
    let names: Vec<&[u8]> = row.try_get(0)?;
    let totals: Vec<i64> = row.try_get(1)?;
    Ok(names.into_iter().map(|name| String::from_utf8_lossy(name).into_owned()).zip(totals).collect())
}
