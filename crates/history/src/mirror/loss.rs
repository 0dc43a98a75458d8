//! Finds out whether Redis lacks progress that Postgres has confirmed.
//!
//! A partition advances its clock before Postgres gets a version, so only lost writes leave the clock behind. The loss is
//! then recorded in the partition, where it stays until a replay has ended.

use std::time::Duration;

use belfry_core::history_status::RedisLoss;
use belfry_core::ports::StoreError;
use belfry_core::ports::mirror::{MirrorHeader, PartitionLoss, PartitionProgress};
use belfry_domain::UnixMs;
use futures::future::{join_all, try_join_all};

use super::Mirror;
use super::sync::MAX_VERSION_AGE_FOR_MOVES;
use crate::Result;

pub(crate) const REPLAY_LEASE: Duration = Duration::from_secs(10);
/// How long `doctor` reports a loss that has been replayed.
const REPORT_PERIOD: Duration = Duration::from_secs(24 * 3_600);
/// Versions run up to an eighth slow after the clock of Redis was set back.
const MAX_DURATION_ERROR: Duration = Duration::from_secs(5);
/// A server reports its uptime in whole seconds.
const MAX_UPTIME_ERROR: Duration = Duration::from_secs(1);

/// The progress of the partitions.
pub(crate) struct Comparison {
    available: Vec<(u16, PartitionProgress)>,
    /// Why a partition is missing from `available`.
    pub failure: Option<StoreError>,
    /// Whether every available partition has all of the mirror's entries. Set only by [`Mirror::compare`].
    pub has_all_entries: bool,
    read_at: UnixMs,
}

impl Comparison {
    fn open_losses(&self) -> impl Iterator<Item = (u16, PartitionLoss)> {
        self.available.iter().filter_map(|(number, progress)| Some((*number, progress.open_loss()?)))
    }

    /// Returns the period that has yet to be replayed.
    pub fn open_loss(&self) -> Option<RedisLoss> {
        whole_period(self.open_losses().map(|(_, loss)| loss))
    }

    /// Whether a partition has lost writes, or may have since the last comparison.
    pub fn is_suspect(&self) -> bool {
        self.available.iter().any(|(_, progress)| progress.is_suspect())
    }

    /// Returns a time between the last write that Redis may have lost and the first request that it accepted afterwards.
    /// `noticed_at` is when this node first saw that Redis had changed.
    pub fn returned_at(&self, noticed_at: UnixMs) -> UnixMs {
        let suspects = self.available.iter().map(|(_, progress)| progress).filter(|progress| progress.is_suspect());
        let last_write = |progress: &PartitionProgress| progress.open_loss().map_or(progress.clock, |loss| loss.until);
        let last_write_at = UnixMs(suspects.clone().map(last_write).max().unwrap_or(0) / 1_000);
        // No node uses a shard before it has entered the new era.
        let era_starts =
            suspects.clone().filter(|progress| progress.has_new_era()).filter_map(|progress| progress.era_started_at);
        let first_use_at = era_starts.fold(noticed_at, UnixMs::min).minus(Duration::from_millis(1));
        if last_write_at >= noticed_at {
            // The clock was set back.
            return first_use_at;
        }
        // A server that started before the last write is a promoted replica, so its start says nothing.
        let server_starts = suspects.filter_map(|progress| Some(self.read_at.minus(progress.server_uptime?)));
        let restarts = server_starts.filter(|at| at.plus(MAX_UPTIME_ERROR) > last_write_at);
        restarts.map(|at| at.minus(MAX_UPTIME_ERROR)).fold(first_use_at, UnixMs::min).max(last_write_at)
    }

    /// Returns the period that covers each partition's latest loss, whether or not it has been replayed.
    pub fn latest_loss(&self) -> Option<RedisLoss> {
        whole_period(self.available.iter().filter_map(|(_, progress)| progress.last_loss))
    }

    /// Whether any partition has ever lost writes.
    pub fn has_had_loss(&self) -> bool {
        self.available.iter().any(|(_, progress)| progress.last_loss.is_some())
    }

    /// Whether a record can have both finished and moved to Postgres in the lost period.
    pub fn may_lack_moved_outcomes(&self, move_after: Duration) -> bool {
        self.open_loss()
            .is_some_and(|loss| loss.duration() + MAX_VERSION_AGE_FOR_MOVES + MAX_DURATION_ERROR > move_after)
    }
}

/// A loss that an operator should know of.
pub struct LossReport {
    pub loss: RedisLoss,
    pub is_replayed: bool,
}

