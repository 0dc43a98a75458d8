//! Paces the work of large triggers. This bulk work proceeds only as fast as its lanes send. A step here is a
//! unit of bulk work, not a step of a workflow.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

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

/// Decides when the next step of bulk work starts, and how large it is. Each large trigger gets the same backpressure
/// as a broadcast, based on the lanes that its runs have sent to.
pub(crate) struct Pacer<'a> {
    clock: &'a dyn Clock,
    deliveries: &'a dyn DeliveryStore,
    backpressure: Backpressure,
    lanes: BTreeMap<TriggerId, BTreeSet<Lane>>,
    step_started_at: MonotonicTime,
    last_step_duration: Duration,
}

impl<'a> Pacer<'a> {
    pub fn new(clock: &'a dyn Clock, deliveries: &'a dyn DeliveryStore) -> Self {
        // Keep the backlog short, because the tenant's other messages in the same lane queue behind it.
        let backpressure = Backpressure::new(BacklogGoal::Short);
        Self {
            clock,
            deliveries,
            backpressure,
            lanes: BTreeMap::new(),
            step_started_at: MonotonicTime::ZERO,
            last_step_duration: Duration::ZERO,
        }
    }

    /// Waits until a step of the trigger's runs may start. Returns its maximum size, or `None` if its lanes stay full.
    pub async fn start_run_step(&mut self, trigger: TriggerId) -> Result<Option<u16>> {
        let capacity = self.wait_for_capacity(trigger).await?;
        self.step_started_at = self.clock.monotonic();
        Ok(capacity)
    }

    /// Ends a step of the trigger's runs, which added deliveries to these lanes.
    pub fn end_run_step(&mut self, trigger: TriggerId, new_delivery_lanes: Vec<Lane>) {
        self.last_step_duration = self.clock.monotonic().saturating_sub(self.step_started_at);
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
        let clock = self.clock;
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
        let expected_end = clock.monotonic() + self.last_step_duration;
        Ok(Some(u16::try_from(self.backpressure.capacity_at(expected_end, lanes)).unwrap_or(u16::MAX)))
    }
}
