//! Routes by class, tenant and brand: which of a channel's providers may send a message.
//!
//! A delivery stores its provider and not its route, which each attempt finds again. Routes therefore need no names and
//! can be edited freely. They have no selector for countries, because it would repeat the providers' own lists.

use belfry_domain::ending::{FallbackChannels, OutboxUse};
use belfry_domain::{ChannelKind, Delivery, Notification, NotificationId, failover};

use super::{DeviceScope, OUTBOX_PROVIDER, Policy, Route, UNSERVED_PROVIDER};
use crate::message::{Address, RenderedContent};

/// The [`Route::app`] of the chat provider for `slack:` addresses.
pub const SLACK_APP: &str = "slack_app";
/// The [`Route::app`] of the chat provider for all other addresses.
pub const OTHER_CHAT_APPS: &str = "chat";

impl DeviceScope<'_> {
    /// Lets a chat address, or its mask, select a provider as a device's app does.
    #[must_use]
    pub fn with_address(self, channel: ChannelKind, address: &str) -> Self {
        let app = if address.starts_with(crate::slack::ADDRESS_PREFIX) { SLACK_APP } else { OTHER_CHAT_APPS };
        if channel == ChannelKind::Chat { Self { app: Some(app), ..self } } else { self }
    }
}

/// The properties of a notification that select its route.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RouteSubject<'a> {
    pub class: &'a str,
    pub tenant: &'a str,
    /// The id of the brand that the notification was accepted with.
    pub brand: Option<&'a str>,
}

impl<'a> RouteSubject<'a> {
    #[must_use]
    pub fn from_notification(notification: &'a Notification) -> Self {
        Self { class: &notification.class, tenant: &notification.tenant, brand: notification.brand.as_deref() }
    }
}

/// Providers that replace a channel's default ones for some messages. An empty selector matches every message.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RouteRule {
    pub classes: Vec<String>,
    pub tenants: Vec<String>,
    pub brands: Vec<String>,
    pub providers: Vec<Route>,
}

impl RouteRule {
    #[must_use]
    pub fn matches(&self, subject: RouteSubject<'_>) -> bool {
        let selector_matches = |names: &[String], value: Option<&str>| {
            names.is_empty() || names.iter().any(|name| Some(name.as_str()) == value)
        };
        selector_matches(&self.classes, Some(subject.class))
            && selector_matches(&self.tenants, Some(subject.tenant))
            && selector_matches(&self.brands, subject.brand)
    }

    /// Whether some message of `class` matches this rule and none of `earlier_rules`.
    #[must_use]
    pub fn is_reachable_for(&self, class: &str, earlier_rules: &[Self]) -> bool {
        // An empty list matches any name, so test it with `None`: a tenant or brand that no rule names.
        fn names_to_test(names: &[String]) -> impl Iterator<Item = Option<&str>> {
            names.iter().map(|name| Some(name.as_str())).chain(names.is_empty().then_some(None))
        }
        names_to_test(&self.tenants).any(|tenant| {
            names_to_test(&self.brands).any(|brand| {
                let subject = RouteSubject { class, tenant: tenant.unwrap_or_default(), brand };
                self.matches(subject) && !earlier_rules.iter().any(|rule| rule.matches(subject))
            })
        })
    }
}

impl Policy {
    /// Returns the providers of the first rule that matches, or else the channel's default ones.
    #[must_use]
    pub fn route_providers(&self, channel: ChannelKind, subject: RouteSubject<'_>) -> &[Route] {
        let rule = self.route_rules.get(&channel).and_then(|rules| rules.iter().find(|rule| rule.matches(subject)));
        rule.map(|rule| &rule.providers).or_else(|| self.routes.get(&channel)).map_or(&[][..], Vec::as_slice)
    }

    /// Returns this policy with `route` as the only one of `channel`.
    #[must_use]
    pub fn with_only_route(mut self, channel: ChannelKind, route: Route) -> Self {
        self.route_rules.remove(&channel);
        self.routes.insert(channel, vec![route]);
        self
    }

    /// Returns the providers of all of a channel's routes. A provider appears once for each route that lists it.
    pub fn channel_providers(&self, channel: ChannelKind) -> impl Iterator<Item = &Route> {
        self.provider_lists(channel).flatten()
    }

    fn provider_lists(&self, channel: ChannelKind) -> impl Iterator<Item = &Vec<Route>> {
        let rules = self.route_rules.get(&channel).into_iter().flatten();
        self.routes.get(&channel).into_iter().chain(rules.map(|rule| &rule.providers))
    }

    pub(super) fn provider_lists_mut(&mut self) -> impl Iterator<Item = &mut Vec<Route>> {
        let rules = self.route_rules.values_mut().flatten();
        self.routes.values_mut().chain(rules.map(|rule| &mut rule.providers))
    }

