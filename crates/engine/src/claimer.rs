//! Claims due deliveries in every lane that has a free permit and a closed circuit, and starts an attempt for each
//! claim. One store call covers all lanes.

use std::sync::atomic::Ordering;
use std::time::Duration;

use belfry_core::observe::TelemetryEvent;
use belfry_core::ports::StoreError;
use belfry_core::ports::clock::MonotonicTime;
use belfry_core::ports::deliveries::{Claim, ClaimBatch, ClaimRequest, DueUrgency};
use belfry_core::ports::due::Work;
use belfry_core::worker::{Wake, WorkerContext};
use belfry_domain::pause::Pause;
use belfry_domain::{Lane, Priority};
use futures::future::OptionFuture;

use crate::batcher::BATCH_LINGER;
use crate::health::CallAllowance;
use crate::leases::RequestStart;
use crate::pages::ClaimLimits;
use crate::settle::SharedState;
use crate::{IsolatedAttemptGuard, attempt, consent, pauses, provider_lanes};

/// Number of deliveries claimed at once to reroute them from a provider that is removed or failing. No call is made to
/// that provider for them.
const REROUTE_CONCURRENCY: u16 = 64;
/// Maximum claims for each lane in one store request. They are prepared together, so a larger number would delay a
/// login code that arrives meanwhile.
const MAX_CLAIMS_PER_REQUEST: u16 = 32;
const STORE_RETRY_DELAY: Duration = Duration::from_millis(250);

pub(super) async fn run(engine: SharedState, context: WorkerContext) {
    let mut store_unavailable = false;
    let mut last_request_claimed_work = false;
    let mut wake = context.wake_on(Work::Deliveries);
    loop {
        let claim_guard = engine.permits.begin_claim();
        if engine.is_draining() {
            return;
        }
        // Subscribe before reading any state, so that no change in between is missed.
        let permit_freed = engine.permits.permit_freed();
        let poll_at = engine.deps.clock.monotonic() + engine.settings.poll_interval;
        let ClaimableLanes { lanes, recheck_at, awaits_permit } = claimable_lanes(&engine);
        if lanes.is_empty() {
            drop(claim_guard);
            let deadline = wait_for_deadline(&mut wake, recheck_at, poll_at);
            context.idle(wait_for_work(&engine, Some(permit_freed), deadline, false)).await;
            continue;
        }
        let is_isolated = !last_request_claimed_work
            && !engine.is_isolated_running.load(Ordering::SeqCst)
            && engine.isolated_may_be_due.swap(false, Ordering::Relaxed);
        let result = claim_and_start(&engine, &lanes, is_isolated).await;
        drop(claim_guard);
        context.report_progress();
        match result {
            Ok((started_count, next_due)) => {
                if std::mem::take(&mut store_unavailable) {
                    engine.deps.telemetry.record(&TelemetryEvent::StoreRecovered);
                }
                last_request_claimed_work = started_count > 0 && !is_isolated;
                if last_request_claimed_work {
                    wait_for_batch_to_fill(&engine).await;
                }
                if started_count == 0 && !is_isolated {
                    let wake_at = next_due.map_or(recheck_at, |wake_at| wake_at.min(recheck_at));
                    let deadline = wait_for_deadline(&mut wake, wake_at, poll_at);
                    // Wake on a freed permit only if a lane is waiting for one. Otherwise every delivery that was
                    // claimed at accept would be followed by an empty claim request.
                    context.idle(wait_for_work(&engine, awaits_permit.then_some(permit_freed), deadline, true)).await;
                }
            }
            Err(error) => {
                store_unavailable = true;
                engine.deps.telemetry.record(&TelemetryEvent::StoreUnavailable { operation: "claim", error });
                engine.sleep(STORE_RETRY_DELAY).await;
            }
        }
    }
}

/// Waits briefly for several permits to become free, so that they are not claimed one by one. High-priority deliveries,
/// such as login codes, are claimed without waiting.
async fn wait_for_batch_to_fill(engine: &SharedState) {
    let deadline = engine.deps.clock.monotonic() + BATCH_LINGER;
    loop {
        tokio::select! {
            biased;
            () = engine.deps.clock.sleep_until(deadline) => return,
            urgency = engine.deps.deliveries.wait_for_due() => if urgency == DueUrgency::Ordinary { continue },
        }
        let _claim_guard = engine.permits.begin_claim();
        let mut lanes = claimable_lanes(engine).lanes;
        lanes.retain(|(lane, _)| lane.priority == Priority::High);
        // A store failure is reported by the next claim across all lanes.
        if engine.is_draining() || (!lanes.is_empty() && claim_and_start(engine, &lanes, false).await.is_err()) {
            return;
        }
    }
}

