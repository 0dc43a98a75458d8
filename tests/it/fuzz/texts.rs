//! Fuzzes short strings that have their own grammar.

use belfry_api::key_format;
use belfry_api::request::headers;
use belfry_core::crypto::links::{self, LinkPayload, SealingKey};
use belfry_core::crypto::mail_mark::{DeliveryMark, MarkKey};
use belfry_core::text::duration::ConfigDuration;
use belfry_domain::schedule::Recurrence;
use belfry_domain::{ChannelKind, DeliveryId};
use belfry_request::{address, instant};
use http::HeaderMap;

use super::{NOW, fuzz, fuzz_text};

#[test]
fn schedule_slots_strictly_increase() {
    fuzz_text("cron", 1_000, |text| {
        let Ok(cron) = text.parse() else { return false };
        let slots = Recurrence { cron, zone: "Europe/Stockholm".parse().unwrap(), until: None }.upcoming(NOW, 3);
        assert!([NOW].iter().chain(&slots).is_sorted_by(|slot, next| slot < next), "{slots:?}");
        true
    });
}

#[test]
fn a_valid_address_is_one_line_and_parses_to_itself() {
    fuzz_text("address", 1_500, |text| {
        let parsers =
            [address::parse_email, address::parse_phone, address::parse_webhook_url, address::parse_webhook_target];
        let parsed_addresses =
            parsers.iter().filter_map(|parse| Some((parse, parse(text).ok()?))).inspect(|(parse, parsed)| {
                assert!(!parsed.0.contains(char::is_control));
                assert_eq!(parse(&parsed.0).map(|reparsed| reparsed.0).as_ref(), Ok(&parsed.0));
                assert!(
                    ChannelKind::ALL.iter().all(|channel| !address::mask(*channel, parsed).contains(char::is_control))
                );
            });
        let mailbox =
            address::parse_mailbox(text).inspect(|mailbox| assert!(!mailbox.email.0.contains(char::is_control)));
        parsed_addresses.count() > 0 || mailbox.is_ok()
    });
}

#[test]
fn instants_and_durations_round_trip() {
    assert_eq!(instant::parse("0000-01-01T00:00:00+23:59"), None);
    fuzz_text("time", 2_000, |text| {
        let timestamp = instant::parse(text)
            .inspect(|timestamp| assert_eq!(instant::parse(&instant::rfc3339(*timestamp)), Some(*timestamp)));
        let duration =
            text.parse::<ConfigDuration>().inspect(|duration| assert_eq!(duration.to_string().parse(), Ok(*duration)));
        timestamp.is_some() || duration.is_ok()
    });
}

#[test]
fn request_headers() {
    fuzz("header", 2_000, |value| {
        let Ok(value) = http::HeaderValue::from_bytes(value) else { return false };
        let header_map: HeaderMap = ["idempotency-key", "traceparent", "accept"]
            .iter()
            .map(|name| (name.parse().unwrap(), value.clone()))
            .collect();
        let key = headers::idempotency_key(&header_map)
            .inspect(|key| assert!((1..=255).contains(&key.len()) && key.is_ascii()));
        let traceparent = headers::traceparent(&header_map).inspect(|traceparent| assert!(traceparent.is_ascii()));
        key.is_ok()
            | traceparent.is_some()
            | headers::accepts_json(&header_map)
            | value.to_str().is_ok_and(key_format::is_well_formed)
    });
}

/// Overwrites part of a token. Sealed tokens depend on a key, so the corpus holds edits of the form `<offset> <text>`
/// instead of tokens.
fn apply_edit(token: &str, edit: &str) -> Option<String> {
    let (offset, text) = edit.split_once(' ')?;
    let offset = offset.parse::<usize>().ok()? % (token.len() + 1);
    Some(format!("{}{text}{}", &token[..offset], token.get(offset + text.len()..).unwrap_or_default()))
}

#[test]
fn link_tokens_and_tracking_marks_cannot_be_tampered_with() {
    let (sealing_key, mark_key) = (SealingKey::new(&[7; 32]), MarkKey::new(&[7; 32]));
    let link: LinkPayload =
        serde_json::from_str(r#"{"t": "acme", "e": "live", "r": "ann", "c": "marketing", "u": 1}"#).unwrap();
    let mark = mark_key.sign("dlv_a442935c72d410964c9d5c2b".parse::<DeliveryId>().unwrap(), 1);
    let token = sealing_key.seal(&link);
    assert!(links::open_link([&sealing_key], &token).is_some() && mark_key.verify(&mark.to_string().parse().unwrap()));
    fuzz_text("token_edit", 2_000, move |edit| {
        let tampered_text = apply_edit(&token, edit).unwrap_or_else(|| edit.to_owned());
        assert!(links::open_link([&sealing_key], &tampered_text).is_none_or(|opened_link| opened_link == link));
        let Some(tampered_text) = apply_edit(&mark.to_string(), edit) else { return false };
        assert!(
            tampered_text
                .parse::<DeliveryMark>()
                .ok()
                .is_none_or(|parsed_mark| parsed_mark == mark || !mark_key.verify(&parsed_mark))
        );
        true
    });
}
