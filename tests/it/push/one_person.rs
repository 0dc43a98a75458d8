//! Caps, versions and tokens follow a person across their devices.

use std::sync::Arc;

use belfry_core::ports::deliveries::Owner;
use belfry_core::ports::installation::InstallationStore as _;
use belfry_core::ports::recipients::{NewDevice, RecipientStore as _};
use belfry_core::store_format::StoreFormat;
use belfry_core::system::SystemClock;
use belfry_domain::UnixMs;
use belfry_store_contract::samples::device;
use belfry_store_sqlite::SqliteStore;
use belfry_test_support::apns_sim::ApnsAction;
use belfry_test_support::wait::wait_until;
use serde_json::{Value, json};
use tokio::runtime::Runtime;

use super::fixture::{PushFixture, TIMEOUT, delivery_states, hex_token, now_ms};
use crate::admission::while_paused;
use crate::escalation::final_states;
use crate::server::{LiveServer, on_both_stores};

fn register(server: &LiveServer, id: &str, kind: &str, token: u8) {
    server.put(&format!("/v1/recipients/ann/devices/{id}"), &json!({"kind": kind, "token": hex_token(token)}));
}

fn remove(server: &LiveServer, id: &str) {
    assert_eq!(server.call("DELETE", &format!("/v1/recipients/ann/devices/{id}"), None, None).0, 204);
}

fn send(server: &LiveServer, key: &str, class: &str, mut request: Value) -> String {
    request["class"] = json!(class);
    request["to"] = json!({"recipient": "ann", "phone": "+46701234567"});
    request["content"] = json!({"push": {"title": key}, "sms": key});
    server.send(key, &request)
}

#[test]
fn one_slot_of_a_cap_covers_every_device_or_every_channel() {
    let cap = "per = 'recipient'\nlimit = 2\nwindow = '7d'\non_limit = 'suppress'";
    let config = format!(
        "[caps.pushes]\n{cap}\n[caps.whole]\n{cap}\ncount = 'notifications'\nchannels = ['push', 'sms']\n\
         [classes]\nmarketing = {{ caps = ['pushes'], channels = ['push', 'sms'] }}\nreceipt.caps = ['whole']"
    );
    on_both_stores(&config, |server| {
        for (id, kind, token) in [("pad", "apns", 1), ("watch", "apns", 2), ("phone", "fcm", 3)] {
            register(server, id, kind, token);
        }
        for (round, state) in ["accepted", "accepted", "suppressed"].into_iter().enumerate() {
            for (class, request, count) in
                [("marketing", json!({}), 3), ("receipt", json!({"channels": ["push", "sms"]}), 4)]
            {
                let id = send(server, &format!("{class}{round}"), class, request);
                assert_eq!(delivery_states(&server.wait_until_terminal(&id)), vec![state; count], "{class} {round}");
            }
        }
    });
}

#[test]
fn a_waiting_push_reaches_a_new_device_once_unless_it_has_a_newer_version() {
    on_both_stores("", |server| {
        for (id, token) in [("kept", 1), ("old", 2), ("older", 3)] {
            register(server, id, "fcm", token);
        }
        let ids = while_paused(server, || {
            let plain = send(server, "plain", "transactional", json!({}));
            let first = send(server, "v1", "transactional", json!({"collapse": "order", "version": 1}));
            remove(server, "old");
            remove(server, "older");
            register(server, "new", "fcm", 4);
            [plain, first, send(server, "v2", "transactional", json!({"collapse": "order", "version": 2}))]
        });
        let sent = ids.map(|id| final_states(server, &id).iter().filter(|state| *state == "fcm accepted").count());
        assert_eq!(sent, [2, 0, 2]);
        let received =
            |token| server.get(&format!("/v1/outbox?to={}", hex_token(token)))["messages"].as_array().unwrap().len();
        assert_eq!([1, 2, 3, 4].map(received), [2, 0, 0, 2]);
    });
}

#[test]
fn a_push_that_finds_its_device_dead_goes_to_the_new_one_and_is_not_shown_as_bounced() {
    let fixture = PushFixture::new();
    for (id, token) in [("old", 1), ("older", 2)] {
        fixture.register_apns_device("ann", id, &hex_token(token));
        fixture.apns.script_token(&hex_token(token), ApnsAction::gone("Unregistered", now_ms() + 60_000));
    }
    let id = while_paused(&fixture.server, || {
        let id = fixture.push("one", "ann");
        register(&fixture.server, "new", "apns", 3);
        id
    });
    let notification = fixture.server.wait_until_terminal(&id);
    assert_eq!([&notification["state"], &notification["display_state"]], ["bounced", "accepted"], "{notification}");
    let mut tokens = fixture.apns_request_tokens();
    tokens.sort();
    assert_eq!(tokens, [1, 2, 3].map(hex_token));
}

