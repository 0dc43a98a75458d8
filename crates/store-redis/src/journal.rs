//! The journal of changes not yet published to sinks: 25 bytes per change, in the shard of its delivery.

use std::collections::BTreeMap;
use std::time::Duration;

use async_trait::async_trait;
use belfry_core::ports::journal::{JOURNAL_LEASE, JournalBatch, JournalEntry, JournalStore};
use belfry_domain::DeliveryId;
use futures::future::{join_all, try_join_all};
use redis::Value;

use crate::accept::read_record;
use crate::client::WaitFor;
use crate::codec::layout::journal_entry;
use crate::codec::{self, HeaderReader, Result, corrupt, encode_u48, state_code, state_from_code};
use crate::replies;
use crate::store::{RedisStore, ShardCall, successful_replies};

#[async_trait]
impl JournalStore for RedisStore {
    async fn register_sinks(&self, sinks: Vec<String>, unlisted_ttl: Duration) -> Result<()> {
        self.sinks.lock().clone_from(&sinks);
        let args: Vec<_> = ["follow".into(), unlisted_ttl.as_millis().to_string()]
            .into_iter()
            .chain(sinks)
            .map(String::into_bytes)
            .collect();
        join_all((0..self.key_names.shard_count()).map(|shard| self.run_journal_script(shard, args.clone())))
            .await
            .into_iter()
            .try_for_each(|result| result.map(drop))
    }

    async fn fetch_changes(&self, sink: &str, node: &str) -> Result<JournalBatch> {
        // A change that cannot become durable would keep the rest of its batch from being published.
        let shards = (0..self.key_names.shard_count()).filter(|shard| !self.lacks_replicas(*shard));
        let shard_batches =
            successful_replies(join_all(shards.map(|shard| self.fetch_shard_changes(shard, sink, node))).await)?;
        Ok(JournalBatch {
            lag: shard_batches.iter().map(|batch| batch.lag).sum(),
            entries: shard_batches.into_iter().flat_map(|batch| batch.entries).collect(),
        })
    }

    async fn mark_published(&self, sink: &str, changes: Vec<JournalEntry>) -> Result<()> {
        let mut by_shard = BTreeMap::new();
        for change in changes {
            let args = by_shard
                .entry(self.key_names.shard_of(&change.delivery.0))
                .or_insert_with(|| vec![b"published".to_vec(), sink.into()]);
            args.push(encode_change(change));
        }
        try_join_all(by_shard.into_iter().map(|(shard, args)| self.run_journal_script(shard, args))).await.map(drop)
    }
}

impl RedisStore {
    async fn run_journal_script(&self, shard: u16, args: Vec<Vec<u8>>) -> Result<Vec<Value>> {
        self.run_on_shard(ShardCall {
            shard,
            script: &self.scripts.journal,
            keys: Vec::new(),
            args,
            wait_for: WaitFor::Executed,
        })
        .await
    }

    async fn fetch_shard_changes(&self, shard: u16, sink: &str, node: &str) -> Result<JournalBatch> {
        let args = ["changes", sink, node, &JOURNAL_LEASE.as_millis().to_string()].map(Vec::from).into();
        let [lag, oldest_changes] =
            self.run_journal_script(shard, args).await?.try_into().map_err(|_| corrupt("a script reply"))?;
        let oldest_changes: Vec<JournalEntry> =
            replies::into_list(oldest_changes)?.into_iter().map(decode_change).collect::<Result<_>>()?;
        let keys = oldest_changes.iter().map(|change| self.key_names.delivery(change.delivery)).collect();
        let records = if oldest_changes.is_empty() { Vec::new() } else { self.read_record_values(shard, keys).await? };
        let mut batch = JournalBatch { lag: replies::parse_i64(&lag)?.cast_unsigned(), ..JournalBatch::default() };
        for (change, values) in oldest_changes.into_iter().zip(records) {
            // A corrupt record must not block the other changes.
            let record = codec::corrupt_as_missing(read_record(values))?;
            batch.entries.push((change, record.map(|(record, _)| record)));
        }
        Ok(batch)
    }
}

pub(super) fn encode_change(JournalEntry { delivery, rev, state, at }: JournalEntry) -> Vec<u8> {
    let at = encode_u48(at.map_or(0, |at| at.0.cast_unsigned()));
    [&delivery.0.as_bytes()[..], &[state_code(state)], &encode_u48(rev), &at].concat()
}

pub(super) fn decode_change(entry: Value) -> Result<JournalEntry> {
    let entry: [u8; journal_entry::LEN] =
        replies::into_bytes(entry)?.try_into().map_err(|_| corrupt("a journal entry"))?;
    let entry = HeaderReader(&entry);
    Ok(JournalEntry {
        delivery: DeliveryId(entry.read_key(journal_entry::DELIVERY)?),
        rev: entry.read_u64(journal_entry::REV)?,
        state: state_from_code(entry.read_u8(journal_entry::STATE)?)?,
        at: Some(entry.read_time(journal_entry::CHANGED_AT)?).filter(|at| at.0 > 0),
    })
}
