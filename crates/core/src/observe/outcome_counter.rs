//! Counts the stages that deliveries reach on this node, until they are collected and stored. Counting a send takes one
//! lock, and allocates nothing once its groups exist.

use std::collections::BTreeMap;

use belfry_domain::ending::{AlertRule, MissCause};
use belfry_domain::funnel::{Stage, Stages};
use belfry_domain::timeline::EntryPoint;
use belfry_domain::{Delivery, DeliveryId, Notification, NotificationId, Transition, UnixMs};
use parking_lot::{Mutex, MutexGuard};

use super::counters::Counter;
use super::funnels::{Funnel, Funnels, Source};
use super::misses::{Miss, MissGroup};
use super::outcomes::{OUTCOMES, OutcomeCounts, Outcomes};
use super::{TelemetryEvent, TelemetrySink};
use crate::ports::deliveries::Owner;

/// Maximum number of deliveries that wait for their notification to be read.
pub const MAX_UNATTRIBUTED: usize = 200_000;
const MINUTE_MS: i64 = 60_000;

#[derive(Default)]
pub struct MinuteCounts {
    pub outcomes: Outcomes,
    pub funnels: Funnels,
    /// The part of `funnels` that broadcasts sent, by their group.
    pub broadcasts: BTreeMap<String, Funnels>,
}

/// A delivery that changed while its notification, which names its environment and source, was not at hand.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Unattributed {
    pub tenant: String,
    pub notification: NotificationId,
    pub delivery: DeliveryId,
}

impl Unattributed {
    pub(super) fn new(delivery: &Delivery) -> Self {
        Self { tenant: delivery.tenant.clone(), notification: delivery.notification, delivery: delivery.id }
    }
}

/// What a confirmed write, or several of them, changed about a delivery's outcome.
#[derive(Clone, Copy, Default)]
pub struct Progress {
    pub reached: Stages,
    pub miss: Option<MissCause>,
}

impl From<&Transition> for Progress {
    fn from(transition: &Transition) -> Self {
        Self { reached: transition.reached, miss: transition.miss }
    }
}

/// What a node has counted since the last collection.
#[derive(Default)]
pub struct OutcomeTally {
    /// By tenant, environment and the minute of the send.
    pub counts: BTreeMap<String, BTreeMap<String, BTreeMap<UnixMs, MinuteCounts>>>,
    pub unattributed: BTreeMap<Unattributed, Progress>,
    key_buffer: String,
}

impl OutcomeTally {
    /// Counts `stages` at the time of the send or, if there was none, of the failure.
    pub fn add(&mut self, delivery: &Delivery, stages: Stages, notification: &Notification) {
        let at = delivery.first_sent_at().or(delivery.ended_at).unwrap_or(delivery.created_at);
        let latency_start = notification.send_at.unwrap_or(delivery.created_at).max(delivery.created_at);
        let reached = || OUTCOMES.into_iter().chain([Stage::BouncedLate]).filter(|stage| stages.contains(*stage));
        let add_stages = |counts: &mut OutcomeCounts| {
            reached().for_each(|stage| counts.add(stage, 1));
            // Later sends are started by an operator.
            if stages.contains(Stage::Sent) && delivery.send == 1 {
                counts.add_latency(at.since(latency_start));
            }
        };
        let source = Source::of(notification);
        source.write_key(&mut self.key_buffer);
        update(&mut self.counts, &notification.tenant, |environments| {
            update(environments, &notification.environment, |minutes| {
                let MinuteCounts { outcomes, funnels, broadcasts } = minutes.entry(start_of_minute(at)).or_default();
                if reached().next().is_some() {
                    outcomes.channels.update(delivery.channel.name(), add_stages);
                    outcomes.providers.update(&delivery.lane.provider, add_stages);
                    outcomes.templates.update(source.template, add_stages);
                }
                if stages.contains(Stage::Sent) {
                    outcomes.misses.tried.add(Counter::Plain(&delivery.class), 1);
                }
                let funnel = Funnel::new(stages, delivery.channel);
                if funnel != Funnel::default() {
                    funnels.add(&self.key_buffer, funnel);
                    if let (EntryPoint::Broadcast, Some(group)) = (notification.entry_point, &notification.group) {
                        update(broadcasts, group, |funnels| funnels.add(&self.key_buffer, funnel));
                    }
                }
            });
        });
    }
}

