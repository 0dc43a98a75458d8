//! Resetting the test environment.

use std::time::Duration;

use belfry::config::{Config, ConfigSources};
use belfry_client::{Client, TokenScope, Trigger};
use belfry_test_support::redis::{shared, unique_prefix};
use belfry_test_support::wait::wait_until;
use reqwest::header::AUTHORIZATION;
use serde_json::{Value, json};
use tokio::runtime::Runtime;

use crate::inbox::operations::on_every_store;
use crate::server::{LiveServer, on_two_nodes};

const TIMEOUT: Duration = Duration::from_secs(60);
const RESET: &str = "/v1/test/reset";
const CONFIG: &str = "[channels.inbox]\nproviders = ['p']\n[providers.p]\nkind = 'inbox'\n\
    [environments.test]\ninbox = true\n[environments.staging]\noutbox = true\n\
    [caps.one]\nper = 'address'\nlimit = 1\nwindow = '1d'\non_limit = 'suppress'\n[classes.marketing]\ncaps = ['one']\n";

pub struct App<'a> {
    server: &'a LiveServer,
    key: String,
}

fn email(address: &str) -> Value {
    json!({"class": "marketing", "to": {"email": address}, "content": {"subject": "Hi", "text": "Hello"}})
}

impl<'a> App<'a> {
    pub fn new(server: &'a LiveServer, tenant: &str, environment: &str) -> Self {
        let request =
            json!({"tenant": tenant, "environment": environment, "can": ["send", "read", "admin", "templates"]});
        Self { server, key: server.post("/v1/keys", "-", &request)["key"].as_str().unwrap().to_owned() }
    }

    fn status(&self, method: &str, path: &str, body: Option<&Value>) -> u16 {
        self.server.call_with_api_key(&self.key, method, path, (Some("key"), body)).0
    }

    pub fn call(&self, method: &str, path: &str, key: &str, body: Option<&Value>) -> Value {
        let (status, response) = wait_until("the store answers", TIMEOUT, || {
            Some(self.server.call_with_api_key(&self.key, method, path, (Some(key), body)))
                .filter(|reply| reply.0 != 503)
        });
        assert!(status < 300, "{path}: {response}");
        response
    }

    fn put(&self, path: &str, body: &Value) {
        self.call("PUT", path, "-", Some(body));
    }

    fn post(&self, path: &str, key: &str, body: &Value) {
        self.call("POST", path, key, Some(body));
    }

    fn count(&self, path: &str, field: &str) -> usize {
        self.call("GET", path, "-", None)[field].as_array().unwrap().len()
    }

    pub fn wait_for(&self, path: &str, field: &str, count: usize) {
        wait_until(&format!("{path} has {count}"), TIMEOUT, || (self.count(path, field) == count).then_some(()));
    }

