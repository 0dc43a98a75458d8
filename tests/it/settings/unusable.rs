//! Stored entries that a node cannot apply.

use belfry_admin::settings::StoredSettings;
use serde_json::json;

use super::{MAIN, PASSWORD, email, outcome, smtp_provider, start, start_mail_server};
use crate::server::LiveServer;

const CAP: &str = "[caps.few]\nper = 'recipient'\nlimit = 9\nwindow = '1h'\non_limit = 'defer'\n[classes.marketing]\ncaps = ['few']\n";

fn wait_until_held(server: &LiveServer, id: &str) {
    server.wait_for_deliveries(id, "the delivery is held", |delivery| delivery["state"] == "deferred");
}

#[test]
fn slow_a_file_that_breaks_an_entry_is_not_reloaded_and_at_startup_holds_only_its_messages() {
    let mut server = start(CAP);
    server.put("/v1/settings/classes/transactional", &json!({"caps": ["few"]}));
    let error = server.try_reload("").unwrap_err().to_string();
    assert!(error.contains("the stored classes.transactional would be invalid"), "{error}");
    let pause = server.post("/v1/pauses", "-", &json!({"what": "all"}));
    let waiting = server.send("before", &email("ann@example.com"));

    server.restart("");
    server.call_with_retries("DELETE", &format!("/v1/pauses/{}", pause["id"].as_str().unwrap()), None, None);
    wait_until_held(&server, &waiting);
    let problem = server.get("/v1/settings/classes/transactional")["problem"].take();
    assert!(problem.as_str().unwrap().contains("unknown cap \"few\""), "{problem}");
    assert_eq!(server.call("POST", "/v1/notifications", Some("held"), Some(&email("ann@example.com"))).0, 503);
    let mut receipt = email("ann@example.com");
    receipt["class"] = json!("receipt");
    assert_eq!(outcome(&server, &server.send("other", &receipt)), "accepted by outbox");

    server.put("/v1/settings/classes/transactional", &json!({"caps": []}));
    assert_eq!(outcome(&server, &waiting), "accepted by outbox");
}

#[test]
fn slow_messages_for_a_provider_from_a_newer_version_are_accepted_and_wait() {
    let server = start("");
    let stub = start_mail_server(&server, PASSWORD);
    server.put(MAIN, &smtp_provider(&stub, PASSWORD));
    let vault = &server.app().admin.deps.vault;
    let stored = server.runtime.block_on(StoredSettings::load(vault)).unwrap();
    let mut values = stored.values("providers.main").unwrap().clone();
    values.insert("newer_token".into(), "hunter2".into());
    let mut newer = stored.clone();
    newer.set("providers.main", Some(values));
    assert!(server.runtime.block_on(newer.replace(&stored, vault)).unwrap());

    let entry = server.get(MAIN);
    assert!(entry["problem"].is_string() && !entry.to_string().contains("hunter2"), "{entry}");
    assert_eq!(server.post(&format!("{MAIN}/check"), "-", &json!({}))["ok"], false);
    let id = server.send("k", &email("ann@example.com"));
    wait_until_held(&server, &id);
    server.put(MAIN, &entry["stored"]);
    assert_eq!(outcome(&server, &id), "accepted by main");
    assert_eq!(stub.messages().len(), 1);
}

#[test]
fn nothing_is_accepted_while_the_settings_encryption_key_is_missing() {
    let with_key = "[encryption]\nkeys_file = '{dir}/keys'\n";
    let mut server = start("");
    std::fs::write(server.dir.path().join("keys"), "0123456789abcdef0123456789abcdef\n").unwrap();
    server.restart(with_key);
    server.put("/v1/settings/providers/pretend", &json!({"kind": "outbox"}));
    server.put("/v1/settings/channels/email", &json!({"providers": ["pretend"]}));
    server.restart("");
    assert_eq!(server.call("POST", "/v1/notifications", Some("k"), Some(&email("ann@example.com"))).0, 503);
    server.restart(with_key);
    assert_eq!(outcome(&server, &server.send("k", &email("ann@example.com"))), "accepted by pretend");
}
