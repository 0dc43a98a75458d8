//! Fixtures: a delivery in every state, and an example of every event.

use std::collections::BTreeMap;
use std::time::Duration;

use belfry_domain::address_change::{AddressChange, NewAddress};
use belfry_domain::admission::AdmissionVerdict;
use belfry_domain::class::RetryPolicy;
use belfry_domain::delivery::{DeferReason, NewDelivery, ParkReason, State, StopRequest};
use belfry_domain::device::UndeliverableReason;
use belfry_domain::digest::{self, DigestMembership, DigestSlot};
use belfry_domain::ending::OutboxUse;
use belfry_domain::escalation::EscalationDecision;
use belfry_domain::failover::{FailoverCause, FailoverTarget};
use belfry_domain::key::KeyKind;
use belfry_domain::notification::Fingerprint;
use belfry_domain::outcome::{DuplicateProtection, ProviderLookup, ThrottleScope};
use belfry_domain::report::PollResult;
use belfry_domain::step::ExpiryAction;
use belfry_domain::timeline::{ClaimRef, EntryPoint, ReceiptKind, Resolution};
use belfry_domain::{
    Action, ActionRequest, ChannelKind, Class, Delivery, DeliveryEvent, Lane, Notification, NotificationId, Outcome,
    Priority, Reason, ReasonCode, SendOrder, StepContext, UnixMs, derive_key,
};

pub(crate) const ACCEPTED_AT: UnixMs = UnixMs(1_700_000_000_000);
/// The time at which the events in the transition table occur.
pub(crate) const NOW: UnixMs = UnixMs(ACCEPTED_AT.0 + 60_000);
pub(crate) const FENCE: u64 = 7;

pub(crate) fn class(order: SendOrder) -> Class {
    Class {
        name: match order {
            SendOrder::SendThenRecord => "receipt".into(),
            SendOrder::RecordThenSend => "marketing".into(),
        },
        send_order: order,
        priority: Priority::Normal,
        expiry: Duration::from_secs(3_600),
        retry: RetryPolicy { base_delay: Duration::from_secs(2), max_delay: Duration::from_secs(60), max_attempts: 3 },
        resend_limit: u32::from(order == SendOrder::SendThenRecord),
        lease: Duration::from_secs(30),
        dedup_window: Duration::from_secs(15 * 86_400),
        receipt_window: Duration::from_secs(72 * 3_600),
        content_retention: Duration::from_secs(3 * 86_400),
        channels: vec![ChannelKind::Email],
        required: false,
        budget_exempt: false,
    }
}

pub(crate) fn new_delivery(class: &Class) -> Delivery {
    Delivery::new(NewDelivery {
        notification: NotificationId::from_idempotency_key("default", "live", "main", "order-42/shipped"),
        channel: ChannelKind::Email,
        slot: "to".into(),
        class: class.name.clone(),
        lane: Lane::new("main", class.priority),
        tenant: "default".into(),
        created_at: ACCEPTED_AT,
        send_at: None,
        expires_at: ACCEPTED_AT.plus(class.expiry),
        lease: class.lease,
        content_hash: "5f".repeat(32),
        address_mask: "a…@example.com".into(),
        address_hash: "0c".repeat(32),
        device: None,
        via: EntryPoint::Http,
    })
}

pub(crate) fn notification(class: &Class) -> Notification {
    Notification {
        id: NotificationId::from_idempotency_key("default", "live", "main", "order-42/shipped"),
        tenant: "default".into(),
        environment: "live".into(),
        class: class.name.clone(),
        created_at: ACCEPTED_AT,
        dedup_until: ACCEPTED_AT.plus(class.dedup_window),
        entry_point: EntryPoint::Http,
        template: None,
        scope: None,
        reference: None,
        group: None,
        recipient: None,
        skipped_devices: Vec::new(),
        digest_key: None,
        digest_items: Vec::new(),
        requested_by: None,
        event_id: None,
        workflow: None,
        message_id_version: Default::default(),
        category: None,
        requested_expires_at: None,
        provider_test: None,
        marks_origin: false,
        skipped_channels: [].into(),
        brand: None,
        collapse: None,
        send_at: None,
        expires_at: ACCEPTED_AT.plus(class.expiry),
        traceparent: None,
        metadata: None,
        fingerprint: Fingerprint { request_hash: "0c".repeat(32), field_hashes: BTreeMap::new().into() },
        keep_content_ms: 0,
    }
}

