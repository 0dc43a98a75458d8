//! The features of format 0.5 that only the recorded scenario uses. Each has a function that stores its data, and one
//! that asserts a behaviour that depends on it.

use belfry_test_support::api_stub::{ApiReply, ApiStub};
use serde_json::{Value, json};

use super::requests::create;
use crate::api::{Api, expect_str};
use crate::format_0_4::{email, send};
use crate::installation::Installation;

const ORIGIN: &str = "https://app.example.com";
/// During the outage. The class `transactional` expires two minutes later, before the server is back.
const MISSED_SEND_TIME: &str = "2026-01-15T12:04:00Z";

/// Configures the provider of the stored alert target, and returns its mock.
pub fn configure_alert_provider(installation: &Installation) -> ApiStub {
    let mock = ApiStub::start([ApiReply::json(200, &json!({"id": "alert-1"}))]);
    let provider =
        format!("kind = 'resend'\nurl = '{}'\nfrom = 'belfry@example.com'\napi_key_file = 'pager'", mock.url);
    installation.leave_fallback_to_the_store();
    installation.append_config(&format!("[providers.pager]\n{provider}"));
    std::fs::write(installation.path("pager"), "fake-api-key").unwrap();
    mock
}

pub fn store_settings(api: &Api, gateway_url: &str) {
    // No channel uses this provider.
    let provider = json!({"kind": "http_sms", "url": gateway_url, "from": "Shop", "countries": ["SE"],
        "body": {"to": "{to}", "text": "{text}", "ttl": "{validity_seconds}"}, "id_pointer": "/id"});
    for (entry, values) in [
        ("providers/texts", provider),
        ("alerts.to/ops", json!({"provider": "pager", "address": "ops@example.com"})),
        ("http/cors_origins", json!({"value": [ORIGIN]})),
        ("outbox/fallback", json!({"value": false})),
    ] {
        api.call(&format!("PUT /v1/settings/{entry}"), values);
    }
    api.call("PUT /v1/recipients/eve", json!({"email": "eve@example.com", "phone": "+46701234567"}));
    assert_channel_has_no_provider(api, "no-provider");
}

/// Without `outbox.fallback = false`, the WhatsApp message would go to the outbox.
fn assert_channel_has_no_provider(api: &Api, key: &str) {
    let mut request = email("receipt", json!({"recipient": "eve"}));
    request["channels"] = json!(["whatsapp", "email"]);
    request["partial"] = true.into();
    let notification = api.wait_for_value(&create(api, "/v1/notifications", key, request), "/state", "accepted");
    assert_eq!(notification["skipped_channels"], json!({"whatsapp": "no_provider"}));
}

pub fn assert_settings_apply(api: &Api, alert_provider: &ApiStub) {
    assert_eq!(api.get("/v1/settings/providers/texts")["problem"], Value::Null);
    api.with_idempotency_key("alert").call("POST /v1/settings/alerts.to/ops/test", Value::Null);
    assert_eq!(alert_provider.requests().pop().unwrap().json()["to"], json!(["ops@example.com"]));
    let preflight = api.with_header("origin", ORIGIN).with_header("access-control-request-method", "GET");
    let response = preflight.request("OPTIONS /v1/inbox/eve").send().unwrap();
    assert_eq!(response.headers()["access-control-allow-origin"], ORIGIN);
    // The first key finds the recorded notification.
    for key in ["no-provider", "still-no-provider"] {
        assert_channel_has_no_provider(api, key);
    }
}

/// Starts a run that sends on the next morning, and returns the path of its trigger.
pub fn start_invoice_reminder(api: &Api) -> String {
    api.publish_template("invoice", "Pay {{ cents|currency('EUR', minor_units=true) }}");
    let steps = json!([{"name": "soon", "delay": {"until": "{{ data.due }}", "before": "3d", "local_time": "09:00"}},
        {"name": "remind", "send": {"template": "invoice", "channels": ["email"]}}]);
    api.call("PUT /v1/workflows/invoice", json!({"class": "receipt", "keep_messages": false, "steps": steps}));
    let request = json!({"to": {"recipients": [{"id": "ida", "email": "ida@example.com"}]},
        "data": {"due": "2026-01-19", "cents": 1999}, "reference": "invoice-9", "group": "invoices", "scope": "order:9",
        "metadata": {"plan": "gold"}, "cc": ["books@example.com"], "bcc": ["audit@example.com"]});
    let trigger = api.with_idempotency_key("invoice").call("POST /v1/workflows/invoice/trigger", request);
    let path = format!("/v1/triggers/{}", expect_str(&trigger["id"]));
    api.wait_for_value(&path, "/runs/waiting", 1);
    path
}

