//! Configuration layers: the embedded defaults, overridden by stored settings, then a file, then the environment.
//! Layers are kept separately so that the origin of every value can be reported.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use belfry_core::text::file;
use figment::value::{Dict, Value};

use super::otel::OtelVariables;
use super::platform::{Platform, listen_on_pod_ip_family};
use super::problem::{ConfigProblem, Origin};
use super::url_passwords;
use super::variables::{self, VariableKind};

/// The complete, commented defaults.
pub const DEFAULTS: &str = include_str!("../../config/default.toml");
/// `BELFRY__SECTION__KEY` overrides `section.key`.
pub const ENV_PREFIX: &str = "BELFRY__";

/// The inputs from which a configuration is loaded.
#[derive(Clone, Debug, Default)]
pub struct ConfigSources {
    pub file: Option<PathBuf>,
    /// The environment variables to consider.
    pub env: BTreeMap<String, String>,
}

impl ConfigSources {
    /// Returns the keys that the file sets and the environment changes.
    #[must_use]
    pub fn overridden_keys(&self) -> Vec<String> {
        let layers = Layers::read(self, &mut Vec::new());
        let merged = layers.merged();
        let file = layers.layers.iter().find(|layer| matches!(layer.origin, Origin::File(_)));
        let is_changed = |key: &&String| {
            file.and_then(|file| find(&file.tree, key)).is_some_and(|value| Some(value) != find(&merged, key))
        };
        layers.raw_env_values.keys().filter(is_changed).cloned().collect()
    }

    /// Uses `file` and this process's environment. A `BELFRY*` variable that is not valid Unicode is converted lossily,
    /// so that its value is rejected rather than silently ignored.
    #[must_use]
    pub fn from_environment(file: Option<PathBuf>) -> Self {
        let to_strings = |(name, value): (std::ffi::OsString, std::ffi::OsString)| {
            let name = name.into_string().ok()?;
            let is_belfry_variable = name.starts_with("BELFRY");
            let value = value.into_string().or_else(|raw_value| {
                if is_belfry_variable { Ok(raw_value.to_string_lossy().into()) } else { Err(raw_value) }
            });
            Some((name, value.ok()?))
        };
        Self { file, env: std::env::vars_os().filter_map(to_strings).collect() }
    }
}

#[derive(Clone)]
pub(super) struct Layer {
    pub origin: Origin,
    pub tree: Dict,
}

#[derive(Clone, Default)]
pub(super) struct Layers {
    pub layers: Vec<Layer>,
    /// Raw text of each environment override, by key. Needed for strings that only look like numbers, dates or lists.
    pub raw_env_values: BTreeMap<String, String>,
    /// Environment variables that start with Belfry's prefix but are not recognized.
    pub unknown_variables: Vec<String>,
    pub platform: Platform,
    pub otel: OtelVariables,
}

/// A setting from an environment variable.
pub(super) struct Override {
    pub variable: String,
    /// The dotted key.
    pub key: String,
    pub text: String,
}

impl Override {
    /// Whether this sets `key`, directly or through its `_file` form.
    pub fn sets(&self, key: &str) -> bool {
        self.key.strip_prefix(key).is_some_and(|suffix| suffix.is_empty() || suffix == "_file")
    }
}

/// Prints no value, since environment variables hold secrets.
impl std::fmt::Debug for Layers {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        out.debug_list().entries(self.layers.iter().map(|layer| &layer.origin)).finish()
    }
}

impl Layers {
    pub fn read(sources: &ConfigSources, problems: &mut Vec<ConfigProblem>) -> Self {
        let mut layers = vec![Layer { origin: Origin::Default, tree: Dict::new() }];
        parse_toml(&mut layers[0], DEFAULTS, problems);
        if let Some(path) = &sources.file {
            layers.extend(read_file(path, problems));
        }
        let mut unknown_variables = Vec::new();
        let mut overrides = read_overrides(sources, &mut unknown_variables, problems);
        let platform = Platform::read(sources, &mut overrides, problems);
        listen_on_pod_ip_family(sources, &mut overrides);
        url_passwords::extract_passwords(&mut overrides, problems);
        let mut raw_env_values = BTreeMap::new();
        for Override { variable, key, text } in overrides {
            layers.push(Layer { origin: Origin::Env(variable), tree: tree_of(&key, parse_env_value(&text)) });
            raw_env_values.insert(key, text);
        }
        let otel = OtelVariables::read(sources, &mut layers);
        Self { layers, raw_env_values, unknown_variables, platform, otel }
    }

