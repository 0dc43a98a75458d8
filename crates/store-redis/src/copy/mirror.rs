//! Redis's side of the mirror of permanent data (`docs/decisions/recovery.md#postgres-mirrors-permanent-data`). Each
//! hash slot is a partition.

use std::time::Duration;

use belfry_core::ports::copy::{BATCH_BYTES, BATCH_ITEMS};
use belfry_domain::Key;
use redis::Value;

use super::RedisCopy;
use super::families::{FAMILIES, Family, Place};
use super::keyspace::Slot;
use crate::client::{ScriptCall, WaitFor};
use crate::codec::Result;
use crate::replies;
use crate::store::{RedisStore, decimal_arg, signed_arg};

/// A fill pauses at this many pending entries until all are copied, which gives changed entries their turn.
const MAX_FILL_BACKLOG: i64 = 2_048;
const FILL_POLL_INTERVAL: Duration = Duration::from_millis(100);

/// How far a partition has been mirrored. It is stored in the partition, and so goes back with it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct MirrorState {
    /// Identifies the mirror, if positive.
    pub generation: i64,
    /// The partition has every entry that the mirror has up to this version.
    pub version: i64,
    /// Unless zero, the mirror's entries below this version are unreliable, so all must be copied again.
    pub fill_version: i64,
}

impl MirrorState {
    /// The generation of a partition that is new or was emptied.
    pub const NEVER_JOINED: i64 = 0;
    /// The generation of a partition that has stopped tracking its writes.
    pub const LEFT: i64 = -1;
}

/// A string, field or member. Only the scripts interpret its name and value.
pub struct MirrorEntry {
    pub name: Vec<u8>,
    /// `None` if it was deleted.
    pub value: Option<Vec<u8>>,
    /// When it was read, in microseconds. Unique and increasing within the partition.
    pub version: i64,
}

/// A partition's oldest pending entries.
pub struct MirrorBatch {
    pub state: MirrorState,
    pub entries: Vec<MirrorEntry>,
    /// Includes `entries`.
    pub pending_count: usize,
    /// With this batch, the mirror has every write until this time in microseconds. Zero if it is still incomplete.
    pub complete_until: i64,
    /// The partition's version once this batch is stored. It may advance without entries.
    pub version: i64,
    /// Whether the partition has lost writes that have not been replayed. The batch is then empty.
    pub is_behind: bool,
    change_times: Vec<i64>,
}

/// What to read from a partition. The default reads only its state, and writes nothing.
#[derive(Clone, Copy, Default)]
pub struct MirrorRead {
    pub limit: usize,
    /// A version that the mirror is known to have.
    pub confirmed_version: i64,
    /// A version of this age advances even without entries, so that a later loss shows.
    pub max_version_age: Duration,
}

/// Every fallible method fails if Redis is unavailable, and is safe to retry.
pub struct MirrorPartition<'a> {
    store: &'a RedisStore,
    slot: Slot<'a>,
}

impl RedisCopy {
    /// The change log's partitions come first, under the same numbers.
    #[must_use]
    pub fn mirror_partition_count(&self) -> u16 {
        self.store.key_names.shard_count() + 2
    }

