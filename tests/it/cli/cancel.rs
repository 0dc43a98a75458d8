//! Tests `cancel` with filters: stopping a mistaken send and exporting who already received it.

use std::io::{BufRead as _, BufReader, Read as _};
use std::path::Path;
use std::process::Stdio;
use std::time::Duration;

use belfry_test_support::wait::wait_until;
use rustix::process::{Pid, Signal, kill_process};
use serde_json::{Value, json};

use super::server_process::ServerProcess;
use super::terminal::Terminal;
use super::{belfry_command, run};

fn run_json(dir: &Path, args: &[&str]) -> Value {
    let output = run(dir, &[args, &["--output", "json"]].concat(), &[]);
    assert_eq!(output.code, 0, "{args:?}: {output:?}");
    serde_json::from_str(&output.stdout).unwrap_or_else(|error| panic!("{error}: {output:?}"))
}

fn send(dir: &Path, to: &str, extra_args: &[&str]) -> Value {
    let args =
        ["send", "--class", "receipt", "--to", to, "--subject", "Hello", "--text", "It works.", "--group", "launch"];
    run_json(dir, &[&args, extra_args].concat())
}

/// Returns a send time within the API's 90-day limit, but late enough that nothing is sent during the test.
fn future_send_time() -> String {
    (jiff::Timestamp::now() + jiff::SignedDuration::from_hours(48)).to_string()
}

/// Submits the given number of scheduled notifications in batches.
fn schedule_notifications(server: &ServerProcess, api_key: &str, count: usize) {
    // Ignore the error: any other test in this binary installs the same crypto provider.
    drop(belfry_core::tls::crypto_provider().install_default());
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    let client = reqwest::Client::builder().no_proxy().build().unwrap();
    let send_at = future_send_time();
    for start in (0..count).step_by(1_000) {
        let build_item = |index: usize| {
            json!({"key": format!("k{index}"), "class": "receipt", "to": {"email": "ann@example.com"}, "group": "launch",
                "send_at": send_at, "content": {"subject": "S", "text": "T"}})
        };
        let items: Vec<Value> = (start..count.min(start + 1_000)).map(build_item).collect();
        let request = client
            .post(format!("{}/v1/notifications/batch", server.url()))
            .bearer_auth(api_key)
            .header("content-type", "application/json")
            .body(json!({"items": items}).to_string());
        assert_eq!(runtime.block_on(request.send()).unwrap().status(), 200);
    }
}

const KEY: &str = "operator-0123456789abcdef0123456789abcdef";

/// Starts a server with extra settings. It logs only errors, because nothing drains its log pipe while it runs.
fn start_server(dir: &Path, settings: &str) -> ServerProcess {
    std::fs::write(dir.join("belfry.toml"), format!("[log]\nlevel = \"error\"\n{settings}")).unwrap();
    let bootstrap_env = [("BELFRY_BOOTSTRAP_KEY", KEY)];
    ServerProcess::start(dir, &["--port", "0", "--config", "belfry.toml"], &bootstrap_env)
}

/// Writes the API key to a file and returns the flags that make a command use it.
fn api_key_flags(dir: &Path) -> [&str; 2] {
    std::fs::write(dir.join("key"), KEY).unwrap();
    ["--api-key-file", "key"]
}

