//! Recovers from a live store that has lost writes while a separate record store has not. Runs then record steps whose
//! notifications are gone.
//!
//! Each shard of the live store holds a checkpoint, which goes back in time with the shard's other data. When a shard's
//! era differs from its checkpoint's, every step since that checkpoint is checked. Any number of nodes may do so.

mod versions;

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use async_trait::async_trait;
use belfry_core::crypto::vault::Document;
use belfry_core::ports::StoreError;
use belfry_core::ports::retention::RetentionStore;
use belfry_core::records::Result;
use belfry_core::worker::WorkerContext;
use belfry_domain::{Key, KeyKind, NotificationId, UnixMs, derive_key};
use serde::{Deserialize, Serialize};

use crate::WorkflowService;
use crate::lists::{Cursor, List, MAX_PAGE_SIZE};

const POLL_INTERVAL: Duration = Duration::from_secs(5);
const CHECKPOINT_INTERVAL: Duration = Duration::from_secs(30);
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

pub(crate) struct Recovery {
    pub detector: Arc<dyn LossDetector>,
    pub retention: Arc<dyn RetentionStore>,
    /// The workflow versions that are known to have a copy in the record store.
    copied_versions: Mutex<BTreeSet<Key>>,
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
        None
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
pub(crate) async fn run(service: Arc<WorkflowService>, context: WorkerContext) {
    let Some(recovery) = service.recovery.get() else { return };
    loop {
        if let Err(error) = service.check_shards(recovery, &context).await {
            service.records.report(error);
        }
        context.sleep(POLL_INTERVAL).await;
    }
}

impl WorkflowService {
    /// Declares that the record store is separate from the live store. Call it before the service is used.
    pub fn enable_recovery(&self, detector: Arc<dyn LossDetector>, retention: Arc<dyn RetentionStore>) {
        self.recovery.get_or_init(|| Recovery { detector, retention, copied_versions: Mutex::default() });
    }

    /// Replaces the notifications that a restored backup lacks, so that they are on hold before an operator reviews
    /// it. No worker may be running.
    ///
    /// # Errors
    /// A store error.
    pub async fn recover_after_restore(&self) -> Result<()> {
        let Some(recovery) = self.recovery.get() else { return Ok(()) };
        let shards = self.read_shards(recovery).await?;
        let postponed_runs = self.scan_steps(recovery, &shards, Pass::Settled, || ()).await;
        if postponed_runs.is_empty() && self.read_shards(recovery).await?.eras == shards.eras {
            return self.write_checkpoints(&shards).await;
        }
        // No shard has this era, so the workers continue from the same time.
        let read_at = shards.oldest_checkpoint().unwrap_or(UnixMs(0));
        self.write_checkpoints(&Shards { read_at, eras: vec!["unfinished".to_owned(); shards.eras.len()], ..shards })
            .await
    }

    async fn check_shards(&self, recovery: &Recovery, context: &WorkerContext) -> Result<()> {
        let shards = self.read_shards(recovery).await?;
        match shards.oldest_checkpoint() {
            Some(at) if shards.are_intact() && shards.read_at.since(at) < CHECKPOINT_INTERVAL => return Ok(()),
            Some(_) if shards.are_intact() => {}
            None if self.list_keys(List::runs_by_last_send(), None, 1).await?.items.is_empty() => {}
            _ if self.recover(recovery, &shards, context).await => {
                // A further loss may have taken the replacements.
                if self.read_shards(recovery).await?.eras != shards.eras {
                    return Ok(());
                }
            }
            _ => return Ok(()),
        }
        self.write_checkpoints(&shards).await
    }

    /// Runs all passes. Returns `false` if an era changes between them.
    async fn recover(&self, recovery: &Recovery, shards: &Shards, context: &WorkerContext) -> bool {
        let report_progress = || context.report_progress();
        self.scan_steps(recovery, shards, Pass::First, report_progress).await;
        if !self.wait_in_same_eras(recovery, shards, SETTLE_TIME, context).await {
            return false;
        }
        let mut pass = Pass::Settled;
        let mut postponed_runs = self.scan_steps(recovery, shards, pass, report_progress).await;
        let deadline = self.records.clock.monotonic() + RETRY_PERIOD;
        while !postponed_runs.is_empty() && pass != Pass::Final {
            if !self.wait_in_same_eras(recovery, shards, RETRY_INTERVAL, context).await {
                return false;
            }
            if self.records.clock.monotonic() >= deadline {
                pass = Pass::Final;
            }
            for runs in std::mem::take(&mut postponed_runs).chunks(MAX_PAGE_SIZE.into()) {
                let check = || self.replace_lost_sends(recovery, runs, self.start_of_check(shards), pass);
                postponed_runs.extend(self.retry(check, report_progress).await);
            }
        }
        true
    }

    /// Returns `false` as soon as an era changes.
    async fn wait_in_same_eras(
        &self,
        recovery: &Recovery,
        shards: &Shards,
        duration: Duration,
        context: &WorkerContext,
    ) -> bool {
        let until = self.records.clock.monotonic() + duration;
        while self.records.clock.monotonic() < until {
            context.sleep(POLL_INTERVAL).await;
            if recovery.detector.eras().await.is_ok_and(|eras| eras != shards.eras) {
                return false;
            }
        }
        true
    }

    async fn read_shards(&self, recovery: &Recovery) -> Result<Shards> {
        let read_at = self.now();
        let eras = recovery.detector.eras().await?;
        let mut checkpoints = self.read_checkpoints(eras.len()).await?;
        // After a copy to fewer shards, the one that lost writes may be gone.
        let stored_count = checkpoints.iter().flatten().map(|checkpoint| checkpoint.shard_count).max();
        if let Some(count) = stored_count.filter(|count| *count > eras.len()) {
            checkpoints = self.read_checkpoints(count).await?;
        }
        // Reading the checkpoints may be what makes the store notice a loss.
        Ok(Shards { read_at, eras: recovery.detector.eras().await?, checkpoints })
    }

    async fn read_checkpoints(&self, shard_count: usize) -> Result<Vec<Option<Checkpoint>>> {
        let keys = (0..=u16::MAX).take(shard_count).map(checkpoint_key).collect();
        let reads = self.records.vault.get_each(keys).await;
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
            self.records.vault.replace(checkpoint_key(shard).into(), advance).await?;
        }
        Ok(())
    }

    /// No step is replaced after half its deduplication window.
    fn start_of_check(&self, shards: &Shards) -> UnixMs {
        let policy = (self.deps.intake.deps().policy)();
        let longest_window = policy.classes.values().map(|class| class.dedup_window).max().unwrap_or_default();
        let limit = shards.read_at.minus(longest_window / 2);
        shards.oldest_checkpoint().map_or(limit, |at| at.minus(CHECKPOINT_MARGIN).max(limit))
    }

    /// Checks the steps since the oldest checkpoint, and returns the runs to check again.
    async fn scan_steps(
        &self,
        recovery: &Recovery,
        shards: &Shards,
        pass: Pass,
        report_progress: impl Fn() + Copy + Send,
    ) -> Vec<Key> {
        let since = self.start_of_check(shards);
        let mut cursor = Some(Cursor::oldest_first_from(since));
        let mut postponed_runs = Vec::new();
        while cursor.is_some() {
            let list = || self.list_keys(List::runs_by_last_send(), cursor, MAX_PAGE_SIZE);
            let page = self.retry(list, report_progress).await;
            let check = || self.replace_lost_sends(recovery, &page.items, since, pass);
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
            self.records.clock.sleep_until(self.records.clock.monotonic() + POLL_INTERVAL).await;
        }
    }
}
