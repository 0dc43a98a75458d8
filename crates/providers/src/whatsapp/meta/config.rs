//! `[providers.<name>]` with `kind = "whatsapp"`.

use std::path::PathBuf;

use async_trait::async_trait;
use belfry_domain::ChannelKind;
use belfry_provider_kit::https::{HttpsClient, HttpsTimeouts, common};
use belfry_provider_kit::kind::{
    BuildContext, BuiltProvider, ProviderKind, SecretLoader, SmsScope, describe_probe_result,
};
use belfry_provider_kit::setting::{CA_SETTING, ConfigError, config_error};
use belfry_provider_kit::url::parse_secure_url;
use http::{HeaderValue, Uri};
use secrecy::{ExposeSecret as _, SecretString};
use serde::{Deserialize, Serialize};

use super::MetaProvider;
use crate::sms::replies::Keywords;
use crate::sms::rules::{default_max_segments, validate_countries};
use crate::whatsapp::STOP_KEYWORDS;
use crate::whatsapp::catalog::Listing;
use crate::whatsapp::requirements::parse_meta_page;

#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct MetaConfig {
    /// Meta's id of the sending number.
    pub phone_number_id: String,
    /// The number itself. STOPs are stored for it, so that they follow it to another id or provider.
    pub from: String,
    /// The WhatsApp Business Account whose templates requests are checked against.
    pub business_account_id: Option<String>,
    pub access_token_file: Option<PathBuf>,
    #[serde(skip_serializing)]
    pub access_token: Option<SecretString>,
    /// Signs the callbacks. They are required, because WhatsApp reports most failures only there, and leaves STOP to
    /// the sender.
    pub app_secret_file: Option<PathBuf>,
    #[serde(skip_serializing)]
    pub app_secret: Option<SecretString>,
    /// The token that Meta presents when the callback URL is registered.
    pub verify_token_file: Option<PathBuf>,
    #[serde(skip_serializing)]
    pub verify_token: Option<SecretString>,
    /// Allowed destination countries as ISO 3166-1 alpha-2 codes; `["*"]` allows all.
    pub countries: Vec<String>,
    /// Replies that opt out, besides the built-in ones.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub stop_keywords: Vec<String>,
    /// Replies that opt in again, besides the built-in ones.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub start_keywords: Vec<String>,
    /// Base URL, including the version of the Graph API.
    #[serde(default = "default_url")]
    pub url: String,
    pub ca_file: Option<PathBuf>,
    /// Loaded from `ca_file` or set inline.
    #[serde(default, skip_serializing)]
    pub ca: Option<String>,
    #[serde(default = "common::default_connections")]
    pub connections: u16,
    #[serde(default)]
    pub timeouts: HttpsTimeouts,
}

fn default_url() -> String {
    "https://graph.facebook.com/v26.0".into()
}

impl MetaConfig {
    /// Returns the URL of the sending number, followed by `path`.
    pub(super) fn uri(&self, path: &str) -> Result<Uri, ConfigError> {
        if !is_numeric(&self.phone_number_id) {
            return Err(config_error("phone_number_id", "must be Meta's numeric id of the number, not the number"));
        }
        self.object_uri(&self.phone_number_id, path)
    }

    pub(super) fn object_uri(&self, id: &str, path: &str) -> Result<Uri, ConfigError> {
        if self.url.contains(['?', '#']) {
            return Err(config_error("url", "must not contain a query"));
        }
        parse_secure_url(&format!("{}/{id}{path}", self.url.trim_end_matches('/')))
            .map_err(|requirement| config_error("url", format!("must {requirement}")))
    }

    pub(super) fn number(&self) -> Result<&str, ConfigError> {
        let is_number = self.from.strip_prefix('+').is_some_and(is_numeric);
        is_number
            .then_some(self.from.as_str())
            .ok_or_else(|| config_error("from", "must be a phone number such as +46700000001"))
    }

    pub(super) fn account_id(&self) -> Result<Option<&str>, ConfigError> {
        match self.business_account_id.as_deref() {
            Some(id) if !is_numeric(id) => Err(config_error("business_account_id", "must be Meta's numeric id")),
            id => Ok(id),
        }
    }

