//! Paces the work of large triggers. This bulk work proceeds only as fast as its lanes send. While the node also
//! accepts urgent messages, such as login codes, it is done in small steps with pauses between them. A step here is a
//! unit of bulk work, not a step of a workflow.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use belfry_accept::urgent_traffic::UrgentTraffic;
use belfry_core::observe::{TelemetryEvent, TelemetrySink, WorkflowEvent};
use belfry_core::ports::clock::{Clock, MonotonicTime};
use belfry_core::ports::deliveries::DeliveryStore;
use belfry_core::records::Result;
use belfry_domain::Lane;
use belfry_domain::workflow::TriggerId;
use belfry_service::broadcasts::fan_out::backpressure::{BacklogGoal, Backpressure};

/// Number of runs in a large trigger's first step. Small, because only that step reveals the trigger's lanes.
const FIRST_STEP_RUNS: u16 = 8;
/// How long bulk work waits for capacity in a full lane. After that, the work is retried when its lease expires.
const MAX_CAPACITY_WAIT: Duration = Duration::from_secs(1);
/// Maximum number of triggers whose lanes are remembered.
const MAX_PACED_TRIGGERS: usize = 1024;

/// Maximum number of runs or batches in a throttled step.
const THROTTLED_STEP_SIZE: u16 = 8;
/// The pause after a throttled step, as a multiple of the time that the step took.
const PAUSE_FACTOR: u32 = 4;
/// Bounds the pause, which guarantees progress and keeps a poll within its lease.
const MAX_PAUSE: Duration = Duration::from_millis(50);
/// Approximate time from accepting an urgent message to handing it to its provider. A step that falls due in this
/// interval waits until the interval ends. Further urgent messages do not extend that wait.
const URGENT_SEND_TIME: Duration = Duration::from_millis(2);

/// Throttles bulk work for `period` after each urgent message.
#[derive(Clone, Copy)]
struct Throttle<'a> {
    urgent: &'a UrgentTraffic,
    period: Duration,
}

impl Throttle<'_> {
    fn is_active(self, now: MonotonicTime) -> bool {
        !self.period.is_zero() && self.urgent.last_accepted_at().is_some_and(|at| now < at + self.period)
    }

    fn max_step_size(self, now: MonotonicTime) -> u16 {
        if self.is_active(now) { THROTTLED_STEP_SIZE } else { u16::MAX }
    }
}

/// Limits bulk work while this node accepts urgent messages.
pub(crate) struct BulkThrottle {
    pub urgent_traffic: Arc<UrgentTraffic>,
    pub clock: Arc<dyn Clock>,
    pub throttle_after_urgent: Duration,
}

impl BulkThrottle {
    fn state(&self) -> Throttle<'_> {
        Throttle { urgent: &self.urgent_traffic, period: self.throttle_after_urgent }
    }

    /// Returns the maximum number of runs or batches in a step of bulk work that starts now.
    pub(crate) fn max_bulk_step_size(&self) -> u16 {
        self.state().max_step_size(self.clock.monotonic())
    }
}

/// Times the steps of bulk work, and pauses between them while they are throttled.
#[derive(Default)]
struct DutyCycle {
    last_step_started_at: MonotonicTime,
    last_step_ended_at: MonotonicTime,
}

impl DutyCycle {
    fn last_step_duration(&self) -> Duration {
        self.last_step_ended_at.saturating_sub(self.last_step_started_at)
    }

    /// Waits until the next step may start.
    async fn pause(&self, clock: &dyn Clock, throttle: Throttle<'_>) {
        if !throttle.is_active(clock.monotonic()) {
            return;
        }
        clock.sleep_until(self.last_step_ended_at + (self.last_step_duration() * PAUSE_FACTOR).min(MAX_PAUSE)).await;
        if let Some(accepted_at) =
            throttle.urgent.last_accepted_at().filter(|at| clock.monotonic() < *at + URGENT_SEND_TIME)
        {
            clock.sleep_until(accepted_at + URGENT_SEND_TIME).await;
        }
    }
}

/// Decides when the next step of bulk work starts, and how large it is. Each large trigger gets the same backpressure
/// as a broadcast, based on the lanes that its runs have sent to.
pub(crate) struct Pacer<'a> {
    throttle: &'a BulkThrottle,
    deliveries: &'a dyn DeliveryStore,
    telemetry: &'a dyn TelemetrySink,
    backpressure: Backpressure,
    lanes: BTreeMap<TriggerId, BTreeSet<Lane>>,
    duty_cycle: DutyCycle,
}

impl<'a> Pacer<'a> {
    pub fn new(
        throttle: &'a BulkThrottle,
        deliveries: &'a dyn DeliveryStore,
        telemetry: &'a dyn TelemetrySink,
    ) -> Self {
        // Keep the backlog short: throttling does not affect deliveries that are already queued, so the first urgent
        // messages compete with the whole backlog.
        let backpressure = Backpressure::new(BacklogGoal::Short);
        Self { throttle, deliveries, telemetry, backpressure, lanes: BTreeMap::new(), duty_cycle: DutyCycle::default() }
    }

    /// Waits until a step that adds no deliveries may start, and returns its maximum size.
    pub async fn start_step(&mut self) -> u16 {
        let clock = &*self.throttle.clock;
        self.duty_cycle.pause(clock, self.throttle.state()).await;
        self.duty_cycle.last_step_started_at = clock.monotonic();
        if self.throttle.state().is_active(clock.monotonic()) {
            self.telemetry.record(&TelemetryEvent::Workflow(WorkflowEvent::StepThrottled));
        }
        self.throttle.max_bulk_step_size()
    }

