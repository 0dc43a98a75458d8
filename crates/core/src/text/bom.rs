//! Decodes text as editors save it: UTF-8 with or without a byte order mark, or UTF-16 with one.

use std::borrow::Cow;

use thiserror::Error;

const UTF8_BOM: &[u8] = b"\xef\xbb\xbf";

/// Why bytes are not text. The message completes a sentence that begins with the file's name and "is", and never
/// contains any of the bytes.
#[derive(Clone, Copy, Debug, Error, PartialEq, Eq)]
#[error("not {encoding} (line {line}); save it as UTF-8")]
pub struct DecodeError {
    encoding: &'static str,
    line: usize,
}

/// Decodes UTF-8, or UTF-16 that starts with a byte order mark. The mark is not part of the result.
///
/// # Errors
/// [`DecodeError`].
pub fn decode(bytes: &[u8]) -> Result<Cow<'_, str>, DecodeError> {
    let (text, encoding, is_malformed) = encoding_rs::UTF_8.decode(bytes);
    if is_malformed || starts_with_nul(&text) {
        let line = text.split([char::REPLACEMENT_CHARACTER, '\0']).next().unwrap_or_default().split('\n').count();
        return Err(DecodeError { encoding: encoding.name(), line });
    }
    Ok(text)
}

/// Whether the first or second character is NUL. UTF-32, and UTF-16 without a byte order mark, can decode without an
/// error, but with a NUL beside every character.
#[must_use]
pub fn starts_with_nul(text: &str) -> bool {
    text.chars().take(2).any(|character| character == '\0')
}

/// Removes a leading UTF-8 byte order mark.
#[must_use]
pub fn strip_bom(bytes: &[u8]) -> &[u8] {
    bytes.strip_prefix(UTF8_BOM).unwrap_or(bytes)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn an_unsupported_or_damaged_encoding_is_rejected_with_its_line() {
        for (bytes, encoding, line) in [
            (&b"one\ntwo\ncaf\xe9"[..], "UTF-8", 3),
            (b"\xff\xfe\n\0b", "UTF-16LE", 2),
            (b"\xff\xfe\x00\xd8", "UTF-16LE", 1),
            (b"a\0b\0", "UTF-8", 1),
            (b"\0a\0b", "UTF-8", 1),
            (b"\xff\xfe\0\0a\0\0\0", "UTF-16LE", 1),
            (b"\0\0\xfe\xff\0\0\0a", "UTF-8", 1),
        ] {
            assert_eq!(decode(bytes), Err(DecodeError { encoding, line }), "{bytes:?}");
        }
    }

    proptest! {
        #[test]
        fn text_is_the_same_in_every_supported_encoding(text in "\\PC*") {
            let text_with_bom = format!("\u{feff}{text}");
            let little_endian: Vec<u8> = text_with_bom.encode_utf16().flat_map(u16::to_le_bytes).collect();
            let big_endian: Vec<u8> = text_with_bom.encode_utf16().flat_map(u16::to_be_bytes).collect();
            for bytes in [text.as_bytes(), text_with_bom.as_bytes(), &little_endian, &big_endian] {
                prop_assert_eq!(decode(bytes), Ok(Cow::Borrowed(text.as_str())));
            }
        }
    }
}
