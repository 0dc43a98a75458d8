//! How Resend and Postmark prevent duplicates after an unknown outcome.

use std::time::Duration;

use belfry_core::ports::provider::LookupFilter;
use belfry_domain::outcome::{DuplicateProtection, OutcomeKind, ProviderLookup};
use belfry_test_support::api_stub::{ApiReply, ApiStub};
use belfry_test_support::mail::{ACCEPTED_AT, outgoing_email, outgoing_with_key, plain_email};
use belfry_test_support::ports::closed_address;
use serde_json::json;

use super::cases::{mailgun, postmark, resend, sendgrid};
use super::tracking_mark_of;

#[test]
fn each_provider_declares_its_duplicate_protection() {
    let url = format!("http://{}", closed_address());
    let protections =
        [resend(), postmark(), sendgrid(), mailgun()].map(|case| case.provider(&url).duplicate_protection());
    let window = DuplicateProtection::IdempotencyKey(Duration::from_secs(23 * 3600 + 50 * 60));
    assert_eq!(
        protections,
        [window, DuplicateProtection::Lookup, DuplicateProtection::None, DuplicateProtection::None]
    );
}

#[tokio::test]
async fn resend_gets_one_idempotency_key_per_send() {
    let mut keys = Vec::new();
    for key in ["first", "first", "second"] {
        let request = resend().request_for(&outgoing_with_key(key, plain_email(), "ann@example.com")).await;
        keys.push(request.header("idempotency-key").unwrap().to_owned());
    }
    assert_eq!(keys[0], keys[1]);
    assert_ne!(keys[0], keys[2]);
}

#[tokio::test]
async fn an_idempotency_conflict_at_resend_is_unknown() {
    for name in ["concurrent_idempotent_requests", "invalid_idempotent_request"] {
        let reply = ApiReply::json(409, &json!({"name": name}));
        let (outcome, _) = resend().exchange(&outgoing_email(plain_email()), reply).await;
        assert_eq!(outcome.kind(), OutcomeKind::Unknown, "{name}");
    }
}

#[tokio::test]
async fn postmark_lookup_searches_by_tracking_mark() {
    let outgoing = outgoing_email(plain_email());
    let mark = tracking_mark_of(&outgoing);
    let page =
        |mark: &str| ApiReply::json(200, &json!({"Messages": [{"MessageID": "m-1", "Metadata": {"belfry": mark}}]}));
    for (reply, expected) in [
        (page(&mark), ProviderLookup::Found { provider_ref: Some("m-1".to_owned()) }),
        (ApiReply::json(200, &json!({"TotalCount": 0, "Messages": []})), ProviderLookup::Unlisted),
        (page("another mark"), ProviderLookup::Inconclusive),
        (ApiReply::text(200, "<html>"), ProviderLookup::Inconclusive),
        (ApiReply::json(500, &json!({"Messages": []})), ProviderLookup::Inconclusive),
        (ApiReply::Disconnect, ProviderLookup::Inconclusive),
    ] {
        let stub = ApiStub::start([reply.clone()]);
        let provider = postmark().section(&stub.url, &json!({"message_stream": "news"})).provider();
        let filter = LookupFilter { since: ACCEPTED_AT, excluded_refs: Vec::new() };
        assert_eq!(provider.look_up(&outgoing, &filter).await, expected, "{reply:?}");
        let expected_line =
            format!("GET /messages/outbound?count=10&offset=0&metadata_belfry={mark}&messagestream=news");
        assert_eq!(stub.only_request().request_line, expected_line);
    }
}
