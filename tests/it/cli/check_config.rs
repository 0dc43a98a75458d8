//! Tests `check-config`, and which configuration values may be printed.

use std::os::unix::ffi::OsStrExt;

use super::{CommandOutput, belfry_command, run};

const PASSWORD: &str = "correct-horse-battery";

fn write_smtp_config(dir: &std::path::Path) {
    std::fs::write(dir.join("password"), format!("{PASSWORD}\n")).unwrap();
    std::fs::write(
        dir.join("belfry.toml"),
        "[providers.main]\nkind = \"smtp\"\nurl = \"smtps://u@mail.invalid\"\nfrom = \"a@b.example\"\n\
         password_file = \"password\"\n[channels.email]\nproviders = [\"main\"]\n",
    )
    .unwrap();
}

#[test]
fn effective_settings_are_shown_with_their_source() {
    let dir = tempfile::tempdir().unwrap();
    write_smtp_config(dir.path());
    let env = [("BELFRY_CONFIG", "belfry.toml"), ("BELFRY__HTTP__MAX_CONNECTIONS", "9")];
    let output = run(dir.path(), &["check-config", "--output", "json"], &env);
    assert_eq!(output.code, 0, "{output:?}");
    let report: serde_json::Value = serde_json::from_str(&output.stdout).unwrap();
    let setting = |key: &str| {
        let settings = report["settings"].as_array().unwrap();
        let entry = settings.iter().find(|entry| entry["key"] == key).unwrap_or_else(|| panic!("{key}"));
        (entry["value"].clone(), entry["from"].as_str().unwrap().to_owned())
    };
    let value_and_source = |value: serde_json::Value, from: &str| (value, from.to_owned());
    assert_eq!(setting("http.listen"), value_and_source("127.0.0.1:8090".into(), "default"));
    assert_eq!(setting("http.max_connections"), value_and_source(9.into(), "BELFRY__HTTP__MAX_CONNECTIONS"));
    assert_eq!(setting("classes.code.channels"), value_and_source(serde_json::json!(["email", "sms"]), "default"));
    assert_eq!(setting("providers.main.url"), value_and_source("smtps://u@mail.invalid".into(), "belfry.toml"));
    assert_eq!(setting("providers.main.password"), value_and_source("(set)".into(), "password"));
    assert_eq!(setting("integrations.alerts.dedup_window"), value_and_source("4m".into(), "default"));
    assert_eq!(setting("classes.digest.guarantee"), value_and_source("at_most_once".into(), "default"));

    let table = run(dir.path(), &["check-config"], &env);
    let line = table.stdout.lines().find(|line| line.starts_with("classes.digest.guarantee")).unwrap();
    assert!(line.contains("\"at_most_once\""), "{line}");
    let line = table.stdout.lines().find(|line| line.starts_with("http.max_connections")).unwrap();
    assert!(line.split_whitespace().eq(["http.max_connections", "9", "BELFRY__HTTP__MAX_CONNECTIONS"]), "{line}");
}

#[test]
fn every_config_error_includes_its_key() {
    let dir = tempfile::tempdir().unwrap();
    std::fs::write(
        dir.path().join("bad.toml"),
        "[http]\nlistne = \"127.0.0.1:1\"\n[caps.x]\nper = \"scope\"\nlimit = 0\nwindow = \"1h\"\non_limit = \"defer\"\n\
         [classes.digest]\nresend_limit = 3\ncaps = [\"x\"]\n[store]\nkind = \"oracle\"\n",
    )
    .unwrap();
    let args = ["check-config", "--config", "bad.toml"];
    let output = run(dir.path(), &args, &[]);
    assert_eq!((output.code, output.stdout.as_str()), (78, ""));
    for line in [
        "http.listne: unknown key; did you mean \"listen\"? (bad.toml)",
        "caps.x.limit: must be from 1 to 10000 (bad.toml)",
        "store.kind: expected one of \"sqlite\", \"redis\" (bad.toml)",
        "classes.digest.resend_limit: must be 0: an at_most_once class never resends after an unknown outcome (bad.toml)",
    ] {
        assert!(output.stderr.contains(line), "{line} in {}", output.stderr);
    }
    let output = run(dir.path(), &[&args[..], &["--output", "json"]].concat(), &[]);
    let report: serde_json::Value = serde_json::from_str(&output.stdout).unwrap();
    let keys: Vec<&str> =
        report["problems"].as_array().unwrap().iter().map(|entry| entry["key"].as_str().unwrap()).collect();
    let expected = ["caps.x.limit", "classes.digest.resend_limit", "http.listne", "store.kind"];
    assert_eq!((output.code, keys), (78, expected.to_vec()));
}

