//! Connection settings.

use std::borrow::Cow;
use std::fmt;
use std::time::Duration;

use percent_encoding::percent_decode_str;
use tokio_postgres::Config;
use tokio_postgres::config::TargetSessionAttrs;

use crate::tls::SslMode;

const DEFAULT_MAX_CONNECTIONS: usize = 8;
const MAX_CONNECTIONS: usize = 1_000;
const DEFAULT_TIMEOUT: Duration = Duration::from_secs(10);
/// Idle time before TCP keepalives start. They stop firewalls and load balancers from dropping idle connections.
const KEEPALIVE_IDLE: Duration = Duration::from_secs(60);
/// Parameters that hosting consoles add for other clients, such as Prisma, and that mean nothing to the server.
const IGNORED_PARAMETERS: [&str; 7] =
    ["pgbouncer", "supa", "workaround", "connection_limit", "pool_timeout", "statement_cache_size", "uselibpqcompat"];

#[derive(Clone)]
pub struct PostgresOptions {
    /// `postgres://user@host:port/database?sslmode=…`, with libpq's meanings of `sslmode`. The default is `prefer`, or
    /// `verify-full` if a CA is given.
    pub url: String,
    /// Overrides the URL's password.
    pub password: Option<String>,
    /// The CA certificates that the server's certificate must chain to. Without them, `verify-full` uses the system's.
    pub ca_pem: Option<String>,
    /// Size of the connection pool. Background work uses at most half of it.
    pub max_connections: usize,
    /// How long to wait for a connection, and for each statement.
    pub timeout: Duration,
}

/// An invalid setting. The message never quotes the setting's value.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{field} {reason}")]
pub struct InvalidOption {
    /// `url`, `ca_file` or `max_connections`.
    pub field: &'static str,
    pub reason: Cow<'static, str>,
}

impl InvalidOption {
    pub(crate) const fn url(reason: &'static str) -> Self {
        Self { field: "url", reason: Cow::Borrowed(reason) }
    }
}

impl fmt::Debug for PostgresOptions {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("PostgresOptions")
            .field("max_connections", &self.max_connections)
            .field("timeout", &self.timeout)
            .finish_non_exhaustive()
    }
}

impl PostgresOptions {
    #[must_use]
    pub fn new(url: impl Into<String>) -> Self {
        Self {
            url: url.into(),
            password: None,
            ca_pem: None,
            max_connections: DEFAULT_MAX_CONNECTIONS,
            timeout: DEFAULT_TIMEOUT,
        }
    }

    /// Checks the settings without connecting.
    ///
    /// # Errors
    /// The first invalid setting.
    pub fn validate(&self) -> Result<(), InvalidOption> {
        self.parse()?;
        self.ca_pem.as_deref().map(crate::tls::parse_roots).transpose().map(drop)
    }

    /// Returns one configuration for each host before the URL's path.
    pub(crate) fn parse(&self) -> Result<(Vec<Config>, SslMode), InvalidOption> {
        const MALFORMED: InvalidOption = InvalidOption::url(
            "must have the form postgres://user@host:port/database?sslmode=MODE, with special characters \
             percent-encoded",
        );
        if !(2..=MAX_CONNECTIONS).contains(&self.max_connections) {
            return Err(InvalidOption { field: "max_connections", reason: "must be between 2 and 1000".into() });
        }
        if !self.url.starts_with("postgres://") && !self.url.starts_with("postgresql://") {
            return Err(MALFORMED);
        }
        let (url, ssl_mode) = extract_parameters(&self.url)?;
        let ssl_mode = ssl_mode.unwrap_or(if self.ca_pem.is_some() { SslMode::VerifyFull } else { SslMode::Prefer });
        if ssl_mode == SslMode::VerifyCa && self.ca_pem.is_none() {
            return Err(InvalidOption { field: "ca_file", reason: "is required with sslmode=verify-ca".into() });
        }
        let config: Config = url.parse().map_err(|_| MALFORMED)?;
        if config.get_hosts().is_empty() && config.get_hostaddrs().is_empty() {
            return Err(MALFORMED);
        }
        // A single host is used even while it is read-only, because it can still answer reads.
        let host_count = config.get_hosts().len().max(config.get_hostaddrs().len());
        let needs_primary = host_count > 1 && !url.contains("target_session_attrs=");
        let parse_host = |url: &String| url.parse().ok().filter(|config: &Config| config.get_hosts().len() == 1);
        let per_host: Option<Vec<Config>> = split_hosts(&url).iter().map(parse_host).collect();
        let mut configs = per_host.filter(|_| config.get_hostaddrs().is_empty()).unwrap_or_else(|| vec![config]);
        configs.iter_mut().for_each(|config| self.complete(config, needs_primary));
        Ok((configs, ssl_mode))
    }

    fn complete(&self, config: &mut Config, needs_primary: bool) {
        if needs_primary {
            config.target_session_attrs(TargetSessionAttrs::ReadWrite);
        }
        if let Some(password) = &self.password {
            config.password(password);
        }
        if config.get_application_name().is_none() {
            config.application_name("belfry");
        }
        // Use half of the timeout per host, so that an unresponsive host leaves time to try the next one.
        if config.get_connect_timeout().is_none() {
            config.connect_timeout(self.timeout / 2);
        }
        config.keepalives_idle(config.get_keepalives_idle().min(KEEPALIVE_IDLE));
    }
}

/// Returns the URL once for each of its comma-separated hosts.
fn split_hosts(url: &str) -> Vec<String> {
    let start = url.find('@').map_or_else(|| url.find("//").map_or(0, |at| at + 2), |at| at + 1);
    let (before, rest) = url.split_at(start);
    let (hosts, after) = rest.split_at(rest.find(['/', '?']).unwrap_or(rest.len()));
    hosts.split(',').map(|host| format!("{before}{host}{after}")).collect()
}

