//! Runs redrive steps as they become due, and deletes expired dead letters.

use std::collections::BTreeMap;
use std::sync::Arc;

use belfry_core::observe::{TelemetryEvent, TelemetrySink};
use belfry_core::ports::caps::CapStore;
use belfry_core::ports::clock::Clock;
use belfry_core::ports::holds::HoldStore;

use super::DeadLetterService;
use crate::background::{RETRY_DELAY, catch_panic, sleep};

pub struct RedriveWorker {
    pub dead_letters: DeadLetterService,
    pub caps: Arc<dyn CapStore>,
    pub holds: Arc<dyn HoldStore>,
    pub clock: Arc<dyn Clock>,
    pub telemetry: Arc<dyn TelemetrySink>,
}

impl RedriveWorker {
    pub async fn run(self) {
        let (mut sweep_progress, mut delay) = (BTreeMap::new(), RETRY_DELAY);
        loop {
            sleep(&*self.clock, delay).await;
            let run_due_work = async {
                let has_more_work = self.dead_letters.step_redrives(&*self.caps, &*self.holds).await;
                Ok(if has_more_work == Ok(true) {
                    has_more_work
                } else {
                    self.dead_letters.sweep_dead_events(&mut sweep_progress).await.and(has_more_work)
                })
            };
            delay = RETRY_DELAY;
            match catch_panic(&*self.telemetry, run_due_work).await {
                Ok(Ok(true)) => delay /= 20,
                Ok(Err(error)) => {
                    self.telemetry.record(&TelemetryEvent::StoreUnavailable { operation: "dead_letters", error })
                }
                Ok(Ok(false)) | Err(_) => {}
            }
        }
    }
}
