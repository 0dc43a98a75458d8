//! Backpressure for broadcasts and large workflow triggers. Rows are accepted only as fast as their lanes send, so that
//! an audience of millions never becomes a queue of millions in the store. Rows are also spread evenly: preparing
//! thousands at once that will not be sent for seconds needlessly takes CPU and store capacity from login codes.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use belfry_core::ports::StoreError;
use belfry_core::ports::clock::{Clock, MonotonicTime};
use belfry_core::ports::deliveries::DeliveryStore;
use belfry_core::timeout::with_store_timeout;
use belfry_domain::Lane;

use super::STORE_TIMEOUT;

/// Maximum number of due deliveries in a lane, from all broadcasts and other sources, before rows must wait.
pub const MAX_LANE_BACKLOG: u64 = 20_000;
/// Length of one pacing step. The rows allowed between two samples of the lane depths are spread over such steps.
const STEP_INTERVAL: Duration = Duration::from_millis(10);
/// Rows allowed per step on top of the lane's drain rate. Without them, a backlog that is blocked by something
/// unrelated would stall the broadcast.
const EXTRA_ROWS_PER_STEP: u64 = 2;
/// Rows are allowed this many at a time, because a batch costs about six store calls, however small it is.
const ROWS_PER_GRANT: u64 = 32;
/// A lane with at most this many due deliveries is nearly empty, however slowly it drains.
const SMALL_BACKLOG: u64 = 100;

/// How much work is kept queued in a lane.
#[derive(Clone, Copy, Default)]
pub enum BacklogGoal {
    /// At least half a second of sending, so that workers are never idle.
    #[default]
    Long,
    /// Less than a tenth of a second of sending, so that workers are free soon after the last row is added.
    Short,
}

impl BacklogGoal {
    const fn steps_per_sample(self) -> u32 {
        match self {
            Self::Long => 50,
            Self::Short => 10,
        }
    }

    fn sample_interval(self) -> Duration {
        STEP_INTERVAL * self.steps_per_sample()
    }

    /// Returns how many rows may be added between two samples.
    fn rows_per_sample(self, LaneBacklog { due_count, drained_count, .. }: LaneBacklog) -> u64 {
        let extra_rows = EXTRA_ROWS_PER_STEP * u64::from(self.steps_per_sample());
        let steady_rows = drained_count + extra_rows;
        match self {
            Self::Long if due_count <= SMALL_BACKLOG.max(drained_count) => steady_rows * 2,
            Self::Short if due_count <= SMALL_BACKLOG.max(drained_count / 4) => steady_rows * 3 / 2,
            // Throttle only while the backlog is within this limit. A larger backlog comes from other senders, who
            // would simply take over the freed capacity.
            Self::Short if due_count <= drained_count * 8 => {
                drained_count.saturating_sub(due_count / 2).max(extra_rows)
            }
            Self::Long | Self::Short => steady_rows,
        }
    }
}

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
    /// Starts a new sampling period from the measured `due_count`, and derives how many deliveries left the lane.
    fn with_sample(self, due_count: u64) -> Self {
        Self { due_count, drained_count: (self.due_count + self.added_count).saturating_sub(due_count), added_count: 0 }
    }

    /// Returns how many more deliveries may be added by `step`, which counts from 1.
    fn remaining_capacity(self, goal: BacklogGoal, step: u32) -> u64 {
        let target = goal.rows_per_sample(self).min(MAX_LANE_BACKLOG.saturating_sub(self.due_count));
        let allowed_so_far = target * u64::from(step) / u64::from(goal.steps_per_sample());
        allowed_so_far.next_multiple_of(ROWS_PER_GRANT).min(target).saturating_sub(self.added_count)
    }
}

/// The deliveries in a lane at the last sample, plus those that this node has added since.
#[derive(Clone, Copy)]
pub(super) struct QueueLength {
    pub due: u64,
    /// Includes `due`.
    pub waiting: u64,
}

/// Tracks the backlog per lane, so that a slow provider does not delay broadcasts to another.
#[derive(Default)]
pub struct Backpressure {
    goal: BacklogGoal,
    backlogs: BTreeMap<Lane, LaneBacklog>,
    /// Deliveries that waited at the last sample, whether or not they were due.
    waiting_counts: BTreeMap<Lane, u64>,
    sampled_at: Option<MonotonicTime>,
}

impl Backpressure {
    #[must_use]
    pub fn new(goal: BacklogGoal) -> Self {
        Self { goal, ..Self::default() }
    }

