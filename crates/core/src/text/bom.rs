//! Decodes text as editors save it: UTF-8 with or without a byte order mark, or UTF-16 with one.

use std::borrow::Cow;

use thiserror::Error;

const UTF8_BOM: &[u8] = b"\xef\xbb\xbf";

/// Why bytes are not text. The message completes a sentence that begins with the file's name and "is", and never
/// contains any of the bytes.
#[derive(Clone, Copy, Debug, Error, PartialEq, Eq)]
pub enum DecodeError {
    #[error("not UTF-8 (line {line}); save it as UTF-8")]
    InvalidUtf8 { line: usize },
    #[error("damaged UTF-16; save it as UTF-8")]
    InvalidUtf16,
    #[error("UTF-16 without a byte order mark; save it as UTF-8")]
    UnmarkedUtf16,
    #[error("UTF-32; save it as UTF-8")]
    Utf32,
}

/// Decodes UTF-8, or UTF-16 that starts with a byte order mark. The mark is not part of the result.
///
/// # Errors
/// [`DecodeError`].
pub fn decode(bytes: &[u8]) -> Result<Cow<'_, str>, DecodeError> {
    match bytes {
        [0xff, 0xfe, 0, 0, ..] | [0, 0, 0xfe, 0xff, ..] => Err(DecodeError::Utf32),
        [0xff, 0xfe, rest @ ..] => decode_utf16(rest, u16::from_le_bytes).map(Cow::Owned),
        [0xfe, 0xff, rest @ ..] => decode_utf16(rest, u16::from_be_bytes).map(Cow::Owned),
        // ASCII in UTF-16 is also valid UTF-8, so it would otherwise be read with a NUL beside every character.
        [1..=0xff, 0, 1..=0xff, 0, ..] | [0, 1..=0xff, 0, 1..=0xff, ..] => Err(DecodeError::UnmarkedUtf16),
        _ => decode_utf8(strip_bom(bytes)).map(Cow::Borrowed),
    }
}

/// Removes a leading UTF-8 byte order mark.
#[must_use]
pub fn strip_bom(bytes: &[u8]) -> &[u8] {
    bytes.strip_prefix(UTF8_BOM).unwrap_or(bytes)
}

fn decode_utf8(bytes: &[u8]) -> Result<&str, DecodeError> {
    std::str::from_utf8(bytes).map_err(|error| DecodeError::InvalidUtf8 {
        line: bytes[..error.valid_up_to()].split(|byte| *byte == b'\n').count(),
    })
}

fn decode_utf16(bytes: &[u8], to_code_unit: fn([u8; 2]) -> u16) -> Result<String, DecodeError> {
    let (pairs, []) = bytes.as_chunks::<2>() else { return Err(DecodeError::InvalidUtf16) };
    char::decode_utf16(pairs.iter().copied().map(to_code_unit))
        .collect::<Result<_, _>>()
        .map_err(|_| DecodeError::InvalidUtf16)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn the_error_identifies_an_unsupported_or_damaged_encoding() {
        for (bytes, error) in [
            (&b"one\ntwo\ncaf\xe9"[..], DecodeError::InvalidUtf8 { line: 3 }),
            (b"\xff\xfea\0b", DecodeError::InvalidUtf16),
            (b"\xff\xfe\x00\xd8", DecodeError::InvalidUtf16),
            (b"a\0b\0", DecodeError::UnmarkedUtf16),
            (b"\0a\0b", DecodeError::UnmarkedUtf16),
            (b"\xff\xfe\0\0a\0\0\0", DecodeError::Utf32),
            (b"\0\0\xfe\xff\0\0\0a", DecodeError::Utf32),
        ] {
            assert_eq!(decode(bytes), Err(error), "{bytes:?}");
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
