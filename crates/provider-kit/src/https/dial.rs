//! Establishes a connection to a host: resolve the name, check the address, connect and start TLS.

use std::io;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use belfry_domain::ReasonCode;
use http::Uri;
use rustls::pki_types::ServerName;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio::time::timeout;
use tokio_rustls::TlsConnector;

use super::address::is_public;
use super::{AddressPolicy, ClientShared, HttpProtocol, HttpsError};

/// An origin (RFC 6454), the key under which connections are pooled.
#[derive(Clone, PartialEq, Eq, Hash)]
pub(super) struct OriginKey {
    is_https: bool,
    /// The host; an IPv6 address has no brackets.
    host: String,
    port: u16,
}

impl OriginKey {
    pub fn from_uri(uri: &Uri, policy: &AddressPolicy) -> Result<Self, HttpsError> {
        let invalid_uri = |detail: &str| HttpsError::not_accepted(ReasonCode::Unreachable, detail);
        let is_https = match uri.scheme_str() {
            Some("https") => true,
            Some("http") => false,
            _ => return Err(invalid_uri("not an https URL")),
        };
        let authority = uri.authority().ok_or_else(|| invalid_uri("not an https URL"))?;
        if authority.as_str().contains('@') {
            return Err(invalid_uri("the URL contains credentials"));
        }
        let host = authority.host().trim_start_matches('[').trim_end_matches(']').to_ascii_lowercase();
        let allows_plain_http =
            if let AddressPolicy::Egress(egress) = policy { egress.allow_plain_http } else { is_loopback_host(&host) };
        if !is_https && !allows_plain_http {
            return Err(invalid_uri("plain http is allowed only for localhost"));
        }
        if crate::url::has_invalid_port(authority) {
            return Err(invalid_uri("invalid port"));
        }
        let port = authority.port_u16().unwrap_or(if is_https { 443 } else { 80 });
        Ok(Self { is_https, host, port })
    }
}

fn is_loopback_host(host: &str) -> bool {
    host == "localhost" || host.parse().is_ok_and(|address: IpAddr| address.is_loopback())
}

pub(super) trait Duplex: AsyncRead + AsyncWrite + Send + Unpin {}
impl<T: AsyncRead + AsyncWrite + Send + Unpin> Duplex for T {}

/// An established connection on which no HTTP data has been sent yet.
pub(super) struct DialedStream {
    pub stream: Box<dyn Duplex>,
    pub is_http2: bool,
}

/// Connects to an origin. There is no overall deadline: only the TCP connects have timeouts, and `connect_timeout` is
/// divided among the resolved addresses.
pub(super) async fn dial(
    origin: &OriginKey,
    shared: &ClientShared,
    connect_timeout: Duration,
) -> Result<DialedStream, HttpsError> {
    let addresses = resolve(origin, &shared.settings.address_policy).await?;
    let stream = connect_to_first_reachable(&addresses, connect_timeout).await?;
    let requires_http2 = shared.settings.protocol == HttpProtocol::Http2;
    if !origin.is_https {
        return Ok(DialedStream { stream: Box::new(stream), is_http2: requires_http2 });
    }
    let server_name = ServerName::try_from(origin.host.clone()).map_err(|_| {
        HttpsError::not_accepted(ReasonCode::Unreachable, "the host is not a valid host name or IP address")
    })?;
    let connector = TlsConnector::from(Arc::clone(&shared.tls));
    let stream = connector
        .connect(server_name, stream)
        .await
        .map_err(|error| HttpsError::not_accepted(ReasonCode::TlsFailed, error.to_string()))?;
    let is_http2 = stream.get_ref().1.alpn_protocol() == Some(b"h2");
    if requires_http2 && !is_http2 {
        return Err(HttpsError::not_accepted(ReasonCode::TlsFailed, "the server does not support HTTP/2"));
    }
    Ok(DialedStream { stream: Box::new(stream), is_http2 })
}

