//! Header injection: no caller-supplied field can add, end or change a header, a MIME part or an SMTP command.

use std::sync::LazyLock;

use belfry_core::message::mail::header_name_error;
use belfry_core::message::{Address, Attachment, EmailMessage, Mailbox};
use belfry_email::smtp::SmtpProvider;
use belfry_test_support::size::sized;
use proptest::prelude::*;

use crate::{outgoing_with_key, plain_email, smtp_config};

/// Created once, because loading the system certificates takes longer than a test case.
static PROVIDER: LazyLock<SmtpProvider> =
    LazyLock::new(|| SmtpProvider::new(&smtp_config("smtp://127.0.0.1")).unwrap());

/// Generates text with a bias towards sequences that break headers.
fn hostile_text() -> impl Strategy<Value = String> {
    let piece = prop_oneof![
        4 => "[a-z]{1,8}",
        2 => Just("\r\n".to_owned()),
        1 => Just("\n".to_owned()),
        1 => Just("\r".to_owned()),
        1 => Just("\0".to_owned()),
        1 => Just("\r\n\r\n".to_owned()),
        1 => Just("\r\n.\r\n".to_owned()),
        2 => Just("\r\nX-Injected: yes".to_owned()),
        1 => Just("\u{2028}X-Injected: yes\u{85}".to_owned()),
        1 => prop::sample::select(vec!["\"", "\\", "<", ">", ",", ";", ":", "=?utf-8?b?", "?=", "(", ")", " ", "\t", "%0d%0a"])
            .prop_map(str::to_owned),
        1 => any::<char>().prop_map(String::from),
        1 => "é{1,60}",
        1 => Just("x".repeat(1100)),
    ];
    prop::collection::vec(piece, 0..8).prop_map(|pieces| pieces.concat())
}

/// Generates either a valid value or hostile text, so that enough emails get built to exercise the other fields.
fn valid_or_hostile(valid: &'static str) -> impl Strategy<Value = String> {
    prop_oneof![2 => Just(valid.to_owned()), 1 => hostile_text(), 1 => hostile_text().prop_map(move |text| format!("{valid}{text}"))]
}

fn mailbox_strategy(
    name: impl Strategy<Value = String>,
    email: impl Strategy<Value = String>,
) -> impl Strategy<Value = Mailbox> {
    (prop::option::of(name), email).prop_map(|(name, email)| Mailbox { name, email: Address(email) })
}

/// Prints the whole message when a property fails; the `Debug` output of `EmailMessage` is redacted.
struct HostileMail(EmailMessage);

impl std::fmt::Debug for HostileMail {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.write_str(&serde_json::to_string(&self.0).unwrap())
    }
}

fn hostile_mail_strategy() -> impl Strategy<Value = HostileMail> {
    let address = || valid_or_hostile("ann@example.com");
    let attachment = (
        valid_or_hostile("a.pdf"),
        valid_or_hostile("application/pdf"),
        valid_or_hostile("AAECAw=="),
        prop::option::of(valid_or_hostile("logo")),
    )
        .prop_map(|(filename, content_type, base64, cid)| Attachment { filename, content_type, base64, cid });
    let address_fields = (
        prop::option::of(mailbox_strategy(hostile_text(), address())),
        prop::collection::vec(mailbox_strategy(hostile_text(), address()), 0..2),
        prop::collection::vec(mailbox_strategy(hostile_text(), address()), 1..3),
        prop::collection::vec(mailbox_strategy(hostile_text(), address()), 0..2),
    );
    let headers = prop::collection::vec(
        (valid_or_hostile("List-Unsubscribe"), valid_or_hostile("<https://n.example.com/u/x>")),
        0..2,
    );
    let content =
        (hostile_text(), hostile_text(), prop::option::of(hostile_text()), prop::collection::vec(attachment, 0..2));
    (address_fields, headers, content).prop_map(
        |((from, reply_to, to, cc), headers, (subject, text, html, attachments))| {
            HostileMail(EmailMessage {
                from,
                reply_to,
                to,
                cc,
                subject,
                text,
                html,
                headers,
                attachments,
                ..plain_email()
            })
        },
    )
}

