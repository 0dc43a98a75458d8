//! Triggers and cancellations with `sequence`.

use std::time::Duration;

use belfry_core::ports::deliveries::DeliveryStore as _;
use belfry_core::ports::recipients::RecipientStore as _;
use belfry_core::ports::records::RecordStore as _;
use belfry_core::records::Result;
use belfry_domain::delivery::StateName::{Cancelled, Queued};
use belfry_domain::workflow::{RunId, TriggerId};
use belfry_domain::{KeyKind, derive_key};
use belfry_request::json::parse;
use belfry_test_support::policy::DAY;
use belfry_test_support::size::sized;
use belfry_workflows::WORK_LEASE;
use belfry_workflows::definitions::parse_workflow;
use belfry_workflows::triggers::{CancelRequest, TriggerArrival, TriggerOutcome, TriggerTarget, cancel_key_source};
use serde_json::{Value, json};

use self::Request::{Cancel, Trigger, UnsequencedCancel, UnsequencedTrigger};
use crate::harness::{Harness, MINUTE, WORKFLOW, caller, delay, owner, send, to};

const TARGET: TriggerTarget<'static> = TriggerTarget::Workflow(WORKFLOW);

fn steps() -> [Value; 3] {
    [send("first", "email", "welcome"), delay("10m"), send("second", "email", "welcome")]
}

/// A request about one person, whose id is also the cancel key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Request {
    Trigger(i64),
    Cancel(i64),
    UnsequencedTrigger,
    UnsequencedCancel,
}

impl Request {
    fn id(self, person: &str) -> TriggerId {
        TriggerId::from_idempotency_key("acme", "live", "main", &format!("{person}/{self:?}"))
    }

    const fn sequence(self) -> Option<i64> {
        match self {
            Trigger(sequence) | Cancel(sequence) => Some(sequence),
            UnsequencedTrigger | UnsequencedCancel => None,
        }
    }

    /// Returns the address in a trigger's inline profile.
    fn email(self) -> String {
        format!("version{}@example.com", self.sequence().unwrap_or(0))
    }
}

fn permutations(requests: &[Request]) -> Vec<Vec<Request>> {
    let mut orders = vec![Vec::new()];
    for request in requests {
        let insert_anywhere = |order: Vec<Request>| {
            (0..=order.len()).map(move |index| [&order[..index], &[*request][..], &order[index..]].concat())
        };
        orders = orders.into_iter().flat_map(insert_anywhere).collect();
    }
    orders
}

impl Harness {
    /// Makes the request, and returns whether it is superseded.
    async fn try_request(&self, person: &str, request: Request) -> Result<bool> {
        if matches!(request, Cancel(_) | UnsequencedCancel) {
            let cancellation =
                CancelRequest { cancel_key: person.into(), recipients: None, sequence: request.sequence() };
            return Box::pin(self.service.cancellations.cancel(&owner(), WORKFLOW, &cancellation)).await.map(|_| false);
        }
        let body = json!({
            "to": {"recipients": [{"id": person, "email": request.email()}]}, "data": {"title": "Plan"},
            "cancel_key": person, "replace": true, "sequence": request.sequence(),
        });
        let arrival = TriggerArrival { id: request.id(person), target: TARGET, traceparent: None };
        let text = body.to_string();
        match Box::pin(self.service.triggers.trigger(&caller(), &arrival, &parse(text.as_bytes()).unwrap())).await? {
            TriggerOutcome::Created(receipt) | TriggerOutcome::Duplicate(receipt) => Ok(receipt.is_superseded),
            outcome => panic!("{outcome:?}"),
        }
    }

    /// Makes the requests, with the worker running after each, and returns which are superseded.
    async fn request_all(&self, person: &str, requests: &[Request]) -> Vec<bool> {
        let mut answers = Vec::new();
        for request in requests {
            answers.push(self.try_request(person, *request).await.unwrap());
            self.advance_time(Duration::from_millis(1)).await;
        }
        answers
    }

    async fn finish_runs(&self) {
        for duration in [Duration::ZERO, WORK_LEASE, WORK_LEASE, WORK_LEASE, 10 * MINUTE] {
            self.advance_time(duration).await;
        }
    }

    /// Returns the request of each message that is waiting to be sent.
    async fn waiting_messages(&self, person: &str, requests: &[Request]) -> Vec<Request> {
        let mut senders = Vec::new();
        for request in requests {
            for step in ["first", "second"] {
                let id = RunId::new(request.id(person), person).notification_id(step);
                let record = self.store.read(&owner(), id).await.unwrap();
                senders.extend(record.filter(|record| record.deliveries[0].state.name() == Queued).map(|_| *request));
            }
        }
        senders
    }

    async fn email_of(&self, person: &str) -> Option<String> {
        Some(self.store.get_recipient(&owner(), person).await.unwrap()?.profile.email?.email.0)
    }

