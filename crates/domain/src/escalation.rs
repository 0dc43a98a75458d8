//! Escalation: send on one channel first, and on the next only if the message was not accepted, delivered or seen in
//! time. Every stage is a separate delivery from accept onwards and polls the earlier stages itself, so a crash between
//! two writes cannot skip a stage.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::channel::ChannelKind;
use crate::delivery::{DeferReason, Delivery, State, StopRequest};
use crate::lane::{Priority, named_enum};
use crate::time::{UnixMs, duration_ms};
use crate::timeline::{ReceiptKind, TimelineEvent};

const MIN_POLL_INTERVAL: Duration = Duration::from_secs(1);
/// Maximum interval between polls for high-priority deliveries. [`MAX_POLL_INTERVAL`] applies to all others.
const MAX_URGENT_POLL_INTERVAL: Duration = Duration::from_secs(10);
const MAX_POLL_INTERVAL: Duration = Duration::from_secs(5 * 60);
/// How long past a stage's due time to wait for a receipt, which may report that an accepted message did not arrive.
const BOUNCE_GRACE_PERIOD: Duration = Duration::from_secs(10 * 60);

named_enum!(
    /// How far an earlier stage's message must get for a later stage to be skipped. Each variant implies the ones
    /// before it.
    SkipCondition {
        Accepted = "accepted",
        Delivered = "delivered",
        Seen = "seen",
    }
);

impl SkipCondition {
    /// Whether the condition can be observed on `channel`. Push has no receipts, and reading an SMS cannot be detected.
    #[must_use]
    pub const fn is_observable_on(self, channel: ChannelKind) -> bool {
        match self {
            Self::Accepted => true,
            Self::Delivered => channel.spec().reports_delivered,
            Self::Seen => channel.spec().reports_seen,
        }
    }
}

/// A class's escalation order. No channel appears twice.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Escalation {
    pub initial_channels: Vec<ChannelKind>,
    pub later_steps: Vec<EscalationStep>,
}

/// A later stage. It starts `delay` after the previous stage began, unless an earlier stage has met `skip_if`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EscalationStep {
    pub delay: Duration,
    pub skip_if: SkipCondition,
    pub channels: Vec<ChannelKind>,
}

/// The escalation settings of a later stage's delivery, as they were at accept.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct EscalationStage {
    /// Stage number, from 1.
    pub number: u8,
    #[serde(with = "duration_ms")]
    #[serde(rename = "after")]
    pub delay: Duration,
    #[serde(rename = "unless")]
    pub skip_if: SkipCondition,
    /// When the stage started.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[serde(rename = "begun_at")]
    pub started_at: Option<UnixMs>,
}

/// The result of checking the earlier stages.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum EscalationDecision {
    Wait {
        recheck_at: UnixMs,
    },
    /// The recipient's quiet hours have moved an earlier stage's expiry, so this stage's follows.
    Extend {
        expires_at: UnixMs,
    },
    Escalate,
    Unneeded,
}

impl Escalation {
    /// Returns all channels in escalation order.
    pub fn channels(&self) -> impl Iterator<Item = ChannelKind> {
        self.initial_channels.iter().chain(self.later_steps.iter().flat_map(|step| &step.channels)).copied()
    }

    /// Returns the stage of `channel`, given that `first_channel` is the first channel with an address. `None` for
    /// channels that are sent immediately.
    #[must_use]
    pub fn stage_for(&self, channel: ChannelKind, first_channel: ChannelKind) -> Option<EscalationStage> {
        let (number, step) = (1..).zip(&self.later_steps).find(|(_, step)| step.channels.contains(&channel))?;
        let EscalationStep { delay, skip_if, .. } = *step;
        (!step.channels.contains(&first_channel)).then_some(EscalationStage {
            number,
            delay,
            skip_if,
            started_at: None,
        })
    }
}

impl DeferReason {
    const fn is_failure(self) -> bool {
        matches!(self, Self::Retry | Self::Breaker | Self::Sender | Self::Unconfigured)
    }
}

