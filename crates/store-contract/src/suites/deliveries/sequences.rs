//! Runs random operation sequences on each store and compares it with the model. The sequences include retries, stale
//! workers, wrong revisions, clock steps in both directions and purges.
//!
//! Each store has its own model. The contract lets a store begin a lane's round-robin with any tenant, so two correct
//! stores can claim different deliveries, and differ from then on.

use std::time::Duration;

use belfry_core::ports::deliveries::{
    Claim, ClaimRequest, MarkAttemptedRequest, PurgeRequest, ReclaimRequest, SettleRequest,
};
use belfry_domain::delivery::{DeferReason, ParkReason};
use belfry_domain::{Delivery, Lane, Priority, State, UnixMs};
use belfry_test_support::size::sized;
use proptest::prelude::*;
use proptest::test_runner::{Config, RngSeed};

use super::depths::non_empty_depths;
use super::model::Model;
use crate::fixture::{
    DEDUP_WINDOW_MS, LEASE_MS, due_in, in_collapse_group, in_lane, intent_for, next_revision, query_all,
};
use crate::harness::{Harness, START, in_a_file, in_memory, in_one_shard};
use crate::suites::holds::list_all_on_hold;

#[derive(Clone, Debug)]
enum Op {
    Accept { key: u8, lane: u8, delivery_count: u8, delay_ms: i64, version: i64 },
    Claim { nonce: u8, lanes: Vec<(u8, u16)>, is_isolated: bool },
    Renew { index: usize, wrong_nonce: bool },
    MarkAttempted { index: usize, rev: u64 },
    Settle { index: usize, uses_latest_rev: bool, transition: u8 },
    Apply { index: usize, rev: u64, transition: u8 },
    Reclaim { index: usize, transition: u8 },
    StepClock(i64),
    Purge,
    Hold,
    Release,
}

fn op_strategy() -> impl Strategy<Value = Op> {
    let delay = prop_oneof![3 => Just(0), 1 => 1..100_000_i64];
    let lanes = prop::collection::vec((0..3_u8, 0..5_u16), 1..4);
    prop_oneof![
        6 => (0..12_u8, 0..3_u8, 1..3_u8, delay, -1..4_i64)
            .prop_map(|(key, lane, delivery_count, delay_ms, version)| {
                Op::Accept { key, lane, delivery_count, delay_ms, version }
            }),
        6 => (any::<u8>(), lanes, prop::bool::weighted(0.2))
            .prop_map(|(nonce, lanes, is_isolated)| Op::Claim { nonce: nonce % 24, lanes, is_isolated }),
        2 => (any::<usize>(), prop::bool::weighted(0.2)).prop_map(|(index, wrong_nonce)| Op::Renew { index, wrong_nonce }),
        2 => (any::<usize>(), 0..3_u64).prop_map(|(index, rev)| Op::MarkAttempted { index, rev }),
        5 => (any::<usize>(), prop::bool::weighted(0.8), 0..9_u8)
            .prop_map(|(index, is_latest, transition)| Op::Settle { index, uses_latest_rev: is_latest, transition }),
        3 => (any::<usize>(), 0..3_u64, 0..9_u8).prop_map(|(index, rev, transition)| Op::Apply { index, rev, transition }),
        3 => (any::<usize>(), 0..9_u8).prop_map(|(index, transition)| Op::Reclaim { index, transition }),
        3 => prop_oneof![Just(1), Just(LEASE_MS), -LEASE_MS..2 * LEASE_MS, Just(DEDUP_WINDOW_MS / 4), -DEDUP_WINDOW_MS / 8..0]
            .prop_map(Op::StepClock),
        1 => Just(Op::Purge),
        1 => Just(Op::Hold),
        1 => Just(Op::Release),
    ]
}

fn lane_by_index(index: u8) -> Lane {
    let lanes = [("a", Priority::High), ("a", Priority::Low), ("b", Priority::Normal)];
    let (provider, priority) = lanes[usize::from(index) % lanes.len()];
    Lane::new(provider, priority)
}

