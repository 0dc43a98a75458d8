//! Request validation and the email builder agree: every email that the API accepts can be built.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::sync::LazyLock;

use belfry_accept::inline;
use belfry_core::message::RenderedContent;
use belfry_domain::ChannelKind;
use belfry_email::smtp::SmtpProvider;
use belfry_request::fields::Problems;
use belfry_request::object::RequestObject as _;
use belfry_request::{address, json};
use belfry_templates::TemplateCatalog;
use belfry_templates::inputs::{ContentSource, Destinations, RenderInputs};
use belfry_test_support::mail::check::{check_emails, expected_fields};
use belfry_test_support::size::sized;
use mail_parser::MessageParser;
use proptest::prelude::*;
use serde_json::{Value, json};

use crate::{outgoing_with_key, plain_email, smtp_config};

static PROVIDER: LazyLock<SmtpProvider> =
    LazyLock::new(|| SmtpProvider::new(&smtp_config("smtp://127.0.0.1")).unwrap());
static TEMPLATES: LazyLock<TemplateCatalog> = LazyLock::new(|| TemplateCatalog::built_in().unwrap());

/// Validates, renders and builds an email. Returns the JSON pointers of invalid fields (or the render error), and
/// panics if an accepted email cannot be built.
fn validate_and_build(to: &str, content: &Value) -> Result<(), Vec<String>> {
    build_from_request(to, content).map(drop)
}

/// Like [`validate_and_build`], but returns the email.
fn build_from_request(to: &str, content: &Value) -> Result<String, Vec<String>> {
    let Ok(to) = address::parse_mailbox(to) else { return Err(vec!["/to/email".into()]) };
    let content_json = content.to_string();
    let content_node = json::parse(content_json.as_bytes()).unwrap();
    let mut problems = Problems::default();
    let parsed_content = problems
        .within("content", |problems| inline::Content::read_object(&content_node, problems)?.validate(problems))
        .unwrap_or_default();
    if !problems.is_empty() {
        return Err(problems.into_sorted().into_iter().map(|field_problem| field_problem.pointer).collect());
    }
    let address = to.email.0.clone();
    let inputs = RenderInputs {
        to: Destinations { email: Some(to), cc: parsed_content.cc, bcc: parsed_content.bcc, ..Destinations::default() },
        source: ContentSource::Inline(Box::new(parsed_content.inline)),
        locale: None,
        time_zone: None,
        links: None,
        people: None,
        code: None,
        push_format: belfry_templates::push::PushFormat::default(),
        tracking: None,
        brand: None,
    };
    let rendered = TEMPLATES.render(&inputs, ChannelKind::Email, "to").map_err(|problem| vec![problem.to_string()])?;
    let RenderedContent::Email(mail) = rendered else { panic!("expected an email") };
    let built_mail = PROVIDER.build(&outgoing_with_key("through", *mail, &address));
    let built_mail = built_mail
        .unwrap_or_else(|error| panic!("the email was accepted but cannot be built: {error}: {content_json}"));
    let raw_mail = String::from_utf8(built_mail.bytes).unwrap();
    assert!(raw_mail.split("\r\n").all(|line| line.len() <= 998), "a line is too long: {content_json}");
    Ok(raw_mail)
}

fn content_with(fields: Value) -> Value {
    let mut content = json!({ "subject": "s", "text": "t" });
    content.as_object_mut().unwrap().extend(fields.as_object().unwrap().clone());
    content
}

fn content_with_attachment(fields: Value) -> Value {
    let mut attachment = json!({ "filename": "f", "content_type": "text/plain", "base64": "YQ==" });
    attachment.as_object_mut().unwrap().extend(fields.as_object().unwrap().clone());
    content_with(json!({ "attachments": [attachment] }))
}

