//! Tests the `keys` command, with and without a running server that owns the store.

use std::path::Path;

use rustix::process::Signal;
use serde_json::{Value, json};

use super::run;
use super::server_process::ServerProcess;

fn run_json(dir: &Path, args: &[&str]) -> Value {
    let output = run(dir, &[args, &["--output", "json"]].concat(), &[]);
    assert_eq!(output.code, 0, "{args:?}: {output:?}");
    serde_json::from_str(&output.stdout).unwrap()
}

const STATUS_ARGS: [&str; 4] = ["status", "ntf_000000000000000000000000", "--api-key-file", "key"];

/// Creates, lists and revokes keys. The behaviour must be the same with and without a server.
fn assert_key_lifecycle(dir: &Path) {
    let created_key =
        run_json(dir, &["keys", "create", "--tenant", "shop", "--permissions", "read", "--name", "night shift"]);
    let (id, key) = (created_key["id"].as_str().unwrap(), created_key["key"].as_str().unwrap());
    let list_output = run(dir, &["keys", "list"], &[]);
    let row = list_output.stdout.lines().find(|line| line.starts_with(id)).unwrap_or_else(|| panic!("{list_output:?}"));
    assert!(row.contains("night shift") && row.contains("shop") && !list_output.stdout.contains(key), "{row}");

    let stdout = run(dir, &["keys", "create"], &[]).stdout;
    assert!(stdout.contains("for tenant default, environment live") && stdout.contains("login codes"));

    let limits = ["--classes", "marketing", "--templates", "weekly", "--expires", "7d"];
    let restricted = run_json(dir, &[&["keys", "create", "--permissions", "send"][..], &limits].concat());
    assert_eq!(restricted["only"], json!({"classes": ["marketing"], "templates": ["weekly"]}));
    assert_eq!(restricted["namespace"], restricted["id"]);
    let rolled = run_json(dir, &["keys", "roll", restricted["id"].as_str().unwrap(), "--overlap", "0s"]);
    assert_eq!([&rolled["only"], &rolled["namespace"]], [&restricted["only"], &restricted["id"]]);
    let stdout = run(dir, &["keys", "list"], &[]).stdout;
    for state in ["expired 2", "expires 2", "only classes marketing and templates weekly"] {
        assert!(stdout.contains(state), "{stdout}");
    }
    let stdout = run(dir, &["doctor", "--output", "json"], &[]).stdout;
    assert!(stdout.contains("1 API key expires within 7 days"), "{stdout}");
    for (flag, value) in [("--classes", "marketting"), ("--expires", "2001-01-01T00:00:00Z")] {
        let output = run(dir, &["keys", "create", flag, value], &[]);
        assert!(output.code > 0 && output.stderr.contains(flag), "{output:?}");
    }

    let revoke_output = run(dir, &["keys", "revoke", id], &[]);
    assert!(revoke_output.code == 0 && revoke_output.stdout.contains("is revoked"), "{revoke_output:?}");
    let second_revoke_output = run(dir, &["keys", "revoke", id], &[]);
    assert!(
        second_revoke_output.code == 0 && second_revoke_output.stdout.contains("was already revoked at 2"),
        "{second_revoke_output:?}"
    );
    let unknown_key_output = run(dir, &["keys", "revoke", "key_000000000000"], &[]);
    assert_eq!(unknown_key_output.code, 1, "{unknown_key_output:?}");
    let invalid_env_output = run(dir, &["keys", "create", "--env", "stagging"], &[]);
    assert!(
        invalid_env_output.code > 0
            && invalid_env_output.stderr.contains("--env")
            && invalid_env_output.stderr.contains("is not configured"),
        "{invalid_env_output:?}"
    );
}

#[test]
fn keys_are_created_and_revoked_without_a_server() {
    let dir = tempfile::tempdir().unwrap();
    let server = ServerProcess::start(dir.path(), &["--port", "0"], &[]);
    server.signal(Signal::INT);
    assert_eq!(server.wait_for_exit().0.code(), Some(0));
    assert_key_lifecycle(dir.path());
    let restarted_server = ServerProcess::start(dir.path(), &["--port", "0"], &[]);
    assert_eq!(restarted_server.startup_info["api_key"], Value::Null);
}

#[test]
fn keys_are_created_and_revoked_while_a_server_owns_the_store() {
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    let _server = ServerProcess::start(dir, &["--port", "0"], &[]);
    assert_key_lifecycle(dir);

    // Creating and revoking a key both take effect immediately.
    let created_key = run_json(dir, &["keys", "create", "--permissions", "read"]);
    std::fs::write(dir.join("key"), created_key["key"].as_str().unwrap()).unwrap();
    let not_found_output = run(dir, &STATUS_ARGS, &[]);
    assert!(not_found_output.code == 1 && not_found_output.stderr.contains("404"), "{not_found_output:?}");
    run_json(dir, &["keys", "revoke", created_key["id"].as_str().unwrap()]);
    let unauthorized_output = run(dir, &STATUS_ARGS, &[]);
    assert!(unauthorized_output.code == 1 && unauthorized_output.stderr.contains("401"), "{unauthorized_output:?}");

    // Reaching the server is not enough: managing keys requires an API key.
    std::fs::remove_file(dir.join(".belfry/api-key")).unwrap();
    let no_key_output = run(dir, &["keys", "list"], &[]);
    assert!(no_key_output.code == 1 && no_key_output.stderr.contains("--api-key-file"), "{no_key_output:?}");
}

#[test]
fn the_bootstrap_key_creates_keys_for_every_tenant() {
    let dir = tempfile::tempdir().unwrap();
    let env = [("BELFRY_BOOTSTRAP_KEY", "a-bootstrap-key-of-40-visible-characters")];
    let server = ServerProcess::start(dir.path(), &["--port", "0"], &env);
    assert_eq!((&server.startup_info["api_key"], &server.startup_info["api_key_file"]), (&Value::Null, &Value::Null));
    for args in [&["keys", "create", "--tenant", "shop"][..], &["keys", "create", "--tenant", "bank", "--env", "test"]]
    {
        let output = run(dir.path(), args, &env);
        assert_eq!(output.code, 0, "{output:?}");
    }
    let list_output = run(dir.path(), &["keys", "list"], &env);
    assert!(list_output.stdout.contains("shop") && list_output.stdout.contains("bank"), "{list_output:?}");
}
