//! Failover to other providers and escalation to other channels, while nodes crash.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use belfry_core::observe::{ProviderEvent, TelemetryEvent};
use belfry_domain::admission::AdmissionRules;
use belfry_domain::delivery::StateName;
use belfry_domain::escalation::{Escalation, EscalationStep, SkipCondition};
use belfry_domain::failover::FailoverCause;
use belfry_domain::step::StepTelemetry;
use belfry_domain::timeline::TimelineEvent;
use belfry_domain::{ChannelKind, Delivery, State};
use belfry_test_support::size::sized;

use super::accept_path::Intent;
use super::scenario::{RunPlan, SimRun, classes};
use super::{invariants, random_plan};

/// Runs the plan and asserts every guarantee. Returns the run and the deliveries of each intent.
fn run_and_check(
    plan: RunPlan,
    rules: BTreeMap<String, AdmissionRules>,
    standby_latency: Duration,
) -> (SimRun, Vec<Vec<Delivery>>) {
    let mut run = SimRun::with_rules(plan.clone(), rules);
    run.standby_latency = Some(standby_latency);
    let finished = run.run_to_completion();
    assert_eq!(invariants::violations(&run, &plan.intents, finished), Vec::<String>::new(), "seed {}", plan.seed);
    let ids = run.world.observations().acknowledged_ids.clone();
    let deliveries = ids.values().map(|id| run.read_record(*id).unwrap().deliveries).collect();
    (run, deliveries)
}

#[test]
fn slow_failover_after_an_unknown_outcome_happens_only_if_the_class_and_the_provider_allow_it() {
    let rules = AdmissionRules { failover_after_unknown: true, ..AdmissionRules::default() };
    let mut causes = BTreeSet::new();
    let expected_causes = [FailoverCause::NotAccepted, FailoverCause::AfterUnknown, FailoverCause::CircuitOpen].into();
    for seed in 0..200 {
        if seed >= sized(30, 200) && causes.is_superset(&expected_causes) {
            break;
        }
        // An at-most-once class must ignore `failover_after_unknown` even when it is enabled.
        let rules = ["code", "marketing"].map(|class| (class.to_owned(), rules.clone())).into();
        for delivery in run_and_check(random_plan(seed, None), rules, Duration::ZERO).1.concat() {
            for (index, entry) in delivery.timeline.entries.iter().enumerate() {
                let TimelineEvent::FailedOver { cause, ref from, .. } = entry.event else { continue };
                let mut earlier_timeline = delivery.timeline.clone();
                earlier_timeline.entries.truncate(index);
                assert_eq!(
                    earlier_timeline.count_unknown_outcomes(1) > 0,
                    cause == FailoverCause::AfterUnknown,
                    "seed {seed}: {delivery:?}"
                );
                // `texts` can look a message up.
                let may_move =
                    delivery.class == "code" || (from != "texts" && !classes()[&delivery.class].is_at_most_once());
                assert!(cause != FailoverCause::AfterUnknown || may_move, "seed {seed}: {delivery:?}");
                causes.insert(cause);
            }
        }
    }
    assert!(causes.is_superset(&expected_causes), "{causes:?}");
}

