//! Encoding of states and timeline entries in a delivery's body.

use std::time::Duration;

use belfry_domain::delivery::StateName;
use belfry_domain::report::DeliveryReport;
use belfry_domain::timeline::{ClaimRef, TimelineEntry, TimelineEvent};
use belfry_domain::{State, UnixMs};
use minicbor::bytes::ByteArray;
use minicbor::{Decode, Encode};

use super::delivery_body::{StoredReason, decode_notification_id, encode_notification_id, parse_name};
use super::{Result, corrupt};

/// A stored timeline entry: its kind, and whichever of the optional fields that kind uses. `by`, `text` and `flag` are
/// general-purpose fields whose meaning depends on the kind; see `from_entry`.
#[derive(Default, Encode, Decode)]
#[cbor(map)]
pub struct StoredTimelineEntry<'a> {
    #[n(0)]
    at: i64,
    /// One of the constants below. Persisted, so a number is never reused.
    #[n(1)]
    kind: u8,
    #[n(2)]
    send: Option<u32>,
    #[n(3)]
    attempt: Option<u32>,
    #[b(4)]
    worker: Option<&'a str>,
    #[n(5)]
    fence: Option<u64>,
    #[b(6)]
    reason: Option<StoredReason<'a>>,
    #[n(7)]
    duration_ms: Option<u64>,
    #[n(8)]
    until: Option<i64>,
    /// Name of the enum value that this kind of entry carries, such as an outcome or a state.
    #[b(9)]
    name: Option<&'a str>,
    #[b(10)]
    by: Option<&'a str>,
    #[b(11)]
    text: Option<&'a str>,
    #[n(12)]
    flag: Option<bool>,
    #[n(13)]
    repeat_count: Option<u32>,
    #[n(14)]
    digest: Option<ByteArray<12>>,
}

const RECEIVED: u8 = 0;
const ATTEMPT: u8 = 1;
const LEASE_EXPIRED: u8 = 2;
const STALE_REPORT: u8 = 3;
const DEFERRED: u8 = 4;
const LOOKED_UP: u8 = 5;
const STOP_REQUESTED: u8 = 6;
const RECEIPT: u8 = 7;
const REDRIVEN: u8 = 8;
const SENT_AGAIN: u8 = 9;
const RESOLVED: u8 = 10;
const ENDED: u8 = 11;
const TOKEN_CHANGED: u8 = 12;
const CAP_FULL: u8 = 13;
const MERGED_INTO_DIGEST: u8 = 14;
const REPORTED: u8 = 15;
const ESCALATED: u8 = 16;
const FAILED_OVER: u8 = 17;

