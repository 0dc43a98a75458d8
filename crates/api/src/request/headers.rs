//! Parses the Idempotency-Key, traceparent and Accept headers, and marks a replayed response.

use axum::http::{HeaderMap, HeaderName, HeaderValue, header};
use axum::response::Response;
use belfry_accept::plan::{idempotency_key_error, parse_traceparent};
use utoipa::IntoParams;

use crate::problem::{Code, Problem};

pub const IDEMPOTENCY_KEY: &str = "idempotency-key";
pub const IDEMPOTENCY_REPLAYED: &str = "idempotency-replayed";

/// The header by which duplicate requests are recognised.
#[derive(IntoParams)]
#[into_params(parameter_in = Header)]
pub struct KeyHeader {
    /// Use the same value for every retry of one notification or operation. 1 to 255 visible ASCII characters, bare or
    /// as a quoted string (RFC 8941).
    #[param(
        rename = "Idempotency-Key",
        min_length = 1,
        max_length = 512,
        pattern = r#"^([!#-~][!-~]{0,254}|"([!#-\[\]-~]|\\["\\]){1,255}")$"#
    )]
    pub idempotency_key: String,
}

/// Parses the Idempotency-Key header, given as a Structured Field String (RFC 8941) or as a bare value.
///
/// # Errors
/// 400 if the header is missing, repeated or invalid.
pub fn idempotency_key(headers: &HeaderMap) -> Result<String, Problem> {
    let mut values = headers.get_all(IDEMPOTENCY_KEY).iter();
    let Some(value) = values.next() else {
        return Err(Problem::new(
            Code::MissingIdempotencyKey,
            "Send an Idempotency-Key header, and use the same value for every retry of one request.",
        ));
    };
    if values.next().is_some() {
        return Err(Problem::new(Code::BadIdempotencyKey, "Idempotency-Key must not appear more than once."));
    }
    let invalid_key_problem =
        |detail: &str| Problem::new(Code::BadIdempotencyKey, format!("Idempotency-Key {detail}."));
    let text = value.to_str().map_err(|_| invalid_key_problem("must have 1 to 255 visible ASCII characters"))?.trim();
    let key = match text.strip_prefix('"') {
        Some(after_quote) => unquote(after_quote)
            .ok_or_else(|| invalid_key_problem("starts with a quote but is not a valid quoted string"))?,
        None => text.to_owned(),
    };
    idempotency_key_error(&key).map_or(Ok(key), |detail| Err(invalid_key_problem(detail)))
}

/// Unescapes the text after an opening quote. The closing quote must be the last character.
fn unquote(after_quote: &str) -> Option<String> {
    let mut key = String::with_capacity(after_quote.len());
    let mut chars = after_quote.chars();
    loop {
        match chars.next()? {
            '"' => return chars.next().is_none().then_some(key),
            '\\' => match chars.next()? {
                escaped @ ('"' | '\\') => key.push(escaped),
                _ => return None,
            },
            other => key.push(other),
        }
    }
}

/// Returns the W3C trace context if it is well formed. A malformed one is ignored, not rejected.
#[must_use]
pub fn traceparent(headers: &HeaderMap) -> Option<String> {
    let text = headers.get("traceparent")?.to_str().ok()?;
    parse_traceparent(text)
}

/// Whether the client accepts a JSON response. A request without an Accept header accepts anything.
#[must_use]
pub fn accepts_json(headers: &HeaderMap) -> bool {
    let mut accept_values = headers.get_all(header::ACCEPT).iter().filter_map(|value| value.to_str().ok()).peekable();
    accept_values.peek().is_none()
        || accepts_any(accept_values, &["*/*", "application/*", "application/json", "application/problem+json"])
}

/// Whether the client asks for responses that are compressed with gzip.
#[must_use]
pub fn accepts_gzip(headers: &HeaderMap) -> bool {
    accepts_any(headers.get_all(header::ACCEPT_ENCODING).iter().filter_map(|value| value.to_str().ok()), &["gzip"])
}

/// Whether the values of an Accept or Accept-Encoding header list one of `names` with a weight above zero.
fn accepts_any<'a>(values: impl Iterator<Item = &'a str>, names: &[&str]) -> bool {
    values.flat_map(|value| value.split(',')).any(|range| {
        let mut parts = range.split(';').map(str::trim);
        let listed_name = parts.next().unwrap_or_default();
        let is_excluded = parts.any(|part| {
            let weight = part.strip_prefix("q=").or_else(|| part.strip_prefix("Q="));
            weight.and_then(|weight| weight.trim().parse::<f32>().ok()) == Some(0.0)
        });
        !is_excluded && names.iter().any(|name| listed_name.eq_ignore_ascii_case(name))
    })
}

/// Sets the `Idempotency-Replayed` header, which indicates that the request was a duplicate and changed nothing.
pub fn mark_replayed(response: &mut Response) {
    response.headers_mut().insert(HeaderName::from_static(IDEMPOTENCY_REPLAYED), HeaderValue::from_static("true"));
}