/// Returns the delivery after one of several possible transitions, selected by number.
fn apply_transition(now: UnixMs, delivery: &Delivery, transition: u8) -> Delivery {
    let ended_in = |state| Delivery { ended_at: Some(now), receipt_until: None, ..next_revision(delivery, state) };
    let waiting_in =
        |state, due_at| Delivery { due_at, ended_at: None, marked_attempted: false, ..next_revision(delivery, state) };
    let until = now.plus(Duration::from_secs(5));
    match transition {
        0 => ended_in(State::Delivered),
        1 => ended_in(State::Failed),
        2 => ended_in(State::Unknown),
        3 => ended_in(State::Parked { reason: ParkReason::Poison }),
        4 => waiting_in(State::Queued, now),
        5 => Delivery { expired_leases: delivery.expired_leases + 1, ..waiting_in(State::Queued, now) },
        6 => waiting_in(State::Deferred { until, reason: DeferReason::Retry }, until),
        7 => Delivery { receipt_until: Some(until), ended_at: None, ..next_revision(delivery, State::Accepted) },
        _ => Delivery { lane: lane_by_index(transition), ..next_revision(delivery, delivery.state) },
    }
}

/// The store under test, the model, and every claim issued so far.
struct ModelTest {
    harness: Harness,
    model: Model,
    claims: Vec<Claim>,
}

impl ModelTest {
    fn now(&self) -> UnixMs {
        self.harness.now()
    }

    /// Runs the operation on the store and asserts that its result equals the model's.
    async fn run_op(&mut self, op: &Op, repeat_count: usize) {
        let now = self.now();
        match op {
            Op::Accept { .. } => self.accept(op, repeat_count).await,
            Op::Claim { nonce, lanes, is_isolated } => {
                let mut requested_lanes: Vec<(Lane, u16)> = Vec::new();
                for (lane_index, limit) in lanes {
                    if requested_lanes.iter().all(|(requested_lane, _)| *requested_lane != lane_by_index(*lane_index)) {
                        requested_lanes.push((lane_by_index(*lane_index), *limit));
                    }
                }
                let worker = format!("w{}", nonce % 2);
                for _ in 0..repeat_count {
                    self.claim(ClaimRequest {
                        worker: worker.clone(),
                        nonce: u64::from(*nonce),
                        lanes: requested_lanes.clone(),
                        is_isolated: *is_isolated,
                    })
                    .await;
                }
            }
            Op::StepClock(ms) => self.harness.clock.step(*ms),
            Op::Purge => {
                let request = PurgeRequest {
                    now,
                    record_retention: Duration::from_millis(DEDUP_WINDOW_MS as u64 / 3),
                    limit: 100,
                };
                for _ in 0..repeat_count {
                    let expected = self.model.purge(request);
                    assert_eq!(self.harness.store.purge(request).await.unwrap(), expected);
                }
            }
            Op::Hold => self.place_hold(now, repeat_count).await,
            Op::Release => self.release_hold(now).await,
            Op::Apply { index, rev, transition } => {
                let deliveries: Vec<&Delivery> = self.model.deliveries().collect();
                let Some(delivery) = deliveries.get(index.checked_rem(deliveries.len()).unwrap_or(0)) else { return };
                let updated = apply_transition(now, delivery, *transition);
                // Usually the correct revision, otherwise a wrong one.
                let updated =
                    Delivery { rev: (updated.rev + rev).saturating_sub(u64::from(*rev > 0) * 2).max(1), ..updated };
                for _ in 0..repeat_count {
                    let expected = [self.model.apply(&updated)];
                    assert_eq!(self.harness.store.apply(vec![updated.clone()]).await.unwrap(), expected);
                }
            }
            Op::Renew { .. } | Op::MarkAttempted { .. } | Op::Settle { .. } | Op::Reclaim { .. } => {
                self.run_claim_op(op, repeat_count).await
            }
        }
    }

