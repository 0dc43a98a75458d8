//! Tests `init`, `templates new` and `templates list` in an empty folder.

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

#[test]
fn init_writes_a_valid_configuration_with_a_cap_and_overwrites_nothing() {
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    assert_eq!(run_json(dir, &["init"])["config"], "belfry.toml");
    let config_report = run_json(dir, &["check-config", "--config", "belfry.toml"]);
    let settings = config_report["settings"].as_array().unwrap();
    let setting_value =
        |key: &str| settings.iter().find(|setting| setting["key"] == key).map(|setting| &setting["value"]);
    assert_eq!(setting_value("caps.per_recipient.per"), Some(&json!("recipient")));
    assert_eq!(setting_value("caps.per_recipient.channels"), Some(&json!(["email", "sms"])));
    assert_eq!(setting_value("classes.transactional.caps"), Some(&json!(["per_recipient"])));
    assert_eq!(setting_value("classes.receipt.caps"), Some(&json!([])));
    assert_eq!(["classes.code.resend_limit", "classes.security.resend_limit"].map(setting_value), [Some(&json!(8)); 2]);
    assert_eq!((setting_value("providers.main.kind"), &config_report["notes"]), (None, &json!([])));

    std::fs::write(dir.join("belfry.toml"), "# mine").unwrap();
    std::fs::write(dir.join("templates/welcome/text.txt"), "mine").unwrap();
    let second_init = run(dir, &["init"], &[]);
    assert!(second_init.code == 1 && second_init.stderr.contains("belfry.toml already exists"), "{second_init:?}");
    assert_eq!(run_json(dir, &["init", "--config", "other.toml"])["template_files"], json!([]));
    assert_eq!(std::fs::read_to_string(dir.join("belfry.toml")).unwrap(), "# mine");
    assert_eq!(std::fs::read_to_string(dir.join("templates/welcome/text.txt")).unwrap(), "mine");
}

#[test]
fn init_with_a_database_keeps_records_there_and_writes_no_password() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("belfry.toml");
    let refused = run(dir.path(), &["init", "--history", "postgres://belfry:hunter2@127.0.0.1/belfry"], &[]);
    assert!(
        refused.stderr.contains("history.url") && !refused.stderr.contains("hunter2") && !path.exists(),
        "{refused:?}"
    );
    run_json(dir.path(), &["init", "--history", "postgres://belfry@127.0.0.1/belfry"]);
    let config: toml::Table = std::fs::read_to_string(path).unwrap().parse().unwrap();
    assert_eq!(config["history"]["records"].as_bool(), Some(true));
}

#[test]
fn init_supports_each_provider_and_lists_its_placeholder_keys() {
    for (kind, example_keys) in [
        ("ses", &["region"][..]),
        ("sendgrid", &["api_key_file"]),
        ("postmark", &["api_key_file"]),
        ("mailgun", &["domain", "api_key_file"]),
        ("resend", &["api_key_file"]),
        ("graph", &["oauth2.token_url", "oauth2.client_id", "oauth2.client_secret_file"]),
        ("expo", &[]),
    ] {
        let dir = tempfile::tempdir().unwrap();
        let expected: Vec<String> = example_keys.iter().map(|key| format!("providers.main.{key}")).collect();
        assert_eq!(run_json(dir.path(), &["init", "--provider", kind])["example_keys"], json!(expected), "{kind}");
        let config: toml::Table = std::fs::read_to_string(dir.path().join("belfry.toml")).unwrap().parse().unwrap();
        assert_eq!(config["providers"]["main"]["kind"].as_str(), Some(kind));
        assert!(config["channels"].get(if kind == "expo" { "expo" } else { "email" }).is_some());
    }
}

#[test]
fn init_with_every_setting_writes_a_provider_that_is_ready() {
    let dir = tempfile::tempdir().unwrap();
    std::fs::write(dir.path().join("key"), "0123456789abcdef\n").unwrap();
    let args = ["init", "--provider", "mailgun", "--secret-file", "key", "--set", "domain=mg.shop.example"];
    assert_eq!(run_json(dir.path(), &args)["example_keys"], json!([]));
    let report = run_json(dir.path(), &["check-config", "--config", "belfry.toml"]);
    assert!(report["settings"].to_string().contains("mg.shop.example"), "{report}");
}

#[test]
fn init_suggests_doctor_and_points_out_the_example_sender() {
    for (from_args, has_example_sender) in [(&[][..], true), (&["--from", "shop@shop.example"], false)] {
        let dir = tempfile::tempdir().unwrap();
        std::fs::write(dir.path().join("key"), "0123456789abcdef\n").unwrap();
        let args = [&["init", "--provider", "resend", "--secret-file", "key"][..], from_args].concat();
        let stdout = run(dir.path(), &args, &[]).stdout;
        assert!(stdout.contains("belfry doctor --config belfry.toml"), "{stdout}");
        assert_eq!(stdout.contains("Set providers.main.from"), has_example_sender, "{stdout}");
    }
}

