//! Invariants that hold for every delivery under any sequence of events.

use std::time::Duration;

use belfry_domain::admission::{AdmissionVerdict, check_expiry_and_stop_requests};
use belfry_domain::delivery::{DeferReason, State, StateName, StopRequest};
use belfry_domain::ending::OutboxUse;
use belfry_domain::engagement::Engagement;
use belfry_domain::funnel::Stage;
use belfry_domain::outcome::{DuplicateProtection, ProviderLookup};
use belfry_domain::step::StepTelemetry;
use belfry_domain::timeline::{ReceiptKind, Resolution, Timeline};
use belfry_domain::{
    ActionRequest, Class, Delivery, DeliveryEvent, Outcome, Reason, ReasonCode, SendOrder, StepContext, UnixMs, step,
};
use proptest::prelude::*;

use super::fixtures::{ACCEPTED_AT, action, claim_ref, class, new_delivery, outcomes, poll_events};

/// An operation in the model. It is applied only if the current state allows it.
#[derive(Clone, Debug)]
pub(crate) enum DeliveryOperation {
    Claim,
    /// Calls the provider and gets the outcome at this index of `outcomes()`.
    Call(usize),
    LookUp(u8),
    Defer,
    Suppress,
    Release,
    FailBuild,
    ExpireLease,
    StaleReport(usize),
    /// `true` cancels the delivery, and `false` supersedes it.
    Stop(bool),
    Receipt(usize),
    Engage(usize),
    CloseReceiptWindow,
    Poll(usize),
    Redrive,
    SendAgain,
    /// `true` resolves the delivery as delivered, and `false` as failed.
    Resolve(bool),
    Wait(u32),
}

pub(crate) fn operations(max_count: usize) -> impl Strategy<Value = Vec<DeliveryOperation>> {
    let operation = prop_oneof![
        12 => Just(DeliveryOperation::Claim),
        12 => (0..outcomes().len()).prop_map(DeliveryOperation::Call),
        2 => (0u8..3).prop_map(DeliveryOperation::LookUp),
        1 => Just(DeliveryOperation::Defer),
        1 => Just(DeliveryOperation::Suppress),
        1 => Just(DeliveryOperation::Release),
        1 => Just(DeliveryOperation::FailBuild),
        4 => Just(DeliveryOperation::ExpireLease),
        2 => (0..outcomes().len()).prop_map(DeliveryOperation::StaleReport),
        1 => any::<bool>().prop_map(DeliveryOperation::Stop),
        2 => (0..ReceiptKind::ALL.len()).prop_map(DeliveryOperation::Receipt),
        1 => (0..Engagement::ALL.len()).prop_map(DeliveryOperation::Engage),
        1 => Just(DeliveryOperation::CloseReceiptWindow),
        2 => (0..poll_events().len()).prop_map(DeliveryOperation::Poll),
        1 => Just(DeliveryOperation::Redrive),
        1 => Just(DeliveryOperation::SendAgain),
        1 => any::<bool>().prop_map(DeliveryOperation::Resolve),
        6 => (1u32..600_000).prop_map(DeliveryOperation::Wait),
    ];
    prop::collection::vec(operation, 1..max_count)
}

/// A model of one delivery as stored and as processed by a worker, together with what the provider saw.
#[derive(Clone)]
pub(crate) struct DeliveryModel {
    class: Class,
    pub delivery: Delivery,
    pub now: UnixMs,
    jitter: u64,
    duplicate_protection: DuplicateProtection,
    expects_receipts: bool,
    pub fence: u64,
    action_count: u32,
    /// Calls that may have had an effect since the last operator action.
    effect_count: u32,
    /// Calls that count towards the attempt limit since the last operator action.
    call_count: u32,
    /// Unknown outcomes recorded since the last operator action. Each one allows one more copy of the message.
    recorded_unknown_count: u32,
    /// Whether a message was accepted, had a receipt or was resolved as delivered, or an earlier send's outcome stayed
    /// unknown.
    possibly_reached: bool,
    /// Whether a call of the current send has an unknown outcome.
    outcome_unknown: bool,
}

