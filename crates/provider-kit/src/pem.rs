//! Parses PEM private keys and recognises what people commonly supply instead, so that each error explains the fix.

use ring::rand::SystemRandom;
use ring::signature::{ECDSA_P256_SHA256_FIXED_SIGNING, EcdsaKeyPair};
use rustls::pki_types::PrivatePkcs8KeyDer;
use rustls::pki_types::pem::PemObject as _;

/// Parses a key for ES256 (RFC 7518 3.4) and returns it with its DER encoding.
///
/// # Errors
/// A message that describes the problem and what is expected. It never contains key material.
pub fn parse_p256_key(text: &str) -> Result<(EcdsaKeyPair, PrivatePkcs8KeyDer<'static>), String> {
    let der = parse_pkcs8_key(text)?;
    match EcdsaKeyPair::from_pkcs8(&ECDSA_P256_SHA256_FIXED_SIGNING, der.secret_pkcs8_der(), &SystemRandom::new()) {
        Ok(key_pair) => Ok((key_pair, der)),
        Err(_) => Err("contains the wrong type of key; expected a P-256 key that includes its public key".to_owned()),
    }
}

/// Parses a PKCS#8 PEM key.
///
/// # Errors
/// As for [`parse_p256_key`].
pub fn parse_pkcs8_key(text: &str) -> Result<PrivatePkcs8KeyDer<'static>, String> {
    let parse = |pem: &str| PrivatePkcs8KeyDer::from_pem_slice(pem.as_bytes()).ok();
    parse(text).or_else(|| parse(&restore_line_breaks(text)?)).ok_or_else(|| describe_invalid_key(text))
}

/// Forms and environment variables often remove a key's line breaks, or turn them into spaces. Stored providers
/// have such keys.
fn restore_line_breaks(text: &str) -> Option<String> {
    const BEGIN: &str = "-----BEGIN PRIVATE KEY-----";
    const END: &str = "-----END PRIVATE KEY-----";
    let (body, _) = text.split_once(BEGIN)?.1.split_once(END)?;
    let body: String = body.split_whitespace().collect();
    Some(format!("{BEGIN}\n{body}\n{END}\n"))
}

/// Describes what was supplied instead of a private key, as far as that can be recognised.
pub(super) fn describe_invalid_key(text: &str) -> String {
    const EXPECTED: &str = "expected a PEM private key, from BEGIN PRIVATE KEY to END PRIVATE KEY";
    let contains = |marker: &str| text.contains(marker);
    if contains("BEGIN ENCRYPTED PRIVATE KEY") || contains("Proc-Type: 4,ENCRYPTED") {
        "is encrypted, and passphrases are not supported; decrypt it with openssl pkey -in OLD -out NEW".to_owned()
    } else if contains("BEGIN EC PRIVATE KEY") || contains("BEGIN RSA PRIVATE KEY") {
        "contains a key in a legacy format instead of PKCS#8 (BEGIN PRIVATE KEY); convert it with openssl pkey -in OLD \
         -out NEW"
            .to_owned()
    } else if contains("BEGIN PRIVATE KEY") && contains("\\n") {
        format!("contains a literal \\n instead of line breaks; {EXPECTED}, on separate lines")
    } else if contains("BEGIN PRIVATE KEY") && !text.trim().contains('\n') {
        format!("contains a private key without its line breaks; {EXPECTED}, on separate lines")
    } else if contains("BEGIN PRIVATE KEY") {
        format!("contains a corrupt or truncated private key; {EXPECTED}")
    } else if contains("BEGIN PUBLIC KEY") {
        format!("contains a public key; {EXPECTED}")
    } else if contains("BEGIN CERTIFICATE") {
        format!("contains a certificate without its key; {EXPECTED}")
    } else if contains("BEGIN OPENSSH PRIVATE KEY") {
        format!("contains an SSH key; {EXPECTED}")
    } else if text.trim_start().starts_with('/') && text.lines().count() == 1 {
        "is a path, not the file's contents; in a configuration file, use the setting that ends in _file".to_owned()
    } else {
        format!("contains no private key; {EXPECTED}")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn generate_key(alg: &'static rcgen::SignatureAlgorithm) -> String {
        rcgen::KeyPair::generate_for(alg).unwrap().serialize_pem()
    }

    fn error_message(text: &str) -> String {
        parse_p256_key(text).map(drop).expect_err(text)
    }

    #[test]
    fn only_a_p256_key_is_accepted() {
        assert!(parse_p256_key(&generate_key(&rcgen::PKCS_ECDSA_P256_SHA256)).is_ok());
        for alg in [&rcgen::PKCS_ECDSA_P384_SHA384, &rcgen::PKCS_ED25519] {
            assert!(error_message(&generate_key(alg)).starts_with("contains the wrong type of key; expected a P-256"));
        }
    }

    #[test]
    fn a_key_that_lost_its_line_breaks_is_read() {
        let key = generate_key(&rcgen::PKCS_ECDSA_P256_SHA256);
        for separator in [" ", ""] {
            let (_, der) = parse_p256_key(&key.replace('\n', separator)).unwrap();
            assert_eq!(der.secret_pkcs8_der(), parse_pkcs8_key(&key).unwrap().secret_pkcs8_der());
        }
    }

    #[test]
    fn invalid_keys_get_specific_errors_that_do_not_quote_them() {
        let pem_with_label = |label: &str| format!("-----BEGIN {label}-----\nc2VjcmV0\n-----END {label}-----\n");
        let valid_key = generate_key(&rcgen::PKCS_ECDSA_P256_SHA256);
        for (text, expected) in [
            (pem_with_label("ENCRYPTED PRIVATE KEY"), "is encrypted"),
            ("-----BEGIN RSA PRIVATE KEY-----\nProc-Type: 4,ENCRYPTED\n\nc2Vj\n".to_owned(), "is encrypted"),
            (pem_with_label("EC PRIVATE KEY"), "contains a key in a legacy format instead of PKCS#8"),
            (pem_with_label("RSA PRIVATE KEY"), "contains a key in a legacy format instead of PKCS#8"),
            (pem_with_label("PUBLIC KEY"), "contains a public key"),
            (pem_with_label("CERTIFICATE"), "contains a certificate without its key"),
            (pem_with_label("OPENSSH PRIVATE KEY"), "contains an SSH key"),
            (valid_key.replace('\n', "\\n"), "contains a literal \\n instead of line breaks"),
            (valid_key[..valid_key.len() / 2].to_owned(), "contains a corrupt or truncated private key"),
            ("/run/secrets/AuthKey_secret.p8".to_owned(), "is a path"),
            ("secret".to_owned(), "contains no private key; expected a PEM private key"),
            (String::new(), "contains no private key"),
        ] {
            let message = error_message(&text);
            assert!(message.starts_with(expected), "{text}: {message}");
            assert!(!message.contains("c2Vj") && !message.contains("secret"), "{message}");
        }
    }
}
