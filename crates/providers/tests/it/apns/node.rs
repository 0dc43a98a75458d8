//! Cross-checks the APNs simulator with an independent client, node-apn from npm. The client's requests must pass, and
//! it must interpret every response as Belfry does.

use std::collections::HashMap;
use std::path::Path;
use std::process::Command;
use std::time::{SystemTime, UNIX_EPOCH};

use belfry_test_support::apns_sim::ApnsAction;
use serde_json::{Value, json};

use super::*;

/// Runs node-apn and returns its result for each push: the devices it was sent to and those that failed.
async fn run_node_apn(fixture: &ApnsFixture, key: &SimKey, pushes: &[Value]) -> Vec<Value> {
    let token = json!({"key": key.pem, "keyId": key.id, "teamId": key.team_id});
    let script_input =
        json!({"url": fixture.sim.url(), "ca": fixture.sim.tls().ca_pem, "token": token, "pushes": pushes});
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("plan.json");
    std::fs::write(&file, script_input.to_string()).unwrap();
    let script = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/it/apns/node.cjs");
    let mut node = Command::new("node");
    node.arg(script).arg(&file).env("NODE_PATH", std::env::var("BELFRY_TEST_NODE_MODULES").unwrap_or_default());
    let output = tokio::task::spawn_blocking(move || node.output()).await.unwrap().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    serde_json::from_slice(&output.stdout).unwrap()
}

/// Creates a fixture whose simulator and provider clocks match the system clock, which node-apn uses.
async fn fixture_at_system_time() -> ApnsFixture {
    let fixture = ApnsFixture::new().await;
    let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap();
    fixture.advance_clocks(now - Duration::from_secs(START_TIME_SECS.unsigned_abs()));
    fixture
}

fn apns_id(index: usize) -> String {
    format!("00000000-0000-4000-8000-{index:012x}")
}

fn alert_json() -> Value {
    json!({"title": "您的订单已发货 🎉", "body": "It is on its way."})
}

/// Returns a push that uses every option.
fn push_with_every_option(index: usize, tokens: &[String]) -> Value {
    let notification = json!({"topic": TOPIC, "pushType": "alert", "priority": 5, "expiry": 1_900_000_000_u32,
        "id": apns_id(index), "collapseId": format!("order-{index}"), "payload": {"order": index},
        "alert": alert_json(), "badge": 3, "sound": "default"});
    json!({"notification": notification, "tokens": tokens})
}

/// Returns the headers that the simulator should receive for a [`push_with_every_option`].
fn expected_headers(index: usize) -> HashMap<String, String> {
    let (id, collapse_id) = (apns_id(index), format!("order-{index}"));
    [
        ("apns-topic", TOPIC),
        ("apns-push-type", "alert"),
        ("apns-priority", "5"),
        ("apns-expiration", "1900000000"),
        ("apns-id", &id),
        ("apns-collapse-id", &collapse_id),
    ]
    .map(|(name, value)| (name.to_owned(), value.to_owned()))
    .into()
}

/// Returns node-apn's result entry for a rejected push.
fn failure_entry(token: &str, status: u16, response: Value) -> Value {
    json!({"device": token, "apns-id": apns_id(0), "status": status, "response": response})
}

#[tokio::test]
async fn the_simulator_accepts_requests_from_an_independent_client() {
    let fixture = fixture_at_system_time().await;
    let tokens = [1, 2, 3].map(device_token);
    let pushes: Vec<Value> = (0..20).map(|index| push_with_every_option(index, &tokens)).collect();
    let results = run_node_apn(&fixture, &fixture.key, &pushes).await;
    for (index, result) in results.iter().enumerate() {
        let sent = tokens.each_ref().map(|token| json!({"device": token, "apns-id": apns_id(index)}));
        assert_eq!(*result, json!({"sent": sent, "failed": []}));
    }
    assert_eq!(
        (fixture.sim.rejections(), fixture.sim.connection_count(), fixture.sim.provider_token_count()),
        (vec![], 1, 1)
    );
    let mut accepted_pushes = fixture.sim.accepted_pushes();
    accepted_pushes.sort_by_key(|request| (request.header("apns-id").to_owned(), request.token.clone()));
    let expected = (0..20).flat_map(|index| tokens.iter().map(move |token| (index, token)));
    assert_eq!(accepted_pushes.len(), 60);
    for (request, (index, token)) in accepted_pushes.iter_mut().zip(expected) {
        assert!(request.headers.remove("authorization").unwrap().starts_with("bearer "));
        assert_eq!((&request.token, &request.headers), (token, &expected_headers(index)));
        let aps = json!({"alert": alert_json(), "badge": 3, "sound": "default"});
        assert_eq!(serde_json::from_slice::<Value>(&request.body).unwrap(), json!({"order": index, "aps": aps}));
    }
    // Belfry sends every header that node-apn sends. Advance the clocks first: Apple allows a team a new provider token
    // only after 20 minutes.
    fixture.advance_clocks(Duration::from_secs(1200));
    assert!(is_accepted(&send(&fixture.provider(), &push_to("ours", &device_token(1))).await));
    let belfry_request = fixture.sim.accepted_pushes().pop().unwrap();
    assert!(expected_headers(0).keys().all(|name| belfry_request.headers.contains_key(name)), "{belfry_request:?}");
}

#[tokio::test]
async fn an_independent_client_understands_the_simulators_rejections() {
    let fixture = fixture_at_system_time().await;
    let tokens = [1, 2, 3, 4].map(device_token);
    let gone_at = 1_700_000_000_123_i64;
    fixture.sim.script_token(&tokens[0], ApnsAction::rejection(400, "BadDeviceToken"));
    fixture.sim.script_token(&tokens[1], ApnsAction::gone("Unregistered", gone_at));
    fixture.sim.script_token(&tokens[2], ApnsAction::throttled("TooManyRequests", "7"));
    let pushes = [push_with_every_option(0, &tokens)];
    let expected = json!({
        "sent": [{"device": tokens[3], "apns-id": apns_id(0)}],
        "failed": [
            failure_entry(&tokens[0], 400, json!({"reason": "BadDeviceToken"})),
            failure_entry(&tokens[1], 410, json!({"reason": "Unregistered", "timestamp": gone_at})),
            failure_entry(&tokens[2], 429, json!({"reason": "TooManyRequests"})),
        ],
    });
    assert_eq!(run_node_apn(&fixture, &fixture.key, &pushes).await, [expected]);
    assert_eq!((fixture.sim.rejections(), fixture.sim.requests().len(), fixture.sim.accepted_count()), (vec![], 4, 1));
    // A different key with the same team id and key id.
    let wrong_key = SimKey::new(TEAM_ID, KEY_ID);
    let expected = json!({
        "sent": [],
        "failed": tokens.each_ref().map(|token| failure_entry(token, 403, json!({"reason": "InvalidProviderToken"}))),
    });
    assert_eq!(run_node_apn(&fixture, &wrong_key, &pushes).await, [expected]);
    assert_eq!((fixture.sim.rejections(), fixture.sim.accepted_count()), (vec![(403, "InvalidProviderToken"); 4], 1));
}
