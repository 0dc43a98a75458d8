//! An HTTP proxy's address and login.

use std::fmt;
use std::sync::Arc;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use http::HeaderValue;
use parking_lot::Mutex;
use percent_encoding::{NON_ALPHANUMERIC, percent_decode_str, utf8_percent_encode};
use reqwest::Url;

const INVALID_URL: &str = "expected a URL such as http://proxy.example.com:3128, without a path; percent-encode any \
    \"/\", \"?\" or \"#\" in a password";

/// An HTTP proxy. It is displayed as `host:port`, and never with its login.
#[derive(Clone)]
pub struct Proxy {
    url: Url,
    /// Shared by all clones.
    problem: Arc<Mutex<Option<String>>>,
}

impl PartialEq for Proxy {
    fn eq(&self, other: &Self) -> bool {
        self.url == other.url
    }
}

impl Eq for Proxy {}

impl Proxy {
    /// Parses a proxy's URL. As in curl, `http://` may be left out. `password` replaces the one in the URL.
    ///
    /// # Errors
    /// Says what is expected, without quoting the URL.
    pub fn parse(text: &str, password: Option<&str>) -> Result<Self, &'static str> {
        let text = if text.contains("://") { text.to_owned() } else { format!("http://{text}") };
        let mut url = Url::parse(&text).map_err(|_| INVALID_URL)?;
        if url.scheme() != "http" {
            return Err("must start with http://, also for HTTPS requests, which stay encrypted through the proxy; \
                        SOCKS and TLS to the proxy itself are not supported");
        }
        if url.path() != "/" || url.query().is_some() || url.fragment().is_some() || url.port() == Some(0) {
            return Err(INVALID_URL);
        }
        if let Some(password) = password {
            if url.username().is_empty() {
                return Err("needs a user name for the password, as in http://belfry@proxy.example.com:3128");
            }
            let password = utf8_percent_encode(password, NON_ALPHANUMERIC).to_string();
            url.set_password(Some(&password)).map_err(|()| INVALID_URL)?;
        }
        Ok(Self { url, problem: Arc::default() })
    }

    /// Returns the host; an IPv6 address has no brackets.
    #[must_use]
    pub fn host(&self) -> &str {
        self.url.host_str().unwrap_or_default().trim_matches(['[', ']'])
    }

    #[must_use]
    pub fn port(&self) -> u16 {
        self.url.port().unwrap_or(80)
    }

    /// Returns the value of `Proxy-Authorization`, if the proxy has a login.
    #[must_use]
    pub fn authorization(&self) -> Option<HeaderValue> {
        let login = format!("{}:{}", self.url.username(), self.url.password().unwrap_or_default());
        if login == ":" {
            return None;
        }
        let login: Vec<u8> = percent_decode_str(&login).collect();
        let mut value = HeaderValue::try_from(format!("Basic {}", STANDARD.encode(login))).ok()?;
        value.set_sensitive(true);
        Some(value)
    }

    /// Returns what was wrong at the last use of the proxy, if it affects every request: the proxy was unreachable, or
    /// rejected the login.
    #[must_use]
    pub fn problem(&self) -> Option<String> {
        self.problem.lock().clone()
    }

    pub fn set_problem(&self, problem: Option<&str>) {
        *self.problem.lock() = problem.map(str::to_owned);
    }

    pub(super) fn url_with_login(&self) -> Url {
        self.url.clone()
    }
}

impl fmt::Display for Proxy {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", self.url.host_str().unwrap_or_default(), self.port())
    }
}

impl fmt::Debug for Proxy {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Proxy({self})")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn login(proxy: &Proxy) -> Option<String> {
        let header = proxy.authorization()?;
        String::from_utf8(STANDARD.decode(header.to_str().ok()?.strip_prefix("Basic ")?).ok()?).ok()
    }

    #[test]
    fn urls_are_parsed_and_shown_without_their_login() {
        for (text, password, shown, expected_login) in [
            ("http://proxy.test:3128", None, "proxy.test:3128", None),
            ("proxy.test:3128", None, "proxy.test:3128", None),
            ("HTTP://Proxy.Test/", None, "proxy.test:80", None),
            ("http://[2001:db8::1]:8080", None, "[2001:db8::1]:8080", None),
            ("ops:p%2Fw@proxy.test:1", None, "proxy.test:1", Some("ops:p/w")),
            ("http://CORP%5Cops:p@ss@proxy.test:1", None, "proxy.test:1", Some("CORP\\ops:p@ss")),
            ("http://ops:old@proxy.test:1", Some("50%25 #ü:"), "proxy.test:1", Some("ops:50%25 #ü:")),
        ] {
            let proxy = Proxy::parse(text, password).unwrap();
            assert_eq!(format!("{proxy} {proxy:?}"), format!("{shown} Proxy({shown})"));
            assert_eq!(login(&proxy).as_deref(), expected_login, "{text}");
        }
    }

    #[test]
    fn unusable_urls_are_refused() {
        // In the last two, the start of the password would be taken for the port.
        for text in ["", "socks5://proxy.test", "https://proxy.test", "a:0", "http://a/p.pac", "o:1/x@a", "o:1#x@a"] {
            assert!(Proxy::parse(text, None).is_err(), "{text}");
        }
        assert!(Proxy::parse("http://proxy.test", Some("secret")).unwrap_err().starts_with("needs a user name"));
    }
}
