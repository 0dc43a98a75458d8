//! Stored settings: a layer between the defaults and the file, with the same keys and the same validation.

mod change;
mod forms;
pub mod keys;
mod origins;
mod view;

use std::collections::BTreeMap;
use std::net::SocketAddr;

use belfry_admin::settings::{StoredSettings, Values};
use belfry_api::key_format::LIVE_ENVIRONMENT;
use belfry_api::settings_host::{EntryKey, Section};
use belfry_core::policy::held::HeldMessages;
use belfry_domain::ChannelKind;
use figment::value::{Dict, Value};
use serde::{Deserialize, Serialize};

use super::reader::ConfigReader;
use super::{
    Config, ConfigErrors, ConfigProblem, ConfigWarning, Origin, SenderConfig, caps, check, layers, provider, secrets,
    show,
};
pub use change::stored_urls;
pub use forms::forms;
use keys::Allowlist;

/// The `[settings]` section.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct SettingsConfig {
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub editable: Option<bool>,
    /// The DNS servers that are asked for senders' records, instead of the machine's.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub dns_servers: Option<Vec<SocketAddr>>,
}

#[derive(Clone, Debug, Default)]
pub struct StoredState {
    pub revision: u64,
    /// The entries that are not in effect, each with its problems, by dotted key.
    pub problems: BTreeMap<String, Vec<ConfigProblem>>,
    pub held: HeldMessages,
    /// The stored keys that the file or the environment overrides.
    overridden_keys: Vec<(String, Origin)>,
}

impl StoredState {
    /// Says why the entry at a dotted key is not in effect, if it is not.
    #[must_use]
    pub fn describe_problems(&self, entry: &str) -> Option<String> {
        let describe = |problem: &ConfigProblem| format!("{}: {}", problem.key, problem.message);
        Some(Vec::from_iter(self.problems.get(entry)?.iter().map(describe)).join("; "))
    }

    /// For a problem that could concern any message.
    fn hold_all(&mut self, entry: &str, reason: String) {
        self.held.all = true;
        self.problems.insert(entry.to_owned(), vec![stored_problem(entry.to_owned(), reason)]);
    }
}

/// A further check of a configuration: whether its providers can be built.
pub type BuildCheck<'a> = &'a dyn Fn(&Config) -> Result<(), ConfigErrors>;

type Entry = (EntryKey, Values);

impl Config {
    /// Returns the file or variable that sets `key` or a key below it.
    #[must_use]
    pub fn fixed_origin(&self, key: &str) -> Option<Origin> {
        let mut overrides = self.layers.overrides();
        overrides.rfind(|layer| layers::find(&layer.tree, key).is_some()).map(|layer| layer.origin.clone())
    }

    /// Adds the stored settings to a configuration that has none. The messages that depend on an invalid entry are held.
    #[must_use]
    pub fn with_stored(&self, settings: &StoredSettings, build_check: BuildCheck<'_>) -> Self {
        let mut state = StoredState { revision: settings.revision, ..StoredState::default() };
        let entries = self.effective_entries(settings, &mut state);
        let mut search = ValidEntries { base: self, build_check, entries: Vec::new(), config: self.clone(), state };
        search.add(&entries);
        let ValidEntries { config, state, .. } = search;
        Self { stored: state, ..config }
    }

    /// Holds every message, because the stored settings cannot be read.
    #[must_use]
    pub fn with_unreadable_settings(&self, reason: String) -> Self {
        let mut config = self.clone();
        config.stored.hold_all("settings", reason);
        config
    }

    /// Returns the entries to apply, each after those that it can refer to.
    fn effective_entries(&self, settings: &StoredSettings, state: &mut StoredState) -> Vec<Entry> {
        let mut entries = Vec::new();
        for (dotted_key, entry) in &settings.entries {
            let Some(key) =
                EntryKey::split_section(dotted_key).and_then(|(section, name)| EntryKey::parse(section, name))
            else {
                state.hold_all(dotted_key, "this version of Belfry has no such section".into());
                continue;
            };
            state.overridden_keys.extend(self.overridden_keys(&key, &entry.values));
            if self.whole_entry_origin(&key).is_none() {
                entries.push((key, entry.values.clone()));
            }
        }
        entries.sort_by_key(|(key, _)| key.section);
        entries
    }

    /// Returns the file or variable that makes an entry read-only as a whole.
    fn whole_entry_origin(&self, key: &EntryKey) -> Option<Origin> {
        self.fixed_origin(&key.to_string()).filter(|_| {
            matches!(key.section, Section::Providers | Section::AlertTargets) || key.section.is_single_value()
        })
    }

