//! Email validation rules. The accept path uses them to reject requests and templates, and the MIME builder relies on
//! them, so nothing is accepted that can never be sent. They are as permissive as SMTP: they reject only input that
//! could break out of its field, and headers that only Belfry or a relay may set.

use super::Attachment;

/// Maximum length of a header name. The name and the longest word of a value must fit a line of 998 octets (RFC 5322,
/// 2.1.1).
const MAX_HEADER_NAME_LEN: usize = 76;
/// Maximum bytes in a header value: enough for a List-Unsubscribe with several addresses.
pub const MAX_HEADER_VALUE_LEN: usize = 2_000;
pub const MAX_HEADERS: usize = 50;
/// Extra headers allowed in an email with an unsubscribe link:
/// List-Unsubscribe and List-Unsubscribe-Post (RFC 8058).
pub const UNSUBSCRIBE_HEADER_COUNT: usize = 2;
/// Maximum number of headers that a provider's settings add to every email.
pub const MAX_PROVIDER_HEADERS: usize = 10;
pub const MAX_RAW_HEADERS: usize = 100;
pub const MAX_ALTERNATIVES: usize = 5;
pub const MAX_ATTACHMENTS: usize = 50;
/// Maximum decoded size of all attachments of one email.
pub const MAX_ATTACHMENT_BYTES: usize = 10 * 1024 * 1024;

/// Returns an error message if the headers or attachments, from template and request together, exceed a limit.
#[must_use]
pub fn limit_error(headers: &[(String, String)], attachments: &[Attachment]) -> Option<String> {
    if headers.len() > MAX_HEADERS {
        return Some(format!("an email can have at most {MAX_HEADERS} custom headers, including the template's"));
    }
    if attachments.len() > MAX_ATTACHMENTS {
        return Some(format!("an email can have at most {MAX_ATTACHMENTS} attachments"));
    }
    let max_mib = MAX_ATTACHMENT_BYTES >> 20;
    let within_limit = attachment_bytes(attachments) <= MAX_ATTACHMENT_BYTES;
    (!within_limit).then(|| format!("attachments must not exceed {max_mib} MiB in total, including the template's"))
}

/// Returns the total decoded size of the attachments. In base64 without line breaks, four characters are three bytes.
#[must_use]
pub fn attachment_bytes(attachments: &[Attachment]) -> usize {
    let decoded_len =
        |base64: &str| base64.len() / 4 * 3 - base64.bytes().rev().take_while(|byte| *byte == b'=').count();
    attachments.iter().map(|attachment| decoded_len(&attachment.base64)).sum()
}
/// Maximum length of an attachment's file name, in characters.
pub const MAX_FILENAME_LEN: usize = 255;
pub const MAX_CONTENT_TYPE_LEN: usize = 255;
pub const MAX_CID_LEN: usize = 128;

/// Headers that callers may not set, each with the field to use instead or the reason.
const RESERVED_HEADERS: [(&str, &str); 26] = [
    ("from", "is set by Belfry: use `from`"),
    ("sender", "is set by Belfry: use `from`"),
    ("to", "is set by Belfry: use `to`"),
    ("cc", "is set by Belfry: use `cc`"),
    ("bcc", "is set by Belfry: use `bcc`"),
    ("reply-to", "is set by Belfry: use `reply_to`"),
    ("subject", "is set by Belfry: use `subject`"),
    ("date", "is set by Belfry to the time the request was accepted, so it is the same on every attempt"),
    ("message-id", "is set by Belfry to a derived value, so it is the same on every attempt"),
    ("mime-version", DERIVED_HEADER_MESSAGE),
    ("content-type", DERIVED_HEADER_MESSAGE),
    ("content-transfer-encoding", DERIVED_HEADER_MESSAGE),
    ("content-disposition", DERIVED_HEADER_MESSAGE),
    ("content-id", DERIVED_HEADER_MESSAGE),
    ("content-length", DERIVED_HEADER_MESSAGE),
    ("content-md5", DERIVED_HEADER_MESSAGE),
    ("dkim-signature", "is set by Belfry when it signs the email"),
    ("domainkey-signature", "is set by Belfry when it signs the email"),
    ("errors-to", "must not be set: bounces go to the envelope sender"),
    ("authentication-results", RELAY_HEADER_MESSAGE),
    ("received", RELAY_HEADER_MESSAGE),
    ("received-spf", RELAY_HEADER_MESSAGE),
    ("return-path", RELAY_HEADER_MESSAGE),
    ("delivered-to", RELAY_HEADER_MESSAGE),
    ("x-original-to", RELAY_HEADER_MESSAGE),
    ("x-envelope-to", RELAY_HEADER_MESSAGE),
];
const DERIVED_HEADER_MESSAGE: &str = "is set by Belfry based on the content";
const RELAY_HEADER_MESSAGE: &str = "must not be set: it is reserved for mail relays";

