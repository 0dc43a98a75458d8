//! The delivery state machine: one pure function from a delivery and an event to the next delivery and the telemetry to
//! emit. The result is stored with one conditional write. No other code decides a delivery's state.

mod actions;
mod admission;
mod calls;
mod claims;
mod digests;
mod event;
mod expired;
mod receipts;
mod routing;
mod stops;

use std::time::Duration;

pub use claims::POISON_THRESHOLD;
pub use event::{DeliveryEvent, ExpiryAction};

use crate::admission::MAX_RECHECK_INTERVAL;
use crate::class::Class;
use crate::delivery::{DeferReason, Delivery, ParkReason, State, StateName};
use crate::digest::MERGE_GRACE_PERIOD;
use crate::ending::{Ending, MissCause, OutboxUse, Subject};
use crate::failover::FailoverCause;
use crate::funnel::Stages;
use crate::outcome::{DuplicateProtection, OutcomeKind, ReasonCode};
use crate::time::UnixMs;
use crate::timeline::{ReceiptKind, TimelineEvent};

/// External inputs to a transition.
#[derive(Clone, Copy, Debug)]
pub struct StepContext {
    pub now: UnixMs,
    /// Uniform over all of `u64`.
    pub jitter: u64,
    /// Whether this provider ever sends receipts.
    pub expects_receipts: bool,
    pub duplicate_protection: DuplicateProtection,
    /// Matters only for the event that records a call.
    pub outbox: OutboxUse,
}

/// The result of a step. `next` is written only if the stored `rev` is still the one it was computed from.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Transition {
    pub next: Delivery,
    pub telemetry: Vec<StepTelemetry>,
    /// The stages that this write reaches for the first time.
    pub reached: Stages,
    /// Set if this write makes a delivery in a required class [missed](crate::ending), also again after a redrive.
    pub miss: Option<MissCause>,
}

impl Transition {
    /// If the write is counted, makes it differ from the same transition on another node. A store confirms an identical
    /// write without a claim as a retry, so both nodes would count it.
    pub fn make_unique(&mut self, random: u64) {
        if !self.reached.is_empty() || self.miss.is_some() {
            self.next.engagement_nonce = u32::try_from(random >> 32).ok();
        }
    }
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
    /// A required delivery was refused or suppressed after a call that may have arrived. Its state does not show that,
    /// and it is no miss, so nothing else would tell an operator.
    EndedUnconfirmed,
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
    if builder.updated.has_ended()
        && let Some(new_address) = &mut builder.updated.new_address
    {
        new_address.address = None;
    }
    builder.updated.refresh_email_date();
    builder.updated.rev += 1;
    let reached = builder.updated.stages().difference(delivery.stages());
    let miss_cause = |delivery| Subject::Delivery(delivery, context.outbox).miss_cause();
    let miss = miss_cause(&builder.updated).filter(|_| class.required && miss_cause(delivery).is_none());
    let has_ended_unconfirmed = |delivery: &Delivery| {
        matches!(delivery.state, State::Failed | State::Suppressed)
            && !delivery.is_withdrawn()
            && Subject::Delivery(delivery, context.outbox).ending() == Some(Ending::Unknown)
    };
    if class.required && has_ended_unconfirmed(&builder.updated) && !has_ended_unconfirmed(delivery) {
        builder.telemetry.push(StepTelemetry::EndedUnconfirmed);
    }
    Ok(Transition { next: builder.updated, telemetry: builder.telemetry, reached, miss })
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
            DeliveryEvent::ProviderOverridden => self.on_provider_overridden()?,
            DeliveryEvent::Rerouted(lane) => self.on_rerouted(lane)?,
            DeliveryEvent::FailedOver { preceding_event, target } => {
                self.apply(*preceding_event).map(|()| self.fail_over(target))?
            }
            DeliveryEvent::Escalation(decision) => self.on_escalation(decision)?,
            DeliveryEvent::BuildFailed(reason) => self.on_build_failed(reason)?,
            DeliveryEvent::Undeliverable(reason) => self.on_undeliverable(reason)?,
            DeliveryEvent::TokenRejectionReverted => self.on_token_rejection_reverted()?,
            DeliveryEvent::TokenChanged { hash, mask } => self.on_token_changed(hash, mask)?,
            DeliveryEvent::AddressChanged(change) => self.on_address_changed(*change)?,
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
            DeliveryEvent::ExpiryPassed(action) => self.on_expiry_passed(action)?,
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
}
