//! Routes for a channel with several providers, which either fail over to each other or serve devices of different
//! apps.

use std::collections::{BTreeMap, BTreeSet};

use belfry_core::policy::{OUTBOX_PROVIDER, Route};
use belfry_domain::ChannelKind;
use belfry_provider_kit::kind::DeviceScope;

use super::{ChannelConfig, Config, ProviderConfig};

impl Config {
    pub(super) fn channel_routes(&self, channel: &ChannelConfig) -> Vec<Route> {
        let to_route = |name: &String| {
            let DeviceScope { app, environment } =
                self.providers.get(name).map(|provider| provider.settings.device_scope()).unwrap_or_default();
            let weight = channel.weights.get(name).copied().unwrap_or_default();
            Route {
                app,
                environment,
                weight,
                slow_after: channel.slow_after.map(|threshold| threshold.0),
                ..Route::unrestricted(name)
            }
        };
        channel.providers.iter().map(to_route).collect()
    }

    /// Returns the value of [`belfry_core::policy::Policy::backups`].
    #[must_use]
    pub fn backups(&self) -> BTreeMap<String, Vec<String>> {
        let mut backups = BTreeMap::new();
        for (kind, channel) in self.channels.iter().filter(|(kind, _)| kind.fails_over()) {
            let lists = Vec::from_iter(channel.routes.iter().map(|route| &route.providers).chain([&channel.providers]));
            let used = BTreeSet::from_iter(lists.iter().copied().flatten());
            let unused = self.providers.iter().filter(|(name, provider)| {
                provider.sends_on(*kind) && !used.contains(name) && !self.stored.held.providers.contains(*name)
            });
            for provider in &used {
                let can_join = |candidate: &&String| {
                    let members = lists.iter().copied().filter(|list| list.contains(provider)).flatten();
                    let mut routes = members.map(Route::unrestricted);
                    routes.all(|route| find_conflict(self, *kind, &route, &Route::unrestricted(*candidate)).is_none())
                };
                let names = unused.clone().map(|(name, _)| name).filter(can_join);
                backups.insert((*provider).clone(), names.cloned().collect());
            }
        }
        backups
    }
}

/// Validates a channel's providers. Returns the first problem as (key within the channel's section, error message).
pub(super) fn validate_channel(
    config: &Config,
    kind: ChannelKind,
    channel: &ChannelConfig,
) -> Option<(&'static str, String)> {
    let routes = config.channel_routes(channel);
    let mut route_pairs = routes
        .iter()
        .enumerate()
        .flat_map(|(index, later)| routes[..index].iter().map(move |earlier| (earlier, later)));
    if let Some(message) = route_pairs.find_map(|(earlier, later)| find_conflict(config, kind, earlier, later)) {
        return Some(("providers", message));
    }
    if let Some(name) = channel.weights.keys().find(|name| !channel.providers.contains(name)) {
        return Some(("weights", format!("lists \"{name}\", which is not one of the channel's providers")));
    }
    let failover_keys = [("weights", !channel.weights.is_empty()), ("slow_after", channel.slow_after.is_some())];
    let (key, _) = failover_keys.into_iter().find(|(_, is_set)| *is_set && !kind.fails_over())?;
    let channels = ChannelKind::list_names(ChannelKind::fails_over, "and");
    Some((key, format!("applies only to {channels}, whose providers can fail over to each other")))
}

/// Returns an error message if the two providers cannot be listed together for the channel `kind`.
fn find_conflict(config: &Config, kind: ChannelKind, first_route: &Route, second_route: &Route) -> Option<String> {
    let [first_config, second_config] = [first_route, second_route].map(|route| config.providers.get(&route.provider));
    let message = match (first_config, second_config) {
        _ if first_route.provider == second_route.provider => "are the same provider; list each provider only once",
        _ if !first_route.overlaps(second_route) => return None,
        _ if ChannelKind::PUSH.contains(&kind) => {
            "would serve the same devices; distinguish them by app (APNs: topic or environment), or list only one"
        }
        _ if !kind.fails_over() => "would serve the same destinations; list only one",
        _ if first_route.provider == OUTBOX_PROVIDER || second_route.provider == OUTBOX_PROVIDER => {
            "cannot fail over to each other: the outbox sends nothing"
        }
        (Some(first_config), Some(second_config)) if have_different_email_senders(first_config, second_config) => {
            "must have the same from: a resend through the other provider must be the same email, with the same \
             Message-ID"
        }
        _ if first_config?.settings.sms_scope()?.max_segments != second_config?.settings.sms_scope()?.max_segments => {
            "must have the same max_segments: otherwise one would permanently reject messages that fail over from \
             the other"
        }
        _ => return None,
    };
    Some(format!("\"{}\" and \"{}\" {message}", first_route.provider, second_route.provider))
}

fn have_different_email_senders(a: &ProviderConfig, b: &ProviderConfig) -> bool {
    a.sends_on(ChannelKind::Email)
        && b.sends_on(ChannelKind::Email)
        && a.settings.default_sender() != b.settings.default_sender()
}
