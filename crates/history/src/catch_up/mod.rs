//! Brings a Redis that has gone back up to date from Postgres, without an operator. Every node compares the stores when
//! it starts and whenever Redis may have lost writes, and sends nothing in the meantime. One node replays, under a lease.

mod gated_job;
mod replayer;

use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use belfry_core::history_status::RedisLoss;
use belfry_core::last_loss::LastLoss;
use belfry_core::loss_gate::{LossEpoch, Sending};
use belfry_core::observe::{HistoryEvent, TelemetryEvent, TelemetrySink};
use belfry_core::ports::StoreError;
use belfry_core::ports::changes::{CompletedErasure, without_change_log};
use belfry_core::ports::clock::MonotonicTime;
use belfry_core::ports::holds::HoldStore;
use belfry_core::timeout::with_store_timeout;
use belfry_core::worker::{Supervisor, WorkerContext};
use belfry_domain::UnixMs;
pub use gated_job::{run_behind_gate, run_while_open};
pub use replayer::Replayer;
use tokio::sync::watch;

use crate::Result;
use crate::mirror::{Comparison, Mirror, REPLAY_LEASE};

const RETRY_DELAY: Duration = Duration::from_secs(1);
/// How long after a loss a node that starts checks that its erasures were finished.
const ERASURE_CHECK_PERIOD: Duration = Duration::from_secs(24 * 3_600);
const START_POLL_INTERVAL: Duration = Duration::from_millis(5);
/// How often an idle node looks at its gate, which takes no store call.
const GATE_POLL_INTERVAL: Duration = Duration::from_millis(200);
/// How long sending waits for Postgres if Redis shows no sign of a loss.
const UNSUSPECTED_TIMEOUT: Duration = Duration::from_secs(2);
/// How long new notifications wait for a comparison or a replay that keeps failing. That covers a reboot of the host.
const MAX_FAILING_TIME: Duration = Duration::from_secs(15);

/// What a replay needs from the features.
#[async_trait]
pub trait CatchUpTarget: Send + Sync + 'static {
    /// Returns `false` if deliveries in flight keep the erasure from finishing.
    async fn replay_erasure(&self, erasure: &CompletedErasure, keeps_permanent_data: bool) -> Result<bool>;

    /// Like [`Self::replay_erasure`], for notifications alone.
    async fn replay_record_erasure(&self, erasure: &CompletedErasure) -> Result<bool>;

    /// Stops the workflow runs that may have gone on during the loss.
    async fn hold_runs(&self, hold: UnixMs, loss: RedisLoss) -> Result<()>;

    /// Reloads the pauses and settings, which the replay may have changed.
    async fn refresh_caches(&self) -> Result<()>;
}

pub struct CatchUp {
    pub node_name: String,
    pub move_after: Duration,
    pub mirror: Arc<Mirror>,
    pub replayer: Replayer,
    pub holds: Arc<dyn HoldStore>,
    pub telemetry: Arc<dyn TelemetrySink>,
}

/// This node's first look at Redis in an epoch.
#[derive(Clone, Copy)]
struct Sighting {
    epoch: LossEpoch,
    at: UnixMs,
    /// When Redis came back, as far as Redis alone shows.
    returned_at: UnixMs,
}

/// What a node remembers from the closing of its gate until the stores agree.
#[derive(Default)]
struct Episode {
    sighting: Option<Sighting>,
    first_failure_at: Option<MonotonicTime>,
    reported_loss: Option<RedisLoss>,
    has_reported_failure: bool,
    /// A recent loss that some node has replayed.
    replayed_loss: Option<RedisLoss>,
}

impl CatchUp {
    /// Stops this node's sending until the stores have been compared. Must run before its workers start. It waits briefly
    /// for the comparison, so that an ordinary start refuses no request.
    pub async fn start(self, supervisor: &Supervisor) {
        let Mirror { gate, clock, .. } = &*self.mirror.clone();
        self.set_sending(gate.epoch(), Sending::Stopped);
        supervisor.spawn("history catch-up", Arc::new(self), Self::run);
        let deadline = clock.monotonic() + UNSUSPECTED_TIMEOUT + RETRY_DELAY;
        while gate.sending() == Sending::Stopped && clock.monotonic() < deadline {
            clock.sleep_until(clock.monotonic() + START_POLL_INTERVAL).await;
        }
    }

