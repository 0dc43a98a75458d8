//! The exceptions to a former holder's opt-outs at one address. They are of two kinds:
//!
//! - the person's own opt-ins, such as one category of a class that is off, which their deletion removed from their id;
//! - the consents given on the address's page, which may be someone else's.
//!
//! Either ends with a later opt-out that covers it.

use std::collections::BTreeSet;

use crate::channel::ChannelKind;
use crate::precedence::{Level, MessageKind, Precedence, TenantDefaults};
use crate::preferences::{ChannelToggles, ConsentRecord, Preferences, Settings, is_unset};

/// Maximum number of opt-ins that take the place of broader ones, which bounds the record.
const MAX_NARROWED: usize = 1_024;

/// A tenant's categories and classes.
pub trait KnownCategories {
    fn names(&self) -> impl Iterator<Item = &str>;

    /// Returns the class of a category, or the name itself if it is a class's or unknown.
    fn class_of<'a>(&'a self, name: &'a str) -> &'a str;
}

/// The opt-ins and consents, together with the opt-outs that the person had when they were stored.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Exceptions(pub Preferences);

impl Exceptions {
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.0.consents.is_empty() && !switches(&self.0).any(|switch| switch.is_on)
    }

    /// Returns the opt-outs in `current` that came after the exceptions, if there are any.
    #[must_use]
    pub fn later_opt_outs(&self, current: &Preferences) -> Option<Preferences> {
        let known = BTreeSet::from_iter(switches(&self.0));
        let mut later = current.clone().into_opt_outs();
        retain_switches(&mut later, |switch| !known.contains(&switch));
        later.has_opt_outs().then_some(later)
    }

    /// Ends the exceptions that `opt_outs` cover.
    pub fn yield_to(&mut self, opt_outs: &Preferences, catalog: &impl KnownCategories) {
        let opt_outs = &opt_outs.clone().into_opt_outs();
        let before = self.0.clone();
        retain_switches(&mut self.0, |switch| !switch.is_on || !outranks(switch, opt_outs, catalog));
        // An opt-in for all channels also hides less specific ones from a channel that is off for everything.
        let mut after = Preferences::default();
        while after != self.0 {
            after.clone_from(&self.0);
            retain_switches(&mut self.0, |switch| !switch.is_on || !turns_on(&before, &after, switch, catalog));
        }
        if self.0 != before {
            self.narrow(&before, opt_outs, catalog);
        }
        self.0.consents.retain(|ConsentRecord { category, brand, channel, .. }| {
            let kind = MessageKind { class: catalog.class_of(category), category, brand: brand.as_deref() };
            !is_off(opt_outs, kind, *channel)
        });
    }

    /// Turns on again, one by one, the messages that were on `before` and that `opt_outs` do not cover.
    fn narrow(&mut self, before: &Preferences, opt_outs: &Preferences, catalog: &impl KnownCategories) {
        let mut added_count = 0;
        for brand in [None].into_iter().chain(before.workspaces.keys().map(|id| Some(id.as_str()))) {
            for category in catalog.names() {
                let kind = MessageKind { class: catalog.class_of(category), category, brand };
                for channel in ChannelKind::matching(uses_address) {
                    let is_off_in = |preferences| is_off(preferences, kind, channel);
                    if added_count == MAX_NARROWED || !is_off_in(&self.0) || is_off_in(before) || is_off_in(opt_outs) {
                        continue;
                    }
                    let opt_in = Switch {
                        workspace: brand,
                        place: Place::RowOnly(category),
                        channel: Some(channel),
                        is_on: true,
                    };
                    // The row of a class also decides whether its categories inherit an opt-out.
                    if !outranks(opt_in, opt_outs, catalog) && !outranks(opt_in, before, catalog) {
                        set(&mut self.0, opt_in);
                    }
                    added_count += 1;
                }
            }
        }
    }

    /// Ends the opt-ins that `change` would have removed from the person's own preferences. A narrowed one also ends with
    /// any broader one that it may have replaced.
    pub fn follow(&mut self, change: impl FnOnce(Preferences) -> Preferences, catalog: &impl KnownCategories) {
        let mut tried = self.0.clone();
        let stored = BTreeSet::from_iter(switches(&self.0));
        for broader in stored.iter().flat_map(|switch| broader_opt_ins(*switch, catalog)) {
            if !stored.contains(&Switch { is_on: false, ..broader }) {
                set(&mut tried, broader);
            }
        }
        let changed = change(tried.clone());
        let kept = BTreeSet::from_iter(switches(&changed));
        let removed = BTreeSet::from_iter(switches(&tried).filter(|switch| switch.is_on && !kept.contains(switch)));
        retain_switches(&mut self.0, |switch| {
            !removed.contains(&switch) && !broader_opt_ins(switch, catalog).iter().any(|other| removed.contains(other))
        });
    }

    /// Makes `current` the opt-outs that the exceptions came after, and drops the opt-ins that make no difference to them.
    pub fn rebase(&mut self, current: &Preferences, catalog: &impl KnownCategories) {
        let all = self.apply_to(current.clone().into_opt_outs());
        self.0.clone_from(&all);
        for switch in switches(&all).filter(|switch| switch.is_on) {
            let mut without = levels_of(switch, &self.0);
            put(&mut without, switch, None);
            if !turns_on(&without, &self.0, switch, catalog) && !turns_on(&self.0, &without, switch, catalog) {
                put(&mut self.0, switch, None);
            }
        }
        // Removes the entries that are now empty.
        retain_switches(&mut self.0, |_| true);
    }

    /// Adds the opt-ins of `preferences`. Call [`Self::rebase`] afterwards.
    pub fn add_opt_ins(&mut self, preferences: &Preferences) {
        let is_relevant = |switch: &Switch<'_>| switch.is_on && switch.channel.is_none_or(uses_address);
        switches(preferences).filter(is_relevant).for_each(|switch| set(&mut self.0, switch));
    }

    /// Returns what decides at the address, given the person's preferences.
    #[must_use]
    pub fn apply_to(&self, mut current: Preferences) -> Preferences {
        switches(&self.0).filter(|switch| switch.is_on).for_each(|switch| set(&mut current, switch));
        Preferences { consents: self.0.consents.clone(), ..current }
    }
}

