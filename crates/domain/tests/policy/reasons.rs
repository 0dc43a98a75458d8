//! Collects every reason text that a delivery can show, by exploring all event sequences. The result is a golden file
//! for review, so that no state gets a reason that contradicts it.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write;
use std::time::Duration;

use belfry_domain::admission::AdmissionVerdict;
use belfry_domain::delivery::{DeferReason, State, StopRequest};
use belfry_domain::device::UndeliverableReason;
use belfry_domain::lane::OUTBOX_PROVIDER;
use belfry_domain::outcome::{DuplicateProtection, ProviderLookup, ThrottleScope};
use belfry_domain::suppression::SuppressionKind;
use belfry_domain::timeline::{ReceiptKind, Resolution};
use belfry_domain::{
    ActionRequest, Class, Delivery, DeliveryEvent, Lane, Outcome, Reason, ReasonCode, SendOrder, StepContext, step,
};

use super::fixtures::{
    ACCEPTED_AT, NOW, action, cancel_request, claim_ref, class, digest_id, digest_slot, new_delivery, step_context,
};
use super::golden;

/// Maximum length of the explored sequences of claims, calls and operator actions.
const MAX_DEPTH: usize = 4;

/// Returns every outcome with every code that a provider can return for it.
fn outcomes() -> Vec<Outcome> {
    use ReasonCode::{
        BadToken, ContentRefused, CredentialRefused, CutAfter, NoSuchRecipient, NotSupported, Panicked, PolicyRefused,
        RateLimited, RecipientRefused, SetupRefused, ShutDown, TimedOutAfter, TimedOutBefore, TlsFailed, TooLarge,
        TryLater, Unreachable, Unrecognised,
    };
    let throttled =
        |scope, code| Outcome::Throttled { retry_after: Duration::from_secs(5), scope, reason: Reason::new(code) };
    let mut outcomes = vec![
        Outcome::Accepted { provider_ref: None, reason: Reason::with_detail(ReasonCode::Ok, "250 OK") },
        Outcome::RecipientGone { since: None, reason: Reason::new(NoSuchRecipient) },
        throttled(ThrottleScope::Credential, CredentialRefused),
        throttled(ThrottleScope::Credential, SetupRefused),
        throttled(ThrottleScope::Recipient, RateLimited),
    ];
    outcomes.extend([TryLater, RateLimited, TimedOutBefore].map(|code| throttled(ThrottleScope::Provider, code)));
    outcomes.extend(
        [ContentRefused, PolicyRefused, NoSuchRecipient, RecipientRefused, NotSupported, TooLarge, BadToken]
            .map(|code| Outcome::Refused { reason: Reason::new(code) }),
    );
    outcomes.extend(
        [TryLater, RateLimited, Unreachable, TlsFailed, TimedOutBefore, Unrecognised]
            .map(|code| Outcome::NotAccepted { retry_after: None, reason: Reason::new(code) }),
    );
    outcomes.extend(
        [TimedOutAfter, CutAfter, ShutDown, Panicked, Unrecognised]
            .map(|code| Outcome::Unknown { retry_after: None, reason: Reason::new(code) }),
    );
    outcomes
}

/// Returns every reason for which admission suppresses a delivery.
fn suppression_reasons() -> impl Iterator<Item = Reason> {
    let entry_reasons =
        SuppressionKind::ALL.iter().map(|kind| Reason::with_detail(kind.reason_code(), "since 2026-12-01T10:00:00Z"));
    entry_reasons.chain([ReasonCode::TurnedOff, ReasonCode::NotAskedFor].map(Reason::new))
}

