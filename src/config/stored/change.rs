//! Turns a request to write or delete one entry into the settings to store.

use belfry_admin::settings::{MAX_BYTES, StoredSettings, Values};
use belfry_api::key_format::{LIVE_ENVIRONMENT, TEST_ENVIRONMENT};
use belfry_api::settings_host::{ChangeError, EntryKey, Section};
use belfry_core::text::file::trim_lines;
use belfry_providers::web_push::vapid;
use belfry_request::fields::FieldProblem;
use secrecy::ExposeSecret as _;
use serde_json::{Value, json};

use super::BuildCheck;
use super::keys::{self, Allowlist};
use crate::config::reader::is_valid_name;
use crate::config::{Config, ConfigProblem, MissingKey};

const DEFAULT_DKIM_SELECTOR: &str = "belfry";

impl Config {
    /// Returns `settings` with the entry replaced by `values`, or without it. `self` has no stored settings. This can
    /// take a second, to generate a DKIM key.
    ///
    /// # Errors
    /// The entry is read-only, or the change would make it or another entry invalid.
    pub fn change_stored(
        &self,
        settings: &StoredSettings,
        key: &EntryKey,
        values: Option<Values>,
        build_check: BuildCheck<'_>,
    ) -> Result<StoredSettings, ChangeError> {
        let dotted_key = key.to_string();
        let previous = settings.values(&dotted_key);
        let is_deletion = values.is_none();
        // What the file overrides can still be deleted.
        let read_only_origin = match is_deletion {
            true => self.fixed_origin(&dotted_key).filter(|_| previous.is_none()),
            false => self.whole_entry_origin(key),
        };
        if let Some(origin) = read_only_origin {
            return Err(ChangeError::Conflict(format!("{key} is read-only, because {origin} sets it.")));
        }
        if key.section == Section::Providers
            && is_deletion
            && previous.is_some()
            && self.whole_entry_origin(key).is_none()
            && let Some((target, _)) = self.alerts.to.iter().find(|(_, target)| target.provider == key.name)
        {
            return Err(ChangeError::Conflict(format!("{key} is in use by alerts.to.{target}.")));
        }
        let values = values.map(|values| self.complete_entry(key, values, previous)).transpose()?;
        let before = self.with_stored(settings, build_check);
        let mut changed = settings.clone();
        changed.set(&dotted_key, values);
        match (key.section, previous, is_deletion) {
            (Section::Providers, None, false) => before.use_first_provider(&mut changed, &key.name),
            (Section::Providers, Some(_), true) => remove_from_channels(&mut changed, &key.name),
            _ => {}
        }
        if changed.is_too_large() {
            return Err(ChangeError::Conflict(format!("The stored settings would exceed {} KiB.", MAX_BYTES / 1024)));
        }
        let mut problems = self.with_stored(&changed, build_check).stored.problems;
        problems.retain(|entry, _| *entry == dotted_key || !before.stored.problems.contains_key(entry));
        // If the entry itself is invalid, the others' problems only follow from that.
        let problems = problems.remove(&dotted_key).unwrap_or_else(|| problems.into_values().flatten().collect());
        match problems.first() {
            None => Ok(changed),
            Some(ConfigProblem { key: other, message, .. }) if is_deletion => {
                Err(ChangeError::Conflict(format!("{key} is in use. Without it, {other}: {message}.")))
            }
            Some(_) => {
                let values = changed.values(&dotted_key);
                Err(ChangeError::Invalid(
                    problems.iter().map(|problem| to_field_problem(key, values, problem)).collect(),
                ))
            }
        }
    }

    /// Whether the environment exists without a stored entry.
    #[must_use]
    pub fn has_own_environment(&self, name: &str) -> bool {
        [LIVE_ENVIRONMENT, TEST_ENVIRONMENT].contains(&name)
            || self.fixed_origin(&format!("environments.{name}")).is_some()
    }

