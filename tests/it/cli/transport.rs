//! How commands connect, retry and read responses, against a mock server.

use std::process::Stdio;

use belfry_test_support::http_stub::HttpStub;
use serde_json::json;
use tokio::runtime::Runtime;

use super::{CommandOutput, belfry_command};

/// Runs `command` while `serve` answers its requests. Asserts that it makes no others, and none through the proxy.
fn run_against_mock(command: &str, serve: impl FnOnce(&HttpStub)) -> CommandOutput {
    let runtime = Runtime::new().unwrap();
    let dir = tempfile::tempdir().unwrap();
    let stub = HttpStub::start(&runtime);
    let proxy = HttpStub::start(&runtime);
    let command = command.replace("ADDRESS", stub.url.trim_start_matches("http://"));
    let env = [("BELFRY_SERVER", stub.url.as_str()), ("BELFRY_API_KEY", ""), ("HTTP_PROXY", &proxy.url)];
    let mut command = belfry_command(dir.path(), &Vec::from_iter(command.split(' ')), &env);
    let process = command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    serve(&stub);
    let output = process.wait_with_output().unwrap();
    stub.assert_no_requests();
    proxy.assert_no_requests();
    output.into()
}

#[test]
fn only_paged_calls_are_retried_and_only_after_a_short_retry_after() {
    for (command, statuses, retry_after, exit_code) in [
        ("topics list", &[503; 6][..], "0", 75),
        ("topics list", &[429, 429, 429, 429, 429, 429, 429, 503, 200], "0", 0),
        ("topics list", &[429], "61", 75),
        ("topics list", &[429], "Sun, 06 Nov 1994 08:49:37 GMT", 75),
        ("topics list", &[502], "0", 75),
        ("send --class code --key k", &[503], "0", 75),
    ] {
        let output = run_against_mock(command, |stub| {
            for status in statuses {
                stub.next_request().respond_with(*status, &[("retry-after", retry_after)], r#"{"data":[]}"#);
            }
        });
        assert_eq!(output.code, exit_code, "{command} {statuses:?}: {output:?}");
        assert_eq!(output.stderr.matches("retrying").count(), usize::from(statuses.len() > 1), "{output:?}");
    }
}

#[test]
fn a_redirect_to_another_region_is_reported_and_not_followed() {
    let output = run_against_mock("topics list", |stub| {
        stub.next_request().respond(421, &json!({"code": "misdirected", "home": stub.url}));
    });
    assert!(output.code == 1 && output.stderr.contains("Run the command again with --server http"), "{output:?}");
}

#[test]
fn the_server_url_may_have_a_path_and_a_password_for_a_proxy() {
    let output = run_against_mock("health --server http://ann:p%40ss@ADDRESS/notify/", |stub| {
        let request = stub.next_request();
        assert_eq!(request.request_line, "GET /notify/readyz");
        assert_eq!(request.headers["authorization"], "Basic YW5uOnBAc3M=");
        request.respond(200, &json!({}));
    });
    assert_eq!(output.stdout, "ready\n");
}

/// The bodies have only the fields that 0.1.0 always sends, so this also fails if a view gains a required field.
#[test]
fn values_that_only_a_newer_server_knows_are_shown() {
    let at = "2030-01-01T00:00:00.000Z";
    let notification = json!({
        "id": "ntf_1", "class": "c", "state": "novel", "created_at": at, "remembered_until": at, "new_field": 1,
        "deliveries": [{"id": "dlv_1", "channel": "novel", "state": "novel", "reason": "R."}],
    });
    let schedule = json!({
        "name": "s", "state": "novel", "cron": "@daily", "time_zone": "UTC", "missed": {"policy": "novel"},
        "notification": {"class": "c"}, "next_runs": [], "last_run": {"due_at": at, "at": at, "outcome": "novel"},
        "missed_runs": 0, "created_at": at, "changed_at": at, "changed_by": "k",
    });
    let suppression =
        json!({"id": "sup_1", "channel": "novel", "address": "a", "kind": "novel", "since": at, "origin": "k"});
    let pause = json!({
        "id": "pau_1", "what": "novel", "since": at, "forced": false, "by": "k", "held": 0, "held_at_least": false,
    });
    let broadcast = json!({
        "id": "brc_1", "name": "b", "class": "c", "state": "novel", "uploading": false, "created_at": at, "by": "k",
        "progress": {
            "walked": 0, "left": 0, "accepted": 0, "scheduled": 0, "suppressed": 0, "repeats": 0, "differing": 0,
            "refused": 0,
        },
    });
    for (command, item) in [
        ("find", notification),
        ("schedules list", schedule),
        ("suppressions list", suppression),
        ("pauses list", pause),
        ("broadcast list", broadcast),
    ] {
        let output = run_against_mock(command, |stub| stub.next_request().respond(200, &json!({"data": [item]})));
        assert!(output.code == 0 && output.stdout.contains("novel"), "{command}: {output:?}");
    }
}

#[test]
fn a_web_page_from_a_proxy_is_never_a_success() {
    for (command, status, exit_code, message) in [
        ("health", 200, 1, "is it a Belfry server?"),
        ("topics add news ann", 200, 1, "is it a Belfry server?"),
        ("erase --recipient ann --yes", 200, 1, "is it a Belfry server?"),
        ("topics list", 308, 1, "give the final URL"),
        ("topics list", 502, 75, "a proxy got no response"),
    ] {
        let output = run_against_mock(command, |stub| {
            stub.next_request().respond_with(status, &[("content-type", "text/html")], "<p>Sign in");
        });
        assert!(output.code == exit_code && output.stderr.contains(message), "{command}: {output:?}");
    }
}
