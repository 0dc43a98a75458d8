//! Email addresses: parsed once, strictly, and formatted in the single form that may go on the wire.

use std::net::IpAddr;

use belfry_core::message::mail;
use thiserror::Error;

/// Why an address is invalid. Never contains the address, because the error ends up in responses and logs.
#[derive(Clone, Copy, Debug, Error, PartialEq, Eq)]
pub enum ParseAddressError {
    #[error("must be an email address such as \"ann@example.com\"")]
    MissingAt,
    #[error("has an invalid local part (before the @)")]
    InvalidLocalPart,
    #[error("has an invalid domain")]
    InvalidDomain,
    #[error("is longer than 254 characters")]
    TooLong,
    #[error("{}", mail::ADDRESS_LIST_MESSAGE)]
    List,
}

/// A validated address. With an ASCII local part the domain is punycode; with a non-ASCII local part the whole address
/// is UTF-8. The two are never mixed (RFC 6531 3.2), because a mixed form cannot be converted back.
#[derive(Clone, PartialEq, Eq)]
pub struct EmailAddress {
    local_part: String,
    ascii_domain: String,
    wire_form: String,
}

impl EmailAddress {
    /// Parses `local@domain`.
    ///
    /// # Errors
    /// A [`ParseAddressError`]. Whitespace, control characters and angle brackets are always rejected.
    pub fn parse(text: &str) -> Result<Self, ParseAddressError> {
        let (local_part, domain) = text.rsplit_once('@').ok_or(ParseAddressError::MissingAt)?;
        if text.len() > 254 {
            return Err(ParseAddressError::TooLong);
        }
        if !is_valid_local_part(local_part) {
            return Err(ParseAddressError::InvalidLocalPart);
        }
        let ascii_domain = to_ascii_domain(domain).ok_or(ParseAddressError::InvalidDomain)?;
        let wire_domain = if local_part.is_ascii() { ascii_domain.clone() } else { to_unicode_domain(&ascii_domain) };
        Ok(Self {
            local_part: local_part.to_owned(),
            wire_form: [local_part, "@", &wire_domain].concat(),
            ascii_domain,
        })
    }

    /// Returns the address as it appears in headers and SMTP commands.
    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.wire_form
    }

    #[must_use]
    pub fn local_part(&self) -> &str {
        &self.local_part
    }

    #[must_use]
    pub fn ascii_domain(&self) -> &str {
        &self.ascii_domain
    }

    #[must_use]
    pub fn needs_smtputf8(&self) -> bool {
        !self.local_part.is_ascii()
    }

    /// Converts the address for use in lettre's commands.
    #[must_use]
    pub fn to_lettre(&self) -> lettre::Address {
        lettre::Address::new_dangerous(&self.local_part, &self.wire_form[self.local_part.len() + 1..])
    }
}

impl std::fmt::Debug for EmailAddress {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("EmailAddress(…)")
    }
}

/// Applies the same rule as request validation, but also allows a quoted local part, which a configuration may use.
fn is_valid_local_part(local_part: &str) -> bool {
    match local_part.strip_prefix('"').and_then(|rest| rest.strip_suffix('"')) {
        Some(quoted) => {
            local_part.len() <= 64 && quoted.bytes().all(|byte| matches!(byte, 0x21 | 0x23..=0x5b | 0x5d..=0x7e))
        }
        None => mail::is_local_part(local_part),
    }
}

/// Returns the domain in its ASCII wire form. An address literal, such as `[127.0.0.1]`, is unchanged.
fn to_ascii_domain(domain: &str) -> Option<String> {
    if let Some(literal) = domain.strip_prefix('[').and_then(|rest| rest.strip_suffix(']')) {
        let ip = literal.strip_prefix("IPv6:").unwrap_or(literal);
        return ip.parse::<IpAddr>().ok().map(|_| domain.to_owned());
    }
    mail::ascii_domain(domain)
}

fn to_unicode_domain(ascii_domain: &str) -> String {
    if ascii_domain.starts_with('[') {
        return ascii_domain.to_owned();
    }
    match idna::domain_to_unicode(ascii_domain) {
        (unicode, Ok(())) => unicode,
        (_, Err(_)) => ascii_domain.to_owned(),
    }
}

/// Splits `Name <address>`, `"Name" <address>` or a bare address.
#[must_use]
pub fn split_mailbox(text: &str) -> (Option<String>, &str) {
    let text = text.trim();
    let Some((name, address)) = text.strip_suffix('>').and_then(|rest| rest.rsplit_once('<')) else {
        return (None, text);
    };
    let name = name.trim();
    let name = match name.strip_prefix('"').and_then(|rest| rest.strip_suffix('"')) {
        Some(quoted) => quoted.replace("\\\"", "\"").replace("\\\\", "\\"),
        None => name.to_owned(),
    };
    ((!name.is_empty()).then_some(name), address)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn addresses_are_normalised_to_one_wire_form() {
        for (input, expected, needs_smtputf8) in [
            ("ann@Example.COM", "ann@example.com", false),
            ("jose@exämple.test", "jose@xn--exmple-cua.test", false),
            ("josé@exämple.test", "josé@exämple.test", true),
            ("josé@xn--exmple-cua.test", "josé@exämple.test", true),
            ("ann+tag@[127.0.0.1]", "ann+tag@[127.0.0.1]", false),
            ("\"a..b\"@example.com", "\"a..b\"@example.com", false),
            ("用户@例子.测试", "用户@例子.测试", true),
        ] {
            let address = EmailAddress::parse(input).unwrap();
            assert_eq!((address.as_str(), address.needs_smtputf8()), (expected, needs_smtputf8));
            assert_eq!(address.to_lettre().to_string(), expected);
        }
    }

    #[test]
    fn malformed_and_injecting_addresses_are_rejected() {
        for invalid_address in [
            "",
            "ann",
            "@example.com",
            "ann@",
            "ann@exa mple.com",
            "ann bob@example.com",
            "ann\r\nBcc: x@example.com",
            "ann@example.com\r\nRCPT TO:<eve@example.com>",
            "<ann@example.com>",
            "ann@example.com>",
            "a\0b@example.com",
            "ann@-example.com",
            "ann@example..com",
            ".ann@example.com",
            "an\u{202e}n@example.com",
            "\"a\r\nb\"@example.com",
            "\"a\" b\"@example.com",
            "ann@[127.0.0.1",
            "ann@[example.com]",
        ] {
            assert!(EmailAddress::parse(invalid_address).is_err(), "{invalid_address:?}");
        }
        assert_eq!(
            EmailAddress::parse(&format!("{}@{}.com", "a".repeat(64), "b".repeat(200))).err(),
            Some(ParseAddressError::TooLong)
        );
    }

    #[test]
    fn mailboxes_are_split_into_name_and_address() {
        assert_eq!(split_mailbox("Shop <a@b.c>"), (Some("Shop".to_owned()), "a@b.c"));
        assert_eq!(split_mailbox("\"A \\\"B\\\"\" <a@b.c>"), (Some("A \"B\"".to_owned()), "a@b.c"));
        assert_eq!(split_mailbox("<a@b.c>"), (None, "a@b.c"));
        assert_eq!(split_mailbox(" a@b.c "), (None, "a@b.c"));
    }
}
