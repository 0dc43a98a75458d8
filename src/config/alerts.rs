//! The `[alerts]` section. `config/default.toml` documents each key.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::Duration;

use belfry_core::observe::incidents::IncidentKind;
use belfry_core::policy::routing::SLACK_APP;
use belfry_core::text::duration::ConfigDuration;
use belfry_domain::ChannelKind;
use secrecy::SecretString;
use serde::{Deserialize, Serialize};

use super::{Config, ConfigWarning};

/// The channels whose providers can send alerts.
const ALERT_CHANNELS: [ChannelKind; 3] = [ChannelKind::Chat, ChannelKind::Webhook, ChannelKind::Email];
const MAX_TARGETS: usize = 16;
const MAX_NAME_CHARS: usize = 64;

#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct AlertsConfig {
    pub name: String,
    pub interval: ConfigDuration,
    pub after: ConfigDuration,
    pub takeover_delay: ConfigDuration,
    pub max_queue_age: MaxQueueAges,
    pub max_unknown_age: ConfigDuration,
    pub mute: Vec<IncidentKind>,
    pub runbooks: String,
    #[serde(default)]
    pub to: BTreeMap<String, AlertTarget>,
}

/// For each priority, how long a due delivery may wait in the queue before an alert is raised.
#[derive(Clone, Copy, Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct MaxQueueAges {
    pub high: ConfigDuration,
    pub normal: ConfigDuration,
    pub low: ConfigDuration,
}

#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct AlertTarget {
    pub provider: String,
    /// Given inline or read from `address_file`. Treated as a secret, because a chat webhook URL grants access.
    #[serde(skip_serializing)]
    pub address: Option<SecretString>,
    pub address_file: Option<PathBuf>,
    #[serde(default)]
    pub only_critical: bool,
}

impl Config {
    /// Returns a (key, error message) pair for each invalid `[alerts]` setting. Providers validate the addresses.
    pub(super) fn validate_alerts(&self) -> Vec<(String, String)> {
        let (alerts, mut problems) = (&self.alerts, Vec::new());
        let mut report = |key: &str, message: String| problems.push((format!("alerts.{key}"), message));
        if !(1..=MAX_NAME_CHARS).contains(&alerts.name.chars().count()) || alerts.name.contains(char::is_control) {
            report("name", format!("must have 1 to {MAX_NAME_CHARS} characters on one line"));
        }
        if !(Duration::from_millis(100)..=Duration::from_secs(300)).contains(&alerts.interval.0) {
            report("interval", "must be from 100ms to 5m".into());
        }
        if alerts.takeover_delay < alerts.interval {
            report("takeover_delay", "must be at least as long as alerts.interval".into());
        }
        if alerts.to.len() > MAX_TARGETS {
            report("to", format!("must have at most {MAX_TARGETS} entries"));
        }
        for (name, target) in &alerts.to {
            let (key, provider) = (format!("to.{name}.provider"), &target.provider);
            match self.providers.get(provider) {
                // A mistake is only a warning here, so that it never keeps a stored provider from sending notifications.
                _ if self.may_use_stored_provider(name) => {}
                Some(config) if ALERT_CHANNELS.into_iter().any(|channel| config.sends_on(channel)) => {}
                Some(_) => {
                    let kinds = self.alert_provider_kinds();
                    report(&key, format!("\"{provider}\" cannot send alerts; use a provider of kind {kinds}"));
                }
                None => report(&key, format!("unknown provider \"{provider}\"; define [providers.{provider}]")),
            }
        }
        problems
    }

    /// Whether the file or the environment defines the target, and leaves its provider to the stored settings.
    fn may_use_stored_provider(&self, target_name: &str) -> bool {
        let is_fixed = |key: String| self.fixed_origin(&key).is_some();
        self.settings.editable != Some(false)
            && is_fixed(format!("alerts.to.{target_name}"))
            && self.alerts.to.get(target_name).is_some_and(|target| !is_fixed(format!("providers.{}", target.provider)))
    }

    /// Whether the target's provider exists, and is of a kind that sends alerts.
    #[must_use]
    pub fn has_alert_provider(&self, target: &AlertTarget) -> bool {
        let provider = self.providers.get(&target.provider);
        provider.is_some_and(|provider| ALERT_CHANNELS.into_iter().any(|channel| provider.sends_on(channel)))
    }

    pub(super) fn missing_alert_provider_warnings(&self) -> impl Iterator<Item = ConfigWarning> {
        self.alerts.to.iter().filter(|(_, target)| !self.has_alert_provider(target)).map(|(name, target)| {
            let provider = &target.provider;
            let message = format!(
                "is \"{provider}\", but no chat, webhook or email provider of that name was found; the target gets no \
                 alerts until [providers.{provider}] is defined or stored"
            );
            ConfigWarning { key: format!("alerts.to.{name}.provider"), message, is_serious: true }
        })
    }

    /// Lists the kinds of provider that can send alerts, as in "chat, webhook or smtp".
    fn alert_provider_kinds(&self) -> String {
        let kinds: Vec<&str> = ALERT_CHANNELS
            .into_iter()
            .flat_map(|channel| self.provider_kinds_for(channel))
            .filter(|kind| *kind != SLACK_APP)
            .collect();
        match kinds.split_last() {
            Some((last_kind, preceding_kinds)) if !preceding_kinds.is_empty() => {
                format!("{} or {last_kind}", preceding_kinds.join(", "))
            }
            _ => kinds.concat(),
        }
    }

    pub(super) fn sends_alerts(&self, provider: &str) -> bool {
        self.alerts.to.values().any(|target| target.provider == provider)
    }

    /// Warns if all alerts go through one mail server that also sends notifications: an alert about its failure could
    /// not be sent.
    pub(super) fn single_alert_provider_warning(&self) -> Option<ConfigWarning> {
        let provider = &self.alerts.to.values().next()?.provider;
        let is_email = self.providers.get(provider)?.sends_on(ChannelKind::Email);
        let sends_notifications =
            self.channels.values().any(|channel| channel.all_providers().any(|listed| listed == provider));
        let is_only_provider = self.alerts.to.values().all(|target| target.provider == *provider);
        (is_email && sends_notifications && is_only_provider).then(|| ConfigWarning {
            key: "alerts.to".into(),
            message: format!(
                "uses only {provider}, which also sends your email, so nobody is alerted when it fails; add a \
                 chat, a webhook or another mail server"
            ),
            is_serious: false,
        })
    }
}
