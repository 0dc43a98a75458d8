//! Tests that `doctor` reports accurately.

use std::net::TcpListener;
use std::path::Path;
use std::time::Duration;

use belfry_test_support::api_stub::{ApiReply, ApiStub};
use belfry_test_support::postgres::PostgresServer;
use belfry_test_support::redis::RedisServer;
use belfry_test_support::wait::{wait_elapsed, wait_until};
use serde_json::{Value, json};
use tokio::runtime::Runtime;

use super::run;
use super::server_process::ServerProcess;
use crate::server::LiveServer;

/// Runs `doctor` and returns its exit code and each check's name, verdict and message.
fn run_doctor(dir: &Path, args: &[&str], env: &[(&str, &str)]) -> (i32, Vec<(String, String, String)>) {
    let output = run(dir, &[&["doctor", "--output", "json"], args].concat(), env);
    let report: Value = serde_json::from_str(&output.stdout).unwrap_or_else(|_| panic!("{output:?}"));
    let string_field = |entry: &Value, key: &str| entry[key].as_str().unwrap().to_owned();
    let checks = report["checks"].as_array().unwrap();
    (
        output.code,
        checks
            .iter()
            .map(|entry| (string_field(entry, "check"), string_field(entry, "verdict"), string_field(entry, "what")))
            .collect(),
    )
}

#[track_caller]
fn assert_check(checks: &[(String, String, String)], check: &str, verdict: &str, message: &str) {
    let matching_check =
        checks.iter().find(|entry| entry.0 == check).unwrap_or_else(|| panic!("{check} in {checks:?}"));
    assert!(
        matching_check.1 == verdict && matching_check.2.contains(message),
        "{matching_check:?}, not {verdict} {message}"
    );
}

#[test]
fn a_server_from_another_folder_is_reported_as_another_program() {
    let (server_dir, empty_dir) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let server = ServerProcess::start(server_dir.path(), &["--port", "0"], &[]);
    let address = server.startup_info["address"].as_str().unwrap();
    let env = [("BELFRY__HTTP__LISTEN", address)];
    let (_, checks) = run_doctor(empty_dir.path(), &[], &env);
    assert_check(&checks, "server", "note", "another program is listening at");
    assert_check(&checks, "store", "note", "no store exists at");
    assert_check(&checks, "folder", "note", "does not exist yet");
    assert!(std::fs::read_dir(empty_dir.path()).unwrap().next().is_none(), "doctor must not create files");

    let (code, checks) = run_doctor(server_dir.path(), &[], &env);
    assert_eq!(code, 0, "{checks:?}");
    assert_check(&checks, "server", "ok", "ready at");
    assert_check(&checks, "store", "ok", "locked by the running server");
    assert_check(&checks, "clock", "ok", "not against a time server");

    let keys_output = run(empty_dir.path(), &["keys", "list"], &env);
    assert_eq!(keys_output.code, 1, "{keys_output:?}");
}

#[test]
fn an_open_folder_is_a_finding_only_if_it_has_the_store() {
    let dir = tempfile::tempdir().unwrap();
    let folder = dir.path().join(".belfry");
    std::fs::create_dir(&folder).unwrap();
    std::fs::set_permissions(&folder, std::os::unix::fs::PermissionsExt::from_mode(0o777)).unwrap();
    assert_check(&run_doctor(dir.path(), &[], &[]).1, "folder", "finding", "chmod 700");
    let redis = RedisServer::start_default();
    let env = [("BELFRY__STORE__KIND", "redis"), ("BELFRY__STORE__REDIS__URL", &redis.url())];
    assert_check(&run_doctor(dir.path(), &[], &env).1, "folder", "ok", "is writable");
}

#[test]
fn a_store_that_cannot_be_created_is_a_finding() {
    let dir = tempfile::tempdir().unwrap();
    std::fs::write(dir.path().join("file"), "x").unwrap();
    for path in ["/proc/x/y.db", "file/x.db"] {
        let (code, checks) = run_doctor(dir.path(), &[], &[("BELFRY__STORE__SQLITE__PATH", path)]);
        assert_eq!(code, 3, "{checks:?}");
        assert_check(&checks, "store", "finding", "cannot be created");
        assert_check(&checks, "folder", "finding", "");
    }
}

