//! When the timeout of a wait for `seen` starts while the message's provider fails.

use std::sync::Arc;
use std::time::Duration;

use belfry_core::observe::circuits::OpenCircuit;
use belfry_core::ports::clock::Clock as _;
use belfry_core::ports::deliveries::DeliveryStore as _;
use belfry_domain::breaker::CircuitOpenReason;
use belfry_domain::delivery::DeferReason;
use belfry_domain::outcome::{OutcomeKind, Reason};
use belfry_domain::timeline::{ClaimRef, TimelineEvent};
use belfry_domain::{Priority, ReasonCode, State};
use serde_json::json;

use crate::harness::{Harness, MINUTE, owner, send, to};

/// Returns after how many minutes a wait of five ends, if within twenty. The message is deferred for ten minutes by
/// `deferral`, and is never sent. `Pace` follows a throttled call.
async fn minutes_to_timeout(
    priority: Priority,
    deferral: Option<DeferReason>,
    circuit: Option<CircuitOpenReason>,
) -> Option<u32> {
    let wait = json!({"name": "wait", "wait_for": {"condition": "steps.first.seen", "timeout": "5m"}});
    let mut harness = Harness::new(&[send("first", "inbox", "welcome"), wait]).await;
    harness
        .policy
        .send_modify(|policy| Arc::make_mut(policy).classes.get_mut("transactional").unwrap().priority = priority);
    let id = harness.start("k", &to(&["ann"])).await;
    let now = harness.clock.now();
    let mut delivery =
        harness.store.read(&owner(), harness.accepted_ids()[0]).await.unwrap().unwrap().deliveries.remove(0);
    let cause = ReasonCode::QuotaExceeded;
    let provider = delivery.lane.provider.clone();
    let circuit =
        circuit.map(|reason| OpenCircuit { provider, service: None, reason, cause, since: now.minus(MINUTE) });
    harness.rebuild_service(|deps| deps.circuits = Arc::new(move || Vec::from_iter(circuit.clone())));
    if deferral == Some(DeferReason::Pace) {
        let attempt = TimelineEvent::Attempt {
            send: delivery.send,
            attempt: 1,
            claim: ClaimRef { worker: "w".into(), fence: 1 },
            outcome: OutcomeKind::Throttled,
            reason: Reason { code: cause, detail: None },
            duration: Duration::ZERO,
        };
        delivery.timeline.push(now, attempt);
    }
    if let Some(reason) = deferral {
        delivery.due_at = now.plus(10 * MINUTE);
        delivery.state = State::Deferred { until: delivery.due_at, reason };
        delivery.timeline.push_deferral(now, delivery.due_at, reason, None);
        delivery.rev += 1;
        harness.store.apply(vec![delivery]).await.unwrap();
    }
    for minutes in 1..=20 {
        harness.advance_time(MINUTE).await;
        if harness.outcomes(id).await[1] == "timed_out" {
            return Some(minutes);
        }
    }
    None
}

#[tokio::test(start_paused = true)]
async fn it_starts_at_the_first_attempt_or_when_a_circuit_holds_the_message() {
    let outage = Some(CircuitOpenReason::Throttled);
    for (priority, deferral, circuit, expected) in [
        (Priority::High, Some(DeferReason::Pace), None, Some(5)),
        (Priority::High, Some(DeferReason::Breaker), None, Some(5)),
        (Priority::High, None, outage, Some(5)),
        (Priority::High, Some(DeferReason::QuietHours), outage, Some(15)),
        (Priority::High, None, Some(CircuitOpenReason::SenderRefused), None),
        (Priority::High, Some(DeferReason::Cap), None, None),
        (Priority::Normal, Some(DeferReason::Pace), None, Some(5)),
        (Priority::Normal, None, outage, Some(5)),
    ] {
        assert_eq!(
            minutes_to_timeout(priority, deferral, circuit).await,
            expected,
            "{priority} {deferral:?} {circuit:?}"
        );
    }
}
