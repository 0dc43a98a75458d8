//! Each push goes only to the tokens of its type.

use belfry_test_support::wait::wait_until;
use serde_json::{Value, json};
use tokio::runtime::Runtime;

use super::apps::{as_app, device_ids, received, refused_at, register, request};
use super::fixture::{TIMEOUT, delivery_states, hex_token};
use crate::admission::while_paused;
use crate::server::{LiveServer, on_both_stores};

fn start() -> LiveServer {
    LiveServer::start(Runtime::new().unwrap(), "", &[])
}

fn push_of(push_type: &str) -> Value {
    json!({"data": {"call": "7"}, "apns": {"push_type": push_type}})
}

fn typed(token: u8, push_type: &str) -> Value {
    json!({"kind": "apns", "token": hex_token(token), "push_type": push_type})
}

fn ann() -> Value {
    json!({"recipient": "ann"})
}

/// Sends the request, and returns the ids of the devices that got it.
fn reached(server: &LiveServer, key: &str, request: &Value) -> Vec<String> {
    let notification = server.wait_until_terminal(&server.send(key, request));
    let deliveries = notification["deliveries"].as_array().unwrap().iter();
    let accepted = deliveries.filter(|delivery| delivery["state"] == "accepted");
    accepted.map(|delivery| delivery["device"]["id"].as_str().unwrap_or("no device").to_owned()).collect()
}

/// Publishes the template `ring`, whose push type comes from the data.
fn publish_template(server: &LiveServer) {
    let files = json!({
        "meta.toml": "description = 'A call'\nlocale = 'en'\nchannels = ['apns', 'sms']",
        "sample.json": json!({"kind": "voip"}).to_string(),
        "push.json": json!({"title": "Bob", "apns": {"push_type": "{{ kind }}"}}).to_string(),
        "sms.txt": "Bob",
    });
    let (_, draft) = server.call("PUT", "/v1/templates/ring", None, Some(&json!({"files": files})));
    server.post("/v1/templates/ring/publish", "publish", &json!({"version": draft["version"]}));
}

fn templated(push_type: &str) -> Value {
    json!({"class": "transactional", "to": ann(), "template": "ring", "data": {"kind": push_type}})
}

#[test]
fn slow_a_push_goes_to_its_own_tokens_or_else_to_those_without_a_type() {
    on_both_stores("", |server| {
        register(server, "phone", 1, json!({}));
        register(server, "phone:voip", 2, json!({"push_type": "voip"}));
        register(server, "phone:widgets", 3, json!({"push_type": "widgets"}));
        publish_template(server);
        for (push_type, expected) in
            [("alert", "phone"), ("voip", "phone:voip"), ("widgets", "phone:widgets"), ("location", "phone")]
        {
            assert_eq!(reached(server, push_type, &request(&ann(), &push_of(push_type))), [expected]);
            assert_eq!(reached(server, &format!("templated-{push_type}"), &templated(push_type)), [expected]);
        }
        assert_eq!(reached(server, "silent", &request(&ann(), &json!({"silent": true}))), ["phone"]);

        server.put("/v1/recipients/ann/devices/tablet", &json!({"kind": "fcm", "token": "tablet"}));
        assert_eq!(reached(server, "both", &request(&ann(), &push_of("voip"))), ["phone:voip", "tablet"]);
    });
}

#[test]
fn a_person_with_only_a_voip_token_has_no_device_for_an_ordinary_push() {
    let server = start();
    server.put("/v1/recipients/ann", &json!({"phone": "+46701234567"}));
    register(&server, "voip", 1, json!({"push_type": "voip"}));
    publish_template(&server);
    let mut named = templated("alert");
    named["channels"] = json!(["push"]);
    for request in [request(&ann(), &json!({"title": "Sale"})), named.clone()] {
        let (status, problem) = server.call("POST", "/v1/notifications", Some("none"), Some(&request));
        assert!(status == 422 && problem.to_string().contains("gets only pushes of that type"), "{problem}");
    }
    named["data"] = json!({});
    assert_eq!(refused_at(&server, "/v1/notifications", &named), "/data/kind");

    // The class falls back to SMS.
    assert_eq!(reached(&server, "alert", &templated("alert")), ["no device"]);
    assert_eq!(reached(&server, "call", &templated("voip")), ["voip"]);
    assert_eq!(received(&server, 1), 1);
}

