//! Gives the database a unique id, and detects when the URL leads to a different database.

use belfry_core::ports::history::HistoryIdentity;
use parking_lot::MutexGuard;
use tokio_postgres::types::Type;

use crate::error::{Error, Result};
use crate::pool::{Param, Priority, Transaction};
use crate::store::PostgresHistory;

const SELECT_IDENTITY: &str = "SELECT database_id, installation FROM belfry_identity";
const CREATE_IDENTITY: &str = "INSERT INTO belfry_identity DEFAULT VALUES ON CONFLICT DO NOTHING";
const SET_INSTALLATION: &str =
    "UPDATE belfry_identity SET installation = $3 WHERE database_id = $1 AND installation IS NOT DISTINCT FROM $2";

async fn read_identity(transaction: &Transaction<'_>) -> Result<Option<HistoryIdentity>> {
    let Some(row) = transaction.query(SELECT_IDENTITY, &[]).await?.pop() else { return Ok(None) };
    Ok(Some(HistoryIdentity { database: row.try_get(0)?, installation: row.try_get(1)? }))
}

impl PostgresHistory {
    pub(crate) fn lock_bound_identity(&self) -> MutexGuard<'_, Option<HistoryIdentity>> {
        self.bound_identity.lock()
    }

    /// Returns the database's identity, creating it if there is none.
    pub(crate) async fn identify(&self) -> Result<HistoryIdentity> {
        self.ensure_migrated().await?;
        let transaction = self.pool.begin(Priority::Request).await?;
        let mut identity = read_identity(&transaction).await?;
        if identity.is_none() {
            transaction.execute(CREATE_IDENTITY, &[]).await?;
            identity = read_identity(&transaction).await?;
        }
        transaction.commit().await?;
        identity.ok_or(Error::Corrupt("the database's identity"))
    }

    /// Assigns the database to `installation`. Returns `false` if a concurrent change to its identity prevented that.
    pub(crate) async fn bind_identity(&self, probed_identity: &HistoryIdentity, installation: &str) -> Result<bool> {
        let new_identity =
            HistoryIdentity { database: probed_identity.database.clone(), installation: Some(installation.to_owned()) };
        if *probed_identity != new_identity {
            self.ensure_migrated().await?;
            let transaction = self.pool.begin(Priority::Request).await?;
            let params: [Param<'_>; 3] = [
                (&probed_identity.database, Type::TEXT),
                (&probed_identity.installation, Type::TEXT),
                (&installation, Type::TEXT),
            ];
            transaction.execute(SET_INSTALLATION, &params).await?;
            let stored_identity = read_identity(&transaction).await?;
            transaction.commit().await?;
            if stored_identity.as_ref() != Some(&new_identity) {
                return Ok(false);
            }
        }
        *self.lock_bound_identity() = Some(new_identity);
        Ok(true)
    }
}
