//! Reconciliation finds the duplicates and losses that the tests inject, and nothing else.

use std::collections::BTreeSet;
use std::fs;
use std::io::{BufRead as _, BufReader, Write as _};
use std::net::TcpStream;

use belfry_domain::NotificationId;
use belfry_test_support::mail_server::MailServer;
use belfry_test_support::smtp_stub::{SmtpScript, SmtpStub};
use belfry_test_support::wait::wait_until;
use jiff::Timestamp;
use serde_json::{Value, json};
use tokio::runtime::Runtime;

use super::{TIMEOUT, email_request, expect_array, in_an_hour, run_cli, run_cli_json, with_field};
use crate::server::{LiveServer, on_both_stores, on_two_nodes};

const OUTBOX_CONFIG: &str = "[channels.email]\nproviders = ['o']\n[providers.o]\nkind = 'outbox'\n";

fn email_to(address: &str) -> Value {
    email_request(&json!({"email": address}), "Hello")
}

fn message_key(server: &LiveServer, id: &str) -> String {
    server.get(&format!("/v1/notifications/{id}"))["deliveries"][0]["message_key"].as_str().unwrap().to_owned()
}

/// Returns the message key that a version 0.1 node would use for this notification's first email.
fn legacy_message_key(id: &str) -> String {
    id.parse::<NotificationId>().unwrap().message_key_v1(1).to_string()
}

/// Formats each finding as its kind and its notification id, or the provider's first message id if it has no
/// notification.
fn summarize_findings(report: &Value) -> BTreeSet<String> {
    let summarize = |finding: &Value| {
        format!(
            "{} {}",
            finding["kind"],
            if finding["notification"].is_null() { &finding["effects"][0] } else { &finding["notification"] }
        )
    };
    let summaries = BTreeSet::from_iter(
        expect_array(&report["findings"]).iter().map(|finding| summarize(finding).replace('"', "")),
    );
    assert_eq!(summaries.len(), expect_array(&report["findings"]).len());
    summaries
}

/// Submits an email directly to the relay, as another program would, and returns its queue id. If `finish_message` is
/// false, disconnects before the end of the message instead.
fn inject_email(relay: &MailServer, message_id: &str, finish_message: bool) -> String {
    let mut stream = TcpStream::connect(relay.url().trim_start_matches("smtp://")).unwrap();
    let mut replies = BufReader::new(stream.try_clone().unwrap()).lines();
    let mut reply = replies.next().unwrap().unwrap();
    let raw_email = format!("Message-ID: <{message_id}>\r\n\r\n{}", "Hello\r\n".repeat(10_000));
    for line in
        ["HELO x", "MAIL FROM:<shop@example.com>", "RCPT TO:<ann@example.com>", "DATA", &format!("{raw_email}.")]
    {
        if !finish_message && line.ends_with('.') {
            stream.write_all(raw_email.as_bytes()).unwrap();
            break;
        }
        write!(stream, "{line}\r\n").unwrap();
        reply = replies.next().unwrap().unwrap();
    }
    reply.rsplit(' ').next().unwrap().to_owned()
}

