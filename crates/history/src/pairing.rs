//! Makes sure that the history store is the one that the live store's records have moved to.
//!
//! A wrong database responds normally, so it can only be detected by comparing ids. The database has a random id, which
//! the live store records. The database in turn stores the id of its installation, which is derived from the
//! installation secret. At first use, the database is written first and the live store second. Both writes are
//! conditional, so it is safe for nodes to race or to crash in between.

use std::sync::Arc;

use belfry_core::crypto::vault::Vault;
use belfry_core::history_status::HistoryFault;
use belfry_core::history_usage::PairedDatabase;
use belfry_core::ports::StoreError;
use belfry_core::ports::clock::Clock;
use belfry_core::ports::documents::DocumentStore;
use belfry_core::ports::history::{HistoryIdentity, HistoryStore};
use belfry_domain::{KeyKind, derive_key};

use crate::Result;

/// The prefix of every valid value of `history.adopt`.
pub const ADOPTION_CODE_PREFIX: &str = "adopt_";

#[derive(Clone, Copy)]
enum Mismatch {
    OtherInstallation,
    OtherDatabase,
    Abandoned,
}

pub struct Pairing {
    pub(crate) vault: Arc<Vault>,
    /// This installation's id, derived from the installation secret.
    installation: String,
    /// The value of `history.adopt`.
    adoption_code: Option<String>,
    /// Whether this node starts after a restore, and so rebuilds the tombstones before it accepts requests.
    is_after_restore: bool,
}

impl Pairing {
    #[must_use]
    pub fn new(
        documents: Arc<dyn DocumentStore>,
        clock: Arc<dyn Clock>,
        installation_secret: &[u8; 32],
        adoption_code: Option<String>,
    ) -> Self {
        // The document is rarely rewritten and holds no secret, so it must not depend on keys that are rotated.
        let vault = Vault::new(documents, clock, "", installation_secret);
        let parts: [&[u8]; 2] = [b"history installation", installation_secret];
        let installation = derive_key(KeyKind::Document, &parts).to_string();
        Self { vault, installation, adoption_code, is_after_restore: false }
    }

    /// Sets whether this node starts after a restore from a backup. Only such a node may adopt another installation's
    /// database. Any other node would lack the tombstones of that database's records, and would send duplicate requests
    /// as new notifications.
    #[must_use]
    pub fn after_restore(self, is_after_restore: bool) -> Self {
        Self { is_after_restore, ..self }
    }

    /// Returns the database that the live store is paired with.
    ///
    /// # Errors
    /// The live store is unavailable.
    pub async fn load(&self) -> Result<Option<PairedDatabase>> {
        PairedDatabase::load(&self.vault).await
    }

    /// Marks the paired database as abandoned: it is rejected from now on, and an empty database may replace it.
    ///
    /// # Errors
    /// The live store is unavailable.
    pub async fn abandon(&self) -> Result<()> {
        PairedDatabase::abandon(&self.vault).await
    }

    /// Checks the history store against the result of an earlier [`Self::load`], and pairs the stores at first use.
    ///
    /// # Errors
    /// A store is unavailable, or [`HistoryFault::WrongDatabase`].
    pub async fn pair(&self, paired_database: Option<PairedDatabase>, history: &dyn HistoryStore) -> Result<()> {
        history.merge_timeline(paired_database.as_ref().and_then(|paired| paired.timeline));
        let identity = history.probe().await.map_err(to_outage)?;
        self.check(paired_database.as_ref(), &identity)?;
        if !history.bind(&identity, &self.installation).await.map_err(to_outage)? {
            return Err(self.mismatch_error(Mismatch::OtherInstallation, paired_database.as_ref(), &identity));
        }
        let timeline = history.merge_timeline(None);
        let new_pairing = PairedDatabase { id: identity.database.clone(), is_abandoned: false, timeline };
        if paired_database.as_ref() == Some(&new_pairing) {
            return Ok(());
        }
        match new_pairing.replace(&self.vault, paired_database.as_ref()).await? {
            Some(stored) if stored.id == new_pairing.id && !stored.is_abandoned => Ok(()),
            stored => Err(self.mismatch_error(Mismatch::OtherDatabase, stored.as_ref(), &identity)),
        }
    }

    /// Checks whether [`Self::pair`] would accept the database, without writing anything.
    ///
    /// # Errors
    /// [`HistoryFault::WrongDatabase`], with the cause and the fix.
    pub fn check(&self, paired_database: Option<&PairedDatabase>, identity: &HistoryIdentity) -> Result<()> {
        let is_other_installation =
            identity.installation.as_ref().is_some_and(|installation_id| *installation_id != self.installation);
        let mismatch = match paired_database {
            _ if is_other_installation => Mismatch::OtherInstallation,
            Some(paired_database) if paired_database.id == identity.database && paired_database.is_abandoned => {
                Mismatch::Abandoned
            }
            Some(paired_database) if paired_database.id != identity.database && !paired_database.is_abandoned => {
                Mismatch::OtherDatabase
            }
            _ => return Ok(()),
        };
        if self.adoption_code != Some(self.expected_adoption_code(paired_database, identity)) {
            return Err(self.mismatch_error(mismatch, paired_database, identity));
        }
        if is_other_installation && !self.is_after_restore {
            return Err(HistoryFault::WrongDatabase.error(
                "it belongs to another installation, and history.adopt takes it over only with `belfry serve \
                 --after-restore`; see docs/restore.md#replace-a-lost-store",
            ));
        }
        Ok(())
    }

    /// Returns the `history.adopt` value that allows switching to this database. The code is valid only for this switch
    /// by this installation, so it is harmless if it stays in a configuration or is copied.
    fn expected_adoption_code(&self, paired_database: Option<&PairedDatabase>, identity: &HistoryIdentity) -> String {
        let previous_id = paired_database.map_or("", |paired_database| paired_database.id.as_str());
        let parts = ["history adoption", self.installation.as_str(), previous_id, identity.database.as_str()];
        format!("{ADOPTION_CODE_PREFIX}{}", derive_key(KeyKind::Document, &parts.map(str::as_bytes)))
    }

    fn mismatch_error(
        &self,
        mismatch: Mismatch,
        paired_database: Option<&PairedDatabase>,
        identity: &HistoryIdentity,
    ) -> StoreError {
        let (cause, exception) = match mismatch {
            Mismatch::OtherInstallation => (
                "it belongs to another installation",
                "this store replaces one that was lost, and you will start with --after-restore",
            ),
            Mismatch::OtherDatabase => (
                "it is not the one that this installation has moved its records to",
                "that database is lost, or you are giving up its records",
            ),
            Mismatch::Abandoned => (
                "it was abandoned, and may have records of people who were erased since",
                "you will repeat those erasures",
            ),
        };
        HistoryFault::WrongDatabase.error(&format!(
            "{cause}. Correct history.url and restart. Only if {exception}, set history.adopt = \"{}\" instead; see \
             docs/restore.md#replace-a-lost-store",
            self.expected_adoption_code(paired_database, identity)
        ))
    }
}

/// Treats any error from identifying or binding the database as an outage.
fn to_outage(error: StoreError) -> StoreError {
    let reason = match error {
        StoreError::Unavailable(cause) => cause.to_string(),
        StoreError::Corrupt(cause) => cause.to_string(),
    };
    HistoryFault::Outage.error(&reason)
}
