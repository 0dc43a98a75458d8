//! Every value that a form suggests, as an example or in a hint, is accepted when a user types it.

use std::collections::BTreeMap;

use belfry::config::stored::{forms, keys};
use belfry::config::{Config, ConfigSources, PROVIDER_KINDS};
use belfry_admin::settings::Values;
use belfry_api::settings_host::EntryKey;
use belfry_api::settings_host::views::{FieldType, SettingField, SettingForm};
use belfry_providers::web_push::vapid;
use secrecy::ExposeSecret as _;
use serde_json::{Value, json};

/// A quoted word after one of these belongs to another field, as in `Required for "ses"`.
const OTHER_FIELD_MARKERS: [&str; 4] = ["for ", "For ", "With ", "plus "];
/// The tables in which one key is invalid without the others.
const COMPLETE_TABLES: [&str; 3] = ["rate_limit.", "idempotency.", "quiet_hours."];

/// The contents of `suggestions.toml`.
#[derive(serde::Deserialize)]
struct Fixture {
    /// The configuration file that the examples refer to.
    file: String,
    /// By kind of provider or by section: the other keys that a suggestion needs. One of the variants must fit.
    variants: BTreeMap<String, Vec<Values>>,
}

fn load_fixture() -> Fixture {
    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/it/config/suggestions.toml");
    let rsa_key = belfry_email::domain_keys::generate_key().unwrap();
    let service_account = json!({
        "type": "service_account", "project_id": "shop-1234", "private_key_id": "1", "private_key": rsa_key,
        "client_email": "push@shop-1234.iam.example.com", "token_uri": "https://oauth2.example.com/token",
    });
    let text = std::fs::read_to_string(path)
        .unwrap()
        .replace("\"P256_KEY\"", &json!(vapid::generate().pem.expose_secret()).to_string())
        .replace("\"RSA_KEY\"", &json!(rsa_key).to_string())
        .replace("\"SERVICE_ACCOUNT\"", &json!(service_account.to_string()).to_string());
    toml::from_str(&text).unwrap()
}

/// Returns the texts that a hint offers for its own field: quoted words, lists in brackets and tables in braces.
fn texts_in_hint(field: &SettingField) -> Vec<&str> {
    let hint = field.description.as_str();
    let span = |open: &str, close: char| hint.get(hint.find(open)?..=hint.rfind(close)?);
    match field.field_type {
        FieldType::Json => Vec::from_iter(span("{ ", '}').or_else(|| span("{\"", '}'))),
        FieldType::Text | FieldType::List => {
            let parts = Vec::from_iter(hint.split('"'));
            let is_own = |pair: &&[&str; 2]| !OTHER_FIELD_MARKERS.iter().any(|marker| pair[0].ends_with(marker));
            parts.as_chunks().0.iter().filter(is_own).map(|pair| pair[1]).chain(span("[", ']')).collect()
        }
        _ => Vec::new(),
    }
}

/// Reads text as a form's field does.
fn typed_value(field_type: FieldType, text: &str) -> Value {
    match field_type {
        FieldType::List => text.split(',').map(str::trim).collect(),
        FieldType::Json => serde_json::from_str(text).unwrap_or_else(|_| text.into()),
        _ => text.into(),
    }
}

/// Returns the examples of the fields that are required together with `key`.
fn required_examples(form: &SettingForm, key: &str) -> Values {
    let mut values = Values::from_iter(form.kind.iter().map(|kind| ("kind".to_owned(), json!(kind))));
    let is_in_complete_table = |key: &str| COMPLETE_TABLES.iter().any(|table| key.starts_with(table));
    let is_provider_list = |key: &str| form.section == "channels" && key == "providers";
    for field in form
        .fields
        .iter()
        .filter(|field| field.required || is_in_complete_table(&field.key) || is_provider_list(&field.key))
    {
        let is_needed = field.key.rsplit_once('.').is_none_or(|(table, _)| key.starts_with(&format!("{table}.")));
        if let Some(example) = field.example.as_ref().filter(|_| is_needed) {
            keys::insert(&mut values, &field.key, example.clone());
        }
    }
    values
}

/// Returns each variant's error, unless one of them is valid with the suggestion.
fn find_refusal(config: &Config, form: &SettingForm, variants: &[Values], key: &str, value: &Value) -> Option<String> {
    let name = if form.section == "channels" { "email" } else { "tested" };
    let entry = EntryKey::parse(&form.section, name).unwrap();
    let mut errors = Vec::new();
    for variant in variants {
        let mut values = required_examples(form, key);
        variant.iter().for_each(|(key, value)| keys::insert(&mut values, key, value.clone()));
        keys::insert(&mut values, key, value.clone());
        errors.push(config.add_entries(&[(entry.clone(), values)]).err()?.to_string());
    }
    Some(errors.join("\n"))
}

#[test]
fn slow_every_example_and_every_value_in_a_hint_is_accepted() {
    let fixture = load_fixture();
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("belfry.toml");
    std::fs::write(&path, &fixture.file).unwrap();
    let config = Config::load(&ConfigSources { file: Some(path), ..ConfigSources::default() }).unwrap();
    let mut hinted_keys = Vec::new();
    let mut refusals = Vec::new();
    for form in forms(PROVIDER_KINDS) {
        let name = form.kind.as_ref().unwrap_or(&form.section);
        let variants = fixture.variants.get(name).cloned().unwrap_or_else(|| vec![Values::new()]);
        for field in &form.fields {
            let texts = texts_in_hint(field);
            hinted_keys.extend(texts.iter().map(|text| format!("{} {text}", field.key)));
            let hinted_values = texts.iter().map(|text| typed_value(field.field_type, text));
            for value in field.example.iter().cloned().chain(hinted_values) {
                let refusal = find_refusal(&config, &form, &variants, &field.key, &value);
                refusals.extend(refusal.map(|errors| format!("{name} {} = {value}:\n{errors}", field.key)));
            }
        }
    }
    assert!(refusals.is_empty(), "{}", refusals.join("\n\n"));
    for hint in ["countries *", "tenants *", "hosts *.example.com", "auth xoauth2", "defaults {"] {
        assert!(hinted_keys.iter().any(|found| found.starts_with(hint)), "the test no longer finds the hint {hint}");
    }
}
