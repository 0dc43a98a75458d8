//! SMTP settings, loaded and validated once at startup. Each error names its configuration key.

use std::path::Path;
use std::sync::Arc;

use belfry_core::message::mail::header_name_error;
use belfry_core::ports::clock::Clock;
use belfry_core::system::SystemClock;
use belfry_core::text::file;
use belfry_core::tls::{client_config_builder, system_roots};
use belfry_provider_kit::kind::RetainedState;
use belfry_provider_kit::oauth2::OAuth2Config;
use belfry_provider_kit::setting::{CA_SETTING, ConfigError, config_error, zero_value_errors};
use percent_encoding::percent_decode_str;
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, ServerName};
use secrecy::ExposeSecret as _;

use super::config::{DkimConfig, SmtpConfig, SmtpIdempotencyConfig, SmtpPoolConfig, SmtpTimeouts};
use super::login::LoginSettings;
use super::vendor::SmtpVendor;
use crate::dkim::DkimSigner;
use crate::mime::MailSender;
use crate::receipts::MailReceipts;

/// When a connection is encrypted.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum TlsMode {
    /// From the first byte, for `smtps://`.
    Implicit,
    /// STARTTLS is required on loopback too, because `ca` or `ca_file` is set.
    Starttls,
    /// STARTTLS is required. On loopback, it is used only if the server takes no login or no mail without it.
    StarttlsUnlessLoopback,
    /// Never. There is no login in this mode.
    Plaintext,
}

impl TlsMode {
    fn from_config(config: &SmtpConfig, url: &MailServerUrl) -> Result<Self, ConfigError> {
        let has_custom_roots = config.ca.is_some() || config.ca_file.is_some();
        let conflict = |problem| Err(config_error("plaintext", problem));
        match config.plaintext {
            true if url.user.is_some() => conflict("cannot be used with a login, because it would expose the password"),
            true if url.implicit_tls || has_custom_roots => conflict("cannot be used with smtps:// or ca_file"),
            true => Ok(Self::Plaintext),
            false if url.implicit_tls => Ok(Self::Implicit),
            false if has_custom_roots => Ok(Self::Starttls),
            false => Ok(Self::StarttlsUnlessLoopback),
        }
    }
}

pub(super) struct SmtpSettings {
    pub host: String,
    pub port: u16,
    pub tls_mode: TlsMode,
    pub tls_config: Arc<rustls::ClientConfig>,
    pub server_name: ServerName<'static>,
    pub login: Option<LoginSettings>,
    pub helo: Option<String>,
    pub sender: MailSender,
    pub vendor: SmtpVendor,
    pub signer: Option<DkimSigner>,
    pub timeouts: SmtpTimeouts,
    pub pool_config: SmtpPoolConfig,
    pub max_connections: usize,
    pub receipts: Option<MailReceipts>,
    pub idempotency: Option<SmtpIdempotencyConfig>,
}

impl SmtpSettings {
    /// Collects the configuration errors that [`Self::from_config`] would fail on, instead of stopping at the first.
    pub fn config_errors(config: &SmtpConfig) -> Vec<ConfigError> {
        let server_url = MailServerUrl::parse(&config.url);
        let mut errors = zero_timeout_errors(&config.timeouts);
        match server_url {
            Ok(server_url) => {
                errors.extend(parse_server_name(&server_url.host).err());
                errors.extend(TlsMode::from_config(config, &server_url).err());
                errors.extend(LoginSettings::from_config(config, server_url.user).err());
            }
            Err(problem) => errors.push(config_error("url", problem)),
        }
        errors.extend(config.oauth2.iter().flat_map(OAuth2Config::validate));
        errors.extend(load_custom_roots(config.ca.as_deref(), config.ca_file.as_deref()).err());
        errors.extend(resolve_helo_name(config.helo.as_deref(), &[]).err());
        errors.extend(parse_sender(&config.from).err());
        errors.extend(config.dkim.as_ref().and_then(|dkim| load_dkim_signer(dkim).err()));
        errors.extend(
            config.receipts.as_ref().and_then(|receipts| {
                MailReceipts::new(receipts, Arc::new(SystemClock), &RetainedState::default()).err()
            }),
        );
        errors.extend(config.idempotency.as_ref().and_then(|settings| validate_idempotency(settings).err()));
        errors
    }

