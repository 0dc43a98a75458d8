//! `belfry settings`, and the other commands' use of stored settings.

use std::path::Path;

use belfry_test_support::smtp_stub::{SmtpScript, SmtpStub, StubTls};
use rustix::process::Signal;
use tokio::runtime::Runtime;

use super::PASSWORD;
use super::sender_check::DnsMock;
use crate::cli::belfry_command;
use crate::cli::server_process::ServerProcess;

/// Runs a command, checks its exit code and returns all that it printed.
fn run_in(dir: &Path, command: &str, expected_code: i32) -> String {
    let args = Vec::from_iter(command.split(' '));
    let output = belfry_command(dir, &args, &[("WRONG", "wrong")]).output().unwrap();
    let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    assert!(output.status.code() == Some(expected_code) && !text.contains(PASSWORD), "{command}: {text}");
    text
}

#[test]
fn origins_a_web_push_key_and_a_senders_status_are_available_from_the_command_line() {
    let dir = tempfile::tempdir().unwrap();
    let run = |command: &str, expected_code: i32| run_in(dir.path(), command, expected_code);
    let dns_servers = format!("[\"{}\"]", DnsMock::start().address);
    let variables = [("BELFRY__SETTINGS__DNS_SERVERS", dns_servers.as_str())];
    let _server = ServerProcess::start(dir.path(), &["--port", "0"], &variables);
    let origins = run("settings set http.cors_origins https://a.example,https://b.example http://c.example", 0);
    assert!(origins.contains(r#"["https://a.example","https://b.example","http://c.example"]"#), "{origins}");
    let web_push = run("settings set providers.web kind=web_push subject=mailto:ops@example.com", 0);
    assert!(web_push.contains("Public key for browsers: B"), "{web_push}");
    assert!(run("settings export", 0).starts_with("# A Web Push key"));
    run("settings set senders.shop tenants=default domain=example.com", 0);
    assert!(run("settings check senders.shop", 3).contains("missing: _dmarc.example.com"));
}

#[test]
fn slow_a_provider_is_set_checked_tested_and_exported_from_the_command_line() {
    let runtime = Runtime::new().unwrap();
    let stub = runtime.block_on(SmtpStub::start(SmtpScript::default().with_login("shop", PASSWORD)));
    let dir = tempfile::tempdir().unwrap();
    let run = |command: &str, expected_code: i32| run_in(dir.path(), command, expected_code);
    let server = ServerProcess::start(dir.path(), &["--port", "0"], &[]);
    let set = format!("settings set providers.main kind=smtp url=smtp://shop@{} from=shop@example.com", stub.address());
    assert!(run(&format!("{set} password=x"), 2).contains("--file password=PATH"));
    assert!(
        run(&format!("{set} connections=0 --variable password=WRONG"), 2).contains("connections: must be at least 1")
    );
    run(&format!("{set} --variable password=WRONG"), 0);
    run("settings check main", 3);
    assert!(run("doctor", 3).contains("provider main"));

    // As Notepad saves it.
    std::fs::write(dir.path().join("password.txt"), format!("\u{feff}{PASSWORD}\r\n")).unwrap();
    assert!(run("settings set providers.main --file password=password.txt", 0).contains("(set)"));
    assert!(run("doctor", 3).contains("http.public_url"));
    let cap = run("settings set caps.few per=scope limit=1 window=1h on_limit=defer templates=nope --unset limt", 0);
    for warning in ["once a class lists it", "\"nope\" does not exist", "limt is not stored"] {
        assert!(cap.contains(warning), "{cap}");
    }
    assert!(run("doctor", 3).contains("caps.few has no effect"));
    assert!(
        run("settings delete caps.few", 0).contains("Deleted")
            && run("settings delete caps.few", 3).contains("Nothing")
    );
    run("settings set http.public_url https://notify.example.com", 0);
    let sender = run("settings set senders.shop tenants=default domain=example.com", 0);
    assert!(sender.contains("p=none\nPublish it only if neither this domain nor a parent"), "{sender}");
    run("settings delete senders.shop", 0);
    run("settings set environments.staging allow=*@ours.example", 0);
    run("settings check main", 0);
    assert!(!run("doctor", 0).contains("none configured"));
    run("settings test main email=ann@example.com", 0);
    assert_eq!(runtime.block_on(stub.wait_for_messages(1))[0].to, ["ann@example.com"]);

    std::fs::write(dir.path().join("exported.toml"), run("settings export", 0)).unwrap();
    std::fs::create_dir(dir.path().join("secrets")).unwrap();
    std::fs::write(dir.path().join("secrets/providers.main.password"), PASSWORD).unwrap();
    let effective = run("check-config --config exported.toml", 0);
    assert!(
        ["providers.main.url", "channels.email.providers", "environments.staging.allow"]
            .iter()
            .all(|key| effective.contains(key))
    );

    server.signal(Signal::TERM);
    let (_, log) = server.wait_for_exit();
    assert!(!log.contains(PASSWORD), "{log}");
    run("keys create --env staging", 0);
}

#[test]
fn set_takes_full_keys_and_prints_only_what_changed() {
    let dir = tempfile::tempdir().unwrap();
    let _server = ServerProcess::start(dir.path(), &["--port", "0"], &[]);
    let set = |args: &str, expected_code| {
        let text = run_in(dir.path(), &format!("settings set {args}"), expected_code);
        Vec::from_iter(text.split_whitespace()).join(" ")
    };
    assert_eq!(set("classes.receipt.resend_limit=7", 0), "KEY VALUE SOURCE resend_limit 7 stored");
    assert_eq!(set("classes.receipt resend_limit=7", 0), "classes.receipt is unchanged.");
    assert!(set("classes.receipt --unset resend_limit", 0).ends_with(" default"));
    assert!(set("outbox.fallback=false", 0).starts_with("KEY VALUE SOURCE value false stored"));
    assert!(set("outbox.fallback=true classes.code.resend_limit=7", 2).contains("set classes.code separately"));
    assert!(set("providers.main=smtp", 2).contains("providers.main.KEY=VALUE"));
    assert!(set("providers.main.password=x", 2).contains("--file password=PATH"));
    let created = set("providers.main.kind=smtp providers.main.url=smtp://127.0.0.1:1025 from=a@example.com", 0);
    assert!(created.contains("a@example.com") && !created.contains("timeouts"), "{created}");
    assert!(set("providers.main ca_file=ca.pem", 2).contains("--file ca=PATH"));
    let tls = StubTls::new();
    assert_eq!(
        set(&format!("providers.main --file ca={}", tls.ca_file.display()), 0),
        "KEY VALUE SOURCE ca (set) stored"
    );
    assert_eq!(set("providers.main --unset ca", 0), "KEY VALUE SOURCE ca (not set) default");
}

#[test]
fn doctor_mentions_a_path_prefix_and_an_active_pause() {
    let dir = tempfile::tempdir().unwrap();
    let run = |command: &str| run_in(dir.path(), command, 0);
    let _server = ServerProcess::start(dir.path(), &["--port", "0"], &[]);
    let notes = || {
        let report = run("doctor --output json");
        ["has a path prefix", "sending is paused for: channel sms"].map(|note| report.contains(note))
    };
    run("settings set http.public_url=https://shop.example/");
    assert_eq!(notes(), [false, false]);
    run("settings set http.public_url=https://shop.example/notify");
    run("pauses add channel sms");
    assert_eq!(notes(), [true, true]);
}
