//! Converts MIME parts into the form that notification requests use.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use belfry_core::message::mail;
use belfry_request::address;
use mail_parser::{DecodeProblems, Encoding, Message, MessageParser, MessagePart, PartFlags};
use serde_json::{Value, json};

/// Maximum number of parts, including the message itself and those of attached messages.
const MAX_PARTS: usize = 1_001;
pub(super) const DEFAULT_CONTENT_TYPE: &str = "application/octet-stream";
/// Starts the ISO 2022 escape sequences that switch to a multi-byte character set. Such text is also valid UTF-8.
pub(super) const MULTI_BYTE_ESCAPE: &str = "\u{1b}$";

/// Parses a MIME message. Returns `None` if it has no header, or too many parts, levels or headers.
pub(super) fn parse(raw: &[u8]) -> Option<Message<'_>> {
    // An attached message is passed on as a file, so it need not be decoded.
    let message = MessageParser::new().max_parts(MAX_PARTS).max_encoded_nesting(0).parse(raw)?;
    let is_cut =
        message.parts().any(|part| part.flags().intersects(PartFlags::LIMIT_REACHED | PartFlags::HEADER_LIMIT));
    (!is_cut).then_some(message)
}

/// Whether the parser could decode the text of a header.
pub(super) fn is_decoded(text: &str) -> bool {
    !text.contains(char::REPLACEMENT_CHARACTER) && !text.contains(MULTI_BYTE_ESCAPE)
}

/// Whether a part lacks its closing boundary or has invalid base64, either of which may mean that content is missing.
pub(super) fn is_damaged(part: MessagePart<'_>) -> bool {
    part.flags().intersects(PartFlags::MISSING_DELIMITER | PartFlags::UNTERMINATED)
        || part.encoding() == Encoding::Base64
            && part.decoded_checked().1.contains(DecodeProblems::MALFORMED_TRANSFER_ENCODING)
}

/// Converts a part into a request attachment. The part's number is used to name a part without a filename; `html` is
/// the body that may reference it inline. The result is part of the message's fingerprint, so it must never change.
pub(super) fn to_attachment(part: MessagePart<'_>, part_number: usize, html: &str) -> Value {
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
        "base64": STANDARD.encode(part.decoded()),
    });
    // Keep the content id only if it is referenced: some programs give every part an id, and a new one each time.
    if let Some(cid) = part.content_id().filter(|cid| html.contains(&format!("cid:{cid}"))) {
        attachment["cid"] = cid.into();
    }
    attachment
}

/// Returns a file name without its directory, unless nothing remains.
pub(super) fn base_name(path: &str) -> Option<&str> {
    path.rsplit(['/', '\\']).next().filter(|filename| !filename.is_empty())
}

/// Formats an address with its display name if the result is valid, else without, so that no email is rejected because
/// of a name. A name that could not be decoded is left out too.
pub(super) fn format_mailbox(name: Option<&str>, email: &str) -> String {
    let with_name = name.filter(|name| is_decoded(name)).map(|name| {
        let name = super::to_single_line(name).replace(['"', '\\', '<', '>'], "");
        let unquoted = format!("{name} <{email}>");
        if mail::is_address_list(&unquoted) { format!("\"{name}\" <{email}>") } else { unquoted }
    });
    with_name.filter(|mailbox| address::parse_mailbox(mailbox).is_ok()).unwrap_or_else(|| email.to_owned())
}