struct ClaimableLanes {
    /// The lanes that have free permits and a closed circuit, with their claim limits.
    lanes: Vec<(Lane, u16)>,
    /// The deadline for recomputing the claimable lanes.
    recheck_at: MonotonicTime,
    /// Whether an omitted lane may become claimable when a permit is freed.
    awaits_permit: bool,
}

fn claimable_lanes(engine: &SharedState) -> ClaimableLanes {
    let policy = engine.policy();
    let now = engine.deps.clock.monotonic();
    let mut recheck_at = now + engine.settings.poll_interval;
    let (mut lanes, mut awaits_permit) = (Vec::new(), false);
    // Claim nothing until the pauses are loaded: a restart while the store hangs must not send paused messages.
    let Some(pauses) = engine.deps.pauses.snapshot() else {
        return ClaimableLanes { lanes, recheck_at, awaits_permit };
    };
    for (provider_name, provider) in &policy.providers {
        let allowance = engine.rate_limiter.allowance(provider_name, provider.pace.as_ref(), now);
        recheck_at = allowance.recheck_at.map_or(recheck_at, |rate_recheck_at| recheck_at.min(rate_recheck_at));
        let limits = engine.claim_limits(provider_name, provider.concurrency);
        let limits = match engine.health.allowance(provider_name, now) {
            CallAllowance::Unlimited => limits,
            CallAllowance::AtMost(limit) => ClaimLimits::fixed(limits.turns.min(limit)),
            CallAllowance::Trial | CallAllowance::Blocked { .. } if engine.has_healthy_peer(&policy, provider_name) => {
                ClaimLimits::fixed(provider.concurrency.saturating_add(REROUTE_CONCURRENCY))
            }
            CallAllowance::Trial => {
                let is_busy = provider_lanes(provider_name).any(|lane| engine.permits.held_in_lane(&lane) > 0);
                awaits_permit |= is_busy;
                // Allow one trial call, from whichever lane has work, highest priority first.
                for lane in provider_lanes(provider_name).filter(|_| !is_busy) {
                    let trial_limit = allowance.for_priority(lane.priority).min(1);
                    lanes.push((lane, trial_limit));
                }
                continue;
            }
            CallAllowance::Blocked { until } => {
                recheck_at = recheck_at.min(until);
                continue;
            }
        };
        for lane in provider_lanes(provider_name) {
            let claim_limit = engine.permits.next_page_size(&lane, limits).min(allowance.for_priority(lane.priority));
            lanes.push((lane, claim_limit.min(MAX_CLAIMS_PER_REQUEST)));
        }
    }
    for lane in engine.orphaned_lanes.borrow().iter() {
        lanes.push((lane.clone(), engine.permits.available(lane, REROUTE_CONCURRENCY)));
    }
    if engine.permits.has_too_many_pending_settles() {
        lanes.clear();
    }
    without_blocked_lanes(engine, pauses.rules(), ClaimableLanes { lanes, recheck_at, awaits_permit })
}

/// Removes the lanes that are paused or have no free permit.
fn without_blocked_lanes(engine: &SharedState, pauses: &[Pause], claimable: ClaimableLanes) -> ClaimableLanes {
    let ClaimableLanes { mut lanes, mut recheck_at, mut awaits_permit } = claimable;
    let (policy, now, wall_now) = (engine.policy(), engine.deps.clock.monotonic(), engine.deps.clock.now());
    lanes.retain(|(lane, claim_limit)| {
        let is_paused = pauses::is_lane_paused(&policy, pauses, lane, wall_now);
        let is_claimable = *claim_limit > 0 && !is_paused;
        if !is_claimable {
            engine.permits.set_backlog(lane, !is_paused);
            awaits_permit |= !is_paused;
        }
        is_claimable
    });
    recheck_at = pauses::time_until_next_end(pauses, wall_now)
        .map_or(recheck_at, |time_until_end| recheck_at.min(now + time_until_end));
    ClaimableLanes { lanes, recheck_at, awaits_permit }
}

