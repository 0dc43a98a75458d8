//! Settings that are stored at run time.

mod alerts;
mod browsers;
mod command;
mod fallback;
mod lost_store;
mod nodes;
mod removed_environment;
mod sender_check;
mod unusable;

use std::process::Command;

use belfry_test_support::mail::check::python;
use belfry_test_support::redis::RedisServer;
use belfry_test_support::smtp_stub::{SmtpScript, SmtpStub};
use serde_json::{Value, json};
use tokio::runtime::Runtime;

use crate::server::LiveServer;

const MAIN: &str = "/v1/settings/providers/main";
const PASSWORD: &str = "correct horse";

fn start(sections: &str) -> LiveServer {
    LiveServer::start_persistent(Runtime::new().unwrap(), sections, &[])
}

/// A node on Redis can be restarted without its workers.
fn start_on(redis: &RedisServer, sections: &str) -> LiveServer {
    let store_config = redis.store_config();
    LiveServer::start_with_store(Runtime::new().unwrap(), &store_config, sections)
}

fn start_mail_server(server: &LiveServer, password: &str) -> SmtpStub {
    server.runtime.block_on(SmtpStub::start(SmtpScript::default().with_login("shop", password)))
}

fn smtp_provider(stub: &SmtpStub, password: &str) -> Value {
    json!({"kind": "smtp", "url": format!("smtp://shop@{}", stub.address()), "from": "shop@example.com", "password": password})
}

fn email(to: &str) -> Value {
    let content = json!({"subject": "Hello", "html": "<a href=\"https://example.com/\">Hello</a>"});
    json!({"class": "transactional", "to": {"email": to}, "content": content})
}

/// Waits for the notification to end, and returns its state and provider.
fn outcome(server: &LiveServer, id: &str) -> String {
    let delivery = server.wait_until_terminal(id)["deliveries"][0].take();
    format!("{} by {}", delivery["state"].as_str().unwrap(), delivery["provider"].as_str().unwrap())
}

fn delete(server: &LiveServer, path: &str) -> (u16, String) {
    let (status, problem) = server.call_with_retries("DELETE", path, None, None);
    (status, problem["detail"].as_str().unwrap_or_default().to_owned())
}

#[test]
fn a_first_provider_is_used_at_once_keeps_its_secret_and_survives_a_restart() {
    let mut server = start("");
    let stub = start_mail_server(&server, PASSWORD);
    let (status, created) = server.call_with_retries("PUT", MAIN, None, Some(&smtp_provider(&stub, PASSWORD)));
    assert_eq!((status, &created["secrets"]), (201, &json!(["password"])), "{created}");
    assert_eq!(outcome(&server, &server.send("first", &email("ann@example.com"))), "accepted by main");

    let mut changed = created["stored"].clone();
    changed["connections"] = json!(2);
    server.put(MAIN, &changed);
    let stale =
        server.request("PUT", MAIN).header("if-match", created["etag"].as_str().unwrap()).json(&created["stored"]);
    assert_eq!(server.runtime.block_on(async { stale.send().await }).unwrap().status(), 412);
    server.put("/v1/settings/http/public_url", &json!({"value": "https://notify.example.com"}));
    server.put("/v1/settings/classes/transactional", &json!({"track": ["clicks"]}));

    server.restart("");
    assert_eq!(server.get(MAIN)["receipt_url"], "https://notify.example.com/v1/receipts/main");
    assert_eq!(server.post(&format!("{MAIN}/check"), "-", &json!({}))["ok"], true);
    assert_eq!(outcome(&server, &server.send("second", &email("ann@example.com"))), "accepted by main");
    let is_tracked = stub.messages().into_iter().map(|message| message.text().contains("notify.example.com"));
    assert_eq!(Vec::from_iter(is_tracked), [false, true]);
    assert!(!server.get("/v1/settings").to_string().contains(PASSWORD));
    server.stop();
    let files =
        std::fs::read_dir(server.dir.path()).unwrap().filter_map(|entry| std::fs::read(entry.unwrap().path()).ok());
    assert!(!String::from_utf8_lossy(&Vec::from_iter(files).concat()).contains(PASSWORD));
}

#[test]
fn a_bad_value_is_refused_at_its_field_and_changes_nothing() {
    let server = start("");
    let before = server.get("/v1/settings");
    let smtp = |url: &str| json!({"kind": "smtp", "url": url, "from": "shop@example.com"});
    for (path, body, pointer) in [
        ("providers/main", smtp("http://mail.example.com"), "/url"),
        ("providers/main", smtp("smtp://169.254.1.1:25"), "/url"),
        ("providers/main", smtp("smtp://0xa9fe0101:25"), "/url"),
        ("providers/main", smtp("smtp://[::ffff:169.254.1.1]:25"), "/url"),
        ("providers/Main", smtp("smtp://127.0.0.1:25"), "/path/name"),
        ("providers/main", json!([]), ""),
        ("channels/mail", json!({}), "/path/name"),
        ("store/kind", json!({}), "/path/section"),
        ("http/listen", json!({}), "/path/name"),
    ] {
        let (status, problem) = server.call_with_retries("PUT", &format!("/v1/settings/{path}"), None, Some(&body));
        assert_eq!((status, &problem["errors"][0]["pointer"]), (422, &json!(pointer)), "{body}: {problem}");
    }
    assert_eq!(server.get("/v1/settings"), before);
}

