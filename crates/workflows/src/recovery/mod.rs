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
/// The time between the first check and the final one. By then, every worker that was between accepting a notification
/// and recording its step has finished or timed out.
pub const SETTLE_TIME: Duration = Duration::from_secs(90);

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

    /// Returns `None` if a shard has no checkpoint.
    fn oldest_checkpoint(&self) -> Option<UnixMs> {
        self.checkpoints.iter().map(|checkpoint| Some(checkpoint.as_ref()?.at)).min().flatten()
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Pass {
    First,
    /// Gives up on a notification that cannot be built.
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
        self.check_steps_since(recovery, &shards, Pass::Final, || ()).await?;
        self.write_checkpoints(&shards).await
    }

    async fn check_shards(&self, recovery: &Recovery, context: &WorkerContext) -> Result<()> {
        let shards = self.read_shards(recovery).await?;
        match shards.oldest_checkpoint() {
            Some(at) if shards.are_intact() && shards.read_at.since(at) < CHECKPOINT_INTERVAL => return Ok(()),
            Some(_) if shards.are_intact() => {}
            None if self.list_keys(List::runs_by_last_send(), None, 1).await?.items.is_empty() => {}
            _ => {
                self.check_steps_since(recovery, &shards, Pass::First, || context.report_progress()).await?;
                let settles_at = self.records.clock.monotonic() + SETTLE_TIME;
                while self.records.clock.monotonic() < settles_at {
                    context.sleep(POLL_INTERVAL).await;
                    if recovery.detector.eras().await.is_ok_and(|eras| eras != shards.eras) {
                        return Ok(());
                    }
                }
                self.check_steps_since(recovery, &shards, Pass::Final, || context.report_progress()).await?;
            }
        }
        self.write_checkpoints(&shards).await
    }

    async fn read_shards(&self, recovery: &Recovery) -> Result<Shards> {
        let read_at = self.now();
        let eras = recovery.detector.eras().await?;
        let keys = (0..=u16::MAX).take(eras.len()).map(checkpoint_key).collect();
        let checkpoints = self.records.vault.get_each(keys).await.into_iter();
        let checkpoints = checkpoints.map(|read| read.or_else(StoreError::absent_if_missing_key));
        let checkpoints = checkpoints.collect::<Result<_>>()?;
        // Reading the checkpoints may be what makes the store notice a loss.
        Ok(Shards { read_at, eras: recovery.detector.eras().await?, checkpoints })
    }

    /// Advances the checkpoints that are still as they were read. One that has gone back since must stay there.
    async fn write_checkpoints(&self, shards: &Shards) -> Result<()> {
        for ((shard, era), expected) in (0..=u16::MAX).zip(&shards.eras).zip(&shards.checkpoints) {
            let advance = |stored: &mut Option<Checkpoint>| {
                if stored == expected {
                    *stored = Some(Checkpoint { era: era.clone(), at: shards.read_at });
                }
            };
            self.records.vault.replace(checkpoint_key(shard).into(), advance).await?;
        }
        Ok(())
    }

    async fn check_steps_since(
        &self,
        recovery: &Recovery,
        shards: &Shards,
        pass: Pass,
        report_progress: impl Fn() + Send,
    ) -> Result<()> {
        let since = shards.oldest_checkpoint().map_or(UnixMs(0), |at| at.minus(CHECKPOINT_MARGIN));
        let mut cursor = Some(Cursor::oldest_first_from(since));
        while cursor.is_some() {
            let page = self.list_keys(List::runs_by_last_send(), cursor, MAX_PAGE_SIZE).await?;
            self.replace_lost_sends(recovery, page.items, since, pass).await?;
            report_progress();
            cursor = page.next_cursor;
        }
        Ok(())
    }
}
