//! `[providers.<name>]` with `kind = "smtp"`.

use std::path::PathBuf;

use belfry_core::text::duration::ConfigDuration;
use belfry_provider_kit::oauth2::OAuth2Config;
use secrecy::SecretString;
use serde::{Deserialize, Serialize};

use super::vendor::SmtpVendor;
use crate::receipts::config::ReceiptsConfig;

#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct SmtpConfig {
    /// `smtp://user@host:587` (requires STARTTLS except on loopback) or `smtps://user@host:465`.
    pub url: String,
    /// Sends without TLS, to any host. Cannot be combined with a login.
    #[serde(default)]
    pub plaintext: bool,
    /// Loaded from `password_file` or set by an environment variable. Never printed.
    #[serde(default, skip_serializing)]
    pub password: Option<SecretString>,
    #[serde(default)]
    pub password_file: Option<PathBuf>,
    #[serde(default)]
    pub auth: AuthMechanism,
    /// Obtains and renews the token for `auth = "xoauth2"`, in place of a password.
    #[serde(default)]
    pub oauth2: Option<OAuth2Config>,
    /// `Name <address>`: the envelope sender, and the From of messages that specify none.
    pub from: String,
    /// The service behind `url`. Defaults to the one that the host or `receipts.kind` indicates.
    #[serde(default)]
    pub vendor: Option<SmtpVendor>,
    /// The name sent in EHLO. Defaults to the system's host name if that has a dot, or else the domain of `from`.
    #[serde(default)]
    pub helo: Option<String>,
    /// PEM file with additional trusted root certificates. If set, TLS is required on loopback too.
    #[serde(default)]
    pub ca_file: Option<PathBuf>,
    /// Loaded from `ca_file` or set inline.
    #[serde(default, skip_serializing)]
    pub ca: Option<String>,
    #[serde(default)]
    pub dkim: Option<DkimConfig>,
    /// Maximum number of concurrent connections.
    #[serde(default = "default_connections")]
    pub connections: u16,
    #[serde(default)]
    pub timeouts: SmtpTimeouts,
    #[serde(default)]
    pub reuse: SmtpPoolConfig,
    #[serde(default)]
    pub receipts: Option<ReceiptsConfig>,
    #[serde(default)]
    pub idempotency: Option<SmtpIdempotencyConfig>,
}

/// Settings for a provider that deduplicates messages by an idempotency key.
#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct SmtpIdempotencyConfig {
    /// The header that carries the key, such as `Resend-Idempotency-Key`.
    pub header: String,
    /// How long the provider remembers a key.
    pub window: ConfigDuration,
}

const fn default_connections() -> u16 {
    8
}

#[derive(Clone, Copy, Debug, Default, Deserialize, Serialize, PartialEq, Eq)]
#[serde(rename_all = "lowercase")]
pub enum AuthMechanism {
    /// PLAIN if the server offers it, and otherwise LOGIN.
    #[default]
    Auto,
    Plain,
    Login,
    Xoauth2,
}

#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct DkimConfig {
    pub domain: String,
    pub selector: String,
    /// PEM: PKCS#1 or PKCS#8 RSA of at least 2048 bits, or PKCS#8 Ed25519.
    #[serde(default)]
    pub key_file: Option<PathBuf>,
    #[serde(default, skip_serializing)]
    pub key: Option<SecretString>,
}

/// Timeouts for each step of a session. RFC 5321 4.5.3.2 gives the minimum for the last three.
#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields, default)]
pub struct SmtpTimeouts {
    pub connect: ConfigDuration,
    /// Timeout for each of the greeting, EHLO, STARTTLS and AUTH.
    pub greeting: ConfigDuration,
    /// Timeout for each of MAIL and RCPT.
    pub command: ConfigDuration,
    /// Time from DATA to the 354 reply.
    pub data: ConfigDuration,
    /// Timeout for writing each block of the message.
    pub block: ConfigDuration,
    /// Timeout for the reply to the final dot. Should be at least 600 s, because giving up earlier causes duplicates.
    pub end_of_data: ConfigDuration,
}

impl Default for SmtpTimeouts {
    fn default() -> Self {
        Self {
            connect: ConfigDuration::from_secs(10),
            greeting: ConfigDuration::from_secs(60),
            command: ConfigDuration::from_secs(300),
            data: ConfigDuration::from_secs(120),
            block: ConfigDuration::from_secs(180),
            end_of_data: ConfigDuration::from_secs(600),
        }
    }
}

#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields, default)]
pub struct SmtpPoolConfig {
    /// A connection idle longer than this is closed.
    pub idle: ConfigDuration,
    /// A connection older than this is closed after its current message.
    pub age: ConfigDuration,
    /// Maximum number of messages per connection. Defaults to 10 if the server's greeting names Exim, and else to 500.
    pub messages: Option<u32>,
}

impl Default for SmtpPoolConfig {
    fn default() -> Self {
        Self { idle: ConfigDuration::from_secs(30), age: ConfigDuration::from_secs(600), messages: None }
    }
}
