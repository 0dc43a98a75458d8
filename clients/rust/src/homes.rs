//! Where an API key may be sent.

use std::net::IpAddr;

use reqwest::Url;
use reqwest::header::HeaderValue;

use crate::Error;

/// How often one call goes on to another region.
pub(crate) const MOST_HOPS: u32 = 3;

/// A server's address, and the key that it is shown.
#[derive(Clone, Debug)]
pub(crate) struct Home {
    pub url: Url,
    /// Marked sensitive, so that it is not printed.
    pub bearer: HeaderValue,
}

impl Home {
    pub(crate) fn new(url: &str, api_key: &str) -> Result<Self, Error> {
        let what = "the server's address must be http(s)://host[:port][/path], without a user, a query or a fragment";
        let url = base(url).ok_or_else(|| Error::Usage(what.to_owned()))?;
        let api_key = api_key.trim();
        let sound = !api_key.is_empty() && api_key.bytes().all(|byte| byte.is_ascii_graphic());
        let bearer = HeaderValue::try_from(format!("Bearer {api_key}")).ok().filter(|_| sound);
        let mut bearer = bearer.ok_or_else(|| Error::Usage("an API key is visible ASCII, and not empty".to_owned()))?;
        bearer.set_sensitive(true);
        Ok(Self { url, bearer })
    }

    pub(crate) fn is_loopback(&self) -> bool {
        is_loopback(&self.url)
    }

    /// Without a slash at its end.
    pub(crate) fn address(&self) -> &str {
        self.url.as_str().trim_end_matches('/')
    }
}

#[derive(Debug)]
pub(crate) struct Homes {
    pub first: Home,
    pub listed: Vec<Home>,
}

impl Homes {
    /// The server that named `home` was shown the key a moment ago, so to believe it gives it nothing new. What is left to
    /// guard against is a slip in its configuration that would send the key over a network in the clear.
    pub(crate) fn find(&self, home: &str) -> Result<Home, Error> {
        let Some(url) = base(home) else {
            return Err(Error::NotFollowed { home: "another region".to_owned(), why: "whose address cannot be used" });
        };
        if let Some(known) = self.listed.iter().chain([&self.first]).find(|known| known.url == url) {
            return Ok(known.clone());
        }
        let why = if !self.listed.is_empty() {
            "which is not among the client's homes"
        } else if url.scheme() == "https" || is_loopback(&url) && is_loopback(&self.first.url) {
            return Ok(Home { url, bearer: self.first.bearer.clone() });
        } else {
            "which is not https; name it among the client's homes to send the API key there"
        };
        Err(Error::NotFollowed { home: url.as_str().trim_end_matches('/').to_owned(), why })
    }

    /// Where a call goes that has been sent on `hops` times before.
    pub(crate) fn follow(&self, home: &str, hops: u32) -> Result<Home, Error> {
        let found = self.find(home)?;
        if hops < MOST_HOPS {
            return Ok(found);
        }
        Err(Error::NotFollowed { home: found.address().to_owned(), why: "but the regions keep sending it on" })
    }
}

fn base(text: &str) -> Option<Url> {
    let url = Url::parse(text.trim_end_matches('/')).ok()?;
    let bare =
        url.username().is_empty() && url.password().is_none() && url.query().is_none() && url.fragment().is_none();
    (bare && matches!(url.scheme(), "http" | "https")).then_some(url)
}

fn is_loopback(url: &Url) -> bool {
    let host = url.host_str().unwrap_or_default().trim_matches(['[', ']']);
    host == "localhost" || host.parse::<IpAddr>().is_ok_and(|address| address.is_loopback())
}
