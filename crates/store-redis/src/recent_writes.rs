//! An in-memory log of this node's acknowledged writes: the claims it holds, and its most recent settles and accepts.
//! Failover recovery uses it to replay or report the writes that a server has lost.

use std::collections::{HashMap, VecDeque};
use std::sync::Arc;

use belfry_core::ports::deliveries::ClaimToken;
use belfry_domain::{DeliveryId, NotificationId, UnixMs};
use parking_lot::Mutex;

/// How long settles and accepts stay in the log. An older write has either reached a replica or the disk, or was lost
/// in a failure that the operator already knows about.
pub const RETENTION_MS: i64 = 60_000;
/// Maximum bytes of settle data per shard. Beyond this, the oldest settles are evicted early.
const MAX_SETTLE_BYTES: usize = 2 << 20;
const MAX_ACCEPTS: usize = 16_384;
/// A claim that has not been renewed for this long counts as abandoned.
const ABANDONED_CLAIM_AGE_MS: i64 = 600_000;
/// Number of tracked claims at which abandoned claims are pruned.
const CLAIM_PRUNE_THRESHOLD: usize = 4_096;

/// A claim that this node holds.
#[derive(Clone, Debug)]
pub struct TrackedClaim {
    pub token: ClaimToken,
    pub worker: Arc<str>,
    pub send: u32,
    pub rev: u64,
    pub attempted: bool,
    renewed_at: UnixMs,
}

impl TrackedClaim {
    pub fn new(now: UnixMs, token: ClaimToken, worker: &Arc<str>, send: u32, rev: u64) -> Self {
        Self { token, worker: worker.clone(), send, rev, attempted: false, renewed_at: now }
    }
}

/// A settle, encoded as it was passed to the settle script.
#[derive(Clone, Debug)]
pub struct EncodedSettle<Bytes = Vec<u8>> {
    pub id: DeliveryId,
    pub token: ClaimToken,
    pub rev: u64,
    pub header: Bytes,
    pub lane: Bytes,
    pub body: Bytes,
}

/// A settle whose encoded bytes are stored in the shared buffer of [`RecentWritesState`].
struct BufferedSettle {
    id: DeliveryId,
    token: ClaimToken,
    rev: u64,
    /// Byte lengths of the header, the lane and the body.
    part_lengths: [usize; 3],
}

struct Timestamped<T> {
    at: UnixMs,
    value: T,
}

#[derive(Default)]
struct RecentWritesState {
    claims: HashMap<DeliveryId, TrackedClaim>,
    settles: VecDeque<Timestamped<BufferedSettle>>,
    /// The encoded bytes of all settles in one ring buffer, for cache locality. Separate allocations would be freed a
    /// minute later and reused by the allocator long after they have left the CPU caches.
    settle_bytes: VecDeque<u8>,
    accepts: VecDeque<Timestamped<NotificationId>>,
    highest_fence: u64,
}

/// This node's recent writes to one shard.
#[derive(Default)]
pub struct RecentWrites(Mutex<RecentWritesState>);

/// A copy of the recent writes, all of which the server is expected to have.
#[derive(Debug, Default)]
pub struct RecentWritesSnapshot {
    pub claims: Vec<(DeliveryId, TrackedClaim)>,
    /// In the order in which they were written.
    pub settles: Vec<EncodedSettle>,
    pub accepts: Vec<(UnixMs, NotificationId)>,
    pub highest_fence: u64,
}

