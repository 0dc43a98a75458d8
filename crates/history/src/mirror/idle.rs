//! Keeps the mirror's header current with one statement instead of a round, while the probe finds nothing to copy.

use belfry_core::loss_gate::Sending;
use belfry_core::observe::HistoryEvent;
use belfry_core::ports::clock::MonotonicTime;
use belfry_core::worker::{Wake, WorkerContext};
use parking_lot::MutexGuard;

use super::Mirror;
use super::sync::{COPY_INTERVAL, HEADER_INTERVAL};
use crate::Result;

/// A mirror with these versions has every write until these times.
pub(super) struct IdleState {
    versions: Vec<i64>,
    complete_until: Vec<i64>,
}

impl Mirror {
    fn lock_idle_state(&self) -> MutexGuard<'_, Option<IdleState>> {
        self.idle_state.lock()
    }

    /// Records what a probe has found for these versions. `complete_until` is empty if there is something to copy.
    pub fn record_probe(&self, versions: Vec<i64>, complete_until: Vec<i64>) {
        let is_idle = !complete_until.is_empty();
        *self.lock_idle_state() = is_idle.then_some(IdleState { versions, complete_until });
    }

    /// Returns when the next round is needed, at the latest at `renew_at`.
    pub(super) async fn wait_while_idle(&self, wake: &mut Wake, renew_at: MonotonicTime, context: &WorkerContext) {
        loop {
            let confirm_at = self.clock.monotonic() + HEADER_INTERVAL;
            tokio::select! {
                biased;
                () = wake.sleep(COPY_INTERVAL) => return,
                () = context.sleep_until(confirm_at.min(renew_at)) => {}
            }
            // After a failure, the round finds and reports the cause.
            if renew_at <= confirm_at || self.confirm_header().await != Ok(true) {
                return;
            }
        }
    }

    /// Returns `false` if the header may need more than its times updated.
    async fn confirm_header(&self) -> Result<bool> {
        let idle_state = self.lock_idle_state().take();
        let Some(state) = idle_state.filter(|_| self.gate.sending() == Sending::Confirmed) else { return Ok(false) };
        self.history.report(HistoryEvent::MirrorMeasured { pending_count: 0 });
        if state.versions != *self.confirmed_versions() {
            // The mover's round has written the header since the probe.
            return Ok(true);
        }
        let markers = self.mirrored_markers().await?;
        let confirmation = self.database.confirm_mirror(&state.versions, &markers, &state.complete_until);
        self.history.guard_background(confirmation).await
    }
}