#[test]
fn a_mistaken_send_is_paused_cancelled_and_exported() {
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    let _server = ServerProcess::start(dir, &["--port", "0"], &[]);
    for (to, reference) in [("out1@example.com", "=out"), ("out2@example.com", "crm-2")] {
        send(dir, to, &["--reference", reference, "--wait"]);
    }
    let send_at = future_send_time();
    for index in 0..3 {
        send(dir, "late@example.com", &["--send-at", &send_at, "--key", &format!("late-{index}")]);
    }
    let rejection = run(dir, &["cancel", "--group", "launch"], &[]);
    assert!(rejection.code == 2 && rejection.stderr.contains("--reason is required"), "{rejection:?}");
    let rejection = run(dir, &["cancel", "--recipient", "x", "--reason", "wrong price", "--pause"], &[]);
    assert!(
        rejection.code == 2
            && rejection.stderr.contains("--pause: requires --group, --workflow, --template or --class"),
        "{rejection:?}"
    );
    let rejection = run(dir, &["cancel", "--group", "launch", "--reason", "x", "--export", "who.xlsx"], &[]);
    assert!(rejection.code == 2 && rejection.stderr.contains("must end in .csv or .ndjson"), "{rejection:?}");
    let rejection = run(dir, &["cancel", "--from", "yesterday", "--dry-run"], &[]);
    assert!(rejection.code == 2 && rejection.stderr.contains("--from: must be an RFC 3339 date-time"), "{rejection:?}");
    let rejection = run(dir, &["cancel", "--key", "a b", "--dry-run"], &[]);
    assert!(rejection.code == 2 && rejection.stderr.contains("--key: must have 1 to 255 visible"), "{rejection:?}");

    let dry_run = run(dir, &["cancel", "--key", "late-1", "--key", "late-7", "--dry-run"], &[]);
    assert!(dry_run.stdout.starts_with("1 notification: 1 delivery would be cancelled, 0 in flight"), "{dry_run:?}");
    let args = ["cancel", "--group", "launch", "--reason", "wrong price", "--pause", "--export", "who.csv"];
    let output = run(dir, &args, &[]);
    assert_eq!(output.code, 0, "{output:?}");
    assert!(
        output.stdout.contains(
            "5 notifications: 3 deliveries cancelled, 0 in flight (will not be retried), 2 already finished; 2 in total may have reached a recipient\n"
        ) && output.stdout.contains("A corrected run needs new keys.")
            && output.stdout.contains("2 deliveries that may have reached a recipient: who.csv"),
        "{output:?}"
    );
    let pause_id = output.stdout.split("belfry pauses resume ").nth(1).unwrap().trim();
    assert!(
        output.stderr.contains("paused: group launch, except for code, security (") && output.stderr.contains(pause_id),
        "{output:?}"
    );
    assert_eq!(run_json(dir, &["pauses", "list"])["data"][0]["name"], "launch");
    let export = std::fs::read_to_string(dir.join("who.csv")).unwrap();
    let rows: Vec<&str> = export.lines().collect();
    assert_eq!(rows.len(), 3, "{export}");
    assert!(
        rows[0].starts_with("notification,accepted_at,class,template,recipient,reference,delivery,channel,address")
    );
    assert!(rows[1].contains(",crm-2,dlv_") && rows[2].contains(",'=out,dlv_"), "{export}");
    assert!(export.contains(",email,o…@example.com,accepted,20") && !export.contains("out1@"), "{export}");

    // A rerun refuses to overwrite the export file. With a new file and JSON output, it cancels nothing new.
    let rerun = run(dir, &args, &[]);
    assert!(rerun.code == 2 && rerun.stderr.contains("already exists"), "{rerun:?}");
    let rerun = run_json(dir, &["cancel", "--group", "launch", "--reason", "again", "--export", "who.ndjson"]);
    assert_eq!((&rerun["cancelled"], &rerun["cancelled_before"], &rerun["out"]), (&json!(3), &json!(3), &json!(2)));
    assert_eq!((&rerun["exported"], &rerun["corrected_run"]["code"]), (&json!(2), &json!("needs_new_keys")));
    let export = std::fs::read_to_string(dir.join("who.ndjson")).unwrap();
    let first_row: Value = serde_json::from_str(export.lines().next().unwrap()).unwrap();
    assert_eq!((&first_row["reference"], &first_row["state"]), (&json!("crm-2"), &json!("accepted")));
    let resume_output = run(dir, &["pauses", "resume", pause_id], &[]);
    assert_eq!(resume_output.code, 0, "{resume_output:?}");
}