    fn set_sending(&self, epoch: LossEpoch, sending: Sending) {
        if self.mirror.gate.set_sending(epoch, sending) {
            self.mirror.redis.wake_workers();
        }
    }

    async fn run(self: Arc<Self>, context: WorkerContext) {
        let mut loss_to_check = None;
        loop {
            let mut episode = Episode::default();
            while self.mirror.gate.sending() != Sending::Confirmed {
                match self.check(&mut episode, &context).await {
                    Ok(()) if self.mirror.gate.sending() == Sending::Confirmed => break,
                    Ok(()) => context.sleep(GATE_POLL_INTERVAL).await,
                    Err(error) => {
                        self.handle_failure(&mut episode, &error);
                        context.sleep(RETRY_DELAY).await;
                    }
                }
            }
            loss_to_check = episode.replayed_loss.or(loss_to_check);
            if let Some(loss) = loss_to_check
                && self.replayer.resume_erasures(loss).await.is_ok()
            {
                loss_to_check = None;
            }
            self.replayer.retry_erasures().await;
            context.sleep(GATE_POLL_INTERVAL).await;
        }
    }

    /// Compares the stores, and then either lets this node send, replays, or leaves the replay to another node.
    async fn check(&self, episode: &mut Episode, context: &WorkerContext) -> Result<()> {
        let Mirror { gate, clock, history, .. } = &*self.mirror;
        // A call to every shard makes the store notice a restarted or replaced server.
        self.holds.active_hold().await?;
        let epoch = gate.epoch();
        let progress = self.mirror.read_progress().await?;
        let now = clock.now();
        episode.sighting.take_if(|sighting| sighting.epoch != epoch);
        let sighting =
            *episode.sighting.get_or_insert(Sighting { epoch, at: now, returned_at: progress.returned_at(now) });
        let comparison = if progress.is_suspect() {
            self.mirror.compare().await?
        } else {
            self.compare_unsuspected(epoch, &progress).await?
        };
        let Some(loss) = comparison.open_loss() else {
            self.refresh_after_replay(&comparison).await?;
            self.mirror.mark_compared(&comparison).await?;
            self.set_sending(epoch, Sending::Confirmed);
            let is_recent = gate.last_loss().is_some_and(|last| now.since(last.detected_at) < ERASURE_CHECK_PERIOD);
            episode.replayed_loss = comparison.latest_loss().filter(|_| is_recent);
            return Ok(());
        };
        if episode.reported_loss.replace(loss) != Some(loss) {
            history.report(HistoryEvent::RedisBehind(loss));
        }
        comparison.failure.clone().map_or(Ok(()), Err)?;
        let last_loss = self.record_loss(loss, comparison.returned_at(sighting.at)).await?;
        self.set_sending(epoch, if comparison.has_all_entries { Sending::Replaying } else { Sending::Stopped });
        if !self.mirror.lease_replay(&self.node_name).await? {
            return Ok(());
        }
        // The node that had the lease may have finished since the comparison.
        if self.mirror.read_progress().await?.open_loss() != Some(loss) {
            return Ok(());
        }
        tokio::select! {
            biased;
            result = self.keep_lease(epoch, context) => return result,
            result = self.replay(epoch, &comparison, loss, last_loss.returned_at) => result?,
        }
        if gate.epoch() == epoch {
            self.mirror.end_losses(&comparison).await?;
            history.report(HistoryEvent::RedisCaughtUp);
        }
        Ok(())
    }

    /// Stores the loss, which stops older broadcasts and login codes.
    async fn record_loss(&self, loss: RedisLoss, returned_at: UnixMs) -> Result<LastLoss> {
        let vault = &self.replayer.vault;
        let detected_at = self.mirror.clock.now();
        let last_loss = match LastLoss::load(vault).await? {
            Some(stored) if stored.until == loss.until => stored,
            _ => {
                self.mirror.redis.add_lost_period(loss).await?;
                LastLoss { until: loss.until, returned_at, detected_at }.store(vault).await?
            }
        };
        self.mirror.gate.set_last_loss(Some(last_loss));
        Ok(last_loss)
    }