    pub fn from_config(config: &SmtpConfig, clock: Arc<dyn Clock>, state: &RetainedState) -> Result<Self, ConfigError> {
        let server_url = MailServerUrl::parse(&config.url).map_err(|problem| config_error("url", problem))?;
        let server_name = parse_server_name(&server_url.host)?;
        if config.connections == 0 {
            return Err(config_error("connections", "must be at least 1"));
        }
        if config.reuse.messages == Some(0) {
            return Err(config_error("reuse.messages", "must be at least 1"));
        }
        let receipts_kind = config.receipts.as_ref().and_then(|receipts| receipts.kind);
        let vendor = config.vendor.unwrap_or_else(|| SmtpVendor::detect(&server_url.host, receipts_kind));
        let signer = config.dkim.as_ref().map(load_dkim_signer).transpose()?;
        let sender = parse_sender(&config.from)?;
        let host_name = rustix::system::uname().nodename().to_string_lossy().into_owned();
        Ok(Self {
            tls_mode: TlsMode::from_config(config, &server_url)?,
            login: LoginSettings::from_config(config, server_url.user)?,
            host: server_url.host,
            port: server_url.port,
            tls_config: Arc::new(build_tls_config(config.ca.as_deref(), config.ca_file.as_deref())?),
            server_name,
            helo: resolve_helo_name(config.helo.as_deref(), &[&host_name, sender.address.ascii_domain()])?,
            sender,
            vendor,
            signer: signer.map(|signer| signer.with_excluded_headers(vendor.replaced_headers())),
            timeouts: match zero_timeout_errors(&config.timeouts).into_iter().next() {
                Some(error) => return Err(error),
                None => config.timeouts.clone(),
            },
            pool_config: config.reuse.clone(),
            max_connections: usize::from(config.connections),
            receipts: config.receipts.as_ref().map(|receipts| MailReceipts::new(receipts, clock, state)).transpose()?,
            idempotency: config.idempotency.as_ref().map(validate_idempotency).transpose()?,
        })
    }
}

fn validate_idempotency(config: &SmtpIdempotencyConfig) -> Result<SmtpIdempotencyConfig, ConfigError> {
    let invalid_header_error =
        header_name_error(&config.header).map(|reason| config_error("idempotency.header", reason));
    invalid_header_error
        .or(zero_value_errors(&[], &[("idempotency.window", config.window)]).pop())
        .map_or_else(|| Ok(config.clone()), Err)
}

fn parse_server_name(host: &str) -> Result<ServerName<'static>, ConfigError> {
    ServerName::try_from(host.to_owned())
        .map_err(|_| config_error("url", "the host is not a valid host name or IP address"))
}

fn parse_sender(from: &str) -> Result<MailSender, ConfigError> {
    MailSender::parse(from).map_err(|reason| config_error("from", format!("the address {reason}")))
}

fn zero_timeout_errors(timeouts: &SmtpTimeouts) -> Vec<ConfigError> {
    let timeouts_by_key = [
        ("timeouts.connect", timeouts.connect),
        ("timeouts.greeting", timeouts.greeting),
        ("timeouts.command", timeouts.command),
        ("timeouts.data", timeouts.data),
        ("timeouts.block", timeouts.block),
        ("timeouts.end_of_data", timeouts.end_of_data),
    ];
    zero_value_errors(&[], &timeouts_by_key)
}

pub(crate) struct MailServerUrl {
    pub implicit_tls: bool,
    pub user: Option<String>,
    pub host: String,
    pub port: u16,
}

impl MailServerUrl {
    /// Parses `smtp://[user@]host[:587]` or `smtps://[user@]host[:465]`.
    pub(super) fn parse(url: &str) -> Result<Self, String> {
        Self::parse_with_scheme(url, "smtp", [587, 465])
    }

    /// Parses the same URL form for any `scheme`. `default_ports` holds the defaults without and with implicit TLS.
    pub fn parse_with_scheme(url: &str, scheme: &str, default_ports: [u16; 2]) -> Result<Self, String> {
        let (implicit_tls, rest) = match url.strip_prefix(scheme).and_then(|rest| rest.split_once("://")) {
            Some(("", rest)) => (false, rest),
            Some(("s", rest)) => (true, rest),
            _ => return Err(format!("must begin with {scheme}:// or {scheme}s://")),
        };
        let rest = rest.strip_suffix('/').unwrap_or(rest);
        if rest.contains(['/', '?', '#']) {
            return Err("must not have a path, query or fragment".into());
        }
        let (user, host_port) = match rest.rsplit_once('@') {
            Some((user, host_port)) => (Some(user), host_port),
            None => (None, rest),
        };
        if user.is_some_and(|user| user.contains(':')) {
            return Err("must not contain a password; use password_file".into());
        }
        let (host, port) = match host_port.strip_prefix('[').and_then(|after_bracket| after_bracket.split_once(']')) {
            Some((ipv6_literal, port_suffix)) => (ipv6_literal, port_suffix.strip_prefix(':')),
            None => host_port.rsplit_once(':').map_or((host_port, None), |(host, port)| (host, Some(port))),
        };
        let host = if host.parse::<std::net::IpAddr>().is_ok() {
            host.to_owned()
        } else {
            idna::domain_to_ascii(host).ok().filter(|host| !host.is_empty()).ok_or("has no valid host")?
        };
        let port = match port {
            Some(port) => port.parse::<u16>().ok().filter(|port| *port > 0).ok_or("has no valid port")?,
            None => default_ports[usize::from(implicit_tls)],
        };
        let user = user.map(percent_decode).transpose()?;
        Ok(Self { implicit_tls, user, host, port })
    }
}

