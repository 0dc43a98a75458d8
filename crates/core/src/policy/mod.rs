//! The configuration for the accept path and the engine, as one value that a reload replaces atomically.

pub mod address_ages;
pub mod bounces;
pub mod consent;
pub mod defaults;
pub mod event_routes;
pub mod held;
pub mod holders;
pub mod integrations;
pub mod overrides;
pub mod phone_aliases;
pub mod recent_addresses;
pub mod recent_sends;
pub mod regions;
pub mod removals;
pub mod retained;
pub mod routing;
pub mod sender_refusals;

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, LazyLock};
use std::time::Duration;

use belfry_domain::address_change::AddressRule;
use belfry_domain::admission::AdmissionRules;
use belfry_domain::caps::Cap;
pub use belfry_domain::lane::{OUTBOX_PROVIDER, UNSERVED_PROVIDER};
use belfry_domain::login_code::CodeRules;
use belfry_domain::{ChannelKind, Class, Delivery, Notification, PacePlan};
use http::Uri;

use crate::brand::senders::AllowedSenders;
use crate::crypto::links::LinkPolicy;
use crate::generation::environment_name;
use crate::message::push_token::subscription_endpoint;
use crate::ports::deliveries::Owner;
use crate::ports::provider::Provider;

#[derive(Clone)]
pub struct ConfiguredProvider {
    pub adapter: Arc<dyn Provider>,
    /// Maximum number of concurrent calls.
    pub concurrency: u16,
    /// The send rate limit for all nodes together.
    pub pace: Option<PacePlan>,
}

/// The active configuration. The default is empty, for tests and drills to fill in.
#[derive(Clone, Default)]
pub struct Policy {
    pub classes: BTreeMap<String, Class>,
    /// Admission rules by class name. A class without an entry has none.
    pub rules: BTreeMap<String, AdmissionRules>,
    /// The caps that apply to each class, for classes that have any.
    pub caps: BTreeMap<String, Vec<Cap>>,
    /// Providers by name; always includes [`OUTBOX_PROVIDER`].
    pub providers: BTreeMap<String, ConfiguredProvider>,
    /// The headers for all of a provider's email, for providers that have any.
    pub email_headers: BTreeMap<String, BTreeMap<String, String>>,
    /// The providers of kind `outbox`.
    pub outbox_names: BTreeSet<String>,
    /// The default providers of each channel that has any.
    pub routes: BTreeMap<ChannelKind, Vec<Route>>,
    /// Each channel's rules that select providers by class, tenant and brand. A channel with rules is also in `routes`.
    pub route_rules: BTreeMap<ChannelKind, Vec<routing::RouteRule>>,
    /// By provider: the providers that no route uses, and that could take over its messages.
    pub backups: BTreeMap<String, Vec<String>>,
    pub environments: BTreeMap<String, EnvironmentRule>,
    pub held: held::HeldMessages,
    pub links: LinkPolicy,
    pub login_code_rules: CodeRules,
    /// Event sources by name.
    pub sources: BTreeMap<String, event_routes::SourceRules>,
    /// Origins that may read inboxes (CORS); `*` allows any.
    pub inbox_origins: Vec<String>,
    /// The environments whose inbox messages are delivered, whatever their rule says.
    pub inbox_environments: BTreeSet<String>,
    /// Whether the outbox serves the other channels while only the inbox has a provider.
    pub outbox_beside_inbox: bool,
    /// Whether a real message never goes to the outbox for lack of a provider.
    pub requires_provider: bool,
    /// Origins that may call every route that accepts a recipient's token (CORS); `*` allows any.
    pub cors_origins: Vec<String>,
    pub integrations: integrations::IntegrationSettings,
    pub regions: regions::Regions,
    /// How long a record is retained after it ends.
    pub record_retention: Duration,
    /// The senders that brands may use.
    pub senders: AllowedSenders,
    pub has_sinks: bool,
    /// The sinks that receive replies, each with its tenant and environment.
    pub reply_sinks: Vec<(String, crate::ports::deliveries::Owner)>,
}

