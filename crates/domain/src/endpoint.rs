//! A registered receiver of webhooks (Standard Webhooks 1.0): where it is, what signs for it, and how it has answered.

use std::borrow::Cow;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::admission::Verdict;
use crate::class::Class;
use crate::delivery::{DeferWhy, Delivery, ParkWhy, State};
use crate::key::{Key, KeyKind, child_key};
use crate::lane::{ChannelKind, named_enum};
use crate::notification::Notification;
use crate::outcome::{Outcome, Why, WhyCode};
use crate::retry::LONGEST_RETRY_AFTER;
use crate::step::Event;
use crate::time::UnixMs;
use crate::timeline::Happened;

/// Before its name, as an address and as an address slot.
pub const PREFIX: &str = "endpoint:";
/// Between the tenant and the rest of a [`Delivery::queue`]; no tenant's name has it.
pub const QUEUE_MARK: char = '\u{1f}';
/// Most keys that sign at once.
pub const MOST_KEYS: usize = 4;
const ROTATIONS_KEPT: usize = 16;
/// A failure is written down no more often: a dead receiver must not cost a write for each call.
const NOTED_EVERY: Duration = Duration::from_secs(10);

/// How a provider treats its receivers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EndpointRules {
    /// The wait after the first failure, the second, and so on; after the last it is given up.
    pub schedule: Vec<Duration>,
    /// Of nothing but failures.
    pub disable_after: Duration,
    /// At once to one receiver.
    pub calls: u16,
}

impl EndpointRules {
    /// `class` as it counts for webhooks. Receivers drop repeats by their id, and the schedule bounds the retries: a budget
    /// for the lane would let one dead receiver use up everybody's.
    #[must_use]
    pub fn class(&self, mut class: Class) -> Class {
        let waits = u32::try_from(self.schedule.len()).unwrap_or(u32::MAX);
        class.retry.max_attempts = class.retry.max_attempts.min(waits.saturating_add(1));
        Class { resend_limit: if class.at_most_once() { 0 } else { waits }, budget_exempt: true, ..class }
    }

    /// `outcome` with the schedule's wait, and up to a tenth more by `jitter`, where the receiver asked for none longer.
    #[must_use]
    pub fn scheduled(&self, mut outcome: Outcome, attempts_before: u32, jitter: u64) -> Outcome {
        if let Outcome::NotAccepted { retry_after, .. } | Outcome::Unknown { retry_after, .. } = &mut outcome {
            let wait = self.schedule.get(attempts_before as usize);
            *retry_after = wait.map(|wait| *wait + crate::retry::scale(*wait / 10, jitter)).max(*retry_after);
        }
        outcome
    }
}

named_enum!(
    /// Why nothing goes to an endpoint.
    DisabledWhy {
        /// It answered 410.
        Gone = "gone",
        Failing = "failing",
        ByHand = "by_hand",
    }
);

/// It has no `Debug`: its address and its keys are secrets.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Endpoint {
    pub name: String,
    pub url: String,
    /// Its upper half is drawn when it is made, its lower half with each `url`: what was accepted under another was meant for
    /// somebody else, or for another place.
    pub generation: u64,
    /// `whsec_…` or `whsk_…`.
    pub key: String,
    /// Those before it, the newest first, and until when each signs as well.
    pub earlier_keys: Vec<(String, UnixMs)>,
    /// The latest rotations: their keys, and fingerprints of what they asked.
    pub rotations: Vec<(Key, String)>,
    /// Who is told when it is disabled.
    pub owner_email: Option<String>,
    pub health: Health,
}

/// What its answers have come to.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Health {
    /// When it was made, moved or enabled: what a call from before hears is about the past.
    pub since: UnixMs,
    pub disabled: Option<(DisabledWhy, UnixMs)>,
    /// The first failure with no success after it, and the latest that was noted.
    pub failing: Option<(UnixMs, UnixMs)>,
    /// It asked to be left alone.
    pub not_before: Option<UnixMs>,
}

impl Health {
    #[must_use]
    pub const fn new(since: UnixMs) -> Self {
        Self { since, disabled: None, failing: None, not_before: None }
    }

    /// With nothing held against it, a wait that it asked for included.
    #[must_use]
    pub fn enabled(self, now: UnixMs) -> Self {
        if self == Self::new(self.since) { self } else { Self::new(now) }
    }

    #[must_use]
    pub fn disabled_by_hand(self, now: UnixMs) -> Self {
        Self { disabled: self.disabled.or(Some((DisabledWhy::ByHand, now))), ..self }
    }