fn events(depth: usize) -> Vec<DeliveryEvent> {
    let mut events: Vec<DeliveryEvent> = outcomes()
        .into_iter()
        .map(|outcome| DeliveryEvent::Called { claim: claim_ref(1), outcome, duration: Duration::ZERO })
        .collect();
    events.extend(
        [DeferReason::Budget, DeferReason::Breaker, DeferReason::Unconfigured]
            .map(|reason| DeliveryEvent::Deferred { until: NOW, reason }),
    );
    events.push(DeliveryEvent::Undeliverable(UndeliverableReason::Dead));
    events.extend(
        [DeferReason::QuietHours, DeferReason::Paused]
            .map(|reason| DeliveryEvent::Admitted(AdmissionVerdict::Defer { until: NOW, reason })),
    );
    events
        .push(DeliveryEvent::Admitted(AdmissionVerdict::DeferForCap { until: NOW, cap: "receipts_per_order".into() }));
    events.push(DeliveryEvent::Admitted(AdmissionVerdict::SuppressForCap {
        cap: "receipts_per_order".into(),
        available_at: NOW,
    }));
    events.extend(suppression_reasons().map(|reason| DeliveryEvent::Admitted(AdmissionVerdict::Suppress(reason))));
    events.extend([ReceiptKind::Delivered, ReceiptKind::Bounced].map(DeliveryEvent::Receipt));
    events.extend(
        [ProviderLookup::Found { provider_ref: None }, ProviderLookup::Inconclusive, ProviderLookup::Absent]
            .map(DeliveryEvent::LookedUp),
    );
    events.extend([
        DeliveryEvent::JoinedDigestSlot(digest_slot()),
        DeliveryEvent::MergeStarted { digest_id: digest_id() },
        DeliveryEvent::MergeAborted { digest_id: digest_id() },
        DeliveryEvent::Merged { digest_id: digest_id() },
        DeliveryEvent::Admitted(AdmissionVerdict::Expire),
        DeliveryEvent::Admitted(AdmissionVerdict::Stop(StopRequest::Supersede { by_version: 3 })),
        DeliveryEvent::StopRequested(cancel_request()),
        DeliveryEvent::BuildFailed(Reason::new(ReasonCode::RenderFailed)),
        DeliveryEvent::ContentChanged,
        DeliveryEvent::LeaseExpired { claim: claim_ref(1), was_alone: true },
        DeliveryEvent::ReceiptWindowClosed,
    ]);
    let key_index = u32::try_from(depth).unwrap();
    let action_event =
        |request| DeliveryEvent::OperatorAction { actor: "key_1".into(), action: action(key_index, request) };
    events
        .push(action_event(ActionRequest::Resolve { resolution: Resolution::Delivered, reason: "She called.".into() }));
    events.push(action_event(ActionRequest::Resolve { resolution: Resolution::Failed, reason: String::new() }));
    for send in 1..=2 {
        events.push(action_event(ActionRequest::Redrive { after_send: send }));
        events.push(action_event(ActionRequest::SendAgain { after_send: send }));
    }
    events
}

/// Returns a key made of the fields that affect a delivery's further transitions or its reason text.
fn state_key(delivery: &Delivery) -> String {
    format!(
        "{:?} {:?} {:?} {} {} {} {} {} {} {} {} {:?} {:?} {:?}",
        delivery.state,
        delivery.last_reason.as_ref().map(|reason| reason.code),
        delivery.digest_membership,
        delivery.send,
        delivery.attempts,
        delivery.unknown_outcomes,
        delivery.expired_leases_alone,
        delivery.maybe_sent,
        delivery.possibly_reached,
        delivery.possibly_duplicated,
        delivery.has_ended(),
        delivery.stop_request,
        delivery.manual_resolution,
        delivery.receipt_until.is_some(),
    )
}

/// Returns a class with low limits, so that final states are reached quickly.
fn low_limit_class(order: SendOrder) -> Class {
    let mut class = class(order);
    class.retry.max_attempts = 2;
    class.receipt_window = Duration::ZERO;
    class
}