#[test]
fn a_removed_key_is_unknown_in_a_file_and_in_the_environment() {
    let dir = tempfile::tempdir().unwrap();
    let text =
        "[remember]\nrecord = '20d'\n[classes.digest]\ngather = '1h'\n[workflows]\nthrottle_after_urgent = '20s'\n";
    std::fs::write(dir.path().join("old.toml"), text).unwrap();
    let args = ["check-config", "--config", "old.toml", "--output", "json"];
    let output = run(dir.path(), &args, &[("BELFRY__ENGINE__POLL", "1s")]);
    let report: serde_json::Value = serde_json::from_str(&output.stdout).unwrap();
    let problems = report["problems"].as_array().unwrap();
    let keys: Vec<&str> = problems.iter().map(|problem| problem["key"].as_str().unwrap()).collect();
    let expected = ["classes.digest.gather", "engine.poll", "remember", "workflows.throttle_after_urgent"];
    assert_eq!((output.code, keys), (78, expected.to_vec()));
    assert!(problems.iter().all(|problem| problem["problem"].as_str().unwrap().starts_with("unknown ")), "{report}");
}

#[test]
fn a_secret_is_never_printed() {
    let dir = tempfile::tempdir().unwrap();
    write_smtp_config(dir.path());
    let bootstrap_key = "bootstrap-key-of-thirty-two-letters";
    let file_env = [("BELFRY_CONFIG", "belfry.toml"), ("BELFRY_BOOTSTRAP_KEY", bootstrap_key)];
    // A password given twice is rejected, and still not printed.
    let duplicate_password_env = [file_env[0], file_env[1], ("BELFRY__PROVIDERS__MAIN__PASSWORD", PASSWORD)];
    // The password is set under the wrong key.
    let misplaced_password_env = [("BELFRY__PROVIDERS__MAIN__CONNECTIONS", PASSWORD), file_env[0], file_env[1]];
    for (env, code) in [(&file_env[..], 0), (&duplicate_password_env[..], 78), (&misplaced_password_env[..], 78)] {
        for output_format in ["table", "json"] {
            let output = run(dir.path(), &["check-config", "--output", output_format], env);
            assert_eq!(output.code, code, "{output:?}");
            for secret in [PASSWORD, bootstrap_key] {
                assert!(!output.stdout.contains(secret) && !output.stderr.contains(secret), "{output:?}");
            }
        }
    }
    let short_key_output = run(dir.path(), &["check-config"], &[("BELFRY_BOOTSTRAP_KEY", "hunter2")]);
    assert!(
        short_key_output.code == 78
            && short_key_output.stderr.contains("BELFRY_BOOTSTRAP_KEY")
            && !short_key_output.stderr.contains("hunter2")
    );
}

#[test]
fn output_to_a_pipe_has_no_colour() {
    let dir = tempfile::tempdir().unwrap();
    let output = run(dir.path(), &["check-config"], &[("TERM", "xterm-256color")]);
    assert!(!output.stdout.contains('\u{1b}') && output.stdout.contains("shutdown_grace"), "{output:?}");
}

/// `check-config` must report every error that stops `serve`, with the same exit code.
#[test]
fn check_config_and_serve_reject_the_same_configurations() {
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    std::fs::write(dir.join("empty.pem"), "no certificate in here\n").unwrap();
    std::fs::write(dir.join("dkim.pem"), "no key in here\n").unwrap();
    std::fs::create_dir_all(dir.join("templates/news")).unwrap();
    std::fs::write(dir.join("templates/news/meta.toml"), "locale = \"en\"\nchannel = [\"email\"]\n").unwrap();
    let smtp_config = "[providers.main]\nkind = \"smtp\"\nurl = \"smtp://127.0.0.1:2525\"\nfrom = \"a@b.example\"\n\
                helo = \"a b\"\nca_file = \"empty.pem\"\n\
                dkim = { domain = \"b.example\", selector = \"x\", key_file = \"dkim.pem\" }\n";
    let provider_errors = [
        "providers.main.ca_file: empty.pem: contains no certificate",
        "providers.main.dkim.key_file:",
        "providers.main.helo:",
    ];
    let template_errors = ["templates.path: templates/news/meta.toml"];
    for (text, expected) in [(smtp_config, &provider_errors[..]), ("", &template_errors)] {
        std::fs::write(dir.join("belfry.toml"), text).unwrap();
        for command in [&["check-config"][..], &["serve", "--port", "0"]] {
            let output = run(dir, &[command, &["--config", "belfry.toml"]].concat(), &[]);
            assert_eq!(output.code, 78, "{command:?}: {output:?}");
            for expected_error in expected {
                assert!(output.stderr.contains(expected_error), "{command:?}: {expected_error} in {output:?}");
            }
        }
    }
}

