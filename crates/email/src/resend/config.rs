//! `[providers.<name>]` with `kind = "resend"`.

use belfry_provider_kit::kind::BuildContext;
use belfry_provider_kit::setting::ConfigError;

use super::ResendApi;
use crate::http_api::request::{ApiKey, KeyScheme};
use crate::http_api::{EmailApiConfig, api_key_config, api_key_config_methods};

api_key_config! {
    /// The API key needs sending access. Resend's URL serves every region.
    pub struct ResendConfig {}
}

impl EmailApiConfig for ResendConfig {
    type Api = ResendApi;

    api_key_config_methods!();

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

    fn parse_key(&self) -> Result<ApiKey, ConfigError> {
        ApiKey::new(self.api_key.as_ref(), self.api_key_file.as_deref(), KeyScheme::Bearer)
    }
}
