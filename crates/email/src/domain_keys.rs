//! Chooses a DKIM key by the domain of an email's From, for the domains in `[senders.<name>]`.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use belfry_core::brand::senders::includes_tenant;
use belfry_core::message::mail;
use belfry_provider_kit::kind::DomainKey;
use getrandom::SysRng;
use rsa::pkcs1::DecodeRsaPublicKey as _;
use rsa::pkcs8::{EncodePrivateKey as _, EncodePublicKey as _, LineEnding};
use rsa::{PrivateKey, PublicKey};
use secrecy::ExposeSecret as _;

use crate::dkim::{DkimPublicKey, DkimSigner};

struct DomainSigner {
    tenants: Vec<String>,
    domain: String,
    signer: DkimSigner,
}

#[derive(Default)]
pub(crate) struct DomainSigners(Vec<DomainSigner>);

/// Checks that a key can sign.
///
/// # Errors
/// A message that describes the problem. It never contains the key.
pub fn validate_domain_key(key: &DomainKey) -> Result<(), String> {
    load_signer(key).map(drop)
}

/// Generates a private key in PEM, which can take a second. It is RSA, because large mailbox providers do not verify
/// Ed25519. `ring`, which does all the signing, cannot generate one.
///
/// # Errors
/// A sentence that says that it failed.
pub fn generate_key() -> Result<String, String> {
    let pem = PrivateKey::new(&mut SysRng, 2048).ok().and_then(|key| key.to_pkcs8_pem(LineEnding::LF).ok());
    pem.map(|pem| pem.to_string()).ok_or_else(|| "A DKIM key could not be generated.".to_owned())
}

/// Returns the TXT record that publishes a valid key (RFC 6376 3.6.1, RFC 8463 4).
#[must_use]
pub fn dns_value(key: &DomainKey) -> Option<String> {
    let (algorithm, public_key) = match load_signer(key).ok()?.public_key() {
        DkimPublicKey::Rsa(der) => ("rsa", PublicKey::from_pkcs1_der(der).ok()?.to_public_key_der().ok()?.into_vec()),
        DkimPublicKey::Ed25519(bytes) => ("ed25519", bytes.to_vec()),
    };
    Some(format!("v=DKIM1; k={algorithm}; p={}", STANDARD.encode(public_key)))
}

fn load_signer(key: &DomainKey) -> Result<DkimSigner, String> {
    DkimSigner::new(&key.domain, &key.selector, key.pem.expose_secret())
}

impl DomainSigners {
    /// Parses the keys. `excluded_headers` are left out of signatures.
    pub(crate) fn new(keys: &[DomainKey], excluded_headers: &'static [&'static str]) -> Result<Self, String> {
        let to_signer = |key: &DomainKey| {
            let signer = load_signer(key)?.with_excluded_headers(excluded_headers);
            Ok(DomainSigner { tenants: key.tenants.clone(), domain: key.domain.clone(), signer })
        };
        keys.iter().map(to_signer).collect::<Result<_, String>>().map(Self)
    }

    /// Returns the signer for the domain of the address `from`, if `tenant` may use that domain. The tenant is checked
    /// because a request can set any From.
    pub(crate) fn find(&self, tenant: &str, from: &str) -> Option<&DkimSigner> {
        let (_, domain) = from.rsplit_once('@').filter(|_| !self.0.is_empty())?;
        let domain = mail::ascii_domain(domain)?;
        let entry = self.0.iter().find(|entry| entry.domain == domain && includes_tenant(&entry.tenants, tenant))?;
        Some(&entry.signer)
    }
}
