//! Purges expired contents, records and tombstones, one shard at a time.

use std::collections::BTreeMap;
use std::time::Duration;

use async_trait::async_trait;
use belfry_core::ports::deliveries::{PurgeCounts, PurgeRequest};
use belfry_core::ports::history::RebuiltTombstone;
use belfry_core::ports::retention::{PartialPurge, RecordVersion, RetentionStore};
use belfry_domain::NotificationId;
use belfry_domain::notification::Tombstone;

use crate::client::WaitFor;
use crate::codec::{Result, corrupt, decode_key};
use crate::replies;
use crate::store::{RedisStore, ShardCall, decimal_arg, signed_arg};

/// Maximum number of each kind of item (contents, records, tombstones) purged by one script call.
const MAX_PURGE_BATCH: u32 = 128;

#[async_trait]
impl RetentionStore for RedisStore {
    async fn purge_keeping_records(&self, request: PurgeRequest, lease: Duration) -> Result<PartialPurge> {
        self.ensure_clock_in_sync()?;
        self.purge_all_shards(request, Some(lease)).await
    }

    async fn delete_content(&self, version: RecordVersion) -> Result<bool> {
        let call = ShardCall {
            shard: self.key_names.shard_of(&version.id.0),
            script: &self.scripts.delete_content,
            keys: vec![self.key_names.notification(version.id)],
            args: vec![decimal_arg(version.rev_sum)],
            wait_for: WaitFor::Durable,
        };
        let [is_gone] = self.run_on_shard(call).await?.try_into().map_err(|_| corrupt("a script reply"))?;
        Ok(replies::parse_i64(&is_gone)? == 1)
    }

    async fn insert_tombstones_if_absent(&self, batch: Vec<Tombstone>) -> Result<()> {
        let to_rebuilt = |tombstone| RebuiltTombstone { tombstone, moved_revision: None, position: 0 };
        self.write_tombstones("unused", batch.into_iter().map(to_rebuilt).collect()).await.map(drop)
    }

    async fn tombstone_records(&self, batch: Vec<RecordVersion>) -> Result<Vec<bool>> {
        let mut by_shard: BTreeMap<u16, Vec<usize>> = BTreeMap::new();
        for (index, record) in batch.iter().enumerate() {
            by_shard.entry(self.key_names.shard_of(&record.id.0)).or_default().push(index);
        }
        let calls = by_shard.iter().map(|(shard, indices)| {
            let keys = indices.iter().map(|index| self.key_names.notification(batch[*index].id)).collect();
            let args = indices.iter().map(|index| decimal_arg(batch[*index].rev_sum)).collect();
            self.run_on_shard(ShardCall {
                shard: *shard,
                script: &self.scripts.tombstone_records,
                keys,
                args,
                wait_for: WaitFor::Durable,
            })
        });
        let mut was_removed = vec![false; batch.len()];
        // Run every call to completion, so that an unavailable shard does not block the others.
        for (indices, reply) in by_shard.values().zip(futures::future::join_all(calls).await) {
            let [flags] = reply?.try_into().map_err(|_| corrupt("a script reply"))?;
            for (index, flag) in indices.iter().zip(replies::into_list(flags)?) {
                was_removed[*index] = replies::parse_i64(&flag)? == 1;
            }
        }
        Ok(was_removed)
    }
}

impl RedisStore {
    /// Purges every shard. With a `lease`, expired records are returned instead of deleted, and are reserved for the
    /// caller for that long.
    pub(super) async fn purge_all_shards(
        &self,
        request: PurgeRequest,
        lease: Option<Duration>,
    ) -> Result<PartialPurge> {
        let mut totals = PartialPurge::default();
        let mut last_error = None;
        for shard in 0..self.key_names.shard_count() {
            // An unreachable shard must not stop the others from being purged.
            if let Err(error) = self.purge_shard(shard, request, lease, &mut totals).await {
                last_error = Some(error);
            } else if let Err(error) = self.purge_deleted_topics(shard).await {
                last_error = Some(error);
            }
        }
        match last_error {
            Some(error) if totals.purged == PurgeCounts::default() => Err(error),
            _ => {
                self.purge_templates(request.now).await?;
                Ok(totals)
            }
        }
    }

    async fn purge_shard(
        &self,
        shard: u16,
        request: PurgeRequest,
        lease: Option<Duration>,
        totals: &mut PartialPurge,
    ) -> Result<()> {
        let PartialPurge { purged, records } = totals;
        loop {
            let remaining_limit =
                |purged_count: u32| u32::from(request.limit).saturating_sub(purged_count).min(MAX_PURGE_BATCH);
            let limits =
                [remaining_limit(purged.contents), remaining_limit(purged.records), remaining_limit(purged.tombstones)];
            let mut args = vec![signed_arg(request.now.0), signed_arg(request.now.minus(request.record_retention).0)];
            args.extend(limits.map(decimal_arg));
            args.extend(lease.map(|lease| lease.as_millis().max(1).to_string().into_bytes()));
            let script = &self.scripts.purge;
            let reply = self
                .run_on_shard(ShardCall { shard, script, keys: Vec::new(), args, wait_for: WaitFor::Executed })
                .await?;
            let [counts @ .., leased_ids]: [redis::Value; 4] =
                reply.try_into().map_err(|_| corrupt("a script reply"))?;
            let mut batch_counts = [0; 3];
            for (batch_count, count) in batch_counts.iter_mut().zip(&counts) {
                *batch_count = u32::try_from(replies::parse_i64(count)?).unwrap_or(0);
            }
            purged.contents += batch_counts[0];
            purged.records += batch_counts[1];
            purged.tombstones += batch_counts[2];
            let to_key = |id| Ok(self.key_names.notification(NotificationId(decode_key(&replies::into_bytes(id)?)?)));
            let keys: Vec<_> = replies::into_list(leased_ids)?.into_iter().map(to_key).collect::<Result<_>>()?;
            if !keys.is_empty() {
                // An unreadable record stays in the store and does not block the others.
                records.extend(self.read_shard_records(shard, keys).await?.into_iter().flatten().flatten());
            }
            if !(0..3).any(|kind| batch_counts[kind] == MAX_PURGE_BATCH && batch_counts[kind] == limits[kind]) {
                return Ok(());
            }
        }
    }
}