#[test]
fn a_push_that_may_have_arrived_goes_to_no_other_device() {
    let fixture = PushFixture::with_apns_timeout("300ms");
    register(&fixture.server, "old", "apns", 1);
    fixture.apns.script_token(&hex_token(1), ApnsAction::Hang);
    let id = fixture.push("one", "ann");
    wait_until("the call has begun", TIMEOUT, || fixture.apns_request_tokens().pop());
    register(&fixture.server, "new", "apns", 2);
    remove(&fixture.server, "old");
    fixture.server.wait_until_terminal(&id);
    assert!(!fixture.apns_request_tokens().contains(&hex_token(2)));
}

#[test]
fn a_phone_that_changes_hands_leaves_its_previous_owner() {
    on_both_stores("", |server| {
        for spelling in [
            json!({"kind": "apns", "token": hex_token(0xab).to_uppercase()}),
            json!({"kind": "apns", "token": hex_token(0xab), "app": "com.example.shop"}),
        ] {
            server.put("/v1/recipients/bob/devices/phone", &spelling);
            register(server, "phone", "apns", 0xab);
            let status = |name| server.call("GET", &format!("/v1/recipients/{name}/devices/phone"), None, None).0;
            assert_eq!(["ann", "bob"].map(status), [200, 404]);
        }
    });
}

#[test]
fn duplicates_from_an_earlier_release_are_removed_after_the_start() {
    let mut server = LiveServer::start_persistent(Runtime::new().unwrap(), "", &[]);
    server.stop();
    server.runtime.block_on(async {
        let store = SqliteStore::open(&server.dir.path().join("belfry.db"), Arc::new(SystemClock)).unwrap();
        let owner = Owner { tenant: "default".into(), environment: "live".into() };
        store.register_device(&owner, "ann", &device("phone", "ab"), UnixMs(1)).await.unwrap();
        store
            .register_device(&owner, "bob", &NewDevice { app: None, ..device("phone", "Ab") }, UnixMs(2))
            .await
            .unwrap();
        store.set_marker(StoreFormat::MARKER, None).await.unwrap();
        store.close().await;
    });
    server.restart("");
    let status = |name| server.call("GET", &format!("/v1/recipients/{name}/devices/phone"), None, None).0;
    wait_until("only the last owner has the phone", TIMEOUT, || {
        (["ann", "bob"].map(status) == [404, 200]).then_some(())
    });
}

#[test]
fn slow_a_newer_version_on_a_device_or_in_the_inbox_stops_only_fallbacks() {
    let config =
        "[classes.receipt.escalation]\nfirst = 'push'\nthen = [{ after = '1s', unless = 'seen', channel = 'sms' }]";
    on_both_stores(config, |server| {
        register(server, "phone", "fcm", 1);
        send(server, "inbox", "receipt", json!({"collapse": "a", "version": 2, "channels": ["inbox"]}));
        send(server, "push", "receipt", json!({"collapse": "b", "version": 2, "channels": ["push"]}));
        let older = send(server, "older", "receipt", json!({"collapse": "a", "version": 1}));
        let direct = send(server, "direct", "receipt", json!({"collapse": "b", "version": 1, "channels": ["sms"]}));
        assert_eq!(final_states(server, &older), ["fcm accepted", "sms superseded"]);
        assert_eq!(final_states(server, &direct), ["sms accepted"]);

        server.put("/v1/recipients/ann", &json!({"phone": "+46701234567"}));
        for (version, expected) in [(1, "superseded"), (2, "accepted")] {
            let name = format!("v{version}");
            let step = json!({"channels": ["sms"], "template": "welcome", "collapse": "{{ data.key }}",
                "version": "{{ data.version }}"});
            let path = format!("/v1/workflows/{name}");
            server.put(&path, &json!({"class": "transactional", "steps": [{"name": "text", "send": step}]}));
            server.post(
                &format!("{path}/trigger"),
                &name,
                &json!({"to": {"recipients": ["ann"]}, "data": {"key": "b", "version": version}}),
            );
            wait_until(expected, TIMEOUT, || {
                let found = server.post("/v1/notifications/search", "k", &json!({"workflow": name}));
                (found["data"][0]["state"] == expected).then_some(())
            });
        }
    });
}

#[test]
fn web_pushes_with_one_collapse_key_share_a_tag_unless_they_have_their_own() {
    let fixture = PushFixture::new();
    let subscription: Value = serde_json::from_str(&fixture.web_push.subscribe(&fixture.vapid_public_key())).unwrap();
    let to = json!({"devices": [{"kind": "web_push", "subscription": subscription}]});
    for (key, collapse, tag) in [("1", "a", None), ("2", "a", None), ("3", "b", None), ("4", "a", Some("own"))] {
        let push = json!({"title": key, "web_push": {"tag": tag}});
        let request = json!({"class": "transactional", "to": to, "collapse": collapse, "content": {"push": push}});
        fixture.server.wait_until_terminal(&fixture.server.send(key, &request));
    }
    let tags: Vec<Value> = fixture.web_push.accepted_pushes().iter().map(|push| push.json()["tag"].take()).collect();
    assert!(tags[0] == tags[1] && tags[1] != tags[2] && tags[3] == "own", "{tags:?}");
}
