//! Keeps the tables private. A database's default privileges may grant every new table to other roles, as Supabase's
//! do to the roles of its public API.

use belfry_core::ports::StoreError;
use tokio_postgres::types::Type;

use crate::error::Result;
use crate::migrations;
use crate::pool::{Priority, Transaction};
use crate::store::PostgresHistory;

/// The grants to roles other than the owner, on the named tables and their partitions. Names are quoted for SQL.
const GRANTS: &str = "
    WITH parents AS (SELECT to_regclass(name)::oid AS id FROM unnest($1) name),
         tables AS (SELECT id FROM parents UNION ALL SELECT inhrelid FROM pg_inherits JOIN parents ON inhparent = id)
    SELECT DISTINCT c.oid::regclass::text, CASE acl.grantee WHEN 0 THEN 'PUBLIC' ELSE acl.grantee::regrole::text END,
        pg_has_role(c.relowner, 'USAGE')
    FROM tables JOIN pg_class c ON c.oid = id, aclexplode(c.relacl) acl
    WHERE acl.grantee <> c.relowner";

/// Access to a history table by a role that does not own it.
#[derive(Debug)]
pub struct Grant {
    pub table: String,
    pub role: String,
    is_revocable: bool,
}

async fn list_grants(transaction: &Transaction<'_>) -> Result<Vec<Grant>> {
    let mut grants = Vec::new();
    for row in transaction.query(GRANTS, &[(&migrations::table_names(), Type::TEXT_ARRAY)]).await? {
        grants.push(Grant { table: row.try_get(0)?, role: row.try_get(1)?, is_revocable: row.try_get(2)? });
    }
    Ok(grants)
}

/// Revokes all grants on the tables that this user owns. Every transaction that creates a table must call this.
pub(crate) async fn revoke_grants(transaction: &Transaction<'_>) -> Result<()> {
    let grants = list_grants(transaction).await?.into_iter().filter(|grant| grant.is_revocable);
    let statements: Vec<String> =
        grants.map(|grant| format!("REVOKE ALL ON {} FROM {} CASCADE", grant.table, grant.role)).collect();
    transaction.execute_script(&statements.join(";")).await
}

impl PostgresHistory {
    /// Returns the grants that this user could not revoke, or that were made since it connected.
    ///
    /// # Errors
    /// [`StoreError`].
    pub async fn grants(&self) -> std::result::Result<Vec<Grant>, StoreError> {
        let transaction = self.begin(Priority::Request).await?;
        let grants = list_grants(&transaction).await?;
        transaction.commit().await?;
        Ok(grants)
    }
}