/// Returns an error message if the header name is malformed or reserved.
#[must_use]
pub fn header_name_error(name: &str) -> Option<&'static str> {
    let is_valid = (1..=MAX_HEADER_NAME_LEN).contains(&name.len())
        && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'-' || byte == b'_');
    if !is_valid {
        return Some("must have a name of 1 to 76 letters, digits, - and _");
    }
    let lowercase_name = name.to_ascii_lowercase();
    if lowercase_name.starts_with("resent-") || lowercase_name.starts_with("arc-") {
        return Some(RELAY_HEADER_MESSAGE);
    }
    RESERVED_HEADERS.iter().find(|(reserved, _)| *reserved == lowercase_name).map(|(_, message)| *message)
}

/// Returns an error message if the header value is invalid.
#[must_use]
pub fn header_value_error(value: &str) -> Option<&'static str> {
    // Some email clients treat U+2028, U+2029 and U+0085 as line breaks.
    let is_forbidden = |c: char| (c.is_control() && c != '\t') || matches!(c, '\u{2028}' | '\u{2029}');
    if value.trim().is_empty() {
        Some("must not be empty; omit the header instead")
    } else if value.len() > MAX_HEADER_VALUE_LEN {
        Some("must be at most 2000 bytes")
    } else if value.contains(is_forbidden) {
        Some("must be a single line without control characters")
    } else {
        None
    }
}

/// Returns an error message if the header is invalid or duplicates one in `earlier_headers`.
#[must_use]
pub fn header_error(name: &str, value: &str, earlier_headers: &[(String, String)]) -> Option<&'static str> {
    let is_duplicate = || earlier_headers.iter().any(|(earlier_name, _)| earlier_name.eq_ignore_ascii_case(name));
    header_name_error(name)
        .or_else(|| header_value_error(value))
        .or_else(|| is_duplicate().then_some("appears more than once (header names are case-insensitive)"))
}

/// Whether an email may have this header more than once. For the headers that may not repeat, receivers reject or
/// ignore a second occurrence.
#[must_use]
pub fn is_repeatable_header(name: &str) -> bool {
    let lowercase_name = name.to_ascii_lowercase();
    !lowercase_name.starts_with("list-")
        && !["in-reply-to", "references", "auto-submitted"].contains(&lowercase_name.as_str())
}

/// Returns an error message if the content type cannot be that of an alternative body.
#[must_use]
pub fn alternative_type_error(content_type: &str) -> Option<&'static str> {
    let normalized = normalize_media_type(content_type).unwrap_or_default().to_ascii_lowercase();
    let mut segments = normalized.split("; ");
    let base_type = segments.next().unwrap_or_default();
    let is_other_charset =
        |parameter: &str| parameter.strip_prefix("charset=").is_some_and(|name| name.trim_matches('"') != "utf-8");
    if !base_type.starts_with("text/") || normalized.contains("; boundary=") {
        Some("must be a text/* media type of at most 255 characters, such as text/calendar; method=REQUEST")
    } else if ["text/plain", "text/html"].contains(&base_type) {
        Some("must not be text/plain or text/html; use `text` and `html`")
    } else if segments.any(is_other_charset) {
        Some("must not have a charset other than utf-8, in which the text is sent")
    } else {
        None
    }
}

