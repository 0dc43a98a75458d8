//! Two regions, each with its own store.

use std::process::Command;

use belfry::config::{Config, ConfigSources};
use belfry_test_support::wait::wait_until;
use serde_json::{Value, json};
use tokio::runtime::Runtime;

use crate::server::{KEY, LiveServer, on_both_stores};

const US_URL: &str = "https://us.example.com/belfry";

/// Builds a `[region]` section. `rules` holds additional keys for it.
pub fn region_config(name: &str, us_url: &str, rules: &str) -> String {
    format!("[region]\nname = '{name}'\nurls = {{ eu = 'https://eu.example.com', us = '{us_url}/' }}\n{rules}\n")
}

fn start_node(config: &str) -> LiveServer {
    LiveServer::start(Runtime::new().unwrap(), config, &[])
}

fn email_request(recipient: &str) -> Value {
    json!({"class": "receipt", "to": {"recipient": recipient, "email": "ann@example.com"}, "channels": ["email"],
        "content": {"subject": "Hello", "text": "Hello"}})
}

fn notification_count(server: &LiveServer) -> usize {
    server.get("/v1/notifications")["data"].as_array().unwrap().len()
}

#[track_caller]
fn assert_misdirected_to_us(problem: &Value) {
    let fields = ["status", "code", "region", "home"].map(|name| problem[name].clone());
    assert_eq!(fields, [json!(421), json!("misdirected"), json!("us"), json!(US_URL)], "{problem}");
}

#[test]
fn every_endpoint_redirects_a_recipient_of_another_region_and_stores_nothing() {
    on_both_stores(&region_config("eu", US_URL, "recipients = { us = ['us-'], eu = ['us-but-'] }"), |eu| {
        let unknown_template = json!({"class": "receipt", "to": {"recipient": "us-ann"}, "template": "only_there"});
        let code_subject = json!({"recipient": "us-ann", "purpose": "login"});
        let schedule = json!({"cron": "0 9 * * *", "time_zone": "UTC", "notification": email_request("us-ann")});
        for (method, path, body) in [
            ("POST", "/v1/notifications", email_request("us-ann")),
            ("POST", "/v1/notifications", unknown_template),
            ("POST", "/v1/codes", json!({"recipient": "us-ann", "purpose": "login", "to": {"email": "a@example.com"}})),
            ("POST", "/v1/codes/check", json!({"recipient": "us-ann", "purpose": "login", "code": "123456"})),
            ("POST", "/v1/codes/status", code_subject.clone()),
            ("POST", "/v1/codes/unlock", code_subject),
            ("PUT", "/v1/schedules/daily?dry_run=false", schedule),
            ("PUT", "/v1/recipients/us-ann", json!({"email": "ann@example.com"})),
            ("PUT", "/v1/recipients/us%2Dann/devices/phone", json!({"kind": "fcm", "token": "t"})),
            ("PUT", "/v1/preferences/us-ann", json!({})),
            ("GET", "/v1/inbox/us-ann", Value::Null),
        ] {
            let request = eu.request(method, path).header("idempotency-key", "k").json(&body);
            let response = eu.runtime.block_on(async { request.send().await }).unwrap();
            assert_eq!(response.status(), 421, "{path}");
            assert_eq!(response.headers()["location"], format!("{US_URL}{path}"));
            assert_eq!(response.headers()["content-type"], "application/problem+json");
            assert_misdirected_to_us(&eu.runtime.block_on(response.json()).unwrap());
        }
        assert_eq!((notification_count(eu), eu.get("/v1/schedules")["data"].take()), (0, json!([])));

        let batch_item = |recipient: &str| {
            let mut batch_item = email_request(recipient);
            batch_item["key"] = recipient.into();
            batch_item
        };
        let batch = eu.post(
            "/v1/notifications/batch",
            "k",
            &json!({"items": (["us-but-here", "us-ann", "bo"].map(batch_item))}),
        );
        assert_eq!([0, 1, 2].map(|index| batch["data"][index]["status"].as_u64().unwrap()), [202, 421, 202]);
        assert_misdirected_to_us(&batch["data"][1]["problem"]);
        assert_eq!(notification_count(eu), 2);
    });
}

