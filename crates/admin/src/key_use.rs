//! When each API key was last used. A node notes uses in memory, and writes each key's at most once a minute.

use std::collections::BTreeMap;
use std::time::Duration;

use belfry_core::crypto::vault::{Document, Vault};
use belfry_core::ports::StoreError;
use belfry_core::ports::api_keys::ApiKey;
use belfry_domain::UnixMs;
use futures::future::try_join_all;
use serde::{Deserialize, Serialize};

use crate::{Admin, Result, document_key, lock};

const MINUTE_MS: i64 = 60_000;
/// The expiry only keeps these frequent writes from being mirrored to Postgres.
const STORED_LIFETIME: Duration = Duration::from_secs(3_650 * 86_400);
const CONCURRENT_WRITES: usize = 64;

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
struct LastUse(UnixMs);

impl Document for LastUse {
    fn retain_until(&self) -> Option<UnixMs> {
        Some(self.0.plus(STORED_LIFETIME))
    }
}

/// Both by key id.
#[derive(Default)]
pub(super) struct KeyUses {
    unsaved: BTreeMap<String, LastUse>,
    saved: BTreeMap<String, LastUse>,
}

/// Returns the minute of each key's last use.
pub async fn read_last_uses(vault: &Vault, keys: &[ApiKey]) -> Result<Vec<Option<UnixMs>>> {
    let uses = vault.get_each::<LastUse>(keys.iter().map(|key| document_key("key use", &key.id)).collect()).await;
    let minute =
        |result: Result<Option<LastUse>>| Ok(result.or_else(StoreError::absent_if_missing_key)?.map(|last| last.0));
    uses.into_iter().map(minute).collect()
}

impl Admin {
    pub fn record_key_use(&self, key: &ApiKey) {
        let now = self.deps.clock.now();
        let minute = LastUse(UnixMs(now.0 - now.0.rem_euclid(MINUTE_MS)));
        let mut uses = lock(&self.key_uses);
        if key.ends_at().is_none_or(|at| now < at) && uses.saved.get(&key.id) != Some(&minute) {
            uses.unsaved.insert(key.id.clone(), minute);
        }
    }

    /// What an error or a timeout leaves unsaved stays for the next call.
    pub async fn save_key_uses(&self) -> Result<()> {
        let unsaved = Vec::from_iter(lock(&self.key_uses).unsaved.clone());
        for chunk in unsaved.chunks(CONCURRENT_WRITES) {
            try_join_all(chunk.iter().map(|(id, minute)| self.save_key_use(id, *minute))).await?;
        }
        Ok(())
    }

    async fn save_key_use(&self, id: &str, minute: LastUse) -> Result<()> {
        let keep_later = |stored: &mut Option<LastUse>| *stored = (*stored).max(Some(minute));
        self.deps.vault.replace(document_key("key use", id).into(), keep_later).await?;
        let mut uses = lock(&self.key_uses);
        if uses.unsaved.get(id) == Some(&minute) {
            uses.unsaved.remove(id);
        }
        uses.saved.insert(id.to_owned(), minute);
        Ok(())
    }
}
