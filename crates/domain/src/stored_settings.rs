//! How [`Settings`] are stored. A store compares a record's bytes before it
//! replaces it, so both conversions must be lossless.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use crate::class_refusal::ClassUndo;
use crate::frequency::Frequency;
use crate::preferences::{ChannelToggles, RowOnly, Settings, is_unset};
use crate::quiet_hours::OwnQuietHours;

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct StoredSettings {
    #[serde(default, skip_serializing_if = "is_unset")]
    every: ChannelToggles,
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    categories: BTreeMap<String, ChannelToggles>,
    /// Each [`RowOnly::switches`].
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    overrides: BTreeMap<String, ChannelToggles>,
    /// Each [`RowOnly::unaffected`].
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    exempt: BTreeMap<String, BTreeSet<String>>,
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    refusals: BTreeMap<String, ClassUndo>,
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    frequency: BTreeMap<String, Frequency>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    quiet_hours: Option<OwnQuietHours>,
}

impl From<StoredSettings> for Settings {
    fn from(stored: StoredSettings) -> Self {
        let StoredSettings { every, categories, overrides, exempt, refusals, frequency, quiet_hours } = stored;
        let mut row_only = BTreeMap::<String, RowOnly>::new();
        for (name, switches) in overrides {
            row_only.entry(name).or_default().switches = switches;
        }
        for (name, unaffected) in exempt {
            row_only.entry(name).or_default().unaffected = Some(unaffected);
        }
        Self { every, categories, row_only, undo: refusals, frequency, quiet_hours }
    }
}

impl From<Settings> for StoredSettings {
    fn from(settings: Settings) -> Self {
        let Settings { every, categories, row_only, undo, frequency, quiet_hours } = settings;
        let mut overrides = BTreeMap::new();
        let mut exempt = BTreeMap::new();
        for (name, RowOnly { switches, unaffected }) in row_only {
            if !is_unset(&switches) || unaffected.is_none() {
                overrides.insert(name.clone(), switches);
            }
            exempt.extend(unaffected.map(|categories| (name, categories)));
        }
        Self { every, categories, overrides, exempt, refusals: undo, frequency, quiet_hours }
    }
}