fn reachable_deliveries(order: SendOrder, expects_receipts: bool, provider: &str) -> Vec<Delivery> {
    let class = low_limit_class(order);
    let mut initial_delivery = new_delivery(&class);
    initial_delivery.lane = Lane::new(provider, class.priority);
    let mut seen: BTreeMap<String, Delivery> = BTreeMap::from([(state_key(&initial_delivery), initial_delivery)]);
    let mut frontier: Vec<Delivery> = seen.values().cloned().collect();
    for depth in 0..MAX_DEPTH {
        let mut next_frontier = Vec::new();
        for delivery in frontier {
            let mut claimed_delivery = delivery.clone();
            if claimed_delivery.state.is_waiting() {
                claimed_delivery.state = State::Sending { fence: 1 };
                claimed_delivery.marked_attempted = class.is_at_most_once();
            }
            for event in events(depth) {
                for source_delivery in [&delivery, &claimed_delivery] {
                    let context = StepContext { now: NOW, ..step_context(expects_receipts) };
                    let Ok(transition) = step(source_delivery, &class, event.clone(), context) else { continue };
                    if let Entry::Vacant(vacant) = seen.entry(state_key(&transition.next)) {
                        vacant.insert(transition.next.clone());
                        next_frontier.push(transition.next);
                    }
                }
            }
        }
        frontier = next_frontier;
    }
    seen.into_values().collect()
}

fn all_reachable_deliveries(provider: &str) -> Vec<Delivery> {
    let configurations = SendOrder::ALL.iter().flat_map(|order| [(*order, false), (*order, true)]);
    configurations
        .flat_map(|(order, expects_receipts)| reachable_deliveries(order, expects_receipts, provider))
        .collect()
}

#[test]
fn every_state_has_a_consistent_reason() {
    let mut listing = String::from("Every reachable reason text, by state. Generated from the code.\n");
    for (title, provider) in [("a provider", "main"), ("the outbox", OUTBOX_PROVIDER)] {
        let mut reasons_by_state: BTreeMap<String, BTreeSet<String>> = BTreeMap::new();
        for delivery in all_reachable_deliveries(provider) {
            assert_reason_matches_arrival(&delivery);
            reasons_by_state.entry(delivery.state.name().to_string()).or_default().insert(delivery.explain_state());
        }
        writeln!(listing, "\n## Through {title}").unwrap();
        for (state, sentences) in reasons_by_state {
            writeln!(listing, "\n{state}").unwrap();
            sentences.iter().for_each(|sentence| writeln!(listing, "  {sentence}").unwrap());
        }
    }
    golden::assert_file("crates/domain/tests/policy/reasons.txt", &listing);
}

/// Asserts that the reason text agrees with `may_have_arrived`.
#[track_caller]
fn assert_reason_matches_arrival(delivery: &Delivery) {
    let reason = delivery.explain_state();
    let mentions_arrival = reason.to_lowercase().contains("may have arrived");
    if mentions_arrival {
        assert!(delivery.may_have_arrived(), "{:?}: {reason}", delivery.state);
    }
    let is_arrival_implied = matches!(delivery.state, State::Accepted | State::Delivered | State::Bounced)
        || delivery.manual_resolution.is_some()
        || delivery.marked_attempted;
    if delivery.may_have_arrived() && !is_arrival_implied {
        assert!(mentions_arrival, "{:?}: {reason}", delivery.state);
    }
}

fn apply_outcomes(protection: DuplicateProtection, outcomes: &[Outcome]) -> Delivery {
    let class = class(SendOrder::SendThenRecord);
    let mut delivery = new_delivery(&class);
    for outcome in outcomes {
        delivery.state = State::Sending { fence: 1 };
        let event = DeliveryEvent::Called { claim: claim_ref(1), outcome: outcome.clone(), duration: Duration::ZERO };
        delivery =
            step(&delivery, &class, event, StepContext { duplicate_protection: protection, ..step_context(false) })
                .unwrap()
                .next;
    }
    delivery
}

