//! A delivery's history, in order, for people to read. It is bounded: when full, it keeps its beginning and its end.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::delivery::{DeferReason, StateName};
use crate::failover::FailoverCause;
use crate::key::NotificationId;
use crate::lane::named_enum;
use crate::outcome::{OutcomeKind, Reason};
use crate::report::DeliveryReport;
use crate::time::{UnixMs, duration_ms};

named_enum!(
    /// Where an intent entered Belfry, or where a duplicate was detected.
    EntryPoint {
        /// An HTTP request.
        Http = "http",
        /// An item in a batch request.
        Batch = "batch",
        /// A row of a broadcast's audience.
        Broadcast = "broadcast",
        /// The same business key under a new Idempotency-Key.
        Unique = "unique",
        /// A redrive, send-again or other operator action.
        Action = "action",
        /// A write from a worker whose claim had been taken over, detected by its stale fence.
        Fence = "fence",
        /// A provider's callback.
        Receipt = "receipt",
        /// A digest built from batched items.
        Digest = "digest",
        /// A schedule's slot, which another node or a restart may repeat.
        Schedule = "schedule",
        /// An event, which may be published twice, redelivered or replayed.
        Queue = "queue",
        /// An email submitted over SMTP.
        Smtp = "smtp",
        /// A step of a workflow run, which another node or a restart may repeat.
        Workflow = "workflow",
    }
);

named_enum!(
    /// What a receipt reports after the provider accepted a message.
    ReceiptKind {
        Delivered = "delivered",
        Bounced = "bounced",
        Seen = "seen",
        Complained = "complained",
    }
);

named_enum!(
    /// The final state that an operator gives an unknown or parked delivery.
    Resolution {
        Delivered = "delivered",
        Failed = "failed",
    }
);

/// Identifies the claim that a timeline entry refers to.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClaimRef {
    pub worker: String,
    pub fence: u64,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "what", rename_all = "snake_case")]
pub enum TimelineEvent {
    /// Belfry received the request. The term *accepted* is reserved for the provider.
    #[serde(alias = "accepted")]
    Received {
        #[serde(rename = "via")]
        entry_point: EntryPoint,
    },
    /// One call to the provider. `attempt` counts from 1; a throttled call does not count, so the next
    /// has the same number.
    Attempt {
        send: u32,
        attempt: u32,
        claim: ClaimRef,
        outcome: OutcomeKind,
        #[serde(rename = "why")]
        reason: Reason,
        #[serde(with = "duration_ms")]
        #[serde(rename = "took")]
        duration: Duration,
    },
    /// A claim's lease expired. `may_have_sent` is true unless the record proves that no call was made.
    #[serde(rename = "lapsed")]
    LeaseExpired {
        claim: ClaimRef,
        may_have_sent: bool,
    },
    /// A worker whose claim had been taken over reported its outcome. The report is recorded but does not settle the
    /// claim.
    StaleReport {
        claim: ClaimRef,
        outcome: OutcomeKind,
        #[serde(rename = "why")]
        reason: Reason,
    },
    /// Deferred `count` times in a row for the same reason: first at the entry's time, most recently until `until`.
    Deferred {
        until: UnixMs,
        #[serde(rename = "why")]
        reason: DeferReason,
        /// The cap that is full, if that is the reason.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        cap: Option<String>,
        #[serde(default = "default_deferral_count", skip_serializing_if = "is_default_deferral_count")]
        #[serde(rename = "times")]
        count: u32,
    },
    /// Suppressed because a cap is full. The cap has no capacity before `available_at`.
    CapFull {
        cap: String,
        #[serde(rename = "opens")]
        available_at: UnixMs,
    },
    LookedUp {
        found: bool,
    },
    /// The delivery is sent as part of this digest.
    #[serde(rename = "folded")]
    MergedIntoDigest {
        #[serde(rename = "into")]
        digest_id: NotificationId,
    },
    /// The address, URL or device token changed; later calls use the new one.
    #[serde(rename = "readdressed")]
    TokenChanged,
    /// This escalation stage started, because no earlier stage had met the `skip_if` condition.
    Escalated,
    /// The delivery moved between the named providers.
    FailedOver {
        from: String,
        to: String,
        cause: FailoverCause,
        /// When the old provider would have been retried. The delivery does not return to it before then.
        until: UnixMs,
    },
    #[serde(rename = "stop_asked")]
    StopRequested {
        #[serde(rename = "by")]
        actor: String,
        #[serde(rename = "why")]
        reason: String,
    },
    Receipt {
        kind: ReceiptKind,
    },
    Reported(DeliveryReport),
    Redriven {
        #[serde(rename = "by")]
        actor: String,
    },
    SentAgain {
        #[serde(rename = "by")]
        actor: String,
        send: u32,
    },
    Resolved {
        #[serde(rename = "by")]
        actor: String,
        to: Resolution,
        #[serde(rename = "why")]
        reason: String,
    },
    Ended {
        state: StateName,
    },
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TimelineEntry {
    pub at: UnixMs,
    #[serde(flatten)]
    pub event: TimelineEvent,
}

/// Holds at most [`Timeline::MAX_ENTRIES`] entries. Entries dropped from the middle are counted in `dropped_count`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Timeline {
    pub entries: Vec<TimelineEntry>,
    #[serde(default, skip_serializing_if = "is_zero")]
    #[serde(rename = "left_out")]
    pub dropped_count: u32,
}

#[expect(clippy::trivially_copy_pass_by_ref, reason = "serde requires this signature")]
const fn is_zero(count: &u32) -> bool {
    *count == 0
}