#[test]
fn unsubscribe_links_without_a_public_url_are_a_finding() {
    let dir = tempfile::tempdir().unwrap();
    let unused_address = TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap();
    let smtp_config = format!(
        "[providers.near]\nkind = \"smtp\"\nurl = \"smtp://{unused_address}\"\nfrom = \"a@b.example\"\n\
         [channels.email]\nproviders = [\"near\"]\n"
    );
    let run_diagnostics = |http_config: &str| {
        std::fs::write(dir.path().join("belfry.toml"), format!("{http_config}{smtp_config}")).unwrap();
        let text_output = run(dir.path(), &["check-config", "--config", "belfry.toml"], &[]);
        let json = run(dir.path(), &["check-config", "--config", "belfry.toml", "--output", "json"], &[]);
        let json: Value = serde_json::from_str(&json.stdout).unwrap();
        (run_doctor(dir.path(), &["--config", "belfry.toml"], &[]).1, text_output.stdout, json["notes"].clone())
    };
    let message = "http.public_url is not set, so emails of digest, marketing are refused";
    let (checks, text_output, notes) = run_diagnostics("");
    assert_check(&checks, "http.public_url", "finding", message);
    assert!(text_output.contains(&format!("\nnote: {message}")), "{text_output}");
    assert_eq!((notes[0]["key"].as_str(), notes.as_array().unwrap().len()), (Some("http.public_url"), 1));
    let (checks, text_output, notes) = run_diagnostics("[http]\npublic_url = \"https://notify.example.com\"\n");
    assert!(checks.iter().all(|entry| entry.0 != "http.public_url") && !text_output.contains("note:"), "{text_output}");
    assert_eq!(notes, serde_json::json!([]));
}

#[test]
fn a_provider_finding_includes_the_address_and_the_cause() {
    let dir = tempfile::tempdir().unwrap();
    // Bind and release a port to get an address that nothing listens on.
    let unused_address = TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap();
    let config = format!(
        "channels.email.providers = ['near', 'far']\n\
         [providers.near]\nkind = \"smtp\"\nurl = \"smtp://{unused_address}\"\nfrom = \"a@b.example\"\n\
         [providers.far]\nkind = \"smtp\"\nurl = \"smtp://mail.invalid:2525\"\nfrom = \"a@b.example\"\n"
    );
    std::fs::write(dir.path().join("belfry.toml"), config).unwrap();
    let (code, checks) = run_doctor(dir.path(), &["--config", "belfry.toml"], &[]);
    assert_eq!(code, 3, "{checks:?}");
    assert_check(
        &checks,
        "provider near",
        "finding",
        &format!("{unused_address}: the provider could not be reached: Connection refused"),
    );
    assert_check(
        &checks,
        "provider far",
        "finding",
        "mail.invalid:2525: the provider could not be reached: failed to lookup",
    );
}

#[test]
fn a_redis_that_denies_the_info_command_is_noted() {
    let (dir, redis) = (tempfile::tempdir().unwrap(), RedisServer::start_default());
    let () = redis.query(&["ACL", "SETUSER", "default", "-info"]);
    let url = redis.url();
    let environment = [("BELFRY__STORE__KIND", "redis"), ("BELFRY__STORE__REDIS__URL", url.as_str())];
    assert_check(&run_doctor(dir.path(), &[], &environment).1, "redis", "note", "a failover may go unnoticed");
}

#[test]
fn refused_redis_commands_are_named() {
    let (dir, redis) = (tempfile::tempdir().unwrap(), RedisServer::start_default());
    let () = redis.query(&["ACL", "SETUSER", "default", "-lpop", "-zrank"]);
    let url = redis.url();
    let (code, checks) =
        run_doctor(dir.path(), &[], &[("BELFRY__STORE__KIND", "redis"), ("BELFRY__STORE__REDIS__URL", &url)]);
    assert_eq!(code, 3, "{checks:?}");
    assert_check(&checks, "store", "finding", "LPOP, ZRANK");
}

