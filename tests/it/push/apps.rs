//! Several apps, Live Activities, badges, imported devices, and what an app may do with a recipient token.

use belfry_test_support::apns_sim::ApnsAction;
use belfry_test_support::programs::{node, stdout_of};
use belfry_test_support::wait::wait_until;
use serde_json::{Value, json};
use tokio::runtime::Runtime;

use super::fixture::{PushFixture, TIMEOUT, delivery_states, hex_token};
use crate::admission::while_paused;
use crate::server::{KEY, LiveServer, on_both_stores};

const INBOX_CONFIG: &str = "[channels.inbox]\nproviders = ['bell']\n[providers.bell]\nkind = 'inbox'\n";

pub(super) fn request(to: &Value, push: &Value) -> Value {
    json!({"class": "transactional", "to": to, "channels": ["push"], "content": {"push": push}})
}

fn activity_update() -> Value {
    json!({"apns": {"push_type": "liveactivity", "aps": {"event": "update", "timestamp": 1, "content-state": {}}}})
}

pub(super) fn register(server: &LiveServer, id: &str, token: u8, mut device: Value) {
    device["kind"] = "apns".into();
    device["token"] = hex_token(token).into();
    server.put(&format!("/v1/recipients/ann/devices/{id}"), &device);
}

pub(super) fn received(server: &LiveServer, token: u8) -> usize {
    server.get(&format!("/v1/outbox?to={}", hex_token(token)))["messages"].as_array().unwrap().len()
}

pub(super) fn device_ids(server: &LiveServer, recipient: &str) -> Vec<String> {
    let (_, stored) = server.call("GET", &format!("/v1/recipients/{recipient}"), None, None);
    stored["devices"].as_array().into_iter().flatten().map(|device| device["id"].as_str().unwrap().into()).collect()
}

pub(super) fn refused_at(server: &LiveServer, path: &str, body: &Value) -> Value {
    let (status, mut problem) = server.call("POST", path, Some("refused"), Some(body));
    assert_eq!(status, 422, "{problem}");
    problem["errors"][0]["pointer"].take()
}

/// Returns a function that calls a device's route with the recipient's token for `app`.
pub(super) fn as_app<'s>(
    server: &'s LiveServer,
    recipient: &'s str,
    app: &str,
) -> impl Fn(&str, &str, Value) -> u16 + use<'s> {
    let issued =
        server.post(&format!("/v1/recipients/{recipient}/token"), "-", &json!({"can": ["devices"], "app": app}));
    move |method, id, device| {
        let path = format!("/v1/recipients/{recipient}/devices/{id}");
        let body = Some(&device).filter(|device| !device.is_null());
        server.call_with_api_key(issued["token"].as_str().unwrap(), method, &path, (None, body)).0
    }
}

pub(super) fn apns(token: u8) -> Value {
    json!({"kind": "apns", "token": hex_token(token)})
}

#[test]
fn a_live_activity_gets_only_its_own_updates_also_after_readdressing() {
    on_both_stores("", |server| {
        register(server, "phone", 1, json!({}));
        register(server, "order-1", 2, json!({"activity": "order-1"}));
        let to_activity = json!({"recipient": "ann", "activity": "order-1"});
        let alert = json!({"title": "Shipped"});
        assert_eq!(refused_at(server, "/v1/notifications", &request(&to_activity, &alert)), "/to/activity");

        let pause = server.post("/v1/pauses", "-", &json!({"what": "all"}));
        let plain = server.send("plain", &request(&json!({"recipient": "ann"}), &alert));
        let update = server.send("update", &request(&to_activity, &activity_update()));
        register(server, "phone", 3, json!({"activity": "order-2"}));
        register(server, "renewed", 4, json!({"activity": "order-1"}));
        register(server, "order-3", 5, json!({"activity": "order-3"}));
        server.call("DELETE", "/v1/recipients/ann/devices/order-1", None, None);
        server.call("DELETE", &format!("/v1/pauses/{}", pause["id"].as_str().unwrap()), None, None);
        assert_eq!(delivery_states(&server.wait_until_terminal(&plain)), ["suppressed"]);
        assert_eq!(delivery_states(&server.wait_until_terminal(&update)), ["accepted"]);
        assert_eq!([1, 2, 3, 4, 5].map(|token| received(server, token)), [0, 0, 0, 1, 0]);

        // A late repeat is a duplicate, although its activity is gone.
        server.call("DELETE", "/v1/recipients/ann/devices/renewed", None, None);
        let (_, repeat) =
            server.call("POST", "/v1/notifications", Some("update"), Some(&request(&to_activity, &activity_update())));
        assert_eq!(repeat["id"], update);
    });
}

