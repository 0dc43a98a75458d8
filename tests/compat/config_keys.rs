//! Checks that the configuration keys of earlier releases still exist, by probing them through `check-config`.
//!
//! A probe sets one key to a value of the wrong type. The key exists unless its error message matches that of a
//! deliberately unknown key. In a path, `example` stands for any name, `[]` marks a list of tables, and a provider is
//! named after its kind.

use std::collections::BTreeMap;

use serde_json::Value;

use crate::api::expect_str;
use crate::fixture::{Names, recorded_names};
use crate::program::belfry_command;

pub const SNAPSHOT: &str = "config-keys.txt";
const UNKNOWN_KEY: &str = "zzzzzzzzzz";

struct Prober {
    directory: tempfile::TempDir,
    /// The first words of the message about an unknown key.
    unknown_key_message_prefix: String,
}

impl Prober {
    fn new() -> Self {
        let mut prober = Self { directory: tempfile::tempdir().unwrap(), unknown_key_message_prefix: String::new() };
        let (_, message) = prober.probe_problems(&[UNKNOWN_KEY]).remove(0);
        prober.unknown_key_message_prefix = message.split(' ').take(2).collect::<Vec<_>>().join(" ");
        prober
    }

    /// The key and the message of each problem that setting `paths`, which are keys of one table, causes.
    fn probe_problems(&self, paths: &[&str]) -> Vec<(String, String)> {
        let mut config = String::new();
        for path in paths {
            config +=
                &format!("{} = [[0.5]]{}\n", path.replace("[].", " = [{ "), " }]".repeat(path.matches("[].").count()));
        }
        if let ["providers", kind, key, ..] = paths[0].split('.').collect::<Vec<_>>()[..]
            && key != "kind"
        {
            config += &format!("\nproviders.{kind}.kind = \"{kind}\"");
        }
        std::fs::write(self.directory.path().join("probe.toml"), config).unwrap();
        let arguments = ["check-config", "--config", "probe.toml", "--output", "json"];
        let output = belfry_command(self.directory.path()).args(arguments).output().unwrap();
        let report: Value = serde_json::from_slice(&output.stdout).unwrap();
        let problems = report["problems"].as_array().into_iter().flatten();
        problems
            .map(|problem| (expect_str(&problem["key"]).to_owned(), expect_str(&problem["problem"]).to_owned()))
            .collect()
    }

    /// The message that rejects `path` as an unknown key, or its provider kind as an unknown kind.
    fn rejection_message(&self, path: &str) -> Option<String> {
        let kind_key = path.strip_prefix("providers.").and_then(|rest| rest.split_once('.'));
        let kind_key = kind_key.map(|(kind, _)| format!("providers.{kind}.kind"));
        let is_rejection = |(key, message): &(String, String)| {
            message.contains(&self.unknown_key_message_prefix)
                || message.starts_with("unknown channel")
                || Some(key) == kind_key.as_ref()
        };
        self.probe_problems(&[path]).into_iter().find(is_rejection).map(|(_, message)| message)
    }

    /// Whether a single probe shows that all of a table's `paths` exist: only an unknown key after them is rejected.
    fn knows_all(&self, table: &str, paths: &[&str]) -> bool {
        let control_key = format!("{table}.{UNKNOWN_KEY}");
        let mut problems = self.probe_problems(&[paths, &[control_key.as_str()]].concat());
        problems.retain(|(_, message)| message.contains(&self.unknown_key_message_prefix));
        matches!(&problems[..], [(key, _)] if *key == control_key)
    }

    /// Adds the keys below `prefix`, parsed from the valid keys that an "unknown key" error lists. Returns whether
    /// there was such an error.
    fn collect_child_keys(&self, prefix: &str, names: &mut Names) -> bool {
        let Some(message) = self.rejection_message(&format!("{prefix}{UNKNOWN_KEY}")) else { return false };
        for child in parse_trailing_list(&message) {
            self.collect_key_and_children(&format!("{prefix}{child}"), names);
        }
        true
    }

    fn collect_key_and_children(&self, path: &str, names: &mut Names) {
        names.insert(path.to_owned());
        if path != "providers" {
            [".", ".example.", "[]."]
                .iter()
                .any(|separator| self.collect_child_keys(&format!("{path}{separator}"), names));
        }
    }
}

/// The comma-separated names at the end of a message.
fn parse_trailing_list(message: &str) -> Vec<&str> {
    let names = message.rsplit("expected one of").next().unwrap().split(',').filter_map(|item| item.rsplit(' ').next());
    names.map(|name| name.trim_matches(['"', '`', '.'])).filter(|name| !name.is_empty()).collect()
}

pub fn discover_keys() -> Names {
    let (prober, mut names) = (Prober::new(), Names::new());
    prober.collect_child_keys("", &mut names);
    for kind in parse_trailing_list(&prober.rejection_message(&format!("providers.{UNKNOWN_KEY}.url")).unwrap()) {
        prober.collect_child_keys(&format!("providers.{kind}."), &mut names);
        // Add `pace` explicitly: every provider kind has it, but the "unknown key" error does not list it.
        prober.collect_key_and_children(&format!("providers.{kind}.pace"), &mut names);
    }
    names
}

#[test]
fn keys_remain() {
    let prober = Prober::new();
    for control_key in ["http.listenx", "classes.example.retry.basex", "providers.smtp.urlx", "providers.smtpx.url"] {
        assert!(
            prober.rejection_message(control_key).is_some(),
            "the probe does not detect that {control_key} is unknown"
        );
    }
    assert!(!prober.knows_all("providers.smtp", &["providers.smtp.url", "providers.smtp.urlx"]));
    let keys = recorded_names(SNAPSHOT);
    let mut keys_by_table: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
    for key in &keys {
        keys_by_table.entry(key.rsplit_once('.').unwrap_or_default().0).or_default().push(key);
    }
    keys_by_table.retain(|table, keys| !prober.knows_all(table, keys));
    let missing_keys: Vec<&str> =
        keys_by_table.into_values().flatten().filter(|key| prober.rejection_message(key).is_some()).collect();
    assert!(missing_keys.is_empty(), "entries of {SNAPSHOT} have disappeared: {missing_keys:#?}");
}
