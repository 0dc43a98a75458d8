//! Push message encryption (RFC 8291, using the aes128gcm content coding of RFC 8188): a single record without padding,
//! under a key known only to the browser and this call.

use std::fmt;

use ring::aead::{AES_128_GCM, Aad, LessSafeKey, Nonce, UnboundKey};
use ring::agreement::{ECDH_P256, EphemeralPrivateKey, UnparsedPublicKey, agree_ephemeral};
use ring::error::Unspecified;
use ring::hkdf::{HKDF_SHA256, KeyType, Prk, Salt};
use ring::rand::{SecureRandom as _, SystemRandom};

use super::subscription::ReceiverKeys;

/// Length of an uncompressed P-256 point: 0x04, x, y.
pub(super) const POINT_LEN: usize = 65;
const SALT_LEN: usize = 16;
/// Record size. Push services are only required to accept bodies of up to 4096 bytes (RFC 8030 7.2).
const RECORD_SIZE: u32 = 4096;
/// Maximum plaintext size: 4096 bytes minus the salt, record size, key length, key, delimiter and tag.
pub const MAX_PLAINTEXT_BYTES: usize = 3993;
/// Delimiter that follows the plaintext of the last record (RFC 8188 section 2).
const LAST_RECORD_DELIMITER: u8 = 2;

/// The receiver's public key is not a point on the curve.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct NotOnCurveError;

/// Encrypts `plaintext`, at most [`MAX_PLAINTEXT_BYTES`] bytes, for `receiver` and returns the request body.
///
/// # Panics
/// If the system random number generator fails: no message may be sent under a guessable key.
pub(super) fn encrypt(plaintext: &[u8], receiver: &ReceiverKeys) -> Result<Vec<u8>, NotOnCurveError> {
    const RNG_FAILURE: &str = "the system random source failed";
    let rng = SystemRandom::new();
    let mut salt = [0; SALT_LEN];
    rng.fill(&mut salt).expect(RNG_FAILURE);
    let private_key = EphemeralPrivateKey::generate(&ECDH_P256, &rng).expect(RNG_FAILURE);
    let public_key = private_key.compute_public_key().expect("a new private key has a public key");
    let mut sender_public_key = [0; POINT_LEN];
    sender_public_key.copy_from_slice(public_key.as_ref());
    let receiver_key = UnparsedPublicKey::new(&ECDH_P256, &receiver.p256dh);
    let encrypted_body = agree_ephemeral(private_key, &receiver_key, |shared_secret| {
        seal(plaintext, &KeyExchange { shared_secret, receiver, sender_public_key, salt })
    });
    encrypted_body.map_err(|Unspecified| NotOnCurveError)?.map_err(|Unspecified| NotOnCurveError)
}

/// The inputs from which both sides derive their keys.
struct KeyExchange<'a> {
    /// The ECDH shared secret (the x coordinate).
    shared_secret: &'a [u8],
    receiver: &'a ReceiverKeys,
    sender_public_key: [u8; POINT_LEN],
    salt: [u8; SALT_LEN],
}

#[derive(PartialEq, Eq)]
struct ContentKeys {
    encryption_key: [u8; 16],
    nonce: [u8; 12],
}

impl fmt::Debug for ContentKeys {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Keys(…)")
    }
}

impl KeyExchange<'_> {
    /// Derives the input keying material (RFC 8291 3.3). It includes the receiver's authentication secret, so a push
    /// service that substitutes the public key still cannot read the message.
    fn derive_keying_material(&self) -> Result<[u8; 32], Unspecified> {
        let prk = Salt::new(HKDF_SHA256, &self.receiver.auth).extract(self.shared_secret);
        hkdf_expand(&prk, &[b"WebPush: info\0", &self.receiver.p256dh, &self.sender_public_key])
    }

    /// Derives the content encryption key and nonce (RFC 8188 2.2 and 2.3).
    fn derive_keys(&self) -> Result<ContentKeys, Unspecified> {
        let prk = Salt::new(HKDF_SHA256, &self.salt).extract(&self.derive_keying_material()?);
        Ok(ContentKeys {
            encryption_key: hkdf_expand(&prk, &[b"Content-Encoding: aes128gcm\0"])?,
            nonce: hkdf_expand(&prk, &[b"Content-Encoding: nonce\0"])?,
        })
    }
}

/// Encrypts the record and prepends the aes128gcm header: salt, record size and sender's public key.
fn seal(plaintext: &[u8], exchange: &KeyExchange<'_>) -> Result<Vec<u8>, Unspecified> {
    let keys = exchange.derive_keys()?;
    let mut record = Vec::with_capacity(plaintext.len() + 1 + AES_128_GCM.tag_len());
    record.extend_from_slice(plaintext);
    record.push(LAST_RECORD_DELIMITER);
    let key = LessSafeKey::new(UnboundKey::new(&AES_128_GCM, &keys.encryption_key)?);
    // The key is used for this record only, so its nonce (sequence number 0) is never reused.
    key.seal_in_place_append_tag(Nonce::assume_unique_for_key(keys.nonce), Aad::empty(), &mut record)?;
    let mut body = Vec::with_capacity(SALT_LEN + 4 + 1 + POINT_LEN + record.len());
    body.extend_from_slice(&exchange.salt);
    body.extend_from_slice(&RECORD_SIZE.to_be_bytes());
    body.push(POINT_LEN as u8);
    body.extend_from_slice(&exchange.sender_public_key);
    body.append(&mut record);
    Ok(body)
}

