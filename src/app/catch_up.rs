//! Brings a Redis that has gone back up to date from Postgres, without an operator. Every node compares the stores when
//! it starts and whenever Redis may have lost writes, and sends nothing in the meantime. One node replays, under a lease.

use std::sync::Arc;
use std::time::Duration;

use belfry_core::history_status::RedisLoss;
use belfry_core::observe::{HistoryEvent, TelemetryEvent, TelemetrySink};
use belfry_core::pause_cache::PauseCache;
use belfry_core::ports::StoreError;
use belfry_core::ports::clock::{Clock as _, MonotonicTime};
use belfry_core::system::SystemClock;
use belfry_core::timeout::with_store_timeout;
use belfry_core::worker::WorkerContext;
use belfry_domain::UnixMs;
use belfry_history::{ChangeLog, CombinedStore};
use belfry_service::privacy::PrivacyService;
use belfry_store_redis::{LossEpoch, Sending, without_change_log};
use belfry_workflows::WorkflowService;
use belfry_workflows::recovery::outage::record_outage;
use tokio::sync::watch;

use super::components::AppComponents;
use super::mirror::{Comparison, Mirror, REPLAY_LEASE};
use super::reload::LiveConfig;
use super::replay::Replayer;
use super::stores::RETRY_DELAY;
use super::went_back::MAX_MARK_AGE;
use crate::config::Config;

type Result<T> = std::result::Result<T, StoreError>;

/// How often an idle node looks at its gate, which takes no store call.
pub(super) const GATE_POLL_INTERVAL: Duration = Duration::from_millis(200);
/// How long sending waits for Postgres if Redis shows no sign of a loss.
const UNSUSPECTED_TIMEOUT: Duration = Duration::from_secs(2);
/// How long new notifications wait for a comparison or a replay that keeps failing. That covers a reboot of the host.
const MAX_FAILING_TIME: Duration = Duration::from_secs(15);

impl AppComponents {
    /// With history on Redis, stops this node's sending until the stores have been compared. Must run before its workers
    /// start.
    pub(super) fn start_catch_up(
        &self,
        config: &Config,
        live_config: &Arc<LiveConfig>,
        privacy: &Arc<PrivacyService>,
        workflows: &Arc<WorkflowService>,
    ) {
        let stores = &self.stores;
        let (Some(mirror), Some(history), Some(change_log)) = (&stores.mirror, &stores.history, &stores.change_log)
        else {
            return;
        };
        mirror.live.set_sending(mirror.live.loss_epoch(), Sending::Stopped);
        let catch_up = CatchUp {
            node_name: self.node_name.clone(),
            move_after: config.history.move_after.0,
            mirror: mirror.clone(),
            history: history.clone(),
            change_log: change_log.clone(),
            replayer: self.replayer(privacy),
            workflows: workflows.clone(),
            pauses: self.pauses.clone(),
            live_config: live_config.clone(),
            telemetry: self.recorder.clone(),
        };
        self.supervisor.spawn("history catch-up", Arc::new(catch_up), CatchUp::run);
    }
}

struct CatchUp {
    node_name: String,
    move_after: Duration,
    mirror: Arc<Mirror>,
    history: Arc<CombinedStore>,
    change_log: Arc<ChangeLog>,
    replayer: Replayer,
    workflows: Arc<WorkflowService>,
    pauses: Arc<PauseCache>,
    live_config: Arc<LiveConfig>,
    telemetry: Arc<dyn TelemetrySink>,
}

/// What a node remembers from the closing of its gate until the stores agree.
#[derive(Default)]
struct Episode {
    /// The current epoch, and when this node first saw it. Deliveries that were due by then may have been sent.
    epoch: Option<(LossEpoch, UnixMs)>,
    first_failure_at: Option<MonotonicTime>,
    reported_loss: Option<RedisLoss>,
    has_reported_failure: bool,
}

impl CatchUp {
    async fn run(self: Arc<Self>, context: WorkerContext) {
        loop {
            let mut episode = Episode::default();
            while self.mirror.live.sending() != Sending::Confirmed {
                match self.check(&mut episode, &context).await {
                    Ok(()) if self.mirror.live.sending() == Sending::Confirmed => break,
                    Ok(()) => context.sleep(GATE_POLL_INTERVAL).await,
                    Err(error) => {
                        self.handle_failure(&mut episode, &error);
                        context.sleep(RETRY_DELAY).await;
                    }
                }
            }
            self.replayer.retry_erasures().await;
            context.sleep(GATE_POLL_INTERVAL).await;
        }
    }