impl DeliveryModel {
    pub fn new(order: SendOrder, jitter: u64, protection: DuplicateProtection, expects_receipts: bool) -> Self {
        let class = class(order);
        Self {
            delivery: new_delivery(&class),
            class,
            now: ACCEPTED_AT,
            jitter,
            duplicate_protection: protection,
            expects_receipts,
            fence: 0,
            action_count: 0,
            effect_count: 0,
            call_count: 0,
            recorded_unknown_count: 0,
            possibly_reached: false,
            outcome_unknown: false,
        }
    }

    pub fn apply(&mut self, operation: &DeliveryOperation) {
        match operation {
            DeliveryOperation::Wait(millis) => self.now = self.now.plus(Duration::from_millis(u64::from(*millis))),
            DeliveryOperation::Claim => self.claim(),
            DeliveryOperation::Call(index) => self.call(outcomes().remove(*index).1),
            DeliveryOperation::LookUp(lookup_index) => self.step(DeliveryEvent::LookedUp(match lookup_index {
                0 => ProviderLookup::Found { provider_ref: None },
                1 => ProviderLookup::Inconclusive,
                _ => ProviderLookup::Absent,
            })),
            DeliveryOperation::Defer => {
                let until = self.now.plus(Duration::from_secs(86_400));
                self.step(DeliveryEvent::Deferred { until, reason: DeferReason::Breaker });
            }
            DeliveryOperation::Suppress => {
                let reason = Reason::new(ReasonCode::Unsubscribed);
                self.step(DeliveryEvent::Admitted(AdmissionVerdict::Suppress(reason)));
            }
            DeliveryOperation::Release => self.step(DeliveryEvent::Released),
            DeliveryOperation::FailBuild => {
                self.step(DeliveryEvent::BuildFailed(Reason::new(ReasonCode::RenderFailed)))
            }
            DeliveryOperation::ExpireLease => {
                let was_alone = self.delivery.must_run_alone();
                self.step(DeliveryEvent::LeaseExpired { claim: claim_ref(self.fence), was_alone });
            }
            DeliveryOperation::StaleReport(index) => {
                self.step(DeliveryEvent::StaleOutcome {
                    send: self.delivery.send,
                    claim: claim_ref(self.fence.saturating_sub(1)),
                    outcome: outcomes().remove(*index).1,
                });
            }
            DeliveryOperation::Stop(is_cancel) => self.step(DeliveryEvent::StopRequested(if *is_cancel {
                StopRequest::Cancel { cancelled_by: "key_1".into(), reason: "called off".into() }
            } else {
                StopRequest::Supersede { by_version: 2 }
            })),
            DeliveryOperation::Engage(index) => self.engage(Engagement::ALL[*index]),
            DeliveryOperation::Receipt(index) => self.step(DeliveryEvent::Receipt(ReceiptKind::ALL[*index])),
            DeliveryOperation::CloseReceiptWindow => self.step(DeliveryEvent::ReceiptWindowClosed),
            DeliveryOperation::Poll(index) => self.step(poll_events()[*index].1.clone()),
            DeliveryOperation::Redrive | DeliveryOperation::SendAgain | DeliveryOperation::Resolve(_) => {
                self.apply_operator_action(operation)
            }
        }
    }

    /// Claims the delivery as a store would: never before it is due.
    fn claim(&mut self) {
        if !self.delivery.state.is_waiting() || self.delivery.due_at > self.now {
            return;
        }
        self.fence += 1;
        self.delivery.state = State::Sending { fence: self.fence };
        self.delivery.rev += 1;
        match check_expiry_and_stop_requests(&self.delivery, None, None, self.now) {
            AdmissionVerdict::Call => {}
            verdict => self.step(DeliveryEvent::Admitted(verdict)),
        }
    }