    /// Returns the dotted keys of an entry's `values` that the file or the environment sets too.
    fn overridden_keys(&self, key: &EntryKey, values: &Values) -> Vec<(String, Origin)> {
        if let Some(origin) = self.whole_entry_origin(key) {
            return vec![(key.to_string(), origin)];
        }
        let mut leaf_keys = Vec::new();
        collect_leaf_keys(&key.to_string(), values, &mut leaf_keys);
        let find_origin = |leaf: &str| self.fixed_origin(leaf).or_else(|| self.fixed_origin(&format!("{leaf}_file")));
        leaf_keys.into_iter().filter_map(|leaf| find_origin(&leaf).map(|origin| (leaf, origin))).collect()
    }

    /// Reads and validates `entries` on top of this configuration. It reads no file again, so an edit that has not been
    /// reloaded stays without effect.
    pub fn add_entries(&self, entries: &[Entry]) -> Result<Self, ConfigErrors> {
        let mut problems: Vec<ConfigProblem> = entries.iter().flat_map(storable_problems).collect();
        if !problems.is_empty() {
            return Err(ConfigErrors { problems });
        }
        let layers = self.layers.with_stored(to_tree(entries), &mut problems);
        let mut reader = ConfigReader::from_layers(layers.clone(), problems);
        let origin_of = |key: &str| layers.origin(key).unwrap_or(Origin::Default);
        let mut config = self.clone();
        for (key, _) in entries {
            config.read_entry(&mut reader, key, &origin_of);
        }
        let ConfigReader { reported_keys, mut problems, .. } = reader;
        let check_problems = check::check(&config, &origin_of, &problems);
        problems.extend(check_problems.into_iter().filter(|problem| !reported_keys.contains(&problem.key)));
        if !problems.is_empty() {
            return Err(ConfigErrors { problems });
        }
        config.origins = show::collect_origins(&config, &origin_of);
        Ok(config)
    }

    fn read_entry(&mut self, reader: &mut ConfigReader, key: &EntryKey, origin_of: &dyn Fn(&str) -> Origin) {
        let dotted_key = key.to_string();
        let name = key.name.clone();
        match key.section {
            Section::Http if key.is_cors_origins() => {
                match layers::find(&reader.tree, &dotted_key).and_then(|list| list.deserialize::<Vec<String>>().ok()) {
                    Some(origins) => self.http.cors_origins = origins,
                    None => reader.report(&dotted_key, "expected a list such as [\"https://app.example.com\"]"),
                }
            }
            Section::Http => match layers::find(&reader.tree, &dotted_key).and_then(Value::as_str) {
                Some(url) => self.http.public_url = Some(url.to_owned()),
                None => reader.report(&dotted_key, "expected a URL such as \"https://notify.example.com\""),
            },
            Section::Outbox => match layers::find(&reader.tree, &dotted_key).and_then(Value::to_bool) {
                Some(fallback) => self.outbox.fallback = Some(fallback),
                None => reader.report(&dotted_key, "expected true or false"),
            },
            Section::Providers => {
                if let Some(mut provider) = provider::read_provider(reader, &dotted_key, self.registry) {
                    secrets::load_provider_secrets(&name, &mut provider, origin_of, &mut reader.problems);
                    self.providers.insert(name, provider);
                }
            }
            Section::Senders => {
                if let Some(mut sender) = reader.read_section::<SenderConfig>(&dotted_key) {
                    let loaded_key = self.senders.get(&name).and_then(|sender| sender.dkim_key.clone());
                    sender.dkim_key = loaded_key.or(sender.dkim_key);
                    self.senders.insert(name, sender);
                }
            }
            Section::Channels => {
                self.channels.extend(name.parse::<ChannelKind>().ok().zip(reader.read_section(&dotted_key)))
            }
            Section::Environments => self.environments.extend(Some(name).zip(reader.read_section(&dotted_key))),
            Section::Classes => self.classes.extend(Some(name).zip(reader.read_section(&dotted_key))),
            Section::AlertTargets => self.alerts.to.extend(Some(name).zip(reader.read_section(&dotted_key))),
            Section::Caps => self.caps.extend(Some(name).zip(reader.read_section(&dotted_key))),
        }
    }

