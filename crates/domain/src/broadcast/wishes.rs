//! What people ask of a broadcast. Each is safe to repeat.

use super::{Broadcast, Halt, Refused, State, Stretch};
use crate::UnixMs;

impl Broadcast {
    /// Starts it. Of one that was started nothing changes: a caller's retry must not lift a pause, or pass a canary.
    ///
    /// # Errors
    /// [`Refused`].
    pub fn start(&self, now: UnixMs) -> Result<Self, Refused> {
        match self.state {
            State::Running | State::Paused(_) | State::Done => Ok(self.clone()),
            State::Aborted(_) => Err(Refused::Over),
            State::Draft | State::Ready => self.run(now),
        }
    }

    /// Lets it go on from where it was paused. Of one that runs, or is through, nothing changes.
    ///
    /// # Errors
    /// [`Refused`].
    pub fn resume(&self, now: UnixMs) -> Result<Self, Refused> {
        match self.state {
            State::Running | State::Done => Ok(self.clone()),
            State::Aborted(_) => Err(Refused::Over),
            State::Draft | State::Ready => Err(Refused::NotRunning),
            State::Paused(_) => self.run(now),
        }
    }

    fn run(&self, now: UnixMs) -> Result<Self, Refused> {
        if self.upload.is_some() {
            return Err(Refused::Uploading);
        }
        if self.audience.is_none() {
            return Err(Refused::NoAudience);
        }
        let since = self.plan.starts_at.map_or(now, |at| at.max(now));
        Ok(Self {
            state: State::Running,
            touched_at: now,
            canary_over: self.canary_over || self.state == State::Paused(Halt::Canary),
            walker: None,
            stretch: Some(Stretch { since, walked: self.counts.walked }),
            ..self.next()
        })
    }

    /// Stops it before the next rows. Of one that is paused nothing changes.
    ///
    /// # Errors
    /// [`Refused`].
    pub fn pause(&self, now: UnixMs) -> Result<Self, Refused> {
        match self.state {
            State::Running => Ok(Self { touched_at: now, ..self.halted(Halt::Asked) }),
            State::Paused(_) => Ok(self.clone()),
            State::Draft | State::Ready => Err(Refused::NotRunning),
            State::Done | State::Aborted(_) => Err(Refused::Over),
        }
    }

    /// Ends it for good: no further row is walked, and its audience is forgotten. Of one that is aborted nothing changes.
    ///
    /// # Errors
    /// [`Refused`].
    pub fn abort(&self, why: Halt, now: UnixMs) -> Result<Self, Refused> {
        match self.state {
            State::Aborted(_) => Ok(self.clone()),
            State::Done => Err(Refused::Over),
            State::Draft | State::Ready | State::Running | State::Paused(_) => {
                Ok(Self { touched_at: now, ..self.ended(State::Aborted(why), now) })
            }
        }
    }

    /// What it sends is being cancelled: it adds no more, until somebody resumes it.
    #[must_use]
    pub fn cancelled(&self, now: UnixMs) -> Self {
        if self.state == State::Running {
            Self { touched_at: now, ..self.halted(Halt::Cancelled) }
        } else {
            self.clone()
        }
    }
}
