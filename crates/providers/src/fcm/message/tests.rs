use belfry_core::message::{Address, RenderedContent};
use belfry_domain::key::{KeyKind, derive_key};
use belfry_domain::{ChannelKind, DeliveryId, NotificationId};

use super::*;

/// 2023-11-14T22:13:20Z.
const NOW: UnixMs = UnixMs(1_700_000_000_000);
const DEFAULT_SETTINGS: PushSettings =
    PushSettings { urgency: Urgency::High, push_type: belfry_core::message::PushType::Alert, has_unread_badge: false };

fn sample_outgoing(key: &str) -> OutgoingMessage {
    let notification = NotificationId::from_idempotency_key("default", "live", "main", key);
    let delivery = DeliveryId::new(notification, "fcm", "device/1");
    OutgoingMessage {
        class: "receipt".into(),
        channel: ChannelKind::Fcm,
        tenant: "default".to_owned(),
        environment: "live".to_owned(),
        notification,
        delivery,
        send: 1,
        send_key: delivery.send_key(1),
        sealed_origin: None,
        is_required: false,
        omits_utf8_addresses: true,
        signing_keys: Vec::new(),
        message_key: derive_key(KeyKind::Message, &[b"m"]),
        date: NOW,
        expires_at: NOW.plus(Duration::from_millis(3_600_900)),
        address: Address("abc:DEF".to_owned()),
        message: RenderedContent::Inbox { payload: String::new(), actors: None, app: None },
        collapse_key: None,
        seen_token: Some("seen1".to_owned()),
    }
}

fn body_text(payload: &str, urgency: Urgency) -> String {
    let body = build_body(payload, PushSettings { urgency, ..DEFAULT_SETTINGS }, &sample_outgoing("a"), NOW).unwrap();
    String::from_utf8(body.to_vec()).unwrap()
}

/// Replaces the collapse id and the delivery id with the placeholders used in these tests.
fn with_placeholders(text: &str) -> String {
    text.replace(&sample_outgoing("a").collapse_id().to_string(), "COLLAPSE")
        .replace(&sample_outgoing("a").delivery.to_string(), "DELIVERY")
}

