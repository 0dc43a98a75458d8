//! What Redis and Postgres exchange for the mirror of permanent data
//! (`docs/decisions/recovery.md#postgres-mirrors-permanent-data`). Versions and plain times are in microseconds.

use std::time::Duration;

use async_trait::async_trait;
use belfry_domain::{Key, UnixMs};

use crate::history_status::RedisLoss;
use crate::records::Result;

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

/// A string, field or member. Only the live store interprets its name and value.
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
    /// When each entry was changed.
    pub change_times: Vec<i64>,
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

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PartitionLoss {
    /// Zero if the partition was emptied.
    pub since: i64,
    pub until: i64,
    pub replayed_at: Option<i64>,
}

pub struct PartitionProgress {
    pub generation: i64,
    /// The last version that the partition has handed out. The mirror has a later one only if writes were lost.
    pub clock: i64,
    pub last_loss: Option<PartitionLoss>,
    /// Changes when a node first sees that the partition's server was restarted or replaced.
    pub era: Vec<u8>,
    pub era_started_at: Option<UnixMs>,
    /// The era at the last comparison with the mirror.
    pub compared_era: Option<Vec<u8>>,
    /// Accurate to a second. `None` if the server does not reveal it.
    pub server_uptime: Option<Duration>,
}

impl PartitionProgress {
    #[must_use]
    pub fn open_loss(&self) -> Option<PartitionLoss> {
        self.last_loss.filter(|loss| loss.replayed_at.is_none())
    }

    /// Whether the partition has lost writes, or may have since it was last compared with the mirror.
    #[must_use]
    pub fn is_suspect(&self) -> bool {
        self.open_loss().is_some() || self.has_new_era()
    }

    #[must_use]
    pub fn has_new_era(&self) -> bool {
        self.compared_era.as_ref().is_some_and(|compared| *compared != self.era)
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct MirrorHeader {
    /// When this mirror was started, in microseconds. Zero if there is none.
    pub generation: i64,
    /// The time since it was written, by the database's clock.
    pub age: Duration,
    /// Each partition's last version.
    pub versions: Vec<i64>,
    /// The time until which each partition has every write. Zero until it has been filled.
    pub complete_until: Vec<i64>,
    /// Identifies the key of the rows.
    pub key_id: String,
    /// Redis's markers, as `name=value`.
    pub markers: Vec<String>,
    /// The installation secret, encrypted with keys from `encryption.keys_file`.
    pub sealed_secrets: Vec<Vec<u8>>,
}

impl MirrorHeader {
    /// Returns the time until which the mirror has every write, once it has been filled.
    #[must_use]
    pub fn complete_at(&self) -> Option<UnixMs> {
        self.complete_until.iter().min().filter(|until| **until > 0).map(|until| UnixMs(until / 1_000))
    }

    #[must_use]
    pub fn has_entries(&self) -> bool {
        self.versions.iter().any(|version| *version > 0)
    }
}

#[derive(Clone)]
pub struct MirrorRow {
    pub partition: u16,
    pub version: i64,
    pub id: Vec<u8>,
    pub body: Vec<u8>,
    pub expires_at: Option<UnixMs>,
}

/// Redis's side of the mirror. It is a trait only so that the simulation can stand in for Redis. Every call fails if
/// Redis is unavailable, and is safe to retry.
#[async_trait]
pub trait MirrorSource: Send + Sync + 'static {
    /// The change log's partitions come first, under the same numbers.
    fn partition_count(&self) -> u16;

    /// Makes this node's idle workers claim again.
    fn wake_workers(&self);

    /// Whether a document exists and has no expiry.
    async fn is_permanent_document(&self, key: &Key) -> Result<bool>;

    async fn read(&self, partition: u16, request: MirrorRead) -> Result<MirrorBatch>;

    /// Records that the mirror has stored a batch.
    async fn confirm(&self, partition: u16, batch: MirrorBatch) -> Result<()>;

    /// Applies the mirror's entries that follow `expected`, and records that the partition has reached `version`.
    /// Returns `false` if the state has changed.
    async fn restore(
        &self,
        partition: u16,
        expected: MirrorState,
        entries: Vec<MirrorEntry>,
        version: i64,
    ) -> Result<bool>;

    /// Starts tracking writes for a mirror, unless the state has changed.
    async fn join(&self, partition: u16, expected: MirrorState, generation: i64, needs_fill: bool) -> Result<()>;

    async fn request_fill(&self, partition: u16) -> Result<()>;

    /// Makes every entry pending, and waits until they are copied. Returns `false` if this fill is no longer wanted.
    async fn enqueue_all(&self, partition: u16, fill_version: i64) -> Result<bool>;

    /// Makes entries pending, whether or not they exist.
    async fn enqueue(&self, partition: u16, names: Vec<Vec<u8>>) -> Result<()>;

    async fn end_fill(&self, partition: u16, fill_version: i64) -> Result<()>;

    async fn progress(&self, partition: u16) -> Result<PartitionProgress>;

    /// Records a loss that lasted until `until`, if the partition is behind the mirror's `version`.
    async fn record_loss(&self, partition: u16, version: i64, until: i64) -> Result<()>;

    /// Makes every partition remember the whole period of a loss, for the runs whose profiles it may have taken.
    async fn add_lost_period(&self, _loss: RedisLoss) -> Result<()> {
        Ok(())
    }

    /// Records that a loss has been replayed, unless a later one has extended it.
    async fn end_loss(&self, partition: u16, loss: PartitionLoss) -> Result<()>;

    /// Records that the partition lacked nothing when `progress` was read.
    async fn mark_compared(&self, partition: u16, progress: &PartitionProgress) -> Result<()>;

    /// Takes or renews the right to replay. Returns `false` if another node has it.
    async fn lease_replay(&self, node: &str, lease: Duration) -> Result<bool>;
}
