//! Blocking a recipient, and the reason that is given when people share an address.

use belfry_client::Client;
use belfry_test_support::wait::wait_until;
use serde_json::{Value, json};
use tokio::runtime::Runtime;

use crate::maintenance::run_cli;
use crate::server::{KEY, LiveServer, on_both_stores};

const CONFIG: &str = "[http]\npublic_url = 'https://notify.example.com'\n\
    [channels.inbox]\nproviders = ['bell']\n[providers.bell]\nkind = 'inbox'\n[outbox]\nfallback = true\n";
const SHARED: &str = "home@example.com";
const BLOCK: &str = "/v1/recipients/bob/block";
const BLOCKED: &str = "all messages to this recipient are blocked";

fn store_couple(server: &LiveServer) {
    for id in ["ann", "bob"] {
        server.put(&format!("/v1/recipients/{id}"), &json!({"email": SHARED, "phone": "+46701234567"}));
    }
}

fn block_bob(server: &LiveServer) {
    server.put(BLOCK, &json!({"reason": "The customer has died."}));
}

/// Returns the reason of each delivery.
fn send(server: &LiveServer, key: &str, class: &str, to: &Value, channels: &[&str]) -> Vec<String> {
    let content = json!({"subject": "a", "text": "b", "sms": "c", "push": {"title": "d"}});
    let id = server.send(key, &json!({"class": class, "to": to, "channels": channels, "content": content}));
    let notification = server.wait_until_terminal(&id);
    let deliveries = notification["deliveries"].as_array().unwrap();
    deliveries.iter().map(|delivery| delivery["reason"].as_str().unwrap().to_owned()).collect()
}

fn email_reason(server: &LiveServer, key: &str, class: &str, to: &Value) -> String {
    send(server, key, class, to, &["email"]).remove(0)
}

fn unsubscribe_by_link(server: &LiveServer, to: &Value) {
    email_reason(server, "first", "marketing", to);
    let email = server.get("/v1/outbox")["messages"][0].to_string();
    let path = email[email.find("/u/").unwrap()..].split(['>', '"', '\\']).next().unwrap();
    assert_eq!(server.post_callback(path, ("accept", "*/*"), "List-Unsubscribe=One-Click".into()), 200);
}

#[test]
fn a_block_stops_every_class_and_channel_and_nobody_else_at_the_address() {
    on_both_stores(CONFIG, |server| {
        store_couple(server);
        server.put("/v1/recipients/bob/devices/phone", &json!({"kind": "fcm", "token": "token"}));
        block_bob(server);
        for class in ["security", "receipt", "transactional", "marketing"] {
            let reasons = send(server, class, class, &json!({"recipient": "bob"}), &["email", "sms", "fcm", "inbox"]);
            assert_eq!(reasons, vec![format!("Suppressed: {BLOCKED}."); 4]);
        }
        let code = server.post("/v1/codes", "code", &json!({"recipient": "bob", "purpose": "login"}));
        assert_eq!(code["notification"]["state"], "suppressed");
        assert_eq!(server.get("/v1/outbox")["messages"], json!([]));
        assert_eq!(
            server.post("/v1/notifications/search", "-", &json!({"recipient": "bob", "missed": true}))["data"],
            json!([])
        );

        for (key, to) in [("ann", json!({"recipient": "ann"})), ("address", json!({"email": SHARED}))] {
            assert!(email_reason(server, key, "marketing", &to).contains("outbox"), "{key}");
        }
        server.call_with_retries("DELETE", "/v1/recipients/ann", None, None);
        assert!(email_reason(server, "only-his", "marketing", &json!({"email": SHARED})).contains(BLOCKED));

        assert_eq!(server.call_with_retries("DELETE", BLOCK, None, None).0, 204);
        assert_eq!(server.get(BLOCK), json!({"blocked": false}));
        assert!(email_reason(server, "unblocked", "receipt", &json!({"recipient": "bob"})).contains("outbox"));
    });
}

