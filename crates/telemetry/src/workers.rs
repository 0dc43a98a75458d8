//! The metric and the incident for background workers that make no progress.

use belfry_core::observe::incidents::{Incident, IncidentKind};
use belfry_core::ports::clock::MonotonicTime;
use belfry_core::worker::{STALL_TIMEOUT, Stall, WorkerRegistry};
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::registry::Registry;

#[derive(Default)]
pub(super) struct WorkerMonitor {
    pub registry: WorkerRegistry,
    stalled: Family<[(&'static str, &'static str); 1], Gauge>,
    /// Held during a scrape, so that a concurrent one never sees the gauges half rebuilt.
    scrape_lock: parking_lot::Mutex<()>,
}

impl WorkerMonitor {
    pub fn new(registry: &mut Registry) -> Self {
        let monitor = Self::default();
        let help = "1 while a background worker hangs or keeps panicking";
        registry.register("worker_stalled", help, monitor.stalled.clone());
        monitor
    }

    /// Sets one gauge for each running worker, and then calls `render`.
    pub fn with_current_gauges(&self, now: MonotonicTime, render: impl FnOnce() -> String) -> String {
        let _guard = self.scrape_lock.lock();
        self.stalled.clear();
        for (name, stall) in self.registry.health(now) {
            self.stalled.get_or_create(&[("task", name)]).set(stall.is_some().into());
        }
        render()
    }

    pub fn incidents(&self, now: MonotonicTime) -> impl Iterator<Item = Incident> {
        self.registry.health(now).into_iter().filter_map(|(name, stall)| {
            let problem = match stall? {
                Stall::Hanging => format!("has made no progress for {} minutes", STALL_TIMEOUT.as_secs() / 60),
                Stall::Panicking => "panics after every restart".to_owned(),
            };
            Some(Incident::new(
                IncidentKind::WorkerStalled,
                name,
                format!("The background worker \"{name}\" {problem}."),
            ))
        })
    }
}
