//! Refusing a whole class: its `all` is set to off, and the opt-ins that would beat that are put aside.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::preferences::{ChannelToggles, Settings, is_unset};

type TogglesByName = BTreeMap<String, ChannelToggles>;

/// What undoing the refusal of a class puts back.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct ClassUndo {
    /// Whether it came from turning off the last switch of the class.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub implied: bool,
    /// Whether it is in a workspace only because of a general refusal, and ends with that.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub follows_general: bool,
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    categories: TogglesByName,
    #[serde(rename = "overrides", skip_serializing_if = "BTreeMap::is_empty")]
    row_only: TogglesByName,
}

impl ClassUndo {
    /// Records that the refusal was asked for itself, so that no other change ends it.
    pub const fn make_explicit(&mut self) {
        self.implied = false;
        self.follows_general = false;
    }
}

fn take_opt_ins<T: AsMut<ChannelToggles>>(by_name: &mut BTreeMap<String, T>, names: &[&str]) -> TogglesByName {
    let mut taken = TogglesByName::new();
    by_name.retain(|name, entry| {
        if !names.contains(&name.as_str()) {
            return true;
        }
        let toggles = entry.as_mut();
        let mut opt_ins = ChannelToggles { all: toggles.all.filter(|is_on| *is_on), ..toggles.clone() };
        opt_ins.channels.retain(|_, is_on| *is_on);
        taken.extend((!is_unset(&opt_ins)).then(|| (name.clone(), opt_ins)));
        toggles.retain_opt_outs()
    });
    taken
}

fn put_back<T: AsMut<ChannelToggles> + Default>(by_name: &mut BTreeMap<String, T>, taken: TogglesByName) {
    for (name, earlier) in taken {
        let toggles = by_name.entry(name).or_default().as_mut();
        toggles.all = earlier.all.or(toggles.all);
        toggles.channels.extend(earlier.channels);
    }
    by_name.retain(|_, entry| !is_unset(entry.as_mut()));
}

impl Settings {
    /// Whether the class is off except for opt-ins.
    #[must_use]
    pub fn refuses(&self, class: &str) -> bool {
        self.categories.get(class).is_some_and(|toggles| toggles.all == Some(false))
    }

    /// Whether a setting turns on any of `names`, which are the class and its categories.
    #[must_use]
    pub fn has_opt_in(&self, class: &str, names: &[&str]) -> bool {
        names
            .iter()
            .flat_map(|name| [self.categories.get(*name), self.row_only.get(*name).map(|row| &row.switches)])
            .flatten()
            .chain((!self.refuses(class)).then_some(&self.every))
            .any(|toggles| toggles.all.iter().chain(toggles.channels.values()).any(|is_on| *is_on))
    }

    /// Turns a class off. `names` are the class and its categories.
    pub fn refuse(&mut self, class: &str, names: &[&str], implied: bool) -> ClassUndo {
        let mut categories = take_opt_ins(&mut self.categories, names);
        if self.refuses(class) {
            categories.entry(class.to_owned()).or_default().all = Some(false);
        }
        self.categories.entry(class.to_owned()).or_default().all = Some(false);
        ClassUndo { implied, follows_general: false, categories, row_only: take_opt_ins(&mut self.row_only, names) }
    }

    pub fn undo_refusal(&mut self, class: &str) {
        if let Some(toggles) = self.categories.get_mut(class) {
            toggles.all.take_if(|is_on| !*is_on);
        }
        let undo = self.undo.remove(class).unwrap_or_default();
        put_back(&mut self.categories, undo.categories);
        put_back(&mut self.row_only, undo.row_only);
    }

    /// Call this on an opt-out from a category or class, so that undoing an earlier refusal does not overwrite it.
    pub fn forget_refused_opt_ins(&mut self, name: &str) {
        for undo in self.undo.values_mut() {
            take_opt_ins(&mut undo.categories, &[name]);
            take_opt_ins(&mut undo.row_only, &[name]);
        }
    }
}
