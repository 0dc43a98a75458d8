//! Builds emails and checks their bytes with two independent parsers: Python's strict one and `mail-parser`.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use belfry_core::message::{Attachment, EmailMessage, OutgoingMessage, RenderedContent};
use belfry_domain::ChannelKind;
use belfry_email::mime::MailBuildError;
use belfry_email::smtp::SmtpProvider;
use belfry_email::smtp::config::{DkimConfig, SmtpConfig};
use belfry_templates::TemplateCatalog;
use belfry_templates::inputs::{ContentSource, Destinations, RenderInputs};
use belfry_test_support::mail::check::{check_emails, expected_fields};
use belfry_test_support::mail::generate_key_pair;
use mail_parser::MessageParser;
use serde_json::value::RawValue;

use crate::{corpus, mailbox, named_mailbox, outgoing_email, outgoing_with_key, plain_email, smtp_config};

fn smtp_provider() -> SmtpProvider {
    SmtpProvider::new(&smtp_config("smtp://127.0.0.1")).unwrap()
}

fn build_bytes(message: &OutgoingMessage) -> Vec<u8> {
    smtp_provider().build(message).unwrap().bytes
}

fn attachment(filename: &str, content_type: &str, base64: &str, cid: Option<&str>) -> Attachment {
    Attachment {
        filename: filename.to_owned(),
        content_type: content_type.to_owned(),
        base64: base64.to_owned(),
        cid: cid.map(str::to_owned),
    }
}

/// Returns one email of each MIME structure, with names, bodies and attachments that are easy to get wrong.
pub fn sample_mails() -> Vec<(&'static str, EmailMessage)> {
    let long_line = "0123456789".repeat(500);
    let edge_case_text =
        format!("{long_line}\n.\n..\n.hidden\ntrailing  \ntab\t\nFrom here\n-- \nbare\rreturn\r\nend\n\n");
    let html = format!("<!doctype html><p style=\"color:#000\">{}</p><p>é 你好 😀</p>", "minified ".repeat(600));
    let pdf = || {
        attachment("Räkning – \"42\" 你好 with a very long name indeed.pdf", "application/pdf", "JVBERi0xLjQK", None)
    };
    let logo = || attachment("logo.png", "image/png", "iVBORw0KGgo=", Some("logo@shop"));
    let every_octet_base64 = STANDARD.encode((0..=255_u8).collect::<Vec<_>>());
    let binary = || attachment("all.bin", "application/octet-stream", &every_octet_base64, None);
    vec![
        ("plain", plain_email()),
        ("no-newline", EmailMessage { text: "one line".to_owned(), ..plain_email() }),
        ("empty", EmailMessage { text: String::new(), subject: String::new(), ..plain_email() }),
        ("awkward", EmailMessage { text: edge_case_text.clone(), ..plain_email() }),
        ("utf8-text", EmailMessage { text: "Ça va? naïve café, mostly plain\n".repeat(40), ..plain_email() }),
        ("cjk-text", EmailMessage { text: "您的订单已发货。\n".repeat(40), ..plain_email() }),
        ("html", EmailMessage { html: Some(html.clone()), text: edge_case_text, ..plain_email() }),
        ("attached", EmailMessage { attachments: vec![pdf(), binary()], ..plain_email() }),
        (
            "all",
            EmailMessage {
                html: Some(html),
                from: Some(named_mailbox("Zoë, \"the\" Shop", "zoe@shop.example")),
                reply_to: vec![named_mailbox("Hjälp", "help@example.com"), mailbox("other@example.com")],
                to: vec![
                    named_mailbox("Ann O'Hara (work)", "ann@example.com"),
                    named_mailbox("李小龙", "li@example.com"),
                ],
                cc: (0..30)
                    .map(|index| {
                        named_mailbox(&format!("Ünïcödé Nåme Number {index}"), &format!("cc{index}@example.com"))
                    })
                    .collect(),
                headers: vec![
                    ("List-Unsubscribe".to_owned(), format!("<https://n.example.com/u/{}>", "t".repeat(700))),
                    ("List-Unsubscribe-Post".to_owned(), "List-Unsubscribe=One-Click".to_owned()),
                    (
                        "X-Note".to_owned(),
                        "första raden är längre än vad som får plats på en rad i ett brev".to_owned(),
                    ),
                ],
                attachments: vec![pdf(), logo(), binary()],
                ..plain_email()
            },
        ),
        ("template", templated_mail()),
        ("cid-without-html", EmailMessage { attachments: vec![logo()], ..plain_email() }),
    ]
}

