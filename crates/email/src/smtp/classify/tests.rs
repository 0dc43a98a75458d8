//! Table tests that map a phase and a reply to an outcome.

use belfry_core::message::EmailMessage;
use belfry_domain::outcome::OutcomeKind as Kind;

use super::*;

const REDACTIONS: &Redactions<'_> = &Redactions { recipient: "ann@example.com", user: "", secrets: &[], mail: None };

fn classify_raw_reply(phase: SmtpPhase, raw_reply: &str) -> (Kind, ReasonCode) {
    let outcome = classify(phase, &SmtpStepResult::Reply(Reply::from_wire(raw_reply)), REDACTIONS);
    (outcome.kind(), outcome.reason().code)
}

#[test]
fn replies_are_classified_by_first_digit_then_enhanced_code() {
    use ReasonCode as Code;
    use SmtpPhase::{Auth, Body, Data, Dot, Ehlo, Greeting, Mail, Rcpt, Tls};
    for (phase, raw_reply, kind, code) in [
        (Dot, "250 2.0.0 Ok: queued as 4W1", Kind::Accepted, Code::Ok),
        (Dot, "250", Kind::Accepted, Code::Ok),
        (Dot, "354 go on", Kind::Unknown, Code::Unrecognised),
        (Dot, "451 4.3.0 later", Kind::NotAccepted, Code::TryLater),
        (Dot, "554 5.7.1 spam", Kind::Refused, Code::PolicyRefused),
        (Dot, "550 no", Kind::Refused, Code::PolicyRefused),
        (Dot, "552 5.3.4 too big", Kind::Refused, Code::TooLarge),
        (Dot, "552 too big", Kind::Refused, Code::TooLarge),
        (Dot, "552 5.2.2 mailbox full", Kind::Refused, Code::PolicyRefused),
        (Dot, "554 5.6.0 bad content", Kind::Refused, Code::ContentRefused),
        (Dot, "550 5.1.1 no such user", Kind::Refused, Code::PolicyRefused),
        (Dot, "421 4.3.2 going down", Kind::Throttled, Code::TryLater),
        (Greeting, "554 no service", Kind::NotAccepted, Code::Unreachable),
        (Greeting, "421 busy", Kind::Throttled, Code::TryLater),
        (Ehlo, "550 who are you", Kind::NotAccepted, Code::Unreachable),
        (Tls, "454 4.7.0 not now", Kind::NotAccepted, Code::TryLater),
        (Tls, "501 no", Kind::NotAccepted, Code::TlsFailed),
        (Auth, "535 5.7.8 no", Kind::Throttled, Code::CredentialRefused),
        (Auth, "530 5.7.0 no", Kind::Throttled, Code::CredentialRefused),
        (Auth, "504 5.5.4 mechanism", Kind::Throttled, Code::CredentialRefused),
        (Auth, "454 4.7.0 directory is unavailable", Kind::Throttled, Code::TryLater),
        (Mail, "530 5.7.0 Authentication required", Kind::Throttled, Code::CredentialRefused),
        (Mail, "550 5.7.1 not you", Kind::Throttled, Code::SenderRefused),
        (Mail, "553 5.1.8 sender's domain", Kind::Throttled, Code::SenderRefused),
        (Mail, "552 5.3.4 too big", Kind::Refused, Code::TooLarge),
        (Mail, "422 4.2.2 odd", Kind::NotAccepted, Code::TryLater),
        (Mail, "354 what", Kind::NotAccepted, Code::Unrecognised),
        (Rcpt, "422 4.2.2 odd", Kind::NotAccepted, Code::TryLater),
        (Rcpt, "450 4.7.1 greylisted", Kind::NotAccepted, Code::TryLater),
        (Rcpt, "471 odder", Kind::NotAccepted, Code::TryLater),
        (Rcpt, "550 5.1.1 unknown", Kind::RecipientGone, Code::NoSuchRecipient),
        (Rcpt, "550 5.1.10 unknown", Kind::RecipientGone, Code::NoSuchRecipient),
        (Rcpt, "550 5.1.1 <spam@example.com>: User unknown", Kind::RecipientGone, Code::NoSuchRecipient),
        (Rcpt, "550 5.1.1 your host is on a blocklist", Kind::Refused, Code::PolicyRefused),
        (Rcpt, "550 5.1.1 mailbox is full", Kind::Refused, Code::PolicyRefused),
        (Rcpt, "551 5.1.6 moved", Kind::RecipientGone, Code::NoSuchRecipient),
        (Rcpt, "553 5.1.3 syntax", Kind::Refused, Code::RecipientRefused),
        (Rcpt, "550 5.1.2 no such domain", Kind::Refused, Code::RecipientRefused),
        (Rcpt, "550 5.1.8 sender's domain", Kind::Throttled, Code::SenderRefused),
        (Rcpt, "550 5.1.0 rejected", Kind::Refused, Code::PolicyRefused),
        (Rcpt, "571 5.7.1 denied", Kind::Refused, Code::PolicyRefused),
        (Rcpt, "554 relay access denied", Kind::NotAccepted, Code::AccountRefused),
        (Rcpt, "552 5.2.2 mailbox full", Kind::Refused, Code::PolicyRefused),
        (Rcpt, "552 5.2.3 too big for it", Kind::Refused, Code::TooLarge),
        (Rcpt, "552 storage exceeded", Kind::Refused, Code::PolicyRefused),
        (Rcpt, "553 5.6.7 needs SMTPUTF8", Kind::Refused, Code::NotSupported),
        (Rcpt, "421 4.4.5 too many", Kind::Throttled, Code::TryLater),
        (Data, "451 4.3.0 later", Kind::NotAccepted, Code::TryLater),
        (Data, "554 5.5.1 no valid recipients", Kind::Refused, Code::ContentRefused),
        (Data, "250 what", Kind::NotAccepted, Code::Unrecognised),
        (Body, "552 5.3.4 too big", Kind::Refused, Code::TooLarge),
        (Body, "250 what", Kind::NotAccepted, Code::Unrecognised),
    ] {
        assert_eq!(classify_raw_reply(phase, raw_reply), (kind, code), "{phase:?} {raw_reply}");
    }
}

