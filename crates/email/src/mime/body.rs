//! Encodes text bodies: normalises line endings and picks an encoding in which no line exceeds 76 octets and no relay
//! has a reason to modify the text.

use lettre::message::header::ContentTransferEncoding;
use lettre::message::{Body, IntoBody as _};

/// Converts bare LF and bare CR to CRLF, and appends a final CRLF if there is none. SMTP requires a message to end with
/// a line ending, so it is made part of the text here.
#[must_use]
pub fn normalise_line_endings(text: &str) -> String {
    let mut out = String::with_capacity(text.len() + 16);
    let mut chars = text.chars().peekable();
    while let Some(c) = chars.next() {
        match c {
            '\r' => {
                chars.next_if_eq(&'\n');
                out.push_str("\r\n");
            }
            '\n' => out.push_str("\r\n"),
            c => out.push(c),
        }
    }
    if !out.ends_with("\r\n") {
        out.push_str("\r\n");
    }
    out
}

/// Encodes a text part. The final line ending is omitted because lettre writes it.
#[must_use]
pub fn encode_text(text: &str) -> Body {
    let text = normalise_line_endings(text);
    if is_safe_as_7bit(&text) {
        let body = text.as_bytes()[..text.len() - 2].to_vec();
        return Body::dangerous_pre_encoded(body, ContentTransferEncoding::SevenBit);
    }
    let escaped_byte_count = text.bytes().filter(|byte| needs_escape(*byte)).count();
    if escaped_byte_count * 6 > text.len() {
        return encode_binary(text.into_bytes());
    }
    Body::dangerous_pre_encoded(encode_quoted_printable(&text), ContentTransferEncoding::QuotedPrintable)
}

/// Whether the text can be sent unencoded: its lines are short, ASCII and without trailing spaces, and none starts with
/// `From ` or `.` (which a relay may rewrite) or `--` (which looks like a boundary).
fn is_safe_as_7bit(text: &str) -> bool {
    text.split("\r\n").all(|line| {
        line.len() <= 76
            && line.bytes().all(|byte| (b' '..=b'~').contains(&byte))
            && !line.ends_with(' ')
            && !line.starts_with("From ")
            && !line.starts_with("--")
            && !line.starts_with('.')
    })
}

/// Whether quoted-printable must escape this byte wherever it occurs in a line.
fn needs_escape(byte: u8) -> bool {
    byte == b'=' || !(b' '..=b'~').contains(&byte) && byte != b'\r' && byte != b'\n'
}

/// Encodes as quoted-printable (RFC 2045 6.7). Besides the required bytes, it escapes a `.`, `-` or `F` (as in `From `)
/// at the start of a line.
fn encode_quoted_printable(text: &str) -> Vec<u8> {
    const HEX: &[u8; 16] = b"0123456789ABCDEF";
    let mut out = Vec::with_capacity(text.len() + text.len() / 8);
    for (line_index, line) in text[..text.len() - 2].split("\r\n").enumerate() {
        if line_index > 0 {
            out.extend_from_slice(b"\r\n");
        }
        let mut column = 0;
        let bytes = line.as_bytes();
        for (byte_index, &byte) in bytes.iter().enumerate() {
            let is_last = byte_index + 1 == bytes.len();
            let must_escape = needs_escape(byte) || is_last && byte == b' ';
            // Reserve one column for the soft line break's `=`, unless the line ends here.
            if column + if must_escape { 3 } else { 1 } > if is_last { 76 } else { 75 } {
                out.extend_from_slice(b"=\r\n");
                column = 0;
            }
            if must_escape || column == 0 && matches!(byte, b'.' | b'-' | b'F') {
                out.extend_from_slice(&[b'=', HEX[usize::from(byte >> 4)], HEX[usize::from(byte & 15)]]);
                column += 3;
            } else {
                out.push(byte);
                column += 1;
            }
        }
    }
    out
}

/// Encodes a binary part as base64 in lines of 76 characters.
#[must_use]
pub fn encode_binary(bytes: Vec<u8>) -> Body {
    bytes.into_body(Some(ContentTransferEncoding::Base64))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn line_endings_become_crlf() {
        assert_eq!(normalise_line_endings("a\nb\rc\r\nd"), "a\r\nb\r\nc\r\nd\r\n");
        assert_eq!(normalise_line_endings(""), "\r\n");
        assert_eq!(normalise_line_endings("a\n\n"), "a\r\n\r\n");
        assert_eq!(normalise_line_endings("a\r\r\nb"), "a\r\n\r\nb\r\n");
    }

    #[test]
    fn the_smallest_safe_encoding_is_chosen() {
        for (text, encoding) in [
            ("hello", ContentTransferEncoding::SevenBit),
            ("trailing \nx", ContentTransferEncoding::QuotedPrintable),
            ("From me", ContentTransferEncoding::QuotedPrintable),
            (".\n", ContentTransferEncoding::QuotedPrintable),
            ("déjà vu, naturally with mostly plain letters", ContentTransferEncoding::QuotedPrintable),
            ("你好，世界", ContentTransferEncoding::Base64),
        ] {
            let body = encode_text(text);
            assert_eq!(body.encoding(), encoding, "{text}");
            assert!(body.as_ref().split(|b| *b == b'\n').all(|line| line.len() <= 77));
        }
    }

    #[test]
    fn quoted_printable_respects_line_length_and_round_trips() {
        let text = format!("{}\n.\n..\nFrom x\n-- \ntrailing \t\n{}é", "x=".repeat(2_500), ".".repeat(500));
        let wire = encode_quoted_printable(&normalise_line_endings(&text));
        let lines: Vec<&[u8]> = wire.split(|b| *b == b'\n').collect();
        assert!(lines.iter().all(|line| line.len() <= 77 && !line.starts_with(b".")));
        let decoded = decode_quoted_printable(&wire);
        assert_eq!(decoded, normalise_line_endings(&text).strip_suffix("\r\n").unwrap());
    }

    fn decode_quoted_printable(wire: &[u8]) -> String {
        let joined = String::from_utf8(wire.to_vec()).unwrap().replace("=\r\n", "");
        let mut out = Vec::new();
        let mut bytes = joined.bytes();
        while let Some(byte) = bytes.next() {
            if byte == b'=' {
                let hex_digits = [bytes.next().unwrap(), bytes.next().unwrap()];
                out.push(u8::from_str_radix(std::str::from_utf8(&hex_digits).unwrap(), 16).unwrap());
            } else {
                out.push(byte);
            }
        }
        String::from_utf8(out).unwrap()
    }
}