pub(crate) const fn step_context(expects_receipts: bool) -> StepContext {
    StepContext {
        now: NOW,
        jitter: u64::MAX / 2,
        outbox: OutboxUse::Chosen,
        expects_receipts,
        duplicate_protection: DuplicateProtection::None,
    }
}

pub(crate) fn claim_ref(fence: u64) -> ClaimRef {
    ClaimRef { worker: "w1".into(), fence }
}

pub(crate) fn action(key_index: u32, request: ActionRequest) -> Action {
    Action { key: derive_key(KeyKind::Http, &[b"action", &key_index.to_be_bytes()]), request }
}

/// Returns a labelled delivery for every state, including variants whose history affects the next transition.
pub(crate) fn deliveries_in_each_state(class: &Class) -> Vec<(&'static str, Delivery)> {
    let delivery_with = |change: &dyn Fn(&mut Delivery)| {
        let mut delivery = new_delivery(class);
        change(&mut delivery);
        delivery
    };
    let sending_with = |change: &dyn Fn(&mut Delivery)| {
        delivery_with(&|delivery| {
            delivery.state = State::Sending { fence: FENCE };
            change(delivery);
        })
    };
    let ended_in = |state: State| {
        delivery_with(&|delivery| {
            delivery.state = state;
            delivery.ended_at = Some(ACCEPTED_AT);
        })
    };
    let until = NOW.plus(Duration::from_secs(10));
    let awaiting_receipt = delivery_with(&|delivery| {
        delivery.state = State::Accepted;
        delivery.provider_ref = Some("q-1".into());
        delivery.receipt_until = Some(NOW);
    });
    let mut cases = vec![
        ("scheduled", delivery_with(&|delivery| delivery.state = State::Scheduled { until })),
        ("queued", new_delivery(class)),
        ("deferred", delivery_with(&|delivery| delivery.state = State::Deferred { until, reason: DeferReason::Retry })),
        ("deferred by a pause", Delivery { state: paused_state(until), ..new_delivery(class) }),
        ("awaiting digest", delivery_with(&|delivery| add_to_digest(delivery, None))),
        ("merging into digest", delivery_with(&|delivery| add_to_digest(delivery, Some(digest_id())))),
        (
            "merging into digest, stop requested",
            delivery_with(&|delivery| {
                add_to_digest(delivery, Some(digest_id()));
                delivery.stop_request = Some(cancel_request());
            }),
        ),
        (
            "awaiting digest, claimed",
            sending_with(&|delivery| delivery.digest_membership = Some(DigestMembership::new(digest_slot()))),
        ),
        ("sending", sending_with(&|_| {})),
        ("sending, stop requested", sending_with(&|delivery| delivery.stop_request = Some(cancel_request()))),
        ("sending, last attempt", sending_with(&|delivery| delivery.attempts = class.retry.max_attempts - 1)),
        ("accepted, awaiting receipt", awaiting_receipt),
        ("accepted", ended_in(State::Accepted)),
        ("delivered", ended_in(State::Delivered)),
        ("bounced", ended_in(State::Bounced)),
        ("failed", ended_in(State::Failed)),
        ("expired", ended_in(State::Expired)),
        ("suppressed", ended_in(State::Suppressed)),
        ("cancelled", ended_in(State::Cancelled)),
        ("superseded", ended_in(State::Superseded)),
        ("unknown", ended_in(State::Unknown)),
    ];
    cases.extend(
        ParkReason::ALL.iter().map(|reason| (park_label(*reason), ended_in(State::Parked { reason: *reason }))),
    );
    cases.extend(order_specific_states(class).into_iter().chain([queued_past_expiry(class)]));
    cases
}

fn queued_past_expiry(class: &Class) -> (&'static str, Delivery) {
    ("queued past its expiry", Delivery { expires_at: NOW, ..new_delivery(class) })
}

const fn paused_state(until: UnixMs) -> State {
    State::Deferred { until, reason: DeferReason::Paused }
}