#[test]
fn cancelling_and_deleting_say_how_many_runs_remain_and_can_end_them() {
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    let _server = ServerProcess::start(dir, &["--port", "0"], &[]);
    let steps = json!([{"name": "wait", "delay": "1d"}, {"name": "mail", "send": {"template": "welcome"}}]);
    std::fs::write(dir.join("w.json"), json!({"class": "receipt", "steps": steps}).to_string()).unwrap();
    let stdout_of = |command: &str| {
        let output = run(dir, &Vec::from_iter(command.split(' ')), &[]);
        assert_eq!(output.code, 0, "{command}: {output:?}");
        output.stdout
    };
    stdout_of("workflows push w.json");
    for name in ["ann", "bob"] {
        stdout_of(&format!("workflows trigger w --key {name} --recipient {name}"));
    }
    wait_until("Ann's run waits", Duration::from_secs(60), || {
        let output = stdout_of("cancel --recipient ann --reason left");
        output.contains("\n1 workflow run is unfinished and may send more. To end them, add --runs.").then_some(())
    });
    assert_eq!(run_json(dir, &["cancel", "--recipient", "ann", "--reason", "left", "--runs"])["runs_cancelled"], 1);
    let rejection = run(dir, &["cancel", "--template", "welcome", "--reason", "left", "--runs"], &[]);
    assert!(rejection.code == 2 && rejection.stderr.contains("--template: cannot be combined"), "{rejection:?}");
    wait_until("Bob's run waits", Duration::from_secs(60), || {
        stdout_of("workflows delete w").contains("1 run is unfinished and may send more.").then_some(())
    });
    let output = stdout_of("workflows delete w --runs");
    assert!(output.starts_with("w was already deleted\n") && output.contains("runs of 1 trigger"), "{output}");
    let output = run(dir, &["workflows", "delete", "w", "--output", "json"], &[]);
    assert_eq!((output.code, output.stdout.trim()), (3, r#"{"deleted":false,"name":"w"}"#));
}

/// The progress printed before the command is killed contains the cursor to resume from.
#[test]
fn slow_a_cancel_killed_half_way_resumes_from_its_cursor() {
    const NOTIFICATION_COUNT: usize = 2_500;
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    let server = start_server(dir, "");
    let key_flags = api_key_flags(dir);
    schedule_notifications(&server, KEY, NOTIFICATION_COUNT);
    let cancel_args = [&["cancel", "--group", "launch", "--reason", "wrong list"][..], &key_flags].concat();
    let mut child =
        belfry_command(dir, &cancel_args, &[]).stderr(Stdio::piped()).stdout(Stdio::null()).spawn().unwrap();
    let mut line = String::new();
    BufReader::new(child.stderr.take().unwrap()).read_line(&mut line).unwrap();
    child.kill().unwrap();
    child.wait().unwrap();
    let (reported_count, cursor) = line.split_once(" notifications; resume from here with --cursor ").expect(&line);
    assert_eq!(reported_count, "1000");
    let resumed_report = run_json(dir, &[&cancel_args[..], &["--cursor", cursor.trim()]].concat());
    // Every notification not yet reported is counted once. Any that the killed command cancelled after its last report
    // are also counted in `cancelled_before`.
    assert_eq!(
        (&resumed_report["notifications"], &resumed_report["cancelled"]),
        (&json!(NOTIFICATION_COUNT - 1_000), &json!(NOTIFICATION_COUNT - 1_000)),
        "{resumed_report}"
    );
    let final_report = run_json(dir, &[&["cancel", "--group", "launch", "--dry-run"][..], &key_flags].concat());
    assert_eq!(
        (&final_report["cancelled"], &final_report["cancelled_before"]),
        (&json!(NOTIFICATION_COUNT), &json!(NOTIFICATION_COUNT)),
        "{final_report}"
    );
}

#[test]
fn slow_an_interrupted_cancel_reports_its_progress_and_cursor() {
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    let key_flags = api_key_flags(dir);
    let first_server = start_server(dir, "");
    schedule_notifications(&first_server, KEY, 1_200);
    drop(first_server);
    // After ten pages the rate limit makes the command wait.
    let rate_limit_config = "[http.rate_limit]\nrate = 1\nper = \"50s\"\nburst = 10\n";
    let limited_server = start_server(dir, rate_limit_config);
    let cancel_args = [&["cancel", "--group", "launch", "--reason", "wrong list"][..], &key_flags].concat();
    let mut child =
        belfry_command(dir, &cancel_args, &[]).stderr(Stdio::piped()).stdout(Stdio::null()).spawn().unwrap();
    let mut stderr = BufReader::new(child.stderr.take().unwrap());
    let mut line = String::new();
    stderr.read_line(&mut line).unwrap();
    assert!(line.starts_with("1000 notifications; resume from here"), "{line}");
    kill_process(Pid::from_child(&child), Signal::INT).unwrap();
    let mut message = String::new();
    stderr.read_to_string(&mut message).unwrap();
    assert_eq!(child.wait().unwrap().code(), Some(1), "{message}");
    assert!(
        message.contains("belfry: interrupted\nProgress so far: 1000 notifications: 1000 deliveries cancelled"),
        "{message}"
    );
    let cursor = message.split("add --cursor ").nth(1).unwrap().split(' ').next().unwrap();
    drop(limited_server);
    let _third_server = start_server(dir, "");
    let resumed_report = run_json(dir, &[&cancel_args[..], &["--cursor", cursor]].concat());
    assert_eq!(
        (&resumed_report["notifications"], &resumed_report["cancelled_before"]),
        (&json!(200), &json!(0)),
        "{resumed_report}"
    );
    let invalid_cursor_output = run(dir, &[&cancel_args[..], &["--cursor", "x"]].concat(), &[]);
    assert!(
        invalid_cursor_output.code == 2 && invalid_cursor_output.stderr.contains("--cursor: must be a `next_cursor`"),
        "{invalid_cursor_output:?}"
    );
}

#[test]
fn on_a_terminal_cancel_counts_prompts_and_shows_progress() {
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    let server = start_server(dir, "");
    let key_flags = api_key_flags(dir);
    schedule_notifications(&server, KEY, 250);
    let cancel_args = [&["cancel", "--group", "launch", "--reason", "wrong list"][..], &key_flags].concat();
    let cancelled_count = || {
        run_json(dir, &[&["cancel", "--group", "launch", "--dry-run"][..], &key_flags].concat())["cancelled_before"]
            .clone()
    };
    let preview = "250 notifications: 250 deliveries would be cancelled";
    for answer in ["n\n", "\n", "yea\n"] {
        let mut terminal = Terminal::start(dir, &cancel_args);
        terminal.wait_for_text("Cancel? [y/N] ");
        terminal.type_text(answer);
        let (status, screen) = terminal.wait_for_exit();
        assert!(status.code() == Some(1) && screen.contains(preview), "{screen:?}");
        assert!(screen.contains("nothing was cancelled"), "{screen:?}");
    }
    assert_eq!(cancelled_count(), 0);
    let mut terminal = Terminal::start(dir, &cancel_args);
    terminal.wait_for_text("Cancel? [y/N] ");
    terminal.type_text("y\n");
    let (status, screen) = terminal.wait_for_exit();
    assert!(status.success(), "{screen:?}");
    let bar = format!("\r\u{1b}[2K[{}{}] 100 of 250 notifications\r", "#".repeat(12), "·".repeat(18));
    assert!(screen.contains(&bar) && screen.contains("250 deliveries cancelled, 0 in flight"), "{screen:?}");
    assert_eq!(cancelled_count(), 250);
    // With `--yes` there is no prompt and no initial count, so the progress line has no total.
    let (status, screen) = Terminal::start(dir, &[&cancel_args[..], &["--yes"]].concat()).wait_for_exit();
    assert!(
        status.success() && !screen.contains("[y/N]") && screen.contains("\u{1b}[2K100 notifications\r"),
        "{screen:?}"
    );
}