    pub fn end_step(&mut self) {
        self.duty_cycle.last_step_ended_at = self.throttle.clock.monotonic();
    }

    /// Waits until a step of the trigger's runs may start. Returns its maximum size, or `None` if its lanes stay full.
    pub async fn start_run_step(&mut self, trigger: TriggerId) -> Result<Option<u16>> {
        let Some(capacity) = self.wait_for_capacity(trigger).await? else { return Ok(None) };
        Ok(Some(capacity.min(self.start_step().await)))
    }

    /// Ends a step of the trigger's runs, which added deliveries to these lanes.
    pub fn end_run_step(&mut self, trigger: TriggerId, new_delivery_lanes: Vec<Lane>) {
        self.end_step();
        if self.lanes.len() >= MAX_PACED_TRIGGERS && !self.lanes.contains_key(&trigger) {
            self.lanes.clear();
        }
        let lanes = self.lanes.entry(trigger).or_default();
        for lane in new_delivery_lanes {
            self.backpressure.record_added(&lane);
            lanes.insert(lane);
        }
    }

    async fn wait_for_capacity(&mut self, trigger: TriggerId) -> Result<Option<u16>> {
        let Some(lanes) = self.lanes.get(&trigger) else { return Ok(Some(FIRST_STEP_RUNS)) };
        let clock = &*self.throttle.clock;
        let deliveries = self.deliveries;
        let deadline = clock.monotonic() + MAX_CAPACITY_WAIT;
        while let Err(retry_at) = self.backpressure.available_capacity(clock, deliveries, lanes).await? {
            if retry_at > deadline {
                return Ok(None);
            }
            clock.sleep_until(retry_at).await;
        }
        // A step may use the capacity that becomes available while it runs. Otherwise the steps that follow each
        // measurement of lane depths would be too small to process several audience pages concurrently.
        let expected_end = clock.monotonic() + self.duty_cycle.last_step_duration();
        Ok(Some(u16::try_from(self.backpressure.capacity_at(expected_end, lanes)).unwrap_or(u16::MAX)))
    }
}

#[cfg(test)]
mod tests {
    use std::sync::{Arc, Mutex};

    use belfry_domain::UnixMs;

    use super::*;

    const MILLISECOND: Duration = Duration::from_millis(1);
    const PERIOD: Duration = Duration::from_secs(10);

    /// A clock that jumps to the end of every sleep. If `flooded_traffic` is set, an urgent message arrives at
    /// that moment.
    struct JumpingClock {
        now: Mutex<MonotonicTime>,
        flooded_traffic: Option<Arc<UrgentTraffic>>,
    }

    #[async_trait::async_trait]
    impl Clock for JumpingClock {
        fn now(&self) -> UnixMs {
            UnixMs(0)
        }

        fn monotonic(&self) -> MonotonicTime {
            *self.now.lock().unwrap()
        }

        async fn sleep_until(&self, until: MonotonicTime) {
            let now = self.monotonic().max(until);
            *self.now.lock().unwrap() = now;
            if let Some(urgent) = &self.flooded_traffic {
                urgent.record(now);
            }
        }
    }

    /// Returns the pause after a step that started at time zero and took `step_time`.
    async fn pause_after(step_time: Duration, urgent: &Arc<UrgentTraffic>, is_flooded: bool) -> Duration {
        let clock = JumpingClock { now: Mutex::new(step_time), flooded_traffic: is_flooded.then(|| urgent.clone()) };
        DutyCycle { last_step_started_at: Duration::ZERO, last_step_ended_at: step_time }
            .pause(&clock, Throttle { urgent, period: PERIOD })
            .await;
        clock.monotonic().saturating_sub(step_time)
    }

    #[test]
    fn steps_are_small_for_a_period_after_each_urgent_message() {
        let urgent = UrgentTraffic::default();
        let throttle = Throttle { urgent: &urgent, period: PERIOD };
        assert_eq!(throttle.max_step_size(Duration::ZERO), u16::MAX);
        urgent.record(MILLISECOND);
        assert_eq!(throttle.max_step_size(PERIOD), THROTTLED_STEP_SIZE);
        assert_eq!(throttle.max_step_size(PERIOD + MILLISECOND), u16::MAX);
        assert_eq!(Throttle { period: Duration::ZERO, ..throttle }.max_step_size(Duration::ZERO), u16::MAX);
    }

    #[tokio::test]
    async fn a_throttled_step_is_followed_by_a_pause_in_proportion_to_its_time() {
        let urgent = Arc::new(UrgentTraffic::default());
        assert_eq!(pause_after(3 * MILLISECOND, &urgent, false).await, Duration::ZERO);
        urgent.record(Duration::ZERO);
        assert_eq!(pause_after(3 * MILLISECOND, &urgent, false).await, 3 * MILLISECOND * PAUSE_FACTOR);
    }

    #[tokio::test]
    async fn the_pause_is_bounded_however_many_urgent_messages_arrive() {
        let urgent = Arc::new(UrgentTraffic::default());
        urgent.record(Duration::ZERO);
        assert_eq!(pause_after(Duration::from_secs(1), &urgent, true).await, MAX_PAUSE + URGENT_SEND_TIME);
    }
}
