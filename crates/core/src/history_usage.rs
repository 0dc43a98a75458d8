//! A document in the live store that says that records have moved to a history store. It lets a node without
//! `[history]` know that it cannot see every record.

use belfry_domain::{Key, KeyKind, UnixMs, derive_key};
use serde::{Deserialize, Serialize};

use crate::crypto::vault::{Document, Vault};
use crate::ports::StoreError;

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

    /// Records that the history store holds records until at least `until`.
    pub async fn extend(vault: &Vault, until: UnixMs) -> Result<(), StoreError> {
        let raise =
            |usage: &mut Option<Self>| *usage = Some(Self { until: usage.map_or(until, |old| old.until.max(until)) });
        vault.update(document_key().into(), raise).await
    }

    /// Forgets the history store, which the operator has deleted.
    pub async fn clear(vault: &Vault) -> Result<(), StoreError> {
        vault.remove(document_key().into()).await
    }
}
