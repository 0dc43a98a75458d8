//! Escalation: one channel first, another only where that was not enough. Every stage is a delivery of its own from the
//! accept on, and looks at those before it by itself: no crash between two writes can leave one out.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::delivery::{DeferWhy, Delivery, State, Stop};
use crate::lane::{ChannelKind, Priority, named_enum};
use crate::time::{UnixMs, duration_ms};
use crate::timeline::{Happened, ReceiptKind};

const FIRST_LOOK: Duration = Duration::from_secs(1);
/// The longest between two looks: of what is urgent, and of the rest.
const URGENT_LOOK: Duration = Duration::from_secs(10);
const LOOK: Duration = Duration::from_secs(5 * 60);
/// So long past a stage's time a receipt is waited for, which may say that what was accepted did not arrive.
const BOUNCES_WITHIN: Duration = Duration::from_secs(10 * 60);

named_enum!(
    /// What makes a stage needless. Each stands for those before it as well.
    Unless {
        Accepted = "accepted",
        Delivered = "delivered",
        Seen = "seen",
    }
);

impl Unless {
    /// Whether that can ever be known of a message on `channel`: push has no receipts, and nobody sees who reads an SMS.
    #[must_use]
    pub fn is_provable_on(self, channel: ChannelKind) -> bool {
        match self {
            Self::Accepted => true,
            Self::Delivered => matches!(channel, ChannelKind::Sms | ChannelKind::Email),
            Self::Seen => channel == ChannelKind::Inbox || ChannelKind::PUSH.contains(&channel),
        }
    }
}

/// A class's order of channels. No channel stands in it twice.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Escalation {
    pub first: Vec<ChannelKind>,
    pub then: Vec<Then>,
}

/// What follows, so long after the stage before it began.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Then {
    pub after: Duration,
    pub unless: Unless,
    pub channels: Vec<ChannelKind>,
}

/// What a delivery of a later stage waits for, as it was at the accept.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Stage {
    /// From 1.
    pub number: u8,
    #[serde(with = "duration_ms")]
    pub after: Duration,
    pub unless: Unless,
    /// When its turn came.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub begun_at: Option<UnixMs>,
}

/// What a look at the stages before has found.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Turn {
    NotYet { look_again: UnixMs },
    Now,
    Unneeded,
}

impl Escalation {
    /// All of them, in its order.
    pub fn channels(&self) -> impl Iterator<Item = ChannelKind> {
        self.first.iter().chain(self.then.iter().flat_map(|then| &then.channels)).copied()
    }

    /// The stage of `channel`, where the first that there is an address for is `first`; none of those that go at once.
    #[must_use]
    pub fn stage(&self, channel: ChannelKind, first: ChannelKind) -> Option<Stage> {
        let (number, then) = (1..).zip(&self.then).find(|(_, then)| then.channels.contains(&channel))?;
        let Then { after, unless, .. } = *then;
        (!then.channels.contains(&first)).then_some(Stage { number, after, unless, begun_at: None })
    }
}

impl Delivery {
    /// A new one as part of `stage`.
    #[must_use]
    pub fn staged(mut self, stage: Option<Stage>) -> Self {
        if stage.is_some() {
            self.due_at = self.due_at.plus(FIRST_LOOK).min(self.expires_at);
            self.state = State::Deferred { until: self.due_at, why: DeferWhy::Escalation };
        }
        Self { stage, ..self }
    }

    /// Its stage, while it is the others that decide whether it goes: not once a person has, or a call may have arrived.
    #[must_use]
    pub fn open_stage(&self) -> Option<Stage> {
        self.stage.filter(|_| self.actions.is_empty() && !self.may_have_arrived() && !self.ended())
    }

    /// No call is made for it as yet.
    #[must_use]
    pub fn awaits_turn(&self) -> bool {
        self.open_stage().is_some_and(|stage| stage.begun_at.is_none())
    }

    /// It says nothing about what became of its notification.
    #[must_use]
    pub fn is_unneeded(&self) -> bool {
        self.state == State::Cancelled && self.stop == Some(Stop::Unneeded)
    }

