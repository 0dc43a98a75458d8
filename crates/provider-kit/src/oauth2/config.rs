//! `[providers.<name>.oauth2]`.

use std::path::PathBuf;

use http::Uri;
use secrecy::SecretString;
use serde::{Deserialize, Serialize};

use crate::https::common::build_client;
use crate::https::{HttpsClient, HttpsSettings, HttpsTimeouts};
use crate::kind::SecretLoader;
use crate::setting::{ConfigError, SettingKeys, config_error};
use crate::url::parse_secure_url;

/// Maximum size of a token response. It may hold an access token, a refresh token and an ID token, each of several
/// kilobytes.
const MAX_RESPONSE_BYTES: usize = 128 * 1024;
const CA_KEYS: SettingKeys = SettingKeys { inline_key: "oauth2.ca", file_key: "oauth2.ca_file" };

/// An OAuth client. It uses the refresh-token grant if a refresh token is set, and otherwise client credentials.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct OAuth2Config {
    pub token_url: String,
    pub client_id: String,
    #[serde(default, skip_serializing)]
    pub client_secret: Option<SecretString>,
    /// Read again for every token request.
    #[serde(default)]
    pub client_secret_file: Option<PathBuf>,
    #[serde(default, skip_serializing)]
    pub refresh_token: Option<SecretString>,
    /// Read again for every token request, and replaced when the server issues a new refresh token.
    #[serde(default)]
    pub refresh_token_file: Option<PathBuf>,
    /// The scopes to request, separated by spaces.
    #[serde(default)]
    pub scope: Option<String>,
    /// PEM file with additional trusted root certificates for `token_url`.
    #[serde(default)]
    pub ca_file: Option<PathBuf>,
    /// Loaded from `ca_file` or set inline.
    #[serde(default, skip_serializing)]
    pub ca: Option<String>,
}

impl OAuth2Config {
    /// Loads the secrets of this section, whose key is `section`.
    pub fn load_secrets(&mut self, section: &str, loader: &mut dyn SecretLoader) {
        let key = |name: &str| format!("{section}.{name}");
        loader.load_text(&key("ca"), &mut self.ca, self.ca_file.as_deref());
        loader.load_secret(&key("client_secret"), &mut self.client_secret, self.client_secret_file.as_deref());
        loader.load_secret(&key("refresh_token"), &mut self.refresh_token, self.refresh_token_file.as_deref());
    }

    /// Returns every invalid setting, without connecting.
    #[must_use]
    pub fn validate(&self) -> Vec<ConfigError> {
        let mut errors = Vec::from_iter(self.token_uri().err());
        if self.client_id.trim().is_empty() {
            errors.push(config_error("oauth2.client_id", "must not be empty"));
        }
        if !self.uses_refresh_token() && self.client_secret.is_none() && self.client_secret_file.is_none() {
            let error =
                config_error("oauth2.client_secret_file", "is required unless oauth2.refresh_token_file is set");
            errors.push(error.when_stored("is required unless oauth2.refresh_token is set"));
        }
        if self.scope.as_ref().is_some_and(|scope| scope.trim().is_empty()) {
            errors.push(config_error("oauth2.scope", "must not be empty; remove it to use the default"));
        }
        if self.ca.is_some() || self.ca_file.is_some() {
            errors.extend(self.build_client().err());
        }
        errors
    }

    #[must_use]
    pub const fn uses_refresh_token(&self) -> bool {
        self.refresh_token.is_some() || self.refresh_token_file.is_some()
    }

    pub(super) fn token_uri(&self) -> Result<Uri, ConfigError> {
        parse_secure_url(&self.token_url)
            .map_err(|requirement| config_error("oauth2.token_url", format!("must {requirement}")))
    }

    pub(super) fn build_client(&self) -> Result<HttpsClient, ConfigError> {
        let customize = |defaults| HttpsSettings { max_body_bytes: MAX_RESPONSE_BYTES, ..defaults };
        let ca = CA_KEYS.resolve(self.ca.as_deref(), self.ca_file.as_deref())?;
        build_client((1, &HttpsTimeouts::default()), ca, customize)
    }
}