/// Returns the addresses that may be dialled. They are checked after resolution, so that no host name, numeric notation
/// or DNS redirect can bypass the policy.
async fn resolve(origin: &OriginKey, policy: &AddressPolicy) -> Result<Vec<SocketAddr>, HttpsError> {
    if let AddressPolicy::Egress(egress) = policy {
        let addresses =
            egress.resolver.resolve(&origin.host, origin.port).await.map_err(|error| unreachable_error(&error))?;
        return if addresses.iter().all(|address| egress.allows(address.ip())) {
            Ok(addresses)
        } else {
            Err(HttpsError::InternalAddress)
        };
    }
    let addresses = tokio::net::lookup_host((origin.host.as_str(), origin.port)).await;
    let addresses = addresses
        .map_err(|error| unreachable_error(&error))?
        .filter(|address| origin.is_https || address.ip().is_loopback());
    let (permitted_addresses, internal_addresses): (Vec<SocketAddr>, Vec<SocketAddr>) =
        addresses.partition(|address| matches!(policy, AddressPolicy::Any) || is_public(address.ip()));
    match (permitted_addresses.is_empty(), internal_addresses.is_empty()) {
        (false, _) => Ok(permitted_addresses),
        (true, false) => Err(HttpsError::InternalAddress),
        (true, true) => {
            Err(HttpsError::not_accepted(ReasonCode::Unreachable, "the host name resolves to no allowed address"))
        }
    }
}

/// Connects to the first address that responds. Each address gets an equal share of the timeout, so an unresponsive one
/// leaves time for the others.
async fn connect_to_first_reachable(
    addresses: &[SocketAddr],
    connect_timeout: Duration,
) -> Result<TcpStream, HttpsError> {
    let per_address_timeout = connect_timeout / u32::try_from(addresses.len().max(1)).unwrap_or(u32::MAX);
    let mut last_error = HttpsError::NotAccepted { code: ReasonCode::TimedOutBefore, detail: None };
    for address in addresses {
        match timeout(per_address_timeout, TcpStream::connect(address)).await {
            Ok(Ok(stream)) => {
                // Disable Nagle's algorithm so that small frames are not delayed.
                stream.set_nodelay(true).map_err(|error| unreachable_error(&error))?;
                return Ok(stream);
            }
            Ok(Err(error)) => last_error = unreachable_error(&error),
            Err(_) => last_error = HttpsError::NotAccepted { code: ReasonCode::TimedOutBefore, detail: None },
        }
    }
    Err(last_error)
}

fn unreachable_error(error: &io::Error) -> HttpsError {
    HttpsError::not_accepted(ReasonCode::Unreachable, error.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse_origin(uri: &str) -> Option<(bool, String, u16)> {
        OriginKey::from_uri(&uri.parse().unwrap(), &AddressPolicy::Any)
            .ok()
            .map(|origin| (origin.is_https, origin.host, origin.port))
    }

    #[test]
    fn origins_are_parsed_from_uris() {
        for (uri, is_https, host, port) in [
            ("https://api.push.apple.com/3/device/x", true, "api.push.apple.com", 443),
            ("https://API.Push.Apple.com:2197/", true, "api.push.apple.com", 2197),
            ("https://[2001:db8::1]:8443/", true, "2001:db8::1", 8443),
            ("http://127.0.0.1:8080/", false, "127.0.0.1", 8080),
            ("http://[::1]/", false, "::1", 80),
            ("http://localhost/", false, "localhost", 80),
        ] {
            assert_eq!(parse_origin(uri), Some((is_https, host.to_owned(), port)), "{uri}");
        }
        for invalid_uri in [
            "/3/device/x",
            "http://example.com/",
            "http://10.0.0.1/",
            "ftp://127.0.0.1/",
            "https://u:p@example.com/",
            "https://example.com:0/",
            "https://example.com:65536/",
            "https://[2001:db8::1]:99999/",
            "example.com:443",
        ] {
            assert_eq!(parse_origin(invalid_uri), None, "{invalid_uri}");
        }
    }

    #[tokio::test]
    async fn hosts_that_resolve_to_internal_addresses_are_rejected() {
        for host in ["localhost", "127.0.0.1", "::1", "10.0.0.1", "169.254.169.254", "0", "127.1", "2130706433"] {
            let origin = OriginKey { is_https: true, host: host.to_owned(), port: 443 };
            assert_eq!(resolve(&origin, &AddressPolicy::PublicOnly).await, Err(HttpsError::InternalAddress), "{host}");
        }
        let origin = OriginKey { is_https: true, host: "1.1.1.1".to_owned(), port: 443 };
        assert_eq!(resolve(&origin, &AddressPolicy::PublicOnly).await, Ok(vec!["1.1.1.1:443".parse().unwrap()]));
    }
}