    async fn place_hold(&mut self, now: UnixMs, repeat_count: usize) {
        for _ in 0..repeat_count {
            let expected = self.model.place_hold(now);
            assert_eq!(self.harness.store.place_hold(now).await.unwrap(), expected);
        }
    }

    /// Tries to release the hold with a wrong timestamp, then releases it with the right one.
    async fn release_hold(&mut self, now: UnixMs) {
        let active_hold = self.model.active_hold();
        for at in [Some(UnixMs(now.0 - 1)), active_hold].into_iter().flatten() {
            self.model.release_hold(at);
            self.harness.store.lift_hold(at).await.unwrap();
        }
    }

    async fn accept(&mut self, op: &Op, repeat_count: usize) {
        let Op::Accept { key, lane: lane_index, delivery_count, delay_ms, version } = op else { return };
        let tenant = ["acme", "other", "third"][usize::from(key % 3)];
        let base_intent = intent_for(&self.harness, &format!("k{key}"), tenant, usize::from(*delivery_count));
        let mut intent = in_lane(due_in(base_intent, *delay_ms), &lane_by_index(*lane_index));
        if *version >= 0 {
            intent = in_collapse_group(intent, &format!("g{}", key % 2), *version);
        }
        for _ in 0..repeat_count {
            let expected = format!("{:?}", [self.model.accept(&intent)]);
            let results = self.harness.store.accept(vec![intent.clone()]).await.unwrap();
            assert_eq!(format!("{results:?}"), expected);
        }
    }

    async fn claim(&mut self, request: ClaimRequest) {
        let now = self.now();
        let batch = self.harness.claim_batch(request.clone()).await;
        self.model.verify_claim(now, &request, &batch);
        self.claims.extend(batch.claims);
    }

    /// Runs an operation on any claim ever issued, whether or not it is still held.
    async fn run_claim_op(&mut self, op: &Op, repeat_count: usize) {
        let now = self.now();
        let (Op::Renew { index, .. }
        | Op::MarkAttempted { index, .. }
        | Op::Settle { index, .. }
        | Op::Reclaim { index, .. }) = op
        else {
            return;
        };
        let Some(claim) = self.claims.get(index.checked_rem(self.claims.len()).unwrap_or(0)).cloned() else { return };
        let (id, mut token) = (claim.delivery.id, claim.token);
        let stored = self.model.find_delivery(id).cloned().unwrap_or_else(|| claim.delivery.clone());
        match op {
            Op::Renew { wrong_nonce, .. } => {
                token.nonce += u64::from(*wrong_nonce);
                for _ in 0..repeat_count {
                    let is_held = self.model.renew(now, id, token);
                    assert_eq!(self.harness.store.renew(vec![(id, token)]).await.unwrap()[0].is_held, is_held);
                }
            }
            Op::MarkAttempted { rev: rev_offset, .. } => {
                let request = MarkAttemptedRequest { id, token, rev: (stored.rev + rev_offset).saturating_sub(1) };
                for _ in 0..repeat_count {
                    let expected = [self.model.mark_attempted(&request)];
                    assert_eq!(self.harness.store.mark_attempted(vec![request]).await.unwrap(), expected);
                }
            }
            Op::Settle { uses_latest_rev, transition, .. } => {
                let next = apply_transition(now, if *uses_latest_rev { &stored } else { &claim.delivery }, *transition);
                let settle = SettleRequest::new(next, token);
                for _ in 0..repeat_count {
                    let expected = [self.model.settle(&settle)];
                    assert_eq!(self.harness.store.settle(vec![settle.clone()]).await.unwrap(), expected);
                }
            }
            _ => {
                let Some(observed) = self.model.active_claims(now).into_iter().find(|active| active.id == id) else {
                    return;
                };
                let reclaim = ReclaimRequest { next: apply_transition(now, &stored, reclaim_transition(op)), observed };
                for _ in 0..repeat_count {
                    let expected = [self.model.reclaim(now, &reclaim)];
                    assert_eq!(self.harness.store.reclaim(vec![reclaim.clone()]).await.unwrap(), expected);
                }
            }
        }
    }