    /// Returns these layers with the stored settings right above the defaults.
    pub fn with_stored(&self, tree: Dict, problems: &mut Vec<ConfigProblem>) -> Self {
        let mut layer = Layer { origin: Origin::Stored, tree };
        remove_invalid_names(&mut layer, &mut Vec::new(), problems);
        let mut layers = self.clone();
        layers.layers.insert(1, layer);
        layers
    }

    /// Returns the file's and the environment's layers.
    pub fn overrides(&self) -> impl DoubleEndedIterator<Item = &Layer> {
        self.layers.iter().filter(|layer| !matches!(layer.origin, Origin::Default | Origin::Stored))
    }

    /// Merges all layers key by key; later layers override earlier ones.
    pub fn merged(&self) -> Dict {
        let mut tree = Dict::new();
        for layer in &self.layers {
            merge(&mut tree, &layer.tree);
        }
        tree
    }

    pub fn defaults(&self) -> &Dict {
        &self.layers[0].tree
    }

    pub fn add_default(&mut self, key: &str, value: Value) {
        merge(&mut self.layers[0].tree, &tree_of(key, value));
    }

    /// Returns the origin of the last layer that sets `key`.
    pub fn origin(&self, key: &str) -> Option<Origin> {
        self.layers.iter().rev().find(|layer| find(&layer.tree, key).is_some()).map(|layer| layer.origin.clone())
    }
}

/// Returns the tree that has only this value, at a dotted key.
fn tree_of(key: &str, value: Value) -> Dict {
    let nest = |value, name: &str| Value::from(Dict::from([(name.to_owned(), value)]));
    key.rsplit('.').fold(value, nest).into_dict().unwrap_or_default()
}

/// Returns the settings of the `BELFRY__` variables, and reports or collects other variables with Belfry's prefix.
fn read_overrides(
    sources: &ConfigSources,
    unknown_variables: &mut Vec<String>,
    problems: &mut Vec<ConfigProblem>,
) -> Vec<Override> {
    let mut overrides = Vec::new();
    for name in sources.env.keys() {
        let Some(text) = sources.variable(name) else { continue };
        let mut report = |message: String| {
            problems.push(ConfigProblem {
                key: String::new(),
                origin: Origin::Env(name.clone()),
                message,
                missing_key: None,
            });
        };
        let Some(key_suffix) = name.strip_prefix(ENV_PREFIX) else {
            match variables::classify_variable(name) {
                VariableKind::Ignored => {}
                VariableKind::Unknown => unknown_variables.push(name.clone()),
                VariableKind::Mistyped(message) => report(message),
            }
            continue;
        };
        let key = key_suffix.to_lowercase().replace("__", ".");
        if !key.contains('.') || key.split('.').any(str::is_empty) {
            report("does not name a key: expected BELFRY__SECTION__KEY".into());
            continue;
        }
        overrides.push(Override { variable: name.clone(), key, text: text.to_owned() });
    }
    overrides
}

fn read_file(path: &Path, problems: &mut Vec<ConfigProblem>) -> Option<Layer> {
    let mut layer = Layer { origin: Origin::File(path.to_owned()), tree: Dict::new() };
    match file::read(path, file::MAX_SMALL_FILE_BYTES) {
        Ok(text) => parse_toml(&mut layer, &text, problems),
        Err(error) => {
            let message = format!("cannot be read: {error}");
            problems.push(ConfigProblem { key: String::new(), origin: layer.origin, message, missing_key: None });
            return None;
        }
    }
    Some(layer)
}