    /// Adds `backup` to every route of `provider`, unless it is no longer one of that provider's backups.
    pub(super) fn add_backup(&mut self, provider: &str, backup: &str) {
        if !self.backups.get(provider).is_some_and(|backups| backups.iter().any(|name| name == backup)) {
            return;
        }
        for routes in self.provider_lists_mut() {
            if includes_provider(routes, provider) && !includes_provider(routes, backup) {
                routes.push(Route::unrestricted(backup));
            }
        }
    }

    /// Returns the providers between which this message can fail over, including `provider`. Empty if there is no other
    /// provider.
    #[must_use]
    pub fn peers(&self, channel: ChannelKind, provider: &str, subject: RouteSubject<'_>) -> &[Route] {
        let routes = if channel.fails_over() { self.route_providers(channel, subject) } else { &[] };
        if routes.len() > 1 && includes_provider(routes, provider) { routes } else { &[] }
    }

    /// Returns the other providers to which at least some of `provider`'s messages can fail over. A provider may appear
    /// several times.
    pub fn peers_in_any_route<'a>(&'a self, provider: &str) -> impl Iterator<Item = &'a Route> {
        let provider_lists =
            ChannelKind::matching(ChannelKind::fails_over).flat_map(move |channel| self.provider_lists(channel));
        let peers = provider_lists.filter(move |routes| includes_provider(routes, provider)).flatten();
        peers.filter(move |peer| peer.provider != provider)
    }

    /// Returns the provider for a new delivery: the outbox if the environment may not send to the address or the
    /// channel falls back to it, and [`UNSERVED_PROVIDER`] if no provider serves the channel or the device.
    #[must_use]
    pub fn select_provider(
        &self,
        channel: ChannelKind,
        environment: &str,
        (address, device): (&str, DeviceScope<'_>),
        subject: RouteSubject<'_>,
        notification: NotificationId,
    ) -> &str {
        if self.uses_outbox(channel, environment, address) {
            return OUTBOX_PROVIDER;
        }
        self.provider_in_route(channel, device.with_address(channel, address), subject, notification)
            .unwrap_or(UNSERVED_PROVIDER)
    }

    /// The outbox is deliberate outside `live`, under a rule for `live`, in a route, and while no provider is real.
    #[must_use]
    pub fn outbox_use(&self, channel: ChannelKind, environment: &str) -> OutboxUse {
        let is_fallback = environment == "live"
            && !self.environments.contains_key(environment)
            && self.channel_providers(channel).all(|route| route.provider != OUTBOX_PROVIDER)
            && self.has_real_provider();
        if is_fallback { OutboxUse::Fallback } else { OutboxUse::Chosen }
    }

    /// Like [`Self::outbox_use`], for all channels.
    #[must_use]
    pub fn fallback_channels(&self, environment: &str) -> FallbackChannels {
        let is_fallback = |channel| self.outbox_use(channel, environment) == OutboxUse::Fallback;
        FallbackChannels(ChannelKind::matching(is_fallback).collect())
    }

    /// Chooses a provider of the message's route: by weight for email and SMS, and otherwise by device.
    #[must_use]
    pub fn provider_in_route(
        &self,
        channel: ChannelKind,
        device: DeviceScope<'_>,
        subject: RouteSubject<'_>,
        notification: NotificationId,
    ) -> Option<&str> {
        if !channel.fails_over() {
            return self.reroute(channel, device);
        }
        let routes = self.route_providers(channel, subject).iter();
        failover::choose_weighted(routes.map(|route| (route.provider.as_str(), route.weight)), notification)
    }

    /// Whether a message may suit only some of `routes`, because of its content or its country.
    #[must_use]
    pub fn differ_in_capability(&self, channel: ChannelKind, routes: &[Route]) -> bool {
        let countries =
            |route: &Route| self.providers.get(&route.provider).map(|provider| provider.adapter.countries());
        channel.uses_phone()
            && routes.windows(2).any(|pair| channel.routes_by_content() || countries(&pair[0]) != countries(&pair[1]))
    }

    /// Returns those of `routes` whose provider can send the message.
    #[must_use]
    pub fn capable_routes(&self, routes: &[Route], message: &RenderedContent, address: &Address) -> Vec<Route> {
        let is_capable = |route: &&Route| {
            let provider = self.providers.get(&route.provider);
            provider.is_some_and(|provider| {
                provider.adapter.allows_country(address)
                    && provider.adapter.unsupported_content(message, address).is_none()
            })
        };
        routes.iter().filter(is_capable).cloned().collect()
    }

    /// Whether a waiting delivery must change provider because its route no longer lists the current one. A delivery
    /// keeps its provider after a call that may have arrived, because only that provider can look up or deduplicate the
    /// call. A delivery also keeps the outbox provider, which its environment's rule may have selected.
    #[must_use]
    pub fn is_off_route(&self, delivery: &Delivery, subject: RouteSubject<'_>) -> bool {
        self.provider_lists(delivery.channel).next().is_some()
            && !includes_provider(self.route_providers(delivery.channel, subject), &delivery.lane.provider)
            && delivery.lane.provider != OUTBOX_PROVIDER
            && !delivery.this_send_may_have_arrived()
            && !delivery.is_reported_accepted()
            && delivery.pending_digest().is_none()
    }
}