    #[must_use]
    pub fn after(mut self, outcome: &Outcome, disable_after: Duration, now: UnixMs) -> Self {
        match outcome.why().code {
            _ if self.disabled.is_some() => {}
            // Our own doing.
            WhyCode::LeaseLost | WhyCode::ShutDown | WhyCode::Panicked | WhyCode::RenderFailed => {}
            WhyCode::Ok => self.failing = None,
            WhyCode::EndpointGone => self.disabled = Some((DisabledWhy::Gone, now)),
            _ => {
                let (first, noted) = self.failing.unwrap_or((now, now));
                self.failing = Some((first, if now.since(noted) < NOTED_EVERY { noted } else { now }));
                self.disabled = (now.since(first) >= disable_after).then_some((DisabledWhy::Failing, now));
                let asked = outcome.asked_wait().map(|wait| now.plus(wait.min(LONGEST_RETRY_AFTER)));
                self.not_before = self.not_before.max(asked);
            }
        }
        self
    }
}

impl Endpoint {
    /// What becomes of `delivery` instead of a call, if anything.
    #[must_use]
    pub fn instead(&self, delivery: &Delivery, now: UnixMs) -> Option<Event> {
        if !self.is_meant_by(delivery) {
            return Some(Self::removed());
        }
        if delivery.generation.is_some_and(|then| then != self.generation) {
            return Some(Event::Parked(ParkWhy::EndpointChanged));
        }
        if self.health.disabled.is_some() {
            return Some(Event::Parked(ParkWhy::EndpointDisabled));
        }
        let until = self.health.not_before.filter(|until| now < *until)?;
        Some(Event::Held { until, why: DeferWhy::Pace })
    }

    /// What becomes of a delivery whose endpoint is no more.
    #[must_use]
    pub const fn removed() -> Event {
        Event::Admitted(Verdict::Suppress(Why::new(WhyCode::EndpointRemoved)))
    }

    /// And not one that had its name before.
    #[must_use]
    pub fn is_meant_by(&self, delivery: &Delivery) -> bool {
        delivery.endpoint() == Some(&self.name)
            && delivery.generation.is_none_or(|then| then >> 32 == self.generation >> 32)
    }

    /// To where `new` is, with nothing held against it but a person's word.
    pub fn move_to(&mut self, new: &Self) {
        let disabled = self.health.disabled.filter(|(why, _)| *why == DisabledWhy::ByHand);
        (self.url, self.health) = (new.url.clone(), Health { disabled, ..new.health });
        self.generation ^= new.generation >> 32 | 1;
    }

    /// Those that sign, the newest first.
    pub fn keys(&self, now: UnixMs) -> impl Iterator<Item = &str> {
        let earlier = self.earlier_keys.iter().filter(move |(_, until)| now < *until);
        std::iter::once(&self.key).chain(earlier.map(|(key, _)| key)).map(String::as_str)
    }

    /// `key` signs from now on, and none before it past `until`: whoever rotates for a leak wants all of them gone.
    pub fn rotate(&mut self, asked: (Key, String), key: String, until: UnixMs) {
        self.rotations.insert(0, asked);
        self.rotations.truncate(ROTATIONS_KEPT);
        self.earlier_keys.insert(0, (std::mem::replace(&mut self.key, key), until));
        self.earlier_keys.truncate(MOST_KEYS - 1);
        self.earlier_keys.iter_mut().for_each(|(_, end)| *end = until.min(*end));
    }
}

impl Delivery {
    /// The name of the registered endpoint that it goes to.
    #[must_use]
    pub fn endpoint(&self) -> Option<&str> {
        self.slot.strip_prefix(PREFIX)
    }

    /// Its sub-queue. Within a lane these take turns: tenants, and of webhooks each endpoint or host.
    #[must_use]
    pub fn queue(&self) -> Cow<'_, str> {
        if self.channel != ChannelKind::Webhook {
            return Cow::from(&self.tenant);
        }
        let receiver = child_key(KeyKind::Queue, &[self.address_mask.as_bytes()]).to_string();
        Cow::from(format!("{}{QUEUE_MARK}{}", self.tenant, &receiver[..8]))
    }

    /// At its expiry: whether it is kept for a replay. An endpoint that is down for a long weekend must not lose it.
    #[must_use]
    pub fn outlives_expiry(&self, of: &Notification, class: &Class) -> bool {
        let behind_it = |it: &Happened| {
            matches!(it, Happened::Deferred { why: DeferWhy::Retry | DeferWhy::Breaker | DeferWhy::Pace, .. })
        };
        self.endpoint().is_some()
            && !class.at_most_once()
            && !of.has_own_expiry(class)
            && self.timeline.entries.last().is_some_and(|last| behind_it(&last.happened))
    }

    /// Whether it ended for what its endpoint did, or what was done to that; not by anybody's wish.
    #[must_use]
    pub fn is_for_replay(&self) -> bool {
        let ended_so = match self.state {
            State::Parked { why } => !matches!(why, ParkWhy::Poison | ParkWhy::Drift),
            State::Failed => self.resolved.is_none() && self.attempts > 0,
            _ => false,
        };
        ended_so && self.stop.is_none()
    }
}

impl Notification {
    /// Its caller said from when on it is of no use.
    #[must_use]
    pub fn has_own_expiry(&self, class: &Class) -> bool {
        self.expires_at < self.send_at.unwrap_or(self.created_at).max(self.created_at).plus(class.expiry)
    }
}
