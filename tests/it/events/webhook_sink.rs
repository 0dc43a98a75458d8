//! Outbound events delivered to a webhook sink.

use std::time::Duration;

use belfry_test_support::http_stub::HttpStub;
use belfry_test_support::programs::{python, stdout_of};
use belfry_test_support::redis::RedisServer;
use belfry_test_support::wait::wait_until;
use serde_json::json;
use tokio::runtime::Runtime;

use super::dead_letters::email_request;
use super::schema::assert_documented;
use super::{redis_store_config, wait_for_readiness_detail};
use crate::concurrently::for_each_concurrently;
use crate::server::LiveServer;

const SECRET: &str = "whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw";
const VERIFY_SCRIPT: &str = "import sys, standardwebhooks\n\
    headers = dict(zip(['webhook-id', 'webhook-timestamp', 'webhook-signature'], sys.argv[3:]))\n\
    print(standardwebhooks.Webhook(sys.argv[1]).verify(sys.argv[2], headers)['type'])";

#[test]
fn slow_unconfirmed_sink_events_survive_a_restart_and_do_not_block_others() {
    let redis_server = RedisServer::start_default();
    let store_configs = [None, Some(redis_store_config(&redis_server))];
    for_each_concurrently(store_configs, |store_config| {
        let runtime = Runtime::new().unwrap();
        let [old_stub, new_stub] = [(); 2].map(|()| HttpStub::start(&runtime));
        let config = |url: &str| {
            format!(
                "[transports.t]\nurl = '{url}'\ncredentials_file = '{{dir}}/key'\n[sinks.o]\ntransport = 't'\n\
                 states = ['failed', 'accepted']\n[sinks.others]\ntransport = 't'\ntenant = 'other'"
            )
        };
        let mut node = LiveServer::start_with(runtime, store_config.as_deref(), &config(&old_stub.url), |dir| {
            std::fs::write(dir.path().join("key"), SECRET).unwrap()
        });
        let id = node.send("one", &email_request("ann+sim-permanent"));
        let first_event = old_stub.next_request().json();
        wait_for_readiness_detail(&node, "o: lag 1: the endpoint returned 502");
        assert_eq!(
            (&first_event["subject"], &first_event["data"]["reason"]),
            (&json!(id), &node.wait_until_terminal(&id)["deliveries"][0]["reason"])
        );
        assert_documented("delivery_event", &first_event);
        node.restart(&config(&new_stub.url));
        node.send("two", &email_request("bob"));
        let mut requests = std::iter::repeat_with(|| new_stub.next_request());
        requests.find(|request| request.json()["data"]["state"] == "accepted").unwrap().respond(200, &json!({}));
        let retry = requests.next().unwrap();
        assert_eq!(retry.json(), first_event);
        let headers =
            ["id", "timestamp", "signature"].map(|name| retry.headers[format!("webhook-{name}")].to_str().unwrap());
        assert_eq!(
            stdout_of(python(VERIFY_SCRIPT).args([SECRET, &retry.body]).args(headers)),
            "belfry.delivery.failed"
        );
        retry.respond(200, &json!({}));
        wait_for_readiness_detail(&node, "\"o: lag 0\"\"others: lag 0\"");
        new_stub.assert_no_requests();
    });
}

#[test]
fn a_sink_receives_the_seen_and_run_ended_events_that_it_subscribes_to() {
    let runtime = Runtime::new().unwrap();
    let stub = HttpStub::start(&runtime);
    let config = format!(
        "[transports.t]\nurl = '{}'\ncredentials_file = '{{dir}}/key'\n[sinks.o]\ntransport = 't'\n\
         events = ['seen', 'run']\n[channels.inbox]\nproviders = ['bell']\n[providers.bell]\nkind = 'inbox'",
        stub.url
    );
    let node = LiveServer::start(runtime, &config, &[("key", SECRET)]);
    let step = json!({"name": "in_app", "send": {"channels": ["inbox"], "template": "welcome"}});
    node.put("/v1/workflows/tour", &json!({"class": "transactional", "steps": [step]}));
    let (_, trigger) =
        node.call("POST", "/v1/workflows/tour/trigger", Some("k"), Some(&json!({"to": {"recipients": ["ann"]}})));
    let confirm_next_event = || {
        let request = stub.next_request();
        let event = request.json();
        request.respond(200, &json!({}));
        event
    };
    let run_ended_event = confirm_next_event();
    assert_eq!(
        (&run_ended_event["type"], &run_ended_event["data"]["trigger"]),
        (&json!("belfry.run.ended"), &trigger["id"])
    );

    let message_id = wait_until("the message is in the inbox", Duration::from_secs(60), || {
        node.get("/v1/inbox/ann")["data"][0]["id"].as_str().map(str::to_owned)
    });
    let (status, _) =
        node.call("PUT", "/v1/inbox/ann/state", None, Some(&json!({"ids": [message_id], "state": "read"})));
    assert_eq!(status, 200);
    let seen_event =
        std::iter::repeat_with(confirm_next_event).find(|event| event["id"] != run_ended_event["id"]).unwrap();
    assert_eq!(
        (&seen_event["type"], &seen_event["data"]["workflow"]["run"]),
        (&json!("belfry.delivery.seen"), &run_ended_event["subject"])
    );
    assert_documented("run_event", &run_ended_event);
    assert_documented("delivery_event", &seen_event);
}
