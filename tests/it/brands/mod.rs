//! Brands on a complete server: storage, the values that a notification keeps from its acceptance, and digests.

mod senders;

use std::time::Duration;

use belfry_test_support::wait::wait_until;
use serde_json::{Value, json};

use crate::server::{LiveServer, on_both_stores, on_two_nodes};

const TIMEOUT: Duration = Duration::from_secs(60);

fn welcome_request(address: &str, brand: &str) -> Value {
    json!({"class": "transactional", "to": {"email": address}, "template": "welcome", "brand": brand})
}

fn outbox_subjects(server: &LiveServer, address: &str) -> Vec<String> {
    let outbox = server.get(&format!("/v1/outbox?to={address}"));
    let subject = |entry: &Value| entry["message"]["subject"].as_str().unwrap().to_owned();
    let mut subjects: Vec<String> = outbox["messages"].as_array().unwrap().iter().map(subject).collect();
    subjects.sort();
    subjects
}

#[test]
fn brands_are_stored_listed_and_deleted() {
    on_both_stores("[senders.acme]\ntenants = ['default']\ndomain = 'acme.example'\nsms = ['Acme']\n", |server| {
        let mut brand = json!({"name": "Acme", "from": "\"Acme, Inc.\" <hi@acme.example>",
            "reply_to": "help@example.com", "sms_from": "Acme", "logo_url": "https://acme.example/a.png",
            "color": "#0f766e", "footer": "One\nTwo", "data": {"phone": "555"}});
        for status in [201, 200] {
            assert_eq!(server.call("PUT", "/v1/brands/acme", None, Some(&brand)).0, status);
        }
        brand["id"] = "acme".into();
        assert_eq!(server.get("/v1/brands/acme"), brand);
        assert_eq!(server.get("/v1/brands"), json!({"data": [brand], "has_more": false}));
        for _ in 0..2 {
            assert_eq!(server.call("DELETE", "/v1/brands/acme", None, None).0, 204);
        }
        assert_eq!(server.call("GET", "/v1/brands/acme", None, None).0, 404);
        assert_eq!(server.get("/v1/brands")["data"], json!([]));
    });
}

#[test]
fn a_waiting_notification_keeps_the_values_it_was_accepted_with() {
    on_both_stores("", |server| {
        let pause = server.post("/v1/pauses", "pause", &json!({"what": "all"}));
        server.put("/v1/brands/acme", &json!({"name": "Before"}));
        let request = welcome_request("ann@example.com", "acme");
        let first_id = server.send("first", &request);
        server.put("/v1/brands/acme", &json!({"name": "After"}));
        assert_eq!(server.send("first", &request), first_id);
        let second_id = server.send("second", &request);
        server.call("DELETE", "/v1/brands/acme", None, None);
        server.call("DELETE", &format!("/v1/pauses/{}", pause["id"].as_str().unwrap()), None, None);
        for id in [first_id, second_id] {
            assert_eq!(server.wait_until_terminal(&id)["brand"], "acme");
        }
        assert_eq!(outbox_subjects(server, "ann@example.com"), ["Welcome to After", "Welcome to Before"]);
    });
}

#[test]
fn another_node_learns_of_a_new_brand() {
    on_two_nodes("", |writer, reader| {
        let request = welcome_request("ann@example.com", "acme");
        let send = || reader.call("POST", "/v1/notifications", Some("k"), Some(&request)).0;
        assert_eq!(send(), 422);
        writer.put("/v1/brands/acme", &json!({"name": "Acme"}));
        wait_until("the other node accepts the brand", TIMEOUT, || (send() == 202).then_some(()));
    });
}

#[test]
fn slow_digests_never_mix_brands() {
    // Each digest is sent when it is full, never because of its window.
    let config = "[classes.activity]\nguarantee = 'at_least_once'\ndigest_window = '1h'\ndigest_max_items = 2\n";
    on_both_stores(config, |server| {
        for id in ["a", "b"] {
            server.put(&format!("/v1/brands/{id}"), &json!({"name": id}));
        }
        let send = |(index, brand): (usize, &str)| {
            let request = json!({"class": "activity", "to": {"email": "ann@example.com"}, "template": "digest",
                "brand": brand, "data": {"title": format!("Item of {brand}")}});
            server.send(&index.to_string(), &request);
        };
        ["a", "b", "a", "b"].into_iter().enumerate().for_each(send);
        let subjects = wait_until("both digests are sent", TIMEOUT, || {
            Some(outbox_subjects(server, "ann@example.com")).filter(|subjects| subjects.len() == 2)
        });
        assert_eq!(subjects, ["a: Item of a and 1 more", "b: Item of b and 1 more"]);
    });
}
