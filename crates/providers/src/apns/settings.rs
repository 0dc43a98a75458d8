//! Parses and validates the APNs configuration once, so that errors are reported at startup with their keys.

use belfry_domain::UnixMs;
use belfry_provider_kit::https::{ClientIdentity, HttpProtocol, HttpsClient, HttpsSettings};
use belfry_provider_kit::setting::{
    CA_SETTING, ConfigError, SettingKeys, SettingValue, config_error, zero_value_errors,
};
use belfry_provider_kit::url::has_invalid_port;
use http::Uri;
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject as _;
use secrecy::ExposeSecret as _;

use super::certificate::ApnsCertificate;
use super::config::ApnsConfig;
use super::token::{JwtSigner, SignerId};

const KEY_SETTING: SettingKeys = SettingKeys { inline_key: "key", file_key: "key_file" };
const CERTIFICATE_SETTING: SettingKeys = SettingKeys { inline_key: "certificate", file_key: "certificate_file" };

pub(super) struct ApnsSettings {
    /// `https://host[:port]`, without a trailing slash.
    pub url: String,
    /// Host and optional port, for display.
    pub display_target: String,
    pub topic: String,
    pub auth: ApnsAuth,
    pub client: HttpsClient,
}

/// How Belfry authenticates to Apple.
pub(super) enum ApnsAuth {
    Token(SignerId, Box<JwtSigner>),
    /// A TLS client certificate, with its expiry time if that can be parsed.
    Certificate(Option<UnixMs>),
}

impl ApnsSettings {
    pub fn config_errors(config: &ApnsConfig) -> Vec<ConfigError> {
        match Self::from_config(config) {
            Ok(_) => Vec::new(),
            Err(errors) => errors,
        }
    }

    /// Returns the validated settings, or all errors found.
    pub fn from_config(config: &ApnsConfig) -> Result<Self, Vec<ConfigError>> {
        let mut errors: Vec<ConfigError> = zero_limit_errors(config);
        let topic = collect_error(validate_topic(config), &mut errors);
        let url = collect_error(parse_url(config), &mut errors);
        let extra_roots =
            collect_error(CA_SETTING.resolve(config.ca.as_deref(), config.ca_file.as_deref()), &mut errors);
        let auth = parse_auth(config, &mut errors);
        let (Some(topic), Some((url, display_target)), Some(extra_roots), Some((auth, identity))) =
            (topic, url, extra_roots, auth)
        else {
            return Err(errors);
        };
        match HttpsClient::new(https_settings(config, extra_roots, identity)) {
            Ok(client) if errors.is_empty() => Ok(Self { url, display_target, topic, auth, client }),
            Ok(_) => Err(errors),
            Err(error) => {
                errors.push(error);
                Err(errors)
            }
        }
    }
}

/// Returns the value, or appends the error to `errors` and returns `None`.
fn collect_error<T>(result: Result<T, ConfigError>, errors: &mut Vec<ConfigError>) -> Option<T> {
    result.map_err(|error| errors.push(error)).ok()
}

fn https_settings(
    config: &ApnsConfig,
    extra_roots: Option<SettingValue>,
    identity: Option<ClientIdentity>,
) -> HttpsSettings {
    HttpsSettings {
        identity,
        protocol: HttpProtocol::Http2,
        keepalive_interval: config.keepalive.0,
        keepalive_timeout: config.keepalive_timeout.0,
        idle_timeout: config.idle.0,
        ..HttpsSettings::new(config.https_limits(), extra_roots)
    }
}

fn zero_limit_errors(config: &ApnsConfig) -> Vec<ConfigError> {
    let durations =
        [("keepalive", config.keepalive), ("keepalive_timeout", config.keepalive_timeout), ("idle", config.idle)];
    [config.https_limits().zero_value_errors(), zero_value_errors(&[], &durations)].concat()
}

/// Validates that the topic is a bundle id: letters, digits, hyphens and dots (Apple, `CFBundleIdentifier`).
fn validate_topic(config: &ApnsConfig) -> Result<String, ConfigError> {
    let topic = &config.topic;
    let is_valid_part =
        |part: &str| !part.is_empty() && part.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'-');
    if topic.len() > 155 || !topic.split('.').all(is_valid_part) {
        return Err(config_error("topic", "must be the app's bundle id, such as \"com.example.shop\""));
    }
    // Catch an App ID copied from Apple's site, which is prefixed with the team id.
    if config.team_id.as_ref().is_some_and(|team| topic.strip_prefix(team).is_some_and(|rest| rest.starts_with('.'))) {
        return Err(config_error("topic", "starts with the team ID; use only the bundle ID"));
    }
    Ok(topic.clone())
}