/// Renders an email from a template, with an inline image and an attachment.
fn templated_mail() -> EmailMessage {
    let dir = tempfile::tempdir().unwrap();
    let write_file = |path: &str, bytes: &[u8]| {
        let path = dir.path().join("t").join(path);
        std::fs::create_dir_all(path.parent().unwrap()).unwrap();
        std::fs::write(path, bytes).unwrap();
    };
    let meta_toml = "description = \"d\"\nchannels = [\"email\"]\nlocale = \"en\"\n[[attachments]]\nfile = \"terms.pdf\"\n\
                filename = \"Räkning {{ order }}.pdf\"\n";
    let html = "<style>p { color: #333 }</style><p><img src=\"cid:logo.png\">{{ at|date('long') }}, {{ total|decimal(2) }}</p>";
    write_file("meta.toml", meta_toml.as_bytes());
    write_file("subject.txt", b"Order {{ order }}");
    write_file("html.html", html.as_bytes());
    write_file("attachments/logo.png", b"\x89PNG\r\n\x1a\n");
    write_file("attachments/terms.pdf", b"%PDF-1.4\n");
    let catalog = TemplateCatalog::load(dir.path()).unwrap_or_else(|problems| panic!("{problems:?}"));
    let data = r#"{"order": "42", "at": "2026-12-01", "total": 1234.5}"#;
    let inputs = RenderInputs {
        to: Destinations { email: Some(mailbox("ann@example.com")), ..Destinations::default() },
        source: ContentSource::template(
            catalog.freeze("t", None).unwrap(),
            RawValue::from_string(data.to_owned()).unwrap(),
        ),
        locale: None,
        time_zone: None,
        links: None,
        people: None,
        code: None,
        push_format: belfry_templates::push::PushFormat::default(),
        tracking: None,
        brand: None,
    };
    match catalog.render(&inputs, ChannelKind::Email, "to").unwrap() {
        RenderedContent::Email(mail) => *mail,
        other => panic!("{other:?}"),
    }
}

#[test]
fn every_mime_structure_round_trips() {
    let folder = tempfile::tempdir().unwrap();
    let mut expectations = Vec::new();
    for (name, mail) in sample_mails() {
        let message = outgoing_with_key(name, mail.clone(), "ann@example.com");
        std::fs::write(folder.path().join(format!("{name}.eml")), build_bytes(&message)).unwrap();
        expectations.push(expected_fields(name, message.message_key, &mail));
    }
    check_emails(folder.path(), &expectations, &[]);
}

#[test]
fn slow_a_thousand_subjects_round_trip_through_two_parsers() {
    let folder = tempfile::tempdir().unwrap();
    let mut expectations = Vec::new();
    let provider = smtp_provider();
    for (index, subject) in corpus::subjects().into_iter().enumerate() {
        let name = format!("s{index}");
        let mail =
            EmailMessage { to: vec![named_mailbox(subject.trim(), "ann@example.com")], subject, ..plain_email() };
        let message = outgoing_with_key(&name, mail.clone(), "ann@example.com");
        let bytes = provider.build(&message).unwrap().bytes;
        let parsed = MessageParser::default().parse(&bytes).unwrap();
        assert_eq!(parsed.subject().unwrap_or_default(), mail.subject, "{index}");
        let display_name = parsed.to().unwrap().first().unwrap().name().unwrap_or_default();
        assert_eq!(display_name, mail.to[0].name.as_deref().unwrap(), "{index}");
        std::fs::write(folder.path().join(format!("{name}.eml")), &bytes).unwrap();
        expectations.push(expected_fields(&name, message.message_key, &mail));
    }
    check_emails(folder.path(), &expectations, &[]);
}

/// Checks the raw bytes, because a parser might be lenient.
#[test]
fn encoded_words_are_separated_and_contain_whole_characters() {
    let provider = smtp_provider();
    let mut word_count = 0;
    for (index, subject) in corpus::subjects().into_iter().enumerate() {
        let mail = EmailMessage { subject, ..plain_email() };
        let bytes = provider.build(&outgoing_with_key(&format!("s{index}"), mail, "ann@example.com")).unwrap().bytes;
        let text = String::from_utf8(bytes).unwrap();
        let (header_section, _) = text.split_once("\r\n\r\n").unwrap();
        assert!(!header_section.contains("?==?"), "{index}");
        for line in header_section.split("\r\n").filter(|line| line.contains("=?utf-8?b?")) {
            assert!(line.len() <= 76, "{index} {line}");
            let (_, word) = line.split_once("=?utf-8?b?").unwrap();
            let base64_text = word.strip_suffix("?=").unwrap();
            assert!("=?utf-8?b?".len() + word.len() <= 75, "{index} {line}");
            String::from_utf8(STANDARD.decode(base64_text).unwrap()).unwrap();
            word_count += 1;
        }
    }
    assert!(word_count > 3_000, "{word_count}");
}

