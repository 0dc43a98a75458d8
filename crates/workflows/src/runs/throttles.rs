//! The `throttle` step: a reservation in a cap ledger, under a key that derives from the run and the step.

use std::time::Duration;

use belfry_core::ports::caps::{CapLimit, ReserveRequest, ReserveResult};
use belfry_core::ports::deliveries::MAX_BATCH_ITEMS;
use belfry_core::records::Result;
use belfry_domain::workflow::{ActionResult, ReserveThrottle};

use super::record::ActiveRun;
use super::runner::StepRunner;
use crate::batches::Batch;

impl StepRunner {
    /// Returns the runs whose reservation has a known result.
    pub(super) async fn reserve_throttles(
        &self,
        throttles: Vec<(ActiveRun, ReserveThrottle)>,
    ) -> Result<Vec<ActiveRun>> {
        let mut runs = Vec::with_capacity(throttles.len());
        let throttles = self.hold_behind_open_batches(throttles, &mut runs).await;
        let requests: Vec<ReserveRequest> = throttles.iter().map(|(_, throttle)| reserve_request(throttle)).collect();
        let mut results = Vec::with_capacity(requests.len());
        for chunk in requests.chunks(MAX_BATCH_ITEMS) {
            results.extend(self.caps.reserve_caps(chunk.to_vec()).await?);
        }
        for ((mut run, throttle), result) in throttles.into_iter().zip(results) {
            let result = match result {
                ReserveResult::Reserved => ActionResult::Reserved,
                ReserveResult::Full { .. } => throttle.if_full,
                ReserveResult::Unavailable => continue,
            };
            run.record.value.state.apply(result, self.clock.now());
            runs.push(run);
        }
        Ok(runs)
    }

    /// Adds to `throttled_runs` the runs whose [overflow group](ReserveThrottle::overflow_group) has an open batch, and
    /// returns those that need a reservation.
    async fn hold_behind_open_batches(
        &self,
        throttles: Vec<(ActiveRun, ReserveThrottle)>,
        throttled_runs: &mut Vec<ActiveRun>,
    ) -> Vec<(ActiveRun, ReserveThrottle)> {
        let mut remaining = Vec::with_capacity(throttles.len());
        let mut with_group = Vec::new();
        let mut keys = Vec::new();
        for (run, throttle) in throttles {
            // After a loss of writes, only the reservation knows whether the run has passed before and sent its message.
            let may_be_repeat = self.records.loss_affecting(run.trigger.state.created_at).is_some();
            match throttle.overflow_group.filter(|_| !may_be_repeat) {
                Some(group) => {
                    keys.push(group.in_partition_of(run.record.key));
                    with_group.push((run, throttle));
                }
                None => remaining.push((run, throttle)),
            }
        }
        if keys.is_empty() {
            return remaining;
        }
        for ((mut run, throttle), batch) in with_group.into_iter().zip(self.records.get_each::<Batch>(keys).await) {
            match batch {
                Ok(Some(_)) => {
                    run.record.value.state.apply(throttle.if_full, self.clock.now());
                    throttled_runs.push(run);
                }
                Ok(None) => remaining.push((run, throttle)),
                Err(error) => self.records.report(error),
            }
        }
        remaining
    }
}

/// Builds the request for a throttle's reservation, which takes effect at once and so needs no commit.
fn reserve_request(throttle: &ReserveThrottle) -> ReserveRequest {
    ReserveRequest {
        limits: vec![CapLimit {
            ledger_key: throttle.ledger_key,
            limit: throttle.limit,
            window: throttle.window,
            group: None,
        }],
        reservation_key: throttle.reservation_key,
        max_duration: Duration::ZERO,
    }
}
