//! Redis's side of the mirror of permanent data (`docs/decisions/recovery.md#postgres-mirrors-permanent-data`). Each
//! hash slot is a partition.

use std::time::Duration;

use belfry_core::history_status::RedisLoss;
use belfry_core::ports::copy::{BATCH_BYTES, BATCH_ITEMS};
use belfry_core::ports::mirror::{
    MirrorBatch, MirrorEntry, MirrorRead, MirrorSource, MirrorState, PartitionLoss, PartitionProgress,
};
use belfry_domain::Key;
use redis::Value;

use super::RedisCopy;
use super::families::{FAMILIES, Family, Place};
use super::keyspace::Slot;
use crate::client::{ScriptCall, WaitFor};
use crate::codec::Result;
use crate::era::era_start;
use crate::replies;
use crate::store::{RedisStore, decimal_arg, signed_arg};

/// A fill pauses at this many pending entries until all are copied, which gives changed entries their turn.
const MAX_FILL_BACKLOG: i64 = 2_048;
const FILL_POLL_INTERVAL: Duration = Duration::from_millis(100);

struct MirrorPartition<'a> {
    store: &'a RedisStore,
    slot: Slot<'a>,
}

impl RedisCopy {
    fn partition(&self, number: u16) -> MirrorPartition<'_> {
        let place = match number.checked_sub(self.store.key_names.shard_count()) {
            None => Place::Shards,
            Some(0) => Place::Installation,
            Some(_) => Place::Schedules,
        };
        MirrorPartition { store: &self.store, slot: self.slot(place, number) }
    }

    /// Stops tracking writes. A later mirror starts from nothing.
    ///
    /// # Errors
    /// The store is unavailable.
    pub async fn leave_mirror(&self) -> Result<()> {
        for number in 0..self.partition_count() {
            self.partition(number).run("leave", vec![signed_arg(MirrorState::LEFT)]).await?;
        }
        Ok(())
    }

    /// Gives an empty store the secret of the one that it replaces. This process must not have read the secret yet.
    ///
    /// # Errors
    /// The store is unavailable.
    pub async fn replace_secret(&self, secret: &[u8]) -> Result<()> {
        self.store.run_installation_op("replace_secret", vec![secret.to_vec()], WaitFor::Durable).await.map(drop)
    }
}

#[async_trait::async_trait]
impl MirrorSource for RedisCopy {
    fn partition_count(&self) -> u16 {
        self.store.key_names.shard_count() + 2
    }

    fn wake_workers(&self) {
        (0..self.store.key_names.shard_count()).for_each(|shard| self.store.wake_shard(shard));
    }

    async fn is_permanent_document(&self, key: &Key) -> Result<bool> {
        let names = &self.store.key_names;
        Ok(self.partition(names.shard_of(key)).run("is_permanent", vec![names.document(key)]).await? == Value::Int(1))
    }

    async fn read(&self, partition: u16, request: MirrorRead) -> Result<MirrorBatch> {
        let args = vec![
            decimal_arg(request.limit as u64),
            decimal_arg(BATCH_BYTES as u64),
            signed_arg(request.confirmed_version),
            micros_arg(request.max_version_age),
        ];
        let [generation, version, fill, pending_count, complete_until, batch_version, is_behind, rows] =
            replies::into_array(self.partition(partition).run("read", args).await?)?;
        let mut batch = MirrorBatch {
            state: MirrorState {
                generation: replies::parse_i64(&generation)?,
                version: replies::parse_i64(&version)?,
                fill_version: replies::parse_i64(&fill)?,
            },
            entries: Vec::new(),
            pending_count: replies::parse_i64(&pending_count)? as usize,
            complete_until: replies::parse_i64(&complete_until)?,
            version: replies::parse_i64(&batch_version)?,
            is_behind: is_behind == Value::Int(1),
            change_times: Vec::new(),
        };
        let rows = replies::into_rows(rows)?;
        let first_version = batch.version + 1 - (rows.len() as u64).cast_signed();
        for (version, [name, changed_at, value]) in (first_version..).zip(rows) {
            let name = replies::into_bytes(name)?;
            batch.entries.push(MirrorEntry { name, value: replies::into_optional_bytes(value)?, version });
            batch.change_times.push(replies::parse_i64(&changed_at)?);
        }
        Ok(batch)
    }

    async fn confirm(&self, partition: u16, batch: MirrorBatch) -> Result<()> {
        if batch.version == batch.state.version {
            return Ok(());
        }
        let mut args = vec![signed_arg(batch.version)];
        for (entry, changed_at) in batch.entries.into_iter().zip(batch.change_times) {
            args.extend([entry.name, signed_arg(changed_at)]);
        }
        self.partition(partition).run_if(batch.state, "confirm", args).await.map(drop)
    }

    async fn restore(
        &self,
        partition: u16,
        expected: MirrorState,
        entries: Vec<MirrorEntry>,
        version: i64,
    ) -> Result<bool> {
        let mut args = vec![signed_arg(version)];
        for MirrorEntry { name, value, version } in entries {
            args.extend([name, signed_arg(version), decimal_arg(value.is_some()), value.unwrap_or_default()]);
        }
        Ok(self.partition(partition).run_if(expected, "restore", args).await? == Value::Int(1))
    }

    async fn join(&self, partition: u16, expected: MirrorState, generation: i64, needs_fill: bool) -> Result<()> {
        // If all of Redis was emptied, the node must stop instead of refilling it without a hold.
        self.store.verify_installation().await?;
        self.partition(partition)
            .run_if(expected, "join", vec![signed_arg(generation), decimal_arg(needs_fill)])
            .await
            .map(drop)
    }

