//! Limits how many claims a node holds, per provider and priority. Waiting deliveries hold no claim, so claims are only
//! requested for lanes with a free permit. Some permits are always reserved for high priority.
//!
//! Claims made at accept have a pool of their own, so that they neither starve the claimer nor wait for it. When that
//! pool is exhausted, they borrow from the claimer's pool, unless the claimer has a request in flight.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU16, AtomicUsize, Ordering};

use belfry_core::ports::clock::MonotonicTime;
use belfry_domain::{Lane, Priority};
use parking_lot::{Mutex, MutexGuard};
use tokio::sync::Notify;
use tokio::sync::futures::OwnedNotified;

use crate::pages::ClaimLimits;
use crate::rate_limiter::RateReservation;

/// Claiming stops when this many outcomes are waiting to be written.
const MAX_PENDING_SETTLES: usize = 512;

#[derive(Clone, Copy)]
enum Pool {
    Claimer,
    Accept,
}

/// The permits of one provider's lanes.
#[derive(Default)]
struct ProviderPermits {
    /// Number of permits in use, by pool and priority.
    in_use: [[AtomicU16; Priority::ALL.len()]; 2],
    /// By priority: whether the claimer last had too few permits to take everything that may be due.
    has_backlog: [AtomicBool; Priority::ALL.len()],
}

impl ProviderPermits {
    fn counter(&self, pool: Pool, priority: Priority) -> &AtomicU16 {
        &self.in_use[pool as usize][priority as usize]
    }

    fn available(&self, pool: Pool, priority: Priority, pool_size: u16) -> u16 {
        available_permits(priority, pool_size, |level| self.used_of(pool, level, pool_size))
    }

    /// Returns how much of a pool a priority uses. The claims that low priority holds beyond its share, to fill idle
    /// call slots, take nobody's permits.
    fn used_of(&self, pool: Pool, priority: Priority, pool_size: u16) -> u16 {
        let count = self.counter(pool, priority).load(Ordering::SeqCst);
        if priority == Priority::Low { count.min(priority.share_of(pool_size)) } else { count }
    }

    fn has_backlog_at_or_above(&self, priority: Priority) -> bool {
        Priority::ALL.iter().any(|level| *level <= priority && self.has_backlog[*level as usize].load(Ordering::SeqCst))
    }
}

#[derive(Default)]
pub(super) struct Permits(Arc<PermitState>);

#[derive(Default)]
struct PermitState {
    providers: Mutex<BTreeMap<String, Arc<ProviderPermits>>>,
    /// Claim requests in flight. They may still return work that has not started.
    claim_request_count: AtomicUsize,
    /// Outcomes that are being written.
    pending_settle_count: AtomicUsize,
    permit_freed: Arc<Notify>,
    /// Wakes tasks that wait for the engine to become idle. Separate from `permit_freed`, which the claimer itself
    /// waits on.
    work_ended: Arc<Notify>,
}

/// Counts a claim request as in flight until dropped.
pub(super) struct ClaimRequestGuard(Arc<PermitState>);

impl Drop for ClaimRequestGuard {
    fn drop(&mut self) {
        self.0.claim_request_count.fetch_sub(1, Ordering::SeqCst);
        self.0.work_ended.notify_waiters();
    }
}

/// Counts an outcome as being written until dropped.
pub(super) struct SettleGuard(Arc<PermitState>);

impl Drop for SettleGuard {
    fn drop(&mut self) {
        let previous_count = self.0.pending_settle_count.fetch_sub(1, Ordering::SeqCst);
        if previous_count == MAX_PENDING_SETTLES {
            self.0.permit_freed.notify_waiters();
        }
        if previous_count == 1 {
            self.0.work_ended.notify_waiters();
        }
    }
}

/// A claim's permit, held until its call ends. Released on drop, however the task ends.
pub(super) struct ClaimPermit {
    provider: Arc<ProviderPermits>,
    pool: Pool,
    priority: Priority,
    state: Arc<PermitState>,
    /// One call under the provider's rate limit, if it has one.
    rate: Option<RateReservation>,
}

impl ClaimPermit {
    pub(super) fn with_rate(mut self, rate: Option<RateReservation>) -> Self {
        self.rate = rate;
        self
    }

    /// Counts the call under the provider's rate limit. The error is the approximate time to retry.
    pub(super) fn start_call(&mut self, now: MonotonicTime) -> Result<(), MonotonicTime> {
        self.rate.take().map_or(Ok(()), |mut rate| rate.consume(now))
    }