#[test]
fn one_api_key_works_in_both_regions_and_following_the_redirect_sends_once() {
    let rules = "tenants.acme = 'us'\nrecipients.eu = ['eu-']";
    let us = start_node(&region_config("us", US_URL, rules));
    let eu = start_node(&region_config("eu", &us.url(), rules));
    let api_key = us.post("/v1/keys", "k", &json!({"tenant": "acme"}))["key"].as_str().unwrap().to_owned();
    std::fs::write(eu.dir.path().join("key"), format!("{api_key}\n")).unwrap();
    let run_cli = |api_key: &str, args: &[&str]| {
        let mut command = Command::new(env!("CARGO_BIN_EXE_belfry"));
        command
            .current_dir(eu.dir.path())
            .env_clear()
            .env("AWS_EC2_METADATA_DISABLED", "true")
            .env("BELFRY_API_KEY", api_key)
            .env("BELFRY_SERVER", eu.url());
        let output = command.args(args).output().unwrap();
        (output.status.code().unwrap(), String::from_utf8(output.stderr).unwrap())
    };
    let copy_key_args = ["keys", "create", "--tenant", "acme", "--import", "key"];
    assert_eq!(run_cli(KEY, &[&copy_key_args[..], &["--env", "test"]].concat()).0, 2);
    assert_eq!(run_cli(KEY, &copy_key_args).0, 0);
    let (exit_code, stderr) = run_cli(KEY, &copy_key_args);
    assert!(exit_code == 2 && stderr.contains("--import: already exists here"), "{stderr}");

    // The tenant's home region takes precedence over the recipient's.
    let send = |node: &LiveServer| {
        node.call_with_api_key(&api_key, "POST", "/v1/notifications", (Some("k"), Some(&email_request("eu-ann"))))
    };
    let (first_response, misdirected_response, duplicate_response) = (send(&us), send(&eu), send(&us));
    assert_eq!(
        (first_response.0, misdirected_response.0, &misdirected_response.1["home"]),
        (202, 421, &json!(us.url()))
    );
    assert_eq!(first_response, duplicate_response);
    let path = format!("/v1/notifications/{}", first_response.1["id"].as_str().unwrap());
    assert_eq!([&eu, &us].map(|node| node.call_with_api_key(&api_key, "GET", &path, (None, None)).0), [421, 200]);
    let (exit_code, stderr) = run_cli(&api_key, &["find"]);
    assert!(exit_code == 1 && stderr.contains(&format!("again with --server {}", us.url())), "{stderr}");
}

#[test]
fn after_a_region_change_duplicates_are_still_recognized_and_keys_and_pauses_stay_local() {
    let eu = start_node(&region_config("eu", US_URL, ""));
    let id = eu.send("before", &email_request("ann"));
    for rule in ["default = 'us'", "tenants.default = 'us'"] {
        eu.reload(&region_config("eu", US_URL, rule));
        assert_eq!(eu.send("before", &email_request("ann")), id);
        assert_misdirected_to_us(&eu.call("POST", "/v1/notifications", Some("after"), Some(&email_request("ann"))).1);
        eu.get("/v1/keys");
        eu.get("/v1/pauses");
    }
    for path in ["/v1/broadcasts", "/v1/suppressions", "/v1/endpoints", "/v1/schedules"] {
        assert_misdirected_to_us(&eu.call("GET", path, None, None).1);
    }
}