impl RecentWrites {
    fn lock_state(&self) -> parking_lot::MutexGuard<'_, RecentWritesState> {
        self.0.lock()
    }

    pub fn record_claim(&self, id: DeliveryId, claim: TrackedClaim) {
        let mut state = self.lock_state();
        state.highest_fence = state.highest_fence.max(claim.token.fence);
        if state.claims.len() >= CLAIM_PRUNE_THRESHOLD {
            state.claims.retain(|_, other| claim.renewed_at.0 - other.renewed_at.0 < ABANDONED_CLAIM_AGE_MS);
        }
        state.claims.insert(id, claim);
    }

    pub fn record_renewal(&self, now: UnixMs, id: DeliveryId, token: ClaimToken, still_held: bool) {
        let mut state = self.lock_state();
        let Some(claim) = state.claims.get_mut(&id).filter(|claim| claim.token == token) else { return };
        if still_held {
            claim.renewed_at = now;
        } else {
            state.claims.remove(&id);
        }
    }

    pub fn record_attempted(&self, id: DeliveryId, token: ClaimToken, rev: u64) {
        let mut state = self.lock_state();
        if let Some(claim) = state.claims.get_mut(&id).filter(|claim| claim.token == token) {
            claim.attempted = true;
            claim.rev = rev;
        }
    }

    /// Records a settle. With `keeps_claim`, the claim continues under the new revision.
    pub fn record_settle(&self, now: UnixMs, settle: &EncodedSettle<&[u8]>, keeps_claim: bool) {
        let mut state = self.lock_state();
        match state.claims.get_mut(&settle.id).filter(|claim| claim.token == settle.token) {
            Some(claim) if keeps_claim => claim.rev = settle.rev,
            Some(_) => drop(state.claims.remove(&settle.id)),
            None => {}
        }
        let EncodedSettle { id, token, rev, header, lane, body } = settle;
        let parts = [header, lane, body];
        let lengths = parts.map(|part| part.len());
        let is_full =
            |state: &RecentWritesState| state.settle_bytes.len() + lengths.iter().sum::<usize>() > MAX_SETTLE_BYTES;
        while state.settles.front().is_some_and(|oldest| now.0 - oldest.at.0 > RETENTION_MS) || is_full(&state) {
            let Some(oldest) = state.settles.pop_front() else { break };
            state.settle_bytes.drain(..oldest.value.part_lengths.iter().sum::<usize>());
        }
        // Grow in powers of two: doubling from an arbitrary size could allocate nearly twice the maximum.
        let (current_len, needed_len) =
            (state.settle_bytes.len(), state.settle_bytes.len() + lengths.iter().sum::<usize>());
        state.settle_bytes.reserve_exact(needed_len.next_power_of_two() - current_len);
        parts.iter().for_each(|part| state.settle_bytes.extend(part.iter()));
        state.settles.push_back(Timestamped {
            at: now,
            value: BufferedSettle { id: *id, token: *token, rev: *rev, part_lengths: lengths },
        });
    }

    /// Forgets a claim that `token` no longer holds.
    pub fn forget_claim(&self, id: DeliveryId, token: ClaimToken) {
        let mut state = self.lock_state();
        if state.claims.get(&id).is_some_and(|claim| claim.token == token) {
            state.claims.remove(&id);
        }
    }

    pub fn record_accepts(&self, now: UnixMs, ids: impl Iterator<Item = NotificationId>) {
        let mut state = self.lock_state();
        state.accepts.extend(ids.map(|id| Timestamped { at: now, value: id }));
        while state.accepts.len() > MAX_ACCEPTS
            || state.accepts.front().is_some_and(|oldest| now.0 - oldest.at.0 > RETENTION_MS)
        {
            state.accepts.pop_front();
        }
    }

    #[must_use]
    pub fn holds_claim(&self, id: DeliveryId, token: ClaimToken) -> bool {
        self.lock_state().claims.get(&id).is_some_and(|claim| claim.token == token)
    }

    /// Returns the deliveries that this node holds under the claim request with this nonce.
    #[must_use]
    pub fn claimed_with(&self, nonce: u64) -> Vec<DeliveryId> {
        self.lock_state().claims.iter().filter(|(_, claim)| claim.token.nonce == nonce).map(|(id, _)| *id).collect()
    }

    /// Forgets accepts that have been reported as lost, so that a later data loss does not report them again.
    pub fn forget_accepts(&self, lost_ids: &[NotificationId]) {
        self.lock_state().accepts.retain(|accept| !lost_ids.contains(&accept.value));
    }

    #[must_use]
    pub fn has_claims(&self) -> bool {
        !self.lock_state().claims.is_empty()
    }

    /// Leaves out the unmarked claims that are no longer renewed, because no worker would settle them.
    #[must_use]
    pub fn snapshot(&self, now: UnixMs) -> RecentWritesSnapshot {
        let state = self.lock_state();
        let claims =
            state.claims.iter().filter(|(_, claim)| claim.attempted || now.0 - claim.renewed_at.0 <= RETENTION_MS);
        let mut bytes = state.settle_bytes.iter().copied();
        let to_settle =
            |Timestamped { value: BufferedSettle { id, token, rev, part_lengths: lengths }, .. }: &Timestamped<
                BufferedSettle,
            >| {
                let [header, lane, body] = lengths.map(|length| bytes.by_ref().take(length).collect());
                EncodedSettle { id: *id, token: *token, rev: *rev, header, lane, body }
            };
        RecentWritesSnapshot {
            claims: claims.map(|(id, claim)| (*id, claim.clone())).collect(),
            settles: state.settles.iter().map(to_settle).collect(),
            accepts: state.accepts.iter().map(|accept| (accept.at, accept.value)).collect(),
            highest_fence: state.highest_fence,
        }
    }
}

#[cfg(test)]
mod tests {
    use belfry_domain::Key;

    use super::*;

    fn add_settle(writes: &RecentWrites, at: i64, marker: u8, body_len: usize) {
        let (id, token) = (DeliveryId(Key::from_bytes([marker; 12])), ClaimToken { fence: 1, nonce: 1 });
        let settle = EncodedSettle {
            id,
            token,
            rev: marker.into(),
            header: &[marker][..],
            lane: &[!marker; 2][..],
            body: &vec![marker; body_len][..],
        };
        writes.record_settle(UnixMs(at), &settle, false);
    }

    /// Returns the marker and body length of each retained settle, checking that each still has its own bytes.
    fn retained_settles(writes: &RecentWrites) -> Vec<(u8, usize)> {
        let describe = |settle: EncodedSettle| {
            let marker = settle.id.0.as_bytes()[0];
            assert_eq!((settle.rev, settle.header, settle.lane), (marker.into(), vec![marker], vec![!marker; 2]));
            assert!(settle.body.iter().all(|byte| *byte == marker));
            (marker, settle.body.len())
        };
        writes.snapshot(UnixMs(0)).settles.into_iter().map(describe).collect()
    }

    #[test]
    fn the_oldest_settles_are_evicted_by_age_and_by_total_size() {
        let (writes, third_of_max) = (RecentWrites::default(), MAX_SETTLE_BYTES / 3);
        add_settle(&writes, 0, 1, 10);
        add_settle(&writes, RETENTION_MS, 2, 0);
        assert_eq!(retained_settles(&writes), [(1, 10), (2, 0)]);
        add_settle(&writes, RETENTION_MS + 1, 3, third_of_max);
        assert_eq!(retained_settles(&writes), [(2, 0), (3, third_of_max)]);
        (4..=9).for_each(|marker| add_settle(&writes, RETENTION_MS + 1, marker, third_of_max));
        assert_eq!(retained_settles(&writes), [(8, third_of_max), (9, third_of_max)]);
        assert_eq!(writes.lock_state().settle_bytes.capacity(), MAX_SETTLE_BYTES);
    }
}
