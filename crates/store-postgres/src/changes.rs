//! The change log.

use belfry_core::ports::changes::{CHANGE_PAGE_SIZE, ChangeEntry, ChangePosition};
use belfry_domain::UnixMs;
use tokio_postgres::Row;
use tokio_postgres::types::Type;

use crate::error::{Error, Result};
use crate::pool::{Param, Priority};
use crate::store::PostgresHistory;

const INSERT: &str = "
    INSERT INTO belfry_changes (version, partition, previous_version, body, expires_at)
    SELECT *, $5 FROM unnest($1, $2, $3, $4) ON CONFLICT DO NOTHING";
const SELECT_PAGE: &str = "
    SELECT version, partition, previous_version, body FROM belfry_changes
    WHERE (version, partition) > ($1, $2) ORDER BY version, partition LIMIT $3";

fn decode_entry(row: &Row) -> Result<ChangeEntry> {
    let partition = u16::try_from(row.try_get::<_, i32>(1)?).map_err(|_| Error::Corrupt("a change"))?;
    let position = ChangePosition { version: row.try_get(0)?, partition };
    Ok(ChangeEntry { position, previous_version: row.try_get(2)?, body: row.try_get(3)? })
}

impl PostgresHistory {
    pub(crate) async fn store_changes(&self, entries: &[ChangeEntry], expires_at: UnixMs) -> Result<()> {
        let versions: Vec<i64> = entries.iter().map(|entry| entry.position.version).collect();
        let partitions: Vec<i32> = entries.iter().map(|entry| entry.position.partition.into()).collect();
        let previous_versions: Vec<i64> = entries.iter().map(|entry| entry.previous_version).collect();
        let bodies: Vec<&[u8]> = entries.iter().map(|entry| entry.body.as_slice()).collect();
        let params: [Param<'_>; 5] = [
            (&versions, Type::INT8_ARRAY),
            (&partitions, Type::INT4_ARRAY),
            (&previous_versions, Type::INT8_ARRAY),
            (&bodies, Type::BYTEA_ARRAY),
            (&expires_at.0, Type::INT8),
        ];
        self.query(Priority::Background, INSERT, &params).await.map(drop)
    }

    pub(crate) async fn change_page(&self, after: ChangePosition) -> Result<Vec<ChangeEntry>> {
        let partition = i32::from(after.partition);
        let limit = i64::from(CHANGE_PAGE_SIZE);
        let params: [Param<'_>; 3] = [(&after.version, Type::INT8), (&partition, Type::INT4), (&limit, Type::INT8)];
        self.query(Priority::Background, SELECT_PAGE, &params).await?.iter().map(decode_entry).collect()
    }
}
