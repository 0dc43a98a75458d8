//! Notices when this node's workers resume after they were stopped or could not reach the store. Callers may have been
//! unable to send events in that time, so the waits that fell due in it give them time to retry.

use std::time::Duration;

use belfry_domain::UnixMs;
use parking_lot::{Mutex, MutexGuard};

/// A longer time without a successful poll counts as downtime. The probe's answers count as polls.
const MAX_POLL_GAP: Duration = Duration::from_secs(30);

#[derive(Default)]
pub(crate) struct Downtime(Mutex<Polls>);

#[derive(Default)]
struct Polls {
    /// `None` until the worker loops start.
    last_at: Option<UnixMs>,
    resumed_at: Option<UnixMs>,
}

impl Downtime {
    /// Called when the worker loops start. Their first successful poll ends a downtime of unknown length.
    pub fn record_start(&self) {
        self.polls().last_at = Some(UnixMs(0));
    }

    pub fn record_poll(&self, now: UnixMs) {
        let mut polls = self.polls();
        let Some(last_at) = polls.last_at else { return };
        if now.since(last_at) > MAX_POLL_GAP {
            polls.resumed_at = Some(now);
        }
        polls.last_at = Some(now);
    }

    /// Returns when the latest downtime ended.
    pub fn ended_at(&self) -> Option<UnixMs> {
        self.polls().resumed_at
    }

    fn polls(&self) -> MutexGuard<'_, Polls> {
        self.0.lock()
    }
}
