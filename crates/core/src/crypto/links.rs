//! Links in messages that a recipient can use without logging in. Their content is sealed (encrypted and
//! authenticated), so nobody can read or forge one. Sealing is deterministic, because a resent message must be
//! identical.

use std::collections::BTreeMap;
use std::fmt;
use std::str::FromStr;
use std::sync::Arc;
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use belfry_domain::engagement::Track;
use belfry_domain::{ChannelKind, DeliveryId, UnixMs};
use ring::aead::{Aad, CHACHA20_POLY1305, LessSafeKey, NONCE_LEN, Nonce, UnboundKey};
use ring::hmac;
use serde::{Deserialize, Serialize};

use crate::ports::deliveries::Owner;

/// Maximum length of a token that is parsed, in bytes.
pub const MAX_TOKEN_BYTES: usize = 2048;
/// Length of the token prefix that identifies the sealing key.
const KEY_ID_LEN: usize = 4;
const KEY_BYTES: usize = 32;

/// How long the link in an email can change preferences. Unsubscribing never expires, because it must still work for
/// someone who finds the email years later. A link's expiry also tells its age, so this must not change.
pub const EMAIL_LINK_TTL: Duration = Duration::from_secs(180 * 24 * 3600);

/// The content of a link: the recipient or address that it acts for, and the context of its message.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct LinkPayload {
    #[serde(rename = "t")]
    pub tenant: String,
    #[serde(rename = "e")]
    pub environment: String,
    /// If absent, the link acts for whoever owns the address.
    #[serde(rename = "r", default, skip_serializing_if = "Option::is_none")]
    pub recipient: Option<String>,
    /// Takes the place of `recipient` in an opened link whose id may have a new owner. Only opt-outs reach that id.
    #[serde(skip)]
    pub reused_id: Option<String>,
    #[serde(rename = "a", default, skip_serializing_if = "Option::is_none")]
    pub address: Option<LinkedAddress>,
    /// The address in full, if the email was sent to it alone. The pages look up the recipients who have it.
    #[serde(rename = "m", default, skip_serializing_if = "Option::is_none")]
    pub email: Option<String>,
    /// The category, or else the class, of the message that contains the link.
    #[serde(rename = "c", default, skip_serializing_if = "Option::is_none")]
    pub category: Option<String>,
    /// The class, if `category` is not one.
    #[serde(rename = "k", default, skip_serializing_if = "Option::is_none")]
    pub class: Option<String>,
    #[serde(rename = "l", default, skip_serializing_if = "Option::is_none")]
    pub locale: Option<String>,
    /// The id of the brand that the pages show.
    #[serde(rename = "b", default, skip_serializing_if = "Option::is_none")]
    pub brand: Option<String>,
    /// Whether the brand was a workspace when the link was created. The link then acts within it.
    #[serde(rename = "w", default, skip_serializing_if = "std::ops::Not::not")]
    pub is_workspace: bool,
    /// When the link expires; it still works for unsubscribing afterwards.
    #[serde(rename = "u")]
    pub expires_at: UnixMs,
    /// The email that contains the link, for which an unsubscribe is counted.
    #[serde(rename = "d", default, skip_serializing_if = "Option::is_none")]
    pub delivery: Option<DeliveryId>,
}

/// An address as delivery records store it: hashed and masked.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct LinkedAddress {
    #[serde(rename = "k")]
    pub channel: ChannelKind,
    #[serde(rename = "h")]
    pub hash: String,
    #[serde(rename = "m")]
    pub mask: String,
}

impl LinkPayload {
    #[must_use]
    pub fn owner(&self) -> Owner {
        Owner { tenant: self.tenant.clone(), environment: self.environment.clone() }
    }
}

impl fmt::Debug for LinkPayload {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Link(…)")
    }
}

/// Identifies a key without revealing it. Everything that the key seals starts with its id.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct KeyId([u8; KEY_ID_LEN]);

impl KeyId {
    /// Returns the key of sealed bytes, or of their version stamp.
    #[must_use]
    pub fn of(sealed: &[u8]) -> Option<Self> {
        sealed.first_chunk().copied().map(Self)
    }
}

impl fmt::Display for KeyId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:08x}", u32::from_be_bytes(self.0))
    }
}

impl FromStr for KeyId {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let id = u32::from_str_radix(text, 16).ok().map(|number| Self(number.to_be_bytes()));
        id.filter(|id| id.to_string() == text).ok_or("must be a key id of 8 lowercase hexadecimal digits")
    }
}

