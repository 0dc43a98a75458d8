//! Backpressure for broadcasts and large workflow triggers. Rows are accepted only as fast as their lanes send, so that
//! an audience of millions never becomes a queue of millions in the store. Rows are also spread evenly: preparing
//! thousands at once that will not be sent for seconds needlessly takes CPU and store capacity from login codes.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use belfry_core::ports::StoreError;
use belfry_core::ports::clock::{Clock, MonotonicTime};
use belfry_core::ports::deliveries::DeliveryStore;
use belfry_domain::Lane;

use super::STORE_TIMEOUT;
use crate::background::with_store_timeout;

/// Maximum number of due deliveries in a lane, from all broadcasts and other sources, before rows must wait.
pub const MAX_LANE_BACKLOG: u64 = 20_000;
/// How often lane depths are sampled.
const SAMPLE_INTERVAL: Duration = Duration::from_millis(500);

/// The rows allowed between two samples are spread over this many steps.
const STEPS_PER_SAMPLE: u32 = 50;
const STEP_INTERVAL: Duration = SAMPLE_INTERVAL.checked_div(STEPS_PER_SAMPLE).expect("there is at least one step");
/// Number of rows allowed between two samples in addition to the number of deliveries sent. Without it, a backlog that
/// is blocked by something unrelated would stall this broadcast.
const EXTRA_ROWS: u64 = 100;

/// The backlog of one lane.
#[derive(Clone, Copy, Default)]
struct LaneBacklog {
    /// Deliveries due at the last sample.
    due_count: u64,
    /// Deliveries that left the lane between the last two samples.
    drained_count: u64,
    /// Deliveries added by this node since the last sample.
    added_count: u64,
}

impl LaneBacklog {
    fn with_sample(self, due_count: u64) -> Self {
        Self { due_count, drained_count: (self.due_count + self.added_count).saturating_sub(due_count), added_count: 0 }
    }

    /// Returns how many more deliveries may be added by `step`, which counts from 1.
    fn remaining_capacity(self, step: u32) -> u64 {
        let is_nearly_empty = self.due_count <= self.drained_count.max(EXTRA_ROWS);
        let target =
            if is_nearly_empty { 2 * (self.drained_count + EXTRA_ROWS) } else { self.drained_count + EXTRA_ROWS };
        let allowed_so_far =
            target.min(MAX_LANE_BACKLOG.saturating_sub(self.due_count)) * u64::from(step) / u64::from(STEPS_PER_SAMPLE);
        allowed_so_far.saturating_sub(self.added_count)
    }
}

/// Tracks the backlog per lane, so that a slow provider does not delay broadcasts to another.
#[derive(Default)]
pub struct Backpressure {
    backlogs: BTreeMap<Lane, LaneBacklog>,
    sampled_at: Option<MonotonicTime>,
}

impl Backpressure {
    /// Returns how many more deliveries may be added or, if none, when to check again.
    pub async fn available_capacity(
        &mut self,
        clock: &dyn Clock,
        deliveries: &dyn DeliveryStore,
        lanes: &BTreeSet<Lane>,
    ) -> Result<Result<u64, MonotonicTime>, StoreError> {
        let now = clock.monotonic();
        let fresh_sample = self.sampled_at.filter(|sample_time| now < *sample_time + SAMPLE_INTERVAL);
        let sample_time = match fresh_sample {
            Some(sample_time) => sample_time,
            None => {
                self.sample_depths(clock, deliveries).await?;
                self.sampled_at = Some(now);
                now
            }
        };
        Ok(match self.capacity_at(now, lanes) {
            0 => Err((0..STEPS_PER_SAMPLE)
                .map(|step| sample_time + STEP_INTERVAL * step)
                .find(|step_start| self.capacity_at(*step_start, lanes) > 0)
                .unwrap_or(sample_time + SAMPLE_INTERVAL)),
            capacity => Ok(capacity),
        })
    }

    /// Returns how many more deliveries the latest sample allows by `time`.
    #[must_use]
    pub fn capacity_at(&self, time: MonotonicTime, lanes: &BTreeSet<Lane>) -> u64 {
        let elapsed = time.saturating_sub(self.sampled_at.unwrap_or(time));
        let step = (1..=STEPS_PER_SAMPLE).rfind(|step| STEP_INTERVAL * (step - 1) <= elapsed).unwrap_or(1);
        let capacities = lanes.iter().filter_map(|lane| Some(self.backlogs.get(lane)?.remaining_capacity(step)));
        capacities.min().unwrap_or(MAX_LANE_BACKLOG)
    }

    /// Records that one delivery was added to `lane`.
    pub fn record_added(&mut self, lane: &Lane) {
        self.backlogs.entry(lane.clone()).or_default().added_count += 1;
    }

    async fn sample_depths(&mut self, clock: &dyn Clock, deliveries: &dyn DeliveryStore) -> Result<(), StoreError> {
        let lane_depths =
            with_store_timeout(clock, STORE_TIMEOUT, deliveries.without_history().queue_depths()).await?.lanes;
        for depth in &lane_depths {
            self.backlogs.entry(depth.lane.clone()).or_default();
        }
        for (lane, backlog) in &mut self.backlogs {
            *backlog =
                backlog.with_sample(lane_depths.iter().find(|depth| depth.lane == *lane).map_or(0, |depth| depth.due));
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rows_are_admitted_at_the_drain_rate_and_faster_when_workers_would_idle() {
        let sampled_backlog = |added_count, due_count| {
            LaneBacklog { due_count: 3_000, drained_count: 0, added_count }.with_sample(due_count)
        };
        assert_eq!(
            [1, 25, STEPS_PER_SAMPLE].map(|step| sampled_backlog(400, 3_000).remaining_capacity(step)),
            [10, 250, 500]
        );
        assert_eq!(LaneBacklog { added_count: 250, ..sampled_backlog(400, 3_000) }.remaining_capacity(25), 0);
        assert_eq!(sampled_backlog(0, 1_000).remaining_capacity(STEPS_PER_SAMPLE), 4_200);
        assert_eq!(LaneBacklog::default().remaining_capacity(1), 4);
        assert_eq!(
            sampled_backlog(0, 3_000).remaining_capacity(STEPS_PER_SAMPLE),
            EXTRA_ROWS,
            "no deliveries left the lane"
        );
        assert_eq!(sampled_backlog(MAX_LANE_BACKLOG, MAX_LANE_BACKLOG).remaining_capacity(STEPS_PER_SAMPLE), 0);
    }
}
