//! The `[integrations]` section: the inbound integrations (SMTP, Apprise, and Alertmanager and Grafana webhooks).

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::path::PathBuf;

use belfry_core::policy::integrations::{
    Destination, IntegrationSettings, IntegrationTarget, MAX_DESTINATIONS, SmtpRules, TaggedDestination,
};
use belfry_core::text::duration::ConfigDuration;
use belfry_domain::ChannelKind;
use secrecy::{ExposeSecret as _, SecretString};
use serde::{Deserialize, Serialize};

use super::Config;
use super::caps::{CapConfig, CapDimensionConfig};
use super::warnings::ConfigWarning;

#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct IntegrationsConfig {
    /// The class of the targets that name none.
    pub target_class: String,
    pub smtp: SmtpIntegrationConfig,
    pub apprise: AppriseConfig,
    pub alerts: AlertsIntegrationConfig,
    #[serde(default)]
    pub targets: BTreeMap<String, TargetConfig>,
}

#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct SmtpIntegrationConfig {
    pub enabled: bool,
    pub listen: SocketAddr,
    pub class: String,
    pub require_key: bool,
    pub keep_headers: bool,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub certificate_file: Option<PathBuf>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub key_file: Option<PathBuf>,
    pub max_connections: u16,
    pub command_timeout: ConfigDuration,
    pub message_timeout: ConfigDuration,
    /// Loaded from `certificate_file` or set inline.
    #[serde(default, skip_serializing)]
    pub(super) certificate: Option<String>,
    /// Loaded from `key_file` or set by an environment variable; never printed.
    #[serde(default, skip_serializing)]
    pub(super) key: Option<SecretString>,
}

#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct AppriseConfig {
    pub class: String,
    pub dedup_window: ConfigDuration,
}

#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct AlertsIntegrationConfig {
    pub dedup_window: ConfigDuration,
}

#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(default, deny_unknown_fields)]
pub struct TargetConfig {
    pub tenant: String,
    /// If omitted, empty until [`IntegrationsConfig::with_target_classes`].
    pub class: String,
    pub to: Vec<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub to_file: Option<PathBuf>,
    /// Contents of `to_file`.
    #[serde(skip)]
    pub(super) to_file_contents: Option<SecretString>,
    /// Replaces `to` after [`Self::hide_urls`].
    #[serde(skip)]
    secret_to: Option<Vec<SecretString>>,
}

impl Default for TargetConfig {
    fn default() -> Self {
        Self {
            tenant: "default".into(),
            class: String::new(),
            to: Vec::new(),
            to_file: None,
            to_file_contents: None,
            secret_to: None,
        }
    }
}

impl TargetConfig {
    /// Allows URLs in `to`, and keeps them from being displayed.
    pub(super) fn hide_urls(&mut self) {
        self.secret_to = Some(self.to.iter().map(|entry| entry.as_str().into()).collect());
        self.to.iter_mut().filter(|entry| entry.contains("://")).for_each(|entry| *entry = "(set)".into());
    }

    /// Whether `cap` counts some of the target's messages, which have neither a scope nor a template.
    fn is_counted_by(&self, cap: &CapConfig) -> bool {
        let counts = |channel: ChannelKind| {
            (cap.channels.is_empty() || cap.channels.contains(&channel))
                && (cap.per != CapDimensionConfig::Prefix || channel.uses_phone())
        };
        let is_counted = |entry: &TaggedDestination| match entry.destination {
            Destination::Email(_) => counts(ChannelKind::Email),
            Destination::Phone(_) => counts(ChannelKind::Sms),
            Destination::Chat(_) => counts(ChannelKind::Chat),
            Destination::Webhook(_) => counts(ChannelKind::Webhook),
            Destination::Recipient(_) => true,
        };
        cap.per != CapDimensionConfig::Scope
            && cap.templates.is_empty()
            && self.parse_destinations().unwrap_or_default().iter().any(is_counted)
    }

    /// Parses the destinations in `to` and `to_file`. On failure, returns the invalid key and a message.
    fn parse_destinations(&self) -> Result<Vec<TaggedDestination>, (&'static str, String)> {
        let mut destinations = Vec::new();
        let lines: Vec<&str> = match &self.secret_to {
            Some(lines) => lines.iter().map(|line| line.expose_secret()).collect(),
            None => self.to.iter().map(String::as_str).collect(),
        };
        for (position, line) in (1..).zip(lines) {
            let entries =
                TaggedDestination::parse(line).map_err(|error| ("to", format!("entry {position} {error}")))?;
            if line.contains("://") && self.secret_to.is_none() {
                return Err(("to", format!("entry {position} may contain a secret; move it to to_file")));
            }
            destinations.extend(entries);
        }
        let lines = self.to_file_contents.as_ref().map_or("", |text| text.expose_secret()).lines().map(str::trim);
        for (position, line) in (1..).zip(lines).filter(|(_, line)| !line.is_empty() && !line.starts_with('#')) {
            destinations.extend(
                TaggedDestination::parse(line).map_err(|error| ("to_file", format!("line {position} {error}")))?,
            );
        }
        let file_unreadable = self.to_file.is_some() && self.to_file_contents.is_none();
        if !file_unreadable && !(1..=MAX_DESTINATIONS).contains(&destinations.len()) {
            return Err(("to", format!("must list 1 to {MAX_DESTINATIONS} destinations, including those in to_file")));
        }
        Ok(destinations)
    }
}

