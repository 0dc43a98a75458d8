//! End-to-end alerting tests with complete servers.

use std::time::Duration;

use belfry_test_support::http_stub::HttpStub;
use belfry_test_support::ports::closed_address;
use belfry_test_support::postgres::PostgresServer;
use belfry_test_support::programs::{python, stdout_of};
use belfry_test_support::redis::RedisServer;
use belfry_test_support::smtp_stub::{SmtpScript, SmtpStub};
use belfry_test_support::wait::wait_until;
use rustix::process::Signal;
use serde_json::{Value, json};
use tokio::runtime::Runtime;

use super::{SIGNING_KEY, email_request};
use crate::server::LiveServer;

pub(super) const FAST_ALERTS_CONFIG: &str =
    "[alerts]\nname = 'Shop'\ninterval = '100ms'\nafter = '0s'\nmax_unknown_age = '0s'\n";
const TIMEOUT: Duration = Duration::from_secs(60);

pub(super) fn webhook_target_config(stub: &HttpStub) -> String {
    format!(
        "[alerts.to.pager]\nprovider = 'hooks'\naddress = '{}'\n[providers.hooks]\nkind = 'webhook'\nallow_http = true\n\
         allow_networks = ['127.0.0.1/32']\nkeys_file = '{{dir}}/key'\n",
        stub.url
    )
}

pub(super) fn start_nodes<const N: usize>(redis: &RedisServer, config: &str) -> [LiveServer; N] {
    let store_config = redis.store_config();
    let write_key = |dir: &tempfile::TempDir| std::fs::write(dir.path().join("key"), SIGNING_KEY).unwrap();
    [(); N].map(|()| LiveServer::start_with(Runtime::new().unwrap(), Some(&store_config), config, write_key))
}

/// Receives the next alert, asserts its state and kind, and returns its `data`.
#[track_caller]
pub(super) fn expect_alert(stub: &HttpStub, state: &str, kind: &str) -> Value {
    let request = stub.next_request();
    let body = request.json();
    request.respond(200, &json!({}));
    assert_eq!(json!([body["type"], body["data"]["kind"]]), json!([format!("alert.{state}"), kind]), "{body}");
    body["data"].clone()
}

fn verify_signature(headers: &http::HeaderMap, body: &str) {
    let script = "import json, sys; from standardwebhooks import Webhook\n\
                Webhook(sys.argv[1]).verify(sys.argv[2], json.loads(sys.argv[3]))";
    let header_names = ["webhook-id", "webhook-timestamp", "webhook-signature"];
    let headers = Value::from_iter(header_names.map(|name| (name, headers[name].to_str().unwrap())));
    stdout_of(python(script).args([SIGNING_KEY, body, &headers.to_string()]));
}

/// Creates a delivery whose outcome stays unknown and returns its id.
fn create_unknown_delivery(server: &LiveServer) -> String {
    let id = server.send("lost", &email_request("marketing", "ada+sim-unknown@example.com"));
    server.wait_for_deliveries(&id, "the outcome is unknown", |notification| notification["state"] == "unknown")["deliveries"][0]["id"].as_str().unwrap().into()
}

#[test]
fn slow_three_nodes_alert_once_when_a_mail_server_fails_and_once_when_it_recovers() {
    let (runtime, redis) = (Runtime::new().unwrap(), RedisServer::start_default());
    let stub = HttpStub::start(&runtime);
    let config = |url: &str| {
        format!(
            "{FAST_ALERTS_CONFIG}mute = ['store_away']\n{}[channels.email]\nproviders = ['main']\n[providers.main]\nkind = 'smtp'\n\
             url = '{url}'\nfrom = 'shop@example.com'\n",
            webhook_target_config(&stub)
        )
    };
    let nodes = start_nodes::<3>(&redis, &config(&format!("smtp://{}", closed_address())));
    for index in 0..60 {
        nodes[index % 3].send(&index.to_string(), &email_request("receipt", "ada@example.com"));
    }
    let first_request = stub.next_request();
    let first_id_and_body = (first_request.headers["webhook-id"].clone(), first_request.body.clone());
    first_request.respond(503, &json!({}));
    let retry = stub.next_request();
    assert_eq!((retry.headers["webhook-id"].clone(), retry.body.clone()), first_id_and_body, "the same message");
    let (alert, headers) = (retry.json()["data"].take(), retry.headers.clone());
    retry.respond(200, &json!({}));
    verify_signature(&headers, &first_id_and_body.1);
    let fields = json!(["installation", "kind", "about", "severity", "runbook"].map(|name| &alert[name]));
    assert_eq!(fields, json!(["Shop", "circuit_open", "main", "critical", "docs/runbooks.md#circuit_open"]));

    let relay = runtime.block_on(SmtpStub::start(SmtpScript::default()));
    nodes.iter().for_each(|node| node.reload(&config(&relay.url())));
    assert_eq!(expect_alert(&stub, "resolved", "circuit_open")["incident"], alert["incident"]);
    stub.assert_no_requests();
}

