//! Keys and signatures of Standard Webhooks 1.0.

use std::fmt;
use std::str::FromStr;
use std::sync::Arc;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use ring::hmac;
use ring::signature::{Ed25519KeyPair, KeyPair};

use crate::ports::clock::Rng;

pub const HMAC_PREFIX: &str = "whsec_";
pub const ED25519_PREFIX: &str = "whsk_";
const INVALID_KEY_MESSAGE: &str = "must be whsec_ followed by 24 to 64 base64-encoded bytes, or whsk_ followed by a base64-encoded Ed25519 key \
     (32 or 64 bytes)";

#[derive(Clone)]
pub enum SigningKey {
    Hmac(Arc<hmac::Key>),
    Ed25519(Arc<Ed25519KeyPair>),
}

/// Generates a new key in text form. `prefix` is [`HMAC_PREFIX`] or [`ED25519_PREFIX`].
pub fn generate_key(prefix: &str, rng: &dyn Rng) -> String {
    format!("{prefix}{}", STANDARD.encode([(); 4].map(|()| rng.next_u64().to_be_bytes()).concat()))
}

impl FromStr for SigningKey {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, &'static str> {
        let decode = |prefix| STANDARD.decode(text.strip_prefix(prefix)?).ok();
        if let Some(secret) = decode(HMAC_PREFIX).filter(|secret| (24..=64).contains(&secret.len())) {
            return Ok(Self::Hmac(Arc::new(hmac::Key::new(hmac::HMAC_SHA256, &secret))));
        }
        let key_pair =
            match decode(ED25519_PREFIX).ok_or(INVALID_KEY_MESSAGE)?.split_at_checked(32).ok_or(INVALID_KEY_MESSAGE)? {
                (seed, []) => Ed25519KeyPair::from_seed_unchecked(seed),
                (seed, public_key) => Ed25519KeyPair::from_seed_and_public_key(seed, public_key),
            };
        key_pair.map(|key_pair| Self::Ed25519(Arc::new(key_pair))).map_err(|_| INVALID_KEY_MESSAGE)
    }
}

impl SigningKey {
    /// Returns one entry of the `webhook-signature` header. `content` is `id.timestamp.body`.
    #[must_use]
    pub fn sign(&self, content: &[u8]) -> String {
        match self {
            Self::Hmac(key) => signature_entry("v1,", hmac::sign(key, content).as_ref()),
            Self::Ed25519(pair) => signature_entry("v1a,", pair.sign(content).as_ref()),
        }
    }

    /// Returns the public key as `whpk_…`, for an Ed25519 key.
    #[must_use]
    pub fn public_key(&self) -> Option<String> {
        match self {
            Self::Hmac(_) => None,
            Self::Ed25519(pair) => Some(format!("whpk_{}", STANDARD.encode(pair.public_key()))),
        }
    }
}

fn signature_entry(prefix: &str, signature: &[u8]) -> String {
    let mut entry = String::with_capacity(prefix.len() + signature.len().div_ceil(3) * 4);
    entry.push_str(prefix);
    STANDARD.encode_string(signature, &mut entry);
    entry
}

impl fmt::Debug for SigningKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("SigningKey(…)")
    }
}