    async fn sequence_record_size(&self, person: &str) -> usize {
        let list = cancel_key_source(&owner(), WORKFLOW, person);
        let key = derive_key(KeyKind::Document, &[b"highest sequence", list.as_bytes()]);
        self.store.get_records(vec![key]).await.remove(0).unwrap().len()
    }
}

/// Makes `requests` in every order. Each first attempt may crash at a write, and all are repeated in reverse order.
async fn assert_any_order_leaves(requests: &[Request], survivor: Option<Request>) {
    let harness = Harness::new(&steps()).await;
    let crashes = (1..=6).flat_map(|commit| [Some((commit, false)), Some((commit, true))]);
    let crashes = Vec::from_iter(crashes.chain([None]));
    let mut cases = Vec::new();
    for (index, order) in permutations(requests).into_iter().enumerate() {
        let step = sized(6, 1);
        cases.extend(crashes.iter().skip(index % step).step_by(step).map(|crash| (order.clone(), *crash)));
    }
    for (number, (order, crash)) in cases.iter().enumerate() {
        let person = format!("person{number}");
        let mut first_answers = Vec::new();
        for request in order {
            if let Some((commit, is_applied)) = *crash {
                harness.fail_commit(commit, is_applied);
            }
            first_answers.push(harness.try_request(&person, *request).await.ok());
            *harness.records.failure.lock().unwrap() = None;
            harness.advance_time(Duration::from_millis(1)).await;
        }
        for (request, first_answer) in order.iter().zip(first_answers).rev() {
            let answer = harness.try_request(&person, *request).await.unwrap();
            assert!(first_answer.is_none_or(|first| first == answer), "{request:?} in {order:?} with {crash:?}");
        }
    }
    harness.finish_runs().await;
    let expected = Vec::from_iter([survivor; 2].into_iter().flatten());
    for (number, case) in cases.iter().enumerate() {
        let person = format!("person{number}");
        assert_eq!(harness.waiting_messages(&person, requests).await, expected, "{case:?}");
        if let Some(survivor) = survivor {
            assert_eq!(harness.email_of(&person).await, Some(survivor.email()), "{case:?}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn slow_any_order_leaves_the_highest_trigger() {
    assert_any_order_leaves(&[Trigger(-1), Trigger(2), Cancel(2), Trigger(3)], Some(Trigger(3))).await;
}

#[tokio::test(start_paused = true)]
async fn any_order_leaves_nothing_if_a_cancellation_is_highest() {
    assert_any_order_leaves(&[Trigger(1), Cancel(1), Trigger(2), Cancel(2)], None).await;
}

#[tokio::test(start_paused = true)]
async fn concurrent_requests_leave_the_same_runs_wherever_one_overtakes_the_other() {
    let harness = Harness::new(&steps()).await;
    let mut cases = Vec::new();
    for (pair, survivor) in [
        ([Trigger(2), Trigger(3)], Some(Trigger(3))),
        ([Trigger(2), Cancel(2)], None),
        ([Trigger(3), Cancel(2)], Some(Trigger(3))),
        ([Cancel(1), Cancel(3)], None),
    ] {
        for order in permutations(&pair) {
            for call_number in 1..=u64::MAX {
                let person = format!("person{}-{call_number}", cases.len());
                harness.request_all(&person, &[Trigger(1)]).await;
                let first = Box::pin(async { harness.try_request(&person, order[0]).await.map(drop).unwrap() });
                let second = Box::pin(harness.try_request(&person, order[1]));
                let Some(answer) = harness.records.stall.interrupt(first, call_number, second).await else {
                    assert!(call_number > 2);
                    harness.request_all(&person, &[Cancel(9)]).await;
                    break;
                };
                answer.unwrap();
                assert_eq!(harness.request_all(&person, &[Trigger(0)]).await, [true]);
                cases.push((person, order.clone(), survivor));
            }
        }
    }
    harness.finish_runs().await;
    for (person, order, survivor) in cases {
        let senders = harness.waiting_messages(&person, &[Trigger(0), Trigger(1), Trigger(2), Trigger(3)]).await;
        assert_eq!(senders, Vec::from_iter([survivor; 2].into_iter().flatten()), "{person}: {order:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_superseded_trigger_is_stored_without_runs_and_changes_no_profile() {
    let harness = Harness::new(&steps()).await;
    assert_eq!(harness.request_all("ann", &[Trigger(2), Trigger(1), Trigger(1)]).await, [false, true, true]);
    assert_eq!(harness.email_of("ann").await, Some(Trigger(2).email()));
    let status = harness.status(Trigger(1).id("ann")).await;
    assert_eq!((status.state_name, status.runs.len()), ("cancelled", 0));
    assert_eq!((status.receipt.sequence, status.receipt.is_superseded), (Some(1), true));
    assert_eq!(harness.request_all("bob", &[Cancel(1), Trigger(1)]).await, [false, true]);
    assert_eq!(harness.email_of("bob").await, None);
}

#[tokio::test(start_paused = true)]
async fn equal_triggers_follow_their_arrival() {
    let harness = Harness::new(&steps()).await;
    let body = json!({"to": {"recipients": ["ann"]}, "cancel_key": "all", "replace": true, "sequence": 5});
    harness.start("first", &body).await;
    harness.start("second", &body).await;
    assert_eq!(harness.delivery_states().await, [Cancelled, Queued]);
}

#[tokio::test(start_paused = true)]
async fn requests_without_a_sequence_follow_their_arrival_and_keep_the_highest() {
    let harness = Harness::new(&steps()).await;
    let cases = [
        (vec![Trigger(5), UnsequencedTrigger], Some(UnsequencedTrigger)),
        (vec![UnsequencedTrigger, Trigger(-5)], Some(Trigger(-5))),
        (vec![Trigger(5), UnsequencedTrigger, Trigger(4)], Some(UnsequencedTrigger)),
        (vec![Trigger(5), UnsequencedTrigger, Trigger(6)], Some(Trigger(6))),
        (vec![Cancel(5), UnsequencedTrigger, Trigger(5)], Some(UnsequencedTrigger)),
        (vec![Trigger(5), UnsequencedTrigger, Cancel(1)], None),
        (vec![Trigger(5), UnsequencedCancel, Trigger(4)], None),
        (vec![Trigger(5), UnsequencedCancel, Trigger(6)], Some(Trigger(6))),
    ];
    for (number, (order, _)) in cases.iter().enumerate() {
        harness.request_all(&format!("person{number}"), order).await;
    }
    harness.finish_runs().await;
    for (number, (order, survivor)) in cases.into_iter().enumerate() {
        let senders = harness.waiting_messages(&format!("person{number}"), &order).await;
        assert_eq!(senders, Vec::from_iter([survivor; 2].into_iter().flatten()), "{order:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn keep_messages_decides_only_for_a_cancellation_without_a_sequence() {
    let harness = Harness::new(&steps()).await;
    for (person, keep_messages, trigger, cancellation, kept_count) in [
        ("default", None, Trigger(1), UnsequencedCancel, 0),
        ("kept", Some(true), Trigger(1), UnsequencedCancel, 1),
        ("sequenced", Some(true), Trigger(1), Cancel(1), 0),
        ("unsequenced", Some(true), UnsequencedTrigger, Cancel(1), 0),
    ] {
        let definition = json!({"class": "transactional", "keep_messages": keep_messages, "steps": steps()});
        harness.service.definitions.save(&owner(), parse_workflow(WORKFLOW, &definition).unwrap(), "k").await.unwrap();
        harness.request_all(person, &[trigger, cancellation]).await;
        harness.finish_runs().await;
        assert_eq!(harness.waiting_messages(person, &[trigger]).await.len(), kept_count, "{person}");
    }
}

#[tokio::test(start_paused = true)]
async fn the_highest_is_kept_until_one_window_after_the_last_trigger_or_cancellation_has_ended() {
    let harness = Harness::new(&[delay("20d"), send("first", "email", "welcome")]).await;
    harness.request_all("ann", &[Trigger(5)]).await;
    harness.request_all("bob", &[Cancel(5)]).await;
    let size = harness.sequence_record_size("bob").await;
    assert!(size <= 160, "{size} bytes");
    let mut last_days = [0, 0];
    for day in 1..=38 {
        harness.advance_time(DAY).await;
        for (person, last_day) in ["ann", "bob"].into_iter().zip(&mut last_days) {
            if harness.sequence_record_size(person).await > 0 {
                *last_day = day;
            }
        }
    }
    // The window is 15 days. Ann's record goes a minute after her trigger.
    assert_eq!(last_days, [35, 14]);
    assert_eq!(harness.request_all("ann", &[Trigger(1)]).await, [false]);
}

#[tokio::test(start_paused = true)]
async fn a_sequence_that_the_record_store_lost_is_replayed() {
    let before = Harness::new(&steps()).await;
    before.keep_facts();
    before.request_all("ann", &[Cancel(5)]).await;
    before.request_all("bob", &[Trigger(5)]).await;
    let harness = before.lose_records().await;
    harness.define(&steps()).await;
    assert_eq!(harness.request_all("ann", &[Trigger(5), Trigger(6)]).await, [true, false]);
    assert_eq!(harness.request_all("bob", &[Trigger(4), Trigger(5)]).await, [true, false]);
}

#[tokio::test(start_paused = true)]
async fn a_sequence_needs_replace() {
    let harness = Harness::new(&steps()).await;
    let mut body = to(&["ann"]);
    body["sequence"] = json!(1);
    let outcome = harness.submit("k", TARGET, &body).await;
    assert!(matches!(&outcome, TriggerOutcome::Refused(problems) if problems[0].pointer == "/sequence"), "{outcome:?}");
}