#[test]
fn slow_one_of_three_nodes_alerts_during_a_store_outage_and_again_on_recovery() {
    let (runtime, redis) = (Runtime::new().unwrap(), RedisServer::start_default());
    let stub = HttpStub::start(&runtime);
    // Nodes are ranked to decide which one alerts. `after = '2s'` keeps a check that fails before a node is ranked from
    // counting as an outage.
    let nodes = start_nodes::<3>(
        &redis,
        &format!("{}{}", FAST_ALERTS_CONFIG.replace("after = '0s'", "after = '2s'"), webhook_target_config(&stub)),
    );
    create_unknown_delivery(&nodes[0]);
    // By the time this alert arrives, every node has run its check many times.
    expect_alert(&stub, "firing", "unknown_outcomes");
    redis.signal(Signal::STOP);
    let alert = expect_alert(&stub, "firing", "store_away");
    redis.signal(Signal::CONT);
    assert_eq!(expect_alert(&stub, "resolved", "store_away")["incident"], alert["incident"]);
    stub.assert_no_requests();
}

#[test]
fn slow_old_unknown_outcome_alerts_by_chat_and_email_while_paused_and_not_again_after_a_restart() {
    let runtime = Runtime::new().unwrap();
    let (chat_stub, relay) = (HttpStub::start(&runtime), runtime.block_on(SmtpStub::start(SmtpScript::default())));
    let mut server =
        LiveServer::start_persistent(Runtime::new().unwrap(), "", &[("chat", &format!("{}/s3cret", chat_stub.url))]);
    let delivery_id = create_unknown_delivery(&server);
    server.post("/v1/pauses", "pause", &json!({"what": "all", "forced": true}));
    let config = format!(
        "{FAST_ALERTS_CONFIG}mute = ['store_away']\nto.room = {{ provider = 'chats', address_file = '{{dir}}/chat' }}\n\
         to.ops = {{ provider = 'other', address = 'ops@example.com' }}\n\
         [providers.chats]\nkind = 'chat'\norigins.slack = ['{}']\n\
         [providers.other]\nkind = 'smtp'\nurl = '{}'\nfrom = 'belfry@example.com'\n",
        chat_stub.url,
        relay.url()
    );
    server.reload(&config);
    let next_chat_text = || {
        let request = chat_stub.next_request();
        let text = request.json()["text"].as_str().unwrap().to_owned();
        request.respond_with(200, &[], "ok");
        text
    };
    let text = next_chat_text();
    assert!(text.starts_with("[Shop] warning: unknown_outcomes\nDeliveries with an unknown outcome: 1;"), "{text}");
    assert!(text.ends_with("docs/runbooks.md#unknown_outcomes") && !text.contains("example.com"), "{text}");
    wait_until("both are sent", TIMEOUT, || server.metrics().contains("alerts_total{result=\"sent\"} 2").then_some(()));

    server.restart(&config);
    let resolution = json!({"to": "delivered", "why": "She has it."});
    server.post(&format!("/v1/deliveries/{delivery_id}/resolve"), "resolve", &resolution);
    assert!(next_chat_text().starts_with("[Shop] resolved: unknown_outcomes\nResolved after "));
    let subjects: Vec<_> =
        runtime.block_on(relay.wait_for_messages(2)).iter().filter_map(|email| email.header("Subject")).collect();
    assert_eq!(subjects, ["[Shop] warning: unknown_outcomes", "[Shop] resolved: unknown_outcomes"]);
}

#[test]
fn pending_stream_entries_that_were_trimmed_before_the_node_started_raise_an_alert() {
    let redis = RedisServer::start_default();
    redis.query::<()>(&["XADD", "in", "*", "data", "{}"]);
    redis.query::<()>(&["XGROUP", "CREATE", "in", "belfry", "0"]);
    redis.query::<()>(&["XREADGROUP", "GROUP", "belfry", "dead", "STREAMS", "in", ">"]);
    redis.query::<()>(&["XTRIM", "in", "MAXLEN", "0"]);
    let runtime = Runtime::new().unwrap();
    let stub = HttpStub::start(&runtime);
    let config = format!(
        "{FAST_ALERTS_CONFIG}mute = ['store_away', 'flow_troubled']\n{}[transports.t]\nurl = '{}'\n\
         [sources.s]\ntransport = 't'\nfrom = 'in'\n\
         [routes.r]\ntype = 'joined'\nclass = 'receipt'\ntemplate = 'welcome'\nto.email = '/data/email'\n",
        webhook_target_config(&stub),
        redis.url()
    );
    let _nodes = start_nodes::<1>(&redis, &config);
    assert_eq!(expect_alert(&stub, "firing", "events_lost")["about"], "source s");
}

#[test]
fn slow_a_stopped_postgres_raises_an_alert_until_it_is_back() {
    let runtime = Runtime::new().unwrap();
    let pager = HttpStub::start(&runtime);
    let redis = RedisServer::start_default();
    let mut postgres = PostgresServer::start();
    let history = format!("[history]\nurl = '{}'\nrecords = true\n", postgres.url());
    // A slow start would raise an alert of its own.
    let config = format!("{FAST_ALERTS_CONFIG}mute = ['store_away']\n{}{history}", webhook_target_config(&pager));
    let [_node] = start_nodes(&redis, &config);
    postgres.stop();
    expect_alert(&pager, "firing", "history_down");
    postgres.restart();
    expect_alert(&pager, "resolved", "history_down");
}
