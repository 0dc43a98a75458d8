//! The broadcast fan-out worker: accepts the rows of running broadcasts. Each node works on one broadcast at a time,
//! and each broadcast is worked on by one node at a time. Rows are accepted first, then the cursor is advanced by
//! compare-and-swap; after a crash in between, the next worker finds those rows already accepted. The worker also
//! deletes rows that are no longer needed.
//!
//! Ownership is recorded in the broadcast. If the owner writes nothing for [`OWNERSHIP_TIMEOUT`], measured on the other
//! node's monotonic clock, that node takes over. Two nodes that briefly overlap accept the same rows under the same
//! ids, and only one of them advances the cursor.

pub mod backpressure;
mod batch;
mod cleanup;
mod misses;
mod provider_pacing;
mod run;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use backpressure::Backpressure;
use belfry_core::observe::{BroadcastEvent, TelemetryEvent, TelemetrySink};
use belfry_core::policy::PolicySource;
use belfry_core::ports::StoreError;
use belfry_core::ports::broadcasts::{BroadcastStore, MAX_ACTIVE_PAGE_SIZE, broadcast_owner};
use belfry_core::ports::clock::{Clock, MonotonicTime};
use belfry_core::ports::deliveries::DeliveryStore;
use belfry_core::ports::due::Work;
use belfry_core::ports::holds::HoldStore;
use belfry_core::ports::search::SearchQuery;
use belfry_core::timeout::with_store_timeout;
use belfry_core::worker::WorkerContext;
use belfry_domain::broadcast::{Broadcast, HaltReason};
use belfry_domain::{BroadcastId, UnixMs};
use run::{FanOut, FanOutStep};

use super::row_service::RowService;

/// How often active broadcasts are polled and this node's ownership is renewed.
const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// An owner that has written nothing for this long is considered dead.
pub const OWNERSHIP_TIMEOUT: Duration = Duration::from_secs(3);
/// A store call that takes longer is abandoned, on the assumption that the store hangs.
const STORE_TIMEOUT: Duration = Duration::from_secs(4);
/// The time that broadcasts share for accepting further batches, before each has its next turn.
const ROUND_DURATION: Duration = Duration::from_millis(250);
/// Maximum number of broadcasts tracked at once; the rest wait until one finishes.
const MAX_FAN_OUTS: usize = 256;
/// Limit per tenant, so that one tenant cannot take all the capacity.
const MAX_FAN_OUTS_PER_TENANT: usize = 32;

/// Dependencies of the fan-out worker.
#[derive(Clone)]
pub struct FanOutDeps {
    pub broadcasts: Arc<dyn BroadcastStore>,
    pub deliveries: Arc<dyn DeliveryStore>,
    /// Reports whether a hold is active after a restore from a backup.
    pub holds: Arc<dyn HoldStore>,
    pub rows: RowService,
    pub clock: Arc<dyn Clock>,
    pub telemetry: Arc<dyn TelemetrySink>,
    pub policy: PolicySource,
    /// This node's name, which is new at every start.
    pub node: String,
}

/// Runs the worker. At shutdown it stops at once, and another node takes over.
pub async fn run(deps: FanOutDeps, context: WorkerContext) {
    let mut fan_out_loop = FanOutLoop { deps: &deps, fan_outs: BTreeMap::new(), backpressure: Backpressure::default() };
    tokio::select! {
        biased;
        () = context.wait_for_stop() => {}
        () = fan_out_loop.run(&context) => {}
    }
}

/// This node's state for all running broadcasts.
struct FanOutLoop<'d> {
    deps: &'d FanOutDeps,
    fan_outs: BTreeMap<BroadcastId, FanOut>,
    backpressure: Backpressure,
}