#[test]
fn an_sqs_source_is_checked_without_receiving() {
    let attributes = json!({"ApproximateNumberOfMessages": "2", "ApproximateNumberOfMessagesNotVisible": "1"});
    let stub = ApiStub::start([
        ApiReply::json(200, &json!({"Attributes": attributes})),
        ApiReply::json(400, &json!({"__type": "com.amazonaws.sqs#QueueDoesNotExist"})),
    ]);
    let (dir, url) = (tempfile::tempdir().unwrap(), stub.url.replace("http://", "sqs+http://AKID@"));
    let config = format!(
        "[transports.t]\nurl = '{url}/1?region=eu-west-1'\n[sources.s]\ntransport = 't'\nfrom = 'e'\n\
         [routes.r]\ntype = '*'\nclass = 'receipt'\ntemplate = 'login_code'\nto.email = '/data/email'\n"
    );
    std::fs::write(dir.path().join("belfry.toml"), config).unwrap();
    let listen_address = belfry_test_support::ports::closed_address();
    let env = [("BELFRY__HTTP__LISTEN", listen_address.as_str()), ("BELFRY__TRANSPORTS__T__PASSWORD", "secret")];
    for (verdict, message) in [("ok", "accepts the credentials; lag 3"), ("finding", "QueueDoesNotExist")] {
        let (_, checks) = run_doctor(dir.path(), &["--config", "belfry.toml"], &env);
        assert_check(&checks, "source s", verdict, message);
    }
    assert!(
        stub.requests().iter().all(|request| request.header("x-amz-target") == Some("AmazonSQS.GetQueueAttributes"))
    );
}

#[test]
fn slow_history_is_checked_and_redis_memory_is_projected() {
    let (dir, redis, mut postgres) =
        (tempfile::tempdir().unwrap(), RedisServer::start_default(), PostgresServer::start());
    let (redis_url, postgres_url) = (redis.url(), postgres.url());
    let store_config = redis.store_config();
    let history_config = format!("[history]\nurl = '{postgres_url}'\nmove_after = '0s'\n");
    let mut server = LiveServer::start_with_store(Runtime::new().unwrap(), &store_config, &history_config);
    let request = json!({"class": "receipt", "channels": ["email"], "to": {"email": "ann@example.com"},
        "content": {"subject": "Hello", "text": "Hello"}});
    let mut keys = (0..u32::MAX).map(|index| format!("key-{index}"));
    let mut send = |count| keys.by_ref().take(count).for_each(|key| drop(server.send(&key, &request)));
    send(40);
    let listen_address = belfry_test_support::ports::closed_address();
    let env = [
        ("BELFRY__HTTP__LISTEN", listen_address.as_str()),
        ("BELFRY__STORE__KIND", "redis"),
        ("BELFRY__STORE__REDIS__URL", redis_url.as_str()),
        ("BELFRY__STORE__REDIS__ALLOW_SNAPSHOTS", "true"),
        ("BELFRY__ENCRYPTION__KEYS", crate::server::HISTORY_KEY),
        ("BELFRY__HISTORY__URL", postgres_url.as_str()),
    ];
    let (env_with_history, env_without_history) = (&env[..], &env[..5]);
    let () = redis.query(&["CONFIG", "SET", "maxmemory", "16mb"]);
    // A node stores its counters every few seconds. At 40 requests an hour, the projected memory without history is 17
    // MB, above `maxmemory`.
    let expected = [("memory", "finding", "Memory may run out in about"), ("history", "finding", "url is not set")];
    // A node drops counts that it fails to store, so keep sending until `doctor` sees enough.
    wait_for_checks(dir.path(), env_without_history, &expected, || send(4));
    server.stop();
    let expected = [("memory", "ok", "with history ("), ("history", "ok", "Postgres is reachable")];
    wait_for_checks(dir.path(), env_with_history, &expected, || ());

    let empty_database_url = postgres.url_of(&postgres.create_database());
    let env_with_empty_database =
        [env_without_history, &[("BELFRY__HISTORY__URL", empty_database_url.as_str())][..]].concat();
    wait_for_checks(dir.path(), &env_with_empty_database, &[("history", "finding", "history.adopt = ")], || ());
    let env_with_new_store = [env[0], env[5]];
    wait_for_checks(dir.path(), &env_with_new_store, &[("history", "finding", "the store is new")], || ());

    postgres.sql("CREATE USER guest; GRANT ALL ON ALL TABLES IN SCHEMA public TO PUBLIC");
    let guest_url = postgres.url().replace("postgres@", "guest@");
    let env_as_guest = [env_without_history, &[("BELFRY__HISTORY__URL", guest_url.as_str())][..]].concat();
    assert_check(&run_doctor(dir.path(), &[], &env_as_guest).1, "history access", "finding", "granted to PUBLIC");
    assert_check(&run_doctor(dir.path(), &[], env_with_history).1, "history access", "ok", "only to their owner");

    postgres.sql("DELETE FROM belfry_migrations WHERE version > 7");
    assert_check(&run_doctor(dir.path(), &[], env_with_history).1, "history", "note", "which `belfry serve` upgrades");

    let new_redis = RedisServer::start_default();
    let new_redis_url = new_redis.url();
    let foreign_url = postgres.url_of(&postgres.create_database()).replace("postgres@", "guest@");
    let new_env = [env[0], env[1], (env[2].0, &new_redis_url), env[3], env[4], (env[5].0, &foreign_url)];
    let checks = run_doctor(dir.path(), &[], &new_env).1;
    assert_check(&checks, "history", "finding", "GRANT CREATE ON SCHEMA to it\nNodes are not ready");
    assert!(checks.iter().all(|check| check.0 != "store format"), "{checks:?}");

    postgres.stop();
    let (code, checks) = run_doctor(dir.path(), &[], env_with_history);
    assert_eq!(code, 3, "{checks:?}");
    assert_check(&checks, "history", "finding", "Sending continues");
}

