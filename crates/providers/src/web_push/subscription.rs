//! A browser's address: its push subscription as serialized by `PushSubscription.toJSON()`. The endpoint is a bearer
//! secret that lets its holder send, so nothing here prints it.

use std::fmt;
use std::net::IpAddr;

use base64::alphabet::URL_SAFE;
use base64::engine::{DecodePaddingMode, Engine as _, GeneralPurpose, GeneralPurposeConfig};
use http::Uri;
use http::uri::Scheme;
use serde::Deserialize;

use super::encrypt::POINT_LEN;

/// Maximum endpoint length. The known services' endpoints are under 700 bytes.
const MAX_ENDPOINT_BYTES: usize = 2048;

/// Base64url decoder that accepts input with or without padding.
const LENIENT_BASE64: GeneralPurpose = GeneralPurpose::new(
    &URL_SAFE,
    GeneralPurposeConfig::new().with_decode_padding_mode(DecodePaddingMode::Indifferent),
);

/// The browser's keys, for which a message is encrypted.
#[derive(Clone, PartialEq, Eq)]
pub(super) struct ReceiverKeys {
    /// The browser's public key: an uncompressed P-256 point.
    pub p256dh: [u8; POINT_LEN],
    /// The authentication secret shared by browser and application (RFC 8291 3.2).
    pub auth: [u8; 16],
}

impl fmt::Debug for ReceiverKeys {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Receiver(…)")
    }
}

#[derive(Clone, PartialEq, Eq)]
pub(super) struct Subscription {
    pub endpoint: Uri,
    /// Scheme, host and, unless it is the default, port.
    pub origin: String,
    /// The host, in lower case.
    pub host: String,
    pub receiver: ReceiverKeys,
}

impl fmt::Debug for Subscription {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Subscription(…)")
    }
}

/// Why a subscription is invalid. Never contains any part of the subscription.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum ParseSubscriptionError {
    #[error("not a valid push subscription")]
    NotASubscription,
    #[error("the subscription's endpoint is not an https URL")]
    InvalidEndpoint,
    #[error("the subscription's p256dh is not a valid public key")]
    InvalidPublicKey,
    #[error("the subscription's auth is not 16 bytes long")]
    InvalidAuth,
}

#[derive(Deserialize)]
struct SubscriptionJson {
    endpoint: String,
    keys: SubscriptionKeysJson,
}

#[derive(Deserialize)]
struct SubscriptionKeysJson {
    p256dh: String,
    auth: String,
}

impl Subscription {
    /// Returns the host, with the port unless it is the default: another port on a known host may be a different
    /// service.
    pub fn authority(&self) -> &str {
        self.origin.split_once("://").map_or("", |(_, authority)| authority)
    }

    /// Parses a delivery's address. A bare endpoint is rejected, since encryption needs the keys. `allow_internal`
    /// permits plain HTTP to loopback, for tests and gateways.
    pub fn parse(text: &str, allow_internal: bool) -> Result<Self, ParseSubscriptionError> {
        let json: SubscriptionJson =
            serde_json::from_str(text).map_err(|_| ParseSubscriptionError::NotASubscription)?;
        let (endpoint, origin, host) =
            parse_endpoint(&json.endpoint, allow_internal).ok_or(ParseSubscriptionError::InvalidEndpoint)?;
        let p256dh: [u8; POINT_LEN] = decode_key(&json.keys.p256dh).ok_or(ParseSubscriptionError::InvalidPublicKey)?;
        if p256dh[0] != 4 {
            return Err(ParseSubscriptionError::InvalidPublicKey);
        }
        let auth = decode_key(&json.keys.auth).ok_or(ParseSubscriptionError::InvalidAuth)?;
        Ok(Self { endpoint, origin, host, receiver: ReceiverKeys { p256dh, auth } })
    }
}

/// Validates an endpoint URL and returns its URI, origin and lower-case host.
fn parse_endpoint(text: &str, allow_internal: bool) -> Option<(Uri, String, String)> {
    // Reject a fragment (`#`), which is never sent, and credentials (anything before `@`).
    if text.len() > MAX_ENDPOINT_BYTES || text.contains('#') {
        return None;
    }
    let uri: Uri = text.parse().ok()?;
    let authority = uri.authority().filter(|authority| !authority.as_str().contains('@'))?;
    let host = authority.host().to_ascii_lowercase();
    let scheme = uri.scheme()?;
    let default_port = if *scheme == Scheme::HTTPS {
        443
    } else if *scheme == Scheme::HTTP && allow_internal && is_loopback(&host) {
        80
    } else {
        return None;
    };
    let origin = match authority.port_u16() {
        // The port after the colon is invalid or missing.
        None if authority.as_str().len() != authority.host().len() => return None,
        Some(port) if port != default_port => format!("{scheme}://{host}:{port}"),
        None | Some(_) => format!("{scheme}://{host}"),
    };
    Some((uri, origin, host))
}

fn is_loopback(host: &str) -> bool {
    let unbracketed = host.trim_start_matches('[').trim_end_matches(']');
    host == "localhost" || unbracketed.parse::<IpAddr>().is_ok_and(|address| address.is_loopback())
}

