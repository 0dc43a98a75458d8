//! The `fetch` step against a target in memory.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use belfry_core::ports::clock::Clock as _;
use belfry_core::ports::holds::HoldStore as _;
use belfry_core::ports::pauses::{PauseRecord, PauseStore as _};
use belfry_core::ports::provider::FetchRequest;
use belfry_core::ports::workflows::RunEraser as _;
use belfry_core::worker::Supervisor;
use belfry_domain::pause::{Pause, PauseTarget};
use belfry_domain::workflow::{FetchError, FetchFailure, RunId};
use belfry_test_support::fetch::{register_host, set_target};
use serde_json::{Value, json};

use crate::harness::{Harness, MINUTE, WORKFLOW, counts, owner, run_workers_for, send, to};

const SECOND: Duration = Duration::from_secs(1);

type Requests = Arc<Mutex<Vec<FetchRequest>>>;

fn steps(host: &str, on_error: &str) -> [Value; 2] {
    let url = format!("https://{host}/{{{{ data.title }}}}?for={{{{ recipient.id }}}}");
    [json!({"name": "get", "fetch": {"url": url, "on_error": on_error}}), send("hello", "inbox", "welcome")]
}

/// Starts the workers. `respond` gets the number of earlier requests, and `slow.example` takes five seconds.
async fn start(
    steps: &[Value],
    respond: impl Fn(usize) -> Result<String, FetchError> + Send + Sync + 'static,
) -> (Harness, Requests, Supervisor) {
    let harness = Harness::new(steps).await;
    for host in ["fast.example", "slow.example"] {
        register_host(&harness.services.platform.vault, &owner(), host).await;
    }
    let requests = Requests::default();
    let log = requests.clone();
    harness.policy.send_modify(|policy| {
        set_target(Arc::make_mut(policy), move |request| {
            let latency = if request.url.0.contains("slow") { 5 * SECOND } else { Duration::ZERO };
            let response = respond(log.lock().unwrap().len());
            log.lock().unwrap().push(request);
            Box::pin(async move {
                run_workers_for(latency).await;
                response
            })
        });
    });
    let supervisor = harness.start_workers();

    (harness, requests, supervisor)
}

#[tokio::test(start_paused = true)]
async fn attempts_share_their_key_and_then_the_step_fails_or_continues() {
    for (on_error, expected) in [("fail", ["failed", "not_reached"]), ("continue", ["fetch_failed", "accepted"])] {
        let (harness, requests, _workers) = start(&steps("fast.example", on_error), |earlier| match earlier {
            0..3 => {
                Err(FetchError { failure: FetchFailure::Status(503), retry_after: (earlier == 1).then_some(MINUTE) })
            }
            _ => Ok("{}".into()),
        })
        .await;
        let id = harness.trigger("k", &to(&["ann"])).await;
        for (wait, count) in [(SECOND, 1), (MINUTE, 2), (MINUTE, 3)] {
            run_workers_for(wait).await;
            assert_eq!(requests.lock().unwrap().len(), count);
        }
        assert_eq!(harness.outcomes(id).await, expected);
        harness.service.runs.redrive_run(&owner(), RunId::new(id, "ann")).await.unwrap();
        run_workers_for(SECOND).await;
        assert_eq!(harness.accepted_ids().len(), 1);
        assert_eq!(BTreeSet::from_iter(requests.lock().unwrap().iter().map(|request| request.id.clone())).len(), 1);
    }
}