/// Returns the provider that takes the place of `provider`, if that is not one of the `capable` ones.
#[must_use]
pub fn capable_substitute<'a>(capable: &'a [Route], provider: &str, notification: NotificationId) -> Option<&'a str> {
    if provider == OUTBOX_PROVIDER || includes_provider(capable, provider) {
        return None;
    }
    failover::choose_weighted(capable.iter().map(|route| (route.provider.as_str(), route.weight)), notification)
}

fn includes_provider(routes: &[Route], provider: &str) -> bool {
    routes.iter().any(|route| route.provider == provider)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::policy::overrides::{ProviderOverride, ProviderOverrides};

    const EMAIL: ChannelKind = ChannelKind::Email;

    fn rule(classes: &str, tenants: &str, brands: &str, providers: &str) -> RouteRule {
        let names = |text: &str| text.split_whitespace().map(str::to_owned).collect::<Vec<_>>();
        let providers = providers.split_whitespace().map(Route::unrestricted).collect();
        RouteRule { classes: names(classes), tenants: names(tenants), brands: names(brands), providers }
    }

    fn policy() -> Policy {
        let rules = vec![
            rule("marketing", "acme", "", "acme-bulk"),
            rule("marketing digest", "", "", "bulk standby"),
            rule("", "", "toys", "main standby"),
        ];
        let routes = [(EMAIL, vec![Route::unrestricted("main")])].into();
        Policy { routes, route_rules: [(EMAIL, rules)].into(), ..Policy::default() }
    }

    fn provider_names<'a>(routes: impl IntoIterator<Item = &'a Route>) -> Vec<&'a str> {
        routes.into_iter().map(|route| route.provider.as_str()).collect()
    }

    #[test]
    fn first_matching_rule_selects_the_provider_except_in_the_test_environment() {
        let (policy, id) = (policy(), NotificationId::from_idempotency_key("t", "live", "n", "k"));
        for (environment, class, tenant, brand, expected) in [
            ("live", "marketing", "acme", Some("toys"), "acme-bulk"),
            ("live", "marketing", "other", Some("toys"), "bulk"),
            ("live", "digest", "acme", None, "bulk"),
            ("live", "code", "acme", None, "main"),
            ("test", "marketing", "acme", None, OUTBOX_PROVIDER),
        ] {
            let (subject, to) = (RouteSubject { class, tenant, brand }, ("a@example.com", DeviceScope::default()));
            assert_eq!(policy.select_provider(EMAIL, environment, to, subject, id), expected, "{subject:?}");
        }
    }

    #[test]
    fn a_message_fails_over_only_within_its_route() {
        let policy = policy();
        let subject = |brand| RouteSubject { class: "code", tenant: "acme", brand };
        assert_eq!(provider_names(policy.peers(EMAIL, "main", subject(Some("toys")))), ["main", "standby"]);
        assert!(policy.peers(EMAIL, "main", subject(None)).is_empty());
        assert!(policy.peers(EMAIL, "bulk", subject(Some("toys"))).is_empty());
        assert_eq!(provider_names(policy.peers_in_any_route("standby")), ["bulk", "main"]);
    }

    #[test]
    fn a_diversion_applies_in_every_route() {
        let diverted = ProviderOverride { diverted: true, ..ProviderOverride::default() };
        let policy = ProviderOverrides([("standby".to_owned(), diverted)].into()).apply_to(policy());
        assert_eq!(
            provider_names(policy.channel_providers(EMAIL).filter(|route| route.diverted)),
            ["standby", "standby"]
        );
    }

    #[test]
    fn a_backup_joins_only_the_routes_of_the_diverted_provider() {
        let policy = Policy { backups: [("bulk".to_owned(), vec!["spare".to_owned()])].into(), ..policy() };
        let divert_to = |backup: &str| {
            let diverted = ProviderOverride { diverted: true, backup: Some(backup.into()), ..Default::default() };
            ProviderOverrides([("bulk".to_owned(), diverted)].into()).apply_to(policy.clone())
        };
        assert_eq!(provider_names(divert_to("spare").peers_in_any_route("spare")), ["bulk", "standby"]);
        assert_eq!(divert_to("removed").route_rules, divert_to("main").route_rules);
        assert!(divert_to("removed").peers_in_any_route("removed").next().is_none());
    }

    #[test]
    fn a_rule_is_unreachable_if_the_earlier_ones_together_cover_it() {
        let earlier_rules = [rule("code", "a", "", ""), rule("", "b", "", ""), rule("", "", "toys", "")];
        for (later_rule, expected) in [
            (rule("code", "a b", "", ""), false),
            (rule("code", "a b c", "", ""), true),
            (rule("code", "", "toys", ""), false),
            (rule("code", "", "", ""), true),
            (rule("digest", "", "", ""), false),
        ] {
            assert_eq!(later_rule.is_reachable_for("code", &earlier_rules), expected, "{later_rule:?}");
        }
    }
}
