//! Parses a destination, and refuses an address that could never be called.

use belfry_core::brand::DEFAULT_BRAND;
use belfry_core::destination::Destination;
use belfry_core::message::Address;
use belfry_core::platform::Platform;
use belfry_core::policy::DeviceScope;
use belfry_core::ports::deliveries::Owner;
use belfry_core::slack::{ADDRESS_PREFIX, SlackAddress};
use belfry_domain::ChannelKind;
use belfry_domain::endpoint::ENDPOINT_PREFIX;
use belfry_request::address;
use belfry_request::address::parse_endpoint_name;
use belfry_request::fields::Problems;
use belfry_request::object::request;

const UNSIGNED: &str = "the webhook provider has no `keys_file` to sign with; use a registered `endpoint`";

request! {
    /// Where a recipient gets chat messages or webhooks: exactly one of `chat`, `webhook`, `endpoint` and `slack`.
    pub struct NewDestination {
        /// Limits it to this brand's messages. Without a brand, it gets those of every brand.
        pub brand: Option<String> = brand_id(),
        /// The URL of an incoming webhook of Slack, Teams or Discord, or `telegram:` followed by a chat.
        pub chat: Option<Address> = text(2048).parse(parse_chat),
        /// A URL. Its webhooks are signed with the provider's `keys_file`.
        pub webhook: Option<Address> = text(2048).parse(address::parse_webhook_url),
        /// The ID of a registered endpoint.
        pub endpoint: Option<String> = identifier(parse_endpoint_name),
        pub slack: Option<Address> = nested().then(SlackTarget::validate),
    }

    /// A conversation in the brand's Slack workspace: exactly one of `channel`, `user` and `email`.
    pub struct SlackTarget {
        /// A channel's ID, not its name.
        pub channel: Option<String> = text(64).example("C0123456789"),
        /// A member's ID, for direct messages.
        pub user: Option<String> = text(64),
        /// A member's email address, for direct messages.
        pub email: Option<Address> = string(address::parse_email),
    }
}

/// Returns the field of [`SlackTarget`] that a chat address stands for, and its value.
#[must_use]
pub fn slack_target(address: &Address) -> Option<(&'static str, &str)> {
    let field = match SlackAddress::parse(&address.0)? {
        SlackAddress::Channel(_) => "channel",
        SlackAddress::User(_) => "user",
        SlackAddress::Email(_) => "email",
    };
    Some((field, address.0.strip_prefix(ADDRESS_PREFIX)?))
}

fn parse_chat(text: &str) -> Result<Address, &'static str> {
    address::check_unmasked(text)?;
    match text.split_once(':') {
        Some(("http" | "https", _)) => address::parse_webhook_url(text),
        Some(("telegram", chat)) if !chat.is_empty() => Ok(Address(text.to_owned())),
        _ if SlackAddress::parse(text).is_some() => Ok(Address(text.to_owned())),
        _ => Err("must be an incoming webhook's URL, or telegram: or slack: followed by an ID"),
    }
}

/// Returns the only field that is set, with its name.
fn exactly_one<T, const N: usize>(
    fields: [(&'static str, Option<T>); N],
    problems: &mut Problems,
) -> Option<(&'static str, T)> {
    let names = fields.each_ref().map(|(name, _)| *name).join(", ");
    let mut values = fields.into_iter().filter_map(|(name, value)| Some((name, value?)));
    let only = values.next().filter(|_| values.next().is_none());
    if only.is_none() && problems.is_empty() {
        problems.add("", format!("must have exactly one of {names}"));
    }
    only
}

impl SlackTarget {
    fn validate(self, problems: &mut Problems) -> Option<Address> {
        let fields = [("channel", self.channel), ("user", self.user), ("email", self.email.map(|email| email.0))];
        let (field, value) = exactly_one(fields, problems)?;
        let address = Address(format!("{ADDRESS_PREFIX}{value}"));
        if slack_target(&address).is_none_or(|(parsed_field, _)| parsed_field != field) {
            let example = match field {
                "channel" => "an ID such as C0123456789, not a name",
                "user" => "an ID such as U0123456789, not a name",
                _ => "an address such as ann@example.com",
            };
            problems.add(format!("/{field}"), format!("must be {example}"));
        }
        Some(address)
    }
}

impl NewDestination {
    pub fn validate(self, platform: &Platform, owner: &Owner, problems: &mut Problems) -> Option<Destination> {
        let endpoint = self.endpoint.map(|name| Address(format!("{ENDPOINT_PREFIX}{name}")));
        let fields = [("chat", self.chat), ("webhook", self.webhook), ("endpoint", endpoint), ("slack", self.slack)];
        let (field, target) = exactly_one(fields, problems)?;
        let channel = if matches!(field, "chat" | "slack") { ChannelKind::Chat } else { ChannelKind::Webhook };
        let policy = (platform.policy)();
        if field != "endpoint"
            && let Ok(name) = policy.route(
                channel,
                &owner.environment,
                &target.0,
                DeviceScope::default().with_address(channel, &target.0),
            )
            && let Some(provider) = policy.providers.get(name)
            && let Some(reason) = provider
                .adapter
                .block_reason(&target)
                .or(provider.adapter.needs_registered_endpoint().then_some(UNSIGNED))
        {
            problems.add(format!("/{field}"), format!("cannot be called: {reason}"));
        }
        if self.brand.as_deref() == Some(DEFAULT_BRAND) {
            problems.add("/brand", "cannot be the default brand; omit it to get the messages of every brand");
        }
        Some(Destination {
            brand: self.brand,
            brand_generation: None,
            previous_hashes: Vec::new(),
            first_hash: None,
            added_at: None,
            channel,
            hash: address::hash(&platform.secret, channel, &target.0),
            mask: address::mask(channel, &target),
            address: target,
        })
    }
}