/// Returns only the opt-outs of `preferences`, and the opt-ins that can be exceptions to them.
#[must_use]
pub fn switches_at_address(preferences: &Preferences) -> Preferences {
    let mut exceptions = Exceptions::default();
    if preferences.has_opt_outs() {
        exceptions.add_opt_ins(preferences);
    }
    exceptions.apply_to(preferences.clone().into_opt_outs())
}

/// One stored `true` or `false`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Switch<'a> {
    workspace: Option<&'a str>,
    place: Place<'a>,
    /// `None` for all channels.
    channel: Option<ChannelKind>,
    is_on: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Place<'a> {
    Every,
    Named(&'a str),
    RowOnly(&'a str),
}

impl<'a> Place<'a> {
    const fn name(self) -> Option<&'a str> {
        match self {
            Self::Every => None,
            Self::Named(name) | Self::RowOnly(name) => Some(name),
        }
    }
}

fn switches(preferences: &Preferences) -> impl Iterator<Item = Switch<'_>> {
    let workspaces = preferences.workspaces.iter().map(|(id, settings)| (Some(id.as_str()), settings));
    workspaces.chain([(None, &preferences.general)]).flat_map(|(workspace, settings)| {
        let named = settings.categories.iter().map(|(name, toggles)| (Place::Named(name), toggles));
        let row_only = settings.row_only.iter().map(|(name, row)| (Place::RowOnly(name), &row.switches));
        named.chain(row_only).chain([(Place::Every, &settings.every)]).flat_map(move |(place, toggles)| {
            let channels = toggles.channels.iter().map(|(channel, is_on)| (Some(*channel), *is_on));
            let all = toggles.all.map(|is_on| (None, is_on));
            channels.chain(all).map(move |(channel, is_on)| Switch { workspace, place, channel, is_on })
        })
    })
}

