//! The lifecycle of webhook endpoints, and its effect on the deliveries waiting for them.

use std::net::TcpStream;
use std::time::Duration;

use belfry_core::ports::clock::Clock;
use belfry_core::system::SystemClock;
use belfry_test_support::http_stub::HttpStub;
use belfry_test_support::wait::wait_elapsed;
use serde_json::{Value, json};
use tokio::io::AsyncReadExt as _;
use tokio::net::TcpSocket;
use tokio::runtime::Runtime;

use super::{CONFIG, SIGNING_KEY, fast_retry_config, register_endpoint, respond_next, webhook_request};
use crate::server::{LiveServer, on_both_stores, on_two_nodes};
use crate::sms::expect_final_state;

fn send_webhooks(server: &LiveServer, endpoint_name: &str, count: usize) -> Vec<String> {
    (0..count)
        .map(|index| {
            server.send(&format!("{endpoint_name}{index}"), &webhook_request(&format!("endpoint:{endpoint_name}")))
        })
        .collect()
}

#[test]
fn a_410_disables_the_endpoint_notifies_the_owner_and_parks_until_a_replay() {
    on_both_stores(CONFIG, |server| {
        let stub = register_endpoint(server, "e");
        let first_id = server.send("first", &webhook_request("endpoint:e"));
        let webhook_id = respond_next(&stub, 410);
        expect_final_state(server, &first_id, "failed");
        let parked_ids = send_webhooks(server, "e", 3);
        parked_ids.iter().for_each(|id| drop(expect_final_state(server, id, "parked")));
        server.post(&format!("/v1/notifications/{}/cancel", parked_ids[0]), "k", &json!({}));
        assert!(server.get("/v1/outbox?to=owner@example.com&wait=30").to_string().contains("endpoint e is disabled"));
        assert_eq!(server.get("/v1/endpoints/e")["last_failure"]["response"], "as it says");
        let endpoint_page = server.get("/v1/endpoints");
        assert!(
            endpoint_page["data"][0]["disabled"] == "gone" && !endpoint_page.to_string().contains("s3cret"),
            "{endpoint_page}"
        );
        assert_eq!(server.call("POST", "/v1/endpoints/e/replay", Some("k"), None).0, 409);

        server.post("/v1/endpoints/e/enable", "k", &json!({}));
        assert_eq!([(); 2].map(|()| server.post("/v1/endpoints/e/replay", "k", &json!({}))["replayed"].take()), [3, 0]);
        assert!([(); 3].map(|()| respond_next(&stub, 200)).contains(&webhook_id));
        [&first_id, &parked_ids[1], &parked_ids[2]]
            .iter()
            .for_each(|id| drop(expect_final_state(server, id, "accepted")));
        stub.assert_no_requests();
    });
}

#[test]
fn a_404_is_retried_on_schedule_and_eventually_disables_the_endpoint() {
    // A 5xx response is an unknown outcome. Without the retry schedule, the class would allow only three unknown
    // outcomes.
    for (extra_config, status, call_count, expected_disabled_reason) in
        [("", 500, 5, json!(null)), ("disable_after = '20ms'", 404, 2, json!("failing"))]
    {
        let server = LiveServer::start(Runtime::new().unwrap(), &fast_retry_config(4, extra_config), &[]);
        let stub = register_endpoint(&server, "e");
        let id = server.send("k", &webhook_request("endpoint:e"));
        (0..call_count).for_each(|_| drop(respond_next(&stub, status)));
        expect_final_state(&server, &id, "parked");
        assert_eq!(server.get("/v1/endpoints/e")["disabled"], expected_disabled_reason);
        stub.assert_no_requests();
    }
}