#[test]
fn long_lines_dots_and_line_endings_round_trip() {
    let (_, html_mail) = sample_mails().into_iter().find(|(name, _)| *name == "html").unwrap();
    assert!(html_mail.text.lines().any(|line| line.len() == 5_000) && html_mail.text.contains("\n.\n"));
    let bytes = build_bytes(&outgoing_email(html_mail.clone()));
    assert!(
        bytes.split(|byte| *byte == b'\n').all(|line| line.len() <= 77),
        "lines must be at most 76 octets plus the line ending"
    );
    let parsed = MessageParser::default().parse(&bytes).unwrap();
    let to_crlf = |text: &str| text.replace("\r\n", "\n").replace('\r', "\n").replace('\n', "\r\n");
    let normalize = |text: &str| format!("{}\r\n", to_crlf(text).trim_end_matches("\r\n"));
    assert_eq!(normalize(&parsed.body_text(0).unwrap()), normalize(&html_mail.text));
    assert_eq!(normalize(&parsed.body_html(0).unwrap()), normalize(html_mail.html.as_ref().unwrap()));
}

#[test]
fn every_required_header_appears_exactly_once() {
    for (name, mail) in sample_mails() {
        let message = outgoing_with_key(name, mail, "ann@example.com");
        let text = String::from_utf8(build_bytes(&message)).unwrap();
        let (header_section, _) = text.split_once("\r\n\r\n").unwrap();
        for header_name in ["Message-ID", "Date", "From", "MIME-Version", "Subject", "To"] {
            let occurrence_count =
                header_section.split("\r\n").filter(|line| line.starts_with(&format!("{header_name}:"))).count();
            assert_eq!(occurrence_count, 1, "{name} {header_name}");
        }
        assert!(header_section.contains("Date: Tue, 14 Nov 2023 22:13:20 +0000\r\n"), "{header_section}");
        assert!(header_section.contains(&format!("\r\nMessage-ID: <{}@", message.message_key)), "{name}");
    }
}

#[test]
fn mime_parts_are_ordered_text_then_html_then_attachments() {
    let (_, full_mail) = sample_mails().into_iter().find(|(name, _)| *name == "all").unwrap();
    let content_types = |mail: EmailMessage| -> Vec<String> {
        let bytes = build_bytes(&outgoing_email(mail));
        let parsed = MessageParser::default().parse(&bytes).unwrap();
        let content_types = parsed.parts().map(|part| {
            let content_type = part.content_type().unwrap();
            format!("{}/{}", content_type.ctype(), content_type.subtype().unwrap())
        });
        content_types.collect()
    };
    let expected = [
        "multipart/mixed",
        "multipart/alternative",
        "text/plain",
        "multipart/related",
        "text/html",
        "image/png",
        "application/pdf",
        "application/octet-stream",
    ];
    assert_eq!(content_types(full_mail), expected);
    let template_mail = templated_mail();
    assert_eq!(template_mail.text, "December 1, 2026, 1,234.50\n");
    assert_eq!(content_types(template_mail), expected[..7]);
}

fn dkim_config(pem: String) -> DkimConfig {
    DkimConfig { domain: "example.com".to_owned(), selector: "s1".to_owned(), key_file: None, key: Some(pem.into()) }
}

/// Returns a DKIM configuration with a new key, and the DNS record for that key.
pub fn generate_dkim_config() -> (DkimConfig, serde_json::Value) {
    let (private_key, public_key) =
        generate_key_pair(&["genpkey", "-algorithm", "RSA", "-pkeyopt", "rsa_keygen_bits:2048"]);
    (
        dkim_config(private_key),
        serde_json::json!({ "s1._domainkey.example.com": format!("v=DKIM1; k=rsa; p={public_key}") }),
    )
}