#[test]
fn content_that_smtp_supports_is_accepted_and_other_fields_are_rejected_by_name() {
    let content_with_header = |name: &str, value: &str| content_with(json!({ "headers": { name: value } }));
    let long_name = format!("X-{}", "a".repeat(74));
    for content in [
        content_with_header("X-A", &"a".repeat(2_000)),
        content_with_header("X-A", &"a ".repeat(999)),
        content_with_header(&long_name, &"b".repeat(900)),
        content_with_header(&long_name, &"é".repeat(900)),
        content_with_header("Content-Language", "de"),
        content_with_header("Return-Receipt-To", "b@b.example"),
        content_with_attachment(json!({ "content_type": "application/pdf; name=x.pdf" })),
        content_with_attachment(json!({ "content_type": "text/plain; charset=\"x\"" })),
        content_with_attachment(json!({ "content_type": "text/plain ; a=b" })),
        content_with_attachment(json!({ "content_type": format!("text/{}", "a".repeat(240)) })),
        content_with_attachment(json!({ "filename": "é".repeat(255) })),
        content_with_attachment(json!({ "cid": "a".repeat(128) })),
    ] {
        assert_eq!(validate_and_build("ann@example.com", &content), Ok(()), "{content}");
    }
    let attachment_with_cid = json!({ "filename": "f", "content_type": "a/b", "base64": "YQ==", "cid": "a" });
    for (content, pointer) in [
        (content_with_header("X-A", ""), "/content/headers/X-A"),
        (content_with_header("X-A", " "), "/content/headers/X-A"),
        (content_with_header("Errors-To", "b@b.example"), "/content/headers/Errors-To"),
        (content_with_header("Authentication-Results", "x"), "/content/headers/Authentication-Results"),
        (content_with_header("DomainKey-Signature", "x"), "/content/headers/DomainKey-Signature"),
        (content_with_header("Received-SPF", "x"), "/content/headers/Received-SPF"),
        (content_with_attachment(json!({ "content_type": "message/rfc822" })), "/content/attachments/0/content_type"),
        (content_with_attachment(json!({ "content_type": "text/plain;=;" })), "/content/attachments/0/content_type"),
        (
            content_with(json!({ "attachments": [attachment_with_cid.clone(), attachment_with_cid] })),
            "/content/attachments/1/cid",
        ),
    ] {
        assert_eq!(validate_and_build("ann@example.com", &content), Err(vec![pointer.to_owned()]), "{content}");
    }
    for invalid_address in ["a\u{fff0}@b.example", "a\u{fffd}@b.example", "Ann\u{202e} <a@b.example>"] {
        assert_eq!(
            validate_and_build(invalid_address, &content_with(json!({}))),
            Err(vec!["/to/email".to_owned()]),
            "{invalid_address}"
        );
    }
}

#[test]
fn attachment_content_types_with_parameters_round_trip() {
    let folder = tempfile::tempdir().unwrap();
    let attachment = |content_type: &str| belfry_core::message::Attachment {
        filename: "räkning.pdf".into(),
        content_type: content_type.into(),
        base64: "YQ==".into(),
        cid: None,
    };
    let content_types = ["application/pdf; name=x.pdf", "text/plain ;charset=\"utf-8\"", "a/b; c=\"d; e\"; f=g"];
    let mut email = plain_email();
    email.attachments = content_types.iter().map(|content_type| attachment(content_type)).collect();
    let message = outgoing_with_key("types", email.clone(), "ann@example.com");
    std::fs::write(folder.path().join("types.eml"), PROVIDER.build(&message).unwrap().bytes).unwrap();
    for attachment_part in &mut email.attachments {
        let media_type = attachment_part.content_type.split(';').next().unwrap().trim().to_owned();
        attachment_part.content_type = media_type;
    }
    check_emails(folder.path(), &[expected_fields("types", message.message_key, &email)], &[]);
}

/// Generates mostly valid text, with a bias towards edge cases.
fn field_text(valid: &'static str) -> impl Strategy<Value = String> {
    prop_oneof![
        3 => Just(valid.to_owned()),
        2 => "[ -~]{1,80}",
        1 => any::<String>(),
        1 => any::<char>().prop_map(move |c| format!("{valid}{c}")),
        1 => (1_usize..1_200).prop_map(move |count| valid.repeat(count)),
        1 => prop::sample::select(vec![" ", "", ";", "=", "\"", "\\", "<", "\r\n", "\t", "=?utf-8?b?YQ==?=", "é\u{301}"])
            .prop_map(move |suffix| format!("{valid}{suffix}")),
    ]
}