impl Delivery {
    /// Assigns a new delivery to `stage`.
    #[must_use]
    pub fn with_stage(mut self, stage: Option<EscalationStage>) -> Self {
        if stage.is_some() {
            self.due_at = self.due_at.plus(MIN_POLL_INTERVAL).min(self.expires_at);
            self.state = State::Deferred { until: self.due_at, reason: DeferReason::Escalation };
        }
        Self { escalation_stage: stage, ..self }
    }

    /// Returns the delivery's stage as long as earlier stages can still prevent its sending. `None` once an operator
    /// has acted, a call may have arrived or the delivery has ended.
    #[must_use]
    pub fn pending_stage(&self) -> Option<EscalationStage> {
        self.escalation_stage.filter(|_| self.actions.is_empty() && !self.may_have_arrived() && !self.has_ended())
    }

    /// Whether the delivery's stage has not started, so no call is made yet.
    #[must_use]
    pub fn awaits_escalation(&self) -> bool {
        self.pending_stage().is_some_and(|stage| stage.started_at.is_none())
    }

    /// Whether the delivery belongs to an earlier stage. A Cc or Bcc copy does not, because it goes to someone else.
    #[must_use]
    pub fn precedes_stage(&self, stage: EscalationStage) -> bool {
        !self.is_cc_or_bcc() && self.escalation_stage.is_none_or(|own| own.number < stage.number)
    }

    /// Whether this is a skipped escalation stage, which does not affect the notification's state.
    #[must_use]
    pub fn is_unneeded(&self) -> bool {
        self.state == State::Cancelled && self.stop_request == Some(StopRequest::Unneeded)
    }

    /// Whether the recipient has seen the current send.
    #[must_use]
    pub fn is_current_send_seen(&self) -> bool {
        let seen_event = TimelineEvent::Receipt { kind: ReceiptKind::Seen };
        self.timeline.entries_for_send(self.send).iter().any(|entry| entry.event == seen_event)
    }

    fn highest_condition_met(&self) -> Option<SkipCondition> {
        let seen_event = TimelineEvent::Receipt { kind: ReceiptKind::Seen };
        match self.state {
            _ if self.timeline.entries.iter().any(|entry| entry.event == seen_event) => Some(SkipCondition::Seen),
            State::Delivered => Some(SkipCondition::Delivered),
            State::Accepted if self.has_ended() => Some(SkipCondition::Accepted),
            _ => None,
        }
    }

    pub(crate) fn definitely_failed(&self) -> bool {
        self.state == State::Bounced || self.has_ended() && !self.may_have_arrived()
    }

    const fn is_deferred_by_failure(&self) -> bool {
        matches!(self.state, State::Deferred { reason, .. } if reason.is_failure())
    }

    /// Returns when the first call began, or when a failure or the provider's circuit first prevented it. A delivery
    /// behind an open circuit is not claimed and records nothing, so the caller passes `circuit_opened_at`.
    #[must_use]
    pub fn first_tried_at(&self, circuit_opened_at: Option<UnixMs>, now: UnixMs) -> Option<UnixMs> {
        let mut ready_at = match self.state {
            State::Deferred { until, reason } if !reason.is_failure() => until,
            _ => self.created_at,
        };
        let mut blocked_at = None;
        for entry in &self.timeline.entries {
            match entry.event {
                TimelineEvent::Deferred { reason, .. } if reason.is_failure() => {
                    blocked_at = blocked_at.or(Some(entry.at))
                }
                TimelineEvent::Deferred { until, .. } => ready_at = ready_at.max(until),
                _ => {}
            }
        }
        let held_at = circuit_opened_at.map(|at| at.max(ready_at)).filter(|at| *at <= now && !self.has_ended());
        [self.first_call_at(), blocked_at, held_at].into_iter().flatten().min()
    }

    fn first_call_at(&self) -> Option<UnixMs> {
        self.timeline.entries.iter().find_map(|entry| match entry.event {
            TimelineEvent::Attempt { duration, .. } => Some(entry.at.minus(duration)),
            _ => None,
        })
    }

    /// Returns when the stage began, or the end of quiet hours if later: nobody could have seen the message before
    /// then.
    fn effective_start(&self) -> Option<UnixMs> {
        self.quiet_hours_end().max(self.escalation_stage.and_then(|stage| stage.started_at))
    }

