//! Keeps the calls to each provider within this node's share of its send rate limit. Capacity is checked before a
//! delivery is claimed and reserved with the claim, so a delivery waiting for the limit holds no claim. The capacity is
//! consumed when the call is made.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use belfry_core::observe::{ProviderEvent, TelemetryEvent};
use belfry_core::policy::Policy;
use belfry_core::ports::clock::MonotonicTime;
use belfry_core::ports::paces::{SHARE_LEASE, ShareRequest};
use belfry_core::worker::WorkerContext;
use belfry_domain::pace::TokenBucket;
use belfry_domain::warm_up::EffectivePace;
use belfry_domain::{Lane, Pace, PacePlan, Priority, UnixMs};
use parking_lot::{Mutex, MutexGuard};

use crate::settle::SharedState;

/// How often a node requests its shares from the store.
const SHARE_REFRESH_INTERVAL: Duration = Duration::from_secs(1);
/// At high rates, capacity accumulates for this long, so that deliveries are claimed in batches.
const CLAIM_BATCH_WINDOW: Duration = Duration::from_millis(10);

#[derive(Default)]
pub(super) struct SendRateLimiter {
    shares: Arc<Mutex<BTreeMap<String, RateShare>>>,
    /// Sequence number of the latest share request.
    request_sequence: AtomicU64,
    is_stopped: AtomicBool,
}

/// This node's share of one provider's rate limit.
struct RateShare {
    plan: PacePlan,
    /// The rate in effect when `plan` was last evaluated.
    pace: Pace,
    /// The token bucket, or `None` if this node has no share.
    bucket: Option<TokenBucket>,
    /// When the share expires unless it is renewed.
    expires_at: MonotonicTime,
}

impl RateShare {
    const fn empty(plan: PacePlan, pace: Pace) -> Self {
        Self { plan, pace, bucket: None, expires_at: MonotonicTime::ZERO }
    }

    /// Returns the size of this node's share, out of `Pace::burst` parts in total. 0 if the share has expired.
    fn parts(&self, now: MonotonicTime) -> u32 {
        self.bucket.as_ref().filter(|_| now < self.expires_at).map_or(0, TokenBucket::parts)
    }

    /// Applies a share granted by the store. Returns whether the share changed.
    fn apply_grant(&mut self, parts: u32, now: MonotonicTime, expires_at: MonotonicTime) -> bool {
        let previous_parts = self.parts(now);
        if now >= self.expires_at {
            // Other nodes may have used the share since it expired, so the old bucket must not be revived by the new
            // lease.
            self.bucket = None;
        }
        self.expires_at = expires_at;
        if previous_parts == parts {
            return false;
        }
        match &mut self.bucket {
            Some(bucket) if parts > 0 => bucket.set_share(&self.pace, parts, now),
            bucket => *bucket = (parts > 0).then(|| TokenBucket::new(&self.pace, parts, now)),
        }
        true
    }
}

/// How many deliveries may be claimed for a provider now.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct RateAllowance {
    high_priority: u16,
    lower_priority: u16,
    /// When to check again.
    pub recheck_at: Option<MonotonicTime>,
}

impl RateAllowance {
    const UNLIMITED: Self = Self { high_priority: u16::MAX, lower_priority: u16::MAX, recheck_at: None };
    /// Needs no recheck time, because a newly granted share wakes the claimer.
    const NONE: Self = Self { high_priority: 0, lower_priority: 0, recheck_at: None };

    pub const fn for_priority(self, priority: Priority) -> u16 {
        match priority {
            Priority::High => self.high_priority,
            Priority::Normal | Priority::Low => self.lower_priority,
        }
    }

    fn from_bucket(bucket: &TokenBucket, now: MonotonicTime) -> Self {
        let available_count = bucket.available(now);
        // Reserve one call for high priority, so that it does not queue behind earlier, lower-priority deliveries.
        let reserved_count = u32::from(bucket.parts() > 1);
        let lower_priority_count = available_count.saturating_sub(reserved_count);
        let batch_size = bucket.tokens_added_in(CLAIM_BATCH_WINDOW).clamp(1, (bucket.parts() / 2).max(1));
        let recheck_at = match (available_count, lower_priority_count) {
            (0, _) => Some(bucket.available_at(1)),
            (_, 0) => Some(bucket.available_at(batch_size + reserved_count)),
            _ => None,
        };
        // The time has passed if claims have reserved the whole bucket. It then refills only after their calls start.
        let recheck_at = recheck_at.map(|at| if at > now { at } else { now + CLAIM_BATCH_WINDOW });
        let to_u16 = |count: u32| u16::try_from(count).unwrap_or(u16::MAX);
        Self { high_priority: to_u16(available_count), lower_priority: to_u16(lower_priority_count), recheck_at }
    }
}