/// A provider of a channel, and the devices that it serves.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Route {
    pub provider: String,
    /// The only app that the provider serves. If absent, it serves any app.
    pub app: Option<String>,
    /// `production` or `sandbox`, if the provider serves only one; if absent, any.
    pub environment: Option<String>,
    /// The provider's share of new messages. If all of a channel's weights are zero, the first provider gets
    /// everything.
    pub weight: u16,
    /// A call that takes longer than this counts as slow. If absent, no call counts as slow.
    pub slow_after: Option<Duration>,
    /// Whether an operator has diverted this provider's messages to the route's other providers.
    pub diverted: bool,
    /// Whether the diversion includes the at-least-once messages that may have arrived.
    pub diverts_unconfirmed: bool,
}

impl Route {
    /// Creates a route without restrictions, as for a channel's only provider.
    #[must_use]
    pub fn unrestricted(provider: impl Into<String>) -> Self {
        Self { provider: provider.into(), ..Self::default() }
    }

    /// Whether some device could be served by both routes.
    #[must_use]
    pub fn overlaps(&self, other: &Self) -> bool {
        let is_compatible =
            |left: &Option<String>, right: &Option<String>| left.is_none() || right.is_none() || left == right;
        is_compatible(&self.app, &other.app) && is_compatible(&self.environment, &other.environment)
    }

    pub(crate) fn serves_device(&self, device: DeviceScope<'_>) -> bool {
        let is_match = |configured: &Option<String>, requested: Option<&str>| match (configured.as_deref(), requested) {
            (Some(configured), Some(requested)) => configured == requested,
            (None, _) | (_, None) => true,
        };
        is_match(&self.app, device.app) && is_match(&self.environment, device.environment)
    }
}

/// A device's app and environment, if it specifies them.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct DeviceScope<'a> {
    pub app: Option<&'a str>,
    pub environment: Option<&'a str>,
}

/// The channel has providers, but none of them serves this device.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct UnservedDeviceError;

/// Restricts which of an environment's messages are really sent.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum EnvironmentRule {
    /// All messages go to the outbox.
    Outbox,
    /// Messages go to the outbox unless the address matches one of these patterns (`*@ours.example`). For a web push
    /// subscription, the endpoint's host is matched (`*.push.apple.com`).
    Allow(Vec<String>),
}

/// The rules of a class that has none configured.
static DEFAULT_ADMISSION_RULES: LazyLock<AdmissionRules> = LazyLock::new(AdmissionRules::default);

impl Policy {
    /// Whether a class is configured, and its messages must arrive.
    #[must_use]
    pub fn is_required(&self, class: &str) -> bool {
        self.classes.get(class).is_some_and(|class| class.required)
    }

    /// See [`AdmissionRules::is_sensitive`]. A class that is no longer configured may have been.
    #[must_use]
    pub fn is_sensitive(&self, class: &str) -> bool {
        self.admission_rules(class).is_sensitive || !self.classes.contains_key(class)
    }

    /// Returns what a provider's settings add to its messages. If that changes, a resend is a different message.
    #[must_use]
    pub fn settings_fingerprint(&self, provider: &str) -> Option<String> {
        let own = self.providers.get(provider)?.adapter.settings_fingerprint();
        let Some(headers) = self.email_headers.get(provider) else { return own };
        Some(headers.iter().fold(own.unwrap_or_default(), |text, (name, value)| format!("{text}\n{name}: {value}")))
    }

    /// Whether the emails of a class have an unsubscribe link.
    #[must_use]
    pub fn offers_unsubscribe(&self, class: &str) -> bool {
        self.links.pages.get(class).is_some_and(|page| page.offers_unsubscribe)
    }

    /// Whether the provider of this sender may ignore a STOP, so that only Belfry enforces it.
    #[must_use]
    pub fn enforces_stop(&self, sender: &str) -> bool {
        ChannelKind::of_sender(sender).spec().providers_ignore_stop
            || self.providers.values().any(|provider| provider.adapter.may_ignore_stop(sender))
    }

