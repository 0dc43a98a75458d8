//! Alternative bodies and raw headers in a built email.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use belfry_core::message::{AlternativeBody, Attachment, EmailMessage};
use belfry_email::mime::{MailSender, build};
use mail_parser::MessageParser;

use crate::{outgoing_email, plain_email};

fn try_build(mail: &EmailMessage, provider_headers: &[(&str, String)]) -> Result<String, String> {
    let sender = MailSender::parse("shop@example.com").unwrap();
    let built_mail = build(mail, &outgoing_email(mail.clone()), &sender, None, provider_headers);
    built_mail.map(|built_mail| String::from_utf8(built_mail.bytes).unwrap()).map_err(|error| error.to_string())
}

fn alternative(content_type: &str, text: &str) -> AlternativeBody {
    AlternativeBody { content_type: content_type.into(), text: text.into() }
}

fn headers(pairs: &[(&str, &str)]) -> Vec<(String, String)> {
    pairs.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect()
}

#[test]
fn amp_precedes_the_html_and_a_calendar_follows_it() {
    let alternatives = vec![
        alternative("text/calendar; method=REQUEST", "SUMMARY:Café\nEND:VEVENT"),
        alternative("text/x-amp-html; charset=UTF-8", "<html amp4email>"),
    ];
    for (html, expected) in [
        (Some("<p>x".to_owned()), &["alternative", "plain", "x-amp-html", "html", "calendar"][..]),
        (None, &["alternative", "plain", "x-amp-html", "calendar"][..]),
    ] {
        let raw_mail =
            try_build(&EmailMessage { html, alternatives: alternatives.clone(), ..plain_email() }, &[]).unwrap();
        let parsed = MessageParser::default().parse(&raw_mail).unwrap();
        let subtypes: Vec<&str> = parsed.parts().filter_map(|part| part.content_type()?.subtype()).collect();
        assert_eq!(subtypes, expected);
        let calendar = parsed.parts().next_back().unwrap();
        let parameters = ["method", "charset"].map(|name| calendar.content_type().unwrap().attribute(name));
        assert_eq!(parameters, [Some("REQUEST"), Some("utf-8")]);
        assert_eq!(calendar.text().unwrap().trim_end(), "SUMMARY:Café\r\nEND:VEVENT");
        assert_eq!(raw_mail.matches("charset=").count(), expected.len() - 1, "one charset per part");
        assert!(!raw_mail.contains("Content-Disposition"));
    }
}

#[test]
fn raw_headers_repeat_in_order_and_are_not_encoded_again() {
    let mail = EmailMessage {
        headers: headers(&[("X-Tag", "one"), ("X-Text", "=?x?=")]),
        raw_headers: headers(&[("X-Tag", "two"), ("List-ID", "=?UTF-8?Q?Caf=C3=A9?= <c.example>"), ("x-tag", "three")]),
        ..plain_email()
    };
    let raw_mail = try_build(&mail, &[]).unwrap();
    for expected in [
        "\r\nX-Tag: one\r\nX-Tag: two\r\nx-tag: three\r\n",
        "\r\nList-ID: =?UTF-8?Q?Caf=C3=A9?= <c.example>\r\n",
        "\r\nX-Text: =?utf-8?b?PT94Pz0=?=\r\n",
    ] {
        assert!(raw_mail.contains(expected), "{expected}: {raw_mail}");
    }
}

#[test]
fn a_provider_header_replaces_raw_headers_unless_the_provider_merges_them() {
    let mail = EmailMessage {
        raw_headers: headers(&[("X-Belfry-Mark", "own"), ("X-Mailgun-Variables", "own")]),
        ..plain_email()
    };
    let raw_mail =
        try_build(&mail, &[("X-Belfry-Mark", "mark".into()), ("X-Mailgun-Variables", "mark".into())]).unwrap();
    assert!(raw_mail.contains("X-Mailgun-Variables: own\r\nX-Mailgun-Variables: mark\r\n"), "{raw_mail}");
    assert!(raw_mail.contains("X-Belfry-Mark: mark") && !raw_mail.contains("X-Belfry-Mark: own"), "{raw_mail}");
}

#[test]
fn invalid_raw_headers_and_alternatives_are_not_built() {
    for raw_header in [("Bcc", "x@example.com"), ("X-A", "a\r\nBcc: x@example.com")] {
        let mail = EmailMessage { raw_headers: headers(&[raw_header]), ..plain_email() };
        assert!(try_build(&mail, &[]).unwrap_err().starts_with("raw header 0 "));
    }
    let mail = EmailMessage { alternatives: vec![alternative("text/calendar\r\nX-A: b", "t")], ..plain_email() };
    assert!(try_build(&mail, &[]).unwrap_err().starts_with("alternative 0: content_type must be"));
}

#[test]
fn a_calendar_without_a_method_gets_that_of_its_file() {
    let file = "BEGIN:VCALENDAR\nMETHOD:REQUEST\nEND:VCALENDAR\n";
    let attachment = Attachment {
        filename: "invite.ics".into(),
        content_type: "text/calendar; charset=utf-8".into(),
        base64: STANDARD.encode(file),
        cid: None,
    };
    let mail = EmailMessage {
        alternatives: vec![alternative("text/calendar", file)],
        attachments: vec![attachment],
        ..plain_email()
    };
    let raw_mail = try_build(&mail, &[]).unwrap();
    let parsed = MessageParser::default().parse(&raw_mail).unwrap();
    let calendars =
        parsed.parts().filter_map(|part| part.content_type()).filter(|kind| kind.subtype() == Some("calendar"));
    let parameters = Vec::from_iter(calendars.map(|kind| ["method", "charset"].map(|name| kind.attribute(name))));
    assert_eq!(parameters, [[Some("REQUEST"), Some("utf-8")]; 2]);
}
