//! Random workflows send the same messages on the same days in a scenario and with the real worker, which wakes late.

mod generator;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use belfry_core::ports::clock::Clock as _;
use belfry_core::ports::deliveries::DeliveryStore as _;
use belfry_core::ports::records::{RecordStore as _, TakeDueRequest, WorkQueue};
use belfry_domain::UnixMs;
use belfry_domain::workflow::Workflow;
use belfry_request::instant::rfc3339;
use belfry_test_support::fetch::{register_host, set_target};
use belfry_test_support::policy::DAY;
use belfry_test_support::rng::SplitMix64;
use belfry_test_support::size::sized;
use belfry_workflows::definitions::parse_workflow;
use belfry_workflows::scenario::{Scenario, play};
use belfry_workflows::triggers::{TriggerOutcome, TriggerTarget};
use serde_json::{Value, json};

use self::generator::{EVENT, FETCH_HOST, TIME_COUNT, pick, random_steps, record_usage};
use crate::harness::{Harness, MINUTE, WORKFLOW, owner};

const HOUR: Duration = Duration::from_secs(3_600);
/// Plain delays wait in full, so the lateness of several wakes can add up to this. It is far less than a day.
const MAX_DRIFT: Duration = Duration::from_secs(8 * 3_600);
/// Days shortly before the clocks change: 1 and 21 October 2026, and 24 March 2027.
const START_DAYS: [UnixMs; 3] = [UnixMs(1_790_812_800_000), UnixMs(1_792_540_800_000), UnixMs(1_805_846_400_000)];
const ZONES: [&str; 3] = ["UTC", "Europe/Berlin", "Australia/Sydney"];

/// A scenario's event, which the live run makes as a request.
struct Request {
    at: UnixMs,
    kind: &'static str,
    body: Value,
}

#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Message {
    recipient: String,
    step: String,
    at: UnixMs,
    item_count: Option<usize>,
}

fn random_data(rng: &mut SplitMix64, start: UnixMs) -> Value {
    let mut data = json!({"yes": true, "no": false, "past": "2020-01-01", "future": "2030-01-01"});
    for index in 0..TIME_COUNT {
        let time = rfc3339(start.plus(DAY * (2 + 6 * u32::try_from(index).unwrap())).plus(HOUR * pick(rng, &[0, 5])));
        let date = time.split('T').next().unwrap();
        data[format!("t{index}")] = pick(rng, &[time.as_str(), date]).into();
    }
    data
}

/// Ann's trigger has a sequence, and a stale one follows it. Bob is triggered twice at once.
fn random_requests(rng: &mut SplitMix64, workflow: &Workflow) -> Vec<Request> {
    let start = pick(rng, &START_DAYS).plus(DAY * pick(rng, &[0, 1, 2])).plus(HOUR * pick(rng, &[7, 8, 9, 23]));
    let data = random_data(rng, start);
    let trigger = |key: &str, id: &str, zone: &str| {
        let recipient = json!({"id": id, "email": format!("{id}@example.com"), "time_zone": zone});
        json!({"key": key, "to": {"recipients": [recipient]}, "data": data, "cancel_key": id})
    };
    let sequenced = |mut body: Value, sequence: i64| {
        body["replace"] = true.into();
        body["sequence"] = sequence.into();
        body
    };
    let bobs_zone = pick(rng, &ZONES);
    let mut requests = vec![
        Request { at: start, kind: "trigger", body: sequenced(trigger("ann", "ann", pick(rng, &ZONES)), 5) },
        Request { at: start, kind: "trigger", body: trigger("bob-1", "bob", bobs_zone) },
        Request { at: start, kind: "trigger", body: trigger("bob-2", "bob", bobs_zone) },
        Request { at: start.plus(DAY), kind: "trigger", body: sequenced(trigger("stale", "ann", "Asia/Tokyo"), 4) },
    ];
    if workflow.awaits_event(EVENT) && rng.chance(50) {
        let body = json!({"event": EVENT, "recipient": "ann"});
        requests.push(Request { at: start.plus(MINUTE), kind: "event", body });
    }
    // A cancellation comes just before one of Ann's messages, when no lateness can still hold the one before.
    let mut times: Vec<UnixMs> = played(workflow, &requests)
        .iter()
        .filter(|message| message.recipient == "ann")
        .map(|message| message.at)
        .collect();
    times.sort();
    if let Some(pair) = times.windows(2).rfind(|pair| pair[1].since(pair[0]) > MAX_DRIFT + HOUR) {
        let body = json!({"cancel_key": "ann", "sequence": pick(rng, &[4, 4, 5, 6])});
        requests.push(Request { at: pair[1].minus(MINUTE), kind: "cancel", body });
    }
    requests.sort_by_key(|request| request.at);
    requests
}

fn played(workflow: &Workflow, requests: &[Request]) -> Vec<Message> {
    let events = requests.iter().map(|Request { at, kind, body }| json!({"at": rfc3339(*at), *kind: body}));
    let scenario = json!({"start": rfc3339(requests[0].at), "events": Vec::from_iter(events)});
    let report = play(workflow, &Scenario::parse(&scenario).unwrap()).unwrap();
    assert_eq!(report.problems, Vec::<String>::new());
    let mut messages = Vec::from_iter(report.messages.into_iter().map(|message| Message {
        recipient: message.recipient,
        step: message.step,
        at: message.at,
        item_count: message.count,
    }));
    messages.sort();
    messages
}

