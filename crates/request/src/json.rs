//! Parses a caller's JSON with the strictness of [`belfry_templates::json`] and the API's nesting limit. A byte order
//! mark is ignored.

use std::borrow::Cow;

use belfry_core::text;
use belfry_templates::json::validate;
pub use belfry_templates::json::{JsonKind, Node, ParseJsonError, RawJson, Value, child_pointer};

/// Maximum nesting depth of arrays and objects.
pub const MAX_DEPTH: usize = 32;

/// Reads one JSON text.
///
/// # Errors
/// [`ParseJsonError`].
pub fn parse(bytes: &[u8]) -> Result<Node<'_>, ParseJsonError> {
    validate(as_utf8(bytes)?, MAX_DEPTH).map(Node::from)
}

/// Checks only the syntax of one JSON text. Used to inspect a request before it is validated, and for other programs'
/// formats.
pub fn parse_lenient(bytes: &[u8]) -> Result<RawJson<'_>, ParseJsonError> {
    RawJson::parse(as_utf8(bytes)?)
}

fn as_utf8(bytes: &[u8]) -> Result<&str, ParseJsonError> {
    let detail = match text::decode(bytes) {
        Ok(Cow::Borrowed(text)) => return Ok(text),
        Ok(Cow::Owned(_)) => "UTF-16; save it as UTF-8".to_owned(),
        Err(error) => error.to_string(),
    };
    Err(ParseJsonError::Syntax { detail })
}