/// Returns the header names of a header section, or the reason why the section is malformed.
fn header_names(header_section: &str) -> Result<Vec<String>, String> {
    let mut names: Vec<String> = Vec::new();
    for line in header_section.split("\r\n") {
        if line.contains(['\r', '\n', '\0']) {
            return Err(format!("a control character in {line:?}"));
        }
        if line.len() > 998 {
            return Err(format!("{} octets", line.len()));
        }
        if line.starts_with([' ', '\t']) {
            if line.trim().is_empty() || names.is_empty() {
                return Err("an empty folded line".into());
            }
            continue;
        }
        let (name, _) = line.split_once(':').ok_or_else(|| format!("not a header: {line:?}"))?;
        names.push(name.to_ascii_lowercase());
    }
    Ok(names)
}

/// Returns every header section of the email and its parts, split at the boundaries that Belfry generates.
fn header_sections(raw_mail: &str, message_key: &str) -> Vec<String> {
    let boundary_prefix = format!("--=_{message_key}_");
    let mut sections = vec![raw_mail.split("\r\n\r\n").next().unwrap_or_default().to_owned()];
    for part in raw_mail.split(&boundary_prefix).skip(1) {
        let after_boundary = &part[1..];
        if !after_boundary.starts_with("--") {
            let after_boundary = after_boundary.strip_prefix("\r\n").unwrap_or(after_boundary);
            sections.push(after_boundary.split("\r\n\r\n").next().unwrap_or_default().to_owned());
        }
    }
    sections
}

const BUILT_IN_HEADERS: [&str; 10] = [
    "from",
    "to",
    "cc",
    "reply-to",
    "subject",
    "date",
    "message-id",
    "mime-version",
    "content-type",
    "content-transfer-encoding",
];

proptest! {
    // About one generated email in twenty can be built, and only those count as cases.
    #![proptest_config(ProptestConfig { cases: sized(50, 250), max_global_rejects: 20_000, ..ProptestConfig::default() })]

    #[test]
    fn no_value_escapes_its_field(
        HostileMail(mail) in hostile_mail_strategy(),
        address in valid_or_hostile("ann@example.com"),
    ) {
        let message = outgoing_with_key("hostile", mail.clone(), &address);
        let Ok(built_mail) = PROVIDER.build(&message) else { return Err(TestCaseError::reject("the email is refused")) };
        let key = message.message_key.to_string();
        let raw_mail = String::from_utf8(built_mail.bytes).expect("UTF-8");
        let header_blocks = header_sections(&raw_mail, &key);
        let mut names = header_names(&header_blocks[0]).map_err(TestCaseError::fail)?;
        for (name, _) in &mail.headers {
            let index = names.iter().position(|written_name| written_name.eq_ignore_ascii_case(name));
            names.remove(index.expect("a header that passed validation is written"));
            prop_assert!(header_name_error(name).is_none());
        }
        let mut unique_names = names.clone();
        unique_names.sort_unstable();
        unique_names.dedup();
        prop_assert_eq!(unique_names.len(), names.len(), "duplicate header: {:?}", names);
        for name in &names {
            prop_assert!(BUILT_IN_HEADERS.contains(&name.as_str()), "{}", name);
        }
        for part in &header_blocks[1..] {
            let is_multipart_container = part.starts_with("content-type: multipart");
            for name in header_names(part).map_err(TestCaseError::fail)? {
                let allowed_part_headers = ["content-type", "content-transfer-encoding", "content-disposition", "content-id"];
                prop_assert!(allowed_part_headers.contains(&name.as_str()) || is_multipart_container, "{}", name);
            }
        }
        let attachment_count = mail.attachments.len();
        let has_inline_image = mail.html.is_some() && mail.attachments.iter().any(|attachment| attachment.cid.is_some());
        let has_attachment = mail.attachments.iter().any(|attachment| attachment.cid.is_none() || mail.html.is_none());
        let container_count = usize::from(mail.html.is_some()) + usize::from(has_inline_image) + usize::from(has_attachment);
        let leaf_count = 1 + usize::from(mail.html.is_some()) + attachment_count;
        if container_count > 0 {
            prop_assert_eq!(header_blocks.len() - 1, leaf_count + container_count - 1, "parts");
        }
        for address in [built_mail.from.as_str(), built_mail.to.as_str()] {
            prop_assert!(!address.contains(['\r', '\n', '\0', ' ', '<', '>']), "{:?}", address);
        }
        prop_assert!(!raw_mail.replace("\r\n", "").contains(['\r', '\n']), "bare CR or LF");
        prop_assert!(raw_mail.split("\r\n").all(|line| line.len() <= 998));
    }
}