fn parse_toml(layer: &mut Layer, text: &str, problems: &mut Vec<ConfigProblem>) {
    match toml::from_str::<Dict>(text) {
        Ok(tree) => layer.tree = tree,
        Err(error) => {
            // Avoid the error's `Display` output: it quotes the line, which may contain a secret.
            let line = error.span().map_or(0, |span| text[..span.start.min(text.len())].matches('\n').count() + 1);
            let message =
                format!("line {line} is not valid TOML: {}", belfry_templates::toml_error::describe(&error, text));
            problems.push(ConfigProblem {
                key: String::new(),
                origin: layer.origin.clone(),
                message,
                missing_key: None,
            });
            return;
        }
    }
    remove_invalid_names(layer, &mut Vec::new(), problems);
}

/// Reports and removes names that cannot be part of a dotted key.
fn remove_invalid_names(layer: &mut Layer, path: &mut Vec<String>, problems: &mut Vec<ConfigProblem>) {
    let Some(names) = key_names_at_path(&layer.tree, path) else { return };
    for name in names {
        path.push(name.clone());
        if name.is_empty() || name.contains('.') {
            let message =
                format!("contains the invalid name {name:?}: names may contain only letters, digits, \"-\" and \"_\"");
            problems.push(ConfigProblem {
                key: path[..path.len() - 1].join("."),
                origin: layer.origin.clone(),
                message,
                missing_key: None,
            });
            if let Some(parent_table) = table_at_path_mut(&mut layer.tree, &path[..path.len() - 1]) {
                parent_table.remove(&name);
            }
        } else {
            remove_invalid_names(layer, path, problems);
        }
        path.pop();
    }
}

fn key_names_at_path(tree: &Dict, path: &[String]) -> Option<Vec<String>> {
    let mut table = tree;
    for name in path {
        table = match table.get(name)? {
            Value::Dict(_, subtable) => subtable,
            _ => return None,
        };
    }
    Some(table.keys().cloned().collect())
}

/// Parses an environment variable's text as a TOML value, falling back to a plain string.
fn parse_env_value(text: &str) -> Value {
    match toml::from_str::<Dict>(&format!("value = {text}")) {
        Ok(mut tree) if tree.len() == 1 => tree.remove("value").unwrap_or_else(|| Value::from(text)),
        Ok(_) | Err(_) => Value::from(text),
    }
}

/// Merges `source` into `target`: tables recursively, while any other value replaces the existing one.
fn merge(target: &mut Dict, source: &Dict) {
    for (name, value) in source {
        match (target.get_mut(name), value) {
            (Some(Value::Dict(_, base)), Value::Dict(_, overrides)) => merge(base, overrides),
            _ => {
                target.insert(name.clone(), value.clone());
            }
        }
    }
}

/// Returns the value at the dotted `key`.
pub(super) fn find<'a>(tree: &'a Dict, key: &str) -> Option<&'a Value> {
    let (first_part, remaining_key) =
        key.split_once('.').map_or((key, None), |(first_part, remaining_key)| (first_part, Some(remaining_key)));
    let value = tree.get(first_part)?;
    match (remaining_key, value) {
        (None, _) => Some(value),
        (Some(remaining_key), Value::Dict(_, subtable)) => find(subtable, remaining_key),
        (Some(_), _) => None,
    }
}

fn table_at_path_mut<'a>(tree: &'a mut Dict, path: &[String]) -> Option<&'a mut Dict> {
    let mut table = tree;
    for name in path {
        table = match table.get_mut(name)? {
            Value::Dict(_, subtable) => subtable,
            _ => return None,
        };
    }
    Some(table)
}

/// Removes the dotted `key`. Returns whether it existed.
pub(super) fn remove(tree: &mut Dict, key: &str) -> bool {
    let parts: Vec<String> = key.split('.').map(str::to_owned).collect();
    let Some((leaf_name, parents)) = parts.split_last() else { return false };
    table_at_path_mut(tree, parents).is_some_and(|parent_table| parent_table.remove(leaf_name).is_some())
}

/// Sets the dotted `key`. Returns `false` if its parent table does not exist.
pub(super) fn insert(tree: &mut Dict, key: &str, value: Value) -> bool {
    let parts: Vec<String> = key.split('.').map(str::to_owned).collect();
    let Some((leaf_name, parents)) = parts.split_last() else { return false };
    table_at_path_mut(tree, parents).map(|parent_table| parent_table.insert(leaf_name.clone(), value)).is_some()
}