#[test]
fn slow_waiting_deliveries_are_not_sent_to_a_moved_or_removed_endpoint() {
    on_both_stores(CONFIG, |server| {
        for (name, state) in [("moved", "parked"), ("removed", "suppressed"), ("remade", "suppressed")] {
            let old_stub = register_endpoint(server, name);
            let ids = send_webhooks(server, name, 100);
            // An endpoint that has never responded gets at most two concurrent calls. The next deliveries are claimed
            // and wait for a concurrency slot.
            let in_flight_requests = [old_stub.next_request(), old_stub.next_request()];
            if name != "moved" {
                assert_eq!(server.call("DELETE", &format!("/v1/endpoints/{name}"), None, None).0, 204);
            }
            let new_stub = (name != "removed").then(|| register_endpoint(server, name));
            in_flight_requests.into_iter().for_each(|request| request.respond_with(200, &[], ""));

            assert_eq!(ids.iter().filter(|id| server.wait_until_terminal(id)["state"] == state).count(), 98, "{name}");
            new_stub.iter().chain([&old_stub]).for_each(HttpStub::assert_no_requests);
        }
        let (_, response) =
            server.call("POST", "/v1/notifications", Some("new"), Some(&webhook_request("endpoint:removed")));
        assert_eq!(response["errors"][0]["pointer"], "/to/webhook");
        server.send("removed0", &webhook_request("endpoint:removed"));
    });
}

#[test]
fn an_endpoint_that_is_removed_while_its_call_waits_for_a_connection_gets_nothing() {
    let server = LiveServer::start(Runtime::new().unwrap(), CONFIG, &[]);
    let listener = server.runtime.block_on(async {
        let socket = TcpSocket::new_v4().unwrap();
        socket.bind(([127, 0, 0, 1], 0).into()).unwrap();
        socket.listen(1).unwrap()
    });
    let address = listener.local_addr().unwrap();
    // While the listener's queue is full, connection attempts get no answer.
    let connect = || TcpStream::connect_timeout(&address, Duration::from_millis(200)).ok();
    let queued_count = std::iter::from_fn(connect).take(16).count();
    server.put("/v1/endpoints/slow", &json!({"url": format!("http://{address}/"), "secret": SIGNING_KEY}));
    let id = server.send("slow", &webhook_request("endpoint:slow"));
    server.wait_for_deliveries(&id, "the call begins", |notification| notification["state"] == "sending");
    wait_elapsed(Duration::from_millis(300));
    assert_eq!(server.call("DELETE", "/v1/endpoints/slow", None, None).0, 204);
    wait_elapsed(Duration::from_secs(2));

    let received_size = server.runtime.block_on(async {
        for _ in 0..queued_count {
            listener.accept().await.unwrap();
        }
        let read = async { listener.accept().await.unwrap().0.read(&mut [0; 64]).await.unwrap() };
        tokio::time::timeout(Duration::from_secs(6), read).await.unwrap_or(0)
    });
    assert_eq!(received_size, 0);
    expect_final_state(&server, &id, "suppressed");
}

#[test]
fn retry_after_applies_on_all_nodes_and_only_to_that_endpoint() {
    on_two_nodes(&format!("{CONFIG}schedule = ['1h']\n"), |node_a, node_b| {
        let deferred_seconds = |id: &str| {
            let notification = node_b.wait_for_deliveries(id, "the delivery is deferred", |notification| {
                notification["state"] == "deferred"
            });
            let unix_seconds =
                |timestamp: &Value| timestamp.as_str().unwrap().parse::<jiff::Timestamp>().unwrap().as_second();
            unix_seconds(&notification["deliveries"][0]["timeline"].as_array().unwrap().last().unwrap()["until"])
                - unix_seconds(&notification["created_at"])
        };
        let http_date = httpdate::fmt_http_date(std::time::SystemTime::now() + Duration::from_secs(600));
        for (name, status, retry_after) in
            [("seconds", 429, "600"), ("date", 503, &http_date), ("garbage", 429, "soon")]
        {
            let stub = register_endpoint(&node_a, name);
            let id = node_a.send(name, &webhook_request(&format!("endpoint:{name}")));
            stub.next_request().respond_with(status, &[("retry-after", retry_after)], "");
            assert!(deferred_seconds(&id) >= if name == "seconds" { 600 } else { 3_600 }, "{name}");
            if name != "garbage" {
                assert!(send_webhooks(&node_b, name, 20).iter().all(|id| deferred_seconds(id) > 300), "{name}");
            }
            stub.assert_no_requests();
        }
    });
}