    pub(super) fn stored_warnings(&self) -> Vec<ConfigWarning> {
        let invalid = self.stored.problems.keys().map(|key| {
            let problem = self.stored.describe_problems(key).unwrap_or_default();
            let consequence = EntryKey::consequence_of_problem(key);
            let message = format!("is stored but cannot be applied, so {consequence}: {problem}");
            (key.clone(), message, true)
        });
        let overridden = self.stored.overridden_keys.iter();
        let overridden =
            overridden.map(|(key, origin)| (key.clone(), format!("is stored, but {origin} overrides it"), false));
        let live_key = format!("environments.{LIVE_ENVIRONMENT}");
        let is_live_restricted =
            self.environments.contains_key(LIVE_ENVIRONMENT) && self.fixed_origin(&live_key).is_none();
        let live = is_live_restricted.then(|| (live_key, "sends production messages to the outbox".to_owned(), false));
        let warnings = invalid.chain(overridden).chain(live);
        warnings.map(|(key, message, is_serious)| ConfigWarning { key, message, is_serious }).collect()
    }
}

/// Finds the entries that are valid together.
struct ValidEntries<'a> {
    base: &'a Config,
    build_check: BuildCheck<'a>,
    entries: Vec<Entry>,
    /// `base` with `entries`.
    config: Config,
    state: StoredState,
}

impl ValidEntries<'_> {
    /// Bisects, so that valid settings are checked once, and a bad entry among hundreds is found in a few steps.
    fn add(&mut self, candidates: &[Entry]) {
        if candidates.is_empty() {
            return;
        }
        let Err(errors) = self.try_add(candidates) else { return };
        if let [(key, _)] = candidates {
            self.state.problems.insert(key.to_string(), errors.problems);
            return self.hold_messages(key);
        }
        let (first_half, second_half) = candidates.split_at(candidates.len() / 2);
        self.add(first_half);
        self.add(second_half);
    }

    fn try_add(&mut self, candidates: &[Entry]) -> Result<(), ConfigErrors> {
        let entries = [&self.entries, candidates].concat();
        let config = self.base.add_entries(&entries)?;
        (self.build_check)(&config)?;
        self.entries = entries;
        self.config = config;
        Ok(())
    }

    fn hold_messages(&mut self, key: &EntryKey) {
        let held = &mut self.state.held;
        let name = key.name.clone();
        match key.section {
            Section::Http if key.is_cors_origins() => {}
            Section::Http | Section::Outbox => held.all = true,
            Section::AlertTargets => {}
            // A stored class that lists a missing cap is invalid itself.
            Section::Caps => held.classes.extend(caps::classes_using_cap(&self.base.classes, &name)),
            Section::Classes => drop(held.classes.insert(name)),
            Section::Channels => held.channels.extend(name.parse::<ChannelKind>().ok()),
            Section::Senders => held.channels.extend([ChannelKind::Email, ChannelKind::Sms]),
            Section::Environments => drop(held.environments.insert(name)),
            Section::Providers => {
                held.providers.insert(name);
                // A placeholder keeps the channel valid, so that messages are accepted for the provider. It is never
                // built. If it fails too, so does the channel.
                let placeholder = Values::from_iter([("kind".to_owned(), "outbox".into())]);
                self.try_add(&[(key.clone(), placeholder)]).ok();
            }
        }
    }
}

fn stored_problem(key: String, message: impl Into<String>) -> ConfigProblem {
    ConfigProblem { key, origin: Origin::Stored, message: message.into(), missing_key: None }
}

/// Checked whenever settings are applied, and not only when they are written, because another version may have written them.
fn storable_problems((key, values): &Entry) -> Vec<ConfigProblem> {
    let mut problems = Allowlist::of_entry(key.section, values).check(values);
    if values.get("kind").is_some_and(|kind| kind == "ses") && !values.contains_key("access_key_id") {
        problems.push((
            "access_key_id".into(),
            "is required: a stored provider cannot use the machine's credentials".into(),
        ));
    }
    problems.into_iter().map(|(field, message)| stored_problem(format!("{key}.{field}"), message)).collect()
}

fn collect_leaf_keys(prefix: &str, values: &Values, leaf_keys: &mut Vec<String>) {
    for (name, value) in values {
        let key = format!("{prefix}.{name}");
        match value.as_object() {
            Some(table) => collect_leaf_keys(&key, table, leaf_keys),
            None => leaf_keys.push(key),
        }
    }
}

fn to_tree(entries: &[Entry]) -> Dict {
    let mut sections = Values::new();
    for (key, values) in entries {
        let value =
            if key.section.is_single_value() { values.get("value").cloned() } else { Some(values.clone().into()) };
        keys::insert(&mut sections, &key.to_string(), value.unwrap_or_default());
    }
    // JSON always converts.
    Value::serialize(sections).ok().and_then(Value::into_dict).unwrap_or_default()
}