/// Returns a signing provider for each kind of key, with its DNS TXT record.
fn signing_providers() -> Vec<(&'static str, SmtpProvider, String)> {
    let signing_provider = |pem: String| {
        SmtpProvider::new(&SmtpConfig { dkim: Some(dkim_config(pem)), ..smtp_config("smtp://127.0.0.1") }).unwrap()
    };
    let (pkcs8_pem, public_key) =
        generate_key_pair(&["genpkey", "-algorithm", "RSA", "-pkeyopt", "rsa_keygen_bits:2048"]);
    let rsa_record = format!("v=DKIM1; k=rsa; p={public_key}");
    let (pkcs1_pem, public_key) = generate_key_pair(&["genrsa", "-traditional", "2048"]);
    assert!(pkcs1_pem.contains("RSA PRIVATE KEY"));
    let pkcs1_record = format!("v=DKIM1; k=rsa; p={public_key}");
    let (ed25519_pem, public_key) = generate_key_pair(&["genpkey", "-algorithm", "ed25519"]);
    // The last 32 octets of an Ed25519 SubjectPublicKeyInfo are the key.
    let public_key_der = STANDARD.decode(public_key).unwrap();
    let ed25519_record =
        format!("v=DKIM1; k=ed25519; p={}", STANDARD.encode(&public_key_der[public_key_der.len() - 32..]));
    vec![
        ("rsa", signing_provider(pkcs8_pem), rsa_record),
        ("pkcs1", signing_provider(pkcs1_pem), pkcs1_record),
        ("ed25519", signing_provider(ed25519_pem), ed25519_record),
    ]
}

#[test]
fn slow_signatures_verify_with_dkimpy() {
    for (_, provider, dns_record) in signing_providers() {
        let folder = tempfile::tempdir().unwrap();
        let mut expectations = Vec::new();
        for (name, mail) in sample_mails() {
            let message = outgoing_with_key(name, mail.clone(), "ann@example.com");
            std::fs::write(folder.path().join(format!("{name}.eml")), provider.build(&message).unwrap().bytes).unwrap();
            expectations.push(expected_fields(name, message.message_key, &mail));
        }
        let dns_records = serde_json::json!({ "s1._domainkey.example.com": dns_record });
        std::fs::write(folder.path().join("dkim.json"), dns_records.to_string()).unwrap();
        check_emails(folder.path(), &expectations, &["--dkim"]);
    }
}

#[test]
fn builds_are_byte_identical_including_the_signature() {
    for (key_kind, provider, _) in signing_providers() {
        for (name, mail) in sample_mails() {
            let message = outgoing_with_key(name, mail, "ann@example.com");
            let first_build = provider.build(&message).unwrap().bytes;
            assert_eq!(first_build, provider.build(&message).unwrap().bytes, "{key_kind} {name}");
            assert!(String::from_utf8_lossy(&first_build).contains("t=1700000000;"));
        }
    }
    let other_message = outgoing_with_key("another intent", plain_email(), "ann@example.com");
    assert_ne!(build_bytes(&outgoing_email(plain_email())), build_bytes(&other_message), "the Message-ID differs");
}

#[test]
fn a_bcc_recipient_does_not_appear_in_the_message() {
    let raw_mail = build_bytes(&outgoing_with_key("one", plain_email(), "secret@example.com"));
    assert!(!String::from_utf8(raw_mail).unwrap().contains("secret"));
}

#[test]
fn build_errors_do_not_reveal_the_invalid_value() {
    let with_attachment = |part: Attachment| EmailMessage { attachments: vec![part], ..plain_email() };
    let with_header =
        |name: &str, value: &str| EmailMessage { headers: vec![(name.into(), value.into())], ..plain_email() };
    for (invalid_mail, expected) in [
        (EmailMessage { to: vec![mailbox("s3cret")], ..plain_email() }, "to: the address must be an email address"),
        (EmailMessage { to: vec![], ..plain_email() }, "no To recipient"),
        (with_header("Bcc", "s3cret@example.com"), "header 0 is set by Belfry: use `bcc`"),
        (with_header("X-A", "s3cret\r\nBcc: x@example.com"), "header 0 must be a single line"),
        (with_attachment(attachment("a", "s3cret", "AA==", None)), "attachment 0: content_type must be"),
        (with_attachment(attachment("a", "a/b", "s3cret!", None)), "attachment 0: base64 is not standard base64"),
        (with_attachment(attachment("a", "a/b", "AA==", Some("s3cret>"))), "attachment 0: cid must have"),
        (with_attachment(attachment("a\r\ns3cret", "a/b", "AA==", None)), "attachment 0: filename must have"),
        (with_attachment(attachment("a", "a/b", &"AAAA".repeat(4_000_000), None)), "exceed 10 MiB in total"),
    ] {
        let Err(error) = smtp_provider().build(&outgoing_email(invalid_mail)) else {
            panic!("the build should have failed with: {expected}")
        };
        assert!(matches!(error, MailBuildError::Invalid(_)));
        let error_text = error.to_string();
        assert!(error_text.contains(expected) && !error_text.contains("s3cret"), "{error_text} / {expected}");
    }
}
