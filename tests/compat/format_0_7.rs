//! A fifth scenario, for what needs store format 0.7. Each feature has a function that stores its data, and one that
//! asserts a behaviour that depends on it.

use belfry_core::ports::markers::Marker;
use belfry_test_support::api_stub::{ApiReply, ApiStub};
use serde_json::{Value, json};

use crate::api::{Api, PASSWORD, expect_str};
use crate::fixture::Fixture;
use crate::format_0_4::{email, send};
use crate::format_0_5::requests::{create, sign_in};
use crate::format_scenario::{FormatScenario, OpenedStore};
use crate::installation::{Installation, Store};
use crate::mock_provider::SERVER_ERROR_NUMBER;
use crate::procedures::wait_for_history;
use crate::replay::{READ, SEND};

pub const SCENARIO: FormatScenario<ApiStub> = FormatScenario {
    directory: "format-0.7",
    marker: Marker::Format7,
    replay_times: READ.start_times,
    resource_paths: "recipients/blocked/block recipients/ordered recipients/ordered/runs recipients/zoe/devices/widget \
        schedules/monthly workflows/monthly",
    configure,
    fill,
};
const NOTIFICATIONS: &str = "/v1/notifications";
const SEND_AT: &str = "2026-01-16T00:30:00Z";
const END_OF_MONTH: &str = "2026-01-31T09:00:10Z";
const PHONE_TOKEN: &str = "0101010101010101";
const WIDGET_TOKEN: &str = "0202020202020202";

/// Adds a class and an SMS provider that no channel uses, and returns that provider's mock.
fn configure(installation: &mut Installation) -> ApiStub {
    let spare = ApiStub::start([ApiReply::json(200, &json!({"id": "spare-1"}))]);
    installation.append_config(&format!(
        "[providers.spare]\nkind = 'http_sms'\nurl = '{}'\nbody = {{ to = '{{to}}', text = '{{text}}' }}\n\
         id_pointer = '/id'\nfrom = 'Shop'\ncountries = ['SE']\n\
         [classes.statement]\nguarantee = 'at_least_once'\non_address_change = 'follow'\n\
         retry = {{ base = '12h', cap = '12h', max_attempts = 5 }}",
        spare.url
    ));
    spare
}

fn fill(installation: &mut Installation, _spare: &ApiStub) -> Value {
    let api = installation.start("2026-01-15T12:00:00Z");
    api.sign_in(&json!({"name": "admin", "password": PASSWORD, "first": "by-key"}));
    let admin = sign_in(&api, "admin");
    admin.call("POST /admin/api/users", json!({"name": "helpdesk", "role": "support", "password": PASSWORD}));
    admin.call("POST /admin/api/support-access", json!({"reveal": true, "edit_profiles": true}));
    api.publish_template("card", "Card: {{ '4711.42' if belfry.recipient.attributes.show else 'hidden' }}");
    let manifest = json!({
        "blocked message": schedule_card(&api, "blocked"),
        "message to follow": schedule_card(&api, "mover"),
        "diverted message": follow_and_divert(&api, &admin),
        "widget push": schedule_widget_push(&api),
    });
    api.call("PUT /v1/recipients/blocked/block", json!({"reason": "The account is closed."}));
    store_sequences(&api);
    start_monthly_work(&api);
    let code =
        json!({"recipient": "payer", "purpose": "payment", "binding": "rent", "to": {"email": "payer@example.com"}});
    api.with_idempotency_key("code").call("POST /v1/codes", code);
    api.wait_for_messages("payer@example.com", 1);
    wait_for_history(installation);
    installation.stop();
    manifest
}

pub fn replay(release: &Fixture, store: Store) {
    let OpenedStore { mut installation, services: spare, api, manifest } = SCENARIO.open(release, store);
    let path = |name: &str| expect_str(&manifest[name]);
    send(&api, "after-block", email("receipt", json!({"recipient": "blocked"})), "suppressed");
    assert_code_is_bound(&api);
    assert_late_writes_are_ignored(&api);
    assert_support_moves_recipient(&api);
    installation.stop();

    let api = installation.start(SEND.start_times[0]);
    api.wait_for_value(path("blocked message"), "/state", "suppressed");
    api.wait_for_message_contents("blocked@example.com", 0);
    assert_card_follows(&api, path("message to follow"));
    assert_diverted_message_is_sent(&api, &spare, path("diverted message"));
    assert_only_the_widget_gets_its_pushes(&api, path("widget push"));
    for address in ["monthly@example.com", "ordered@example.com"] {
        api.wait_for_message_contents(address, 0);
    }
    installation.stop();

    let api = installation.start(END_OF_MONTH);
    for address in ["monthly@example.com", "ordered@example.com"] {
        api.wait_for_message_contents(address, 1);
    }
}

/// Returns the path of a waiting message that has its address, and a false attribute, from a profile.
fn schedule_card(api: &Api, id: &str) -> String {
    let profile = json!({"email": format!("{id}@example.com"), "attributes": {"show": false}});
    api.call(&format!("PUT /v1/recipients/{id}"), profile);
    let request = json!({"class": "receipt", "to": {"recipient": id}, "template": "card", "send_at": SEND_AT});
    create(api, NOTIFICATIONS, id, request)
}

/// The role `support` may reveal and change an address only because of the stored switches.
fn assert_support_moves_recipient(api: &Api) {
    let support = sign_in(api, "helpdesk");
    let addresses = support.call("POST /admin/api/addresses", json!({"recipient": "mover"}));
    assert!(addresses.to_string().contains("mover@example.com"), "{addresses}");
    let change = json!({"recipient": "mover", "profile": {"email": "moved@example.com"}});
    support.call("POST /admin/api/recipient/profile", change);
}

