//! Keyed hashes under the installation's secret.

use ring::hmac;

/// The installation's secret, prepared as an HMAC key.
#[derive(Clone)]
pub struct Secret(hmac::Key);

impl std::fmt::Debug for Secret {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        out.write_str("Secret(…)")
    }
}

impl Secret {
    #[must_use]
    pub fn new(secret: &[u8; 32]) -> Self {
        Self(hmac::Key::new(hmac::HMAC_SHA256, secret))
    }

    /// Returns the hash under which a normalised address is stored.
    #[must_use]
    pub fn address_hash(&self, address: &str) -> String {
        belfry_domain::hex(&self.hash(&[b"address", address.as_bytes()])[..16])
    }

    /// HMAC-SHA256 over length-prefixed parts, so that parts cannot run together.
    #[must_use]
    pub fn hash(&self, parts: &[&[u8]]) -> [u8; 32] {
        let mut mac = hmac::Context::with_key(&self.0);
        for part in parts {
            mac.update(&(part.len() as u64).to_be_bytes());
            mac.update(part);
        }
        let tag = mac.sign();
        std::array::from_fn(|index| tag.as_ref()[index])
    }
}
