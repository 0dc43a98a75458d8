//! Warnings about settings that are valid but probably unintended. They are reported at every startup and reload, in
//! the dashboard, and by `check-config` and `doctor`.

use std::collections::BTreeMap;

use belfry_api::key_format::{LIVE_ENVIRONMENT, TEST_ENVIRONMENT};
use belfry_domain::ChannelKind;

use super::{Config, Origin, caps, class};

/// A warning about one configuration key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ConfigWarning {
    /// The dotted key.
    pub key: String,
    pub message: String,
    /// Whether the set-up is wrong, so that `doctor` fails: messages are doubled, not sent, or have broken links,
    /// or data cannot be recovered.
    pub is_serious: bool,
}

impl Config {
    /// Returns all warnings about this configuration.
    #[must_use]
    pub fn warnings(&self) -> Vec<ConfigWarning> {
        let warnings = self.missing_public_url_warning().into_iter().chain(self.startup_warnings());
        warnings.chain(self.unused_cap_warnings()).collect()
    }

    /// Returns those that a server reports at once. Many installations send no email that needs a link, and every
    /// stored cap is unused until a class is changed to list it.
    #[must_use]
    pub fn startup_warnings(&self) -> Vec<ConfigWarning> {
        self.public_url_warning()
            .filter(|_| self.http.public_url.is_some())
            .into_iter()
            .chain(self.path_prefix_warning())
            .chain(self.stored_warnings())
            .chain(self.tracking_warnings())
            .chain(self.smtp_class_warning())
            .chain(self.content_retention_warnings())
            .chain(self.duplicate_title_warnings())
            .chain(self.platform_warnings())
            .chain(self.otel_warnings())
            .chain(self.network_warning())
            .chain(self.plain_mapping_warnings())
            .chain(self.unused_setting_warnings())
            .chain(self.provider_warnings())
            .chain(self.capped_target_warnings())
            .chain(self.aws_profile_warnings())
            .chain(self.missing_alert_provider_warnings())
            .chain(self.single_alert_provider_warning())
            .collect()
    }

    /// Warns about an environment that is in use, if it is neither built in nor configured.
    #[must_use]
    pub fn unknown_environment_warning(&self, name: &str) -> Option<ConfigWarning> {
        let is_known = [LIVE_ENVIRONMENT, TEST_ENVIRONMENT].contains(&name)
            || self.environments.contains_key(name)
            || self.stored.held.environments.contains(name);
        (!is_known).then(|| ConfigWarning {
            key: format!("environments.{name}"),
            message:
                "is not configured but still in use, so its messages go to the outbox. Revoke its keys and delete \
                      its schedules, or add it again; allow = [\"*\"] sends for real"
                    .into(),
            is_serious: true,
        })
    }

    fn unused_cap_warnings(&self) -> impl Iterator<Item = ConfigWarning> {
        self.caps.keys().filter(|name| caps::classes_using_cap(&self.classes, name).is_empty()).map(|name| {
            ConfigWarning {
                key: format!("caps.{name}"),
                message: "has no effect: add it to the caps of a class".into(),
                is_serious: false,
            }
        })
    }

    /// Warns if email received over SMTP, which usually includes password resets, is optional only by default.
    fn smtp_class_warning(&self) -> Option<ConfigWarning> {
        let key = "integrations.smtp.class";
        let smtp = &self.integrations.smtp;
        let is_optional = self.classes.get(&smtp.class).is_some_and(|class| !class.required);
        (smtp.enabled && is_optional && self.origin(key) == Origin::Default).then(|| ConfigWarning {
            key: key.into(),
            message: format!(
                "is not set, so an unsubscribe or a spam complaint also blocks password resets sent over SMTP. Set it \
                 to a required class such as \"receipt\", or to \"{}\" if all of this email is optional",
                smtp.class
            ),
            is_serious: false,
        })
    }

    /// Warns about a chosen `content_retention` that outlasts the record. Shortening only `retention.record` is fine.
    fn content_retention_warnings(&self) -> impl Iterator<Item = ConfigWarning> {
        let record = self.retention.record;
        self.classes.iter().filter_map(move |(name, class)| {
            let key = format!("classes.{name}.content_retention");
            let is_chosen =
                class.content_retention != class::defaults::content_retention() || self.origin(&key) != Origin::Default;
            (is_chosen && class.content_retention > record).then(|| ConfigWarning {
                key,
                message: format!(
                    "is longer than retention.record, so content is deleted with its record after {record}. Raise \
                     retention.record, or shorten this"
                ),
                is_serious: false,
            })
        })
    }