    fn proves(&self) -> Option<Unless> {
        let seen = Happened::Receipt { kind: ReceiptKind::Seen };
        match self.state {
            _ if self.timeline.entries.iter().any(|entry| entry.happened == seen) => Some(Unless::Seen),
            State::Delivered => Some(Unless::Delivered),
            State::Accepted if self.ended() => Some(Unless::Accepted),
            _ => None,
        }
    }

    fn came_to_nothing(&self) -> bool {
        self.state == State::Bounced || self.ended() && !self.may_have_arrived()
    }

    fn first_call(&self) -> Option<UnixMs> {
        self.timeline.entries.iter().find_map(|entry| match entry.happened {
            Happened::Attempt { took, .. } => Some(entry.at.minus(took)),
            _ => None,
        })
    }

    /// Nobody could have seen it during the night.
    fn began_at(&self) -> Option<UnixMs> {
        let mornings = self.timeline.entries.iter().filter_map(|entry| match entry.happened {
            Happened::Deferred { until, why: DeferWhy::QuietHours, .. } => Some(until),
            _ => None,
        });
        mornings.chain(self.stage.and_then(|stage| stage.begun_at)).max()
    }
}

/// What is to become of `it`, beside `all` of its notification, which was due `since`. Nothing where it goes on as any other.
/// `is_down`: whether nothing goes through a delivery's provider.
#[must_use]
pub fn turn(
    it: &Delivery,
    all: &[Delivery],
    is_down: impl Fn(&Delivery) -> bool,
    since: UnixMs,
    now: UnixMs,
) -> Option<Turn> {
    let stage = it.open_stage()?;
    // A copy of a mail has reached somebody else.
    let before = || all.iter().filter(|one| !one.is_copy() && one.stage.is_none_or(|own| own.number < stage.number));
    let stopped = |one: &Delivery| one.stop.is_some() && !one.is_unneeded();
    if before().any(|one| one.proves() >= Some(stage.unless)) || before().all(stopped) {
        return Some(Turn::Unneeded);
    }
    if stage.begun_at.is_some() {
        return None;
    }
    let is_stuck = |one: &Delivery| {
        matches!(one.state, State::Deferred { why: DeferWhy::Retry | DeferWhy::Breaker | DeferWhy::Unconfigured, .. })
            || one.state.waiting() && is_down(one)
    };
    // Nobody can see what a pause, a cap or a backlog holds back here.
    let from_first_call = stage.unless != Unless::Accepted;
    let is_held = |one: &Delivery| {
        from_first_call && !one.ended() && !one.may_have_arrived() && one.first_call().is_none() && !is_stuck(one)
    };
    // Whoever waits for a code does not wait for retries.
    let is_urgent = it.lane.priority == Priority::High && !from_first_call;
    let has_failed = |one: &Delivery| one.came_to_nothing() || is_urgent && is_stuck(one) && !one.may_have_arrived();
    let calls = before().filter(|_| from_first_call).filter_map(Delivery::first_call);
    let began = before().filter_map(Delivery::began_at).chain(calls).fold(since, Ord::max);
    let time = began.plus(stage.after);
    let longest = if it.lane.priority == Priority::High { URGENT_LOOK } else { LOOK };
    // Most failures are known within seconds, and each look costs a claim.
    let look_again = now.max(began).plus(now.since(began).clamp(FIRST_LOOK, longest));
    if stage.unless == Unless::Accepted && before().any(|one| one.state == State::Accepted) {
        let over = now >= time.plus(BOUNCES_WITHIN).min(it.expires_at);
        return Some(if over { Turn::Unneeded } else { Turn::NotYet { look_again } });
    }
    if now >= it.expires_at {
        None
    } else if before().any(|one| one.awaits_turn() && !is_down(one) || is_held(one)) {
        Some(Turn::NotYet { look_again: look_again.min(now.max(began).plus(stage.after)) })
    } else if now >= time || before().all(has_failed) {
        Some(Turn::Now)
    } else {
        Some(Turn::NotYet { look_again: look_again.min(time) })
    }
}
