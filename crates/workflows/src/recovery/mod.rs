//! Recovers from a live store that has lost writes while a separate record store has not. Runs then record steps whose
//! notifications are gone.
//!
//! Each shard of the live store holds a checkpoint, which goes back in time with the shard's other data. When a shard's
//! era differs from its checkpoint's, every step since that checkpoint is checked. Any number of nodes may do so.
//!
//! A new store has no checkpoint, like one that has lost everything, so its first steps are checked too. An empty list of
//! steps does not tell them apart, because a worker may have yet to record one.

mod erasures;
pub(crate) mod lost_records;
pub mod outage;
mod restored;
pub mod verdict;
pub(crate) mod versions;
pub(crate) mod waiting;

use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use belfry_accept::Intake;
use belfry_core::crypto::vault::{Document, Vault};
use belfry_core::observe::TelemetrySink;
use belfry_core::policy::PolicySource;
use belfry_core::ports::StoreError;
use belfry_core::ports::clock::Clock;
use belfry_core::ports::holds::HoldStore;
use belfry_core::ports::retention::RetentionStore;
use belfry_core::ports::rollout::RolloutHandle;
use belfry_core::records::{Records, Result};
use belfry_core::worker::WorkerContext;
use belfry_domain::{Key, KeyKind, NotificationId, UnixMs, derive_key};
use serde::{Deserialize, Serialize};

use crate::lists::{Cursor, List, MAX_PAGE_SIZE, list_keys};
use crate::runs::decisions::Conditions;
use crate::runs::record::RunRecords;
use crate::runs::sends::Sends;
use crate::triggers::attachments::TriggerAttachments;

const POLL_INTERVAL: Duration = Duration::from_secs(5);
const CHECKPOINT_INTERVAL: Duration = Duration::from_secs(30);
/// Also outlasts a checkpoint at time zero.
const CHECKPOINT_LIFETIME: Duration = Duration::from_secs(200 * 365 * 24 * 3_600);
/// How long before a checkpoint the check begins, to allow for clock skew and for a failover during its write.
const CHECKPOINT_MARGIN: Duration = Duration::from_secs(120);
/// The time between the first check and the second. By then, every worker that was between accepting a notification
/// and recording its step has finished or timed out.
pub const SETTLE_TIME: Duration = Duration::from_secs(90);
/// How long a replacement is retried if it fails for a temporary cause, such as a class or key that this node lacks.
const RETRY_PERIOD: Duration = Duration::from_secs(3_600);
const RETRY_INTERVAL: Duration = Duration::from_secs(60);

/// Tells what the live store may have lost.
#[async_trait]
pub trait LossDetector: Send + Sync + 'static {
    /// Returns a text for each shard, which changes whenever the shard may have lost writes.
    async fn eras(&self) -> Result<Vec<String>>;

    /// Whether no store has a record or a tombstone of the notification.
    async fn is_lost(&self, id: NotificationId) -> Result<bool>;
}

/// A live store that is separate from the record store.
#[derive(Clone)]
pub struct LiveStore {
    pub detector: Arc<dyn LossDetector>,
    pub retention: Arc<dyn RetentionStore>,
}

/// Says that a shard in this era has the notifications of all steps until `at`.
#[derive(Clone, PartialEq, Serialize, Deserialize)]
struct Checkpoint {
    era: String,
    at: UnixMs,
    shard_count: usize,
}

impl Document for Checkpoint {
    fn retain_until(&self) -> Option<UnixMs> {
        // It describes this live store alone, and only documents that expire are not copied to the history database.
        Some(self.at.plus(CHECKPOINT_LIFETIME))
    }
}

fn checkpoint_key(shard: u16) -> Key {
    let mut bytes = *derive_key(KeyKind::Document, &[b"workflow checkpoint"]).as_bytes();
    bytes[..2].copy_from_slice(&shard.to_be_bytes());
    Key::from_bytes(bytes)
}

/// The eras and checkpoints of all shards.
struct Shards {
    read_at: UnixMs,
    eras: Vec<String>,
    checkpoints: Vec<Option<Checkpoint>>,
}

impl Shards {
    fn are_intact(&self) -> bool {
        let checkpoint_eras = self.checkpoints.iter().map(|checkpoint| Some(&checkpoint.as_ref()?.era));
        checkpoint_eras.eq(self.eras.iter().map(Some))
    }

