//! Tests shadow mode: Belfry processes requests without sending, is compared with the old system, then takes over.

use std::process::Command;

use belfry_test_support::http_stub::HttpStub;
use serde_json::{Value, json};
use tokio::runtime::Runtime;

use super::start_node;
use crate::server::{KEY, LiveServer, on_both_stores};

const SHADOW_CONFIG: &str = "[environments.live]\noutbox = true\n";

fn email_request(to: &str, reference: &str) -> Value {
    json!({"class": "receipt", "to": {"email": format!("{to}@example.com")}, "reference": reference,
        "content": {"subject": "Hello", "text": "Hello"}})
}

fn run_compare(server: &LiveServer, (file_name, contents): (&str, &str), extra_args: &[&str]) -> (i32, String) {
    std::fs::write(server.dir.path().join(file_name), contents).unwrap();
    let mut command = Command::new(env!("CARGO_BIN_EXE_belfry"));
    command
        .current_dir(server.dir.path())
        .env_clear()
        .env("AWS_EC2_METADATA_DISABLED", "true")
        .env("BELFRY_API_KEY", KEY)
        .env("BELFRY_SERVER", server.url());
    let output = command.args(["shadow", "compare", file_name]).args(extra_args).output().unwrap();
    (output.status.code().unwrap(), String::from_utf8([output.stdout, output.stderr].concat()).unwrap())
}

#[test]
fn exactly_the_injected_differences_are_found() {
    on_both_stores(SHADOW_CONFIG, |server| {
        let send_and_wait = |key: &str, body: &Value| drop(server.wait_until_terminal(&server.send(key, body)));
        send_and_wait("same", &email_request("ann", "r-same"));
        let matching_file =
            ("old.ndjson", r#"{"reference":"r-same","channel":"email","to":"Ann@example.com","job":7}"#);
        assert_eq!(
            run_compare(server, matching_file, &[]),
            (0, "1 of 1 row matched.\nBelfry would not have sent anything else.\n".into())
        );

        server.post(
            "/v1/suppressions",
            "k",
            &json!({"channel": "email", "address": "gone@example.com", "kind": "manual"}),
        );
        for (key, to) in [("twice", "bo"), ("blocked", "gone"), ("more", "cy"), ("elsewhere", "di")] {
            send_and_wait(key, &email_request(to, key));
        }
        ["fresh-1", "fresh-2"].into_iter().for_each(|key| send_and_wait(key, &email_request("ed", "fresh")));
        let mut scheduled_request = email_request("fay", "later");
        scheduled_request["send_at"] =
            (jiff::Timestamp::now() + jiff::SignedDuration::from_hours(1)).to_string().into();
        server.send("later", &scheduled_request);
        let csv = "key,reference,to\nsame,,\ntwice,,\ntwice,,\nblocked,,\nlost,,\n,fresh,\nlater,,\nelsewhere,,eve@example.com\n";
        let (exit_code, output) = run_compare(server, ("old.csv", csv), &["--output", "json"]);
        let report: Value = serde_json::from_str(&output).unwrap();
        let differences = report["differences"].as_array().unwrap().iter();
        let mut found_differences: Vec<_> = differences
            .map(|difference| format!("{} {}", difference["kind"], difference["name"]).replace('"', ""))
            .collect();
        found_differences.sort();
        let expected_differences = "belfry_sent_more fresh, not_asked elsewhere, not_asked lost, old_sent_more twice, \
                       only_belfry elsewhere, only_belfry more, waiting later, withheld blocked";
        assert_eq!(
            (exit_code, found_differences.join(", "), &report["rows"], &report["agreeing"]),
            (3, expected_differences.into(), &json!(8), &json!(1))
        );
        let (exit_code, output) = run_compare(server, ("old.csv", csv), &[]);
        assert!(exit_code == 3 && output.contains("2 only_belfry") && !output.contains("eve@"), "{output}");
        assert_eq!(run_compare(server, matching_file, &["--until", "2020-01-01T00:00:00Z"]).0, 0);
    });
}

#[test]
fn an_unreadable_comparison_file_is_an_error_rather_than_a_match() {
    let server = start_node("", &[]);
    for (file, expected_error) in [
        (("old.csv", "key\n"), "has no rows"),
        (("old.csv", "job\n7\n"), "no row names any of the columns key, reference"),
        (("old.csv", "key,to\n,ann@example.com\n"), "line 2 has neither key nor reference"),
        (("old.ndjson", "{\"key\":\"a\"}\n{\"key\":\"b\",\"channel\":\"owl\"}"), "line 2 has an unknown channel"),
        (("old.txt", ""), "the file is empty"),
    ] {
        let (exit_code, output) = run_compare(&server, file, &[]);
        assert!(exit_code == 2 && output.contains(expected_error), "{output}");
    }
}

#[test]
fn notifications_accepted_in_shadow_mode_are_not_sent_after_cutover() {
    let runtime = Runtime::new().unwrap();
    let chat_stub = HttpStub::start(&runtime);
    let live_config = format!(
        "[channels.chat]\nproviders = ['c']\n[providers.c]\nkind = 'chat'\norigins.slack = ['{}']\n",
        chat_stub.url
    );
    let server = LiveServer::start(runtime, &format!("{live_config}{SHADOW_CONFIG}"), &[]);
    let chat_message = |text: &str| json!({"class": "receipt", "to": {"chat": format!("{}/hook", chat_stub.url)}, "channels": ["chat"], "content": {"text": text}});
    let early_id = server.send("early", &chat_message("early"));
    server.wait_until_terminal(&early_id);
    let pause = server.post("/v1/pauses", "k", &json!({"what": "class", "name": "receipt"}));
    let paused_id = server.send("waiting", &chat_message("waiting"));

    server.reload(&live_config);
    server.call("DELETE", &format!("/v1/pauses/{}", pause["id"].as_str().unwrap()), None, None);
    assert_eq!(
        server.send("early", &chat_message("early")),
        early_id,
        "the old system's retry is detected as a duplicate"
    );
    assert_eq!(server.wait_until_terminal(&paused_id)["deliveries"][0]["provider"], "outbox");
    server.send("new", &chat_message("new"));
    let request = chat_stub.next_request();
    assert_eq!(request.json()["text"], "new");
    request.respond_with(200, &[], "ok");
    chat_stub.assert_no_requests();
}
