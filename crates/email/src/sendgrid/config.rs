//! `[providers.<name>]` with `kind = "sendgrid"`.

use belfry_provider_kit::kind::BuildContext;
use belfry_provider_kit::setting::ConfigError;

use super::SendGridApi;
use crate::http_api::request::{ApiKey, KeyScheme, Region, check_region};
use crate::http_api::{EmailApiConfig, api_key_config, api_key_config_methods};

api_key_config! {
    /// The API key needs the Mail Send permission.
    pub struct SendGridConfig {
        /// Where the account is hosted. Defaults to `us`.
        #[serde(default)]
        pub region: Option<Region>,
    }
}

impl EmailApiConfig for SendGridConfig {
    type Api = SendGridApi;

    api_key_config_methods!();

    fn api_errors(&self) -> Vec<ConfigError> {
        [self.parse_key().err(), self.uri("").err(), check_region(self.region, self.url.as_deref()).err()]
            .into_iter()
            .flatten()
            .collect()
    }

    fn build_api(&self, _context: &BuildContext<'_>) -> Result<SendGridApi, ConfigError> {
        Ok(SendGridApi {
            key: self.parse_key()?,
            send_uri: self.uri("/v3/mail/send")?,
            scopes_uri: self.uri("/v3/scopes")?,
        })
    }
}

impl SendGridConfig {
    fn base_url(&self) -> &str {
        self.url.as_deref().unwrap_or(match self.region {
            Some(Region::Eu) => "https://api.eu.sendgrid.com",
            Some(Region::Us) | None => "https://api.sendgrid.com",
        })
    }

    fn parse_key(&self) -> Result<ApiKey, ConfigError> {
        ApiKey::new(self.api_key.as_ref(), self.api_key_file.as_deref(), KeyScheme::Bearer)
    }
}