    fn define(&self) {
        self.put("/v1/brands/acme", &json!({"name": "Acme"}));
        self.put("/v1/categories/notes", &json!({"class": "receipt", "titles": {"en": "Notes"}}));
        let meta = "description = 'A note'\nchannels = ['email', 'inbox']\nlocale = 'en'\n";
        let files =
            json!({"meta.toml": meta, "subject.txt": "Hi", "text.txt": "Hi", "push.json": r#"{"title": "Hi"}"#});
        let draft = self.call("PUT", "/v1/templates/note", "-", Some(&json!({"files": files})));
        self.post("/v1/templates/note/publish", "-", &json!({"version": draft["version"]}));
        let steps = json!([
            {"name": "once", "throttle": {"window": "1d"}},
            {"name": "tell", "send": {"template": "note", "channels": ["email", "inbox"]}},
            {"name": "gather", "batch": {"window": "1d", "max_items": 2}},
            {"name": "later", "send": {"template": "note"}},
        ]);
        self.put("/v1/workflows/note", &json!({"category": "notes", "steps": steps}));
    }

    fn trigger(&self) {
        self.put("/v1/recipients/ann", &json!({"email": "ann@example.com"}));
        self.post("/v1/topics/doc/subscribers", "-", &json!({"add": ["ann"]}));
        let file = json!({"filename": "a.pdf", "content_type": "application/pdf", "base64": "Q".repeat(300_000)});
        let trigger = json!({"to": {"topics": ["doc"]}, "brand": "acme", "attachments": [file]});
        self.post("/v1/workflows/note/trigger", "trigger", &trigger);
    }

    /// Sends four emails and an inbox message, then leaves behind much that would stop them in a second run.
    fn run_suite(&self, collapse_version: u8) {
        self.trigger();
        self.post("/v1/notifications", "plain", &email("bob@example.com"));
        let mut unique = email("cat@example.com");
        unique["unique"] = json!("order-1");
        unique["collapse"] = json!("order");
        unique["version"] = json!(collapse_version);
        self.post("/v1/notifications", "unique", &unique);
        self.post(
            "/v1/codes",
            "code",
            &json!({"recipient": "dan", "purpose": "login", "to": {"email": "dan@example.com"}}),
        );
        self.wait_for("/v1/outbox", "messages", 4);
        self.wait_for("/v1/inbox/ann", "data", 1);
        self.post("/v1/withdrawals", "-", &json!({"idempotency_key": "trigger"}));
        self.post("/v1/suppressions", "-", &json!({"channel": "email", "address": "bob@example.com"}));
        self.put("/v1/preferences/ann", &json!({"every": {"all": false}}));
        self.call("PUT", "/v1/recipients/ann/topics/doc/mute", "-", None);
    }
}

#[test]
fn slow_after_a_reset_the_same_requests_send_again_with_the_same_definitions() {
    on_every_store(CONFIG, |server| {
        let app = App::new(server, "default", "test");
        let others = [("other", "test"), ("default", "staging"), ("default", "live")]
            .map(|(tenant, environment)| App::new(server, tenant, environment));
        others.iter().for_each(|other| other.post("/v1/notifications", "plain", &email("bob@example.com")));
        app.define();
        for collapse_version in [2, 1] {
            app.run_suite(collapse_version);
            app.call("POST", RESET, "", None);
            for path in ["notifications", "topics", "suppressions", "workflows/note/triggers"] {
                assert_eq!(app.count(&format!("/v1/{path}"), "data"), 0, "{path}");
            }
            assert_eq!((app.count("/v1/outbox", "messages"), app.status("GET", "/v1/recipients/ann", None)), (0, 404));
        }
        assert_eq!([&others[1], &others[2]].map(|other| other.status("POST", RESET, None)), [403; 2]);
        others.iter().for_each(|other| other.wait_for("/v1/outbox", "messages", 1));
    });
}

#[test]
fn a_reset_applies_at_once_on_every_node() {
    on_two_nodes(CONFIG, |node_a, node_b| {
        let first = App::new(&node_a, "default", "test");
        let second = App { server: &node_b, key: first.key.clone() };
        for address in ["ann@example.com", "bob@example.com", "cat@example.com"] {
            second.post("/v1/notifications", "same", &email(address));
            first.call("POST", RESET, "", None);
        }
    });
}

#[test]
fn the_rust_client_repeats_a_trigger_after_a_reset_and_its_token_stays_valid() {
    let server = LiveServer::start(Runtime::new().unwrap(), CONFIG, &[]);
    let app = App::new(&server, "default", "test");
    app.define();
    let client = Client::builder(&server.url(), &app.key).build().unwrap();
    let token =
        server.runtime.block_on(client.recipient_token_for_brand("ann", "acme", &[TokenScope::Inbox], None)).unwrap();
    assert_eq!(token.brand.as_deref(), Some("acme"));
    let browser = App { server: &server, key: token.token };
    for _ in 0..2 {
        app.put("/v1/recipients/ann", &json!({"email": "ann@example.com"}));
        server.runtime.block_on(async {
            assert_eq!(client.put_topic("doc", Some("Plan"), None).await.unwrap().title.as_deref(), Some("Plan"));
            let trigger = Trigger::new().recipient("ann").attach("a.txt", "text/plain", b"AAA");
            assert!(!client.trigger("note", "k", &trigger).await.unwrap().replayed);
            let email = client.mailbox("ann@example.com").next(TIMEOUT).await.unwrap();
            assert_eq!(email.message["attachments"][0]["filename"], "a.txt");
        });
        browser.wait_for("/v1/inbox/ann", "data", 1);
        let intents = server.post("/admin/reconcile/intents", "-", &json!({"owner": ["default", "test"]}));
        assert_eq!(intents["intents"].as_array().unwrap().len(), 1, "reconciliation reads the current generation");
        server.runtime.block_on(async {
            let headers = [(AUTHORIZATION, format!("Bearer {}", browser.key).parse().unwrap())].into_iter().collect();
            let request = server.request("GET", "/v1/inbox/ann/stream").headers(headers).timeout(TIMEOUT);
            let mut stream = request.send().await.unwrap().error_for_status().unwrap();
            stream.chunk().await.unwrap().unwrap();
            client.reset_test_environment().await.unwrap();
            stream.text().await.expect("the reset ends the stream");
        });
    }
}

#[test]
fn a_store_copy_keeps_the_generation_its_topics_and_a_waiting_triggers_attachments() {
    let stores = [1, 2].map(|shards| {
        format!(
            "store.kind = 'redis'\nstore.redis = {{ url = '{}', prefix = '{}', shards = {shards}, allow_snapshots = true }}\n",
            shared(),
            unique_prefix()
        )
    });
    let mut source = LiveServer::start_with_store(Runtime::new().unwrap(), &stores[0], CONFIG);
    source.restart_with_roles(CONFIG, "api");
    let app = App::new(&source, "default", "test");
    app.define();
    app.call("POST", RESET, "", None);
    app.put("/v1/topics/doc", &json!({"title": "Plan"}));
    app.trigger();
    let key = app.key;
    source.stop();
    let [from, to] = stores.each_ref().map(|store| {
        let file = source.dir.path().join("copy.toml");
        std::fs::write(&file, store).unwrap();
        Config::load(&ConfigSources { file: Some(file), env: [].into() }).unwrap()
    });
    source.runtime.block_on(belfry::app::copy::copy(&from, &to, &|_| Ok(()))).unwrap();

    let app = App { server: &LiveServer::start_with_store(Runtime::new().unwrap(), &stores[1], CONFIG), key };
    assert_eq!(app.call("GET", "/v1/topics/doc", "-", None)["title"], "Plan");
    app.wait_for("/v1/outbox", "messages", 1);
    assert_eq!(
        app.call("GET", "/v1/outbox", "-", None)["messages"][0]["message"]["attachments"][0]["filename"],
        "a.pdf"
    );
}