    /// Simulates an attempt: marks the delivery attempted if its class is at most once, then calls and settles.
    fn call(&mut self, outcome: Outcome) {
        if !matches!(self.delivery.state, State::Sending { .. }) {
            return;
        }
        if self.class.is_at_most_once() {
            self.delivery.marked_attempted = true;
            self.delivery.rev += 1;
        }
        if matches!(outcome, Outcome::Accepted { .. } | Outcome::Unknown { .. }) {
            assert!(
                self.effect_count <= self.recorded_unknown_count,
                "every additional copy must follow a recorded unknown outcome"
            );
            self.effect_count += 1;
        }
        self.call_count += u32::from(!matches!(outcome, Outcome::Throttled { .. }));
        self.step(DeliveryEvent::Called { claim: claim_ref(self.fence), outcome, duration: Duration::from_millis(3) });
    }

    fn apply_operator_action(&mut self, operation: &DeliveryOperation) {
        let rev_before = self.delivery.rev;
        self.action_count += 1;
        let after_send = self.delivery.send;
        let request = match operation {
            DeliveryOperation::Redrive => ActionRequest::Redrive { after_send },
            DeliveryOperation::SendAgain => ActionRequest::SendAgain { after_send },
            _ => {
                let resolution = if matches!(operation, DeliveryOperation::Resolve(true)) {
                    Resolution::Delivered
                } else {
                    Resolution::Failed
                };
                ActionRequest::Resolve { resolution, reason: "asked".into() }
            }
        };
        self.step(DeliveryEvent::OperatorAction {
            actor: "key_1".to_owned(),
            action: action(self.action_count, request),
        });
        if self.delivery.rev > rev_before && self.delivery.state == State::Queued {
            (self.effect_count, self.call_count, self.recorded_unknown_count) = (0, 0, 0);
        }
    }

    fn step(&mut self, event: DeliveryEvent) {
        let context = StepContext {
            now: self.now,
            jitter: self.jitter,
            outbox: OutboxUse::Chosen,
            expects_receipts: self.expects_receipts,
            duplicate_protection: self.duplicate_protection,
        };
        let Ok(transition) = step(&self.delivery, &self.class, event.clone(), context) else { return };
        let is_unknown =
            |telemetry_event: &&StepTelemetry| matches!(telemetry_event, StepTelemetry::UnknownOutcome { .. });
        self.recorded_unknown_count += u32::try_from(transition.telemetry.iter().filter(is_unknown).count()).unwrap();
        self.track_possible_arrival(&event, &transition.telemetry);
        let before = std::mem::replace(&mut self.delivery, transition.next);
        self.assert_stable_fields(&before);
        self.assert_funnel_only_grows(&before);
        self.assert_allowed_transition(&before, &event);
        self.assert_invariants();
    }

    /// Only the first engagement of a kind is written, and it changes neither the state nor the timeline.
    fn engage(&mut self, engagement: Engagement) {
        let before = self.delivery.clone();
        let is_first = match engagement {
            Engagement::Opened => before.opened_at.is_none(),
            Engagement::Clicked => before.clicked_at.is_none(),
            Engagement::Unsubscribed => before.unsubscribed_at.is_none(),
        };
        self.step(DeliveryEvent::Engaged(engagement));
        assert_eq!(self.delivery.rev, before.rev + u64::from(is_first));
        assert_eq!((self.delivery.state, &self.delivery.timeline), (before.state, &before.timeline));
    }

    /// A stage that was lost could be counted again, and a moved send would split the counts between buckets.
    fn assert_funnel_only_grows(&self, before: &Delivery) {
        let kept = self.delivery.stages().with(Stage::Bounced).with(Stage::BouncedLate).with(Stage::Failed);
        assert!(before.stages().difference(kept).is_empty());
        assert!(before.first_sent_at().is_none_or(|at| self.delivery.first_sent_at() == Some(at)));
        assert!(self.delivery.state != State::Accepted || kept.contains(Stage::Sent));
        assert!(self.delivery.state != State::Delivered || kept.contains(Stage::Delivered));
    }

