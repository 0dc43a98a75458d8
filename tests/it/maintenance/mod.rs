//! End-to-end tests of reconciliation, archiving, history and erasure, with running servers and the `belfry` binary.

mod archive;
mod ended_work;
mod history;
mod privacy;
mod provider_logs;
mod reconcile;

use std::process::Command;
use std::time::Duration;

use serde_json::{Value, json};

use crate::server::{KEY, LiveServer};

const TIMEOUT: Duration = Duration::from_secs(90);

fn email_request(to: &Value, text: &str) -> Value {
    json!({"class": "receipt", "to": to, "channels": ["email"], "content": {"subject": "Hello", "text": text}})
}

/// Returns `body` with `field` set to `value`.
fn with_field(mut body: Value, field: &str, value: Value) -> Value {
    body[field] = value;
    body
}

fn in_an_hour() -> Value {
    json!(jiff::Timestamp::now() + jiff::SignedDuration::from_hours(1))
}

/// Runs a CLI command against this server and returns its exit code, stdout and stderr.
pub(crate) fn run_cli(server: &LiveServer, args: &[&str]) -> (i32, String, String) {
    let mut command = Command::new(env!("CARGO_BIN_EXE_belfry"));
    command
        .current_dir(server.dir.path())
        .env_clear()
        .env("AWS_EC2_METADATA_DISABLED", "true")
        .env("BELFRY_API_KEY", KEY)
        .args(args)
        .args(["--server", &server.url()]);
    let output = command.output().unwrap();
    (
        output.status.code().unwrap(),
        String::from_utf8(output.stdout).unwrap(),
        String::from_utf8(output.stderr).unwrap(),
    )
}

fn run_cli_json(server: &LiveServer, args: &[&str]) -> (i32, Value) {
    let (exit_code, stdout, stderr) = run_cli(server, &[args, &["--output", "json"]].concat());
    (exit_code, serde_json::from_str(&stdout).unwrap_or_else(|_| panic!("{exit_code}: {stdout}{stderr}")))
}

fn record_exists(server: &LiveServer, id: &str) -> bool {
    let (status, response) = server.call_with_retries("GET", &format!("/v1/notifications/{id}"), None, None);
    status == 200 && response.get("deliveries").is_some()
}

fn expect_array(value: &Value) -> &[Value] {
    value.as_array().unwrap_or_else(|| panic!("not an array: {value}"))
}