fn percent_decode(text: &str) -> Result<String, &'static str> {
    let user = percent_decode_str(text).decode_utf8().ok();
    let user = user.filter(|user| !user.is_empty() && !user.contains(char::is_control));
    user.map(String::from).ok_or("has a user name that is not valid percent-encoded UTF-8")
}

pub(super) fn read_setting_file(key: &'static str, file: &Path) -> Result<String, ConfigError> {
    file::read(file, file::MAX_SMALL_FILE_BYTES)
        .map_err(|error| config_error(key, format!("{}: {error}", file.display())))
}

/// Builds a TLS configuration that trusts the system roots and those in `ca` or `ca_file`.
pub(crate) fn build_tls_config(ca: Option<&str>, ca_file: Option<&Path>) -> Result<rustls::ClientConfig, ConfigError> {
    let mut roots = system_roots();
    roots.extend(load_custom_roots(ca, ca_file)?.roots);
    let builder =
        client_config_builder(roots).map_err(|error| config_error("url", format!("TLS is not available: {error}")))?;
    Ok(builder.with_no_client_auth())
}

fn load_custom_roots(ca: Option<&str>, ca_file: Option<&Path>) -> Result<rustls::RootCertStore, ConfigError> {
    let mut roots = rustls::RootCertStore::empty();
    let Some(pem) = CA_SETTING.resolve(ca, ca_file)? else { return Ok(roots) };
    let path_prefix = ca_file.map(|file| format!("{}: ", file.display())).unwrap_or_default();
    let to_error = |problem: &dyn std::fmt::Display| pem.to_error(format!("{path_prefix}{problem}"));
    for certificate in CertificateDer::pem_slice_iter(file::trim_lines(pem.text()).as_bytes()) {
        roots.add(certificate.map_err(|error| to_error(&error))?).map_err(|error| to_error(&error))?;
    }
    if roots.is_empty() { Err(to_error(&"contains no certificate")) } else { Ok(roots) }
}

/// Returns the name to send in EHLO. Without a configured name, it is the first of `defaults` that is fully qualified.
/// If none is, the connection sends its address literal (RFC 5321 4.1.3).
fn resolve_helo_name(configured_name: Option<&str>, defaults: &[&str]) -> Result<Option<String>, ConfigError> {
    let is_valid = |name: &str| {
        (1..=255).contains(&name.len()) && name.bytes().all(|b| b.is_ascii_alphanumeric() || b"-._[]:".contains(&b))
    };
    match configured_name {
        Some(name) if is_valid(name) => Ok(Some(name.to_owned())),
        Some(_) => Err(config_error("helo", "must be a host name or an address literal")),
        None => Ok(defaults.iter().copied().find(|name| name.contains('.') && is_valid(name)).map(str::to_owned)),
    }
}