#[test]
fn slow_exactly_the_injected_problems_are_found_in_a_real_postfix_log() {
    let (relay, runtime) = (MailServer::start(), Runtime::new().unwrap());
    let discarding_relay = runtime.block_on(SmtpStub::start(SmtpScript::default()));
    let mut server = LiveServer::start_persistent(runtime, &smtp_relay_config(&relay.url()), &[]);
    let send_and_wait = |server: &LiveServer, key: &str, body: &Value| {
        server.wait_until_terminal(&server.send(key, body))["id"].as_str().unwrap().to_owned()
    };
    let ids: Vec<_> =
        (0..6).map(|index| send_and_wait(&server, &format!("k{}", index % 5), &email_to("ann@example.com"))).collect();
    let mut cc_request = email_to("ann@example.com");
    cc_request["content"]["cc"] = json!(["li@example.com"]);
    let cc_notification = server.wait_until_terminal(&server.send("copied", &cc_request));
    send_and_wait(&server, "refused", &email_to("nobody@example.com"));
    let resent_delivery_id =
        server.get(&format!("/v1/notifications/{}", ids[1]))["deliveries"][0]["id"].as_str().unwrap().to_owned();
    server.post(&format!("/v1/deliveries/{resent_delivery_id}/send-again"), "again", &json!({"after_send": 1}));
    server.wait_until_terminal(&ids[1]);
    inject_email(&relay, "20261224.cron@example.com", true);
    inject_email(&relay, &format!("{}@example.com", message_key(&server, &ids[2])), false);
    let relay_finished = |email_count| {
        (relay.logs().matches(": removed").count() >= email_count
            && relay.logs().contains("lost connection after DATA"))
        .then_some(())
    };
    wait_until("the relay has processed all emails", TIMEOUT, || relay_finished(9));
    let log_arg = format!("main={}", relay.log_file().display());
    let args = ["reconcile", "--from", "1h", "--until", "now", "--log", &log_arg];
    let (exit_code, clean_report) = run_cli_json(&server, &args);
    assert_eq!(
        (exit_code, &clean_report["in_logs"], &clean_report["notes"]),
        (0, &json!(8), &json!([])),
        "{clean_report}\n{}",
        relay.logs()
    );
    assert_eq!((&clean_report["logs"][0]["effects"], &clean_report["logs"][0]["foreign"]), (&json!(8), &json!(1)));

    let cc_id = cc_notification["id"].as_str().unwrap();
    inject_email(&relay, &format!("{}@example.com", message_key(&server, &ids[3])), true);
    inject_email(&relay, &format!("{}@example.com", message_key(&server, cc_id)), true);
    let orphan_queue_id = inject_email(&relay, &format!("{}@example.com", "0".repeat(24)), true);
    server.restart(&smtp_relay_config(&discarding_relay.url()));
    let lost_id = send_and_wait(&server, "lost", &email_to("ann@example.com"));
    wait_until("the relay has processed all emails", TIMEOUT, || relay_finished(12));
    let (exit_code, report) = run_cli_json(&server, &args);
    let injected_problems =
        [("duplicate", &*ids[3]), ("duplicate", cc_id), ("no_effect", &lost_id), ("no_intent", &orphan_queue_id)];
    assert_eq!(
        (exit_code, summarize_findings(&report)),
        (3, injected_problems.map(|(kind, id)| format!("{kind} {id}")).into()),
        "{report}"
    );
    let cc_finding = expect_array(&report["findings"]).iter().find(|finding| finding["notification"] == cc_id).unwrap();
    assert_eq!(cc_finding["delivery"], cc_notification["deliveries"][0]["id"], "Ann's copy, not Li's");
    assert!(!report.to_string().contains('@'), "{report}");

    assert_both_reports_are_listed(&server);
}

fn smtp_relay_config(url: &str) -> String {
    format!(
        "[channels.email]\nproviders = ['main']\n[providers.main]\nkind = 'smtp'\nurl = '{url}'\nfrom = 'shop@example.com'\n"
    )
}

fn assert_both_reports_are_listed(server: &LiveServer) {
    let (exit_code, table, _) = run_cli(server, &["reconcile", "--reports"]);
    assert!(
        exit_code == 3
            && table.contains("No findings.")
            && table.ends_with("Found: 1 no_effect, 2 duplicate, 1 no_intent.\n"),
        "{table}"
    );
}

/// Schedules an email in the tenant `other` and returns the id of its notification.
fn schedule_in_other_tenant(server: &LiveServer) -> String {
    let created_key = server.post("/v1/keys", "key", &json!({"can": ["send"], "tenant": "other"}));
    let request = with_field(email_to("bo@example.com"), "send_at", in_an_hour());
    let other_tenant_key = created_key["key"].as_str().unwrap();
    let (_, response) =
        server.call_with_api_key(other_tenant_key, "POST", "/v1/notifications", (Some("k"), Some(&request)));
    response["id"].as_str().unwrap().to_owned()
}

