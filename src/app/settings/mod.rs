//! Serves the settings endpoints from the node's configuration.

pub mod dns;
pub mod sender_check;

use std::net::IpAddr;
use std::time::Duration;

use async_trait::async_trait;
use belfry_admin::settings::{StoredSettings, Values};
use belfry_api::settings_host::views::{SenderCheck, SettingForm, SettingView, SettingWarning};
use belfry_api::settings_host::{ChangeError, EntryKey, SettingsHost};
use belfry_core::ports::StoreError;
use belfry_core::ports::rollout::RolloutMonitor as _;
use belfry_request::fields::FieldProblem;
use hyper::Uri;
use tokio::time::timeout;

use super::fingerprint::SETTINGS_SECTION;
use super::reload::LiveConfig;
use super::templates::cap_warnings;
use super::{monitoring, probe};
use crate::config::{Config, ConfigWarning, PROVIDER_KINDS, stored};

const ROLLOUT_TIMEOUT: Duration = Duration::from_secs(5);
const ROLLOUT_POLL_INTERVAL: Duration = Duration::from_millis(100);
const LOOKUP_TIMEOUT: Duration = Duration::from_secs(3);
/// Less than a browser or a proxy waits. A mail server's greeting may take longer.
const CHECK_TIMEOUT: Duration = Duration::from_secs(25);

#[async_trait]
impl SettingsHost for LiveConfig {
    fn is_editable(&self) -> bool {
        self.current().config.settings.editable.unwrap_or(self.is_new_store)
    }

    fn forms(&self) -> Vec<SettingForm> {
        stored::forms(PROVIDER_KINDS)
    }

    fn warnings(&self) -> Vec<SettingWarning> {
        let config = &self.current().config;
        let reported = config.startup_warnings();
        let own = config.warnings().into_iter().map(|warning| (!reported.contains(&warning), warning));
        let others = cap_warnings(config, &self.template_catalog.borrow()).into_iter().chain(self.delivery_warnings());
        let to_view = |(latent, ConfigWarning { key, message, is_serious })| SettingWarning {
            key,
            message,
            serious: is_serious,
            latent,
        };
        own.chain(others.map(|warning| (false, warning))).map(to_view).collect()
    }

    fn has_own_environment(&self, name: &str) -> bool {
        self.current().file_config.has_own_environment(name)
    }

    async fn entries(&self) -> Result<Vec<SettingView>, StoreError> {
        self.refresh_settings().await?;
        let current = self.current();
        match &current.snapshot.settings {
            Ok(settings) => Ok(current.config.describe_settings(settings)),
            // Read again for the store's own error, which names a missing key.
            Err(_) => Ok(current.config.describe_settings(&StoredSettings::load(&self.vault).await?)),
        }
    }

    async fn load(&self) -> Result<StoredSettings, StoreError> {
        let stored = StoredSettings::load(&self.vault).await?;
        if stored.exists() {
            return Ok(stored);
        }
        self.refresh_settings().await?;
        Ok(self.current().snapshot.lost_settings().cloned().unwrap_or(stored))
    }

    async fn prepare_change(
        &self,
        settings: &StoredSettings,
        key: &EntryKey,
        values: Option<Values>,
    ) -> Result<StoredSettings, ChangeError> {
        for (field, url) in values.iter().flat_map(|values| stored::stored_urls(key.section, values)) {
            if resolves_to_link_local(&url).await {
                let pointer = format!("/{}", field.replace('.', "/"));
                return Err(ChangeError::Invalid(vec![FieldProblem::new(pointer, "must not be a link-local address")]));
            }
        }
        let current = self.current();
        let factory = self.provider_factory.clone();
        let (settings, key, address) = (settings.clone(), key.clone(), self.address);
        let change = tokio::task::spawn_blocking(move || {
            let build_check = |config: &Config| {
                factory.build_policy(config, address)?;
                monitoring::build_alert_plan(config).map(drop)
            };
            current.file_config.change_stored(&settings, &key, values, &build_check)
        });
        change.await.unwrap_or_else(|_| Err(ChangeError::Conflict("The change could not be validated.".into())))
    }

    async fn roll_out(&self) {
        let wait_for_nodes = async {
            self.refresh_settings().await.ok()?;
            let admin = self.admin.get()?;
            while admin.rollout_status().await.ok()?.differing_sections.iter().any(|name| name == SETTINGS_SECTION) {
                tokio::time::sleep(ROLLOUT_POLL_INTERVAL).await;
            }
            Some(())
        };
        // The change is stored, so every node gets it by polling, whatever happens here.
        timeout(ROLLOUT_TIMEOUT, wait_for_nodes).await.ok();
    }

    async fn check_provider(&self, name: &str) -> Option<Result<String, String>> {
        let current = self.current();
        if let Some(problem) = current.config.stored.describe_problems(&format!("providers.{name}")) {
            return Some(Err(problem));
        }
        let result = timeout(CHECK_TIMEOUT, probe::check_provider(current.config.providers.get(name)?)).await;
        Some(result.unwrap_or_else(|_| Err(format!("no answer within {} seconds", CHECK_TIMEOUT.as_secs()))))
    }

    async fn check_sender(&self, name: &str) -> Option<SenderCheck> {
        let current = self.current();
        let records = current.config.dns_records(current.config.senders.get(name)?);
        Some(sender_check::check_records(current.config.settings.dns_servers.as_deref(), records).await)
    }

    async fn test_alert(&self, target: &str) -> Option<Result<(), String>> {
        let current = self.current();
        if let Some(problem) = current.config.stored.describe_problems(&format!("alerts.to.{target}")) {
            return Some(Err(problem));
        }
        current.config.alerts.to.get(target)?;
        Some(monitoring::send_test(&current.alert_plan, target).await)
    }
}

/// Link-local addresses are where cloud machines get their credentials. A name that moves there later gets no request,
/// because anything but loopback must first present a certificate for that name.
async fn resolves_to_link_local(url: &str) -> bool {
    let Some(host) = url.parse::<Uri>().ok().and_then(|uri| Some(uri.host()?.trim_matches(['[', ']']).to_owned()))
    else {
        return false;
    };
    let Ok(Ok(mut addresses)) = timeout(LOOKUP_TIMEOUT, tokio::net::lookup_host((host, 0))).await else { return false };
    addresses.any(|address| match address.ip().to_canonical() {
        IpAddr::V4(address) => address.is_link_local(),
        IpAddr::V6(address) => address.is_unicast_link_local(),
    })
}