    async fn request_fill(&self, partition: u16) -> Result<()> {
        self.partition(partition).run("request_fill", Vec::new()).await.map(drop)
    }

    async fn enqueue_all(&self, partition: u16, fill_version: i64) -> Result<bool> {
        self.partition(partition).enqueue_all(fill_version).await
    }

    async fn enqueue(&self, partition: u16, names: Vec<Vec<u8>>) -> Result<()> {
        self.partition(partition).run("enqueue", names).await.map(drop)
    }

    async fn end_fill(&self, partition: u16, fill_version: i64) -> Result<()> {
        self.partition(partition).run("end_fill", vec![signed_arg(fill_version)]).await.map(drop)
    }

    async fn progress(&self, partition: u16) -> Result<PartitionProgress> {
        parse_progress(self.partition(partition).run("inspect", Vec::new()).await?)
    }

    async fn record_loss(&self, partition: u16, version: i64, until: i64) -> Result<()> {
        self.partition(partition).run("record_loss", vec![signed_arg(version), signed_arg(until)]).await.map(drop)
    }

    async fn add_lost_period(&self, loss: RedisLoss) -> Result<()> {
        self.add_lost_periods(&[loss]).await
    }

    async fn end_loss(&self, partition: u16, loss: PartitionLoss) -> Result<()> {
        self.partition(partition).run("end_loss", vec![signed_arg(loss.until)]).await.map(drop)
    }

    async fn mark_compared(&self, partition: u16, progress: &PartitionProgress) -> Result<()> {
        if progress.compared_era.as_ref() != Some(&progress.era) {
            self.partition(partition).run("set_compared_era", vec![progress.era.clone()]).await?;
        }
        Ok(())
    }

    async fn lease_replay(&self, node: &str, lease: Duration) -> Result<bool> {
        Ok(self.partition(0).run("lease_replay", vec![node.into(), micros_arg(lease)]).await? == Value::Int(1))
    }
}

fn parse_progress(reply: Value) -> Result<PartitionProgress> {
    let [generation, clock, since, until, replayed_at, era, compared_era, uptime] = replies::into_array(reply)?;
    let era = replies::into_string(era)?;
    let loss = PartitionLoss {
        since: replies::parse_i64(&since)?,
        until: replies::parse_i64(&until)?,
        replayed_at: Some(replies::parse_i64(&replayed_at)?).filter(|at| *at != 0),
    };
    Ok(PartitionProgress {
        generation: replies::parse_i64(&generation)?,
        clock: replies::parse_i64(&clock)?,
        last_loss: (loss.until != 0).then_some(loss),
        era_started_at: era_start(&era),
        era: era.into_bytes(),
        server_uptime: u64::try_from(replies::parse_i64(&uptime)?).ok().map(Duration::from_secs),
        compared_era: replies::into_optional_bytes(compared_era)?,
    })
}

fn micros_arg(duration: Duration) -> Vec<u8> {
    duration.as_micros().to_string().into_bytes()
}

impl MirrorPartition<'_> {
    async fn enqueue_all(&self, fill_version: i64) -> Result<bool> {
        let mut scan = self.slot.scan("");
        while let Some(keys) = scan.next_batch().await? {
            let mut keys: Vec<_> = keys.iter().filter_map(|key| self.with_mirrored_code(key)).collect();
            let mut cursor = b"0".to_vec();
            while !keys.is_empty() {
                if !self.wait_for_fill_backlog(fill_version, MAX_FILL_BACKLOG).await? {
                    return Ok(false);
                }
                let args = [&[decimal_arg(BATCH_ITEMS as u64), cursor], keys.as_slice()].concat();
                let [finished_count, next_cursor] = replies::into_array(self.run("enqueue_keys", args).await?)?;
                keys.drain(..replies::parse_i64(&finished_count)? as usize);
                cursor = replies::into_bytes(next_cursor)?;
            }
        }
        self.wait_for_fill_backlog(fill_version, 0).await
    }

    fn with_mirrored_code(&self, key: &[u8]) -> Option<Vec<u8>> {
        let family = Family::find(self.slot.place, &key[self.slot.root.len()..])?;
        Some([&[FAMILIES[family].mirrored()? as u8], key].concat())
    }

    async fn wait_for_fill_backlog(&self, fill_version: i64, mut limit: i64) -> Result<bool> {
        loop {
            let [requested, backlog] = replies::into_array(self.run("fill_progress", Vec::new()).await?)?;
            let is_wanted = replies::parse_i64(&requested)? == fill_version;
            if !is_wanted || replies::parse_i64(&backlog)? <= limit {
                return Ok(is_wanted);
            }
            limit = 0;
            self.store.clock.sleep_until(self.store.clock.monotonic() + FILL_POLL_INTERVAL).await;
        }
    }

    async fn run(&self, operation: &str, args: Vec<Vec<u8>>) -> Result<Value> {
        self.run_if(MirrorState::default(), operation, args).await
    }

    async fn run_if(&self, expected: MirrorState, operation: &str, mut args: Vec<Vec<u8>>) -> Result<Value> {
        self.store.ensure_same_installation()?;
        args.splice(..0, [operation.into(), signed_arg(expected.generation), signed_arg(expected.version)]);
        let script =
            if operation == "restore" { &self.store.scripts.mirror_restore } else { &self.store.scripts.mirror };
        // Whatever else Redis loses, it also loses the state that says it has it.
        let wait_for = match operation {
            "request_fill" => WaitFor::Durable,
            "read" | "record_loss" => self.store.wait_before_copy(),
            _ => WaitFor::Executed,
        };
        let keys = vec![self.slot.key("tp:", b"")];
        self.store.client.run(ScriptCall { script, keys, args, wait_for, generation: None }).await
    }
}
