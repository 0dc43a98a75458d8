//! Periodic cleanup: reclaims expired leases, times out overdue receipts, finds lanes whose provider was removed,
//! purges expired data and measures queue depths.
//!
//! A claim is reclaimed only when its lease has expired by the store's clock *and* this sweeper has seen it go
//! unrenewed for a full lease duration on the local monotonic clock while the store was reachable. A store pause or a
//! clock jump must not expire every claim at once.

use std::borrow::Cow;
use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use belfry_core::archive_usage::{ARCHIVE_MISSING_MESSAGE, ArchiveUsage};
use belfry_core::observe::{MaintenanceEvent, TelemetryEvent};
use belfry_core::policy::Policy;
use belfry_core::ports::StoreError;
use belfry_core::ports::clock::MonotonicTime;
use belfry_core::ports::deliveries::{
    ActiveClaim, ClaimToken, LaneDepth, MAX_BATCH_ITEMS, PurgeRequest, ReclaimRequest, WriteResult,
};
use belfry_core::ports::due::Work;
use belfry_core::worker::{Wake, WorkerContext};
use belfry_domain::timeline::ClaimRef;
use belfry_domain::{Class, Delivery, DeliveryEvent, DeliveryId, Lane, UnixMs, step};

use crate::attempt::class_for_provider;
use crate::settle::SharedState;
use crate::unclaimed::UnclaimedWrite;
use crate::{EngineState, expiry, receipt_polling};

/// Maximum number of claims watched at once. Exceeds the total delivery concurrency of all nodes.
const MAX_WATCHED_CLAIMS: u32 = 50_000;
const PURGE_BATCH_SIZE: u16 = 512;
/// Bounds how long a backlog of overdue receipts delays the reclaiming of leases.
const MAX_RECEIPT_BATCHES_PER_SWEEP: usize = 64;

/// For each claim, its lease end and when this sweeper first saw that value.
type WatchedClaims = HashMap<(DeliveryId, ClaimToken), (UnixMs, MonotonicTime)>;

/// Tells whether a sweep or a measurement may find something new.
struct Changes {
    wake: Wake,
    /// A reload may leave a lane without its provider.
    policy: Arc<Policy>,
}

impl Changes {
    fn new(engine: &EngineState, context: &WorkerContext) -> Self {
        // Receipts and deliveries become overdue without a write.
        let wake = context.wake_on_any([Work::Writes, Work::Receipts, Work::Deliveries]);
        Self { wake, policy: engine.policy() }
    }

    fn should_poll(&mut self, engine: &EngineState) -> bool {
        let previous_policy = std::mem::replace(&mut self.policy, engine.policy());
        self.wake.should_poll() || !Arc::ptr_eq(&previous_policy, &self.policy)
    }

    fn poll_again(&mut self) {
        self.wake.poll_again();
    }
}

pub(super) async fn run<const PURGE_ENABLED: bool>(engine: SharedState, context: WorkerContext) {
    let mut watched_claims = WatchedClaims::new();
    let mut next_purge_at = engine.deps.clock.monotonic() + engine.settings.purge_interval;
    let mut changes = Changes::new(&engine, &context);
    loop {
        if changes.should_poll(&engine) {
            let result = sweep(&engine, &mut watched_claims).await;
            if result != Ok(true) {
                changes.poll_again();
            }
            if let Err(error) = result {
                // Restart the observation: workers cannot renew their leases while the store is unavailable.
                watched_claims.clear();
                engine.deps.telemetry.record(&TelemetryEvent::StoreUnavailable { operation: "sweep", error });
            }
        }
        if PURGE_ENABLED && engine.deps.clock.monotonic() >= next_purge_at {
            purge(&engine, &context).await;
            next_purge_at = engine.deps.clock.monotonic() + engine.settings.purge_interval;
        }
        context.sleep(sweep_interval(&engine)).await;
    }
}

/// Returns whether the store is at rest, so that another sweep would find nothing new until one of the [`Changes`].
async fn sweep(engine: &SharedState, watched_claims: &mut WatchedClaims) -> Result<bool, StoreError> {
    reclaim_expired_claims(engine, watched_claims).await?;
    // An error here does not fail the sweep: this step may depend on the history store, whose failures must not prevent
    // expired leases from being reclaimed.
    let receipts_result = time_out_overdue_receipts(engine).await;
    let has_checked_receipts = receipts_result.is_ok();
    if let Err(error) = receipts_result {
        engine.deps.telemetry.record(&TelemetryEvent::StoreUnavailable { operation: "sweep", error });
    }
    Ok(measure_lanes(engine).await? && has_checked_receipts && watched_claims.is_empty())
}

