//! Describes the keys that can be stored, for the dashboard's forms. They come from the commented examples in the
//! defaults file, as the configuration reference does.

use belfry_api::settings_host::views::{FieldType, SettingField, SettingForm};
use belfry_api::settings_host::{EntryKey, Section};
use belfry_domain::ChannelKind;
use toml::Value;

use super::keys::Allowlist;
use crate::config::reference::{self, ConfigKey, Section as ExampleSection};
use crate::config::{DEFAULTS, RegisteredKind};

/// The inline tables that have a field for each key. Others, whose keys are the user's own, are edited as JSON.
const EXPANDED_TABLES: [&str; 5] = ["receipts", "receipts.imap", "timeouts", "retry", "quiet_hours"];
const MULTILINE_SECRETS: [&str; 6] = ["key", "service_account", "vapid_key", "keys", "dkim_key", "client_key"];
/// Optional in the file, where the machine's credentials are the default.
const AWS_KEYS: [&str; 2] = ["access_key_id", "secret_access_key"];
const PEM_KEYS: [&str; 6] =
    ["ca", "certificate", "client_certificate", "oauth2.ca", "receipts.imap.ca", "receipts.imap.oauth2.ca"];
/// The file needs a key, but a stored provider gets one.
const VAPID_KEY_DESCRIPTION: &str = "Belfry generates one for a new provider. Give your own, in PEM, only if browsers \
    have already subscribed with it: a subscription stops working when the key changes.";

/// A key of an example, relative to its entry.
#[derive(Clone)]
struct ExampleKey {
    key: String,
    value: Value,
    description: String,
}

/// Returns a form for each kind of provider in `registry`, and for each other section.
#[must_use]
pub fn forms(registry: &[RegisteredKind]) -> Vec<SettingForm> {
    let examples = reference::parse(DEFAULTS);
    let other_sections = [
        Section::Channels,
        Section::Senders,
        Section::Environments,
        Section::Classes,
        Section::Caps,
        Section::AlertTargets,
    ];
    let provider_forms = registry.iter().filter_map(|kind| provider_form(&examples, kind));
    provider_forms.chain(other_sections.map(|section| section_form(&examples, section))).collect()
}

fn provider_form(examples: &[ExampleSection], kind: &RegisteredKind) -> Option<SettingForm> {
    let example = provider_example(examples, kind.name)?;
    let channel = (kind.channel)();
    let keys_of =
        |kind| provider_example(examples, kind).map(|example| entry_keys(examples, example)).unwrap_or_default();
    // A key that several kinds share is described once, in the first example of its family.
    let family = if channel.is_some_and(ChannelKind::uses_phone) { "twilio" } else { "sendgrid" };
    let shared_keys = [family, "sendgrid", "smtp"].map(keys_of).concat();
    let mut keys = entry_keys(examples, example);
    if kind.name != "smtp" {
        let is_shared =
            |key: &str| key.starts_with("rate_limit.") || key == "headers" && channel == Some(ChannelKind::Email);
        keys.extend(shared_keys.iter().filter(|shared| is_shared(&shared.key)).cloned());
    }
    let mut fields = to_fields(&keys, &shared_keys, Allowlist::new(Section::Providers, kind.name));
    for field in &mut fields {
        field.required |= AWS_KEYS.contains(&field.key.as_str());
        if field.key == "vapid_key" {
            field.required = false;
            field.description = VAPID_KEY_DESCRIPTION.into();
        }
    }
    let introduction = example.description.first().map(|lines| lines.join(" ")).unwrap_or_default();
    Some(SettingForm {
        section: Section::Providers.name().into(),
        kind: Some(kind.name.into()),
        channel: channel.map(|channel| channel.name().into()),
        title: introduction.split(['.', '(', ',', ':']).next().unwrap_or_default().trim().into(),
        fields,
    })
}

fn section_form(examples: &[ExampleSection], section: Section) -> SettingForm {
    let is_entry = |example: &&ExampleSection| {
        EntryKey::split_section(&example.name)
            .is_some_and(|(prefix, name)| prefix == section.name() && !name.contains('.'))
    };
    let mut keys = Vec::new();
    for example in examples.iter().filter(is_entry) {
        example.keys.iter().for_each(|key| push_key("", key, &mut keys));
    }
    let paragraphs = examples.iter().filter(is_entry).flat_map(|example| &example.description);
    for (name, description) in paragraphs.flat_map(|lines| read_legend(lines)) {
        let described_keys = keys.iter_mut().filter(|key| key.key.split('.').next() == Some(name));
        described_keys.for_each(|key| key.description.clone_from(&description));
    }
    let fields = to_fields(&keys, &keys, Allowlist::new(section, ""));
    SettingForm { section: section.name().into(), kind: None, channel: None, title: section.name().into(), fields }
}

fn provider_example<'a>(examples: &'a [ExampleSection], kind: &str) -> Option<&'a ExampleSection> {
    let is_kind = |key: &ConfigKey| key.name == "kind" && key.value.as_str() == Some(kind);
    let is_provider = |name: &str| name.strip_prefix("providers.").is_some_and(|name| !name.contains('.'));
    examples.iter().find(|example| is_provider(&example.name) && example.keys.iter().any(is_kind))
}