/// Returns the state variants that exist only for the class's order (at least once or at most once).
fn order_specific_states(class: &Class) -> Vec<(&'static str, Delivery)> {
    let delivery_with = |state: State, change: &dyn Fn(&mut Delivery)| {
        let mut delivery = new_delivery(class);
        delivery.state = state;
        change(&mut delivery);
        delivery
    };
    let sending_state = State::Sending { fence: FENCE };
    if class.is_at_most_once() {
        return vec![(
            "sending, marked attempted",
            delivery_with(sending_state, &|target| target.marked_attempted = true),
        )];
    }
    let mark_maybe_sent = |target: &mut Delivery| {
        target.maybe_sent = true;
        target.unknown_outcomes = 1;
        target.attempts = 1;
        target.first_unknown_at = Some(ACCEPTED_AT);
    };
    let deferred_state = State::Deferred { until: NOW.plus(Duration::from_secs(10)), reason: DeferReason::Retry };
    vec![
        ("deferred, may have arrived", delivery_with(deferred_state, &mark_maybe_sent)),
        ("sending, may have arrived", delivery_with(sending_state, &mark_maybe_sent)),
        (
            "sending alone for the third time",
            delivery_with(sending_state, &|target| (target.expired_leases, target.expired_leases_alone) = (4, 2)),
        ),
    ]
}

pub(crate) fn digest_slot() -> DigestSlot {
    let group =
        digest::digest_group_key(["default", "live", "digest", "comments", "activity", "v1", "en", "email", "0c0c"]);
    DigestSlot { group, ends_at: NOW.plus(Duration::from_secs(20)) }
}

pub(crate) fn digest_id() -> NotificationId {
    digest_slot().digest_id(0)
}

fn add_to_digest(delivery: &mut Delivery, digest_id: Option<NotificationId>) {
    delivery.rev = 1;
    delivery.digest_membership = Some(DigestMembership { slot: digest_slot(), digest_id });
    delivery.state = State::Deferred { until: digest_slot().ends_at, reason: DeferReason::Gathering };
}

const fn park_label(reason: ParkReason) -> &'static str {
    match reason {
        ParkReason::MayHaveArrived => "parked, may have arrived",
        ParkReason::AttemptsExhausted => "parked, attempts exhausted",
        ParkReason::Poison => "parked, poison",
        ParkReason::EndpointDisabled => "parked, endpoint disabled",
        ParkReason::EndpointChanged => "parked, endpoint changed",
        ParkReason::EndpointFailing => "parked, endpoint failing",
        ParkReason::AddressChanged => "parked, address changed",
        ParkReason::Drift => "parked, content changed",
        ParkReason::UnrecognisedAnswer => "parked, unrecognised response",
    }
}

pub(crate) fn cancel_request() -> StopRequest {
    StopRequest::Cancel { cancelled_by: "key_1".into(), reason: "the order was called off".into() }
}

pub(crate) fn outcomes() -> Vec<(&'static str, Outcome)> {
    let reason = Reason::new;
    let throttled =
        |scope, code| Outcome::Throttled { retry_after: Duration::from_secs(120), scope, reason: Reason::new(code) };
    vec![
        ("accepted", Outcome::Accepted { provider_ref: Some("q-1".into()), reason: reason(ReasonCode::Ok) }),
        ("refused", Outcome::Refused { reason: reason(ReasonCode::PolicyRefused) }),
        ("recipient gone", Outcome::RecipientGone { since: None, reason: reason(ReasonCode::NoSuchRecipient) }),
        ("try later", Outcome::NotAccepted { retry_after: None, reason: reason(ReasonCode::TryLater) }),
        (
            "try later in 30 s",
            Outcome::NotAccepted { retry_after: Some(Duration::from_secs(30)), reason: reason(ReasonCode::TryLater) },
        ),
        ("unrecognised", Outcome::NotAccepted { retry_after: None, reason: reason(ReasonCode::Unrecognised) }),
        ("recipient throttled", throttled(ThrottleScope::Recipient, ReasonCode::RateLimited)),
        ("provider throttled", throttled(ThrottleScope::Provider, ReasonCode::RateLimited)),
        ("credentials rejected", throttled(ThrottleScope::Credential, ReasonCode::CredentialRefused)),
        ("unknown", Outcome::Unknown { retry_after: None, reason: reason(ReasonCode::CutAfter) }),
    ]
}

