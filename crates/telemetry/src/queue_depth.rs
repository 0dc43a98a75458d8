//! Gauges for queue depth per lane and for unresolved deliveries, set from the store's counts.

use std::collections::BTreeMap;
use std::sync::atomic::AtomicU64;

use belfry_core::ports::deliveries::{LaneDepth, QueueDepths};
use belfry_domain::UnixMs;
use parking_lot::Mutex;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::registry::{Registry, Unit};

use crate::labels::{Label, LabelNames};

type LaneLabels = [(&'static str, Label); 2];
pub(super) type SecondsGauge = Gauge<f64, AtomicU64>;

#[derive(Default)]
pub(super) struct DepthGauges {
    due: Family<LaneLabels, Gauge>,
    waiting: Family<LaneLabels, Gauge>,
    sending: Family<LaneLabels, Gauge>,
    oldest_due_age: Family<LaneLabels, SecondsGauge>,
    unknown: Gauge,
    oldest_unknown_age: SecondsGauge,
    parked: Gauge,
    on_hold: Gauge,
    /// The lanes exported last time, so that a lane that disappears is also removed from the gauges.
    exported_lanes: Mutex<Vec<LaneLabels>>,
}

#[derive(Default)]
struct LaneTotals {
    due_count: u64,
    waiting_count: u64,
    sending_count: u64,
    oldest_due_at: Option<UnixMs>,
}

impl LaneTotals {
    fn add(&mut self, lane_depth: &LaneDepth) {
        self.due_count += lane_depth.due;
        self.waiting_count += lane_depth.waiting;
        self.sending_count += lane_depth.sending;
        self.oldest_due_at = self.oldest_due_at.into_iter().chain(lane_depth.oldest_due_at).min();
    }
}

impl DepthGauges {
    pub fn register(&self, registry: &mut Registry) {
        registry.register("lane_due", "Deliveries that are ready to be claimed", self.due.clone());
        registry.register("lane_waiting", "Deliveries that are not due yet", self.waiting.clone());
        registry.register("lane_sending", "Deliveries currently claimed by a worker", self.sending.clone());
        let help = "Age of the oldest due delivery";
        registry.register_with_unit("lane_oldest_due", help, Unit::Seconds, self.oldest_due_age.clone());
        registry.register("unknown_deliveries", "Deliveries with an unknown outcome", self.unknown.clone());
        let help = "Age of the oldest unknown outcome";
        registry.register_with_unit("oldest_unknown", help, Unit::Seconds, self.oldest_unknown_age.clone());
        registry.register("parked_deliveries", "Parked deliveries that need operator action", self.parked.clone());
        let help = "Deliveries held because the store was restored from a backup";
        registry.register("held_after_restore", help, self.on_hold.clone());
    }

    pub fn set(&self, depths: &QueueDepths, now: UnixMs, label_names: &LabelNames) {
        let mut totals_by_lane: BTreeMap<LaneLabels, LaneTotals> = BTreeMap::new();
        for lane_depth in &depths.lanes {
            let priority = Label::from(lane_depth.lane.priority.name());
            let labels = [("provider", label_names.provider(&lane_depth.lane.provider)), ("priority", priority)];
            totals_by_lane.entry(labels).or_default().add(lane_depth);
        }
        for (labels, totals) in &totals_by_lane {
            self.due.get_or_create(labels).set(to_gauge_value(totals.due_count));
            self.waiting.get_or_create(labels).set(to_gauge_value(totals.waiting_count));
            self.sending.get_or_create(labels).set(to_gauge_value(totals.sending_count));
            self.oldest_due_age.get_or_create(labels).set(age_seconds(totals.oldest_due_at, now));
        }
        let mut exported_lanes = self.exported_lanes.lock();
        for removed_labels in exported_lanes.iter().filter(|labels| !totals_by_lane.contains_key(*labels)) {
            self.due.remove(removed_labels);
            self.waiting.remove(removed_labels);
            self.sending.remove(removed_labels);
            self.oldest_due_age.remove(removed_labels);
        }
        *exported_lanes = totals_by_lane.into_keys().collect();
        drop(exported_lanes);
        self.unknown.set(to_gauge_value(depths.unknown_count));
        self.oldest_unknown_age.set(age_seconds(depths.oldest_unknown_at, now));
        self.parked.set(to_gauge_value(depths.parked_count));
        self.on_hold.set(to_gauge_value(depths.on_hold_count));
    }
}

fn to_gauge_value(count: u64) -> i64 {
    i64::try_from(count).unwrap_or(i64::MAX)
}

fn age_seconds(since: Option<UnixMs>, now: UnixMs) -> f64 {
    since.map_or(0.0, |since| now.since(since).as_secs_f64())
}