#[test]
fn deleting_a_live_activitys_device_drops_its_updates_but_not_its_end() {
    on_both_stores("", |server| {
        register(server, "order-1", 1, json!({"activity": "order-1"}));
        let ids = while_paused(server, || {
            let ids = ["update", "end"].map(|event| {
                let mut push = activity_update();
                push["apns"]["aps"]["event"] = event.into();
                server.send(event, &request(&json!({"recipient": "ann", "activity": "order-1"}), &push))
            });
            assert_eq!(server.call_with_retries("DELETE", "/v1/recipients/ann/devices/order-1", None, None).0, 204);
            ids
        });
        assert_eq!(ids.map(|id| server.wait_until_terminal(&id)["state"].take()), ["suppressed", "accepted"]);
        assert_eq!(received(server, 1), 1);
    });
}

#[test]
fn devices_in_the_request_follow_app_and_activity_too() {
    let server = LiveServer::start(Runtime::new().unwrap(), "", &[]);
    let mut devices = [1, 2, 3].map(apns);
    devices[1]["app"] = "shop".into();
    devices[2]["activity"] = "order-1".into();
    let id = server.send("job", &request(&json!({"devices": devices, "app": "courier"}), &json!({"title": "Job"})));
    server.wait_until_terminal(&id);
    assert_eq!([1, 2, 3].map(|token| received(&server, token)), [1, 0, 0]);
    let badge = request(&json!({"devices": [apns(1)]}), &json!({"badge_from": "unread"}));
    assert_eq!(refused_at(&server, "/v1/notifications", &badge), "/to/recipient");
}

#[test]
fn the_badge_counts_its_own_inbox_message_and_is_the_same_in_a_resend() {
    let fixture = PushFixture::with_sections(INBOX_CONFIG);
    let server = &fixture.server;
    fixture.register_apns_device("ann", "phone", &hex_token(1));
    let send = |key: &str, channels: Value| {
        let mut body = request(&json!({"recipient": "ann"}), &json!({"title": key, "badge_from": "unread"}));
        body["channels"] = channels;
        server.send(key, &body)
    };
    fixture.apns.script_token(&hex_token(1), ApnsAction::Hang);
    let first = send("first", json!(["push", "inbox"]));
    wait_until("the call has begun", TIMEOUT, || fixture.apns_request_tokens().pop());
    server.wait_until_terminal(&send("second", json!(["inbox"])));
    fixture
        .apns
        .script_token(&hex_token(1), ApnsAction::Respond { status: 200, body: String::new(), retry_after: None });
    server.runtime.block_on(fixture.apns.close_all());
    server.wait_until_terminal(&first);
    server.wait_until_terminal(&send("third", json!(["push"])));

    let bodies = Vec::from_iter(fixture.apns.requests().iter().map(|request| request.body_text()));
    let badges = bodies.iter().map(|body| serde_json::from_str::<Value>(body).unwrap()["aps"]["badge"].take());
    assert_eq!(Vec::from_iter(badges), [1, 1, 2]);
    assert_eq!(bodies[0], bodies[1]);
}

