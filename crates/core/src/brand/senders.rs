//! The senders that the operator allows each tenant to use.

use super::Brand;
use crate::message::{Mailbox, mail};

/// The wildcard that matches every tenant in a list of tenants.
pub const ALL_TENANTS: &str = "*";

/// Whether `tenants` includes `tenant`, by name or as [`ALL_TENANTS`].
#[must_use]
pub fn includes_tenant(tenants: &[String], tenant: &str) -> bool {
    tenants.iter().any(|name| name == tenant || name == ALL_TENANTS)
}

/// One `[senders.<name>]` section.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SenderGrant {
    pub tenants: Vec<String>,
    /// An email domain in lower-case ASCII. Brands may not use its subdomains.
    pub domain: Option<String>,
    pub sms: Vec<String>,
    /// Whether other tenants' requests may use the domain too.
    pub is_shared: bool,
}

/// The senders that brands may use.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct AllowedSenders {
    pub grants: Vec<SenderGrant>,
    /// The address in each email provider's `from`. It needs no grant, because email without a brand uses it too.
    pub provider_addresses: Vec<String>,
}

fn domain_of(mailbox: &Mailbox) -> Option<String> {
    mail::ascii_domain(mailbox.email.0.rsplit_once('@')?.1)
}

impl AllowedSenders {
    /// Whether the address is on a domain that is assigned only to other tenants. A subdomain without a section counts
    /// as its closest parent that has one, because email services and DMARC let a domain vouch for its subdomains.
    #[must_use]
    pub fn belongs_to_other_tenant(&self, tenant: &str, from: &Mailbox) -> bool {
        let domain = domain_of(from);
        for name in std::iter::successors(domain.as_deref(), |name| Some(name.split_once('.')?.1)) {
            let mut grants = self.grants.iter().filter(|grant| grant.domain.as_deref() == Some(name)).peekable();
            if grants.peek().is_some() {
                return !grants.any(|grant| grant.is_shared || includes_tenant(&grant.tenants, tenant));
            }
        }
        false
    }

    /// Returns an error message if the tenant may not use the brand's `from`.
    #[must_use]
    pub fn email_error(&self, tenant: &str, brand: &Brand) -> Option<&'static str> {
        let from = brand.from.as_ref()?;
        let is_provider_address =
            self.provider_addresses.iter().any(|address| address.eq_ignore_ascii_case(&from.email.0));
        if is_provider_address && !self.belongs_to_other_tenant(tenant, from) {
            return None;
        }
        let domain = domain_of(from);
        let is_allowed = domain.is_some() && self.grants_for_tenant(tenant).any(|grant| grant.domain == domain);
        (!is_allowed).then_some(
            "must be on a domain that the operator allows for this tenant (senders.<name>.domain), or be the current \
             `from` address of an email provider",
        )
    }

    /// Returns an error message if the tenant may not use the brand's `sms_from`.
    #[must_use]
    pub fn sms_error(&self, tenant: &str, brand: &Brand) -> Option<&'static str> {
        let sender = brand.sms_from.as_ref()?;
        let is_allowed = self.grants_for_tenant(tenant).any(|grant| grant.sms.contains(sender));
        (!is_allowed).then_some("must be a sender that the operator allows for this tenant (senders.<name>.sms)")
    }

    fn grants_for_tenant(&self, tenant: &str) -> impl Iterator<Item = &SenderGrant> {
        self.grants.iter().filter(move |grant| includes_tenant(&grant.tenants, tenant))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::message::Address;

    #[test]
    fn a_sender_is_allowed_only_for_its_tenants() {
        let grant = |tenant: &str, domain: &str, sms: &str| SenderGrant {
            tenants: vec![tenant.into()],
            domain: Some(domain.into()),
            sms: vec![sms.into()],
            is_shared: false,
        };
        let allowed = AllowedSenders {
            grants: vec![grant("a", "xn--bcher-kva.example", "Books"), grant("*", "all.example", "All")],
            ..AllowedSenders::default()
        };
        for (tenant, address, sms, is_allowed) in [
            ("a", "hi@Bücher.example", "Books", true),
            ("b", "hi@bücher.example", "Books", false),
            ("b", "hi@ALL.example", "All", true),
            ("a", "hi@mail.all.example", "all", false),
            ("a", "hi@all.example.org", "All ", false),
        ] {
            let from = Some(Mailbox { name: None, email: Address(address.into()) });
            let brand = Brand { from, sms_from: Some(sms.into()), ..Brand::default() };
            assert_eq!(allowed.email_error(tenant, &brand).is_none(), is_allowed, "{tenant} {address}");
            assert_eq!(allowed.sms_error(tenant, &brand).is_none(), is_allowed, "{tenant} {sms}");
        }
        assert_eq!(AllowedSenders::default().email_error("a", &Brand::default()), None);
    }
}