    /// Whether more deliveries may be due in its lane than the claimer could take.
    pub(super) fn has_backlog(&self) -> bool {
        self.provider.has_backlog[self.priority as usize].load(Ordering::SeqCst)
    }
}

impl Drop for ClaimPermit {
    fn drop(&mut self) {
        // The claimer is woken below, and must then see the returned capacity.
        self.rate = None;
        let previous_count = self.provider.counter(self.pool, self.priority).fetch_sub(1, Ordering::SeqCst);
        self.state.permit_freed.notify_waiters();
        if previous_count == 1 {
            self.state.work_ended.notify_waiters();
        }
    }
}

/// Returns how many more of the `concurrency` permits a priority may take, given each priority's usage. Permits
/// withheld from one priority are also withheld from all lower ones, so long-running work that arrives first cannot use
/// them. High priority may take its reserve even if lower priorities exceed their share, which happens when one claim
/// request covers several of their lanes.
pub(super) fn available_permits(priority: Priority, concurrency: u16, in_use: impl Fn(Priority) -> u16) -> u16 {
    let concurrency = Priority::High.share_of(concurrency);
    let remaining_at_level = |level: Priority| {
        let in_use_at_or_below: u16 = Priority::ALL
            .iter()
            .filter(|other_priority| **other_priority >= level)
            .map(|other_priority| in_use(*other_priority))
            .sum();
        level.share_of(concurrency).saturating_sub(in_use_at_or_below)
    };
    let remaining = Priority::ALL
        .iter()
        .filter(|level| **level <= priority)
        .map(|level| remaining_at_level(*level))
        .min()
        .unwrap_or(0);
    match priority {
        Priority::High => {
            let reserve = concurrency - Priority::Normal.share_of(concurrency);
            remaining.max(reserve.saturating_sub(in_use(priority)))
        }
        Priority::Normal | Priority::Low => remaining,
    }
}

