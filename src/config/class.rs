//! The `[classes.<name>]` section and its conversion to domain types.

use std::collections::BTreeMap;
use std::time::Duration;

use belfry_core::crypto::links::ClassPage;
use belfry_core::message::locale::is_locale;
use belfry_core::text::duration::ConfigDuration;
use belfry_domain::address_change::OnAddressChange;
use belfry_domain::admission::AdmissionRules;
use belfry_domain::class::RetryPolicy;
use belfry_domain::digest::{DigestRules, MERGE_GRACE_PERIOD};
use belfry_domain::engagement::Track;
use belfry_domain::preferences::ChannelToggles;
use belfry_domain::quiet_hours::{QuietHours, QuietHoursError};
use belfry_domain::{ChannelKind, Class, Priority, SendOrder};
use serde::{Deserialize, Serialize};

use super::Config;
use super::escalation::EscalationConfig;

/// Settings of one class. Only `guarantee` is required; the other keys default to the values of `transactional` in the
/// embedded defaults (checked by a test).
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct ClassConfig {
    pub guarantee: DeliveryGuarantee,
    #[serde(default = "defaults::priority")]
    pub priority: Priority,
    #[serde(default = "defaults::expiry")]
    pub expiry: ConfigDuration,
    #[serde(default)]
    pub retry: RetryConfig,
    /// Maximum resends after an unknown outcome. Defaults to 2, or to 0 for an at-most-once class.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub resend_limit: Option<u32>,
    #[serde(default = "defaults::lease")]
    pub lease: ConfigDuration,
    #[serde(default = "defaults::dedup_window")]
    pub dedup_window: ConfigDuration,
    #[serde(default = "defaults::receipt_window")]
    pub receipt_window: ConfigDuration,
    #[serde(default = "defaults::content_retention")]
    pub content_retention: ConfigDuration,
    #[serde(default = "defaults::channels", deserialize_with = "super::channel_list::deserialize")]
    pub channels: Vec<ChannelKind>,
    #[serde(default)]
    pub required: bool,
    #[serde(default)]
    pub budget_exempt: bool,
    /// Whether only a forced pause stops this class.
    #[serde(default)]
    pub pause_exempt: bool,
    /// Whether a message with an unknown outcome fails over to another provider, although it may have arrived.
    #[serde(default)]
    pub failover_after_unknown: bool,
    /// Whether a waiting message moves to the recipient's new address when their profile changes.
    #[serde(default)]
    pub on_address_change: OnAddressChange,
    /// Whether messages can give access to an account. Defaults to true for `code` and `security`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sensitive: Option<bool>,
    /// Used instead of `channels`: tries one channel after another, and stops as soon as one is enough.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub escalation: Option<EscalationConfig>,
    /// Names of the frequency caps that apply to this class.
    #[serde(default)]
    pub caps: Vec<String>,
    /// If unset, messages are sent at any hour.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub quiet_hours: Option<QuietHoursConfig>,
    /// How long messages wait to be batched with similar ones into a digest. If unset, each is sent individually.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub digest_window: Option<ConfigDuration>,
    /// Maximum number of messages in one digest. Defaults to 100.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub digest_max_items: Option<u16>,
    /// Default preferences for recipients who have set none.
    #[serde(default, skip_serializing_if = "DefaultsConfig::is_empty")]
    pub defaults: DefaultsConfig,
    /// Whether email of this class includes an unsubscribe link.
    #[serde(default)]
    pub unsubscribe: bool,
    /// What is tracked in email of this class.
    #[serde(default, skip_serializing_if = "Track::is_empty")]
    pub track: Track,
    /// Display name shown to recipients, by language.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub titles: BTreeMap<String, String>,
}

/// What a crash during a send may cause.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum DeliveryGuarantee {
    /// A duplicate, but never a loss.
    AtLeastOnce,
    /// A loss, but never a duplicate.
    AtMostOnce,
}