fn load_dkim_signer(config: &DkimConfig) -> Result<DkimSigner, ConfigError> {
    let is_valid =
        |text: &str| !text.is_empty() && text.bytes().all(|b| b.is_ascii_alphanumeric() || b"-._".contains(&b));
    let domain =
        idna::domain_to_ascii(&config.domain).map_err(|_| config_error("dkim.domain", "is not a valid domain name"))?;
    if !is_valid(&domain) {
        return Err(config_error("dkim.domain", "is not a valid domain name"));
    }
    if !is_valid(&config.selector) {
        return Err(config_error("dkim.selector", "must consist of letters, digits, - and ."));
    }
    let pem = match (&config.key, &config.key_file) {
        (Some(key), _) => key.expose_secret().to_owned(),
        (None, Some(file)) => read_setting_file("dkim.key_file", file)?,
        (None, None) => return Err(config_error("dkim.key_file", "is required: the private key, in PEM")),
    };
    let key = if config.key_file.is_some() { "dkim.key_file" } else { "dkim.key" };
    DkimSigner::new(&domain, &config.selector, &pem).map_err(|problem| config_error(key, problem))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::smtp::config::AuthMechanism;
    use belfry_core::text::duration::ConfigDuration;

    fn config_with_url(url: &str) -> SmtpConfig {
        SmtpConfig {
            url: url.to_owned(),
            plaintext: false,
            password: None,
            password_file: None,
            auth: AuthMechanism::Plain,
            oauth2: None,
            from: "Shop <shop@example.com>".to_owned(),
            vendor: None,
            helo: None,
            ca_file: None,
            ca: None,
            dkim: None,
            connections: 2,
            timeouts: SmtpTimeouts::default(),
            reuse: SmtpPoolConfig::default(),
            receipts: None,
            idempotency: None,
        }
    }

    fn error_key(config: &SmtpConfig) -> Option<&'static str> {
        SmtpSettings::from_config(config, Arc::new(SystemClock), &RetainedState::default()).err().map(|error| error.key)
    }

    #[test]
    fn parses_server_urls() {
        for (url, user, host, port, implicit_tls) in [
            ("smtp://mail.example.com", None, "mail.example.com", 587, false),
            ("smtps://mail.example.com", None, "mail.example.com", 465, true),
            ("smtp://u%40x@mail.example.com:25/", Some("u@x"), "mail.example.com", 25, false),
            ("smtp://u@x@mail.example.com", Some("u@x"), "mail.example.com", 587, false),
            ("smtp://[::1]:2525", None, "::1", 2525, false),
            ("smtp://127.0.0.1:2525", None, "127.0.0.1", 2525, false),
            ("smtp://exämple.test", None, "xn--exmple-cua.test", 587, false),
        ] {
            let server_url = MailServerUrl::parse(url).unwrap();
            assert_eq!(
                (server_url.user.as_deref(), server_url.host.as_str(), server_url.port, server_url.implicit_tls),
                (user, host, port, implicit_tls),
                "{url}"
            );
        }
        for invalid_url in [
            "",
            "mail.example.com",
            "http://x",
            "smtp://",
            "smtp://u:p@x",
            "smtp://x:0",
            "smtp://x:65536",
            "smtp://x:y",
            "smtp://x/y",
        ] {
            assert!(MailServerUrl::parse(invalid_url).is_err(), "{invalid_url}");
        }
    }

    #[test]
    fn errors_name_their_key() {
        assert_eq!(error_key(&config_with_url("smtp://127.0.0.1")), None);
        assert_eq!(error_key(&config_with_url("ftp://x")), Some("url"));
        assert_eq!(error_key(&config_with_url("smtp://user@x")), Some("password_file"));
        assert_eq!(error_key(&SmtpConfig { password: Some("p".into()), ..config_with_url("smtp://x") }), Some("url"));
        assert_eq!(error_key(&SmtpConfig { from: "nobody".into(), ..config_with_url("smtp://x") }), Some("from"));
        let two_senders = "a@x.example, Two <b@x.example>".to_owned();
        assert_eq!(error_key(&SmtpConfig { from: two_senders, ..config_with_url("smtp://x") }), Some("from"));
        assert_eq!(error_key(&SmtpConfig { connections: 0, ..config_with_url("smtp://x") }), Some("connections"));
        assert_eq!(error_key(&SmtpConfig { helo: Some("a b".into()), ..config_with_url("smtp://x") }), Some("helo"));
        assert_eq!(
            error_key(&SmtpConfig { ca_file: Some("/nonexistent".into()), ..config_with_url("smtp://x") }),
            Some("ca_file")
        );
        let timeouts = SmtpTimeouts { block: ConfigDuration::from_secs(0), ..SmtpTimeouts::default() };
        assert_eq!(error_key(&SmtpConfig { timeouts, ..config_with_url("smtp://x") }), Some("timeouts.block"));
        let dkim_config = |domain: &str, key: &str| DkimConfig {
            domain: domain.into(),
            selector: "s1".into(),
            key_file: None,
            key: Some(key.into()),
        };
        let bad_key_config = SmtpConfig { dkim: Some(dkim_config("example.com", "x")), ..config_with_url("smtp://x") };
        assert_eq!(error_key(&bad_key_config), Some("dkim.key"));
        let bad_domain_config = SmtpConfig { dkim: Some(dkim_config("a b", "x")), ..config_with_url("smtp://x") };
        assert_eq!(error_key(&bad_domain_config), Some("dkim.domain"));
    }

    #[test]
    fn the_ehlo_name_is_the_first_that_is_fully_qualified() {
        let name = |configured, defaults: [&str; 2]| resolve_helo_name(configured, &defaults).unwrap();
        assert_eq!(name(None, ["3f9c2a", "shop.example"]).unwrap(), "shop.example");
        assert_eq!(name(None, ["a.shop.example", "shop.example"]).unwrap(), "a.shop.example");
        assert_eq!(name(Some("chosen"), ["a.shop.example", "shop.example"]).unwrap(), "chosen");
        assert_eq!(name(None, ["3f9c2a", "localhost"]), None);
    }

    #[test]
    fn default_end_of_data_timeout_meets_the_rfc_minimum() {
        assert!(SmtpTimeouts::default().end_of_data >= ConfigDuration::from_secs(600), "RFC 5321 4.5.3.2.6");
    }
}
