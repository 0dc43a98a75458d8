//! The settings endpoints' own rules. What makes a value valid is tested with the whole server.

use std::sync::Arc;

use async_trait::async_trait;
use belfry_admin::settings::{StoredSettings, Values};
use belfry_api::settings_host::views::{SenderCheck, SettingForm, SettingView, SettingWarning};
use belfry_api::settings_host::{ChangeError, EntryKey, SettingsHost};
use belfry_core::crypto::vault::Vault;
use belfry_core::ports::StoreError;
use reqwest::Method;
use serde_json::json;

use crate::test_app::TestApp;

/// Takes any values, and applies none.
pub struct UncheckedSettings(pub Arc<Vault>);

#[async_trait]
impl SettingsHost for UncheckedSettings {
    fn is_editable(&self) -> bool {
        true
    }

    fn forms(&self) -> Vec<SettingForm> {
        Vec::new()
    }

    fn warnings(&self) -> Vec<SettingWarning> {
        Vec::new()
    }

    fn has_own_environment(&self, _: &str) -> bool {
        true
    }

    async fn entries(&self) -> Result<Vec<SettingView>, StoreError> {
        let settings = StoredSettings::load(&self.0).await?;
        let keys = settings.entries.keys().filter_map(|key| key.split_once('.'));
        Ok(keys
            .filter_map(|(section, name)| Some(SettingView::new(&EntryKey::parse(section, name)?, &settings)))
            .collect())
    }

    async fn load(&self) -> Result<StoredSettings, StoreError> {
        StoredSettings::load(&self.0).await
    }

    async fn prepare_change(
        &self,
        settings: &StoredSettings,
        key: &EntryKey,
        values: Option<Values>,
    ) -> Result<StoredSettings, ChangeError> {
        let mut changed = settings.clone();
        changed.set(&key.to_string(), values);
        Ok(changed)
    }

    async fn roll_out(&self) {}

    async fn check_provider(&self, _: &str) -> Option<Result<String, String>> {
        None
    }

    async fn check_sender(&self, _: &str) -> Option<SenderCheck> {
        None
    }

    async fn test_alert(&self, _: &str) -> Option<Result<(), String>> {
        None
    }
}

#[tokio::test]
async fn a_tenants_admin_key_can_use_no_settings_route() {
    let app = TestApp::new().await;
    for (method, path) in [
        (Method::GET, ""),
        (Method::GET, "/providers/main"),
        (Method::PUT, "/providers/main"),
        (Method::DELETE, "/providers/main"),
        (Method::POST, "/providers/main/check"),
        (Method::POST, "/providers/main/test"),
        (Method::POST, "/senders/shop/check"),
    ] {
        let request = app.request(method, &format!("/v1/settings{path}")).idempotency_key("k");
        assert_eq!(request.json(&json!({})).send().await.status, 403, "{path}");
    }
}

#[tokio::test]
async fn an_audit_entry_names_the_changed_keys_but_not_their_values() {
    let app = crate::test_dashboard::dashboard_app().await;
    let admin = app.sign_in(belfry_admin::users::Role::Admin).await;
    for (api_key, status) in [("first-secret", 201), ("second-secret", 200)] {
        let request = admin.request(Method::PUT, "/v1/settings/providers/main");
        assert_eq!(request.json(&json!({"kind": "resend", "api_key": api_key})).send().await.status, status);
    }
    let entries = app.audit_entries().await.join("\n");
    assert!(entries.contains(" changed=api_key,kind|") && entries.contains(" changed=api_key|"), "{entries}");
    assert!(!entries.contains("-secret"), "{entries}");
    assert_eq!(entries.matches("PUT /v1/settings/providers/main").count(), 2, "{entries}");
}
