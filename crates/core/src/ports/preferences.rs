//! Storage for recipient preferences. They are stored separately from addresses: a recipient need not be stored at all,
//! and one who is deleted and stored again keeps their preferences.

use async_trait::async_trait;
use belfry_domain::key::{KeyKind, derive_key};
use belfry_domain::preferences::Preferences;
use belfry_domain::{Key, UnixMs};
use serde::{Deserialize, Serialize};

use super::StoreError;
use super::deliveries::Owner;

/// Identifies a recipient by owner and the caller's id.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecipientRef {
    pub owner: Owner,
    pub recipient: String,
}

impl RecipientRef {
    #[must_use]
    pub fn preferences_key(&self) -> Key {
        let Owner { tenant, environment } = &self.owner;
        let parts = [tenant, environment, &self.recipient];
        derive_key(KeyKind::Preferences, &parts.map(|part| part.as_bytes()))
    }
}

/// A recipient's current preferences, with when and by whom they were set.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PreferenceRecord {
    pub preferences: Preferences,
    pub changed_at: UnixMs,
    /// Who set them: the public id of an API key, [`SET_ON_PREFERENCES_PAGE`] or [`SET_WITH_RECIPIENT_TOKEN`].
    #[serde(rename = "by")]
    pub set_by: String,
    /// Only in the record of [`RetainedOptOuts`](crate::policy::retained::RetainedOptOuts).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub block: Option<Block>,
}

/// Stops every message to a recipient's id.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Block {
    pub since: UnixMs,
    /// The public id of an API key, or a dashboard user.
    pub by: String,
    /// Removed by an erasure.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reason: Option<String>,
}

/// The `set_by` value when recipients set their own preferences on the preferences page.
pub const SET_ON_PREFERENCES_PAGE: &str = "page";
/// The `set_by` of a change that a recipient made with their own token.
pub const SET_WITH_RECIPIENT_TOKEN: &str = "recipient";

/// The result of reading one recipient's preferences.
pub type PreferenceLookup = Result<Option<PreferenceRecord>, StoreError>;

#[async_trait]
pub trait PreferenceStore: Send + Sync + 'static {
    /// Replaces `expected` with `updated` (`None` deletes), and returns whether it did. Changes nothing if the stored
    /// record is not `expected`. Durable on return. A retry returns the same result unless another write intervenes.
    async fn swap_preferences(
        &self,
        recipient: &RecipientRef,
        expected: Option<&PreferenceRecord>,
        updated: Option<&PreferenceRecord>,
    ) -> Result<bool, StoreError>;

    /// Deletes the record without reading it. Durable on return.
    async fn remove_preferences(&self, recipient: &RecipientRef) -> Result<(), StoreError>;

    /// Returns one result per recipient, in order. Sees all writes acknowledged before the call. An unavailable shard
    /// fails only its own recipients.
    async fn get_preferences(&self, recipients: Vec<RecipientRef>) -> Vec<PreferenceLookup> {
        self.get_preferences_by_key(recipients.iter().map(RecipientRef::preferences_key).collect()).await
    }

    /// Like [`Self::get_preferences`], given each [`RecipientRef::preferences_key`].
    async fn get_preferences_by_key(&self, keys: Vec<Key>) -> Vec<PreferenceLookup>;
}
