//! Lower-case hex, as ids and hashes are written.

/// Encodes bytes as lower-case hex.
#[must_use]
pub fn hex(bytes: &[u8]) -> String {
    hex::encode(bytes)
}

/// Decodes hex into a `Vec` or an array. Upper case is rejected, so that [`hex`] gives the same text back.
#[must_use]
pub fn decode_hex<T: hex::FromHex>(text: &str) -> Option<T> {
    T::from_hex(text).ok().filter(|_| !text.bytes().any(|byte| byte.is_ascii_uppercase()))
}
