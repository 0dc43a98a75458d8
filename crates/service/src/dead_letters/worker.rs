//! Runs redrive steps as they become due, and deletes expired dead letters.

use std::collections::BTreeMap;
use std::sync::Arc;

use belfry_core::observe::{TelemetryEvent, TelemetrySink};
use belfry_core::ports::caps::CapStore;
use belfry_core::ports::due::Work;
use belfry_core::ports::holds::HoldStore;
use belfry_core::worker::WorkerContext;
use belfry_domain::Key;

use super::DeadLetterService;
use crate::background::RETRY_DELAY;

pub struct RedriveWorker {
    pub dead_letters: DeadLetterService,
    pub caps: Arc<dyn CapStore>,
    pub holds: Arc<dyn HoldStore>,
    pub telemetry: Arc<dyn TelemetrySink>,
}

impl RedriveWorker {
    /// Returns the key of the list of redrives, for the probe to watch.
    #[must_use]
    pub fn list_key() -> Key {
        super::redrives::list_key()
    }

    pub async fn run(self: Arc<Self>, context: WorkerContext) {
        let (mut sweep_progress, mut delay) = (BTreeMap::new(), RETRY_DELAY);
        let mut wake = context.wake_on(Work::List(Self::list_key()));
        loop {
            context.sleep(delay).await;
            let has_more_work = if wake.should_poll() {
                self.dead_letters.step_redrives(&*self.caps, &*self.holds).await
            } else {
                Ok(false)
            };
            if has_more_work != Ok(false) {
                wake.poll_again();
            }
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
