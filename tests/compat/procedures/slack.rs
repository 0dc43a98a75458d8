//! A Slack connection, its revocation event, messages and OAuth states, across a key rotation, a restore, a crash and time.

use std::fs;

use belfry_test_support::api_stub::{ApiReply, ApiStub};
use serde_json::json;

use super::{NEW_KEY, OLD_KEY, has_logged, open, set_keys};
use crate::api::{Api, BOOTSTRAP_KEY, expect_str};
use crate::installation::{Installation, Store};
use crate::wait::wait_for;

const CONNECTION: &str = "/v1/brands/default/connections/slack";

fn send(api: &Api, key: &str) -> String {
    let request = json!({"class": "receipt", "to": {"chat": "slack:C1"}, "channels": ["chat"], "collapse": "k",
        "content": {"text": key}});
    format!(
        "/v1/notifications/{}",
        expect_str(&api.with_idempotency_key(key).call("POST /v1/notifications", request)["id"])
    )
}

fn ok() -> ApiReply {
    let body = json!({"ok": true, "team": "A", "team_id": "T1", "channel": "C1", "ts": "1.1", "messages": []});
    ApiReply::json(200, &body).with_header("x-oauth-scopes", "chat:write,channels:history")
}

fn open_with_slack(store: Store, slack: &ApiStub) -> Installation {
    let installation = open(store);
    let provider = format!("kind = 'slack_app'\nurl = '{}'\nclient_id = '1'\nclient_secret_file = 'slack'", slack.url);
    installation.append_config(&format!("[channels.chat]\nproviders = ['slack']\n[providers.slack]\n{provider}"));
    fs::write(installation.path("slack"), "secret").unwrap();
    installation
}

fn output_of(installation: &Installation, api: &Api, command: &str) -> String {
    let output =
        installation.command(command).env("BELFRY_SERVER", &api.url).env("BELFRY_API_KEY", BOOTSTRAP_KEY).output();
    String::from_utf8(output.unwrap().stdout).unwrap()
}

fn wait_for_requests(stub: &ApiStub, count: usize) {
    wait_for("requests", || (stub.requests().len() == count).then_some(()).ok_or_else(|| format!("not {count}")));
}

#[test]
fn a_post_whose_lease_is_lost_waits_an_hour_for_a_lookup_and_is_then_flagged() {
    let waits = vec![ApiReply::text(429, ""); 5];
    let failures = vec![ApiReply::json(200, &json!({"ok": false, "error": "service_unavailable"})); 3];
    let slack = ApiStub::start([vec![ok(), ApiReply::Stall], waits, failures, vec![ok()]].concat());
    let mut installation = open_with_slack(Store::Sqlite, &slack);
    installation.append_config("[classes.receipt]\nretry.base = '10ms'");
    let api = installation.start("2026-01-15T20:00:00Z");
    api.call(&format!("PUT {CONNECTION}"), json!({"token": "xoxb-1"}));
    let path = send(&api, "1");
    wait_for_requests(&slack, 2);
    installation.kill_server();
    for lookup in 1..=6 {
        let api = installation.start(&format!("2026-01-15T20:{:02}:00Z", 9 * lookup));
        wait_for_requests(&slack, 2 + lookup);
        api.wait_for_value(&path, "/state", "deferred");
        installation.stop();
    }
    // It searches once more for its own message, and once for its collapse key.
    let api = installation.start("2026-01-15T21:10:00Z");
    api.wait_for_value(&path, "/state", "accepted");
    assert!(api.get(&path).to_string().contains("two copies"));
    assert_eq!(slack.requests().iter().filter(|request| request.request_line.ends_with("postMessage")).count(), 2);
}

