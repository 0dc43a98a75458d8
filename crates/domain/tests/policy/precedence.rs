//! Compares the precedence of preferences with a model that picks the strongest row of a flat table.

use std::collections::BTreeMap;

use belfry_domain::ChannelKind::{self, Email, Sms};
use belfry_domain::frequency::Frequency;
use belfry_domain::precedence::{Level, MessageKind, Precedence, TenantDefaults};
use belfry_domain::preferences::{ChannelToggles, Preferences, Settings};
use proptest::collection::{btree_map, vec};
use proptest::prelude::*;
use proptest::sample::select;

/// A row's level is an index into this list. The index after the last is another workspace.
const LEVELS: [Level; 5] =
    [Level::Workspace, Level::General, Level::WorkspaceDefault, Level::CategoryDefault, Level::ClassDefault];
/// A row's name is an index into this list: the category, its class, all categories, and another category.
const NAMES: [&str; 4] = ["mentions", "activity", "", "comments"];
const EVERY: usize = 2;
const KIND: MessageKind<'_> = MessageKind { class: "activity", category: "mentions", brand: Some("acme") };

/// Switches by level, name and channel.
type Table = BTreeMap<(usize, usize, Option<ChannelKind>), bool>;

fn tables() -> impl Strategy<Value = Table> {
    let key = (0..6_usize, 0..4_usize, select(vec![None, Some(Email), Some(Sms)]));
    let key =
        key.prop_map(|(level, name, channel)| (level, if matches!(level, 3 | 4) { EVERY } else { name }, channel));
    btree_map(key, any::<bool>(), 0..24)
}

fn to_levels(table: &Table) -> [Settings; 6] {
    let mut levels: [Settings; 6] = Default::default();
    for (&(level, name, channel), &is_on) in table {
        let Settings { every, categories, .. } = &mut levels[level];
        let toggles = if name == EVERY { every } else { categories.entry(NAMES[name].into()).or_default() };
        match channel {
            Some(channel) => toggles.set([channel], is_on),
            None => toggles.all = Some(is_on),
        }
    }
    levels
}

fn to_preferences(levels: &[Settings; 6]) -> Preferences {
    let workspaces = [("acme".into(), levels[0].clone()), ("other".into(), levels[5].clone())].into();
    Preferences { general: levels[1].clone(), workspaces, consents: Vec::new() }
}

fn precedence<'a>(levels: &'a [Settings; 6], preferences: &'a Preferences) -> Precedence<'a> {
    let tenant_defaults =
        TenantDefaults { workspace: Some(&levels[2]), category: Some(&levels[3].every), frequencies: &[] };
    Precedence { kind: KIND, is_required: false, preferences, tenant_defaults, class_defaults: &levels[4].every }
}

fn model(table: &Table, levels: &[usize]) -> (bool, Level) {
    let rows = table
        .iter()
        .filter(|((level, name, channel), _)| levels.contains(level) && *name <= EVERY && *channel != Some(Sms));
    let strongest = rows.min_by_key(|((level, name, channel), _)| (*level, *name, channel.is_none()));
    strongest.map_or((true, Level::ClassDefault), |(&(level, _, channel), &is_on)| {
        let is_vetoed = channel.is_none() && table.get(&(level, EVERY, Some(Email))) == Some(&false);
        (is_on && !is_vetoed, LEVELS[level])
    })
}

/// The rule of versions 0.1 and 0.2.
fn released_rule(settings: &Settings, defaults: &ChannelToggles) -> bool {
    let email = |toggles: &ChannelToggles| toggles.channels.get(&Email).copied();
    let class = settings.categories.get(KIND.class).cloned().unwrap_or_default();
    let class_or_channel = class.all.into_iter().chain(email(&settings.every)).min();
    email(&class).or(class_or_channel).or(settings.every.all).or(email(defaults)).or(defaults.all).unwrap_or(true)
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 1_000, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn switches_match_the_model(table in tables()) {
        let levels = to_levels(&table);
        let preferences = to_preferences(&levels);
        let mut rules = precedence(&levels, &preferences);
        let decision = rules.decide(Email);
        prop_assert_eq!((decision.is_on, decision.level), model(&table, &[0, 1, 2, 3, 4]));

        // A former workspace keeps its opt-outs and nothing else.
        rules.tenant_defaults.workspace = None;
        prop_assert_eq!(rules.decide(Email).is_on, model(&table, &[0]).0 && model(&table, &[1, 3, 4]).0);

        rules.kind = MessageKind { category: KIND.class, brand: None, ..KIND };
        rules.tenant_defaults = TenantDefaults::default();
        prop_assert_eq!(rules.decide(Email).is_on, released_rule(&levels[1], &levels[4].every));
        prop_assert_eq!(rules.block_reason(Email).and_then(|reason| reason.detail), None);

        rules.is_required = true;
        prop_assert!(rules.decide(Email).is_on);
    }

    #[test]
    fn frequencies_match_the_model(
        table in btree_map((0..6_usize, 0..4_usize), select(Frequency::ALL), 0..10),
        offered in vec(select(Frequency::ALL), 1..4),
    ) {
        let mut levels: [Settings; 6] = Default::default();
        for (&(level, name), &frequency) in &table {
            levels[level].frequency.insert(NAMES[name].into(), frequency);
        }
        let preferences = to_preferences(&levels);
        let mut rules = precedence(&levels, &preferences);
        rules.tenant_defaults.frequencies = &offered;
        let row = table.iter().find(|((level, name), choice)| *level < 3 && *name < EVERY && offered.contains(choice));
        prop_assert_eq!(rules.frequency(), row.map_or(offered[0], |(_, choice)| *choice));
    }
}
