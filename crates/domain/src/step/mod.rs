//! The delivery state machine: one pure function from a delivery and an event to the next delivery and the telemetry to
//! emit. The result is stored with one conditional write. No other code decides a delivery's state.

mod actions;
mod expired;
mod receipts;
mod stops;

use std::time::Duration;

use crate::action::Action;
use crate::admission::{AdmissionVerdict, MAX_RECHECK_INTERVAL};
use crate::class::Class;
use crate::delivery::{DeferReason, Delivery, ParkReason, State, StateName, StopRequest};
use crate::device::UndeliverableReason;
use crate::digest::{DigestMembership, DigestSlot, MERGE_GRACE_PERIOD};
use crate::engagement::Engagement;
use crate::escalation::EscalationDecision;
use crate::failover::{FailoverCause, FailoverTarget};
use crate::funnel::Stages;
use crate::key::NotificationId;
use crate::lane::Lane;
use crate::outcome::{DuplicateProtection, Outcome, OutcomeKind, ProviderLookup, Reason, ReasonCode, ThrottleScope};
use crate::refusals::recheck_delay;
use crate::report::{DeliveryReport, PollResult};
use crate::retry;
use crate::time::UnixMs;
use crate::timeline::{ClaimRef, ReceiptKind, TimelineEvent};

/// A delivery is parked as poison after this many lease expiries while it was the worker's only claim.
pub const POISON_THRESHOLD: u32 = 3;
/// An unrecognised response is retried once; then the delivery is parked for an operator.
const MAX_UNRECOGNISED_ATTEMPTS: u32 = 2;
/// Delay before repeating a provider lookup that found nothing, because providers' message lists lag.
const LOOKUP_RETRY_DELAY: Duration = Duration::from_secs(60);

/// An input to the delivery state machine.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum DeliveryEvent {
    /// The admission verdict before a call. `AdmissionVerdict::Call` changes nothing.
    Admitted(AdmissionVerdict),
    /// The delivery must wait for an external reason.
    Deferred {
        until: UnixMs,
        reason: DeferReason,
    },
    /// The claim is released; no call was started.
    Released,
    /// The delivery was deferred by a pause, and no pause applies to it any more.
    Resumed,
    /// The delivery's provider is no longer configured; another one now serves its channel.
    Rerouted(Lane),
    /// Applies `preceding_event`; if the delivery then waits, it may move to another provider.
    FailedOver {
        preceding_event: Box<DeliveryEvent>,
        target: FailoverTarget,
    },
    /// The earlier escalation stages were checked.
    Escalation(EscalationDecision),
    /// The message cannot be built.
    BuildFailed(Reason),
    /// The device cannot receive messages (any more).
    Undeliverable(UndeliverableReason),
    /// The device token was not at fault, so the failed delivery is requeued. The provider was rejecting most tokens,
    /// which points to a misconfiguration.
    TokenRejectionReverted,
    /// The device's token has changed since the last write. The new token is recorded before it is used.
    TokenChanged {
        hash: String,
        mask: String,
    },
    /// The delivery is to be sent in a digest with the other items of this slot.
    JoinedDigestSlot(DigestSlot),
    /// The delivery is about to be merged into this digest.
    MergeStarted {
        digest_id: NotificationId,
    },
    /// The digest was stored without the delivery.
    MergeAborted {
        digest_id: NotificationId,
    },
    /// The digest was stored and includes the delivery.
    Merged {
        digest_id: NotificationId,
    },
    /// The message now differs from the one that may already have arrived.
    ContentChanged,
    /// No call is made until an operator acts: the webhook endpoint is disabled, changed or failing, or the provider no
    /// longer remembers the idempotency key.
    Parked(ParkReason),
    /// An operator redirects the delivery to its endpoint's current URL.
    EndpointRebound {
        generation: u64,
    },
    /// The provider was called.
    Called {
        claim: ClaimRef,
        outcome: Outcome,
        duration: Duration,
    },
    /// An earlier call was looked up at the provider.
    LookedUp(ProviderLookup),
    /// The claim's lease expired. `was_alone` means that it was the only claim in its batch.
    LeaseExpired {
        claim: ClaimRef,
        was_alone: bool,
    },
    /// A worker whose claim was taken over reports how its call ended.
    StaleOutcome {
        /// The send that the call belonged to.
        send: u32,
        claim: ClaimRef,
        outcome: Outcome,
    },
    StopRequested(StopRequest),
    Receipt(ReceiptKind),
    Engaged(Engagement),
    /// A receipt that carries the provider's message id, and the send that it belongs to.
    Reported {
        send: u32,
        report: DeliveryReport,
    },
    ReceiptWindowClosed,
    /// The provider was polled for the receipt of its message `provider_ref`, and reported no failure.
    ReceiptPolled {
        provider_ref: String,
        result: PollResult,
    },
    /// An operator's action.
    OperatorAction {
        actor: String,
        action: Action,
    },
    /// A bulk redrive requeues an expired delivery as the same send. `deadline` is the caller's own `expires_at`.
    ExpiredRedriven {
        actor: String,
        action: Action,
        deadline: Option<UnixMs>,
    },
}