    /// Compares the stores, and then either lets this node send, replays, or leaves the replay to another node.
    async fn check(&self, episode: &mut Episode, context: &WorkerContext) -> Result<()> {
        let live = &self.mirror.live;
        // A call to every shard makes the store notice a restarted or replaced server.
        self.replayer.stores.holds.active_hold().await?;
        let epoch = live.loss_epoch();
        episode.epoch = episode.epoch.filter(|(known, _)| *known == epoch).or_else(|| Some((epoch, SystemClock.now())));
        let comparison = if self.mirror.read_progress().await?.is_suspect() {
            self.mirror.compare().await?
        } else {
            self.compare_unsuspected(epoch).await?
        };
        let Some(loss) = comparison.open_loss() else {
            if episode.reported_loss.is_some() {
                self.pauses.refresh().await?;
                // Settings that cannot be applied hold their own messages, and are polled anyway.
                self.live_config.refresh_settings().await.ok();
            }
            self.mirror.mark_compared(&comparison).await?;
            live.set_sending(epoch, Sending::Confirmed);
            return Ok(());
        };
        if episode.reported_loss.replace(loss) != Some(loss) {
            self.history.report(HistoryEvent::RedisBehind(loss));
        }
        comparison.failure.clone().map_or(Ok(()), Err)?;
        live.set_sending(epoch, Sending::Stopped);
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
            result = self.replay(&comparison, loss) => result?,
        }
        if live.loss_epoch() == epoch {
            self.mirror.end_losses(&comparison).await?;
            self.history.report(HistoryEvent::RedisCaughtUp);
        }
        Ok(())
    }

    /// Sending does not depend on Postgres while Redis shows no sign of a loss.
    async fn compare_unsuspected(&self, epoch: LossEpoch) -> Result<Comparison> {
        let live = &self.mirror.live;
        if live.sending() == Sending::Unconfirmed {
            return self.mirror.compare().await;
        }
        let result = with_store_timeout(&SystemClock, UNSUSPECTED_TIMEOUT, self.mirror.compare()).await;
        result.inspect_err(|_| live.set_sending(epoch, Sending::Unconfirmed))
    }

    /// Lets new notifications through if the stores cannot be compared, or the replay cannot finish.
    fn handle_failure(&self, episode: &mut Episode, error: &StoreError) {
        let live = &self.mirror.live;
        // Redis itself is unavailable if the epoch has changed, and other workers report that.
        let current_epoch = episode.epoch.filter(|(epoch, _)| *epoch == live.loss_epoch());
        let Some((epoch, seen_at)) = current_epoch.filter(|_| live.must_postpone_work()) else { return };
        let now = SystemClock.monotonic();
        if now.saturating_sub(*episode.first_failure_at.get_or_insert(now)) >= MAX_FAILING_TIME {
            live.set_sending(epoch, Sending::DueAfter(seen_at));
            if !std::mem::replace(&mut episode.has_reported_failure, true) {
                self.history.report(HistoryEvent::RedisUnverified { error: error.to_string() });
            }
        }
    }

    /// Returns once another node has the lease, or Redis may have gone back again.
    async fn keep_lease(&self, epoch: LossEpoch, context: &WorkerContext) -> Result<()> {
        loop {
            context.sleep(REPLAY_LEASE / 4).await;
            if self.mirror.live.loss_epoch() != epoch || !self.mirror.lease_replay(&self.node_name).await? {
                return Ok(());
            }
        }
    }

    /// Does what `--after-restore` does. Every step is safe to repeat.
    async fn replay(&self, comparison: &Comparison, loss: RedisLoss) -> Result<()> {
        // Revoked keys and opt-outs come first, because requests are being answered.
        let mirrored = self.mirror.catch_up().await?;
        without_change_log(self.replayer.replay(&self.change_log, &mirrored)).await?;
        if comparison.may_lack_moved_outcomes(self.move_after) {
            self.rebuild_tombstones().await?;
        }
        if loss.needs_hold() {
            self.place_hold(loss).await?;
        }
        Ok(())
    }

    /// Fails instead of waiting for an unavailable store.
    async fn rebuild_tombstones(&self) -> Result<()> {
        let (failure_sender, mut failure) = watch::channel(String::new());
        tokio::select! {
            biased;
            result = self.history.rebuild_tombstones(|reason| drop(failure_sender.send_replace(reason))) => result,
            _ = failure.changed() => Err(StoreError::Unavailable(failure.borrow().clone().into())),
        }
    }

    async fn place_hold(&self, loss: RedisLoss) -> Result<()> {
        let Replayer { stores, vault, .. } = &self.replayer;
        let now = SystemClock.now();
        let hold = stores.holds.place_hold(now).await?;
        self.telemetry.record(&TelemetryEvent::HeldAfterRestore { at: hold, already_held: hold != now });
        if stores.postgres_records.is_some() {
            record_outage(vault, hold, loss.until.plus(MAX_MARK_AGE)).await
        } else {
            self.workflows.worker.hold_restored_runs(&*stores.installation).await
        }
    }
}