/// A cap on an unknown template would never count the messages it is meant to limit.
#[test]
fn a_cap_on_an_unknown_template_is_rejected_with_its_name() {
    let dir = tempfile::tempdir().unwrap();
    let text = "[classes.receipt]\ncaps = [\"hourly\"]\n[caps.hourly]\nper = \"address\"\nlimit = 1\nwindow = \"1h\"\n\
                on_limit = \"defer\"\ntemplates = [\"recept\"]\n";
    std::fs::write(dir.path().join("belfry.toml"), text).unwrap();
    for command in [&["check-config"][..], &["serve", "--port", "0"]] {
        let output = run(dir.path(), &[command, &["--config", "belfry.toml"]].concat(), &[]);
        let message = "caps.hourly.templates: template \"recept\" does not exist; available templates: ";
        assert!(output.code == 78 && output.stderr.contains(message), "{command:?}: {output:?}");
    }
}

#[test]
fn a_mistyped_variable_is_rejected_and_an_unrelated_one_is_noted() {
    let dir = tempfile::tempdir().unwrap();
    let env = [("BELFRY_HTTP__LISTEN", "127.0.0.1:1"), ("BELFRY_HOME", "/x")];
    let output = run(dir.path(), &["check-config"], &env);
    let message = "BELFRY_HTTP__LISTEN: unknown variable; did you mean BELFRY__HTTP__LISTEN?";
    assert!(output.code == 78 && output.stderr.contains(message), "{output:?}");
    let unrelated_output = run(dir.path(), &["check-config"], &env[1..]);
    assert!(
        unrelated_output.code == 0 && unrelated_output.stdout.contains("note: BELFRY_HOME is ignored"),
        "{unrelated_output:?}"
    );
}

#[test]
fn a_non_utf8_variable_is_rejected_with_its_key() {
    let dir = tempfile::tempdir().unwrap();
    let mut command = belfry_command(dir.path(), &["check-config"], &[]);
    command.env("BELFRY__LOG__LEVEL", std::ffi::OsStr::from_bytes(b"\xff"));
    let output: CommandOutput = command.output().unwrap().into();
    let message = format!("{}{}", output.stdout, output.stderr);
    assert!(output.code == 78 && message.contains("log.level"), "{output:?}");
}

#[test]
fn the_routes_of_each_class_are_shown() {
    let dir = tempfile::tempdir().unwrap();
    let config = "providers = { a.kind = 'outbox', b.kind = 'outbox' }\n[channels.email]\nproviders = ['a']\n\
                  routes = [{ classes = ['marketing'], providers = ['b', 'a'] }, { tenants = ['acme'], providers = ['b'] }]";
    std::fs::write(dir.path().join("belfry.toml"), config).unwrap();
    let env = [("BELFRY_CONFIG", "belfry.toml")];
    let table = run(dir.path(), &["check-config"], &env).stdout;
    let rows: Vec<String> = table.lines().map(|line| line.split_whitespace().collect::<Vec<_>>().join(" ")).collect();
    let rows_of =
        |prefix: &str| rows.iter().map(String::as_str).filter(|row| row.starts_with(prefix)).collect::<Vec<_>>();
    assert_eq!(rows_of("email code"), ["email code acme * routes[1] b", "email code * * default a"]);
    assert_eq!(rows_of("email marketing"), ["email marketing * * routes[0] b, a"]);
    assert!(matches!(rows_of("{ ")[..], [second_route] if second_route.contains("acme")), "{table}");
    let report = run(dir.path(), &["check-config", "--output", "json"], &env).stdout;
    let expected = serde_json::json!({
        "channel": "email", "class": "code", "tenants": ["acme"], "brands": [], "route": "routes[1]", "providers": ["b"]
    });
    assert_eq!(serde_json::from_str::<serde_json::Value>(&report).unwrap()["routes"][0], expected);
}

#[test]
fn an_aws_profile_that_environment_keys_override_gets_a_warning() {
    let dir = tempfile::tempdir().unwrap();
    let config = "[providers.main]\nkind = 'ses'\nregion = 'local'\nurl = 'http://127.0.0.1:1'\nprofile = 'mail'\n\
        from = 'a@b.example'\n[transports.queue]\nurl = 'sqs+http://127.0.0.1:1/1?region=local&profile=mail'\n";
    std::fs::write(dir.path().join("belfry.toml"), config).unwrap();
    for (key_id, expected_count) in [("", 0), ("AKID", 2)] {
        let env = [("BELFRY_CONFIG", "belfry.toml"), ("AWS_ACCESS_KEY_ID", key_id)];
        let output = run(dir.path(), &["check-config", "--output", "json"], &env);
        assert_eq!((output.code, output.stdout.matches("takes precedence").count()), (0, expected_count), "{output:?}");
    }
}
