//! `[providers.<name>]` with `kind = "resend"`.

use std::path::PathBuf;

use belfry_provider_kit::https::{HttpsTimeouts, common};
use belfry_provider_kit::kind::{BuildContext, SecretLoader};
use belfry_provider_kit::setting::ConfigError;
use http::Uri;
use secrecy::SecretString;
use serde::{Deserialize, Serialize};

use super::ResendApi;
use crate::http_api::request::{ApiKey, KeyScheme, endpoint};
use crate::http_api::{CommonSettings, EmailApiConfig};
use crate::receipts::config::ReceiptsConfig;

#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct ResendConfig {
    /// File with an API key that has sending access.
    #[serde(default)]
    pub api_key_file: Option<PathBuf>,
    /// Loaded from `api_key_file` or set by an environment variable. Never printed.
    #[serde(default, skip_serializing)]
    pub api_key: Option<SecretString>,
    /// `Name <address>`: the From of messages that specify none.
    pub from: String,
    /// Base URL. Defaults to Resend's, which serves every region.
    #[serde(default)]
    pub url: Option<String>,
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
    #[serde(default)]
    pub receipts: Option<ReceiptsConfig>,
}

impl EmailApiConfig for ResendConfig {
    type Api = ResendApi;

    fn common(&self) -> CommonSettings<'_> {
        CommonSettings {
            url: self.base_url().to_owned(),
            from: &self.from,
            ca: self.ca.as_deref(),
            ca_file: self.ca_file.as_deref(),
            connections: self.connections,
            timeouts: &self.timeouts,
            receipts: self.receipts.as_ref(),
        }
    }

    fn load_secrets(&mut self, loader: &mut dyn SecretLoader) {
        loader.load_text("ca", &mut self.ca, self.ca_file.as_deref());
        loader.load_secret("api_key", &mut self.api_key, self.api_key_file.as_deref());
        if let Some(receipts) = &mut self.receipts {
            receipts.load_secrets(loader);
        }
    }

    fn api_errors(&self) -> Vec<ConfigError> {
        [self.parse_key().err(), self.uri("").err()].into_iter().flatten().collect()
    }

    fn build_api(&self, _context: &BuildContext<'_>) -> Result<ResendApi, ConfigError> {
        Ok(ResendApi {
            key: self.parse_key()?,
            send_uri: self.uri("/emails")?,
            domains_uri: self.uri("/domains")?,
            domain: self.common().parse_sender()?.address.ascii_domain().to_owned(),
        })
    }
}

impl ResendConfig {
    fn base_url(&self) -> &str {
        self.url.as_deref().unwrap_or("https://api.resend.com")
    }

    fn uri(&self, path: &str) -> Result<Uri, ConfigError> {
        endpoint(self.base_url(), path)
    }

    fn parse_key(&self) -> Result<ApiKey, ConfigError> {
        ApiKey::new(self.api_key.as_ref(), self.api_key_file.as_deref(), KeyScheme::Bearer)
    }
}