#[test]
fn a_connection_outlives_every_procedure_and_the_rest_expires() {
    let ok = ok();
    let refusal = ApiReply::json(200, &json!({"ok": false, "error": "invalid_auth"}));
    let slack =
        ApiStub::start([ok.clone(), ok.clone(), refusal, ok.clone(), ok.clone(), ok.clone(), ApiReply::Disconnect, ok]);
    let mut installation = open_with_slack(Store::Redis, &slack);
    let [failing_sink, sink] = [503, 200].map(|status| ApiStub::start([ApiReply::text(status, "")]));
    fs::write(installation.path("sink"), "whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw").unwrap();
    installation.append_config("[sinks.revoked]\ntransport = 'sink'\nevents = ['connection']");
    installation.append_config(&format!("[transports.sink]\nurl = '{}'\ncredentials_file = 'sink'", failing_sink.url));

    let api = installation.start("2026-01-15T20:00:00Z");
    api.call(&format!("PUT {CONNECTION}"), json!({"token": "xoxb-1"}));
    api.wait_for_value(&send(&api, "1"), "/state", "accepted");
    let authorization = api.call(&format!("POST {CONNECTION}/authorize"), json!({}));
    installation.stop();

    set_keys(&installation, &[NEW_KEY, OLD_KEY]);
    let api = installation.start("2026-01-15T20:20:00Z");
    let (_, query) = expect_str(&authorization["url"]).split_once('?').unwrap();
    assert_eq!(api.request(&format!("GET /v1/slack/callback?code=c&{query}")).send().unwrap().status(), 400);
    let held = send(&api, "2");
    api.wait_for_value(&held, "/state", "deferred");
    assert!(output_of(&installation, &api, "status").contains("connect again: default"));
    let report = output_of(&installation, &api, "doctor");
    assert!(
        report.contains(&format!("{} is reachable", slack.url)) && report.contains("connect again: default"),
        "{report}"
    );
    installation.run("store reencrypt", &[0]);
    assert!(has_logged(&installation, "connection_revoked"));
    installation.stop();

    // Slack accepts the token again.
    set_keys(&installation, &[NEW_KEY]);
    let api = installation.start_with("2026-01-15T21:00:00Z", "--after-restore");
    installation.run("restored release --yes", &[0]);
    api.wait_for_value(&held, "/state", "accepted");
    installation.stop();

    let config = fs::read_to_string(installation.path("belfry.toml")).unwrap();
    fs::write(installation.path("belfry.toml"), config.replace(&failing_sink.url, &sink.url)).unwrap();
    let api = installation.start("2026-01-23T21:00:00Z");
    wait_for_requests(&sink, 1);
    let lost = send(&api, "3");
    wait_for_requests(&slack, 8);
    api.wait_for_value(&lost, "/state", "deferred");
    installation.stop();

    installation.start("2026-01-23T21:10:00Z").wait_for_value(&lost, "/state", "accepted");
    assert_eq!(sink.only_request().json()["type"], "belfry.connection.revoked");
    let methods: Vec<_> =
        slack.requests().iter().map(|request| request.request_line.replace("POST /api/", "")).collect();
    assert_eq!(
        methods.join(" "),
        "auth.test chat.postMessage chat.update api.test auth.test chat.update chat.postMessage \
         conversations.history conversations.history conversations.history chat.postMessage"
    );
}

#[test]
fn smoke_a_failed_oauth_logs_its_cause() {
    let slack = ApiStub::start([ApiReply::json(200, &json!({"ok": false, "error": "bad_redirect_uri"}))]);
    let mut installation = open_with_slack(Store::Sqlite, &slack);
    let api = installation.start("2026-01-15T20:00:00Z");
    let authorization = api.call(&format!("POST {CONNECTION}/authorize"), json!({}));
    let (_, query) = expect_str(&authorization["url"]).split_once('?').unwrap();
    assert_eq!(api.request(&format!("GET /v1/slack/callback?code=c&{query}")).send().unwrap().status(), 409);
    installation.stop();
    assert!(has_logged(&installation, "connection_failed"));
    assert!(json!(installation.log()).to_string().contains("Slack answered bad_redirect_uri"));
}