    /// Returns how many more deliveries may be added or, if none, when to check again.
    pub async fn available_capacity(
        &mut self,
        clock: &dyn Clock,
        deliveries: &dyn DeliveryStore,
        lanes: &BTreeSet<Lane>,
    ) -> Result<Result<u64, MonotonicTime>, StoreError> {
        let now = clock.monotonic();
        let fresh_sample_time = self.sampled_at.filter(|sample_time| now < *sample_time + self.goal.sample_interval());
        let sample_time = match fresh_sample_time {
            Some(sample_time) => sample_time,
            None => {
                self.sample_depths(clock, deliveries).await?;
                self.sampled_at = Some(now);
                now
            }
        };
        Ok(match self.capacity_at(now, lanes) {
            0 => Err((0..self.goal.steps_per_sample())
                .map(|step| sample_time + STEP_INTERVAL * step)
                .find(|step_start| self.capacity_at(*step_start, lanes) > 0)
                .unwrap_or(sample_time + self.goal.sample_interval())),
            capacity => Ok(capacity),
        })
    }

    /// Returns how many more deliveries the latest sample allows by `time`.
    #[must_use]
    pub fn capacity_at(&self, time: MonotonicTime, lanes: &BTreeSet<Lane>) -> u64 {
        let elapsed = time.saturating_sub(self.sampled_at.unwrap_or(time));
        let step = (1..=self.goal.steps_per_sample()).rfind(|step| STEP_INTERVAL * (step - 1) <= elapsed).unwrap_or(1);
        let capacities =
            lanes.iter().filter_map(|lane| Some(self.backlogs.get(lane)?.remaining_capacity(self.goal, step)));
        capacities.min().unwrap_or(MAX_LANE_BACKLOG)
    }

    pub(super) fn queue_length(&self, lane: &Lane) -> QueueLength {
        let LaneBacklog { due_count, added_count, .. } = self.backlogs.get(lane).copied().unwrap_or_default();
        let waiting_count = self.waiting_counts.get(lane).copied().unwrap_or_default();
        QueueLength { due: due_count + added_count, waiting: waiting_count + added_count }
    }

    pub(super) fn next_sample_at(&self) -> MonotonicTime {
        self.sampled_at.unwrap_or_default() + self.goal.sample_interval()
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
        self.waiting_counts = lane_depths.into_iter().map(|depth| (depth.lane, depth.waiting)).collect();
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::BacklogGoal::{Long, Short};
    use super::*;

    #[test]
    fn rows_are_admitted_at_the_drain_rate_and_faster_when_workers_would_idle() {
        let sampled_backlog = |added_count, due_count| {
            LaneBacklog { due_count: 3_000, drained_count: 0, added_count }.with_sample(due_count)
        };
        assert_eq!([1, 25, 50].map(|step| sampled_backlog(400, 3_000).remaining_capacity(Long, step)), [32, 256, 500]);
        assert_eq!(LaneBacklog { added_count: 256, ..sampled_backlog(400, 3_000) }.remaining_capacity(Long, 25), 0);
        assert_eq!(sampled_backlog(0, 1_000).remaining_capacity(Long, 50), 4_200);
        assert_eq!(LaneBacklog::default().remaining_capacity(Long, 1), 32);
        assert_eq!(sampled_backlog(0, 3_000).remaining_capacity(Long, 50), 100, "no deliveries left the lane");
        assert_eq!(sampled_backlog(MAX_LANE_BACKLOG, MAX_LANE_BACKLOG).remaining_capacity(Long, 50), 0);
    }

    /// Returns the due count and the number sent after each sample of a lane that sends up to 250 between two samples.
    fn simulate_short_goal(initial_due_count: u64) -> Vec<(u64, u64)> {
        let mut backlog = LaneBacklog { due_count: initial_due_count, ..LaneBacklog::default() };
        let next_sample = || {
            backlog.added_count = backlog.remaining_capacity(Short, Short.steps_per_sample());
            backlog = backlog.with_sample((backlog.due_count + backlog.added_count).saturating_sub(250));
            (backlog.due_count, backlog.drained_count)
        };
        std::iter::repeat_with(next_sample).take(100).collect()
    }

    #[test]
    fn a_short_backlog_keeps_the_lane_busy_and_does_not_grow() {
        for initial_due_count in [0, 1_500] {
            for (due_count, sent_count) in simulate_short_goal(initial_due_count).into_iter().skip(20) {
                assert!(due_count <= 255 && sent_count == 250, "{due_count} due, {sent_count} sent");
            }
        }
    }

    #[test]
    fn a_backlog_from_other_senders_does_not_throttle_the_short_goal() {
        assert_eq!(Short.rows_per_sample(LaneBacklog { due_count: 5_000, drained_count: 100, added_count: 0 }), 120);
    }
}
