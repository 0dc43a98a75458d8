//! Tests the `topics` command, and triggering, explaining and cancelling a workflow from the command line.

use std::path::Path;
use std::time::Duration;

use belfry_test_support::wait::wait_until;
use serde_json::Value;

use super::run;
use super::server_process::ServerProcess;

const TIMEOUT: Duration = Duration::from_secs(60);
const REMINDER_WORKFLOW: &str = r#"
class = "transactional"
steps = [
  { name = "in_app", send = { channels = ["inbox"], template = "order_shipped" } },
  { name = "wait", delay = "1d" },
  { name = "mail", send = { channels = ["email"], template = "order_shipped" } },
]
"#;

/// Runs a command that must succeed, and returns its output.
fn run_ok(dir: &Path, command: &str) -> String {
    let output = run(dir, &command.split(' ').collect::<Vec<_>>(), &[]);
    assert_eq!(output.code, 0, "{output:?}");
    output.stdout
}

fn run_json(dir: &Path, command: &str) -> Value {
    serde_json::from_str(&run_ok(dir, &format!("{command} --output json"))).expect("the output is JSON")
}

#[test]
fn an_import_spans_several_requests_reports_bad_rows_and_is_safe_to_repeat() {
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    let _server = ServerProcess::start(dir, &["--port", "0"], &[]);
    let rows: Vec<String> = (0..1_001).map(|number| format!("Name,user-{number}")).collect();
    std::fs::write(dir.join("users.csv"), format!("Name,User ID\nA,not an id\nB,user-0\n{}\n", rows.join("\n")))
        .unwrap();
    for counts in ["1001 added, 1 already subscribed", "0 added, 1002 already subscribed"] {
        let output = run(dir, &["topics", "import", "news", "users.csv"], &[]);
        assert!(output.code == 3 && output.stdout.contains("line 2: recipient must"), "{output:?}");
        assert!(output.stdout.ends_with(&format!("rows: {counts}, 1 invalid.\n")), "{output:?}");
    }
    assert_eq!(run_ok(dir, "topics remove news user-0 absent"), "news: 1 removed\n");
    assert_eq!(run_json(dir, "topics list")["data"][0]["subscribers"], 1_000);
    let page = run_json(dir, "topics subscribers news --limit 150");
    assert!(page["data"].as_array().unwrap().len() == 150 && page["has_more"] == true, "{page}");
    assert_eq!(run_ok(dir, "topics delete news"), "news deleted\n");
    assert_eq!(run_ok(dir, "topics list"), "No topics.\n");
}

#[test]
fn a_workflow_is_triggered_explained_and_cancelled() {
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    let _server = ServerProcess::start(dir, &["--port", "0"], &[]);
    std::fs::write(dir.join("reminder.toml"), REMINDER_WORKFLOW).unwrap();
    for command in ["workflows push reminder.toml", "topics add buyers ann bob cat", "topics mute buyers cat"] {
        run_ok(dir, command);
    }
    let trigger_command =
        r#"workflows trigger reminder --topic buyers --actor bob --data {"order":42} --key k --cancel-key c"#;
    let id = run_json(dir, trigger_command)["id"].as_str().unwrap().to_owned();
    assert!(run_ok(dir, trigger_command).starts_with(&format!("{id}  duplicate")));

    let status = wait_until("the run to wait", TIMEOUT, || {
        let status = run_ok(dir, &format!("workflows status {id}"));
        (status.contains("running") && status.contains("Runs: 1 waiting.")).then_some(status)
    });
    assert!(status.contains("Left out: 1 excluded, 1 muted."), "{status}");
    let listed_run = &run_json(dir, "workflows runs --recipient ann")["data"][0];
    let (run_id, notification_id) =
        (listed_run["id"].as_str().unwrap(), listed_run["steps"][0]["notification"].as_str());
    for target in [id.as_str(), run_id] {
        let explanation = run_ok(dir, &format!("explain {target}"));
        assert!(explanation.contains("waiting, for ann") && explanation.contains("wait waits until"), "{explanation}");
    }
    let explanation = run_ok(dir, &format!("explain {}", notification_id.unwrap()));
    assert!(explanation.contains(&format!("step in_app of the workflow reminder, in {run_id}")), "{explanation}");

    let redrive_output = run(dir, &["workflows", "redrive", run_id], &[]);
    assert!(redrive_output.code == 3 && redrive_output.stdout.contains("`waiting`"), "{redrive_output:?}");
    assert!(run_ok(dir, "workflows cancel reminder c").starts_with("1 trigger matched: 1 run cancelled"));

    let replacing = r#"workflows trigger reminder --recipient ann --data {"order":42} --cancel-key d --replace"#;
    let triggers = [run_json(dir, replacing), run_json(dir, replacing)];
    let statuses =
        triggers.map(|trigger| run_ok(dir, &format!("workflows status {}", trigger["id"].as_str().unwrap())));
    assert_eq!(statuses.map(|status| status.contains("cancelled")), [true, false]);
}

