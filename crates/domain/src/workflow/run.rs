//! The state of a run: what each step did, and what the run waits for. It holds no data, names or addresses.

use super::fetch::FailedAttempts;
use crate::delivery::{Delivery, State};
use crate::key::{BatchId, RunId};
use crate::lane::named_enum;
use crate::time::UnixMs;
use crate::timeline::{ReceiptKind, TimelineEvent};

/// A run's progress through the workflow version that it started with. Store it with [`RunState::to_bytes`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RunState {
    pub started_at: UnixMs,
    /// The index of the first step: 0, or, for a run started by a closed batch, the step after the batch step.
    pub first_step: u8,
    /// One record for each step that was reached, from `first_step` on.
    pub records: Vec<StepRecord>,
    pub status: RunStatus,
    /// How often the run was redriven after a failure.
    pub redrives: u16,
    /// Set for an item that a merged run has handed on to another batch.
    pub parent: Option<Parent>,
}

/// The run that took the steps before `step`. Their records are copies of that run's.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Parent {
    pub run: RunId,
    pub step: u8,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RunStatus {
    /// The next step can start.
    Ready,
    /// The next step's `if` condition was true. It is not evaluated again, because the step may already have had its
    /// effect.
    Decided,
    Sleeping {
        until: UnixMs,
    },
    /// The run is an item of an open batch, and ends when the batch closes.
    Batched {
        batch: BatchId,
    },
    Ended {
        at: UnixMs,
        end: RunEnd,
    },
}

/// Why a run ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RunEnd {
    /// The run finished its last step.
    Completed,
    /// A `stop_if` condition was true.
    Stopped,
    Throttled,
    Cancelled,
    /// A later trigger with `replace` cancelled the run.
    Replaced,
    /// The event at this index of `exit_on` arrived.
    Exited(u8),
    /// The run was merged into its batch, which continues as the run [`RunId::from_batch`](super::RunId::from_batch).
    Merged,
    /// The batch's `drop_if` condition was true for this run.
    Dropped(Option<Cause>),
    /// The batch's `drop_muted` applied to this run.
    Muted,
    /// The next step failed. The run is a dead letter until it is redriven.
    Failed(RunError),
}

named_enum!(
    /// Why a step failed. Stored by position, so add new variants at the end.
    RunError {
        /// An expression uses a value that is missing.
        MissingValue = "missing_value",
        /// An expression uses a value of the wrong type, or its result cannot be used.
        InvalidValue = "invalid_value",
        /// An expression takes too many operations.
        TooExpensive = "too_expensive",
        /// A delay's end time cannot be parsed, or is too far ahead.
        InvalidTime = "invalid_time",
        UnknownTemplate = "unknown_template",
        RenderFailed = "render_failed",
        UnknownClass = "unknown_class",
        /// The notification was refused for another reason.
        Refused = "refused",
        /// A store has lost data on which the next step depends, so an operator must decide.
        Restored = "restored",
        FetchFailed = "fetch_failed",
    }
);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StepRecord {
    pub at: UnixMs,
    pub outcome: StepOutcome,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StepOutcome {
    /// The step's `if` condition was false.
    Skipped(Option<Cause>),
    /// The notification was accepted.
    Accepted(SendProgress),
    /// The recipient has no address on the step's channels. The send counts as failed, and the run goes on.
    NoAddress,
    /// Like `NoAddress` for a blocked recipient, whose message is not missed.
    Blocked,
    /// The step's channels have no provider, and `outbox.fallback` is off. The send counts as failed, and the run goes on.
    NoProvider,
    /// The step's `expires_at` or its class's expiry had passed. The send counts as failed, and the run goes on.
    Expired,
    Delayed {
        until: UnixMs,
    },
    Joined {
        batch: BatchId,
        closes_at: UnixMs,
    },
    /// A throttle was under its limit, a `stop_if` condition was false, or a run started by a closed batch reached
    /// an alternative batch step.
    Passed,
    /// The recipient's frequency skipped a batch step.
    Instant,
    /// A merged run reached another batch step, and ended. Each of its items continues as a run of its own.
    HandedOn,
    Throttled,
    /// A throttle was over its limit, and lets the run go on.
    OverLimit,
    Stopped(Option<Cause>),
    /// The index of the arm that was taken, if any.
    Branched(Option<u8>),
    /// The step is in another arm.
    NotTaken,
    /// A `wait_for` step has no result yet. `Matched` or `TimedOut` replaces this.
    Waiting {
        until: UnixMs,
    },
    Matched {
        at: UnixMs,
    },
    TimedOut {
        at: UnixMs,
    },
    /// A `fetch` step has no result yet. `Fetched` or `FetchFailed` replaces this, unless the run fails.
    Fetching(Option<FailedAttempts>),
    Fetched,
    FetchFailed(FailedAttempts),
}

/// A milestone of a step's notification that conditions can test. Stored by position, so never reorder the variants.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SendFact {
    Sent,
    Delivered,
    Seen,
    Failed,
    Clicked,
    Opened,
}

