//! Fan-out progress: which node owns it, how many rows may be sent next, and the results.

use std::time::Duration;

use super::{
    Broadcast, BroadcastCounts, BroadcastState, FanOutOwner, HaltReason, MAX_REPORTED_ROWS, RowCursor, RowProblem,
};
use crate::time::UnixMs;

/// The result of one fan-out step.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct FanOutProgress {
    pub counts: BroadcastCounts,
    pub refused_rows: Vec<RowProblem>,
    /// Where the next step continues.
    pub next_cursor: RowCursor,
}

impl Broadcast {
    /// Whether rows may be fanned out now, ignoring limits on how many.
    #[must_use]
    pub fn is_due(&self, now: UnixMs) -> bool {
        self.state == BroadcastState::Running && self.plan.starts_at.is_none_or(|at| at <= now)
    }

    #[must_use]
    pub fn is_owned_by(&self, node: &str) -> bool {
        self.state == BroadcastState::Running && self.fan_out_owner.as_ref().is_some_and(|owner| owner.node == node)
    }

    /// Makes `node` the fan-out owner, replacing any previous one.
    #[must_use]
    pub fn take_over(&self, node: &str) -> Self {
        let fence = self.fence + 1;
        Self { fan_out_owner: Some(FanOutOwner { node: node.to_owned(), fence }), fence, ..self.next_revision() }
    }

    /// Records a heartbeat of the fan-out owner by incrementing the revision, which other nodes watch.
    #[must_use]
    pub fn renew_ownership(&self) -> Self {
        self.next_revision()
    }

    /// Returns how many more rows may be fanned out before the canary pause; `None` means no limit.
    #[must_use]
    pub fn rows_until_canary(&self) -> Option<u64> {
        let canary_rows = self.plan.canary_rows.filter(|_| !self.canary_passed)?;
        // Duplicate rows count towards the canary. Otherwise every crash or retried upload would send another full set
        // of canary rows.
        Some(canary_rows.saturating_sub(self.counts.processed - self.counts.suppressed))
    }

    /// Applies a fan-out step, which may finish the broadcast or pause it at the end of its canary.
    #[must_use]
    pub fn apply_step(&self, progress: FanOutProgress, now: UnixMs) -> Self {
        let mut updated =
            Self { cursor: progress.next_cursor, counts: self.counts.plus(&progress.counts), ..self.clone() };
        updated.refused_rows.extend(progress.refused_rows);
        updated.refused_rows.truncate(MAX_REPORTED_ROWS);
        if updated.audience.is_none_or(|audience| progress.next_cursor.chunk >= audience.chunk_count) {
            return updated.to_finished(BroadcastState::Done, now);
        }
        match updated.rows_until_canary() {
            Some(0) => updated.to_paused(HaltReason::Canary),
            _ => updated.next_revision(),
        }
    }

    /// Whether rows that were in flight when the broadcast entered this state must be cancelled.
    #[must_use]
    pub const fn cancels_in_flight_rows(&self) -> bool {
        matches!(self.state, BroadcastState::Aborted(_) | BroadcastState::Paused(HaltReason::Cancelled))
    }

    /// Whether it may have sent rows that the store has forgotten since. A ready one may have been started meanwhile.
    #[must_use]
    pub fn may_have_forgotten_run(&self, is_before_loss: impl Fn(UnixMs) -> bool) -> bool {
        matches!(self.state, BroadcastState::Ready | BroadcastState::Running) && is_before_loss(self.touched_at)
    }

    /// Pauses after the store was restored from a backup: the true progress is unknown, so an operator must decide.
    #[must_use]
    pub fn pause_for_restore(&self) -> Self {
        self.to_paused(HaltReason::Restored)
    }

    /// Whether the broadcast was started or resumed more than `expiry` ago. Rows that wait for a local time are not due
    /// before it.
    #[must_use]
    pub fn is_overdue(&self, expiry: Duration, now: UnixMs) -> bool {
        let is_overdue = |due_at: UnixMs| now.since(due_at) > expiry;
        self.state == BroadcastState::Running
            && self.progress_baseline.is_some_and(|baseline| is_overdue(baseline.started_at))
            && self.plan.local_send_time.as_ref().and_then(|local| local.resolve(None)).is_none_or(is_overdue)
    }

    /// Whether it is overdue, and the fan-out has not begun since it was started or resumed.
    #[must_use]
    pub fn is_too_late_to_begin(&self, expiry: Duration, now: UnixMs) -> bool {
        self.is_overdue(expiry, now)
            && self.progress_baseline.is_some_and(|baseline| baseline.processed_rows == self.counts.processed)
    }

    /// Pauses a broadcast that is too late to begin or to go on. The time until it is abandoned counts
    /// from now, because it may have been started months ago.
    #[must_use]
    pub fn pause_as_late(&self, now: UnixMs) -> Self {
        Self { touched_at: now, ..self.to_paused(HaltReason::Late) }
    }

    /// Pauses because rows are missing from the store; the file must be uploaded again.
    #[must_use]
    pub fn pause_for_lost_rows(&self) -> Self {
        self.to_paused(HaltReason::RowsLost)
    }
}

impl BroadcastCounts {
    #[must_use]
    pub const fn plus(&self, other: &Self) -> Self {
        Self {
            processed: self.processed + other.processed,
            accepted: self.accepted + other.accepted,
            scheduled: self.scheduled + other.scheduled,
            suppressed: self.suppressed + other.suppressed,
            duplicates: self.duplicates + other.duplicates,
            conflicting: self.conflicting + other.conflicting,
            refused: self.refused + other.refused,
        }
    }
}
