//! Validates an SMTP provider's section when the configuration is loaded.

use std::time::Duration;

use belfry_provider_kit::setting::{ConfigError, config_error};
use belfry_provider_kit::url::has_invalid_port;
use http::uri::Authority;

use super::SmtpProvider;
use super::config::SmtpConfig;

/// Minimum timeout for the reply after the end of DATA (RFC 5321, 4.5.3.2.6).
const MIN_END_OF_DATA_TIMEOUT: Duration = Duration::from_secs(600);

/// Returns the errors that this module's checks find, followed by those that would make [`SmtpProvider::new`] fail.
pub(super) fn validate(config: &SmtpConfig) -> Vec<ConfigError> {
    let mut errors = server_errors(config);
    if !is_mailbox(&config.from) {
        errors.push(config_error("from", "expected \"Name <address@example.com>\" or an address"));
    }
    if config.connections == 0 {
        errors.push(config_error("connections", "must be at least 1"));
    }
    if config.reuse.messages == Some(0) {
        errors.push(config_error("reuse.messages", "must be at least 1"));
    }
    if let Some(dkim) = &config.dkim {
        for (key, value) in [("dkim.domain", &dkim.domain), ("dkim.selector", &dkim.selector)] {
            if value.is_empty() || !value.bytes().all(|b| b.is_ascii_alphanumeric() || b"-._".contains(&b)) {
                errors.push(config_error(key, "expected a DNS name"));
            }
        }
    }
    for error in SmtpProvider::config_errors(config) {
        // A missing password is an error for both `url` and `password_file`; report it once.
        if error.key != "password_file" || !errors.iter().any(|reported_error| reported_error.key == "url") {
            errors.push(error);
        }
    }
    errors
}

/// Checks the URL, and the login and timeouts that depend on it.
fn server_errors(config: &SmtpConfig) -> Vec<ConfigError> {
    let url_info = match SmtpUrlInfo::parse(&config.url) {
        Ok(url_info) => url_info,
        Err(message) => return vec![config_error("url", message)],
    };
    let mut errors = Vec::new();
    // If `password_file` is set but no password was loaded, the read error has already been reported.
    if url_info.has_user && config.password.is_none() && config.password_file.is_none() && config.oauth2.is_none() {
        let error = config_error("url", "includes a user name but no password is set; set password_file");
        errors.push(error.when_stored("includes a user name but no password is set; set password"));
    }
    if !url_info.has_user && config.password.is_some() {
        errors.push(config_error("url", "has no user name although a password is set; use smtp://user@host:587"));
    }
    // Shorter timeouts are allowed only on loopback, for test servers.
    if config.timeouts.end_of_data.0 < MIN_END_OF_DATA_TIMEOUT && !url_info.is_loopback {
        let problem = "must be at least 600s (RFC 5321): a shorter timeout causes duplicates";
        errors.push(config_error("timeouts.end_of_data", problem));
    }
    errors
}

/// Whether `text` is `Name <address>` or a bare address, without line breaks. The display name's syntax is left to the
/// provider.
fn is_mailbox(text: &str) -> bool {
    let address = match text.rsplit_once('<') {
        Some((_, rest)) => match rest.trim_end().strip_suffix('>') {
            Some(address) => address,
            None => return false,
        },
        None => text,
    };
    let parts = address.trim().rsplit_once('@');
    parts.is_some_and(|(local, domain)| !local.is_empty() && !domain.is_empty())
        && !address.trim().contains(char::is_whitespace)
        && !text.contains(char::is_control)
}

/// The properties of an SMTP URL that validation needs.
struct SmtpUrlInfo {
    has_user: bool,
    is_loopback: bool,
}

impl SmtpUrlInfo {
    fn parse(url: &str) -> Result<Self, &'static str> {
        const EXPECTED_FORMAT: &str = "expected smtp://user@host:587 or smtps://user@host:465";
        let rest = url.strip_prefix("smtp://").or_else(|| url.strip_prefix("smtps://")).ok_or(EXPECTED_FORMAT)?;
        let (has_user, host) = match rest.rsplit_once('@') {
            Some((user_info, _)) if user_info.contains(':') => {
                return Err("must not contain a password; use password_file");
            }
            Some(("", _)) => return Err(EXPECTED_FORMAT),
            Some((_, host)) => (true, host),
            None => (false, rest),
        };
        let authority: Authority = host.trim_end_matches('/').parse().map_err(|_| EXPECTED_FORMAT)?;
        if authority.host().is_empty() || has_invalid_port(&authority) {
            return Err(EXPECTED_FORMAT);
        }
        let host_name = authority.host().trim_matches(['[', ']']);
        let is_loopback =
            host_name == "localhost" || host_name.parse::<std::net::IpAddr>().is_ok_and(|ip| ip.is_loopback());
        Ok(Self { has_user, is_loopback })
    }
}
