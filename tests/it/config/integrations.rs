use belfry::config::{IntegrationsConfig, SmtpIntegrationConfig, TargetConfig};
use belfry_core::policy::regions::Regions;

use super::{keys_at, secret_keys, serde_keys, uncommented_defaults};

#[test]
fn defaults_file_lists_every_integration_and_region_key() {
    for (path, mut known_keys) in [
        ("integrations", serde_keys::<IntegrationsConfig>()),
        ("integrations.smtp", serde_keys::<SmtpIntegrationConfig>()),
        ("integrations.targets.ops", serde_keys::<TargetConfig>()),
        ("region", serde_keys::<Regions>()),
    ] {
        known_keys.retain(|key| !secret_keys(path).contains(&key.as_str()));
        assert_eq!(keys_at(&uncommented_defaults(), path), known_keys, "{path}");
    }
}
