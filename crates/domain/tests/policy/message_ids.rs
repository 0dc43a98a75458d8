//! Which emails share a Message-ID.

use belfry_domain::message_id::MessageIdVersion;
use belfry_domain::notification::Fingerprint;
use belfry_domain::timeline::EntryPoint;
use belfry_domain::{Notification, NotificationId, UnixMs};
use proptest::prelude::*;
use serde_json::json;

const ACCEPTED_AT: i64 = 1_700_000_000_000;
const DAY_MS: i64 = 86_400_000;

/// Returns a notification read from JSON that names no Message-ID version.
fn unversioned_notification() -> Notification {
    serde_json::from_value(json!({
        "id": NotificationId::from_idempotency_key("default", "live", "main", "order-42/shipped"),
        "tenant": "default", "environment": "live", "class": "receipt", "via": EntryPoint::Http,
        "created_at": ACCEPTED_AT, "remembered_until": ACCEPTED_AT + DAY_MS, "expires_at": ACCEPTED_AT + DAY_MS,
        "fingerprint": {"whole": "0f".repeat(32), "parts": {}}, "keep_content_ms": 0,
    }))
    .unwrap()
}

fn v2_notification(accepted_at: i64, window_ms: i64) -> Notification {
    Notification {
        message_id_version: MessageIdVersion::V2,
        created_at: UnixMs(accepted_at),
        dedup_until: UnixMs(accepted_at + window_ms),
        ..unversioned_notification()
    }
}

fn login_code_notification(accepted_at: i64) -> Notification {
    Notification { message_id_version: MessageIdVersion::V2LoginCode, ..v2_notification(accepted_at, DAY_MS) }
}

/// The expected values were computed with Python's hashlib.
#[test]
fn the_derivations_never_change() {
    assert_eq!(unversioned_notification().message_key(1).to_string(), "ffb3e8d9340bb88c8d42dd22");
    assert_eq!(v2_notification(ACCEPTED_AT, DAY_MS).message_key(1).to_string(), "35aad373ffc14c0312f058f9");
    assert_eq!(login_code_notification(ACCEPTED_AT).message_key(1).to_string(), "3fac10a5993830956d861383");
}

#[test]
fn version_1_is_omitted_from_json() {
    assert_eq!(json!(unversioned_notification()).get("message_id_version"), None);
    assert_eq!(json!(v2_notification(ACCEPTED_AT, DAY_MS))["message_id_version"], "v2");
    assert_eq!(json!(login_code_notification(ACCEPTED_AT))["message_id_version"], "v2_login_code");
}

#[test]
fn the_message_key_differs_by_send_content_and_installation() {
    let notification = v2_notification(ACCEPTED_AT, DAY_MS);
    assert_ne!(notification.message_key(1), notification.message_key(2));
    // The fingerprint depends on the content and on the installation's secret.
    let fingerprint = Fingerprint { request_hash: "1e".repeat(32), ..notification.fingerprint.clone() };
    assert_ne!(notification.message_key(1), Notification { fingerprint, ..notification.clone() }.message_key(1));
}

#[test]
fn a_retry_of_a_lost_request_gets_the_same_message_key_within_a_time_bucket() {
    let bucket_start = ACCEPTED_AT / DAY_MS * DAY_MS;
    let key_at = |at| v2_notification(at, DAY_MS).message_key(1);
    assert_eq!(key_at(bucket_start), key_at(bucket_start + DAY_MS - 1));
    assert_ne!(key_at(bucket_start), key_at(bucket_start - 1));
}

#[test]
fn a_retry_keeps_the_key_of_a_login_code_only_if_it_sends_the_same_code() {
    let (original, retry) = (login_code_notification(ACCEPTED_AT), login_code_notification(ACCEPTED_AT + 1));
    assert_eq!(original.message_key(1), retry.message_key(1));
    let new_code = Notification { expires_at: UnixMs(original.expires_at.0 + 1), ..retry };
    assert_ne!(original.message_key(1), new_code.message_key(1));
}

proptest! {
    #[test]
    fn an_idempotency_key_reused_after_its_window_gets_a_new_message_key(
        at in 0..2 * ACCEPTED_AT,
        window_ms in 1..400 * DAY_MS,
        delay_ms in prop_oneof![Just(0), 0..DAY_MS],
    ) {
        let reused = v2_notification(at + window_ms + delay_ms, window_ms);
        prop_assert_ne!(v2_notification(at, window_ms).message_key(1), reused.message_key(1));
    }
}
