//! Contract tests that run against every email API.

use std::time::Duration;

use belfry_core::message::EmailMessage;
use belfry_domain::outcome::{OutcomeKind, ThrottleScope};
use belfry_domain::{Outcome, ReasonCode};
use belfry_test_support::api_stub::{ApiReply, ApiStub};
use belfry_test_support::mail::{
    expired_lease_call, leased_call, mailbox, outgoing_email, outgoing_with_key, plain_email,
};
use belfry_test_support::ports::closed_address;
use serde_json::json;

use super::cases::cases;
use super::{API_KEY, UNSUBSCRIBE_LINK, full_email, tracking_mark_of};

fn kind_and_code(outcome: &Outcome) -> (OutcomeKind, ReasonCode) {
    (outcome.kind(), outcome.reason().code)
}

#[tokio::test]
async fn an_accepted_email_carries_its_content_and_the_tracking_mark() {
    let outgoing = outgoing_email(full_email());
    for case in cases() {
        let (outcome, request) = case.exchange(&outgoing, case.accepted.clone()).await;
        let Outcome::Accepted { provider_ref, .. } = &outcome else { panic!("{}: {outcome:?}", case.kind) };
        assert_eq!(provider_ref.as_deref(), case.provider_ref, "{}", case.kind);
        let body = (case.readable_body)(&request);
        let parts =
            ["help@example.com", "invoice.pdf", "logo.png", "X-Order", UNSUBSCRIBE_LINK, "List-Unsubscribe-Post"];
        for part in parts.into_iter().chain(["X-Belfry-Mark", tracking_mark_of(&outgoing).as_str()]) {
            assert!(body.contains(part), "{} lacks {part}: {body}", case.kind);
        }
    }
}

#[tokio::test]
async fn a_resend_has_the_same_body() {
    let outgoing = outgoing_email(full_email());
    for case in cases() {
        assert_eq!(case.request_for(&outgoing).await.body, case.request_for(&outgoing).await.body, "{}", case.kind);
    }
}

#[tokio::test]
async fn a_bcc_copy_goes_to_its_own_recipient() {
    let mail = EmailMessage { cc: vec![mailbox("cy@example.com")], ..plain_email() };
    let outgoing = outgoing_with_key("order-42/shipped", mail, "bob@example.com");
    for case in cases() {
        let request = case.request_for(&outgoing).await;
        let body = (case.readable_body)(&request);
        assert!(body.contains("bob@example.com") || request.body.contains("bob@example.com"), "{}", case.kind);
        // Other recipients may appear only in the headers of raw MIME, whose envelope is sent separately.
        let is_header = |line: &&str| line.starts_with("To: ") || line.starts_with("Cc: ");
        let other_lines: String = body.lines().filter(|line| !is_header(line)).collect();
        assert!(!other_lines.contains("ann@") && !other_lines.contains("cy@"), "{}: {body}", case.kind);
    }
}

#[tokio::test]
async fn a_relayed_email_keeps_its_thread_and_goes_only_to_its_own_recipient() {
    let original = belfry_core::message::OriginalHeaders {
        sender: Some(mailbox("app@example.com")),
        message_id: Some("<order-42@shop.example>".into()),
        references: Some("<first@shop.example> <second@shop.example>".into()),
    };
    let headers = vec![("References".to_owned(), "<shortened@shop.example>".to_owned())];
    let cc = vec![mailbox("cy@example.com")];
    let mail = EmailMessage { cc, headers, original_headers: Some(original), ..plain_email() };
    let outgoing = outgoing_with_key("order-42/shipped", mail, "bob@example.com");
    for case in cases() {
        let body = (case.readable_body)(&case.request_for(&outgoing).await);
        let has_envelope = ["mailgun", "ses"].contains(&case.kind);
        for address in ["ann@", "cy@", "app@"] {
            assert_eq!(body.contains(address), has_envelope, "{}: {body}", case.kind);
        }
        assert_eq!(body.contains("<order-42@shop.example>"), case.kind != "resend", "{}: {body}", case.kind);
        assert!(body.contains("<second@shop.example>") && !body.contains("shortened"), "{}: {body}", case.kind);
    }
}

#[tokio::test]
async fn a_failure_before_the_request_is_not_accepted() {
    let outgoing = outgoing_email(plain_email());
    for case in cases() {
        let call = leased_call();
        let outcome = case.provider(&format!("http://{}", closed_address())).send(&outgoing, &call).await;
        assert_eq!(kind_and_code(&outcome), (OutcomeKind::NotAccepted, ReasonCode::Unreachable), "{}", case.kind);
        assert!(!call.is_committed(), "{}", case.kind);
    }
}

#[tokio::test]
async fn nothing_is_sent_without_a_lease() {
    for case in cases() {
        let stub = ApiStub::start([case.accepted.clone()]);
        let outcome = case.provider(&stub.url).send(&outgoing_email(plain_email()), &expired_lease_call()).await;
        assert_eq!(kind_and_code(&outcome), (OutcomeKind::NotAccepted, ReasonCode::LeaseLost), "{}", case.kind);
        assert!(stub.requests().is_empty(), "{}", case.kind);
    }
}

#[tokio::test]
async fn a_disconnect_or_a_server_error_after_the_request_is_unknown_and_not_repeated() {
    let outgoing = outgoing_email(plain_email());
    for case in cases() {
        let server_errors = [500, 502, 503].map(|status| (ApiReply::text(status, "oops"), ReasonCode::ProviderFailed));
        let other_failures = [
            (ApiReply::Disconnect, ReasonCode::CutAfter),
            (ApiReply::text(200, "<html>Welcome to our proxy</html>"), ReasonCode::Unrecognised),
        ];
        for (reply, reason) in server_errors.into_iter().chain(other_failures) {
            let (outcome, _) = case.exchange(&outgoing, reply.clone()).await;
            assert_eq!(kind_and_code(&outcome), (OutcomeKind::Unknown, reason), "{} {reply:?}", case.kind);
        }
    }
}

