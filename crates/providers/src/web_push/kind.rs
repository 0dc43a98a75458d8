//! Connects `kind = "web_push"` to the provider registry.

use async_trait::async_trait;
use belfry_domain::ChannelKind;
use belfry_provider_kit::kind::{BuildContext, BuiltProvider, DeviceScope, ProviderKind, SecretLoader};
use belfry_provider_kit::setting::ConfigError;

use super::WebPushProvider;
use super::config::WebPushConfig;

#[async_trait]
impl ProviderKind for WebPushConfig {
    fn channel() -> Option<ChannelKind> {
        Some(ChannelKind::WebPush)
    }

    fn load_secrets(&mut self, loader: &mut dyn SecretLoader) {
        loader.load_secret("vapid_key", &mut self.vapid_key, self.vapid_key_file.as_deref());
        loader.load_text("ca", &mut self.ca, self.ca_file.as_deref());
    }

    fn validate(&self) -> Vec<ConfigError> {
        WebPushProvider::config_errors(self)
    }

    fn build(&self, context: &BuildContext<'_>) -> Result<BuiltProvider, ConfigError> {
        // Allow twice the per-service limit, so that one push service can fill its own connections without taking the
        // other services' share.
        let concurrency = self.connections.saturating_mul(self.streams).saturating_mul(2);
        Ok(BuiltProvider::new(WebPushProvider::new(self, context.clock.clone())?, concurrency))
    }

    async fn probe(&self, context: &BuildContext<'_>) -> Result<String, String> {
        Ok(WebPushProvider::new(self, context.clock.clone()).map_err(|error| error.to_string())?.doctor_summary())
    }

    fn device_scope(&self) -> DeviceScope {
        DeviceScope { app: self.app.clone(), environment: None }
    }
}
