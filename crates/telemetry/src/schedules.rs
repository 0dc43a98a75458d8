//! Log lines and metrics for schedules: the outcome of each run and how late it was.

use std::time::Duration;

use belfry_core::observe::{ScheduleEvent, ScheduleLabel};
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::histogram::Histogram;
use prometheus_client::registry::{Registry, Unit};
use tracing::{error, info, warn};

use crate::labels::Label;

const LOG_TARGET: &str = "belfry::schedules";

type RunCounter = Family<[(&'static str, Label); 1], Counter>;

pub(super) struct ScheduleMetrics {
    runs: RunCounter,
    lateness: Histogram,
    unreadable_schedules: Counter,
}

impl Default for ScheduleMetrics {
    fn default() -> Self {
        let lateness = Histogram::new([0.1, 0.5, 1.0, 5.0, 30.0, 300.0, 3_600.0, 86_400.0, 604_800.0]);
        Self { runs: RunCounter::default(), lateness, unreadable_schedules: Counter::default() }
    }
}

impl ScheduleMetrics {
    pub fn register(&self, registry: &mut Registry) {
        registry.register("schedule_slots", "Schedule runs, by outcome", self.runs.clone());
        let help = "Delay between a run's due time and its processing";
        registry.register_with_unit("schedule_lateness", help, Unit::Seconds, self.lateness.clone());
        let help = "Times that a due schedule could not be read";
        registry.register("schedules_unreadable", help, self.unreadable_schedules.clone());
    }

    pub fn observe(&self, event: &ScheduleEvent) {
        match event {
            ScheduleEvent::Sent { lateness, .. } | ScheduleEvent::Triggered { lateness, .. } => {
                self.count_runs("accepted", Some(*lateness), 1)
            }
            ScheduleEvent::Refused { lateness, .. } => self.count_runs("refused", Some(*lateness), 1),
            ScheduleEvent::Missed { slot_count, .. } => self.count_runs("missed", None, *slot_count),
            // Operator actions are logged, and their requests are counted by the HTTP metrics.
            ScheduleEvent::Set { .. }
            | ScheduleEvent::Paused { .. }
            | ScheduleEvent::Resumed { .. }
            | ScheduleEvent::Removed { .. }
            | ScheduleEvent::Finished => {}
        }
    }

    fn count_runs(&self, outcome: &'static str, lateness: Option<Duration>, count: u32) {
        self.runs.get_or_create(&[("outcome", outcome.into())]).inc_by(u64::from(count));
        lateness.into_iter().for_each(|lateness| self.lateness.observe(lateness.as_secs_f64()));
    }

    pub fn count_unreadable(&self, count: u32) {
        self.unreadable_schedules.inc_by(u64::from(count));
    }
}

pub(super) fn log_event(schedule: &ScheduleLabel, event: &ScheduleEvent) {
    let ScheduleLabel { tenant, environment, name } = schedule;
    match event {
        ScheduleEvent::Set { actor: by } => {
            info!(target: LOG_TARGET, fact = "schedule_set", tenant, environment, name, by, "a schedule was created or updated");
        }
        ScheduleEvent::Paused { actor: by } => {
            info!(target: LOG_TARGET, fact = "schedule_paused", tenant, environment, name, by, "a schedule was paused");
        }
        ScheduleEvent::Resumed { actor: by } => {
            info!(target: LOG_TARGET, fact = "schedule_resumed", tenant, environment, name, by, "a schedule was resumed");
        }
        ScheduleEvent::Removed { actor: by } => {
            info!(target: LOG_TARGET, fact = "schedule_removed", tenant, environment, name, by, "a schedule was removed");
        }
        ScheduleEvent::Sent { notification, lateness } => {
            let late_ms = u64::try_from(lateness.as_millis()).unwrap_or(u64::MAX);
            info!(target: LOG_TARGET, fact = "schedule_sent", tenant, environment, name, %notification, late_ms,
                "a scheduled notification was accepted");
        }
        ScheduleEvent::Triggered { trigger, lateness } => {
            let late_ms = u64::try_from(lateness.as_millis()).unwrap_or(u64::MAX);
            info!(target: LOG_TARGET, fact = "schedule_triggered", tenant, environment, name, %trigger, late_ms,
                "a scheduled trigger was accepted");
        }
        ScheduleEvent::Refused { pointers, .. } => {
            let pointers = pointers.join(" ");
            warn!(target: LOG_TARGET, fact = "schedule_refused", tenant, environment, name, pointers,
                "a scheduled notification was rejected; the schedule's last_run has the reasons");
        }
        ScheduleEvent::Missed { slot_count: slots, has_older_missed } => {
            warn!(target: LOG_TARGET, fact = "schedule_missed", tenant, environment, name, slots,
                and_older = has_older_missed,
                "scheduled runs were skipped because no node was running");
        }
        ScheduleEvent::Finished => {
            info!(target: LOG_TARGET, fact = "schedule_over", tenant, environment, name, "a schedule has no remaining runs");
        }
    }
}

pub(super) fn log_unreadable(count: u32) {
    error!(target: LOG_TARGET, fact = "schedules_unreadable", count, "due schedules cannot be read; they are left unchanged");
}