#[test]
fn a_test_goes_through_its_own_provider_whatever_the_routes_say() {
    let server = start("");
    let [main_stub, spare_stub] = [(); 2].map(|()| start_mail_server(&server, PASSWORD));
    server.put(MAIN, &smtp_provider(&main_stub, PASSWORD));
    server.put("/v1/settings/providers/spare", &smtp_provider(&spare_stub, PASSWORD));
    let routes = json!([{"classes": ["marketing"], "providers": ["spare"]}]);
    server.put("/v1/settings/channels/email", &json!({"providers": ["main"], "routes": routes}));
    let test = || server.post("/v1/settings/providers/spare/test", "k", &json!({"to": {"email": "ann@example.com"}}));
    assert_eq!(outcome(&server, test()["id"].as_str().unwrap()), "accepted by spare");
    assert_eq!(test(), test());
    assert_eq!([main_stub.messages().len(), spare_stub.messages().len()], [0, 1]);
    let (status, detail) = delete(&server, "/v1/settings/providers/spare");
    assert!(status == 409 && detail.contains("channels.email.routes"), "{detail}");
}

#[test]
fn an_inbox_can_be_tested_too() {
    let server = start("");
    server.put("/v1/settings/providers/bell", &json!({"kind": "inbox"}));
    let test = server.post("/v1/settings/providers/bell/test", "k", &json!({"to": {"recipient": "ann"}}));
    server.wait_until_terminal(test["id"].as_str().unwrap());
    assert_eq!(server.get("/v1/inbox/ann")["data"][0]["content"]["title"], "Test from Belfry");
}

#[test]
fn a_provider_is_deleted_only_when_nothing_waits_for_it() {
    let server = start("");
    let stub = start_mail_server(&server, PASSWORD);
    server.put(MAIN, &smtp_provider(&stub, PASSWORD));
    let pause = server.post("/v1/pauses", "-", &json!({"what": "all"}));
    let id = server.send("waiting", &email("ann@example.com"));
    let (status, detail) = delete(&server, MAIN);
    assert!(status == 409 && detail.contains("1 waiting delivery"), "{detail}");
    delete(&server, &format!("/v1/pauses/{}", pause["id"].as_str().unwrap()));
    assert_eq!(outcome(&server, &id), "accepted by main");
    assert_eq!([delete(&server, MAIN).0, delete(&server, MAIN).0], [204, 204]);
    assert_eq!(outcome(&server, &server.send("later", &email("ann@example.com"))), "accepted by outbox");
}

#[test]
fn a_class_is_deleted_only_when_nothing_of_it_waits() {
    const PROMO: &str = "/v1/settings/classes/promo";
    let server = start("");
    server.put(PROMO, &json!({"guarantee": "at_most_once"}));
    let mut request = email("ann@example.com");
    request["class"] = json!("promo");
    request["send_at"] = json!((jiff::Timestamp::now() + jiff::SignedDuration::from_hours(1)).to_string());
    let id = server.send("later", &request);
    assert_eq!(delete(&server, PROMO).0, 409);
    server.post(&format!("/v1/notifications/{id}/cancel"), "-", &json!({}));
    assert_eq!(delete(&server, PROMO).0, 204);
}

#[test]
fn an_environment_is_deleted_only_without_keys_and_never_starts_sending() {
    const STAGING: &str = "/v1/settings/environments/staging";
    let mut server = start("");
    let stub = start_mail_server(&server, PASSWORD);
    server.put(MAIN, &smtp_provider(&stub, PASSWORD));
    server.put(STAGING, &json!({"allow": ["*@ours.example"]}));
    let create_key = |server: &LiveServer, environment| {
        server.post("/v1/keys", environment, &json!({"environment": environment, "can": ["send", "read"]}))["key"]
            .take()
    };
    let provider_for = |server: &LiveServer, key: &Value, to: &str| {
        let call = |method, path: &str, body: Option<&Value>| {
            server.call_with_api_key(key.as_str().unwrap(), method, path, (Some(to), body)).1
        };
        let accepted = call("POST", "/v1/notifications", Some(&email(to)));
        call("GET", &format!("/v1/notifications/{}", accepted["id"].as_str().unwrap()), None)["deliveries"][0]["provider"].take()
    };
    let key = create_key(&server, "staging");
    assert_eq!(["ann@ours.example", "ann@example.com"].map(|to| provider_for(&server, &key, to)), ["main", "outbox"]);
    let (status, detail) = delete(&server, STAGING);
    assert!(status == 409 && detail.contains("1 API key"), "{detail}");

    server.put("/v1/settings/environments/preview", &json!({"outbox": true}));
    assert_eq!(delete(&server, "/v1/settings/environments/preview").0, 204);
    assert_eq!(server.call("POST", "/v1/keys", None, Some(&json!({"environment": "preview"}))).0, 422);
    // The key stands for what the deleted environment has left behind, such as a schedule.
    server.restart("[environments.preview]\noutbox = true\n");
    let key = create_key(&server, "preview");
    server.restart("");
    assert_eq!(provider_for(&server, &key, "bob@example.com"), "outbox");
}

