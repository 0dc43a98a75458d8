//! Verifies, for receivers, that a webhook came from Belfry. Implements Standard Webhooks 1.0 with HMAC-SHA256 (`v1`)
//! and ed25519 (`v1a`).

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use reqwest::header::HeaderMap;
use ring::hmac;
use ring::signature::{ED25519, UnparsedPublicKey};

use crate::{Error, system};

/// Maximum number of signatures checked. Each costs a pass over the body, and anyone can send a long list.
const MAX_SIGNATURES: usize = 16;

/// Verifies the signature and timestamp of incoming webhooks.
#[derive(Clone)]
pub struct Verifier {
    keys: Vec<VerificationKey>,
    tolerance: Duration,
}

#[derive(Clone)]
enum VerificationKey {
    Hmac(Box<hmac::Key>),
    Ed25519(Vec<u8>),
}

/// The reason that a webhook failed verification.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Unverified {
    #[error("the header {0} is missing or invalid")]
    Header(&'static str),
    #[error("webhook-timestamp is outside the tolerance; this indicates a replay or clock skew")]
    Stale,
    #[error("no signature matches any of the keys")]
    Signature,
}

impl Verifier {
    /// Takes keys as returned by `GET /v1/endpoints/{id}/secret`: `whsec_…`, or the public `whpk_…`. Pass two during a
    /// rotation.
    ///
    /// # Errors
    /// No key was given, or a key is malformed.
    pub fn new<K: AsRef<str>>(keys: impl IntoIterator<Item = K>) -> Result<Self, Error> {
        let keys: Option<Vec<VerificationKey>> =
            keys.into_iter().map(|key| VerificationKey::parse(key.as_ref().trim())).collect();
        let message = "a webhook key must be whsec_ followed by 24 to 64 bytes in base64, or whpk_ followed by 32 bytes in \
             base64";
        let keys = keys.filter(|keys| !keys.is_empty()).ok_or_else(|| Error::Usage(message.to_owned()))?;
        Ok(Self { keys, tolerance: Duration::from_secs(300) })
    }

    /// Sets how far a webhook's timestamp may differ from now, in either direction. Defaults to five minutes.
    #[must_use]
    pub const fn tolerance(mut self, tolerance: Duration) -> Self {
        self.tolerance = tolerance;
        self
    }

    /// Verifies a webhook. `body` must be the raw bytes as received, not parsed and re-serialized. Returns the
    /// `webhook-id`, which is the same on every attempt: use it to drop duplicates.
    ///
    /// # Errors
    /// The webhook could not be verified and must not be trusted.
    pub fn verify<'a>(&self, headers: &'a HeaderMap, body: &[u8]) -> Result<&'a str, Unverified> {
        self.verify_at(headers, body, system::now())
    }

    /// Like [`Self::verify`], with an explicit current time.
    ///
    /// # Errors
    /// Same as [`Self::verify`].
    pub fn verify_at<'a>(&self, headers: &'a HeaderMap, body: &[u8], now: SystemTime) -> Result<&'a str, Unverified> {
        let read_header = |name: &'static str| {
            headers.get(name).and_then(|value| value.to_str().ok()).ok_or(Unverified::Header(name))
        };
        let (id, timestamp) = (read_header("webhook-id")?, read_header("webhook-timestamp")?);
        let signatures = read_header("webhook-signature")?;
        let timestamp_secs: u64 = timestamp.parse().map_err(|_| Unverified::Header("webhook-timestamp"))?;
        if now.duration_since(UNIX_EPOCH).unwrap_or_default().as_secs().abs_diff(timestamp_secs)
            > self.tolerance.as_secs()
        {
            return Err(Unverified::Stale);
        }
        let signed_content = [id.as_bytes(), b".", timestamp.as_bytes(), b".", body].concat();
        let mut signatures = signatures.split(' ').take(MAX_SIGNATURES).filter_map(|entry| {
            let (version, signature) = entry.split_once(',')?;
            Some((version, STANDARD.decode(signature).ok()?))
        });
        let is_valid = signatures.any(|(version, signature_bytes)| {
            self.keys.iter().any(|key| key.is_valid_signature(version, &signature_bytes, &signed_content))
        });
        if is_valid { Ok(id) } else { Err(Unverified::Signature) }
    }
}

impl VerificationKey {
    fn parse(text: &str) -> Option<Self> {
        let (kind, encoded) = text.split_once('_')?;
        let bytes = STANDARD.decode(encoded).ok()?;
        match (kind, bytes.len()) {
            ("whsec", 24..=64) => Some(Self::Hmac(Box::new(hmac::Key::new(hmac::HMAC_SHA256, &bytes)))),
            ("whpk", 32) => Some(Self::Ed25519(bytes)),
            _ => None,
        }
    }

    /// The key determines the algorithm, never the message: a public key must not be usable as an HMAC secret.
    fn is_valid_signature(&self, version: &str, signature: &[u8], signed_content: &[u8]) -> bool {
        match self {
            Self::Hmac(key) => version == "v1" && hmac::verify(key, signed_content, signature).is_ok(),
            Self::Ed25519(key) => {
                version == "v1a" && UnparsedPublicKey::new(&ED25519, key).verify(signed_content, signature).is_ok()
            }
        }
    }
}

impl std::fmt::Debug for Verifier {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.debug_struct("Verifier").field("tolerance", &self.tolerance).finish_non_exhaustive()
    }
}