#[test]
fn a_refusal_to_relay_is_retried_and_other_policies_fail_the_message() {
    use ReasonCode as Code;
    use SmtpPhase::{Dot, Mail, Rcpt};
    for (phase, raw_reply, kind, code) in [
        (Rcpt, "550 5.7.1 relaying denied", Kind::NotAccepted, Code::AccountRefused),
        (Rcpt, "550 relay not permitted", Kind::NotAccepted, Code::AccountRefused),
        (Rcpt, "550 5.7.64 TenantAttribution", Kind::NotAccepted, Code::AccountRefused),
        (Mail, "550 5.7.64 TenantAttribution", Kind::Throttled, Code::AccountRefused),
        (Rcpt, "550 5.7.605 no", Kind::Refused, Code::PolicyRefused),
        (Dot, "552 5.7.0 This message was blocked because of its content", Kind::Refused, Code::PolicyRefused),
    ] {
        assert_eq!(classify_raw_reply(phase, raw_reply), (kind, code), "{phase:?} {raw_reply}");
    }
}

/// A hard bounce blocks an address permanently, even for login codes. These replies may concern the relay or a
/// blocklist rather than the mailbox.
#[test]
fn refusal_without_an_enhanced_code_is_not_a_hard_bounce() {
    for raw_reply in [
        "550 rejected because 192.0.2.10 is in a black list at bl.example",
        "553 sorry, that domain isn't in my list of allowed rcpthosts (#5.7.1)",
        "550 no such user",
        "511 bad address",
        "551 user not local",
        "553 mailbox name",
    ] {
        assert_eq!(
            classify_raw_reply(SmtpPhase::Rcpt, raw_reply),
            (Kind::Refused, ReasonCode::RecipientRefused),
            "{raw_reply}"
        );
    }
}

#[test]
fn any_4yz_is_a_temporary_failure_in_every_phase() {
    for phase in [SmtpPhase::Mail, SmtpPhase::Rcpt, SmtpPhase::Data, SmtpPhase::Dot] {
        for code in (400..500).filter(|code| *code != 421) {
            assert_eq!(
                classify_raw_reply(phase, &format!("{code} x")),
                (Kind::NotAccepted, ReasonCode::TryLater),
                "{phase:?} {code}"
            );
        }
    }
}