fn whole_period(losses: impl Iterator<Item = PartitionLoss>) -> Option<RedisLoss> {
    losses
        .map(|loss| RedisLoss { since: UnixMs(loss.since / 1_000), until: UnixMs(loss.until / 1_000) })
        .reduce(|one, other| RedisLoss { since: one.since.min(other.since), until: one.until.max(other.until) })
}

impl Mirror {
    /// Reads the partitions, without asking Postgres. Fails only if none is available.
    pub(crate) async fn read_progress(&self) -> Result<Comparison> {
        let reads = (0..self.redis.partition_count())
            .map(|number| async move { Ok((number, self.redis.progress(number).await?)) });
        let results: Vec<Result<_>> = join_all(reads).await;
        let failure = results.iter().find_map(|result| result.as_ref().err()).cloned();
        let available: Vec<_> = results.into_iter().flatten().collect();
        match failure {
            Some(error) if available.is_empty() => Err(error),
            failure => Ok(Comparison { available, failure, has_all_entries: false, read_at: self.clock.now() }),
        }
    }

    fn is_mirror_of(&self, header: &MirrorHeader, comparison: &Comparison) -> bool {
        self.has_joined(header, comparison.available.iter().map(|(_, progress)| progress.generation))
    }

    /// Returns the partitions that are behind `header`, which must have been read before them.
    fn find_losses(&self, header: &MirrorHeader, comparison: &Comparison) -> Vec<(u16, PartitionLoss)> {
        if !self.is_mirror_of(header, comparison) {
            return Vec::new();
        }
        let to_loss = |(number, progress): &(u16, PartitionProgress)| {
            let version = header.versions[usize::from(*number)];
            let until = version.max(header.complete_until[usize::from(*number)]);
            (progress.clock < version)
                .then_some((*number, PartitionLoss { since: progress.clock, until, replayed_at: None }))
        };
        comparison.available.iter().filter_map(to_loss).collect()
    }

    /// Compares the stores, and records each loss in its partition.
    pub(crate) async fn compare(&self) -> Result<Comparison> {
        let header = self.history.guard(self.database.mirror_header()).await?;
        let mut comparison = self.read_progress().await?;
        let losses = self.find_losses(&header, &comparison);
        for (number, loss) in &losses {
            self.redis.record_loss(*number, header.versions[usize::from(*number)], loss.until).await?;
        }
        if !losses.is_empty() {
            comparison = self.read_progress().await?;
        }
        comparison.has_all_entries = losses.is_empty();
        let is_own = self.is_mirror_of(&header, &comparison);
        *self.confirmed_versions() = if is_own { header.versions } else { Vec::new() };
        Ok(comparison)
    }

    /// Records that the partitions lack nothing, so that a node can start on them while Postgres is down.
    pub(crate) async fn mark_compared(&self, comparison: &Comparison) -> Result<()> {
        let writes = (comparison.available.iter())
            .map(|(number, progress)| async { self.redis.mark_compared(*number, progress).await });
        try_join_all(writes).await.map(drop)
    }

    /// Takes or renews the right to replay. Returns `false` if another node has it.
    pub(crate) async fn lease_replay(&self, node: &str) -> Result<bool> {
        self.redis.lease_replay(node, REPLAY_LEASE).await
    }

    pub(crate) async fn end_losses(&self, comparison: &Comparison) -> Result<()> {
        for (number, loss) in comparison.open_losses() {
            self.redis.end_loss(number, loss).await?;
        }
        Ok(())
    }

    /// Returns what Redis lacks, or else what has recently been replayed. Writes nothing.
    ///
    /// # Errors
    /// A store is unavailable.
    pub async fn loss_report(&self) -> Result<Option<LossReport>> {
        let header = self.database.mirror_header().await?;
        let comparison = self.read_progress().await?;
        let open_losses = self.find_losses(&header, &comparison).into_iter().chain(comparison.open_losses());
        if let Some(loss) = whole_period(open_losses.map(|(_, loss)| loss)) {
            return Ok(Some(LossReport { loss, is_replayed: false }));
        }
        let report_since = self.clock.now().minus(REPORT_PERIOD).0 * 1_000;
        let replayed_losses = comparison.available.iter().filter_map(|(_, progress)| progress.last_loss);
        let recent_loss = whole_period(replayed_losses.filter(|loss| loss.replayed_at > Some(report_since)));
        Ok(recent_loss.map(|loss| LossReport { loss, is_replayed: true }))
    }
}
