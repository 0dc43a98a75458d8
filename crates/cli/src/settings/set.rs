//! `settings set`: changes some keys of an entry, and keeps its others.

use std::path::Path;

use belfry_api::settings::MAX_ENTRY_BYTES;
use belfry_api::settings_host::views::{FieldType, SettingForm, SettingsView};
use belfry_api::settings_host::{EntryKey, Section};
use belfry_core::text::file;
use clap::Args;
use serde_json::{Value, json};

use super::{entry_path, parse_assignment, parse_entry, set_key};
use crate::client::{ApiResponse, Client, ServerArgs};
use crate::exit::{CommandError, Exit};

#[derive(Args)]
pub struct SetArgs {
    /// An entry such as providers.main, or a full key with its value, such as classes.marketing.track=clicks
    #[arg(value_name = "ENTRY", value_parser = parse_target)]
    pub(super) target: Target,
    #[command(flatten)]
    pub(super) server: ServerArgs,
    /// Such as kind=smtp, receipts.kind=ses or track=clicks,opens; a table is TOML; http.public_url and http.cors_origins take just their values
    #[arg(value_name = "KEY=VALUE")]
    values: Vec<String>,
    /// Read a key's value from a file, such as password=smtp.txt; may be repeated
    #[arg(long, value_name = "KEY=PATH", value_parser = parse_assignment)]
    file: Vec<(String, String)>,
    /// Read a key's value from an environment variable, such as password=SMTP_PASSWORD; may be repeated
    #[arg(long, value_name = "KEY=NAME", value_parser = parse_assignment)]
    variable: Vec<(String, String)>,
    /// Remove a stored key; may be repeated
    #[arg(long, value_name = "KEY")]
    unset: Vec<String>,
}

#[derive(Clone)]
pub(super) struct Target {
    pub entry: EntryKey,
    /// The rest of the argument, as it would be written after the entry.
    value: Option<String>,
}

/// Parses `ENTRY`, `ENTRY.KEY=VALUE`, or `ENTRY=VALUE` for an entry that has a single value.
fn parse_target(text: &str) -> Result<Target, String> {
    let Some((full_key, value)) = text.split_once('=') else {
        return Ok(Target { entry: parse_entry(text)?, value: None });
    };
    let (section, rest) =
        EntryKey::split_section(full_key).ok_or("must start with an entry, such as providers.main")?;
    let (name, key) = rest.split_once('.').unwrap_or((rest, ""));
    let entry = parse_entry(&format!("{section}.{name}"))?;
    let value = match (entry.section.is_single_value(), key.is_empty()) {
        (true, true) => value.to_owned(),
        (true, false) => return Err(format!("must look like {entry}=VALUE")),
        (false, true) => return Err(format!("must look like {entry}.KEY=VALUE")),
        (false, false) => format!("{key}={value}"),
    };
    Ok(Target { entry, value: Some(value) })
}

fn usage_error(message: String) -> CommandError {
    CommandError::new(Exit::Usage, message)
}

pub(super) async fn run(client: &Client, args: &SetArgs, settings: &SettingsView) -> Result<ApiResponse, CommandError> {
    let changes = args.changes(&settings.forms)?;
    let entry = settings.find(&args.target.entry);
    let stored = entry.map(|entry| json!(entry.stored)).unwrap_or_default();
    for key in args.unset.iter().filter(|key| entry.is_none_or(|entry| !entry.secrets.contains(key))) {
        if stored.pointer(&format!("/{}", key.replace('.', "/"))).is_none() {
            eprintln!("warning: {key} is not stored, so --unset has no effect");
        }
    }
    let apply = |entry: &Value| {
        let mut values = entry.get("stored").cloned().unwrap_or_else(|| json!({}));
        changes.iter().for_each(|(key, value)| set_key(&mut values, key, value.clone()));
        values
    };
    let key_for_pointer =
        |pointer: &str| Some(pointer.trim_start_matches("/path").strip_prefix('/')?.replace('/', "."));
    client.update(&entry_path(&args.target.entry), apply).await?.error_for_status_with_flags(&key_for_pointer)
}

impl SetArgs {
    /// Whether the key is read from a file or a variable, as secrets are.
    pub(super) fn reads_key(&self, key: &str) -> bool {
        self.file.iter().chain(&self.variable).any(|(read_key, _)| read_key == key)
    }

