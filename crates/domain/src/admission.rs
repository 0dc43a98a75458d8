//! Admission checks, run at accept and again before every provider call on the data read after the claim.
//!
//! The order is fixed, so the reported reason is the same whenever several apply: cancellation, a newer version,
//! a block, suppression, preferences, expiry, pauses, quiet hours; then the provider's rate limit; then caps. Cap
//! reservations are the last step before the call (for at-most-once classes, before the delivery is marked attempted).

use std::time::Duration;

use crate::address_change::OnAddressChange;
use crate::caps::{Cap, CapFull, OverCapAction};
use crate::channel::ChannelKind;
use crate::class::Class;
use crate::delivery::{DeferReason, Delivery, StopRequest};
use crate::digest::DigestRules;
use crate::escalation::Escalation;
use crate::notification::Notification;
use crate::outcome::{Reason, ReasonCode};
use crate::pause::{self, Pause};
use crate::precedence::{Level, Precedence, TenantDefaults};
use crate::preferences::{ChannelToggles, ConsentRecord, Preferences};
use crate::quiet_hours::QuietHours;
use crate::subject::CallSubject;
use crate::suppression::{self, Suppression};
use crate::time::UnixMs;

/// Whether the provider may be called now, and what happens otherwise.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum AdmissionVerdict {
    /// The provider may be called now.
    Call,
    Expire,
    /// End the delivery as cancelled or superseded.
    Stop(StopRequest),
    /// End the delivery as suppressed.
    Suppress(Reason),
    /// Check again at `until`.
    Defer {
        until: UnixMs,
        reason: DeferReason,
    },
    /// Wait for the end of the recipient's own quiet hours, and count the class's expiry from then, up to `max_expiry`.
    DeferForRecipient {
        until: UnixMs,
        max_expiry: UnixMs,
    },
    /// End the delivery because this cap is full and has no capacity before `available_at`.
    SuppressForCap {
        cap: String,
        available_at: UnixMs,
    },
    /// This cap is full; check again at `until`.
    DeferForCap {
        until: UnixMs,
        cap: String,
    },
}

/// The admission rules of one class.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct AdmissionRules {
    /// `None` for classes that are sent at any time of day, such as login codes and security alerts.
    pub quiet_hours: Option<QuietHours>,
    /// Channel settings for recipients who have set no preference.
    pub defaults: ChannelToggles,
    /// Whether only a forced pause applies to the class.
    pub pause_exempt: bool,
    /// If set, the class's messages are batched into digests.
    pub digest: Option<DigestRules>,
    /// Escalation order for requests that name no channels.
    pub escalation: Option<Escalation>,
    /// At-least-once classes only: whether a message that may have arrived can still fail over to another provider.
    pub failover_after_unknown: bool,
    pub on_address_change: OnAddressChange,
    /// Whether the messages can give access to an account, or warn that somebody has taken it. Whoever takes over an
    /// account changes its addresses first, so these never move to a later one. They are not tracked or shown to
    /// support.
    pub is_sensitive: bool,
}

/// What a stored recipient has turned off, for a message that is sent to their address alone.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HolderConsent {
    /// Whether their opt-outs stay at the address although no stored profile of theirs has it.
    pub is_former: bool,
    pub is_blocked: bool,
    pub preferences: Preferences,
    /// The unsubscribes that follow the recipient from their other addresses.
    pub unsubscribes: Vec<Suppression>,
}

impl HolderConsent {
    /// Returns the holders whose refusal stops a message, or none. People can share an address, so it takes all who have
    /// it. One former holder is enough, because those without an opt-out are forgotten.
    pub fn stopping<'a>(holders: impl IntoIterator<Item = &'a Self>, refuses: impl Fn(&Self) -> bool) -> Vec<&'a Self> {
        let (mut former, current): (Vec<&Self>, Vec<&Self>) = holders.into_iter().partition(|holder| holder.is_former);
        if !current.is_empty() && current.iter().all(|holder| refuses(holder)) {
            return current;
        }
        former.retain(|holder| refuses(holder));
        former
    }

    #[must_use]
    pub fn is_address_blocked(holders: &[Self]) -> bool {
        !Self::stopping(holders, |holder| holder.is_blocked).is_empty()
    }

    /// Whether the recipient has turned the message off. `rules` are the message's, and their preferences are not read.
    #[must_use]
    pub fn has_opted_out(&self, rules: Precedence<'_>, subject: &CallSubject<'_>, now: UnixMs) -> bool {
        let decision = Precedence { preferences: &self.preferences, ..rules }.decide(subject.channel);
        let is_off = !decision.is_on && matches!(decision.level, Level::Workspace | Level::General);
        // A general consent leaves an opt-out in a workspace, which has a page of its own.
        let is_in_workspace = decision.level == Level::Workspace && rules.tenant_defaults.workspace.is_some();
        let consents = || self.consents_at_address(subject);
        let is_waived = |unsubscribe: &Suppression| consents().any(|consent| consent.at >= unsubscribe.since);
        self.is_blocked
            || (is_off && !consents().any(|consent| consent.brand.is_some() || !is_in_workspace))
            || self.unsubscribes.iter().any(|entry| entry.blocks(subject, now) && !is_waived(entry))
    }

    /// Returns the consents to the message that were given at a former holder's address.
    fn consents_at_address(&self, subject: &CallSubject<'_>) -> impl Iterator<Item = &ConsentRecord> {
        self.preferences.consents.iter().filter(|consent| {
            self.is_former
                && consent.category == subject.category
                && consent.channel == subject.channel
                && consent.brand.as_deref().is_none_or(|brand| subject.brand == Some(brand))
        })
    }
}