    /// Adds the secrets that `values` leaves out, and checks what only a write needs to.
    fn complete_entry(
        &self,
        key: &EntryKey,
        mut values: Values,
        previous: Option<&Values>,
    ) -> Result<Values, ChangeError> {
        if key.section != Section::Http && !is_valid_name(&key.name) {
            let detail = "must be up to 64 lower-case letters, digits, \"-\" and \"_\", starting with a letter";
            return Err(ChangeError::Invalid(vec![FieldProblem::new("/path/name", detail)]));
        }
        let mut problems =
            previous.map(|previous| keep_secrets(key.section, &mut values, previous)).unwrap_or_default();
        remove_nulls(&mut values);
        trim_secrets(key.section, &mut values);
        for (url_key, _) in stored_urls(key.section, &values).into_iter().filter(|(_, url)| has_password(url)) {
            problems.push(FieldProblem::new(pointer(url_key), "must not contain a password, which has its own key"));
        }
        if key.is_cors_origins() {
            problems.extend(super::origins::check(&values));
        }
        if key.section == Section::Providers {
            problems.extend(add_vapid_key(&mut values, previous).err());
        }
        problems.extend(self.overridden_keys(key, &values).into_iter().map(|(overridden, origin)| {
            let message = format!("is read-only, because {origin} sets it");
            to_field_problem(key, Some(&values), &super::stored_problem(overridden, message))
        }));
        if !problems.is_empty() {
            return Err(ChangeError::Invalid(problems));
        }
        if key.section == Section::Senders && self.fixed_origin(&key.to_string()).is_none() {
            add_dkim_key(&mut values)?;
        }
        Ok(values)
    }

    /// Routes a channel that has no provider to the new one.
    fn use_first_provider(&self, settings: &mut StoredSettings, name: &str) {
        let kind = settings.values(&format!("providers.{name}")).and_then(|values| values.get("kind")?.as_str());
        let kind = self.registry.iter().find(|registered| Some(registered.name) == kind);
        let Some(channel) = kind.and_then(|kind| (kind.channel)()) else { return };
        let key = format!("channels.{channel}");
        if self.channels.get(&channel).is_none_or(|channel| channel.providers.is_empty())
            && !self.stored.problems.contains_key(&key)
            && self.fixed_origin(&format!("{key}.providers")).is_none()
        {
            let mut values = settings.values(&key).cloned().unwrap_or_default();
            values.insert("providers".into(), json!([name]));
            settings.set(&key, Some(values));
        }
    }
}

/// Removes a deleted provider from the stored channels' own lists. A route that names it makes the deletion fail.
fn remove_from_channels(settings: &mut StoredSettings, name: &str) {
    let channels = settings.entries.clone().into_iter().filter(|(key, _)| key.starts_with("channels."));
    for (key, entry) in channels {
        let mut values = entry.values;
        if let Some(Value::Object(weights)) = values.get_mut("weights") {
            weights.remove(name);
        }
        let Some(Value::Array(providers)) = values.get_mut("providers") else { continue };
        let was_only_provider = *providers == [name];
        providers.retain(|provider| provider != name);
        let is_empty = was_only_provider && !values.contains_key("routes");
        settings.set(&key, (!is_empty).then_some(values));
    }
}

/// Copies the secrets that `values` does not mention. A credential is not kept if it could now reach someone else.
fn keep_secrets(section: Section, values: &mut Values, previous: &Values) -> Vec<FieldProblem> {
    let allowlist = Allowlist::of_entry(section, previous);
    let value_of = |values, key| keys::get(values, key).filter(|value| !value.is_null()).cloned();
    let is_changed = |key: &&'static str| value_of(values, key) != value_of(previous, key);
    // A server that is no longer used gets nothing.
    let changed_key = (allowlist.plain_keys())
        .filter(|key| keys::affects_credentials(key) && has_parent_table(values, key))
        .find(is_changed);
    let mut problems = Vec::new();
    for key in allowlist.secret_keys() {
        let Some(secret) = keys::get(previous, key) else { continue };
        if keys::get(values, key).is_some() || !has_parent_table(values, key) {
            continue;
        }
        match changed_key.filter(|_| keys::is_credential(key)) {
            Some(changed_key) => {
                let detail = format!("must be given again or removed, because {changed_key} has changed");
                problems.push(FieldProblem::new(pointer(key), detail));
            }
            None => keys::insert(values, key, secret.clone()),
        }
    }
    problems
}

fn has_parent_table(values: &Values, key: &str) -> bool {
    key.rsplit_once('.').is_none_or(|(parent, _)| keys::get(values, parent).is_some_and(Value::is_object))
}

