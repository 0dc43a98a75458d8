//! Converts MIME parts into the form that notification requests use.

use std::borrow::Cow;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use belfry_core::message::mail;
use belfry_request::address;
use mail_parser::decoders::base64::base64_decode;
use mail_parser::decoders::quoted_printable::quoted_printable_decode;
use mail_parser::{Encoding, Message, MessageParser, MessagePart, MimeHeaders as _};
use serde_json::{Value, json};

use super::mime_size;

/// Maximum number of Content-Type headers. Each nested message needs one, so this also bounds the recursion depth when
/// the parsed message is dropped.
const MAX_CONTENT_TYPES: usize = 500;
pub(super) const DEFAULT_CONTENT_TYPE: &str = "application/octet-stream";

/// Parses a MIME message. Returns `None` if it has no header, or too many parts or headers.
pub(super) fn parse(raw: &[u8]) -> Option<Message<'_>> {
    let header_name = b"content-type";
    let content_type_headers = raw
        .windows(header_name.len())
        .filter(|window| window[0] | 0x20 == b'c' && window.eq_ignore_ascii_case(header_name));
    // Catch panics: with debug assertions, the parser panics on a part that is truncated within its headers.
    (content_type_headers.count() <= MAX_CONTENT_TYPES && mime_size::is_within_limits(raw))
        .then(|| std::panic::catch_unwind(|| MessageParser::default().parse(raw)).ok()?)?
}

/// Returns a part's original bytes. The parser converts text to UTF-8, which must not happen to a file.
pub(super) fn original_bytes<'a>(raw: &'a [u8], part: &'a MessagePart<'_>) -> Option<Cow<'a, [u8]>> {
    if part.is_binary() {
        return Some(part.contents().into());
    }
    let encoded = raw.get(part.offset_body as usize..part.offset_end as usize)?;
    match part.encoding {
        Encoding::None => Some(encoded.into()),
        Encoding::Base64 => base64_decode(encoded).map(Cow::from),
        Encoding::QuotedPrintable => quoted_printable_decode(encoded).map(Cow::from),
    }
}

/// Converts a part into a request attachment. The part's number is used to name a part without a filename; `html` is
/// the body that may reference it inline. The result is part of the message's fingerprint, so it must never change.
pub(super) fn to_attachment(raw: &[u8], part: &MessagePart<'_>, part_number: usize, html: &str) -> Option<Value> {
    let (media_type, extension) = match part.content_type() {
        Some(content_type) if content_type.ctype() == "message" => (None, ".eml"),
        Some(content_type) => {
            let parameter = |name| Some(format!("; {name}={}", content_type.attribute(name)?));
            let parameters: String = ["charset", "method"].into_iter().filter_map(parameter).collect();
            let full_type =
                format!("{}/{}{parameters}", content_type.ctype(), content_type.subtype().unwrap_or_default());
            (
                mail::normalize_media_type(&full_type),
                if content_type.subtype() == Some("calendar") { ".ics" } else { "" },
            )
        }
        None => (None, ""),
    };
    let name = part.attachment_name().and_then(base_name);
    let mut attachment = json!({
        "filename": name.map_or_else(|| format!("part-{part_number}{extension}"), str::to_owned),
        "content_type": media_type.as_deref().unwrap_or(DEFAULT_CONTENT_TYPE),
        "base64": STANDARD.encode(original_bytes(raw, part)?),
    });
    // Keep the content id only if it is referenced: some programs give every part an id, and a new one each time.
    if let Some(cid) = part.content_id().filter(|cid| html.contains(&format!("cid:{cid}"))) {
        attachment["cid"] = cid.into();
    }
    Some(attachment)
}

/// Returns a file name without its directory, unless nothing remains.
pub(super) fn base_name(path: &str) -> Option<&str> {
    path.rsplit(['/', '\\']).next().filter(|filename| !filename.is_empty())
}

/// Formats an address with its display name if the result is valid, else without, so that no email is rejected because
/// of a name.
pub(super) fn format_mailbox(name: Option<&str>, email: &str) -> String {
    let with_name = name.map(|name| {
        let name = super::to_single_line(name).replace(['"', '\\', '<', '>'], "");
        let unquoted = format!("{name} <{email}>");
        if mail::is_address_list(&unquoted) { format!("\"{name}\" <{email}>") } else { unquoted }
    });
    with_name.filter(|mailbox| address::parse_mailbox(mailbox).is_ok()).unwrap_or_else(|| email.to_owned())
}
