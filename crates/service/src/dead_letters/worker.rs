//! Runs redrive steps as they become due, and deletes expired dead letters.

use std::collections::BTreeMap;
use std::sync::Arc;

use belfry_core::observe::{TelemetryEvent, TelemetrySink};
use belfry_core::ports::caps::CapStore;
use belfry_core::ports::holds::HoldStore;
use belfry_core::worker::WorkerContext;

use super::DeadLetterService;
use crate::background::RETRY_DELAY;

pub struct RedriveWorker {
    pub dead_letters: DeadLetterService,
    pub caps: Arc<dyn CapStore>,
    pub holds: Arc<dyn HoldStore>,
    pub telemetry: Arc<dyn TelemetrySink>,
}

impl RedriveWorker {
    pub async fn run(self: Arc<Self>, context: WorkerContext) {
        let (mut sweep_progress, mut delay) = (BTreeMap::new(), RETRY_DELAY);
        loop {
            context.sleep(delay).await;
            let has_more_work = self.dead_letters.step_redrives(&*self.caps, &*self.holds).await;
            if has_more_work == Ok(true) {
                delay = RETRY_DELAY / 20;
                continue;
            }
            delay = RETRY_DELAY;
            if let Err(error) = self.dead_letters.dead_events.sweep(&mut sweep_progress).await.and(has_more_work) {
                self.telemetry.record(&TelemetryEvent::StoreUnavailable { operation: "dead_letters", error });
            }
        }
    }
}