impl Harness {
    async fn make_request(&self, request: &Request) {
        let mut body = request.body.clone();
        match request.kind {
            "trigger" => {
                let key = body.as_object_mut().unwrap().remove("key").unwrap();
                let outcome = self.submit(key.as_str().unwrap(), TriggerTarget::Workflow(WORKFLOW), &body).await;
                assert!(matches!(outcome, TriggerOutcome::Created(_)), "{outcome:?}");
            }
            "event" => assert!(self.event("event", &body).await.is_ok()),
            _ => {
                self.cancel(&body).await;
            }
        }
    }

    async fn next_due_work(&self) -> Option<UnixMs> {
        let queues = WorkQueue::all().filter(|queue| queue.kind().is_some());
        let scans = queues.map(|queue| TakeDueRequest { queue, limit: 0 }).collect();
        let now = self.clock.now();
        self.records.take_due_records(scans, now, now).await.unwrap().next_due()
    }

    async fn accepted_messages(&self) -> Vec<Message> {
        let mut messages = Vec::new();
        for id in self.accepted_ids() {
            let notification = self.store.read(&owner(), id).await.unwrap().unwrap().notification;
            let inputs: Value = serde_json::from_str(&self.store.get_inputs(id).await.unwrap().unwrap()).unwrap();
            messages.push(Message {
                recipient: notification.recipient.unwrap(),
                step: notification.workflow.unwrap().step,
                at: notification.created_at,
                item_count: inputs["source"]["template"]["data"]["items"].as_array().map(Vec::len),
            });
        }
        messages.sort();
        messages
    }
}

/// Makes the requests on time, and wakes the worker `lateness()` after work falls due, until `end`.
async fn live(
    steps: &[Value],
    requests: &[Request],
    end: UnixMs,
    mut lateness: impl FnMut() -> Duration,
) -> Vec<Message> {
    let harness = Harness::new(steps).await;
    register_host(&harness.services.platform.vault, &owner(), FETCH_HOST).await;
    harness.policy.send_modify(|policy| set_target(Arc::make_mut(policy), |_| Box::pin(async { Ok("{}".to_owned()) })));
    let mut requests = requests.iter().peekable();
    loop {
        let wake_at = harness.next_due_work().await.filter(|at| *at <= end).map(|at| at.plus(lateness()));
        if let Some(request) = requests.next_if(|request| wake_at.is_none_or(|at| request.at <= at)) {
            tokio::time::advance(request.at.since(harness.clock.now())).await;
            Box::pin(harness.make_request(request)).await;
        } else if let Some(wake_at) = wake_at {
            harness.advance_time(wake_at.since(harness.clock.now())).await;
        } else {
            return harness.accepted_messages().await;
        }
    }
}

fn random_workflow(rng: &mut SplitMix64) -> (Vec<Value>, Workflow) {
    let steps = random_steps(rng);
    let workflow = parse_workflow(WORKFLOW, &json!({"class": "transactional", "steps": steps})).unwrap();
    (steps, workflow)
}

fn seeds() -> std::ops::Range<u64> {
    0..sized(24, 400)
}

#[test]
fn the_generator_makes_every_kind_of_step_and_every_field_of_a_delay() {
    let mut usage = BTreeMap::new();
    for seed in seeds() {
        record_usage(&random_workflow(&mut SplitMix64(seed)).1.definition, &mut usage);
    }
    assert!(!usage.is_empty() && usage.values().all(|is_used| *is_used), "{usage:?}");
}

#[tokio::test(start_paused = true)]
async fn slow_a_late_worker_sends_what_a_scenario_shows() {
    for seed in seeds() {
        let mut rng = SplitMix64(seed);
        let (steps, workflow) = random_workflow(&mut rng);
        let requests = random_requests(&mut rng, &workflow);
        let expected = played(&workflow, &requests);
        let end = expected.iter().map(|message| message.at).fold(requests[0].at, Ord::max).plus(4 * DAY);
        // The run that continues a batch inherits at most two hours of lateness.
        let has_batch = workflow.steps.iter().any(|step| step.batch().is_some());
        let worst = if has_batch { 15 * MINUTE } else { 55 * MINUTE };
        let is_punctual = seed % 6 == 0;
        let choices = if is_punctual { [Duration::ZERO; 3] } else { [Duration::from_secs(2), worst, worst] };
        let max_drift = if is_punctual { Duration::ZERO } else { MAX_DRIFT };

        let sent = Box::pin(live(&steps, &requests, end, || pick(&mut rng, &choices))).await;

        let is_same = |(sent, expected): (&Message, &Message)| {
            sent.recipient == expected.recipient
                && sent.step == expected.step
                && sent.item_count == expected.item_count
                && (expected.at..=expected.at.plus(max_drift)).contains(&sent.at)
        };
        let describe = |messages: &[Message]| {
            let line = |message: &Message| format!("{} {} {}", message.recipient, message.step, rfc3339(message.at));
            Vec::from_iter(messages.iter().map(line)).join("\n")
        };
        assert!(
            sent.len() == expected.len() && sent.iter().zip(&expected).all(is_same),
            "seed {seed}: {}\n{}\nplayed:\n{}\nlive:\n{}",
            json!(steps),
            requests[0].body,
            describe(&expected),
            describe(&sent)
        );
    }
}