/// Returns a labelled example of every event, as the claim with [`FENCE`] would produce it.
pub(crate) fn events() -> Vec<(String, DeliveryEvent)> {
    let newer_version = StopRequest::Supersede { by_version: 3 };
    let mut cases: Vec<(String, DeliveryEvent)> = vec![
        ("admitted: call".into(), DeliveryEvent::Admitted(AdmissionVerdict::Call)),
        ("admitted: expired".into(), DeliveryEvent::Admitted(AdmissionVerdict::Expire)),
        ("admitted: cancelled".into(), DeliveryEvent::Admitted(AdmissionVerdict::Stop(cancel_request()))),
        ("admitted: superseded".into(), DeliveryEvent::Admitted(AdmissionVerdict::Stop(newer_version))),
        (
            "admitted: suppressed".into(),
            DeliveryEvent::Admitted(AdmissionVerdict::Suppress(Reason::new(ReasonCode::Unsubscribed))),
        ),
        ("admitted: over a cap".into(), over_cap_event()),
        (
            "admitted: on hold".into(),
            DeliveryEvent::Admitted(AdmissionVerdict::Defer { until: near_future(), reason: DeferReason::QuietHours }),
        ),
        ("deferred by the retry budget".into(), deferred_event(DeferReason::Budget)),
        ("deferred by the circuit".into(), deferred_event(DeferReason::Breaker)),
        ("released".into(), DeliveryEvent::Released),
        ("build failed".into(), DeliveryEvent::BuildFailed(Reason::new(ReasonCode::RenderFailed))),
        ("joined digest slot".into(), DeliveryEvent::JoinedDigestSlot(digest_slot())),
        ("merge started".into(), DeliveryEvent::MergeStarted { digest_id: digest_id() }),
        ("merge started: another part".into(), DeliveryEvent::MergeStarted { digest_id: digest_slot().digest_id(1) }),
        ("merge aborted".into(), DeliveryEvent::MergeAborted { digest_id: digest_id() }),
        ("merged into digest".into(), DeliveryEvent::Merged { digest_id: digest_id() }),
        ("content changed".into(), DeliveryEvent::ContentChanged),
        ("device dead".into(), DeliveryEvent::Undeliverable(UndeliverableReason::Dead)),
        ("token rejection reversed".into(), DeliveryEvent::TokenRejectionReverted),
        ("token changed".into(), DeliveryEvent::TokenChanged { hash: "ab".into(), mask: "…1234".into() }),
        ("address changed".into(), DeliveryEvent::AddressChanged(Box::new(address_change()))),
    ];
    let duration = Duration::from_millis(5);
    for (name, outcome) in outcomes() {
        cases.push((format!("called: {name}"), DeliveryEvent::Called { claim: claim_ref(FENCE), outcome, duration }));
    }
    let stale_call_event =
        DeliveryEvent::Called { claim: claim_ref(FENCE - 1), outcome: outcomes().remove(0).1, duration };
    cases.push(("called by an older claim: accepted".into(), stale_call_event));
    cases.push(("looked up: found".into(), DeliveryEvent::LookedUp(ProviderLookup::Found { provider_ref: None })));
    cases.push(("looked up: inconclusive".into(), DeliveryEvent::LookedUp(ProviderLookup::Inconclusive)));
    cases.push(("looked up: absent".into(), DeliveryEvent::LookedUp(ProviderLookup::Absent)));
    cases.push(("lease expired".into(), DeliveryEvent::LeaseExpired { claim: claim_ref(FENCE), was_alone: false }));
    cases.push((
        "lease expired: running alone".into(),
        DeliveryEvent::LeaseExpired { claim: claim_ref(FENCE), was_alone: true },
    ));
    for (name, outcome) in outcomes().into_iter().filter(|(name, _)| ["accepted", "unknown"].contains(name)) {
        cases.push((
            format!("stale worker: {name}"),
            DeliveryEvent::StaleOutcome { send: 1, claim: claim_ref(FENCE - 1), outcome },
        ));
    }
    cases.push(("cancel requested".into(), DeliveryEvent::StopRequested(cancel_request())));
    cases.push(("newer version".into(), DeliveryEvent::StopRequested(StopRequest::Supersede { by_version: 3 })));
    cases.extend(ReceiptKind::ALL.iter().map(|kind| (format!("receipt: {kind}"), DeliveryEvent::Receipt(*kind))));
    cases.push(("receipt window closed".into(), DeliveryEvent::ReceiptWindowClosed));
    cases.extend(poll_events().into_iter().chain(expiry_events()));
    cases.extend(operator_events());
    cases.extend(routing_events());
    cases
}