#[test]
fn send_time_fields_are_added() {
    assert_eq!(
        with_placeholders(&body_text(r#"{"notification":{"title":"T"},"data":{"order":"42"}}"#, Urgency::High)),
        concat!(
            r#"{"message":{"notification":{"title":"T"},"#,
            r#""data":{"order":"42","belfry_id":"DELIVERY","belfry_seen":"seen1"},"#,
            r#""android":{"ttl":"3600s","priority":"HIGH","notification":{"tag":"COLLAPSE"}},"#,
            r#""apns":{"headers":{"apns-collapse-id":"COLLAPSE","apns-expiration":"1700003600","#,
            r#""apns-push-type":"alert","apns-priority":"10"}},"#,
            r#""webpush":{"headers":{"TTL":"3600","Urgency":"high"},"notification":{"tag":"COLLAPSE"}},"#,
            r#""token":"abc:DEF"}}"#
        )
    );
}

#[test]
fn message_without_a_notification_has_no_tag() {
    assert_eq!(
        with_placeholders(&body_text("{}", Urgency::Low)),
        concat!(
            r#"{"message":{"data":{"belfry_id":"DELIVERY","belfry_seen":"seen1"},"#,
            r#""android":{"ttl":"3600s","priority":"NORMAL"},"#,
            r#""apns":{"headers":{"apns-collapse-id":"COLLAPSE","apns-expiration":"1700003600","#,
            r#""apns-push-type":"background","apns-priority":"5"}},"#,
            r#""webpush":{"headers":{"TTL":"3600","Urgency":"low"}},"token":"abc:DEF"}}"#
        )
    );
}

#[test]
fn values_set_by_the_caller_are_preserved() {
    let payload = concat!(
        r#"{"notification":{"title":"T"},"#,
        r#""android":{"ttl":"5s","priority":"normal","collapse_key":"k","notification":{"tag":"own"},"data":{"a":"1"}},"#,
        r#""apns":{"headers":{"Apns-Collapse-Id":"own","apns-expiration":"0","APNS-Priority":"5","apns-push-type":"alert"}},"#,
        r#""webpush":{"headers":{"ttl":"7","urgency":"very-low","topic":"own"},"notification":{"tag":"own"},"data":{"b":"2"}}}"#
    );
    assert_eq!(
        with_placeholders(&body_text(payload, Urgency::High)),
        concat!(
            r#"{"message":{"notification":{"title":"T"},"#,
            r#""android":{"ttl":"5s","priority":"normal","collapse_key":"k","notification":{"tag":"own"},"#,
            r#""data":{"a":"1","belfry_id":"DELIVERY","belfry_seen":"seen1"}},"#,
            r#""apns":{"headers":{"Apns-Collapse-Id":"own","apns-expiration":"0","APNS-Priority":"5","apns-push-type":"alert"}},"#,
            r#""webpush":{"headers":{"ttl":"7","urgency":"very-low","topic":"own"},"notification":{"tag":"own"},"#,
            r#""data":{"b":"2","belfry_id":"DELIVERY","belfry_seen":"seen1"}},"#,
            r#""data":{"belfry_id":"DELIVERY","belfry_seen":"seen1"},"token":"abc:DEF"}}"#
        )
    );
}

#[test]
fn apns_push_type_and_priority_depend_on_whether_the_message_is_visible() {
    let with_push_type = |name: &str| format!(r#"{{"apns":{{"headers":{{"apns-push-type":"{name}"}}}}}}"#);
    let notification = r#"{"notification":{"title":"T"}}"#;
    for (payload, urgency, expected) in [
        (notification, Urgency::High, ["alert", "10", "HIGH"]),
        (notification, Urgency::Normal, ["alert", "5", "NORMAL"]),
        (notification, Urgency::Low, ["alert", "5", "NORMAL"]),
        (r#"{"apns":{"payload":{"aps":{"badge":1}}}}"#, Urgency::High, ["alert", "10", "HIGH"]),
        (r#"{"data":{"a":"1"}}"#, Urgency::High, ["background", "5", "HIGH"]),
        (r#"{"android":{"notification":{"title":"T"}}}"#, Urgency::High, ["background", "5", "HIGH"]),
        (with_push_type("liveactivity").as_str(), Urgency::High, ["liveactivity", "10", "HIGH"]),
        (with_push_type("alert").as_str(), Urgency::High, ["alert", "5", "HIGH"]),
    ] {
        let body: serde_json::Value = serde_json::from_str(&body_text(payload, urgency)).unwrap();
        let paths = ["apns/headers/apns-push-type", "apns/headers/apns-priority", "android/priority"];
        let actual = paths.map(|path| body.pointer(&format!("/message/{path}")).unwrap().as_str().unwrap());
        assert_eq!(actual, expected, "{payload}");
    }
}

#[test]
fn android_block_is_not_added_beside_android_v2() {
    let payload = r#"{"androidV2":{"remoteNotification":{"notification":{"title":"T"}}}}"#;
    let json = with_placeholders(&body_text(payload, Urgency::High));
    let expected_block =
        r#""androidV2":{"remoteNotification":{"notification":{"title":"T","tag":"COLLAPSE"}},"ttl":"3600s"}"#;
    assert!(json.contains(expected_block) && !json.contains(r#""android":"#), "{json}");
    let silent_json = body_text(r#"{"android_v2":{"background_sync":{}}}"#, Urgency::High);
    assert!(silent_json.contains(r#""android_v2":{"background_sync":{},"ttl":"3600s"}"#), "{silent_json}");
}

#[test]
fn a_time_to_live_is_whole_seconds_of_at_most_four_weeks() {
    for (expires_at, ttl) in [
        (NOW.plus(Duration::from_millis(1_999)), "1"),
        (NOW.minus(Duration::from_secs(5)), "0"),
        (UnixMs(i64::MAX), "2419200"),
    ] {
        let outgoing = OutgoingMessage { expires_at, ..sample_outgoing("a") };
        let json = String::from_utf8(build_body("{}", DEFAULT_SETTINGS, &outgoing, NOW).unwrap().to_vec()).unwrap();
        assert!(json.contains(&format!(r#""ttl":"{ttl}s""#)) && json.contains(&format!(r#""TTL":"{ttl}""#)), "{json}");
    }
}

#[test]
fn text_and_numbers_keep_their_bytes() {
    let message_fields = concat!(
        r#""notification":{"title":"طلبك في الطريق","body":"你的订单 ✓"},"#,
        r#""apns":{"payload":{"aps":{"badge":3},"n":18446744073709551617,"f":1.10,"e":1E400,"z":-0}}"#
    );
    let json = body_text(&format!("{{{message_fields}}}"), Urgency::High);
    for fragment in ["طلبك في الطريق", "你的订单 ✓", r#""n":18446744073709551617,"f":1.10,"e":1E400,"z":-0"#]
    {
        assert!(json.contains(fragment), "{json}");
    }
    assert!(!json.contains("\\u"));
}

#[test]
fn the_size_limit_counts_keys_and_values_in_utf8() {
    // The size of the "title" key and the delivery fields.
    let overhead =
        5 + "belfry_id".len() + sample_outgoing("a").delivery.to_string().len() + "belfry_seen".len() + "seen1".len();
    let payload_with_title = |bytes: usize| format!(r#"{{"notification":{{"title":"{}"}}}}"#, "x".repeat(bytes));
    assert!(
        build_body(&payload_with_title(MAX_PAYLOAD_BYTES - overhead), DEFAULT_SETTINGS, &sample_outgoing("a"), NOW)
            .is_ok()
    );
    let multibyte_payload = payload_with_title(MAX_PAYLOAD_BYTES - overhead).replacen("xx", "你", 1);
    let too_large_error = FcmMessageError::TooLarge { bytes: MAX_PAYLOAD_BYTES + 1 };
    assert_eq!(
        build_body(&payload_with_title(MAX_PAYLOAD_BYTES - overhead + 1), DEFAULT_SETTINGS, &sample_outgoing("a"), NOW),
        Err(too_large_error)
    );
    assert_eq!(build_body(&multibyte_payload, DEFAULT_SETTINGS, &sample_outgoing("a"), NOW), Err(too_large_error));
    // JSON quotes and backslashes do not count towards FCM's limit.
    let payload_with_quotes = format!(r#"{{"data":{{"a":"{}"}}}}"#, r#"\""#.repeat(MAX_PAYLOAD_BYTES - overhead - 5));
    assert!(build_body(&payload_with_quotes, DEFAULT_SETTINGS, &sample_outgoing("a"), NOW).is_ok());
}

#[test]
fn invalid_payload_or_one_with_its_own_target_is_refused() {
    for (payload, expected_error) in [
        ("", FcmMessageError::NotAMessage),
        ("[]", FcmMessageError::NotAMessage),
        (r#"{"data":"x"}"#, FcmMessageError::NotAMessage),
        (r#"{"android":{"notification":7}}"#, FcmMessageError::NotAMessage),
        (r#"{"data":{"a":"1","a":"2"}}"#, FcmMessageError::NotAMessage),
        (r#"{"token":"x"}"#, FcmMessageError::HasOwnTarget),
        (r#"{"topic":"x"}"#, FcmMessageError::HasOwnTarget),
        (r#"{"condition":"x"}"#, FcmMessageError::HasOwnTarget),
        (r#"{"fid":"x"}"#, FcmMessageError::HasOwnTarget),
    ] {
        assert_eq!(build_body(payload, DEFAULT_SETTINGS, &sample_outgoing("a"), NOW), Err(expected_error), "{payload}");
    }
}

#[test]
fn collapse_id_derives_from_the_intent_and_is_stable_across_retries() {
    let payload = r#"{"notification":{"title":"T"}}"#;
    let build = |outgoing: &OutgoingMessage| build_body(payload, DEFAULT_SETTINGS, outgoing, NOW).unwrap();
    assert_eq!(build(&sample_outgoing("a")), build(&sample_outgoing("a")));
    assert_ne!(sample_outgoing("a").collapse_id(), sample_outgoing("b").collapse_id());
    let with_collapse_key = |key: &str| OutgoingMessage { collapse_key: Some(key.to_owned()), ..sample_outgoing("a") };
    let prefix = "é".repeat(100);
    let (first_message, second_message) =
        (with_collapse_key(&format!("{prefix}1")), with_collapse_key(&format!("{prefix}2")));
    assert_ne!(first_message.collapse_id(), second_message.collapse_id());
    assert_eq!(
        first_message.collapse_id(),
        OutgoingMessage { collapse_key: first_message.collapse_key.clone(), ..sample_outgoing("b") }.collapse_id()
    );
    let body: serde_json::Value = serde_json::from_slice(&build(&first_message)).unwrap();
    assert_eq!(body["message"]["webpush"]["headers"]["Topic"], first_message.collapse_id().to_string());
    assert!(first_message.collapse_id().to_string().len() <= 32, "must fit the web push Topic header");
}
