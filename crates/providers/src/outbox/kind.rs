//! Connects `kind = "outbox"` to the provider registry.

use async_trait::async_trait;
use belfry_domain::ChannelKind;
use belfry_provider_kit::kind::{BuildContext, BuiltProvider, ProviderKind};
use belfry_provider_kit::setting::{ConfigError, config_error};
use serde::{Deserialize, Serialize};

/// An additional name for the node's built-in outbox. It has no settings of its own.
#[derive(Clone, Copy, Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct NamedOutboxConfig {}

#[async_trait]
impl ProviderKind for NamedOutboxConfig {
    fn channel() -> Option<ChannelKind> {
        None
    }

    fn validate(&self) -> Vec<ConfigError> {
        Vec::new()
    }

    fn build(&self, context: &BuildContext<'_>) -> Result<BuiltProvider, ConfigError> {
        context.outbox.clone().ok_or_else(|| config_error("kind", "an outbox provider requires the store"))
    }

    async fn probe(&self, _context: &BuildContext<'_>) -> Result<String, String> {
        Ok("stores messages locally and sends nothing".into())
    }
}
