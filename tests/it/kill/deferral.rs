//! Tests, against a real server process, of deliveries delayed by rejected credentials or by fair scheduling between
//! tenants, and of deliveries superseded by a newer version.

use std::fs;
use std::process::Command;
use std::time::Duration;

use belfry_test_support::smtp_stub::{SmtpScript, SmtpStub};
use belfry_test_support::wait::{wait_for_count, wait_until};
use rustix::process::Signal;
use serde_json::{Value, json};

use super::http::Client;
use super::server::ServerDir;
use super::sink::{Phase, SmtpSink};

const TIMEOUT: Duration = Duration::from_secs(30);

fn email_request(order_index: usize) -> Value {
    json!({
        "class": "receipt",
        "to": { "email": format!("customer{order_index}@example.com") },
        "channels": ["email"],
        "content": { "subject": format!("order-{order_index}"), "text": "It has left our warehouse." },
    })
}

fn submit_notification(client: &mut Client, key: &str, body: &Value) -> String {
    let response = client.post("/v1/notifications", key, body).unwrap();
    assert_eq!(response.status, 202, "{response:?}");
    response.json()["id"].as_str().unwrap().to_owned()
}

fn get_delivery(client: &mut Client, id: &str) -> Value {
    client.get(&format!("/v1/notifications/{id}")).unwrap().json()["deliveries"][0].clone()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn smoke_rejected_credentials_open_the_circuit_and_reloading_valid_ones_drains_the_queue() {
    const EMAIL_COUNT: usize = 12;
    let stub = SmtpStub::start(SmtpScript::default().with_login("shop", "right")).await;
    let server_dir = ServerDir::new(stub.address(), "");
    let config_path = server_dir.folder().join("belfry.toml");
    let (password_path, url) = (server_dir.folder().join("password"), format!("smtp://{}", stub.address()));
    fs::write(&password_path, "wrong").unwrap();
    let config_text = fs::read_to_string(&config_path).unwrap();
    let url_with_login = format!("smtp://shop@{}\"\npassword_file = \"password", stub.address());
    fs::write(&config_path, config_text.replace(&url, &url_with_login)).unwrap();
    let server = server_dir.start();
    let mut client = server.client();
    let ids: Vec<String> = (0..EMAIL_COUNT)
        .map(|order_index| submit_notification(&mut client, &format!("k{order_index}"), &email_request(order_index)))
        .collect();
    wait_until("the circuit opens", TIMEOUT, || server_dir.log().contains("circuit").then_some(()));
    // The failure is not the messages' fault: none has ended and none was sent.
    for id in &ids {
        let state = get_delivery(&mut client, id)["state"].clone();
        assert!(["queued", "deferred", "sending"].contains(&state.as_str().unwrap()), "{state}");
    }
    assert_eq!(stub.messages().len(), 0);
    fs::write(&password_path, "right").unwrap();
    server.signal(Signal::HUP);
    for id in &ids {
        wait_until("the delivery is accepted", TIMEOUT, || {
            (get_delivery(&mut client, id)["state"] == "accepted").then_some(())
        });
    }
    assert_eq!(stub.messages().len(), EMAIL_COUNT);
    assert!(!server_dir.log().contains("wrong"), "the password is in the log");
}

/// Creates an API key for `tenant` while no server is running.
fn create_key(server_dir: &ServerDir, tenant: &str) -> String {
    let mut server = server_dir.start();
    server.signal(Signal::TERM);
    assert!(server.wait_for_exit(TIMEOUT).success());
    let output = Command::new(env!("CARGO_BIN_EXE_belfry"))
        .args([
            "keys",
            "create",
            "--tenant",
            tenant,
            "--env",
            "live",
            "--permissions",
            "send,read",
            "--config",
            "belfry.toml",
        ])
        .args(["--output", "json"])
        .current_dir(server_dir.folder())
        .output()
        .unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let created_key: Value = serde_json::from_slice(&output.stdout).unwrap();
    created_key["key"].as_str().unwrap_or_else(|| panic!("{created_key}")).to_owned()
}

#[test]
fn smoke_a_small_tenant_does_not_wait_behind_a_large_backlog() {
    const LARGE_BACKLOG: usize = 60;
    const SMALL_BACKLOG: usize = 5;
    let sink = SmtpSink::start();
    let server_dir = ServerDir::new(sink.address, "connections = 1\n");
    let config_path = server_dir.folder().join("belfry.toml");
    let config_text = fs::read_to_string(&config_path).unwrap();
    let (base_config, from_line) =
        (config_text.replace("connections = 1\n", ""), "from = \"Shop <no-reply@example.com>\"\n");
    fs::write(&config_path, base_config.replace(from_line, &format!("{from_line}connections = 1\n"))).unwrap();
    let small_tenant_key = create_key(&server_dir, "little");
    sink.withhold_replies(Phase::FinalDot);
    let server = server_dir.start();
    let mut large_client = server.client();
    for order_index in 0..LARGE_BACKLOG {
        submit_notification(&mut large_client, &format!("much{order_index}"), &email_request(order_index));
    }
    wait_until("the only connection is busy", TIMEOUT, || (sink.waiting_count() == 1).then_some(()));
    let mut small_client = server.client().with_api_key(&small_tenant_key);
    let ids: Vec<String> = (0..SMALL_BACKLOG)
        .map(|index| {
            submit_notification(&mut small_client, &format!("little{index}"), &email_request(LARGE_BACKLOG + index))
        })
        .collect();
    sink.release_replies();
    for id in &ids {
        wait_until("the delivery is accepted", TIMEOUT, || {
            (get_delivery(&mut small_client, id)["state"] == "accepted").then_some(())
        });
    }
    wait_for_count("all emails are sent", TIMEOUT, LARGE_BACKLOG + SMALL_BACKLOG, || sink.total_received());
    assert_eq!(sink.total_received(), LARGE_BACKLOG + SMALL_BACKLOG);
    let arrival_order = sink.arrival_order();
    let last_small_tenant_index = arrival_order.iter().rposition(|intent| {
        let order_index: usize = intent.trim_start_matches("order-").parse().unwrap();
        order_index >= LARGE_BACKLOG
    });
    // One delivery is in flight and a few are already claimed; after those, the two tenants alternate.
    let position = last_small_tenant_index.unwrap() + 1;
    assert!(
        position <= 2 * SMALL_BACKLOG + 8,
        "the last of {SMALL_BACKLOG} arrived at position {position}: {arrival_order:?}"
    );
}

#[test]
fn smoke_an_older_version_that_comes_late_is_superseded_and_not_sent() {
    let sink = SmtpSink::start();
    let server_dir = ServerDir::new(sink.address, "");
    let server = server_dir.start();
    let mut client = server.client();
    let versioned_request = |order_index: usize, version: u32| {
        let mut body = email_request(order_index);
        body["to"]["email"] = "one@example.com".into();
        body["collapse"] = "order-42".into();
        body["version"] = version.into();
        body
    };
    let newer_id = submit_notification(&mut client, "v3", &versioned_request(3, 3));
    wait_until("the newer version is sent", TIMEOUT, || {
        (get_delivery(&mut client, &newer_id)["state"] == "accepted").then_some(())
    });
    let older_id = submit_notification(&mut client, "v2", &versioned_request(2, 2));
    let older_delivery = wait_until("the older version has ended", TIMEOUT, || {
        let delivery = get_delivery(&mut client, &older_id);
        (delivery["ended_at"].is_string()).then_some(delivery)
    });
    assert_eq!(older_delivery["state"], "superseded", "{older_delivery}");
    let newest_id = submit_notification(&mut client, "v4", &versioned_request(4, 4));
    wait_until("the newest version is sent", TIMEOUT, || {
        (get_delivery(&mut client, &newest_id)["state"] == "accepted").then_some(())
    });
    assert_eq!(sink.arrival_order(), ["order-3", "order-4"]);
}
