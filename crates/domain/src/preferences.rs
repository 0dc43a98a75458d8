//! Recipient preferences, per workspace, category and channel. [`crate::precedence`] says which of them applies.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use crate::channel::ChannelKind;
use crate::class_refusal::ClassUndo;
use crate::frequency::Frequency;
use crate::quiet_hours::OwnQuietHours;
use crate::stored_settings::StoredSettings;
use crate::time::UnixMs;

/// Number of consents kept per recipient.
const MAX_CONSENTS: usize = 50;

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

/// One level of settings: a recipient's general ones, theirs in one workspace, or a workspace's defaults.
///
/// A setting for a class covers its categories. A row-only setting comes before all others, and covers only the
/// messages of its own name, which are one row on a screen.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "StoredSettings", into = "StoredSettings")]
pub struct Settings {
    /// Applies to all categories.
    pub every: ChannelToggles,
    /// By category or class.
    pub categories: BTreeMap<String, ChannelToggles>,
    /// By category or class.
    pub row_only: BTreeMap<String, RowOnly>,
    /// What turning a class on again restores, by class. It never decides what is sent.
    pub undo: BTreeMap<String, ClassUndo>,
    /// By category or class.
    pub frequency: BTreeMap<String, Frequency>,
    pub quiet_hours: Option<OwnQuietHours>,
}

/// The row-only settings of a category, or of a class's messages without a category.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RowOnly {
    pub switches: ChannelToggles,
    /// The categories that the class had when a switch was turned off. Those created later inherit the opt-out, because
    /// the recipient saw no row for them.
    pub unaffected: Option<BTreeSet<String>>,
}

impl AsMut<ChannelToggles> for RowOnly {
    fn as_mut(&mut self) -> &mut ChannelToggles {
        &mut self.switches
    }
}

impl AsMut<Self> for ChannelToggles {
    fn as_mut(&mut self) -> &mut Self {
        self
    }
}

/// One recipient's preferences.
///
/// The stored form stays compatible with that of version 0.4, so that no record needs migrating.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Preferences {
    #[serde(flatten)]
    pub general: Settings,
    /// By brand id.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub workspaces: BTreeMap<String, Settings>,
    /// Oldest first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub consents: Vec<ConsentRecord>,
}

/// Evidence that an unsubscribe was undone.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ConsentRecord {
    pub at: UnixMs,
    pub by: String,
    /// `*` stands for all categories.
    pub category: String,
    pub channel: ChannelKind,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub brand: Option<String>,
}

pub(crate) fn is_unset(toggles: &ChannelToggles) -> bool {
    *toggles == ChannelToggles::default()
}

/// Applies `remove` to the settings of `name`, and drops its entry if none are left.
pub fn remove_from<T: AsMut<ChannelToggles>>(
    by_name: &mut BTreeMap<String, T>,
    name: &str,
    remove: impl FnOnce(&mut ChannelToggles),
) {
    let Some(toggles) = by_name.get_mut(name).map(T::as_mut) else { return };
    remove(toggles);
    if is_unset(toggles) {
        by_name.remove(name);
    }
}

impl ChannelToggles {
    /// Returns the channel's setting, or else the one for all channels.
    #[must_use]
    pub fn get(&self, channel: ChannelKind) -> Option<bool> {
        self.setting(channel).or(self.all)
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
    pub fn merge(&mut self, changes: &Self) {
        if ChannelKind::DIRECT_PUSH.iter().all(|channel| changes.channels.contains_key(channel)) {
            self.channels.remove(&ChannelKind::Expo);
        }
        self.all = changes.all.or(self.all);
        self.channels.extend(&changes.channels);
    }

    fn remove(&mut self, channels: &[ChannelKind]) {
        self.channels.retain(|channel, _| !channels.contains(channel));
    }

    /// Removes the settings that are on, and returns whether any are left.
    pub fn retain_opt_outs(&mut self) -> bool {
        self.channels.retain(|_, is_on| !*is_on);
        self.all = self.all.filter(|is_on| !is_on);
        self.disables_any()
    }

    /// Whether any channel is explicitly turned off.
    #[must_use]
    pub fn disables_any(&self) -> bool {
        self.all == Some(false) || self.channels.values().any(|enabled| !enabled)
    }
}

impl Settings {
    #[must_use]
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    /// Returns `categories` with the row-only settings applied, as the API shows them.
    #[must_use]
    pub fn merged_categories(&self) -> BTreeMap<String, ChannelToggles> {
        let mut categories = self.categories.clone();
        for (name, row) in &self.row_only {
            categories.entry(name.clone()).or_default().merge(&row.switches);
        }
        categories
    }