#[test]
fn an_import_adds_devices_and_opt_outs_but_undoes_nothing() {
    on_both_stores("", |server| {
        register(server, "phone", 1, json!({}));
        server.put("/v1/preferences/ann", &json!({"every": {"sms": false}}));
        let device = |id: &str, token| json!({"id": id, "kind": "apns", "token": hex_token(token)});
        let preferences = json!({"every": {"sms": true, "email": false}});
        let mut body = json!({"recipients": [
            {"id": "ann", "devices": [device("phone", 2), device("pad", 3)], "preferences": preferences},
            {"id": "bob", "devices": [device("sold", 1), device("shared", 3)], "preferences": preferences},
        ]});
        for (key, added) in [("first", 1), ("again", 0)] {
            let counts = server.post("/v1/recipients", key, &body);
            assert_eq!(counts["devices"], json!({"added": added, "updated": 0, "known": 4 - added, "over_limit": 0}));
        }
        assert_eq!([device_ids(server, "ann"), device_ids(server, "bob")], [vec!["pad", "phone"], vec![]]);
        let switches = ["ann", "bob"].map(|id| server.get(&format!("/v1/preferences/{id}"))["every"].take());
        assert_eq!(switches, [json!({"email": false, "sms": false}), json!({"email": false, "sms": true})]);
        server.wait_until_terminal(
            &server.send("hello", &request(&json!({"recipient": "ann"}), &json!({"title": "Hi"}))),
        );
        assert_eq!([1, 2, 3].map(|token| received(server, token)), [1, 0, 1]);

        body["recipients"][1]["preferences"] = json!({"categories": {"nope": {"all": false}}});
        assert_eq!(refused_at(server, "/v1/recipients", &body), "/recipients/1/preferences/categories/nope");
        body["recipients"][0]["devices"][1]["token"] = "<ab>".into();
        assert_eq!(refused_at(server, "/v1/recipients", &body), "/recipients/0/devices/1/token");
    });
}

#[test]
fn a_recipient_token_reaches_only_its_app_and_takes_a_token_only_on_the_same_phone() {
    on_both_stores("", |server| {
        assert_eq!(refused_at(server, "/v1/recipients/ann/token", &json!({"can": ["devices"]})), "/app");
        let ann = as_app(server, "ann", "shop");
        let bob = as_app(server, "bob", "shop");
        assert_eq!(ann("PUT", "install-1", apns(1)), 201);
        assert_eq!(server.get("/v1/recipients/ann/devices/install-1")["app"], "shop");
        assert_eq!(bob("PUT", "install-2", apns(1)), 403);
        assert_eq!(bob("PUT", "install-1", apns(1)), 201);
        assert_eq!([device_ids(server, "ann"), device_ids(server, "bob")], [vec![], vec!["install-1"]]);
        assert_eq!(bob("DELETE", "install-1", Value::Null), 204);

        register(server, "work", 2, json!({"app": "courier"}));
        assert_eq!([ann("PUT", "work", apns(3)), ann("DELETE", "work", Value::Null)], [201, 204]);
        assert_eq!(ann("PUT", "x", json!({"kind": "fcm", "token": "t", "app": "courier"})), 403);
        for token in 10..22 {
            assert_eq!(ann("PUT", &token.to_string(), apns(token)), 201);
        }
        let ids = device_ids(server, "ann");
        assert!(ids.len() == 11 && ids.ends_with(&["21".into(), "work".into()]), "{ids:?}");
    });
}

fn apns_with(token: u8, field: &str, value: &str) -> Value {
    let mut device = apns(token);
    device[field] = value.into();
    device
}

