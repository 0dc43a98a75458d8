//! A redrive of many dead letters: which ones is frozen first, a person sees what they would come to, and only then do they go.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::lane::named_enum;

named_enum!(
    /// What a preview finds of a letter. Of the four in the middle it may have several.
    Verdict {
        Safe = "safe",
        /// An earlier call may have arrived.
        MayRepeat = "may_repeat",
        /// It would arrive later than its class allows.
        Expired = "expired",
        OverCap = "over_cap",
        Suppressed = "suppressed",
        /// It has happened meanwhile: nothing is sent.
        Already = "already",
        /// It would be refused again, or its content is gone.
        Impossible = "impossible",
    }
);

impl Verdict {
    /// What a person may put up with.
    pub const INCLUDABLE: [Self; 3] = [Self::MayRepeat, Self::Expired, Self::OverCap];
}

named_enum!(
    /// Where a redrive stands.
    RedriveState {
        Previewing = "previewing",
        Ready = "ready",
        Running = "running",
        /// The first few have gone; the rest waits for a person.
        Canary = "canary",
        Done = "done",
        Aborted = "aborted",
    }
);

named_enum!(
    /// What a person says to it. A repeated start must not be what lets the rest follow the canary.
    Wish { Start = "start", Resume = "resume", Abort = "abort" }
);

/// How it is to go.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Terms {
    pub include: BTreeSet<Verdict>,
    pub canary: Option<u32>,
    /// Letters a second, at least 1.
    pub rate: u32,
}

impl Terms {
    /// Each finding has to be put up with by itself: who takes the expired does not take those of them that may repeat.
    #[must_use]
    pub fn take(&self, verdicts: &BTreeSet<Verdict>) -> bool {
        verdicts.iter().all(|it| matches!(it, Verdict::Safe | Verdict::Already) || self.include.contains(it))
    }

    /// What so many letters cost of the rate.
    #[must_use]
    pub fn time_for(&self, letters: u32) -> Duration {
        Duration::from_secs(letters.into()) / self.rate.max(1)
    }
}

/// Of letters.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Counts {
    pub found: u32,
    pub verdicts: BTreeMap<Verdict, u32>,
    /// Of the found, those that its terms take. Each ends in one of the following.
    pub frozen: u32,
    pub redriven: u32,
    /// Somebody else was first.
    pub already: u32,
    /// No longer what the preview found; still dead letters.
    pub left: u32,
}

impl Counts {
    #[must_use]
    pub const fn done(&self) -> u32 {
        self.redriven + self.already + self.left
    }

    pub fn add(&mut self, more: &Self) {
        more.verdicts.iter().for_each(|(verdict, count)| *self.verdicts.entry(*verdict).or_default() += count);
        self.found += more.found;
        self.frozen += more.frozen;
        self.redriven += more.redriven;
        self.already += more.already;
        self.left += more.left;
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Course {
    pub terms: Terms,
    pub state: RedriveState,
    pub counts: Counts,
    resumed: bool,
}

impl Course {
    #[must_use]
    pub fn new(terms: Terms) -> Self {
        Self { terms, state: RedriveState::Previewing, counts: Counts::default(), resumed: false }
    }

    /// Whether that is so now; each wish may be repeated.
    pub fn follow(&mut self, wish: Wish) -> bool {
        use RedriveState::{Aborted, Canary, Done, Ready, Running};
        match (wish, self.state) {
            (Wish::Start, Ready) => self.state = Running,
            (Wish::Resume, Canary) => (self.state, self.resumed) = (Running, true),
            (Wish::Start, Running | Canary) | (_, Done) => {}
            (Wish::Resume, Running) if self.resumed => {}
            (Wish::Abort, _) => self.state = Aborted,
            _ => return false,
        }
        self.count(&Counts::default());
        true
    }

    /// How many the next step may take: a quarter of a second's, so that an abort soon holds.
    #[must_use]
    pub fn room(&self) -> u32 {
        let until = self.terms.canary.filter(|_| !self.resumed).unwrap_or(u32::MAX).min(self.counts.frozen);
        until.saturating_sub(self.counts.done()).min(self.terms.rate.div_ceil(4))
    }

    /// What a step has done, also where an abort came meanwhile.
    pub fn count(&mut self, more: &Counts) {
        self.counts.add(more);
        if self.state == RedriveState::Running && self.room() == 0 {
            self.state =
                if self.counts.done() < self.counts.frozen { RedriveState::Canary } else { RedriveState::Done };
        }
    }
}
