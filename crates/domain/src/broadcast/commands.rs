//! Operator commands on a broadcast. Each is idempotent.

use super::{Broadcast, BroadcastError, BroadcastPlan, BroadcastState, FirstStart, HaltReason, ProgressBaseline};
use crate::UnixMs;

impl Broadcast {
    /// Starts the broadcast. Does nothing if it was already started: a caller's retry must not lift a pause or skip the
    /// canary review.
    ///
    /// # Errors
    /// [`BroadcastError`] if it was aborted or has no complete audience.
    pub fn start(&self, now: UnixMs) -> Result<Self, BroadcastError> {
        match self.state {
            BroadcastState::Running | BroadcastState::Paused(_) | BroadcastState::Done => Ok(self.clone()),
            BroadcastState::Aborted(_) => Err(BroadcastError::Finished),
            BroadcastState::Draft | BroadcastState::Ready => self.to_running(now),
        }
    }

    /// Resumes the broadcast where it was paused. Does nothing if it is running or done.
    ///
    /// # Errors
    /// [`BroadcastError`] if it was aborted, was never started or has no complete audience.
    pub fn resume(&self, now: UnixMs) -> Result<Self, BroadcastError> {
        match self.state {
            BroadcastState::Running | BroadcastState::Done => Ok(self.clone()),
            BroadcastState::Aborted(_) => Err(BroadcastError::Finished),
            BroadcastState::Draft | BroadcastState::Ready => Err(BroadcastError::NotRunning),
            BroadcastState::Paused(_) => self.to_running(now),
        }
    }

    fn to_running(&self, now: UnixMs) -> Result<Self, BroadcastError> {
        if self.upload.is_some() {
            return Err(BroadcastError::Uploading);
        }
        if self.audience.is_none() {
            return Err(BroadcastError::NoAudience);
        }
        let started_at = self.plan.starts_at.map_or(now, |at| at.max(now));
        Ok(Self {
            state: BroadcastState::Running,
            touched_at: now,
            canary_passed: self.canary_passed || self.state == BroadcastState::Paused(HaltReason::Canary),
            fan_out_owner: None,
            progress_baseline: Some(ProgressBaseline { started_at, processed_rows: self.counts.processed }),
            ..self.next_revision()
        })
    }

    /// Changes the time before which no row is fanned out. The state stays as it is.
    ///
    /// # Errors
    /// [`BroadcastError`] if it has finished, or a worker has taken it on.
    pub fn reschedule(&self, starts_at: UnixMs, now: UnixMs) -> Result<Self, BroadcastError> {
        if self.is_finished() {
            return Err(BroadcastError::Finished);
        }
        if self.was_fanned_out() {
            return Err(BroadcastError::Begun);
        }
        let due_at = starts_at.max(now);
        Ok(Self {
            plan: BroadcastPlan { starts_at: Some(starts_at), ..self.plan.clone() },
            // After a restore, a running broadcast is paused if this time is earlier than the restore.
            touched_at: if self.state == BroadcastState::Running { self.touched_at } else { now },
            first_start: self.first_start.map(|first| FirstStart { at: due_at, ..first }),
            progress_baseline: self
                .progress_baseline
                .map(|baseline| ProgressBaseline { started_at: due_at, ..baseline }),
            ..self.next_revision()
        })
    }

    /// Pauses the broadcast before the next rows. Does nothing if it is already paused.
    ///
    /// # Errors
    /// [`BroadcastError`] if it was never started or has finished.
    pub fn pause(&self, now: UnixMs) -> Result<Self, BroadcastError> {
        match self.state {
            BroadcastState::Running => Ok(Self { touched_at: now, ..self.to_paused(HaltReason::OperatorRequested) }),
            BroadcastState::Paused(_) => Ok(self.clone()),
            BroadcastState::Draft | BroadcastState::Ready => Err(BroadcastError::NotRunning),
            BroadcastState::Done | BroadcastState::Aborted(_) => Err(BroadcastError::Finished),
        }
    }

    /// Ends the broadcast permanently: no more rows are fanned out and the audience is deleted. Does nothing if it is
    /// already aborted.
    ///
    /// # Errors
    /// [`BroadcastError`] if it is done.
    pub fn abort(&self, reason: HaltReason, now: UnixMs) -> Result<Self, BroadcastError> {
        match self.state {
            BroadcastState::Aborted(_) => Ok(self.clone()),
            BroadcastState::Done => Err(BroadcastError::Finished),
            BroadcastState::Draft | BroadcastState::Ready | BroadcastState::Running | BroadcastState::Paused(_) => {
                Ok(Self { touched_at: now, ..self.to_finished(BroadcastState::Aborted(reason), now) })
            }
        }
    }

    /// Pauses a running broadcast whose notifications are being cancelled, so it adds no more until resumed.
    #[must_use]
    pub fn pause_for_cancellation(&self, now: UnixMs) -> Self {
        if self.state == BroadcastState::Running {
            Self { touched_at: now, ..self.to_paused(HaltReason::Cancelled) }
        } else {
            self.clone()
        }
    }
}
