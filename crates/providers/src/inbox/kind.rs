//! Connects `kind = "inbox"` to the provider registry.

use belfry_domain::ChannelKind;
use belfry_provider_kit::kind::{BuildContext, BuiltProvider, ProviderKind};
use belfry_provider_kit::setting::{ConfigError, config_error};

use super::{CONCURRENCY, InboxConfig, InboxProvider};

impl ProviderKind for InboxConfig {
    fn channel() -> Option<ChannelKind> {
        Some(ChannelKind::Inbox)
    }

    fn validate(&self) -> Vec<ConfigError> {
        self.config_errors()
    }

    fn build(&self, context: &BuildContext<'_>) -> Result<BuiltProvider, ConfigError> {
        let inboxes =
            context.inboxes.clone().ok_or_else(|| config_error("kind", "an inbox provider requires the store"))?;
        inboxes.keep_withdrawals_for(self.retention.0);
        let provider = InboxProvider {
            inboxes,
            max_messages: self.max_messages,
            retention: self.retention.0,
            clock: context.clock.clone(),
        };
        Ok(BuiltProvider::new(provider, CONCURRENCY))
    }

    fn browser_origins(&self) -> &[String] {
        &self.origins
    }
}
