use belfry_domain::ChannelKind::{Apns, Fcm, WebPush};

use super::*;
use crate::json::Json;

fn json(text: &str) -> Json {
    Json::parse(text).unwrap()
}

fn build(push: &Json, channel: ChannelKind) -> Result<PlatformPush, PushTooLargeError> {
    build_payload(push, channel, PushFormat::CURRENT)
}

fn validate_and_build_payload(push: &str, channel: ChannelKind) -> String {
    let push = json(push);
    assert_eq!(check(&push, PushFormat::CURRENT), []);
    build(&push, channel).unwrap().payload
}

#[test]
fn one_push_is_converted_for_each_platform() {
    let push = r#"{"title":"Shipped","body":"Order 42","badge":3,"sound":"ding.caf","link":"https://shop.example/42",
        "image":"https://shop.example/42.png","category":"ORDER","thread":"order-42","data":{"order":"42"},
        "actions":[{"id":"track","title":"Track"}]}"#;
    assert_eq!(
        validate_and_build_payload(push, Apns),
        concat!(
            r#"{"aps":{"alert":{"title":"Shipped","body":"Order 42"},"badge":3,"sound":"ding.caf","category":"ORDER","#,
            r#""thread-id":"order-42","mutable-content":1},"order":"42","link":"https://shop.example/42","#,
            r#""image":"https://shop.example/42.png","actions":[{"id":"track","title":"Track"}]}"#
        )
    );
    assert_eq!(
        validate_and_build_payload(push, Fcm),
        concat!(
            r#"{"notification":{"title":"Shipped","body":"Order 42","image":"https://shop.example/42.png"},"#,
            r#""data":{"order":"42","link":"https://shop.example/42","category":"ORDER","thread":"order-42","#,
            r#""actions":"[{\"id\":\"track\",\"title\":\"Track\"}]"},"#,
            r#""android":{"notification":{"sound":"ding.caf","notification_count":3}},"#,
            r#""apns":{"payload":{"aps":{"badge":3,"sound":"ding.caf","category":"ORDER","thread-id":"order-42","#,
            r#""mutable-content":1}}},"webpush":{"fcm_options":{"link":"https://shop.example/42"}}}"#
        )
    );
    assert_eq!(validate_and_build_payload(push, WebPush), json(push).to_string());
}