    /// Returns the values on the command line, with their keys relative to the entry.
    fn relative_values(&self) -> Result<Vec<String>, CommandError> {
        let mut values = Vec::from_iter(self.target.value.clone());
        for text in &self.values {
            values.push(match parse_target(text) {
                Ok(Target { entry, value: Some(value) }) if entry == self.target.entry => value,
                Ok(Target { entry, value: Some(_) }) => {
                    return Err(usage_error(format!("one command changes one entry; set {entry} separately")));
                }
                _ => text.clone(),
            });
        }
        Ok(values)
    }

    /// Returns the new values by dotted key.
    fn changes(&self, forms: &[SettingForm]) -> Result<Vec<(String, Value)>, CommandError> {
        let section = self.target.entry.section;
        let fields = || forms.iter().filter(|form| form.section == section.name()).flat_map(|form| &form.fields);
        let mut changes = Vec::from_iter(self.unset.iter().map(|key| (key.clone(), Value::Null)));
        let is_origin_list = self.target.entry.is_cors_origins();
        let values = self.relative_values()?;
        // Origins may also be given as separate arguments.
        let joined_origins = (is_origin_list && !values.is_empty()).then(|| vec![values.join(",")]);
        for text in joined_origins.as_ref().unwrap_or(&values) {
            let (key, text) = match text.split_once('=') {
                _ if section.is_single_value() => ("value", text.strip_prefix("value=").unwrap_or(text)),
                Some(assignment) => assignment,
                None => return Err(usage_error("each value must look like KEY=VALUE".into())),
            };
            let value = match fields().find(|field| field.key == key).map(|field| field.field_type) {
                _ if is_origin_list => parse_value(text, Some(FieldType::List)),
                None if let Some(inline_key) = key.strip_suffix("_file") => {
                    return Err(usage_error(format!("{key} cannot be stored; use --file {inline_key}=PATH")));
                }
                // Of an alert target's addresses, only URLs are secret.
                Some(FieldType::Secret) if section == Section::AlertTargets && !text.contains("://") => text.into(),
                Some(FieldType::Secret | FieldType::MultilineSecret) => {
                    return Err(usage_error(format!(
                        "{key} is a secret, which other users could read in the command line; use --file {key}=PATH or \
                         --variable {key}=NAME"
                    )));
                }
                field_type => parse_value(text, field_type),
            };
            changes.push((key.to_owned(), value));
        }
        for (key, path) in &self.file {
            let text = file::read(Path::new(path), MAX_ENTRY_BYTES as u64)
                .map_err(|error| usage_error(format!("--file {key}: {path} cannot be read: {error}")))?;
            changes.push((key.clone(), text.into()));
        }
        for (key, name) in &self.variable {
            #[expect(clippy::disallowed_methods, reason = "the user names the variable")]
            let text =
                std::env::var(name).map_err(|_| usage_error(format!("--variable {key}: that variable is not set")))?;
            changes.push((key.clone(), text.into()));
        }
        if changes.is_empty() {
            return Err(usage_error("give at least one KEY=VALUE, --file, --variable or --unset".into()));
        }
        Ok(changes)
    }
}

/// Reads a value as TOML, unless its key takes text. A list may also be separated by commas.
fn parse_value(text: &str, field_type: Option<FieldType>) -> Value {
    let toml_value = format!("value = {text}").parse::<toml::Table>().ok().and_then(|mut table| table.remove("value"));
    let json_value = toml_value.filter(|value| !value.is_datetime()).and_then(|value| serde_json::to_value(value).ok());
    match (field_type, json_value) {
        (Some(FieldType::Text | FieldType::Multiline), _) => text.into(),
        (Some(FieldType::List), Some(list @ Value::Array(_))) => list,
        (Some(FieldType::List), _) => text.split(',').map(str::trim).filter(|item| !item.is_empty()).collect(),
        (_, value) => value.unwrap_or_else(|| text.into()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_value_has_the_type_of_its_key() {
        for (text, field_type, expected) in [
            ("100000000000001", Some(FieldType::Text), json!("100000000000001")),
            ("+46700000001", Some(FieldType::List), json!(["+46700000001"])),
            ("clicks, opens", Some(FieldType::List), json!(["clicks", "opens"])),
            ("[\"a,b\"]", Some(FieldType::List), json!(["a,b"])),
            ("", Some(FieldType::List), json!([])),
            ("8", Some(FieldType::Number), json!(8)),
            ("{ main = 1 }", Some(FieldType::Json), json!({"main": 1})),
            ("2026-12-01", None, json!("2026-12-01")),
            ("smtp", None, json!("smtp")),
        ] {
            assert_eq!(parse_value(text, field_type), expected, "{text}");
        }
    }
}
