//! Commands used by support staff: finding, inspecting, cancelling and resolving notifications.

use std::path::Path;
use std::time::{Duration, Instant};

use serde_json::Value;

use super::run;
use super::server_process::ServerProcess;

fn run_json(dir: &Path, args: &[&str]) -> Value {
    let output = run(dir, &[args, &["--output", "json"]].concat(), &[]);
    assert_eq!(output.code, 0, "{args:?}: {output:?}");
    assert_eq!(output.stdout.lines().count(), 1, "JSON output is a single line: {output:?}");
    serde_json::from_str(&output.stdout).unwrap()
}

fn send_args<'a>(to: &'a str, extra_args: &[&'a str]) -> Vec<&'a str> {
    [&["send", "--class", "receipt", "--to", to, "--subject", "Hello", "--text", "It works."][..], extra_args].concat()
}

fn notification_id(send_response: &Value) -> String {
    send_response["notification"]["id"].as_str().unwrap().to_owned()
}

const FAR_FUTURE: &str = "2099-01-01T00:00:00Z";

/// Returns a send time within the API's 90-day limit, but late enough that nothing is sent during the test.
fn future_send_time() -> String {
    (jiff::Timestamp::now() + jiff::SignedDuration::from_hours(48)).to_string()
}

#[test]
fn find_filters_by_address_reference_and_group_and_pages_by_cursor() {
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    let _server = ServerProcess::start(dir, &["--port", "0"], &[]);
    let ann_id =
        notification_id(&run_json(dir, &send_args("ann@example.com", &["--reference", "crm-7", "--group", "mail"])));
    let bob_id = notification_id(&run_json(dir, &send_args("bob@example.com", &["--group", "mail"])));
    let find_ids = |args: &[&str]| {
        let page = run_json(dir, &[&["find"], args].concat());
        let ids =
            page["data"].as_array().unwrap().iter().map(|notification| notification["id"].as_str().unwrap().to_owned());
        ids.collect::<Vec<_>>()
    };
    assert_eq!(find_ids(&["--to", "ann@example.com"]), std::slice::from_ref(&ann_id));
    assert_eq!(find_ids(&["--reference", "crm-7"]), std::slice::from_ref(&ann_id));
    assert_eq!(find_ids(&["--group", "mail"]), [bob_id.clone(), ann_id.clone()]);
    assert!(find_ids(&["--group", "mail", "--class", "code"]).is_empty());

    let first_page = run(dir, &["find", "--group", "mail", "--limit", "1"], &[]);
    assert!(
        first_page.stdout.contains(&bob_id)
            && !first_page.stdout.contains(&ann_id)
            && first_page.stdout.contains("b…@example.com"),
        "{first_page:?}"
    );
    let cursor = first_page.stdout.split("--cursor ").nth(1).unwrap().trim();
    assert_eq!(find_ids(&["--group", "mail", "--limit", "1", "--cursor", cursor]), [ann_id]);
    assert_eq!(run(dir, &["find", "--reference", "crm-8"], &[]).stdout, "no notifications found\n");
    let invalid_state_output = run(dir, &["find", "--state", "lost"], &[]);
    assert!(
        invalid_state_output.code == 2
            && invalid_state_output.stderr.contains("--state: must be one of scheduled, queued"),
        "{invalid_state_output:?}"
    );
}

#[test]
fn a_recipient_is_found_by_name_and_a_push_is_sent_from_flags() {
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    let _server = ServerProcess::start(dir, &["--port", "0"], &[]);
    let token = "740f4707bebcf74f9b7c25d48e3358945f6aa01da5ddb387462c7eaf61bb78ad";
    std::fs::write(dir.join("token.txt"), format!("{token}\n")).unwrap();
    let push_args = [
        "send",
        "--class",
        "transactional",
        "--recipient",
        "user-42",
        "--device",
        "apns",
        "--token-file",
        "token.txt",
        "--app",
        "com.example.app",
        "--channel",
        "push",
        "--title",
        "Shipped",
        "--body",
        "Order 42",
        "--link",
        "shop://orders/42",
        "--push",
        r#"{"badge":3}"#,
    ];
    let sent_id = notification_id(&run_json(dir, &push_args));
    run_json(dir, &send_args("ann@example.com", &[]));
    let page = run_json(dir, &["find", "--recipient", "user-42"]);
    assert_eq!((page["data"].as_array().unwrap().len(), page["data"][0]["id"].as_str()), (1, Some(sent_id.as_str())));
    let status = run_json(dir, &["status", &sent_id]);
    assert_eq!(status["deliveries"][0]["device"], serde_json::json!({"app": "com.example.app"}));
    let explain_output = run(dir, &["explain", &sent_id], &[]);
    assert!(
        explain_output.stdout.contains(" for user-42.")
            && explain_output.stdout.contains("apns to …78ad (com.example.app)"),
        "{explain_output:?}"
    );
    for output in
        [explain_output, run(dir, &["find", "--recipient", "user-42"], &[]), run(dir, &["status", &sent_id], &[])]
    {
        assert!(output.code == 0 && !output.stdout.contains(&token[..8]), "{output:?}");
    }
    let empty_token_output = run(dir, &[&push_args[..8], &["-", "--channel", "push", "--title", "T"]].concat(), &[]);
    assert!(
        empty_token_output.code == 2 && empty_token_output.stderr.contains("--token-file: - is empty"),
        "{empty_token_output:?}"
    );
}

#[test]
fn cancel_requires_an_id_or_a_filter() {
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    let _server = ServerProcess::start(dir, &["--port", "0"], &[]);
    let send_at = future_send_time();
    let schedule_email =
        |to: &str| notification_id(&run_json(dir, &send_args(to, &["--group", "launch", "--send-at", &send_at])));
    let (first_id, _second_id, _third_id) =
        (schedule_email("a@example.com"), schedule_email("b@example.com"), schedule_email("c@example.com"));
    let cancel_by_id_output = run(dir, &["cancel", &first_id, "--reason", "wrong price"], &[]);
    assert!(
        cancel_by_id_output.code == 0 && cancel_by_id_output.stdout.contains("1 notification: 1 delivery cancelled"),
        "{cancel_by_id_output:?}"
    );
    assert_eq!(run_json(dir, &["status", &first_id])["state"], "cancelled");

    let dry_run = run(dir, &["cancel", "--group", "launch", "--dry-run"], &[]);
    assert!(
        dry_run.stdout.contains("3 notifications: 2 deliveries would be cancelled, 1 already cancelled"),
        "{dry_run:?}"
    );
    let group_cancellation = run_json(dir, &["cancel", "--group", "launch", "--reason", "wrong price"]);
    assert_eq!(
        (&group_cancellation["notifications"], &group_cancellation["cancelled"]),
        (&3.into(), &3.into()),
        "{group_cancellation}"
    );

    let unfiltered_output = run(dir, &["cancel"], &[]);
    assert!(unfiltered_output.code == 2 && unfiltered_output.stderr.contains("or a filter"), "{unfiltered_output:?}");
    assert_eq!(run(dir, &["cancel", &first_id, "--group", "launch"], &[]).code, 2);
}

#[test]
fn send_with_wait_prints_the_final_state() {
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    let _server = ServerProcess::start(dir, &["--port", "0"], &[]);
    let send_response = run_json(dir, &send_args("ann@example.com", &["--wait"]));
    assert_eq!(send_response["notification"]["state"], "accepted", "{send_response}");
    let bounce_output = run(dir, &send_args("ann+sim-bounced@example.com", &["--wait", "20"]), &[]);
    assert!(bounce_output.stdout.contains("outbox"), "the provider is shown: {bounce_output:?}");
}

#[test]
fn an_operator_action_on_a_delivery_applies_once() {
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    let _server = ServerProcess::start(dir, &["--port", "0"], &[]);
    let send_response = run_json(dir, &send_args("ann@example.com", &["--wait"]));
    let parent_notification_id = notification_id(&send_response);
    let delivery_id = send_response["notification"]["deliveries"][0]["id"].as_str().unwrap();

    for command in ["status", "explain"] {
        let lookup_output = run(dir, &[command, delivery_id], &[]);
        assert!(lookup_output.code == 0 && lookup_output.stdout.contains(&parent_notification_id), "{lookup_output:?}");
    }
    let redrive_output = run(dir, &["redrive", delivery_id], &[]);
    assert!(
        redrive_output.code == 1 && redrive_output.stderr.contains("409"),
        "an accepted delivery cannot be redriven: {redrive_output:?}"
    );
    assert!(
        !redrive_output.stderr.contains("retry safely"),
        "no retry hint, because a retry would also be rejected: {redrive_output:?}"
    );

    let unconfirmed_output = run(dir, &["send-again", delivery_id], &[]);
    assert!(
        unconfirmed_output.code == 2
            && unconfirmed_output.stderr.contains("send 2")
            && unconfirmed_output.stderr.contains("Add --yes"),
        "{unconfirmed_output:?}"
    );
    let confirmed_output = run(dir, &["send-again", delivery_id, "--yes"], &[]);
    assert!(confirmed_output.code == 0 && confirmed_output.stdout.contains("send 2"), "{confirmed_output:?}");
    let retry_flags = confirmed_output.stderr.split("retry safely with ").nth(1).unwrap().trim().trim_end_matches(')');
    let retry_args: Vec<&str> =
        ["send-again", delivery_id, "--yes"].into_iter().chain(retry_flags.split(' ')).collect();
    let replay_response = run_json(dir, &retry_args);
    assert_eq!(
        (&replay_response["replayed"], &replay_response["delivery"]["send"]),
        (&Value::Bool(true), &2.into()),
        "{replay_response}"
    );

    let deadline = Instant::now() + Duration::from_secs(30);
    while run_json(dir, &["status", delivery_id])["deliveries"][0]["state"] != "accepted" {
        assert!(Instant::now() < deadline);
    }
    assert_eq!(
        run(dir, &["resolve", delivery_id, "--to", "failed"], &[]).code,
        1,
        "only an unknown outcome can be resolved"
    );
    assert_eq!(run(dir, &["redrive", &parent_notification_id], &[]).code, 2);
}

#[test]
fn errors_are_problem_objects_in_json_and_name_flags_in_text() {
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    let _server = ServerProcess::start(dir, &["--port", "0"], &[]);
    let bad_args = ["send", "--class", "receipt", "--phone", "1", "--send-at", FAR_FUTURE];
    let json_output = run(dir, &[&bad_args[..], &["--output", "json"]].concat(), &[]);
    let problem: Value = serde_json::from_str(&json_output.stdout).unwrap_or_else(|_| panic!("{json_output:?}"));
    assert_eq!((&problem["code"], &problem["exit"], json_output.code), (&"invalid".into(), &2.into(), 2), "{problem}");

    let text_output = run(dir, &bad_args, &[]);
    for line in ["\n  --phone: ", "\n  --send-at: ", "\n  must have template or content"] {
        assert!(text_output.stderr.contains(line), "{line:?} in {text_output:?}");
    }
    assert!(
        !text_output.stderr.contains("Idempotency-Key"),
        "no retry hint, because a retry would also be rejected: {text_output:?}"
    );
    let send_output = run(dir, &send_args("ann@example.com", &[]), &[]);
    assert!(send_output.stderr.contains("retry safely with --key"), "{send_output:?}");

    let usage_error_output = run(dir, &["status", "order-42", "--output", "json"], &[]);
    let problem: Value = serde_json::from_str(&usage_error_output.stdout).unwrap();
    assert_eq!((&problem["code"], &problem["exit"]), (&"usage".into(), &2.into()), "{problem}");
    let config_error_output = run(dir, &["find", "--output", "json"], &[("BELFRY__HTTP__LISTNE", "x")]);
    let problem: Value = serde_json::from_str(&config_error_output.stdout).unwrap();
    assert_eq!((&problem["code"], &problem["errors"][0]["key"]), (&"configuration".into(), &"http.listne".into()));
}
