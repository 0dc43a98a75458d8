//! What the settings endpoints need from the node that serves them.

mod entry_key;
pub mod views;

use async_trait::async_trait;
use belfry_admin::settings::{StoredSettings, Values};
use belfry_core::ports::StoreError;
use belfry_request::fields::FieldProblem;

pub use entry_key::{EntryKey, Section};
use views::{SenderCheck, SettingForm, SettingView, SettingWarning};

pub enum ChangeError {
    Invalid(Vec<FieldProblem>),
    /// A sentence that says why the change cannot be made now.
    Conflict(String),
}

/// The node's configuration, which only the application's wiring knows.
#[async_trait]
pub trait SettingsHost: Send + Sync + 'static {
    fn is_editable(&self) -> bool;
    fn forms(&self) -> Vec<SettingForm>;
    fn warnings(&self) -> Vec<SettingWarning>;
    /// Whether the environment exists without a stored entry.
    fn has_own_environment(&self, name: &str) -> bool;
    /// Applies the stored settings if they have changed, and returns every entry.
    async fn entries(&self) -> Result<Vec<SettingView>, StoreError>;
    /// Returns the settings that a change starts from: the stored ones, or those that this node has kept if the store
    /// has lost them.
    async fn load(&self) -> Result<StoredSettings, StoreError>;
    /// Returns `settings` with the entry replaced by `values`, or without it, if that is valid as a whole.
    async fn prepare_change(
        &self,
        settings: &StoredSettings,
        key: &EntryKey,
        values: Option<Values>,
    ) -> Result<StoredSettings, ChangeError>;
    /// Applies the stored settings, and waits a few seconds at most until the other nodes have too.
    async fn roll_out(&self);
    /// Runs `doctor`'s check. `None` if there is no such provider.
    async fn check_provider(&self, name: &str) -> Option<Result<String, String>>;
    /// Looks up a sender's DNS records. `None` if there is no such sender.
    async fn check_sender(&self, name: &str) -> Option<SenderCheck>;
    /// Sends a test alert. `None` if there is no such target.
    async fn test_alert(&self, target: &str) -> Option<Result<(), String>>;
}
