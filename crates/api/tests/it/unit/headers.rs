//! Parsing of request headers.

use axum::http::{HeaderMap, HeaderValue};
use belfry_api::problem::Code;
use belfry_api::request::headers::{IDEMPOTENCY_KEY, accepts_json, idempotency_key, traceparent};

fn single_header(name: &'static str, value: &str) -> HeaderMap {
    HeaderMap::from_iter([(name.parse().unwrap(), HeaderValue::from_bytes(value.as_bytes()).unwrap())])
}

#[test]
fn idempotency_keys_may_be_quoted_or_bare() {
    for (text, key) in [
        ("order-42/shipped", "order-42/shipped"),
        ("\"order-42/shipped\"", "order-42/shipped"),
        (r#""a\"b\\c""#, r#"a"b\c"#),
        ("a\"b", "a\"b"),
    ] {
        assert_eq!(idempotency_key(&single_header(IDEMPOTENCY_KEY, text)).unwrap(), key, "{text}");
    }
    let too_long_key = "k".repeat(256);
    for invalid_key in
        ["", "\"\"", "\"", "\"open", "\"a\"b", "\"a\";p=1", r#""a\n""#, "a b", "\"a b\"", "ä", &too_long_key]
    {
        assert_eq!(
            idempotency_key(&single_header(IDEMPOTENCY_KEY, invalid_key)).unwrap_err().code,
            Code::BadIdempotencyKey,
            "{invalid_key}"
        );
    }
    assert!(idempotency_key(&single_header(IDEMPOTENCY_KEY, &"k".repeat(255))).is_ok());
    let mut repeated_headers = single_header(IDEMPOTENCY_KEY, "a");
    repeated_headers.append(IDEMPOTENCY_KEY, HeaderValue::from_static("a"));
    assert_eq!(idempotency_key(&repeated_headers).unwrap_err().code, Code::BadIdempotencyKey);
    assert_eq!(idempotency_key(&HeaderMap::new()).unwrap_err().code, Code::MissingIdempotencyKey);
}

#[test]
fn malformed_traceparent_is_ignored() {
    let valid_value = "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01";
    assert_eq!(traceparent(&single_header("traceparent", valid_value)).as_deref(), Some(valid_value));
    for invalid_value in [
        "",
        "00-4BF92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01",
        "ff-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01",
        "00-00000000000000000000000000000000-00f067aa0ba902b7-01",
        "00-4bf92f3577b34da6a3ce929d0e0e4736-0000000000000000-01",
        "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01-x",
    ] {
        assert_eq!(traceparent(&single_header("traceparent", invalid_value)), None, "{invalid_value}");
    }
}

#[test]
fn accept_header_decides_whether_json_is_allowed() {
    assert!(accepts_json(&HeaderMap::new()));
    for (accept, expected) in [
        ("*/*", true),
        ("text/html, application/json;q=0.5", true),
        ("application/problem+json", true),
        ("application/*", true),
        ("text/html", false),
        ("application/json;q=0, text/html", false),
        ("", false),
    ] {
        assert_eq!(accepts_json(&single_header("accept", accept)), expected, "{accept}");
    }
}
