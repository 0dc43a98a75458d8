//! Derives from each record the effects (messages accepted by a provider) that it should have had. Pure functions,
//! without I/O.

use std::collections::BTreeSet;
use std::time::Duration;

use belfry_domain::delivery::StateName;
use belfry_domain::notification::NotificationRecord;
use belfry_domain::outcome::OutcomeKind;
use belfry_domain::report::ReportStatus;
use belfry_domain::timeline::{EntryPoint, ReceiptKind, TimelineEvent};
use belfry_domain::{ChannelKind, Delivery, DeliveryId, Key, Notification, NotificationId, UnixMs};
use serde::{Deserialize, Serialize};

/// A delivery that has not ended this long after its expiry is considered stuck.
pub(super) const STUCK_AFTER: Duration = Duration::from_secs(3_600);

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Intent {
    pub id: NotificationId,
    pub created_at: UnixMs,
    pub state: StateName,
    pub sends: Vec<SendSummary>,
}

/// The number of effects that a record implies.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ExpectedEffect {
    /// The provider accepted the message.
    One,
    /// No call was accepted.
    None,
    /// Zero or one effect is valid: the send is in progress, or its record explains why a call had no effect.
    Either,
    /// The delivery is unknown or parked, and waits for an operator.
    Unclear,
    /// The delivery has not ended although it expired more than an hour ago.
    Stuck,
}

/// One send of a delivery, which should have exactly one effect.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct SendSummary {
    pub delivery: DeliveryId,
    pub state: StateName,
    pub expected: ExpectedEffect,
    pub provider: String,
    /// The keys that its calls carry: the send's own and, for email, those of the Message-ID.
    pub keys: Vec<Key>,
    /// Whether the email came over SMTP and may have kept its Message-ID, which has none of `keys`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_relayed: bool,
    #[serde(rename = "mask")]
    pub address_mask: String,
    /// All known provider ids.
    #[serde(rename = "ids")]
    pub provider_ids: BTreeSet<String>,
    /// The times of events that are relevant to the send's effects.
    #[serde(rename = "moments")]
    pub event_times: Vec<UnixMs>,
    /// Start time of the latest call that the provider accepted.
    #[serde(rename = "taken_at")]
    pub provider_accepted_at: Option<UnixMs>,
    /// Number of effects that attempts and receipts prove.
    #[serde(rename = "copies")]
    pub copy_count: usize,
    #[serde(rename = "unknowns")]
    pub unknown_outcome_count: usize,
    /// Whether the send was possibly duplicated; see [`Delivery::possibly_duplicated`].
    #[serde(rename = "perhaps_twice")]
    pub possibly_duplicated: bool,
    /// Whether a receipt confirms that the message arrived.
    #[serde(rename = "arrived")]
    pub has_arrived: bool,
}

impl Intent {
    /// `provider_deduplicates` returns whether a provider merges all calls with the same key into one effect.
    #[must_use]
    pub fn from_record(record: &NotificationRecord, now: UnixMs, provider_deduplicates: &dyn Fn(&str) -> bool) -> Self {
        let notification = &record.notification;
        let sends = record.deliveries.iter().flat_map(|delivery| {
            // Consider only the last 64 sends, because a timeline cannot describe more.
            (delivery.send.saturating_sub(63).max(1)..=delivery.send)
                .map(move |send| SendSummary::from_delivery(notification, delivery, send, now, provider_deduplicates))
        });
        Self { id: notification.id, created_at: notification.created_at, state: record.state(), sends: sends.collect() }
    }
}