/// Runs `doctor` once a second until it reports each check with the given verdict and text.
fn wait_for_checks(dir: &Path, env: &[(&str, &str)], expected: &[(&str, &str, &str)], mut before_retry: impl FnMut()) {
    wait_until(&format!("doctor reports {expected:?}"), Duration::from_secs(120), || {
        let checks = run_doctor(dir, &[], env).1;
        let is_reported = |(name, verdict, text): &(&str, &str, &str)| {
            checks.iter().any(|check| check.0 == *name && check.1 == *verdict && check.2.contains(*text))
        };
        if expected.iter().all(is_reported) {
            return Some(());
        }
        before_retry();
        wait_elapsed(Duration::from_secs(1));
        None
    });
}

#[test]
fn the_running_server_is_asked_with_the_key_from_the_environment() {
    let dir = tempfile::tempdir().unwrap();
    let _server = ServerProcess::start(dir.path(), &["--port", "0"], &[]);
    let key_file = dir.path().join(".belfry/api-key");
    let key = std::fs::read_to_string(&key_file).unwrap();
    std::fs::remove_file(key_file).unwrap();
    let asks_for_key = |env: &[(&str, &str)]| {
        run_doctor(dir.path(), &[], env).1.iter().any(|check| check.2.contains("BELFRY_API_KEY"))
    };
    assert!(asks_for_key(&[]));
    assert!(!asks_for_key(&[("BELFRY_API_KEY", key.trim())]));
}

#[test]
fn a_workflows_folder_that_would_stop_the_server_is_a_finding() {
    let dir = tempfile::tempdir().unwrap();
    let steps = "{ name = 'a', send = { template = 'welcome', channels = ['email'] } }, { name = 'b', stop_if = 'steps.a.seen' }";
    std::fs::create_dir(dir.path().join("workflows")).unwrap();
    std::fs::write(dir.path().join("workflows/w.toml"), format!("class = 'receipt'\nsteps = [{steps}]")).unwrap();
    let (code, checks) = run_doctor(dir.path(), &[], &[]);
    assert_eq!(code, 3);
    assert_check(&checks, "workflows folder", "finding", "`steps.a.seen` stays false");
}
