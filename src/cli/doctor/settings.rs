//! Adds the stored settings to what `doctor` checks.

use std::collections::BTreeSet;

use belfry_api::settings_host::Section;
use belfry_api::settings_host::views::SettingWarning;
use belfry_cli::client::{Client, ServerArgs};
use belfry_cli::settings::{check_provider, fetch};

use super::{CheckResult, CheckVerdict};
use crate::app::Stores;
use crate::app::probe::{self, OpenStoreError};
use crate::config::{Config, ConfigWarning};

pub(super) struct CheckedSettings {
    /// With the stored settings, unless only a running server can read them.
    pub config: Config,
    pub warnings: Vec<ConfigWarning>,
    /// The checks of the providers that `config` lacks.
    pub checks: Vec<CheckResult>,
}

impl From<Config> for CheckedSettings {
    fn from(config: Config) -> Self {
        Self { warnings: config.warnings(), config, checks: Vec::new() }
    }
}

pub(super) async fn add_stored(config: Config, store: &Result<Stores, OpenStoreError>) -> CheckedSettings {
    let result = match store {
        Ok(stores) => read_store(&config, stores).await,
        Err(OpenStoreError::InUse) => ask_server(config.clone()).await,
        Err(_) => return config.into(),
    };
    result.unwrap_or_else(|error| {
        let check = CheckResult::new("settings", CheckVerdict::Note, format!("stored settings not checked: {error}"));
        CheckedSettings { checks: vec![check], ..config.into() }
    })
}

async fn read_store(config: &Config, stores: &Stores) -> anyhow::Result<CheckedSettings> {
    let mut checked = CheckedSettings::from(probe::with_stored_settings(config, stores).await?);
    let keys = stores.api_keys.list().await?.into_iter().filter(|key| key.revoked_at.is_none());
    let environments = BTreeSet::from_iter(keys.map(|key| key.environment));
    checked.warnings.extend(environments.iter().filter_map(|name| checked.config.unknown_environment_warning(name)));
    Ok(checked)
}

async fn ask_server(config: Config) -> anyhow::Result<CheckedSettings> {
    let client = Client::discover(&ServerArgs::local(), &config.to_cli_config())?;
    let settings = fetch(&client).await?;
    if settings.data.iter().all(|entry| entry.etag.is_none()) {
        return Ok(config.into());
    }
    let mut checks = Vec::new();
    let providers = settings.data.iter().filter(|entry| entry.section == Section::Providers.name());
    for entry in providers.filter(|entry| entry.read_only.is_none() && entry.problem.is_none()) {
        let check = check_provider(&client, &entry.name).await?;
        let verdict = if check.ok { CheckVerdict::Good } else { CheckVerdict::Finding };
        checks.push(CheckResult::new(format!("provider {}", entry.name), verdict, check.detail));
    }
    // The file's own warnings would be wrong without the stored settings.
    let to_warning = |SettingWarning { key, message, serious, .. }| ConfigWarning { key, message, is_serious: serious };
    Ok(CheckedSettings { config, warnings: settings.warnings.into_iter().map(to_warning).collect(), checks })
}