/// Maximum number of items in a digest.
const MAX_DIGEST_ITEMS: u16 = 100;

const MIN_DIGEST_WINDOW: Duration = Duration::from_secs(1);

/// Extra length of quiet hours when daylight saving time ends during them.
const DST_SHIFT: Duration = Duration::from_secs(3_600);

/// Default on/off preference per channel; `all` covers the channels not listed. A struct rather than a map, so that a
/// mistyped key is rejected by name.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
#[serde(deny_unknown_fields, default)]
pub struct DefaultsConfig {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub all: Option<bool>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub email: Option<bool>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub apns: Option<bool>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub fcm: Option<bool>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub web_push: Option<bool>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub expo: Option<bool>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub sms: Option<bool>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub webhook: Option<bool>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub chat: Option<bool>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub inbox: Option<bool>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub whatsapp: Option<bool>,
}

impl DefaultsConfig {
    fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    const fn for_channel(&self, channel: ChannelKind) -> Option<bool> {
        match channel {
            ChannelKind::Email => self.email,
            ChannelKind::Apns => self.apns,
            ChannelKind::Fcm => self.fcm,
            ChannelKind::WebPush => self.web_push,
            ChannelKind::Expo => self.expo,
            ChannelKind::Sms => self.sms,
            ChannelKind::Webhook => self.webhook,
            ChannelKind::Chat => self.chat,
            ChannelKind::Inbox => self.inbox,
            ChannelKind::WhatsApp => self.whatsapp,
        }
    }

    fn to_toggles(&self) -> ChannelToggles {
        let configured_channels =
            ChannelKind::ALL.iter().filter_map(|channel| Some((*channel, self.for_channel(*channel)?)));
        ChannelToggles { all: self.all, channels: configured_channels.collect() }
    }
}

/// Daily period, in the recipient's local time, during which no message of the class is sent.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct QuietHoursConfig {
    /// Start time, such as `22:00`.
    pub from: String,
    /// End time (exclusive), such as `07:00`.
    pub to: String,
    /// Time zone for recipients whose own zone is unknown.
    pub zone: String,
}

