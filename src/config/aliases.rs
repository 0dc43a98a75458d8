//! Legacy key names, which remain valid. Each layer is translated to the current names before the layers are merged, so
//! a legacy name overrides a default like any other, and the rest of the code sees only current names.

use std::collections::BTreeMap;

use figment::value::{Dict, Value};

use super::problem::{ConfigProblem, Origin};

/// A key that has both a legacy and a current name.
pub struct Alias {
    /// The dotted path of the table that contains the key, using current names. `*` matches any name.
    pub table_pattern: &'static str,
    pub legacy_name: &'static str,
    pub current_name: &'static str,
    /// The values that have two names, as `(legacy, current)`.
    pub value_aliases: &'static [(&'static str, &'static str)],
}

const fn alias(table: &'static str, legacy: &'static str, current: &'static str) -> Alias {
    Alias { table_pattern: table, legacy_name: legacy, current_name: current, value_aliases: &[] }
}

pub const ALIASES: &[Alias] = &[
    alias("", "doors", "integrations"),
    alias("", "remember", "retention"),
    alias("alerts", "every", "interval"),
    alias("alerts", "lane_age", "max_queue_age"),
    alias("alerts", "stand_in", "takeover_delay"),
    alias("alerts", "unknown_age", "max_unknown_age"),
    alias("archive", "keep", "retention"),
    alias("caps.*", "then", "on_limit"),
    alias("classes.*", "gather", "digest_window"),
    alias("classes.*", "gather_most", "digest_max_items"),
    alias("classes.*", "keep_content", "content_retention"),
    Alias {
        value_aliases: &[("send_then_record", "at_least_once"), ("record_then_send", "at_most_once")],
        ..alias("classes.*", "order", "guarantee")
    },
    alias("classes.*", "window", "dedup_window"),
    alias("codes", "lock", "lockout"),
    alias("codes", "tries", "max_attempts"),
    alias("engine", "poll", "poll_interval"),
    alias("engine", "purge", "purge_interval"),
    alias("http", "limit", "rate_limit"),
    alias("integrations.alerts", "same_within", "dedup_window"),
    alias("integrations.apprise", "same_within", "dedup_window"),
    alias("outbox", "keep", "max_messages"),
    alias("outbox", "misbehave", "fault_injection"),
    alias("providers.*", "keep", "retention"),
    alias("providers.*", "keepalive_wait", "keepalive_timeout"),
    alias("providers.*", "key_window", "idempotency_window"),
    alias("providers.*", "pace", "rate_limit"),
    alias("providers.*.receipts.imap", "every", "poll_interval"),
    alias("providers.*.timeouts", "answer", "response"),
    alias("reconcile", "every", "interval"),
    alias("region", "homes", "urls"),
];

/// Returns the alias that has `name` as either of its names, in the table with the dotted key `table`.
fn find_alias(table: &str, name: &str) -> Option<&'static Alias> {
    let matches_table = |pattern: &str| {
        pattern.split('.').count() == table.split('.').count()
            && pattern.split('.').zip(table.split('.')).all(|(expected, part)| expected == "*" || expected == part)
    };
    ALIASES
        .iter()
        .find(|alias| (name == alias.legacy_name || name == alias.current_name) && matches_table(alias.table_pattern))
}

fn join_key(table: &str, name: &str) -> String {
    if table.is_empty() { name.to_owned() } else { format!("{table}.{name}") }
}

/// Replaces each part of the dotted `key` that has two names with the one that `choose_name` returns.
fn translate_key(key: &str, choose_name: fn(&Alias) -> &'static str) -> String {
    let (mut table, mut parts) = (String::new(), Vec::new());
    for part in key.split('.') {
        let (chosen_name, current_name) =
            find_alias(&table, part).map_or((part, part), |alias| (choose_name(alias), alias.current_name));
        parts.push(chosen_name);
        table = join_key(&table, current_name);
    }
    parts.join(".")
}

/// Returns the dotted `key` in current names.
pub fn current_key(key: &str) -> String {
    translate_key(key, |alias| alias.current_name)
}

/// Returns the dotted `key` in legacy names, which JSON output uses for backward compatibility.
#[must_use]
pub fn legacy_key(key: &str) -> String {
    translate_key(key, |alias| alias.legacy_name)
}

/// Returns the legacy name of `value` at the dotted `key`, if it has one.
#[must_use]
pub fn legacy_value(key: &str, value: &str) -> Option<&'static str> {
    let (table, name) = key.rsplit_once('.')?;
    find_alias(table, name)?.value_aliases.iter().find(|(_, current)| *current == value).map(|(legacy, _)| *legacy)
}

/// Translates one source of configuration, either a file or the whole environment, and reports the keys that it sets
/// under both names.
#[derive(Default)]
pub(super) struct AliasResolver {
    /// The name under which each key was first set, and where, by dotted key.
    first_use_by_key: BTreeMap<String, (String, Origin)>,
}

impl AliasResolver {
    /// Replaces the legacy names and values in `tree` with the current ones.
    pub fn resolve(&mut self, tree: &mut Dict, origin: &Origin, problems: &mut Vec<ConfigProblem>) {
        self.resolve_table("", tree, origin, problems);
    }

    fn resolve_table(&mut self, table: &str, entries: &mut Dict, origin: &Origin, problems: &mut Vec<ConfigProblem>) {
        for (name, mut value) in std::mem::take(entries) {
            let alias = find_alias(table, &name);
            let current_name = alias.map_or(name.as_str(), |alias| alias.current_name);
            let key = join_key(table, current_name);
            if let Some(alias) = alias {
                problems.extend(self.record_use(&key, &name, origin));
                if let Some((_, current)) =
                    alias.value_aliases.iter().find(|(legacy, _)| value.as_str() == Some(*legacy))
                {
                    value = Value::from(*current);
                }
            }
            if let Value::Dict(_, subtable) = &mut value {
                self.resolve_table(&key, subtable, origin, problems);
            }
            entries.insert(current_name.to_owned(), value);
        }
    }

    /// Records that `origin` sets `key` under `name`. Returns a problem if the key's other name is already in use.
    fn record_use(&mut self, key: &str, name: &str, origin: &Origin) -> Option<ConfigProblem> {
        let (first_name, first_origin) =
            &*self.first_use_by_key.entry(key.to_owned()).or_insert_with(|| (name.to_owned(), origin.clone()));
        if first_name == name {
            return None;
        }
        let first_origin_note = if first_origin == origin { String::new() } else { format!(" in {first_origin}") };
        let message =
            format!("is set under both of its names, \"{first_name}\"{first_origin_note} and \"{name}\"; use only one");
        Some(ConfigProblem { key: key.to_owned(), origin: origin.clone(), message, missing_key: None })
    }
}