/// The data that admission checks read before a call. Not used for a class that is no longer configured: its rules are
/// unknown, so its deliveries wait.
#[derive(Clone, Copy)]
pub struct AdmissionContext<'a> {
    pub subject: CallSubject<'a>,
    pub rules: &'a AdmissionRules,
    /// Whether everything to the recipient is blocked.
    pub is_blocked: bool,
    /// Suppressions of both the address and the recipient.
    pub suppressions: &'a [Suppression],
    pub preferences: &'a Preferences,
    /// The stored recipients who have the address, if the message is sent to it alone.
    pub holders: &'a [HolderConsent],
    pub tenant_defaults: TenantDefaults<'a>,
    /// See [`max_expiry`].
    pub max_expiry: UnixMs,
    /// The recipient's time zone, as an IANA name.
    pub time_zone: Option<&'a str>,
    pub pauses: &'a [Pause],
}

impl AdmissionContext<'_> {
    /// Returns the reason if a suppression or preference blocks the message. These are the checks that also run at
    /// accept.
    #[must_use]
    pub fn block_reason(&self, now: UnixMs) -> Option<Reason> {
        if self.is_blocked || HolderConsent::is_address_blocked(self.holders) {
            return Some(Reason::new(ReasonCode::RecipientBlocked));
        }
        if let Some(suppression_entry) = suppression::find_blocking(self.suppressions, &self.subject, now) {
            return Some(Reason::with_detail(
                suppression_entry.kind.reason_code(),
                suppression_entry.describe(self.subject.class),
            ));
        }
        self.precedence().block_reason(self.subject.channel).or_else(|| self.holders_block_reason(now))
    }

    fn holders_block_reason(&self, now: UnixMs) -> Option<Reason> {
        let has_opted_out = |holder: &HolderConsent| holder.has_opted_out(self.precedence(), &self.subject, now);
        let detail = match HolderConsent::stopping(self.holders, has_opted_out).as_slice() {
            [] => return None,
            [first, ..] if first.is_former => "the setting of a recipient who had this address".to_owned(),
            [_] => "the setting of the stored recipient who has this address".to_owned(),
            all => format!("the settings of all {} stored recipients who have this address", all.len()),
        };
        Some(Reason::with_detail(ReasonCode::TurnedOff, detail))
    }

    const fn precedence(&self) -> Precedence<'_> {
        Precedence {
            kind: self.subject.kind(),
            is_required: self.subject.is_required,
            preferences: self.preferences,
            tenant_defaults: self.tenant_defaults,
            class_defaults: &self.rules.defaults,
        }
    }

    /// The recipient's own quiet hours never drop a message: one that cannot wait for their end ignores them.
    fn check_own_quiet_hours(&self, delivery: &Delivery, now: UnixMs) -> Option<AdmissionVerdict> {
        let hours = self.precedence().quiet_hours().filter(|_| self.subject.channel != ChannelKind::Inbox)?;
        let until = hours.next_allowed_at(now, self.time_zone, self.rules.quiet_hours.as_ref())?;
        let max_expiry = self.max_expiry.max(delivery.expires_at);
        (now < until && until.plus(MIN_TIME_TO_SEND) <= max_expiry)
            .then_some(AdmissionVerdict::DeferForRecipient { until, max_expiry })
    }

    fn check_pauses_and_quiet_hours(&self, delivery: &Delivery, now: UnixMs) -> Option<AdmissionVerdict> {
        let defer = |until, reason| Some(AdmissionVerdict::Defer { until, reason });
        if let Some(until) = pause::paused_until(self.pauses, &self.subject, self.rules.pause_exempt, now) {
            return defer(until, DeferReason::Paused);
        }
        if let Some(verdict) = self.check_own_quiet_hours(delivery, now) {
            return Some(verdict);
        }
        let quiet_until =
            self.rules.quiet_hours.as_ref().map_or(now, |quiet_hours| quiet_hours.next_allowed_at(now, self.time_zone));
        if quiet_until > now { defer(quiet_until, DeferReason::QuietHours) } else { None }
    }
}

