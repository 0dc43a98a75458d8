//! Human-readable explanations of a delivery's state, for support staff.

use jiff::Timestamp;

use crate::channel::ChannelKind;
use crate::delivery::{DeferReason, Delivery, ManualResolution, ParkReason, State, StopRequest};
use crate::lane::{UNSERVED_PROVIDER, is_outbox};
use crate::outcome::{Reason, ReasonCode};
use crate::timeline::TimelineEvent;

mod descriptions;

impl Delivery {
    /// Explains the delivery's state in a sentence or two. Contains no address or content.
    #[must_use]
    pub fn explain_state(&self) -> String {
        let mut sentence = match self.state {
            State::Scheduled { .. } => "Waiting for its scheduled time.".into(),
            State::Queued if self.attempts == 0 && self.expired_leases == 0 => "Waiting for a worker.".into(),
            State::Queued => "Waiting for a worker to retry.".into(),
            State::Deferred { reason, .. } => self.explain_deferred(reason),
            State::Sending { .. } => "A worker is sending it now.".into(),
            State::Accepted => self.explain_accepted().into(),
            State::Delivered => self.explain_delivered(),
            State::Bounced => self.explain_bounced(),
            State::Failed => self.explain_failed(),
            State::Expired if self.blocking_cap().is_some() => {
                format!("Expired while waiting for a frequency cap: {}.", self.describe_last_reason(""))
            }
            State::Expired if self.describe_last_wait().is_some() => {
                format!(
                    "Expired before it could be sent: it was waiting for {}.",
                    self.describe_last_wait().unwrap_or_default()
                )
            }
            State::Expired if self.maybe_sent || self.attempts > 0 => "Expired before it could be retried.".into(),
            State::Expired => "Expired before it could be sent.".into(),
            State::Suppressed => {
                format!(
                    "Suppressed: {}{}.",
                    self.describe_last_reason("sending to this address is not allowed"),
                    self.describe_cap_reset().unwrap_or_default()
                )
            }
            State::Cancelled => self.explain_cancelled(),
            State::Superseded => self.explain_superseded(),
            State::Unknown => format!(
                "May have arrived: {}. It will not be resent automatically, because its class sends at most once.",
                self.describe_last_reason("the outcome is unknown")
            ),
            State::Parked { reason } => self.explain_parked(reason),
        };
        if self.is_dead_letter() && self.stop_request.is_some() {
            sentence = format!("{sentence} {} No redrive will send it.", self.explain_cancelled());
        }
        match self.duplicate_warning() {
            Some(warning) => format!("{sentence} {warning}"),
            None => sentence,
        }
    }