    fn quiet_hours_end(&self) -> Option<UnixMs> {
        let ends = self.timeline.entries.iter().filter_map(|entry| match entry.event {
            TimelineEvent::Deferred { until, reason: DeferReason::QuietHours, .. } => Some(until),
            _ => None,
        });
        ends.max()
    }
}

/// Decides whether `delivery` escalates now, waits or is unneeded. `None` means that it proceeds like any other
/// delivery.
///
/// `deliveries` are all deliveries of its notification, which was due at `due_at`. `is_provider_down` reports whether a
/// delivery's provider is unavailable.
#[must_use]
pub fn decide_escalation(
    delivery: &Delivery,
    deliveries: &[Delivery],
    is_provider_down: impl Fn(&Delivery) -> bool,
    due_at: UnixMs,
    now: UnixMs,
) -> Option<EscalationDecision> {
    let stage = delivery.pending_stage()?;
    let earlier_stages = || deliveries.iter().filter(|earlier| earlier.precedes_stage(stage));
    let is_stopped = |earlier: &Delivery| earlier.stop_request.is_some() && !earlier.is_unneeded();
    if earlier_stages().any(|earlier| earlier.highest_condition_met() >= Some(stage.skip_if))
        || earlier_stages().all(is_stopped)
    {
        return Some(EscalationDecision::Unneeded);
    }
    if stage.started_at.is_some() {
        return None;
    }
    let held_stages = earlier_stages().filter(|earlier| earlier.quiet_hours_end().is_some());
    if let Some(expires_at) = held_stages.map(|earlier| earlier.expires_at).find(|at| *at > delivery.expires_at) {
        return Some(EscalationDecision::Extend { expires_at });
    }
    let is_stuck = |earlier: &Delivery| {
        earlier.is_deferred_by_failure() || earlier.state.is_waiting() && is_provider_down(earlier)
    };
    // A stage that waits for delivery or reading counts its delay from the earlier stage's first call, because the
    // recipient cannot see a message that a pause, cap or backlog still delays.
    let delay_starts_at_first_call = stage.skip_if != SkipCondition::Accepted;
    let awaits_first_call = |earlier: &Delivery| {
        delay_starts_at_first_call
            && !earlier.has_ended()
            && !earlier.may_have_arrived()
            && earlier.first_call_at().is_none()
            && !is_stuck(earlier)
    };
    // Urgent messages, such as login codes, escalate without waiting for an earlier stage's retries.
    let is_urgent = delivery.lane.priority == Priority::High && !delay_starts_at_first_call;
    let has_failed = |earlier: &Delivery| {
        earlier.definitely_failed() || is_urgent && is_stuck(earlier) && !earlier.may_have_arrived()
    };
    let call_times = earlier_stages().filter(|_| delay_starts_at_first_call).filter_map(Delivery::first_call_at);
    // The stage's delay is counted from `began_at`.
    let began_at = earlier_stages().filter_map(Delivery::effective_start).chain(call_times).fold(due_at, Ord::max);
    let escalate_at = began_at.plus(stage.delay);
    let max_interval =
        if delivery.lane.priority == Priority::High { MAX_URGENT_POLL_INTERVAL } else { MAX_POLL_INTERVAL };
    // The poll interval starts short and grows: most failures are known within seconds, and each poll costs a claim.
    let recheck_at = now.max(began_at).plus(now.since(began_at).clamp(MIN_POLL_INTERVAL, max_interval));
    if stage.skip_if == SkipCondition::Accepted && earlier_stages().any(|earlier| earlier.state == State::Accepted) {
        if now >= escalate_at.plus(BOUNCE_GRACE_PERIOD).min(delivery.expires_at) {
            return Some(EscalationDecision::Unneeded);
        }
        return Some(EscalationDecision::Wait { recheck_at });
    }
    if now >= delivery.expires_at {
        None
    } else if earlier_stages()
        .any(|earlier| earlier.awaits_escalation() && !is_provider_down(earlier) || awaits_first_call(earlier))
    {
        Some(EscalationDecision::Wait { recheck_at: recheck_at.min(now.max(began_at).plus(stage.delay)) })
    } else if now >= escalate_at || earlier_stages().all(has_failed) {
        Some(EscalationDecision::Escalate)
    } else {
        Some(EscalationDecision::Wait { recheck_at: recheck_at.min(escalate_at) })
    }
}