impl SmtpIntegrationConfig {
    /// Returns the listener settings, which a reload cannot change.
    pub(super) const fn listener_settings(&self) -> (bool, SocketAddr, u16) {
        (self.enabled, self.listen, self.max_connections)
    }
}

impl IntegrationsConfig {
    pub(super) fn with_target_classes(mut self) -> Self {
        for target in self.targets.values_mut().filter(|target| target.class.is_empty()) {
            target.class.clone_from(&self.target_class);
        }
        self
    }

    /// Converts to the runtime rules. Invalid settings were already rejected when the configuration was loaded.
    #[must_use]
    pub fn to_settings(&self) -> IntegrationSettings {
        let Self { smtp, apprise, alerts, targets, .. } = self;
        let to_target = |config: &TargetConfig| IntegrationTarget {
            tenant: config.tenant.clone(),
            class: config.class.clone(),
            entries: config.parse_destinations().unwrap_or_default(),
        };
        IntegrationSettings {
            smtp: SmtpRules {
                class: smtp.class.clone(),
                require_key: smtp.require_key,
                keep_headers: smtp.keep_headers,
                tls: smtp.tls_config().unwrap_or_default(),
                command_timeout: smtp.command_timeout.0,
                message_timeout: smtp.message_timeout.0,
            },
            apprise_class: apprise.class.clone(),
            apprise_dedup_window: apprise.dedup_window.0,
            alerts_dedup_window: alerts.dedup_window.0,
            targets: targets.iter().map(|(name, config)| (name.clone(), to_target(config))).collect(),
        }
    }
}

impl Config {
    /// Warns about targets whose alerts a cap would delay or drop during an incident.
    pub(super) fn capped_target_warnings(&self) -> impl Iterator<Item = ConfigWarning> {
        self.integrations.targets.iter().filter_map(|(name, target)| {
            let mut caps = self.classes.get(&target.class)?.caps.iter().filter_map(|cap| self.caps.get_key_value(cap));
            let (cap_name, cap) = caps.find(|(_, cap)| target.is_counted_by(cap))?;
            let message = format!(
                "is \"{}\", whose cap \"{cap_name}\" holds back alerts after {} in {}; use a class without caps",
                target.class, cap.limit, cap.window
            );
            Some(ConfigWarning { key: format!("integrations.targets.{name}.class"), message, is_serious: false })
        })
    }
}

/// Validates `[integrations]` and returns a (key, error message) pair for each invalid setting.
pub(super) fn validate(config: &Config) -> Vec<(String, String)> {
    let IntegrationsConfig { smtp, apprise, alerts, targets, target_class } = &config.integrations;
    let mut problems: Vec<(String, String)> = Vec::new();
    let mut report = |key: &str, message: &str| problems.push((format!("integrations.{key}"), message.to_owned()));
    let has_certificate = smtp.certificate.is_some() || smtp.certificate_file.is_some();
    match (has_certificate, smtp.key.is_some() || smtp.key_file.is_some()) {
        (true, false) => report("smtp.key_file", "is required when certificate_file is set"),
        (false, true) => report("smtp.certificate_file", "is required when key_file is set"),
        (false, false) if smtp.enabled && !smtp.listen.ip().is_loopback() => {
            report(
                "smtp.listen",
                "is not a loopback address, so STARTTLS is required: set certificate_file and key_file",
            );
        }
        _ => smtp.tls_config().err().into_iter().for_each(|(key, message)| report(&format!("smtp.{key}"), message)),
    }
    if smtp.max_connections == 0 {
        report("smtp.max_connections", "must be at least 1");
    }
    for (key, duration, min_secs) in [
        ("smtp.command_timeout", smtp.command_timeout, 1),
        ("smtp.message_timeout", smtp.message_timeout, 1),
        ("apprise.dedup_window", apprise.dedup_window, 0),
        ("alerts.dedup_window", alerts.dedup_window, 1),
    ] {
        if !(ConfigDuration::from_secs(min_secs)..=ConfigDuration::from_secs(24 * 3_600)).contains(&duration) {
            report(key, &format!("must be from {min_secs}s to 1d"));
        }
    }
    let integration_classes =
        [("smtp.class", &smtp.class), ("apprise.class", &apprise.class), ("target_class", target_class)]
            .map(|(key, class)| (key.to_owned(), class));
    // Skip the default class: it exists unless its own section is invalid, which is reported separately.
    let integration_classes = integration_classes.into_iter().filter(|(_, class)| *class != "transactional");
    for (key, class) in
        integration_classes.chain(targets.iter().map(|(name, target)| (format!("targets.{name}.class"), &target.class)))
    {
        if !config.classes.contains_key(class) {
            report(&key, &format!("unknown class \"{class}\"; it must be defined in [classes]"));
        }
    }
    for (name, target) in targets {
        if !super::regions::is_valid_name(name) || !super::regions::is_valid_name(&target.tenant) {
            let message = "its name and tenant must each be 1 to 64 lower-case letters, digits, \"-\" or \"_\"";
            report(&format!("targets.{name}"), message);
        }
        if let Err((key, message)) = target.parse_destinations() {
            report(&format!("targets.{name}.{key}"), &message);
        }
    }
    problems
}