    /// Returns a warning about possible other copies that the state alone does not convey.
    pub(crate) fn duplicate_warning(&self) -> Option<&'static str> {
        let earlier_call_warning = match (self.maybe_sent, self.possibly_reached) {
            (true, _) => Some("An earlier attempt may have arrived."),
            (false, true) if self.send > 1 => Some("An earlier send may have arrived."),
            (false, true) => Some("An earlier attempt may have arrived."),
            (false, false) => None,
        };
        match self.state {
            State::Accepted | State::Delivered if self.possibly_duplicated && self.uses_outbox() => {
                Some("An earlier attempt may also have been stored, so there may be two copies.")
            }
            State::Accepted if self.last_reason_is(&[ReasonCode::PossibleDuplicate]) => {
                Some("An earlier post with the same collapse key may also have arrived, so there may be two copies.")
            }
            State::Accepted | State::Delivered if self.possibly_duplicated => {
                Some("An earlier attempt may also have arrived, so there may be two copies.")
            }
            State::Accepted | State::Delivered | State::Unknown => None,
            // The main sentence already says that the message may have arrived.
            State::Parked { reason: ParkReason::MayHaveArrived } => None,
            // An operator or the provider has stated the result.
            State::Failed if self.manual_resolution.is_some() => None,
            State::Bounced if !self.is_recipient_gone() || self.reports().any(|report| report.is_failure()) => None,
            State::Scheduled { .. } | State::Queued | State::Deferred { .. } | State::Sending { .. }
                if self.maybe_sent =>
            {
                Some("It may have arrived already.")
            }
            State::Scheduled { .. }
            | State::Queued
            | State::Deferred { .. }
            | State::Sending { .. }
            | State::Bounced
            | State::Failed
            | State::Expired
            | State::Suppressed
            | State::Cancelled
            | State::Superseded
            | State::Parked { .. } => earlier_call_warning,
        }
    }

    fn uses_outbox(&self) -> bool {
        is_outbox(&self.lane.provider, self.provider_ref.as_deref())
    }

    fn explain_deferred(&self, reason: DeferReason) -> String {
        match reason {
            DeferReason::Retry => match &self.last_reason {
                Some(reason) if reason.code != ReasonCode::CapReached => {
                    format!("Waiting to retry: {}.", self.describe_last_reason(""))
                }
                _ => "Waiting to retry.".into(),
            },
            DeferReason::Budget => "Waiting to retry: this lane's retries are limited to 10% of its traffic.".into(),
            DeferReason::Pace => {
                "Waiting because the provider is busy, is throttling requests, or has reached its send rate limit."
                    .into()
            }
            DeferReason::Breaker if self.last_reason_is(&[ReasonCode::CredentialRefused]) => {
                "Waiting because the provider rejected the credentials.".into()
            }
            DeferReason::Breaker
                if self.last_reason_is(&[
                    ReasonCode::SetupRefused,
                    ReasonCode::ClockSkew,
                    ReasonCode::BadToken,
                    ReasonCode::WrongApp,
                ]) =>
            {
                format!("Waiting until the provider's settings are fixed: {}.", self.describe_last_reason(""))
            }
            DeferReason::Breaker if self.last_reason_is(&[ReasonCode::QuotaExceeded, ReasonCode::AccountRefused]) => {
                format!("Waiting because {}.", self.describe_last_reason(""))
            }
            DeferReason::Breaker if self.later_resend(None).is_some() => {
                format!("Waiting to resend until the provider works again: {}.", self.describe_last_reason(""))
            }
            DeferReason::Sender if self.is_for_slack_app() => {
                "Waiting until the brand connects Slack again, because its token was revoked.".into()
            }
            DeferReason::Sender if self.last_reason_is(&[ReasonCode::SenderRefused]) => {
                format!("Waiting because {}.", self.describe_last_reason(""))
            }
            DeferReason::Sender => "Waiting because the provider is refusing its sender or the account.".into(),
            DeferReason::Breaker => "Waiting because the provider is unavailable or rejected the credentials.".into(),
            DeferReason::Cap => match &self.last_reason {
                Some(reason) if self.blocking_cap().is_some() => {
                    format!("Waiting because {} has been reached.", reason.describe_cap())
                }
                _ => "Waiting because a frequency cap has been reached.".into(),
            },
            DeferReason::QuietHours => "Waiting for the end of the recipient's quiet hours.".into(),
            DeferReason::Paused => "Waiting because a pause applies to this message.".into(),
            DeferReason::Gathering if self.merging_into().is_some() => "Being merged into a digest.".into(),
            DeferReason::Gathering => "Waiting to be batched with similar notifications into one digest.".into(),
            DeferReason::Escalation => "Waiting for the outcome of earlier escalation channels.".into(),
            DeferReason::Unconfigured if self.lane.provider == UNSERVED_PROVIDER => {
                let is_push = ChannelKind::PUSH.contains(&self.channel);
                let target = if is_push { "the device's app or environment" } else { self.channel.name() };
                format!("Waiting because no provider is configured for {target}.")
            }
            DeferReason::Unconfigured => "Waiting because its class or provider is no longer configured.".into(),
        }
    }

    fn explain_accepted(&self) -> &'static str {
        match (self.uses_outbox(), self.has_ended()) {
            (true, _) => "Stored in the outbox; nothing was sent.",
            (false, _) if self.channel == ChannelKind::Inbox => "Added to the recipient's inbox.",
            (false, _) if self.channel == ChannelKind::Webhook => "The webhook receiver acknowledged it.",
            (false, _) if self.last_reason_is(&[ReasonCode::Edited]) => {
                "Edited the earlier message with the same collapse key."
            }
            (false, _) if self.clicked_at.is_some() => "It arrived: a link in it was clicked.",
            (false, _) if self.opened_at.is_some() => "It arrived: it was opened.",
            (false, true) => "The provider accepted it; delivery is not confirmed.",
            (false, false) => "The provider accepted it; a delivery receipt may still arrive.",
        }
    }

    fn explain_delivered(&self) -> String {
        match &self.manual_resolution {
            Some(resolution) => resolution.explain("Delivered"),
            None if self.uses_outbox() => "Delivered (simulated by the outbox); nothing was sent.".into(),
            None => "Delivered, as reported by the provider.".into(),
        }
    }

    fn explain_bounced(&self) -> String {
        if self.is_recipient_gone() || self.reports().any(|report| report.is_failure()) {
            // The usual description of `TryLater` suggests a retry, but a bounce is final, so use different wording.
            if self.last_reason_is(&[ReasonCode::TryLater]) && !self.uses_outbox() {
                return "Bounced: the recipient's side had a temporary problem, such as a full mailbox or a rate \
                        limit. Belfry will not retry it."
                    .into();
            }
            return format!("Bounced: {}.", self.describe_last_reason(""));
        }
        if self.uses_outbox() {
            return "Bounced (simulated by the outbox); nothing was sent.".into();
        }
        "Bounced: the provider later reported that it could not be delivered.".into()
    }

    fn explain_failed(&self) -> String {
        match &self.manual_resolution {
            Some(resolution) => resolution.explain("Failed"),
            None if self.is_permanently_refused() => {
                format!("Permanently rejected: {}.", self.describe_last_reason(""))
            }
            None if self.last_reason_is(&[ReasonCode::RenderFailed]) || self.attempts == 0 => {
                format!("Failed: {}.", self.describe_last_reason("it could not be sent"))
            }
            None => {
                let attempts = crate::plural(self.attempts, "attempt", "attempts");
                format!(
                    "Failed after {attempts}; the last attempt failed because {}.",
                    self.describe_last_reason("it was not accepted")
                )
            }
        }
    }

    fn explain_cancelled(&self) -> String {
        match &self.stop_request {
            Some(StopRequest::MergeIntoDigest { digest_id }) => {
                format!("Merged into the digest {digest_id} instead of being sent individually.")
            }
            Some(StopRequest::Cancel { reason, .. }) if !reason.is_empty() => {
                format!("Cancelled: {}.", trim_full_stop(reason))
            }
            Some(StopRequest::Unneeded) => "Not needed: an earlier escalation channel was sufficient.".into(),
            _ => "Cancelled.".into(),
        }
    }

    fn explain_superseded(&self) -> String {
        match &self.stop_request {
            Some(StopRequest::Supersede { by_version }) => format!("Superseded by version {by_version}."),
            _ => "Superseded by a newer version.".into(),
        }
    }

    fn explain_parked(&self, reason: ParkReason) -> String {
        match reason {
            ParkReason::MayHaveArrived => self.explain_may_have_arrived(),
            ParkReason::AttemptsExhausted => {
                let last_reason = self.describe_last_reason("it was not accepted");
                format!(
                    "All allowed attempts failed, the last because {last_reason}. An operator must decide what to do."
                )
            }
            ParkReason::Poison => {
                "Workers crashed repeatedly while processing only this delivery. An operator must review it before \
                 it is retried."
                    .into()
            }
            ParkReason::Drift => {
                "A retry would have had different content from the first attempt, or gone to a different device. \
                 An operator must decide what to do."
                    .into()
            }
            ParkReason::EndpointDisabled => {
                "The endpoint was disabled. An operator can enable it and replay the delivery.".into()
            }
            ParkReason::EndpointFailing => {
                "The endpoint did not accept the delivery before it expired. An operator can replay it.".into()
            }
            ParkReason::EndpointChanged => {
                "The endpoint's URL has changed. An operator can replay the delivery to the new URL.".into()
            }
            ParkReason::AddressChanged => {
                "The address was removed from the recipient's profile, so the retry was not made. An operator can \
                 send it again, which uses the current address."
                    .into()
            }
            ParkReason::UnrecognisedAnswer => {
                "The provider returned an unrecognised response. An operator must review it.".into()
            }
        }
    }

    fn explain_may_have_arrived(&self) -> String {
        const DECISION_NEEDED: &str = "An operator must decide whether to resend it.";
        let prefix =
            if self.possibly_duplicated { "May have arrived, possibly more than once" } else { "May have arrived" };
        if self.last_reason.is_none() || self.last_reason_is(UNKNOWN_OUTCOME_CODES) {
            return format!("{prefix}: {}. {DECISION_NEEDED}", self.describe_last_reason("the outcome is unknown"));
        }
        // The last call got a response; the unknown outcome belongs to an earlier call.
        format!(
            "{prefix}: an earlier attempt had an unknown outcome, and the last failed because {}. {DECISION_NEEDED}",
            { self.describe_last_reason("it was not accepted") }
        )
    }

    /// Describes what the delivery was waiting for when it ended, other than a retry or a cap.
    fn describe_last_wait(&self) -> Option<&'static str> {
        let mut entries = self.timeline.entries.iter().rev();
        let last_entry = entries.find(|entry| !matches!(entry.event, TimelineEvent::Ended { .. }))?;
        let TimelineEvent::Deferred { reason, .. } = last_entry.event else { return None };
        match reason {
            DeferReason::QuietHours => Some("the end of the recipient's quiet hours"),
            DeferReason::Paused => Some("the end of a pause"),
            DeferReason::Breaker => Some("its provider, whose circuit was open"),
            DeferReason::Sender => Some("its provider, which was refusing its sender or the account"),
            DeferReason::Pace => Some("its provider's rate limit"),
            DeferReason::Unconfigured => Some("a provider to be configured"),
            DeferReason::Escalation => Some("earlier escalation channels"),
            DeferReason::Gathering => Some("its digest"),
            DeferReason::Retry | DeferReason::Budget | DeferReason::Cap => None,
        }
    }

    /// Returns the cap that last blocked the delivery, if nothing has happened since.
    pub(crate) fn blocking_cap(&self) -> Option<&str> {
        self.last_reason.as_ref().filter(|reason| reason.code == ReasonCode::CapReached)?.detail.as_deref()
    }

    /// Describes when the cap that suppressed the delivery has capacity again, rounded up to the second.
    fn describe_cap_reset(&self) -> Option<String> {
        self.blocking_cap()?;
        let available_at = self.timeline.entries.iter().rev().find_map(|entry| match entry.event {
            TimelineEvent::CapFull { available_at, .. } => Some(available_at),
            _ => None,
        })?;
        let instant =
            Timestamp::from_second(available_at.0.div_euclid(1000) + i64::from(available_at.0.rem_euclid(1000) > 0))
                .ok()?;
        Some(format!(", and there is no capacity until {instant}"))
    }

    fn last_reason_is(&self, codes: &[ReasonCode]) -> bool {
        self.last_reason.as_ref().is_some_and(|reason| codes.contains(&reason.code))
    }

    /// Whether the provider refused the call because the recipient does not exist, as opposed to a bounce reported by
    /// receipt.
    fn is_recipient_gone(&self) -> bool {
        self.last_reason_is(&[ReasonCode::NoSuchRecipient])
    }

    fn is_permanently_refused(&self) -> bool {
        self.last_reason_is(&[
            ReasonCode::ContentRefused,
            ReasonCode::PolicyRefused,
            ReasonCode::NoSuchRecipient,
            ReasonCode::RecipientRefused,
            ReasonCode::NotSupported,
            ReasonCode::BadNumber,
            ReasonCode::NotAllowed,
            ReasonCode::BlockedByPolicy,
            ReasonCode::EndpointGone,
            ReasonCode::SenderStopped,
            ReasonCode::Unsubscribed,
            ReasonCode::TooLarge,
            ReasonCode::BadToken,
            ReasonCode::TokenMalformed,
            ReasonCode::InternalEndpoint,
            ReasonCode::WrongApp,
            ReasonCode::SetupRefused,
            ReasonCode::ThirdPartyRefused,
            ReasonCode::QuotaExceeded,
            ReasonCode::AccountRefused,
            ReasonCode::SenderRefused,
        ])
    }

    /// Describes the last reason as a clause that can follow "because". Uses Belfry's wording for a provider's
    /// response, and the outbox's own text for simulated ones.
    fn describe_last_reason(&self, fallback: &str) -> String {
        match &self.last_reason {
            // For these codes the detail text comes from Belfry, not from a provider.
            Some(reason) if SUPPRESSION_CODES.contains(&reason.code) || reason.code == ReasonCode::CapReached => {
                reason.describe()
            }
            Some(Reason { detail: Some(simulated_response), .. }) if self.uses_outbox() => {
                trim_full_stop(simulated_response).to_owned()
            }
            Some(Reason { detail: Some(detail), .. }) if self.is_for_slack_app() => detail.clone(),
            Some(reason @ Reason { detail: Some(detail), .. }) if self.channel == ChannelKind::WhatsApp => {
                format!("{} ({detail})", Reason::new(reason.code).describe())
            }
            Some(reason) => reason.describe(),
            None => fallback.into(),
        }
    }
}