#[tokio::test(start_paused = true)]
async fn a_slow_host_gets_sixteen_requests_at_a_time_and_holds_no_other_run() {
    let (harness, requests, _workers) = start(&steps("slow.example", "fail"), |_| Ok("{}".into())).await;
    let people = Vec::from_iter((0..70).map(|number| format!("user{number}")));
    let slow = harness.trigger("slow", &to(&Vec::from_iter(people.iter().map(String::as_str)))).await;
    run_workers_for(SECOND).await;
    assert_eq!(requests.lock().unwrap().len(), 16);
    harness.define(&steps("fast.example", "fail")).await;
    let fast = harness.trigger("fast", &to(&["ann"])).await;
    run_workers_for(SECOND).await;
    assert_eq!(harness.outcomes(fast).await, ["fetched", "accepted"]);
    run_workers_for(MINUTE).await;
    assert_eq!(harness.status(slow).await.runs, counts(&[("completed", 70)]));
    assert_eq!(requests.lock().unwrap().len(), 71);
}

#[tokio::test(start_paused = true)]
async fn a_value_cannot_leave_its_part_of_the_url() {
    let (harness, requests, _workers) = start(&steps("fast.example", "fail"), |_| Ok("{}".into())).await;
    for (title, outcome) in [("..", "failed"), ("../admin", "failed"), ("a/b?c#é@", "fetched")] {
        let id = harness.trigger(title, &json!({"to": {"recipients": ["ann"]}, "data": {"title": title}})).await;
        run_workers_for(SECOND).await;
        assert_eq!(harness.outcomes(id).await[0], outcome);
    }
    assert_eq!(requests.lock().unwrap()[0].url.0, "https://fast.example/a%2Fb%3Fc%23%C3%A9%40?for=ann");
}

