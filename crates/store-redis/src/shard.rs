//! This node's view of one shard: its write sequence number, its era (recovery generation) and which lanes may have
//! work due.

use std::collections::{HashMap, VecDeque};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};
use std::time::Duration;

use belfry_core::ports::clock::MonotonicTime;
use belfry_domain::{DeliveryId, Lane, UnixMs};
use parking_lot::Mutex;

use crate::presence::WORK_STEALING_DELAY;
use crate::recent_writes::RecentWrites;

/// The earliest due time in a lane, as last reported by the shard.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LaneDueState {
    /// The lane has not been polled since it may have changed.
    Unknown,
    Empty,
    DueAt(UnixMs),
}

impl LaneDueState {
    /// Whether polling the lane may return work.
    #[must_use]
    pub fn may_be_due(self, now: UnixMs) -> bool {
        match self {
            Self::Unknown => true,
            Self::Empty => false,
            Self::DueAt(at) => at <= now,
        }
    }

    #[must_use]
    pub fn is_due(self, now: UnixMs) -> bool {
        matches!(self, Self::DueAt(at) if at <= now)
    }
}

/// A claim request whose reply this node never received.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UnconfirmedClaim {
    pub worker: String,
    pub nonce: u64,
    /// Whether the request was for an isolated delivery, which is claimed in a batch of its own.
    pub alone: bool,
}

struct LaneDueCache {
    /// Incremented whenever work may have become due, which invalidates polls started earlier.
    version: u64,
    woken_at: UnixMs,
    /// When the oldest entry of `due_states` was polled.
    polled_at: MonotonicTime,
    /// Keyed by lane and by whether the deliveries are isolated (claimed alone).
    due_states: HashMap<(Lane, bool), LaneDueState>,
    /// Due times known before the last wake-up. A node that is not this shard's preferred claimer measures the work
    /// stealing delay from these times. Otherwise constant wake-ups would keep restarting the delay, and the node would
    /// never claim anything.
    due_before_wake: HashMap<(Lane, bool), UnixMs>,
}

impl Default for LaneDueCache {
    fn default() -> Self {
        Self {
            version: 0,
            woken_at: UnixMs(0),
            polled_at: MonotonicTime::ZERO,
            due_states: HashMap::new(),
            due_before_wake: HashMap::new(),
        }
    }
}

/// How long cached due times are trusted when neither a wake-up nor a probe arrives.
const DUE_CACHE_TTL: Duration = Duration::from_secs(1);

/// Seconds for which a shard is skipped after its first, second and later consecutive failures to reply.
const BACKOFF_SECONDS: [u64; 3] = [1, 2, 4];

/// Maximum number of unanswered claim requests retried per shard. Deliveries taken by older requests wait for their
/// leases to expire.
const MAX_UNCONFIRMED_CLAIMS: usize = 4;

/// Appended to a cached era so that it differs from the server's, which forces a recovery check.
pub const UNVERIFIED_ERA_SUFFIX: &str = "!";

#[derive(Default)]
pub struct Shard {
    /// The highest sequence number seen in any reply.
    sequence: AtomicU64,
    /// The highest sequence number of a write that may have been acknowledged.
    durable_sequence: AtomicU64,
    /// The shard's last known era (an id that changes with each failover recovery); `None` before its first use.
    era: Mutex<Option<Arc<str>>>,
    /// Generation of the server topology that the shard was last queried on.
    generation: AtomicU64,
    paused_until: Mutex<MonotonicTime>,
    /// Number of consecutive calls that got no reply.
    consecutive_failures: AtomicUsize,
    due_cache: Mutex<LaneDueCache>,
    /// Each non-empty lane's earliest due time at its last poll. Unlike `due_cache`, new deliveries do not invalidate
    /// it, so it stays current while a lane is busy.
    polled_due_times: Mutex<HashMap<Lane, UnixMs>>,
    /// Claim requests that got no reply but may have succeeded anyway, each with what its earlier polls had claimed.
    unconfirmed_claims: Mutex<VecDeque<(UnconfirmedClaim, Vec<DeliveryId>)>>,
    /// Whether another node is preferred for this shard, so that this node only claims work that has waited long.
    other_node_preferred: AtomicBool,
    pub recent_writes: RecentWrites,
    /// Held during failover recovery of the shard.
    pub recovery_lock: tokio::sync::Mutex<()>,
}

impl Shard {
    #[must_use]
    pub fn sequence(&self) -> u64 {
        self.sequence.load(Ordering::SeqCst)
    }

    #[must_use]
    pub fn era(&self) -> Option<Arc<str>> {
        self.era.lock().clone()
    }

    #[must_use]
    pub fn has_era(&self) -> bool {
        self.era.lock().is_some()
    }

    pub fn set_era(&self, era: String) {
        *self.era.lock() = Some(era.into());
    }

