//! Validates provider URLs in the configuration.

use std::net::IpAddr;

use http::Uri;
use http::uri::Authority;

/// Whether the authority names a port that is not a number from 1 to 65535. [`Authority::port`] returns `None` for most
/// of those, as if no port were named.
#[must_use]
pub fn has_invalid_port(authority: &Authority) -> bool {
    let host_and_port = authority.as_str().rsplit('@').next().unwrap_or_default();
    let has_port = host_and_port.trim_end_matches(':') != authority.host();
    authority.port_u16().map_or(has_port, |port| port == 0)
}

/// Validates an origin and returns it without a trailing slash. The error completes the sentence "must …".
pub fn parse_origin(url: &str) -> Result<String, String> {
    let url = url.strip_suffix('/').unwrap_or(url);
    let uri = parse_secure_url(url)?;
    if uri.path_and_query().is_some_and(|path| path.as_str() != "/") {
        return Err("end after the host and port".to_owned());
    }
    Ok(url.to_owned())
}

/// Parses a URL that secrets may be sent to: HTTPS, or HTTP to loopback. The error completes the sentence "must …".
pub fn parse_secure_url(url: &str) -> Result<Uri, String> {
    let uri = url.parse::<Uri>().map_err(|_| "be a valid URL".to_owned())?;
    match uri.scheme_str() {
        Some("https" | "http") => {}
        _ => return Err("begin with https://".to_owned()),
    }
    let Some(host) = uri.host().filter(|host| !host.is_empty()) else { return Err("include a host".to_owned()) };
    if uri.authority().is_some_and(|authority| authority.as_str().contains('@')) {
        return Err("not contain credentials".to_owned());
    }
    if uri.scheme_str() == Some("https") || is_loopback(host) {
        return Ok(uri);
    }
    Err("begin with https:// (http:// is allowed only for localhost)".to_owned())
}

fn is_loopback(host: &str) -> bool {
    let unbracketed = host.trim_start_matches('[').trim_end_matches(']');
    host == "localhost" || unbracketed.parse::<IpAddr>().is_ok_and(|address| address.is_loopback())
}