/// Tries the simplest injection on each field in turn, so that a failure names the field.
#[test]
fn each_field_resists_header_injection() {
    const ATTACK: &str = "x\r\nX-Injected: yes\r\n\r\nbody";
    let injection_text = || ATTACK.to_owned();
    let mailbox = |name: Option<String>, email: String| Mailbox { name, email: Address(email) };
    let ann_address = || "ann@example.com".to_owned();
    let attachment = |filename: String, content_type: String, cid: Option<String>| Attachment {
        filename,
        content_type,
        base64: "AA==".to_owned(),
        cid,
    };
    let (pdf_filename, pdf_type) = (|| "a.pdf".to_owned(), || "application/pdf".to_owned());
    let mails_by_field = [
        ("subject", EmailMessage { subject: injection_text(), ..plain_email() }),
        ("from name", EmailMessage { from: Some(mailbox(Some(injection_text()), ann_address())), ..plain_email() }),
        ("from", EmailMessage { from: Some(mailbox(None, injection_text())), ..plain_email() }),
        (
            "reply_to name",
            EmailMessage { reply_to: vec![mailbox(Some(injection_text()), ann_address())], ..plain_email() },
        ),
        (
            "reply_to",
            EmailMessage { reply_to: vec![mailbox(None, format!("ann@example.com{ATTACK}"))], ..plain_email() },
        ),
        ("to name", EmailMessage { to: vec![mailbox(Some(injection_text()), ann_address())], ..plain_email() }),
        ("cc name", EmailMessage { cc: vec![mailbox(Some(injection_text()), ann_address())], ..plain_email() }),
        ("header name", EmailMessage { headers: vec![(injection_text(), "x".into())], ..plain_email() }),
        (
            "header value",
            EmailMessage { headers: vec![("List-Unsubscribe".into(), injection_text())], ..plain_email() },
        ),
        (
            "filename",
            EmailMessage { attachments: vec![attachment(injection_text(), pdf_type(), None)], ..plain_email() },
        ),
        (
            "content type",
            EmailMessage { attachments: vec![attachment(pdf_filename(), injection_text(), None)], ..plain_email() },
        ),
        (
            "cid",
            EmailMessage {
                attachments: vec![attachment(pdf_filename(), pdf_type(), Some(injection_text()))],
                ..plain_email()
            },
        ),
    ];
    let mut built_fields = Vec::new();
    for (field, mail) in mails_by_field {
        if let Ok(built_mail) = PROVIDER.build(&outgoing_with_key(field, mail, "ann@example.com")) {
            let text = String::from_utf8(built_mail.bytes).unwrap();
            let is_injected = text.split("\r\n").any(|line| line.to_ascii_lowercase().starts_with("x-injected"));
            assert!(!is_injected, "{field}: {text}");
            built_fields.push(field);
        }
    }
    assert!(built_fields.contains(&"subject"), "a subject is sanitised, not refused: {built_fields:?}");
}
