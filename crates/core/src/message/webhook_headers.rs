//! The headers that a webhook endpoint's credentials add to its requests.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use belfry_domain::endpoint::{EndpointAuth, EndpointCredentials};
use http::header::AUTHORIZATION;
use http::{HeaderMap, HeaderName, HeaderValue};

pub const MAX_HEADERS: usize = 20;
/// Maximum length of a header value; enough for a JSON Web Token.
pub const MAX_VALUE_LEN: usize = 4096;
const MAX_NAME_LEN: usize = 64;
/// Values shorter than this are not redacted: they are not secret, and masking them would garble the response.
const MIN_REDACTED_LEN: usize = 4;

/// Headers that control the connection or the framing (RFC 9110, 7.6.1), besides those that begin with `proxy-`.
const CONNECTION_HEADERS: [&str; 9] =
    ["connection", "expect", "host", "http2-settings", "keep-alive", "te", "trailer", "transfer-encoding", "upgrade"];

/// Returns a custom header's name in lower case.
///
/// # Errors
/// Why an endpoint cannot have a header of this name.
pub fn parse_name(name: &str) -> Result<String, &'static str> {
    let is_token_byte = |byte: u8| byte.is_ascii_alphanumeric() || b"!#$%&'*+-.^_`|~".contains(&byte);
    if !(1..=MAX_NAME_LEN).contains(&name.len()) || !name.bytes().all(is_token_byte) {
        return Err("must be a header name of at most 64 characters, without spaces, colons or other separators");
    }
    let name = name.to_ascii_lowercase();
    // Many servers read an underscore as a hyphen.
    let canonical = name.replace('_', "-");
    if canonical.starts_with("webhook-") {
        Err("is reserved for the webhook's signature")
    } else if canonical.starts_with("content-") || ["traceparent", "tracestate"].contains(&canonical.as_str()) {
        Err("is set by Belfry")
    } else if canonical.starts_with("proxy-") || CONNECTION_HEADERS.contains(&canonical.as_str()) {
        Err("controls the connection and cannot be set")
    } else {
        Ok(name)
    }
}

/// Checks that a receiver would get the value unchanged.
///
/// # Errors
/// What the value must look like.
pub fn validate_value(value: &str) -> Result<(), &'static str> {
    if !value.bytes().all(|byte| byte.is_ascii_graphic() || byte == b' ') {
        Err("must contain only visible ASCII characters and spaces")
    } else if value.trim() != value {
        Err("must not begin or end with a space")
    } else {
        Ok(())
    }
}

fn authorization_value(auth: &EndpointAuth) -> Option<String> {
    match auth {
        EndpointAuth::None => None,
        EndpointAuth::Basic { username, password } => {
            Some(format!("Basic {}", STANDARD.encode(format!("{username}:{password}"))))
        }
        EndpointAuth::Bearer { token } => Some(format!("Bearer {token}")),
    }
}

/// Returns the headers to send, marked as sensitive. The credentials were validated when they were stored.
#[must_use]
pub fn request_headers(credentials: &EndpointCredentials) -> HeaderMap {
    let custom_headers = credentials
        .headers
        .iter()
        .filter_map(|(name, value)| Some((HeaderName::from_bytes(name.as_bytes()).ok()?, value.clone())));
    let to_sensitive = |(name, value): (HeaderName, String)| {
        let mut value = HeaderValue::try_from(value).ok()?;
        value.set_sensitive(true);
        Some((name, value))
    };
    custom_headers
        .chain(authorization_value(&credentials.auth).map(|value| (AUTHORIZATION, value)))
        .filter_map(to_sensitive)
        .collect()
}

/// Masks the credentials in a receiver's response, because error pages may quote the request.
#[must_use]
pub fn redact(credentials: &EndpointCredentials, response: &str) -> String {
    let authorization = authorization_value(&credentials.auth);
    let header_values = credentials.headers.values().chain(&authorization).map(String::as_str);
    // A token may be quoted without its scheme.
    let mut secrets: Vec<&str> =
        header_values.flat_map(|value| [value, value.split_once(' ').map_or("", |(_, token)| token)]).collect();
    if let EndpointAuth::Basic { username, password } = &credentials.auth {
        secrets.extend([username.as_str(), password.as_str()]);
    }
    secrets.retain(|secret| secret.len() >= MIN_REDACTED_LEN);
    // Longest first, so that masking one secret does not break up another that contains it.
    secrets.sort_by_key(|secret| std::cmp::Reverse(secret.len()));
    secrets.into_iter().fold(response.to_owned(), |text, secret| {
        let json_escaped = secret.replace('\\', "\\\\").replace('"', "\\\"");
        text.replace(secret, "…").replace(&json_escaped, "…").replace(&json_escaped.replace('/', "\\/"), "…")
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn credentials() -> EndpointCredentials {
        EndpointCredentials {
            auth: EndpointAuth::Basic { username: "shop".into(), password: "päss/\"word".into() },
            headers: [("x-api-key".to_owned(), "key-1234".to_owned()), ("x-shard".to_owned(), "1".to_owned())].into(),
        }
    }

    #[test]
    fn malformed_and_reserved_header_names_are_rejected() {
        for name in ["X-Api-Key", "Authorization", "User-Agent", "Cookie", "x_token"] {
            assert_eq!(parse_name(name), Ok(name.to_ascii_lowercase()));
        }
        let too_long = "x".repeat(65);
        let malformed_names = ["", "a b", "a:", ":path", "é", "a\r\nb", too_long.as_str()];
        let reserved_names = ["Webhook-Signature", "webhook_id", "Content-Length", "Host", "TE", "Proxy-Authorization"];
        for name in malformed_names.into_iter().chain(reserved_names).chain(CONNECTION_HEADERS) {
            assert!(parse_name(name).is_err(), "{name}");
        }
    }

    #[test]
    fn values_with_padding_or_control_or_non_ascii_characters_are_rejected() {
        assert_eq!(validate_value("Token a=\"b\", c"), Ok(()));
        for value in [" a", "a ", "a\tb", "a\r\nb: c", "é"] {
            assert!(validate_value(value).is_err(), "{value:?}");
        }
    }

    #[test]
    fn credential_headers_are_built_and_hidden_from_debug_output() {
        let headers = request_headers(&credentials());
        assert_eq!(headers["authorization"], format!("Basic {}", STANDARD.encode("shop:päss/\"word")));
        assert_eq!(headers["x-api-key"], "key-1234");
        assert!(!format!("{headers:?}").contains("key-1234"));
        assert!(request_headers(&EndpointCredentials::default()).is_empty());
    }

    #[test]
    fn quoted_credentials_are_masked() {
        let encoded = STANDARD.encode("shop:päss/\"word");
        let response = format!(r#"401 {encoded} päss/"word päss\/\"word key-1234 shard 1"#);
        assert_eq!(redact(&credentials(), &response), "401 … … … … shard 1");
    }
}
