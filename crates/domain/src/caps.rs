//! Frequency caps: in any window of a cap's length, no more calls reach a recipient than its limit allows.
//!
//! Right before a call, the worker makes a reservation under each cap that applies. The reservation is released if the
//! provider definitely did not accept the message, and counts if the recipient may have received it. The exact time of
//! delivery within the call is unknown, so a reservation carries the latest possible time: first the call's deadline,
//! then its actual end. A cap is therefore enforced without any further write. A crash or lost write between reserving
//! and reporting the result wastes capacity for a while but never exceeds the limit.
//!
//! [`CapLedger`] is the reference model for every store. The stores implement it with bounded work per operation:
//!
//! - Redis: one sorted set per cap key, alone in its hash slot. Members are reservations (12 bytes) and scores are
//!   their latest times. *Reserve* is one script that reads the server's `TIME`. A member that is already in the window
//!   is a retry, and its score is raised (`ZADD XX GT`). Otherwise `ZCOUNT` counts the window's members. Below the
//!   limit: `ZADD`, and the key expires at the highest score plus the window. At the limit: the reply is `ZREVRANGE` at
//!   rank `limit - 1`, the number of ended calls, and the first score in the future. Each reserve removes at most 128
//!   expired members by rank. That is more than it adds, so a key holds little more than its limit. *Commit* is
//!   `ZADD XX LT` with the server's time; *release* is `ZREM`.
//! - SQLite: rows of (cap key, reservation, latest time), unique on the first two columns and indexed on the first and
//!   last. All reservations of a call are one transaction: if one cap is full, none is written.
//!
//! Calls that count as one, such as a notification's pushes, form a *group*. The ledger has one entry for the group, at
//! the latest time of its reservations. Those are kept in a second ledger under the group's key while any is in flight.
//!
//! Times come from the store's clock, so nodes with different clocks share one count. Operations are idempotent, and a
//! reservation key is never reused by another call, so a late *release* cannot free another call's reservation.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::channel::ChannelKind;
use crate::class::PolicyError;
use crate::delivery::Delivery;
use crate::key::{Key, KeyKind, derive_key};
use crate::lane::named_enum;
use crate::notification::Notification;
use crate::outcome::Outcome;
use crate::subject::CallSubject;
use crate::time::UnixMs;
use crate::timeline::TimelineEvent;

/// What a cap keeps a separate count for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CapDimension {
    /// Each stored recipient, across all their addresses; each address if the request names no recipient.
    Recipient,
    Address,
    /// Each request scope, such as an order. Requests without a scope are not counted.
    Scope,
    /// All phone numbers with the same leading digits, including the country code. SMS fraud targets number ranges.
    Prefix {
        digits: u8,
    },
}

named_enum!(
    /// What happens to a delivery that exceeds the cap.
    OverCapAction {
        /// The delivery waits until there is capacity.
        Defer = "defer",
        /// The delivery ends as suppressed.
        Suppress = "suppress",
    }
);

named_enum!(
    /// What takes one slot of a per-recipient or per-scope cap.
    CapUnit {
        /// Each delivery, except that a notification's pushes take one together.
        Messages = "messages",
        Notifications = "notifications",
    }
);

/// A limit of `limit` calls in any sliding `window`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Cap {
    /// The cap's name in the configuration; reservations are stored under it.
    pub name: String,
    pub dimension: CapDimension,
    pub count: CapUnit,
    pub limit: u32,
    pub window: Duration,
    pub when_full: OverCapAction,
    /// Only these classes are counted; empty means all. Likewise for `channels` and `templates`.
    pub classes: Vec<String>,
    pub channels: Vec<ChannelKind>,
    pub templates: Vec<String>,
}

impl Cap {
    /// Maximum `limit`. It is bounded because an exact sliding window stores every call.
    pub const MAX_LIMIT: u32 = 10_000;
    pub const MAX_WINDOW: Duration = Duration::from_secs(31 * 24 * 3600);
    /// Maximum prefix length. No complete phone number is this short, so a prefix never identifies a person.
    pub const MAX_PREFIX_DIGITS: u8 = 6;

