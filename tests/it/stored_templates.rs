//! Stored templates on complete servers: several nodes, retries, digests, roles and the audit log.

use std::time::Duration;

use belfry_test_support::smtp_stub::{SmtpAction, SmtpScript, SmtpStage, SmtpStub};
use belfry_test_support::wait::wait_until;
use serde_json::{Value, json};
use tokio::runtime::Runtime;

use crate::server::{LiveServer, on_both_stores, on_two_nodes};

fn save_draft(server: &LiveServer, subject: &str) -> Value {
    let meta = "description = 'A note'\nchannels = ['email']\nlocale = 'en'\n";
    let files = json!({"meta.toml": meta, "subject.txt": subject, "text.txt": "Hello"});
    server.call("PUT", "/v1/templates/note", None, Some(&json!({ "files": files }))).1["version"].clone()
}

fn publish(server: &LiveServer, subject: &str) {
    let body = json!({"version": save_draft(server, subject)});
    assert_eq!(server.call("POST", "/v1/templates/note/publish", None, Some(&body)).0, 200);
}

/// Returns the messages that the outbox has for a notification's delivery, once there are `count` of them.
fn wait_for_outbox_messages(server: &LiveServer, id: &str, count: usize) -> Vec<Value> {
    let delivery = server.wait_until_terminal(id)["deliveries"][0]["id"].clone();
    wait_until("the outbox has the messages", Duration::from_secs(60), || {
        let outbox = server.get("/v1/outbox?limit=100");
        let entries = outbox["messages"].as_array().unwrap().iter().filter(|entry| entry["delivery"] == delivery);
        Some(entries.map(|entry| entry["message"].clone()).collect::<Vec<_>>())
            .filter(|messages| messages.len() == count)
    })
}

#[test]
fn a_published_version_reaches_the_other_node_and_earlier_emails_keep_their_version() {
    on_two_nodes("", |editor, sender| {
        let email_request = json!({"class": "transactional", "template": "note", "to": {"email": "ada@example.com"}});
        publish(&editor, "Helo");
        let earlier_id = sender.send("earlier", &email_request);
        assert_eq!(wait_for_outbox_messages(&sender, &earlier_id, 1)[0]["subject"], "Helo");

        publish(&editor, "Hello");
        assert_eq!(
            wait_for_outbox_messages(&editor, &editor.send("at-once", &email_request), 1)[0]["subject"],
            "Hello"
        );
        let mut attempt = 0;
        wait_until("the other node has the fix", Duration::from_secs(60), || {
            attempt += 1;
            let email_request = json!({"class": "transactional", "template": "note",
                "to": {"email": format!("u{attempt}@example.com")}});
            let id = sender.send(&format!("later-{attempt}"), &email_request);
            (wait_for_outbox_messages(&sender, &id, 1)[0]["subject"] == "Hello").then_some(())
        });

        let test_request = json!({"version": save_draft(&editor, "Draft"), "to": "me@example.com"});
        let (status, test_response) = editor.call("POST", "/v1/templates/note/test", Some("test"), Some(&test_request));
        assert_eq!(status, 202, "{test_response}");
        assert_eq!(wait_for_outbox_messages(&editor, test_response["id"].as_str().unwrap(), 1)[0]["subject"], "Draft");

        assert_eq!(editor.call("DELETE", "/v1/templates/note?purge=true", None, None).0, 204);
        assert_eq!(editor.send("earlier", &email_request), earlier_id, "a repeated request is still a duplicate");
        let delivery = sender.wait_until_terminal(&earlier_id)["deliveries"][0]["id"].as_str().unwrap().to_owned();
        let path = format!("/v1/deliveries/{delivery}/send-again");
        let (status, response) = editor.call("POST", &path, Some("again"), Some(&json!({"after_send": 1})));
        assert!(status < 300, "{response}");
        let copies = wait_for_outbox_messages(&sender, &earlier_id, 2);
        assert_eq!(copies[0], copies[1]);
    });
}

#[test]
fn a_retry_is_byte_identical_after_the_template_and_the_brand_change() {
    let runtime = Runtime::new().unwrap();
    let busy_script = SmtpScript::default().always(SmtpStage::Dot, SmtpAction::Reply("451 4.2.0 Mailbox busy".into()));
    let stub = runtime.block_on(SmtpStub::start(busy_script));
    let config = format!(
        "[channels.email]\nproviders = ['main']\n[providers.main]\nkind = 'smtp'\nurl = '{}'\nfrom = 'a@example.com'\n",
        stub.url()
    );
    let server = LiveServer::start(runtime, &config, &[]);
    server.put("/v1/brands/default", &json!({"name": "Before"}));
    publish(&server, "Helo from {{ belfry.brand.name }}");
    let id =
        server.send("k", &json!({"class": "transactional", "template": "note", "to": {"email": "ada@example.com"}}));
    server.wait_for_deliveries(&id, "the first attempt is refused", |delivery| delivery["state"] == "deferred");
    server.put("/v1/brands/default", &json!({"name": "After"}));
    publish(&server, "Hello from {{ belfry.brand.name }}");
    stub.set_script(SmtpScript::default());
    assert_eq!(server.wait_until_terminal(&id)["state"], "accepted");
    let attempts = stub.messages();
    assert_eq!(attempts[0].header("Subject").as_deref(), Some("Helo from Before"));
    assert!(attempts.len() > 1);
    assert_eq!(attempts[0].text(), attempts[attempts.len() - 1].text());
}