fn retain_switches(preferences: &mut Preferences, is_kept: impl Fn(Switch<'_>) -> bool) {
    let workspaces = preferences.workspaces.iter_mut().map(|(id, settings)| (Some(id.as_str()), settings));
    for (workspace, settings) in workspaces.chain([(None, &mut preferences.general)]) {
        let retain = |place: Place<'_>, toggles: &mut ChannelToggles| {
            toggles
                .channels
                .retain(|channel, is_on| is_kept(Switch { workspace, place, channel: Some(*channel), is_on: *is_on }));
            toggles.all =
                toggles.all.filter(|is_on| is_kept(Switch { workspace, place, channel: None, is_on: *is_on }));
            !is_unset(toggles)
        };
        retain(Place::Every, &mut settings.every);
        settings.categories.retain(|name, toggles| retain(Place::Named(name), toggles));
        settings.row_only.retain(|name, row| retain(Place::RowOnly(name), &mut row.switches));
    }
    preferences.workspaces.retain(|_, settings| !settings.is_empty());
}

fn set(preferences: &mut Preferences, switch: Switch<'_>) {
    put(preferences, switch, Some(switch.is_on));
}

/// Sets or removes the value in the place of a switch.
fn put(preferences: &mut Preferences, Switch { workspace, place, channel, .. }: Switch<'_>, value: Option<bool>) {
    let settings = match workspace {
        Some(id) => preferences.workspaces.entry(id.to_owned()).or_default(),
        None => &mut preferences.general,
    };
    let toggles = match place {
        Place::Every => &mut settings.every,
        Place::Named(name) => settings.categories.entry(name.to_owned()).or_default(),
        Place::RowOnly(name) => &mut settings.row_only.entry(name.to_owned()).or_default().switches,
    };
    match (channel, value) {
        (Some(channel), Some(is_on)) => drop(toggles.channels.insert(channel, is_on)),
        (Some(channel), None) => drop(toggles.channels.remove(&channel)),
        (None, _) => toggles.all = value,
    }
}

/// Returns the opt-ins from which [`Exceptions::narrow`] may have made this one.
fn broader_opt_ins<'a>(switch: Switch<'a>, catalog: &'a impl KnownCategories) -> Vec<Switch<'a>> {
    let (Place::RowOnly(name), true) = (switch.place, switch.is_on) else { return Vec::new() };
    let places = [Place::Named(name), Place::Named(catalog.class_of(name)), Place::Every];
    places
        .into_iter()
        .flat_map(|place| [None, switch.channel].map(|channel| Switch { place, channel, ..switch }))
        .collect()
}

/// Returns a copy without the other workspaces, of which there may be many.
fn levels_of(switch: Switch<'_>, preferences: &Preferences) -> Preferences {
    let workspace = switch.workspace.and_then(|id| preferences.workspaces.get_key_value(id));
    let workspaces = workspace.map(|(id, settings)| (id.clone(), settings.clone())).into_iter().collect();
    Preferences { general: preferences.general.clone(), workspaces, consents: Vec::new() }
}

fn outranks(opt_in: Switch<'_>, opt_outs: &Preferences, catalog: &impl KnownCategories) -> bool {
    let mut with_opt_in = levels_of(opt_in, opt_outs);
    set(&mut with_opt_in, opt_in);
    turns_on(opt_outs, &with_opt_in, opt_in, catalog)
}

/// Whether some email or message to a phone that `scope` covers is off in `before`, but not in `after`.
fn turns_on(before: &Preferences, after: &Preferences, scope: Switch<'_>, catalog: &impl KnownCategories) -> bool {
    let levels = [before, after].into_iter().flat_map(|side| [side.level(scope.workspace), Some(&side.general)]);
    let names = levels.flatten().flat_map(|level| {
        let unaffected = level.row_only.values().flat_map(|row| row.unaffected.iter().flatten());
        level.categories.keys().chain(level.row_only.keys()).chain(unaffected)
    });
    let named = names.map(|category| (catalog.class_of(category), category.as_str()));
    // The empty name stands for the categories that no setting names.
    let kinds = named.flat_map(|(class, category)| [(class, category), (class, "")]).chain([("", "")]);
    let is_covered =
        |(class, category): &(&str, &str)| scope.place.name().is_none_or(|name| name == *class || name == *category);
    BTreeSet::from_iter(kinds.filter(is_covered)).into_iter().any(|(class, category)| {
        let kind = MessageKind { class, category, brand: scope.workspace };
        ChannelKind::matching(|channel| uses_address(channel) && scope.channel.is_none_or(|own| own == channel))
            .any(|channel| is_off(before, kind, channel) && !is_off(after, kind, channel))
    })
}