    /// Returns all invalid settings of the cap. The server refuses to start unless there are none.
    #[must_use]
    pub fn validate(&self) -> Vec<PolicyError> {
        let mut errors = Vec::new();
        let mut add_error = |key, problem: String| errors.push(PolicyError { key, problem });
        if self.limit == 0 || self.limit > Self::MAX_LIMIT {
            add_error("limit", format!("must be from 1 to {}", Self::MAX_LIMIT));
        }
        if self.window < Duration::from_secs(1) || self.window > Self::MAX_WINDOW {
            add_error("window", "must be from 1s to 31d".into());
        }
        match self.dimension {
            CapDimension::Prefix { digits } if digits == 0 || digits > Self::MAX_PREFIX_DIGITS => {
                add_error(
                    "digits",
                    format!(
                        "must be from 1 to {}: a longer prefix could be a complete phone number",
                        Self::MAX_PREFIX_DIGITS
                    ),
                );
            }
            CapDimension::Prefix { .. } | CapDimension::Recipient | CapDimension::Address | CapDimension::Scope => {}
        }
        if self.count == CapUnit::Notifications && !self.spans_addresses() {
            add_error("count", "can be \"notifications\" only with per = \"recipient\" or \"scope\"".into());
        }
        errors
    }

    const fn spans_addresses(&self) -> bool {
        matches!(self.dimension, CapDimension::Recipient | CapDimension::Scope)
    }

    /// Returns the key of this cap's ledger for the call, or `None` if the cap does not apply. A full address is never
    /// an input to the key; only a phone number's prefix or a keyed hash is.
    #[must_use]
    pub fn ledger_key(&self, subject: &CallSubject) -> Option<Key> {
        let matches_filter = |filter: &[String], candidate: Option<&str>| {
            filter.is_empty() || candidate.is_some_and(|candidate| filter.iter().any(|allowed| allowed == candidate))
        };
        // A cap against SMS pumping covers every channel that is billed by phone number.
        let guards_phones = matches!(self.dimension, CapDimension::Prefix { .. })
            && self.channels.contains(&ChannelKind::Sms)
            && subject.channel.uses_phone();
        let applies = matches_filter(&self.classes, Some(subject.class))
            && matches_filter(&self.templates, subject.template)
            && (self.channels.is_empty() || self.channels.contains(&subject.channel) || guards_phones);
        if !applies {
            return None;
        }
        let (dimension_name, dimension_value) = match self.dimension {
            CapDimension::Recipient => match subject.recipient {
                Some(recipient) => ("recipient", recipient),
                None => ("address", subject.address_hash),
            },
            CapDimension::Address => ("address", subject.address_hash),
            CapDimension::Scope => ("scope", subject.scope?),
            // The prefix is the leading plus sign and the first `digits` digits.
            CapDimension::Prefix { digits } => ("prefix", subject.phone_number?.get(..=usize::from(digits))?),
        };
        let parts =
            [subject.tenant, subject.environment, &self.name, dimension_name, dimension_value].map(str::as_bytes);
        Some(derive_key(KeyKind::Cap, &parts))
    }
}

/// A reservation that one call needs under one cap.
#[derive(Clone, Copy, Debug)]
pub struct CapReservation<'a> {
    pub ledger_key: Key,
    pub cap: &'a Cap,
    /// Calls with the same group take one slot together. The key is in the partition of `ledger_key`.
    pub group: Option<Key>,
}

impl CapReservation<'_> {
    /// Sets the group of the delivery's next call.
    #[must_use]
    pub fn for_call(self, delivery: &Delivery, notification: &Notification) -> Self {
        let is_inbox = delivery.channel == ChannelKind::Inbox;
        let channels: &[u8] = match self.cap.count {
            // A resend may be a second copy, except in an inbox.
            _ if delivery.this_send_may_have_arrived() && !is_inbox => return self,
            CapUnit::Notifications => b"all",
            CapUnit::Messages if is_inbox => b"inbox",
            CapUnit::Messages if delivery.channel.is_push() && self.cap.spans_addresses() => b"push",
            CapUnit::Messages => return self,
        };
        // Each address gets its own digest of the same items.
        let intent = notification.digest_items.first().unwrap_or(&notification.id);
        let parts = [self.ledger_key.as_bytes(), intent.0.as_bytes(), &delivery.send.to_be_bytes()[..], channels];
        Self { group: Some(derive_key(KeyKind::Cap, &parts).in_partition_of(self.ledger_key)), ..self }
    }
}