/// External inputs to a transition.
#[derive(Clone, Copy, Debug)]
pub struct StepContext {
    pub now: UnixMs,
    /// Uniform over all of `u64`.
    pub jitter: u64,
    /// Whether this provider ever sends receipts.
    pub expects_receipts: bool,
    pub duplicate_protection: DuplicateProtection,
}

/// The result of a step. `next` is written only if the stored `rev` is still the one it was computed from.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Transition {
    pub next: Delivery,
    pub telemetry: Vec<StepTelemetry>,
    /// The stages that this write reaches for the first time.
    pub reached: Stages,
}

/// A telemetry event to emit once the write is durable.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum StepTelemetry {
    Attempted {
        outcome: OutcomeKind,
        reason: ReasonCode,
        duration: Duration,
    },
    /// The call was a resend after an unknown outcome.
    Resent,
    /// The delivery moved to its provider from another one.
    FailedOver {
        previous_provider: String,
        cause: FailoverCause,
    },
    Escalated,
    UnknownOutcome {
        reason: ReasonCode,
    },
    /// The delivery ended, `since_accept` after it was accepted.
    Ended {
        state: StateName,
        since_accept: Duration,
    },
    LeaseExpired {
        may_have_sent: bool,
    },
    StaleReport {
        outcome: OutcomeKind,
    },
    ReceiptApplied {
        kind: ReceiptKind,
    },
}

/// Why an event leaves the delivery unchanged.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StepError {
    /// The event was already applied; respond with success.
    Duplicate,
    /// The action's key was already used for a different request. `action_name` names the earlier action, and
    /// `differing_fields` lists the request fields that differ.
    KeyReused { action_name: &'static str, differing_fields: &'static [&'static str] },
    /// Not possible in this state.
    InvalidState(StateName),
    /// The event refers to a send other than the current one.
    OutdatedSend { current_send: u32 },
    /// The receipt arrived before its call was recorded; keep it and apply it again later.
    EarlyReceipt,
}

/// Computes the transition caused by `event`.
///
/// # Errors
/// [`StepError`] if the delivery stays unchanged.
pub fn step(
    delivery: &Delivery,
    class: &Class,
    event: DeliveryEvent,
    context: StepContext,
) -> Result<Transition, StepError> {
    let mut builder = TransitionBuilder { updated: delivery.clone(), telemetry: Vec::new(), class, context };
    builder.apply(event)?;
    if matches!(delivery.state, State::Sending { .. }) {
        // Reports that arrived during the claim were stored but not applied until now.
        builder.apply_reports();
    }
    builder.updated.rev += 1;
    let reached = builder.updated.stages().difference(delivery.stages());
    Ok(Transition { next: builder.updated, telemetry: builder.telemetry, reached })
}

struct TransitionBuilder<'a> {
    /// The delivery with the changes applied so far.
    updated: Delivery,
    telemetry: Vec<StepTelemetry>,
    class: &'a Class,
    context: StepContext,
}