/// Returns the keys of an example and of the tables below it.
fn entry_keys(examples: &[ExampleSection], entry: &ExampleSection) -> Vec<ExampleKey> {
    let mut keys = Vec::new();
    for example in examples {
        let prefix = match example.name.strip_prefix(&entry.name) {
            Some("") => String::new(),
            Some(suffix) if let Some(table) = suffix.strip_prefix('.') => format!("{table}."),
            _ => continue,
        };
        example.keys.iter().for_each(|key| push_key(&prefix, key, &mut keys));
    }
    keys
}

fn push_key(prefix: &str, key: &ConfigKey, keys: &mut Vec<ExampleKey>) {
    push_value(format!("{prefix}{}", key.name), &key.value, key.description.join(" "), keys);
}

fn push_value(key: String, value: &Value, description: String, keys: &mut Vec<ExampleKey>) {
    match value {
        Value::Table(table) if EXPANDED_TABLES.contains(&key.as_str()) => {
            table.iter().for_each(|(name, value)| push_value(format!("{key}.{name}"), value, String::new(), keys));
        }
        _ => keys.push(ExampleKey { key, value: value.clone(), description }),
    }
}

/// Reads lines of the form `key   Description`. A long key has its description on the next line.
fn read_legend(lines: &[String]) -> Vec<(&str, String)> {
    let mut legend: Vec<(&str, String)> = Vec::new();
    for line in lines {
        let (key, description) = line.split_once("  ").unwrap_or((line, ""));
        match legend.last_mut() {
            Some((_, previous)) if key.is_empty() => {
                *previous = format!("{previous} {}", description.trim()).trim().into();
            }
            _ => legend.push((key, description.trim().into())),
        }
    }
    legend
}

fn to_fields(keys: &[ExampleKey], shared_keys: &[ExampleKey], allowlist: Allowlist<'_>) -> Vec<SettingField> {
    let mut fields: Vec<SettingField> = Vec::new();
    for example in keys {
        let key = example.key.strip_suffix("_file").unwrap_or(&example.key);
        let covers_key =
            |allowed: &str| key.strip_prefix(allowed).is_some_and(|rest| rest.is_empty() || rest.starts_with('.'));
        if key == "kind" || !allowlist.all_keys().any(covers_key) || fields.iter().any(|field| field.key == key) {
            continue;
        }
        let described = [example].into_iter().chain(shared_keys);
        let mut described = described.filter(|other| other.key == example.key && !other.description.is_empty());
        let description = described.next().map_or("", |other| other.description.as_str());
        let is_secret = allowlist.secret_keys().any(|secret| secret == key);
        let field_type = field_type(key, &example.value, is_secret);
        let hint = description.strip_prefix("Required.").unwrap_or(description).trim();
        let is_abbreviated = example.value.as_str().is_some_and(|text| text.contains('…'));
        fields.push(SettingField {
            key: key.into(),
            field_type,
            required: description.starts_with("Required."),
            description: to_form_syntax(hint, field_type).unwrap_or_else(|| hint.into()),
            example: serde_json::to_value(&example.value).ok().filter(|_| key == example.key && !is_abbreviated),
        });
    }
    fields
}

/// Rewrites the TOML value in a description as it is typed into a form: a list without brackets, and a table as JSON.
/// Returns `None` if there is no such value.
fn to_form_syntax(description: &str, field_type: FieldType) -> Option<String> {
    let (start, end) = match field_type {
        FieldType::List => (description.find('[')?, description.rfind(']')?),
        FieldType::Json => (description.find("{ ")?, description.rfind('}')?),
        _ => return None,
    };
    let table: toml::Table = format!("value = {}", description.get(start..=end)?).parse().ok()?;
    let text = match table.get("value")? {
        Value::Array(items) => format!("\"{}\"", Vec::from_iter(items.iter().filter_map(Value::as_str)).join(", ")),
        value => serde_json::to_string(value).ok()?,
    };
    let before = description[..start].trim_end_matches('`');
    let after = description[end + 1..].trim_start_matches('`');
    Some(format!("{before}{text}{after}"))
}

fn field_type(key: &str, example: &Value, is_secret: bool) -> FieldType {
    match example {
        _ if is_secret && MULTILINE_SECRETS.contains(&key) => FieldType::MultilineSecret,
        _ if is_secret => FieldType::Secret,
        _ if PEM_KEYS.contains(&key) => FieldType::Multiline,
        Value::String(_) | Value::Datetime(_) => FieldType::Text,
        Value::Integer(_) | Value::Float(_) => FieldType::Number,
        Value::Boolean(_) => FieldType::Boolean,
        // An empty example may be of tables, as `senders` is.
        Value::Array(items) if key != "senders" && items.iter().all(Value::is_str) => FieldType::List,
        Value::Array(_) | Value::Table(_) => FieldType::Json,
    }
}