#[test]
fn only_a_2yz_after_the_dot_is_success() {
    for phase in [
        SmtpPhase::Greeting,
        SmtpPhase::Ehlo,
        SmtpPhase::Auth,
        SmtpPhase::Mail,
        SmtpPhase::Rcpt,
        SmtpPhase::Data,
        SmtpPhase::Body,
    ] {
        for code in 200..600 {
            assert_ne!(classify_raw_reply(phase, &code.to_string()).0, Kind::Accepted, "{phase:?} {code}");
        }
    }
    for code in 300..600 {
        assert_ne!(classify_raw_reply(SmtpPhase::Dot, &code.to_string()).0, Kind::Accepted, "{code}");
    }
}

#[test]
fn failures_without_a_reply_are_classified_by_phase() {
    use SmtpPhase::{Auth, Body, Connect, Dot, Mail, Rcpt, Tls};
    for (phase, result, kind, code) in [
        (Connect, SmtpStepResult::Disconnected, Kind::NotAccepted, ReasonCode::Unreachable),
        (Connect, SmtpStepResult::TimedOut, Kind::NotAccepted, ReasonCode::TimedOutBefore),
        (Connect, SmtpStepResult::PoolExhausted, Kind::Throttled, ReasonCode::TimedOutBefore),
        (Tls, SmtpStepResult::Disconnected, Kind::NotAccepted, ReasonCode::TlsFailed),
        (Tls, SmtpStepResult::TimedOut, Kind::NotAccepted, ReasonCode::TimedOutBefore),
        (Tls, SmtpStepResult::TlsFailed("x"), Kind::NotAccepted, ReasonCode::TlsFailed),
        (Rcpt, SmtpStepResult::Disconnected, Kind::NotAccepted, ReasonCode::Unreachable),
        (Rcpt, SmtpStepResult::InvalidReply, Kind::NotAccepted, ReasonCode::Unrecognised),
        (Body, SmtpStepResult::Disconnected, Kind::NotAccepted, ReasonCode::Unreachable),
        (Body, SmtpStepResult::TimedOut, Kind::NotAccepted, ReasonCode::TimedOutBefore),
        (Body, SmtpStepResult::LeaseLost, Kind::NotAccepted, ReasonCode::LeaseLost),
        (Dot, SmtpStepResult::Disconnected, Kind::Unknown, ReasonCode::CutAfter),
        (Dot, SmtpStepResult::TimedOut, Kind::Unknown, ReasonCode::TimedOutAfter),
        (Dot, SmtpStepResult::InvalidReply, Kind::Unknown, ReasonCode::Unrecognised),
        (Mail, SmtpStepResult::TooLarge, Kind::Refused, ReasonCode::TooLarge),
        (Mail, SmtpStepResult::Unsupported("x"), Kind::Refused, ReasonCode::NotSupported),
        (Auth, SmtpStepResult::Unsupported("x"), Kind::Throttled, ReasonCode::CredentialRefused),
    ] {
        let outcome = classify(phase, &result, REDACTIONS);
        assert_eq!((outcome.kind(), outcome.reason().code), (kind, code), "{phase:?} {result:?}");
    }
}

#[test]
fn authentication_failure_throttles_the_credential() {
    for (phase, raw_reply) in
        [(SmtpPhase::Auth, "535 no"), (SmtpPhase::Auth, "530 no"), (SmtpPhase::Mail, "530 5.7.0 log in first")]
    {
        let outcome = classify(phase, &SmtpStepResult::Reply(Reply::from_wire(raw_reply)), REDACTIONS);
        assert!(matches!(outcome, Outcome::Throttled { scope: ThrottleScope::Credential, .. }), "{outcome:?}");
    }
}

#[test]
fn a_421_throttles_the_provider_and_means_a_stale_connection_only_before_the_dot() {
    let result = SmtpStepResult::Reply(Reply::from_wire("421 4.4.2 idle too long"));
    for phase in [SmtpPhase::Mail, SmtpPhase::Rcpt, SmtpPhase::Data, SmtpPhase::Body] {
        assert!(is_stale_connection(phase, &result) && is_stale_connection(phase, &SmtpStepResult::Disconnected));
        let outcome = classify(phase, &result, REDACTIONS);
        assert!(matches!(outcome, Outcome::Throttled { scope: ThrottleScope::Provider, .. }), "{outcome:?}");
    }
    assert!(
        !is_stale_connection(SmtpPhase::Dot, &result)
            && !is_stale_connection(SmtpPhase::Dot, &SmtpStepResult::Disconnected)
    );
    assert!(!is_stale_connection(SmtpPhase::Mail, &SmtpStepResult::TimedOut));
}

