//! The API representation of a delivery's timeline.

use belfry_domain::report::DeliveryReport;
use belfry_domain::timeline::{TimelineEntry, TimelineEvent};
use belfry_request::instant::rfc3339;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::annotations::closed_sets;

/// One event in a delivery's timeline. Which optional fields are present depends on `what`.
#[derive(Debug, Default, Serialize, Deserialize, ToSchema)]
#[schema(as = TimelineEntry)]
pub struct TimelineEntryView {
    #[schema(format = DateTime)]
    pub at: String,
    /// The event type: `received` (the request), `attempt`, `lapsed` (the lease expired), `stale_report`, `deferred`,
    /// `cap_full` (a cap that suppresses is full until `until`), `folded` (merged into a digest), `looked_up`,
    /// `escalated`, `failed_over` (`text` gives both providers and the cause), `readdressed` (switched to a newer token
    /// of the same device, or URL of the same destination), `stop_asked`, `receipt`, `redriven`, `sent_again`, `resolved`, `ended`.
    pub what: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub send: Option<u32>,
    /// The attempt number within its send, starting at 1. A throttled call does not count: the next attempt has the
    /// same number.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub attempt: Option<u32>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = closed_sets::Outcome, required = false)]
    pub outcome: Option<String>,
    /// A stable, machine-readable reason code.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = closed_sets::Why, required = false)]
    pub why: Option<String>,
    /// The reason as text: the provider's response (with addresses masked), or what an operator wrote.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub text: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub took_ms: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub worker: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub fence: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub may_have_sent: Option<bool>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(format = DateTime, nullable = false)]
    pub until: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub deferred_for: Option<String>,
    /// The configured name of the cap that is full.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub cap: Option<String>,
    /// How many times in a row the delivery was deferred for the same reason: first at `at`, and most recently until
    /// `until`. Absent means once.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub times: Option<u32>,
    /// The provider that the delivery failed over from. Earlier entries refer to this provider.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub from: Option<String>,
    /// The digest that the delivery was merged into.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub into: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub found: Option<bool>,
    /// Public name of the API key that performed the action.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub by: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub via: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub receipt: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub resolution: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = closed_sets::State, required = false)]
    pub state: Option<String>,
}

impl TimelineEntryView {
    fn merged_into_digest(digest_id: String, common_fields: Self) -> Self {
        Self { what: "folded".into(), into: Some(digest_id), ..common_fields }
    }

    fn from_report(report: &DeliveryReport, common_fields: Self) -> Self {
        let DeliveryReport { status, reason, .. } = report;
        Self {
            what: "receipt".into(),
            receipt: Some(status.name().into()),
            why: Some(reason.code.name().into()),
            text: reason.detail.clone(),
            ..common_fields
        }
    }

    fn stop_requested(requester: String, reason: Option<String>, common_fields: Self) -> Self {
        Self { what: "stop_asked".into(), by: Some(requester), text: reason, ..common_fields }
    }

    fn cap_full(cap: &str, until: &str, common_fields: Self) -> Self {
        Self { what: "cap_full".into(), until: Some(until.to_owned()), cap: Some(cap.to_owned()), ..common_fields }
    }

    #[must_use]
    #[expect(clippy::too_many_lines, reason = "a flat table with one arm per entry kind")]
    pub fn new(entry: &TimelineEntry) -> Self {
        let common_fields = Self { at: rfc3339(entry.at), ..Self::default() };
        let non_empty = |text: &String| (!text.is_empty()).then(|| text.clone());
        match &entry.event {
            TimelineEvent::Received { entry_point } => {
                Self { what: "received".into(), via: Some(entry_point.name().into()), ..common_fields }
            }
            TimelineEvent::Attempt { send, attempt, claim, outcome, reason, duration } => Self {
                what: "attempt".into(),
                send: Some(*send),
                attempt: Some(*attempt),
                worker: Some(claim.worker.clone()),
                fence: Some(claim.fence),
                outcome: Some(outcome.name().into()),
                why: Some(reason.code.name().into()),
                text: Some(reason.detail.clone().unwrap_or_else(|| reason.describe())),
                took_ms: Some(u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)),
                ..common_fields
            },
            TimelineEvent::LeaseExpired { claim, may_have_sent } => Self {
                what: "lapsed".into(),
                worker: Some(claim.worker.clone()),
                fence: Some(claim.fence),
                may_have_sent: Some(*may_have_sent),
                ..common_fields
            },
            TimelineEvent::StaleReport { claim, outcome, reason } => Self {
                what: "stale_report".into(),
                worker: Some(claim.worker.clone()),
                fence: Some(claim.fence),
                outcome: Some(outcome.name().into()),
                why: Some(reason.code.name().into()),
                text: Some(reason.detail.clone().unwrap_or_else(|| reason.describe())),
                ..common_fields
            },
            TimelineEvent::Deferred { until, reason, cap, count } => Self {
                what: "deferred".into(),
                until: Some(rfc3339(*until)),
                deferred_for: Some(reason.name().into()),
                cap: cap.clone(),
                times: (*count > 1).then_some(*count),
                ..common_fields
            },
            TimelineEvent::CapFull { cap, available_at } => Self::cap_full(cap, &rfc3339(*available_at), common_fields),
            TimelineEvent::MergedIntoDigest { digest_id } => {
                Self::merged_into_digest(digest_id.to_string(), common_fields)
            }
            TimelineEvent::LookedUp { found } => {
                Self { what: "looked_up".into(), found: Some(*found), ..common_fields }
            }
            TimelineEvent::Escalated => Self { what: "escalated".into(), ..common_fields },
            TimelineEvent::FailedOver { from, to, cause, .. } => Self {
                what: "failed_over".into(),
                from: Some(from.clone()),
                text: Some(format!("from {from} to {to}: {}", cause.describe())),
                ..common_fields
            },
            TimelineEvent::TokenChanged => Self { what: "readdressed".into(), ..common_fields },
            TimelineEvent::StopRequested { actor, reason } => {
                Self::stop_requested(actor.clone(), non_empty(reason), common_fields)
            }
            TimelineEvent::Receipt { kind } => {
                Self { what: "receipt".into(), receipt: Some(kind.name().into()), ..common_fields }
            }
            TimelineEvent::Reported(report) => Self::from_report(report, common_fields),
            TimelineEvent::Redriven { actor } => {
                Self { what: "redriven".into(), by: Some(actor.clone()), ..common_fields }
            }
            TimelineEvent::SentAgain { actor, send } => {
                Self { what: "sent_again".into(), by: Some(actor.clone()), send: Some(*send), ..common_fields }
            }
            TimelineEvent::Resolved { actor, to, reason } => Self {
                what: "resolved".into(),
                by: Some(actor.clone()),
                resolution: Some(to.name().into()),
                text: non_empty(reason),
                ..common_fields
            },
            TimelineEvent::Ended { state } => {
                Self { what: "ended".into(), state: Some(state.name().into()), ..common_fields }
            }
        }
    }
}
