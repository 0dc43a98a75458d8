//! Receipts that name the provider's own message: each proves that a call was taken, even one whose answer never came.
//! They come late, early, twice and in any order, so what follows is read off all of them together.

use serde::{Deserialize, Serialize};

use crate::class::Class;
use crate::delivery::Delivery;
use crate::lane::{Priority, named_enum};
use crate::outcome::{OutcomeKind, Why};
use crate::time::UnixMs;
use crate::timeline::{Entry, Happened};

named_enum!(
    /// What the provider says of one of its messages.
    Status {
        /// It has it, or has passed it on.
        Accepted = "accepted",
        Delivered = "delivered",
        /// It did not arrive, and another might.
        Undelivered = "undelivered",
        /// It did not arrive, and no other would.
        Bounced = "bounced",
    }
);

/// A provider's word about one of its messages.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Report {
    /// The provider's id of it.
    pub provider_ref: String,
    pub status: Status,
    pub why: Why,
}

impl Report {
    #[must_use]
    pub const fn failed(&self) -> bool {
        matches!(self.status, Status::Undelivered | Status::Bounced)
    }
}

impl Delivery {
    /// Those of the current send, the oldest first.
    pub fn reports(&self) -> impl Iterator<Item = &Report> {
        self.timeline.of_send(self.send).iter().filter_map(|entry| match &entry.happened {
            Happened::Reported(report) => Some(report),
            _ => None,
        })
    }

    /// The report that this message of the provider's did not arrive.
    #[must_use]
    pub fn failure_of(&self, provider_ref: &str) -> Option<&Report> {
        self.reports().find(|report| report.failed() && report.provider_ref == provider_ref)
    }

    /// A message that the provider is known to have, and has not given up.
    #[must_use]
    pub fn under_way(&self) -> Option<&str> {
        let reported = self.reports().map(|report| report.provider_ref.as_str());
        self.provider_ref.as_deref().into_iter().chain(reported).find(|one| self.failure_of(one).is_none())
    }

    /// Whether another call would be a second copy, by the provider's own word.
    #[must_use]
    pub fn is_reported_taken(&self) -> bool {
        self.reports().any(|report| self.failure_of(&report.provider_ref).is_none())
    }

    /// Whether the next call needs the provider to remember an earlier one. Not where a person has put it back since, or
    /// its class has let it go to another provider; what is urgent rather comes twice, as often as its class allows.
    #[must_use]
    pub fn would_repeat_blind(&self, class: &Class) -> bool {
        let allowed = self.lane.priority == Priority::High && self.unknowns <= class.resend_limit;
        self.maybe_sent && self.unknowns + self.lapses > 0 && !allowed && !self.is_unknown_elsewhere()
    }

    /// No call of the current send whose outcome is unknown began before.
    #[must_use]
    pub fn unknown_since(&self) -> UnixMs {
        let entries = &self.timeline.entries;
        let (earlier, own) = entries.split_at(entries.len() - self.timeline.of_send(self.send).len());
        let mut before = earlier.last().map_or(self.created_at, |entry| entry.at);
        for Entry { at, happened } in own {
            match happened {
                Happened::Attempt { outcome: OutcomeKind::Unknown, took, .. } => return at.minus(*took),
                // When a dead worker called is not on record: after what others wrote before its claim.
                Happened::Lapsed { .. } => break,
                Happened::Attempt { .. } | Happened::Deferred { .. } => before = *at,
                _ => {}
            }
        }
        before
    }
}