/// Tracks the lanes whose provider was removed. Runs on nodes that do not sweep.
pub(super) async fn watch_orphaned_lanes(engine: SharedState, context: WorkerContext) {
    let mut changes = Changes::new(&engine, &context);
    loop {
        let result = if changes.should_poll(&engine) { measure_lanes(&engine).await } else { Ok(true) };
        if result != Ok(true) {
            changes.poll_again();
        }
        if let Err(error) = result {
            engine.deps.telemetry.record(&TelemetryEvent::StoreUnavailable { operation: "depths", error });
        }
        context.sleep(sweep_interval(&engine)).await;
    }
}

fn sweep_interval(engine: &EngineState) -> Duration {
    (engine.shortest_lease() / 4).clamp(Duration::from_millis(20), Duration::from_secs(5))
}

async fn reclaim_expired_claims(engine: &EngineState, watched_claims: &mut WatchedClaims) -> Result<(), StoreError> {
    let active_claims = engine.deps.deliveries.list_active_claims(MAX_WATCHED_CLAIMS).await?;
    let expired_claims = find_reclaimable_claims(watched_claims, active_claims, engine.deps.clock.monotonic());
    for batch in expired_claims.chunks(MAX_BATCH_ITEMS) {
        let deliveries = engine.deps.deliveries.load(batch.iter().map(|claim| claim.id).collect()).await?;
        let deliveries_by_id: HashMap<DeliveryId, Delivery> =
            deliveries.into_iter().map(|delivery| (delivery.id, delivery)).collect();
        let mut writes = Vec::new();
        for active_claim in batch {
            let Some(delivery) = deliveries_by_id.get(&active_claim.id) else { continue };
            let claim = ClaimRef { worker: active_claim.worker.clone(), fence: active_claim.token.fence };
            let event = DeliveryEvent::LeaseExpired { claim, was_alone: active_claim.ran_alone };
            let policy = engine.policy();
            let provider = policy.providers.get(&delivery.lane.provider);
            let class = class_for_provider(Cow::Owned(engine.class_of(delivery)), provider);
            // Pass the provider's settings: an early receipt may move the delivery to `accepted`, and they decide
            // whether more receipts are expected.
            let context = engine.step_context(provider);
            // There is no transition if the attempt's outcome was recorded after the claim was listed.
            let Some(transition) = engine.unclaimed_step(delivery, &class, event, context) else { continue };
            let request = ReclaimRequest { next: transition.next.clone(), observed: active_claim.clone() };
            writes.push(UnclaimedWrite { request, transition, notification: None });
        }
        engine.write_unclaimed(writes, |requests| engine.deps.deliveries.reclaim(requests)).await?;
        engine.request_isolated_claim();
    }
    Ok(())
}

/// Updates the watch list with the held claims and returns those that may be reclaimed.
fn find_reclaimable_claims(
    watched_claims: &mut WatchedClaims,
    active_claims: Vec<ActiveClaim>,
    now: MonotonicTime,
) -> Vec<ActiveClaim> {
    let mut still_held = WatchedClaims::with_capacity(active_claims.len());
    let mut expired_claims = Vec::new();
    for claim in active_claims {
        let unrenewed_since = match watched_claims.get(&(claim.id, claim.token)) {
            Some((lease_until, unrenewed_since)) if *lease_until == claim.lease_until => *unrenewed_since,
            _ => now,
        };
        still_held.insert((claim.id, claim.token), (claim.lease_until, unrenewed_since));
        if claim.is_expired && now.saturating_sub(unrenewed_since) >= claim.lease {
            expired_claims.push(claim);
        }
    }
    *watched_claims = still_held;
    expired_claims
}

async fn time_out_overdue_receipts(engine: &SharedState) -> Result<(), StoreError> {
    for _ in 0..MAX_RECEIPT_BATCHES_PER_SWEEP {
        if !time_out_receipt_batch(engine).await? {
            break;
        }
    }
    Ok(())
}

