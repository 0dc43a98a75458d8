//! Metadata about the history store, stored in the live store, so that a node without `[history]`, or with the wrong
//! database, knows that it cannot see every record.

use belfry_domain::{Key, KeyKind, UnixMs, derive_key};
use serde::{Deserialize, Serialize};

use crate::crypto::vault::{Document, Vault};
use crate::history_status::HistoryFault;
use crate::platform::Platform;
use crate::ports::StoreError;
use crate::ports::deliveries::DeliveryStore;
use crate::ports::history::ServerTimeline;

/// A marker showing that records have moved to a history store.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct HistoryUsage {
    /// Every moved record has expired by this time.
    pub until: UnixMs,
}

impl Document for HistoryUsage {
    fn retain_until(&self) -> Option<UnixMs> {
        Some(self.until)
    }
}

fn document_key() -> Key {
    derive_key(KeyKind::Document, &[b"history usage"])
}

impl HistoryUsage {
    /// Returns the usage, unless no record has moved or all moved records have expired.
    pub async fn load(vault: &Vault, now: UnixMs) -> Result<Option<Self>, StoreError> {
        Ok(vault.get::<Self>(document_key()).await?.filter(|usage| usage.until > now))
    }

    /// Fails with `consequence` if records have moved to a history store that `deliveries` does not read.
    pub async fn ensure_visible(
        deliveries: &dyn DeliveryStore,
        platform: &Platform,
        consequence: &str,
    ) -> Result<(), StoreError> {
        if deliveries.live_store().is_none() && Self::load(&platform.vault, platform.clock.now()).await?.is_some() {
            return Err(HistoryFault::NotConfigured.error(consequence));
        }
        Ok(())
    }

    /// Records that the history store holds records until at least `until`.
    pub async fn extend(vault: &Vault, until: UnixMs) -> Result<(), StoreError> {
        let extend_expiry =
            |usage: &mut Option<Self>| *usage = Some(Self { until: usage.map_or(until, |old| old.until.max(until)) });
        vault.update(document_key().into(), extend_expiry).await
    }

    /// Removes the marker, after the operator has deleted the history store.
    pub async fn clear(vault: &Vault) -> Result<(), StoreError> {
        vault.remove(document_key().into()).await
    }
}

/// The history database that the live store's records move to.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PairedDatabase {
    /// See [`HistoryIdentity::database`](crate::ports::history::HistoryIdentity::database).
    pub id: String,
    /// Whether the operator has abandoned the database, so that erasures no longer cover it.
    pub is_abandoned: bool,
    /// The newest timeline that any node has seen, so that none returns to a former primary.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub timeline: Option<ServerTimeline>,
}

impl Document for PairedDatabase {
    fn retain_until(&self) -> Option<UnixMs> {
        None
    }
}

impl PairedDatabase {
    /// The document is always encrypted with the installation's own key, so that no lost key can unpair the stores.
    #[must_use]
    pub fn key() -> Key {
        derive_key(KeyKind::Document, &[b"history database"])
    }

    pub async fn load(vault: &Vault) -> Result<Option<Self>, StoreError> {
        vault.get(Self::key()).await
    }

    /// Stores this value if the stored one is still `expected`. Returns what is stored afterwards.
    pub async fn replace(&self, vault: &Vault, expected: Option<&Self>) -> Result<Option<Self>, StoreError> {
        let compare_and_set = |stored: &mut Option<Self>| {
            if stored.as_ref() == expected {
                *stored = Some(self.clone());
            }
            stored.clone()
        };
        vault.update(Self::key().into(), compare_and_set).await
    }

    /// Marks the paired database, if there is one, as abandoned.
    pub async fn abandon(vault: &Vault) -> Result<(), StoreError> {
        let mark_abandoned = |stored: &mut Option<Self>| {
            if let Some(paired) = stored {
                paired.is_abandoned = true;
            }
        };
        vault.update(Self::key().into(), mark_abandoned).await
    }
}
