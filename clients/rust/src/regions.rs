//! Decides which regions an API key may be sent to.

use std::net::IpAddr;

use reqwest::Url;
use reqwest::header::HeaderValue;

use crate::Error;

/// Maximum number of region redirects per call.
pub(crate) const MAX_REDIRECTS: u32 = 3;

/// A region's base URL and the API key to use there.
#[derive(Clone, Debug)]
pub(crate) struct Region {
    pub url: Url,
    /// The `Authorization` header value. Marked sensitive, so that it is not printed.
    pub bearer: Option<HeaderValue>,
}

impl Region {
    pub(crate) fn without_key(url: &str) -> Result<Self, Error> {
        let message = "the server URL must be http(s)://host[:port][/path], without a user, a query or a fragment";
        let url = parse_base_url(url).ok_or_else(|| Error::Usage(message.to_owned()))?;
        Ok(Self { url, bearer: None })
    }

    pub(crate) fn new(url: &str, api_key: &str) -> Result<Self, Error> {
        let region = Self::without_key(url)?;
        let api_key = api_key.trim();
        let is_valid = !api_key.is_empty() && api_key.bytes().all(|byte| byte.is_ascii_graphic());
        let bearer = HeaderValue::try_from(format!("Bearer {api_key}")).ok().filter(|_| is_valid);
        let mut bearer = bearer.ok_or_else(|| {
            Error::Usage("the API key must be non-empty and contain only visible ASCII characters".to_owned())
        })?;
        bearer.set_sensitive(true);
        Ok(Self { bearer: Some(bearer), ..region })
    }

    pub(crate) fn bypasses_proxy(&self) -> bool {
        is_loopback(&self.url) || self.url.host_str() == Some("localhost.")
    }

    /// Returns the base URL without a trailing slash.
    pub(crate) fn base_url(&self) -> &str {
        self.url.as_str().trim_end_matches('/')
    }
}

#[derive(Debug)]
pub(crate) struct Regions {
    /// The region that the client was built with.
    pub primary: Region,
    /// The regions added with `Builder::home`.
    pub additional: Vec<Region>,
}

impl Regions {
    /// Resolves a redirect target to a region and key. The server that named `home` has just received the key, so
    /// trusting its redirect reveals nothing new. An unconfigured, non-loopback `http` target is still refused, so that
    /// a misconfigured server cannot make the client send the key unencrypted.
    pub(crate) fn resolve(&self, home: &str) -> Result<Region, Error> {
        let Some(url) = parse_base_url(home) else {
            return Err(Error::NotFollowed { home: "another region".to_owned(), why: "whose URL is invalid" });
        };
        if let Some(known_region) =
            self.additional.iter().chain([&self.primary]).find(|known_region| known_region.url == url)
        {
            return Ok(known_region.clone());
        }
        let reason = if !self.additional.is_empty() {
            "which is not one of the client's configured regions"
        } else if url.scheme() == "https" || is_loopback(&url) && is_loopback(&self.primary.url) {
            return Ok(Region { url, bearer: self.primary.bearer.clone() });
        } else {
            "which is not https; add it with `Builder::home` to send the API key there"
        };
        Err(Error::NotFollowed { home: url.as_str().trim_end_matches('/').to_owned(), why: reason })
    }

    /// Resolves the next region for a call that has already been redirected `redirect_count` times.
    pub(crate) fn follow_redirect(&self, home: &str, redirect_count: u32) -> Result<Region, Error> {
        let region = self.resolve(home)?;
        if redirect_count < MAX_REDIRECTS {
            return Ok(region);
        }
        Err(Error::NotFollowed {
            home: region.base_url().to_owned(),
            why: "but there were too many redirects between regions",
        })
    }
}

fn parse_base_url(text: &str) -> Option<Url> {
    let url = Url::parse(text.trim_end_matches('/')).ok()?;
    let has_only_host_and_path =
        url.username().is_empty() && url.password().is_none() && url.query().is_none() && url.fragment().is_none();
    (has_only_host_and_path && matches!(url.scheme(), "http" | "https")).then_some(url)
}

fn is_loopback(url: &Url) -> bool {
    let host = url.host_str().unwrap_or_default().trim_matches(['[', ']']);
    host == "localhost" || host.parse::<IpAddr>().is_ok_and(|address| address.is_loopback())
}

#[cfg(test)]
mod tests {
    use super::Region;

    #[test]
    fn only_loopback_hosts_bypass_the_proxy() {
        for url in [
            "http://localhost",
            "http://localhost:8080/a",
            "http://127.0.0.1:80",
            "https://127.9.9.9",
            "http://[::1]:1",
        ] {
            assert!(Region::without_key(url).is_ok_and(|region| region.bypasses_proxy()), "{url}");
        }
        for url in [
            "http://localhost.example.com",
            "http://127.example.com",
            "http://localhost@example.com",
            "http://[::2]",
            "",
        ] {
            assert!(!Region::without_key(url).is_ok_and(|region| region.bypasses_proxy()), "{url}");
        }
    }
}
