//! Tests the `schedules` command against a running server.

use std::path::Path;

use serde_json::{Value, json};

use super::server_process::ServerProcess;
use super::{CommandOutput, run};

const EMAIL_JSON: &str =
    r#"{"class": "receipt", "to": {"email": "ann@example.com"}, "content": {"subject": "S", "text": "T"}}"#;

fn run_schedules(dir: &Path, args: &[&str]) -> CommandOutput {
    run(dir, &[&["schedules"], args].concat(), &[])
}

fn run_schedules_json(dir: &Path, args: &[&str]) -> Value {
    let output = run_schedules(dir, &[args, &["--output", "json"]].concat());
    assert_eq!(output.code, 0, "{args:?}: {output:?}");
    serde_json::from_str(&output.stdout).unwrap()
}

#[test]
fn a_schedule_is_set_shown_paused_resumed_and_removed() {
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    let _server = ServerProcess::start(dir, &["--port", "0"], &[]);
    assert_eq!(run_schedules(dir, &["list"]).stdout, "there are no schedules\n");
    std::fs::write(dir.join("mail.json"), EMAIL_JSON).unwrap();
    let set_args =
        ["set", "yearly", "--cron", "30 9 24 12 *", "--time-zone", "Europe/Stockholm", "--notification", "mail.json"];
    let dry_run = run_schedules(dir, &[&set_args[..], &["--dry-run"]].concat());
    assert!(dry_run.code == 0 && dry_run.stdout.contains("-12-24 09:30:00  in "), "{dry_run:?}");
    assert_eq!(run_schedules(dir, &["list"]).stdout, "there are no schedules\n");
    let on_the_31st = run_schedules(dir, &[&set_args[..3], &["0 9 31 * *"], &set_args[4..], &["--dry-run"]].concat());
    assert!(on_the_31st.stderr.contains("Some months have no day 31"), "{on_the_31st:?}");
    let set_output = run_schedules(dir, &set_args);
    for message in [
        "yearly  active  30 9 24 12 *  Europe/Stockholm\n",
        "Sends receipt. The latest missed run is sent until it expires.\n",
        "\nnow ─",
    ] {
        assert!(set_output.code == 0 && set_output.stdout.contains(message), "{message:?} in {set_output:?}");
    }
    assert_eq!(set_output.stdout.matches('●').count(), 5, "{set_output:?}");
    let catch_up_schedule = run_schedules_json(
        dir,
        &[&set_args[..], &["--missed", "catch-up", "--max-catch-up", "3", "--until", "9990-01-01T00:00:00Z"]].concat(),
    );
    assert_eq!(catch_up_schedule["missed"], json!({"policy": "catch_up", "most": 3}));
    assert_eq!(run_schedules_json(dir, &["list"])["data"][0]["name"], "yearly");
    assert!(run_schedules(dir, &["list"]).stdout.contains("-12-24T09:30:00 (in "));

    let pause_output = run_schedules(dir, &["pause", "yearly"]);
    assert!(
        pause_output.code == 0 && pause_output.stdout.contains("\nPaused since ") && !pause_output.stdout.contains('●'),
        "{pause_output:?}"
    );
    assert_eq!(run_schedules_json(dir, &["show", "yearly"])["state"], "paused");
    assert_eq!(run_schedules_json(dir, &["resume", "yearly"])["state"], "active");
    assert_eq!(run_schedules(dir, &["remove", "yearly"]).stdout, "yearly removed; it will not run again\n");
    let repeat = run_schedules(dir, &["remove", "yearly"]);
    assert!(repeat.code == 3 && repeat.stdout.starts_with("No schedule has this name"), "{repeat:?}");
    std::fs::write(dir.join("odd.json"), EMAIL_JSON.replace("receipt", "advert")).unwrap();
    std::fs::write(dir.join("none.json"), "{").unwrap();
    let set_args_with = |cron, zone, file| ["set", "odd", "--cron", cron, "--time-zone", zone, "--notification", file];
    let catch_up_args = [&set_args_with("@daily", "UTC", "mail.json")[..], &["--missed", "catch-up"]].concat();
    for (args, code, message) in [
        (&["show", "yearly"][..], 1, "The resource does not exist"),
        (&["show", "a/b"], 2, "the name must have 1 to 64"),
        (&set_args_with("61 * * * *", "UTC", "mail.json"), 2, "--cron: minute (field 1): must be from 0 to 59"),
        (&set_args_with("@daily", "Mars", "mail.json"), 2, "--time-zone: must be an IANA time zone"),
        (&set_args_with("@daily", "UTC", "odd.json"), 2, "--notification, at /class: is not a configured class"),
        (&set_args_with("@daily", "UTC", "none.json"), 2, "--notification none.json: is not valid JSON"),
        (&set_args_with("@daily", "UTC", "missing.json"), 2, "--notification missing.json"),
        (&catch_up_args, 2, "--missed catch-up and --max-catch-up must be used together"),
    ] {
        let output = run_schedules(dir, args);
        assert!(output.code == code && output.stderr.contains(message), "{args:?}: {output:?}");
    }
}