/// Returns whether the batch was full and this node ended some of it, so that another call may end more.
async fn time_out_receipt_batch(engine: &SharedState) -> Result<bool, StoreError> {
    let overdue_deliveries =
        engine.deps.deliveries.list_receipt_overdue(engine.deps.clock.now(), max_batch_size()).await?;
    let is_full = overdue_deliveries.len() >= MAX_BATCH_ITEMS;
    let (policy, mut transitions) = (engine.policy(), Vec::new());
    for delivery in overdue_deliveries {
        if receipt_polling::poller_for(&policy, &delivery).is_some() {
            receipt_polling::ensure_running(engine);
            continue;
        }
        let class = engine.class_of(&delivery);
        if let Ok(transition) = step(&delivery, &class, DeliveryEvent::ReceiptWindowClosed, engine.step_context(None)) {
            transitions.push((transition.next, transition.telemetry));
        }
    }
    if transitions.is_empty() {
        return Ok(false);
    }
    let write_results = engine
        .deps
        .deliveries
        .apply(transitions.iter().map(|(updated_delivery, _)| updated_delivery.clone()).collect())
        .await?;
    let has_progress = write_results.contains(&WriteResult::Done);
    for ((updated_delivery, telemetry), result) in transitions.into_iter().zip(write_results) {
        if result == WriteResult::Done {
            engine.emit_transition_events(&updated_delivery, telemetry);
        }
    }
    Ok(is_full && has_progress)
}

/// Measures lane depths and records the lanes that are held, and those whose provider is no longer configured. Workers
/// still poll the latter, so that their deliveries move to the channel's current provider or end as `expired`. Returns
/// whether nothing is due, being sent or on hold.
async fn measure_lanes(engine: &EngineState) -> Result<bool, StoreError> {
    let policy = engine.policy();
    let depths = engine.deps.deliveries.queue_depths().await?;
    let is_orphaned = |depth: &&LaneDepth| depth.waiting > 0 && !policy.providers.contains_key(&depth.lane.provider);
    let orphaned_lanes: Vec<Lane> = depths.lanes.iter().filter(is_orphaned).map(|depth| depth.lane.clone()).collect();
    engine.orphaned_lanes.send_if_modified(|known_lanes| {
        let changed = *known_lanes != orphaned_lanes;
        *known_lanes = orphaned_lanes;
        changed
    });
    let now = engine.deps.clock.now();
    let held_lanes = depths.lanes.iter().filter(|depth| expiry::is_held(depth, now)).map(|depth| depth.lane.clone());
    let held_lanes: Vec<Lane> = held_lanes.collect();
    engine.held_lanes.send_if_modified(|known_lanes| std::mem::replace(known_lanes, held_lanes) != *known_lanes);
    let is_at_rest = depths.restored_at.is_none() && depths.lanes.iter().all(|depth| depth.due + depth.sending == 0);
    engine.deps.telemetry.record(&TelemetryEvent::DepthsMeasured { depths, at: now });
    Ok(is_at_rest)
}

/// Whether expired records must be left for a node that has the archive. They are if the store cannot tell.
async fn must_keep_records(engine: &EngineState) -> bool {
    let Some(vault) = &engine.deps.vault else { return false };
    let Ok(has_archive) = ArchiveUsage::is_set(vault).await else { return true };
    let error = has_archive.then(|| ARCHIVE_MISSING_MESSAGE.to_owned());
    engine.deps.telemetry.record(&TelemetryEvent::Maintenance(MaintenanceEvent::ArchiveRunFinished { error }));
    has_archive
}

async fn purge(engine: &EngineState, context: &WorkerContext) {
    let now = engine.deps.clock.now();
    let record_retention =
        if must_keep_records(engine).await { now.since(UnixMs(0)) } else { engine.policy().record_retention };
    let request = PurgeRequest { now, record_retention, limit: PURGE_BATCH_SIZE };
    loop {
        match engine.deps.deliveries.purge(request).await {
            Ok(purge_counts) => {
                context.report_progress();
                let total_purged = purge_counts.contents + purge_counts.records + purge_counts.tombstones;
                if total_purged > 0 {
                    let belfry_core::ports::deliveries::PurgeCounts { contents, records, tombstones } = purge_counts;
                    engine.deps.telemetry.record(&TelemetryEvent::Purged { contents, records, tombstones });
                }
                if total_purged < u32::from(PURGE_BATCH_SIZE) {
                    return;
                }
            }
            Err(error) => {
                return engine.deps.telemetry.record(&TelemetryEvent::StoreUnavailable { operation: "purge", error });
            }
        }
    }
}

pub(super) fn max_batch_size() -> u16 {
    u16::try_from(MAX_BATCH_ITEMS).unwrap_or(u16::MAX)
}

impl EngineState {
    /// Returns the delivery's class or, if that is not configured, a placeholder class that only defers it.
    pub(super) fn class_of(&self, delivery: &Delivery) -> Class {
        let policy = self.policy();
        policy
            .classes
            .get(&delivery.class)
            .cloned()
            .unwrap_or_else(|| Class::unconfigured(&delivery.class, delivery.lease))
    }
}
