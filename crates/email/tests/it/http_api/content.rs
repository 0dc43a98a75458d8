//! Encoding of names, headers and bodies for the HTTP APIs, and the content that each API rejects.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use belfry_core::message::{AlternativeBody, Attachment, EmailMessage};
use belfry_domain::{Outcome, Reason, ReasonCode};
use belfry_test_support::api_stub::ApiStub;
use belfry_test_support::mail::{leased_call, mailbox, named_mailbox, outgoing_email, plain_email};
use serde_json::json;

use super::attachment;
use super::cases::{graph, mailgun, postmark, resend, sendgrid, ses};

#[tokio::test]
async fn a_display_name_cannot_add_a_recipient() {
    let to = vec![named_mailbox("\" <eve@example.com>,\r\nAnn", "ann@example.com")];
    let outgoing = outgoing_email(EmailMessage { to, ..plain_email() });
    let quoted_name = r#""\" <eve@example.com>, Ann""#;
    let formatted = format!("{quoted_name} <ann@example.com>");
    assert_eq!(postmark().request_for(&outgoing).await.json()["To"], formatted);
    assert_eq!(resend().request_for(&outgoing).await.json()["to"], json!([formatted]));
    let personalization = json!([{"to": [{"email": "ann@example.com", "name": r#"" <eve@example.com>, Ann"#}]}]);
    assert_eq!(sendgrid().request_for(&outgoing).await.json()["personalizations"], personalization);
}

#[tokio::test]
async fn headers_are_single_ascii_lines_and_cannot_replace_the_tracking_mark() {
    let headers = vec![("X-Note".to_owned(), "Grüße ".repeat(30)), ("x-belfry-mark".to_owned(), "forged".to_owned())];
    let outgoing = outgoing_email(EmailMessage { subject: "Grüße\r\nBcc: x".to_owned(), headers, ..plain_email() });
    let request = resend().request_for(&outgoing).await;
    let body = request.json();
    assert_eq!(body["subject"], "Grüße Bcc: x");
    let note = body["headers"]["X-Note"].as_str().unwrap();
    assert!(note.starts_with("=?") && note.is_ascii() && !note.contains(['\r', '\n']), "{note}");
    assert!(!request.body.contains("forged"));
}

#[tokio::test]
async fn a_body_cannot_add_a_field_to_the_mailgun_form() {
    let delimiter = "\r\n--belfry.form.boundary";
    let text = format!("Hi{delimiter}\r\nContent-Disposition: form-data; name=\"to\"\r\n\r\neve@example.com");
    let mail = EmailMessage { html: Some(text.clone()), text, ..plain_email() };
    let request = mailgun().request_for(&outgoing_email(mail)).await;
    // The delimiter appears once after each of the three form fields: recipient, tracking mark and email.
    assert_eq!(request.body.matches(delimiter).count(), 3, "{}", request.body);
}

#[tokio::test]
async fn unsupported_content_is_refused_with_the_reason_and_without_a_call() {
    let with_file = |file| EmailMessage { attachments: vec![file], ..plain_email() };
    let large_file = Attachment { base64: "AAAA".repeat(3 << 20), ..attachment("big.pdf", "application/pdf") };
    let calendar = AlternativeBody { content_type: "text/calendar".to_owned(), text: "BEGIN:VCALENDAR".to_owned() };
    let invitation = EmailMessage { alternatives: vec![calendar], ..plain_email() };
    let non_ascii_mail = EmailMessage { reply_to: vec![mailbox("josé@example.com")], ..plain_email() };
    let with_headers = |names: &[&str]| EmailMessage {
        raw_headers: names.iter().map(|name| ((*name).to_owned(), "a".to_owned())).collect(),
        ..plain_email()
    };
    for (mail, refusing_kinds, expected_phrase) in [
        (invitation, "postmark resend", "alternative bodies"),
        (non_ascii_mail, "sendgrid postmark resend", "non-ASCII"),
        (with_headers(&["X-Tag", "x-tag"]), "sendgrid resend", "the header x-tag more than once"),
        (with_headers(&["X-SG-ID"]), "sendgrid", "reserved header"),
        (EmailMessage { subject: String::new(), ..plain_email() }, "sendgrid resend", "without a subject"),
        (with_file(attachment("setup.EXE", "application/octet-stream")), "postmark resend", "ends in .exe"),
        (with_file(attachment("site.cer", "application/pkix-cert")), "resend", "ends in .cer"),
        (with_file(attachment("data.txt", "text/csv; charset=utf-8")), "resend", "ends in .txt; use .csv"),
        (with_file(attachment("data.log", "text/plain")), "", ""),
        (with_file(large_file), "postmark", "more than 10 MiB"),
    ] {
        let outgoing = outgoing_email(mail);
        for case in [sendgrid(), postmark(), mailgun(), resend()] {
            let stub = ApiStub::start([case.accepted.clone()]);
            let provider = case.provider(&stub.url);
            let problem = provider.unsupported_content(&outgoing.message, &outgoing.address);
            assert_eq!(problem.is_some(), refusing_kinds.contains(case.kind), "{} {expected_phrase}", case.kind);
            let Some(problem) = problem else { continue };
            assert!(problem.contains(expected_phrase), "{problem}");
            let reason = Reason::with_detail(ReasonCode::ContentRefused, problem);
            assert_eq!(provider.send(&outgoing, &leased_call()).await, Outcome::Refused { reason });
            assert!(stub.requests().is_empty());
        }
    }
}

#[tokio::test]
async fn ses_refuses_a_forbidden_file_type() {
    let attachments = vec![attachment("cert.crt", "application/x-x509-ca-cert")];
    let outgoing = outgoing_email(EmailMessage { attachments, ..plain_email() });
    let stub = ApiStub::start([ses().accepted]);
    let problem = ses().provider(&stub.url).unsupported_content(&outgoing.message, &outgoing.address);
    assert!(problem.is_some_and(|problem| problem.ends_with(".crt")));
}

#[tokio::test]
async fn sendgrid_gets_each_reply_address_once_and_names_without_quotes() {
    let reply_to = vec![named_mailbox("Shop, Inc.", "help@example.com"), mailbox("Help@example.com")];
    let body = sendgrid().request_for(&outgoing_email(EmailMessage { reply_to, ..plain_email() })).await.json();
    assert_eq!(body["reply_to"], json!({"email": "help@example.com", "name": "Shop, Inc."}));
    assert_eq!(body.get("reply_to_list"), None);
}

#[tokio::test]
async fn sendgrid_gets_no_parameter_but_a_calendars_method() {
    let calendar = AlternativeBody {
        content_type: "text/calendar ; charset=utf-8; Method=\"request\"".into(),
        text: "BEGIN".into(),
    };
    let attachments = vec![attachment("data.csv", "text/csv; charset=utf-8; method=GET")];
    let mail = EmailMessage { attachments, alternatives: vec![calendar], html: None, ..plain_email() };
    let body = sendgrid().request_for(&outgoing_email(mail)).await.json();
    assert_eq!(
        [&body["attachments"][0]["type"], &body["content"][1]["type"]],
        ["text/csv", "text/calendar; method=REQUEST"]
    );
}

#[tokio::test]
async fn a_calendar_attachment_has_its_declared_method_or_else_that_of_its_file() {
    for (declared, lines, expected) in [
        ("text/calendar; method=REQUEST", "METHOD:CANCEL", "text/calendar; method=REQUEST"),
        ("text/calendar", "method:cancel", "text/calendar; method=CANCEL"),
        ("text/calendar", "DESCRIPTION:a\r\n METHOD:CANCEL", "text/calendar"),
        ("text/calendar", "METHOD:A; name=b", "text/calendar"),
        ("application/ics", "METHOD:CANCEL", "application/ics"),
    ] {
        let base64 = STANDARD.encode(format!("BEGIN:VCALENDAR\r\n{lines}\r\nEND:VCALENDAR\r\n"));
        let attachments = vec![Attachment { base64, ..attachment("invite.ics", declared) }];
        let outgoing = outgoing_email(EmailMessage { attachments, ..plain_email() });
        assert_eq!(sendgrid().request_for(&outgoing).await.json()["attachments"][0]["type"], expected);
        assert_eq!(resend().request_for(&outgoing).await.json()["attachments"][0]["content_type"], expected);
        assert_eq!(postmark().request_for(&outgoing).await.json()["Attachments"][0]["ContentType"], expected);
    }
}

#[tokio::test]
async fn graph_accepts_only_emails_whose_request_fits_in_4_mib() {
    let email = |file_bytes: usize, text: &str| {
        let file = Attachment { base64: "AAAA".repeat(file_bytes / 3), ..attachment("a.pdf", "application/pdf") };
        outgoing_email(EmailMessage { attachments: vec![file], text: text.to_owned(), ..plain_email() })
    };
    let request_len = graph().request_for(&email(2_290_000, "Hi")).await.body.len();
    assert!((4_170_000..4 << 20).contains(&request_len), "{request_len}");
    let stub = ApiStub::start([graph().accepted]);
    for outgoing in [email(2_350_000, "Hi"), email(2_299_000, "Hi"), email(2_200_000, &"好".repeat(35_000))] {
        let problem = graph().provider(&stub.url).unsupported_content(&outgoing.message, &outgoing.address);
        assert!(problem.unwrap().contains("more than 3 MiB"));
    }
}
