//! Turns a whole class off and on from a screen, including the categories and channels that it gets later.

use std::collections::{BTreeMap, BTreeSet};

use belfry_core::category::Categories;
use belfry_domain::ChannelKind;
use belfry_domain::channel::ChannelGroup;
use belfry_domain::class_refusal::ClassUndo;
use belfry_domain::precedence::MessageKind;
use belfry_domain::preferences::Preferences;

use super::effective::EffectivePreference;
use super::snapshot::Snapshot;

/// What a person has changed on a screen.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct ScreenChanges {
    /// Whether each class is turned on or off as a whole.
    pub classes: BTreeMap<String, bool>,
    /// Applied after `classes`.
    pub switches: BTreeMap<(String, ChannelGroup), bool>,
}

impl Snapshot<'_> {
    /// Applies the changes made on a screen that has these rows.
    pub fn apply(&self, preferences: &mut Preferences, rows: &[EffectivePreference], changes: &ScreenChanges) {
        for (class, is_on) in &changes.classes {
            if *is_on {
                self.restore(preferences, class);
            } else {
                self.refuse(preferences, class, false);
                self.extend_to_workspaces(preferences, class);
            }
        }
        let classes: BTreeSet<&str> = changes.switches.keys().map(|(name, _)| self.kind(name).class).collect();
        for class in classes {
            self.set_class_switches(preferences, rows, changes, class);
        }
    }

    /// Turning off the last switch of a class refuses it. Turning one on again undoes that, unless another switch
    /// would come on too.
    fn set_class_switches(
        &self,
        preferences: &mut Preferences,
        rows: &[EffectivePreference],
        changes: &ScreenChanges,
        class: &str,
    ) {
        let workspace = self.scope.workspace.as_deref();
        let switches = || changes.switches.iter().filter(|((name, _), _)| self.kind(name).class == class);
        let set_switches = |preferences: &mut Preferences| {
            for ((name, group), is_on) in switches() {
                self.set_switch(preferences, name, &Vec::from_iter(group.channels()), *is_on);
            }
        };
        let ticked = |preferences: &Preferences| self.ticked_switches(preferences, rows, class);
        let mut earlier = preferences.clone();
        set_switches(preferences);
        if switches().all(|(_, is_on)| !is_on) {
            let was_last = ticked(preferences).is_empty() && !ticked(&earlier).is_empty();
            if was_last && self.is_optional_class(class) && !self.is_refused(&earlier, class) {
                self.refuse(preferences, class, true);
            }
        } else if earlier.level(workspace).and_then(|level| level.undo.get(class)).is_some_and(|undo| undo.implied) {
            earlier.edit(workspace, |settings| settings.undo_refusal(class));
            set_switches(&mut earlier);
            if ticked(&earlier) == ticked(preferences) {
                *preferences = earlier;
            }
        }
    }

    fn ticked_switches<'r>(
        &self,
        preferences: &Preferences,
        rows: &'r [EffectivePreference],
        class: &str,
    ) -> BTreeSet<(&'r str, ChannelGroup)> {
        let mut ticked = BTreeSet::new();
        for row in rows.iter().filter(|row| row.is_in_use && self.kind(&row.category).class == class) {
            let kind = self.kind(&row.category);
            for &channel in &row.channels_in_use {
                if self.wants(preferences, kind, channel) && self.unsubscribes(kind, channel).next().is_none() {
                    ticked.insert((row.category.as_str(), channel.spec().group));
                }
            }
        }
        ticked
    }

    fn is_optional_class(&self, name: &str) -> bool {
        self.catalog.class_of(name) == Ok(name) && !self.catalog.is_required(name)
    }

    /// Returns false if the whole class is off, and `None` if a screen of this scope cannot change that.
    pub(super) fn is_class_enabled(&self, class: &str) -> Option<bool> {
        if !self.is_optional_class(class) {
            return None;
        }
        if self.scope.recipient.is_none() {
            let mut unsubscribes = self.unsubscribes(self.kind(class), ChannelKind::Email);
            return unsubscribes.all(|entry| !entry.except.is_empty()).then_some(true);
        }
        if !self.is_off(&self.preferences, class) {
            return Some(true);
        }
        let mut restored = self.preferences.clone();
        self.restore(&mut restored, class);
        (!self.is_off(&restored, class)).then_some(false)
    }

    /// Returns the class and its categories, including deleted ones.
    fn names_in<'a>(&'a self, class: &'a str) -> Vec<&'a str> {
        let Categories { live, deleted } = &*self.catalog.categories;
        let categories = live.values().chain(deleted.values()).filter(|category| category.class == class);
        categories.map(|category| category.name.as_str()).chain([class]).collect()
    }

    fn is_refused(&self, preferences: &Preferences, class: &str) -> bool {
        let level = preferences.level(self.scope.workspace.as_deref());
        preferences.general.refuses(class) || level.is_some_and(|settings| settings.refuses(class))
    }

    /// Whether the class is refused without any exception.
    fn is_off(&self, preferences: &Preferences, class: &str) -> bool {
        self.is_refused(preferences, class)
            && !self.names_in(class).into_iter().any(|name| self.wants_any_channel(preferences, name))
    }

    fn wants_any_channel(&self, preferences: &Preferences, name: &str) -> bool {
        let kind = MessageKind { brand: self.scope.workspace.as_deref(), ..self.kind(name) };
        ChannelKind::ALL.iter().any(|channel| self.wants(preferences, kind, *channel))
    }

    fn refuse(&self, preferences: &mut Preferences, class: &str, is_implied: bool) {
        let is_off = self.is_off(preferences, class);
        preferences.edit(self.scope.workspace.as_deref(), |settings| {
            if is_off && settings.refuses(class) {
                settings.undo.entry(class.to_owned()).and_modify(ClassUndo::make_explicit);
                return;
            }
            let undo = settings.refuse(class, &self.names_in(class), is_implied);
            settings.undo.insert(class.to_owned(), undo);
        });
    }

    /// Repeats a general refusal in each workspace where the recipient's own opt-in would beat it.
    fn extend_to_workspaces(&self, preferences: &mut Preferences, class: &str) {
        if self.scope.workspace.is_some() {
            return;
        }
        let names = self.names_in(class);
        for settings in preferences.workspaces.values_mut().filter(|settings| settings.has_opt_in(class, &names)) {
            let mut undo = settings.refuse(class, &names, false);
            undo.follows_general = true;
            settings.undo.insert(class.to_owned(), undo);
        }
    }

    fn restore(&self, preferences: &mut Preferences, class: &str) {
        for settings in preferences.workspaces.values_mut().filter(|_| self.scope.workspace.is_none()) {
            if settings.undo.get(class).is_some_and(|undo| undo.follows_general) {
                settings.undo_refusal(class);
            }
        }
        // The first undo may bring back an earlier refusal whose exceptions are gone.
        for _ in 0..2 {
            if self.is_off(preferences, class) {
                preferences.edit(self.scope.workspace.as_deref(), |settings| settings.undo_refusal(class));
            }
        }
    }
}
