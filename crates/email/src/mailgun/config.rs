//! `[providers.<name>]` with `kind = "mailgun"`.

use belfry_provider_kit::kind::{BuildContext, Starter};
use belfry_provider_kit::setting::{ConfigError, config_error};

use super::MailgunApi;
use crate::http_api::request::{ApiKey, KeyScheme, Region, check_region};
use crate::http_api::{EmailApiConfig, api_key_config, api_key_config_methods};

api_key_config! {
    /// The API key can be the domain's sending key.
    pub struct MailgunConfig {
        /// The sending domain, as it is named at Mailgun.
        pub domain: String,
        /// Where the account is hosted. Defaults to `us`.
        #[serde(default)]
        pub region: Option<Region>,
    }
}

impl EmailApiConfig for MailgunConfig {
    type Api = MailgunApi;

    const STARTER: Starter = Starter::with_secret("api_key_file", &[("domain", "mg.example.com")]);

    api_key_config_methods!();

    fn api_errors(&self) -> Vec<ConfigError> {
        [
            self.parse_key().err(),
            self.uri("").err(),
            check_region(self.region, self.url.as_deref()).err(),
            self.ascii_domain().err(),
        ]
        .into_iter()
        .flatten()
        .collect()
    }

    fn build_api(&self, _context: &BuildContext<'_>) -> Result<MailgunApi, ConfigError> {
        let domain = self.ascii_domain()?;
        Ok(MailgunApi {
            key: self.parse_key()?,
            send_uri: self.uri(&format!("/v3/{domain}/messages.mime"))?,
            domain_uri: self.uri(&format!("/v4/domains/{domain}"))?,
        })
    }
}

impl MailgunConfig {
    fn base_url(&self) -> &str {
        self.url.as_deref().unwrap_or(match self.region {
            Some(Region::Eu) => "https://api.eu.mailgun.net",
            Some(Region::Us) | None => "https://api.mailgun.net",
        })
    }

    fn parse_key(&self) -> Result<ApiKey, ConfigError> {
        ApiKey::new(self.api_key.as_ref(), self.api_key_file.as_deref(), KeyScheme::Basic("api"))
    }

    fn ascii_domain(&self) -> Result<String, ConfigError> {
        belfry_core::message::mail::ascii_domain(&self.domain)
            .ok_or_else(|| config_error("domain", "must be the sending domain at Mailgun, such as \"mg.example.com\""))
    }
}