/// Returns the base URL and its host and port for display.
fn parse_url(config: &ApnsConfig) -> Result<(String, String), ConfigError> {
    const FORMAT_HINT: &str = "such as \"https://gateway.example.com:2197\"; omit it to use Apple's endpoint";
    let url_error = |requirement: &str| config_error("url", format!("must {requirement}, {FORMAT_HINT}"));
    let text = config.url.as_deref().unwrap_or_else(|| config.environment.url());
    let uri: Uri = text.parse().map_err(|_| url_error("be a valid URL"))?;
    if uri.scheme_str() != Some("https") {
        return Err(url_error("begin with https://"));
    }
    let authority =
        uri.authority().filter(|authority| !authority.host().is_empty() && !authority.as_str().contains('@'));
    let authority = authority.ok_or_else(|| url_error("include a host and no credentials"))?;
    if has_invalid_port(authority) {
        return Err(url_error("have a port from 1 to 65535, or no port"));
    }
    if uri.path() != "/" || uri.query().is_some() {
        return Err(url_error("end after the host and port"));
    }
    Ok((format!("https://{authority}"), authority.to_string()))
}

/// Parses the credentials. Exactly one authentication method must be configured.
fn parse_auth(config: &ApnsConfig, errors: &mut Vec<ConfigError>) -> Option<(ApnsAuth, Option<ClientIdentity>)> {
    let key = config.key.as_ref().map(|key| key.expose_secret());
    let key = collect_error(KEY_SETTING.resolve(key, config.key_file.as_deref()), errors)?;
    let chain = collect_error(
        CERTIFICATE_SETTING.resolve(config.certificate.as_deref(), config.certificate_file.as_deref()),
        errors,
    )?;
    match chain {
        Some(chain) => parse_certificate_auth(config, chain, key, errors),
        None => parse_token_auth(config, key, errors),
    }
}

fn parse_token_auth(
    config: &ApnsConfig,
    key: Option<SettingValue>,
    errors: &mut Vec<ConfigError>,
) -> Option<(ApnsAuth, Option<ClientIdentity>)> {
    let signer = key
        .ok_or_else(|| {
            config_error(KEY_SETTING.file_key, "is missing: the signing key downloaded from Apple (AuthKey_….p8)")
        })
        .and_then(|key| {
            let key_error = |problem| key.to_error(format!("{problem} (Apple's AuthKey_….p8)"));
            JwtSigner::from_pem(key.text()).map_err(key_error)
        });
    let signer = collect_error(signer, errors);
    let team_id = collect_error(parse_apple_id("team_id", config.team_id.as_deref()), errors);
    let key_id = collect_error(parse_apple_id("key_id", config.key_id.as_deref()), errors);
    let (signer, team_id, key_id) = (signer?, team_id?, key_id?);
    Some((ApnsAuth::Token(SignerId { team_id, key_id, fingerprint: signer.fingerprint() }, Box::new(signer)), None))
}

fn parse_certificate_auth(
    config: &ApnsConfig,
    chain: SettingValue,
    key: Option<SettingValue>,
    errors: &mut Vec<ConfigError>,
) -> Option<(ApnsAuth, Option<ClientIdentity>)> {
    let initial_error_count = errors.len();
    if key.is_none() {
        errors.push(config_error(
            KEY_SETTING.file_key,
            format!("is missing: the PEM private key that matches {}", chain.key),
        ));
    }
    for (name, id) in [("team_id", &config.team_id), ("key_id", &config.key_id)] {
        if id.is_some() {
            errors.push(config_error(
                name,
                format!("applies only to a signing key (.p8); remove either it or {}", chain.key),
            ));
        }
    }
    // A certificate that cannot be parsed at all is reported when TLS is set up.
    let certificate = CertificateDer::from_pem_slice(chain.text().as_bytes())
        .ok()
        .and_then(|certificate| ApnsCertificate::from_der(&certificate));
    // Only check the topic against Apple's own URL: a gateway may accept a certificate that Apple did not issue.
    if let (Some(certificate), None) = (&certificate, &config.url)
        && let Some(other_app) = certificate.mismatched_app(&config.topic)
    {
        let (key, advice) = (chain.key, "use that bundle ID, or this app's certificate");
        errors.push(config_error(
            "topic",
            format!("does not match the app that {key} was issued for (\"{other_app}\"); {advice}"),
        ));
    }
    let expires_at = certificate.and_then(|certificate| certificate.expires_at);
    let key = key.filter(|_| errors.len() == initial_error_count)?;
    Some((ApnsAuth::Certificate(expires_at), Some(ClientIdentity { chain, key })))
}

fn parse_apple_id(key: &'static str, id: Option<&str>) -> Result<String, ConfigError> {
    const FORMAT_HINT: &str = "ten upper-case letters and digits, as shown on Apple's developer site";
    let missing =
        |other_key: &str| format!("is missing: {FORMAT_HINT} (or set {other_key} to authenticate with a certificate)");
    let id = id.ok_or_else(|| config_error(key, missing("certificate_file")).when_stored(missing("certificate")))?;
    if id.len() != 10 || !id.bytes().all(|byte| byte.is_ascii_uppercase() || byte.is_ascii_digit()) {
        return Err(config_error(key, format!("must be {FORMAT_HINT}")));
    }
    Ok(id.to_owned())
}

#[cfg(test)]
mod tests;
