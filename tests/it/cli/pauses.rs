//! Tests the `pauses` command against a running server.

use std::path::Path;
use std::time::Duration;

use belfry_test_support::wait::wait_until;
use serde_json::{Value, json};

use super::server_process::ServerProcess;
use super::{CommandOutput, run};

fn run_pauses(dir: &Path, args: &[&str]) -> CommandOutput {
    run(dir, &[&["pauses"], args].concat(), &[])
}

fn run_pauses_json(dir: &Path, args: &[&str]) -> Value {
    let output = run_pauses(dir, &[args, &["--output", "json"]].concat());
    assert_eq!(output.code, 0, "{args:?}: {output:?}");
    serde_json::from_str(&output.stdout).unwrap()
}

#[test]
fn a_pause_is_added_listed_and_resumed() {
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    let _server = ServerProcess::start(dir, &["--port", "0"], &[]);
    assert_eq!(run_pauses(dir, &["list"]).stdout, "nothing is paused\n");
    let args = ["add", "channel", "email", "--reason", "the relay moves"];
    let add_output = run_pauses(dir, &args);
    assert!(
        add_output.code == 0
            && add_output.stdout.contains("channel email")
            && add_output.stdout.contains("the relay moves"),
        "{add_output:?}"
    );
    assert!(
        add_output.stdout.ends_with("Classes exempt from this pause (use --force to include them): code, security\n"),
        "{add_output:?}"
    );
    assert!(run_pauses(dir, &args).stdout.contains("This pause already exists.\n"));
    // Check the effect on a new message.
    let send_args =
        ["send", "--class", "receipt", "--subject", "Hello", "--text", "It works.", "--to", "bob@example.com"];
    let send_output = run(dir, &[&send_args[..], &["--output", "json"]].concat(), &[]);
    let send_output: Value = serde_json::from_str(&send_output.stdout).unwrap();
    let id = send_output["notification"]["id"].as_str().unwrap();
    // The outbox provider serves every channel, so a worker claims the delivery once before it sees the pause.
    wait_until("`explain` reports the pause", Duration::from_secs(20), || {
        run(dir, &["explain", id], &[]).stdout.contains("the channel email has been paused since").then_some(())
    });
    let pause_list = run_pauses_json(dir, &["list"]);
    assert_eq!((&pause_list["data"][0]["held"], &pause_list["data"][0]["name"]), (&json!(1), &json!("email")));
    let status = run(dir, &["status"], &[]);
    assert!(
        status.stdout.contains("pause") && status.stdout.contains("the channel email has been paused since"),
        "{status:?}"
    );

    let forced_pause = run_pauses_json(dir, &["add", "class", "code", "--force"]);
    assert_eq!(forced_pause["forced"], true);
    assert!(run_pauses(dir, &["list"]).stdout.contains("class code (forced)"));
    let id = pause_list["data"][0]["id"].as_str().unwrap();
    assert_eq!(run_pauses(dir, &["resume", "channel", "email"]).stdout, format!("{id} removed\n"));
    assert_eq!(
        run_pauses(dir, &["resume", "channel", "email"]).stdout,
        "no matching pause; active pauses: class code\n"
    );
    // A tenant's pause is separate from the global one.
    run_pauses_json(dir, &["add", "channel", "email", "--tenant", "default"]);
    let expected = "no matching pause; active pauses: channel email --tenant default, class code\n";
    let stdout = run_pauses(dir, &["resume", "channel", "email"]).stdout;
    assert!(stdout == expected || stdout.contains("class code, channel email --tenant default"), "{stdout}");
    assert!(run_pauses(dir, &["resume", "channel", "email", "--tenant", "default"]).stdout.ends_with(" removed\n"));
    let code_pause_id = forced_pause["id"].as_str().unwrap();
    assert_eq!(run_pauses_json(dir, &["resume", code_pause_id]), json!({ "resumed": [code_pause_id] }));
    assert_eq!(run_pauses(dir, &["list"]).stdout, "nothing is paused\n");
    assert_invalid_arguments_are_rejected(dir);
}

fn assert_invalid_arguments_are_rejected(dir: &Path) {
    for (args, exit_code, message) in [
        (&["add", "class", "code"][..], 2, "the name: is a class that is exempt from pauses"),
        (&["add", "class", "adverts"], 2, "the name: is not a configured class; must be one of code"),
        (&["add", "everything"], 2, "what to pause: must be one of all"),
        (&["add", "all", "--until", "noon"], 2, "--until: must be an RFC 3339"),
        (&["resume", "pau_12"], 2, "24 hex digits"),
        (&["resume", "chanel", "email"], 2, "must be a pause id or one of all, channel"),
        (&["resume", "class"], 2, "specify which class"),
        (&["resume", "all", "of it"], 2, "`all` does not take a name"),
    ] {
        let output = run_pauses(dir, args);
        assert!(output.code == exit_code && output.stderr.contains(message), "{args:?}: {output:?}");
    }
}
