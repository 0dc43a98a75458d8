//! Every preference record that version 0.4 could store keeps its bytes and gives the same results.

use std::collections::{BTreeMap, BTreeSet};

use belfry_domain::ChannelKind;
use belfry_domain::precedence::{Level, MessageKind, Precedence, TenantDefaults};
use belfry_domain::preferences::{ChannelToggles, Preferences, Settings};
use proptest::collection::{btree_map, btree_set};
use proptest::option;
use proptest::prelude::*;
use proptest::sample::select;
use serde::Serialize;

const CLASS: &str = "marketing";
const NAMES: &[&str] = &[CLASS, "news", "tips"];
const CHANNELS: &[ChannelKind] = &[ChannelKind::Email, ChannelKind::Apns, ChannelKind::Fcm, ChannelKind::Expo];
const WORKSPACE: &str = "acme";

// The types and the rule below are a frozen copy of version 0.4.0. Do not update them.

#[derive(Clone, Debug, Default, PartialEq, Serialize)]
struct OldToggles {
    #[serde(skip_serializing_if = "Option::is_none")]
    all: Option<bool>,
    #[serde(flatten)]
    channels: BTreeMap<ChannelKind, bool>,
}

type OldTogglesByName = BTreeMap<&'static str, OldToggles>;

#[derive(Clone, Debug, Serialize)]
struct OldRefusal {
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    implied: bool,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    follows_general: bool,
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    categories: OldTogglesByName,
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    overrides: OldTogglesByName,
}

#[derive(Clone, Debug, Serialize)]
struct OldSettings {
    #[serde(skip_serializing_if = "OldToggles::is_unset")]
    every: OldToggles,
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    categories: OldTogglesByName,
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    overrides: OldTogglesByName,
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    exempt: BTreeMap<&'static str, BTreeSet<&'static str>>,
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    refusals: BTreeMap<&'static str, OldRefusal>,
}

#[derive(Clone, Debug, Serialize)]
struct OldPreferences {
    #[serde(flatten)]
    general: OldSettings,
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    workspaces: BTreeMap<&'static str, OldSettings>,
}

#[derive(Debug, PartialEq)]
struct OldDecision<'a> {
    is_on: bool,
    level: Level,
    name: Option<&'a str>,
}

impl OldToggles {
    fn is_unset(&self) -> bool {
        *self == Self::default()
    }

    fn get(&self, channel: ChannelKind) -> Option<bool> {
        self.setting(channel).or(self.all)
    }

    fn setting(&self, channel: ChannelKind) -> Option<bool> {
        let own_setting = |channel| self.channels.get(&channel).copied();
        match own_setting(channel) {
            None if channel == ChannelKind::Expo => {
                [ChannelKind::Apns, ChannelKind::Fcm].into_iter().filter_map(own_setting).min()
            }
            setting => setting,
        }
    }
}

impl OldSettings {
    fn switch(&self, name: &str, channel: ChannelKind) -> Option<bool> {
        let toggles = self.categories.get(name)?;
        toggles.setting(channel).or_else(|| Some(toggles.all? && self.every.setting(channel) != Some(false)))
    }

    fn inherits_opt_out(&self, category: &str, channel: ChannelKind) -> bool {
        self.overrides.get(CLASS).is_some_and(|toggles| toggles.get(channel) == Some(false))
            && !self.exempt.get(CLASS).is_some_and(|names| names.contains(category))
    }

    fn decide<'a>(&self, level: Level, category: &'a str, channel: ChannelKind) -> Option<OldDecision<'a>> {
        let by_name = |name: &'a str| Some(OldDecision { is_on: self.switch(name, channel)?, level, name: Some(name) });
        let for_all = || Some(OldDecision { is_on: self.every.get(channel)?, level, name: None });
        let overridden = self.overrides.get(category).and_then(|toggles| toggles.get(channel));
        let overridden = overridden.map(|is_on| OldDecision { is_on, level, name: Some(category) });
        let inherited = || {
            let opt_out = OldDecision { is_on: false, level, name: Some(CLASS) };
            self.inherits_opt_out(category, channel).then_some(opt_out).or_else(|| by_name(CLASS))
        };
        overridden.or_else(|| by_name(category)).or_else(inherited).or_else(for_all)
    }
}