#[test]
fn a_sender_domains_dns_record_verifies_the_default_senders_email() {
    let server = start("");
    let stub = start_mail_server(&server, PASSWORD);
    let path = "/v1/settings/senders/shop";
    server.put(path, &json!({"tenants": ["default"], "domain": "example.com"}));
    assert_eq!(server.get(path)["dns_records"][0]["purpose"], "dmarc", "only an SMTP provider signs");
    server.put(MAIN, &smtp_provider(&stub, PASSWORD));
    let sender = server.get(path);
    assert!(!sender.to_string().contains("PRIVATE"));
    server.put(path, &json!({"tenants": ["*"], "domain": "example.com"}));
    assert_eq!(server.get(path)["dns_records"], sender["dns_records"]);

    assert_eq!(outcome(&server, &server.send("signed", &email("ann@example.com"))), "accepted by main");
    let file = server.dir.path().join("signed.eml");
    std::fs::write(&file, &stub.messages()[0].bytes).unwrap();
    let script = "import sys, dkim\n\
        dns = lambda name, timeout=5: sys.argv[3].encode() if name.decode() == sys.argv[2] + '.' else None\n\
        assert dkim.verify(open(sys.argv[1], 'rb').read(), dnsfunc=dns)\n";
    let record = ["name", "value"].map(|field| sender["dns_records"][0][field].as_str().unwrap());
    let output = Command::new(python()).args(["-c", script]).arg(&file).args(record).output().unwrap();
    assert!(output.status.success(), "{output:?}");
}

#[test]
fn no_dmarc_record_is_suggested_that_would_replace_a_parent_domains_policy() {
    let server = start("");
    let path = "/v1/settings/senders/shop";
    server.put(path, &json!({"tenants": ["default"], "domain": "example.com"}));
    let dmarc = json!({"purpose": "dmarc", "type": "TXT", "name": "_dmarc.example.com", "value": "v=DMARC1; p=none"});
    assert_eq!(server.get(path)["dns_records"], json!([dmarc]));
    server.put(path, &json!({"tenants": ["default"], "domain": "mail.example.com"}));
    assert_eq!(server.get(path)["dns_records"], Value::Null);
}

#[test]
fn settings_that_are_not_editable_stay_in_effect() {
    let server = start("");
    server.put("/v1/settings/providers/pretend", &json!({"kind": "outbox"}));
    server.put("/v1/settings/channels/email", &json!({"providers": ["pretend"]}));
    server.reload("[settings]\neditable = false\n");
    assert_eq!(server.get("/v1/settings")["editable"], false);
    let (status, detail) = delete(&server, "/v1/settings/channels/email");
    assert!(status == 403 && detail.contains("settings.editable"), "{detail}");
    assert_eq!(outcome(&server, &server.send("k", &email("ann@example.com"))), "accepted by pretend");
}

#[test]
fn an_email_with_a_link_is_refused_until_there_is_a_public_url() {
    let server = start("");
    let stub = start_mail_server(&server, PASSWORD);
    server.put(MAIN, &smtp_provider(&stub, PASSWORD));
    let mut request = email("ann@example.com");
    assert_eq!(outcome(&server, &server.send("plain", &request)), "accepted by main");
    request["class"] = json!("marketing");
    let test_key = server.post("/v1/keys", "test", &json!({"environment": "test"}))["key"].take();
    let call = (Some("offer"), Some(&request));
    assert_eq!(server.call_with_api_key(test_key.as_str().unwrap(), "POST", "/v1/notifications", call).0, 202);

    let step = json!({"name": "mail", "send": {"template": "welcome", "channels": ["email"]}});
    server.put("/v1/workflows/offer", &json!({"class": "marketing", "steps": [step]}));
    let shared = json!({"class": "marketing", "template": "welcome"});
    for (path, body) in [
        ("notifications", request.clone()),
        ("workflows/offer/trigger", json!({"to": {"recipients": ["ann"]}})),
        ("topics/news/notifications", shared.clone()),
        ("broadcasts", json!({"name": "sale", "notification": shared})),
    ] {
        let (status, problem) = server.call_with_retries("POST", &format!("/v1/{path}"), Some("offer"), Some(&body));
        assert!(
            status == 422 && problem.to_string().contains("belfry settings set http.public_url"),
            "{path}: {problem}"
        );
    }
    server.put("/v1/settings/http/public_url", &json!({"value": "https://notify.example.com"}));
    assert_eq!(outcome(&server, &server.send("offer", &request)), "accepted by main");
}