/// How long a message must remain valid after a recipient's own quiet hours in order to wait for them.
const MIN_TIME_TO_SEND: Duration = Duration::from_secs(15 * 60);
/// Bounds the life of a message that cannot be sent by day, and meets quiet hours every night.
const MAX_EXPIRY_EXTENSION: Duration = Duration::from_secs(2 * 24 * 3600);

/// Returns how far a recipient's own quiet hours may move the expiry: never past the caller's.
#[must_use]
pub fn max_expiry(notification: &Notification, class: &Class) -> UnixMs {
    let extension = if notification.has_custom_expiry(class) { Duration::ZERO } else { MAX_EXPIRY_EXTENSION };
    let extended = notification.expires_at.plus(extension);
    notification.requested_expires_at.map_or(extended, |requested| requested.min(extended))
}

/// Runs all admission checks except the rate limit and caps. See [`check_expiry_and_stop_requests`] for the meaning of
/// `own_version` and `newest_version`.
#[must_use]
pub fn check_admission(
    delivery: &Delivery,
    (own_version, newest_version): (Option<i64>, Option<i64>),
    context: &AdmissionContext,
    now: UnixMs,
) -> AdmissionVerdict {
    match (check_expiry_and_stop_requests(delivery, own_version, newest_version, now), context.block_reason(now)) {
        (AdmissionVerdict::Call | AdmissionVerdict::Expire, Some(reason)) => return AdmissionVerdict::Suppress(reason),
        (AdmissionVerdict::Call, None) => {}
        (verdict, _) => return verdict,
    }
    context.check_pauses_and_quiet_hours(delivery, now).unwrap_or(AdmissionVerdict::Call)
}

/// Checks cancellation, then whether a newer version exists, then expiry. A message that nobody wants any more must not
/// end as expired, which is a miss.
///
/// `newest_version` is the highest version accepted for the same collapse key and address, and `own_version` is the
/// delivery's own. A delivery whose earlier call may have arrived is superseded too, or its resend would follow the
/// newer version. An item that may already be part of a digest skips these checks; no call is made for it.
#[must_use]
pub fn check_expiry_and_stop_requests(
    delivery: &Delivery,
    own_version: Option<i64>,
    newest_version: Option<i64>,
    now: UnixMs,
) -> AdmissionVerdict {
    if delivery.merging_into().is_some() {
        return AdmissionVerdict::Call;
    }
    if let Some(stop_request) = &delivery.stop_request {
        return AdmissionVerdict::Stop(stop_request.clone());
    }
    match (own_version, newest_version) {
        (Some(version), Some(newest)) if newest > version => {
            AdmissionVerdict::Stop(StopRequest::Supersede { by_version: newest })
        }
        _ if now >= delivery.expires_at => AdmissionVerdict::Expire,
        _ => AdmissionVerdict::Call,
    }
}

/// Maximum time between checks of a delivery that waits for a cap or for quiet hours to end. A configuration reload may
/// have raised the limit or removed the quiet hours.
pub const MAX_RECHECK_INTERVAL: Duration = Duration::from_secs(5 * 60);

/// Maximum delay before rechecking a full cap while in-flight calls may still release some of its capacity.
pub const IN_FLIGHT_RECHECK_DELAY: Duration = Duration::from_secs(30);

/// Decides what happens to a delivery when a cap is full. All times must come from one clock.
///
/// A delivery is never suppressed because of in-flight calls, which may still fail. A delivery whose earlier call may
/// have arrived, and so counts against the cap, is not suppressed either: it waits for capacity until it is resolved or
/// expires. A deferred delivery is rechecked by the earliest deadline of the in-flight calls, so that a newer delivery
/// does not take the capacity that they release.
#[must_use]
pub fn full_cap_verdict(delivery: &Delivery, cap: &Cap, cap_full: CapFull, now: UnixMs) -> AdmissionVerdict {
    let defer = |until| AdmissionVerdict::DeferForCap { until, cap: cap.name.clone() };
    let recheck_at = now.plus(IN_FLIGHT_RECHECK_DELAY.min(cap.window));
    match (cap.when_full, cap_full.in_flight_until) {
        (OverCapAction::Defer | OverCapAction::Suppress, Some(in_flight_until)) => {
            defer(cap_full.available_at.min(in_flight_until).min(recheck_at))
        }
        (OverCapAction::Suppress, None) if !delivery.this_send_may_have_arrived() => {
            AdmissionVerdict::SuppressForCap { cap: cap.name.clone(), available_at: cap_full.available_at }
        }
        (OverCapAction::Defer | OverCapAction::Suppress, None) => defer(cap_full.available_at),
    }
}
