//! Log lines for a delivery's state transitions (steps). The parent module explains the log field names.

use belfry_domain::delivery::StateName;
use belfry_domain::outcome::OutcomeKind;
use belfry_domain::step::StepTelemetry;
use belfry_domain::{ChannelKind, DeliveryId, NotificationId, ReasonCode};
use tracing::{debug, info, warn};

use super::{ENGINE_TARGET, to_millis};

pub(super) struct DeliveryLogFields<'a> {
    pub notification: NotificationId,
    pub delivery: DeliveryId,
    pub class: &'a str,
    pub channel: ChannelKind,
    pub provider: &'a str,
}

/// Writes a log line with the fields common to all delivery steps.
macro_rules! step_line {
    ($level:ident, $fields:ident, $fact:literal, $($rest:tt)+) => {
        $level!(target: ENGINE_TARGET, fact = $fact, notification = %$fields.notification, delivery = %$fields.delivery,
            class = $fields.class, channel = %$fields.channel, provider = $fields.provider, $($rest)+)
    };
}

pub(super) fn log_step(fields: &DeliveryLogFields<'_>, event: &StepTelemetry) {
    match event {
        StepTelemetry::Attempted { outcome, reason: why, duration } => {
            let took_ms = to_millis(*duration);
            let message = describe_attempt(*outcome, *why);
            if *outcome == OutcomeKind::Accepted {
                step_line!(debug, fields, "attempted", %outcome, %why, took_ms, "{message}");
            } else {
                step_line!(info, fields, "attempted", %outcome, %why, took_ms, "{message}");
            }
        }
        StepTelemetry::FailedOver { cause, .. } => {
            step_line!(info, fields, "failed_over", %cause, "the delivery failed over to another provider")
        }
        StepTelemetry::Escalated => {
            step_line!(debug, fields, "escalated", "the delivery was started by escalation from an earlier channel")
        }
        StepTelemetry::Resent => step_line!(warn, fields, "resent", "sent again after an unknown outcome"),
        StepTelemetry::UnknownOutcome { reason: why } => {
            step_line!(warn, fields, "unknown_outcome", %why, "the outcome of a provider call is unknown; the message may or may not have been sent");
        }
        StepTelemetry::Ended { state, since_accept: age } => log_terminal_state(fields, *state, age.as_secs()),
        StepTelemetry::EndedUnconfirmed => {
            step_line!(
                warn,
                fields,
                "ended_unconfirmed",
                "a required message was refused after a call that may have arrived"
            );
        }
        StepTelemetry::LeaseExpired { may_have_sent } => {
            step_line!(warn, fields, "lapsed", may_have_sent, "a lease expired because its worker crashed or stalled");
        }
        StepTelemetry::StaleReport { outcome } => {
            step_line!(warn, fields, "stale_report", %outcome, "a worker reported its outcome after losing its claim");
        }
        StepTelemetry::ReceiptApplied { kind } => {
            step_line!(debug, fields, "receipt_applied", %kind, "a receipt from the provider was applied");
        }
    }
}

/// Returns the log message for an attempt's outcome. Never claims that the message was not sent when that is unknown.
const fn describe_attempt(outcome: OutcomeKind, reason: ReasonCode) -> &'static str {
    match (outcome, reason) {
        (OutcomeKind::Accepted, _) => "the provider accepted the message",
        (OutcomeKind::Refused, ReasonCode::TokenMalformed) => {
            "the message was rejected locally: the device token is malformed"
        }
        (OutcomeKind::Refused, ReasonCode::InternalEndpoint) => {
            "the message was rejected locally: the device's endpoint points to an internal network"
        }
        (OutcomeKind::Refused, _) => "the provider permanently rejected the message",
        (OutcomeKind::RecipientGone, _) => "the provider rejected the message: the recipient does not exist",
        (OutcomeKind::NotAccepted, _) => "the message was definitely not accepted and may be retried",
        (OutcomeKind::Throttled, ReasonCode::CredentialRefused) => "the provider rejected the credentials",
        (
            OutcomeKind::Throttled,
            ReasonCode::SetupRefused | ReasonCode::ClockSkew | ReasonCode::BadToken | ReasonCode::WrongApp,
        ) => "the message is waiting: a setting in Belfry or at the provider is wrong",
        (OutcomeKind::Throttled, _)
            if reason.is_account_or_sender_error() || matches!(reason, ReasonCode::PolicyRefused) =>
        {
            "the message is waiting or failing over: the provider refuses its sender or the account"
        }
        (OutcomeKind::Throttled, _) => "the provider is busy or requested a delay",
        (OutcomeKind::Unknown, _) => "it is unknown whether the message was accepted",
    }
}

fn log_terminal_state(fields: &DeliveryLogFields<'_>, state: StateName, after_s: u64) {
    match state {
        StateName::Accepted | StateName::Delivered => {
            step_line!(debug, fields, "ended", %state, after_s, "the delivery ended");
        }
        StateName::Unknown | StateName::Parked => {
            step_line!(warn, fields, "ended", %state, after_s, "the delivery ended and needs an operator's attention");
        }
        StateName::Scheduled
        | StateName::Queued
        | StateName::Deferred
        | StateName::Sending
        | StateName::Bounced
        | StateName::Failed
        | StateName::Expired
        | StateName::Suppressed
        | StateName::Cancelled
        | StateName::Superseded => step_line!(info, fields, "ended", %state, after_s, "the delivery ended"),
    }
}
