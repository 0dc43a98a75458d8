//! Keeps the latest value of everything permanent in Redis in the history database. Each store records how far the
//! mirror has come, so whichever goes back is brought up to date from the other. The design is in
//! `docs/decisions/recovery.md#postgres-mirrors-permanent-data`.

mod fill;
mod idle;
mod loss;
mod restore;
mod rows;
mod sync;

use std::sync::Arc;
use std::time::Duration;

use belfry_core::loss_gate::LossGate;
use belfry_core::observe::HistoryEvent;
use belfry_core::ports::StoreError;
use belfry_core::ports::clock::{Clock, MonotonicTime};
use belfry_core::ports::history::HistoryStore;
use belfry_core::ports::installation::InstallationStore;
use belfry_core::ports::mirror::{MirrorBatch, MirrorHeader, MirrorRead, MirrorSource, MirrorState};
use belfry_core::store_format::StoreFormat;
use belfry_domain::UnixMs;
use futures::future::try_join_all;
use idle::IdleState;
pub use loss::LossReport;
pub(crate) use loss::{Comparison, REPLAY_LEASE};
use parking_lot::{Mutex, MutexGuard};
pub use restore::{WAS_EMPTY, ensure_unused};
pub use rows::open_secret;
use rows::{RowCodec, SealedSecret};
use tokio::sync::Notify;

use crate::{CombinedStore, Result};

pub struct MirrorDeps<'a> {
    pub redis: Arc<dyn MirrorSource>,
    pub installation: Arc<dyn InstallationStore>,
    pub gate: Arc<LossGate>,
    pub history: Arc<CombinedStore>,
    pub secret: &'a [u8; 32],
    /// The lines of `encryption.keys_file`.
    pub encryption_keys: &'a str,
    /// How long the mirror remembers a deletion.
    pub tombstone_retention: Duration,
}

pub struct Mirror {
    pub(crate) redis: Arc<dyn MirrorSource>,
    pub(crate) gate: Arc<LossGate>,
    pub(crate) history: Arc<CombinedStore>,
    pub(crate) clock: Arc<dyn Clock>,
    installation: Arc<dyn InstallationStore>,
    database: Arc<dyn HistoryStore>,
    codec: RowCodec,
    sealed_secret: SealedSecret,
    fill_needed: Notify,
    /// Each partition's version in Postgres, as this node last saw it. Empty while the mirror is not this Redis's.
    confirmed_versions: Mutex<Vec<i64>>,
    /// When this node began the last round that gave Postgres a new version of every partition.
    renewed_at: Mutex<Option<MonotonicTime>>,
    /// Set if the last probe found nothing to copy.
    idle_state: Mutex<Option<IdleState>>,
}

#[derive(Debug, PartialEq, Eq)]
pub enum MirrorStatus {
    WaitingForFormat,
    /// Existing data is being copied, or will be once a `scheduler` node runs.
    Filling,
    Filled {
        complete_at: UnixMs,
        pending_count: usize,
        has_secret: bool,
    },
}

impl Mirror {
    #[must_use]
    pub fn new(deps: MirrorDeps<'_>) -> Self {
        let MirrorDeps { redis, installation, gate, history, secret, encryption_keys, tombstone_retention } = deps;
        Self {
            redis,
            gate,
            installation,
            clock: history.clock.clone(),
            database: history.history.clone(),
            history,
            codec: RowCodec::new(secret, tombstone_retention),
            sealed_secret: SealedSecret::new(encryption_keys, secret),
            fill_needed: Notify::new(),
            confirmed_versions: Mutex::default(),
            renewed_at: Mutex::default(),
            idle_state: Mutex::default(),
        }
    }

    /// Writes nothing, and does not pair the stores.
    ///
    /// # Errors
    /// A store is unavailable.
    pub async fn status(&self, encryption_keys: &str) -> Result<MirrorStatus> {
        if !self.has_format().await? {
            return Ok(MirrorStatus::WaitingForFormat);
        }
        let batches = self.read_states().await?;
        let header = self.database.mirror_header().await?;
        let is_filled = batches.iter().zip(&header.versions).all(|(MirrorBatch { state, .. }, version)| {
            state.generation == header.generation && state.fill_version == 0 && state.version <= *version
        });
        let Some(complete_at) = header.complete_at().filter(|_| is_filled) else { return Ok(MirrorStatus::Filling) };
        Ok(MirrorStatus::Filled {
            complete_at,
            pending_count: batches.iter().map(|batch| batch.pending_count).sum(),
            has_secret: open_secret(encryption_keys, &header).is_some(),
        })
    }

    /// False for a store that no node has raised yet, which a command can open. Version 0.3 does not track its writes.
    async fn has_format(&self) -> Result<bool> {
        Ok(StoreFormat::from_markers(&self.installation.get_markers().await?) >= StoreFormat::V0_4)
    }

    async fn header(&self) -> Result<MirrorHeader> {
        self.history.guard_background(self.database.mirror_header()).await
    }

    /// Returns a batch without entries for every partition.
    async fn read_states(&self) -> Result<Vec<MirrorBatch>> {
        try_join_all((0..self.redis.partition_count()).map(|number| self.read_state(number))).await
    }

    async fn read_state(&self, number: u16) -> Result<MirrorBatch> {
        self.redis.read(number, MirrorRead::default()).await
    }

    pub fn confirmed_versions(&self) -> MutexGuard<'_, Vec<i64>> {
        self.confirmed_versions.lock()
    }

    /// Whether this Redis could read the mirror's rows and has their partitions.
    fn fits(&self, header: &MirrorHeader) -> bool {
        header.key_id == self.codec.key_id() && header.versions.len() == usize::from(self.redis.partition_count())
    }

    /// Whether the mirror is this Redis's, and Redis has tracked every write since it joined.
    fn is_own(&self, header: &MirrorHeader, batches: &[MirrorBatch]) -> bool {
        self.has_joined(header, batches.iter().map(|batch| batch.state.generation))
    }

    fn has_joined(&self, header: &MirrorHeader, generations: impl Iterator<Item = i64>) -> bool {
        let mut joined = generations.filter(|generation| *generation != MirrorState::NEVER_JOINED).peekable();
        self.fits(header) && joined.peek().is_some() && joined.all(|generation| generation == header.generation)
    }

    async fn join(&self, header: &MirrorHeader, batches: &[MirrorBatch], needs_fill: bool) -> Result<()> {
        for (number, batch) in (0..).zip(batches) {
            if batch.state.generation != header.generation {
                self.redis.join(number, batch.state, header.generation, needs_fill).await?;
            }
        }
        Ok(())
    }

    fn report_failure(&self, error: &StoreError) {
        // The monitor reports an outage.
        if !self.history.is_down() {
            self.history.report(HistoryEvent::Failed { operation: "mirror", error: error.to_string() });
        }
    }
}