#[test]
fn slow_escalation_happens_exactly_when_the_first_channel_fails_or_is_late() {
    let escalation_delay = Duration::from_secs(8);
    let later_steps = vec![EscalationStep {
        delay: escalation_delay,
        skip_if: SkipCondition::Accepted,
        channels: vec![ChannelKind::Sms],
    }];
    let rules = AdmissionRules {
        escalation: Some(Escalation { initial_channels: vec![ChannelKind::Email], later_steps }),
        ..AdmissionRules::default()
    };
    let mut cases_seen = BTreeSet::new();
    for seed in 0..sized(30, 200) {
        let mut plan = RunPlan { inject_clock_jumps: false, ..random_plan(seed, None) };
        plan.intents.iter_mut().for_each(|intent| intent.should_cancel = false);
        let (run, deliveries_per_intent) =
            run_and_check(plan, classes().into_keys().map(|class| (class, rules.clone())).collect(), Duration::ZERO);
        for deliveries in deliveries_per_intent {
            let (email, sms) = (&deliveries[0], &deliveries[1]);
            // The SMS may become due while the email's acceptance is being stored. It is still skipped.
            let (case, is_valid) = match sms.escalation_stage.unwrap().started_at.filter(|_| !sms.is_unneeded()) {
                None => {
                    let sms_was_received =
                        run.world.observations().received_messages.iter().any(|message| message.delivery == sms.id);
                    (
                        "unneeded",
                        email.state == State::Accepted
                            && sms.is_unneeded()
                            && !sms.may_have_arrived()
                            && !sms_was_received,
                    )
                }
                Some(escalated_at) if escalated_at.since(email.created_at) < escalation_delay => {
                    let mut earlier_entries = email.timeline.entries.iter().take_while(|entry| entry.at < escalated_at);
                    let was_accepted = earlier_entries
                        .any(|entry| matches!(entry.event, TimelineEvent::Ended { state: StateName::Accepted }));
                    ("failed", if email.class == "code" { !was_accepted } else { !email.may_have_arrived() })
                }
                Some(_) => ("late", !was_accepted_before_escalation(&run, email)),
            };
            assert!(is_valid, "seed {seed}, {case}: {deliveries:#?}");
            cases_seen.insert(case);
        }
    }
    assert_eq!(cases_seen.len(), 3, "{cases_seen:?}");
}

/// Whether the email's acceptance was stored before the escalation. Uses event order rather than timestamps, because
/// the store may have delayed the write.
fn was_accepted_before_escalation(run: &SimRun, email: &Delivery) -> bool {
    let observed = run.world.observations();
    let step_events = observed.events.iter().filter_map(|event| match event {
        TelemetryEvent::Transitioned { notification, telemetry: step_event, .. }
            if *notification == email.notification =>
        {
            Some(step_event)
        }
        _ => None,
    });
    step_events
        .skip_while(|step_event| !matches!(step_event, StepTelemetry::Ended { state: StateName::Accepted, .. }))
        .any(|step_event| *step_event == StepTelemetry::Escalated)
}

/// Sends one email every three seconds, with a primary provider that takes two seconds per call. Returns the initial of
/// the provider that sent each email, and the priority changes (`true` means deprioritized).
fn run_with_slow_primary(standby_latency: Duration) -> (String, Vec<bool>) {
    let base_plan = RunPlan {
        node_count: 1,
        inject_faults: false,
        inject_clock_jumps: false,
        crash_polls: BTreeMap::new(),
        ..random_plan(0, None)
    };
    let intent = |index: u64| Intent {
        key: format!("{index:02}"),
        channel: ChannelKind::Email,
        request_at: Duration::from_secs(3 * index),
        should_cancel: false,
        ..base_plan.intents[0].clone()
    };
    let plan =
        RunPlan { intents: (0..28).map(intent).collect(), provider_latency: Duration::from_secs(2), ..base_plan };
    let (run, deliveries_per_intent) = run_and_check(plan, BTreeMap::new(), standby_latency);
    let observed = run.world.observations();
    let priority_changes = observed.events.iter().filter_map(|event| match event {
        TelemetryEvent::Provider { event: ProviderEvent::Deprioritized { is_deprioritized }, .. } => {
            Some(*is_deprioritized)
        }
        _ => None,
    });
    (
        deliveries_per_intent.iter().map(|deliveries| &deliveries[0].lane.provider[..1]).collect(),
        priority_changes.collect(),
    )
}

#[test]
fn a_slow_provider_is_skipped_for_a_minute_unless_the_other_is_slow_too() {
    assert_eq!(run_with_slow_primary(Duration::ZERO), ("mmmmmssssssssssssssssssssmmm".into(), vec![true, false]));
    assert_eq!(
        run_with_slow_primary(Duration::from_secs(2)),
        ("mmmmmsssssmmmmmmmmmmmmmmmmmm".into(), vec![true, false])
    );
}
