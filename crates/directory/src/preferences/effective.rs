//! The effective preferences of every class and category.

use std::collections::{BTreeMap, BTreeSet};

use belfry_core::policy::routing::SLACK_APP;
use belfry_core::policy::{Policy, Route};
use belfry_domain::frequency::Frequency;
use belfry_domain::{ChannelKind, Class};

use super::snapshot::Snapshot;
use super::{PreferenceService, Result};

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EffectivePreference {
    pub category: String,
    /// Whether the category cannot be turned off.
    pub required: bool,
    /// Whether a screen lists it by default.
    pub is_in_use: bool,
    /// Set for a class that a screen can turn off or on as a whole.
    pub is_class_enabled: Option<bool>,
    /// Whether each channel is enabled. Covers the class's own channels and `channels_in_use`.
    pub channels: BTreeMap<ChannelKind, bool>,
    /// The channels on which the category was sent, and those of its class and workflows that can deliver.
    pub channels_in_use: BTreeSet<ChannelKind>,
    pub frequency: Frequency,
    /// What the recipient can choose from.
    pub frequencies: Vec<Frequency>,
}

impl PreferenceService {
    /// Returns each class, followed by its categories. A class that was added under a category's name is left out.
    pub async fn effective(&self, snapshot: &Snapshot<'_>) -> Result<Vec<EffectivePreference>> {
        let Snapshot { scope, catalog, .. } = snapshot;
        // The recipient has received a message on this channel, so it is listed even if it has no provider.
        let known_channel = scope.address.as_ref().map(|address| address.channel);
        let usage = self.usage.load(&scope.owner).await?.0;
        let mut effective = Vec::new();
        for class in catalog.policy.classes.values() {
            let own_name = (!catalog.categories.live.contains_key(&class.name)).then_some(class.name.as_str());
            let names: Vec<&str> = own_name.into_iter().chain(catalog.categories_in(&class.name)).collect();
            for name in names {
                let workflow_channels = match &self.workflows {
                    Some(workflows) => workflows.category_channels(&scope.owner, class, name).await?,
                    None => BTreeSet::new(),
                };
                let rules = snapshot.precedence(snapshot.kind(name));
                let is_sent = usage.contains_key(name) || !workflow_channels.is_empty();
                // People must be able to opt in before the first message.
                let is_known_in_use = is_sent || name != class.name || rules.class_defaults.disables_any();
                let mut channels = channels_in_use(&catalog.policy, class, workflow_channels, known_channel);
                channels.extend(usage.get(name).into_iter().flat_map(BTreeMap::keys));
                let groups = channels.into_iter().map(|channel| Vec::from_iter(channel.spec().group.channels()));
                let channels_in_use: BTreeSet<_> =
                    groups.flat_map(|group| shown_channels(&catalog.policy, &group)).collect();
                let channels = class.channels.iter().chain(&channels_in_use);
                effective.push(EffectivePreference {
                    category: name.to_owned(),
                    required: class.required,
                    is_in_use: is_known_in_use || usage.is_empty(),
                    channels: channels.map(|channel| (*channel, rules.decide(*channel).is_on)).collect(),
                    channels_in_use,
                    is_class_enabled: snapshot.is_class_enabled(name),
                    frequency: rules.frequency(),
                    frequencies: if class.required { Vec::new() } else { rules.tenant_defaults.frequencies.to_vec() },
                });
            }
        }
        Ok(effective)
    }
}

/// Returns `workflow_channels` plus the class's channels (its escalation's, if it has one), without those that cannot
/// deliver.
fn channels_in_use(
    policy: &Policy,
    class: &Class,
    workflow_channels: BTreeSet<ChannelKind>,
    known_channel: Option<ChannelKind>,
) -> BTreeSet<ChannelKind> {
    let mut channels = workflow_channels;
    match &policy.admission_rules(&class.name).escalation {
        Some(escalation) => channels.extend(escalation.channels()),
        None => channels.extend(class.channels.iter().copied()),
    }
    let known_channel = known_channel.filter(|channel| channels.contains(channel) || class.channels.contains(channel));
    if policy.routes.iter().any(|(channel, routes)| hides_unserved_channels(*channel, routes)) {
        channels.retain(|channel| policy.routes.contains_key(channel));
    }
    channels.extend(known_channel);
    channels
}

/// Returns the channels whose state a group's switch shows: those with a provider, or else all.
pub(super) fn shown_channels(policy: &Policy, group: &[ChannelKind]) -> Vec<ChannelKind> {
    let served: Vec<_> = group.iter().copied().filter(|channel| policy.routes.contains_key(channel)).collect();
    if served.is_empty() { group.to_vec() } else { served }
}

/// The inbox and the Slack app are also used in development, where the outbox serves the other channels.
fn hides_unserved_channels(channel: ChannelKind, routes: &[Route]) -> bool {
    match (channel, routes) {
        (ChannelKind::Inbox, _) => false,
        (ChannelKind::Chat, [route]) => route.app.as_deref() != Some(SLACK_APP),
        _ => true,
    }
}
