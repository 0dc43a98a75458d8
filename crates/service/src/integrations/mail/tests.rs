//! Tests the conversion of received emails into messages.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use belfry_core::policy::integrations::SmtpRules;
use serde_json::json;

use super::parse_email;
use crate::integrations::{IntegrationMessage, content_hashes_json};

/// `(charset name, encoded bytes, expected decoded text)`. The bytes were encoded with Python's codecs.
const CHARSET_CASES: &[(&str, &[u8], &str)] = &[
    ("iso-2022-jp", b"\x1b$B$*CN$i$;\x1b(B", "お知らせ"),
    ("iso-2022-jp", b"\x1b$B$*\x1b(B\x1b$BCN\x1b(B", "お知"),
    ("iso-2022-jp", b"\x1b(I1\x1b(B", "ｱ"),
    ("Shift_JIS", b"\x82\xa8\x92m\x82\xe7\x82\xb9", "お知らせ"),
    ("windows-31j", b"\x90\xbf\x8b\x81\x8f\x91\x87@", "請求書①"),
    ("EUC-JP", b"\xa4\xaa\xc3\xce\xa4\xe9\xa4\xbb", "お知らせ"),
    ("GB2312", b"\xb7\xa2\xc6\xb1\xd2\xd1\xbc\xc4\xb3\xf6", "发票已寄出"),
    ("gb18030", b"\xb7\xa2\xc6\xb1\xa2\xe3", "发票€"),
    ("Big5", b"\xb1b\xb3\xe6\xb3q\xaa\xbe", "帳單通知"),
    ("EUC-KR", b"\xb9\xe8\xbc\xdb \xbe\xc8\xb3\xbb", "배송 안내"),
    ("ks_c_5601-1987", b"\xb9\xe8\xbc\xdb \xbe\xc8\xb3\xbb", "배송 안내"),
    ("windows-874", b"\xca\xc7\xd1\xca\xb4\xd5", "สวัสดี"),
    ("KOI8-R", b"\xf3\xde\xa3\xd4", "Счёт"),
    ("iso-8859-1", b"Gr\xfc\xdfe", "Grüße"),
    ("cp850", b"Gr\x81\xe1e", "Grüße"),
    ("utf-16", b"\xff\xfeG\x00r\x00\xfc\x00\xdf\x00e\x00", "Grüße"),
    ("windows-1250", b"Dvo\xf8\xe1k", "Dvořák"),
    ("us-ascii", b"Gr\xc3\xbc\xc3\x9fe", "Grüße"),
    ("ANSI_X3.4-1968", b"Gr\xc3\xbc\xc3\x9fe", "Grüße"),
    ("unknown-8bit", b"Gr\xc3\xbc\xc3\x9fe", "Grüße"),
];
const INVITATION_PARTS: [(&str, &str); 4] = [
    ("text/plain", "Join"),
    ("text/x-amp-html", "<html amp4email>"),
    ("text/html", "<p>Join"),
    ("text/calendar; method=REQUEST", "BEGIN:VCALENDAR\r\nEND:VCALENDAR"),
];

fn try_parse(raw: &[u8], rules: &SmtpRules) -> Result<IntegrationMessage, &'static str> {
    parse_email(raw, &["ann@example.com".into()], rules, "key".into())
}

fn parse(raw: impl AsRef<[u8]>) -> IntegrationMessage {
    try_parse(raw.as_ref(), &SmtpRules::default()).unwrap()
}

fn multipart(subtype: &str, parts: &[(&str, &str)]) -> String {
    let parts: String =
        parts.iter().map(|(kind, text)| format!("--b\r\nContent-Type: {kind}\r\n\r\n{text}\r\n")).collect();
    format!("Subject: s\r\nContent-Type: multipart/{subtype}; boundary=b\r\n\r\n{parts}--b--\r\n")
}

fn email_with_image(html: &str, id: &str) -> String {
    multipart("related", &[("text/html", html), (&format!("image/png\r\nContent-ID: <{id}>"), "PNG")])
}