#[test]
fn queue_id_is_stored_and_addresses_are_masked() {
    let accepted_outcome =
        classify(SmtpPhase::Dot, &SmtpStepResult::Reply(Reply::from_wire("250 2.0.0 Ok: queued as 4W1")), REDACTIONS);
    assert!(matches!(accepted_outcome, Outcome::Accepted { provider_ref: Some(id), .. } if id == "4W1"));
    let bounce_outcome = classify(
        SmtpPhase::Rcpt,
        &SmtpStepResult::Reply(Reply::from_wire("550 5.1.1 <ann@example.com> unknown")),
        REDACTIONS,
    );
    assert_eq!(bounce_outcome.reason().detail.as_deref(), Some("550 5.1.1 <…@example.com> unknown"));
}

fn throttle_scope_and_reason(
    phase: SmtpPhase,
    raw_reply: &str,
    redactions: &Redactions<'_>,
) -> Option<(ThrottleScope, ReasonCode)> {
    match classify(phase, &SmtpStepResult::Reply(Reply::from_wire(raw_reply)), redactions) {
        Outcome::Throttled { scope, reason, .. } => Some((scope, reason.code)),
        _ => None,
    }
}

#[test]
fn account_sender_and_rate_limit_errors_throttle_in_every_phase() {
    let quota_throttle = (ThrottleScope::Credential, ReasonCode::QuotaExceeded);
    let account_throttle = (ThrottleScope::Credential, ReasonCode::AccountRefused);
    let sender_throttle = (ThrottleScope::Sender, ReasonCode::SenderRefused);
    let rate_throttle = (ThrottleScope::Provider, ReasonCode::RateLimited);
    for (raw_reply, expected) in [
        ("550-5.4.5 Daily user sending\n550 5.4.5 limit exceeded", quota_throttle),
        ("550 5.4.5 no", quota_throttle),
        ("554 5.2.0 STOREDRV.Submission.Exception:SubmissionQuotaExceededException; failed", quota_throttle),
        ("554 5.2.2 mailbox full; STOREDRV.Submission.Exception:QuotaExceededException", quota_throttle),
        ("454 Throttling failure: Daily message quota exceeded.", quota_throttle),
        ("550 5.1.90 You have reached your daily limit for message recipients", quota_throttle),
        ("554 5.2.2 Submission quota exceeded", quota_throttle),
        ("550 5.7.501 Access denied, spam abuse detected", account_throttle),
        ("550 5.7.503 Access denied, banned sender", account_throttle),
        ("550 5.7.606 Access denied, banned sending IP [192.0.2.1]", account_throttle),
        ("550 5.7.649 Access denied, banned sending IP [192.0.2.1]", account_throttle),
        ("450 4.2.1 Peak SMTP relay limit exceeded for customer. This is a temporary error.", rate_throttle),
        ("550 5.1.8 Access denied, bad outbound sender", account_throttle),
        ("550 5.2.252 Sender throttled", account_throttle),
        ("554 Message rejected: Sending paused for this account.", account_throttle),
        ("554 Access denied", sender_throttle),
        ("554 Access denied: User 'shop' is not authorized to perform 'ses:SendRawEmail'", sender_throttle),
        ("554 Message rejected: Email address is not verified.", sender_throttle),
        ("554 5.2.252 SendAsDenied", sender_throttle),
        ("553 5.7.1 <shop@example.com>: Sender address rejected: not owned by user", sender_throttle),
        ("550 Sender verify failed", sender_throttle),
        ("454 Throttling failure: Maximum sending rate exceeded.", rate_throttle),
        ("432 4.3.2 Concurrent connections limit exceeded", rate_throttle),
        ("432 4.3.2 no", rate_throttle),
        ("450 4.7.1 <ann@example.com>: Recipient address rejected: Rate limit reached", rate_throttle),
        ("450 4.7.1 Error: too much mail from 192.0.2.1", rate_throttle),
    ] {
        for phase in [SmtpPhase::Mail, SmtpPhase::Rcpt, SmtpPhase::Data, SmtpPhase::Dot] {
            assert_eq!(
                throttle_scope_and_reason(phase, raw_reply, REDACTIONS),
                Some(expected),
                "{phase:?} {raw_reply}"
            );
        }
    }
    let no_credits_reply = "451 Authentication failed: Maximum credits exceeded";
    assert_eq!(throttle_scope_and_reason(SmtpPhase::Auth, no_credits_reply, REDACTIONS), Some(quota_throttle));
}

