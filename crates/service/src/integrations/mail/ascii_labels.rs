//! Programs in the C locale label any text as ASCII. The parser would read it as Windows-1252, but it is UTF-8.

use std::sync::LazyLock;

use mail_parser::Message;
use regex::bytes::Regex;

pub(super) const ASCII_LABELS: [&str; 4] = ["us-ascii", "us_ascii", "ascii", "ansi_x3.4-1968"];
const DECODED_HEADERS: [&str; 8] =
    ["subject", "from", "to", "cc", "bcc", "reply-to", "content-type", "content-disposition"];

/// The label of an encoded word (RFC 2047) or of an extended parameter (RFC 2231).
static HEADER_LABEL: LazyLock<Regex> = LazyLock::new(|| {
    let labels = ASCII_LABELS.map(regex::escape).join("|");
    Regex::new(&format!(r#"(?i-u)(=\?|\*="?)(?:{labels})([?'*])"#)).expect("the pattern is valid")
});

/// Returns the email with UTF-8 in place of those labels in its headers, if it has any.
pub(super) fn relabel_headers(message: &Message<'_>) -> Option<Vec<u8>> {
    let raw = message.raw();
    let mut relabelled = Vec::new();
    let mut copied_until = 0;
    for header in message.root().parts().flat_map(|part| part.headers()) {
        let value = header.raw_value();
        if DECODED_HEADERS.contains(&&*header.raw_name().to_ascii_lowercase()) && HEADER_LABEL.is_match(value) {
            let start = header.offset_start() as usize;
            relabelled.extend_from_slice(raw.get(copied_until..start)?);
            relabelled.extend_from_slice(&HEADER_LABEL.replace_all(value, b"${1}utf-8${2}".as_slice()));
            copied_until = start + value.len();
        }
    }
    (copied_until > 0).then(|| [&relabelled, &raw[copied_until..]].concat())
}