fn uses_address(channel: ChannelKind) -> bool {
    channel == ChannelKind::Email || channel.uses_phone()
}

/// Whether the person's own settings turn the messages off.
fn is_off(preferences: &Preferences, kind: MessageKind<'_>, channel: ChannelKind) -> bool {
    let tenant_defaults = TenantDefaults { workspace: Some(&Settings::default()), ..TenantDefaults::default() };
    let class_defaults = &ChannelToggles::default();
    let decision =
        Precedence { kind, is_required: false, preferences, tenant_defaults, class_defaults }.decide(channel);
    !decision.is_on && matches!(decision.level, Level::Workspace | Level::General)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use proptest::sample::select;

    use super::*;

    const NAMES: [&str; 6] = ["marketing", "news", "tips", "other", "unlisted", "unlisted class"];
    const WORKSPACES: [Option<&str>; 3] = [None, Some("a"), Some("b")];

    struct Classes;

    impl KnownCategories for Classes {
        fn names(&self) -> impl Iterator<Item = &str> {
            NAMES.into_iter()
        }

        fn class_of<'a>(&'a self, name: &'a str) -> &'a str {
            if matches!(name, "news" | "tips" | "unlisted") { "marketing" } else { name }
        }
    }

    fn any_switches(count: usize) -> impl Strategy<Value = Vec<Switch<'static>>> {
        let named = NAMES[..4].iter().flat_map(|name| [Place::Named(name), Place::RowOnly(name)]);
        let places = select(Vec::from_iter(named.chain([Place::Every])));
        let channels = select(vec![None, Some(ChannelKind::Email), Some(ChannelKind::Sms)]);
        let switch = (select(&WORKSPACES[..2]), places, channels, any::<bool>())
            .prop_map(|(workspace, place, channel, is_on)| Switch { workspace, place, channel, is_on });
        prop::collection::vec(switch, 0..count)
    }

    fn with(mut preferences: Preferences, switches: &[Switch<'_>]) -> Preferences {
        switches.iter().for_each(|switch| set(&mut preferences, *switch));
        preferences
    }

    /// Says for every kind of message whether it is off.
    fn decisions(preferences: &Preferences) -> Vec<bool> {
        let kinds = NAMES.into_iter().flat_map(|category| {
            WORKSPACES.map(|brand| MessageKind { class: Classes.class_of(category), category, brand })
        });
        let channels = [ChannelKind::Email, ChannelKind::Sms, ChannelKind::WhatsApp];
        kinds.flat_map(|kind| channels.map(|channel| is_off(preferences, kind, channel))).collect()
    }

    fn after_deletion(preferences: &Preferences) -> Exceptions {
        let mut exceptions = Exceptions::default();
        exceptions.add_opt_ins(preferences);
        exceptions.rebase(preferences, &Classes);
        exceptions
    }

    proptest! {
        #[test]
        fn a_deletion_changes_nothing_at_the_address(own in any_switches(8)) {
            let own = with(Preferences::default(), &own);
            let (exceptions, kept) = (after_deletion(&own), own.clone().into_opt_outs());
            prop_assert_eq!(exceptions.later_opt_outs(&kept), None);
            prop_assert_eq!(exceptions.is_empty(), decisions(&kept) == decisions(&own));
            prop_assert_eq!(decisions(&exceptions.apply_to(kept)), decisions(&own));
        }

        #[test]
        fn a_later_opt_out_stops_what_it_covers_and_nothing_else(own in any_switches(8), later in any_switches(3)) {
            let own = with(Preferences::default(), &own);
            let later = Vec::from_iter(later.into_iter().map(|switch| Switch { is_on: false, ..switch }));
            let stated = with(Preferences::default(), &later);
            let current = with(own.clone().into_opt_outs(), &later);
            let mut exceptions = after_deletion(&own);
            exceptions.yield_to(&stated, &Classes);
            exceptions.rebase(&current, &Classes);
            let either = decisions(&own).into_iter().zip(decisions(&stated)).map(|(was_off, is_off)| was_off || is_off);
            prop_assert_eq!(decisions(&exceptions.apply_to(current)), Vec::from_iter(either));
        }
    }
}