pub fn assert_invoice_reminder_is_sent(api: &Api) {
    for address in ["books@example.com", "audit@example.com"] {
        api.wait_for_message_contents(address, 1);
    }
    let message = api.wait_for_messages("ida@example.com", 1).remove(0);
    assert!(message["message"].to_string().contains("Pay €19.99"), "{message}");
    let notification = api.get(&format!("/v1/notifications/{}", expect_str(&message["notification"])));
    let labels = json!(["reference", "group", "scope", "metadata"].map(|name| &notification[name]));
    assert_eq!(labels, json!(["invoice-9", "invoices", "order:9", {"plan": "gold"}]));
}

fn send_version(api: &Api, workspace: &str, version: u32, state: &str) {
    let mut request = email("receipt", json!({"email": "versions@example.com"}));
    request["brand"] = workspace.into();
    request["collapse"] = "status".into();
    request["version"] = version.into();
    send(api, &format!("{workspace}-{version}"), request, state);
}

pub fn store_collapse_version(api: &Api) {
    for workspace in ["east", "west"] {
        api.call(&format!("PUT /v1/brands/{workspace}"), json!({"name": workspace, "workspace": true}));
    }
    send_version(api, "east", 5, "accepted");
}

pub fn assert_collapse_version_is_per_workspace(api: &Api) {
    send_version(api, "east", 4, "superseded");
    send_version(api, "west", 4, "accepted");
}

/// Schedules a message for the next day, replaces its address, and returns its path. Only a class with `unsubscribe`
/// checks for a removed address.
pub fn remove_address(api: &Api) -> String {
    api.call("PUT /v1/recipients/mover", json!({"email": "old@example.com"}));
    let mut request = email("marketing", json!({"recipient": "mover"}));
    request["send_at"] = "2026-01-16T12:00:00Z".into();
    let path = create(api, "/v1/notifications", "moved", request);
    api.call("PUT /v1/recipients/mover", json!({"email": "new@example.com"}));
    path
}

pub fn assert_removed_address_gets_nothing(api: &Api, path: &str) {
    api.wait_for_value(path, "/state", "suppressed");
    api.wait_for_message_contents("old@example.com", 0);
}

/// Returns the path of a message that expires during the outage.
pub fn schedule_missed_message(api: &Api) -> String {
    let mut request = email("transactional", json!({"email": "missed@example.com"}));
    request["send_at"] = MISSED_SEND_TIME.into();
    create(api, "/v1/notifications", "missed", request)
}

/// Returns the path of a redrive that is ready to start.
pub fn prepare_redrive(api: &Api, missed_message: &str) -> String {
    api.wait_for_value(missed_message, "/state", "expired");
    let path = create(api, "/v1/redrives", "expired", json!({"kind": "expired", "until": "2026-01-15T13:00:00Z"}));
    api.wait_for_value(&path, "/state", "ready");
    path
}

pub fn assert_redrive_sends(api: &Api, path: &str) {
    api.call(&format!("POST {path}/start"), Value::Null);
    api.wait_for_message_contents("missed@example.com", 1);
}

/// Returns the path of a broadcast that is due to begin during the outage.
pub fn start_late_broadcast(api: &Api) -> String {
    let notification = json!({"class": "transactional", "content": {"subject": "Hi", "text": "Hi"}});
    let request = json!({"name": "late", "starts_at": MISSED_SEND_TIME, "notification": notification});
    let path = create(api, "/v1/broadcasts", "late", request);
    api.call(&format!("PUT {path}/audience"), json!([{"id": "late", "email": "late@example.com"}]));
    api.call(&format!("POST {path}/start"), Value::Null);
    path
}

pub fn assert_late_broadcast_resumes(api: &Api, path: &str) {
    api.wait_for_message_contents("late@example.com", 0);
    api.call(&format!("POST {path}/resume"), Value::Null);
    api.wait_for_message_contents("late@example.com", 1);
}