#[test]
fn a_phone_and_its_live_activities_leave_their_user_at_a_logout_or_the_next_login() {
    on_both_stores("", |server| {
        let [ann, bob, eve] = ["ann", "bob", "eve"].map(|name| as_app(server, name, "shop"));
        ann("PUT", "pad", apns(8));
        ann("PUT", "pad:order", apns_with(9, "activity", "order"));
        let changed_token = |token| apns_with(token, "previous_token", &hex_token(1));
        let by_backend = |device| server.call("PUT", "/v1/recipients/bob/devices/x", None, Some(&device)).0;
        let endings: [&dyn Fn() -> u16; 6] = [
            &|| ann("DELETE", "phone", Value::Null),
            &|| server.call("DELETE", "/v1/recipients/ann/devices/phone", None, None).0,
            &|| bob("PUT", "phone", apns(1)),
            &|| bob("PUT", "phone", changed_token(4)),
            &|| by_backend(changed_token(7)),
            &|| by_backend(apns(1)),
        ];
        for (index, ending) in endings.into_iter().enumerate() {
            ann("PUT", "phone", apns(1));
            ann("PUT", "phone:order", apns_with(2, "activity", "order"));
            ann("PUT", "ride", apns_with(3, "activity", "ride"));
            // Neither the id nor the token is enough for a stranger.
            assert!(eve("PUT", "phone", apns(5)) < 300 && eve("PUT", "other", changed_token(6)) < 300);
            assert_eq!(device_ids(server, "ann").len(), 5, "{index}");
            assert!(ending() < 300, "{index}");
            assert_eq!(device_ids(server, "ann"), ["pad", "pad:order"], "{index}");
        }
        let inline = request(&json!({"devices": [changed_token(2)]}), &json!({"title": "Hi"}));
        assert_eq!(refused_at(server, "/v1/notifications", &inline), "/to/devices/0/previous_token");
    });
}

#[test]
fn two_apps_can_use_the_same_device_id() {
    on_both_stores("", |server| {
        let [shop, courier] = ["shop", "courier"].map(|app| as_app(server, "ann", app));
        let log_in = || {
            shop("PUT", "phone:a", apns_with(3, "activity", "a"));
            courier("PUT", "phone:a", apns_with(4, "activity", "a"));
            [shop("PUT", "phone", apns(1)), courier("PUT", "phone", apns(2))]
        };
        assert_eq!([log_in(), log_in()], [[201; 2], [200; 2]]);
        let job = request(&json!({"recipient": "ann", "app": "courier"}), &json!({"title": "Job"}));
        server.wait_until_terminal(&server.send("job", &job));
        assert_eq!([1, 2].map(|token| received(server, token)), [0, 1]);

        assert_eq!(as_app(server, "bob", "courier")("PUT", "phone", apns(2)), 201);
        assert_eq!(device_ids(server, "ann"), ["phone", "phone:a"]);
        assert_eq!(log_in(), [200, 201]);
        assert_eq!([(); 2].map(|()| courier("DELETE", "phone", Value::Null)), [204; 2]);
        assert_eq!(device_ids(server, "ann"), ["phone", "phone:a"]);
        log_in();
        server.call("DELETE", "/v1/recipients/ann/devices/phone", None, None);
        assert_eq!(device_ids(server, "ann"), [""; 0]);
        let long_id = "x".repeat(247);
        assert_eq!([shop("PUT", &long_id, apns(1)), courier("PUT", &long_id, apns(2))], [201, 422]);
    });
}

#[test]
fn one_persons_invented_tokens_do_not_open_the_circuit() {
    let fixture = PushFixture::new();
    let ann = as_app(&fixture.server, "ann", "com.example.shop");
    for token in 1..=8 {
        fixture.apns.script_token(&hex_token(token), ApnsAction::rejection(400, "BadDeviceToken"));
        assert_eq!(ann("PUT", &token.to_string(), apns(token)), 201);
    }
    assert_eq!(delivery_states(&fixture.server.wait_until_terminal(&fixture.push("one", "ann"))), ["failed"; 8]);
}

#[test]
fn slow_the_service_worker_reports_views_and_taps_from_another_origin() {
    let server = LiveServer::start(Runtime::new().unwrap(), "[http]\ncors_origins = ['*']\n", &[]);
    stdout_of(node(include_str!("service-worker.cjs")).args([&server.url(), KEY]));
}
