//! The requests that set a recipient's preferences, and that create a link to their page.

use std::collections::BTreeMap;
use std::time::Duration;

use belfry_core::policy::Policy;
use belfry_domain::preferences::{ChannelToggles, Preferences};
use belfry_domain::{ChannelKind, UnixMs};
use serde::{Deserialize, Serialize};
use utoipa::openapi::{ObjectBuilder, Type};

use crate::request::fields::Problems;
use crate::request::json::{Node, RawJson, child_pointer};
use crate::request::object::{RequestObject as _, members, request};
use crate::request::schema::{Components, Kind, SchemaOrRef, reference};

/// Maximum lifetime of a link to a recipient's preferences page.
const MAX_LINK_TTL: Duration = Duration::from_secs(180 * 24 * 3600);

request! {
    /// A recipient's preferences.
    pub struct PreferencesRequest<'a> as Preferences {
        /// Settings for all categories. A setting for a specific category and channel takes precedence. If a category's own
        /// `all` and the channel's setting here disagree, the channel is off.
        pub every: Option<Switches> = nested::<Switches>(),
        /// Settings by class. Classes that are `required` cannot be turned off.
        pub categories: Option<RawJson<'a>> = raw_object().doc_kind(Kind::Custom(categories_schema)),
    }

    /// On/off settings by channel. A more specific setting takes precedence, and an omitted one falls back to a more
    /// general one.
    #[derive(Debug, Default, Serialize, Deserialize)]
    pub struct Switches {
        /// Applies to every channel that is not set individually.
        #[serde(skip_serializing_if = "Option::is_none")]
        pub all: Option<bool> = boolean(),
        /// Sets `apns`, `fcm` and `web_push`. Responses show those three fields instead.
        #[serde(skip_serializing_if = "Option::is_none")]
        pub push: Option<bool> = boolean(),
        #[serde(skip_serializing_if = "Option::is_none")]
        pub email: Option<bool> = boolean(),
        #[serde(skip_serializing_if = "Option::is_none")]
        pub apns: Option<bool> = boolean(),
        #[serde(skip_serializing_if = "Option::is_none")]
        pub fcm: Option<bool> = boolean(),
        #[serde(skip_serializing_if = "Option::is_none")]
        pub web_push: Option<bool> = boolean(),
        /// If unset, Expo follows `apns` and `fcm`: it is off if either of them is.
        #[serde(skip_serializing_if = "Option::is_none")]
        pub expo: Option<bool> = boolean(),
        #[serde(skip_serializing_if = "Option::is_none")]
        pub sms: Option<bool> = boolean(),
        #[serde(skip_serializing_if = "Option::is_none")]
        pub webhook: Option<bool> = boolean(),
        #[serde(skip_serializing_if = "Option::is_none")]
        pub chat: Option<bool> = boolean(),
        #[serde(skip_serializing_if = "Option::is_none")]
        pub inbox: Option<bool> = boolean(),
    }

    /// Options for a new preferences link.
    pub struct NewPreferencesLink {
        /// The page's language, as a language tag. Defaults to the browser's preferred language.
        pub locale: Option<String> = language_tag().example("de-AT"),
        /// When the link expires: at most 180 days from now. Defaults to one day from now.
        pub until: Option<UnixMs> = timestamp(),
        /// The id of the brand that the page shows. Defaults to the brand named `default`, if there is one.
        pub brand: Option<String> = brand_id(),
    }
}

fn categories_schema(components: &mut Components) -> SchemaOrRef {
    let name = ObjectBuilder::new().schema_type(Type::String);
    ObjectBuilder::new()
        .additional_properties(Some(reference::<Switches>(components)))
        .property_names(Some(name))
        .into()
}

impl PreferencesRequest<'_> {
    pub(super) fn validate(self, policy: &Policy, problems: &mut Problems) -> Preferences {
        let every = self.every.unwrap_or_default().into_toggles();
        let mut preferences = Preferences { every, categories: BTreeMap::new() };
        problems.within("categories", |problems| {
            for (name, node) in self.categories.map(Node::from).iter().flat_map(members) {
                if !policy.classes.contains_key(name) {
                    let class_names: Vec<_> = policy.classes.keys().map(String::as_str).collect();
                    let detail = format!("is not a configured class; must be one of {}", class_names.join(", "));
                    problems.add(child_pointer("", name), detail);
                } else if let Some(switches) = problems.within(name, |problems| Switches::read_object(node, problems)) {
                    preferences.categories.insert(name.to_owned(), switches.into_toggles());
                }
            }
            for name in preferences.disabled_required_categories(policy.classes.values()) {
                let detail = "is a required class and cannot be turned off; omit it or set it to true";
                problems.add(child_pointer("", name), detail);
            }
        });
        preferences
    }
}

impl Switches {
    #[must_use]
    pub fn new(all: Option<bool>, channels: &BTreeMap<ChannelKind, bool>) -> Self {
        let mut switches = Self { all, ..Self::default() };
        for (channel, is_enabled) in channels {
            *switches.channel_mut(*channel) = Some(*is_enabled);
        }
        switches
    }

    fn into_toggles(mut self) -> ChannelToggles {
        let mut toggles = ChannelToggles { all: self.all, ..ChannelToggles::default() };
        // `push` comes first, so that a setting for one device kind overrides it.
        if let Some(is_enabled) = self.push {
            toggles.set(ChannelKind::PUSH, is_enabled);
        }
        for &channel in ChannelKind::ALL {
            toggles.channels.extend(self.channel_mut(channel).map(|is_enabled| (channel, is_enabled)));
        }
        toggles
    }

    const fn channel_mut(&mut self, channel: ChannelKind) -> &mut Option<bool> {
        match channel {
            ChannelKind::Email => &mut self.email,
            ChannelKind::Apns => &mut self.apns,
            ChannelKind::Fcm => &mut self.fcm,
            ChannelKind::WebPush => &mut self.web_push,
            ChannelKind::Expo => &mut self.expo,
            ChannelKind::Sms => &mut self.sms,
            ChannelKind::Webhook => &mut self.webhook,
            ChannelKind::Chat => &mut self.chat,
            ChannelKind::Inbox => &mut self.inbox,
        }
    }
}

impl NewPreferencesLink {
    pub fn validate(self, now: UnixMs, problems: &mut Problems) -> Option<Self> {
        if self.until.is_some_and(|until| until <= now || until > now.plus(MAX_LINK_TTL)) {
            problems.add("/until", "must be between now and 180 days from now");
        }
        Some(self)
    }
}