#[test]
fn common_charsets_are_decoded_in_text_subject_names_and_filenames() {
    for (label, bytes, text) in CHARSET_CASES {
        let (base64, escaped) = (
            STANDARD.encode(bytes),
            percent_encoding::percent_encode(bytes, percent_encoding::NON_ALPHANUMERIC).to_string(),
        );
        let word = format!("=?{label}?B?{base64}?=");
        let parts = multipart(
            "mixed",
            &[
                (&format!("text/plain; charset={label}\r\nContent-Transfer-Encoding: base64"), &base64),
                (
                    &format!("text/plain; charset={label}\r\nContent-Transfer-Encoding: quoted-printable"),
                    &escaped.replace('%', "="),
                ),
                (&format!("application/pdf; name=\"{word}\""), "1"),
                (&format!("application/pdf\r\nContent-Disposition: attachment; filename*={label}''{escaped}"), "2"),
            ],
        );
        let headers = format!("Subject: {word}\r\nFrom: {word} <a@example.com>\r\nTo: {word} <ann@example.com>\r\n");
        let message = parse(parts.replacen("Subject: s\r\n", &headers, 1));
        let content = &message.content;
        assert_eq!(content["text"], format!("{text}\n{text}"), "{label}");
        assert_eq!(content["from"], format!("{text} <a@example.com>"), "{label}");
        assert_eq!(message.to[0].name.as_deref(), Some(*text), "{label}");
        for field in
            [&content["subject"], &content["attachments"][0]["filename"], &content["attachments"][1]["filename"]]
        {
            assert_eq!(field, text, "{label}");
        }
    }
}

#[test]
fn subjects_that_are_split_or_not_encoded_are_decoded() {
    let cases: [(&[u8], &str); 5] = [
        (b"=?gb2312?Q?=B7=A2=C6?=\r\n =?gb2312?Q?=B1?= 42", "发票 42"),
        (b"=?utf-8?Q?caf=C3?= =?utf-8?Q?=A9?=", "café"),
        (b"=?iso-2022-jp?Q?=1B$B$*=1B(B?= =?iso-2022-jp?Q?=1B$BCN=1B(B?=", "お知"),
        ("发票".as_bytes(), "发票"),
        (b"1 =? 2", "1 =? 2"),
    ];
    for (subject, expected) in cases {
        let raw = [&b"Subject: "[..], subject, &b"\r\nContent-Type: text/plain; charset=gb2312\r\n\r\nx"[..]].concat();
        assert_eq!(parse(raw).content["subject"], expected);
    }
}

#[test]
fn rfc2231_filename_continuations_are_joined_before_decoding() {
    let file = "application/pdf\r\nContent-Disposition: attachment;\r\n filename*0*=gb2312'zh'%B7%A2%C6;\r\n \
                filename*1*=%B1; filename*2=\".pdf\"";
    let message = parse(multipart("mixed", &[("text/plain", "t"), (file, "1")]));
    assert_eq!(message.content["attachments"][0]["filename"], "发票.pdf");
}

#[test]
fn text_that_cannot_be_decoded_is_never_sent() {
    for email in [
        &b"Content-Type: text/plain; charset=shift_jis\r\n\r\n\x82"[..],
        b"Content-Type: text/plain; charset=iso-2022-kr\r\n\r\n\x1b$)C\x0e>H\x0f",
        b"Content-Type: text/plain; charset=us-ascii\r\n\r\nDvo\xf8\xe1k",
        b"Subject: s\r\n\r\nDvo\xf8\xe1k",
        b"Subject: s\r\n\r\n\x1b$BCN\x1b(B",
        b"Subject: Dvo\xf8\xe1k\r\n\r\nt",
        b"Subject: =?iso-2022-jp-2?Q?=1B$B$*=1B(B?=\r\n\r\nt",
    ] {
        let result = try_parse(email, &SmtpRules::default());
        assert!(result.is_err_and(|reason| reason.contains("character set")), "{}", email.escape_ascii());
    }
    for name in [&b"Dvo\xf8\xe1k"[..], b"=?iso-2022-jp-2?Q?=1B$B$*=1B=28B?="] {
        let message =
            parse([b"From: ", name, b" <a@example.com>\r\nTo: ", name, b" <ann@example.com>\r\n\r\nt"].concat());
        assert_eq!((&message.content["from"], &message.to[0].name), (&"a@example.com".into(), &None));
    }
}

#[test]
fn an_email_that_may_lack_content_is_rejected() {
    let whole = multipart("mixed", &[("text/plain", "t"), ("image/png\r\nContent-Transfer-Encoding: base64", "UE5H")]);
    assert_eq!(parse(&whole).content["attachments"][0]["base64"], "UE5H");
    for email in [whole.replace("--b--\r\n", ""), whole.replace("UE5H", "UE*H")] {
        let result = try_parse(email.as_bytes(), &SmtpRules::default());
        assert!(result.is_err_and(|reason| reason.contains("closing boundary")), "{email}");
    }
    assert_eq!(parse("Subject: only\r\n").content["subject"], "only");
}

/// The key is stored, so a Message-ID that was read differently would send a retry twice.
#[test]
fn the_key_of_a_malformed_message_id_is_stable() {
    for (id, key) in [
        ("<a@b> (c)", "a@b"),
        ("a@b c", "a@b c"),
        ("\r\n < a\r\n @b >", "a @b"),
        ("<<a@b>>", "a@b"),
        ("<a@b> <c@d>", "c@d"),
    ] {
        assert_eq!(parse(format!("Message-ID: {id}\r\n\r\nt")).key, format!("smtp {key}"));
    }
}