#[test]
fn localization_keys_map_to_each_platforms_fields() {
    let push = r#"{"title_key":"T","title_args":["42"],"body_key":"B","body_args":["Ann"]}"#;
    let alert = r#"{"title-loc-key":"T","title-loc-args":["42"],"loc-key":"B","loc-args":["Ann"]}"#;
    assert_eq!(validate_and_build_payload(push, Apns), format!(r#"{{"aps":{{"alert":{alert}}}}}"#));
    assert_eq!(
        validate_and_build_payload(push, Fcm),
        format!(
            r#"{{"android":{{"notification":{{"title_loc_key":"T","title_loc_args":["42"],"body_loc_key":"B","body_loc_args":["Ann"]}}}},"apns":{{"payload":{{"aps":{{"alert":{alert}}}}}}}}}"#
        )
    );
}

#[test]
fn platform_sections_override_common_fields() {
    let push = r#"{"title":"T","body":"B","sound":"default","data":{"a":"1"},
        "apns":{"push_type":"voip","aps":{"sound":{"critical":1,"name":"x"},"interruption-level":"critical"},"n":9007199254740993},
        "fcm":{"android":{"notification":{"channel_id":"orders","sound":null}},"data":{"b":"2"}},
        "web_push":{"tag":"t","body":null}}"#;
    assert_eq!(
        validate_and_build_payload(push, Apns),
        r#"{"aps":{"alert":{"title":"T","body":"B"},"sound":{"critical":1,"name":"x"},"interruption-level":"critical"},"a":"1","n":9007199254740993}"#
    );
    assert_eq!(build(&json(push), Apns).unwrap().settings.push_type, PushType::Voip);
    assert_eq!(build(&json(push), Fcm).unwrap().settings.push_type, PushType::Alert);
    assert_eq!(
        validate_and_build_payload(push, Fcm),
        concat!(
            r#"{"notification":{"title":"T","body":"B"},"data":{"a":"1","b":"2"},"#,
            r#""android":{"notification":{"channel_id":"orders"}},"#,
            r#""apns":{"payload":{"aps":{"sound":{"critical":1,"name":"x"},"interruption-level":"critical"},"#,
            r#""n":9007199254740993},"headers":{"apns-push-type":"voip"}}}"#
        )
    );
    assert_eq!(
        validate_and_build_payload(push, WebPush),
        r#"{"title":"T","sound":"default","data":{"a":"1"},"tag":"t"}"#
    );
}

#[test]
fn an_invisible_push_is_a_background_push_of_normal_urgency() {
    for push in [r#"{"silent":true,"data":{"sync":"1"}}"#, r#"{"data":{"sync":"1"}}"#] {
        let apns = build(&json(push), Apns).unwrap();
        assert_eq!(apns.payload, r#"{"aps":{"content-available":1},"sync":"1"}"#);
        assert_eq!((apns.settings.push_type, apns.settings.urgency), (PushType::Background, Urgency::Normal));
    }
    for (push, push_type, expected_payload) in [
        (r#"{"apns":{"aps":{"alert":"Hi"}}}"#, PushType::Alert, r#"{"aps":{"alert":"Hi"}}"#),
        (r#"{"data":{"call":"1"},"apns":{"push_type":"voip"}}"#, PushType::Voip, r#"{"aps":{},"call":"1"}"#),
    ] {
        let platform_push = build(&json(push), Apns).unwrap();
        assert_eq!(
            (platform_push.payload.as_str(), platform_push.settings.push_type, platform_push.settings.urgency),
            (expected_payload, push_type, Urgency::High)
        );
    }
    assert_eq!(build(&json(r#"{"fcm":{"notification":{"title":"T"}}}"#), Fcm).unwrap().settings.urgency, Urgency::High);
    let default_settings = build(&json(r#"{"title":"T"}"#), Apns).unwrap().settings;
    assert_eq!((default_settings.push_type, default_settings.urgency), (PushType::Alert, Urgency::High));
    assert_eq!(build(&json(r#"{"title":"T","urgency":"low"}"#), WebPush).unwrap().settings.urgency, Urgency::Low);
}

#[test]
fn a_web_push_that_displays_nothing_is_a_background_push() {
    for (push, expected) in [
        (r#"{"badge":3}"#, PushType::Background),
        (r#"{"badge_from":"unread"}"#, PushType::Background),
        (r#"{"sound":"ding","data":{"a":"1"},"web_push":{}}"#, PushType::Background),
        (r#"{"silent":true,"web_push":{"data":{"a":"1"}}}"#, PushType::Background),
        (r#"{"apns":{"aps":{"alert":"T"}}}"#, PushType::Background),
        (r#"{"title":"T","web_push":{"title":null}}"#, PushType::Background),
        (r#"{"body_key":"B","badge":3}"#, PushType::Alert),
        (r#"{"title":"T","web_push":{"silent":true}}"#, PushType::Alert),
        (r#"{"silent":true,"web_push":{"title":"T"}}"#, PushType::Alert),
        (r#"{"web_push":{"notification":{"title":"T"}}}"#, PushType::Alert),
    ] {
        assert_eq!(build(&json(push), WebPush).unwrap().settings.push_type, expected, "{push}");
    }
}

#[test]
fn payload_size_counts_utf8_bytes_and_non_ascii_text_is_not_escaped() {
    let push_with_title = |length: usize| json(&format!(r#"{{"title":"{}"}}"#, "你".repeat(length)));
    let apns_payload = build(&push_with_title(800), Apns).unwrap().payload;
    assert_eq!(
        (apns_payload.contains("\\u"), apns_payload.len()),
        (false, r#"{"aps":{"alert":{"title":""}}}"#.len() + 2400)
    );
    // 30 bytes of JSON structure and three per character, which leaves space for the delivery id.
    assert_eq!(build(&push_with_title(1000), Apns).unwrap().payload.len(), 3030);
    let oversized_push = json(&format!(r#"{{"body":"{}"}}"#, "x".repeat(3990)));
    assert_eq!(
        build(&oversized_push, Apns),
        Err(PushTooLargeError { size_bytes: 3990 + 29 + RESERVED_BYTES, limit_bytes: 4096 })
    );
    assert_eq!(
        build(&oversized_push, Fcm),
        Err(PushTooLargeError { size_bytes: 3990 + 11 + RESERVED_BYTES, limit_bytes: 4096 })
    );
    assert_eq!(
        build(&oversized_push, WebPush),
        Err(PushTooLargeError { size_bytes: 3990 + 11 + RESERVED_BYTES, limit_bytes: 3993 })
    );
    let voip_push = json(&format!(r#"{{"body":"{}","apns":{{"push_type":"voip"}}}}"#, "x".repeat(3990)));
    assert!(build(&voip_push, Apns).is_ok());
}

#[test]
fn fields_added_at_send_time_fit_the_reserved_bytes() {
    let id = "dlv_000000000000000000000000";
    let seen_token = "0".repeat(32);
    assert!(format!(r#","belfry":{{"id":"{id}","seen":"{seen_token}"}}"#).len() <= RESERVED_BYTES);
    assert!(format!(r#","data":{{"belfry_id":"{id}","belfry_seen":"{seen_token}"}}"#).len() <= RESERVED_BYTES + 8);
}

#[test]
fn every_error_has_its_json_pointer() {
    for (push, pointers) in [
        ("[]", vec![""]),
        ("{}", vec![""]),
        (r#"{"sound":"x"}"#, vec![""]),
        (r#"{"title":"T","colour":"red"}"#, vec!["/colour"]),
        (r#"{"title":1,"body":"a\u0000b"}"#, vec!["/title", "/body"]),
        (r#"{"title":"T","badge":-1}"#, vec!["/badge"]),
        (r#"{"title":"T","badge":"+1"}"#, vec!["/badge"]),
        (r#"{"title":"T","badge":1.5}"#, vec!["/badge"]),
        (
            r#"{"data":{"a":1,"from":"x","google.x":"y","aps":"z","belfry_id":"b"}}"#,
            vec!["/data/a", "/data/from", "/data/google.x", "/data/aps", "/data/belfry_id"],
        ),
        (r#"{"title":"T","silent":true}"#, vec!["/title"]),
        (r#"{"title":"T","silent":"yes"}"#, vec!["/silent"]),
        (r#"{"title":"T","urgency":"urgent"}"#, vec!["/urgency"]),
        (r#"{"title":"T","title_args":["a"]}"#, vec!["/title_args"]),
        (r#"{"title_key":"T","title_args":[1]}"#, vec!["/title_args"]),
        (
            r#"{"title":"T","actions":[{"id":"a"},{"id":"b","title":"B","do":1},3]}"#,
            vec!["/actions/0/title", "/actions/1/do", "/actions/2"],
        ),
        (r#"{"apns":{"push_type":"loud","aps":[],"belfry":1}}"#, vec!["/apns/push_type", "/apns/aps", "/apns/belfry"]),
        (
            r#"{"fcm":{"token":"t","data":{"gcm.x":"1"},"android":1}}"#,
            vec!["/fcm/token", "/fcm/data/gcm.x", "/fcm/android"],
        ),
        (r#"{"web_push":[]}"#, vec!["/web_push"]),
        (r#"{"title":"T","apns":{"push_type":"background"}}"#, vec!["/apns/push_type"]),
        (
            r#"{"fcm":{"android":{"data":{"n":1}},"webpush":{"data":{"from":"x"}}}}"#,
            vec!["/fcm/android/data/n", "/fcm/webpush/data/from"],
        ),
        (r#"{"web_push":{"belfry":1}}"#, vec!["/web_push/belfry"]),
    ] {
        let errors = check_inline(&json(push), PushFormat::CURRENT);
        assert_eq!(errors.iter().map(|error| error.pointer.as_str()).collect::<Vec<_>>(), pointers, "{push}");
    }
}

#[test]
fn high_urgency_applies_to_a_data_only_push() {
    for push in [r#"{"data":{"a":"1"},"urgency":"high"}"#, r#"{"silent":true,"urgency":"high"}"#] {
        for channel in [Fcm, WebPush] {
            assert_eq!(build(&json(push), channel).unwrap().settings.urgency, Urgency::High, "{push}");
        }
        assert_eq!(build(&json(push), Apns).unwrap().settings.push_type, PushType::Background, "{push}");
    }
}

#[test]
fn overrides_for_other_platforms_do_not_make_an_apple_background_push_visible() {
    let android_section = r#""fcm":{"android":{"notification":{"title":"T"}}}"#;
    for section in [android_section, r#""fcm":{"notification":{"title":"T"}}"#, r#""web_push":{"title":"T"}"#] {
        let platform_push = build(&json(&format!(r#"{{"data":{{"a":"1"}},{section}}}"#)), Apns).unwrap();
        assert_eq!(platform_push.payload, r#"{"aps":{"content-available":1},"a":"1"}"#, "{section}");
        assert_eq!(platform_push.settings.push_type, PushType::Background, "{section}");
    }
    assert_eq!(
        validate_and_build_payload(&format!(r#"{{"image":"https://shop.example/a.png",{android_section}}}"#), Fcm),
        concat!(
            r#"{"apns":{"payload":{"aps":{"mutable-content":1,"content-available":1}}},"#,
            r#""android":{"notification":{"image":"https://shop.example/a.png","title":"T"}}}"#
        )
    );
}

#[test]
fn apns_alert_override_via_fcm_keeps_common_text_and_the_fcm_section_takes_precedence() {
    let push = r#"{"title":"T","body":"B","apns":{"aps":{"alert":{"body":"iOS"},"badge":1}},
        "fcm":{"apns":{"payload":{"aps":{"badge":2}}}}}"#;
    assert_eq!(
        validate_and_build_payload(push, Fcm),
        r#"{"notification":{"title":"T","body":"B"},"apns":{"payload":{"aps":{"alert":{"title":"T","body":"iOS"},"badge":2}}}}"#
    );
}

#[test]
fn null_removes_a_member_at_any_depth() {
    let background_section = r#""apns":{"payload":{"aps":{"content-available":1}}}"#;
    for (push, channel, expected) in [
        (r#"{"title":"T","apns":{"aps":{"alert":null}}}"#, Apns, r#"{"aps":{"content-available":1}}"#),
        (r#"{"title":"T","apns":{"aps":{"alert":{"title":null}}}}"#, Apns, r#"{"aps":{"content-available":1}}"#),
        (r#"{"data":{"a":"1"},"apns":{"push_type":"voip","aps":null}}"#, Apns, r#"{"a":"1"}"#),
        (
            r#"{"badge":1,"sound":"x","apns":{"push_type":null,"aps":{"sound":{"name":"y","volume":null}}}}"#,
            Apns,
            r#"{"aps":{"badge":1,"sound":{"name":"y"}}}"#,
        ),
        (r#"{"title":"T","fcm":{"notification":null}}"#, Fcm, format!("{{{background_section}}}").as_str()),
        (
            r#"{"title":"T","link":"https://shop.example/","fcm":{"data":{"link":null,"b":"2"},"webpush":null}}"#,
            Fcm,
            r#"{"notification":{"title":"T"},"data":{"b":"2"}}"#,
        ),
        (
            r#"{"title":"T","apns":{"aps":{"alert":null}}}"#,
            Fcm,
            format!(
                r#"{{"android":{{"notification":{{"title":"T"}}}},"webpush":{{"notification":{{"title":"T"}}}},{background_section}}}"#
            )
            .as_str(),
        ),
    ] {
        assert_eq!(validate_and_build_payload(push, channel), expected, "{push}");
    }
    assert_eq!(check(&json(r#"{"data":{"a":null}}"#), PushFormat::CURRENT)[0].pointer, "/data/a");
}

#[test]
fn the_fcm_size_limit_covers_each_platforms_overrides() {
    for section in [
        r#""apns":{"extra":"TEXT"}"#,
        r#""fcm":{"apns":{"payload":{"extra":"TEXT"}}}"#,
        r#""fcm":{"android":{"data":{"a":"TEXT"}}}"#,
        r#""fcm":{"android":{"notification":{"body":"TEXT"}}}"#,
        r#""fcm":{"webpush":{"data":{"a":"TEXT"}}}"#,
    ] {
        let fits = |bytes: usize| {
            let push = format!(r#"{{"title":"T",{section}}}"#).replace("TEXT", &"x".repeat(bytes));
            build(&json(&push), Fcm).is_ok()
        };
        assert_eq!([fits(3900), fits(4000)], [true, false], "{section}");
    }
    // Text that is sent to two platforms counts only once toward the size limit.
    let push = r#"{"subtitle":"S","body":"TEXT","fcm":{"android":{"notification":{"body":"TEXT"}}}}"#;
    assert!(build(&json(&push.replace("TEXT", &"x".repeat(3900))), Fcm).is_ok());
}

#[test]
fn a_background_push_rejects_subtitle_and_localization_keys_except_in_format_v1() {
    for field in ["subtitle", "title_key", "body_key"] {
        let push = json(&format!(r#"{{"{field}":"x","apns":{{"push_type":"background"}}}}"#));
        assert_eq!(check(&push, PushFormat::CURRENT)[0].pointer, "/apns/push_type", "{field}");
        assert_eq!(check(&push, PushFormat::V1), [], "{field}");
    }
}

#[test]
fn a_push_stored_without_a_format_is_built_with_the_v1_rules() {
    let build_v1 = |push: &str, channel| build_payload(&json(push), channel, PushFormat::default()).unwrap();
    let push_with_large_override = format!(r#"{{"title":"T","apns":{{"extra":"{}"}}}}"#, "x".repeat(5000));
    assert_eq!(build_v1(&push_with_large_override, Fcm).payload, r#"{"notification":{"title":"T"}}"#);
    assert_eq!(build_v1(r#"{"data":{"a":"1"},"urgency":"high"}"#, Fcm).settings.urgency, Urgency::Normal);
    let android_only_push = build_v1(r#"{"fcm":{"android":{"notification":{"title":"T"}}}}"#, Apns);
    assert_eq!(
        (android_only_push.payload.as_str(), android_only_push.settings.push_type),
        (r#"{"aps":{}}"#, PushType::Alert)
    );
}

#[test]
fn a_badge_alone_shows_no_notification_on_android_unless_it_was_accepted_earlier() {
    for push in [r#"{"badge":0}"#, r#"{"badge_from":"unread"}"#, r#"{"badge":0,"image":"https://a/b"}"#] {
        let message = json(&validate_and_build_payload(push, Fcm));
        assert_eq!([message.get("notification"), message.get("android")], [None, None], "{push}");
        assert_eq!(message.get_path(&["apns", "payload", "aps", "badge"]), Some(&Json::Number("0".into())));
    }
    assert_eq!(
        build_payload(&json(r#"{"badge":2}"#), Fcm, PushFormat::V2).unwrap().payload,
        r#"{"android":{"notification":{"notification_count":2}},"apns":{"payload":{"aps":{"badge":2}}}}"#
    );
}

#[test]
fn a_filled_in_badge_gives_the_payload_of_a_literal_one() {
    for channel in ChannelKind::PUSH {
        let push = build(&json(r#"{"title":"T","badge_from":"unread"}"#), channel).unwrap();
        assert!(push.settings.has_unread_badge);
        let literal = validate_and_build_payload(r#"{"title":"T","badge":12}"#, channel);
        assert_eq!(set_badge(&push.payload, channel, 12), Some(literal));
    }
    for push in
        [r#"{"badge_from":"all"}"#, r#"{"badge_from":"unread","badge":1}"#, r#"{"badge_from":"unread","silent":true}"#]
    {
        let pointers = Vec::from_iter(check(&json(push), PushFormat::CURRENT).into_iter().map(|error| error.pointer));
        assert_eq!(pointers, ["/badge_from"], "{push}");
    }
}