impl TransitionBuilder<'_> {
    fn apply(&mut self, event: DeliveryEvent) -> Result<(), StepError> {
        match event {
            DeliveryEvent::Admitted(verdict) => self.on_admitted(verdict)?,
            DeliveryEvent::Deferred { until, reason } => {
                self.require_sending().map(|_| self.defer_unless_stopped(until, reason))?
            }
            DeliveryEvent::Released => self.on_released()?,
            DeliveryEvent::Resumed => self.on_resumed()?,
            DeliveryEvent::Rerouted(lane) => self.on_rerouted(lane)?,
            DeliveryEvent::FailedOver { preceding_event, target } => {
                self.apply(*preceding_event).map(|()| self.fail_over(target))?
            }
            DeliveryEvent::Escalation(decision) => self.on_escalation(decision)?,
            DeliveryEvent::BuildFailed(reason) => self.on_build_failed(reason)?,
            DeliveryEvent::Undeliverable(reason) => self.on_undeliverable(reason)?,
            DeliveryEvent::TokenRejectionReverted => self.on_token_rejection_reverted()?,
            DeliveryEvent::TokenChanged { hash, mask } => self.on_token_changed(hash, mask)?,
            DeliveryEvent::JoinedDigestSlot(slot) => self.on_joined_digest_slot(slot)?,
            DeliveryEvent::MergeStarted { digest_id } => self.on_merge_started(digest_id)?,
            DeliveryEvent::MergeAborted { digest_id } => self.on_merge_aborted(digest_id)?,
            DeliveryEvent::Merged { digest_id } => self.on_merged(digest_id)?,
            DeliveryEvent::Parked(reason) => self.on_parked(reason)?,
            DeliveryEvent::EndpointRebound { generation } => self.on_endpoint_rebound(generation)?,
            DeliveryEvent::ContentChanged => {
                self.require_sending().map(|_| self.end(State::Parked { reason: ParkReason::Drift }))?
            }
            DeliveryEvent::Called { claim, outcome, duration } => self.on_called(claim, outcome, duration)?,
            DeliveryEvent::LookedUp(lookup) => self.on_looked_up(lookup)?,
            DeliveryEvent::LeaseExpired { claim, was_alone } => self.on_lease_expired(claim, was_alone)?,
            DeliveryEvent::StaleOutcome { send, claim, outcome } => self.on_stale_outcome(send, claim, &outcome),
            DeliveryEvent::StopRequested(stop_request) => self.on_stop_requested(stop_request)?,
            DeliveryEvent::Receipt(kind) => self.on_receipt(kind)?,
            DeliveryEvent::Engaged(engagement) => self.on_engaged(engagement)?,
            DeliveryEvent::Reported { send, report } => self.on_reported(send, report)?,
            DeliveryEvent::ReceiptPolled { provider_ref, result } => self.on_receipt_polled(provider_ref, result)?,
            DeliveryEvent::ReceiptWindowClosed => self.on_receipt_window_closed()?,
            DeliveryEvent::OperatorAction { actor, action } => self.on_operator_action(actor, action)?,
            DeliveryEvent::ExpiredRedriven { actor, action, deadline } => {
                self.on_expired_redriven(actor, &action, deadline)?
            }
        }
        Ok(())
    }

    fn invalid_state(&self) -> StepError {
        StepError::InvalidState(self.updated.state.name())
    }

    /// Returns the claim's fence, or an error if the delivery is not claimed.
    fn require_sending(&self) -> Result<u64, StepError> {
        match self.updated.state {
            State::Sending { fence } => Ok(fence),
            _ => Err(self.invalid_state()),
        }
    }

    fn end(&mut self, state: State) {
        self.updated.state = state;
        self.updated.ended_at.get_or_insert(self.context.now);
        self.updated.receipt_until = None;
        self.updated.manual_resolution = None;
        self.updated.timeline.push(self.context.now, TimelineEvent::Ended { state: state.name() });
        let since_accept = self.context.now.since(self.updated.created_at);
        self.telemetry.push(StepTelemetry::Ended { state: state.name(), since_accept });
    }

    /// Defers the delivery, but never past its expiry: it is claimed once more at that time, so that the expiry is
    /// recorded.
    fn defer(&mut self, until: UnixMs, reason: DeferReason) {
        let requested_until = until.max(self.context.now);
        let until = until.min(self.updated.expires_at).max(self.context.now);
        self.updated.marked_attempted = false;
        self.updated.state = State::Deferred { until, reason };
        self.updated.due_at = match reason {
            DeferReason::Cap | DeferReason::QuietHours => until.min(self.context.now.plus(MAX_RECHECK_INTERVAL)),
            DeferReason::Retry
            | DeferReason::Budget
            | DeferReason::Pace
            | DeferReason::Breaker
            | DeferReason::Sender
            | DeferReason::Unconfigured
            | DeferReason::Escalation
            | DeferReason::Paused => until,
            // Add a grace period, so that the digest worker merges the delivery before it becomes due. The expiry is
            // still the limit.
            DeferReason::Gathering => {
                requested_until.plus(MERGE_GRACE_PERIOD).min(self.updated.expires_at).max(self.context.now)
            }
        };
        let mut cap_name = self.updated.blocking_cap().map(str::to_owned);
        if reason != DeferReason::Cap && cap_name.take().is_some() {
            // The delivery no longer waits for the cap.
            self.updated.last_reason = None;
        }
        // The timeline shows the real end of the wait, even if that is after the expiry, to explain why the delivery
        // expired.
        let timeline_until =
            if matches!(reason, DeferReason::QuietHours | DeferReason::Cap) { requested_until } else { until };
        self.updated.timeline.push_deferral(self.context.now, timeline_until, reason, cap_name);
    }

    /// Defers the delivery, or ends it at once if a stop was requested meanwhile.
    fn defer_unless_stopped(&mut self, until: UnixMs, reason: DeferReason) {
        if !self.apply_pending_stop() {
            self.defer(until, reason);
        }
    }

    fn queue_now(&mut self) {
        self.updated.state = State::Queued;
        self.updated.due_at = self.context.now;
    }

    /// Requeues the delivery with its due time unchanged. A post-restore hold selects deliveries by due time, so a
    /// later due time would let a held delivery escape the hold.
    fn requeue(&mut self) {
        self.updated.state = State::Queued;
    }

    fn on_admitted(&mut self, verdict: AdmissionVerdict) -> Result<(), StepError> {
        // A suppressed delivery can end at accept, before it is ever claimed.
        match &verdict {
            AdmissionVerdict::Suppress(reason) if self.updated.state.is_waiting() => {
                self.updated.suppressed_at_accept = Some(reason.code)
            }
            _ => self.require_sending().map(drop)?,
        }
        match verdict {
            AdmissionVerdict::Call => return Err(StepError::Duplicate),
            AdmissionVerdict::Expire => self.end(State::Expired),
            AdmissionVerdict::Stop(stop_request) => {
                self.updated.stop_request = Some(stop_request.clone());
                self.end_as_stopped(&stop_request);
            }
            AdmissionVerdict::Suppress(reason) => self.suppress(reason),
            AdmissionVerdict::SuppressForCap { cap, available_at } => {
                if !self.apply_pending_stop() {
                    self.updated.last_reason = Some(Reason::with_detail(ReasonCode::CapReached, &cap));
                    self.updated.timeline.push(self.context.now, TimelineEvent::CapFull { cap, available_at });
                    self.end(State::Suppressed);
                }
            }
            AdmissionVerdict::Defer { until, reason } => self.defer_unless_stopped(until, reason),
            AdmissionVerdict::DeferForRecipient { until, max_expiry } => {
                self.updated.expires_at = until.plus(self.class.expiry).min(max_expiry).max(self.updated.expires_at);
                self.defer_unless_stopped(until, DeferReason::QuietHours);
            }
            AdmissionVerdict::DeferForCap { until, cap } => {
                if !self.apply_pending_stop() {
                    self.updated.last_reason = Some(Reason::with_detail(ReasonCode::CapReached, cap));
                    self.defer(until, DeferReason::Cap);
                }
            }
        }
        Ok(())
    }

    /// Suppresses the delivery, unless a stop was requested meanwhile, which takes precedence.
    fn suppress(&mut self, reason: Reason) {
        if !self.apply_pending_stop() {
            self.updated.last_reason = Some(reason);
            self.end(State::Suppressed);
        }
    }

    fn on_released(&mut self) -> Result<(), StepError> {
        self.require_sending()?;
        if !self.apply_pending_stop() {
            self.updated.marked_attempted = false;
            self.requeue();
        }
        Ok(())
    }

    /// Makes the delivery due now. The due time never moves later, so a delivery that is on hold after a restore from
    /// backup stays on hold.
    fn on_resumed(&mut self) -> Result<(), StepError> {
        if !matches!(self.updated.state, State::Deferred { reason: DeferReason::Paused, .. }) {
            return Err(self.invalid_state());
        }
        self.updated.due_at = self.updated.due_at.min(self.context.now);
        self.requeue();
        Ok(())
    }

    /// Moves the delivery to `lane`. A delivery that may have arrived is parked instead, because another provider could
    /// not deduplicate it.
    fn on_rerouted(&mut self, lane: Lane) -> Result<(), StepError> {
        self.on_released()?;
        if self.updated.state == State::Queued && !self.updated.maybe_sent {
            self.updated.lane = lane;
        } else if self.updated.state == State::Queued {
            self.end(State::Parked { reason: ParkReason::MayHaveArrived });
        }
        Ok(())
    }

    /// Moves the delivery to another provider: at once if that provider has not been tried, otherwise after the
    /// backoff. Without the backoff, two failing providers would pass it back and forth.
    fn fail_over(&mut self, target: FailoverTarget) {
        let delivery = &self.updated;
        let risks_duplicate = delivery.maybe_sent && (self.class.is_at_most_once() || !target.allowed_after_unknown);
        if !delivery.state.is_waiting()
            || risks_duplicate
            || delivery.is_reported_accepted()
            || delivery.earliest_failback_at(&target.provider) > Some(delivery.due_at)
        {
            return;
        }
        let failback_at = delivery.due_at;
        let cause = if delivery.maybe_sent { FailoverCause::AfterUnknown } else { target.cause };
        if !delivery.has_failed_over_from(&target.provider) {
            self.queue_now();
            // The deferral just recorded no longer applies.
            self.updated.timeline.entries.pop_if(|last_entry| {
                last_entry.at == self.context.now && matches!(last_entry.event, TimelineEvent::Deferred { .. })
            });
        }
        let previous_provider = std::mem::replace(&mut self.updated.lane.provider, target.provider.clone());
        self.telemetry.push(StepTelemetry::FailedOver { previous_provider: previous_provider.clone(), cause });
        self.updated.timeline.push(
            self.context.now,
            TimelineEvent::FailedOver { from: previous_provider, to: target.provider, cause, until: failback_at },
        );
    }

    fn on_escalation(&mut self, decision: EscalationDecision) -> Result<(), StepError> {
        self.require_sending()?;
        match decision {
            _ if self.apply_pending_stop() => {}
            EscalationDecision::Wait { recheck_at } => self.defer(recheck_at, DeferReason::Escalation),
            EscalationDecision::Extend { expires_at } => {
                self.updated.expires_at = expires_at;
                self.defer(self.context.now, DeferReason::Escalation);
            }
            EscalationDecision::Unneeded => self.on_admitted(AdmissionVerdict::Stop(StopRequest::Unneeded))?,
            // Store the stage's start before any call. If a lease expires before that write, no call was made.
            EscalationDecision::Escalate => {
                self.updated.escalation_stage.iter_mut().for_each(|stage| stage.started_at = Some(self.context.now));
                self.updated.maybe_sent |= self.updated.earliest_lost_call().is_some();
                self.updated.timeline.push(self.context.now, TimelineEvent::Escalated);
                self.telemetry.push(StepTelemetry::Escalated);
                self.requeue();
            }
        }
        Ok(())
    }

    fn on_parked(&mut self, reason: ParkReason) -> Result<(), StepError> {
        self.require_sending()?;
        if !self.apply_pending_stop() {
            self.end(State::Parked { reason });
        }
        Ok(())
    }

    /// Points the delivery at the endpoint's new URL, ending any wait caused by the old URL.
    fn on_endpoint_rebound(&mut self, generation: u64) -> Result<(), StepError> {
        if self.updated.endpoint_generation.replace(generation) == Some(generation) {
            return Err(StepError::Duplicate);
        }
        if let State::Deferred {
            reason: DeferReason::Retry | DeferReason::Pace | DeferReason::Breaker | DeferReason::Sender,
            ..
        } = self.updated.state
        {
            self.queue_now();
        }
        Ok(())
    }

    fn on_build_failed(&mut self, reason: Reason) -> Result<(), StepError> {
        self.require_sending()?;
        self.updated.last_reason = Some(reason);
        self.end(State::Failed);
        Ok(())
    }

    fn on_undeliverable(&mut self, reason: UndeliverableReason) -> Result<(), StepError> {
        self.require_sending()?;
        self.updated.last_reason = Some(Reason::new(reason.code()));
        self.end(State::Suppressed);
        Ok(())
    }

    /// Records a new token; the claim continues under the new `rev`. Not allowed after a call that may have arrived.
    fn on_token_changed(&mut self, hash: String, mask: String) -> Result<(), StepError> {
        self.require_sending()?;
        if self.updated.this_send_may_have_arrived() {
            return Err(self.invalid_state());
        }
        let previous_hash = std::mem::replace(&mut self.updated.address_hash, hash);
        self.updated.original_address_hash.get_or_insert(previous_hash);
        self.updated.address_mask = mask;
        self.updated.timeline.push(self.context.now, TimelineEvent::TokenChanged);
        Ok(())
    }

    /// Assigns a digest slot, either before the first claim or when a worker finds the item still unmerged.
    fn on_joined_digest_slot(&mut self, slot: DigestSlot) -> Result<(), StepError> {
        let is_new_delivery =
            self.updated.state.is_waiting() && self.updated.digest_membership.is_none() && self.updated.rev == 0;
        let is_sending = matches!(self.updated.state, State::Sending { .. });
        let still_unmerged = is_sending && self.updated.pending_digest().is_some();
        if !(is_new_delivery || still_unmerged) {
            return Err(self.invalid_state());
        }
        let digest_id = self.updated.merging_into();
        self.updated.digest_membership = Some(DigestMembership { slot, digest_id });
        self.defer_unless_stopped(slot.ends_at, DeferReason::Gathering);
        Ok(())
    }

    /// Starts the merge. From now on a stop request is answered with "in progress", and nothing ends the delivery until
    /// it is known whether the stored digest includes it. Merging into two digests would send it twice.
    fn on_merge_started(&mut self, digest_id: NotificationId) -> Result<(), StepError> {
        match self.updated.pending_digest().filter(|_| self.updated.state.is_waiting()) {
            Some(DigestMembership { digest_id: Some(current_digest_id), .. }) if current_digest_id == digest_id => {
                return Err(StepError::Duplicate);
            }
            Some(DigestMembership { digest_id: None, slot }) => {
                self.updated.digest_membership = Some(DigestMembership { slot, digest_id: Some(digest_id) })
            }
            _ => return Err(self.invalid_state()),
        }
        Ok(())
    }

    /// Aborts the merge. A stop requested meanwhile now takes effect.
    fn on_merge_aborted(&mut self, digest_id: NotificationId) -> Result<(), StepError> {
        match self.updated.pending_digest().filter(|_| self.updated.state.is_waiting()) {
            Some(DigestMembership { digest_id: Some(current_digest_id), slot }) if current_digest_id == digest_id => {
                self.updated.digest_membership = Some(DigestMembership::new(slot));
            }
            _ => return Err(self.invalid_state()),
        }
        self.apply_pending_stop();
        Ok(())
    }

    /// Completes the merge. A stop requested meanwhile is too late: the item is in the digest.
    fn on_merged(&mut self, digest_id: NotificationId) -> Result<(), StepError> {
        if !self.updated.state.is_waiting() || self.updated.pending_digest().is_none() {
            return Err(self.invalid_state());
        }
        let stop_request = StopRequest::MergeIntoDigest { digest_id };
        self.updated.stop_request = Some(stop_request.clone());
        self.updated.timeline.push(self.context.now, TimelineEvent::MergedIntoDigest { digest_id });
        self.end_as_stopped(&stop_request);
        Ok(())
    }

    fn on_called(&mut self, claim: ClaimRef, outcome: Outcome, duration: Duration) -> Result<(), StepError> {
        if self.require_sending()? != claim.fence {
            return Err(self.invalid_state());
        }
        // A throttle concerns the provider or the send rate, never this message. It does not count as an attempt, so
        // the next call has the same number.
        let attempt_number = self.updated.attempts + 1;
        if !matches!(outcome, Outcome::Throttled { .. }) {
            self.updated.attempts = attempt_number;
        }
        if self.updated.maybe_sent {
            self.telemetry.push(StepTelemetry::Resent);
            let may_have_effect = matches!(outcome, Outcome::Accepted { .. } | Outcome::Unknown { .. });
            self.updated.possibly_duplicated |= may_have_effect
                && outcome.reason().code != ReasonCode::Edited
                && !self.provider_deduplicates()
                && self.context.duplicate_protection != DuplicateProtection::Collapse;
        }
        self.updated.possibly_duplicated |= outcome.reason().code == ReasonCode::PossibleDuplicate;
        // The call has an outcome, so `marked_attempted` is cleared. `maybe_sent` tracks an unknown outcome.
        self.updated.marked_attempted = false;
        let reason = outcome.reason();
        self.telemetry.push(StepTelemetry::Attempted { outcome: outcome.kind(), reason: reason.code, duration });
        self.updated.timeline.push(
            self.context.now,
            TimelineEvent::Attempt {
                send: self.updated.send,
                attempt: attempt_number,
                claim,
                outcome: outcome.kind(),
                reason: reason.clone(),
                duration,
            },
        );
        self.updated.last_reason = Some(reason.clone());
        match outcome {
            Outcome::Accepted { provider_ref, .. } => self.on_accepted(provider_ref),
            Outcome::Refused { .. } => self.end(State::Failed),
            Outcome::RecipientGone { .. } => self.end(State::Bounced),
            Outcome::NotAccepted { retry_after, .. } => self.on_not_accepted(retry_after, reason.code),
            Outcome::Throttled { retry_after, scope, .. } => self.on_throttled(retry_after, scope),
            Outcome::Unknown { retry_after, .. } => self.on_unknown(retry_after, reason.code),
        }
        Ok(())
    }

    fn on_accepted(&mut self, provider_ref: Option<String>) {
        self.updated.possibly_reached = true;
        self.updated.provider_ref = provider_ref.or(self.updated.provider_ref.take());
        if self.context.expects_receipts {
            self.updated.state = State::Accepted;
            self.updated.ended_at = None;
            self.updated.manual_resolution = None;
            self.updated.receipt_until = Some(self.context.now.plus(self.class.receipt_window));
        } else {
            self.end(State::Accepted);
        }
    }

    fn on_not_accepted(&mut self, retry_after: Option<Duration>, reason: ReasonCode) {
        if self.apply_pending_stop() {
            return;
        }
        if reason == ReasonCode::Unrecognised && self.updated.attempts >= MAX_UNRECOGNISED_ATTEMPTS {
            self.end(State::Parked { reason: ParkReason::UnrecognisedAnswer });
        } else if self.updated.attempts >= self.class.retry.max_attempts {
            // An at-least-once message is never dropped, so an operator decides. An at-most-once message may fail here.
            let park_reason =
                if self.updated.maybe_sent { ParkReason::MayHaveArrived } else { ParkReason::AttemptsExhausted };
            self.end(if self.class.is_at_most_once() { State::Failed } else { State::Parked { reason: park_reason } });
        } else {
            self.schedule_retry(retry_after);
        }
    }

    fn schedule_retry(&mut self, retry_after: Option<Duration>) {
        let delay = retry::backoff(&self.class.retry, self.updated.attempts, retry_after, self.context.jitter);
        self.defer(self.context.now.plus(delay), DeferReason::Retry);
    }

    fn on_throttled(&mut self, retry_after: Duration, scope: ThrottleScope) {
        let StepContext { now, jitter, .. } = self.context;
        let backoff = |min_delay| retry::backoff(&self.class.retry, 1, min_delay, jitter);
        let (delay, reason) = match scope {
            ThrottleScope::Recipient | ThrottleScope::Provider => (backoff(Some(retry_after)), DeferReason::Pace),
            // With rejected credentials the circuit controls the wait, and a reload with valid credentials ends the
            // wait.
            ThrottleScope::Credential => (backoff(None), DeferReason::Breaker),
            ThrottleScope::Sender => {
                let recheck_after = recheck_delay(now.since(self.updated.created_at), jitter);
                (recheck_after.max(retry_after.min(retry::MAX_RETRY_AFTER)), DeferReason::Sender)
            }
        };
        self.defer_unless_stopped(now.plus(delay), reason);
    }

    fn on_unknown(&mut self, retry_after: Option<Duration>, reason: ReasonCode) {
        self.updated.unknown_outcomes += 1;
        self.mark_maybe_sent();
        self.telemetry.push(StepTelemetry::UnknownOutcome { reason });
        if self.class.is_at_most_once() {
            self.end(State::Unknown);
        } else if self.apply_pending_stop() {
        } else if self.updated.attempts >= self.class.retry.max_attempts
            || (self.updated.unknown_outcomes > self.class.resend_limit && !self.provider_deduplicates())
        {
            self.end(State::Parked { reason: ParkReason::MayHaveArrived });
        } else {
            self.schedule_retry(retry_after);
        }
    }

    fn mark_maybe_sent(&mut self) {
        self.updated.maybe_sent = true;
        self.updated.first_unknown_at.get_or_insert(self.context.now);
    }

    /// Whether the provider's deduplication window is still open, so that a resend under the same key is not a second
    /// copy.
    fn provider_deduplicates(&self) -> bool {
        match self.context.duplicate_protection {
            DuplicateProtection::IdempotencyKey(window) => {
                !self.updated.failed_over_after_unknown_outcome()
                    && self
                        .updated
                        .first_unknown_at
                        .is_some_and(|first_unknown_at| self.context.now.since(first_unknown_at) < window)
            }
            DuplicateProtection::Lookup | DuplicateProtection::Collapse | DuplicateProtection::None => false,
        }
    }

    fn on_looked_up(&mut self, lookup: ProviderLookup) -> Result<(), StepError> {
        self.require_sending()?;
        let found = matches!(lookup, ProviderLookup::Found { .. });
        self.updated.timeline.push(self.context.now, TimelineEvent::LookedUp { found });
        match lookup {
            ProviderLookup::Found { provider_ref } => self.on_accepted(provider_ref),
            // A report arrived during the lookup.
            _ if self.updated.is_reported_accepted() => self.requeue(),
            ProviderLookup::Inconclusive => {
                self.defer_unless_stopped(self.context.now.plus(LOOKUP_RETRY_DELAY), DeferReason::Retry)
            }
            ProviderLookup::Unlisted if self.updated.last_reason != Some(Reason::new(ReasonCode::LookedUpAbsent)) => {
                self.updated.last_reason = Some(Reason::new(ReasonCode::LookedUpAbsent));
                self.defer_unless_stopped(self.context.now.plus(LOOKUP_RETRY_DELAY), DeferReason::Retry);
            }
            // The message never arrived, so the next call is not a duplicate. The claim continues under the new `rev`.
            ProviderLookup::Absent | ProviderLookup::Unlisted => {
                self.updated.maybe_sent = false;
                self.updated.last_reason = Some(Reason::new(ReasonCode::LookedUpAbsent));
            }
        }
        Ok(())
    }

    fn on_lease_expired(&mut self, claim: ClaimRef, was_alone: bool) -> Result<(), StepError> {
        self.require_sending()?;
        let was_attempted = std::mem::take(&mut self.updated.marked_attempted);
        // No call is made while the delivery waits for a digest or for its escalation stage.
        let may_have_sent = was_attempted
            || !self.class.is_at_most_once()
                && self.updated.pending_digest().is_none()
                && !self.updated.awaits_escalation();
        self.updated.expired_leases += 1;
        self.updated.expired_leases_alone += u32::from(was_alone);
        self.updated.timeline.push(self.context.now, TimelineEvent::LeaseExpired { claim, may_have_sent });
        self.telemetry.push(StepTelemetry::LeaseExpired { may_have_sent });
        if may_have_sent {
            self.mark_maybe_sent();
            self.updated.last_reason = Some(Reason::new(ReasonCode::WorkerDied));
            self.telemetry.push(StepTelemetry::UnknownOutcome { reason: ReasonCode::WorkerDied });
        }
        if was_attempted {
            self.end(State::Unknown);
        } else if self.apply_pending_stop() {
        } else if self.updated.expired_leases_alone >= POISON_THRESHOLD {
            self.end(State::Parked { reason: ParkReason::Poison });
        } else {
            self.requeue();
        }
        Ok(())
    }

    /// Records the outcome from a worker that lost its claim. That worker cannot settle the delivery, but its call did
    /// happen, so an acceptance is applied if no other worker holds the delivery.
    fn on_stale_outcome(&mut self, send: u32, claim: ClaimRef, outcome: &Outcome) {
        let kind = outcome.kind();
        let reason = outcome.reason().clone();
        self.updated.timeline.push(self.context.now, TimelineEvent::StaleReport { claim, outcome: kind, reason });
        self.telemetry.push(StepTelemetry::StaleReport { outcome: kind });
        self.updated.possibly_reached |= matches!(kind, OutcomeKind::Accepted | OutcomeKind::Unknown);
        let is_unresolved =
            self.updated.state.is_waiting() || matches!(self.updated.state, State::Unknown | State::Parked { .. });
        match outcome {
            // A later report says that this message did not arrive.
            Outcome::Accepted { provider_ref: Some(id), .. } if self.updated.failure_report(id).is_some() => {}
            // An earlier send's acceptance says nothing about the current one.
            Outcome::Accepted { provider_ref, .. } if is_unresolved && send == self.updated.send => {
                self.on_accepted(provider_ref.clone())
            }
            _ => {}
        }
    }
}