#[test]
fn different_multi_byte_texts_have_different_fingerprints() {
    let fingerprint =
        |text: &[u8]| parse([&b"Content-Type: text/plain; charset=gbk\r\n\r\n"[..], text].concat()).fingerprint_json;
    assert_ne!(fingerprint(b"\xb7\xa2"), fingerprint(b"\xb7\xa3"));
}

/// Each expected value is the content that release 0.1.0 parsed from the email and fingerprinted.
#[test]
fn fingerprints_match_those_that_are_already_stored() {
    let file = |name: &str, content_type: &str, text: &str| {
        let base64 = STANDARD.encode(text);
        json!({"filename": name, "content_type": content_type, "base64": base64})
    };
    let image_html = "<img src=\"cid:a%40b\">";
    for (raw, stored_content) in [
        (
            "Content-Type: text/plain; charset=utf-8\r\nX-A: 1\r\nX-A: 2\r\n\r\né\r\n".to_owned(),
            json!({"subject": "(no subject)", "text": "é\n", "attachments": []}),
        ),
        (
            email_with_image(image_html, "a@b"),
            json!({"subject": "s", "html": image_html, "attachments": [file("part-1", "image/png", "PNG")]}),
        ),
        (
            multipart("alternative", &INVITATION_PARTS),
            json!({"subject": "s", "text": "Join", "html": "<p>Join", "attachments": [
                file("part-1", INVITATION_PARTS[1].0, INVITATION_PARTS[1].1),
                file("part-2.ics", INVITATION_PARTS[3].0, INVITATION_PARTS[3].1),
            ]}),
        ),
    ] {
        assert_eq!(parse(&raw).fingerprint_json, content_hashes_json(stored_content.as_object().unwrap()), "{raw}");
    }
}

#[test]
fn inline_image_keeps_a_valid_content_id() {
    for (html, id) in [
        ("<img src=\"cid:a/b$1.png\">", "a/b$1.png"),
        ("<img src='cid:a%40b'>", "a@b"),
        ("<img src=CID:a%2Fb>", "a/b"),
        ("<img src=\"cid:a&amp;b\">", "a&b"),
        ("<img src=\"cid:a%20b\">", "a%20b"),
        ("<td style=\"background: url(&quot;cid:a%40b&quot;)\">", "a@b"),
    ] {
        let content = parse(email_with_image(html, id)).content;
        assert_eq!([&content["html"], &content["attachments"][0]["cid"]], [html, id]);
    }
    assert_eq!(parse(email_with_image("<p>No image", "a@b")).content["attachments"][0].get("cid"), None);
}

#[test]
fn invalid_content_id_is_replaced_in_the_part_and_the_html() {
    let long_id = "a".repeat(200);
    for (url, id) in
        [("my logo", "my logo"), ("my%20logo", "my logo"), ("l%C3%B6go", "lögo"), (long_id.as_str(), long_id.as_str())]
    {
        let content = parse(email_with_image(&format!("<img src=\"cid:{url}\"><img src='cid:{url}'>"), id)).content;
        let cid = content["attachments"][0]["cid"].as_str().unwrap();
        assert!(belfry_core::message::mail::is_content_id(cid), "{cid}");
        assert_eq!(content["html"], format!("<img src=\"cid:{cid}\"><img src='cid:{cid}'>"));
    }
}

#[test]
fn calendar_and_amp_parts_stay_alternatives_unless_they_are_files() {
    let content = parse(multipart("alternative", &INVITATION_PARTS)).content;
    let calendar = json!({"content_type": INVITATION_PARTS[3].0, "text": "BEGIN:VCALENDAR\nEND:VCALENDAR"});
    assert_eq!(
        content["alternatives"],
        json!([{"content_type": INVITATION_PARTS[1].0, "text": INVITATION_PARTS[1].1}, calendar])
    );
    assert_eq!(content["attachments"], json!([]));
    let calendar_only_content =
        parse(format!("Content-Type: {}\r\n\r\n{}", INVITATION_PARTS[3].0, INVITATION_PARTS[3].1)).content;
    assert_eq!(calendar_only_content["alternatives"], json!([calendar]));
    let attached_content = parse(multipart("mixed", &[INVITATION_PARTS[0], INVITATION_PARTS[3]])).content;
    assert_eq!(
        (attached_content.get("alternatives"), &attached_content["attachments"][0]["filename"]),
        (None, &json!("part-1.ics"))
    );
}

const REPEATED_AND_ENCODED_HEADERS: &str = "X-Tag: a\r\nList-ID: =?UTF-8?Q?Caf=C3=A9?=\r\n <cafe.example>\r\nx-tag: b\r\n\
                       In-Reply-To: <1@x>\r\nIn-Reply-To: <2@x>\r\n";