    /// Records the current server generation. Servers of a new generation may lack data this node has seen, so the era
    /// is marked unverified and the shard is not used until it has been recovered.
    pub fn observe_generation(&self, generation: u64) {
        if self.generation.swap(generation, Ordering::SeqCst) != generation {
            let mut era = self.era.lock();
            if let Some(known_era) = era.as_mut().filter(|known_era| !known_era.ends_with(UNVERIFIED_ERA_SUFFIX)) {
                *known_era = format!("{known_era}{UNVERIFIED_ERA_SUFFIX}").into();
            }
        }
    }

    /// Whether the shard has been checked for lost writes on the servers of `generation`.
    #[must_use]
    pub fn is_verified(&self, generation: u64) -> bool {
        self.generation.load(Ordering::SeqCst) == generation
            && self.era().is_some_and(|era| !era.ends_with(UNVERIFIED_ERA_SUFFIX))
    }

    /// Suspends claims on this shard until `until`.
    pub fn pause(&self, until: MonotonicTime) {
        let mut paused_until = self.paused_until.lock();
        *paused_until = until.max(*paused_until);
    }

    /// Skips the shard for a while, longer each time, after it failed to reply while others did. Every poll of an
    /// unresponsive server delays all other shards.
    pub fn back_off(&self, now: MonotonicTime) {
        let backoff_index = self.consecutive_failures.fetch_add(1, Ordering::SeqCst).min(BACKOFF_SECONDS.len() - 1);
        self.pause(now + Duration::from_secs(BACKOFF_SECONDS[backoff_index]));
    }

    /// Records that the outcome of the request `claim` is known, whether or not it claimed any deliveries. If a poll of
    /// it was unanswered, returns the deliveries that its earlier polls have already given to the worker.
    #[must_use]
    pub fn confirm_claim(&self, claim: &UnconfirmedClaim) -> Vec<DeliveryId> {
        self.consecutive_failures.store(0, Ordering::Relaxed);
        let mut claims = self.lock_unconfirmed_claims();
        let index = claims.iter().position(|(unconfirmed, _)| unconfirmed == claim);
        index.and_then(|index| claims.remove(index)).map(|(_, received)| received).unwrap_or_default()
    }

    /// Records that it is not yet known whether `claim` succeeded.
    pub fn record_unconfirmed_claim(&self, claim: UnconfirmedClaim) {
        let received = self.recent_writes.claimed_with(claim.nonce);
        let mut claims = self.lock_unconfirmed_claims();
        if claims.iter().any(|(unconfirmed, _)| *unconfirmed == claim) {
            return;
        }
        if claims.len() == MAX_UNCONFIRMED_CLAIMS {
            claims.pop_front();
        }
        claims.push_back((claim, received));
    }

    /// Returns the unconfirmed claims to retry for `worker` whose `alone` flag matches.
    #[must_use]
    pub fn claims_to_retry(&self, worker: &str, alone: bool) -> Vec<UnconfirmedClaim> {
        self.lock_unconfirmed_claims()
            .iter()
            .map(|(claim, _)| claim)
            .filter(|claim| claim.worker == worker && claim.alone == alone)
            .cloned()
            .collect()
    }

    #[must_use]
    pub fn has_unconfirmed_claims(&self) -> bool {
        !self.lock_unconfirmed_claims().is_empty()
    }

