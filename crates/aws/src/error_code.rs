//! Finds the error code in an AWS error response.

use http::HeaderMap;
use serde_json::Value;

const MAX_CODE_LEN: usize = 64;

/// Returns the name of the error, such as `QueueDoesNotExist`, from the `x-amzn-ErrorType` header or from a JSON or XML
/// body. The result holds only letters, digits and dots, so it is safe to log.
#[must_use]
pub fn error_code(headers: &HeaderMap, body: &[u8]) -> Option<String> {
    let from_header = || Some(headers.get("x-amzn-errortype")?.to_str().ok()?.to_owned());
    let from_json = || {
        let json: Value = serde_json::from_slice(body).ok()?;
        ["__type", "code"].into_iter().find_map(|name| json[name].as_str()).map(str::to_owned)
    };
    let from_xml = || {
        let (_, rest) = std::str::from_utf8(body).ok()?.split_once("<Code>")?;
        Some(rest.split_once("</Code>")?.0.to_owned())
    };
    let qualified_name = from_header().or_else(from_json).or_else(from_xml)?;
    // A qualified name has the form `namespace#Name:URL`.
    let code = qualified_name.split(':').next()?.rsplit('#').next()?;
    let is_valid = (1..=MAX_CODE_LEN).contains(&code.len())
        && code.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'.');
    is_valid.then(|| code.to_owned())
}
