//! Limits the header size and part count of a MIME message before it is parsed. The parser builds a value for every
//! part, header and address, so a few megabytes of tiny ones would use hundreds of megabytes of memory. Bodies and
//! attachments do not count.

use mail_parser::decoders::base64::base64_decode;
use mail_parser::decoders::quoted_printable::quoted_printable_decode;

/// Maximum size of all headers of all parts together, in bytes.
const MAX_HEADER_BYTES: usize = 1024 * 1024;
/// Fixed cost charged for each part, in addition to its headers, in bytes.
const PART_OVERHEAD_BYTES: usize = 32;
/// With more boundaries than this, every `--` is treated as a delimiter, which is faster than comparing them all.
const MAX_COMPARED_BOUNDARIES: usize = 64;
/// How many levels of encoded messages within messages the parser decodes.
const MAX_ENCODED_DEPTH: usize = 3;

/// Whether parsing the message needs no more memory than a small multiple of its size.
pub(super) fn is_within_limits(raw: &[u8]) -> bool {
    let mut remaining_bytes = MAX_HEADER_BYTES;
    charge_message(raw, MAX_ENCODED_DEPTH, &mut remaining_bytes).is_some()
}

/// Subtracts the size of the message's headers from the remaining budget. Returns `None` if they exceed it.
fn charge_message(raw: &[u8], remaining_depth: usize, remaining_bytes: &mut usize) -> Option<()> {
    let (mut rest, mut boundaries, mut digest_boundaries) = (raw, Vec::new(), Vec::new());
    while !rest.is_empty() {
        // Split off the next header block. Except for the message's own header, it starts with the part's delimiter
        // line.
        let (header, after_header) = rest.split_at(header_len(rest));
        *remaining_bytes = remaining_bytes.checked_sub(header.len())?;
        add_declared_boundaries(header, &mut boundaries);
        *remaining_bytes = remaining_bytes
            .checked_sub(PART_OVERHEAD_BYTES * delimiter_positions(header, &boundaries).count().max(1))?;
        let lowercase = header.to_ascii_lowercase();
        let header_contains = |text: &str| lowercase.windows(text.len()).any(|window| window == text.as_bytes());
        // The parts of a `multipart/digest` are messages by default, without a Content-Type.
        let is_in_digest = delimiter_positions(header, &digest_boundaries).next().is_some();
        let is_message = is_in_digest || header_contains("message/rfc822") || header_contains("message/global");
        if header_contains("multipart/digest") {
            add_declared_boundaries(header, &mut digest_boundaries);
        }
        let is_base64 = header_contains("base64");
        if is_message && !is_base64 && !header_contains("quoted-printable") {
            rest = after_header;
            continue;
        }
        let (body, after_body) =
            after_header.split_at(delimiter_positions(after_header, &boundaries).next().unwrap_or(after_header.len()));
        if is_message && remaining_depth > 0 {
            let decoded = if is_base64 { base64_decode(body) } else { quoted_printable_decode(body) };
            charge_message(decoded.as_deref().unwrap_or(body), remaining_depth - 1, remaining_bytes)?;
        }
        rest = after_body;
    }
    Some(())
}

/// Returns the position of each delimiter. The parser recognises one anywhere in a line.
fn delimiter_positions(text: &[u8], boundaries: &[&[u8]]) -> impl Iterator<Item = usize> {
    (0..text.len()).filter(move |position| {
        text[*position] == b'-'
            && text[*position..]
                .strip_prefix(b"--")
                .is_some_and(|rest| boundaries.iter().any(|boundary| rest.starts_with(boundary)))
    })
}

/// Returns the length of a part's header, including the empty line that ends it.
fn header_len(part: &[u8]) -> usize {
    let mut len = 0;
    for line in part.split_inclusive(|byte| *byte == b'\n') {
        len += line.len();
        if matches!(line, b"\n" | b"\r\n") {
            break;
        }
    }
    len
}

/// Adds each boundary that a header declares, or the prefix of it that can be read without decoding. An empty prefix
/// matches every `--`.
fn add_declared_boundaries<'a>(header: &'a [u8], boundaries: &mut Vec<&'a [u8]>) {
    const NAME: &[u8] = b"boundary";
    for (position, window) in header.windows(NAME.len()).enumerate() {
        if window[0] | 0x20 != b'b' || !window.eq_ignore_ascii_case(NAME) {
            continue;
        }
        let value: &[u8] = match header[position + NAME.len()..].trim_ascii_start() {
            [b'=', value @ ..] => value.trim_ascii_start(),
            [b'*' | b'(', ..] => &[],
            _ => continue,
        };
        let value = value.strip_prefix(b"\"").unwrap_or(value);
        // `=?` starts an encoded word.
        let is_plain =
            |pair: &&[u8]| (pair[0].is_ascii_alphanumeric() || b"+_-./:=".contains(&pair[0])) && *pair != b"=?";
        let boundary_prefix = &value[..value.windows(2).take(70).take_while(is_plain).count()];
        if !boundaries.contains(&boundary_prefix) {
            boundaries.push(boundary_prefix);
        }
        if boundaries.len() > MAX_COMPARED_BOUNDARIES {
            *boundaries = vec![&header[..0]];
        }
    }
}

#[cfg(test)]
mod tests {
    use base64::Engine as _;
    use base64::engine::general_purpose::STANDARD;

    use super::*;

    fn multipart(parts: &str) -> String {
        format!("Content-Type: multipart/mixed; boundary=\"=_b1\"\r\n\r\n--=_b1\r\n{parts}\r\n--=_b1--\r\n")
    }

    #[test]
    fn a_large_attachment_that_looks_like_headers_is_allowed() {
        let log: String = (0..30_000).map(|n| format!("-- POST multipart/form-data; boundary=--x{n}\r\n")).collect();
        assert!(is_within_limits(multipart(&format!("Content-Type: text/plain\r\n\r\n{log}")).as_bytes()));
    }

    #[test]
    fn limits_apply_to_nested_and_encoded_parts() {
        let headers = "a:\r\n".repeat(MAX_HEADER_BYTES / 4) + "\r\n";
        let attached_message_header = "Content-Type: message/rfc822\r\n";
        for (case, message) in [
            ("top level", headers.clone()),
            ("part", multipart(&headers)),
            ("empty parts", multipart(&"\r\n--=_b1\r\n".repeat(40_000))),
            ("attached", multipart(&format!("{attached_message_header}\r\n{headers}"))),
            ("not encoded", multipart(&format!("{attached_message_header}Comments: not base64\r\n\r\n{headers}"))),
            ("digest", multipart(&format!("\r\n{headers}")).replace("mixed", "digest")),
            ("split boundary", multipart(&headers).replace("boundary=", "boundary*0=")),
            (
                "encoded",
                multipart(&format!(
                    "{attached_message_header}Content-Transfer-Encoding: base64\r\n\r\n{}",
                    STANDARD.encode(&headers)
                )),
            ),
        ] {
            assert!(!is_within_limits(message.as_bytes()), "{case}");
        }
    }
}
