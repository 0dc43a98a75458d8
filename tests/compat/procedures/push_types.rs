//! A device's `push_type`, and a schedule on the last day of the month, across the procedures.

use serde_json::{Value, json};

use super::format_0_4::{reshard_and_restore, rotate_and_copy_to_redis};
use super::{NEXT_DAY, TODAY, open};
use crate::api::{Api, expect_str};
use crate::installation::Store;

const PHONE_TOKEN: &str = "0101010101010101";
const VOIP_TOKEN: &str = "0202020202020202";
const VOIP_DEVICE: &str = "/v1/recipients/zoe/devices/phone:voip";
const SEND_AT: &str = "2026-01-16T00:30:00Z";

fn voip_device() -> Value {
    json!({"kind": "apns", "token": VOIP_TOKEN, "push_type": "voip"})
}

fn push(to: &Value, push_type: &str) -> Value {
    json!({"class": "transactional", "to": to, "channels": ["apns"],
        "content": {"push": {"data": {"call": "7"}, "apns": {"push_type": push_type}}}})
}

fn schedule(cron: &str, notification: &Value) -> Value {
    json!({"cron": cron, "time_zone": "UTC", "notification": notification})
}

/// Returns the notification's path.
fn send(api: &Api, key: &str, request: Value) -> String {
    let receipt = api.with_idempotency_key(key).call("POST /v1/notifications", request);
    format!("/v1/notifications/{}", expect_str(&receipt["id"]))
}

#[test]
fn a_push_type_survives_a_rotation_two_copies_and_a_restore_until_it_is_erased() {
    let mut installation = open(Store::Sqlite);
    let api = installation.start(TODAY);
    let zoe = json!({"recipient": "zoe"});
    api.call("PUT /v1/recipients/zoe/devices/phone", json!({"kind": "apns", "token": PHONE_TOKEN}));
    let device = api.call(&format!("PUT {VOIP_DEVICE}"), voip_device());
    let monthly = api.call("PUT /v1/schedules/monthly", schedule("0 9 L * *", &push(&zoe, "alert")));
    assert!(monthly.to_string().contains("2026-02-28T09:00:00"), "{monthly}");
    let [late, timely] = [("late", None), ("timely", Some("2026-01-18T00:00:00Z"))].map(|(key, expires_at)| {
        let mut call = push(&zoe, "voip");
        call["send_at"] = SEND_AT.into();
        call["expires_at"] = expires_at.into();
        send(&api, key, call)
    });

    let assert_kept = |api: &Api| {
        assert_eq!(api.get(VOIP_DEVICE), device);
        assert_eq!(api.get("/v1/schedules/monthly"), monthly);
    };
    assert_kept(&rotate_and_copy_to_redis(&mut installation, TODAY));
    assert_kept(&reshard_and_restore(&mut installation, TODAY));
    installation.stop();
    let api = installation.start(NEXT_DAY);
    api.wait_for_value(&late, "/state", "expired");
    api.wait_for_value(&timely, "/state", "accepted");
    api.wait_for_messages(VOIP_TOKEN, 1);

    // The device outlives the notifications.
    installation.stop();
    let api = installation.start("2027-06-01T12:00:00Z");
    assert_eq!(api.get(VOIP_DEVICE), device);
    assert!(api.call("POST /v1/exports", zoe.clone()).to_string().contains(r#""push_type":"voip""#));
    while api.call("POST /v1/erasures", zoe.clone())["done"] == false {}
    api.wait_for_status(VOIP_DEVICE, 404);
}
