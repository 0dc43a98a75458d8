//! The tracking mark: a correlation id that an email carries so that later receipts can be matched to its delivery.
//! The mark is in a header, in data that the provider echoes, and in the return path (VERP). It is signed, because
//! anyone can write to a bounce mailbox.

use std::fmt;
use std::str::FromStr;

use belfry_domain::key::ParseIdError;
use belfry_domain::{DeliveryId, hex};
use ring::hmac;

use super::constant_time_eq;

/// Length of the truncated HMAC in bytes. It must be short because the mark goes in an email address's local part,
/// which has at most 64 characters. The short length is safe because every forgery attempt costs an email or a request.
const SIGNATURE_LEN: usize = 8;

/// `<delivery>-<send>-<signature>`: only letters, digits and `-`, which every provider passes through. Contains no
/// address.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DeliveryMark {
    pub delivery: DeliveryId,
    pub send: u32,
    signature: [u8; SIGNATURE_LEN],
}

impl fmt::Display for DeliveryMark {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let id = self.delivery.to_string();
        write!(f, "{}-{}-{}", id.trim_start_matches(DeliveryId::PREFIX), self.send, hex(&self.signature))
    }
}

impl FromStr for DeliveryMark {
    type Err = ParseIdError;

    /// Case-insensitive, because relays may change the case of a local part.
    fn from_str(text: &str) -> Result<Self, ParseIdError> {
        let text = text.trim().to_ascii_lowercase();
        let [id, send, signature] = text.splitn(3, '-').collect::<Vec<_>>()[..] else { return Err(ParseIdError) };
        let mark = Self {
            delivery: format!("{}{id}", DeliveryId::PREFIX).parse()?,
            send: send.parse().map_err(|_| ParseIdError)?,
            signature: u64::from_str_radix(signature, 16).map_err(|_| ParseIdError)?.to_be_bytes(),
        };
        if mark.to_string() == text { Ok(mark) } else { Err(ParseIdError) }
    }
}

/// The installation's key for signing marks. It never changes, so a mark is the same on every attempt and node.
#[derive(Clone)]
pub struct MarkKey(hmac::Key);

impl MarkKey {
    #[must_use]
    pub fn new(secret: &[u8; 32]) -> Self {
        Self(hmac::Key::new(hmac::HMAC_SHA256, &[b"mark", secret.as_slice()].concat()))
    }

    #[must_use]
    pub fn sign(&self, delivery: DeliveryId, send: u32) -> DeliveryMark {
        let tag = hmac::sign(&self.0, &[delivery.to_string().as_bytes(), send.to_be_bytes().as_slice()].concat());
        let mut signature = [0; SIGNATURE_LEN];
        signature.copy_from_slice(&tag.as_ref()[..SIGNATURE_LEN]);
        DeliveryMark { delivery, send, signature }
    }

    #[must_use]
    pub fn verify(&self, mark: &DeliveryMark) -> bool {
        constant_time_eq(self.sign(mark.delivery, mark.send).signature, mark.signature)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn signatures_never_change() {
        // Python: hmac.new(b"mark" + secret, delivery_id + send.to_bytes(4, "big"), "sha256").hexdigest()[:16].
        let mark: DeliveryMark = "0123456789abcdef01234567-2-71083d3ef6ab8529".parse().unwrap();
        let key = MarkKey::new(&[7; 32]);
        assert_eq!(key.sign(mark.delivery, 2), mark);
        assert!(key.verify(&mark));
        assert!(!key.verify(&DeliveryMark { send: 3, ..mark }));
    }
}
