//! Cross-checks the FCM simulator with Google's own client. The client's requests must pass, and it must interpret
//! every response as Belfry does.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use belfry_domain::Outcome;
use belfry_test_support::fcm_sim::{FcmAction, FcmSim, START_TIME_SECS};
use belfry_test_support::programs::python;
use serde_json::{Value, json};

use super::{FcmFixture, push_to};

/// Python script that sends to each given token and prints the results.
const SCRIPT: &str = r#"
import json, os, sys
import firebase_admin
from firebase_admin import credentials, exceptions, messaging

plan = json.load(sys.stdin)
messaging._MessagingService.FCM_URL = plan["url"] + "/v1/projects/{0}/messages:send"
firebase_admin.initialize_app(credentials.Certificate(json.loads(plan["key"])))
results = {}
for token in plan["tokens"]:
    message = messaging.Message(
        token=token,
        notification=messaging.Notification(title="你好", body="a"),
        data={"order": "42"},
        android=messaging.AndroidConfig(priority="high", ttl=3600, collapse_key="k",
            notification=messaging.AndroidNotification(tag="t", notification_count=3, priority="high")),
        apns=messaging.APNSConfig(headers={"apns-priority": "10"},
            payload=messaging.APNSPayload(aps=messaging.Aps(badge=3))),
        webpush=messaging.WebpushConfig(headers={"TTL": "15"},
            notification=messaging.WebpushNotification(title="T")),
        fcm_options=messaging.FCMOptions(analytics_label="label"))
    try:
        results[token] = messaging.send(message)
    except exceptions.FirebaseError as error:
        results[token] = type(error).__name__
print(json.dumps(results))
"#;

fn run_script(script_input: &Value, ca_path: &std::path::Path) -> Value {
    let stdin = tempfile::tempfile().unwrap();
    std::io::Write::write_all(&mut &stdin, script_input.to_string().as_bytes()).unwrap();
    std::io::Seek::rewind(&mut &stdin).unwrap();
    let output = python(SCRIPT).env("REQUESTS_CA_BUNDLE", ca_path).stdin(stdin).output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    serde_json::from_slice(&output.stdout).unwrap()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn googles_own_client_interprets_the_simulator_as_belfry_does() {
    let sim = FcmSim::start().await;
    // Google's client uses the system clock.
    let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap();
    sim.advance_clock(now - Duration::from_secs(START_TIME_SECS.unsigned_abs()));
    let fixture = FcmFixture::with_sim(sim, |_| {});
    fixture.clock.step_wall_clock(i64::try_from(now.as_secs()).unwrap() - START_TIME_SECS);
    fixture.sim.register_device("good");
    let rows = [
        ("invalid", 400, "INVALID_ARGUMENT", "INVALID_ARGUMENT", "InvalidArgumentError"),
        ("gone", 404, "NOT_FOUND", "UNREGISTERED", "UnregisteredError"),
        ("others", 403, "PERMISSION_DENIED", "SENDER_ID_MISMATCH", "SenderIdMismatchError"),
        ("quota", 429, "RESOURCE_EXHAUSTED", "QUOTA_EXCEEDED", "QuotaExceededError"),
        ("apple", 401, "UNAUTHENTICATED", "THIRD_PARTY_AUTH_ERROR", "ThirdPartyAuthError"),
    ];
    for (token, status, status_name, code, _) in rows {
        // On any 401, including one caused by Apple, the client fetches a new access token and retries.
        let action = FcmAction::error(status, status_name, Some(code), Vec::new());
        fixture.sim.script_sends(token, std::iter::repeat_n(action, 8));
    }
    let folder = tempfile::tempdir().unwrap();
    let ca_path = folder.path().join("ca.pem");
    std::fs::write(&ca_path, &fixture.sim.ca_pem).unwrap();
    let tokens: Vec<&str> = rows.iter().map(|row| row.0).chain(["good"]).collect();
    let script_input = json!({"url": fixture.sim.url(), "key": fixture.sim.key_file(), "tokens": tokens});
    let results = tokio::task::spawn_blocking(move || run_script(&script_input, &ca_path)).await.unwrap();
    for (token, .., error) in rows {
        assert_eq!(results[token], error);
    }
    assert_eq!(results["good"], "projects/shop-1/messages/0:1%31bd1c96");
    let accepted_pushes = fixture.sim.with_log(|log| log.accepted_messages.clone());
    assert!(
        accepted_pushes.len() == 1 && accepted_pushes[0].message["notification"]["title"] == "你好",
        "{accepted_pushes:?}"
    );
    // Belfry's message to the same device has everything that Google's client needs, plus its own id.
    let outcome = fixture.send(&push_to("good", "a")).await;
    assert!(matches!(outcome, Outcome::Accepted { .. }), "{outcome:?}");
}