#[test]
fn after_a_region_change_a_retried_trigger_is_a_duplicate_and_a_new_one_is_redirected() {
    let eu = start_node(&region_config("eu", US_URL, ""));
    let steps = json!([{"name": "mail", "send": {"template": "welcome"}}]);
    eu.put("/v1/workflows/tour", &json!({"class": "receipt", "steps": steps}));
    let requests = [
        ("/v1/workflows/tour/trigger", json!({"to": {"topics": ["news"]}})),
        ("/v1/topics/news/notifications", json!({"class": "receipt", "content": {"subject": "S", "text": "T"}})),
    ];
    let first_responses = requests.each_ref().map(|(path, body)| eu.post(path, path, body));
    eu.reload(&region_config("eu", US_URL, "tenants.default = 'us'"));
    for ((path, body), first_response) in requests.iter().zip(first_responses) {
        assert_eq!(eu.post(path, path, body), first_response);
        assert_misdirected_to_us(&eu.call("POST", path, Some("after"), Some(body)).1);
        let trigger_path = format!("/v1/triggers/{}", first_response["id"].as_str().unwrap());
        assert_misdirected_to_us(&eu.call("GET", &trigger_path, None, None).1);
    }
    assert_misdirected_to_us(&eu.call("POST", "/v1/workflows/tour/cancel", None, Some(&json!({"cancel_key": "c"}))).1);
}

#[test]
fn a_broadcast_accepts_rows_of_its_region_and_reports_the_others() {
    let eu = start_node(&region_config("eu", US_URL, "default = 'us'\nrecipients.eu = ['eu-']"));
    let notification =
        json!({"class": "receipt", "channels": ["email"], "content": {"subject": "Sale", "text": "Sale"}});
    let broadcast = eu.post("/v1/broadcasts", "k", &json!({"name": "sale", "notification": notification}));
    let path = format!("/v1/broadcasts/{}", broadcast["id"].as_str().unwrap());
    let audience_csv = "id,recipient,email\n1,eu-ann,ann@example.com\n2,bo,bo@example.com\n";
    let upload_request =
        eu.request("PUT", &format!("{path}/audience")).header("content-type", "text/csv").body(audience_csv);
    assert!(eu.runtime.block_on(async { upload_request.send().await }).unwrap().status().is_success());
    assert_eq!(eu.call("POST", &format!("{path}/start"), None, None).0, 200);
    let row_rejected = || eu.get(&path).to_string().contains("belongs to region us").then_some(());
    wait_until("the other region's row is rejected", std::time::Duration::from_secs(60), row_rejected);
    assert_eq!(notification_count(&eu), 1);
}

#[test]
fn invalid_region_rules_prevent_startup() {
    for (config, expected_error) in [
        ("[region]\ndefault = 'eu'".to_owned(), "region.name: is required"),
        (region_config("asia", US_URL, ""), "region.name: the region \"asia\" has no address"),
        (region_config("eu", US_URL, "tenants.acme = 'asia'"), "region.tenants.acme: the region \"asia\""),
        (region_config("eu", US_URL, "tenants.Acme = 'us'"), "region.tenants.Acme: is not a valid name"),
        (region_config("eu", "us.example.com", ""), "region.urls.us: expected a base URL"),
        (region_config("eu", "https://eu.example.com", ""), "region.urls.us: is also the address of another"),
        (
            region_config("eu", US_URL, "recipients = { eu = ['a'], us = ['a'] }"),
            "region.recipients.us: contains a duplicate prefix",
        ),
        (region_config("eu", US_URL, "recipients.us = ['']"), "region.recipients.us: contains an empty"),
    ] {
        let errors = config_errors(&config);
        assert!(errors.contains(expected_error), "{errors}");
    }
}

/// Loads an invalid configuration and returns its errors, one per line.
pub fn config_errors(config: &str) -> String {
    let dir = tempfile::tempdir().unwrap();
    let config_path = dir.path().join("belfry.toml");
    std::fs::write(&config_path, config).unwrap();
    let problems =
        Config::load(&ConfigSources { file: Some(config_path), env: Default::default() }).unwrap_err().problems;
    problems.iter().map(|problem| format!("{}: {}\n", problem.key, problem.message)).collect()
}
