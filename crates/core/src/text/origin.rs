//! Validation of the web origins that the CORS settings list.

pub const INVALID_ORIGINS_MESSAGE: &str =
    "each must be \"*\", or an origin such as \"https://app.example.com\", without a path";

/// Whether the text is `*`, or a scheme and a host with an optional port.
#[must_use]
pub fn is_origin_or_wildcard(text: &str) -> bool {
    let is_host = |host: &str| {
        !host.is_empty() && host.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-._:[]".contains(&byte))
    };
    text == "*" || text.split_once("://").is_some_and(|(_, host)| is_host(host))
}