#[test]
fn encoded_and_repeated_headers_are_forwarded_verbatim() {
    let content = parse(format!("{REPEATED_AND_ENCODED_HEADERS}\r\nt")).content;
    assert_eq!(content["headers"], json!({"X-Tag": "a", "In-Reply-To": "<1@x>"}));
    assert_eq!(
        content["raw_headers"],
        json!([{"name": "List-ID", "value": "=?UTF-8?Q?Caf=C3=A9?= <cafe.example>"}, {"name": "x-tag", "value": "b"}])
    );
}

#[test]
fn quoted_display_name_containing_a_comma_is_not_split() {
    let from = "\"a@x.example, Two\" <b@x.example>";
    assert_eq!(parse(format!("From: {from}\r\n\r\nt")).content["from"], from);
}

fn parse_as_relay(headers: &str) -> IntegrationMessage {
    let rules = SmtpRules { keep_headers: true, ..SmtpRules::default() };
    try_parse(format!("{headers}\r\n\r\nt").as_bytes(), &rules).unwrap()
}

#[test]
fn a_relay_keeps_the_visible_addresses_and_the_message_id_but_not_bcc() {
    let headers = "To: Ann <ann@example.com>, root\r\nCc: Team: =?utf-8?q?B=C3=B6?= <bo@example.com>;\r\n\
        Bcc: cy@example.com\r\nSender: app@example.com\r\nMessage-ID: <1.x@shop>";
    let message = parse_as_relay(headers);
    assert_eq!(
        json!(message.relayed),
        json!({
            "to": [{"name": "Ann", "email": "ann@example.com"}],
            "cc": [{"name": "Bö", "email": "bo@example.com"}],
            "original": {"sender": {"email": "app@example.com"}, "message_id": "<1.x@shop>"},
        })
    );
    let rebuilt = parse(format!("{headers}\r\n\r\nt"));
    assert_eq!((rebuilt.relayed, rebuilt.key, rebuilt.fingerprint_json), (None, message.key, message.fingerprint_json));
    for id in ["<no-domain>", "<a b@shop>", "<é@shop>"] {
        assert_eq!(parse_as_relay(&format!("Message-ID: {id}")).relayed.unwrap().original.message_id, None, "{id}");
    }
}

#[test]
fn an_address_that_needs_smtputf8_does_not_burden_the_other_copies() {
    let headers = parse_as_relay("To: ann@example.com, josé@example.com").relayed.unwrap();
    let shown_count = |recipient| super::relayed_headers::for_recipient(&headers, recipient).to.len();
    assert_eq!([shown_count("ann@example.com"), shown_count("josé@example.com")], [1, 2]);
}

#[test]
fn no_header_passes_on_a_blind_recipient() {
    let names = ["X-Bcc", "X-Rcpt-To", "X-MS-Exchange-Organization-BCC", "X-Envelope-To", "Resent-Bcc"];
    let headers = names.map(|name| format!("{name}: cy@example.com\r\n")).concat();
    let message = parse_as_relay(&format!("{headers}Sensitivity: Private"));
    assert_eq!(message.content["headers"], json!({"Sensitivity": "Private"}));
}

#[test]
fn a_long_thread_keeps_its_references() {
    let ids: Vec<String> = (0..200).map(|number| format!("<{number:016}@shop.example>")).collect();
    let message = parse_as_relay(&format!("References: {}\r\nThread-Index: AQHb", ids.join("\r\n ")));
    assert_eq!(message.relayed.unwrap().original.references, Some(ids.join(" ")));
    // Without `keep_headers`, the first id and the latest 61 fit a custom header.
    let shortened = format!("{} {}", ids[0], ids[139..].join(" "));
    assert_eq!(message.content["headers"], json!({"References": shortened, "Thread-Index": "AQHb"}));
}

#[test]
fn a_slash_in_a_file_name_is_replaced_unless_the_name_is_a_path() {
    for (name, expected, fingerprinted) in [
        ("r%C3%A4kning%201%2F2.pdf", "räkning 1_2.pdf", "2.pdf"),
        ("%2Ftmp%2Fa.pdf", "a.pdf", "a.pdf"),
        ("..%2F..%2Fa.pdf", "a.pdf", "a.pdf"),
        ("C%3A%5Cdocs%5Ca.pdf", "a.pdf", "a.pdf"),
    ] {
        let email_with = |name: &str| {
            let file = format!("application/pdf\r\nContent-Disposition: attachment; filename*=utf-8''{name}");
            parse(multipart("mixed", &[("text/plain", "t"), (&file, "1")]))
        };
        let message = email_with(name);
        assert_eq!(message.content["attachments"][0]["filename"], expected);
        assert_eq!(message.fingerprint_json, email_with(fingerprinted).fingerprint_json, "as earlier releases had it");
    }
}