    /// Tracks whether a copy may have arrived, using only the events and not the delivery's record.
    fn track_possible_arrival(&mut self, event: &DeliveryEvent, telemetry: &[StepTelemetry]) {
        let is_unknown =
            |telemetry_event: &StepTelemetry| matches!(telemetry_event, StepTelemetry::UnknownOutcome { .. });
        match event {
            DeliveryEvent::Called { outcome: Outcome::Accepted { .. }, .. }
            | DeliveryEvent::StaleOutcome { outcome: Outcome::Accepted { .. } | Outcome::Unknown { .. }, .. }
            | DeliveryEvent::LookedUp(ProviderLookup::Found { .. })
            | DeliveryEvent::Receipt(_) => self.possibly_reached = true,
            DeliveryEvent::LookedUp(ProviderLookup::Absent) => self.outcome_unknown = false,
            DeliveryEvent::OperatorAction { action, .. } => match action.request {
                ActionRequest::SendAgain { .. } => self.possibly_reached |= std::mem::take(&mut self.outcome_unknown),
                ActionRequest::Resolve { resolution, .. } => {
                    self.possibly_reached |= resolution == Resolution::Delivered
                }
                ActionRequest::Redrive { .. } => {}
            },
            _ => self.outcome_unknown |= telemetry.iter().any(is_unknown),
        }
    }

    /// Asserts the fields that no event changes, and that every event increments the revision.
    fn assert_stable_fields(&self, before: &Delivery) {
        let current = &self.delivery;
        assert_eq!(current.rev, before.rev + 1);
        assert_eq!(
            (current.id, current.notification, &current.slot, current.channel),
            (before.id, before.notification, &before.slot, before.channel)
        );
        assert_eq!((&current.class, &current.lane, &current.tenant), (&before.class, &before.lane, &before.tenant));
        assert_eq!((current.created_at, current.lease), (before.created_at, before.lease));
        assert_eq!(current.content_hash, before.content_hash);
        assert!(current.expires_at >= before.expires_at);
    }

    /// Asserts that the state changed only in an allowed direction.
    fn assert_allowed_transition(&self, before: &Delivery, event: &DeliveryEvent) {
        let current = &self.delivery;
        let request =
            if let DeliveryEvent::OperatorAction { action, .. } = event { Some(&action.request) } else { None };
        let is_operator_requeue =
            matches!(request, Some(ActionRequest::Redrive { .. } | ActionRequest::SendAgain { .. }));
        assert_eq!(current.send, before.send + u32::from(matches!(request, Some(ActionRequest::SendAgain { .. }))));
        if current.state.is_waiting() && before.has_ended() {
            assert!(is_operator_requeue, "only an operator may requeue an ended delivery: {event:?}");
        }
        if matches!(event, DeliveryEvent::ReceiptPolled { .. }) {
            assert_eq!((before.state, current.state), (State::Accepted, State::Accepted));
        }
        if matches!(event, DeliveryEvent::Receipt(_) | DeliveryEvent::ReceiptWindowClosed) {
            assert!(
                receipt_rank(current.state.name()) >= receipt_rank(before.state.name()),
                "a receipt must not move the state backwards"
            );
        }
        if self.class.is_at_most_once() && before.may_have_arrived() && before.state.name() == StateName::Unknown {
            assert!(
                is_operator_requeue || !current.state.is_waiting(),
                "an at-most-once delivery with an unknown outcome must not be resent automatically"
            );
        }
    }

    fn assert_invariants(&self) {
        let current = &self.delivery;
        assert!(current.timeline.entries.len() <= Timeline::MAX_ENTRIES);
        assert!(current.actions.len() <= 8);
        assert!(self.call_count <= self.class.retry.max_attempts, "attempts stay within their limit");
        assert!(current.expired_leases <= 5, "a delivery that kills workers is parked");
        assert!(!current.explain_state().contains('@') && !current.explain_state().is_empty());
        assert_eq!(
            current.may_have_arrived(),
            self.possibly_reached || self.outcome_unknown,
            "{:?}: {}",
            current.state,
            current.explain_state()
        );
        if matches!(current.state, State::Accepted | State::Delivered | State::Unknown) {
            assert!(current.may_have_arrived(), "{:?}", current.state);
        }
        if current.state.is_waiting() {
            assert!(
                current.due_at <= current.expires_at.max(self.now),
                "a delivery must not be deferred past its expiry"
            );
            assert_eq!(current.stop_request, None, "a stopped delivery must not wait for another attempt");
            assert!(!current.has_ended() && !current.marked_attempted);
        }
        let awaits_receipt = current.state == State::Accepted && current.receipt_until.is_some();
        let is_final =
            !current.state.is_waiting() && !matches!(current.state, State::Sending { .. }) && !awaits_receipt;
        assert_eq!(
            current.has_ended(),
            is_final,
            "`ended_at` must be set exactly in final states: {:?}",
            current.state
        );
        assert_eq!(current.receipt_until.is_some(), awaits_receipt);
    }
}