/// Rate limit capacity reserved for one claim. Returned on drop unless the call was made.
pub(super) struct RateReservation {
    shares: Arc<Mutex<BTreeMap<String, RateShare>>>,
    provider: String,
    is_consumed: bool,
}

impl Drop for RateReservation {
    fn drop(&mut self) {
        let mut shares = lock_shares(&self.shares);
        if let Some(bucket) = shares.get_mut(&self.provider).and_then(|share| share.bucket.as_mut())
            && !self.is_consumed
        {
            bucket.release();
        }
    }
}

impl RateReservation {
    /// Consumes the reservation right before the call.
    ///
    /// # Errors
    /// The share has changed or expired in the meantime. The error is the approximate time to retry.
    pub(super) fn consume(&mut self, now: MonotonicTime) -> Result<(), MonotonicTime> {
        let mut shares = lock_shares(&self.shares);
        // A rate limit that was removed from the configuration delays nothing.
        let Some(share) = shares.get_mut(&self.provider) else { return Ok(()) };
        match share.bucket.as_mut().filter(|_| now < share.expires_at) {
            Some(bucket) => bucket.consume(now)?,
            None => return Err(now + SHARE_REFRESH_INTERVAL),
        }
        self.is_consumed = true;
        Ok(())
    }
}

fn lock_shares(shares: &Mutex<BTreeMap<String, RateShare>>) -> MutexGuard<'_, BTreeMap<String, RateShare>> {
    shares.lock()
}

impl SendRateLimiter {
    /// Returns how many deliveries may be claimed for `provider`, whose rate limit follows `plan`.
    pub(super) fn allowance(&self, provider: &str, plan: Option<&PacePlan>, now: MonotonicTime) -> RateAllowance {
        let Some(plan) = plan else { return RateAllowance::UNLIMITED };
        match lock_shares(&self.shares).get(provider) {
            Some(RateShare { plan: share_plan, bucket: Some(bucket), expires_at, .. })
                if share_plan == plan && now < *expires_at =>
            {
                RateAllowance::from_bucket(bucket, now)
            }
            _ => RateAllowance::NONE,
        }
    }

    /// Reserves capacity for one claim. Returns `None` if the provider has no rate limit.
    pub(super) fn reserve(&self, provider: &str) -> Option<RateReservation> {
        lock_shares(&self.shares).get_mut(provider)?.bucket.as_mut()?.reserve();
        Some(RateReservation { shares: self.shares.clone(), provider: provider.to_owned(), is_consumed: false })
    }

    /// Reserves capacity for one claim in `lane`, if [`Self::allowance`] has any for it.
    pub(super) fn try_reserve(&self, lane: &Lane, plan: &PacePlan, now: MonotonicTime) -> Option<RateReservation> {
        let mut shares = lock_shares(&self.shares);
        let share = shares.get_mut(&lane.provider).filter(|share| share.plan == *plan && now < share.expires_at)?;
        let bucket = share.bucket.as_mut()?;
        if RateAllowance::from_bucket(bucket, now).for_priority(lane.priority) == 0 {
            return None;
        }
        bucket.reserve();
        Some(RateReservation { shares: self.shares.clone(), provider: lane.provider.clone(), is_consumed: false })
    }

    /// Applies the current rate limits of `policy`. Returns events for limits that were added, removed or changed,
    /// including by a new warm-up day.
    fn apply_policy(&self, policy: &Policy, now: UnixMs) -> Vec<TelemetryEvent> {
        let mut shares = lock_shares(&self.shares);
        let removed_shares = shares
            .extract_if(.., |name, _| policy.providers.get(name).is_none_or(|configured| configured.pace.is_none()));
        let mut events: Vec<_> = removed_shares
            .map(|(provider, _)| TelemetryEvent::Provider { provider, event: ProviderEvent::RateLimitRemoved })
            .collect();
        for (name, provider) in &policy.providers {
            let Some(plan) = &provider.pace else { continue };
            let EffectivePace { pace, warm_up_day } = plan.pace_at(now);
            if shares.get(name).is_none_or(|share| share.plan != *plan || share.pace != pace) {
                shares.insert(name.clone(), RateShare::empty(plan.clone(), pace));
                events.push(TelemetryEvent::RateLimitSet { provider: name.clone(), pace, warm_up_day });
            }
        }
        events
    }