/// The key that seals and opens links. Its `Debug` output contains no key material.
pub struct SealingKey {
    id: [u8; KEY_ID_LEN],
    nonce_key: hmac::Key,
    encryption_key: LessSafeKey,
}

impl fmt::Debug for SealingKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("SealingKey(…)")
    }
}

impl SealingKey {
    /// Derives the key from a secret, which should have at least 32 unpredictable bytes.
    ///
    /// # Panics
    /// Never: the derived keys have the required lengths.
    #[must_use]
    #[expect(clippy::expect_used, reason = "HMAC-SHA256 output is exactly as long as a ChaCha20-Poly1305 key")]
    pub fn new(secret: &[u8]) -> Self {
        let master_key = hmac::Key::new(hmac::HMAC_SHA256, secret);
        let derive = |label: &str| hmac::sign(&master_key, label.as_bytes());
        let mut id = [0; KEY_ID_LEN];
        id.copy_from_slice(&derive("belfry link name").as_ref()[..KEY_ID_LEN]);
        let encryption_key = UnboundKey::new(&CHACHA20_POLY1305, &derive("belfry link sealing").as_ref()[..KEY_BYTES]);
        Self {
            id,
            nonce_key: hmac::Key::new(hmac::HMAC_SHA256, derive("belfry link nonce").as_ref()),
            encryption_key: LessSafeKey::new(encryption_key.expect("the key is 32 bytes long")),
        }
    }

    /// Seals a link deterministically. The nonce is an HMAC of the plaintext, so it repeats only with the same content
    /// (as in RFC 5297, with a different cipher).
    ///
    /// # Panics
    /// Never: a link always serialises and is short.
    #[must_use]
    #[expect(clippy::expect_used, reason = "serializing plain data cannot fail")]
    pub fn seal(&self, link: &LinkPayload) -> String {
        URL_SAFE_NO_PAD.encode(self.seal_bytes(serde_json::to_vec(link).expect("plain data serializes to JSON")))
    }

    /// Returns the key id, the nonce, then the ciphertext. The first 16 bytes differ for different plaintexts, so they
    /// can serve as a document's version stamp in a compare-and-swap.
    pub fn seal_bytes(&self, plaintext: Vec<u8>) -> Vec<u8> {
        self.encrypt(self.derive_nonce(&plaintext), plaintext)
    }

    /// Like [`Self::seal_bytes`], for the plaintext of a value that another key sealed with the version stamp
    /// `old_stamp`. The result has a stamp of its own, so a store never takes it for a repeat of another writer's write.
    pub(super) fn reseal_bytes(&self, old_stamp: &[u8], plaintext: Vec<u8>) -> Vec<u8> {
        self.encrypt(self.derive_nonce(&[b"reseal", old_stamp, &plaintext].concat()), plaintext)
    }

    #[must_use]
    pub const fn id(&self) -> KeyId {
        KeyId(self.id)
    }

    #[expect(clippy::expect_used, reason = "encryption fails only for gigabytes of input")]
    fn encrypt(&self, nonce: [u8; NONCE_LEN], mut buffer: Vec<u8>) -> Vec<u8> {
        let aad = Aad::from(self.id);
        self.encryption_key
            .seal_in_place_append_tag(Nonce::assume_unique_for_key(nonce), aad, &mut buffer)
            .expect("the message is short enough to encrypt");
        [&self.id[..], &nonce, &buffer].concat()
    }

    fn derive_nonce(&self, plaintext: &[u8]) -> [u8; NONCE_LEN] {
        let mut nonce = [0; NONCE_LEN];
        nonce.copy_from_slice(&hmac::sign(&self.nonce_key, plaintext).as_ref()[..NONCE_LEN]);
        nonce
    }

    /// Decrypts the output of `seal_bytes`. `None` if another key sealed it or it was altered.
    pub fn open_bytes(&self, token: &[u8]) -> Option<Vec<u8>> {
        let after_key_id = token.strip_prefix(&self.id)?;
        let (nonce, ciphertext) = after_key_id.split_at_checked(NONCE_LEN)?;
        let nonce: [u8; NONCE_LEN] = nonce.try_into().ok()?;
        let mut ciphertext = ciphertext.to_vec();
        let aad = Aad::from(self.id);
        let plaintext =
            self.encryption_key.open_in_place(Nonce::assume_unique_for_key(nonce), aad, &mut ciphertext).ok()?;
        Some(plaintext.to_vec())
    }
}

