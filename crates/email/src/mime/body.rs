//! Encodes text bodies: normalises line endings and picks an encoding in which no line exceeds 76 octets and no relay
//! has a reason to modify the text.

use lettre::message::header::ContentTransferEncoding;
use lettre::message::{Body, IntoBody as _};

/// Converts bare LF and bare CR to CRLF, and appends a final CRLF if there is none. SMTP requires a message to end with
/// a line ending, so it is made part of the text here.
#[must_use]
pub fn normalise_line_endings(text: &str) -> String {
    let mut out = String::with_capacity(text.len() + text.len() / 16 + 2);
    let mut rest = text;
    while let Some(index) = memchr::memchr2(b'\r', b'\n', rest.as_bytes()) {
        let (line, ending) = rest.split_at(index);
        out.push_str(line);
        out.push_str("\r\n");
        rest = ending.strip_prefix("\r\n").unwrap_or(&ending[1..]);
    }
    out.push_str(rest);
    if !out.ends_with("\r\n") {
        out.push_str("\r\n");
    }
    out
}

/// Encodes a text part. The final line ending is omitted because lettre writes it.
#[must_use]
pub fn encode_text(text: &str) -> Body {
    let mut text = normalise_line_endings(text);
    if is_safe_as_7bit(&text) {
        text.truncate(text.len() - 2);
        return Body::dangerous_pre_encoded(text.into_bytes(), ContentTransferEncoding::SevenBit);
    }
    let escaped_byte_count = count_bytes(text.as_bytes(), needs_escape);
    if escaped_byte_count * 6 > text.len() {
        return encode_binary(text.into_bytes());
    }
    Body::dangerous_pre_encoded(encode_quoted_printable(&text), ContentTransferEncoding::QuotedPrintable)
}

/// Whether the text can be sent unencoded: its lines are short, ASCII and without trailing spaces, and none starts with
/// `From ` or `.` (which a relay may rewrite) or `--` (which looks like a boundary).
fn is_safe_as_7bit(text: &str) -> bool {
    lines(text).all(|line| {
        line.len() <= 76
            && count_bytes(line, is_unprintable) == 0
            && !line.ends_with(b" ")
            && !line.starts_with(b"From ")
            && !line.starts_with(b"--")
            && !line.starts_with(b".")
    })
}

/// Returns the lines of normalised text, without their endings.
fn lines(text: &str) -> impl Iterator<Item = &[u8]> {
    let mut start = 0;
    memchr::memchr_iter(b'\r', text.as_bytes())
        .map(move |end| &text.as_bytes()[std::mem::replace(&mut start, end + 2)..end])
}

fn is_unprintable(byte: u8) -> bool {
    !(b' '..=b'~').contains(&byte)
}

/// Whether quoted-printable must escape this byte wherever it occurs in a line.
fn needs_escape(byte: u8) -> bool {
    (byte == b'=') | (is_unprintable(byte) & (byte != b'\r') & (byte != b'\n'))
}

/// Encodes as quoted-printable (RFC 2045 6.7). Besides the required bytes, it escapes a `.`, `-` or `F` (as in `From `)
/// at the start of a line.
fn encode_quoted_printable(text: &str) -> Vec<u8> {
    let mut out = Vec::with_capacity(text.len() + text.len() / 4);
    for line in lines(text) {
        append_quoted_line(line, &mut out);
        out.extend_from_slice(b"\r\n");
    }
    out.truncate(out.len() - 2);
    out
}

/// Counts matching bytes in blocks, which the compiler vectorizes if `predicate` has no branches.
fn count_bytes(bytes: &[u8], predicate: impl Fn(u8) -> bool) -> usize {
    // The count of a block fits in one byte.
    let count_block = |block: &[u8]| block.iter().map(|byte| u8::from(predicate(*byte))).sum::<u8>();
    bytes.chunks(128).map(count_block).map(usize::from).sum()
}

fn append_quoted_line(mut line: &[u8], out: &mut Vec<u8>) {
    const HEX: &[u8; 16] = b"0123456789ABCDEF";
    let is_printable = count_bytes(line, is_unprintable) == 0;
    let mut column = 0_usize;
    while let Some((&byte, rest)) = line.split_first() {
        let is_last = rest.is_empty();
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
        // Copy up to the next escape, soft line break or last byte.
        let max_len = 75_usize.saturating_sub(column).min(rest.len().saturating_sub(1));
        let window = &rest[..max_len];
        let next_escape =
            if is_printable { memchr::memchr(b'=', window) } else { window.iter().copied().position(needs_escape) };
        let run_len = next_escape.unwrap_or(max_len);
        out.extend_from_slice(&rest[..run_len]);
        column += run_len;
        line = &rest[run_len..];
    }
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

    /// The specification of [`encode_text`], one byte at a time.
    fn reference_encoding(text: &str) -> Body {
        let text = text.replace("\r\n", "\n").replace('\r', "\n");
        let lines: Vec<&str> = text.strip_suffix('\n').unwrap_or(&text).split('\n').collect();
        let text = lines.join("\r\n");
        let is_plain = |line: &&str| {
            line.len() <= 76
                && line.bytes().all(|byte| matches!(byte, 32..=126))
                && !line.ends_with(' ')
                && !["From ", "--", "."].iter().any(|start| line.starts_with(start))
        };
        let is_special = |byte: &u8| !matches!(byte, 32..=60 | 62..=126);
        if lines.iter().all(is_plain) {
            return Body::dangerous_pre_encoded(text.into(), ContentTransferEncoding::SevenBit);
        }
        if lines.concat().bytes().filter(is_special).count() * 6 > text.len() + 2 {
            return encode_binary(format!("{text}\r\n").into());
        }
        let mut rows = Vec::new();
        for line in lines {
            let mut row = String::new();
            for (index, byte) in line.bytes().enumerate() {
                let is_last = index + 1 == line.len();
                let is_escaped = is_special(&byte) || is_last && byte == b' ';
                if row.len() + 2 * usize::from(is_escaped) >= 75 + usize::from(is_last) {
                    rows.push(std::mem::take(&mut row) + "=");
                }
                if is_escaped || row.is_empty() && b".-F".contains(&byte) {
                    row += &format!("={byte:02X}");
                } else {
                    row.push(byte.into());
                }
            }
            rows.push(row);
        }
        Body::dangerous_pre_encoded(rows.join("\r\n").into(), ContentTransferEncoding::QuotedPrintable)
    }

    proptest::proptest! {
        #[test]
        fn text_is_encoded_like_the_reference(text in "([a .F~-]{70,78}|a{0,20}|From |[=é\t\x7f ]{1,3}|[\r\n]{1,2}){0,12}") {
            let body = encode_text(&text);
            let expected = reference_encoding(&text);
            assert_eq!((body.encoding(), body.into_vec()), (expected.encoding(), expected.into_vec()));
        }
    }
}
