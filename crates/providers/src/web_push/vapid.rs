//! VAPID (RFC 8292): the key that identifies Belfry to push services, and the tokens signed with it.
//!
//! A subscription accepts messages only under the key it was created with, so the key is generated once and never
//! changed. Tokens are short-lived, one per push service.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::{STANDARD, URL_SAFE_NO_PAD};
use belfry_core::ports::clock::{Clock, MonotonicTime};
use belfry_domain::UnixMs;
use belfry_provider_kit::jwt::{self, SigningKey};
use belfry_provider_kit::pem::parse_p256_key;
use http::HeaderValue;
use parking_lot::Mutex;
use ring::rand::SystemRandom;
use ring::signature::{ECDSA_P256_SHA256_FIXED_SIGNING, EcdsaKeyPair, KeyPair as _};
use secrecy::SecretString;
use serde::Serialize;

const RNG_FAILURE: &str = "the system random source failed";

/// A new VAPID key.
pub struct GeneratedKey {
    /// For `vapid_key_file`: PKCS#8 in PEM.
    pub pem: SecretString,
    /// For the browser's `pushManager.subscribe({ applicationServerKey })`: the uncompressed point
    /// in base64url without padding.
    pub public_key: String,
}

/// Generates a VAPID key.
///
/// # Panics
/// If the system random number generator fails.
#[must_use]
pub fn generate() -> GeneratedKey {
    let rng = SystemRandom::new();
    let der = EcdsaKeyPair::generate_pkcs8(&ECDSA_P256_SHA256_FIXED_SIGNING, &rng).expect(RNG_FAILURE);
    let key_pair = EcdsaKeyPair::from_pkcs8(&ECDSA_P256_SHA256_FIXED_SIGNING, der.as_ref(), &rng)
        .expect("a newly generated key parses");
    GeneratedKey { pem: SecretString::from(der_to_pem(der.as_ref())), public_key: encode_public_key(&key_pair) }
}

fn der_to_pem(der: &[u8]) -> String {
    let base64_text = STANDARD.encode(der);
    let mut pem = String::from("-----BEGIN PRIVATE KEY-----\n");
    let mut rest = base64_text.as_str();
    while !rest.is_empty() {
        let (line, after) = rest.split_at(rest.len().min(64));
        pem.push_str(line);
        pem.push('\n');
        rest = after;
    }
    pem.push_str("-----END PRIVATE KEY-----\n");
    pem
}

/// Imports a key in the format of other libraries: the private scalar and the public point, each in base64url.
///
/// # Errors
/// [`InvalidVapidKeyError`] if either value is invalid or they do not form a pair.
pub fn import(private_key: &str, public_key: &str) -> Result<GeneratedKey, InvalidVapidKeyError> {
    // PKCS#8 (RFC 5208) wrapping a P-256 EC key (RFC 5915). The encoding is fixed except for the scalar and the point.
    const PKCS8_PREFIX: [u8; 36] = [
        0x30, 0x81, 0x87, 0x02, 0x01, 0x00, 0x30, 0x13, 0x06, 0x07, 0x2a, 0x86, 0x48, 0xce, 0x3d, 0x02, 0x01, 0x06,
        0x08, 0x2a, 0x86, 0x48, 0xce, 0x3d, 0x03, 0x01, 0x07, 0x04, 0x6d, 0x30, 0x6b, 0x02, 0x01, 0x01, 0x04, 0x20,
    ];
    const PUBLIC_KEY_PREFIX: [u8; 5] = [0xa1, 0x44, 0x03, 0x42, 0x00];
    let decode = |text: &str, expected_len: usize| {
        let bytes = URL_SAFE_NO_PAD.decode(text.trim().trim_end_matches('=')).map_err(|_| InvalidVapidKeyError)?;
        if bytes.len() == expected_len { Ok(bytes) } else { Err(InvalidVapidKeyError) }
    };
    let der =
        [PKCS8_PREFIX.as_slice(), &decode(private_key, 32)?, &PUBLIC_KEY_PREFIX, &decode(public_key, 65)?].concat();
    let pem = der_to_pem(&der);
    let key = VapidKey::from_pem(&pem).map_err(|_| InvalidVapidKeyError)?;
    Ok(GeneratedKey { pem: SecretString::from(pem), public_key: key.public_key })
}

/// Returns the `applicationServerKey` for a PEM private key.
///
/// # Errors
/// [`InvalidVapidKeyError`].
pub fn public_key_from_pem(pem: &str) -> Result<String, InvalidVapidKeyError> {
    VapidKey::from_pem(pem).map(|key| key.public_key).map_err(|_| InvalidVapidKeyError)
}

/// The text is not a PKCS#8 P-256 key in PEM.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("contains no PKCS#8 P-256 key (a PEM file that starts with BEGIN PRIVATE KEY)")]
pub struct InvalidVapidKeyError;