#[test]
fn slow_unresponsive_endpoints_with_a_backlog_do_not_delay_others() {
    on_both_stores(&format!("{CONFIG}timeouts.response = '10m'\n"), |server| {
        let names = (0..30).map(|index| format!("dead-{index}-"));
        let unresponsive_endpoints: Vec<_> =
            names.map(|name| (register_endpoint(server, &name), send_webhooks(server, &name, 12))).collect();
        let healthy_stub = register_endpoint(server, "well");
        for index in 0..20 {
            let id = server.send(&index.to_string(), &webhook_request("endpoint:well"));
            respond_next(&healthy_stub, 200);
            assert!(!expect_final_state(server, &id, "accepted").to_string().contains("deferred"));
        }
        drop(unresponsive_endpoints);
    });
}

#[test]
fn a_redirect_is_not_followed_and_a_long_response_is_not_stored() {
    let server = LiveServer::start(Runtime::new().unwrap(), &fast_retry_config(0, ""), &[]);
    let (stub, redirect_target) = (register_endpoint(&server, "e"), HttpStub::start(&server.runtime));
    let id = server.send("k", &webhook_request("endpoint:e"));
    stub.next_request().respond_with(307, &[("location", &redirect_target.url)], &"x".repeat(64 * 1024 + 1));
    expect_final_state(&server, &id, "parked");
    let failure = server.get("/v1/endpoints/e")["last_failure"].take();
    assert_eq!((&failure["text"], failure.get("response")), (&json!("HTTP 307"), None));
    redirect_target.assert_no_requests();
}

#[test]
fn a_replay_follows_a_changed_url_but_not_a_recreated_endpoint() {
    on_both_stores(&format!("{CONFIG}schedule = ['1h']\n"), |server| {
        let replay = |key| server.post("/v1/endpoints/e/replay", key, &json!({}))["replayed"].take();
        let old_stub = register_endpoint(server, "e");
        let id = server.send("k", &webhook_request("endpoint:e"));
        let delivery_id = respond_next(&old_stub, 404);
        server.wait_for_deliveries(&id, "the delivery is deferred", |notification| notification["state"] == "deferred");
        let new_stub = register_endpoint(server, "e");
        assert_eq!((replay("1"), respond_next(&new_stub, 404)), (json!(1), delivery_id.clone()));
        expect_final_state(server, &id, "parked");
        server.call("DELETE", "/v1/endpoints/e", None, None);
        let recreated_stub = register_endpoint(server, "e");
        assert_eq!(replay("2"), 0);
        // An explicit redrive of this one delivery does go to the recreated endpoint.
        server.post(&format!("/v1/deliveries/{delivery_id}/redrive"), "k", &json!({"after_send": 1}));
        assert_eq!(respond_next(&recreated_stub, 200), delivery_id);
    });
}

#[test]
fn slow_a_delivery_delayed_past_its_expiry_is_parked_unless_the_caller_set_the_expiry() {
    let config = format!("{CONFIG}schedule = ['1h']\n[classes.receipt]\nexpiry = '6s'\n");
    let server = LiveServer::start(Runtime::new().unwrap(), &config, &[]);
    let (stub, mut request_with_expiry) = (register_endpoint(&server, "e"), webhook_request("endpoint:e"));
    request_with_expiry["expires_at"] =
        json!(belfry_request::instant::rfc3339(SystemClock.now().plus(Duration::from_secs(5))));
    let ids = [server.send("1", &webhook_request("endpoint:e")), server.send("2", &request_with_expiry)];
    ids.iter().for_each(|_| drop(respond_next(&stub, 404)));
    assert_eq!(ids.map(|id| server.wait_until_terminal(&id)["state"].take()), ["parked", "expired"]);
}
