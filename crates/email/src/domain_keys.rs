//! Chooses a DKIM key by the domain of an email's From, for the domains in `[senders.<name>]`.

use belfry_core::brand::senders::includes_tenant;
use belfry_core::message::{EmailMessage, mail};
use belfry_provider_kit::kind::DomainKey;
use secrecy::ExposeSecret as _;

use crate::dkim::DkimSigner;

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

    /// Returns the signer for the email's From domain, if `tenant` may use that domain. The tenant is checked because a
    /// request can set any From.
    pub(crate) fn find(&self, tenant: &str, email: &EmailMessage) -> Option<&DkimSigner> {
        let from = email.from.as_ref().filter(|_| !self.0.is_empty())?;
        let domain = mail::ascii_domain(from.email.0.rsplit_once('@')?.1)?;
        let entry = self.0.iter().find(|entry| entry.domain == domain && includes_tenant(&entry.tenants, tenant))?;
        Some(&entry.signer)
    }
}