impl QuietHoursConfig {
    fn parse(&self) -> Result<QuietHours, Vec<QuietHoursError>> {
        QuietHours::parse(&self.from, &self.to, &self.zone)
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[serde(deny_unknown_fields, default)]
pub struct RetryConfig {
    pub base: ConfigDuration,
    pub cap: ConfigDuration,
    pub max_attempts: u32,
}

impl Default for RetryConfig {
    fn default() -> Self {
        Self { base: ConfigDuration::from_secs(2), cap: ConfigDuration::from_secs(3_600), max_attempts: 50 }
    }
}

pub(super) mod defaults {
    use belfry_domain::{ChannelKind, Priority};

    use belfry_core::text::duration::ConfigDuration;

    const SECS_PER_DAY: u64 = 24 * 3_600;

    pub const fn priority() -> Priority {
        Priority::Normal
    }

    pub const fn expiry() -> ConfigDuration {
        ConfigDuration::from_secs(3 * SECS_PER_DAY)
    }

    pub const fn lease() -> ConfigDuration {
        ConfigDuration::from_secs(30)
    }

    pub const fn dedup_window() -> ConfigDuration {
        ConfigDuration::from_secs(15 * SECS_PER_DAY)
    }

    pub const fn receipt_window() -> ConfigDuration {
        ConfigDuration::from_secs(3 * SECS_PER_DAY)
    }

    pub const fn content_retention() -> ConfigDuration {
        ConfigDuration::from_secs(3 * SECS_PER_DAY)
    }

    pub fn channels() -> Vec<ChannelKind> {
        vec![
            ChannelKind::Email,
            ChannelKind::Apns,
            ChannelKind::Fcm,
            ChannelKind::WebPush,
            ChannelKind::Expo,
            ChannelKind::Sms,
        ]
    }
}

/// Validates all classes and returns `(key, message)` for each problem.
pub(super) fn validate(config: &Config) -> Vec<(String, String)> {
    let validate_class = |name: &String, class: &ClassConfig| {
        let problems = class.to_class(name).validate().into_iter().map(|error| (error.key.to_owned(), error.problem));
        let other_problems = [
            class.validate_defaults(),
            class.validate_unsubscribe(),
            class.validate_track(name),
            class.validate_titles(),
            class.validate_digest(),
            class.validate_escalation(),
            class.validate_failover(),
            class.validate_address_change(name),
        ];
        let problems =
            class.validate_quiet_hours().into_iter().chain(other_problems.into_iter().flatten()).chain(problems);
        problems.map(|(key, problem)| (format!("classes.{name}.{key}"), problem)).collect::<Vec<_>>()
    };
    config.classes.iter().flat_map(|(name, class)| validate_class(name, class)).collect()
}

impl ClassConfig {
    /// Returns the rules that decide whether and when a message of this class is sent. Invalid settings were already
    /// rejected when the configuration was loaded.
    #[must_use]
    pub fn admission_rules(&self, name: &str) -> AdmissionRules {
        AdmissionRules {
            quiet_hours: self.quiet_hours.as_ref().and_then(|hours| hours.parse().ok()),
            defaults: self.defaults.to_toggles(),
            pause_exempt: self.pause_exempt,
            escalation: self.escalation.as_ref().and_then(|escalation| escalation.parse(self.expiry).ok()),
            failover_after_unknown: self.failover_after_unknown,
            on_address_change: self.on_address_change,
            is_sensitive: self.is_sensitive(name),
            digest: self.digest_window.map(|window| DigestRules {
                window: window.0,
                max_items: self.digest_max_items.unwrap_or(MAX_DIGEST_ITEMS),
            }),
        }
    }

    fn is_sensitive(&self, name: &str) -> bool {
        self.sensitive.unwrap_or(matches!(name, "code" | "security"))
    }

    fn validate_escalation(&self) -> Option<(String, String)> {
        let error = self.escalation.as_ref()?.parse(self.expiry).err();
        let digest_conflict = self
            .digest_window
            .map(|_| "cannot be combined with digest_window: each channel has its own digest".to_owned());
        Some(("escalation".to_owned(), error.or(digest_conflict)?))
    }

    fn validate_failover(&self) -> Option<(String, String)> {
        let problem = "must be false: an at_most_once class never resends after an unknown outcome";
        (self.failover_after_unknown && self.guarantee == DeliveryGuarantee::AtMostOnce)
            .then(|| ("failover_after_unknown".to_owned(), problem.to_owned()))
    }

    fn validate_address_change(&self, name: &str) -> Option<(String, String)> {
        let problem = "must be \"keep\": a message of a sensitive class must not reach whoever has changed the address";
        (self.on_address_change == OnAddressChange::Follow && self.is_sensitive(name))
            .then(|| ("on_address_change".to_owned(), problem.to_owned()))
    }

    /// Validates the digest settings, `digest_window` and `digest_max_items`.
    fn validate_digest(&self) -> Option<(String, String)> {
        let problem_at = |key: &str, problem: String| Some((key.to_owned(), problem));
        match (self.digest_window, self.digest_max_items) {
            (None, Some(_)) => {
                problem_at("digest_max_items", "requires digest_window: the class does not use digests".to_owned())
            }
            (Some(window), _)
                if window.0 < MIN_DIGEST_WINDOW || window.0.saturating_add(2 * MERGE_GRACE_PERIOD) > self.expiry.0 =>
            {
                let problem = format!(
                    "must be at least 1s, and at least two minutes shorter than the class's expiry ({}), so that \
                     batched messages do not expire before the digest is sent",
                    self.expiry
                );
                problem_at("digest_window", problem)
            }
            (Some(_), Some(max_items)) if !(2..=MAX_DIGEST_ITEMS).contains(&max_items) => {
                problem_at("digest_max_items", format!("must be from 2 to {MAX_DIGEST_ITEMS}"))
            }
            _ => None,
        }
    }

    /// Validates the quiet hours. Returns (key within the class's section, error message) pairs.
    pub(super) fn validate_quiet_hours(&self) -> Vec<(String, String)> {
        let key = |key: &str| format!("quiet_hours.{key}");
        match self.quiet_hours.as_ref().map(QuietHoursConfig::parse) {
            None => Vec::new(),
            Some(Err(errors)) => errors.into_iter().map(|error| (key(error.key), error.problem.to_owned())).collect(),
            Some(Ok(quiet_hours)) if quiet_hours.duration() + DST_SHIFT >= self.expiry.0 => vec![(
                key("to"),
                format!(
                    "quiet hours must be more than an hour shorter than the class's expiry ({}), because they last \
                     an hour longer when daylight saving time ends; otherwise a message that arrives as they begin \
                     could expire unsent",
                    self.expiry
                ),
            )],
            Some(Ok(_)) => Vec::new(),
        }
    }

    /// Rejects default preferences that turn off a required class.
    fn validate_defaults(&self) -> Option<(String, String)> {
        let is_invalid = self.required && self.defaults.to_toggles().disables_any();
        let problem = "must not turn off a required class: remove defaults, or set required = false";
        is_invalid.then(|| ("defaults".to_owned(), problem.to_owned()))
    }

    fn validate_unsubscribe(&self) -> Option<(String, String)> {
        let problem = "must be false for a required class: unsubscribing from it would have no effect";
        (self.required && self.unsubscribe).then(|| ("unsubscribe".to_owned(), problem.to_owned()))
    }

    fn validate_track(&self, name: &str) -> Option<(String, String)> {
        let problem = "must be empty: a sensitive class is never tracked";
        (!self.track.is_empty() && self.is_sensitive(name)).then(|| ("track".to_owned(), problem.to_owned()))
    }

    fn validate_titles(&self) -> Option<(String, String)> {
        let is_valid_title =
            |title: &str| (1..=100).contains(&title.chars().count()) && !title.contains(char::is_control);
        let invalid_title = self.titles.iter().find(|(locale, title)| !is_locale(locale) || !is_valid_title(title));
        let problem = "must be a language tag such as en or pt-BR with a title of 1 to 100 characters";
        invalid_title.map(|(locale, _)| (format!("titles.{locale}"), problem.to_owned()))
    }

    /// Returns how the class is presented on the recipient's unsubscribe and preference pages.
    #[must_use]
    pub fn to_page(&self) -> ClassPage {
        let titles = self.titles.iter().map(|(locale, title)| (locale.to_ascii_lowercase(), title.clone()));
        ClassPage { offers_unsubscribe: self.unsubscribe, track: self.track.clone(), titles: titles.collect() }
    }

    #[must_use]
    pub fn to_class(&self, name: &str) -> Class {
        let (order, default_resend_limit) = match self.guarantee {
            DeliveryGuarantee::AtLeastOnce => (SendOrder::SendThenRecord, 2),
            DeliveryGuarantee::AtMostOnce => (SendOrder::RecordThenSend, 0),
        };
        Class {
            name: name.to_owned(),
            send_order: order,
            priority: self.priority,
            expiry: self.expiry.0,
            retry: RetryPolicy {
                base_delay: self.retry.base.0,
                max_delay: self.retry.cap.0,
                max_attempts: self.retry.max_attempts,
            },
            resend_limit: self.resend_limit.unwrap_or(default_resend_limit),
            lease: self.lease.0,
            dedup_window: self.dedup_window.0,
            receipt_window: self.receipt_window.0,
            content_retention: self.content_retention.0,
            channels: self.channels.clone(),
            required: self.required,
            budget_exempt: self.budget_exempt,
        }
    }
}
