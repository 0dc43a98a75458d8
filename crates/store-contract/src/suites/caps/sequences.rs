//! Runs random operation sequences on all stores side by side and compares them with the domain model.

use std::time::Duration;

use belfry_core::ports::caps::{CapLimit, EndReservationRequest, EndReservationResult, ReserveRequest, ReserveResult};
use belfry_domain::caps::{Cap, CapDimension, CapLedgers, CapReservation, CapUnit, OverCapAction, ReservationOutcome};
use belfry_domain::{KeyKind, derive_key};
use belfry_test_support::rng::SplitMix64;

use super::{group_key, reservation_key};
use crate::harness::{Harness, in_a_cluster, in_a_file, in_memory, in_redis};

fn sample_caps() -> Vec<Cap> {
    [(1, 10), (2, 30), (3, 45), (7, 60), (200, 90)]
        .map(|(limit, seconds)| Cap {
            name: format!("{limit}"),
            dimension: CapDimension::Scope,
            limit,
            window: Duration::from_secs(seconds),
            count: CapUnit::Messages,
            when_full: OverCapAction::Defer,
            classes: Vec::new(),
            channels: Vec::new(),
            templates: Vec::new(),
        })
        .into()
}

struct ModelTest {
    rng: SplitMix64,
    stores: Vec<Harness>,
    model: CapLedgers,
    caps: Vec<Cap>,
}

impl ModelTest {
    /// Picks a random subset of the caps, and one of two ledgers for each. Returns each limit with the index of its
    /// cap.
    fn random_limits(&mut self) -> Vec<(CapLimit, usize)> {
        let mut limits_with_index = Vec::new();
        for (index, cap) in self.caps.iter().enumerate() {
            if self.rng.chance(50) {
                let subject = [u8::from(self.rng.chance(20))];
                let ledger = derive_key(KeyKind::Cap, &[cap.name.as_bytes(), &subject]);
                let group = self.rng.chance(50).then(|| group_key(ledger, self.rng.below(3)));
                limits_with_index
                    .push((CapLimit { ledger_key: ledger, limit: cap.limit, window: cap.window, group }, index));
            }
        }
        limits_with_index.sort_by_key(|(limit, _)| limit.ledger_key);
        limits_with_index
    }

    async fn step(&mut self) {
        let elapsed_ms = i64::try_from(self.rng.below(1_500)).unwrap();
        self.stores.iter().for_each(|h| h.clock.step(elapsed_ms));
        let limits_with_index = self.random_limits();
        let reservation = reservation_key(u32::try_from(self.rng.below(40)).unwrap());
        let repeat_count = if self.rng.chance(20) { 2 } else { 1 };
        for _ in 0..repeat_count {
            if self.rng.chance(60) {
                self.reserve(&limits_with_index, reservation).await;
            } else {
                let outcome =
                    if self.rng.chance(50) { ReservationOutcome::Committed } else { ReservationOutcome::Released };
                self.end_reservation(&limits_with_index, reservation, outcome).await;
            }
        }
    }

    async fn reserve(&mut self, limits_with_index: &[(CapLimit, usize)], reservation: belfry_domain::Key) {
        let max_duration = Duration::from_millis(self.rng.below(20_000));
        let now = self.stores[0].now();
        let model_reservations: Vec<CapReservation> = limits_with_index
            .iter()
            .map(|(limit, cap_index)| CapReservation {
                ledger_key: limit.ledger_key,
                cap: &self.caps[*cap_index],
                group: limit.group,
            })
            .collect();
        let expected = match self.model.reserve(now, &model_reservations, reservation, max_duration) {
            Ok(()) => ReserveResult::Reserved,
            Err((cap, full)) => {
                let index = model_reservations
                    .iter()
                    .position(|model_reservation| model_reservation.cap.name == cap.name)
                    .unwrap();
                ReserveResult::Full { index, full, now }
            }
        };
        let limits: Vec<CapLimit> = limits_with_index.iter().map(|(limit, _)| *limit).collect();
        for h in &self.stores {
            let request = ReserveRequest { limits: limits.clone(), reservation_key: reservation, max_duration };
            assert_eq!(h.store.reserve_caps(vec![request]).await.unwrap(), [expected]);
        }
    }

    async fn end_reservation(
        &mut self,
        limits_with_index: &[(CapLimit, usize)],
        reservation: belfry_domain::Key,
        outcome: ReservationOutcome,
    ) {
        let now = self.stores[0].now();
        let model_reservations: Vec<CapReservation> = limits_with_index
            .iter()
            .map(|(limit, cap_index)| CapReservation {
                ledger_key: limit.ledger_key,
                cap: &self.caps[*cap_index],
                group: limit.group,
            })
            .collect();
        match outcome {
            ReservationOutcome::Committed => self.model.commit(now, &model_reservations, reservation),
            ReservationOutcome::Released => self.model.release(now, &model_reservations, reservation),
        }
        let limits: Vec<_> = limits_with_index.iter().map(|(limit, _)| *limit).collect();
        for h in &self.stores {
            let request = EndReservationRequest { limits: limits.clone(), reservation_key: reservation, outcome };
            assert_eq!(h.store.end_reservations(vec![request]).await.unwrap(), [EndReservationResult::Done]);
        }
    }
}

async fn run_model_test(seed: u64, step_count: usize, stores: Vec<Harness>) {
    let mut test = ModelTest { rng: SplitMix64(seed), stores, model: CapLedgers::default(), caps: sample_caps() };
    for _ in 0..step_count {
        test.step().await;
    }
}

#[tokio::test]
async fn in_memory_store_matches_the_model() {
    for seed in 0..60 {
        run_model_test(seed, 300, vec![in_memory()]).await;
    }
}

#[tokio::test]
async fn slow_all_stores_match_the_model() {
    for seed in 100..105 {
        run_model_test(seed, 150, vec![in_memory(), in_a_file(), in_redis(), in_a_cluster()]).await;
    }
}