/// The fact about an earlier send that decided a condition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Cause {
    pub step: u8,
    pub fact: SendFact,
}

/// When each fact about a step's notification became true. Seen or clicked implies delivered, which implies sent.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct SendProgress {
    /// A provider accepted one of its deliveries.
    pub sent_at: Option<UnixMs>,
    pub delivered_at: Option<UnixMs>,
    pub seen_at: Option<UnixMs>,
    /// All its deliveries ended without reaching the recipient.
    pub failed_at: Option<UnixMs>,
    pub clicked_at: Option<UnixMs>,
    pub opened_at: Option<UnixMs>,
}

impl SendFact {
    pub const ALL: [Self; 6] = [Self::Sent, Self::Delivered, Self::Seen, Self::Failed, Self::Clicked, Self::Opened];

    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Sent => "sent",
            Self::Delivered => "delivered",
            Self::Seen => "seen",
            Self::Failed => "failed",
            Self::Clicked => "clicked",
            Self::Opened => "opened",
        }
    }
}

impl RunEnd {
    #[must_use]
    pub const fn is_cancellation(self) -> bool {
        matches!(self, Self::Cancelled | Self::Replaced | Self::Exited(_))
    }

    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Completed => "completed",
            Self::Stopped => "stopped",
            Self::Throttled => "throttled",
            Self::Cancelled | Self::Replaced | Self::Exited(_) => "cancelled",
            Self::Merged => "merged",
            Self::Dropped(_) | Self::Muted => "dropped",
            Self::Failed(_) => "failed",
        }
    }
}

impl StepOutcome {
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Skipped(_) | Self::Expired | Self::Blocked => "skipped",
            Self::Accepted(_) => "accepted",
            Self::NoAddress => "no_address",
            Self::NoProvider => "no_provider",
            Self::Delayed { .. } => "delayed",
            Self::Joined { .. } => "batched",
            Self::Passed | Self::Instant | Self::HandedOn => "passed",
            Self::Throttled | Self::OverLimit => "throttled",
            Self::Stopped(_) => "stopped",
            Self::Branched(_) => "branched",
            Self::NotTaken => "not_taken",
            Self::Waiting { .. } | Self::Fetching(_) => "waiting",
            Self::Matched { .. } => "matched",
            Self::TimedOut { .. } => "timed_out",
            Self::Fetched => "fetched",
            Self::FetchFailed(_) => "fetch_failed",
        }
    }
}

impl SendProgress {
    /// Reads the progress from all deliveries of a notification.
    #[must_use]
    pub fn from_deliveries(deliveries: &[Delivery]) -> Self {
        let recipient_deliveries = || deliveries.iter().filter(|delivery| !delivery.is_cc_or_bcc());
        let receipt_at = |kind: ReceiptKind| {
            let entries = recipient_deliveries().flat_map(|delivery| &delivery.timeline.entries);
            entries.filter(|entry| entry.event == TimelineEvent::Receipt { kind }).map(|entry| entry.at).min()
        };
        let sent_deliveries =
            recipient_deliveries().filter(|delivery| matches!(delivery.state, State::Accepted | State::Delivered));
        let delivered_deliveries = recipient_deliveries().filter(|delivery| delivery.state == State::Delivered);
        let has_failed = recipient_deliveries().all(Delivery::definitely_failed);
        Self::default().merged_with(Self {
            sent_at: sent_deliveries.filter_map(|delivery| last_call_at(delivery).or(last_event_at(delivery))).min(),
            delivered_at: receipt_at(ReceiptKind::Delivered)
                .or_else(|| delivered_deliveries.filter_map(last_event_at).min()),
            seen_at: receipt_at(ReceiptKind::Seen),
            failed_at: recipient_deliveries().filter_map(last_event_at).max().filter(|_| has_failed),
            clicked_at: recipient_deliveries().filter_map(|delivery| delivery.clicked_at).min(),
            opened_at: recipient_deliveries().filter_map(|delivery| delivery.opened_at).min(),
        })
    }