fn encode_public_key(key_pair: &EcdsaKeyPair) -> String {
    URL_SAFE_NO_PAD.encode(key_pair.public_key())
}

pub(super) struct VapidKey {
    key_pair: EcdsaKeyPair,
    public_key: String,
}

impl VapidKey {
    /// # Errors
    /// A description of the problem and the expected format. Never contains key material.
    pub fn from_pem(pem: &str) -> Result<Self, String> {
        let (key_pair, _) = parse_p256_key(pem)?;
        Ok(Self { public_key: encode_public_key(&key_pair), key_pair })
    }

    pub fn public_key(&self) -> &str {
        &self.public_key
    }
}

/// Token lifetime by the local clock. RFC 8292 section 2 allows at most 24 hours; half of that tolerates some hours of
/// clock skew in either direction.
const TOKEN_LIFETIME: Duration = Duration::from_secs(12 * 60 * 60);
/// A token is renewed at half its lifetime. Apple asks for at most one renewal per hour.
const RENEWAL_INTERVAL: Duration = Duration::from_secs(6 * 60 * 60);
/// A token is renewed immediately if, after a wall-clock change, its remaining lifetime is within this margin of zero
/// or of the 24-hour maximum. The clock was then wrong when the token was issued.
const EXPIRY_MARGIN: Duration = Duration::from_secs(60 * 60);
/// The longest lifetime that RFC 8292 allows.
const MAX_TOKEN_LIFETIME: Duration = Duration::from_secs(24 * 60 * 60);
/// Maximum cached tokens, far above the number of real push services. Whoever registers a subscription chooses its
/// service, so an unbounded cache could exhaust memory.
const MAX_ORIGINS: usize = 1024;

/// Issues and caches the `Authorization` header for each push service.
pub(super) struct VapidTokenCache {
    key: VapidKey,
    subject: String,
    clock: Arc<dyn Clock>,
    tokens_by_origin: Mutex<HashMap<String, CachedVapidToken>>,
}

struct CachedVapidToken {
    header: HeaderValue,
    /// Age is measured on the monotonic clock: a wall clock that steps back and forth would cause constant renewals, or
    /// use of a token long after its expiry.
    issued_at: MonotonicTime,
    last_used_at: MonotonicTime,
    expires_at: UnixMs,
}

#[derive(Serialize)]
struct Claims<'a> {
    aud: &'a str,
    /// Expiry, in Unix seconds.
    exp: i64,
    sub: &'a str,
}

impl VapidTokenCache {
    pub fn new(key: VapidKey, subject: String, clock: Arc<dyn Clock>) -> Self {
        Self { key, subject, clock, tokens_by_origin: Mutex::default() }
    }

    pub fn public_key(&self) -> &str {
        self.key.public_key()
    }

    /// Returns the header for a request to `origin` (`https://push.example.com`, with the port unless it is the
    /// default).
    pub fn authorization(&self, origin: &str) -> HeaderValue {
        let (monotonic_now, now) = (self.clock.monotonic(), self.clock.now());
        let mut cache = self.tokens_by_origin.lock();
        if let Some(token) = cache.get_mut(origin).filter(|token| token.is_usable(monotonic_now, now)) {
            token.last_used_at = monotonic_now;
            return token.header.clone();
        }
        let expires_at = now.plus(TOKEN_LIFETIME);
        let header = self.sign_token(origin, expires_at);
        if cache.len() >= MAX_ORIGINS
            && let Some(least_recently_used) =
                cache.iter().min_by_key(|(_, token)| token.last_used_at).map(|(origin, _)| origin.clone())
        {
            cache.remove(&least_recently_used);
        }
        cache.insert(
            origin.to_owned(),
            CachedVapidToken {
                header: header.clone(),
                issued_at: monotonic_now,
                last_used_at: monotonic_now,
                expires_at,
            },
        );
        header
    }

    fn sign_token(&self, origin: &str, expires_at: UnixMs) -> HeaderValue {
        let claims = Claims { aud: origin, exp: expires_at.0.div_euclid(1000), sub: &self.subject };
        let claims = serde_json::to_string(&claims).expect("the claims serialize to JSON");
        let token = jwt::sign(SigningKey::Es256(&self.key.key_pair), r#"{"typ":"JWT","alg":"ES256"}"#, &claims)
            .expect(RNG_FAILURE);
        let mut header = HeaderValue::try_from(format!("vapid t={token}, k={}", self.key.public_key))
            .expect("base64url, commas and spaces are valid in a header");
        header.set_sensitive(true);
        header
    }
}

impl CachedVapidToken {
    fn is_usable(&self, monotonic_now: MonotonicTime, now: UnixMs) -> bool {
        let remaining = self.expires_at.since(now);
        monotonic_now.saturating_sub(self.issued_at) < RENEWAL_INTERVAL
            && remaining >= EXPIRY_MARGIN
            && remaining <= MAX_TOKEN_LIFETIME - EXPIRY_MARGIN
    }
}

#[cfg(test)]
mod tests;