/// Reason codes of suppressions and preferences. Their detail text identifies the rule that applied.
const SUPPRESSION_CODES: &[ReasonCode] = &[
    ReasonCode::BouncedBefore,
    ReasonCode::SenderStopped,
    ReasonCode::BlockedByHand,
    ReasonCode::Complained,
    ReasonCode::Unsubscribed,
    ReasonCode::TurnedOff,
    ReasonCode::NotAskedFor,
];

/// Reason codes after which it is unknown whether the call took effect.
const UNKNOWN_OUTCOME_CODES: &[ReasonCode] = &[
    ReasonCode::TimedOutAfter,
    ReasonCode::CutAfter,
    ReasonCode::ShutDown,
    ReasonCode::Panicked,
    ReasonCode::WorkerDied,
    ReasonCode::RecordLost,
    ReasonCode::ProviderFailed,
    ReasonCode::Unrecognised,
];

impl ManualResolution {
    fn explain(&self, state_label: &str) -> String {
        match trim_full_stop(&self.reason) {
            "" => format!("{state_label}, as manually resolved by {}.", self.resolved_by),
            reason => format!("{state_label}, as manually resolved by {}: {reason}.", self.resolved_by),
        }
    }
}

/// Removes trailing full stops from user text that is embedded in a sentence.
pub(crate) fn trim_full_stop(text: &str) -> &str {
    text.trim_end_matches('.')
}
