//! Stores a switch of a preference screen, so that it changes its own row and no other.

use std::collections::BTreeSet;

use belfry_core::category::Categories;
use belfry_domain::ChannelKind;
use belfry_domain::precedence::{Level, MessageKind, Precedence};
use belfry_domain::preferences::{Preferences, Settings};

use super::effective::shown_channels;
use super::snapshot::Snapshot;

/// One switch, at the level of its kind's brand.
#[derive(Clone, Copy)]
struct Switch<'a> {
    kind: MessageKind<'a>,
    channels: &'a [ChannelKind],
}

impl Switch<'_> {
    fn is_class(self) -> bool {
        self.kind.category == self.kind.class
    }

    fn store(self, preferences: &mut Preferences, is_on: bool, is_row_only: bool) {
        preferences.edit(self.kind.brand, |settings| {
            let name = self.kind.category.to_owned();
            let toggles = if is_row_only {
                &mut settings.row_only.entry(name).or_default().switches
            } else {
                settings.categories.entry(name).or_default()
            };
            toggles.set(self.channels.iter().copied(), is_on);
        });
    }

    /// Whether an opt-out would overwrite settings that turning the switch on must bring back. A class's opt-in is not
    /// kept, because categories that are added later would inherit it.
    fn has_settings_to_restore(self, settings: &Settings) -> bool {
        let Some(toggles) = settings.categories.get(self.kind.category) else { return false };
        let values: BTreeSet<_> = self.channels.iter().map(|channel| toggles.get(*channel)).collect();
        values.len() > 1 || (!self.is_class() && values.contains(&Some(true)))
    }
}

impl Snapshot<'_> {
    /// Deleted categories count, because they can be created again and keep their opt-outs.
    pub(super) fn has_categories(&self, class: &str) -> bool {
        let Categories { live, deleted } = &*self.catalog.categories;
        live.values().chain(deleted.values()).any(|category| category.class == class)
    }

    /// Sets a switch. Turning it on also undoes an opt-out in the scope's former workspace.
    pub(super) fn set_switch(&self, preferences: &mut Preferences, name: &str, channels: &[ChannelKind], is_on: bool) {
        let mut channels = channels.to_vec();
        if is_on && let Some(brand) = self.scope.plain_brand.as_deref() {
            let rules = self.precedence(self.kind(name));
            let general = self.precedence(MessageKind { brand: None, ..rules.kind });
            let mut opted_out = channels.clone();
            opted_out.retain(|channel| rules.decide(*channel).level == Level::Workspace);
            self.set_switch_in(Some(brand), preferences, name, &opted_out, true);
            // A needless general opt-in would override the defaults of other workspaces.
            channels.retain(|channel| !opted_out.contains(channel) || !general.decide(*channel).is_on);
        }
        self.set_switch_in(self.scope.workspace.as_deref(), preferences, name, &channels, is_on);
    }

    fn set_switch_in(
        &self,
        brand: Option<&str>,
        preferences: &mut Preferences,
        name: &str,
        channels: &[ChannelKind],
        is_on: bool,
    ) {
        if channels.is_empty() {
            return;
        }
        let switch = Switch { kind: MessageKind { brand, ..self.kind(name) }, channels };
        let before = preferences.clone();
        preferences.edit(brand, |settings| settings.remove_row_only(name, channels));
        if is_on {
            self.turn_on(switch, &before, preferences);
        } else {
            let must_restore =
                preferences.level(brand).is_some_and(|settings| switch.has_settings_to_restore(settings));
            switch.store(preferences, false, must_restore || self.has_categories(name));
            preferences.edit(brand, |settings| {
                settings.forget_refused_opt_ins(name);
                if let Some(row) = settings.row_only.get_mut(name).filter(|_| self.has_categories(name)) {
                    row.unaffected = Some(self.catalog.categories_in(name).map(str::to_owned).collect());
                }
            });
        }
        self.pin_categories(switch, &before, preferences);
    }

    /// Stores an opt-in only if removing the opt-out is not enough, because it would beat workspaces' defaults.
    fn turn_on(&self, switch: Switch<'_>, before: &Preferences, preferences: &mut Preferences) {
        let Switch { kind, channels } = switch;
        let shown = shown_channels(&self.catalog.policy, channels);
        let is_done = |preferences: &Preferences| {
            let on_count = shown.iter().filter(|channel| self.wants(preferences, kind, **channel)).count();
            // Push may have been on for only some of its services before it was turned off.
            on_count == shown.len() || (on_count > 0 && preferences != before)
        };
        let keeps_class_setting = self.has_categories(kind.category);
        if !is_done(preferences) && !keeps_class_setting {
            preferences.edit(kind.brand, |settings| settings.remove_settings(kind.category, channels));
        }
        if !is_done(preferences) {
            switch.store(preferences, true, switch.is_class());
        }
    }

    /// Gives each category that its class's switch has changed a setting with its earlier value.
    fn pin_categories(&self, switch: Switch<'_>, before: &Preferences, preferences: &mut Preferences) {
        for category in self.catalog.categories_in(switch.kind.category) {
            let kind = MessageKind { category, ..switch.kind };
            for &channel in ChannelKind::ALL {
                let was_on = self.wants(before, kind, channel);
                if self.wants(preferences, kind, channel) != was_on {
                    Switch { kind, channels: &[channel] }.store(preferences, was_on, false);
                }
            }
        }
    }

    pub(super) fn wants(&self, preferences: &Preferences, kind: MessageKind<'_>, channel: ChannelKind) -> bool {
        Precedence { preferences, ..self.precedence(kind) }.decide(channel).is_on
    }
}
