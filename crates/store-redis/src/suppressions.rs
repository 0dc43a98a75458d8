//! Suppressions. An address's entries are stored in the shard chosen by its key, and indexed in that shard's part of
//! the owner's list. The lookup before a batch of provider calls costs one script call, or one per shard on Redis
//! Cluster.

use std::sync::Arc;

use async_trait::async_trait;
use belfry_core::ports::StoreError;
use belfry_core::ports::changes::Change;
use belfry_core::ports::deliveries::Owner;
use belfry_core::ports::suppressions::{
    MAX_SUPPRESSIONS_PER_PAGE, OnConflict, PutSuppressionResult, SuppressionEntry, SuppressionEntryPage, SuppressionId,
    SuppressionLookupResult, SuppressionStore, max_entries,
};
use belfry_core::records::{MAX_WRITE_ATTEMPTS, contention_error};
use belfry_core::store_rules::devices::{TIME_DIGITS, sortable_time};
use belfry_core::store_rules::suppressions;
use belfry_core::stored;
use belfry_domain::{Key, UnixMs};
use redis::Value;

use crate::client::{ScriptCall, WaitFor};
use crate::codec::layout::suppression;
use crate::codec::{Result, corrupt, reply};
use crate::keys::hash_owner;
use crate::replies;
use crate::store::{RedisStore, decimal_arg};

/// Decodes a stored suppression. The start time is stored in a prefix before the JSON, so that overwriting an entry
/// preserves it.
fn decode_suppression(value: &[u8]) -> Result<SuppressionEntry> {
    let (times, body) = value.split_at_checked(suppression::LEN).ok_or_else(|| corrupt("a suppression"))?;
    let entry: SuppressionEntry = stored::decode("a suppression", body)?;
    Ok(SuppressionEntry { since: parse_start_time(&times[..suppression::SINCE.end()])?, ..entry })
}

fn parse_start_time(digits: &[u8]) -> Result<UnixMs> {
    let millis = std::str::from_utf8(digits).ok().and_then(|text| text.parse().ok());
    millis.map(UnixMs).ok_or_else(|| corrupt("a suppression"))
}

/// Decodes the reply for one address of a lookup.
fn decode_address_entries(values: Value) -> SuppressionLookupResult {
    if matches!(values, Value::Int(reply::WRONG_TYPE)) {
        return Err(corrupt("an address's suppressions (their Redis key has the wrong type)"));
    }
    replies::into_list(values)?.into_iter().map(|value| decode_suppression(&replies::into_bytes(value)?)).collect()
}

/// Converts a list cursor to its Redis form, in which the id is raw bytes instead of hex.
fn pack_cursor(cursor: &str) -> Option<Vec<u8>> {
    let (time, id) = suppressions::parse_cursor(cursor)?.split_at(TIME_DIGITS);
    Some([time.as_bytes(), &belfry_domain::decode_hex::<Vec<u8>>(id)?].concat())
}

fn unpack_cursor(cursor: &[u8]) -> Result<String> {
    let (time, id) = cursor.split_at_checked(TIME_DIGITS).ok_or_else(|| corrupt("a list cursor"))?;
    let time = std::str::from_utf8(time).map_err(|_| corrupt("a list cursor"))?;
    Ok(format!("{time}{}", belfry_domain::hex(id)))
}

#[async_trait]
impl SuppressionStore for RedisStore {
    async fn write_suppression(
        &self,
        owner: &Owner,
        entry: &SuppressionEntry,
        on_conflict: OnConflict,
    ) -> Result<PutSuppressionResult> {
        for _ in 0..MAX_WRITE_ATTEMPTS {
            let stored = self.read_suppression(owner, entry.id(owner)).await?;
            let existing = decode_suppression(&stored).ok();
            // The script merges only the times.
            let reply = if existing.iter().chain([entry]).all(|entry| entry.people.is_empty()) {
                self.run_suppression_put(owner, entry, on_conflict, None).await?
            } else {
                let merged = suppressions::merge_entry(existing.as_ref(), entry, on_conflict);
                self.run_suppression_put(owner, &merged, OnConflict::Replace, Some(stored)).await?
            };
            return Ok(match reply {
                Value::Int(reply::STALE) => continue,
                Value::Int(reply::LIMIT_REACHED) => PutSuppressionResult::TooMany,
                value => PutSuppressionResult::Stored(Box::new(decode_suppression(&replies::into_bytes(value)?)?)),
            });
        }
        Err(contention_error())
    }

    async fn swap_suppression(
        &self,
        owner: &Owner,
        expected: &SuppressionEntry,
        updated: &SuppressionEntry,
    ) -> Result<bool> {
        let stored = self.read_suppression(owner, updated.id(owner)).await?;
        if stored.is_empty() || decode_suppression(&stored)? != *expected {
            return Ok(false);
        }
        let result = self.run_suppression_put(owner, updated, OnConflict::Replace, Some(stored)).await?;
        Ok(!matches!(result, Value::Int(reply::STALE)))
    }

    async fn remove_suppression(&self, owner: &Owner, id: SuppressionId) -> Result<()> {
        let change = Change::Lifted { owner: owner.clone(), id };
        let args = vec![id.rule_key.as_bytes().to_vec()];
        self.run_suppression_script(
            &self.logged("lift", &change),
            self.suppression_keys(owner, id),
            args,
            WaitFor::Durable,
        )
        .await
        .map(drop)
    }

    async fn find_suppressions_by_key(&self, addresses: Vec<Key>) -> Vec<SuppressionLookupResult> {
        self.suppression_lookups.lookup_all(self, addresses).await
    }

