//! Recipient preferences, per category (a class) and channel.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::class::Class;
use crate::lane::ChannelKind;
use crate::subject::CallSubject;

/// On/off settings per channel, such as `{"all": false, "email": true}`. Unset channels fall back to less specific
/// settings.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ChannelToggles {
    /// Applies to every channel that is not listed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub all: Option<bool>,
    #[serde(flatten)]
    pub channels: BTreeMap<ChannelKind, bool>,
}

/// One recipient's preferences.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Preferences {
    /// Applies to all categories.
    #[serde(default, skip_serializing_if = "is_unset")]
    pub every: ChannelToggles,
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub categories: BTreeMap<String, ChannelToggles>,
}

fn is_unset(toggles: &ChannelToggles) -> bool {
    *toggles == ChannelToggles::default()
}

impl ChannelToggles {
    #[must_use]
    pub fn is_enabled(&self, channel: ChannelKind) -> bool {
        self.setting(channel).or(self.all).unwrap_or(true)
    }

    /// Returns the channel's own setting. Without its own setting, Expo is off if APNs or FCM is off, and otherwise on
    /// if either is on.
    fn setting(&self, channel: ChannelKind) -> Option<bool> {
        let own_setting = |channel| self.channels.get(&channel).copied();
        match own_setting(channel) {
            None if channel == ChannelKind::Expo => {
                [ChannelKind::Apns, ChannelKind::Fcm].into_iter().filter_map(own_setting).min()
            }
            setting => setting,
        }
    }

    /// Turns a group of channels on or off. If the group includes Expo, its own setting is removed, so that it follows
    /// APNs and FCM.
    pub fn set(&mut self, group: impl IntoIterator<Item = ChannelKind>, is_enabled: bool) {
        for channel in group {
            if channel == ChannelKind::Expo {
                self.channels.remove(&channel);
            } else {
                self.channels.insert(channel, is_enabled);
            }
        }
    }

    /// Applies every setting in `changes`. If they cover the whole push group, Expo follows that group, as in
    /// [`Self::set`].
    fn merge(&mut self, changes: &Self) {
        if ChannelKind::DIRECT_PUSH.iter().all(|channel| changes.channels.contains_key(channel)) {
            self.channels.remove(&ChannelKind::Expo);
        }
        self.all = changes.all.or(self.all);
        self.channels.extend(&changes.channels);
    }

    /// Whether any channel is explicitly turned off.
    #[must_use]
    pub fn disables_any(&self) -> bool {
        self.all == Some(false) || self.channels.values().any(|enabled| !enabled)
    }
}

impl Preferences {
    /// Returns these preferences with every setting in `changes` applied. Other settings are unchanged.
    #[must_use]
    pub fn merged(mut self, changes: &Self) -> Self {
        self.every.merge(&changes.every);
        for (category, toggles) in &changes.categories {
            self.categories.entry(category.clone()).or_default().merge(toggles);
        }
        self
    }

    /// Whether the preferences allow the message. Required classes are always allowed.
    #[must_use]
    pub fn allows(&self, subject: &CallSubject, defaults: &ChannelToggles) -> bool {
        subject.is_required || self.wants(subject.class, subject.channel, defaults)
    }

    /// Whether the recipient wants this category on this channel. The most specific setting wins: category and channel,
    /// then the category alone or the channel alone, then the global setting, then the class's `defaults`. If the
    /// category setting and the channel setting disagree, the result is off.
    #[must_use]
    pub fn wants(&self, category: &str, channel: ChannelKind, defaults: &ChannelToggles) -> bool {
        let category = self.categories.get(category);
        let by_category_and_channel = category.and_then(|toggles| toggles.setting(channel));
        let by_category = category.and_then(|toggles| toggles.all);
        let by_channel = self.every.setting(channel);
        let by_category_or_channel = match (by_category, by_channel) {
            (Some(category_on), Some(channel_on)) => Some(category_on && channel_on),
            (category_on, channel_on) => category_on.or(channel_on),
        };
        by_category_and_channel
            .or(by_category_or_channel)
            .or(self.every.all)
            .unwrap_or_else(|| defaults.is_enabled(channel))
    }

    /// Returns the required categories that these preferences try to turn off. Such preferences must be rejected, so
    /// that nobody believes the category is off. Settings for all categories do not count.
    #[must_use]
    pub fn disabled_required_categories<'a>(&self, classes: impl IntoIterator<Item = &'a Class>) -> Vec<&'a str> {
        let is_disabled = |class: &&Class| {
            class.required && self.categories.get(&class.name).is_some_and(ChannelToggles::disables_any)
        };
        classes.into_iter().filter(is_disabled).map(|class| class.name.as_str()).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn expo_follows_apns_and_fcm_unless_it_has_its_own_setting() {
        use ChannelKind::{Apns, Expo, Fcm, WebPush};
        for (settings, expected) in [
            (&[(Apns, false), (Fcm, false), (WebPush, false)][..], false),
            (&[(Apns, true), (Fcm, false)], false),
            (&[(WebPush, false)], true),
            (&[(Apns, false), (Expo, true)], true),
            (&[(Expo, false)], false),
        ] {
            let every = ChannelToggles { all: None, channels: settings.iter().copied().collect() };
            let preferences = Preferences { every, ..Preferences::default() };
            assert_eq!(preferences.wants("news", Expo, &ChannelToggles::default()), expected, "{settings:?}");
        }
    }
}
