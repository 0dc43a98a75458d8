//! The digest worker: builds the digests that are due. Any number of nodes may run it: a digest that is already stored
//! is not built again, and another node continues after a crash. It makes no decisions itself: the domain decides what
//! happens to an item, and [`DigestService`] how a digest is built.

use std::sync::Arc;
use std::time::Duration;

use belfry_core::observe::{TelemetryEvent, TelemetrySink};
use belfry_core::ports::StoreError;
use belfry_core::ports::clock::{Clock, Rng};
use belfry_core::ports::digests::{DigestStore, DueSlot};
use belfry_core::ports::due::Work;
use belfry_core::ports::holds::HoldStore;
use belfry_core::worker::WorkerContext;
use belfry_domain::UnixMs;
use futures::{StreamExt as _, stream};

use super::{DigestService, FlushOutcome};
use crate::background::TENANT_ROUND_BUDGET;

/// The time between polls that the probe cannot rule out, unless a slot is known to be due sooner.
const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// Maximum number of slots fetched in one poll.
const MAX_SLOTS_PER_POLL: u16 = 64;

/// Number of slots processed concurrently.
const MAX_CONCURRENT_SLOTS: usize = 8;

/// Delay before retrying a slot whose digest cannot be built now.
const RETRY_DELAY: Duration = Duration::from_secs(10);

pub struct DigestWorker {
    pub service: DigestService,
    pub digests: Arc<dyn DigestStore>,
    pub holds: Arc<dyn HoldStore>,
    pub clock: Arc<dyn Clock>,
    pub rng: Arc<dyn Rng>,
    pub telemetry: Arc<dyn TelemetrySink>,
}

/// Polls until the future is dropped, which is safe at any point.
pub async fn run(worker: Arc<DigestWorker>, context: WorkerContext) {
    let mut wake = context.wake_on(Work::Digests);
    loop {
        let now = worker.clock.now();
        let delay = match worker.poll(now).await {
            Ok(next_poll_at) => {
                next_poll_at.map_or(POLL_INTERVAL, |next_poll_at| next_poll_at.since(now).min(POLL_INTERVAL))
            }
            Err(error) => {
                worker.telemetry.record(&TelemetryEvent::StoreUnavailable { operation: "digests", error });
                wake.poll_again();
                POLL_INTERVAL
            }
        };
        if delay < POLL_INTERVAL {
            wake.poll_again();
        }
        // Always sleep a little, so that a stopped clock cannot make this loop spin.
        wake.sleep(delay.max(Duration::from_millis(1))).await;
    }
}

impl DigestWorker {
    /// Polls once. Returns when to poll again, if known.
    ///
    /// # Errors
    /// [`StoreError`]: the next poll continues.
    pub async fn poll(&self, now: UnixMs) -> Result<Option<UnixMs>, StoreError> {
        let due_page = self.digests.due_digest_slots(now, MAX_SLOTS_PER_POLL).await?;
        if due_page.slots.is_empty() {
            return Ok(due_page.next_due);
        }
        // Postpone digests due before a restore from a backup: they may have been sent since the backup was taken.
        let restored_at = self.holds.active_hold().await?;
        let mut slots = due_page.slots;
        // Several nodes poll at the same time, so each starts at a random slot.
        let start_index = usize::try_from(self.rng.next_u64() % slots.len() as u64).unwrap_or(0);
        slots.rotate_left(start_index);
        let is_full_page = slots.len() == usize::from(MAX_SLOTS_PER_POLL);
        let mut fits_budget = self.service.loader.sandbox().round_budget(TENANT_ROUND_BUDGET);
        let flushes = slots.into_iter().map(|due_slot: DueSlot| {
            let is_held = restored_at.is_some_and(|restored_at| due_slot.slot.ends_at <= restored_at);
            let should_postpone = is_held || !fits_budget(&due_slot.owner.tenant);
            self.flush_slot(due_slot, should_postpone)
        });
        let results: Vec<_> = stream::iter(flushes).buffer_unordered(MAX_CONCURRENT_SLOTS).collect().await;
        results.into_iter().collect::<Result<Vec<()>, _>>()?;
        Ok(if is_full_page { Some(now) } else { due_page.next_due })
    }

    async fn flush_slot(&self, due_slot: DueSlot, should_postpone: bool) -> Result<(), StoreError> {
        let outcome = match should_postpone {
            true => FlushOutcome::RetryLater,
            false => match self.service.flush_slot(&due_slot).await {
                // An unreadable slot must not block the other slots.
                Err(error @ StoreError::Corrupt(_)) => {
                    self.telemetry.record(&TelemetryEvent::StoreUnavailable { operation: "digests", error });
                    FlushOutcome::RetryLater
                }
                outcome => outcome?,
            },
        };
        match outcome {
            FlushOutcome::Complete => Ok(()),
            FlushOutcome::RetryLater => {
                self.digests.postpone_digest_slot(due_slot.slot, self.clock.now().plus(RETRY_DELAY)).await
            }
        }
    }
}