/// Opens `token` with whichever of `keys` sealed it. `None` if none did.
#[must_use]
pub fn open_link<'a>(keys: impl IntoIterator<Item = &'a SealingKey>, token: &str) -> Option<LinkPayload> {
    serde_json::from_slice(&open_token(keys, token)?).ok()
}

pub(super) fn open_token<'a>(keys: impl IntoIterator<Item = &'a SealingKey>, token: &str) -> Option<Vec<u8>> {
    if token.len() > MAX_TOKEN_BYTES {
        return None;
    }
    let token = URL_SAFE_NO_PAD.decode(token).ok()?;
    keys.into_iter().find_map(|key| key.open_bytes(&token))
}

/// Settings for links and for the pages that they lead to.
#[derive(Clone, Debug, Default)]
pub struct LinkPolicy {
    /// The installation's public URL, without a trailing slash.
    pub base_url: String,
    /// Whether real email is sent although `base_url` is only the listen address. Tracking would break its links.
    pub is_unreachable: bool,
    /// The sender name shown on the pages.
    pub sender: Option<String>,
    /// The first key encrypts new links; all keys are tried for decryption. The installation's own key is tried too,
    /// and encrypts if this list is empty.
    pub keys: Vec<Arc<SealingKey>>,
    /// Page settings by class name.
    pub pages: BTreeMap<String, ClassPage>,
}

/// How a class is presented to recipients.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClassPage {
    /// Whether the class's emails include a way to unsubscribe.
    pub offers_unsubscribe: bool,
    pub track: Track,
    /// The class's display name, by language.
    pub titles: BTreeMap<String, String>,
}

#[cfg(test)]
mod tests {
    use super::*;

    fn link() -> LinkPayload {
        LinkPayload {
            reused_id: None,
            tenant: "acme".into(),
            environment: "live".into(),
            recipient: Some("ann".into()),
            email: None,
            address: Some(LinkedAddress {
                channel: ChannelKind::Email,
                hash: "ab".repeat(16),
                mask: "a…@example.com".into(),
            }),
            category: Some("marketing".into()),
            locale: Some("de-AT".into()),
            brand: None,
            class: None,
            is_workspace: false,
            delivery: None,
            expires_at: UnixMs(1_800_000_000_000),
        }
    }

    #[test]
    fn sealing_is_deterministic_and_only_the_same_key_opens_a_link() {
        let (key, other_key) = (SealingKey::new(&[1; 32]), SealingKey::new(&[2; 32]));
        let token = key.seal(&link());
        assert_eq!(token, SealingKey::new(&[1; 32]).seal(&link()));
        assert!(open_link([&other_key, &key], &token).is_some_and(|opened| opened == link()));
        assert_eq!(open_link([&other_key], &token), None);
        assert_ne!(token, other_key.seal(&link()));
        // Golden value: a format change breaks every link already sent.
        assert_eq!(token.len(), 255);
        assert_eq!(&token[..22], GOLDEN_TOKEN_PREFIX);
    }

    const GOLDEN_TOKEN_PREFIX: &str = "8v9mCBSlLtonFzkW93GYC0";

    #[test]
    fn tampered_and_truncated_tokens_do_not_open() {
        let key = SealingKey::new(&[1; 32]);
        let token = key.seal(&link());
        let bytes = URL_SAFE_NO_PAD.decode(&token).unwrap();
        for index in 0..bytes.len() {
            let mut tampered = bytes.clone();
            tampered[index] ^= 1;
            assert_eq!(open_link([&key], &URL_SAFE_NO_PAD.encode(&tampered)), None, "byte {index}");
            assert_eq!(open_link([&key], &URL_SAFE_NO_PAD.encode(&bytes[..index])), None, "truncated to {index} bytes");
        }
        for malformed_token in
            ["", "a", "æ", "%00", &token[1..], &format!("{token}A"), &"A".repeat(MAX_TOKEN_BYTES + 1)]
        {
            assert_eq!(open_link([&key], malformed_token), None);
        }
    }

    #[test]
    fn tokens_and_debug_output_reveal_no_content() {
        let token = SealingKey::new(&[1; 32]).seal(&link());
        let bytes = URL_SAFE_NO_PAD.decode(token).unwrap();
        for word in ["acme", "ann", "marketing", "example"] {
            assert!(!bytes.windows(word.len()).any(|window| window == word.as_bytes()), "{word}");
        }
        assert_eq!(format!("{:?} {:?}", link(), SealingKey::new(&[1; 32])), "Link(…) SealingKey(…)");
    }
}
