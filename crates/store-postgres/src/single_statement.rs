//! Runs the statements that an idle node repeats, without the four more that a transaction takes.

use tokio_postgres::Row;
use tokio_postgres::types::Type;

use crate::error::Result;
use crate::pool::Param;
use crate::store::PostgresHistory;

impl PostgresHistory {
    /// Runs a statement on tables of one row. It must call `belfry_check_identity($1)`, and `arguments` start at `$2`.
    pub(crate) async fn query_without_transaction(&self, sql: &str, arguments: &[Param<'_>]) -> Result<Vec<Row>> {
        self.ensure_migrated().await?;
        let identity = self.lock_bound_identity().clone();
        let identity = identity.map(|identity| vec![Some(identity.database), identity.installation]);
        let mut params: Vec<Param<'_>> = vec![(&identity, Type::TEXT_ARRAY)];
        params.extend_from_slice(arguments);
        self.pool.query(sql, &params).await
    }
}
