//! `doctor` checks credentials without sending an email.

use belfry_test_support::api_stub::{ApiReply, ApiStub};
use belfry_test_support::ports::closed_address;
use serde_json::json;

use super::API_KEY;
use super::cases::{mailgun, postmark, resend, sendgrid};

#[tokio::test]
async fn a_probe_makes_one_read_only_request() {
    for (case, overrides, status, body, path) in [
        (sendgrid(), json!({}), 200, json!({"scopes": ["mail.send"]}), "/v3/scopes"),
        (postmark(), json!({}), 200, json!({"ID": 1}), "/server"),
        (postmark(), json!({"message_stream": "news"}), 200, json!({"ID": "news"}), "/message-streams/news"),
        (mailgun(), json!({}), 200, json!({"domain": {"state": "active"}}), "/v4/domains/mg.example.com"),
        (resend(), json!({}), 200, json!({"data": []}), "/domains"),
        (resend(), json!({}), 401, json!({"name": "restricted_api_key"}), "/domains"),
    ] {
        let stub = ApiStub::start([ApiReply::json(status, &body)]);
        let expected = format!("{} is reachable and accepts the credentials", stub.url);
        assert_eq!(case.probe(&stub.url, &overrides).await, Ok(expected), "{}", case.kind);
        assert_eq!(stub.only_request().request_line, format!("GET {path}"));
    }
}

#[tokio::test]
async fn a_probe_reports_a_wrong_key_and_an_unreachable_server() {
    for case in [sendgrid(), postmark(), mailgun(), resend()] {
        let stub = ApiStub::start([ApiReply::json(401, &json!({"message": API_KEY}))]);
        let problem = case.probe(&stub.url, &json!({})).await.unwrap_err();
        assert!(problem.contains(": 401") && !problem.contains(API_KEY), "{problem}");
        let closed_url = format!("http://{}", closed_address());
        assert!(case.probe(&closed_url, &json!({})).await.unwrap_err().starts_with(&closed_url));
    }
}

#[tokio::test]
async fn a_probe_reports_a_valid_key_that_cannot_send() {
    for (case, body, expected_phrase) in [
        (sendgrid(), json!({"scopes": ["alerts.read"]}), "lacks the Mail Send permission"),
        (mailgun(), json!({"domain": {"state": "unverified"}}), "the domain is unverified"),
    ] {
        let stub = ApiStub::start([ApiReply::json(200, &body)]);
        assert!(case.probe(&stub.url, &json!({})).await.unwrap_err().ends_with(expected_phrase), "{}", case.kind);
    }
}

#[tokio::test]
async fn a_mailgun_sending_key_is_checked_with_an_empty_form() {
    let stub = ApiStub::start([ApiReply::text(401, "Forbidden"), ApiReply::json(400, &json!({}))]);
    mailgun().probe(&stub.url, &json!({})).await.unwrap();
    let request = stub.requests().remove(1);
    assert_eq!((request.request_line.as_str(), request.body.as_str()), ("POST /v3/mg.example.com/messages.mime", ""));
}