const fn receipt_rank(state: StateName) -> u8 {
    match state {
        StateName::Accepted => 1,
        StateName::Delivered => 2,
        StateName::Bounced => 3,
        _ => 0,
    }
}

fn duplicate_protections() -> impl Strategy<Value = DuplicateProtection> {
    prop_oneof![
        Just(DuplicateProtection::None),
        Just(DuplicateProtection::Collapse),
        Just(DuplicateProtection::Lookup),
        Just(DuplicateProtection::IdempotencyKey(Duration::from_secs(600))),
    ]
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 400, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn at_least_once_invariants_hold(steps in operations(120), jitter: u64, protection in duplicate_protections(), expects_receipts: bool) {
        let mut model = DeliveryModel::new(SendOrder::SendThenRecord, jitter, protection, expects_receipts);
        for operation in &steps {
            model.apply(operation);
        }
    }

    #[test]
    fn at_most_once_has_at_most_one_effect(steps in operations(120), jitter: u64, expects_receipts: bool) {
        let mut model = DeliveryModel::new(SendOrder::RecordThenSend, jitter, DuplicateProtection::None, expects_receipts);
        for operation in &steps {
            model.apply(operation);
            prop_assert!(model.effect_count <= 1, "an at-most-once message was sent twice");
        }
    }

    /// A delivery that keeps being processed always ends; none is lost or stuck.
    #[test]
    fn every_delivery_reaches_a_final_state(steps in operations(120), jitter: u64, at_most_once: bool, outcome_index in 0usize..10) {
        let order = if at_most_once { SendOrder::RecordThenSend } else { SendOrder::SendThenRecord };
        let mut model = DeliveryModel::new(order, jitter, DuplicateProtection::None, false);
        for operation in &steps {
            model.apply(operation);
        }
        for _ in 0..2_000 {
            if model.delivery.has_ended() {
                break;
            }
            // While a circuit blocks calls, nothing is claimed for some time, even if it is due.
            model.now = model.now.max(model.delivery.due_at).plus(Duration::from_secs(120));
            model.claim();
            model.call(outcomes().remove(outcome_index).1);
            model.now = model.now.max(model.delivery.receipt_until.unwrap_or(model.now));
            model.apply(&DeliveryOperation::CloseReceiptWindow);
        }
        prop_assert!(model.delivery.has_ended(), "still {:?}", model.delivery.state);
    }
}

/// With a provider that always drops the connection after the body, the delivery makes as many calls as its class
/// allows and then ends.
#[test]
fn attempts_stay_within_their_limit() {
    for order in SendOrder::ALL {
        for protection in
            [DuplicateProtection::None, DuplicateProtection::IdempotencyKey(Duration::from_secs(365 * 86_400))]
        {
            let mut model = DeliveryModel::new(*order, u64::MAX / 2, protection, false);
            let connection_lost = Outcome::Unknown { retry_after: None, reason: Reason::new(ReasonCode::CutAfter) };
            let mut call_count = 0;
            while !model.delivery.has_ended() {
                model.now = model.now.max(model.delivery.due_at);
                model.claim();
                model.call(connection_lost.clone());
                call_count += 1;
                assert!(call_count <= model.class.retry.max_attempts);
            }
            let expected = match (order, protection) {
                (SendOrder::RecordThenSend, _) => (1, StateName::Unknown),
                (SendOrder::SendThenRecord, DuplicateProtection::IdempotencyKey(_)) => (3, StateName::Parked),
                (SendOrder::SendThenRecord, _) => (2, StateName::Parked),
            };
            assert_eq!((call_count, model.delivery.state.name()), expected);
            assert!(model.delivery.explain_state().starts_with("May have arrived"));
        }
    }
}
