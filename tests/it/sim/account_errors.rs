//! Providers refuse every email while nodes crash, and then recover. Circuits live in memory, so each crash resets
//! them; no guarantee may depend on them.

use std::time::Duration;

use belfry_core::observe::TelemetryEvent;
use belfry_domain::breaker::CircuitOpenReason;
use belfry_domain::delivery::ParkReason;
use belfry_domain::outcome::ThrottleScope;
use belfry_domain::refusals::RefusalStreak;
use belfry_domain::{ChannelKind, Outcome, Reason, ReasonCode, State};

use super::accept_path::Intent;
use super::scenario::{RunPlan, SimRun};
use super::{invariants, random_plan};

const RECIPIENT_COUNT: usize = 24;

/// Returns a plan with one email per recipient, on one or two nodes.
fn plan(seed: u64) -> RunPlan {
    let mut base_plan = random_plan(seed, None);
    base_plan.node_count = base_plan.node_count.min(2);
    let build_intent = |(user_index, base_intent): (usize, &Intent)| Intent {
        key: format!("to-user{user_index}"),
        channel: ChannelKind::Email,
        should_cancel: false,
        ..base_intent.clone()
    };
    let intents = base_plan.intents.iter().cycle().take(RECIPIENT_COUNT).enumerate().map(build_intent).collect();
    RunPlan { intents, inject_clock_jumps: false, ..base_plan }
}

/// Asserts every guarantee, and that emails wait for the provider to recover. At most `max_failures` emails may fail
/// each time a node (or its replacement after a crash) first gets the error from a provider.
fn assert_emails_wait(account_error: &Outcome, expected_open_reason: CircuitOpenReason, max_failures: usize) {
    let (mut total_crashes, mut total_accepted, mut circuit_has_opened) = (0, 0, false);
    for seed in 0..8 {
        let (plan, provider_count) = (plan(seed), if seed < 4 { 1 } else { 2 });
        let mut run = SimRun::new(plan.clone());
        run.standby_latency = (provider_count == 2).then_some(Duration::ZERO);
        run.world.observations().account_error = Some(account_error.clone());
        let finished = run.run_to_completion();
        assert_eq!(invariants::violations(&run, &plan.intents, finished), Vec::<String>::new(), "seed {seed}");
        let ids = run.world.observations().acknowledged_ids.clone();
        let mut failure_count = 0;
        for delivery in ids.values().flat_map(|id| run.read_record(*id).unwrap().deliveries) {
            match delivery.state {
                State::Accepted => total_accepted += 1,
                State::Failed => failure_count += 1,
                // These states are allowed only after a crash or a lost lease.
                State::Unknown | State::Parked { reason: ParkReason::Poison } if delivery.expired_leases > 0 => {}
                _ => panic!("seed {seed}: {delivery:?}"),
            }
        }
        let observed = run.world.observations();
        let crash_count = usize::try_from(observed.crash_count).unwrap();
        assert!(
            failure_count <= max_failures * provider_count * (plan.node_count + crash_count),
            "seed {seed}: {failure_count} failed"
        );
        total_crashes += crash_count;
        circuit_has_opened |= observed.events.iter().any(
            |event| matches!(event, TelemetryEvent::CircuitOpened { reason, .. } if *reason == expected_open_reason),
        );
    }
    assert!(circuit_has_opened && total_crashes > 0 && total_accepted > 0);
}

fn throttled(scope: ThrottleScope, code: ReasonCode) -> Outcome {
    Outcome::Throttled { retry_after: Duration::ZERO, scope, reason: Reason::new(code) }
}

#[test]
fn an_exhausted_quota_fails_no_email() {
    assert_emails_wait(
        &throttled(ThrottleScope::Credential, ReasonCode::QuotaExceeded),
        CircuitOpenReason::QuotaExceeded,
        0,
    );
}

#[test]
fn slow_a_refused_sender_fails_no_email() {
    assert_emails_wait(
        &throttled(ThrottleScope::Sender, ReasonCode::SenderRefused),
        CircuitOpenReason::SenderRefused,
        0,
    );
}

#[test]
fn unrecognised_refusals_fail_only_the_emails_before_each_streak() {
    let refusal = Outcome::Refused { reason: Reason::new(ReasonCode::Unrecognised) };
    assert_emails_wait(&refusal, CircuitOpenReason::RepeatedRefusals, RefusalStreak::THRESHOLD - 1);
}
