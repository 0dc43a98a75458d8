//! Recurring schedules: when they run, and which missed runs are caught up.
//!
//! A schedule lists local times. Each is one slot (one run), at the single instant that [`crate::zone`] resolves it to,
//! even if clocks skip or repeat that time. Times that resolve to the same instant are one slot. The exception is a
//! schedule that matches **every hour**: it has a slot whenever the clock shows one of its minutes, so "every 15
//! minutes" keeps its interval on the night the clocks change.

mod cron;

use std::collections::VecDeque;
use std::time::Duration;

use jiff::tz::Offset;
use jiff::{SignedDuration, Timestamp};
use serde::{Deserialize, Serialize};

pub use cron::{Cron, MAX_CRON_LENGTH, ParseCronError};

use crate::time::UnixMs;
use crate::zone::Zone;

/// Maximum number of missed slots caught up at once.
pub const MAX_CATCH_UP_SLOTS: u16 = 100;
/// A slot that is at most this late counts as on time.
pub const GRACE_PERIOD: Duration = Duration::from_secs(5 * 60);
/// Slots older than this are never caught up or counted individually.
pub const MAX_LOOKBACK: Duration = Duration::from_secs(7 * 24 * 3600);

/// What to do about slots that were missed because no node was running.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "policy", rename_all = "snake_case")]
pub enum MissedSlotPolicy {
    /// Send the latest due slot. The caller skips it if its class's expiry has passed.
    Latest,
    /// Skip them. Of several due slots only the latest is sent, and only within [`GRACE_PERIOD`].
    Skip,
    /// Send the latest `max_slots` due slots, oldest first; none older than [`MAX_LOOKBACK`].
    CatchUp {
        #[serde(rename = "most")]
        max_slots: u16,
    },
}

impl MissedSlotPolicy {
    /// Returns the maximum number of slots to send and their maximum lateness.
    fn limits(self) -> (usize, Duration) {
        match self {
            Self::Latest => (1, MAX_LOOKBACK),
            Self::Skip => (1, GRACE_PERIOD),
            Self::CatchUp { max_slots } => (usize::from(max_slots.clamp(1, MAX_CATCH_UP_SLOTS)), MAX_LOOKBACK),
        }
    }
}

/// When a schedule runs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Recurrence {
    pub cron: Cron,
    pub zone: Zone,
    /// The latest instant at which there may be a slot.
    pub until: Option<UnixMs>,
}

/// The result of checking a schedule for due slots.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DueRuns {
    /// Slots to send, the oldest first.
    pub to_send: Vec<UnixMs>,
    /// Number of skipped slots within [`MAX_LOOKBACK`].
    pub missed_count: u32,
    /// Whether slots older than [`MAX_LOOKBACK`] may have been missed too.
    pub has_older_missed: bool,
    /// The first slot after now.
    pub next_slot: Option<UnixMs>,
}

impl Recurrence {
    /// Returns the first slot after `at`, or `None` if there are no more.
    #[must_use]
    pub fn next_after(&self, at: UnixMs) -> Option<UnixMs> {
        let next_slot =
            if self.cron.matches_every_hour() { self.next_by_wall_clock(at) } else { self.next_by_local_time(at) };
        next_slot.filter(|next_slot| self.until.is_none_or(|until| *next_slot <= until))
    }

    /// Returns the next `count` slots after `at`.
    #[must_use]
    pub fn upcoming(&self, at: UnixMs, count: usize) -> Vec<UnixMs> {
        std::iter::successors(self.next_after(at), |at| self.next_after(*at)).take(count).collect()
    }

    /// Returns the slots due at `now`, starting from `first_unprocessed`.
    #[must_use]
    pub fn due_runs(&self, first_unprocessed: UnixMs, policy: MissedSlotPolicy, now: UnixMs) -> DueRuns {
        let lookback_start = now.minus(MAX_LOOKBACK);
        let has_older_missed = first_unprocessed < lookback_start;
        let (max_slots, max_lateness) = policy.limits();
        let (mut to_send, mut missed_count) = (VecDeque::new(), 0);
        let mut slot = if has_older_missed { self.next_after(lookback_start) } else { Some(first_unprocessed) };
        while let Some(at) = slot.filter(|at| *at <= now) {
            to_send.push_back(at);
            if to_send.len() > max_slots {
                to_send.pop_front();
                missed_count += 1;
            }
            slot = self.next_after(at);
        }
        while to_send.front().is_some_and(|at| now.since(*at) > max_lateness) {
            to_send.pop_front();
            missed_count += 1;
        }
        DueRuns { to_send: to_send.into(), missed_count, has_older_missed, next_slot: slot }
    }

    /// Finds the next slot by resolving each matching local time to its single instant.
    fn next_by_local_time(&self, at: UnixMs) -> Option<UnixMs> {
        // A local time at or before the wall clock at `at` resolves to an instant at or before `at`.
        let mut local = self.zone.to_datetime(at)?;
        loop {
            local = self.cron.next_after(local)?;
            // In a repeated hour, a local time resolves to its first occurrence, which may have passed.
            let instant = self.zone.first_instant(local)?;
            if instant > at {
                return Some(instant);
            }
        }
    }

    /// Finds the next slot by following the wall clock through offset changes.
    fn next_by_wall_clock(&self, at: UnixMs) -> Option<UnixMs> {
        let mut search_from = at;
        loop {
            let (offset_ms, transition) = self.zone.offset_and_next_transition(search_from)?;
            let wall_clock = self.zone.to_datetime(search_from)?;
            // A minute that starts exactly at the transition belongs to the new offset.
            let wall_clock = if search_from > at {
                wall_clock.checked_sub(SignedDuration::from_millis(1)).ok()?
            } else {
                wall_clock
            };
            let instant = self.cron.next_after(wall_clock).and_then(|local| {
                let local = Offset::UTC.to_timestamp(local).ok()?.as_millisecond();
                let instant = Timestamp::from_millisecond(local.checked_sub(offset_ms)?).ok()?;
                Some(UnixMs(instant.as_millisecond()))
            });
            match (instant, transition) {
                (instant, Some(transition)) if instant.is_none_or(|instant| instant >= transition) => {
                    search_from = transition
                }
                (instant, _) => return instant,
            }
        }
    }
}