/// Decodes base64url. Also accepts the standard alphabet and padding, which older browser libraries produce.
fn decode_key<const N: usize>(text: &str) -> Option<[u8; N]> {
    LENIENT_BASE64.decode(text.replace('+', "-").replace('/', "_")).ok()?.try_into().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    const P256DH: &str = "BCVxsr7N_eNgVRqvHtD0zTZsEc6-VV-JvLexhqUzORcxaOzi6-AYWXvTBHm4bjyPjs7Vd8pZGH6SRpkNtoIAiw4";
    const AUTH: &str = "BTBZMqHH6r4Tts7J_aSIgg";

    fn subscription_json(endpoint: &str, p256dh: &str, auth: &str) -> String {
        serde_json::json!({"endpoint": endpoint, "keys": {"p256dh": p256dh, "auth": auth}}).to_string()
    }

    fn parse_with_endpoint(endpoint: &str, allow_internal: bool) -> Result<Subscription, ParseSubscriptionError> {
        Subscription::parse(&subscription_json(endpoint, P256DH, AUTH), allow_internal)
    }

    #[test]
    fn parses_browser_subscriptions() {
        let text = format!(
            r#"{{"endpoint":"https://Push.Example.com/w/a?b=c","expirationTime":null,"keys":{{"auth":"{AUTH}","p256dh":"{P256DH}"}}}}"#
        );
        let subscription = Subscription::parse(&text, false).unwrap();
        assert_eq!(subscription.origin, "https://push.example.com");
        assert_eq!(subscription.host, "push.example.com");
        assert_eq!(subscription.endpoint.path_and_query().unwrap(), "/w/a?b=c");
        assert_eq!(subscription.receiver.auth[..2], [5, 48]);
        let padded_json = subscription_json(
            "https://push.example.com/w",
            &format!("{}=", P256DH.replace('-', "+").replace('_', "/")),
            &format!("{}==", AUTH.replace('_', "/")),
        );
        assert_eq!(Subscription::parse(&padded_json, false).unwrap().receiver, subscription.receiver);
    }

    #[test]
    fn normalises_origins() {
        for (endpoint, origin) in [
            ("https://push.example.com:443/w", "https://push.example.com"),
            ("https://push.example.com:8443/w", "https://push.example.com:8443"),
            ("https://[2001:DB8::1]/w", "https://[2001:db8::1]"),
            ("HTTPS://push.example.com", "https://push.example.com"),
        ] {
            assert_eq!(
                parse_with_endpoint(endpoint, false).map(|subscription| subscription.origin),
                Ok(origin.to_owned()),
                "{endpoint}"
            );
        }
        for (endpoint, origin) in [
            ("http://127.0.0.1:8080/w", "http://127.0.0.1:8080"),
            ("http://[::1]:80/w", "http://[::1]"),
            ("http://localhost/w", "http://localhost"),
        ] {
            assert_eq!(
                parse_with_endpoint(endpoint, true).map(|subscription| subscription.origin),
                Ok(origin.to_owned()),
                "{endpoint}"
            );
            assert_eq!(
                parse_with_endpoint(endpoint, false),
                Err(ParseSubscriptionError::InvalidEndpoint),
                "{endpoint}"
            );
        }
    }

    #[test]
    fn rejects_invalid_endpoints() {
        let overlong_endpoint = format!("https://push.example.com/{}", "a".repeat(MAX_ENDPOINT_BYTES));
        for invalid_endpoint in [
            "",
            "/w/a",
            "push.example.com",
            "https://",
            "https:///w",
            "http://push.example.com/w",
            "http://localhost.example/w",
            "ftp://push.example.com/w",
            "https://user:word@push.example.com/w",
            "https://push.example.com:99999/w",
            "https://push.example.com:/w",
            "https://push.example.com/w#a",
            "https://push.example.com/a b",
            "https://push.example.com/\r\nx: y",
            &overlong_endpoint,
        ] {
            assert_eq!(
                parse_with_endpoint(invalid_endpoint, true),
                Err(ParseSubscriptionError::InvalidEndpoint),
                "{invalid_endpoint}"
            );
        }
    }

    #[test]
    fn rejects_invalid_keys() {
        let endpoint = "https://push.example.com/w";
        let compressed_point = format!("A{}", &P256DH[1..]);
        for p256dh in ["", &P256DH[..86], &format!("{P256DH}AA"), &P256DH.replace('x', "!"), &compressed_point] {
            let parsed = Subscription::parse(&subscription_json(endpoint, p256dh, AUTH), false);
            assert_eq!(parsed, Err(ParseSubscriptionError::InvalidPublicKey), "{p256dh}");
        }
        for auth in ["", &AUTH[..21], &format!("{AUTH}AA"), "not base64 at all!!!!!"] {
            assert_eq!(
                Subscription::parse(&subscription_json(endpoint, P256DH, auth), false),
                Err(ParseSubscriptionError::InvalidAuth),
                "{auth}"
            );
        }
    }

    #[test]
    fn rejects_text_that_is_not_a_subscription() {
        for text in [
            "",
            "https://push.example.com/w/secret",
            "\"https://push.example.com/w/secret\"",
            "{}",
            r#"{"endpoint":"https://push.example.com/w"}"#,
            r#"{"endpoint":"https://push.example.com/w","keys":{"p256dh":"x"}}"#,
            r#"{"endpoint":1,"keys":{"p256dh":"x","auth":"y"}}"#,
        ] {
            assert_eq!(Subscription::parse(text, true), Err(ParseSubscriptionError::NotASubscription), "{text}");
        }
    }

    #[test]
    fn debug_output_is_redacted() {
        let subscription = parse_with_endpoint("https://push.example.com/w/secret", false).unwrap();
        assert_eq!(format!("{subscription:?} {:?}", subscription.receiver), "Subscription(…) Receiver(…)");
    }
}
