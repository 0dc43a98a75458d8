//! A record behaves the same after it has moved to Postgres, and sending does not depend on Postgres.

mod empty_store;
mod failures;
mod features;
mod late_key;
mod mirror;
mod records;
mod replay;
mod went_back;

use std::fs;

use belfry_test_support::postgres::PostgresServer;
use belfry_test_support::redis::RedisServer;
use belfry_test_support::wait::wait_until;
use serde_json::{Value, json};
use tokio::runtime::Runtime;

use super::{TIMEOUT, email_request, expect_array, record_exists, run_cli_json, with_field};
use crate::server::LiveServer;

/// The fields are dropped in this order, so that the server stops first.
struct Installation {
    server: LiveServer,
    redis: RedisServer,
    postgres: PostgresServer,
}

impl Installation {
    /// Starts a server without history.
    fn start() -> Self {
        Self::start_with(PostgresServer::start())
    }

    fn start_with(postgres: PostgresServer) -> Self {
        Self::start_configured(postgres, "")
    }

    fn start_configured(postgres: PostgresServer, store_settings: &str) -> Self {
        let redis = RedisServer::start_default();
        let store_config = redis.store_config() + store_settings;
        Self { server: LiveServer::start_with_store(Runtime::new().unwrap(), &store_config, ""), redis, postgres }
    }

    /// Restarts the server with history. `extra_config` is appended to the configuration's `[engine]` section.
    fn enable_history(&mut self, extra_config: &str) {
        self.server
            .restart(&format!("{extra_config}\n[history]\nurl = '{}'\nmove_after = '0s'\n", self.postgres.url()));
    }

    fn redis_record_count(&self) -> usize {
        self.redis.query::<Vec<Vec<u8>>>(&["KEYS", "*}:n????????????"]).len()
    }

    fn wait_until_all_moved(&self) {
        wait_until("Redis has no records", TIMEOUT, || (self.redis_record_count() == 0).then_some(()));
    }

    /// Erases the recipient's data. Returns the HTTP status and the report once the erasure is done or refused.
    fn erase(&self, recipient: &str) -> (u16, Value) {
        wait_until("the erasure is done or refused", TIMEOUT, || {
            let (status, report) =
                self.server.call_with_retries("POST", "/v1/erasures", None, Some(&json!({"recipient": recipient})));
            (status != 200 || report["done"] == true).then_some((status, report))
        })
    }

    fn publish_template(&self, name: &str, text: &str) {
        let meta = "description = 'A note'\nchannels = ['email']\nlocale = 'en'\n";
        let sample = json!({"items": [{"data": {"who": "Bob"}}]}).to_string();
        let files = json!({"meta.toml": meta, "subject.txt": "Note", "text.txt": text, "sample.json": sample});
        let (_, draft) = self.server.call_with_retries(
            "PUT",
            &format!("/v1/templates/{name}"),
            None,
            Some(&json!({"files": files})),
        );
        self.server.post(&format!("/v1/templates/{name}/publish"), "publish", &json!({"version": draft["version"]}));
    }

    /// Sends a request and returns the finished notification.
    fn send(&self, key: &str, request: &Value) -> Value {
        self.server.wait_until_terminal(&self.server.send(key, request))
    }

    /// Repeats a duplicate request until the response includes the deliveries. They are omitted if Postgres is slow.
    fn full_response(&self, key: &str, request: &Value) -> Value {
        wait_until("the duplicate gets the full answer", TIMEOUT, || {
            Some(self.server.post("/v1/notifications", key, request))
                .filter(|response| response.get("deliveries").is_some())
        })
    }

    fn status(&self, method: &str, path: &str, body: Option<&Value>) -> u16 {
        self.server.call_with_retries(method, path, Some("key"), body).0
    }

    fn outbox(&self) -> Vec<Value> {
        expect_array(&self.server.get("/v1/outbox")["messages"]).to_vec()
    }
}

fn email_to(recipient: &str, marker: &str) -> Value {
    email_request(&json!({"recipient": recipient, "email": format!("{recipient}{marker}@example.com")}), "the secret")
}

fn id_of(object: &Value) -> &str {
    object["id"].as_str().unwrap()
}

fn path_of(notification: &Value) -> String {
    format!("/v1/notifications/{}", id_of(notification))
}

fn delivery_path(notification: &Value, action: &str) -> String {
    format!("/v1/deliveries/{}{action}", id_of(&notification["deliveries"][0]))
}

