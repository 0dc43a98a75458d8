//! A Redis without an append-only file restarts from its last snapshot, and there is no history.

use belfry_test_support::redis::RedisServer;
use belfry_test_support::redis::server::RedisOptions;
use belfry_test_support::wait::wait_until;
use serde_json::{Value, json};

use super::fleet::{Fleet, TIMEOUT};
use crate::kill::http::{Client, RawResponse};
use crate::kill::sink::SmtpSink;

struct Installation {
    fleet: Fleet,
    sink: SmtpSink,
    redis: RedisServer,
}

impl Installation {
    fn start(options: RedisOptions) -> Self {
        let redis = RedisServer::start(options);
        let sink = SmtpSink::start();
        let store_config = format!("[store]\nkind = 'redis'\n[store.redis]\nurl = '{}'\n", redis.url());
        Self { fleet: Fleet::start(1, &store_config, sink.address), sink, redis }
    }

    fn request(&self, send: impl Fn(&mut Client) -> std::io::Result<RawResponse>) -> Value {
        let response = wait_until("the node answers", TIMEOUT, || {
            send(&mut self.fleet.client(0)).ok().filter(|response| response.status != 503)
        });
        assert!(response.status < 300, "{response:?}");
        if response.status == 204 { Value::Null } else { response.json() }
    }

    fn post(&self, path: &str, key: &str, body: &Value) -> Value {
        self.request(|client| client.post(path, key, body))
    }

    /// Returns the body of the request that checks the new code.
    fn issue_code(&self, recipient: &str) -> Value {
        let to = json!({"email": format!("{recipient}@example.com")});
        let earlier = self.sink.arrival_order();
        self.post("/v1/codes", recipient, &json!({"recipient": recipient, "purpose": "login", "to": to}));
        let subject = wait_until("the code arrives", TIMEOUT, || {
            self.sink.arrival_order().into_iter().find(|subject| subject != "news" && !earlier.contains(subject))
        });
        let code: String = subject.chars().filter(char::is_ascii_digit).collect();
        json!({"recipient": recipient, "purpose": "login", "code": code})
    }

    fn is_valid(&self, key: &str, code: &Value) -> bool {
        self.post("/v1/codes/check", key, code)["valid"] == true
    }

    /// Returns the path of a broadcast that runs for minutes.
    fn start_broadcast(&self) -> String {
        let notification =
            json!({"class": "marketing", "channels": ["email"], "content": {"subject": "news", "text": "Hello"}});
        let request = json!({"name": "news", "notification": notification, "rate": {"rows": 1, "per": "1s"}});
        let path = format!("/v1/broadcasts/{}", self.post("/v1/broadcasts", "news", &request)["id"].as_str().unwrap());
        let rows = Vec::from_iter((0..500).map(|row| format!("reader-{row}@example.com")));
        let audience = format!("email\n{}\n", rows.join("\n"));
        self.request(|client| client.put(&format!("{path}/audience"), "text/csv", audience.as_bytes()));
        self.post(&format!("{path}/start"), "start", &json!({}));
        path
    }

    fn state_of(&self, path: &str) -> Value {
        self.request(|client| client.get(path))["state"].clone()
    }

    fn restart_redis(&mut self, with_node: bool) {
        self.redis.kill();
        if with_node {
            self.fleet.kill(0);
        }
        self.redis.restart();
        if with_node {
            self.fleet.restart_node(0);
        }
    }

    fn wait_for_report(&self) {
        wait_until("the loss is reported", TIMEOUT, || self.fleet.log().contains("store_went_back").then_some(()));
    }
}

fn a_loss_pauses_broadcasts_and_voids_codes(with_node: bool) {
    let mut installation = Installation::start(RedisOptions::default());
    let code = installation.issue_code("ann");
    let broadcast = installation.start_broadcast();
    installation.redis.query::<String>(&["SAVE"]);
    assert!(installation.is_valid("first", &code));

    installation.restart_redis(with_node);
    assert!(!installation.is_valid("second", &code));
    installation.wait_for_report();
    wait_until("the broadcast is paused", TIMEOUT, || (installation.state_of(&broadcast) == "paused").then_some(()));
    assert!(installation.is_valid("third", &installation.issue_code("bob")));
}

#[test]
fn slow_a_loss_that_a_node_has_seen_pauses_broadcasts_and_voids_codes() {
    a_loss_pauses_broadcasts_and_voids_codes(false);
}

#[test]
fn slow_a_restart_that_no_node_has_seen_counts_as_a_loss() {
    a_loss_pauses_broadcasts_and_voids_codes(true);
}

#[test]
fn slow_a_restart_with_an_append_only_file_is_no_loss() {
    let mut installation =
        Installation::start(RedisOptions::default().with_config_line("appendonly yes\nappendfsync no"));
    let code = installation.issue_code("ann");
    let broadcast = installation.start_broadcast();
    installation.restart_redis(true);
    assert!(installation.is_valid("first", &code));
    assert_eq!(installation.state_of(&broadcast), "running");
    assert!(!installation.fleet.log().contains("store_went_back"));
}

#[test]
fn slow_the_loss_of_one_revocation_is_reported() {
    let mut installation = Installation::start(RedisOptions::default());
    let key = installation.post("/v1/keys", "key", &json!({"name": "shop"}));
    installation.redis.query::<String>(&["SAVE"]);
    installation.request(|client| client.delete(&format!("/v1/keys/{}", key["id"].as_str().unwrap())));
    installation.restart_redis(false);
    installation.wait_for_report();
}

#[test]
fn slow_the_loss_of_one_profile_is_reported() {
    let mut installation = Installation::start(RedisOptions::default());
    installation.redis.query::<String>(&["SAVE"]);
    installation.request(|client| client.put_json("/v1/recipients/ann", &json!({"email": "ann@example.com"})));
    installation.restart_redis(false);
    installation.wait_for_report();
}
