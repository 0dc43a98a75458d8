//! Preferences that recipients change while messages are waiting.

use belfry_test_support::smtp_stub::{SmtpAction, SmtpScript, SmtpStage, SmtpStub};
use serde_json::{Value, json};
use tokio::runtime::Builder;

use crate::server::LiveServer;

/// Starts a server whose SMTP relay temporarily rejects all email, so that every message waits for a retry.
fn start_with_deferring_relay() -> (LiveServer, SmtpStub) {
    let runtime = Builder::new_multi_thread().worker_threads(2).enable_all().build().unwrap();
    let script = SmtpScript::default().always(SmtpStage::Rcpt, SmtpAction::Reply("451 4.7.1 later".into()));
    let stub = runtime.block_on(SmtpStub::start(script));
    let config = format!(
        "[channels.email]\nproviders = [\"main\"]\n[providers.main]\nkind = \"smtp\"\nurl = \"{}\"\n\
         from = \"Shop <no-reply@example.com>\"\n[classes.transactional.retry]\nbase = \"50ms\"\ncap = \"100ms\"\n\
         [classes.news]\nguarantee = \"at_most_once\"\nchannels = [\"email\", \"sms\"]\ndefaults = {{ all = false, sms = true }}\n",
        stub.url()
    );
    (LiveServer::start(runtime, &config, &[]), stub)
}

fn email_request(class: &str, to: &Value) -> Value {
    json!({"class": class, "to": to, "channels": ["email"], "content": {"subject": "Order", "text": "It is on its way."}})
}

#[test]
fn opting_out_suppresses_a_waiting_message_at_its_next_attempt() {
    let (app, _stub) = start_with_deferring_relay();
    let [ann_id, bob_id] = ["ann", "bob"].map(|name| {
        let to = json!({"recipient": name, "email": format!("{name}@example.com")});
        let id = app.send(name, &email_request("transactional", &to));
        app.wait_for_deliveries(&id, "the first attempt is made", |delivery| delivery["attempts"].as_u64() > Some(0));
        id
    });
    app.put("/v1/preferences/ann", &json!({"every": {"email": false}}));
    let notification = app.wait_until_terminal(&ann_id);
    let delivery = &notification["deliveries"][0];
    assert_eq!(delivery["state"], "suppressed");
    assert_eq!(delivery["reason"], "Suppressed: the recipient turned off this type of message on this channel.");
    // Other recipients are unaffected.
    assert_ne!(app.get(&format!("/v1/notifications/{bob_id}"))["state"], "suppressed");
}

#[test]
fn a_recipient_without_preferences_gets_the_class_defaults() {
    let (app, _stub) = start_with_deferring_relay();
    let send_and_get_state = |key: &str, to: Value| {
        let id = app.send(key, &email_request("news", &to));
        app.get(&format!("/v1/notifications/{id}"))["deliveries"][0]["state"].clone()
    };
    // The defaults also apply to an address without a known recipient.
    assert_eq!(send_and_get_state("a", json!({"email": "ann@example.com"})), "suppressed");
    assert_eq!(send_and_get_state("b", json!({"recipient": "ann", "email": "ann@example.com"})), "suppressed");
    app.put("/v1/preferences/ann", &json!({"categories": {"news": {"email": true}}}));
    assert_ne!(send_and_get_state("c", json!({"recipient": "ann", "email": "ann@example.com"})), "suppressed");
    let effective_preferences = app.get("/v1/preferences/bob")["effective"].clone();
    let news_preferences =
        effective_preferences.as_array().unwrap().iter().find(|entry| entry["category"] == "news").unwrap();
    assert_eq!(news_preferences["channels"], json!({"email": false, "sms": true}));
    assert_eq!(news_preferences["channels_in_use"], json!(["email"]), "SMS has no provider");
}

/// A cc or bcc copy goes to someone else, so the main recipient's opt-out must not suppress it.
#[test]
fn a_recipients_preferences_do_not_affect_copies_to_others() {
    let (app, _stub) = start_with_deferring_relay();
    app.put("/v1/preferences/ann", &json!({"every": {"email": false}}));
    let mut body = email_request("transactional", &json!({"recipient": "ann", "email": "ann@example.com"}));
    body["content"]["cc"] = json!(["cy@example.com"]);
    body["content"]["bcc"] = json!(["bo@example.com"]);
    let id = app.send("copied", &body);
    let response = app.get(&format!("/v1/notifications/{id}"));
    let states: Vec<_> = response["deliveries"]
        .as_array()
        .unwrap()
        .iter()
        .map(|delivery| (&delivery["slot"], &delivery["state"]))
        .collect();
    assert_eq!(states[0], (&json!("to"), &json!("suppressed")), "{states:?}");
    assert_eq!(states.len(), 3);
    assert!(states[1..].iter().all(|(_, state)| **state != json!("suppressed")), "{states:?}");
}

#[test]
fn a_message_to_an_address_waits_while_its_holder_is_unreadable() {
    let app = LiveServer::start_persistent(Builder::new_multi_thread().enable_all().build().unwrap(), "", &[]);
    app.put("/v1/recipients/ann", &json!({"email": "ann@example.com"}));
    app.put("/v1/preferences/ann", &json!({"every": {"email": false}}));
    let database = rusqlite::Connection::open(app.dir.path().join("belfry.db")).unwrap();
    database.execute("UPDATE profiles SET body = json_set(body, '$.locale', 1)", []).unwrap();
    let items = ["ann", "bob"].map(|name| {
        let mut item = email_request("marketing", &json!({"email": format!("{name}@example.com")}));
        item["key"] = name.into();
        item
    });
    app.post("/v1/notifications/batch", "batch", &json!({"items": items}));
    let [ann_id, bob_id] = ["ann", "bob"].map(|name| {
        let page = app.post("/v1/notifications/search", "-", &json!({"keys": [name]}));
        page["data"][0]["id"].as_str().unwrap().to_owned()
    });
    assert_eq!(app.wait_until_terminal(&bob_id)["state"], "accepted");
    app.wait_for_deliveries(&ann_id, "the message waits", |delivery| delivery["state"] == "deferred");
    database.execute("UPDATE profiles SET body = json_remove(body, '$.locale')", []).unwrap();
    assert_eq!(app.wait_until_terminal(&ann_id)["state"], "suppressed");
}

#[test]
fn a_class_with_an_escalation_lists_the_channels_of_its_steps() {
    let config = "[classes.alert]\nguarantee = 'at_most_once'\n\
        escalation = { first = 'inbox', then = [{ after = '5m', unless = 'seen', channel = 'sms' }] }\n";
    let app = LiveServer::start(Builder::new_multi_thread().enable_all().build().unwrap(), config, &[]);
    let preferences = app.get("/v1/preferences/ann");
    let alert = preferences["effective"].as_array().unwrap().iter().find(|entry| entry["category"] == "alert").unwrap();
    assert_eq!(alert["channels_in_use"], json!(["sms", "inbox"]));
    assert_eq!((&alert["channels"]["sms"], &alert["channels"]["inbox"]), (&json!(true), &json!(true)));
}