    fn lock_unconfirmed_claims(&self) -> parking_lot::MutexGuard<'_, VecDeque<(UnconfirmedClaim, Vec<DeliveryId>)>> {
        self.unconfirmed_claims.lock()
    }

    #[must_use]
    pub fn is_paused(&self, now: MonotonicTime) -> bool {
        now < *self.paused_until.lock()
    }

    pub fn observe_sequence(&self, sequence: u64) {
        self.sequence.fetch_max(sequence, Ordering::SeqCst);
    }

    pub fn observe_durable_sequence(&self, sequence: u64) {
        self.durable_sequence.fetch_max(sequence, Ordering::SeqCst);
    }

    #[must_use]
    pub fn durable_sequence(&self) -> u64 {
        self.durable_sequence.load(Ordering::SeqCst)
    }

    /// Forgets the durable writes after `sequence`, so that their loss is reported only once.
    pub fn forget_durable_after(&self, sequence: u64) {
        self.durable_sequence.fetch_min(sequence, Ordering::SeqCst);
    }

    /// Invalidates the cached due times, because work may have become due in any lane.
    pub fn wake(&self, now: UnixMs) {
        let mut due_cache = self.due_cache.lock();
        due_cache.version += 1;
        if due_cache.due_states.is_empty() {
            // The previous wake-up has not been followed by a poll yet.
            due_cache.woken_at = due_cache.woken_at.min(now);
        } else {
            due_cache.woken_at = now;
        }
        for (lane, due_state) in std::mem::take(&mut due_cache.due_states) {
            if let LaneDueState::DueAt(at) = due_state {
                due_cache.due_before_wake.insert(lane, at);
            }
        }
    }

    /// Records that a delivery becomes due in a lane at `due_at`. Returns whether idle workers must poll again, which
    /// is unnecessary if `due_at` is in the future and no earlier than the lane's cached due time.
    #[must_use]
    pub fn record_enqueued(&self, (lane, is_isolated): (&Lane, bool), due_at: UnixMs, now: UnixMs) -> bool {
        let mut due_cache = self.due_cache.lock();
        let cached_state = due_cache.due_states.get(&(lane.clone(), is_isolated));
        if !matches!(cached_state, Some(LaneDueState::DueAt(at)) if *at <= due_at) {
            drop(due_cache);
            self.wake(now);
            return true;
        }
        // A poll in flight may have been answered before this delivery arrived.
        due_cache.version += 1;
        due_at <= now
    }

    /// Records that a waiting delivery has left a lane. It may have been the earliest due, so the lane's cached due
    /// time is dropped.
    pub fn record_dequeued(&self, lane: &Lane) {
        let mut due_cache = self.due_cache.lock();
        due_cache.version += 1;
        due_cache.due_states.retain(|(cached_lane, _), _| cached_lane != lane);
    }

    /// Sets whether this node is the shard's preferred claimer. Returns whether the setting changed.
    pub fn set_preferred(&self, is_preferred: bool) -> bool {
        self.other_node_preferred.swap(!is_preferred, Ordering::SeqCst) == is_preferred
    }

    /// How long a delivery must have been due in this shard before this node claims it.
    #[must_use]
    pub fn claim_delay(&self) -> Duration {
        if self.other_node_preferred.load(Ordering::SeqCst) { WORK_STEALING_DELAY } else { Duration::ZERO }
    }

    /// Returns the cache version. Read it before a poll and pass it to [`Self::cache_due_states`] with the result.
    #[must_use]
    pub fn due_cache_version(&self) -> u64 {
        self.due_cache.lock().version
    }

    /// Whether the lane's last poll reported an unclaimed delivery that this node could have claimed by `due_by`.
    #[must_use]
    pub fn had_work_due_by(&self, lane: &Lane, due_by: UnixMs) -> bool {
        let polled_due_times = self.polled_due_times.lock();
        polled_due_times.get(lane).is_some_and(|due_at| due_at.plus(self.claim_delay()) <= due_by)
    }

    fn record_polled_due_times(&self, due_states: &[((Lane, bool), LaneDueState)]) {
        let mut polled_due_times = self.polled_due_times.lock();
        for ((lane, _), due_state) in due_states.iter().filter(|((_, is_isolated), _)| !is_isolated) {
            match due_state {
                LaneDueState::DueAt(at) => polled_due_times.insert(lane.clone(), *at),
                LaneDueState::Empty | LaneDueState::Unknown => polled_due_times.remove(lane),
            };
        }
    }

    /// Caches the result of a poll, unless the cache was invalidated after `version` was read.
    pub fn cache_due_states(
        &self,
        version: u64,
        polled_at: MonotonicTime,
        due_states: Vec<((Lane, bool), LaneDueState)>,
    ) {
        self.record_polled_due_times(&due_states);
        let mut due_cache = self.due_cache.lock();
        if due_cache.version != version {
            return;
        }
        if due_cache.due_states.is_empty() {
            due_cache.polled_at = polled_at;
        }
        for (lane, due_state) in due_states {
            due_cache.due_before_wake.remove(&lane);
            due_cache.due_states.insert(lane, due_state);
        }
    }

    /// Compares the cached due times with the lanes' heads, which a probe has read. Invalidates them if a wake-up was
    /// lost, and otherwise trusts them for longer.
    pub fn check_due_cache(&self, heads: &HashMap<(Lane, bool), UnixMs>, probed_at: MonotonicTime, now: UnixMs) {
        let mut due_cache = self.due_cache.lock();
        let misses_work = heads
            .iter()
            .any(|(lane, head)| due_cache.due_states.get(lane).is_some_and(|cached| !cached.may_be_due(*head)));
        if misses_work {
            drop(due_cache);
            self.wake(now);
        } else {
            due_cache.polled_at = due_cache.polled_at.max(probed_at);
        }
    }

    /// Invalidates old cached due times, in case a wake-up was lost.
    pub fn expire_due_cache(&self, monotonic_now: MonotonicTime, now: UnixMs) {
        let due_cache = self.due_cache.lock();
        let is_stale =
            !due_cache.due_states.is_empty() && monotonic_now.saturating_sub(due_cache.polled_at) >= DUE_CACHE_TTL;
        drop(due_cache);
        if is_stale {
            self.wake(now);
        }
    }

    #[must_use]
    pub fn cached_due_state(&self, lane: &Lane, is_isolated: bool) -> LaneDueState {
        let due_cache = self.due_cache.lock();
        let due_state =
            due_cache.due_states.get(&(lane.clone(), is_isolated)).copied().unwrap_or(LaneDueState::Unknown);
        drop(due_cache);
        due_state
    }

    /// Returns the lane's due state, plus the work stealing delay if another node is preferred for the shard.
    #[must_use]
    pub fn effective_due_state(&self, lane: &Lane, is_isolated: bool) -> LaneDueState {
        let delay = self.claim_delay();
        match self.cached_due_state(lane, is_isolated) {
            due_state if delay.is_zero() => due_state,
            LaneDueState::Unknown => {
                let due_cache = self.due_cache.lock();
                let due_before_wake = due_cache.due_before_wake.get(&(lane.clone(), is_isolated)).copied();
                LaneDueState::DueAt(due_before_wake.unwrap_or(due_cache.woken_at).min(due_cache.woken_at).plus(delay))
            }
            LaneDueState::DueAt(at) => LaneDueState::DueAt(at.plus(delay)),
            LaneDueState::Empty => LaneDueState::Empty,
        }
    }
}