#[test]
fn smoke_existing_records_move_and_are_read_and_changed_as_before() {
    let mut app = Installation::start();
    let request = with_field(email_to("ann", ""), "reference", json!("order-1"));
    let first_response = app.server.post("/v1/notifications", "sent", &request);
    let sent_record = app.server.wait_until_terminal(id_of(&first_response));
    let failed_record = app.send("failed", &email_to("ann", "+sim-permanent"));
    let unknown_record = app.send("unknown", &with_field(email_to("bob", "+sim-unknown"), "class", json!("marketing")));
    let paths = [
        path_of(&sent_record),
        delivery_path(&failed_record, ""),
        "/v1/notifications".into(),
        "/v1/notifications?reference=order-1".into(),
        "/v1/notifications?state=unknown".into(),
        "/v1/dead-letters".into(),
    ];
    let read_all = |server: &LiveServer| {
        let export = server.post("/v1/exports", "key", &json!({"recipient": "ann"}));
        let (_, report) = run_cli_json(server, &["reconcile", "--from", "1h", "--until", "now", "--no-save"]);
        (paths.each_ref().map(|path| server.get(path)), export["notifications"].clone(), report["states"].clone())
    };
    let results_before_move = read_all(&app.server);
    assert!(results_before_move.1.to_string().contains("the secret"), "{}", results_before_move.1);

    app.enable_history("");
    app.wait_until_all_moved();
    assert_eq!(read_all(&app.server), results_before_move);
    assert_eq!(app.full_response("sent", &request), first_response);
    assert_eq!(
        app.server.call_with_retries("POST", "/v1/notifications", Some("sent"), Some(&email_to("cat", ""))).1["code"],
        "key_reused"
    );

    let message = app.outbox().into_iter().find(|message| message["notification"] == sent_record["id"]).unwrap();
    assert_eq!(
        app.status("POST", &delivery_path(&sent_record, "/seen"), Some(&json!({"token": message["seen_token"]}))),
        204
    );
    app.server.post(&delivery_path(&unknown_record, "/resolve"), "resolve", &json!({"to": "delivered"}));
    app.server.post(&delivery_path(&failed_record, "/redrive"), "redrive", &json!({"after_send": 1}));
    app.wait_until_all_moved();
    for _ in 0..2 {
        app.server.post(&delivery_path(&sent_record, "/send-again"), "again", &json!({"after_send": 1}));
        app.wait_until_all_moved();
    }
    let delivery_of = |notification: &Value| app.server.get(&path_of(notification))["deliveries"][0].clone();
    assert_eq!(delivery_of(&unknown_record)["state"], "delivered");
    assert_ne!(delivery_of(&failed_record)["timeline"], failed_record["deliveries"][0]["timeline"]);
    assert_eq!(delivery_of(&sent_record)["send"], 2);
    assert!(expect_array(&delivery_of(&sent_record)["timeline"]).iter().any(|event| event["receipt"] == "seen"));
    let copies: Vec<Value> =
        app.outbox().into_iter().filter(|message| message["notification"] == sent_record["id"]).collect();
    assert_eq!(Vec::from_iter(copies.iter().map(|copy| copy["message"]["text"].as_str().unwrap())), ["the secret"; 2]);
    assert_eq!(expect_array(&app.server.get("/v1/notifications")["data"]).len(), 3);
}