/// Removes the parameters that are not for the driver, and returns the TLS mode that they select.
fn extract_parameters(url: &str) -> Result<(String, Option<SslMode>), InvalidOption> {
    // As in the driver, everything before the first `@` is the user and the password.
    let (credentials, rest) = url.split_at(url.find('@').unwrap_or(0));
    if rest.matches('@').count() > 1 {
        return Err(InvalidOption::url("must have each @ in the user, password or a parameter written as %40"));
    }
    let Some((location, query)) = rest.split_once('?') else { return Ok((url.to_owned(), None)) };
    let (mut mode, mut implied_mode, mut other_parameters) = (None, None, Vec::new());
    for parameter in query.split('&').filter(|parameter| !parameter.is_empty()) {
        let (name, value) = parameter.split_once('=').unwrap_or((parameter, ""));
        let value: Cow<'_, str> = percent_decode_str(value).decode_utf8_lossy();
        match name {
            "sslmode" => mode = Some(value.parse::<SslMode>()?),
            "sslrootcert" if value == "system" => implied_mode = Some(SslMode::VerifyFull),
            "sslrootcert" => {
                return Err(InvalidOption::url("must not name a file in sslrootcert: set ca_file instead"));
            }
            "sslcert" | "sslkey" => {
                return Err(InvalidOption::url("must not have sslcert or sslkey: client certificates are unsupported"));
            }
            "ssl" if value == "true" => mode = mode.or(Some(SslMode::Require)),
            "schema" if value == "public" => {}
            _ if IGNORED_PARAMETERS.contains(&name) => {}
            _ if format!("postgres://host?{parameter}").parse::<Config>().is_ok() => other_parameters.push(parameter),
            _ => return Err(unsupported_parameter(name, query)),
        }
    }
    if implied_mode.is_some() && mode.is_some_and(|mode| mode != SslMode::VerifyFull) {
        return Err(InvalidOption::url("must have sslmode=verify-full with sslrootcert=system"));
    }
    Ok((format!("{credentials}{location}?{}", other_parameters.join("&")), mode.or(implied_mode)))
}

/// Names the parameter, unless it could be part of a password that was not percent-encoded.
fn unsupported_parameter(name: &str, query: &str) -> InvalidOption {
    let is_word = name.bytes().all(|byte| byte.is_ascii_alphabetic() || b"_-".contains(&byte));
    if !is_word || query.contains("password=") {
        return InvalidOption::url("has an unsupported or invalid parameter");
    }
    InvalidOption { field: "url", reason: format!("has an unsupported or invalid parameter: {name}").into() }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tls_parameters_are_separated_from_the_rest() {
        for (url, expected_mode) in [
            ("postgres://u:a?b@db/belfry", SslMode::Prefer),
            ("postgres://u:a?b@db/belfry?sslmode=allow", SslMode::Allow),
            ("postgres://u:a?b@[::1]:5433,db/belfry?sslmode=allow", SslMode::Allow),
            ("postgresql://u:a%3Fb@db:6432/belfry?connect_timeout=3&sslmode=verify-full", SslMode::VerifyFull),
            ("postgres://u:a?b@db/belfry?sslmode=require&supa=base-pooler.x", SslMode::Require),
            ("postgres://u:a?b@db/belfry?pgbouncer=true&connection_limit=1&schema=public", SslMode::Prefer),
            ("postgres://u:a?b@db/belfry?ssl=true&channel_binding=require&", SslMode::Require),
            ("postgres://u:a?b@db/belfry?sslrootcert=system", SslMode::VerifyFull),
        ] {
            let (configs, mode) = PostgresOptions::new(url).parse().unwrap();
            let config = configs.last().unwrap();
            assert_eq!(mode, expected_mode, "{url}");
            assert_eq!((config.get_password(), config.get_dbname()), (Some(&b"a?b"[..]), Some("belfry")), "{url}");
        }
    }

    #[test]
    fn an_unsupported_parameter_is_named() {
        for (query, suffix) in [("sslmod=require", ": sslmod"), ("schema=app", ": schema"), ("password=a&b=c", "")] {
            let error = PostgresOptions::new(format!("postgres://u@db/belfry?{query}")).validate().unwrap_err();
            assert_eq!(error.to_string(), format!("url has an unsupported or invalid parameter{suffix}"));
        }
    }

    #[test]
    fn an_invalid_setting_is_named_and_never_quoted() {
        let with_url = PostgresOptions::new;
        for (options, expected_field) in [
            (with_url("mysql://u:hunter2@db/belfry"), "url"),
            (with_url("host=db password=hunter2"), "url"),
            (with_url("postgres://u:hunter2@/belfry"), "url"),
            (with_url("postgres://u:a@hunter2@db/belfry"), "url"),
            (with_url("postgres://u@db/belfry?sslmode=hunter2"), "url"),
            (with_url("postgres://u@db/belfry?hunter2=1"), "url"),
            (with_url("postgres://u@db/belfry?sslrootcert=hunter2"), "url"),
            (with_url("postgres://u@db/belfry?sslrootcert=system&sslmode=require"), "url"),
            (with_url("postgres://u:hunter2@db/belfry?sslmode=verify-ca"), "ca_file"),
            (PostgresOptions { ca_pem: Some("hunter2".into()), ..with_url("postgres://u@db") }, "ca_file"),
            (PostgresOptions { max_connections: 1, ..with_url("postgres://u:hunter2@db") }, "max_connections"),
        ] {
            let error = options.validate().unwrap_err();
            assert_eq!(error.field, expected_field, "{}", options.url);
            assert!(!format!("{error} {options:?}").contains("hunter2"));
        }
    }
}