    /// Returns the settings in `categories` that [`Self::merged_categories`] hides behind row-only ones.
    #[must_use]
    pub fn hidden_by_row_only(&self, name: &str) -> BTreeMap<ChannelKind, bool> {
        let (Some(plain), Some(row)) = (self.categories.get(name), self.row_only.get(name)) else {
            return BTreeMap::new();
        };
        let mut merged = plain.clone();
        merged.merge(&row.switches);
        let mut hidden = plain.channels.clone();
        hidden
            .retain(|channel, _| row.switches.channels.contains_key(channel) || !merged.channels.contains_key(channel));
        hidden
    }

    /// Removes the row-only settings of these channels.
    pub fn remove_row_only(&mut self, name: &str, channels: &[ChannelKind]) {
        remove_from(&mut self.row_only, name, |toggles| toggles.remove(channels));
    }

    /// Removes the settings of these channels from `categories`.
    pub fn remove_settings(&mut self, name: &str, channels: &[ChannelKind]) {
        remove_from(&mut self.categories, name, |toggles| toggles.remove(channels));
    }

    fn into_opt_outs(mut self) -> Self {
        self.every.retain_opt_outs();
        self.categories.retain(|_, toggles| toggles.retain_opt_outs());
        self.row_only.retain(|_, row| row.switches.retain_opt_outs());
        Self { frequency: BTreeMap::new(), quiet_hours: None, undo: BTreeMap::new(), ..self }
    }

    /// Whether a row-only opt-out of the class turns off a category that was created after it.
    pub(crate) fn inherits_opt_out(&self, class: &str, category: &str, channel: ChannelKind) -> bool {
        self.row_only.get(class).is_some_and(|row| {
            row.switches.get(channel) == Some(false)
                && row.unaffected.as_ref().is_none_or(|names| !names.contains(category))
        })
    }

    /// Removes the notes on opt-outs that are gone.
    fn prune(&mut self) {
        for row in self.row_only.values_mut().filter(|row| !row.switches.disables_any()) {
            row.unaffected = None;
        }
        self.undo.retain(|class, _| self.categories.get(class).is_some_and(|toggles| toggles.all == Some(false)));
    }

    /// Returns the setting for a category or class. If its `all` and the channel's setting in `every` disagree, the
    /// result is off.
    pub(crate) fn switch(&self, name: &str, channel: ChannelKind) -> Option<bool> {
        let toggles = self.categories.get(name)?;
        toggles.setting(channel).or_else(|| Some(toggles.all? && self.every.setting(channel) != Some(false)))
    }
}

impl Preferences {
    /// Returns the settings in a workspace, or the general ones.
    #[must_use]
    pub fn level(&self, workspace: Option<&str>) -> Option<&Settings> {
        workspace.map_or(Some(&self.general), |id| self.workspaces.get(id))
    }

    /// Changes the settings in a workspace, or the general ones.
    pub fn edit(&mut self, workspace: Option<&str>, change: impl FnOnce(&mut Settings)) {
        let settings = match workspace {
            Some(id) => self.workspaces.entry(id.to_owned()).or_default(),
            None => &mut self.general,
        };
        change(settings);
        settings.prune();
        self.workspaces.retain(|_, settings| !settings.is_empty());
    }

    /// Keeps only the settings that are off.
    #[must_use]
    pub fn into_opt_outs(self) -> Self {
        let workspaces = self.workspaces.into_iter().map(|(id, settings)| (id, settings.into_opt_outs()));
        Self {
            general: self.general.into_opt_outs(),
            workspaces: workspaces.filter(|(_, settings)| !settings.is_empty()).collect(),
            consents: Vec::new(),
        }
    }

    #[must_use]
    pub fn has_opt_outs(&self) -> bool {
        self.clone().into_opt_outs() != Self::default()
    }

    pub fn record_consent(&mut self, consent: ConsentRecord) {
        self.consents.push(consent);
        self.consents.drain(..self.consents.len().saturating_sub(MAX_CONSENTS));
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
            assert_eq!(every.get(Expo).unwrap_or(true), expected, "{settings:?}");
        }
    }
}