impl Permits {
    fn lock_providers(&self) -> MutexGuard<'_, BTreeMap<String, Arc<ProviderPermits>>> {
        self.0.providers.lock()
    }

    fn provider(&self, name: &str) -> Arc<ProviderPermits> {
        crate::with_entry(&mut self.lock_providers(), name, |permits| permits.clone())
    }

    /// Returns how many more claims the claimer may hold in a lane.
    pub(super) fn available(&self, lane: &Lane, concurrency: u16) -> u16 {
        self.provider(&lane.provider).available(Pool::Claimer, lane.priority, concurrency)
    }

    /// Returns the size of the lane's next page, or zero while enough of the last one is left. The pages of lower
    /// priorities do not count as left, because this lane's claims overtake them.
    pub(super) fn next_page_size(&self, lane: &Lane, limits: ClaimLimits) -> u16 {
        let permits = self.provider(&lane.provider);
        let in_use_ahead =
            |level| if level > lane.priority { 0 } else { permits.used_of(Pool::Claimer, level, limits.refill_below) };
        let needs_page = available_permits(lane.priority, limits.refill_below, in_use_ahead) > 0;
        let page_size = if needs_page { permits.available(Pool::Claimer, lane.priority, limits.max_claims) } else { 0 };
        if lane.priority != Priority::Low {
            return page_size;
        }
        // With a slow provider, low priority's share of the claims is too small to fill the call slots that it can borrow.
        let held = |level| {
            [Pool::Claimer, Pool::Accept].map(|pool| permits.counter(pool, level).load(Ordering::SeqCst)).iter().sum()
        };
        page_size.max(available_permits(Priority::Normal, limits.concurrency, held))
    }

    pub(super) fn set_backlog(&self, lane: &Lane, has_backlog: bool) {
        self.provider(&lane.provider).has_backlog[lane.priority as usize].store(has_backlog, Ordering::SeqCst);
    }

    /// Returns a guard to hold while settling. Take it before releasing the claim's permit, so that the engine never
    /// looks idle in between.
    pub(super) fn begin_settle(&self) -> SettleGuard {
        self.0.pending_settle_count.fetch_add(1, Ordering::SeqCst);
        SettleGuard(self.0.clone())
    }

    /// Whether so many outcomes are waiting to be written that claiming must stop.
    pub(super) fn has_too_many_pending_settles(&self) -> bool {
        self.0.pending_settle_count.load(Ordering::SeqCst) >= MAX_PENDING_SETTLES
    }

    /// Takes a permit for a claim that the claimer has made.
    pub(super) fn acquire(&self, lane: &Lane) -> ClaimPermit {
        self.take_permit(self.provider(&lane.provider), Pool::Claimer, lane.priority)
    }

    /// Takes a permit for a claim at accept, unless queued deliveries of the same or a higher priority are waiting for
    /// one. `claim_limit` and `accept_limit` are the sizes of the two pools.
    pub(super) fn try_acquire_for_offer(
        &self,
        lane: &Lane,
        claim_limit: u16,
        accept_limit: u16,
    ) -> Option<ClaimPermit> {
        // Take the permit under the lock, so that concurrent offers and claim requests see it as taken.
        crate::with_entry(&mut self.lock_providers(), &lane.provider, |permits| {
            let has_room = |pool, pool_size| permits.available(pool, lane.priority, pool_size) > 0;
            let pool = if permits.has_backlog_at_or_above(lane.priority) {
                return None;
            } else if accept_limit >= Priority::MIN_POOL_SIZE && has_room(Pool::Accept, accept_limit) {
                Pool::Accept
            } else if self.0.claim_request_count.load(Ordering::SeqCst) == 0 && has_room(Pool::Claimer, claim_limit) {
                Pool::Claimer
            } else {
                return None;
            };
            Some(self.take_permit(permits.clone(), pool, lane.priority))
        })
    }

    fn take_permit(&self, provider: Arc<ProviderPermits>, pool: Pool, priority: Priority) -> ClaimPermit {
        provider.counter(pool, priority).fetch_add(1, Ordering::SeqCst);
        ClaimPermit { provider, pool, priority, state: self.0.clone(), rate: None }
    }

    /// Returns a guard to hold during a claim request. Take it before checking for a drain. Otherwise the drain could
    /// see an idle engine, and a claim that arrived later would have its call aborted.
    pub(super) fn begin_claim(&self) -> ClaimRequestGuard {
        self.0.claim_request_count.fetch_add(1, Ordering::SeqCst);
        ClaimRequestGuard(self.0.clone())
    }

    /// Whether no claim request, call or settle is in progress.
    pub(super) fn is_idle(&self) -> bool {
        let PermitState { claim_request_count: claim_requests, pending_settle_count: pending_settles, .. } = &*self.0;
        claim_requests.load(Ordering::SeqCst) == 0
            && self.in_flight() == 0
            && pending_settles.load(Ordering::SeqCst) == 0
    }

    /// Returns the number of claims held in one lane.
    pub(super) fn held_in_lane(&self, lane: &Lane) -> u16 {
        let permits = self.provider(&lane.provider);
        [Pool::Claimer, Pool::Accept]
            .map(|pool| permits.counter(pool, lane.priority).load(Ordering::SeqCst))
            .iter()
            .sum()
    }

    pub(super) fn in_flight(&self) -> usize {
        let by_provider = self.lock_providers();
        by_provider
            .values()
            .flat_map(|permits| permits.in_use.iter().flatten())
            .map(|count| usize::from(count.load(Ordering::SeqCst)))
            .sum()
    }

    /// Resolves the next time a claim request returns, a lane releases its last claim, or the last pending settle
    /// finishes.
    pub(super) fn work_ended(&self) -> OwnedNotified {
        self.0.work_ended.clone().notified_owned()
    }

    /// Resolves the next time a permit is released.
    pub(super) fn permit_freed(&self) -> OwnedNotified {
        self.0.permit_freed.clone().notified_owned()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn permits_are_reserved_for_high_priority() {
        let permits = Permits::default();
        let (high_lane, low_lane) = (Lane::new("main", Priority::High), Lane::new("main", Priority::Low));
        let held_permits: Vec<_> = (0..permits.available(&low_lane, 8)).map(|_| permits.acquire(&low_lane)).collect();
        assert_eq!(held_permits.len(), 4);
        assert_eq!(permits.available(&low_lane, 8), 0);
        assert_eq!(permits.available(&Lane::new("main", Priority::Normal), 8), 2);
        assert_eq!(permits.available(&high_lane, 8), 4);
        drop(held_permits);
        assert_eq!((permits.in_flight(), permits.available(&high_lane, 8)), (0, 8));
    }

    #[test]
    fn the_high_priority_reserve_holds_in_any_acquisition_order() {
        let [high_lane, normal_lane, low_lane] =
            [Priority::High, Priority::Normal, Priority::Low].map(|priority| Lane::new("main", priority));
        for order in [[&normal_lane, &low_lane], [&low_lane, &normal_lane]] {
            let permits = Permits::default();
            let mut held_permits = Vec::new();
            for lane in order {
                held_permits.extend((0..permits.available(lane, 8)).map(|_| permits.acquire(lane)));
            }
            assert_eq!((held_permits.len(), permits.available(&high_lane, 8)), (6, 2), "{order:?}");
        }
        // One claim request returned each lane's full individual limit.
        let permits = Permits::default();
        let _held: Vec<_> =
            [&normal_lane; 6].into_iter().chain([&low_lane; 4]).map(|lane| permits.acquire(lane)).collect();
        assert_eq!([&high_lane, &normal_lane, &low_lane].map(|lane| permits.available(lane, 8)), [2, 0, 0]);
        let _urgent: Vec<_> = (0..2).map(|_| permits.acquire(&high_lane)).collect();
        assert_eq!(permits.available(&high_lane, 8), 0);
    }

    #[test]
    fn low_priority_claims_enough_for_idle_slots_without_taking_the_permits_of_others() {
        let [high_lane, normal_lane, low_lane] =
            [Priority::High, Priority::Normal, Priority::Low].map(|priority| Lane::new("main", priority));
        let (permits, limits) = (Permits::default(), ClaimLimits::new(8, std::time::Duration::from_secs(1)));
        let page_sizes = || [&high_lane, &normal_lane, &low_lane].map(|lane| permits.next_page_size(lane, limits));
        let _own_share = [(); 4].map(|()| permits.acquire(&low_lane));
        let [high_before, normal_before, 2] = page_sizes() else { panic!("{:?}", page_sizes()) };
        let _borrowing = [(); 2].map(|()| permits.acquire(&low_lane));
        assert_eq!(page_sizes(), [high_before, normal_before, 0]);
    }

    fn acquire_all_offer_permits(permits: &Permits, lane: &Lane, accept_limit: u16) -> Vec<ClaimPermit> {
        std::iter::from_fn(|| permits.try_acquire_for_offer(lane, 8, accept_limit)).collect()
    }

    #[test]
    fn offers_use_their_own_pool_first_and_never_the_high_priority_reserve() {
        let [high_lane, normal_lane] = [Priority::High, Priority::Normal].map(|priority| Lane::new("main", priority));
        let permits = Permits::default();
        let _first_offer = permits.try_acquire_for_offer(&normal_lane, 8, 16).unwrap();
        assert_eq!(permits.available(&normal_lane, 8), 6);
        let _other_offers = acquire_all_offer_permits(&permits, &normal_lane, 16);
        assert_eq!((permits.in_flight(), permits.held_in_lane(&normal_lane)), (12 + 6, 12 + 6));
        assert_eq!([&high_lane, &normal_lane].map(|lane| permits.available(lane, 8)), [2, 0]);
    }

    #[test]
    fn offers_do_not_borrow_permits_that_a_claim_request_may_need() {
        let (permits, lane) = (Permits::default(), Lane::new("main", Priority::Normal));
        let claim_request = permits.begin_claim();
        assert_eq!(acquire_all_offer_permits(&permits, &lane, 16).len(), 12);
        assert_eq!(acquire_all_offer_permits(&permits, &lane, 0).len(), 0);
        drop(claim_request);
        assert_eq!(acquire_all_offer_permits(&permits, &lane, 0).len(), 6);
    }

    #[test]
    fn a_backlog_stops_offers_at_its_priority_and_below() {
        let permits = Permits::default();
        let lanes = [Priority::High, Priority::Normal, Priority::Low].map(|priority| Lane::new("main", priority));
        let may_offer = || lanes.each_ref().map(|lane| permits.try_acquire_for_offer(lane, 8, 16).is_some());
        permits.set_backlog(&lanes[1], true);
        assert_eq!(may_offer(), [true, false, false]);
        permits.set_backlog(&lanes[1], false);
        assert_eq!(may_offer(), [true; 3]);
    }

    #[test]
    fn every_lane_can_work_even_at_concurrency_one() {
        for priority in Priority::ALL {
            assert!(Permits::default().available(&Lane::new("main", *priority), 1) >= 1, "{priority}");
        }
    }
}