    /// Returns `None` if a shard has lost its checkpoint. One that a store copy has added never had one.
    fn oldest_checkpoint(&self) -> Option<UnixMs> {
        let shard_count = self.checkpoints.iter().flatten().map(|checkpoint| checkpoint.shard_count).min()?;
        self.checkpoints.iter().take(shard_count).map(|checkpoint| Some(checkpoint.as_ref()?.at)).min().flatten()
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Pass {
    First,
    /// Gives up on a notification that cannot be built, unless the cause is temporary.
    Settled,
    /// Gives up whatever the cause.
    Final,
}

/// Checks for a loss until the node stops.
pub(crate) async fn run(recovery: Arc<Recovery>, context: WorkerContext) {
    loop {
        if let Err(error) = recovery.check_shards(&context).await {
            recovery.records.report(error);
        }
        context.sleep(POLL_INTERVAL).await;
    }
}

/// Finds and replaces the notifications that the live store has lost.
pub struct Recovery {
    pub(crate) run_records: Arc<RunRecords>,
    pub(crate) attachments: Arc<TriggerAttachments>,
    pub(crate) conditions: Arc<Conditions>,
    pub(crate) sends: Arc<Sends>,
    pub(crate) intake: Arc<dyn Intake>,
    pub(crate) rollout: Arc<RolloutHandle>,
    pub(crate) records: Arc<Records>,
    pub(crate) holds: Arc<dyn HoldStore>,
    pub(crate) vault: Arc<Vault>,
    pub(crate) clock: Arc<dyn Clock>,
    pub(crate) telemetry: Arc<dyn TelemetrySink>,
    pub(crate) policy: PolicySource,
    pub(crate) live_store: LiveStore,
}

impl Recovery {
    /// Replaces the notifications that a restored backup lacks, so that they are on hold before an operator reviews
    /// it. No worker may be running.
    ///
    /// # Errors
    /// A store error.
    pub async fn recover_after_restore(&self) -> Result<()> {
        let shards = self.read_shards().await?;
        let postponed_runs = self.scan_steps(&shards, Pass::Settled, || ()).await;
        if postponed_runs.is_empty() && self.read_shards().await?.eras == shards.eras {
            return self.write_checkpoints(&shards).await;
        }
        // No shard has this era, so the workers continue from the same time.
        let read_at = shards.oldest_checkpoint().unwrap_or(UnixMs(0));
        self.write_checkpoints(&Shards { read_at, eras: vec!["unfinished".to_owned(); shards.eras.len()], ..shards })
            .await
    }

    async fn check_shards(&self, context: &WorkerContext) -> Result<()> {
        let shards = self.read_shards().await?;
        match shards.oldest_checkpoint() {
            Some(at) if shards.are_intact() && shards.read_at.since(at) < CHECKPOINT_INTERVAL => return Ok(()),
            Some(_) if shards.are_intact() => {}
            _ if verdict::Hold::read(&*self.holds, &self.records)
                .await?
                .is_some_and(|hold| hold.stops_all_older_work) =>
            {
                return Ok(());
            }
            _ if self.recover(&shards, context).await => {
                // A further loss may have taken the replacements.
                if self.read_shards().await?.eras != shards.eras {
                    return Ok(());
                }
            }
            _ => return Ok(()),
        }
        self.write_checkpoints(&shards).await
    }

    /// Runs all passes. Returns `false` if an era changes between them.
    async fn recover(&self, shards: &Shards, context: &WorkerContext) -> bool {
        let report_progress = || context.report_progress();
        self.scan_steps(shards, Pass::First, report_progress).await;
        if !self.wait_in_same_eras(shards, SETTLE_TIME, context).await {
            return false;
        }
        let mut pass = Pass::Settled;
        let mut postponed_runs = self.scan_steps(shards, pass, report_progress).await;
        let deadline = self.clock.monotonic() + RETRY_PERIOD;
        while !postponed_runs.is_empty() && pass != Pass::Final {
            if !self.wait_in_same_eras(shards, RETRY_INTERVAL, context).await {
                return false;
            }
            if self.clock.monotonic() >= deadline {
                pass = Pass::Final;
            }
            for runs in std::mem::take(&mut postponed_runs).chunks(MAX_PAGE_SIZE.into()) {
                let check = || self.replace_lost_sends(runs, self.start_of_check(shards), pass);
                postponed_runs.extend(self.retry(check, report_progress).await);
            }
        }
        true
    }

    /// Returns `false` as soon as an era changes.
    async fn wait_in_same_eras(&self, shards: &Shards, duration: Duration, context: &WorkerContext) -> bool {
        let until = self.clock.monotonic() + duration;
        while self.clock.monotonic() < until {
            context.sleep(POLL_INTERVAL).await;
            if self.live_store.detector.eras().await.is_ok_and(|eras| eras != shards.eras) {
                return false;
            }
        }
        true
    }

    async fn read_shards(&self) -> Result<Shards> {
        let read_at = self.clock.now();
        let eras = self.live_store.detector.eras().await?;
        let mut checkpoints = self.read_checkpoints(eras.len()).await?;
        // After a copy to fewer shards, the one that lost writes may be gone.
        let stored_count = checkpoints.iter().flatten().map(|checkpoint| checkpoint.shard_count).max();
        if let Some(count) = stored_count.filter(|count| *count > eras.len()) {
            checkpoints = self.read_checkpoints(count).await?;
        }
        // Reading the checkpoints may be what makes the store notice a loss.
        Ok(Shards { read_at, eras: self.live_store.detector.eras().await?, checkpoints })
    }

    async fn read_checkpoints(&self, shard_count: usize) -> Result<Vec<Option<Checkpoint>>> {
        let keys = (0..=u16::MAX).take(shard_count).map(checkpoint_key).collect();
        let reads = self.vault.get_each(keys).await;
        reads.into_iter().map(|read| read.or_else(StoreError::absent_if_missing_key)).collect()
    }

    /// Advances the checkpoints that are still as they were read. One that has gone back since must stay there.
    async fn write_checkpoints(&self, shards: &Shards) -> Result<()> {
        // Added shards come first, while the others still have the old shard count.
        for ((shard, era), expected) in (0..=u16::MAX).zip(&shards.eras).zip(&shards.checkpoints).rev() {
            let advance = |stored: &mut Option<Checkpoint>| {
                if stored == expected {
                    *stored = Some(Checkpoint { era: era.clone(), at: shards.read_at, shard_count: shards.eras.len() });
                }
            };
            self.vault.replace(checkpoint_key(shard).into(), advance).await?;
        }
        Ok(())
    }

    /// No step is replaced after half its deduplication window.
    fn start_of_check(&self, shards: &Shards) -> UnixMs {
        let policy = (self.policy)();
        let longest_window = policy.classes.values().map(|class| class.dedup_window).max().unwrap_or_default();
        let limit = shards.read_at.minus(longest_window / 2);
        shards.oldest_checkpoint().map_or(limit, |at| at.minus(CHECKPOINT_MARGIN).max(limit))
    }

    /// Checks the steps since the oldest checkpoint, and returns the runs to check again.
    async fn scan_steps(&self, shards: &Shards, pass: Pass, report_progress: impl Fn() + Copy + Send) -> Vec<Key> {
        let since = self.start_of_check(shards);
        let mut cursor = Some(Cursor::oldest_first_from(since));
        let mut postponed_runs = Vec::new();
        while cursor.is_some() {
            let list = || list_keys(&self.records, List::runs_by_last_send(), cursor, MAX_PAGE_SIZE);
            let page = self.retry(list, report_progress).await;
            let check = || self.replace_lost_sends(&page.items, since, pass);
            postponed_runs.extend(self.retry(check, report_progress).await);
            cursor = page.next_cursor;
        }
        postponed_runs
    }

    /// Repeats `call` until it succeeds, so that an outage does not restart a long scan.
    async fn retry<T, F>(&self, call: impl Fn() -> F + Send, report_progress: impl Fn() + Send) -> T
    where
        F: Future<Output = Result<T>> + Send,
    {
        loop {
            report_progress();
            match call().await {
                Ok(value) => return value,
                Err(error) => self.records.report(error),
            }
            self.clock.sleep_until(self.clock.monotonic() + POLL_INTERVAL).await;
        }
    }
}