#[test]
fn no_other_write_lifts_a_block_and_an_erasure_removes_only_its_reason() {
    on_both_stores(CONFIG, |server| {
        block_bob(server);
        let block = server.get(BLOCK);
        assert_eq!(block["reason"], "The customer has died.");
        let all_on = json!({"categories": {"marketing": {"email": true}}});
        for (method, path, body) in [
            ("PUT", "/v1/preferences/bob", Some(all_on.clone())),
            ("POST", "/v1/preferences/bob/resubscribe", Some(json!({"category": "marketing", "channel": "email"}))),
            ("DELETE", "/v1/preferences/bob", None),
            ("POST", "/v1/recipients", Some(json!({"recipients": [{"id": "bob", "preferences": all_on}]}))),
            ("DELETE", "/v1/recipients/bob", None),
            ("PUT", "/v1/recipients/bob", Some(json!({"email": SHARED}))),
        ] {
            let (status, response) = server.call_with_retries(method, path, None, body.as_ref());
            assert!(status < 300 && !response.to_string().contains("died"), "{method} {path}: {response}");
            assert_eq!(server.get(BLOCK), block, "{method} {path}");
        }
        let token = server.post("/v1/recipients/bob/token", "-", &json!({"can": ["preferences"]}))["token"].take();
        for method in ["GET", "DELETE"] {
            let (status, _) = server.call_with_api_key(token.as_str().unwrap(), method, BLOCK, (None, None));
            assert!(matches!(status, 401 | 403), "{method}: {status}");
        }
        assert_eq!(server.post("/v1/exports", "-", &json!({"recipient": "bob"}))["block"], block);

        wait_until("the erasure ends", std::time::Duration::from_secs(60), || {
            (server.post("/v1/erasures", "-", &json!({"recipient": "bob"}))["done"] == true).then_some(())
        });
        assert_eq!(server.get(BLOCK), json!({"blocked": true, "since": block["since"], "by": block["by"]}));
        let to = json!({"recipient": "bob", "email": SHARED});
        assert!(email_reason(server, "erased", "receipt", &to).contains(BLOCKED));
    });
}

#[test]
fn a_block_needs_a_reason() {
    let server = LiveServer::start(Runtime::new().unwrap(), "", &[]);
    for body in [json!({}), json!({"reason": ""}), json!({"reason": "x".repeat(501)})] {
        let (status, problem) = server.call_with_retries("PUT", BLOCK, None, Some(&body));
        assert_eq!((status, &problem["errors"][0]["pointer"]), (422, &json!("/reason")), "{problem}");
    }
    assert_eq!(server.get(BLOCK), json!({"blocked": false}));
}

#[test]
fn an_unsubscribe_at_a_shared_address_is_not_blamed_on_the_other_person() {
    on_both_stores(CONFIG, |server| {
        store_couple(server);
        let [ann, bob] = ["ann", "bob"].map(|id| json!({"recipient": id}));
        unsubscribe_by_link(server, &ann);

        let prefix = "Suppressed: the address was unsubscribed from this type of message (";
        let assert_detail = |key: &str, to: &Value, detail: &str| {
            let reason = email_reason(server, key, "marketing", to);
            assert!(reason.starts_with(&format!("{prefix}{detail}")), "{reason}");
        };
        assert_detail("ann", &ann, "class marketing, since");
        assert_detail("bob", &bob, "not by this recipient");
        server.put("/v1/recipients/ann", &json!({"email": "ann@example.com"}));
        assert_detail("moved", &ann, "carried over from another address");
    });
}

#[test]
fn an_opt_in_at_a_shared_address_does_not_undo_the_other_persons_unsubscribe() {
    on_both_stores(CONFIG, |server| {
        store_couple(server);
        let [ann, bob] = ["ann", "bob"].map(|id| json!({"recipient": id}));
        unsubscribe_by_link(server, &ann);
        let opt_in = json!({"category": "marketing", "channel": "email"});
        server.post("/v1/preferences/bob/resubscribe", "-", &opt_in);
        assert!(email_reason(server, "bob", "marketing", &bob).contains("outbox"));
        assert!(email_reason(server, "ann", "marketing", &ann).starts_with("Suppressed"));
        server.post("/v1/preferences/ann/resubscribe", "-", &opt_in);
        for (key, to) in [("ann-again", &ann), ("bob-again", &bob)] {
            assert!(email_reason(server, key, "marketing", to).contains("outbox"), "{key}");
        }
    });
}

#[test]
fn the_cli_and_the_rust_client_block_and_unblock() {
    let server = LiveServer::start(Runtime::new().unwrap(), "", &[]);
    store_couple(&server);
    let client = Client::builder(&server.url(), KEY).build().unwrap();
    server.runtime.block_on(client.block_recipient("bob", "Fraud")).unwrap();
    assert!(run_cli(&server, &["recipients", "blocked", "bob"]).1.ends_with("Reason: Fraud\n"));
    for command in ["recipients", "preferences"] {
        assert!(run_cli(&server, &[command, "show", "bob"]).2.contains("bob is blocked since"), "{command}");
    }
    server.runtime.block_on(client.unblock_recipient("bob")).unwrap();
    assert_eq!(run_cli(&server, &["recipients", "show", "bob"]).2, "");

    for (id, is_unknown) in [("ann", false), ("anne", true)] {
        let (code, _, stderr) = run_cli(&server, &["recipients", "block", id, "--reason", "Fraud"]);
        assert_eq!((code, stderr.contains("No recipient is stored")), (0, is_unknown), "{id}");
        assert_eq!(server.runtime.block_on(client.recipient_block(id)).unwrap()["blocked"], true);
    }
}