#[test]
fn slow_a_digest_collects_the_items_of_one_version_and_outlives_a_purge() {
    // The digest is sent when it is full, never because of its window.
    let config = "[classes.activity]\nguarantee = 'at_least_once'\ndigest_window = '1h'\ndigest_max_items = 2\n";
    on_both_stores(config, |server| {
        let item = json!({"class": "activity", "template": "note", "to": {"email": "ada@example.com"}});
        for (key, subject) in [("1", "Older"), ("2", "Newer"), ("3", "Older")] {
            publish(server, subject);
            server.send(key, &item);
        }
        assert_eq!(server.call("DELETE", "/v1/templates/note?purge=true", None, None).0, 204);
        let subject = wait_until("the digest is sent", Duration::from_secs(60), || {
            server.get("/v1/outbox")["messages"].get(0).map(|entry| entry["message"]["subject"].clone())
        });
        assert_eq!(subject, "Older");
    });
}

/// A signed-in dashboard user.
struct Session<'a> {
    server: &'a LiveServer,
    cookie: String,
    csrf_token: String,
}

impl<'a> Session<'a> {
    fn sign_in(server: &'a LiveServer, credentials: &Value) -> Self {
        let request = server.request("POST", "/admin/login").json(credentials);
        let response = server.runtime.block_on(async { request.send().await }).unwrap();
        let cookie = response.headers()["set-cookie"].to_str().unwrap().split(';').next().unwrap().to_owned();
        let session = Self { server, cookie, csrf_token: String::new() };
        let (_, details) = session.call("GET", "/admin/api/session", None);
        Self { csrf_token: details["user"]["csrf"].as_str().unwrap().to_owned(), ..session }
    }

    fn call(&self, method: &str, path: &str, body: Option<&Value>) -> (u16, Value) {
        let mut request = reqwest::Client::new().request(method.parse().unwrap(), self.server.url() + path);
        request = request.header("cookie", &self.cookie).header("belfry-csrf", &self.csrf_token);
        request = request.header("belfry-why", "a typo");
        if let Some(body) = body {
            request = request.json(body);
        }
        self.server.runtime.block_on(async {
            let response = request.send().await.unwrap();
            (response.status().as_u16(), response.json().await.unwrap_or_default())
        })
    }
}

#[test]
fn editors_and_keys_may_write_and_every_write_is_audited() {
    const PASSWORD: &str = "correct horse battery staple";
    let server = LiveServer::start(Runtime::new().unwrap(), "", &[]);
    let admin = Session::sign_in(&server, &json!({"name": "admin", "password": PASSWORD, "first": "by-key"}));
    let [editor, support] = ["editor", "support"].map(|role| {
        admin.call("POST", "/admin/api/users", Some(&json!({"name": role, "role": role, "password": PASSWORD})));
        Session::sign_in(&server, &json!({"name": role, "password": PASSWORD}))
    });
    let version = save_draft(&server, "Hello");
    let writes = [
        ("PUT", "/v1/templates/note", Some(json!({"files": server.get("/v1/templates/note")["files"]}))),
        ("POST", "/v1/templates/note/publish", Some(json!({ "version": version }))),
        ("DELETE", "/v1/templates/note", None),
        ("PUT", "/v1/brands/acme", Some(json!({"name": "Acme"}))),
        ("DELETE", "/v1/brands/acme", None),
    ];
    assert_eq!(server.call("PUT", "/v1/brands/new", None, Some(&json!({"name": "New"}))).0, 201);
    for (method, path, body) in &writes {
        assert_eq!(support.call(method, path, body.as_ref()).0, 403, "{method} {path}");
        let (status, response) = editor.call(method, path, body.as_ref());
        assert!(status < 300, "{method} {path}: {response}");
        assert!(server.call(method, path, None, body.as_ref()).0 < 300, "{method} {path}");
    }
    assert_eq!(support.call("GET", "/v1/templates/note/versions", None).1["publications"][0]["author"], "editor");
    let key_id = server.get("/v1/templates/note/versions")["data"][0]["author"].clone();
    let (_, audit_log) = admin.call("GET", "/admin/api/audit", None);
    let is_creation = |entry: &&Value| entry["what"].as_str().unwrap().starts_with("PUT /v1/brands/new");
    assert_eq!(audit_log["data"].as_array().unwrap().iter().find(is_creation).unwrap()["status"], 201);
    for (method, path, _) in &writes {
        for author in [&json!("editor"), &key_id] {
            let is_expected_audit_entry = |entry: &Value| {
                entry["who"] == *author
                    && entry["what"].as_str().unwrap().starts_with(&format!("{method} {path}"))
                    && entry["status"].as_u64().is_some_and(|status| status < 300)
            };
            assert!(
                audit_log["data"].as_array().unwrap().iter().any(is_expected_audit_entry),
                "{author} {method} {path}: {audit_log}"
            );
        }
    }
}
