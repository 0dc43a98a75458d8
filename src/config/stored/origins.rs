//! Checks the origins that are written to `http.cors_origins`. A browser's `Origin` header is compared with them as
//! text, so one in any other form would never match. The file's check is more lenient, because released files must load.

use belfry_admin::settings::Values;
use belfry_core::text::origin::is_origin_or_wildcard;
use belfry_request::fields::FieldProblem;
use serde_json::Value;

/// Returns a problem for the first origin that no browser would send.
pub(super) fn check(values: &Values) -> Option<FieldProblem> {
    let mut origins = values.get("value")?.as_array()?.iter().filter_map(Value::as_str);
    origins.find_map(|origin| Some(FieldProblem::new("/value", find_mistake(origin)?)))
}

fn find_mistake(origin: &str) -> Option<String> {
    // Not quoted, because it may contain a password.
    if origin.contains('@') {
        return Some("an origin must not contain a user name or password".to_owned());
    }
    if origin.contains('*') {
        return (origin != "*").then(|| format!("{origin:?} has a wildcard, which matches nothing; list each origin"));
    }
    let Some((scheme, rest)) = origin.split_once("://").filter(|(scheme, _)| is_scheme(scheme)) else {
        return Some(format!("{origin:?} must start with https:// or http://"));
    };
    let authority = rest.split(['/', '?', '#']).next().unwrap_or_default();
    let bare_origin = format!("{scheme}://{authority}");
    if !is_origin_or_wildcard(&bare_origin) || !has_valid_port(authority) {
        return Some(format!("{origin:?} must have a host name in ASCII (Punycode), and optionally a port"));
    }
    if authority != rest {
        return Some(format!("{origin:?} must end after the host and port, without a path; use {bare_origin}"));
    }
    let without_default_port = match scheme.to_ascii_lowercase().as_str() {
        "https" => origin.strip_suffix(":443"),
        "http" => origin.strip_suffix(":80"),
        _ => None,
    }?;
    Some(format!("{origin:?} has the default port, which browsers leave out; use {without_default_port}"))
}

/// Apps in a web view have schemes of their own, such as `capacitor`.
fn is_scheme(text: &str) -> bool {
    text.starts_with(|first: char| first.is_ascii_alphabetic())
        && text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"+-.".contains(&byte))
}

fn has_valid_port(authority: &str) -> bool {
    let is_bare_ipv6_address = authority.ends_with(']');
    is_bare_ipv6_address
        || authority.rsplit_once(':').is_none_or(|(host, port)| !host.is_empty() && port.parse::<u16>().is_ok())
}
