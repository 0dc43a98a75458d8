//! Writes the stored settings in the form of a configuration file.

use belfry_api::settings_host::views::SettingView;
use serde_json::{Map, Value};

use super::set_key;

const DKIM_NOTE: &str = "# A DKIM key that Belfry generated cannot be exported. Leave its sender out of this file, or publish a\n\
                         # new key under another selector.\n\n";
const VAPID_NOTE: &str = "# A Web Push key that Belfry generated cannot be exported. Leave its provider out of this file, because\n\
                          # subscriptions stop working with another key.\n\n";

pub(super) fn to_toml(entries: &[SettingView]) -> anyhow::Result<String> {
    let mut file = Value::from(Map::new());
    for entry in entries.iter().filter(|entry| entry.etag.is_some() && entry.read_only.is_none()) {
        let key = format!("{}.{}", entry.section, entry.name);
        let value = entry.stored.get("value").filter(|_| ["http", "outbox"].contains(&entry.section.as_str()));
        set_key(&mut file, &key, value.cloned().unwrap_or_else(|| entry.stored.clone().into()));
        for secret in &entry.secrets {
            set_key(&mut file, &format!("{key}.{secret}_file"), format!("secrets/{key}.{secret}").into());
        }
    }
    let note_for = |key: &str, note: &'static str| {
        let stored_entries = entries.iter().filter(|entry| entry.etag.is_some());
        if stored_entries.flat_map(|entry| &entry.secrets).any(|secret| secret == key) { note } else { "" }
    };
    let text = toml::to_string(&file)?;
    Ok([note_for("dkim_key", DKIM_NOTE), note_for("vapid_key", VAPID_NOTE), text.as_str()].concat())
}
