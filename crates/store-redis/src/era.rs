//! A shard's era changes whenever its server may have lost writes. The name says where the new history left the old.

use std::sync::atomic::Ordering;
use std::time::Duration;

use belfry_core::history_status::RedisLoss;
use belfry_domain::UnixMs;

use crate::client::WaitFor;
use crate::codec::Result;
use crate::store::RedisStore;

/// How long an old primary may go on acknowledging writes after the last that is known to be lost.
const OLD_PRIMARY_MARGIN: Duration = Duration::from_secs(60);

/// Returns when an era began, which is the first part of its name.
pub(super) fn era_start(era: &str) -> Option<UnixMs> {
    era.split_once('-')?.0.parse().ok().map(UnixMs)
}

/// The last write of the old history that the server had when an era began. What came later on another server is lost.
#[derive(Clone, Copy)]
pub(super) struct Fork {
    /// Zero if the shard was empty.
    pub at: UnixMs,
    pub sequence: u64,
}

impl Fork {
    /// Reads the second and third part of an era's name. A copy, and a release before 0.8, names no fork.
    pub(super) fn of_era(era: &str) -> Option<Self> {
        let mut parts = era.split('-').skip(1);
        Some(Self { at: UnixMs(parts.next()?.parse().ok()?), sequence: parts.next()?.parse().ok()? })
    }
}

/// Returns the period between an era's fork and its start.
pub(super) fn lost_period(era: &str) -> Option<RedisLoss> {
    Some(RedisLoss { since: Fork::of_era(era)?.at, until: era_start(era)? })
}

/// Returns a name for a shard's list of eras, from which [`lost_period`] reads `loss`.
pub(super) fn name_of_loss(loss: RedisLoss) -> String {
    format!("{}-{}-0", loss.until.0, loss.since.0)
}

impl RedisStore {
    /// Makes a durable write on the shard. Returns the periods in which it may have lost writes that a run has outlived.
    pub(super) async fn confirm_shard(&self, shard: u16) -> Result<Vec<RedisLoss>> {
        self.write_probe(shard, WaitFor::Durable).await?;
        // One server without history loses a trigger together with its profiles.
        let has_runs_elsewhere = self.client.is_cluster() || self.has_history.load(Ordering::SeqCst);
        let has_lost_nothing = self.client.waits_for_replicas() && self.loss_gate.last_loss().is_none();
        if has_lost_nothing || !has_runs_elsewhere {
            return Ok(Vec::new());
        }
        let eras = self.inspect_shard(shard).await?.eras;
        let losses = eras.iter().filter_map(|era| lost_period(era));
        Ok(losses.map(|loss| RedisLoss { until: loss.until.plus(OLD_PRIMARY_MARGIN), ..loss }).collect())
    }
}
