//! Creates and upgrades the schema.

use tokio_postgres::types::Type;

use crate::error::{Error, Result};
use crate::pool::{Lock, Pool, Priority};
use crate::privileges::revoke_grants;

struct Migration {
    version: i32,
    /// Whether builds that do not know this migration must refuse the schema.
    is_breaking: bool,
    statements: &'static str,
}

/// All migrations, in order; only append to this list. They run in one transaction under the usual timeout, so none may
/// rewrite or index a large table.
const MIGRATIONS: &[Migration] = &[
    Migration { version: 1, is_breaking: true, statements: include_str!("migrations/1.sql") },
    Migration { version: 2, is_breaking: false, statements: include_str!("migrations/2.sql") },
    Migration { version: 3, is_breaking: false, statements: include_str!("migrations/3.sql") },
    Migration { version: 4, is_breaking: false, statements: include_str!("migrations/4.sql") },
    Migration { version: 5, is_breaking: false, statements: include_str!("migrations/5.sql") },
    Migration { version: 6, is_breaking: false, statements: include_str!("migrations/6.sql") },
    Migration { version: 7, is_breaking: false, statements: include_str!("migrations/7.sql") },
    Migration { version: 8, is_breaking: false, statements: include_str!("migrations/8.sql") },
];

const CREATE_TABLE: &str = "
    CREATE TABLE belfry_migrations (
        version integer PRIMARY KEY, is_breaking boolean NOT NULL, applied_at timestamptz NOT NULL DEFAULT now())";

/// Returns the tables that the migrations create. A name prefix would also match an application's own tables.
pub(crate) fn table_names() -> Vec<&'static str> {
    let scripts = MIGRATIONS.iter().map(|migration| migration.statements).chain([CREATE_TABLE]);
    let definitions = scripts.flat_map(|script| script.split("CREATE TABLE ").skip(1));
    definitions.filter_map(|definition| definition.split('(').next()?.split_whitespace().last()).collect()
}

/// Applies the migrations that the database lacks, and makes the tables private. A lock serializes nodes that start at
/// the same time.
pub(crate) async fn migrate(pool: &Pool, may_upgrade: bool) -> Result<()> {
    let transaction = pool.begin(Priority::Request).await?;
    transaction.lock(Lock::Schema).await?;
    if !transaction.table_exists("belfry_migrations").await? {
        transaction.execute_script(CREATE_TABLE).await?;
    }
    let mut applied_version = 0;
    for row in transaction.query("SELECT version, is_breaking FROM belfry_migrations", &[]).await? {
        let (version, is_breaking): (i32, bool) = (row.try_get(0)?, row.try_get(1)?);
        if is_breaking && MIGRATIONS.iter().all(|migration| migration.version < version) {
            return Err(Error::NewerSchema(version));
        }
        applied_version = applied_version.max(version);
    }
    for migration in MIGRATIONS {
        if migration.version > applied_version {
            if applied_version > 0 && !may_upgrade {
                return Err(Error::OlderSchema);
            }
            transaction.execute_script(migration.statements).await?;
            let insert = "INSERT INTO belfry_migrations (version, is_breaking) VALUES ($1, $2)";
            transaction
                .execute(insert, &[(&migration.version, Type::INT4), (&migration.is_breaking, Type::BOOL)])
                .await?;
        }
    }
    revoke_grants(&transaction).await?;
    transaction.commit().await
}