#[test]
fn each_trigger_of_a_batch_explains_why_its_message_was_not_sent() {
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    let _server = ServerProcess::start(dir, &["--port", "0"], &[]);
    let batch_step = r#"{ name = "both", batch = { window = "1d", max_items = 2 } }"#;
    let send_step = r#"{ name = "in_app", send = { channels = ["inbox"], template = "digest" } }"#;
    std::fs::write(dir.join("news.toml"), format!("class = 'transactional'\nsteps = [{batch_step}, {send_step}]"))
        .unwrap();
    run_ok(dir, "workflows push news.toml");
    run_ok(dir, "preferences set ann transactional all off");
    let trigger_command = r#"workflows trigger news --recipient ann --data {"title":"Plan"}"#;
    for trigger_response in [run_json(dir, trigger_command), run_json(dir, trigger_command)] {
        let explanation = wait_until("the reason", TIMEOUT, || {
            let explanation = run_ok(dir, &format!("explain {}", trigger_response["id"].as_str().unwrap()));
            explanation.contains("    inbox: Suppressed: the recipient turned off").then_some(explanation)
        });
        assert_eq!(explanation.matches("as the batch of").count(), 1, "{explanation}");
    }
}

#[test]
fn a_topic_is_the_audience_of_a_notification_and_of_a_schedule() {
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    let _server = ServerProcess::start(dir, &["--port", "0"], &[]);
    let id = run_json(dir, "topics send news --class receipt --template welcome")["id"].take();
    assert_eq!(run_json(dir, "workflows triggers @topic")["data"][0]["id"], id);

    std::fs::write(dir.join("reminder.toml"), REMINDER_WORKFLOW).unwrap();
    std::fs::write(dir.join("mail.json"), r#"{"class": "receipt", "template": "welcome"}"#).unwrap();
    std::fs::write(dir.join("trigger.json"), r#"{"to": {"topics": ["news"]}, "data": {"order": 42}}"#).unwrap();
    run_ok(dir, "workflows push reminder.toml");
    for (flags, description) in [
        (["--topic", "news", "--notification", "mail.json"], "to the topic news."),
        (["--workflow", "reminder", "--trigger", "trigger.json"], "Triggers the workflow reminder."),
    ] {
        let set_args = ["schedules", "set", "yearly", "--cron", "0 0 29 2 *", "--time-zone", "UTC"];
        let output = run(dir, &[&set_args[..], &flags].concat(), &[]);
        assert!(output.code == 0 && output.stdout.contains(description), "{output:?}");
    }
}

#[test]
fn failed_runs_are_redriven_and_discarded() {
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    let _server = ServerProcess::start(dir, &["--port", "0"], &[]);
    let step = r#"{ name = "mail", if = "recipient.id > 0", send = { template = "welcome" } }"#;
    std::fs::write(dir.join("broken.toml"), format!("class = 'receipt'\nsteps = [{step}]")).unwrap();
    run_ok(dir, "workflows push broken.toml");
    run_ok(dir, "workflows trigger broken --recipient ann");
    let wait_for_failure = |redrive_count: u64| {
        wait_until("the run to fail", TIMEOUT, || {
            let failed_run = run_json(dir, "workflows runs --failed")["data"][0].clone();
            (failed_run["redrives"] == redrive_count).then(|| failed_run["id"].as_str().unwrap().to_owned())
        })
    };
    let id = wait_for_failure(0);
    for (command, hint) in [("status", "explain"), ("cancel", "workflows cancel"), ("redrive", "workflows redrive")] {
        let output = run(dir, &[command, id.as_str()], &[]);
        assert!(output.code == 2 && output.stderr.contains(&format!("`belfry {hint}`")), "{output:?}");
    }
    assert!(run_ok(dir, "dead-letters list").contains("workflows runs --failed"));
    assert_eq!(run_ok(dir, "workflows redrive --workflow broken"), "1 run redriven.\n");
    assert_eq!(run_ok(dir, &format!("workflows discard {}", wait_for_failure(1))), "1 run discarded.\n");
    assert_eq!(run_ok(dir, "workflows runs --failed"), "No runs.\n");
}

#[test]
fn imported_recipients_are_merged_and_their_ids_work_in_every_command() {
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    let _server = ServerProcess::start(dir, &["--port", "0"], &[]);
    let table = "User ID;Given Name;Surname;E-mail;Language;Plan;Hash\na|b+/=;Ann;Null;ann@example.com;Swedish;pro;x\n\
                 bob;Bob;;not an address;;;\n1.2E+15;Cy;;;;;\n";
    std::fs::write(dir.join("users.csv"), table).unwrap();
    for counts in ["1 created, 0 updated, 0 unchanged", "0 created, 0 updated, 1 unchanged"] {
        let output = run(dir, &["recipients", "import", "users.csv", "--attribute", "plan"], &[]);
        assert!(output.code == 3 && output.stdout.contains("line 3: email "), "{output:?}");
        assert!(
            output.stdout.contains("not imported: Hash;")
                && output.stdout.ends_with(&format!("{counts}, 2 invalid.\n")),
            "{output:?}"
        );
    }
    std::fs::write(dir.join("more.json"), r#"[{"id": "a|b+/=", "name": "", "attributes": {"seats": 5}}]"#).unwrap();
    run_ok(dir, "recipients import more.json");
    let ann = run_json(dir, "recipients show a|b+/=");
    assert_eq!([&ann["name"], &ann["locale"]], ["Ann Null", "sv"]);
    assert_eq!(ann["attributes"], serde_json::json!({"plan": "pro", "seats": "5"}));
    assert_eq!(run_json(dir, "recipients list")["data"][0], ann);
    let users = serde_json::json!([
        {"id": "jan", "Vorname": "Jan", "Name": "Jansen", "email": "None", "meta": {"tags": [1], "x": "NULL"}},
        {"id": "rob", "given_name": "Bob", "name": "Robert Smith", "app": {"plan": "pro", "hash": "x"}},
        {"id": "jan", "name": "Another"},
    ]);
    std::fs::write(dir.join("more.json"), users.to_string()).unwrap();
    let output =
        run(dir, &["recipients", "import", "more.json", "--attribute", "meta", "--attribute", "app.plan"], &[]);
    assert!(output.code == 3 && output.stdout.contains("repeats the id of line"), "{output:?}");
    for (id, name, attributes) in
        [("jan", "Jan Jansen", r#"{"tags":"[1]"}"#), ("rob", "Robert Smith", r#"{"plan":"pro"}"#)]
    {
        let stored = run_json(dir, &format!("recipients show {id}"));
        assert_eq!(stored["name"], name);
        assert_eq!(stored["attributes"].to_string(), attributes);
    }
    std::fs::write(dir.join("reminder.toml"), REMINDER_WORKFLOW).unwrap();
    for command in [
        "topics add org/repo a|b+/=",
        "topics mute org/repo a|b+/=",
        "workflows runs --recipient a|b+/=",
        "workflows push reminder.toml",
        r#"workflows trigger reminder --recipient {"id":"cy","name":"Cy"} --data {"order":42}"#,
    ] {
        run_ok(dir, command);
    }
    assert!(run_ok(dir, "topics list --recipient a|b+/=").contains("org/repo"));
    assert_eq!(run_json(dir, "recipients show cy")["name"], "Cy");
}

#[test]
fn slow_a_broadcast_selects_by_a_condition_and_warns_of_placeholders_in_inline_content() {
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    let _server = ServerProcess::start(dir, &["--port", "0"], &[]);
    std::fs::write(dir.join("users.csv"), "id,email,orders\nann,ann@example.com,12\nbob,bob@example.com,2\n").unwrap();
    assert_eq!(run(dir, &["recipients", "import", "users.csv", "--attribute", "orders"], &[]).code, 0);
    let send = |subject, condition| {
        let arguments = ["broadcast", "send", "--name", subject, "--text", "Sale", "--recipients", "--yes"];
        format!("{:?}", run(dir, &[&arguments[..], &["--subject", subject, "--if", condition]].concat(), &[]))
    };
    assert!(send("Bad", "1 &&").contains("--if"));
    for (subject, warns) in [("Hi {{ name }}", true), ("Hi", false)] {
        let output = send(subject, "recipient.attributes.orders >= 3");
        assert!(output.contains("1 would be sent") && output.contains("sent as written") == warns, "{output}");
    }
}