    /// Compares everything readable from the store with the model.
    async fn assert_store_matches_model(&self) {
        let now = self.now();
        let h = &self.harness;
        let mut active_claims = h.store.list_active_claims(1_000).await.unwrap();
        assert!(active_claims.windows(2).all(|pair| pair[0].lease_until <= pair[1].lease_until));
        active_claims.sort_by_key(|claim| (claim.lease_until, claim.id));
        assert_eq!(active_claims, self.model.active_claims(now));
        assert_eq!(non_empty_depths(h).await, self.model.depths(now));
        assert_eq!(h.store.active_hold().await.unwrap(), self.model.active_hold());
        let mut on_hold = list_all_on_hold(h, 2).await;
        on_hold.sort_by_key(|delivery| delivery.id);
        assert_eq!(on_hold.iter().collect::<Vec<_>>(), self.model.held_deliveries());
        for stored in &self.model.notifications {
            let owner = belfry_core::ports::deliveries::Owner {
                tenant: stored.record.notification.tenant.clone(),
                environment: stored.record.notification.environment.clone(),
            };
            let id = stored.record.notification.id;
            assert_eq!(h.store.read(&owner, id).await.unwrap().as_ref(), Some(&stored.record));
            assert_eq!(h.store.get_inputs(id).await.unwrap(), stored.inputs);
            let state = Some(stored.record.state());
            let query = belfry_core::ports::search::SearchQuery { state, ..query_all(owner.clone()) };
            let found_records = h.store.search(query).await.unwrap().records;
            let same_state_and_tenant = |candidate: &&super::model::StoredNotification| {
                candidate.record.state() == stored.record.state()
                    && candidate.record.notification.tenant == owner.tenant
            };
            let expected: Vec<_> = self
                .model
                .notifications
                .iter()
                .rev()
                .filter(same_state_and_tenant)
                .map(|candidate| &candidate.record)
                .collect();
            assert_eq!(found_records.iter().collect::<Vec<_>>(), expected);
        }
    }
}

/// Returns a transition that ends the claim, as a reclaim always must.
fn reclaim_transition(op: &Op) -> u8 {
    match op {
        Op::Reclaim { transition, .. } => transition % 8,
        _ => 4,
    }
}

fn run_sequence(ops: &[(Op, bool)], open_store: fn() -> Harness) {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    runtime.block_on(async {
        let mut test = ModelTest { harness: open_store(), model: Model::default(), claims: Vec::new() };
        assert_eq!(test.now(), START);
        for (op, is_retried) in ops {
            // Some operations run twice unchanged, as after a lost reply.
            test.run_op(op, if *is_retried { 2 } else { 1 }).await;
        }
        test.assert_store_matches_model().await;
    });
}

fn ops_strategy(max_len: usize) -> impl Strategy<Value = Vec<(Op, bool)>> {
    prop::collection::vec((op_strategy(), prop::bool::weighted(0.2)), 1..max_len)
}

proptest! {
    #![proptest_config(Config { cases: sized(100, 400), rng_seed: RngSeed::Fixed(1), failure_persistence: None, ..Config::default() })]

    #[test]
    fn slow_in_memory_store_matches_the_model(ops in ops_strategy(80)) {
        run_sequence(&ops, in_memory);
    }
}

proptest! {
    #![proptest_config(Config { cases: 24, rng_seed: RngSeed::Fixed(2), failure_persistence: None, ..Config::default() })]

    #[test]
    fn slow_all_stores_match_the_model(ops in ops_strategy(80)) {
        run_sequence(&ops, in_memory);
        run_sequence(&ops, in_a_file);
        run_sequence(&ops, in_one_shard);
    }
}