const fn default_deferral_count() -> u32 {
    1
}

#[expect(clippy::trivially_copy_pass_by_ref, reason = "serde requires this signature")]
const fn is_default_deferral_count(count: &u32) -> bool {
    *count == 1
}

impl TimelineEvent {
    /// Returns the claim whose end the event records.
    pub(crate) const fn claim(&self) -> Option<&ClaimRef> {
        match self {
            Self::Attempt { claim, .. } | Self::LeaseExpired { claim, .. } | Self::StaleReport { claim, .. } => {
                Some(claim)
            }
            _ => None,
        }
    }

    /// Whether the event shows that a message may have arrived, or records what an operator or the provider said about
    /// it.
    pub(crate) const fn is_evidence(&self) -> bool {
        match self {
            Self::Attempt { outcome, .. } | Self::StaleReport { outcome, .. } => {
                matches!(outcome, OutcomeKind::Accepted | OutcomeKind::Unknown)
            }
            Self::LeaseExpired { may_have_sent, .. } => *may_have_sent,
            Self::LookedUp { found } => *found,
            Self::FailedOver { cause, .. } => matches!(cause, FailoverCause::AfterUnknown),
            Self::Receipt { .. }
            | Self::Reported(_)
            | Self::SentAgain { .. }
            | Self::Redriven { .. }
            | Self::Resolved { .. } => true,
            Self::Received { .. }
            | Self::Deferred { .. }
            | Self::CapFull { .. }
            | Self::MergedIntoDigest { .. }
            | Self::TokenChanged
            | Self::Escalated
            | Self::StopRequested { .. }
            | Self::Ended { .. } => false,
        }
    }
}

impl Timeline {
    pub const MAX_ENTRIES: usize = 64;
    /// Number of oldest entries that are dropped last.
    const HEAD_LEN: usize = 16;

    /// Appends an entry. When full, drops the oldest middle entry that is not evidence; evidence of a possible arrival
    /// is dropped only if nothing else is left.
    pub fn push(&mut self, at: UnixMs, event: TimelineEvent) {
        if self.entries.len() >= Self::MAX_ENTRIES {
            let first_droppable_from =
                |from: usize| self.entries[from..].iter().position(|entry| !entry.event.is_evidence());
            let drop_index = first_droppable_from(Self::HEAD_LEN)
                .map(|position| Self::HEAD_LEN + position)
                .or_else(|| first_droppable_from(1).map(|position| 1 + position));
            self.entries.remove(drop_index.unwrap_or(Self::HEAD_LEN));
            self.dropped_count += 1;
        }
        self.entries.push(TimelineEntry { at, event });
    }

    /// Like [`Self::push`], for an entry that may be older than the last ones.
    pub(crate) fn insert(&mut self, TimelineEntry { at, event }: TimelineEntry) {
        self.push(at, event);
        let last_index = self.entries.len() - 1;
        let later_count = self.entries[..last_index].iter().skip(1).rev().take_while(|entry| entry.at > at).count();
        self.entries[last_index - later_count..].rotate_right(1);
    }

    /// Records a deferral. Consecutive deferrals for the same reason share one entry, because a long wait is rechecked
    /// often and would push out the earlier history.
    pub fn push_deferral(&mut self, at: UnixMs, until: UnixMs, reason: DeferReason, cap: Option<String>) {
        match self.entries.last_mut().map(|entry| &mut entry.event) {
            Some(TimelineEvent::Deferred { until: last_until, reason: last_reason, cap: last_cap, count })
                if *last_reason == reason && *last_cap == cap =>
            {
                (*last_until, *count) = (until, count.saturating_add(1));
            }
            _ => self.push(at, TimelineEvent::Deferred { until, reason, cap, count: 1 }),
        }
    }

    /// Returns the time of the last entry.
    #[must_use]
    pub fn last_entry_at(&self) -> Option<UnixMs> {
        self.entries.last().map(|entry| entry.at)
    }

    /// Returns the retained entries since `send_number` started. Receipts of an earlier send are not duplicates of this
    /// send's.
    #[must_use]
    pub fn entries_for_send(&self, send_number: u32) -> &[TimelineEntry] {
        let starts_send = |entry: &TimelineEntry| matches!(entry.event, TimelineEvent::SentAgain { send: started_send, .. } if started_send == send_number);
        let start_index = match self.entries.iter().rposition(starts_send) {
            Some(index) => index + 1,
            None if send_number == 1 => 0,
            // The send's start was dropped from the middle; all entries after the gap are newer.
            None => Self::HEAD_LEN.min(self.entries.len()),
        };
        &self.entries[start_index..]
    }

    /// Counts the recorded outcomes after which the recipient may see another copy of `send_number`: unknown outcomes, and
    /// lease expiries where a call may have been made.
    #[must_use]
    pub fn count_unknown_outcomes(&self, send_number: u32) -> usize {
        let is_unknown = |entry: &&TimelineEntry| match &entry.event {
            TimelineEvent::Attempt { send: attempt_send, outcome, .. } => {
                *attempt_send == send_number && *outcome == OutcomeKind::Unknown
            }
            TimelineEvent::LeaseExpired { may_have_sent, .. } => *may_have_sent,
            _ => false,
        };
        // A lease expiry records no send number, so stop at the entry that starts the next send.
        let is_same_send = |entry: &&TimelineEntry| !matches!(entry.event, TimelineEvent::SentAgain { send: started_send, .. } if started_send > send_number);
        self.entries_for_send(send_number).iter().take_while(is_same_send).filter(is_unknown).count()
    }
}
