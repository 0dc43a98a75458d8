//! Bulk redrive of dead letters. The selection is fixed first, an operator previews the expected results, and only then
//! are the dead letters sent.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::lane::named_enum;

named_enum!(
    /// A preview's verdict on a dead letter. `MayRepeat`, `Expired`, `OverCap` and `Suppressed` can apply together.
    RedriveVerdict {
        Safe = "safe",
        /// An earlier call may have arrived.
        MayRepeat = "may_repeat",
        /// The message would arrive later than its class allows.
        Expired = "expired",
        OverCap = "over_cap",
        Suppressed = "suppressed",
        /// Already dealt with in the meantime; nothing is sent.
        Already = "already",
        /// The message would be refused again, or its content is gone.
        Impossible = "impossible",
        /// An earlier call may have arrived, and the class forbids a second copy.
        AtMostOnce = "at_most_once",
        LoginCode = "login_code",
        /// The caller's own `expires_at` has passed.
        Outdated = "outdated",
        /// The message was cancelled or withdrawn, or its run was.
        Cancelled = "cancelled",
        /// A newer message has the same collapse key.
        Replaced = "replaced",
        /// Another stage of the notification's escalation has reached the recipient, or is tried first.
        OtherChannel = "other_channel",
    }
);

impl RedriveVerdict {
    /// The verdicts that an operator may choose to redrive anyway.
    pub const INCLUDABLE: [Self; 3] = [Self::MayRepeat, Self::Expired, Self::OverCap];

    /// The verdicts that only a redrive of expired deliveries has. None of them can be included.
    pub const EXPIRED_ONLY: [Self; 4] = [Self::AtMostOnce, Self::LoginCode, Self::Outdated, Self::OtherChannel];
}

named_enum!(
    /// The lifecycle state of a redrive.
    RedriveState {
        Previewing = "previewing",
        Ready = "ready",
        Running = "running",
        /// The canary batch was sent; the rest waits for an operator.
        Canary = "canary",
        Done = "done",
        Aborted = "aborted",
    }
);

named_enum!(
    /// An operator's command. `Resume` is separate from `Start`, so that a retried start cannot continue past the
    /// canary batch.
    RedriveCommand { Start = "start", Resume = "resume", Abort = "abort" }
);

/// How a redrive is to run.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RedriveOptions {
    pub include: BTreeSet<RedriveVerdict>,
    #[serde(rename = "canary")]
    pub canary_size: Option<u32>,
    /// Dead letters per second, at least 1.
    pub rate: u32,
}

impl RedriveOptions {
    /// Whether a dead letter with these verdicts is redriven. The options must allow each verdict: allowing `Expired`
    /// does not cover a dead letter that is both `Expired` and `MayRepeat`.
    #[must_use]
    pub fn includes(&self, verdicts: &BTreeSet<RedriveVerdict>) -> bool {
        verdicts.iter().all(|verdict| {
            matches!(verdict, RedriveVerdict::Safe | RedriveVerdict::Already) || self.include.contains(verdict)
        })
    }

    /// Returns how long this many dead letters take at the configured rate.
    #[must_use]
    pub fn duration_for(&self, dead_letter_count: u32) -> Duration {
        Duration::from_secs(dead_letter_count.into()) / self.rate.max(1)
    }
}

/// Counts of a redrive's dead letters.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RedriveCounts {
    pub found: u32,
    pub verdicts: BTreeMap<RedriveVerdict, u32>,
    /// The number of found dead letters that the options include. Each ends up in one of the following counts.
    #[serde(rename = "frozen")]
    pub included: u32,
    pub redriven: u32,
    /// Already dealt with by someone else.
    #[serde(rename = "already")]
    pub already_handled: u32,
    /// Changed since the preview and skipped; these are still dead letters.
    #[serde(rename = "left")]
    pub skipped: u32,
}

impl RedriveCounts {
    #[must_use]
    pub const fn completed(&self) -> u32 {
        self.redriven + self.already_handled + self.skipped
    }

    pub fn add(&mut self, other: &Self) {
        other.verdicts.iter().for_each(|(verdict, count)| *self.verdicts.entry(*verdict).or_default() += count);
        self.found += other.found;
        self.included += other.included;
        self.redriven += other.redriven;
        self.already_handled += other.already_handled;
        self.skipped += other.skipped;
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RedriveProgress {
    #[serde(rename = "terms")]
    pub options: RedriveOptions,
    pub state: RedriveState,
    pub counts: RedriveCounts,
    /// Whether an operator has resumed the redrive after its canary batch.
    resumed: bool,
}

impl RedriveProgress {
    #[must_use]
    pub fn new(options: RedriveOptions) -> Self {
        Self { options, state: RedriveState::Previewing, counts: RedriveCounts::default(), resumed: false }
    }

    /// Applies a command and returns whether it is now in effect. Every command is idempotent.
    pub fn apply_command(&mut self, command: RedriveCommand) -> bool {
        use RedriveState::{Aborted, Canary, Done, Ready, Running};
        match (command, self.state) {
            (RedriveCommand::Start, Ready) => self.state = Running,
            (RedriveCommand::Resume, Canary) => (self.state, self.resumed) = (Running, true),
            (RedriveCommand::Start, Running | Canary) | (_, Done) => {}
            (RedriveCommand::Resume, Running) if self.resumed => {}
            (RedriveCommand::Abort, _) => self.state = Aborted,
            _ => return false,
        }
        self.record_step(&RedriveCounts::default());
        true
    }

    /// Returns how many dead letters the next step may redrive: at most a quarter of a second's worth, so that an
    /// abort takes effect quickly.
    #[must_use]
    pub fn next_batch_size(&self) -> u32 {
        let limit = self.options.canary_size.filter(|_| !self.resumed).unwrap_or(u32::MAX).min(self.counts.included);
        limit.saturating_sub(self.counts.completed()).min(self.options.rate.div_ceil(4))
    }

    /// Records a step's results, even if the redrive was aborted meanwhile.
    pub fn record_step(&mut self, step_counts: &RedriveCounts) {
        self.counts.add(step_counts);
        if self.state == RedriveState::Running && self.next_batch_size() == 0 {
            self.state =
                if self.counts.completed() < self.counts.included { RedriveState::Canary } else { RedriveState::Done };
        }
    }
}
