//! APNs scenarios that users have encountered in production.

use std::collections::HashSet;

use belfry_domain::outcome::Reason;
use belfry_test_support::apns_sim::{ApnsAction, EarlyGoaway};
use futures::{StreamExt as _, stream};

use super::*;

#[tokio::test]
async fn one_malformed_token_does_not_affect_the_others() {
    let fixture = ApnsFixture::new().await;
    let provider = fixture.provider();
    let messages = [push_to("a", &device_token(1)), push_to("a", "not a token"), push_to("a", &device_token(3))];
    let outcomes = futures::future::join_all(messages.iter().map(|message| send(&provider, message))).await;
    assert!(is_accepted(&outcomes[0]) && is_accepted(&outcomes[2]));
    assert_eq!(outcomes[1], Outcome::Refused { reason: Reason::new(ReasonCode::TokenMalformed) });
    let mut sent_tokens: Vec<String> = fixture.sim.requests().into_iter().map(|request| request.token).collect();
    sent_tokens.sort();
    assert_eq!(sent_tokens, [device_token(1), device_token(3)]);
    for malformed_token in
        ["", "abcdef", &"a".repeat(63), &"a".repeat(514), &"é".repeat(32), &format!("{}/x", "a".repeat(62))]
    {
        let outcome = send(&provider, &push_to("b", malformed_token)).await;
        assert_eq!(outcome, Outcome::Refused { reason: Reason::new(ReasonCode::TokenMalformed) }, "{malformed_token}");
    }
    assert_eq!(fixture.sim.requests().len(), 2);
    assert!(is_accepted(&send(&provider, &push_to("c", &"AB".repeat(100))).await), "longer tokens must be accepted");
}

#[tokio::test]
async fn slow_goaway_neither_loses_nor_duplicates_a_push() {
    const PUSH_COUNT: u64 = 10_000;
    const STREAMS_BEFORE_GOAWAY: usize = 30;
    let fixture = ApnsFixture::with_options(|options| ApnsSimOptions {
        goaway_every: Some(500),
        early_goaway: Some(EarlyGoaway { requests_to_read: 80, requests_to_process: STREAMS_BEFORE_GOAWAY }),
        ..options
    })
    .await;
    let provider = fixture.provider();
    let outcomes: Vec<(String, Outcome)> =
        stream::iter(0..PUSH_COUNT)
            .map(|index| {
                let provider = &provider;
                async move {
                    (device_token(index), send(provider, &push_to(&index.to_string(), &device_token(index))).await)
                }
            })
            .buffer_unordered(150)
            .collect()
            .await;
    let unknown_tokens: HashSet<&String> = outcomes
        .iter()
        .filter(|(_, outcome)| {
            *outcome == Outcome::Unknown { retry_after: None, reason: Reason::new(ReasonCode::CutAfter) }
        })
        .map(|(token, _)| token)
        .collect();
    let accepted_count = outcomes.iter().filter(|(_, outcome)| is_accepted(outcome)).count();
    assert_eq!(
        (unknown_tokens.len(), accepted_count),
        (STREAMS_BEFORE_GOAWAY, PUSH_COUNT as usize - STREAMS_BEFORE_GOAWAY)
    );
    let pushes = fixture.sim.accepted_pushes();
    let first_connection_tokens: HashSet<&String> =
        pushes.iter().filter(|request| request.connection_index == 0).map(|request| &request.token).collect();
    assert_eq!(
        unknown_tokens, first_connection_tokens,
        "streams up to the last stream ID are unknown; later ones are retried"
    );
    let distinct_tokens: HashSet<&String> = pushes.iter().map(|request| &request.token).collect();
    assert_eq!(
        (pushes.len(), distinct_tokens.len()),
        (PUSH_COUNT as usize, PUSH_COUNT as usize),
        "each push must be accepted exactly once"
    );
    assert!(fixture.sim.unprocessed_count() >= 80 - STREAMS_BEFORE_GOAWAY);
    assert!(fixture.sim.connection_count() >= 20, "{}", fixture.sim.connection_count());
    assert_eq!(fixture.sim.rejections(), []);
    assert_eq!(fixture.sim.provider_token_count(), 1);
}