/// Returns the reservations a call needs, in acquisition order. The fixed order ensures that one of two competing calls
/// gets all of them.
#[must_use]
pub fn required_reservations<'a>(caps: &'a [Cap], subject: &CallSubject) -> Vec<CapReservation<'a>> {
    let mut reservations: Vec<_> = caps
        .iter()
        .filter_map(|cap| Some(CapReservation { ledger_key: cap.ledger_key(subject)?, cap, group: None }))
        .collect();
    reservations.sort_by_key(|reservation| reservation.ledger_key);
    reservations
}

/// Returns the key of one call's reservations, derived from its delivery, send and fence. The fence identifies the
/// call, because a claim makes at most one call and no fence is reused, whereas an attempt number is reused after a
/// throttle or a worker's death.
#[must_use]
pub fn reservation_key(delivery: &Delivery, fence: u64) -> Key {
    derive_key(KeyKind::CapReservation, &[delivery.id.0.as_bytes(), &delivery.send.to_be_bytes(), &fence.to_be_bytes()])
}

/// What happens to a call's reservations when the call ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReservationOutcome {
    /// The message may have reached the recipient, so it counts against the caps.
    Committed,
    Released,
}

impl ReservationOutcome {
    #[must_use]
    pub const fn from_outcome(outcome: &Outcome) -> Self {
        match outcome {
            Outcome::Accepted { .. } | Outcome::Unknown { .. } => Self::Committed,
            Outcome::Refused { .. }
            | Outcome::RecipientGone { .. }
            | Outcome::NotAccepted { .. }
            | Outcome::Throttled { .. } => Self::Released,
        }
    }
}

/// Returns the reservation keys of this send's claims whose lease expired before a call could be made: the worker died
/// between reserving and marking the delivery attempted. The worker that claims the delivery next releases them.
/// Reservations of other expired claims are kept: in an at-least-once class the call may have been made and may still
/// be running.
pub fn orphaned_reservations(delivery: &Delivery) -> impl Iterator<Item = Key> {
    delivery.timeline.entries_for_send(delivery.send).iter().filter_map(|entry| {
        let TimelineEvent::LeaseExpired { claim, may_have_sent: false } = &entry.event else { return None };
        Some(reservation_key(delivery, claim.fence))
    })
}

/// The cap has no capacity.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CapFull {
    /// The earliest time at which there is capacity, if nothing else changes.
    pub available_at: UnixMs,
    /// If in-flight calls may still release capacity: the earliest of their deadlines.
    pub in_flight_until: Option<UnixMs>,
}

/// The reservations under one cap for one key.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct CapLedger {
    /// For each reservation, the latest time at which its call may have taken effect.
    effect_times: BTreeMap<Key, UnixMs>,
}

impl CapLedger {
    /// Reserves capacity for a call that ends within `max_duration`. Repeating this with the same reservation only
    /// extends it.
    ///
    /// # Errors
    /// [`CapFull`] if there is no capacity.
    pub fn reserve(
        &mut self,
        now: UnixMs,
        cap: &Cap,
        reservation_key: Key,
        max_duration: Duration,
    ) -> Result<(), CapFull> {
        let deadline = now.plus(max_duration);
        self.effect_times.retain(|_, effect_time| effect_time.plus(cap.window) > now);
        if let Some(effect_time) = self.effect_times.get_mut(&reservation_key) {
            *effect_time = deadline.max(*effect_time);
            return Ok(());
        }
        let limit = usize::try_from(cap.limit).unwrap_or(usize::MAX);
        if self.effect_times.len() < limit {
            self.effect_times.insert(reservation_key, deadline);
            return Ok(());
        }
        let mut sorted_times: Vec<_> = self.effect_times.values().copied().collect();
        sorted_times.sort_unstable();
        // Capacity returns when the `limit`-th newest reservation leaves the window, so that `limit - 1` remain.
        let available_at =
            sorted_times.get(sorted_times.len() - limit).map_or(now, |effect_time| effect_time.plus(cap.window));
        let ended_count = sorted_times.partition_point(|effect_time| *effect_time <= now);
        Err(CapFull {
            available_at,
            in_flight_until: sorted_times.get(ended_count).filter(|_| ended_count < limit).copied(),
        })
    }

