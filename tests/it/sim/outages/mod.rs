//! Outages of a provider that is alone in its channel, with the default classes. Each kind's real adapter classifies
//! each failure once, and the engine then gets that outcome for as long as the outage lasts, in virtual time.

mod adapters;
mod provider;
mod quiet;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use belfry::config::{Config, ConfigSources};
use belfry_core::observe::TelemetryEvent;
use belfry_core::policy::{ConfiguredProvider, Policy, Route};
use belfry_core::ports::provider::UpstreamService;
use belfry_domain::outcome::{DuplicateProtection, OutcomeKind};
use belfry_domain::{ChannelKind, Delivery, NotificationId, Outcome, Reason, ReasonCode, State};
use belfry_test_support::size::sized;
use futures::FutureExt as _;
use futures::future::join_all;
use tokio::sync::watch;

use self::adapters::{Credentials, Fault};
use self::provider::{FailingProvider, Script, Traits};
use super::accept_path::Intent;
use super::executor::WORLD;
use super::random_plan;
use super::scenario::{RunPlan, SimRun};

const SECOND: Duration = Duration::from_secs(1);
const MINUTE: Duration = Duration::from_secs(60);
const HOUR: Duration = Duration::from_secs(3_600);
/// After 1, 2, 4, 8, 16 and 32 minutes.
const TRIALS_IN_AN_HOUR: usize = 6;

fn new_run() -> SimRun {
    SimRun::new(RunPlan { inject_faults: false, crash_polls: [].into(), ..random_plan(0, None) })
}

