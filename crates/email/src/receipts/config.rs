//! `[providers.<name>.receipts]` of an email provider.

use std::path::PathBuf;

use belfry_core::text::duration::ConfigDuration;
use belfry_provider_kit::kind::SecretLoader;
use belfry_provider_kit::oauth2::OAuth2Config;
use secrecy::SecretString;
use serde::{Deserialize, Serialize};

#[derive(Clone, Copy, Debug, Deserialize, Serialize, PartialEq, Eq)]
#[serde(rename_all = "lowercase")]
pub enum ReceiptsKind {
    Ses,
    Sendgrid,
    Postmark,
    Mailgun,
    Resend,
    /// Belfry's own event format, signed according to Standard Webhooks.
    Signed,
    /// No webhook callbacks: receipts come only from bounce and complaint emails.
    Mail,
}

#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct ReceiptsConfig {
    /// Required for SMTP. For an HTTP API it defaults to that provider's format.
    #[serde(default)]
    pub kind: Option<ReceiptsKind>,
    /// SES: the ARNs of the SNS topics that are allowed to call.
    #[serde(default)]
    pub topics: Vec<String>,
    /// SES: the configuration set whose event destination is one of those topics.
    #[serde(default)]
    pub configuration_set: Option<String>,
    /// SES: overrides the SNS host of a topic's region.
    #[serde(default)]
    pub sns_url: Option<String>,
    /// SendGrid: the verification key, as shown in its console.
    #[serde(default)]
    pub public_key: Option<String>,
    /// Postmark: `user:password`. Mailgun: the webhook signing key. Resend and signed: a `whsec_` key. One per line;
    /// any of them is accepted.
    #[serde(default, skip_serializing)]
    pub secret: Option<SecretString>,
    #[serde(default)]
    pub secret_file: Option<PathBuf>,
    /// The envelope sender. The tracking mark is inserted before its `@` as `+<mark>` (VERP).
    #[serde(default)]
    pub return_path: Option<String>,
    /// How long to wait for a receipt after an unknown outcome. Defaults to one minute, or to zero if only bounces are
    /// received.
    #[serde(default)]
    pub wait: Option<ConfigDuration>,
    #[serde(default)]
    pub imap: Option<ImapConfig>,
}

impl ReceiptsConfig {
    /// Loads the secrets of this section.
    pub fn load_secrets(&mut self, loader: &mut dyn SecretLoader) {
        loader.load_secret("receipts.secret", &mut self.secret, self.secret_file.as_deref());
        if let Some(imap) = &mut self.imap {
            loader.load_password("receipts.imap.password", &mut imap.password, imap.password_file.as_deref());
            loader.load_text("receipts.imap.ca", &mut imap.ca, imap.ca_file.as_deref());
            if let Some(oauth2) = &mut imap.oauth2 {
                oauth2.load_secrets("receipts.imap.oauth2", loader);
            }
        }
    }
}

#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct ImapConfig {
    /// `imaps://user@host:993`, or `imap://user@host:143` (requires STARTTLS except on loopback).
    pub url: String,
    #[serde(default, skip_serializing)]
    pub password: Option<SecretString>,
    #[serde(default)]
    pub password_file: Option<PathBuf>,
    /// Obtains and renews the token for XOAUTH2, in place of a password.
    #[serde(default)]
    pub oauth2: Option<OAuth2Config>,
    /// PEM file with additional trusted root certificates. If set, TLS is required on loopback too.
    #[serde(default)]
    pub ca_file: Option<PathBuf>,
    /// Loaded from `ca_file` or set inline.
    #[serde(default, skip_serializing)]
    pub ca: Option<String>,
    #[serde(default = "inbox")]
    pub folder: String,
    #[serde(default = "default_poll_interval")]
    pub poll_interval: ConfigDuration,
    /// Whether reports about Belfry's messages are deleted once they have been recorded.
    #[serde(default)]
    pub delete: bool,
}

fn inbox() -> String {
    "INBOX".to_owned()
}

const fn default_poll_interval() -> ConfigDuration {
    ConfigDuration::from_secs(30)
}