    /// Records that the call has ended and may have reached the recipient, at `now` at the latest.
    pub fn commit(&mut self, now: UnixMs, reservation_key: Key) {
        if let Some(effect_time) = self.effect_times.get_mut(&reservation_key) {
            *effect_time = now.min(*effect_time);
        }
    }

    /// Releases the reservation of a call that reached nobody or was not made.
    pub fn release(&mut self, reservation_key: Key) {
        self.effect_times.remove(&reservation_key);
    }
}

/// All ledgers: the reference model of how a store handles a call's reservations together.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct CapLedgers(BTreeMap<Key, CapLedger>);

impl CapLedgers {
    /// Reserves capacity under all caps or none.
    ///
    /// # Errors
    /// The first cap that is full.
    pub fn reserve<'a>(
        &mut self,
        now: UnixMs,
        reservations: &[CapReservation<'a>],
        reservation_key: Key,
        max_duration: Duration,
    ) -> Result<(), (&'a Cap, CapFull)> {
        for (index, cap_reservation) in reservations.iter().enumerate() {
            if let Err(cap_full) = self.reserve_one(now, cap_reservation, reservation_key, max_duration) {
                self.release(now, &reservations[..index], reservation_key);
                return Err((cap_reservation.cap, cap_full));
            }
        }
        Ok(())
    }

    fn reserve_one(
        &mut self,
        now: UnixMs,
        reservation: &CapReservation,
        reservation_key: Key,
        max_duration: Duration,
    ) -> Result<(), CapFull> {
        let ledger = self.0.entry(reservation.ledger_key).or_default();
        let entry = reservation.group.unwrap_or(reservation_key);
        let previous_time = ledger.effect_times.get(&entry).copied();
        ledger.reserve(now, reservation.cap, entry, max_duration)?;
        let Some(group) = reservation.group else { return Ok(()) };
        let calls = &mut self.0.entry(group).or_default().effect_times;
        if calls.is_empty() {
            // Stands for the group's ended calls, so that releasing this one does not free their slot.
            calls.extend(previous_time.map(|time| (group, time)));
        }
        let deadline = now.plus(max_duration);
        calls.entry(reservation_key).and_modify(|time| *time = deadline.max(*time)).or_insert(deadline);
        Ok(())
    }

    pub fn commit(&mut self, now: UnixMs, reservations: &[CapReservation], reservation_key: Key) {
        self.end(now, reservations, |ledger| ledger.commit(now, reservation_key));
    }

    pub fn release(&mut self, now: UnixMs, reservations: &[CapReservation], reservation_key: Key) {
        self.end(now, reservations, |ledger| ledger.release(reservation_key));
    }

    fn end(&mut self, now: UnixMs, reservations: &[CapReservation], end_call: impl Fn(&mut CapLedger)) {
        for reservation in reservations {
            let Some(calls) = self.0.get_mut(&reservation.group.unwrap_or(reservation.ledger_key)) else { continue };
            end_call(calls);
            let Some(group) = reservation.group else { continue };
            let latest = calls.effect_times.values().max().copied();
            if latest <= Some(now) {
                self.0.remove(&group);
            }
            let ledger = self.0.entry(reservation.ledger_key).or_default();
            match latest {
                Some(latest) => ledger.commit(latest, group),
                None => ledger.release(group),
            }
        }
    }
}