#[tokio::test]
async fn a_stall_after_the_request_is_unknown() {
    let short_timeout = json!({"timeouts": {"connect": "60s", "response": "100ms"}});
    for case in cases() {
        let stub = ApiStub::start([ApiReply::Stall]);
        let provider = case.section(&stub.url, &short_timeout).provider();
        // Retry, because on a busy machine the timeout can expire before the request is written.
        let outcome = loop {
            let outcome = provider.send(&outgoing_email(plain_email()), &leased_call()).await;
            if outcome.reason().code != ReasonCode::TimedOutBefore {
                break outcome;
            }
        };
        assert_eq!(kind_and_code(&outcome), (OutcomeKind::Unknown, ReasonCode::TimedOutAfter), "{}", case.kind);
        assert!(stub.requests().len() <= 1, "{}", case.kind);
    }
}

#[tokio::test]
async fn a_429_throttles_the_provider_for_the_requested_time() {
    for case in cases() {
        let reply = ApiReply::json(429, &json!({})).with_header("retry-after", "7");
        let (outcome, _) = case.exchange(&outgoing_email(plain_email()), reply).await;
        let Outcome::Throttled { retry_after, scope, reason } = outcome else { panic!("{}: {outcome:?}", case.kind) };
        let expected = (Duration::from_secs(7), ThrottleScope::Provider, ReasonCode::RateLimited);
        assert_eq!((retry_after, scope, reason.code), expected, "{}", case.kind);
    }
}

#[tokio::test]
async fn a_refusal_affects_the_account_the_sender_or_only_the_message() {
    use ReasonCode::{AccountRefused, CredentialRefused, QuotaExceeded, SenderRefused, SetupRefused, TooLarge};
    for case in cases() {
        assert!(case.refusals.iter().any(|(_, reason)| *reason == CredentialRefused), "{}", case.kind);
        for (reply, reason) in case.refusals.iter().cloned().chain([(ApiReply::text(413, ""), TooLarge)]) {
            let (outcome, _) = case.exchange(&outgoing_email(plain_email()), reply.clone()).await;
            let scope = if let Outcome::Throttled { scope, .. } = &outcome { Some(*scope) } else { None };
            let (expected_kind, expected_scope) = match reason {
                CredentialRefused | SetupRefused | QuotaExceeded | AccountRefused => {
                    (OutcomeKind::Throttled, Some(ThrottleScope::Credential))
                }
                SenderRefused => (OutcomeKind::Throttled, Some(ThrottleScope::Sender)),
                _ => (OutcomeKind::Refused, None),
            };
            assert_eq!(
                (kind_and_code(&outcome), scope),
                ((expected_kind, reason), expected_scope),
                "{} {reply:?}",
                case.kind
            );
        }
    }
}

#[tokio::test]
async fn a_refusal_with_an_unknown_cause_is_reported_as_unrecognised_and_redacted() {
    let mail = EmailMessage { text: "Your code is 482913".to_owned(), ..plain_email() };
    let text = "no 482913 for ann@example.com";
    let error = json!({"message": text, "code": "New"});
    let body = json!({"message": text, "Message": text, "errors": [error], "error": error});
    for case in cases() {
        let (outcome, _) = case.exchange(&outgoing_email(mail.clone()), ApiReply::json(400, &body)).await;
        assert_eq!(kind_and_code(&outcome), (OutcomeKind::Refused, ReasonCode::Unrecognised), "{}", case.kind);
        let provider = case.provider(&format!("http://{}", closed_address()));
        assert!(provider.is_unrecognised_refusal(outcome.reason()), "{}", case.kind);
        let detail = outcome.reason().detail.as_deref().unwrap();
        assert!(detail.starts_with("400") && !detail.contains("482913") && !detail.contains("ann@"), "{detail}");
    }
}

#[tokio::test]
async fn a_quoted_api_key_is_masked() {
    let text = format!("bad key {API_KEY}");
    let body = json!({"message": text, "Message": text, "errors": [{"message": text}]});
    let cases_with_key = Vec::from_iter(cases().into_iter().filter(|case| (case.settings)().get("api_key").is_some()));
    assert!(!cases_with_key.is_empty());
    for case in cases_with_key {
        let (outcome, _) = case.exchange(&outgoing_email(plain_email()), ApiReply::json(401, &body)).await;
        assert_eq!(outcome.reason().detail.as_deref(), Some("401 bad key …"), "{}", case.kind);
    }
}

#[tokio::test]
async fn maintenance_or_a_recipient_outside_a_trial_is_not_sent_and_delays_no_other_email() {
    use ReasonCode::{AccountRefused, TryLater};

    use super::cases::{mailgun, postmark, resend};
    let test_domain_error = json!({"name": "validation_error", "message": "You can only send testing emails to…"});
    for (case, status, body, reason) in [
        (postmark(), 503, json!({"ErrorCode": 100}), TryLater),
        (postmark(), 422, json!({"ErrorCode": 412}), AccountRefused),
        (mailgun(), 400, json!({"message": "Sandbox subdomains are for tests."}), AccountRefused),
        (mailgun(), 403, json!({"message": "Add the address to authorized recipients."}), AccountRefused),
        (resend(), 403, test_domain_error, AccountRefused),
    ] {
        let (outcome, _) = case.exchange(&outgoing_email(plain_email()), ApiReply::json(status, &body)).await;
        assert_eq!(kind_and_code(&outcome), (OutcomeKind::NotAccepted, reason), "{body}");
    }
}
