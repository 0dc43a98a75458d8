//! Signs JSON Web Tokens in the compact serialization (RFC 7515 7.1).

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use ring::rand::SystemRandom;
use ring::signature::{EcdsaKeyPair, RSA_PKCS1_SHA256, RsaKeyPair};

/// A private key and the algorithm that it signs with (RFC 7518 3.1).
#[derive(Clone, Copy)]
pub enum SigningKey<'a> {
    /// A key from [`parse_p256_key`](crate::pem::parse_p256_key).
    Es256(&'a EcdsaKeyPair),
    /// Signatures are deterministic.
    Rs256(&'a RsaKeyPair),
}

/// Signing failed, for example because the system's random number generator is unavailable.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct JwtSigningError;

/// Returns the signed token. `header` and `claims` are JSON texts and are encoded unchanged; the header's `alg` must
/// name the key's algorithm.
///
/// # Errors
/// [`JwtSigningError`].
pub fn sign(key: SigningKey<'_>, header: &str, claims: &str) -> Result<String, JwtSigningError> {
    let signing_input = format!("{}.{}", URL_SAFE_NO_PAD.encode(header), URL_SAFE_NO_PAD.encode(claims));
    let rng = SystemRandom::new();
    let signature = match key {
        SigningKey::Es256(key) => {
            key.sign(&rng, signing_input.as_bytes()).map_err(|_| JwtSigningError)?.as_ref().to_vec()
        }
        SigningKey::Rs256(key) => {
            let mut signature = vec![0; key.public().modulus_len()];
            key.sign(&RSA_PKCS1_SHA256, &rng, signing_input.as_bytes(), &mut signature).map_err(|_| JwtSigningError)?;
            signature
        }
    };
    Ok(format!("{signing_input}.{}", URL_SAFE_NO_PAD.encode(signature)))
}

#[cfg(test)]
mod tests {
    use ring::signature::{ECDSA_P256_SHA256_FIXED, KeyPair as _, UnparsedPublicKey};

    use super::*;
    use crate::pem::parse_p256_key;

    #[test]
    fn es256_token_encodes_its_json_unchanged_and_verifies() {
        let (key, _) =
            parse_p256_key(&rcgen::KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap().serialize_pem())
                .unwrap();
        let token = sign(SigningKey::Es256(&key), r#"{"alg":"ES256"}"#, "{}").unwrap();
        let (signing_input, signature) = token.rsplit_once('.').unwrap();
        assert_eq!(signing_input, "eyJhbGciOiJFUzI1NiJ9.e30");
        let public_key = UnparsedPublicKey::new(&ECDSA_P256_SHA256_FIXED, key.public_key().as_ref());
        public_key.verify(signing_input.as_bytes(), &URL_SAFE_NO_PAD.decode(signature).unwrap()).unwrap();
    }
}
