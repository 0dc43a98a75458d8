//! The syntax of recipient and device ids.

/// Error message for an invalid recipient or device id. In a URL path, an id must be percent-encoded.
pub const INVALID_ID_MESSAGE: &str = "must have 1 to 255 characters of A-Z a-z 0-9 . _ ~ : @ | + = / -";

/// Whether `text` is a valid recipient or device id.
#[must_use]
pub fn is_valid_id(text: &str) -> bool {
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"._~:@|+=/-".contains(&byte);
    (1..=255).contains(&text.len()) && text.bytes().all(is_allowed)
}