/// A message to send: when, in which class, and to which address.
type Message = (Duration, &'static str, String);

/// Nodes that send through the providers of one route.
struct Scenario {
    run: SimRun,
    providers: Vec<Arc<FailingProvider>>,
    policy: Arc<Policy>,
    node_count: usize,
}

impl Scenario {
    fn new(traits: &Traits, scripts: Vec<Script>) -> Self {
        let run = new_run();
        let defaults = Config::load(&ConfigSources { file: None, env: BTreeMap::new() }).unwrap().policy_parts();
        let mut policy = Arc::unwrap_or_clone(run.node_accept_path(1).policy);
        (policy.classes, policy.rules) = (defaults.classes, defaults.rules);
        policy.providers.retain(|name, _| name == belfry_core::policy::OUTBOX_PROVIDER);
        policy.routes.clear();
        let providers: Vec<_> =
            scripts.into_iter().map(|script| FailingProvider::new(&run.world.sim, traits.clone(), script)).collect();
        for (index, adapter) in providers.iter().enumerate() {
            let provider = ConfiguredProvider { adapter: adapter.clone(), concurrency: traits.concurrency, pace: None };
            policy.providers.insert(index.to_string(), provider);
            policy.routes.entry(ChannelKind::Email).or_default().push(Route::unrestricted(index.to_string()));
        }
        Self { run, providers, policy: Arc::new(policy), node_count: 1 }
    }

    /// Sends the messages, which are in the order of their times, and returns their deliveries once all have ended.
    fn send(&self, messages: Vec<Message>) -> Vec<Delivery> {
        for node in 1..=self.node_count {
            self.run.start_node_with(node, |deps| deps.policy = watch::channel(self.policy.clone()).1);
        }
        let (run, policy, sim) = (self.run.clone_handle(), self.policy.clone(), &self.run.world.sim);
        let script = async move {
            let (mut ids, sim) = (Vec::new(), &run.world.sim);
            let (mut path, started_at) = (run.node_accept_path(1), sim.now());
            path.policy = policy;
            for (index, (at, class, address)) in messages.into_iter().enumerate() {
                sim.sleep_until(started_at + at).await;
                let key = format!("to-{address}/{index}");
                let intent = Intent { key, class, channel: ChannelKind::Email, ..run.plan.intents[0].clone() };
                ids.push(path.submit(&intent).await.unwrap());
            }
            let read = |id: &NotificationId| run.read_record(*id).unwrap().deliveries.remove(0);
            while !ids.iter().map(read).all(|delivery| delivery.has_ended()) {
                sim.sleep(10 * SECOND).await;
            }
            ids.iter().map(read).collect()
        };
        let (script, mut result) = script.remote_handle();
        sim.spawn(WORLD, Box::pin(script));
        let mut deliveries = None;
        sim.run(sim.now() + 6 * HOUR, || {
            deliveries = (&mut result).now_or_never();
            deliveries.is_some()
        });
        deliveries.expect("every delivery ends")
    }

    /// Returns when each call of the delivery to the first provider started.
    fn call_times(&self, delivery: &Delivery) -> Vec<Duration> {
        self.providers[0].calls_for(delivery.notification).iter().map(|call| call.started_at).collect()
    }
}

fn down_for(duration: Duration, failure: Outcome) -> Script {
    Box::new(move |_, now| (now < duration).then(|| failure.clone()))
}

fn server_error() -> Outcome {
    Outcome::Unknown { retry_after: None, reason: Reason::new(ReasonCode::ProviderFailed) }
}

const fn plain_traits() -> Traits {
    Traits {
        duplicate_protection: DuplicateProtection::None,
        service: None,
        endpoint_rules: None,
        addresses_fail_separately: false,
        uses_brand_accounts: false,
        receipt_wait: None,
        concurrency: 8,
    }
}

fn chat_traits() -> Traits {
    let service = UpstreamService { key: "host".into(), name: "slack", is_well_known: true };
    Traits { service: Some(service), addresses_fail_separately: true, ..plain_traits() }
}

/// Returns `count` messages to different addresses, one per second, in each of `classes` in turn.
fn messages(count: u32, classes: &[&'static str]) -> Vec<Message> {
    (0..count)
        .zip(classes.iter().cycle())
        .map(|(index, class)| (index * SECOND, *class, format!("user{index}")))
        .collect()
}

/// Returns the distinct behaviours of the real adapters, each with the kinds and faults that show it.
fn behaviours() -> Vec<((Traits, Outcome), Vec<String>)> {
    drop(belfry_core::tls::crypto_provider().install_default());
    let results = tokio::runtime::Runtime::new().unwrap().block_on(async {
        let credentials = Credentials::create().await;
        let mut results = Vec::new();
        for fault in Fault::ALL {
            // All adapters are built first, so that building one does not count against another's timeout.
            let mut calls = Vec::new();
            for kind in adapters::kinds() {
                let (traits, outcome) = credentials.prepare_call(kind, fault).await;
                calls.push(outcome.map(|outcome| (traits, outcome)));
            }
            let outcomes = join_all(calls).await;
            let names = adapters::kinds().map(|(kind, _)| format!("{kind} {fault:?}"));
            results.extend(names.zip(outcomes).map(|(name, outcome)| (name, fault, outcome)));
        }
        results
    });
    let is_unexpected = |(_, fault, (_, outcome)): &&(_, Fault, (_, Outcome))| !fault.explains(outcome.reason().code);
    let unexpected: Vec<_> =
        results.iter().filter(is_unexpected).map(|(name, _, (_, outcome))| (name, outcome)).collect();
    assert!(unexpected.is_empty(), "{unexpected:?}");
    let mut behaviours: Vec<((Traits, Outcome), Vec<String>)> = Vec::new();
    for (name, _, (traits, mut outcome)) in results {
        match &mut outcome {
            Outcome::NotAccepted { reason, .. }
            | Outcome::Throttled { reason, .. }
            | Outcome::Unknown { reason, .. } => {
                reason.detail = None;
            }
            _ => panic!("{name} ends the message: {outcome:?}"),
        }
        let behaviour = (traits, outcome);
        match behaviours.iter_mut().find(|(known, _)| *known == behaviour) {
            Some((_, names)) => names.push(name),
            None => behaviours.push((behaviour, vec![name])),
        }
    }
    behaviours
}

/// Runs one outage, and returns what went wrong.
fn check_outage(traits: &Traits, failure: &Outcome, duration: Duration) -> Vec<String> {
    // A login code expires before a long outage ends.
    let (classes, max_parked) = if duration < MINUTE {
        (&["code", "security", "receipt"][..], 0)
    } else {
        (&["security", "receipt"][..], TRIALS_IN_AN_HOUR)
    };
    let scenario = Scenario::new(traits, vec![down_for(duration, failure.clone())]);
    let (mut problems, mut parked_at) = (Vec::new(), Vec::new());
    for delivery in scenario.send(messages(18, classes)) {
        let calls = scenario.providers[0].calls_for(delivery.notification);
        match delivery.state {
            State::Accepted => {}
            State::Parked { .. } if failure.kind() == OutcomeKind::Unknown => {
                parked_at.extend(calls.last().map(|call| call.started_at));
            }
            state => problems.push(format!("a {} message is {state:?}", delivery.class)),
        }
        // If the provider sends before it fails, each of these calls is a copy.
        let copy_count =
            calls.iter().filter(|call| matches!(call.outcome, OutcomeKind::Accepted | OutcomeKind::Unknown)).count();
        let resend_limit = match (&traits.endpoint_rules, traits.duplicate_protection) {
            (Some(rules), _) => rules.retry_schedule.len(),
            (None, DuplicateProtection::IdempotencyKey(_)) => continue,
            (None, _) => usize::try_from(scenario.policy.classes[&delivery.class].resend_limit).unwrap(),
        };
        if copy_count > resend_limit + 1 {
            problems.push(format!("a {} message has {copy_count} copies", delivery.class));
        }
    }
    parked_at.sort();
    let are_trials = parked_at.windows(2).all(|pair| pair[1] >= pair[0] + MINUTE);
    if parked_at.len() > max_parked || !are_trials {
        problems.push(format!("parked after calls at {parked_at:?}"));
    }
    problems
}

#[test]
fn slow_every_provider_kind_rides_out_a_short_and_a_long_outage() {
    let (behaviours, mut failures) = (behaviours(), Vec::new());
    for (index, ((traits, failure), names)) in behaviours.iter().enumerate() {
        // By default, the long outage runs once with each failure, and with each adapter whose resends are held.
        let is_new_failure = behaviours[..index].iter().all(|((_, earlier), _)| earlier != failure);
        let runs_long = sized(is_new_failure || *failure == server_error(), true);
        for duration in [30 * SECOND].into_iter().chain(runs_long.then_some(HOUR)) {
            let problems = check_outage(traits, failure, duration);
            failures.extend(problems.first().map(|problem| format!("{names:?} for {duration:?}: {problem}")));
        }
    }
    assert!(failures.is_empty(), "{failures:#?}");
}

#[test]
fn a_success_releases_the_waiting_resends_and_closes_the_circuit() {
    let scenario = Scenario::new(&plain_traits(), vec![down_for(50 * SECOND, server_error())]);
    let mut messages = messages(6, &["receipt"]);
    messages.push((55 * SECOND, "marketing", "later".into()));
    for delivery in &scenario.send(messages)[..6] {
        let times = scenario.call_times(delivery);
        assert!((times[0] + 27 * SECOND..times[0] + 34 * SECOND).contains(&times[1]), "{times:?}");
        assert!((55 * SECOND..70 * SECOND).contains(&times[2]), "{times:?}");
    }
    let circuit_changes: Vec<_> = (scenario.run.world.observations().events.iter())
        .filter_map(|event| match event {
            TelemetryEvent::CircuitOpened { .. } => Some("opened"),
            TelemetryEvent::CircuitClosed { .. } => Some("closed"),
            _ => None,
        })
        .collect();
    assert_eq!(circuit_changes, ["opened", "closed"]);
}

#[test]
fn slow_each_of_several_nodes_parks_only_its_own_trials() {
    for (duration, max_parked) in [(30 * SECOND, 0), (HOUR, 3 * TRIALS_IN_AN_HOUR)] {
        let mut scenario = Scenario::new(&plain_traits(), vec![down_for(duration, server_error())]);
        scenario.node_count = 3;
        let deliveries = scenario.send(messages(30, &["receipt"]));
        assert!(deliveries.iter().filter(|delivery| delivery.state != State::Accepted).count() <= max_parked);
    }
}

#[test]
fn a_login_code_is_resent_within_half_of_its_remaining_time() {
    let scenario = Scenario::new(&plain_traits(), vec![down_for(290 * SECOND, server_error())]);
    // The failing receipts postpone every trial.
    let mut messages = messages(1, &["code"]);
    messages.extend((1..10).map(|index| (index * 30 * SECOND, "receipt", "bob".to_owned())));
    let code = scenario.send(messages).remove(0);
    assert_eq!(code.state, State::Accepted);
    assert!((302 * SECOND..305 * SECOND).contains(&scenario.call_times(&code)[2]));
}

#[test]
fn a_resend_is_made_while_the_provider_remembers_its_idempotency_key() {
    let traits = Traits { duplicate_protection: DuplicateProtection::IdempotencyKey(MINUTE), ..plain_traits() };
    let mut scenario = Scenario::new(&traits, vec![down_for(25 * SECOND, server_error())]);
    Arc::make_mut(&mut scenario.policy).classes.get_mut("receipt").unwrap().retry.max_attempts = 4;
    for delivery in scenario.send(messages(3, &["receipt"])) {
        assert_eq!(delivery.attempts, 3);
        assert_eq!((delivery.state, delivery.possibly_duplicated), (State::Accepted, false));
    }
}

#[test]
fn a_waiting_resend_moves_to_a_provider_that_is_untried_or_has_recovered() {
    let down = |duration| down_for(duration, server_error());
    let scenario = Scenario::new(&plain_traits(), vec![down(HOUR), down(HOUR), down(Duration::ZERO)]);
    let alert = scenario.send(messages(1, &["security"])).remove(0);
    assert!(alert.state == State::Accepted && alert.ended_at.unwrap().since(alert.created_at) < 5 * SECOND);

    let scenario = Scenario::new(&plain_traits(), vec![down(HOUR), down(10 * SECOND)]);
    let deliveries =
        scenario.send(vec![(Duration::ZERO, "security", "ann".into()), (15 * SECOND, "security", "bob".into())]);
    assert!(
        deliveries[0].state == State::Accepted
            && deliveries[0].ended_at.unwrap().since(deliveries[0].created_at) < 30 * SECOND
    );
}

/// Returns a script in which calls to the address `broken` fail for `duration`.
fn one_address_fails(duration: Duration, failure: Outcome) -> Script {
    Box::new(move |message, now| (now < duration && message.message.body().contains("broken")).then(|| failure.clone()))
}

#[test]
fn successes_at_other_chat_urls_do_not_release_the_resends_of_a_failing_one() {
    let scenario = Scenario::new(&chat_traits(), vec![one_address_fails(30 * SECOND, server_error())]);
    let messages =
        (0..30).map(|index| (index * SECOND, "receipt", if index % 2 == 0 { "broken" } else { "working" }.to_owned()));
    assert!(scenario.send(messages.collect()).iter().all(|delivery| delivery.state == State::Accepted));
}

#[test]
fn slow_a_slow_chat_url_delays_no_other() {
    let timeout = Outcome::Unknown { retry_after: None, reason: Reason::new(ReasonCode::TimedOutAfter) };
    for class in ["security", "receipt", "marketing"] {
        let scenario = Scenario::new(&chat_traits(), vec![one_address_fails(10 * MINUTE, timeout.clone())]);
        let mut messages = vec![(Duration::ZERO, class, "broken".to_owned()); 20];
        // The last ones come after enough timeouts to open the host's circuit, if they all counted.
        let times = [SECOND, 10 * SECOND, 4 * MINUTE, 8 * MINUTE];
        messages
            .extend(times.map(|at| (at, if class == "marketing" { "digest" } else { class }, "working".to_owned())));
        for (delivery, at) in scenario.send(messages)[20..].iter().zip(times) {
            let delay = scenario.call_times(delivery)[0].saturating_sub(at);
            assert!(delay < SECOND, "{class} at {at:?}: {delay:?}");
        }
    }
}