#[tokio::test]
async fn a_410_yields_recipient_gone_with_apples_timestamp() {
    let fixture = ApnsFixture::new().await;
    let provider = fixture.provider();
    for (reason, timestamp) in [("Unregistered", 1_699_999_999_123), ("ExpiredToken", 1_700_000_000_456)] {
        fixture.sim.script_token(&device_token(1), ApnsAction::gone(reason, timestamp));
        let outcome = send(&provider, &push_to("a", &device_token(1))).await;
        let expected_reason = Reason::with_detail(ReasonCode::NoSuchRecipient, format!("410 {reason}"));
        assert_eq!(outcome, Outcome::RecipientGone { since: Some(UnixMs(timestamp)), reason: expected_reason });
    }
    fixture.sim.script_token(&device_token(1), ApnsAction::rejection(410, "Unregistered"));
    let outcome = send(&provider, &push_to("a", &device_token(1))).await;
    let expected_reason = Reason::with_detail(ReasonCode::NoSuchRecipient, "410 Unregistered");
    assert_eq!(outcome, Outcome::RecipientGone { since: None, reason: expected_reason });
}

#[tokio::test]
async fn long_collapse_keys_fit_and_stay_distinct() {
    let fixture = ApnsFixture::new().await;
    let provider = fixture.provider();
    let long_key = "Déjà vu 東京 ".repeat(20);
    let collapse_keys = [
        long_key.clone(),
        format!("{long_key}1"),
        format!("{long_key}2"),
        format!("{}x", "k".repeat(64)),
        "k".repeat(64),
    ];
    for (index, key) in collapse_keys.iter().enumerate() {
        for send_number in [1, 2] {
            let mut message = push_to(&format!("{index}-{send_number}"), &device_token(1));
            message.collapse_key = Some(key.clone());
            assert!(is_accepted(&send(&provider, &message).await));
        }
    }
    let collapse_ids: Vec<String> =
        fixture.sim.accepted_pushes().iter().map(|request| request.header("apns-collapse-id").to_owned()).collect();
    assert!(collapse_ids.iter().all(|id| id.len() == 24), "{collapse_ids:?}");
    assert!(
        collapse_ids.chunks(2).all(|pair| pair[0] == pair[1]),
        "the same key must give the same ID: {collapse_ids:?}"
    );
    assert_eq!(collapse_ids.iter().collect::<HashSet<_>>().len(), collapse_keys.len());
}

#[tokio::test]
async fn only_retries_of_the_same_message_share_a_collapse_id() {
    let fixture = ApnsFixture::new().await;
    let provider = fixture.provider();
    let (first_push, second_push) = (push_to("one", &device_token(1)), push_to("other", &device_token(1)));
    for message in [&first_push, &second_push, &first_push] {
        assert!(is_accepted(&send(&provider, message).await));
    }
    let ids: Vec<(String, String)> = fixture
        .sim
        .accepted_pushes()
        .iter()
        .map(|request| (request.header("apns-collapse-id").to_owned(), request.header("apns-id").to_owned()))
        .collect();
    assert_eq!(ids[0], ids[2]);
    assert_ne!(ids[0].0, ids[1].0);
    assert_ne!(ids[0].1, ids[1].1);
}

#[tokio::test]
async fn utf8_payloads_are_sent_unchanged() {
    let fixture = ApnsFixture::new().await;
    let provider = fixture.provider();
    let payload =
        r#"{"aps":{"alert":{"title":"طلبك في الطريق","body":"您的订单已发货 🚚 \u00e9"}},"n":12345678901234567890}"#;
    let message = push_with_payload("a", &device_token(1), payload);
    assert!(is_accepted(&send(&provider, &message).await));
    let belfry_field = format!(r#","belfry":{{"id":"{}","seen":"seen-1"}}}}"#, message.delivery);
    let sent_body = fixture.sim.accepted_pushes().pop().unwrap().body;
    assert_eq!(sent_body, format!("{}{belfry_field}", payload.strip_suffix('}').unwrap()).as_bytes());
}
