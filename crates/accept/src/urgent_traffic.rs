//! Tracks when this node last accepted a latency-sensitive message, such as a login code. Bulk work reads this to
//! leave CPU and store capacity for further urgent messages.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use belfry_core::ports::clock::{Clock, MonotonicTime};
use belfry_core::ports::deliveries::NewNotification;
use belfry_domain::Priority;
use belfry_domain::timeline::EntryPoint;

#[derive(Default)]
pub struct UrgentTraffic {
    /// When the last urgent message was accepted, in monotonic microseconds plus one. Zero means never.
    last_accepted_micros: AtomicU64,
}

impl UrgentTraffic {
    /// Records that an urgent message was accepted at `now`.
    pub fn record(&self, now: MonotonicTime) {
        let micros = u64::try_from(now.as_micros()).unwrap_or(u64::MAX);
        self.last_accepted_micros.fetch_max(micros.saturating_add(1), Ordering::Relaxed);
    }

    #[must_use]
    pub fn last_accepted_at(&self) -> Option<MonotonicTime> {
        self.last_accepted_micros.load(Ordering::Relaxed).checked_sub(1).map(Duration::from_micros)
    }

    /// Records the batch if it has a high-priority delivery that is due. Broadcasts and workflows do not count, so that
    /// they cannot slow themselves down. The workflow worker records the messages of small triggers itself.
    pub(super) fn observe(&self, clock: &dyn Clock, batch: &[NewNotification]) {
        let is_urgent = |planned: &NewNotification| {
            !matches!(planned.entry_point, EntryPoint::Broadcast | EntryPoint::Workflow)
                && (planned.deliveries.iter())
                    .any(|delivery| delivery.lane.priority == Priority::High && delivery.due_at <= clock.now())
        };
        if batch.iter().any(is_urgent) {
            self.record(clock.monotonic());
        }
    }
}