#[test]
fn init_reports_an_invalid_flag_and_creates_no_files() {
    let dir = tempfile::tempdir().unwrap();
    for (args, flag) in [
        (&["--smtp", "localhost"][..], "--smtp: "),
        (&["--smtp", "smtp://ann:hunter2@127.0.0.1:1025"], "--smtp: "),
        (&["--smtp", "smtp://127.0.0.1:1025", "--from", "\"nobody"], "--from: "),
        (&["--smtp", "smtp://ann@127.0.0.1:1025", "--password-file", "nowhere"], "--password-file: "),
        (&["--provider", "resend", "--secret-file", "nowhere"], "--secret-file: "),
        (&["--provider", "resend", "--set", "api_key=hunter2"], "--set api_key: "),
        (&["--provider", "pigeon"], "--provider"),
    ] {
        let output = run(dir.path(), &[&["init"][..], args].concat(), &[]);
        assert!(output.code == 2 && output.stderr.contains(flag) && !output.stderr.contains("hunter2"), "{output:?}");
        assert_eq!(std::fs::read_dir(dir.path()).unwrap().count(), 0);
    }
}

#[test]
fn belfry_toml_is_loaded_unless_it_would_leave_the_existing_store_behind() {
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    let write_config = |text: &str| std::fs::write(dir.join("belfry.toml"), text).unwrap();
    let check = |args: &[&str]| run(dir, &[&["check-config"][..], args].concat(), &[]);
    write_config("http.public_url = 'https://mine.example'");
    std::fs::write(dir.join("other.toml"), "").unwrap();
    assert!(check(&[]).stdout.contains("mine.example"));
    assert!(!check(&["--config", "other.toml"]).stdout.contains("mine.example"));
    write_config("store.sqlite.path = 'other.db'");
    assert_eq!(check(&[]).code, 0, "there is no store yet");

    write_config("");
    drop(ServerProcess::start(dir, &["--port", "0"], &[]));
    for (text, code) in [
        ("store.sqlite.path = 'other.db'", 78),
        ("store.kind = 'redis'", 78),
        ("store.sqlite.path = './.belfry/belfry.db'", 0),
    ] {
        write_config(text);
        let output = check(&[]);
        let names_store = (output.stdout + &output.stderr).contains("another store than .belfry/belfry.db");
        assert_eq!((output.code, names_store), (code, code != 0), "{text}");
        assert_eq!(check(&["--config", "belfry.toml"]).code, 0, "{text}");
    }
}

#[test]
fn new_templates_are_listed_beside_the_built_in_ones() {
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    run_json(dir, &["templates", "new", "comment"]);
    run_json(dir, &["templates", "new", "invoice", "--from", "receipt"]);
    run_json(dir, &["templates", "new", "order_shipped", "--with-layout"]);
    assert!(dir.join("templates/_shared/email.html").is_file());
    let template_list = run_json(dir, &["templates", "list"]);
    let sources: Vec<Value> =
        template_list["data"].as_array().unwrap().iter().map(|entry| json!([entry["name"], entry["source"]])).collect();
    let expected = json!([
        ["comment", "override"],
        ["digest", "built-in"],
        ["invitation", "built-in"],
        ["invoice", "folder"],
        ["login_code", "built-in"],
        ["order_shipped", "override"],
        ["password_reset", "built-in"],
        ["receipt", "built-in"],
        ["security_alert", "built-in"],
        ["weekly_digest", "built-in"],
        ["welcome", "built-in"],
    ]);
    assert_eq!(Value::from(sources), expected);
    for (args, code, message) in [
        (&["comment"][..], 1, "templates/comment already exists"),
        (&["Comment"], 2, "a template name must consist of"),
        (&["other", "--from", "recept"], 2, "built-in templates: comment, digest, invitation, login_code"),
    ] {
        let output = run(dir, &[&["templates", "new"][..], args].concat(), &[]);
        assert!(output.code == code && output.stderr.contains(message), "{output:?}");
    }
}

#[test]
fn a_missing_layout_is_a_warning_in_check_config_and_at_startup() {
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    run_json(dir, &["templates", "new", "comment"]);
    std::fs::write(dir.join("templates/comment/html.html"), "{% extends \"_shared/base.html\" %}").unwrap();
    let warning = "templates/comment/html.html:1: `extends` refers to `_shared/base.html`, which does not exist";
    let notes = run_json(dir, &["check-config"])["notes"].to_string();
    assert!(notes.contains(warning), "{notes}");

    let server = ServerProcess::start(dir, &["--ephemeral", "--port", "0"], &[]);
    server.signal(Signal::TERM);
    let (_, log) = server.wait_for_exit();
    assert!(log.contains(warning), "{log}");
}