const fn start_of_minute(at: UnixMs) -> UnixMs {
    UnixMs(at.0 - at.0 % MINUTE_MS)
}

/// Like the entry API, but copies the key only if it is new.
fn update<T: Default>(map: &mut BTreeMap<String, T>, key: &str, modify: impl FnOnce(&mut T)) {
    match map.get_mut(key) {
        Some(value) => modify(value),
        None => modify(map.entry(key.to_owned()).or_default()),
    }
}

#[derive(Default)]
pub struct OutcomeCounter(Mutex<OutcomeTally>);

impl OutcomeCounter {
    pub fn add_miss(&self, miss: &Miss, now: UnixMs) {
        let mut tally = self.lock();
        let environments = tally.counts.entry(miss.owner.tenant.clone()).or_default();
        let minutes = environments.entry(miss.owner.environment.clone()).or_default();
        minutes.entry(start_of_minute(now)).or_default().outcomes.misses.add_group(&MissGroup::new(miss, now));
        if miss.is_live() && miss.cause.alert_rule() == AlertRule::AtHighRate {
            let counts = &mut minutes.entry(start_of_minute(miss.sent_at.unwrap_or(now))).or_default().outcomes.misses;
            counts.address_misses.add(Counter::Plain(miss.cause.name()), miss.count);
            if miss.sent_at.is_none() {
                counts.tried.add(Counter::Plain(&miss.class), miss.count);
            }
            if let Some(route) = &miss.route {
                counts.tried.add(Counter::RouteMisses { route, cause: miss.cause }, miss.count);
            }
        }
    }

    /// Counts an event for its route's rate of misses. `cause` is why its required message was missed, if it was.
    pub fn add_route_event(&self, owner: &Owner, route: &str, cause: Option<MissCause>, now: UnixMs) {
        if owner.environment != "live" {
            return;
        }
        let mut tally = self.lock();
        let minutes = tally.counts.entry(owner.tenant.clone()).or_default().entry(owner.environment.clone());
        let tried = &mut minutes.or_default().entry(start_of_minute(now)).or_default().outcomes.misses.tried;
        tried.add(Counter::RouteEvents { route }, 1);
        if let Some(cause) = cause.filter(|cause| cause.alert_rule() == AlertRule::AtHighRate) {
            tried.add(Counter::RouteMisses { route, cause }, 1);
        }
    }

    /// Returns `false` if too many deliveries wait already.
    pub(super) fn add_unattributed(&self, key: Unattributed, Progress { reached, miss }: Progress) -> bool {
        let unattributed = &mut self.lock().unattributed;
        let has_room = unattributed.len() < MAX_UNATTRIBUTED;
        if has_room {
            let earlier = unattributed.entry(key).or_default();
            *earlier = Progress { reached: earlier.reached.union(reached), miss: miss.or(earlier.miss) };
        }
        has_room
    }

    /// Returns the counts, with at most `max_unattributed` deliveries to look up. The others stay.
    #[must_use]
    pub fn take(&self, max_unattributed: usize) -> OutcomeTally {
        let mut tally = self.lock();
        let mut taken = std::mem::take(&mut *tally);
        if let Some(first_left) = taken.unattributed.keys().nth(max_unattributed).cloned() {
            tally.unattributed = taken.unattributed.split_off(&first_left);
        }
        taken
    }

    fn lock(&self) -> MutexGuard<'_, OutcomeTally> {
        self.0.lock()
    }
}

impl dyn TelemetrySink {
    /// Counts the stages that a confirmed write has reached, and reports a miss. Without the notification, both
    /// happen once the writer of the statistics has read it.
    pub fn count_stages(&self, delivery: &Delivery, progress: Progress, notification: Option<&Notification>) {
        let Progress { reached, miss } = progress;
        if let (Some(cause), Some(notification)) = (miss, notification) {
            self.report_misses(Miss::of_failure(delivery, notification, cause));
        }
        let Some(counter) = self.outcome_counter().filter(|_| !reached.is_empty() || miss.is_some()) else { return };
        if let Some(notification) = notification {
            counter.lock().add(delivery, reached, notification);
        } else if !counter.add_unattributed(Unattributed::new(delivery), progress) {
            let effect = "a receipt is missing from the charts, because too many are waiting to be counted";
            self.record(&TelemetryEvent::LimitReached { effect });
        }
    }
}