impl SendSummary {
    fn from_delivery(
        notification: &Notification,
        delivery: &Delivery,
        send: u32,
        now: UnixMs,
        provider_deduplicates: &dyn Fn(&str) -> bool,
    ) -> Self {
        let is_current_send = send == delivery.send;
        let is_email = delivery.channel == ChannelKind::Email;
        let mut keys = vec![delivery.id.send_key(send)];
        if is_email {
            // A node of release 0.1 may have sent it. That used version 1 of the Message-ID key, whichever
            // version the record specifies.
            keys.extend([notification.message_key(send), notification.id.message_key_v1(send)]);
            keys.dedup();
        }
        let mut summary = Self {
            delivery: delivery.id,
            state: delivery.state.name(),
            expected: ExpectedEffect::Either,
            provider: delivery.lane.provider.clone(),
            keys,
            is_relayed: notification.entry_point == EntryPoint::Smtp && send == 1,
            address_mask: delivery.address_mask.to_lowercase(),
            provider_ids: delivery.provider_ref.iter().filter(|_| is_current_send).cloned().collect(),
            event_times: Vec::from_iter((send == 1).then_some(delivery.created_at)),
            provider_accepted_at: None,
            copy_count: 0,
            unknown_outcome_count: 0,
            possibly_duplicated: is_current_send && delivery.possibly_duplicated,
            has_arrived: false,
        };
        let (accepted_call_count, reported_ids, failed_ids) = summary.read_timeline(delivery, send);
        let accepted_call_count = if provider_deduplicates(&summary.provider) && !delivery.possibly_duplicated {
            accepted_call_count.min(1)
        } else {
            accepted_call_count
        };
        // One email can have several ids (from a provider event and from an emailed report), so count no more copies
        // than calls.
        let max_copies =
            if is_email { (accepted_call_count + summary.unknown_outcome_count).max(1) } else { usize::MAX };
        summary.copy_count = accepted_call_count
            .saturating_sub(failed_ids.len())
            .max(reported_ids.difference(&failed_ids).count().min(max_copies));
        summary.provider_ids.extend(reported_ids);
        if is_current_send {
            summary.expected = summary.expected_effect(delivery, now);
            summary
                .event_times
                .extend((summary.expected == ExpectedEffect::Stuck).then(|| delivery.expires_at.plus(STUCK_AFTER)));
        }
        summary
    }

    /// Returns the number of accepted calls, the provider ids named in receipts, and the ids reported as failed.
    fn read_timeline(&mut self, delivery: &Delivery, send: u32) -> (usize, BTreeSet<String>, BTreeSet<String>) {
        let (mut accepted_call_count, mut reported_ids, mut failed_ids, mut current_send) =
            (0, BTreeSet::new(), BTreeSet::new(), 1);
        for entry in &delivery.timeline.entries {
            if let TimelineEvent::SentAgain { send, .. } | TimelineEvent::Attempt { send, .. } = entry.event {
                current_send = send;
            }
            if current_send != send {
                continue;
            }
            let (outcome, duration) = match &entry.event {
                TimelineEvent::Attempt { outcome, duration, .. } => (Some(*outcome), *duration),
                // A late report from a worker that lost its lease. Only a success counts here, because the lease expiry
                // was already counted as an unknown outcome.
                TimelineEvent::StaleReport { outcome: OutcomeKind::Accepted, .. } => {
                    (Some(OutcomeKind::Accepted), Duration::ZERO)
                }
                TimelineEvent::LeaseExpired { may_have_sent: true, .. } => (Some(OutcomeKind::Unknown), Duration::ZERO),
                TimelineEvent::Reported(report) => {
                    reported_ids.insert(report.provider_ref.clone());
                    failed_ids.extend(report.is_failure().then(|| report.provider_ref.clone()));
                    self.has_arrived |= report.status == ReportStatus::Delivered;
                    (None, Duration::ZERO)
                }
                TimelineEvent::Receipt { kind } => {
                    self.has_arrived |= *kind != ReceiptKind::Bounced;
                    continue;
                }
                _ => continue,
            };
            self.event_times.push(entry.at);
            self.unknown_outcome_count += usize::from(outcome == Some(OutcomeKind::Unknown));
            if outcome == Some(OutcomeKind::Accepted) {
                accepted_call_count += 1;
                self.provider_accepted_at = Some(entry.at.minus(duration));
            }
        }
        (accepted_call_count, reported_ids, failed_ids)
    }

    fn expected_effect(&self, delivery: &Delivery, now: UnixMs) -> ExpectedEffect {
        let was_called =
            self.provider_accepted_at.is_some() || self.unknown_outcome_count > 0 || !self.provider_ids.is_empty();
        let expected_from_calls = if was_called { ExpectedEffect::Either } else { ExpectedEffect::None };
        let is_overdue = now > delivery.expires_at.plus(STUCK_AFTER);
        match self.state {
            StateName::Accepted | StateName::Delivered => ExpectedEffect::One,
            StateName::Unknown | StateName::Parked => ExpectedEffect::Unclear,
            StateName::Scheduled | StateName::Queued | StateName::Deferred | StateName::Sending if is_overdue => {
                ExpectedEffect::Stuck
            }
            StateName::Sending => ExpectedEffect::Either,
            // An operator has confirmed that nothing was sent.
            StateName::Failed if delivery.manual_resolution.is_some() => ExpectedEffect::None,
            StateName::Scheduled
            | StateName::Queued
            | StateName::Deferred
            | StateName::Bounced
            | StateName::Failed
            | StateName::Expired
            | StateName::Suppressed
            | StateName::Cancelled
            | StateName::Superseded => expected_from_calls,
        }
    }
}
