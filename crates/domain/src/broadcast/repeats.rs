//! Rows are recognised as duplicates only within their class's deduplication window, so a broadcast must not go through
//! another upload after that.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::{Broadcast, BroadcastState};
use crate::time::UnixMs;

/// Allows for the time between checking a row and storing it.
const MAX_MARGIN: Duration = Duration::from_secs(60);

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FirstStart {
    /// No row was accepted before this time.
    pub at: UnixMs,
    /// The number of the first upload that was fanned out, or 0 if it is unknown.
    pub upload: u32,
}

impl Broadcast {
    /// Whether a row of any upload may have been accepted.
    #[must_use]
    pub const fn was_fanned_out(&self) -> bool {
        self.fence > 0
    }

    /// Returns what to store as `first_start` when the broadcast is started now.
    #[must_use]
    pub fn first_start_as_of(&self, now: UnixMs) -> FirstStart {
        let due_at = |at: UnixMs| self.plan.starts_at.map_or(at, |starts_at| starts_at.max(at));
        if self.was_fanned_out() {
            self.first_start.unwrap_or(FirstStart { at: due_at(self.created_at), upload: 0 })
        } else {
            FirstStart { at: due_at(now), upload: self.audience.map_or(0, |audience| audience.upload_number) }
        }
    }

    /// Whether the deduplication window of the first rows has ended.
    #[must_use]
    pub fn has_forgotten_rows(&self, dedup_window: Duration, now: UnixMs) -> bool {
        now.since(self.first_start_as_of(now).at) + MAX_MARGIN.min(dedup_window / 10) > dedup_window
    }

    /// Whether fanning out the current audience could send a row of an earlier upload again.
    #[must_use]
    pub fn may_repeat_rows(&self, dedup_window: Duration, now: UnixMs) -> bool {
        let is_later_upload = match self.first_start.zip(self.audience) {
            Some((first, audience)) => first.upload != audience.upload_number,
            None => self.state == BroadcastState::Ready,
        };
        is_later_upload && self.has_forgotten_rows(dedup_window, now)
    }
}