struct OutputLength(usize);

impl KeyType for OutputLength {
    fn len(&self) -> usize {
        self.0
    }
}

fn hkdf_expand<const N: usize>(prk: &Prk, info: &[&[u8]]) -> Result<[u8; N], Unspecified> {
    let mut output = [0; N];
    prk.expand(info, OutputLength(N))?.fill(&mut output)?;
    Ok(output)
}

#[cfg(test)]
mod tests {
    use base64::Engine as _;
    use base64::engine::general_purpose::URL_SAFE_NO_PAD;

    use super::*;

    fn decode_base64<const N: usize>(text: &str) -> [u8; N] {
        URL_SAFE_NO_PAD.decode(text).unwrap().try_into().unwrap()
    }

    fn receiver_keys() -> ReceiverKeys {
        ReceiverKeys {
            p256dh: decode_base64(
                "BCVxsr7N_eNgVRqvHtD0zTZsEc6-VV-JvLexhqUzORcxaOzi6-AYWXvTBHm4bjyPjs7Vd8pZGH6SRpkNtoIAiw4",
            ),
            auth: decode_base64("BTBZMqHH6r4Tts7J_aSIgg"),
        }
    }

    /// Test vector from RFC 8291, appendix A.
    #[test]
    fn matches_the_rfc_test_vector() {
        let secret: [u8; 32] = decode_base64("kyrL1jIIOHEzg3sM2ZWRHDRB62YACZhhSlknJ672kSs");
        let exchange = KeyExchange {
            shared_secret: &secret,
            receiver: &receiver_keys(),
            sender_public_key: decode_base64(
                "BP4z9KsN6nGRTbVYI_c7VJSPQTBtkgcy27mlmlMoZIIgDll6e3vCYLocInmYWAmS6TlzAC8wEqKK6PBru3jl7A8",
            ),
            salt: decode_base64("DGv6ra1nlYgDCS1FRnbzlw"),
        };
        let expected_keying_material: [u8; 32] = decode_base64("S4lYMb_L0FxCeq0WhDx813KgSYqU26kOyzWUdsXYyrg");
        assert_eq!(exchange.derive_keying_material().unwrap(), expected_keying_material);
        let expected_keys = ContentKeys {
            encryption_key: decode_base64("oIhVW04MRdy2XN9CiKLxTg"),
            nonce: decode_base64("4h_95klXJ5E_qnoN"),
        };
        assert!(exchange.derive_keys().unwrap() == expected_keys);
        let body = seal(b"When I grow up, I want to be a watermelon", &exchange).unwrap();
        assert_eq!(
            URL_SAFE_NO_PAD.encode(body),
            "DGv6ra1nlYgDCS1FRnbzlwAAEABBBP4z9KsN6nGRTbVYI_c7VJSPQTBtkgcy27mlmlMoZIIgDll6e3vCYLocInmYWAmS6Tlz\
             AC8wEqKK6PBru3jl7A_yl95bQpu6cVPTpK4Mqgkf1CXztLVBSt2Ks3oZwbuwXPXLWyouBWLVWGNWQexSgSxsj_Qulcy4a-fN"
        );
    }

    #[test]
    fn the_longest_plaintext_fills_the_record() {
        let body = encrypt(&[b' '; MAX_PLAINTEXT_BYTES], &receiver_keys()).unwrap();
        assert_eq!(body.len(), RECORD_SIZE as usize);
        assert_eq!(encrypt(b"", &receiver_keys()).unwrap().len(), 16 + 4 + 1 + POINT_LEN + 1 + 16);
    }

    #[test]
    fn no_two_calls_share_a_key() {
        let [first_body, second_body] = [(), ()].map(|()| encrypt(b"{}", &receiver_keys()).unwrap());
        assert_ne!(first_body[..SALT_LEN], second_body[..SALT_LEN]);
        assert_ne!(
            first_body[SALT_LEN + 5..SALT_LEN + 5 + POINT_LEN],
            second_body[SALT_LEN + 5..SALT_LEN + 5 + POINT_LEN]
        );
    }

    #[test]
    fn a_key_off_the_curve_is_refused() {
        let mut off_curve_keys = receiver_keys();
        off_curve_keys.p256dh[64] ^= 1;
        assert_eq!(encrypt(b"{}", &off_curve_keys), Err(NotOnCurveError));
        assert_eq!(encrypt(b"{}", &ReceiverKeys { p256dh: [4; POINT_LEN], ..off_curve_keys }), Err(NotOnCurveError));
    }
}
