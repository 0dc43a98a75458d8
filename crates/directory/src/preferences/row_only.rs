//! The request fields for what a preference screen changes: `row_only` and `class_enabled`.

use std::collections::{BTreeMap, BTreeSet};

use belfry_domain::ChannelKind;
use belfry_domain::channel::ChannelGroup;
use belfry_domain::preferences::{ChannelToggles, Settings};
use belfry_request::fields::Problems;
use belfry_request::json::child_pointer;
use belfry_request::object::request;

use super::refusals::ScreenChanges;
use super::request::{Switches, check_can_turn_off};
use crate::categories::Catalog;

const MAX_UNAFFECTED_CATEGORIES: usize = 1_000;
const ALL_MESSAGE: &str = "is not allowed here; name each channel, or set `all` under `categories`";

request! {
    /// Settings that apply to one row of a screen: a category, or a class's messages without a category. `all` is not
    /// allowed.
    pub struct RowOnlyRequest as RowOnly {
        #[flatten]
        pub switches: Switches,
        /// The class's categories that an opt-out does not cover. Any other, such as one created later, inherits it.
        /// Defaults to those of the stored opt-out, or else the class's current categories. Not allowed in a `PATCH`.
        pub unaffected: Option<Vec<String>> = list(MAX_UNAFFECTED_CATEGORIES, text(64)),
        /// The settings under `categories` that these hide. A class's still apply to its categories. Not allowed in a
        /// `PATCH`.
        pub replaces: Option<Switches> = nested::<Switches>(),
    }
}

/// One validated entry of `row_only` in a `PUT`.
pub(super) struct RowReplacement {
    pub switches: ChannelToggles,
    unaffected: Option<BTreeSet<String>>,
    /// False if `unaffected` is only the default.
    has_unaffected: bool,
    pub hidden: ChannelToggles,
}

impl RowReplacement {
    pub fn validate(name: &str, request: RowOnlyRequest, catalog: &Catalog, problems: &mut Problems) -> Self {
        let pointer = child_pointer("/row_only", name);
        let switches = validate_switches(name, request.switches, catalog, problems);
        let hidden = request.replaces.unwrap_or_default().into_toggles();
        if hidden.all.is_some() {
            problems.add(format!("{pointer}/replaces/all"), ALL_MESSAGE);
        }
        if hidden.disables_any() {
            check_can_turn_off(&format!("{pointer}/replaces"), name, &hidden, catalog, problems);
        }
        let has_unaffected = request.unaffected.is_some();
        let current_categories = || catalog.categories_in(name).map(str::to_owned).collect();
        let unaffected: BTreeSet<String> = request.unaffected.map_or_else(current_categories, BTreeSet::from_iter);
        Self { switches, unaffected: (!unaffected.is_empty()).then_some(unaffected), has_unaffected, hidden }
    }

    /// Stores the row. `shown` is the request's entry in `categories`, which repeats the row's values if it comes from a
    /// `GET`. A value that differs there was edited, and becomes a plain setting. `opt_outs` are the stored ones.
    pub fn store(&self, name: &str, shown: Option<&ChannelToggles>, opt_outs: &Settings, settings: &mut Settings) {
        let mut switches = self.switches.clone();
        switches.channels.retain(|channel, is_on| {
            shown.and_then(|toggles| toggles.channels.get(channel)).is_none_or(|shown_value| *shown_value == *is_on)
        });
        if switches.channels.is_empty() {
            return;
        }
        settings.remove_settings(name, &Vec::from_iter(switches.channels.keys().copied()));
        // The row hides a stored opt-out, which still covers the class's categories unless `replaces` names it.
        let stored = opt_outs.categories.get(name).into_iter().flat_map(|toggles| &toggles.channels);
        let stored = stored.filter(|(channel, _)| switches.channels.contains_key(channel));
        for (channel, is_on) in self.hidden.channels.iter().chain(stored) {
            settings.categories.entry(name.to_owned()).or_default().channels.entry(*channel).or_insert(*is_on);
        }
        let row = settings.row_only.entry(name.to_owned()).or_default();
        row.switches.merge(&switches);
        // The list is shared by the row's channels, so a longer one would lift an opt-out that the request leaves out.
        let is_left_out = |(channel, is_on): (&ChannelKind, &bool)| !is_on && !switches.channels.contains_key(channel);
        row.unaffected = match opt_outs.row_only.get(name) {
            Some(stored) if !self.has_unaffected => stored.unaffected.clone(),
            Some(stored) if stored.switches.channels.iter().any(is_left_out) => {
                stored.unaffected.as_ref().zip(self.unaffected.as_ref()).map(|(stored, new)| stored & new)
            }
            _ => self.unaffected.clone(),
        };
    }
}

fn validate_switches(name: &str, switches: Switches, catalog: &Catalog, problems: &mut Problems) -> ChannelToggles {
    let pointer = child_pointer("/row_only", name);
    let toggles = switches.into_toggles();
    check_can_turn_off(&pointer, name, &toggles, catalog, problems);
    if toggles.all.is_some() {
        problems.add(format!("{pointer}/all"), ALL_MESSAGE);
    }
    toggles
}

/// Removes and returns the settings that cover a whole group of channels, as a screen's switch does.
fn take_groups(toggles: &mut ChannelToggles) -> BTreeMap<ChannelGroup, bool> {
    let mut groups = BTreeMap::new();
    for &group in ChannelGroup::ALL {
        let mut values = group.channels().map(|channel| toggles.get(channel));
        if let Some(is_on) = values.next().flatten().filter(|first| values.all(|value| value == Some(*first))) {
            groups.insert(group, is_on);
        }
    }
    toggles.channels.retain(|channel, _| !groups.contains_key(&channel.spec().group));
    groups
}

impl ScreenChanges {
    /// Adds the `row_only` of a `PATCH`.
    pub(super) fn add_rows(
        &mut self,
        rows: BTreeMap<String, RowOnlyRequest>,
        catalog: &Catalog,
        problems: &mut Problems,
    ) {
        for (name, RowOnlyRequest { switches, unaffected, replaces }) in rows {
            let pointer = child_pointer("/row_only", &name);
            for (field, is_present) in [("unaffected", unaffected.is_some()), ("replaces", replaces.is_some())] {
                if is_present {
                    problems.add(child_pointer(&pointer, field), "is allowed only in a PUT");
                }
            }
            let mut toggles = validate_switches(&name, switches, catalog, problems);
            let groups = take_groups(&mut toggles);
            self.switches.extend(groups.into_iter().map(|(group, is_on)| ((name.clone(), group), is_on)));
            if !toggles.channels.is_empty() {
                problems.add(pointer, "must set all push services alike; use `push`");
            }
        }
    }

    /// Adds the `class_enabled` of a `PATCH`.
    pub(super) fn add_classes(&mut self, classes: BTreeMap<String, bool>, catalog: &Catalog, problems: &mut Problems) {
        for (name, is_on) in classes {
            let pointer = child_pointer("/class_enabled", &name);
            let Some(class) = problems.check(&pointer, catalog.class_of(&name)) else { continue };
            if class != name {
                problems.add(pointer, format!("is a category of the class {class}; set it under `categories`"));
            } else if catalog.is_required(class) {
                problems.add(pointer, "is a required class and cannot be turned off; omit it");
            }
            self.classes.insert(name, is_on);
        }
    }
}
