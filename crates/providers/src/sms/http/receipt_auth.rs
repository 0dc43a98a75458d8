//! Authenticates delivery receipts in the way that the configuration describes.

use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use belfry_core::ports::callback::Callback;
use belfry_domain::UnixMs;
use belfry_provider_kit::setting::{ConfigError, config_error};
use http::HeaderName;
use ring::hmac;
use ring::signature::{ED25519, UnparsedPublicKey};
use secrecy::ExposeSecret as _;

use super::config::{ReceiptAuth, ReceiptsConfig};

/// Maximum difference between a signature's timestamp and this node's clock.
const TIMESTAMP_TOLERANCE: Duration = Duration::from_secs(5 * 60);
pub(super) const MIN_SECRET_LEN: usize = 16;
const ED25519_KEY_LEN: usize = 32;
const BODY_PLACEHOLDER: &str = "{body}";
const TIMESTAMP_PLACEHOLDER: &str = "{timestamp}";

/// Verifies the signature or token in a receipt's authentication header.
pub(super) struct Verifier {
    header: HeaderName,
    timestamp_header: Option<HeaderName>,
    /// The parts of the signed text that precede and follow the body.
    signed_prefix_and_suffix: (String, String),
    key: VerificationKey,
}

enum VerificationKey {
    /// The expected token as an HMAC key, with the HMAC of the token itself. Comparing HMACs takes constant time.
    Token(hmac::Key, hmac::Tag),
    Hmac(hmac::Key),
    Ed25519(UnparsedPublicKey<Vec<u8>>),
}

impl Verifier {
    /// Returns `None` for `auth = "reference"`, where only the message's signed reference authenticates a receipt.
    pub fn new(config: &ReceiptsConfig) -> Result<Option<Self>, ConfigError> {
        reject_unused_keys(config)?;
        let hmac_key = |secret: &[u8]| hmac::Key::new(hmac::HMAC_SHA256, secret);
        let key = match config.auth {
            ReceiptAuth::Reference => return Ok(None),
            ReceiptAuth::Token => {
                let token = require_secret(config)?;
                VerificationKey::Token(hmac_key(token), hmac::sign(&hmac_key(token), token))
            }
            ReceiptAuth::HmacSha256 => VerificationKey::Hmac(hmac_key(require_secret(config)?)),
            ReceiptAuth::Ed25519 => {
                VerificationKey::Ed25519(UnparsedPublicKey::new(&ED25519, parse_public_key(config)?))
            }
        };
        let header = parse_header_name("receipts.header", config.header.as_deref().unwrap_or_default())?;
        let timestamp_header = config.timestamp_header.as_deref();
        let timestamp_header = timestamp_header.map(|name| parse_header_name("receipts.timestamp_header", name));
        Ok(Some(Self {
            header,
            timestamp_header: timestamp_header.transpose()?,
            signed_prefix_and_suffix: signed_prefix_and_suffix(config)?,
            key,
        }))
    }

    pub fn is_authentic(&self, callback: &Callback<'_>, now: UnixMs) -> bool {
        let header_value = callback.headers.get(&self.header).and_then(|value| value.to_str().ok());
        let (Some(header_value), Some(signed_bytes)) = (header_value, self.signed_bytes(callback, now)) else {
            return false;
        };
        match &self.key {
            VerificationKey::Token(key, tag) => hmac::verify(key, header_value.as_bytes(), tag.as_ref()).is_ok(),
            VerificationKey::Hmac(key) => {
                decode_signature(header_value).is_some_and(|tag| hmac::verify(key, &signed_bytes, &tag).is_ok())
            }
            VerificationKey::Ed25519(key) => {
                decode_signature(header_value).is_some_and(|signature| key.verify(&signed_bytes, &signature).is_ok())
            }
        }
    }

    /// Returns the bytes that the provider signed, or `None` if a required timestamp is missing or not recent.
    fn signed_bytes(&self, callback: &Callback<'_>, now: UnixMs) -> Option<Vec<u8>> {
        let mut timestamp = "";
        if let Some(name) = &self.timestamp_header {
            timestamp = callback.headers.get(name)?.to_str().ok()?;
            let signed_at = UnixMs(i64::from(timestamp.parse::<u32>().ok()?) * 1000);
            if now.since(signed_at).max(signed_at.since(now)) > TIMESTAMP_TOLERANCE {
                return None;
            }
        }
        let (before, after) = &self.signed_prefix_and_suffix;
        let [before, after] = [before, after].map(|text| text.replace(TIMESTAMP_PLACEHOLDER, timestamp));
        Some([before.as_bytes(), callback.body, after.as_bytes()].concat())
    }
}

/// Decodes hex or base64, with or without the prefix `sha256=`.
fn decode_signature(text: &str) -> Option<Vec<u8>> {
    let text = text.strip_prefix("sha256=").unwrap_or(text);
    if !text.bytes().all(|byte| byte.is_ascii_hexdigit()) {
        return STANDARD.decode(text).ok();
    }
    belfry_domain::decode_hex(&text.to_ascii_lowercase())
}

/// Rejects settings that the chosen `auth` method ignores, so that nobody relies on a check that never runs.
fn reject_unused_keys(config: &ReceiptsConfig) -> Result<(), ConfigError> {
    let is_signed = matches!(config.auth, ReceiptAuth::HmacSha256 | ReceiptAuth::Ed25519);
    let settings = [
        ("receipts.header", config.header.is_some(), config.auth != ReceiptAuth::Reference),
        ("receipts.timestamp_header", config.timestamp_header.is_some(), is_signed),
        ("receipts.signed", config.signed.is_some(), is_signed),
        ("receipts.public_key", config.public_key.is_some(), config.auth == ReceiptAuth::Ed25519),
        (
            "receipts.secret_file",
            config.secret.is_some(),
            matches!(config.auth, ReceiptAuth::Token | ReceiptAuth::HmacSha256),
        ),
    ];
    match settings.into_iter().find(|(_, is_set, is_used)| *is_set && !*is_used) {
        Some((key, ..)) => Err(config_error(key, "is not used with this value of receipts.auth; remove it")),
        None => Ok(()),
    }
}