    async fn list_suppressions(&self, owner: &Owner, after: Option<&str>, limit: u16) -> Result<SuppressionEntryPage> {
        let limit = limit.clamp(1, MAX_SUPPRESSIONS_PER_PAGE);
        let range_start = match after.and_then(pack_cursor) {
            Some(cursor) => [b"(".as_slice(), &cursor].concat(),
            None => b"+".to_vec(),
        };
        let owner_digest = hash_owner(owner);
        // Fetch one extra entry to learn whether there is another page.
        let shard_reads = (0..self.key_names.shard_count()).map(|shard| {
            self.list_shard_suppressions(self.key_names.suppressions(shard, &owner_digest), &range_start, limit + 1)
        });
        let mut entries: Vec<_> = futures::future::try_join_all(shard_reads).await?.into_iter().flatten().collect();
        entries.sort_by(|(a, _), (b, _)| b.cmp(a));
        Ok(suppressions::build_page(entries, limit.into()))
    }
}

impl RedisStore {
    /// Returns the stored value, which is empty if there is none.
    async fn read_suppression(&self, owner: &Owner, id: SuppressionId) -> Result<Vec<u8>> {
        let args = vec![id.rule_key.as_bytes().to_vec()];
        let value =
            self.run_suppression_script("get", self.suppression_keys(owner, id), args, WaitFor::Executed).await?;
        replies::into_bytes(value)
    }

    /// Stores an entry; with `expected`, only in place of that value, which is empty if there was none.
    async fn run_suppression_put(
        &self,
        owner: &Owner,
        entry: &SuppressionEntry,
        on_conflict: OnConflict,
        expected: Option<Vec<u8>>,
    ) -> Result<Value> {
        let change = Change::Suppressed { owner: owner.clone(), entry: entry.clone(), on_conflict };
        let id = entry.id(owner);
        let body =
            serde_json::to_vec(entry).map_err(|_| StoreError::Corrupt("cannot serialize a suppression".into()))?;
        let until = sortable_time(entry.until.unwrap_or(UnixMs(i64::MAX))).into_bytes();
        let start_time = sortable_time(entry.since).into_bytes();
        let args = vec![
            id.rule_key.as_bytes().to_vec(),
            start_time,
            until,
            body,
            decimal_arg(max_entries(entry) as u64),
            decimal_arg(on_conflict == OnConflict::KeepLonger),
            decimal_arg(expected.is_some()),
            expected.unwrap_or_default(),
        ];
        let keys = self.suppression_keys(owner, id);
        self.run_suppression_script(&self.logged("put", &change), keys, args, WaitFor::Durable).await
    }

    /// Loads the suppressions of addresses whose keys a single script call can access.
    pub(super) async fn fetch_suppressions_batch(self: Arc<Self>, addresses: Vec<Key>) -> Vec<SuppressionLookupResult> {
        let address_count = addresses.len();
        let keys: Vec<_> = addresses.iter().map(|address| self.key_names.address_suppressions(address)).collect();
        let replies = match self
            .run_suppression_script("find", keys, Vec::new(), WaitFor::Executed)
            .await
            .and_then(replies::into_list)
        {
            Ok(replies) if replies.is_empty() => return vec![Ok(Vec::new()); address_count],
            Ok(replies) if replies.len() == address_count => replies,
            Ok(_) => return vec![Err(corrupt("a script reply")); address_count],
            Err(error) => return vec![Err(error); address_count],
        };
        replies.into_iter().map(decode_address_entries).collect()
    }

    /// Reads up to `limit` entries of an owner's list in one shard, with their cursors.
    async fn list_shard_suppressions(
        &self,
        list_key: Vec<u8>,
        after: &[u8],
        limit: u16,
    ) -> Result<Vec<(String, Option<SuppressionEntry>)>> {
        let rows = loop {
            let args = vec![after.to_vec(), decimal_arg(limit)];
            match self.run_suppression_script("list", vec![list_key.clone()], args, WaitFor::Executed).await? {
                // The script returned no rows because it was removing stale list members, so call it again.
                Value::Int(reply::STALE) => {}
                rows => break replies::into_rows::<2>(rows)?,
            }
        };
        let mut entries = Vec::with_capacity(rows.len());
        for [cursor, value] in rows {
            let entry = if matches!(value, Value::Int(reply::WRONG_TYPE)) {
                tracing::warn!("a suppression was left out of a list, because its Redis key has the wrong type");
                None
            } else {
                Some(decode_suppression(&replies::into_bytes(value)?)?)
            };
            entries.push((unpack_cursor(&replies::into_bytes(cursor)?)?, entry));
        }
        Ok(entries)
    }

    pub(super) fn suppression_keys(&self, owner: &Owner, id: SuppressionId) -> Vec<Vec<u8>> {
        let owner_digest = hash_owner(owner);
        let list_key = self.key_names.suppressions(self.key_names.shard_of(&id.address_key), &owner_digest);
        vec![self.key_names.address_suppressions(&id.address_key), list_key]
    }

    async fn run_suppression_script(
        &self,
        operation: &str,
        keys: Vec<Vec<u8>>,
        args: Vec<Vec<u8>>,
        wait_for: WaitFor,
    ) -> Result<Value> {
        self.ensure_same_installation()?;
        let mut all_args = vec![operation.as_bytes().to_vec()];
        all_args.extend(args);
        let script = self.scripts.suppression.allowing_oom(wait_for == WaitFor::Durable);
        let call = ScriptCall { script, keys, args: all_args, wait_for, generation: None };
        let [reply] = replies::into_array(self.run_tracked(call).await?)?;
        Ok(reply)
    }
}
