//! Brands: the name, appearance and senders under which a tenant sends for one of its customers or products.
//!
//! A brand is not a security boundary: any key of the tenant can send with any of its brands.

pub mod color;
pub mod senders;
pub mod store;

use std::fmt;

use belfry_domain::preferences::Settings;
use serde::{Deserialize, Serialize};

use crate::message::{Mailbox, mail};
use color::Color;

/// The id of the brand that applies to a request that names none.
pub const DEFAULT_BRAND: &str = "default";
pub const MAX_ID_CHARS: usize = 64;
pub const MAX_NAME_CHARS: usize = 100;
pub const MAX_FOOTER_CHARS: usize = 1_000;
pub const MAX_LOGO_URL_BYTES: usize = 2_048;
/// Maximum size of `data`, as compact JSON. Every notification of the brand stores a copy.
pub const MAX_DATA_BYTES: usize = 4_096;

/// A brand's values. A notification keeps a copy of them as they were when it was accepted.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Brand {
    pub id: String,
    pub name: String,
    /// The default From address for the brand's emails.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub from: Option<Mailbox>,
    /// The default Reply-To address for the brand's emails.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reply_to: Option<Mailbox>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sms_from: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub logo_url: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub color: Option<Color>,
    /// Plain text, which may have several lines.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub footer: Option<String>,
    /// The caller's own values for templates: a JSON object, as text.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub data: Option<String>,
    /// Whether the brand's messages have their own preferences and unsubscribes.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub workspace: bool,
    /// Apply while the brand is a workspace.
    #[serde(default, skip_serializing_if = "Settings::is_empty")]
    pub defaults: Settings,
}

impl fmt::Debug for Brand {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Brand({})", self.id)
    }
}

impl Brand {
    /// Returns the copy to store with a message. It has no defaults, because they are read before each call.
    #[must_use]
    pub fn frozen(&self) -> Self {
        Self { defaults: Settings::default(), ..self.clone() }
    }

    /// Returns the From of the brand's emails. An address without a display name gets the brand's name.
    #[must_use]
    pub fn email_sender(&self) -> Option<Mailbox> {
        let Mailbox { name, email } = self.from.clone()?;
        // Remove the characters that are not allowed in a request's display name.
        let brand_name = || self.name.replace(['"', '\\', '<', '>'], "").trim().to_owned();
        Some(Mailbox { name: Some(name.unwrap_or_else(brand_name)).filter(|name| !name.is_empty()), email })
    }
}

/// Parses a brand id.
///
/// # Errors
/// A description of the problem.
pub fn parse_id(text: &str) -> Result<String, &'static str> {
    let is_valid = text.len() <= MAX_ID_CHARS
        && text.starts_with(|c: char| c.is_ascii_alphanumeric())
        && text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"._-".contains(&byte));
    let error_message = "must have 1 to 64 letters, digits, ., _ and -, and start with a letter or digit";
    is_valid.then(|| text.to_owned()).ok_or(error_message)
}

/// Parses a brand's name.
///
/// # Errors
/// A description of the problem.
pub fn parse_name(text: &str) -> Result<String, &'static str> {
    if text.trim().is_empty() || text.chars().count() > MAX_NAME_CHARS {
        Err("must have 1 to 100 characters")
    } else if text.contains(is_control_or_deceptive) {
        Err("must be a single line without control characters, or characters that reorder or hide text")
    } else {
        Ok(text.trim().to_owned())
    }
}

/// Parses a brand's footer.
///
/// # Errors
/// A description of the problem.
pub fn parse_footer(text: &str) -> Result<String, &'static str> {
    let text = text.trim().replace("\r\n", "\n");
    if text.is_empty() || text.chars().count() > MAX_FOOTER_CHARS {
        Err("must have 1 to 1000 characters")
    } else if text.contains(|c| c != '\n' && is_control_or_deceptive(c)) {
        Err("must not contain control characters other than line breaks, or characters that reorder or hide text")
    } else {
        Ok(text)
    }
}

/// Parses a logo's URL. A valid URL cannot break out of an HTML attribute or a CSS `url()`, even if it is not escaped.
///
/// # Errors
/// A description of the problem.
pub fn parse_logo_url(text: &str) -> Result<String, &'static str> {
    if text.len() > MAX_LOGO_URL_BYTES {
        Err("must have at most 2048 bytes")
    } else if !text.bytes().all(|byte| byte.is_ascii_graphic() && !b"\"'<>()\\`{}".contains(&byte)) {
        Err("must not contain spaces, quotes, brackets, backslashes or non-ASCII characters; percent-encode them")
    } else if url_origin(text).is_none() {
        Err("must be a URL that begins with https:// and a host name")
    } else {
        Ok(text.to_owned())
    }
}

/// Returns the `https://host:port` of a URL, or `None` if it has anything else before its path.
#[must_use]
pub fn url_origin(url: &str) -> Option<&str> {
    const SCHEME: &str = "https://";
    let authority = url.strip_prefix(SCHEME)?.split(['/', '?', '#']).next()?;
    let (host, port) = authority.split_once(':').unwrap_or((authority, "443"));
    let is_host = !host.is_empty() && host.bytes().all(|byte| byte.is_ascii_alphanumeric() || b".-".contains(&byte));
    url.get(..SCHEME.len() + authority.len()).filter(|_| is_host && port.parse::<u16>().is_ok())
}

fn is_control_or_deceptive(c: char) -> bool {
    c.is_control() || mail::is_deceptive(c)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::message::Address;

    #[test]
    fn a_logo_url_cannot_inject_html_or_css() {
        assert!(parse_logo_url("https://cdn.example:8443/a%20b.png?v=1&w=2").is_ok());
        assert_eq!(url_origin("https://cdn.example:8443/a.png"), Some("https://cdn.example:8443"));
        for url in [
            "javascript:alert(1)",
            "data:image/png;base64,AA",
            "http://cdn.example/a.png",
            "https:///a.png",
            "https://ann:secret@cdn.example/a.png",
            "https://cdn.example;script-src/a.png",
            "https://cdn.example/\"onerror=alert`1`",
            "https://cdn.example/a);color:red",
            "https://cdn.example/a\r\nX: y",
        ] {
            assert!(parse_logo_url(url).is_err(), "{url}");
        }
    }

    #[test]
    fn line_breaks_are_allowed_in_a_footer_but_not_in_a_name() {
        assert!(parse_name("Acme\r\nBcc: x@example.com").is_err() && parse_name("\u{202e}emcA").is_err());
        assert_eq!(parse_footer("Acme Ltd\r\n1 Main St\n").as_deref(), Ok("Acme Ltd\n1 Main St"));
        assert!(parse_footer("a\rb").is_err() && parse_footer(" ").is_err());
    }

    #[test]
    fn a_bare_sender_address_gets_the_brand_name() {
        let sender_name = |brand_name: &str, display_name: Option<&str>| {
            let from = Mailbox { name: display_name.map(str::to_owned), email: Address("hi@acme.example".into()) };
            Brand { name: brand_name.into(), from: Some(from), ..Brand::default() }.email_sender().unwrap().name
        };
        assert_eq!(sender_name("Acme", Some("Support")).as_deref(), Some("Support"));
        assert_eq!(sender_name("\"Acme\" <b>", None).as_deref(), Some("Acme b"));
        assert_eq!(sender_name("<>", None), None);
    }
}