/// Whether `text` can be written between the angle brackets of a Content-ID header.
#[must_use]
pub fn is_content_id(text: &str) -> bool {
    (1..=MAX_CID_LEN).contains(&text.len()) && text.bytes().all(|b| b.is_ascii_graphic() && !b"<>\"\\".contains(&b))
}

/// Returns a media type and its parameters in canonical form: `application/pdf; name="a b.pdf"`. `None` if it is
/// invalid (RFC 2045, 5.1).
#[must_use]
pub fn normalize_media_type(text: &str) -> Option<String> {
    let (base_type, mut remaining_parameters) = text.split_at(text.find(';').unwrap_or(text.len()));
    let (top_level_type, subtype) = base_type.trim_matches(WHITESPACE).split_once('/')?;
    if text.chars().count() > MAX_CONTENT_TYPE_LEN || !is_mime_token(top_level_type) || !is_mime_token(subtype) {
        return None;
    }
    let mut normalized = format!("{top_level_type}/{subtype}");
    while let Some(parameter) = remaining_parameters.strip_prefix(';') {
        let parameter = parameter.trim_start_matches(WHITESPACE);
        if parameter.is_empty() {
            break;
        }
        let (name, value) = parameter.split_once('=')?;
        let value_len = parameter_value_len(value)?;
        if !is_mime_token(name) {
            return None;
        }
        normalized += &format!("; {name}={}", &value[..value_len]);
        remaining_parameters = value[value_len..].trim_start_matches(WHITESPACE);
    }
    remaining_parameters.trim_start_matches([';', ' ', '\t']).is_empty().then_some(normalized)
}

const WHITESPACE: [char; 2] = [' ', '\t'];

fn is_mime_token(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|b| b.is_ascii_graphic() && !b"()<>@,;:\\\"/[]?=".contains(&b))
}

/// Returns the length of the token or quoted string at the start of `text`.
fn parameter_value_len(text: &str) -> Option<usize> {
    let Some(quoted) = text.strip_prefix('"') else {
        let length = text.find([';', ' ', '\t']).unwrap_or(text.len());
        return is_mime_token(&text[..length]).then_some(length);
    };
    let mut is_escaped = false;
    for (index, byte) in quoted.bytes().enumerate() {
        match byte {
            b'"' if !is_escaped => return Some(index + 2),
            b' '..=b'~' | b'\t' => is_escaped = byte == b'\\' && !is_escaped,
            _ => return None,
        }
    }
    None
}

/// Validates an attachment's metadata, but not its content. Returns pairs of field and error message.
#[must_use]
pub fn attachment_errors(
    attachment: &Attachment,
    earlier_attachments: &[Attachment],
) -> Vec<(&'static str, &'static str)> {
    let mut errors = Vec::new();
    let is_valid_text =
        |text: &str, max_len| (1..=max_len).contains(&text.chars().count()) && !text.contains(char::is_control);
    if !is_valid_text(&attachment.filename, MAX_FILENAME_LEN) {
        errors.push(("filename", "must have 1 to 255 characters and no control characters"));
    } else if attachment.filename.contains(|character| is_deceptive(character) || "/\\".contains(character))
        || attachment.filename.trim_matches('.').is_empty()
    {
        // Rejects `gpj.exe` displayed as `exe.jpg`, and path traversal.
        errors
            .push(("filename", "must be a plain file name, without a directory or characters that disguise its type"));
    }
    if let Some(message) = content_type_error(&attachment.content_type) {
        errors.push(("content_type", message));
    }
    let Some(cid) = &attachment.cid else { return errors };
    if !is_content_id(cid) {
        errors.push((
            "cid",
            "must have 1 to 128 visible ASCII characters, without angle brackets, quotes or backslashes",
        ));
    } else if earlier_attachments.iter().any(|earlier_attachment| earlier_attachment.cid.as_ref() == Some(cid)) {
        errors.push(("cid", "appears more than once"));
    }
    errors
}

