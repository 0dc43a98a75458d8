//! Twilio's two kinds of credentials. Either authenticates requests, but only the auth token signs callbacks.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use belfry_provider_kit::setting::{ConfigError, config_error};
use http::HeaderValue;
use secrecy::{ExposeSecret as _, SecretString};

use super::config::TwilioConfig;
use crate::sms::rules::is_sid;

impl TwilioConfig {
    /// Returns the `Authorization` header: for the API key if there is one, else for the auth token.
    pub(super) fn authorization(&self) -> Result<HeaderValue, ConfigError> {
        let login = match (&self.api_key_sid, non_empty(self.api_key_secret.as_ref()), self.auth_token()) {
            (Some(sid), ..) if !is_sid(sid, "SK") => {
                return Err(config_error("api_key_sid", "must be SK followed by 32 hex digits"));
            }
            (Some(sid), Some(secret), _) => format!("{sid}:{secret}"),
            (Some(_), None, _) => return Err(config_error("api_key_secret_file", "is required with api_key_sid")),
            (None, Some(_), _) => return Err(config_error("api_key_sid", "is required with an API key's secret")),
            (None, None, Some(token)) => format!("{}:{token}", self.account_sid),
            (None, None, None) => return Err(config_error("auth_token_file", "is required: the account's auth token")),
        };
        let header = HeaderValue::try_from(format!("Basic {}", STANDARD.encode(login)));
        let mut header = header.expect("base64 is a valid header value");
        header.set_sensitive(true);
        Ok(header)
    }

    pub(super) fn callback_signing_key(&self) -> Result<&str, ConfigError> {
        let problem =
            "is required with http.public_url: Twilio signs callbacks with the auth token, not with an API key";
        self.auth_token().ok_or_else(|| config_error("auth_token_file", problem))
    }

    /// Returns the settings that log in with the auth token, if these use it only for callbacks.
    pub(super) fn without_api_key(&self) -> Option<Self> {
        let has_both = self.api_key_sid.is_some() && self.auth_token().is_some();
        has_both.then(|| Self { api_key_sid: None, api_key_secret: None, ..self.clone() })
    }

    /// An empty token counts as unset, because anyone could sign a callback with it.
    fn auth_token(&self) -> Option<&str> {
        non_empty(self.auth_token.as_ref())
    }
}

fn non_empty(secret: Option<&SecretString>) -> Option<&str> {
    secret.map(|secret| secret.expose_secret().trim()).filter(|secret| !secret.is_empty())
}