#[test]
fn the_reason_mentions_a_possible_duplicate_only_when_there_may_be_one() {
    let connection_lost = Outcome::Unknown { retry_after: None, reason: Reason::new(ReasonCode::CutAfter) };
    let try_later = Outcome::NotAccepted { retry_after: None, reason: Reason::new(ReasonCode::TryLater) };
    let accepted = Outcome::Accepted { provider_ref: None, reason: Reason::new(ReasonCode::Ok) };
    let idempotency_key_protection = DuplicateProtection::IdempotencyKey(Duration::from_secs(600));
    for (protection, outcomes, possibly_duplicated) in [
        (DuplicateProtection::None, vec![&accepted], false),
        (DuplicateProtection::None, vec![&try_later, &accepted], false),
        (DuplicateProtection::None, vec![&connection_lost, &accepted], true),
        (DuplicateProtection::None, vec![&connection_lost, &try_later, &accepted], true),
        (idempotency_key_protection, vec![&connection_lost, &accepted], false),
        (DuplicateProtection::Collapse, vec![&connection_lost, &accepted], false),
    ] {
        let outcomes: Vec<_> = outcomes.into_iter().cloned().collect();
        let delivery = apply_outcomes(protection, &outcomes);
        assert_eq!(
            (delivery.state, delivery.possibly_duplicated),
            (State::Accepted, possibly_duplicated),
            "{protection:?} {outcomes:?}"
        );
        // An accepted message is never described as delivered.
        assert!(delivery.explain_state().starts_with("The provider accepted it; delivery is not confirmed."));
        assert_eq!(delivery.explain_state().contains("there may be two copies"), possibly_duplicated);
    }
}

#[test]
fn an_opened_or_clicked_email_is_not_described_as_unconfirmed() {
    let accepted = Outcome::Accepted { provider_ref: None, reason: Reason::new(ReasonCode::Ok) };
    let mut delivery = apply_outcomes(DuplicateProtection::None, &[accepted]);
    delivery.opened_at = Some(belfry_domain::UnixMs(1));
    assert_eq!(delivery.explain_state(), "It arrived: it was opened.");
    delivery.clicked_at = delivery.opened_at;
    assert_eq!(delivery.explain_state(), "It arrived: a link in it was clicked.");
}

#[test]
fn a_message_in_an_outbox_of_any_name_is_not_described_as_accepted_by_a_provider() {
    for (id, expected) in [
        ("outbox-17", "Stored in the outbox; nothing was sent."),
        ("outbox-eu-17", "The provider accepted it; delivery is not confirmed."),
    ] {
        let accepted = Outcome::Accepted { provider_ref: Some(id.into()), reason: Reason::new(ReasonCode::Ok) };
        assert_eq!(apply_outcomes(DuplicateProtection::None, &[accepted]).explain_state(), expected);
    }
}

#[test]
fn a_manual_resolution_names_the_operator_and_sets_the_end_time() {
    let class = class(SendOrder::RecordThenSend);
    let mut delivery = new_delivery(&class);
    delivery.state = State::Unknown;
    delivery.ended_at = Some(ACCEPTED_AT);
    let request = ActionRequest::Resolve { resolution: Resolution::Delivered, reason: "She called.".into() };
    let event = DeliveryEvent::OperatorAction { actor: "key_1".into(), action: action(1, request) };
    let resolved = step(&delivery, &class, event, step_context(false)).unwrap().next;
    assert_eq!(resolved.explain_state(), "Delivered, as manually resolved by key_1: She called.");
    assert_eq!(resolved.ended_at, Some(NOW));
    // A provider's receipt overrides an operator's resolution.
    let bounced =
        step(&resolved, &class, DeliveryEvent::Receipt(ReceiptKind::Bounced), step_context(false)).unwrap().next;
    assert_eq!((bounced.state, bounced.manual_resolution.is_some()), (State::Bounced, false));
}
