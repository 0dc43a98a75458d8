//! Connects `kind = "twilio"` to the provider registry.

use async_trait::async_trait;
use belfry_domain::ChannelKind;
use belfry_provider_kit::kind::{
    BuildContext, BuiltProvider, ProviderKind, SecretLoader, SmsScope, describe_probe_result,
};
use belfry_provider_kit::setting::{ConfigError, config_error};

use super::TwilioProvider;
use super::config::TwilioConfig;

#[async_trait]
impl ProviderKind for TwilioConfig {
    fn channel() -> Option<ChannelKind> {
        Some(ChannelKind::Sms)
    }

    fn load_secrets(&mut self, loader: &mut dyn SecretLoader) {
        loader.load_text("ca", &mut self.ca, self.ca_file.as_deref());
        loader.load_secret("auth_token", &mut self.auth_token, self.auth_token_file.as_deref());
        loader.load_secret("api_key_secret", &mut self.api_key_secret, self.api_key_secret_file.as_deref());
    }

    fn validate(&self) -> Vec<ConfigError> {
        let unused = self.content_url.as_ref().map(|_| config_error("content_url", "applies only to WhatsApp"));
        TwilioProvider::config_errors(self).into_iter().chain(unused).collect()
    }

    fn build(&self, context: &BuildContext<'_>) -> Result<BuiltProvider, ConfigError> {
        let provider = TwilioProvider::new(self, context.callback_url.clone(), context.clock.clone())?;
        Ok(BuiltProvider::new(provider.with_brand_senders(&context.brand_senders.sms), self.connections))
    }

    async fn probe(&self, context: &BuildContext<'_>) -> Result<String, String> {
        let build =
            |config: &Self| TwilioProvider::new(config, None, context.clock.clone()).map_err(|error| error.to_string());
        let provider = build(self)?;
        let status = describe_probe_result(&self.url, provider.check_connection().await)?;
        // With a wrong auth token, messages would go out while every receipt and STOP is refused.
        if let Some(config) = self.without_api_key() {
            let provider = build(&config)?;
            let result = provider.check_connection().await;
            result
                .map_err(|error| format!("the API key is valid, but the auth token could not be confirmed: {error}"))?;
        }
        Ok(status)
    }

    fn sms_scope(&self) -> Option<SmsScope<'_>> {
        let sender_classes = self.senders.iter().flat_map(|sender| &sender.classes).collect();
        Some(SmsScope { max_segments: self.max_segments, sender_classes })
    }
}