    /// Returns each provider's warnings about its own settings.
    fn provider_warnings(&self) -> impl Iterator<Item = ConfigWarning> {
        self.providers.iter().flat_map(|(name, provider)| {
            provider.settings.warnings().into_iter().map(move |warning| ConfigWarning {
                key: format!("providers.{name}.{}", warning.key),
                message: warning.problem,
                is_serious: false,
            })
        })
    }

    /// Warns about AWS profiles that have no effect, because keys in the environment take precedence.
    fn aws_profile_warnings(&self) -> impl Iterator<Item = ConfigWarning> {
        let providers = self.providers.iter().filter(|(_, provider)| provider.settings.aws_profile().is_some());
        let transports = self.transports.iter().filter(|(_, transport)| transport.has_aws_profile());
        providers
            .map(|(name, _)| format!("providers.{name}.profile"))
            .chain(transports.map(|(name, _)| format!("transports.{name}.url")))
            .filter(|_| self.has_aws_env_key)
            .map(|key| ConfigWarning {
                key,
                message: "names an AWS profile, but AWS_ACCESS_KEY_ID takes precedence; remove one of them".to_owned(),
                is_serious: false,
            })
    }

    fn sends_real_email(&self) -> bool {
        let sends_email =
            |name: &String| self.providers.get(name).is_some_and(|provider| provider.sends_on(ChannelKind::Email));
        self.channels.get(&ChannelKind::Email).is_some_and(|channel| channel.all_providers().any(sends_email))
    }

    pub(super) fn are_links_unreachable(&self) -> bool {
        self.http.public_url.is_none() && self.sends_real_email()
    }

    /// Warns about classes whose email is sent without the tracking that they ask for.
    fn tracking_warnings(&self) -> impl Iterator<Item = ConfigWarning> {
        let obstacle = self
            .are_links_unreachable()
            .then_some("has no effect: set http.public_url, so that recipients can reach tracked links");
        self.classes.iter().filter(|(_, class)| !class.track.is_empty()).filter_map(move |(name, _)| {
            let key = format!("classes.{name}.track");
            Some(ConfigWarning { key, message: obstacle?.to_owned(), is_serious: false })
        })
    }

    fn missing_public_url_warning(&self) -> Option<ConfigWarning> {
        self.public_url_warning().filter(|_| self.http.public_url.is_none())
    }

    /// Warns if real email carries unsubscribe links but `http.public_url` is unset or not HTTPS.
    fn public_url_warning(&self) -> Option<ConfigWarning> {
        let unsubscribable_classes: Vec<&str> =
            self.classes.iter().filter(|(_, class)| class.unsubscribe).map(|(name, _)| name.as_str()).collect();
        if unsubscribable_classes.is_empty() || !self.sends_real_email() {
            return None;
        }
        let classes = unsubscribable_classes.join(", ");
        let message = match self.http.public_url.as_deref() {
            Some(url) if url.starts_with("https://") => return None,
            Some(_) => format!(
                "is not https: emails of {classes} have an unsubscribe link but no one-click unsubscribe header, \
                 which mailbox providers require (RFC 8058)"
            ),
            None => format!(
                "is not set, so emails of {classes} are refused, because they need an unsubscribe link; set it to this \
                 server's public https URL"
            ),
        };
        Some(ConfigWarning { key: "http.public_url".to_owned(), message, is_serious: true })
    }

    /// Warns if `http.public_url` has a path, because the dashboard requests `/admin` and `/v1` at the root of its host.
    fn path_prefix_warning(&self) -> Option<ConfigWarning> {
        let (_, host_and_path) = self.http.public_url.as_deref()?.split_once("://")?;
        host_and_path.trim_end_matches('/').contains('/').then(|| ConfigWarning {
            key: "http.public_url".into(),
            message:
                "has a path prefix. Links and the API work under it, but the dashboard and single sign-on do not; \
                      for those, give Belfry a host name of its own"
                    .into(),
            is_serious: false,
        })
    }

    /// Warns about classes that have the same title in one language.
    fn duplicate_title_warnings(&self) -> Vec<ConfigWarning> {
        let mut class_by_title: BTreeMap<(String, &str), &str> = BTreeMap::new();
        let mut warnings = Vec::new();
        for (name, class) in &self.classes {
            for (locale, title) in &class.titles {
                let first_class = class_by_title.entry((locale.to_ascii_lowercase(), title)).or_insert(name);
                if *first_class != name.as_str() {
                    let message = format!(
                        "is the same as the title of {first_class}: recipients see the class names {first_class} and {name} \
                         next to it"
                    );
                    warnings.push(ConfigWarning {
                        key: format!("classes.{name}.titles.{locale}"),
                        message,
                        is_serious: false,
                    });
                }
            }
        }
        warnings
    }
}