    pub(super) fn template_listing(&self) -> Result<Option<Listing>, ConfigError> {
        let Some(id) = self.account_id()? else { return Ok(None) };
        Ok(Some(Listing {
            client: Listing::build_client(
                &self.timeouts,
                CA_SETTING.resolve(self.ca.as_deref(), self.ca_file.as_deref())?,
            )?,
            uri: self.object_uri(id, "/message_templates")?,
            first_query: "fields=name,language,status,category,components&limit=100",
            authorization: self.authorization()?,
            parse_page: parse_meta_page,
        }))
    }

    pub(super) fn authorization(&self) -> Result<HeaderValue, ConfigError> {
        let token = require_secret("access_token_file", self.access_token.as_ref())?;
        let mut value = HeaderValue::try_from(format!("Bearer {token}"))
            .map_err(|_| config_error("access_token_file", "must contain only the token, on one line"))?;
        value.set_sensitive(true);
        Ok(value)
    }

    pub(super) fn app_secret(&self) -> Result<&str, ConfigError> {
        require_secret("app_secret_file", self.app_secret.as_ref())
    }

    pub(super) fn verify_token(&self) -> Result<&str, ConfigError> {
        require_secret("verify_token_file", self.verify_token.as_ref())
    }

    pub(super) fn keywords(&self) -> Result<Keywords, ConfigError> {
        Keywords::new(STOP_KEYWORDS, &self.stop_keywords, &self.start_keywords)
    }

    pub(super) fn client(&self) -> Result<HttpsClient, ConfigError> {
        let ca = CA_SETTING.resolve(self.ca.as_deref(), self.ca_file.as_deref())?;
        common::build_client((self.connections, &self.timeouts), ca, |defaults| defaults)
    }
}

fn is_numeric(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit())
}

fn require_secret<'a>(key: &'static str, secret: Option<&'a SecretString>) -> Result<&'a str, ConfigError> {
    let secret = secret.map(|secret| secret.expose_secret().trim());
    secret.filter(|secret| !secret.is_empty()).ok_or_else(|| config_error(key, "is required"))
}

#[async_trait]
impl ProviderKind for MetaConfig {
    fn channel() -> Option<ChannelKind> {
        Some(ChannelKind::WhatsApp)
    }

    fn load_secrets(&mut self, loader: &mut dyn SecretLoader) {
        loader.load_text("ca", &mut self.ca, self.ca_file.as_deref());
        loader.load_secret("access_token", &mut self.access_token, self.access_token_file.as_deref());
        loader.load_secret("app_secret", &mut self.app_secret, self.app_secret_file.as_deref());
        loader.load_secret("verify_token", &mut self.verify_token, self.verify_token_file.as_deref());
    }

    fn validate(&self) -> Vec<ConfigError> {
        let errors = [
            self.uri("").err(),
            self.number().err(),
            self.account_id().err(),
            self.authorization().err(),
            self.app_secret().err(),
            self.verify_token().err(),
            validate_countries(&self.countries).err(),
            self.keywords().err(),
            self.client().err(),
        ];
        errors.into_iter().flatten().collect()
    }

    fn build(&self, context: &BuildContext<'_>) -> Result<BuiltProvider, ConfigError> {
        Ok(BuiltProvider::new(MetaProvider::new(self, context.clock.clone())?, self.connections))
    }

    async fn probe(&self, context: &BuildContext<'_>) -> Result<String, String> {
        let provider = MetaProvider::new(self, context.clock.clone()).map_err(|error| error.to_string())?;
        let connection = describe_probe_result(&self.url, provider.check_connection().await)?;
        let templates = provider.catalog.probe("business_account_id").await?;
        Ok(format!("{connection}; {templates}; {}", provider.check_subscription().await?))
    }

    fn sms_scope(&self) -> Option<SmsScope<'_>> {
        Some(SmsScope { max_segments: default_max_segments(), sender_classes: Vec::new() })
    }
}