/// Returns an error message if an attachment cannot have this content type.
#[must_use]
pub fn content_type_error(text: &str) -> Option<&'static str> {
    let Some(media_type) = normalize_media_type(text).map(|media_type| media_type.to_ascii_lowercase()) else {
        return Some(
            "must be a media type of at most 255 characters, such as application/pdf or text/plain; charset=utf-8",
        );
    };
    if media_type.starts_with("multipart/") || media_type.contains("; boundary=") {
        Some(
            "must not be multipart/*, whose parts would have to be MIME parts of the email; use \
             application/octet-stream",
        )
    } else if media_type.starts_with("message/") {
        Some("must not be message/*, which cannot be encoded for safe transport; use application/octet-stream")
    } else {
        None
    }
}

/// Whether `text` is a valid local part of an address: a dot-atom of 1 to 64 bytes, with UTF-8 allowed (RFC 6531) and
/// no invisible characters.
#[must_use]
pub fn is_local_part(text: &str) -> bool {
    let is_atom_char = |c: char| {
        c.is_ascii_alphanumeric()
            || "!#$%&'*+-/=?^_`{|}~".contains(c)
            || (!c.is_ascii() && !c.is_control() && !c.is_whitespace() && !is_invisible(c))
    };
    (1..=64).contains(&text.len()) && text.split('.').all(|atom| !atom.is_empty() && atom.chars().all(is_atom_char))
}

/// The error for a list where one mailbox is expected; see [`is_address_list`].
pub const ADDRESS_LIST_MESSAGE: &str =
    "must be one address, not a list; if the text before the comma or semicolon is a name, put the name in quotes";

/// Whether `text` lists several mailboxes, as `a@x.example, Two <b@x.example>` does. Read as one mailbox, the first
/// address would become part of the name. `Lee, Ann <ann@x.example>` and quoted names are not lists.
#[must_use]
pub fn is_address_list(text: &str) -> bool {
    if !text.contains([',', ';']) {
        return false;
    }
    let is_address = |word: &str| {
        word.rsplit_once('@').is_some_and(|(local_part, domain)| {
            // A name such as `Help@Shop` has no host name.
            let is_host = domain.contains('.') || domain.eq_ignore_ascii_case("localhost");
            is_host && is_local_part(local_part) && ascii_domain(domain).is_some()
        })
    };
    let unquoted: String = text.split('"').step_by(2).collect();
    let Some((before_separator, after_separator)) = unquoted.rsplit_once([',', ';']) else { return false };
    let has_address = |part: &str| part.split(|c: char| c.is_whitespace() || "<>(),;:".contains(c)).any(is_address);
    has_address(before_separator) && after_separator.contains('@')
}

/// Returns an address's domain in its punycode wire form, or `None` if it is not a valid host name.
#[must_use]
pub fn ascii_domain(text: &str) -> Option<String> {
    let ascii = idna::domain_to_ascii_strict(text).ok()?;
    let last_label = ascii.rsplit('.').next().unwrap_or_default();
    // A numeric last label makes it an IP address, and a trailing dot is a second spelling of the same name.
    let is_valid = !ascii.is_empty() && !ascii.ends_with('.') && !last_label.bytes().all(|byte| byte.is_ascii_digit());
    is_valid.then_some(ascii)
}