    /// Returns progress in which only `fact`, and what it implies, is true.
    #[must_use]
    pub fn from_fact(fact: SendFact, at: UnixMs) -> Self {
        Self::default().merged_with(Self::from_times(SendFact::ALL.map(|other| (other == fact).then_some(at))))
    }

    /// `times` is in the order of [`SendFact::ALL`].
    pub(super) const fn from_times(times: [Option<UnixMs>; SendFact::ALL.len()]) -> Self {
        let [sent_at, delivered_at, seen_at, failed_at, clicked_at, opened_at] = times;
        Self { sent_at, delivered_at, seen_at, failed_at, clicked_at, opened_at }
    }

    #[must_use]
    pub const fn time_of(&self, fact: SendFact) -> Option<UnixMs> {
        match fact {
            SendFact::Sent => self.sent_at,
            SendFact::Delivered => self.delivered_at,
            SendFact::Seen => self.seen_at,
            SendFact::Failed => self.failed_at,
            SendFact::Clicked => self.clicked_at,
            SendFact::Opened => self.opened_at,
        }
    }

    /// Merges two progress values; the order does not matter. Each fact keeps its earliest time. A failure is forgotten
    /// if the message was sent later, as after a redrive, or was seen.
    #[must_use]
    pub fn merged_with(self, other: Self) -> Self {
        let earliest = |times: &[Option<UnixMs>]| times.iter().flatten().min().copied();
        let seen_at = earliest(&[self.seen_at, other.seen_at]);
        let clicked_at = earliest(&[self.clicked_at, other.clicked_at]);
        // Someone who blocks images clicks without a recorded open.
        let opened_at = earliest(&[self.opened_at, other.opened_at, clicked_at]);
        let delivered_at = earliest(&[self.delivered_at, other.delivered_at, seen_at, clicked_at]);
        let sent_at = earliest(&[self.sent_at, other.sent_at, delivered_at]);
        let last_success_at = [self.sent_at, other.sent_at, delivered_at].into_iter().flatten().max();
        let failed_at =
            self.failed_at.max(other.failed_at).filter(|at| seen_at.is_none() && last_success_at <= Some(*at));
        Self { sent_at, delivered_at, seen_at, failed_at, clicked_at, opened_at }
    }
}

fn last_event_at(delivery: &Delivery) -> Option<UnixMs> {
    delivery.timeline.entries.last().map(|entry| entry.at).or(delivery.ended_at)
}

fn last_call_at(delivery: &Delivery) -> Option<UnixMs> {
    let last_call =
        delivery.timeline.entries.iter().rfind(|entry| matches!(entry.event, TimelineEvent::Attempt { .. }));
    last_call.map(|entry| entry.at)
}

impl RunState {
    /// Creates the run of a trigger's recipient.
    #[must_use]
    pub const fn new(now: UnixMs) -> Self {
        Self {
            started_at: now,
            first_step: 0,
            records: Vec::new(),
            status: RunStatus::Ready,
            redrives: 0,
            parent: None,
        }
    }

    /// Creates the run that continues after the batch of step `batch_step` has closed.
    #[must_use]
    pub fn after_batch(batch_step: u8, now: UnixMs) -> Self {
        Self { first_step: batch_step.saturating_add(1), ..Self::new(now) }
    }