#[test]
fn similar_wording_about_a_recipient_or_a_message_does_not_throttle() {
    for raw_reply in [
        "550 5.4.1 Recipient address rejected: Access denied",
        "554 5.7.1 <ann@example.com>: Relay access denied",
        "554 5.7.1 <ann@example.com>: Access denied",
        "552 5.2.2 over the daily quota",
        "550 5.7.1 This mailbox has reached its daily limit",
        "451 4.7.1 Too many messages for this recipient",
        "450 4.2.1 This user is receiving mail beyond a rate limit",
        "432 4.3.2 STOREDRV.Deliver; recipient thread limit exceeded",
        "550 message size is over the sending limit",
        "450 4.7.1 host mx.example said: 550 daily limit reached",
        "550 5.7.1 <throttled@quotaexceededexception.example> is blocked",
    ] {
        assert_eq!(throttle_scope_and_reason(SmtpPhase::Rcpt, raw_reply, REDACTIONS), None, "{raw_reply}");
    }
    let redactions = Redactions { recipient: "\"daily limit\"@example.com", ..Redactions::default() };
    assert_eq!(
        throttle_scope_and_reason(SmtpPhase::Rcpt, "550 <\"daily limit\"@example.com> is blocked", &redactions),
        None
    );
}

#[test]
fn a_quoted_file_name_does_not_throttle() {
    for filename in ["Daily limit report.exe", "throttle.js"] {
        let attachment = serde_json::json!({"filename": filename, "content_type": "text/plain", "base64": ""});
        let mail = serde_json::json!({"to": [], "subject": "Hi", "text": "", "attachments": [attachment]});
        let mail: EmailMessage = serde_json::from_value(mail).unwrap();
        let redactions = Redactions { mail: Some(&mail), ..Redactions::default() };
        let raw_reply = format!("550 5.7.1 Attachment \"{filename}\" is not allowed");
        assert_eq!(throttle_scope_and_reason(SmtpPhase::Dot, &raw_reply, &redactions), None, "{filename}");
    }
}

#[test]
fn a_quoted_subject_or_header_neither_throttles_nor_hides_an_account_error() {
    let quota_throttle = Some((ThrottleScope::Credential, ReasonCode::QuotaExceeded));
    for (subject, header, raw_reply, expected) in [
        ("Throttling", "1", "550 5.7.1 Subject Throttling is not allowed", None),
        ("Your daily limit", "1", "550 5.7.1 Subject \"Your daily limit\" is not allowed", None),
        ("Hi", "sending paused", "550 5.7.1 Bad header X-Topic: sending paused", None),
        ("Daily", "limit", "550 Daily limit reached", quota_throttle),
        ("Your daily limit", "y l", "550 Daily limit reached", quota_throttle),
    ] {
        for field in ["headers", "raw_headers"] {
            let mail = serde_json::json!({"to": [], "subject": subject, "text": "", field: [["X-Topic", header]]});
            let mail: EmailMessage = serde_json::from_value(mail).unwrap();
            let redactions = Redactions { mail: Some(&mail), ..Redactions::default() };
            assert_eq!(
                throttle_scope_and_reason(SmtpPhase::Dot, raw_reply, &redactions),
                expected,
                "{field} {raw_reply}"
            );
        }
    }
}

#[test]
fn only_a_refusal_without_a_known_cause_is_unrecognised() {
    for (raw_reply, expected) in [
        ("554 5.7.0 plan closed", true),
        ("550 administrative prohibition", true),
        ("451 4.7.0 not today", true),
        ("550 daily limit of recipients reached", true),
        ("550 no such user", false),
        ("550 5.1.1 gone", false),
        ("553 5.1.3 syntax", false),
        ("552 5.2.2 full", false),
        ("552 5.3.4 big", false),
        ("450 4.7.1 Greylisted", false),
    ] {
        let outcome = classify(SmtpPhase::Rcpt, &SmtpStepResult::Reply(Reply::from_wire(raw_reply)), REDACTIONS);
        assert_eq!(is_unrecognised_refusal(outcome.reason()), expected, "{raw_reply}");
    }
}