/// TOML has no null, so one means that the key is not set.
fn remove_nulls(values: &mut Values) {
    values.retain(|_, value| !value.is_null());
    values.values_mut().filter_map(Value::as_object_mut).for_each(remove_nulls);
}

/// Trims pasted secrets as the loader trims their files.
fn trim_secrets(section: Section, values: &mut Values) {
    for key in Allowlist::new(section, "").secret_keys() {
        let Some(Value::String(secret)) = keys::get(values, key) else { continue };
        let trimmed = match key.ends_with("password") {
            true => secret.trim_end_matches(['\r', '\n']).to_owned(),
            false => trim_lines(secret),
        };
        keys::insert(values, key, trimmed.into());
    }
}

/// Every domain gets a key, so that it is signed as soon as there is an SMTP provider.
fn add_dkim_key(values: &mut Values) -> Result<(), ChangeError> {
    if !values.contains_key("domain") {
        values.retain(|key, _| !key.starts_with("dkim_"));
        return Ok(());
    }
    values.entry("dkim_selector").or_insert_with(|| DEFAULT_DKIM_SELECTOR.into());
    if !values.contains_key("dkim_key") {
        let key = belfry_email::domain_keys::generate_key().map_err(ChangeError::Conflict)?;
        values.insert("dkim_key".into(), key.into());
    }
    Ok(())
}

/// Gives a new Web Push provider a key. An existing provider never gets another one by itself.
fn add_vapid_key(values: &mut Values, previous: Option<&Values>) -> Result<(), FieldProblem> {
    if values.get("kind").is_none_or(|kind| kind != "web_push") || values.contains_key("vapid_key") {
        return Ok(());
    }
    if previous.is_some_and(|previous| previous.contains_key("vapid_key")) {
        return Err(FieldProblem::new("/vapid_key", "cannot be removed, because browsers have subscribed with it"));
    }
    values.insert("vapid_key".into(), vapid::generate().pem.expose_secret().into());
    Ok(())
}

/// Returns each URL that Belfry would connect to for this entry, with its dotted key.
#[must_use]
pub fn stored_urls(section: Section, values: &Values) -> Vec<(&'static str, String)> {
    let text = |key| keys::get(values, key).and_then(Value::as_str);
    let url_keys = Allowlist::of_entry(section, values).plain_keys().filter(|key| keys::is_url(key));
    let token_url = text("service_account")
        .and_then(|account| serde_json::from_str::<Value>(account).ok())
        .and_then(|account| Some(("service_account", account.get("token_uri")?.as_str()?.to_owned())));
    url_keys.filter_map(|key| Some((key, text(key)?.to_owned()))).chain(token_url).collect()
}

fn has_password(url: &str) -> bool {
    let after_scheme = url.split_once("://").map_or(url, |(_, rest)| rest);
    let authority = after_scheme.split(['/', '?']).next().unwrap_or_default();
    authority.rsplit_once('@').is_some_and(|(user, _)| user.contains(':'))
}

fn pointer(dotted_key: &str) -> String {
    format!("/{}", dotted_key.replace(['.', '['], "/").replace(']', ""))
}

/// Points to the entry's field. A problem elsewhere in the configuration is reported for the entry as a whole.
fn to_field_problem(key: &EntryKey, values: Option<&Values>, problem: &ConfigProblem) -> FieldProblem {
    let message = problem.message.clone();
    let was_given = |suffix: &str| values.and_then(|values| keys::get(values, suffix.strip_prefix('.')?)).is_some();
    let suffix =
        problem.key.strip_prefix(&key.to_string()).filter(|suffix| suffix.is_empty() || suffix.starts_with('.'));
    let (field, detail) = match (suffix, &problem.missing_key) {
        (None, _) => (String::new(), format!("{}: {message}", problem.key)),
        (Some(""), _) if key.section.is_single_value() => (".value".into(), message),
        (Some(suffix), Some(MissingKey { name, hint })) => (format!("{suffix}.{name}"), format!("is required{hint}")),
        (Some(suffix), None) if was_given(suffix) => (suffix.to_owned(), message),
        // Validation reports a secret under its `_file` key, which a stored entry does not have.
        (Some(suffix), None) => (suffix.strip_suffix("_file").unwrap_or(suffix).to_owned(), message),
    };
    FieldProblem::new(field.strip_prefix('.').map(pointer).unwrap_or_default(), detail)
}
