//! `[providers.<name>]` with `kind = "twilio"`.

use std::path::PathBuf;

use belfry_provider_kit::https::{HttpsTimeouts, common};
use belfry_provider_kit::setting::ConfigError;
use secrecy::SecretString;
use serde::{Deserialize, Serialize};

use crate::sms::replies::{Keywords, SMS_STOP_KEYWORDS};
use crate::sms::rules::{self, SmsSender};

#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct TwilioConfig {
    /// The account SID: `AC…`.
    pub account_sid: String,
    /// File with the account's auth token, which signs callbacks, and authenticates requests unless there is an API key.
    #[serde(default)]
    pub auth_token_file: Option<PathBuf>,
    /// Loaded from `auth_token_file` or set by an environment variable. Never printed.
    #[serde(default, skip_serializing)]
    pub auth_token: Option<SecretString>,
    /// The SID of an API key: `SK…`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub api_key_sid: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub api_key_secret_file: Option<PathBuf>,
    /// Loaded from `api_key_secret_file` or set by an environment variable. Never printed.
    #[serde(default, skip_serializing)]
    pub api_key_secret: Option<SecretString>,
    /// The default sender: a number, a short code, a name or a messaging service id.
    pub from: String,
    /// Senders for specific classes or countries. The first match takes precedence over `from`.
    #[serde(default)]
    pub senders: Vec<SmsSender>,
    /// Allowed destination countries as ISO 3166-1 alpha-2 codes; `["*"]` allows all.
    pub countries: Vec<String>,
    /// Maximum number of segments. A longer message is refused.
    #[serde(default = "rules::default_max_segments")]
    pub max_segments: u16,
    /// Replies that opt out, besides the built-in ones.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub stop_keywords: Vec<String>,
    /// Replies that opt in again, besides the built-in ones.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub start_keywords: Vec<String>,
    /// Base URL. Override it for a Twilio region or another provider with the same API.
    #[serde(default = "default_url")]
    pub url: String,
    /// WhatsApp only: base URL of the Content API. Defaults to Twilio's own, unless `url` is changed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub content_url: Option<String>,
    /// PEM file with additional trusted root certificates.
    #[serde(default)]
    pub ca_file: Option<PathBuf>,
    /// Loaded from `ca_file` or set inline.
    #[serde(default, skip_serializing)]
    pub ca: Option<String>,
    /// Maximum number of concurrent requests.
    #[serde(default = "common::default_connections")]
    pub connections: u16,
    #[serde(default)]
    pub timeouts: HttpsTimeouts,
}

impl TwilioConfig {
    pub(super) fn sms_keywords(&self) -> Result<Keywords, ConfigError> {
        Keywords::new(SMS_STOP_KEYWORDS, &self.stop_keywords, &self.start_keywords)
    }
}

pub(crate) fn default_url() -> String {
    "https://api.twilio.com".into()
}