#[test]
fn devices_in_the_request_follow_their_type() {
    let server = start();
    let to = json!({"devices": [{"kind": "apns", "token": hex_token(1)}, typed(2, "voip")]});
    for (push_type, expected) in [("voip", [0, 1]), ("alert", [1, 1])] {
        server.wait_until_terminal(&server.send(push_type, &request(&to, &push_of(push_type))));
        assert_eq!([1, 2].map(|token| received(&server, token)), expected);
    }
    let mut activity = typed(1, "liveactivity");
    activity["activity"] = "order-1".into();
    for device in
        [typed(1, "alert"), typed(1, "fax"), activity, json!({"kind": "fcm", "token": "a", "push_type": "voip"})]
    {
        let invalid = request(&json!({"devices": [device]}), &push_of("voip"));
        assert_eq!(refused_at(&server, "/v1/notifications", &invalid), "/to/devices/0/push_type");
    }
}

#[test]
fn workflows_and_broadcasts_select_tokens_by_type() {
    let server = start();
    register(&server, "phone", 1, json!({}));
    register(&server, "phone:voip", 2, json!({"push_type": "voip"}));
    server.put("/v1/recipients/bob/devices/voip", &typed(3, "voip"));
    publish_template(&server);
    let wait_for_counts = |expected: [usize; 3]| {
        wait_until("the pushes", TIMEOUT, || {
            ([1, 2, 3].map(|token| received(&server, token)) == expected).then_some(())
        });
    };
    let steps = json!([{"name": "ring", "send": {"template": "ring", "channels": ["apns"]}}]);
    server.put("/v1/workflows/ring", &json!({"class": "transactional", "steps": steps}));
    for (push_type, expected) in [("alert", [1, 0, 0]), ("voip", [1, 1, 1])] {
        let trigger = json!({"to": {"recipients": ["ann", "bob"]}, "data": {"kind": push_type}});
        server.post("/v1/workflows/ring/trigger", push_type, &trigger);
        wait_for_counts(expected);
    }

    let notification = json!({"class": "transactional", "channels": ["apns"], "template": "ring"});
    let broadcast = server.post("/v1/broadcasts", "all", &json!({"name": "all", "notification": notification}));
    let path = format!("/v1/broadcasts/{}", broadcast["id"].as_str().unwrap());
    let rows = json!([
        {"id": "ann", "to": ann(), "data": {"kind": "alert"}},
        {"id": "bob", "to": {"recipient": "bob"}, "data": {"kind": "voip"}},
    ]);
    server.put(&format!("{path}/audience"), &rows);
    server.post(&format!("{path}/start"), "start", &json!({}));
    wait_for_counts([2, 1, 2]);
}

#[test]
fn a_waiting_push_moves_only_to_a_token_of_the_same_type() {
    let server = start();
    register(&server, "phone", 1, json!({}));
    register(&server, "voip", 2, json!({"push_type": "voip"}));
    let ids = while_paused(&server, || {
        let ids = ["alert", "voip"].map(|push_type| {
            let mut request = request(&ann(), &push_of(push_type));
            request["expires_at"] = "2100-01-01T00:00:00Z".into();
            server.send(push_type, &request)
        });
        register(&server, "phone", 1, json!({"push_type": "location"}));
        server.call("DELETE", "/v1/recipients/ann/devices/voip", None, None);
        register(&server, "new-voip", 3, json!({"push_type": "voip"}));
        ids
    });
    assert_eq!(delivery_states(&server.wait_until_terminal(&ids[0])), ["suppressed"]);
    assert_eq!(delivery_states(&server.wait_until_terminal(&ids[1])), ["accepted"]);
    assert_eq!([1, 2, 3].map(|token| received(&server, token)), [0, 0, 1]);
}

#[test]
fn an_app_registers_its_own_typed_tokens_and_a_logout_removes_those_of_the_phone() {
    let server = start();
    let shop = as_app(&server, "ann", "shop");
    assert_eq!(shop("PUT", "phone", json!({"kind": "apns", "token": hex_token(1)})), 201);
    assert_eq!(shop("PUT", "phone:voip", typed(2, "voip")), 201);
    assert_eq!(shop("PUT", "tablet:voip", typed(3, "voip")), 201);
    assert_eq!(server.get("/v1/recipients/ann/devices/phone:voip")["push_type"], "voip");
    assert_eq!(shop("DELETE", "phone", Value::Null), 204);
    assert_eq!(device_ids(&server, "ann"), ["tablet:voip"]);
}

#[test]
fn slow_an_import_sets_the_type_and_a_later_one_without_it_keeps_it() {
    on_both_stores("", |server| {
        for (key, push_type, expected) in
            [("a", None, None), ("b", Some("voip"), Some("voip")), ("c", None, Some("voip"))]
        {
            let device = json!({"id": "old", "kind": "apns", "token": hex_token(1), "push_type": push_type});
            server.post("/v1/recipients", key, &json!({"recipients": [{"id": "ann", "devices": [device]}]}));
            assert_eq!(server.get("/v1/recipients/ann")["devices"][0]["push_type"].as_str(), expected);
        }
    });
}