    #[must_use]
    pub fn mirror_partition(&self, number: u16) -> MirrorPartition<'_> {
        let place = match number.checked_sub(self.store.key_names.shard_count()) {
            None => Place::Shards,
            Some(0) => Place::Installation,
            Some(_) => Place::Schedules,
        };
        MirrorPartition { store: &self.store, slot: self.slot(place, number) }
    }

    /// Whether a document exists and has no expiry.
    ///
    /// # Errors
    /// The store is unavailable.
    pub async fn is_permanent_document(&self, key: &Key) -> Result<bool> {
        let names = &self.store.key_names;
        Ok(self.mirror_partition(names.shard_of(key)).run("is_permanent", vec![names.document(key)]).await?
            == Value::Int(1))
    }

    /// Stops tracking writes. A later mirror starts from nothing.
    ///
    /// # Errors
    /// The store is unavailable.
    pub async fn leave_mirror(&self) -> Result<()> {
        for number in 0..self.mirror_partition_count() {
            self.mirror_partition(number).run("leave", vec![signed_arg(MirrorState::LEFT)]).await?;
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

pub(super) fn micros_arg(duration: Duration) -> Vec<u8> {
    duration.as_micros().to_string().into_bytes()
}

impl MirrorPartition<'_> {
    pub async fn read(&self, request: MirrorRead) -> Result<MirrorBatch> {
        let args = vec![
            decimal_arg(request.limit as u64),
            decimal_arg(BATCH_BYTES as u64),
            signed_arg(request.confirmed_version),
            micros_arg(request.max_version_age),
        ];
        let [generation, version, fill, pending_count, complete_until, batch_version, is_behind, rows] =
            replies::into_array(self.run("read", args).await?)?;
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

    /// Records that the mirror has stored a batch.
    pub async fn confirm(&self, batch: MirrorBatch) -> Result<()> {
        if batch.version == batch.state.version {
            return Ok(());
        }
        let mut args = vec![signed_arg(batch.version)];
        for (entry, changed_at) in batch.entries.into_iter().zip(batch.change_times) {
            args.extend([entry.name, signed_arg(changed_at)]);
        }
        self.run_if(batch.state, "confirm", args).await.map(drop)
    }

    /// Applies the mirror's entries that follow `expected`, and records that the partition has reached `version`.
    /// Returns `false` if the state has changed.
    pub async fn restore(&self, expected: MirrorState, entries: Vec<MirrorEntry>, version: i64) -> Result<bool> {
        let mut args = vec![signed_arg(version)];
        for MirrorEntry { name, value, version } in entries {
            args.extend([name, signed_arg(version), decimal_arg(value.is_some()), value.unwrap_or_default()]);
        }
        Ok(self.run_if(expected, "restore", args).await? == Value::Int(1))
    }

    /// Starts tracking writes for a mirror, unless the state has changed.
    pub async fn join(&self, expected: MirrorState, generation: i64, needs_fill: bool) -> Result<()> {
        // If all of Redis was emptied, the node must stop instead of refilling it without a hold.
        self.store.verify_installation().await?;
        self.run_if(expected, "join", vec![signed_arg(generation), decimal_arg(needs_fill)]).await.map(drop)
    }

    pub async fn request_fill(&self) -> Result<()> {
        self.run("request_fill", Vec::new()).await.map(drop)
    }

    /// Returns a number that changes with a failover or restart, which invalidates a fill's progress.
    #[must_use]
    pub fn server_generation(&self) -> u64 {
        self.store.client.generation()
    }

    /// Makes every entry pending, and waits until they are copied. Returns `false` if this fill is no longer wanted.
    pub async fn enqueue_all(&self, fill_version: i64) -> Result<bool> {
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

    /// Makes entries pending, whether or not they exist.
    pub async fn enqueue(&self, names: Vec<Vec<u8>>) -> Result<()> {
        self.run("enqueue", names).await.map(drop)
    }

    pub async fn end_fill(&self, fill_version: i64) -> Result<()> {
        self.run("end_fill", vec![signed_arg(fill_version)]).await.map(drop)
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

    pub(super) async fn run(&self, operation: &str, args: Vec<Vec<u8>>) -> Result<Value> {
        self.run_if(MirrorState::default(), operation, args).await
    }

    async fn run_if(&self, expected: MirrorState, operation: &str, mut args: Vec<Vec<u8>>) -> Result<Value> {
        self.store.ensure_same_installation()?;
        args.splice(..0, [operation.into(), signed_arg(expected.generation), signed_arg(expected.version)]);
        let script =
            if operation == "restore" { &self.store.scripts.mirror_restore } else { &self.store.scripts.mirror };
        // Whatever else Redis loses, it also loses the state that says it has it.
        let wait_for = if operation == "request_fill" { WaitFor::Durable } else { WaitFor::Executed };
        let keys = vec![self.slot.key("tp:", b"")];
        self.store.client.run(ScriptCall { script, keys, args, wait_for, generation: None }).await
    }
}