    /// Builds the share requests for the store.
    fn share_requests(&self, now: MonotonicTime) -> Vec<ShareRequest> {
        let to_request = |(name, share): (&String, &RateShare)| ShareRequest {
            provider: name.clone(),
            total_parts: share.pace.burst(),
            parts_in_use: share.parts(now),
        };
        lock_shares(&self.shares).iter().map(to_request).collect()
    }

    /// Applies the store's grants and returns events for the shares that changed. `expires_at` is counted from before
    /// the request.
    fn apply_grants(
        &self,
        requests: &[ShareRequest],
        granted_parts: &[u32],
        now: MonotonicTime,
        expires_at: MonotonicTime,
    ) -> Vec<TelemetryEvent> {
        let mut shares = lock_shares(&self.shares);
        let mut events = Vec::new();
        for (request, parts) in requests.iter().zip(granted_parts) {
            let Some(share) = shares.get_mut(&request.provider) else { continue };
            if share.apply_grant(*parts, now, expires_at) {
                events.push(TelemetryEvent::RateShareChanged {
                    provider: request.provider.clone(),
                    parts: *parts,
                    total_parts: request.total_parts,
                });
            }
        }
        events
    }
}

pub(super) async fn run(engine: SharedState, context: WorkerContext) {
    let mut policy_receiver = engine.deps.policy.clone();
    let mut can_reload = true;
    while !engine.rate_limiter.is_stopped.load(Ordering::SeqCst) {
        let current_policy = policy_receiver.borrow_and_update().clone();
        let has_limits = refresh_shares(&engine, &current_policy).await;
        if !has_limits && !can_reload {
            return;
        }
        let next_refresh = engine.deps.clock.monotonic() + SHARE_REFRESH_INTERVAL;
        tokio::select! {
            biased;
            changed = context.idle(policy_receiver.changed()), if can_reload => can_reload = changed.is_ok(),
            () = context.sleep_until(next_refresh), if has_limits => {}
        }
    }
}

/// Requests this node's shares from the store. Returns whether any provider has a rate limit.
async fn refresh_shares(engine: &SharedState, policy: &Policy) -> bool {
    let events = engine.rate_limiter.apply_policy(policy, engine.deps.clock.now());
    events.iter().for_each(|event| engine.deps.telemetry.record(event));
    // If a share shrank, repeat the request at once: other nodes get the freed parts only after this confirmation.
    for _ in 0..2 {
        let requested_at = engine.deps.clock.monotonic();
        let requests = engine.rate_limiter.share_requests(requested_at);
        if requests.is_empty() {
            return false;
        }
        let sequence = engine.rate_limiter.request_sequence.fetch_add(1, Ordering::SeqCst) + 1;
        let worker = &engine.settings.worker_name;
        let granted_parts = match engine.deps.paces.acquire_shares(worker, sequence, requests.clone()).await {
            Ok(granted_parts) => granted_parts,
            Err(error) => {
                engine.deps.telemetry.record(&TelemetryEvent::StoreUnavailable { operation: "shares", error });
                return true;
            }
        };
        let events = engine.rate_limiter.apply_grants(
            &requests,
            &granted_parts,
            engine.deps.clock.monotonic(),
            requested_at + SHARE_LEASE,
        );
        if !events.is_empty() {
            events.iter().for_each(|event| engine.deps.telemetry.record(event));
            engine.wake_claimer.notify_one();
        }
        if !requests.iter().zip(&granted_parts).any(|(request, granted_parts)| *granted_parts < request.parts_in_use) {
            break;
        }
    }
    true
}

/// Releases this node's shares after its last call. If the store misses the request, other nodes get them when
/// the share lease expires.
pub(super) async fn release_shares(engine: &SharedState) {
    engine.rate_limiter.is_stopped.store(true, Ordering::SeqCst);
    let requests: Vec<ShareRequest> = std::mem::take(&mut *lock_shares(&engine.rate_limiter.shares))
        .into_keys()
        .map(|provider| ShareRequest { provider, total_parts: 0, parts_in_use: 0 })
        .collect();
    if !requests.is_empty() {
        let sequence = engine.rate_limiter.request_sequence.fetch_add(1, Ordering::SeqCst) + 1;
        engine.deps.paces.acquire_shares(&engine.settings.worker_name, sequence, requests).await.ok();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_fully_reserved_bucket_is_checked_again_later_instead_of_at_once() {
        let pace = Pace::new(10, Duration::from_secs(1), Some(2)).unwrap();
        let mut bucket = TokenBucket::new(&pace, 2, Duration::ZERO);
        let now = Duration::from_secs(5);
        for _ in 0..2 {
            bucket.reserve();
            assert_eq!(RateAllowance::from_bucket(&bucket, now).recheck_at, Some(now + CLAIM_BATCH_WINDOW));
        }
    }
}