fn require_secret(config: &ReceiptsConfig) -> Result<&[u8], ConfigError> {
    let secret = config.secret.as_ref().map(|secret| secret.expose_secret().trim().as_bytes());
    secret.filter(|secret| secret.len() >= MIN_SECRET_LEN).ok_or_else(|| {
        config_error("receipts.secret_file", format!("must hold a secret of at least {MIN_SECRET_LEN} characters"))
    })
}

fn parse_public_key(config: &ReceiptsConfig) -> Result<Vec<u8>, ConfigError> {
    let key = config.public_key.as_ref().and_then(|text| STANDARD.decode(text.trim()).ok());
    key.filter(|key| key.len() == ED25519_KEY_LEN).ok_or_else(|| {
        config_error("receipts.public_key", "must be the provider's Ed25519 public key: 32 bytes in base64")
    })
}

fn parse_header_name(key: &'static str, name: &str) -> Result<HeaderName, ConfigError> {
    name.parse().map_err(|_| config_error(key, "must be the name of a header of the provider's receipts"))
}

fn signed_prefix_and_suffix(config: &ReceiptsConfig) -> Result<(String, String), ConfigError> {
    let signed = config.signed.as_deref().unwrap_or(BODY_PLACEHOLDER);
    let is_literal = |text: &str| !text.replace(TIMESTAMP_PLACEHOLDER, "").contains('{');
    let affixes = signed.split_once(BODY_PLACEHOLDER).filter(|(before, after)| is_literal(before) && is_literal(after));
    let Some((before, after)) = affixes else {
        return Err(config_error(
            "receipts.signed",
            "must contain {body} once, and no other placeholder than {timestamp}",
        ));
    };
    // The timestamp must be part of the signed text, or it would not prevent replay attacks.
    if signed.contains(TIMESTAMP_PLACEHOLDER) != config.timestamp_header.is_some() {
        return Err(config_error("receipts.signed", "must contain {timestamp} if and only if timestamp_header is set"));
    }
    Ok((before.to_owned(), after.to_owned()))
}

#[cfg(test)]
mod tests {
    use belfry_domain::hex;
    use http::HeaderMap;

    use super::*;

    const SECRET: &str = "0123456789abcdef";

    /// Builds a verifier from TOML settings separated by `; `.
    fn build_verifier(settings: &str) -> Result<Option<Verifier>, ConfigError> {
        let required_settings = "id_pointer = '/id'\nstatus_pointer = '/status'\ndelivered = []\nfailed = []";
        Verifier::new(&toml::from_str(&format!("{required_settings}\n{}", settings.replace("; ", "\n"))).unwrap())
    }

    fn is_authentic(verifier: &Verifier, value: &str, now_secs: i64) -> bool {
        let headers = [("x-auth", value), ("x-time", "1000")];
        let headers: HeaderMap =
            headers.into_iter().map(|(name, value)| (HeaderName::from_static(name), value.parse().unwrap())).collect();
        verifier
            .is_authentic(&Callback { query: None, headers: &headers, body: b"{timestamp}" }, UnixMs(now_secs * 1000))
    }

    #[test]
    fn an_hmac_is_accepted_in_hex_or_base64_while_it_is_recent() {
        let settings =
            "auth = 'hmac_sha256'; header = 'X-Auth'; timestamp_header = 'X-Time'; signed = '{timestamp}.{body}'";
        let verifier = build_verifier(&format!("{settings}; secret = '{SECRET}'")).unwrap().unwrap();
        let tag = hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, SECRET.as_bytes()), b"1000.{timestamp}");
        let hex_tag = hex(tag.as_ref());
        for signature in [hex_tag.clone(), format!("sha256={hex_tag}"), STANDARD.encode(tag)] {
            let results = [699, 700, 1300, 1301].map(|now| is_authentic(&verifier, &signature, now));
            assert_eq!(results, [false, true, true, false]);
        }
        for signature in ["", &hex_tag[..32], &hex_tag[1..], SECRET] {
            assert!(!is_authentic(&verifier, signature, 1000), "{signature}");
        }
    }

    #[test]
    fn a_token_must_match_exactly() {
        let verifier =
            build_verifier(&format!("auth = 'token'; header = 'X-Auth'; secret = '{SECRET}'")).unwrap().unwrap();
        assert_eq!([SECRET, &SECRET[1..], ""].map(|token| is_authentic(&verifier, token, 0)), [true, false, false]);
    }

    #[test]
    fn incomplete_or_ineffective_settings_are_reported_by_config_key() {
        let hmac_settings = format!("auth = 'hmac_sha256'; secret = '{SECRET}'");
        for (settings, expected_key) in [
            ("auth = 'token'; header = 'X-Auth'; secret = 'short'", "receipts.secret_file"),
            ("auth = 'ed25519'; header = 'X-Auth'; public_key = 'AAAA'", "receipts.public_key"),
            ("auth = 'reference'; header = 'X-Auth'", "receipts.header"),
            (hmac_settings.as_str(), "receipts.header"),
            (format!("{hmac_settings}; header = 'a'; timestamp_header = 'b'").as_str(), "receipts.signed"),
            (format!("{hmac_settings}; header = 'a'; signed = '{{url}}{{body}}'").as_str(), "receipts.signed"),
        ] {
            assert_eq!(build_verifier(settings).err().map(|error| error.key), Some(expected_key), "{settings}");
        }
    }
}
