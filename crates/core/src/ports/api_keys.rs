//! Storage for API keys.

use std::collections::BTreeSet;

use async_trait::async_trait;
use belfry_domain::UnixMs;
use serde::{Deserialize, Serialize};

use super::StoreError;
use super::deliveries::Owner;

/// Maximum number of keys or owners in one page.
pub const MAX_KEY_PAGE_SIZE: u16 = 1_000;

/// What an API key may do.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum KeyPermission {
    Send,
    Read,
    Admin,
    /// Save, publish and delete stored templates.
    Templates,
}

impl KeyPermission {
    pub const ALL: [Self; 4] = [Self::Send, Self::Read, Self::Admin, Self::Templates];

    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Send => "send",
            Self::Read => "read",
            Self::Admin => "admin",
            Self::Templates => "templates",
        }
    }
}

/// What a restricted key may send, read and edit. An absent list allows everything that need not be named.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, utoipa::ToSchema)]
pub struct KeyLimits {
    /// The classes that the key may use. A sensitive class must be named.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub classes: Option<BTreeSet<String>>,
    /// The templates that the key may use. With this list, it cannot send inline content.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub templates: Option<BTreeSet<String>>,
}

/// A stored API key. The secret itself was shown once and is not stored.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ApiKey {
    /// Public id of the key: `key_` and 12 hex digits.
    pub id: String,
    /// Display name chosen by the key's creator.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    pub tenant: String,
    pub environment: String,
    /// The scope of idempotency keys.
    pub namespace: String,
    #[serde(rename = "can")]
    pub permissions: Vec<KeyPermission>,
    /// Hex SHA-256 of the whole key (random, so a plain hash is enough).
    pub hash: String,
    /// Whether the key acts for the whole installation: it creates, lists and revokes the keys of every tenant. True
    /// for the first key and the operator's key from the environment; over the API, only a roll creates one.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    #[serde(rename = "operator")]
    pub is_operator: bool,
    pub created_at: UnixMs,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub revoked_at: Option<UnixMs>,
    /// Present for a restricted key.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub only: Option<KeyLimits>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub expires_at: Option<UnixMs>,
    /// The end of the overlap, if the key was rolled. `expires_at` stays, because it gives its successors' lifetime.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub retires_at: Option<UnixMs>,
}

impl ApiKey {
    /// Returns when the key stops working, unless it is revoked before.
    #[must_use]
    pub fn ends_at(&self) -> Option<UnixMs> {
        self.expires_at.into_iter().chain(self.retires_at).min()
    }

    /// Keeps the time of the first revocation.
    pub fn revoke(&mut self, at: UnixMs) {
        self.revoked_at.get_or_insert(at);
    }

    /// Never prolongs an overlap.
    pub fn retire(&mut self, at: UnixMs) {
        self.retires_at = Some(self.retires_at.map_or(at, |earlier| earlier.min(at)));
    }
}

/// One page of keys, oldest first.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ApiKeyPage {
    pub keys: Vec<ApiKey>,
    /// Opaque cursor for the next page. `None` on the last page.
    pub next_cursor: Option<u64>,
}

/// Returns an owner's entry in the tenant index, which is sorted by these bytes. Names cannot contain a slash.
#[must_use]
pub fn owner_index_entry(tenant: &str, environment: &str) -> String {
    format!("{tenant}/{environment}")
}

/// Reverses [`owner_index_entry`].
#[must_use]
pub fn parse_owner_index_entry(entry: &str) -> Option<Owner> {
    entry.split_once('/').map(|(tenant, environment)| Owner { tenant: tenant.into(), environment: environment.into() })
}

#[async_trait]
pub trait ApiKeyStore: Send + Sync + 'static {
    /// Stores the key. If the id exists, succeeds without replacing it.
    async fn create(&self, key: ApiKey) -> Result<(), StoreError>;
    /// Returns the key with this hash, even if revoked.
    async fn find_key_by_hash(&self, hash: &str) -> Result<Option<ApiKey>, StoreError>;
    /// Returns the key with this public id, even if revoked.
    async fn find_key_by_id(&self, id: &str) -> Result<Option<ApiKey>, StoreError>;
    /// Returns up to `limit` (1 to [`MAX_KEY_PAGE_SIZE`]) keys of one tenant or of all. No key is skipped, but one may
    /// be repeated if a node with a slow clock creates a key during paging.
    async fn list_key_page(
        &self,
        tenant: Option<&str>,
        after: Option<u64>,
        limit: u16,
    ) -> Result<ApiKeyPage, StoreError>;
    /// Returns up to `limit` (1 to [`MAX_KEY_PAGE_SIZE`]) of the owners that have a key, revoked or not, in the order
    /// of [`owner_index_entry`]. A shorter page is the last.
    async fn list_owner_page(&self, after: Option<&Owner>, limit: u16) -> Result<Vec<Owner>, StoreError>;
    /// Revokes a key and returns whether it exists. A revoked key stays listed; revoking again keeps the first
    /// revocation time.
    async fn revoke(&self, id: &str, now: UnixMs) -> Result<bool, StoreError>;
    /// Applies [`ApiKey::retire`], and returns whether the key exists.
    async fn retire(&self, id: &str, at: UnixMs) -> Result<bool, StoreError>;

    /// Returns every key, oldest first.
    async fn list(&self) -> Result<Vec<ApiKey>, StoreError> {
        let (mut keys, mut after) = (Vec::new(), None);
        loop {
            let page = self.list_key_page(None, after, MAX_KEY_PAGE_SIZE).await?;
            keys.extend(page.keys);
            after = page.next_cursor;
            if after.is_none() {
                return Ok(keys);
            }
        }
    }

    /// Returns every owner that has a key, revoked or not.
    async fn list_owners(&self) -> Result<Vec<Owner>, StoreError> {
        let mut owners: Vec<Owner> = Vec::new();
        loop {
            let page = self.list_owner_page(owners.last(), MAX_KEY_PAGE_SIZE).await?;
            let is_last = page.len() < usize::from(MAX_KEY_PAGE_SIZE);
            owners.extend(page);
            if is_last {
                return Ok(owners);
            }
        }
    }
}