    /// Returns a class's admission rules.
    #[must_use]
    pub fn admission_rules(&self, class: &str) -> &AdmissionRules {
        self.rules.get(class).unwrap_or(&DEFAULT_ADMISSION_RULES)
    }

    /// Returns the first default provider for a message to `address` on `channel` from `environment`. For a device, it
    /// is the first provider that serves the device.
    ///
    /// The `test` environment goes to the outbox, unless its inbox is turned on.
    ///
    /// # Errors
    /// [`UnservedDeviceError`] if no provider serves the device, or if the message [lacks a
    /// provider](Self::lacks_provider). This never falls back to the outbox, where a real message would go unnoticed.
    pub fn route(
        &self,
        channel: ChannelKind,
        environment: &str,
        address: &str,
        device: DeviceScope<'_>,
    ) -> Result<&str, UnservedDeviceError> {
        if self.uses_outbox(channel, environment, address) {
            return Ok(OUTBOX_PROVIDER);
        }
        self.reroute(channel, device).ok_or(UnservedDeviceError)
    }

    fn uses_outbox(&self, channel: ChannelKind, environment: &str, address: &str) -> bool {
        let falls_back = !self.requires_provider && !self.routes.contains_key(&channel);
        falls_back || !self.may_send(channel, environment, address)
    }

    /// Whether a message is meant to be really sent, but its channel has no provider and the outbox may not stand in.
    #[must_use]
    pub fn lacks_provider(&self, channel: ChannelKind, environment: &str, address: &str) -> bool {
        self.requires_provider && !self.has_provider(channel) && self.may_send(channel, environment, address)
    }

    /// A channel whose stored entry cannot be applied counts as having one, so that its messages wait.
    #[must_use]
    pub fn has_provider(&self, channel: ChannelKind) -> bool {
        self.routes.contains_key(&channel) || self.held.channels.contains(&channel)
    }

    /// Whether some channel sends to the outside world. An installation with only an inbox is taken to be in development.
    #[must_use]
    pub fn has_real_provider(&self) -> bool {
        let channels = self.routes.keys().filter(|channel| **channel != ChannelKind::Inbox);
        let mut routes = channels.flat_map(|channel| self.channel_providers(*channel));
        routes.any(|route| !self.is_outbox(&route.provider))
    }

    #[must_use]
    pub fn is_outbox(&self, provider: &str) -> bool {
        provider == OUTBOX_PROVIDER || self.outbox_names.contains(provider)
    }

    #[must_use]
    pub fn address_rule(&self, delivery: &Delivery, notification: &Notification) -> AddressRule {
        let class = &delivery.class;
        let is_at_most_once = self.classes.get(class).is_some_and(Class::is_at_most_once);
        delivery.address_rule(
            notification,
            self.admission_rules(class),
            self.offers_unsubscribe(class),
            is_at_most_once,
        )
    }

    /// Whether `environment` may really send to `address`. If not, the message goes to the outbox. Only `live` sends
    /// without a rule, so removing another environment from the configuration never lifts its restriction.
    #[must_use]
    pub fn may_send(&self, channel: ChannelKind, environment: &str, address: &str) -> bool {
        let environment = environment_name(environment);
        match self.environments.get(environment) {
            _ if channel == ChannelKind::Inbox && self.inbox_environments.contains(environment) => true,
            _ if environment == "test" => false,
            Some(EnvironmentRule::Outbox) => false,
            Some(EnvironmentRule::Allow(patterns)) => is_allowed_address(patterns, channel, address),
            None => environment == "live",
        }
    }

    /// Returns the channels that have a provider, or all of them if none has. A channel without a provider is left out
    /// because the outbox would accept its message, and that would count as a successful delivery.
    #[must_use]
    pub fn served_channels(&self, channels: &[ChannelKind]) -> Vec<ChannelKind> {
        if self.outbox_beside_inbox && self.routes.keys().eq([&ChannelKind::Inbox]) {
            return channels.to_vec();
        }
        let is_served = |channel: &ChannelKind| self.has_provider(*channel);
        channels.iter().copied().filter(|channel| is_served(channel) || !channels.iter().any(is_served)).collect()
    }