impl FanOutLoop<'_> {
    async fn run(&mut self, context: &WorkerContext) {
        let mut wake = context.wake_on(Work::Broadcasts);
        loop {
            let next_poll = self.deps.clock.monotonic() + POLL_INTERVAL;
            if let Err(error) = self.poll().await {
                self.deps.telemetry.record(&TelemetryEvent::StoreUnavailable { operation: "active_broadcasts", error });
                wake.poll_again();
            }
            if self.fan_outs.is_empty() {
                wake.sleep_until(next_poll).await;
            } else {
                self.step_until(next_poll).await;
            }
            context.report_progress();
        }
    }

    /// Runs fan-out steps until the next poll is due.
    async fn step_until(&mut self, next_poll: MonotonicTime) {
        loop {
            let mut wake_at = next_poll;
            let mut has_progressed = false;
            // The longest-waiting broadcast goes first; otherwise one could always take all the capacity of a shared
            // lane.
            let mut queue: Vec<_> =
                self.fan_outs.values().map(|fan_out| (fan_out.progressed_at, fan_out.id())).collect();
            queue.sort_unstable();
            for (_, id) in queue {
                match self.step(id).await {
                    FanOutStep::Progressed => has_progressed = true,
                    FanOutStep::WaitUntil(until) => wake_at = wake_at.min(until),
                    FanOutStep::Finished => drop(self.fan_outs.remove(&id)),
                }
            }
            let now = self.deps.clock.monotonic();
            if now >= next_poll {
                return;
            }
            if !has_progressed {
                self.deps.clock.sleep_until(wake_at.max(now)).await;
            }
        }
    }

    async fn step(&mut self, id: BroadcastId) -> FanOutStep {
        let turn = ROUND_DURATION / u32::try_from(self.fan_outs.len().max(1)).unwrap_or(u32::MAX);
        let Some(fan_out) = self.fan_outs.get_mut(&id) else { return FanOutStep::Finished };
        match fan_out.step(self.deps, &mut self.backpressure, turn).await {
            Ok(outcome) => outcome,
            Err(error) => {
                self.deps.telemetry.record(&TelemetryEvent::StoreUnavailable { operation: "walk", error });
                FanOutStep::WaitUntil(self.deps.clock.monotonic() + POLL_INTERVAL)
            }
        }
    }

    /// Refreshes the set of broadcasts that need work.
    async fn poll(&mut self) -> Result<(), StoreError> {
        let mut previous_fan_outs = std::mem::take(&mut self.fan_outs);
        let result = self.poll_all_pages(&mut previous_fan_outs).await;
        if result.is_err() {
            // If the poll fails, this node's fan-outs continue for as long as they can.
            for (id, fan_out) in previous_fan_outs {
                self.fan_outs.entry(id).or_insert(fan_out);
            }
        }
        result
    }

    async fn poll_all_pages(
        &mut self,
        previous_fan_outs: &mut BTreeMap<BroadcastId, FanOut>,
    ) -> Result<(), StoreError> {
        let restored_at = with_store_timeout(&*self.deps.clock, STORE_TIMEOUT, self.deps.holds.active_hold()).await?;
        let mut cursor = None;
        loop {
            let page = with_store_timeout(
                &*self.deps.clock,
                STORE_TIMEOUT,
                self.deps.broadcasts.list_active_broadcasts(cursor.as_deref(), MAX_ACTIVE_PAGE_SIZE),
            )
            .await?;
            // Checked after the read, which may itself find that Redis was restarted.
            if self.deps.rows.platform.loss_gate.must_postpone_work() {
                return Ok(());
            }
            for broadcast in page.broadcasts {
                let fan_out = previous_fan_outs.remove(&broadcast.id);
                self.maintain_broadcast(broadcast, fan_out, restored_at).await?;
            }
            cursor = page.next_cursor;
            if cursor.is_none() {
                return Ok(());
            }
        }
    }

    /// Aborts an abandoned broadcast, pauses one that predates a loss or is too late, or cleans up one that is not
    /// due. Otherwise claims its fan-out or renews this node's ownership, if there is capacity.
    async fn maintain_broadcast(
        &mut self,
        broadcast: Broadcast,
        existing_fan_out: Option<FanOut>,
        restored_at: Option<UnixMs>,
    ) -> Result<(), StoreError> {
        let now = self.deps.clock.now();
        if broadcast.is_abandoned(now)
            && let Ok(aborted_broadcast) = broadcast.abort(HaltReason::Abandoned, now)
        {
            return self.halt(&broadcast, &aborted_broadcast).await;
        }
        let last_loss = self.deps.rows.platform.loss_gate.last_loss();
        let is_before_loss = |at| Some(at) <= restored_at || last_loss.is_some_and(|loss| loss.affects(at, now));
        if broadcast.may_have_forgotten_run(is_before_loss) {
            return self.halt(&broadcast, &broadcast.pause_for_restore()).await;
        }
        if !broadcast.is_due(now) {
            return cleanup::delete_leftover_rows(self.deps, broadcast).await.map(drop);
        }
        if self.is_too_late(&broadcast, existing_fan_out.is_none(), now).await? {
            return self.halt(&broadcast, &broadcast.pause_as_late(now)).await;
        }
        if self.fan_outs.len() >= MAX_FAN_OUTS
            || self.fan_outs.values().filter(|active_fan_out| active_fan_out.belongs_to(&broadcast.tenant)).count()
                >= MAX_FAN_OUTS_PER_TENANT
        {
            return Ok(());
        }
        let monotonic_now = self.deps.clock.monotonic();
        let mut fan_out = existing_fan_out.unwrap_or_else(|| FanOut::new(broadcast.clone(), monotonic_now));
        fan_out.refresh(broadcast, monotonic_now);
        if let Some(claimed_broadcast) = fan_out.claim_or_renew(&self.deps.node, monotonic_now)
            && self.write_broadcast(&claimed_broadcast).await?
        {
            // Only the node that owns the broadcast cleans up, because two writers would conflict.
            fan_out.refresh(cleanup::delete_leftover_rows(self.deps, claimed_broadcast).await?, monotonic_now);
        }
        self.fan_outs.insert(fan_out.id(), fan_out);
        Ok(())
    }

    /// A broadcast that `is_new` to this node may have stood still while every node was down. Its latest message tells.
    async fn is_too_late(&self, broadcast: &Broadcast, is_new: bool, now: UnixMs) -> Result<bool, StoreError> {
        let Some(expiry) = (self.deps.policy)().classes.get(&broadcast.class).map(|class| class.expiry) else {
            return Ok(false);
        };
        let max_idle = expiry + broadcast.plan.rate.map_or(Duration::ZERO, |rate| rate.per());
        if broadcast.is_too_late_to_begin(expiry, now) || !is_new || !broadcast.is_overdue(max_idle, now) {
            return Ok(broadcast.is_too_late_to_begin(expiry, now));
        }
        let owner = broadcast_owner(broadcast);
        let is_idle = async {
            let group = Some(super::group_of(&*self.deps.broadcasts, &owner, broadcast.id).await?);
            let accepted_from = Some(now.minus(max_idle));
            let mut query = SearchQuery { group, accepted_from, limit: 1, ..SearchQuery::for_owner(owner.clone()) };
            loop {
                let page = self.deps.deliveries.search(query.clone()).await?;
                if !page.records.is_empty() || page.next_cursor.is_none() {
                    return Ok(page.records.is_empty());
                }
                query.after = page.next_cursor;
            }
        };
        with_store_timeout(&*self.deps.clock, STORE_TIMEOUT, is_idle).await
    }

    /// Writes the broadcast. Returns `false` if another writer changed it first.
    async fn write_broadcast(&self, broadcast: &Broadcast) -> Result<bool, StoreError> {
        with_store_timeout(&*self.deps.clock, STORE_TIMEOUT, self.deps.broadcasts.write_broadcast(broadcast)).await
    }

    async fn halt(&self, before: &Broadcast, halted: &Broadcast) -> Result<(), StoreError> {
        if self.write_broadcast(halted).await? {
            report_stop(self.deps, before, halted);
        }
        Ok(())
    }
}

/// Reports that a broadcast has finished, or was paused or aborted.
fn report_stop(deps: &FanOutDeps, before: &Broadcast, broadcast: &Broadcast) {
    misses::report_remaining_rows(deps, before, broadcast);
    deps.telemetry
        .record(&TelemetryEvent::Broadcast { id: broadcast.id, event: BroadcastEvent::from_broadcast(broadcast) });
}