#[test]
fn an_event_log_is_compared_with_all_tenants_records_in_the_period_only() {
    on_both_stores(OUTBOX_CONFIG, |server| {
        let start = Timestamp::now();
        let other_tenant_notification = &*schedule_in_other_tenant(server);
        let items: Vec<_> =
            (0..120).map(|index| with_field(email_to("ann@example.com"), "key", json!(format!("k{index}")))).collect();
        let batch_response = server.post("/v1/notifications/batch", "b", &json!({"items": items}));
        let ids: Vec<&str> = expect_array(&batch_response["data"])
            .iter()
            .map(|item| item["notification"]["id"].as_str().unwrap())
            .collect();
        ids.iter().for_each(|id| drop(server.wait_until_terminal(id)));
        let event_line = |id: &str, notification: &str, status: &str| {
            json!({"time": start, "id": id, "key": legacy_message_key(notification), "status": status}).to_string()
        };
        let mut lines: Vec<_> = ids[1..]
            .iter()
            .flat_map(|id| ["queued", "sent"].map(|status| event_line(&format!("e-{id}"), id, status)))
            .collect();
        lines.extend([
            event_line("twice", ids[7], "sent"),
            event_line(&format!("e-{}", ids[8]), ids[8], "bounced"),
            event_line("early", other_tenant_notification, "sent"),
        ]);
        lines.extend([event_line("retried", ids[9], "failed"), json!({"time": start, "id": "nobodys"}).to_string()]);
        lines.push(json!({"time": start - jiff::SignedDuration::from_hours(2), "id": "before"}).to_string());
        fs::write(server.dir.path().join("events.jsonl"), lines.join("\n")).unwrap();

        let (exit_code, report) =
            run_cli_json(server, &["reconcile", "--from", "1h", "--until", "now", "--log", "o=events.*"]);
        let injected_problems = [
            ("no_effect", ids[0]),
            ("duplicate", ids[7]),
            ("no_effect", ids[8]),
            ("unrecorded", other_tenant_notification),
            ("no_intent", "nobodys"),
        ];
        assert_eq!(
            (exit_code, summarize_findings(&report)),
            (3, injected_problems.map(|(kind, id)| format!("{kind} {id}")).into()),
            "{report}"
        );
        assert_eq!(report["states"], json!({"accepted": 120, "scheduled": 1}));
        let (exit_code, earlier_period_report) = run_cli_json(
            server,
            &["reconcile", "--from", "3h", "--until", "1h", "--log", "o=events.jsonl", "--no-save"],
        );
        assert_eq!(
            (exit_code, summarize_findings(&earlier_period_report), &earlier_period_report["sends"]),
            (3, ["no_intent before".into()].into(), &json!(0))
        );
        let stored_reports = server.get("/admin/reconcile/reports");
        assert_eq!(
            (expect_array(&stored_reports["data"]).len(), &stored_reports["data"][0]["findings"]),
            (1, &report["findings"])
        );
    });
}

#[test]
fn slow_every_intent_has_one_final_state_and_is_listed_under_it() {
    let config = "[caps.one]\nper = 'scope'\nlimit = 1\nwindow = '1h'\non_limit = 'suppress'\n[classes.receipt]\ncaps = ['one']\n\
                  [classes.transactional]\nexpiry = '1s'\n";
    on_both_stores(&format!("{OUTBOX_CONFIG}{config}"), |server| {
        server.post("/v1/suppressions", "s", &json!({"channel": "email", "address": "no@example.com"}));
        server.post("/v1/pauses", "p", &json!({"what": "class", "name": "transactional", "why": "a test"}));
        let email_with_class = |class: &str, address| with_field(email_to(address), "class", json!(class));
        let scoped_request = with_field(email_to("ann+sim-delivered@example.com"), "scope", json!("order:1"));
        let cases = [
            ("delivered", scoped_request.clone()),
            ("suppressed", scoped_request),
            ("suppressed", email_to("no@example.com")),
            ("failed", email_to("ann+sim-permanent@example.com")),
            ("bounced", email_to("ann+sim-gone@example.com")),
            ("expired", email_with_class("transactional", "ann@example.com")),
            ("unknown", email_with_class("marketing", "ann+sim-unknown@example.com")),
        ];
        let mut ids = Vec::new();
        for (index, (state, body)) in cases.iter().enumerate() {
            let id = server.send(&format!("k{index}"), body);
            let final_notification =
                server.wait_for_deliveries(&id, state, |notification| notification["state"] == *state);
            assert!(
                final_notification["deliveries"][0]["reason"].as_str().unwrap().ends_with('.'),
                "{final_notification}"
            );
            // Use the same query as the dashboard's list.
            let page = server.get(&format!("/v1/notifications?state={state}"));
            assert!(expect_array(&page["data"]).iter().any(|notification| notification["id"] == id), "{state}");
            ids.push(id);
        }
        let (exit_code, report) = run_cli_json(server, &["reconcile", "--until", "now"]);
        let expected_states =
            json!({"delivered": 1, "suppressed": 2, "failed": 1, "bounced": 1, "expired": 1, "unknown": 1});
        // A delivery that ended for a known reason is not a finding, but an unknown outcome is.
        assert_eq!(
            (exit_code, &report["states"], summarize_findings(&report)),
            (3, &expected_states, [format!("no_effect {}", ids[6])].into())
        );
    });
}