/// Records which lanes may have more work due than the claim request could take.
fn record_backlogs(engine: &SharedState, lanes: &[(Lane, u16)], claims: &[Claim]) {
    for (lane, limit) in lanes {
        let provider_claims = claims.iter().filter(|claim| claim.delivery.lane.provider == lane.provider);
        let lane_count = provider_claims.clone().filter(|claim| claim.delivery.lane.priority == lane.priority).count();
        let provider_lanes = lanes.iter().filter(|(other_lane, _)| other_lane.provider == lane.provider);
        let provider_limit = provider_lanes.map(|(_, limit)| usize::from(*limit)).max().unwrap_or(0);
        let has_backlog = lane_count >= usize::from(*limit) || provider_claims.count() >= provider_limit;
        engine.permits.set_backlog(lane, has_backlog);
    }
}

/// Claims deliveries and starts their attempts. Returns the number started and the next due time on the monotonic
/// clock. With `is_isolated`, claims a suspected poison message, which must run alone.
async fn claim_and_start(
    engine: &SharedState,
    lanes: &[(Lane, u16)],
    is_isolated: bool,
) -> Result<(usize, Option<MonotonicTime>), StoreError> {
    // Read the clock before the store request: this worker's lease must end no later than the store's.
    let request_start = RequestStart::now(&engine.deps);
    let request = ClaimRequest {
        worker: engine.settings.worker_name.clone(),
        nonce: engine.deps.rng.next_u64(),
        lanes: lanes.to_vec(),
        is_isolated,
    };
    let response = match engine.deps.deliveries.claim(request.clone()).await {
        Ok(response) => response,
        // The response may have been lost after the claims were made. Retrying with the same nonce returns them.
        Err(_) => engine.deps.deliveries.claim(request).await?,
    };
    let ClaimBatch { claims, next_due } = response;
    let started_count = claims.len();
    if !is_isolated {
        record_backlogs(engine, lanes, &claims);
    }
    let claimed_when = consent::Claimed::AfterWaiting;
    let consent_lookup = consent::load(engine, claims.iter().map(Into::into), claimed_when);
    for claim in claims {
        let lease_guard = engine.leases.insert(claim.delivery.id, claim.token, claim.delivery.lease, request_start);
        let lane = &claim.delivery.lane;
        let permit = engine.permits.acquire(lane).with_rate(engine.rate_limiter.reserve(&lane.provider));
        let isolated_guard = is_isolated.then(|| {
            engine.is_isolated_running.store(true, Ordering::SeqCst);
            IsolatedAttemptGuard(engine.clone())
        });
        let consent = consent_lookup.clone();
        let task = attempt::Task { claim: Box::new(claim), claimed_when, consent, lease_guard, permit };
        attempt::spawn(engine, task, isolated_guard);
    }
    let now = engine.deps.clock.now();
    Ok((started_count, next_due.map(|due_at| engine.deps.clock.monotonic() + due_at.since(now))))
}

/// Sleeps until `deadline`. If that is only the next routine poll, keeps sleeping while the probe finds nothing due.
async fn wait_for_deadline(wake: &mut Wake, deadline: MonotonicTime, poll_at: MonotonicTime) {
    if deadline < poll_at {
        wake.poll_again();
    }
    wake.sleep_until(deadline).await;
}

/// Waits until there may be work: a wake-up, a freed permit, a circuit change or the deadline.
async fn wait_for_work(
    engine: &SharedState,
    permit_freed: Option<tokio::sync::futures::OwnedNotified>,
    deadline: impl Future<Output = ()>,
    wake_on_store_change: bool,
) {
    let due_work_changed = async {
        if wake_on_store_change {
            engine.deps.deliveries.wait_for_due().await;
        } else {
            std::future::pending::<()>().await;
        }
    };
    tokio::select! {
        biased;
        () = engine.wake_claimer.notified() => {}
        Some(()) = OptionFuture::from(permit_freed) => {}
        () = due_work_changed => {}
        () = deadline => engine.isolated_may_be_due.store(true, Ordering::Relaxed),
    }
}