#[cfg(test)]
mod tests {
    use belfry_domain::Priority;

    use super::*;

    #[test]
    fn a_delivery_due_after_a_known_one_triggers_no_poll() {
        let (shard, lane, now) = (Shard::default(), Lane::new("main", Priority::Normal), UnixMs(1_000));
        let cache_state = |version, due_state| {
            shard.cache_due_states(version, MonotonicTime::ZERO, vec![((lane.clone(), false), due_state)])
        };
        let enqueue = |due_ms| shard.record_enqueued((&lane, false), UnixMs(due_ms), now);
        for (cached_state, due_ms) in
            [(LaneDueState::Empty, 9_000), (LaneDueState::DueAt(UnixMs(9_001)), 9_000), (LaneDueState::Empty, 1_000)]
        {
            assert!(enqueue(due_ms), "no due time is cached yet");
            cache_state(shard.due_cache_version(), cached_state);
            assert!(enqueue(due_ms), "{cached_state:?}");
            assert_eq!(shard.cached_due_state(&lane, false), LaneDueState::Unknown);
        }
        cache_state(shard.due_cache_version(), LaneDueState::DueAt(UnixMs(8_000)));
        let stale_version = shard.due_cache_version();
        assert!(!enqueue(8_000) && !enqueue(9_000));
        // A poll started before these deliveries arrived does not reflect them.
        cache_state(stale_version, LaneDueState::Empty);
        assert_eq!(shard.cached_due_state(&lane, false), LaneDueState::DueAt(UnixMs(8_000)));
        shard.record_dequeued(&lane);
        assert_eq!(shard.cached_due_state(&lane, false), LaneDueState::Unknown);
    }

    #[test]
    fn a_probe_renews_the_cached_due_times_unless_it_finds_earlier_work() {
        let shard = Shard::default();
        let lane = Lane::new("main", Priority::Normal);
        let cached_state = LaneDueState::DueAt(UnixMs(9_000));
        shard.cache_due_states(0, MonotonicTime::ZERO, vec![((lane.clone(), false), cached_state)]);
        for (head_ms, expected) in [(9_000, cached_state), (8_999, LaneDueState::Unknown)] {
            let heads = HashMap::from([((lane.clone(), false), UnixMs(head_ms))]);
            shard.check_due_cache(&heads, DUE_CACHE_TTL, UnixMs(1_000));
            shard.expire_due_cache(DUE_CACHE_TTL, UnixMs(1_000));
            assert_eq!(shard.cached_due_state(&lane, false), expected);
        }
    }

    #[test]
    fn a_wake_up_does_not_restart_the_work_stealing_delay() {
        let (shard, lane) = (Shard::default(), Lane::new("main", Priority::Normal));
        let delayed_due_state = |at: i64| LaneDueState::DueAt(UnixMs(at).plus(WORK_STEALING_DELAY));
        let cache_state = |due_state| {
            shard.cache_due_states(
                shard.due_cache_version(),
                MonotonicTime::ZERO,
                vec![((lane.clone(), false), due_state)],
            )
        };
        shard.set_preferred(false);
        cache_state(LaneDueState::DueAt(UnixMs(1_000)));
        for wake_at in [1_500, 1_600] {
            shard.wake(UnixMs(wake_at));
            assert_eq!(shard.effective_due_state(&lane, false), delayed_due_state(1_000));
        }
        // The delivery was claimed meanwhile, so work signalled by the next wake-up counts as new.
        cache_state(LaneDueState::Empty);
        shard.wake(UnixMs(1_700));
        assert_eq!(shard.effective_due_state(&lane, false), delayed_due_state(1_700));
    }
}