    /// Returns the index of the first step without a record.
    #[must_use]
    pub fn next_step(&self) -> u8 {
        self.first_step.saturating_add(u8::try_from(self.records.len()).unwrap_or(u8::MAX))
    }

    /// Returns the index of the step at which the run waits, or which it runs next. `None` once it has ended.
    #[must_use]
    pub fn current_step(&self) -> Option<u8> {
        match self.status {
            RunStatus::Ready | RunStatus::Decided => Some(self.unfinished_step()),
            RunStatus::Sleeping { .. } | RunStatus::Batched { .. } => self.next_step().checked_sub(1),
            RunStatus::Ended { .. } => None,
        }
    }

    /// Returns the `wait_for` or `fetch` step that has begun and has no result, even if the run has ended there.
    #[must_use]
    pub fn open_step(&self) -> Option<(u8, StepOutcome)> {
        let outcome = self.records.last()?.outcome;
        matches!(outcome, StepOutcome::Waiting { .. } | StepOutcome::Fetching(_))
            .then(|| (self.next_step() - 1, outcome))
    }

    /// Returns the index of the open step, or else of the next one.
    #[must_use]
    pub fn unfinished_step(&self) -> u8 {
        self.open_step().map_or(self.next_step(), |(index, _)| index)
    }

    #[must_use]
    pub fn outcome(&self, index: u8) -> Option<StepOutcome> {
        Some(self.records.get(usize::from(index.checked_sub(self.first_step)?))?.outcome)
    }

    /// Returns the records with their step indexes.
    pub fn steps(&self) -> impl Iterator<Item = (u8, &StepRecord)> {
        (self.first_step..=u8::MAX).zip(&self.records)
    }

    /// Like [`Self::steps`], without those that the run's parent took.
    pub fn own_steps(&self) -> impl Iterator<Item = (u8, &StepRecord)> {
        self.steps().filter(|(index, _)| self.inherited_from(*index).is_none())
    }

    /// Returns the run's parent if it took step `index`, so that the step's notification is the parent's.
    #[must_use]
    pub fn inherited_from(&self, index: u8) -> Option<RunId> {
        self.parent.filter(|parent| index < parent.step).map(|parent| parent.run)
    }

    #[must_use]
    pub const fn end(&self) -> Option<RunEnd> {
        match self.status {
            RunStatus::Ended { end, .. } => Some(end),
            _ => None,
        }
    }

    /// Returns the batch that the run joined, even after the run has ended.
    #[must_use]
    pub fn batch(&self) -> Option<BatchId> {
        match self.records.last()?.outcome {
            StepOutcome::Joined { batch, .. } => Some(batch),
            _ => None,
        }
    }

    /// Returns what is known about the notification of step `index`.
    #[must_use]
    pub fn progress(&self, index: u8) -> Option<SendProgress> {
        let record = self.records.get(usize::from(index.checked_sub(self.first_step)?))?;
        match record.outcome {
            StepOutcome::Accepted(progress) => Some(progress),
            StepOutcome::NoAddress | StepOutcome::Blocked | StepOutcome::NoProvider | StepOutcome::Expired => {
                Some(SendProgress::from_fact(SendFact::Failed, record.at))
            }
            _ => None,
        }
    }

    /// Whether step `index` was a delay that had already ended when it began, or a throttle that was over its limit.
    #[must_use]
    pub fn has_flag(&self, index: u8) -> bool {
        self.steps().any(|(step, record)| match record.outcome {
            StepOutcome::Delayed { until } => step == index && until <= record.at,
            outcome => step == index && outcome == StepOutcome::OverLimit,
        })
    }

    /// Returns the steps whose notification was accepted.
    pub fn sends(&self) -> impl Iterator<Item = u8> {
        self.steps().filter_map(|(index, record)| matches!(record.outcome, StepOutcome::Accepted(_)).then_some(index))
    }

    /// Returns the run without what happened to its messages from `deadline` on.
    pub(super) fn with_facts_before(&self, deadline: UnixMs) -> Self {
        let mut run = self.clone();
        for record in &mut run.records {
            if let StepOutcome::Accepted(progress) = &mut record.outcome {
                *progress = SendProgress::from_times(
                    SendFact::ALL.map(|fact| progress.time_of(fact).filter(|at| *at < deadline)),
                );
            }
        }
        run
    }