    /// Returns every tenant and environment that can send: `key_owners`, the owners of event sources, and the owner of
    /// the API key created at first start.
    #[must_use]
    pub fn owners(&self, key_owners: impl IntoIterator<Item = Owner>) -> BTreeSet<(String, String)> {
        let source_owners =
            self.sources.values().map(|source| (source.owner.tenant.clone(), source.owner.environment.clone()));
        let api_key_owners = key_owners.into_iter().map(|owner| (owner.tenant, owner.environment));
        api_key_owners.chain(source_owners).chain([("default".to_owned(), "live".to_owned())]).collect()
    }

    /// Returns the first default provider that serves the device, whatever the environment.
    #[must_use]
    pub fn reroute(&self, channel: ChannelKind, device: DeviceScope<'_>) -> Option<&str> {
        let route = self.routes.get(&channel)?.iter().find(|route| route.serves_device(device))?;
        Some(&route.provider)
    }
}

fn is_allowed_address(patterns: &[String], channel: ChannelKind, address: &str) -> bool {
    let text_to_match =
        if channel == ChannelKind::WebPush { Cow::from(push_service_host(address)) } else { Cow::from(address) };
    patterns.iter().any(|pattern| wildcard_match(pattern, &text_to_match))
}

/// Returns the host of a subscription's endpoint. The full subscription text also contains keys and arbitrary fields,
/// which could match a pattern by accident or design. Empty if there is no host; only `*` matches that.
fn push_service_host(subscription: &str) -> String {
    let uri = subscription_endpoint(subscription).and_then(|endpoint| endpoint.parse::<Uri>().ok());
    uri.as_ref().and_then(Uri::host).unwrap_or_default().to_owned()
}

/// Case-insensitive wildcard match, where `*` matches any run of characters.
#[must_use]
pub fn wildcard_match(pattern: &str, address: &str) -> bool {
    let (pattern, address) = (pattern.to_lowercase(), address.to_lowercase());
    let mut parts = pattern.split('*');
    let Some(mut unmatched) = address.strip_prefix(parts.next().unwrap_or_default()) else { return false };
    let mut last_part = None;
    for part in parts {
        last_part = Some(part);
        match unmatched.find(part) {
            Some(offset) => unmatched = &unmatched[offset + part.len()..],
            None => return false,
        }
    }
    match last_part {
        None => unmatched.is_empty(),
        Some(last_part) => last_part.is_empty() || address.ends_with(last_part),
    }
}

/// Returns the current policy, which a reload replaces as a whole.
pub type PolicySource = Arc<dyn Fn() -> Arc<Policy> + Send + Sync>;

#[cfg(test)]
mod tests {
    use super::*;
    use crate::policy::event_routes::SourceRules;

    #[test]
    fn owners_include_a_tenant_that_has_only_an_event_source() {
        let source = SourceRules {
            owner: Owner { tenant: "acme".into(), environment: "live".into() },
            start_at: None,
            max_attempts: 1,
            accepts_expired: false,
            id_pointer: None,
            time_from: Default::default(),
            plain_json: None,
            routes: Default::default(),
        };
        let owners = Policy { sources: [("orders".into(), source)].into(), ..Policy::default() }.owners([]);
        assert_eq!(owners, ["acme", "default"].map(|tenant| (tenant.into(), "live".into())).into());
    }