pub(crate) fn poll_events() -> [(String, DeliveryEvent); 3] {
    let passed_on = PollResult::PassedOn(Reason::new(ReasonCode::Ok));
    [
        ("receipt polled: not ready", "q-1", PollResult::NotReady { next_poll_at: near_future() }),
        ("receipt polled: passed on", "q-1", passed_on.clone()),
        ("receipt polled: another message", "q-0", passed_on),
    ]
    .map(|(name, id, result)| (name.to_owned(), DeliveryEvent::ReceiptPolled { provider_ref: id.into(), result }))
}

fn operator_events() -> Vec<(String, DeliveryEvent)> {
    let action_event =
        |request| DeliveryEvent::OperatorAction { actor: "key_1".to_owned(), action: action(1, request) };
    let mut cases: Vec<(String, DeliveryEvent)> = vec![
        ("pause lifted".into(), DeliveryEvent::Resumed),
        ("provider diverted".into(), DeliveryEvent::ProviderOverridden),
        ("redrive".into(), action_event(ActionRequest::Redrive { after_send: 1 })),
        ("redrive of an older send".into(), action_event(ActionRequest::Redrive { after_send: 0 })),
        ("send again".into(), action_event(ActionRequest::SendAgain { after_send: 1 })),
        ("send again, older".into(), action_event(ActionRequest::SendAgain { after_send: 0 })),
    ];
    for resolution in Resolution::ALL {
        let request = ActionRequest::Resolve { resolution: *resolution, reason: "asked the recipient".into() };
        cases.push((format!("resolved: {resolution}"), action_event(request)));
    }
    cases
}

fn routing_events() -> [(String, DeliveryEvent); 6] {
    let failover = |after_unknown| DeliveryEvent::FailedOver {
        preceding_event: Box::new(deferred_event(DeferReason::Breaker)),
        target: FailoverTarget {
            provider: "standby".into(),
            cause: FailoverCause::CircuitOpen,
            allowed_after_unknown: after_unknown,
        },
    };
    [
        ("endpoint disabled", DeliveryEvent::Parked(ParkReason::EndpointDisabled)),
        ("failover", failover(false)),
        ("failover: also after unknown", failover(true)),
        ("escalation: not yet", DeliveryEvent::Escalation(EscalationDecision::Wait { recheck_at: near_future() })),
        ("escalation: now", DeliveryEvent::Escalation(EscalationDecision::Escalate)),
        ("escalation: unneeded", DeliveryEvent::Escalation(EscalationDecision::Unneeded)),
    ]
    .map(|(name, event)| (name.to_owned(), event))
}

fn deferred_event(reason: DeferReason) -> DeliveryEvent {
    DeliveryEvent::Deferred { until: near_future(), reason }
}

fn over_cap_event() -> DeliveryEvent {
    DeliveryEvent::Admitted(AdmissionVerdict::SuppressForCap {
        cap: "receipts_per_order".into(),
        available_at: near_future(),
    })
}

fn near_future() -> UnixMs {
    NOW.plus(Duration::from_secs(5))
}

fn address_change() -> AddressChange {
    AddressChange {
        new_address: NewAddress { address: Some("ann@example.org".into()), link_token: None },
        address_hash: "cd".into(),
        address_mask: "a…@example.org".into(),
        content_hash: "ef".into(),
        lane: new_delivery(&class(SendOrder::SendThenRecord)).lane,
    }
}

fn expiry_events() -> [(String, DeliveryEvent); 4] {
    [
        ("expire", ExpiryAction::Expire { held_by: Some(DeferReason::Paused) }),
        ("park", ExpiryAction::Park),
        ("suppress", ExpiryAction::Suppress(Reason::new(ReasonCode::RecipientBlocked))),
        ("unneeded", ExpiryAction::Stop(StopRequest::Unneeded)),
    ]
    .map(|(name, action)| (format!("expiry passed: {name}"), DeliveryEvent::ExpiryPassed(action)))
}