impl OldPreferences {
    /// `is_workspace` is false if the brand no longer is one. The tenant has no defaults.
    fn decide<'a>(&self, kind: MessageKind<'a>, is_workspace: bool, channel: ChannelKind) -> OldDecision<'a> {
        let workspace = kind.brand.and_then(|id| self.workspaces.get(id));
        workspace
            .and_then(|settings| settings.decide(Level::Workspace, kind.category, channel))
            .filter(|decision| is_workspace || !decision.is_on)
            .or_else(|| self.general.decide(Level::General, kind.category, channel))
            .unwrap_or(OldDecision { is_on: true, level: Level::ClassDefault, name: Some(CLASS) })
    }
}

fn toggles() -> impl Strategy<Value = OldToggles> {
    (option::weighted(0.2, any::<bool>()), btree_map(select(CHANNELS), any::<bool>(), 0..3))
        .prop_map(|(all, channels)| OldToggles { all, channels })
}

fn toggles_by_name() -> impl Strategy<Value = OldTogglesByName> {
    btree_map(select(NAMES), toggles(), 0..3)
}

fn settings() -> impl Strategy<Value = OldSettings> {
    let refusal = (any::<bool>(), any::<bool>(), toggles_by_name(), toggles_by_name()).prop_map(
        |(implied, follows_general, categories, overrides)| OldRefusal {
            implied,
            follows_general,
            categories,
            overrides,
        },
    );
    let exempt = btree_map(Just(CLASS), btree_set(select(NAMES), 0..3), 0..2);
    let refusals = btree_map(Just(CLASS), refusal, 0..2);
    (toggles(), toggles_by_name(), toggles_by_name(), exempt, refusals).prop_map(
        |(every, categories, overrides, mut exempt, refusals)| {
            // Version 0.4 dropped the exemptions of an override that it had emptied.
            exempt.retain(|class, _| !overrides.get(class).is_some_and(OldToggles::is_unset));
            OldSettings { every, categories, overrides, exempt, refusals }
        },
    )
}

fn records() -> impl Strategy<Value = OldPreferences> {
    (settings(), btree_map(Just(WORKSPACE), settings(), 0..2))
        .prop_map(|(general, workspaces)| OldPreferences { general, workspaces })
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 1_000, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn a_record_of_version_0_4_keeps_its_bytes_and_results(old in records(), is_workspace in any::<bool>()) {
        let json = serde_json::to_string(&old).unwrap();
        let preferences: Preferences = serde_json::from_str(&json).unwrap();
        prop_assert_eq!(serde_json::to_string(&preferences).unwrap(), json);

        let workspace_defaults = Settings::default();
        let class_defaults = ChannelToggles::default();
        for category in NAMES.iter().copied().chain(["later"]) {
            for brand in [None, Some(WORKSPACE)] {
                let kind = MessageKind { class: CLASS, category, brand };
                let workspace = (is_workspace && brand.is_some()).then_some(&workspace_defaults);
                let rules = Precedence {
                    kind,
                    is_required: false,
                    preferences: &preferences,
                    tenant_defaults: TenantDefaults { workspace, ..TenantDefaults::default() },
                    class_defaults: &class_defaults,
                };
                for &channel in CHANNELS {
                    let decision = rules.decide(channel);
                    let actual = OldDecision { is_on: decision.is_on, level: decision.level, name: decision.name };
                    prop_assert_eq!(actual, old.decide(kind, is_workspace, channel));
                }
            }
        }
    }
}

#[test]
fn a_field_that_version_0_4_lacks_is_not_part_of_the_stored_form() {
    assert!(serde_json::from_str::<Preferences>(r#"{"row_only": {}}"#).is_err());
    assert!(serde_json::from_str::<Preferences>(r#"{"workspaces": {"acme": {"undo": {}}}}"#).is_err());
}