    #[test]
    fn devices_are_routed_by_app_and_environment() {
        let route = |provider: &str, app: &str, environment: &str| Route {
            app: Some(app.into()),
            environment: Some(environment.into()),
            ..Route::unrestricted(provider)
        };
        let routes = vec![
            route("shop", "com.shop", "production"),
            route("shop-dev", "com.shop", "sandbox"),
            route("driver", "com.driver", "production"),
        ];
        let routes = [(ChannelKind::Apns, routes), (ChannelKind::Fcm, vec![Route::unrestricted("google")])].into();
        let policy = Policy { routes, ..Policy::default() };
        let route_for =
            |channel, app, environment| policy.route(channel, "live", "t", DeviceScope { app, environment });
        assert_eq!(route_for(ChannelKind::Apns, None, None), Ok("shop"));
        assert_eq!(route_for(ChannelKind::Apns, Some("com.shop"), Some("sandbox")), Ok("shop-dev"));
        assert_eq!(route_for(ChannelKind::Apns, None, Some("sandbox")), Ok("shop-dev"));
        assert_eq!(route_for(ChannelKind::Apns, Some("com.driver"), None), Ok("driver"));
        assert_eq!(route_for(ChannelKind::Apns, Some("com.driver"), Some("sandbox")), Err(UnservedDeviceError));
        assert_eq!(route_for(ChannelKind::Apns, Some("com.gone"), None), Err(UnservedDeviceError));
        assert_eq!(route_for(ChannelKind::Fcm, Some("any"), Some("production")), Ok("google"));
        assert_eq!(route_for(ChannelKind::WebPush, Some("any"), None), Ok(OUTBOX_PROVIDER));
        let unknown_app = DeviceScope { app: Some("com.gone"), environment: None };
        assert_eq!(policy.route(ChannelKind::Apns, "test", "t", unknown_app), Ok(OUTBOX_PROVIDER));
        assert_eq!(policy.reroute(ChannelKind::WebPush, unknown_app), None);
        assert_eq!(policy.reroute(ChannelKind::Apns, unknown_app), None);
        assert_eq!(policy.reroute(ChannelKind::Apns, DeviceScope::default()), Some("shop"));
    }

    #[test]
    fn web_push_allowlist_matches_only_the_endpoint_host() {
        let subscription = |endpoint: &str| {
            format!(r#"{{"endpoint":"{endpoint}","keys":{{"auth":"fcm.googleapis.com"}},"note":".push.apple.com"}}"#)
        };
        for (pattern, endpoint, expected) in [
            ("*.push.apple.com", "https://web.push.apple.com/QGuQy", true),
            ("*.push.apple.com", "https://Web.Push.Apple.com:443/QGuQy", true),
            ("*.push.apple.com", "https://evil.example/.push.apple.com", false),
            ("*.push.apple.com", "https://web.push.apple.com@evil.example/", false),
            ("*.push.apple.com", "https://web.push.apple.com.evil.example/", false),
            ("fcm.googleapis.com", "https://fcm.googleapis.com/fcm/send/x", true),
            ("*fcm.googleapis.com*", "https://updates.push.services.mozilla.com/wpush/v2/x", false),
            ("*", "https://anything.example/", true),
            ("*", "no address", true),
            ("*.*", "no address", false),
        ] {
            assert_eq!(
                is_allowed_address(&[pattern.into()], ChannelKind::WebPush, &subscription(endpoint)),
                expected,
                "{pattern} {endpoint}"
            );
        }
        assert!(!is_allowed_address(
            &["*@ours.example*".into()],
            ChannelKind::WebPush,
            &subscription("https://a@ours.example/")
        ));
        assert!(is_allowed_address(&["*@ours.example".into()], ChannelKind::Email, "ann@ours.example"));
        assert!(is_allowed_address(&["abc*".into()], ChannelKind::Fcm, "abcdef"));
    }

    #[test]
    fn wildcard_patterns_match() {
        for (pattern, address, expected) in [
            ("*@ours.example", "Ann@Ours.example", true),
            ("*@ours.example", "ann@ours.example.evil", false),
            ("*@ours.example", "ann@notours.example", false),
            ("ann@ours.example", "ann@ours.example", true),
            ("ann@ours.example", "joann@ours.example", false),
            ("+4670*", "+46701234567", true),
            ("a*b*c", "aXbYc", true),
            ("a*b*c", "acb", false),
            ("*", "anything", true),
        ] {
            assert_eq!(wildcard_match(pattern, address), expected, "{pattern} {address}");
        }
    }
}