#[test]
fn smoke_sending_continues_during_an_outage_and_erasure_covers_both_stores() {
    let mut app = Installation::start();
    app.enable_history("");
    let request = email_to("ann", "");
    let moved_record = app.send("moved", &request);
    let code_request =
        json!({"recipient": "bob", "purpose": "login", "to": {"email": "bob@example.com"}, "channels": ["email"]});
    app.server.post("/v1/codes", "code", &code_request);
    app.wait_until_all_moved();
    assert_eq!(app.postgres.sql("SELECT count(*) FROM belfry_contents"), "1", "the login code's content stays out");

    app.postgres.stop();
    for path in [path_of(&moved_record), delivery_path(&moved_record, ""), "/v1/notifications".into()] {
        assert_eq!(app.status("GET", &path, None), 503, "{path}");
    }
    assert_eq!(app.status("POST", &delivery_path(&moved_record, "/send-again"), Some(&json!({"after_send": 1}))), 503);
    wait_until("the outage is reported", TIMEOUT, || {
        app.server.metrics().contains("belfry_history_down 1\n").then_some(())
    });
    let partial_response = app.server.post("/v1/notifications", "moved", &request);
    assert_eq!((&partial_response["id"], partial_response.get("deliveries")), (&moved_record["id"], None));
    app.server.post("/v1/codes", "code", &code_request);
    let subject_line = app.outbox()[0]["message"]["subject"].as_str().unwrap().to_owned();
    let check_request = json!({"recipient": "bob", "purpose": "login", "code": subject_line.split(' ').next()});
    assert_eq!(app.server.post("/v1/codes/check", "check", &check_request)["valid"], true);
    let later_record = app.send("later", &request);
    assert_eq!((later_record["state"].as_str(), app.status("GET", "/readyz", None)), (Some("accepted"), 200));
    assert_eq!(app.erase("ann").0, 503);

    app.postgres.restart();
    wait_until("the outage has ended", TIMEOUT, || record_exists(&app.server, id_of(&moved_record)).then_some(()));
    app.wait_until_all_moved();
    app.server.restart("");
    assert_eq!(app.erase("ann").0, 503, "a node without history would miss the moved records");
    let message = app.outbox().into_iter().find(|message| message["notification"] == moved_record["id"]).unwrap();
    let receipt = json!({"token": message["seen_token"]});
    assert_eq!(app.status("POST", &delivery_path(&moved_record, "/seen"), Some(&receipt)), 503, "it must be repeated");
    assert_eq!(app.server.post("/v1/notifications", "moved", &request)["id"], moved_record["id"]);

    app.enable_history("");
    let (status, report) = app.erase("ann");
    assert_eq!((status, &report["notifications"]), (200, &json!(2)), "{report}");
    assert_eq!(app.status("GET", &path_of(&later_record), None), 404);
    assert_eq!(app.postgres.sql("SELECT (SELECT count(*) FROM belfry_records), count(*) FROM belfry_contents"), "1|0");
    assert_eq!(app.server.post("/v1/notifications", "moved", &request).get("deliveries"), None);

    app.server.restart("[history]\nabandoned = true\n");
    wait_until("erasures work without history again", TIMEOUT, || (app.erase("bob").0 == 200).then_some(()));
}

#[test]
fn smoke_a_workflow_condition_sees_a_receipt_for_a_moved_step() {
    let mut app = Installation::start();
    app.enable_history("");
    let server = &app.server;
    server.put("/v1/recipients/ann", &json!({"email": "ann@example.com"}));
    app.publish_template("note", "Hello");
    let send = json!({"channels": ["email"], "template": "note"});
    let batch = json!({"window": "1h", "max_items": 2, "drop_if": "steps.first.delivered"});
    let steps =
        json!([{"name": "first", "send": send}, {"name": "unread", "batch": batch}, {"name": "second", "send": send}]);
    server.put("/v1/workflows/notes", &json!({"class": "receipt", "steps": steps}));
    let trigger = |key| server.post("/v1/workflows/notes/trigger", key, &json!({"to": {"recipients": ["ann"]}}));

    let runs_path = format!("/v1/triggers/{}/runs", id_of(&trigger("one")));
    let message = wait_until("the first step is sent", TIMEOUT, || app.outbox().pop());
    app.wait_until_all_moved();
    let seen_path = format!("/v1/deliveries/{}/seen", message["delivery"].as_str().unwrap());
    assert_eq!(app.status("POST", &seen_path, Some(&json!({"token": message["seen_token"]}))), 204);
    app.wait_until_all_moved();
    // The second run fills the batch, which evaluates the condition.
    trigger("two");
    let run = wait_until("the first run has ended", TIMEOUT, || {
        Some(server.get(&runs_path)["data"][0].clone()).filter(|run| run["ended_at"].is_string())
    });
    assert_eq!(run["state"], "dropped");
}

#[test]
fn a_moved_record_is_deleted_only_after_it_is_archived() {
    let mut app = Installation::start();
    let folder = app.server.dir.path().join("archive");
    fs::write(&folder, "a file blocks the archive's folder").unwrap();
    app.enable_history("purge_interval = '100ms'\n[retention]\nrecord = '1s'\n[archive]\npath = '{dir}/archive'\n");
    let request = email_to("ann", "");
    let sent_record = app.send("key", &request);
    app.wait_until_all_moved();
    wait_until("the content has expired", TIMEOUT, || {
        (app.postgres.sql("SELECT count(*) FROM belfry_contents") == "0").then_some(())
    });
    assert!(record_exists(&app.server, id_of(&sent_record)));

    fs::remove_file(&folder).unwrap();
    wait_until("the record is deleted", TIMEOUT, || (!record_exists(&app.server, id_of(&sent_record))).then_some(()));
    assert_eq!(app.server.post("/v1/notifications", "key", &request)["id"], sent_record["id"]);
    app.server.stop();
    assert!(
        super::archive::archived_records(&folder)
            .iter()
            .any(|record| record["deliveries"] == sent_record["deliveries"])
    );
}