#[tokio::test(start_paused = true)]
async fn each_failure_is_explained() {
    for (host, body, reason) in [
        ("fast.example", "<html>".to_owned(), "1 attempt: the response is not JSON"),
        ("fast.example", json!("x".repeat(256 * 1024)).to_string(), "larger than 256 KiB"),
        ("slow.example", String::new(), "3 attempts: the target did not answer in time"),
        ("fast.example:8443", String::new(), "with the id `fast.example:8443` or `fast.example`"),
        ("other.example", String::new(), "signing needs"),
    ] {
        let mut steps = steps(host, "fail");
        steps[0]["fetch"]["timeout"] = json!("1s");
        let (harness, _, _workers) = start(&steps, move |_| Ok(body.clone())).await;
        let id = harness.trigger("k", &to(&["ann"])).await;
        run_workers_for(MINUTE).await;
        let sentence = harness.run(id, "ann").await.explain(&|_| String::new()).remove(0).sentence;
        assert!(sentence.contains(reason), "{sentence}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_response_is_not_stored_after_a_cancellation_or_an_erasure() {
    for interruption in ["none", "cancellation", "erasure"] {
        let (harness, _, _workers) = start(&steps("slow.example", "fail"), |_| Ok("{}".into())).await;
        harness.trigger("k", &to(&["ann"])).await;
        run_workers_for(SECOND).await;
        match interruption {
            "cancellation" => assert_eq!(harness.cancel(&json!({"cancel_key": "all"})).await.runs_cancelled, 1),
            "erasure" => while !harness.service.erasure.erase_runs(&owner(), "ann", &*harness.store).await.unwrap() {},
            _ => {}
        }
        run_workers_for(MINUTE).await;
        assert_eq!(
            [harness.exported_step_data().await.len(), harness.accepted_ids().len()],
            [usize::from(interruption == "none"); 2]
        );
    }
}

#[tokio::test(start_paused = true)]
async fn a_response_can_start_with_a_byte_order_mark() {
    let (harness, _, _workers) = start(&steps("fast.example", "fail"), |_| Ok("\u{feff}{}".into())).await;
    let id = harness.trigger("k", &to(&["ann"])).await;
    run_workers_for(SECOND).await;
    assert_eq!(harness.outcomes(id).await, ["fetched", "accepted"]);
}

#[tokio::test(start_paused = true)]
async fn a_pause_holds_a_request_until_it_is_lifted() {
    for (target, tenant, request_count) in [
        (PauseTarget::All, "acme", 0),
        (PauseTarget::All, "other", 1),
        (PauseTarget::Workflow(WORKFLOW.into()), "acme", 0),
        (PauseTarget::Key("key_1".into()), "acme", 0),
        (PauseTarget::Class("transactional".into()), "acme", 0),
        (PauseTarget::Class("marketing".into()), "acme", 1),
    ] {
        let (harness, requests, _workers) = start(&steps("fast.example", "fail"), |_| Ok("{}".into())).await;
        let pause =
            Pause { target, tenant: Some(tenant.into()), since: harness.clock.now(), until: None, forced: false };
        let record = PauseRecord { pause, set_by: "key_1".into(), reason: None };
        harness.store.save_pause(&record).await.unwrap();
        let id = harness.trigger("k", &to(&["ann"])).await;
        run_workers_for(MINUTE).await;
        assert_eq!(requests.lock().unwrap().len(), request_count, "{record:?}");
        harness.store.remove_pause(record.id()).await.unwrap();
        harness.pauses.refresh().await.unwrap();
        run_workers_for(MINUTE).await;
        assert_eq!(harness.outcomes(id).await, ["fetched", "accepted"]);
    }
}

#[tokio::test(start_paused = true)]
async fn a_request_that_was_due_before_a_restore_waits_for_a_redrive() {
    for has_started in [false, true] {
        let (harness, requests, _workers) =
            start(&steps("fast.example", "fail"), |_| Err(FetchFailure::Status(503).into())).await;
        let id = harness.trigger("k", &to(&["ann"])).await;
        if has_started {
            run_workers_for(SECOND).await;
        }
        harness.store.place_hold(harness.clock.now().plus(5 * SECOND)).await.unwrap();
        run_workers_for(MINUTE).await;
        assert_eq!(requests.lock().unwrap().len(), usize::from(has_started));
        assert_eq!(harness.outcomes(id).await, ["failed", "not_reached"]);
    }
}

#[tokio::test(start_paused = true)]
async fn a_shutdown_waits_for_the_response() {
    let (harness, _, workers) = start(&steps("slow.example", "fail"), |_| Ok("{}".into())).await;
    let id = harness.trigger("k", &to(&["ann"])).await;
    run_workers_for(SECOND).await;
    workers.stop();
    harness.service.fetches.drain_fetches().await;
    assert_eq!(harness.outcomes(id).await[0], "fetched");
}

#[tokio::test(start_paused = true)]
async fn on_error_covers_a_missing_value_in_the_url() {
    let mut steps = steps("fast.example/{{ recipient.attributes.crm }}", "continue");
    steps[1]["if"] = json!("steps.get.failed");
    let (harness, _, _workers) = start(&steps, |_| Ok("{}".into())).await;
    let id = harness.trigger("k", &to(&["ann"])).await;
    run_workers_for(SECOND).await;
    assert_eq!(harness.outcomes(id).await, ["fetch_failed", "accepted"]);
}

#[tokio::test(start_paused = true)]
async fn erasing_an_actor_deletes_the_responses_about_them_even_during_the_request() {
    let fetch = |name, url| json!({"name": name, "fetch": {"url": url}});
    let steps = [
        fetch("plan", "https://fast.example"),
        fetch("who", "https://slow.example/{{ actor }}"),
        send("hello", "inbox", "welcome"),
    ];
    for erased_after in [SECOND, MINUTE] {
        let (harness, _, _workers) = start(&steps, |_| Ok("{}".into())).await;
        harness.trigger("k", &json!({"to": {"recipients": ["ann"]}, "actor": "zoe"})).await;
        run_workers_for(erased_after).await;
        while !harness.service.erasure.erase_runs(&owner(), "zoe", &*harness.store).await.unwrap() {}
        harness.service.erasure.erase_actor(&owner(), "zoe", None, &*harness.store).await.unwrap();
        run_workers_for(MINUTE).await;
        assert_eq!(harness.exported_step_data().await[0]["responses"], json!({"plan": "{}"}));
    }
}