    /// Another node may have finished a replay before this one saw the loss.
    async fn refresh_after_replay(&self, comparison: &Comparison) -> Result<()> {
        if !comparison.has_had_loss() {
            return Ok(());
        }
        let refresh = async {
            self.mirror.gate.set_last_loss(LastLoss::load(&self.replayer.vault).await?);
            self.replayer.target.refresh_caches().await
        };
        // An unavailable shard must not stop the others.
        refresh.await.or_else(|error| if comparison.failure.is_some() { Ok(()) } else { Err(error) })
    }

    /// Sending does not depend on Postgres while Redis shows no sign of a loss.
    async fn compare_unsuspected(&self, epoch: LossEpoch, progress: &Comparison) -> Result<Comparison> {
        if self.mirror.gate.sending() == Sending::Unconfirmed {
            return self.mirror.compare().await;
        }
        let result = with_store_timeout(&*self.mirror.clock, UNSUSPECTED_TIMEOUT, self.mirror.compare()).await;
        if result.is_err() {
            self.refresh_after_replay(progress).await?;
            self.set_sending(epoch, Sending::Unconfirmed);
        }
        result
    }

    /// Lets new notifications through if the stores cannot be compared, or the replay cannot finish.
    fn handle_failure(&self, episode: &mut Episode, error: &StoreError) {
        let Mirror { gate, clock, history, .. } = &*self.mirror;
        // Redis itself is unavailable if the epoch has changed, and other workers report that.
        let sighting = episode.sighting.filter(|sighting| sighting.epoch == gate.epoch());
        let Some(Sighting { epoch, returned_at, .. }) = sighting.filter(|_| gate.must_postpone_work()) else { return };
        let now = clock.monotonic();
        if now.saturating_sub(*episode.first_failure_at.get_or_insert(now)) >= MAX_FAILING_TIME {
            self.set_sending(epoch, Sending::DueAfter(returned_at));
            if !std::mem::replace(&mut episode.has_reported_failure, true) {
                history.report(HistoryEvent::RedisUnverified { error: error.to_string() });
            }
        }
    }

    /// Returns once another node has the lease, or Redis may have gone back again.
    async fn keep_lease(&self, epoch: LossEpoch, context: &WorkerContext) -> Result<()> {
        loop {
            context.sleep(REPLAY_LEASE / 4).await;
            if self.mirror.gate.epoch() != epoch || !self.mirror.lease_replay(&self.node_name).await? {
                return Ok(());
            }
        }
    }

    /// Does what `--after-restore` does. Every step is safe to repeat.
    async fn replay(
        &self,
        epoch: LossEpoch,
        comparison: &Comparison,
        loss: RedisLoss,
        returned_at: UnixMs,
    ) -> Result<()> {
        // Profiles, revoked keys and opt-outs come first, because requests are being answered.
        let mirrored = self.mirror.catch_up().await?;
        self.set_sending(epoch, Sending::Replaying);
        without_change_log(self.replayer.replay(&mirrored)).await?;
        if comparison.may_lack_moved_outcomes(self.move_after) {
            self.rebuild_tombstones().await?;
        }
        if loss.needs_hold() {
            let hold = self.holds.place_hold(returned_at).await?;
            self.telemetry.record(&TelemetryEvent::HeldAfterRestore { at: hold, already_held: hold != returned_at });
            self.replayer.target.hold_runs(hold, loss).await?;
        }
        Ok(())
    }

    /// Fails instead of waiting for an unavailable store.
    async fn rebuild_tombstones(&self) -> Result<()> {
        let (failure_sender, mut failure) = watch::channel(String::new());
        let on_wait = |reason| drop(failure_sender.send_replace(reason));
        tokio::select! {
            biased;
            result = self.mirror.history.rebuild_tombstones(on_wait) => result,
            _ = failure.changed() => Err(StoreError::Unavailable(failure.borrow().clone().into())),
        }
    }
}