impl<'a> StoredTimelineEntry<'a> {
    #[expect(clippy::too_many_lines, reason = "a flat table with one arm per entry kind")]
    pub fn from_entry(entry: &'a TimelineEntry) -> Self {
        let base = Self { at: entry.at.0, ..Self::default() };
        let with_claim =
            |claim: &'a ClaimRef| Self { worker: Some(&claim.worker), fence: Some(claim.fence), ..Self::default() };
        match &entry.event {
            TimelineEvent::Received { entry_point } => Self { kind: RECEIVED, name: Some(entry_point.name()), ..base },
            TimelineEvent::Attempt { send, attempt, claim, outcome, reason, duration } => Self {
                at: base.at,
                kind: ATTEMPT,
                send: Some(*send),
                attempt: Some(*attempt),
                name: Some(outcome.name()),
                reason: Some(StoredReason::new(reason)),
                duration_ms: Some(u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)),
                ..with_claim(claim)
            },
            TimelineEvent::LeaseExpired { claim, may_have_sent } => {
                Self { at: base.at, kind: LEASE_EXPIRED, flag: Some(*may_have_sent), ..with_claim(claim) }
            }
            TimelineEvent::StaleReport { claim, outcome, reason } => Self {
                at: base.at,
                kind: STALE_REPORT,
                name: Some(outcome.name()),
                reason: Some(StoredReason::new(reason)),
                ..with_claim(claim)
            },
            TimelineEvent::Deferred { until, reason, cap, count } => Self {
                kind: DEFERRED,
                until: Some(until.0),
                name: Some(reason.name()),
                text: cap.as_deref(),
                repeat_count: (*count > 1).then_some(*count),
                ..base
            },
            TimelineEvent::CapFull { cap, available_at } => {
                Self { kind: CAP_FULL, until: Some(available_at.0), text: Some(cap), ..base }
            }
            TimelineEvent::MergedIntoDigest { digest_id } => {
                Self { kind: MERGED_INTO_DIGEST, digest: Some(encode_notification_id(*digest_id)), ..base }
            }
            TimelineEvent::LookedUp { found } => Self { kind: LOOKED_UP, flag: Some(*found), ..base },
            TimelineEvent::Escalated => Self { kind: ESCALATED, ..base },
            TimelineEvent::FailedOver { from, to, cause, until } => Self {
                kind: FAILED_OVER,
                until: Some(until.0),
                by: Some(from),
                text: Some(to),
                name: Some(cause.name()),
                ..base
            },
            TimelineEvent::TokenChanged => Self { kind: TOKEN_CHANGED, ..base },
            TimelineEvent::StopRequested { actor, reason } => {
                Self { kind: STOP_REQUESTED, by: Some(actor), text: Some(reason), ..base }
            }
            TimelineEvent::Receipt { kind } => Self { kind: RECEIPT, name: Some(kind.name()), ..base },
            TimelineEvent::Reported(DeliveryReport { provider_ref, status, reason }) => Self {
                kind: REPORTED,
                name: Some(status.name()),
                text: Some(provider_ref),
                reason: Some(StoredReason::new(reason)),
                ..base
            },
            TimelineEvent::Redriven { actor } => Self { kind: REDRIVEN, by: Some(actor), ..base },
            TimelineEvent::SentAgain { actor, send } => {
                Self { kind: SENT_AGAIN, by: Some(actor), send: Some(*send), ..base }
            }
            TimelineEvent::Resolved { actor, to, reason } => {
                Self { kind: RESOLVED, by: Some(actor), name: Some(to.name()), text: Some(reason), ..base }
            }
            TimelineEvent::Ended { state } => Self { kind: ENDED, name: Some(state.name()), ..base },
        }
    }

    /// Returns `None` for an unknown entry.
    pub fn into_entry(self) -> Option<TimelineEntry> {
        let to_owned_or_empty = |text: Option<&str>| text.unwrap_or_default().to_owned();
        let name = self.name.unwrap_or_default();
        let (by, text) = (to_owned_or_empty(self.by), to_owned_or_empty(self.text));
        let claim = || ClaimRef { worker: to_owned_or_empty(self.worker), fence: self.fence.unwrap_or_default() };
        let decode_reason = || self.reason.as_ref()?.decode().ok();
        let (send, flag) = (self.send.unwrap_or_default(), self.flag.unwrap_or_default());
        let event = match self.kind {
            RECEIVED => TimelineEvent::Received { entry_point: name.parse().ok()? },
            ATTEMPT => TimelineEvent::Attempt {
                send,
                attempt: self.attempt.unwrap_or_default(),
                claim: claim(),
                outcome: name.parse().ok()?,
                reason: decode_reason()?,
                duration: Duration::from_millis(self.duration_ms.unwrap_or_default()),
            },
            LEASE_EXPIRED => TimelineEvent::LeaseExpired { claim: claim(), may_have_sent: flag },
            STALE_REPORT => {
                TimelineEvent::StaleReport { claim: claim(), outcome: name.parse().ok()?, reason: decode_reason()? }
            }
            DEFERRED => TimelineEvent::Deferred {
                until: UnixMs(self.until.unwrap_or_default()),
                reason: name.parse().ok()?,
                cap: self.text.map(str::to_owned),
                count: self.repeat_count.unwrap_or(1),
            },
            CAP_FULL => TimelineEvent::CapFull { cap: text, available_at: UnixMs(self.until.unwrap_or_default()) },
            MERGED_INTO_DIGEST => TimelineEvent::MergedIntoDigest { digest_id: decode_notification_id(self.digest?) },
            LOOKED_UP => TimelineEvent::LookedUp { found: flag },
            ESCALATED => TimelineEvent::Escalated,
            FAILED_OVER => {
                TimelineEvent::FailedOver { from: by, to: text, cause: name.parse().ok()?, until: UnixMs(self.until?) }
            }
            TOKEN_CHANGED => TimelineEvent::TokenChanged,
            STOP_REQUESTED => TimelineEvent::StopRequested { actor: by, reason: text },
            RECEIPT => TimelineEvent::Receipt { kind: name.parse().ok()? },
            REPORTED => TimelineEvent::Reported(DeliveryReport {
                provider_ref: text,
                status: name.parse().ok()?,
                reason: decode_reason()?,
            }),
            REDRIVEN => TimelineEvent::Redriven { actor: by },
            SENT_AGAIN => TimelineEvent::SentAgain { actor: by, send },
            RESOLVED => TimelineEvent::Resolved { actor: by, to: name.parse().ok()?, reason: text },
            ENDED => TimelineEvent::Ended { state: name.parse().ok()? },
            _ => return None,
        };
        Some(TimelineEntry { at: UnixMs(self.at), event })
    }
}

/// Builds a state from its name and the additional fields it may carry.
pub fn decode_state(name: StateName, fence: u64, until: Option<i64>, reason: Option<&str>) -> Result<State> {
    let until = || until.map(UnixMs).ok_or_else(|| corrupt("a state"));
    let reason = reason.unwrap_or_default();
    Ok(match name {
        StateName::Scheduled => State::Scheduled { until: until()? },
        StateName::Queued => State::Queued,
        StateName::Deferred => State::Deferred { until: until()?, reason: parse_name(reason)? },
        StateName::Sending => State::Sending { fence },
        StateName::Accepted => State::Accepted,
        StateName::Delivered => State::Delivered,
        StateName::Bounced => State::Bounced,
        StateName::Failed => State::Failed,
        StateName::Expired => State::Expired,
        StateName::Suppressed => State::Suppressed,
        StateName::Cancelled => State::Cancelled,
        StateName::Superseded => State::Superseded,
        StateName::Unknown => State::Unknown,
        StateName::Parked => State::Parked { reason: parse_name(reason)? },
    })
}
