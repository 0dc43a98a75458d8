//! Senders that providers refused in a callback. Any node may receive the callback, so the refusal is stored briefly
//! for the workers to read.

use std::time::Duration;

use belfry_domain::key::{KeyKind, derive_key};
use belfry_domain::{Key, ReasonCode, UnixMs};
use serde::{Deserialize, Serialize};

use crate::crypto::vault::{Document, Vault};
use crate::ports::StoreError;

/// How long a refusal is kept for the workers to read.
const RETENTION: Duration = Duration::from_secs(60);
/// Minimum interval between writes for one sender, so that a refused broadcast does not cost a write per message.
const WRITE_INTERVAL: Duration = Duration::from_secs(10);
const MAX_REFUSALS: usize = 256;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SenderRefusal {
    pub provider: String,
    /// The key of the sender's circuit.
    pub sender: String,
    pub cause: ReasonCode,
    pub at: UnixMs,
    /// The tenant of the refused message, if the message had high priority.
    pub high_priority_tenant: Option<String>,
}

/// The latest refusal of each sender, oldest first.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct SenderRefusals(Vec<SenderRefusal>);

impl Document for SenderRefusals {
    fn retain_until(&self) -> Option<UnixMs> {
        self.0.last().map(|latest| latest.at.plus(RETENTION))
    }
}

impl SenderRefusal {
    fn has_same_scope(&self, other: &Self) -> bool {
        self.provider == other.provider
            && self.sender == other.sender
            && self.high_priority_tenant == other.high_priority_tenant
    }
}

impl SenderRefusals {
    #[must_use]
    pub fn document_key() -> Key {
        derive_key(KeyKind::Document, &["providers", "sender refusals", "", ""].map(str::as_bytes))
    }

    /// Loads the refusals. A document encrypted with a removed key is ignored; it expires within a minute.
    ///
    /// # Errors
    /// [`StoreError::Unavailable`].
    pub async fn load(vault: &Vault) -> Result<Self, StoreError> {
        match vault.get(Self::document_key()).await {
            Err(StoreError::Corrupt(_)) => Ok(Self::default()),
            result => Ok(result?.unwrap_or_default()),
        }
    }

    /// Stores a refusal, unless one for the same sender was stored within `WRITE_INTERVAL`.
    ///
    /// # Errors
    /// [`StoreError::Unavailable`].
    pub async fn record(vault: &Vault, refusal: SenderRefusal) -> Result<(), StoreError> {
        if Self::load(vault).await?.has_recent_duplicate(&refusal) {
            return Ok(());
        }
        let insert = |stored: &mut Option<Self>| stored.get_or_insert_default().insert(refusal.clone());
        match vault.update(Self::document_key().into(), insert).await {
            Err(StoreError::Corrupt(_)) => vault.remove(Self::document_key().into()).await,
            result => result,
        }
    }

    /// Returns the unexpired refusals that were not yet in `previous`.
    pub fn added_since<'a>(&'a self, previous: &'a Self, now: UnixMs) -> impl Iterator<Item = &'a SenderRefusal> {
        self.0.iter().filter(move |refusal| now.since(refusal.at) < RETENTION && !previous.0.contains(refusal))
    }

    fn has_recent_duplicate(&self, refusal: &SenderRefusal) -> bool {
        self.0.iter().any(|stored| stored.has_same_scope(refusal) && refusal.at.since(stored.at) < WRITE_INTERVAL)
    }

    fn insert(&mut self, refusal: SenderRefusal) {
        self.0.retain(|stored| !stored.has_same_scope(&refusal) && refusal.at.since(stored.at) < RETENTION);
        if self.0.len() == MAX_REFUSALS {
            self.0.remove(0);
        }
        self.0.push(refusal);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn refusal(sender: &str, at_secs: i64) -> SenderRefusal {
        let (provider, sender) = ("texts".to_owned(), sender.to_owned());
        let (cause, at) = (ReasonCode::SenderRefused, UnixMs(at_secs * 1_000));
        SenderRefusal { provider, sender, cause, at, high_priority_tenant: None }
    }

    #[test]
    fn added_since_returns_only_new_unexpired_refusals() {
        let before = SenderRefusals(vec![refusal("a", 0), refusal("b", 0)]);
        let mut after = before.clone();
        after.insert(refusal("a", 30));
        assert_eq!(after.0, [refusal("b", 0), refusal("a", 30)]);
        assert!(after.added_since(&before, UnixMs(31_000)).eq([&refusal("a", 30)]));
        assert_eq!(after.added_since(&SenderRefusals::default(), UnixMs(61_000)).count(), 1);
    }

    #[test]
    fn writes_for_one_sender_are_rate_limited() {
        let stored = SenderRefusals(vec![refusal("a", 0)]);
        let duplicate_flags = [refusal("a", 9), refusal("a", 10), refusal("b", 1)]
            .map(|new_refusal| stored.has_recent_duplicate(&new_refusal));
        assert_eq!(duplicate_flags, [true, false, false]);
        let login_code_refusal = SenderRefusal { high_priority_tenant: Some("shop".to_owned()), ..refusal("a", 1) };
        assert!(!stored.has_recent_duplicate(&login_code_refusal));
    }
}