#[test]
fn slow_two_nodes_reconcile_each_scheduled_period_once() {
    let folder = tempfile::tempdir().unwrap();
    let log_path = folder.path().join("events");
    fs::write(&log_path, "").unwrap();
    on_two_nodes(
        &format!("{OUTBOX_CONFIG}[reconcile]\ninterval = '1s'\ndelay = '0s'\nlogs.o = ['{}']", log_path.display()),
        |node_a, node_b| {
            let metric_sum = |name: &str| -> u64 {
                let metrics_text = node_a.metrics() + &node_b.metrics();
                metrics_text
                    .lines()
                    .filter(|line| line.starts_with(name))
                    .map(|line| line.rsplit(' ').next().unwrap().parse::<u64>().unwrap())
                    .sum()
            };
            wait_until("the first run completes", TIMEOUT, || {
                (metric_sum("belfry_reconcile_runs_total") > 0).then_some(())
            });
            let event_time = Timestamp::now() + jiff::SignedDuration::from_secs(3);
            fs::write(&log_path, json!({"time": event_time, "id": "nobodys"}).to_string()).unwrap();
            let timestamp = |report: &Value, field: &str| report[field].as_str().unwrap().parse::<Timestamp>().unwrap();
            let (run_count, reports) = wait_until("a run after the one with the finding completes", TIMEOUT, || {
                let (run_count, page) =
                    (metric_sum("belfry_reconcile_runs_total"), node_a.get("/admin/reconcile/reports"));
                (timestamp(&page["data"][0], "from") > event_time && metric_sum("belfry_reconcile_findings_total") > 0)
                    .then_some((run_count, page))
            });
            let stored_reports = expect_array(&reports["data"]);
            assert!(
                stored_reports.windows(2).all(|pair| pair[0]["from"] == pair[1]["until"]),
                "no gap, no overlap: {reports}"
            );
            assert!(
                run_count as usize <= stored_reports.len() || !reports["next_cursor"].is_null(),
                "{run_count} runs: {reports}"
            );
            assert_eq!(metric_sum("belfry_reconcile_findings_total"), 1);
        },
    );
}

#[test]
fn a_scheduled_run_with_an_unreadable_log_is_reported_and_its_period_stays_open() {
    let config = format!("{OUTBOX_CONFIG}[reconcile]\ninterval = '1s'\nlogs.o = ['{{dir}}/absent.log']");
    let server = LiveServer::start(Runtime::new().unwrap(), &config, &[]);
    wait_until("the scheduled run fails", TIMEOUT, || {
        server.metrics().contains("belfry_reconcile_runs_total{end=\"failed\"}").then_some(())
    });
    let (exit_code, reports) = run_cli_json(&server, &["reconcile", "--reports"]);
    assert!(
        exit_code == 3 && reports["data"][0]["failed"].as_str().unwrap().contains("absent.log: No such file"),
        "{reports}"
    );
    assert_eq!((expect_array(&reports["open"]).len(), &reports["open"][0]["from"]), (1, &reports["data"][0]["from"]));
    for (invalid_args, expected_error) in [
        (&["--log", "nobody=x"][..], "has no provider \"nobody\""),
        (&["--log", "x"], "must name the provider and the file"),
        (&["--log", "o=none*"], "no file matches the pattern"),
        (&["--from", "2026-12-24 18:00:00 UTC", "--until", "2026-12-24T17:00:00Z"], "--from must be before"),
        (&["--time-zone", "Mars"], "time zone"),
    ] {
        let (exit_code, _, stderr) = run_cli(&server, &[&["reconcile"], invalid_args].concat());
        assert!(exit_code == 2 && stderr.contains(expected_error), "{invalid_args:?}: {exit_code} {stderr}");
    }
}
