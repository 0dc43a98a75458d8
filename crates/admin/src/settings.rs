//! The settings that are stored at run time. They are one encrypted document, so that each change is validated against
//! all the others and written by one compare-and-set.

use std::collections::BTreeMap;

use belfry_core::crypto::vault::{Document, Vault};
use belfry_core::ports::documents::{DocumentKey, DocumentPart};
use belfry_domain::UnixMs;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use crate::{Result, document_key};

/// Maximum size of all settings together, as JSON.
pub const MAX_BYTES: usize = 1024 * 1024;

/// The keys of one table of the configuration, such as `[providers.main]`.
pub type Values = Map<String, Value>;

/// Has no `Debug`, because it holds secrets.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct StoredSettings {
    /// Counts the changes.
    pub revision: u64,
    /// By dotted key, such as `providers.main`.
    pub entries: BTreeMap<String, StoredEntry>,
}

#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct StoredEntry {
    pub values: Values,
    /// The [`StoredSettings::revision`] that last changed the values.
    pub revision: u64,
}

impl Document for StoredSettings {
    fn retain_until(&self) -> Option<UnixMs> {
        None
    }
}

impl StoredSettings {
    #[must_use]
    pub fn key() -> DocumentKey {
        DocumentKey::from(document_key("settings", "")).logged()
    }

    pub async fn load(vault: &Vault) -> Result<Self> {
        Ok(vault.get(Self::key().key).await?.unwrap_or_default())
    }

    /// Returns a few bytes that change whenever the settings do.
    pub async fn version_stamp(vault: &Vault) -> Result<Vec<u8>> {
        vault.read_sealed(Self::key().key, DocumentPart::Stamp).await
    }

    /// False for the empty settings of a store in which none were ever stored.
    #[must_use]
    pub const fn exists(&self) -> bool {
        self.revision > 0
    }

    /// Stores these settings if `previous` are still the stored ones, or if the store has none. Returns whether it did.
    pub async fn replace(&self, previous: &Self, vault: &Vault) -> Result<bool> {
        let swap = |stored: &mut Option<Self>| {
            let is_current =
                stored.as_ref().is_none_or(|stored| stored.revision == previous.revision || stored == self);
            if is_current {
                *stored = Some(self.clone());
            }
            is_current
        };
        vault.update(Self::key(), swap).await
    }

    #[must_use]
    pub fn values(&self, key: &str) -> Option<&Values> {
        self.entries.get(key).map(|entry| &entry.values)
    }

    /// Sets or removes an entry. The same values again change nothing.
    pub fn set(&mut self, key: &str, values: Option<Values>) {
        if self.values(key) == values.as_ref() {
            return;
        }
        self.revision += 1;
        match values {
            Some(values) => self.entries.insert(key.to_owned(), StoredEntry { values, revision: self.revision }),
            None => self.entries.remove(key),
        };
    }

    #[must_use]
    pub fn is_too_large(&self) -> bool {
        serde_json::to_vec(self).is_ok_and(|json| json.len() > MAX_BYTES)
    }
}