fn assert_card_follows(api: &Api, path: &str) {
    api.wait_for_value(path, "/state", "accepted");
    let messages = api.wait_for_message_contents("moved@example.com", 1);
    assert!(messages.to_string().contains("Card: hidden"), "{messages}");
    api.wait_for_message_contents("mover@example.com", 0);
}

/// Returns the path of a paused SMS that has followed a changed number, and whose call to that number may have arrived.
/// Only a diversion that includes unconfirmed messages moves it to another provider.
fn follow_and_divert(api: &Api, admin: &Api) -> String {
    let pause = json!({"what": "class", "name": "statement"});
    let first_pause = create(api, "/v1/pauses", "before-call", pause.clone());
    api.call("PUT /v1/recipients/texter", json!({"phone": "+46701234567"}));
    let request =
        json!({"class": "statement", "to": {"recipient": "texter"}, "channels": ["sms"], "content": {"sms": "Hello"}});
    let path = create(api, NOTIFICATIONS, "diverted", request);
    api.call("PUT /v1/recipients/texter", json!({"phone": SERVER_ERROR_NUMBER}));
    api.call(&format!("DELETE {first_pause}"), Value::Null);
    api.wait_for_value(&path, "/deliveries/0/may_have_arrived", true);
    create(api, "/v1/pauses", "after-call", pause);
    admin.call("POST /admin/api/providers/gateway", json!({"what": "divert", "to": "spare", "unconfirmed": true}));
    path
}

fn assert_diverted_message_is_sent(api: &Api, spare: &ApiStub, path: &str) {
    let found = api.call("POST /v1/notifications/search", json!({"address": SERVER_ERROR_NUMBER}));
    assert_eq!(format!("{NOTIFICATIONS}/{}", expect_str(&found["data"][0]["id"])), path);
    let pause = api.get("/v1/pauses")["data"][0]["id"].take();
    api.call(&format!("DELETE /v1/pauses/{}", expect_str(&pause)), Value::Null);
    assert_eq!(api.wait_for_value(path, "/state", "accepted")["deliveries"][0]["provider"], "spare");
    assert_eq!(spare.only_request().json()["to"], SERVER_ERROR_NUMBER);
}

fn widget_push() -> Value {
    json!({"class": "receipt", "to": {"recipient": "zoe"}, "channels": ["apns"],
        "content": {"push": {"apns": {"push_type": "widgets"}}}})
}

fn schedule_widget_push(api: &Api) -> String {
    api.call("PUT /v1/recipients/zoe/devices/phone", json!({"kind": "apns", "token": PHONE_TOKEN}));
    let widget = json!({"kind": "apns", "token": WIDGET_TOKEN, "push_type": "widgets"});
    api.call("PUT /v1/recipients/zoe/devices/widget", widget);
    let mut request = widget_push();
    request["send_at"] = SEND_AT.into();
    create(api, NOTIFICATIONS, "widget", request)
}

fn assert_only_the_widget_gets_its_pushes(api: &Api, path: &str) {
    api.wait_for_value(path, "/state", "accepted");
    send(api, "second-widget", widget_push(), "accepted");
    api.wait_for_message_contents(WIDGET_TOKEN, 2);
    api.wait_for_message_contents(PHONE_TOKEN, 0);
}

fn store_sequences(api: &Api) {
    for id in ["ordered", "deleted"] {
        api.call(&format!("PUT /v1/recipients/{id}"), json!({"sequence": 2, "email": format!("{id}@example.com")}));
    }
    api.call("DELETE /v1/recipients/deleted", Value::Null);
}

fn assert_late_writes_are_ignored(api: &Api) {
    for id in ["ordered", "deleted"] {
        api.call(&format!("PATCH /v1/recipients/{id}"), json!({"sequence": 1, "email": "late@example.com"}));
    }
    assert_eq!(api.get("/v1/recipients/ordered")["email"], "o…@example.com");
    assert_eq!(api.exchange("GET /v1/recipients/deleted", &Value::Null)["status"], 404);
}

/// Stores a schedule and starts a run, which both send on the last day of the month.
fn start_monthly_work(api: &Api) {
    let notification = email("receipt", json!({"email": "monthly@example.com"}));
    api.call(
        "PUT /v1/schedules/monthly",
        json!({"cron": "0 9 L * *", "time_zone": "UTC", "notification": notification}),
    );
    api.publish_template("report", "Your report");
    let steps = json!([{"name": "wait", "delay": {"local_time": "0 9 L * *"}}, {"name": "mail", "send": {"template": "report"}}]);
    api.call("PUT /v1/workflows/monthly", json!({"class": "receipt", "steps": steps}));
    let trigger = json!({"to": {"recipients": [{"id": "ordered", "sequence": 3, "time_zone": "UTC"}]}});
    api.with_idempotency_key("monthly").call("POST /v1/workflows/monthly/trigger", trigger);
    api.wait_for_value("/v1/recipients/ordered/runs", "/data/0/state", "waiting");
}

fn assert_code_is_bound(api: &Api) {
    let message = api.wait_for_messages("payer@example.com", 1).remove(0);
    let code = expect_str(&message["message"]["text"]).split(' ').next().unwrap();
    for (binding, expected) in [("bakery", "wrong"), ("rent", "ok")] {
        let request = json!({"recipient": "payer", "purpose": "payment", "code": code, "binding": binding});
        assert_eq!(api.with_idempotency_key(binding).call("POST /v1/codes/check", request)["reason"], expected);
    }
}