/// Whether a character is invisible and so makes different addresses look the same: Unicode default ignorables, blanks
/// that are not white space, directional marks, and replacement characters. Unassigned code points stay allowed: a
/// later Unicode version may give them a glyph, and a real address must not be rejected for that.
#[must_use]
pub const fn is_invisible(c: char) -> bool {
    is_deceptive(c)
        || matches!(c, '\u{ad}' | '\u{34f}' | '\u{61c}' | '\u{115f}' | '\u{1160}' | '\u{17b4}' | '\u{17b5}'
            | '\u{180b}'..='\u{180f}' | '\u{200b}'..='\u{200f}' | '\u{2060}'..='\u{206f}' | '\u{2800}' | '\u{3164}'
            | '\u{fe00}'..='\u{fe0f}' | '\u{feff}' | '\u{ffa0}' | '\u{fff0}'..='\u{ffff}'
            | '\u{1bca0}'..='\u{1bca3}' | '\u{1d173}'..='\u{1d17a}' | '\u{e0000}'..='\u{e0fff}')
}

/// Whether a character reverses the surrounding text, breaks the line or carries hidden text. No name needs these,
/// whereas many names contain the joiners and variation selectors in [`is_invisible`].
#[must_use]
pub const fn is_deceptive(c: char) -> bool {
    matches!(c, '\u{2028}' | '\u{2029}' | '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}' | '\u{e0000}'..='\u{e007f}')
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn attachment_size_is_the_decoded_size() {
        let attachment = |base64: &str| Attachment {
            filename: "a".into(),
            content_type: "text/plain".into(),
            base64: base64.into(),
            cid: None,
        };
        assert_eq!(attachment_bytes(&["YQ==", "YWI=", "YWJj", "YWJjZA==", ""].map(attachment)), 1 + 2 + 3 + 4);
    }

    #[test]
    fn header_injection_and_reserved_headers_are_rejected() {
        for invalid_input in ["", "X:Y", "X Y", "X\r\nBcc", "X\n", "Xé", "X\0", &"X".repeat(77)] {
            assert!(header_name_error(invalid_input).is_some(), "{invalid_input:?}");
        }
        for reserved_name in
            ["From", "BCC", "message-id", "Resent-To", "DKIM-Signature", "ARC-Seal", "Content-Type", "Errors-To"]
        {
            assert!(header_name_error(reserved_name).is_some(), "{reserved_name}");
        }
        for valid_name in ["X-Order", "List-Unsubscribe", "List-Id", "Auto-Submitted", "X_Legacy", "Content-Language"] {
            assert_eq!(header_name_error(valid_name), None);
        }
        for invalid_input in
            ["a\r\nBcc: x@y", "a\n b", "a\rb", "\0", "a\u{2028}b", "a\u{85}b", "", " ", &"é".repeat(1_001)]
        {
            assert!(header_value_error(invalid_input).is_some(), "{invalid_input:?}");
        }
        assert_eq!(header_value_error("<https://x.example/u/1>, <mailto:u@x.example>"), None);
        let earlier_headers = [("X-A".to_owned(), "1".to_owned())];
        assert!(
            header_error("x-a", "2", &earlier_headers).is_some()
                && header_error("X-B", "2", &earlier_headers).is_none()
        );
    }

    #[test]
    fn media_types_are_normalized() {
        for (text, normalized) in [
            ("application/pdf", "application/pdf"),
            ("text/plain ;charset=utf-8", "text/plain; charset=utf-8"),
            ("text/plain; charset=\"x\" ; a=b;", "text/plain; charset=\"x\"; a=b"),
            ("application/pdf; name=x.pdf", "application/pdf; name=x.pdf"),
            ("a/b; name=\"a; \\\"b\\\".pdf\"", "a/b; name=\"a; \\\"b\\\".pdf\""),
            ("image/svg+xml", "image/svg+xml"),
        ] {
            assert_eq!(normalize_media_type(text).as_deref(), Some(normalized), "{text}");
            assert_eq!(normalize_media_type(normalized).as_deref(), Some(normalized), "{text}");
        }
        let too_long = format!("text/{}", "a".repeat(251));
        for invalid_type in [
            "",
            "pdf",
            "application/",
            "a/b c",
            "a/b; =;",
            "a/b; c",
            "a/b; c=",
            "a/b; c=\"x",
            "a/b; c=x y",
            "a/b; c=\u{7f}",
            "a/b; c=é",
            "a/b\r\nX: y",
            "a/b; c=\"\r\n\"",
            &too_long,
        ] {
            assert_eq!(normalize_media_type(invalid_type), None, "{invalid_type:?}");
        }
    }

    #[test]
    fn invalid_attachment_fields_are_reported() {
        let attachment = |content_type: &str, cid: Option<&str>| Attachment {
            filename: "é".repeat(255),
            content_type: content_type.to_owned(),
            base64: String::new(),
            cid: cid.map(str::to_owned),
        };
        assert_eq!(attachment_errors(&attachment("text/plain", Some(&"a".repeat(128))), &[]), []);
        for invalid_value in ["message/rfc822", "multipart/mixed", "text/plain; boundary=x"] {
            assert_eq!(
                attachment_errors(&attachment(invalid_value, None), &[])[0].0,
                "content_type",
                "{invalid_value}"
            );
        }
        let earlier_attachments = [attachment("text/plain", Some("logo"))];
        for invalid_value in ["logo", "", "a b", &"a".repeat(129)] {
            assert_eq!(
                attachment_errors(&attachment("text/plain", Some(invalid_value)), &earlier_attachments)[0].0,
                "cid",
                "{invalid_value}"
            );
        }
        for name in ["a\n", "\u{202e}gpj.exe", "../../etc/passwd", "..", "c:\\a.txt", ""] {
            let named_attachment = Attachment { filename: name.into(), ..attachment("a/b", None) };
            assert_eq!(attachment_errors(&named_attachment, &[])[0].0, "filename", "{name:?}");
        }
    }

    #[test]
    fn address_lists_are_distinguished_from_names_with_commas() {
        for list in [
            "a@x.example, Two <b@x.example>",
            "a@x.example; Two <b@x.example>",
            "a@x.example,<b@x.example>",
            "a@x.example,b@x.example",
            "One <a@x.example>, Two <b@x.example>",
            "a@x.example (One), Lee, Two <b@x.example>",
            "root@localhost, \"Two\" <b@x.example>",
        ] {
            assert!(is_address_list(list), "{list}");
        }
        for single_address in [
            "Lee, Ann <ann@x.example>",
            "ann@x.example <ann@x.example>",
            "\"a@x.example, Two\" <b@x.example>",
            "Help@Shop, Inc. <help@x.example>",
            "Help @ Shop, Inc. <help@x.example>",
        ] {
            assert!(!is_address_list(single_address), "{single_address}");
        }
    }

    #[test]
    fn local_parts_reject_invisible_characters() {
        for c in
            ['\u{ad}', '\u{61c}', '\u{115f}', '\u{200d}', '\u{202e}', '\u{2028}', '\u{fe0f}', '\u{fffd}', '\u{e0001}']
        {
            assert!(!is_local_part(&format!("a{c}b")), "{c:?}");
        }
        for local_part in ["josé", "用户", "a+b", "o'hara", "\u{378}"] {
            assert!(is_local_part(local_part), "{local_part}");
        }
        assert!(is_deceptive('\u{202e}') && is_deceptive('\u{2028}') && !is_deceptive('\u{200d}'));
    }

    proptest! {
        #[test]
        fn accepted_headers_contain_no_line_breaks(name: String, value: String) {
            prop_assert!(header_name_error(&name).is_some() || !name.contains([':', ' ', '\r', '\n']));
            prop_assert!(header_value_error(&value).is_some() || !value.contains(['\r', '\n', '\0']));
        }

        #[test]
        fn a_media_type_is_one_line(text in "[a-z/;= \"\\\\\r\n]{0,40}") {
            prop_assert!(normalize_media_type(&text).is_none_or(|normalized| !normalized.contains(char::is_control)));
        }
    }
}
