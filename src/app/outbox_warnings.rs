//! Warns about messages that reach the outbox although nothing in the configuration sends them there.

use std::collections::BTreeSet;

use belfry_api::key_format::LIVE_ENVIRONMENT;
use belfry_core::policy::Policy;
use belfry_domain::ChannelKind;
use belfry_workflows::definitions::WorkflowFolder;
use belfry_workflows::provider_warnings;

use crate::config::{Config, ConfigWarning};

/// The environments and channels for which this node has put a message in the outbox.
pub(super) type OutboxUses = BTreeSet<(String, ChannelKind)>;

/// Returns a warning for each use whose cause still holds, so that correcting the configuration ends it.
pub(super) fn outbox_warnings(uses: &OutboxUses, config: &Config, policy: &Policy) -> Vec<ConfigWarning> {
    let environments = BTreeSet::from_iter(uses.iter().map(|(environment, _)| environment));
    let unknown_environments = environments.into_iter().filter_map(|name| config.unknown_environment_warning(name));
    let falls_back = config.outbox.fallback && policy.has_real_provider();
    let is_shadowed = config.environments.contains_key(LIVE_ENVIRONMENT);
    let unserved_channels = uses.iter().filter(|(environment, channel)| {
        falls_back && !is_shadowed && environment == LIVE_ENVIRONMENT && !policy.has_provider(*channel)
    });
    let to_warning = |(_, channel): &(String, ChannelKind)| ConfigWarning {
        key: format!("channels.{channel}"),
        message:
            "has no provider, so live messages have gone to the outbox and reached nobody. Add a provider, or set \
                  outbox.fallback = false to refuse them"
                .into(),
        is_serious: true,
    };
    unknown_environments.chain(unserved_channels.map(to_warning)).collect()
}

/// Warns about the steps in the workflows folder that use a channel without a provider.
pub(super) fn workflow_provider_warnings(folder: &WorkflowFolder, policy: &Policy) -> Vec<ConfigWarning> {
    let mut warnings = Vec::new();
    for workflow in folder.workflows() {
        warnings.extend(provider_warnings(policy, workflow).into_iter().map(|problem| ConfigWarning {
            key: "workflows.path".into(),
            message: format!("has a likely mistake in {}.toml: {}", workflow.name, problem.detail),
            is_serious: false,
        }));
    }
    warnings
}