    /// Records the progress of the notification of step `index`, even after the run has ended. Returns whether anything
    /// changed.
    pub fn record_progress(&mut self, index: u8, progress: SendProgress) -> bool {
        let record =
            index.checked_sub(self.first_step).and_then(|position| self.records.get_mut(usize::from(position)));
        let Some(StepRecord { outcome: StepOutcome::Accepted(stored_progress), .. }) = record else { return false };
        let merged = stored_progress.merged_with(progress);
        std::mem::replace(stored_progress, merged) != merged
    }

    /// Cancels the run unless it has ended, and returns whether it did. A failed run is cancelled too, so that a
    /// redrive cannot send what was cancelled.
    pub fn cancel(&mut self, now: UnixMs) -> bool {
        self.cancel_as(RunEnd::Cancelled, now)
    }

    /// Like [`Self::cancel`], with the kind of cancellation.
    pub fn cancel_as(&mut self, end: RunEnd, now: UnixMs) -> bool {
        let is_cancellable = matches!(self.end(), None | Some(RunEnd::Failed(_)));
        if is_cancellable {
            self.finish(end, now);
        }
        is_cancellable
    }

    /// Ends the run as a dead letter, unless it has ended.
    pub fn fail(&mut self, error: RunError, now: UnixMs) {
        if self.end().is_none() {
            self.finish(RunEnd::Failed(error), now);
        }
    }

    /// Makes a failed run try its failed step again, and returns whether it had failed. Earlier steps are not repeated.
    pub fn redrive(&mut self, now: UnixMs) -> bool {
        if !matches!(self.end(), Some(RunEnd::Failed(_))) {
            return false;
        }
        self.status = match self.records.last().map(|record| record.outcome) {
            Some(StepOutcome::Delayed { until }) if until > now => RunStatus::Sleeping { until },
            // The run's batch has closed without it, so the run joins another batch.
            Some(StepOutcome::Joined { .. }) => {
                self.records.pop();
                RunStatus::Decided
            }
            Some(StepOutcome::Fetching(_)) => {
                self.records.pop();
                RunStatus::Decided
            }
            _ => RunStatus::Ready,
        };
        self.redrives = self.redrives.wrapping_add(1);
        true
    }

    /// Appends a step's outcome and sets the status that follows from it.
    pub(super) fn record(&mut self, outcome: StepOutcome, now: UnixMs) {
        self.records.push(StepRecord { at: now, outcome });
        self.status = match outcome {
            StepOutcome::Delayed { until } | StepOutcome::Waiting { until } => RunStatus::Sleeping { until },
            StepOutcome::Joined { batch, .. } => RunStatus::Batched { batch },
            StepOutcome::Throttled => RunStatus::Ended { at: now, end: RunEnd::Throttled },
            StepOutcome::Stopped(_) => RunStatus::Ended { at: now, end: RunEnd::Stopped },
            StepOutcome::HandedOn => RunStatus::Ended { at: now, end: RunEnd::Completed },
            StepOutcome::Skipped(_)
            | StepOutcome::Accepted(_)
            | StepOutcome::NoAddress
            | StepOutcome::Blocked
            | StepOutcome::NoProvider
            | StepOutcome::Expired
            | StepOutcome::OverLimit
            | StepOutcome::Passed
            | StepOutcome::Instant
            | StepOutcome::Branched(_)
            | StepOutcome::NotTaken
            | StepOutcome::Matched { .. }
            | StepOutcome::TimedOut { .. }
            | StepOutcome::Fetching(_)
            | StepOutcome::Fetched
            | StepOutcome::FetchFailed(_) => RunStatus::Ready,
        };
    }

    /// Replaces the outcome of the open step.
    pub(super) fn replace_outcome(&mut self, outcome: StepOutcome) {
        if let Some(record) = self.records.pop() {
            self.record(outcome, record.at);
        }
    }

    pub(super) fn finish(&mut self, end: RunEnd, now: UnixMs) {
        self.status = RunStatus::Ended { at: now, end };
    }
}