fn address_strategy() -> impl Strategy<Value = String> {
    prop_oneof![
        2 => (field_text("ann"), field_text("example.com")).prop_map(|(local, host)| format!("{local}@{host}")),
        1 => (field_text("Ann"), any::<char>()).prop_map(|(name, c)| format!("{name} <a{c}b@exämple.test>")),
        1 => "[a-zé用]{1,20}@[a-z用é]{1,20}\\.[a-z]{2,5}",
    ]
}

#[test]
fn every_accepted_mail_can_be_built() {
    let accepted_fields = RefCell::new(BTreeSet::new());
    proptest!(ProptestConfig::with_cases(sized(600, 3_000)), |(
        to in address_strategy(),
        (subject, body, html) in (field_text("Your order"), field_text("It is on its way.\n"), prop::option::of(field_text("<p>x</p>"))),
        mailboxes in (prop::option::of(address_strategy()), prop::collection::vec(address_strategy(), 0..2), prop::collection::vec(address_strategy(), 0..2)),
        headers in prop::collection::btree_map(field_text("X-Order"), field_text("42"), 0..3),
        files in prop::collection::vec((field_text("a.pdf"), field_text("text/plain; charset=utf-8"), prop::option::of(field_text("logo"))), 0..3)
    )| {
        let files: Vec<Value> = files
            .into_iter()
            .map(|(filename, content_type, cid)| {
                let mut attachment = json!({ "filename": filename, "content_type": content_type, "base64": "YQ==" });
                attachment.as_object_mut().unwrap().extend(cid.map(|cid| ("cid".to_owned(), Value::from(cid))));
                attachment
            })
            .collect();
        let mut content = json!({
            "subject": subject, "text": body, "headers": headers, "attachments": files,
            "reply_to": mailboxes.1, "cc": mailboxes.2,
        });
        let optional_fields = [("from", mailboxes.0), ("html", html)];
        let optional_fields = optional_fields.into_iter().filter_map(|(name, value)| Some((name.to_owned(), Value::from(value?))));
        content.as_object_mut().unwrap().extend(optional_fields);
        // One invalid field rejects the whole request, so also test each field on its own.
        validate_and_build(&to, &content).ok();
        for (name, value) in content.as_object().unwrap() {
            let is_accepted = validate_and_build("ann@example.com", &content_with(json!({ name: value }))).is_ok();
            if is_accepted && *value != json!([]) && *value != json!({}) {
                accepted_fields.borrow_mut().insert(name.clone());
            }
        }
        if validate_and_build(&to, &content_with(json!({}))).is_ok() {
            accepted_fields.borrow_mut().insert("to".to_owned());
        }
    });
    assert_eq!(
        Vec::from_iter(accepted_fields.into_inner()),
        ["attachments", "cc", "from", "headers", "html", "reply_to", "subject", "text", "to"],
        "every field must be accepted with some value"
    );
}

#[test]
fn only_utf8_text_without_a_charset_gets_one() {
    // "é" is w6k= in UTF-8, and 6Q== in Latin-1.
    for (content_type, base64, charset) in [
        ("Text/CSV", "w6k=", Some("utf-8")),
        ("text/calendar; method=REQUEST", "w6k=", Some("utf-8")),
        ("text/csv;CHARSET=windows-1252", "w6k=", Some("windows-1252")),
        ("text/csv", "6Q==", None),
        ("application/pdf", "w6k=", None),
    ] {
        let content = content_with_attachment(json!({ "content_type": content_type, "base64": base64 }));
        let text = build_from_request("ann@example.com", &content).unwrap();
        let parsed = MessageParser::default().parse(text.as_bytes()).unwrap();
        assert_eq!(
            parsed.parts().next_back().unwrap().content_type().unwrap().attribute("charset"),
            charset,
            "{content_type}"
        );
    }
}
