//! Lists the tombstones of all records, and then of all erasure markers, to rebuild a live store after data loss.

use belfry_core::ports::history::{RebuiltTombstone, TombstonePage};
use belfry_domain::notification::Tombstone;
use belfry_domain::{NotificationId, UnixMs};
use tokio_postgres::Row;
use tokio_postgres::types::Type;

use crate::error::{Error, Result};
use crate::pool::{Param, Priority};
use crate::store::PostgresHistory;
use crate::{codec, sql};

const PAGE_ROWS: u16 = 2_000;
/// Marks a cursor into the erasure markers. A cursor is `erasures:ID`, or `EXPIRY_TIME:ID` while listing records. `ID`
/// is the last id listed, or empty if there is none yet.
const ERASURES_STAGE: &str = "erasures";

fn decode_tombstone(row: &Row) -> Result<Tombstone> {
    let corrupt = || Error::Corrupt("a tombstone");
    Ok(Tombstone {
        id: codec::decode_id(row.try_get(0)?)?,
        fingerprint: String::from_utf8(row.try_get(1)?).map_err(|_| corrupt())?,
        state: row.try_get::<_, &str>(2)?.parse().map_err(|_| corrupt())?,
        dedup_until: UnixMs(row.try_get(3)?),
    })
}

/// Returns the last row if the page is full, which means that more rows may follow.
fn last_of_full_page(rows: &[Row]) -> Option<&Row> {
    rows.get(usize::from(PAGE_ROWS) - 1)
}

impl PostgresHistory {
    pub(crate) async fn tombstone_page(&self, after: Option<&str>, now: UnixMs) -> Result<TombstonePage> {
        let Some(cursor) = after else { return self.list_record_tombstones(i64::MIN, &[], now).await };
        let invalid = || Error::Corrupt("a cursor");
        let (stage, id) = cursor.split_once(':').ok_or_else(invalid)?;
        let after_id = match id {
            "" => Vec::new(),
            id => id.parse::<NotificationId>().map_err(|_| invalid())?.0.as_bytes().to_vec(),
        };
        if stage == ERASURES_STAGE {
            return self.list_erasure_tombstones(&after_id, now).await;
        }
        self.list_record_tombstones(stage.parse().map_err(|_| invalid())?, &after_id, now).await
    }

    async fn list_record_tombstones(&self, after_expiry: i64, after_id: &[u8], now: UnixMs) -> Result<TombstonePage> {
        let limit = i64::from(PAGE_ROWS);
        let params: [Param<'_>; 3] = [(&after_expiry, Type::INT8), (&after_id, Type::BYTEA), (&limit, Type::INT8)];
        let rows = self.query(Priority::Background, sql::RECORD_TOMBSTONES, &params).await?;
        let mut tombstones = Vec::new();
        for row in &rows {
            tombstones.push(RebuiltTombstone {
                tombstone: decode_tombstone(row)?,
                moved_revision: Some(row.try_get::<_, i64>("revision")?.cast_unsigned()),
                position: row.try_get::<_, i64>("position")?.cast_unsigned(),
            });
        }
        tombstones.retain(|rebuilt| rebuilt.tombstone.dedup_until > now);
        let next_cursor = match last_of_full_page(&rows) {
            Some(row) => format!("{}:{}", row.try_get::<_, i64>("expires_at")?, decode_tombstone(row)?.id),
            None => format!("{ERASURES_STAGE}:"),
        };
        Ok(TombstonePage { tombstones, next_cursor: Some(next_cursor) })
    }

    async fn list_erasure_tombstones(&self, after_id: &[u8], now: UnixMs) -> Result<TombstonePage> {
        let limit = i64::from(PAGE_ROWS);
        let params: [Param<'_>; 2] = [(&after_id, Type::BYTEA), (&limit, Type::INT8)];
        let rows = self.query(Priority::Background, sql::ERASURE_TOMBSTONES, &params).await?;
        let mut tombstones = Vec::new();
        for row in &rows {
            if UnixMs(row.try_get("expires_at")?) > now {
                tombstones.push(RebuiltTombstone {
                    tombstone: decode_tombstone(row)?,
                    moved_revision: None,
                    position: 0,
                });
            }
        }
        let last_tombstone = last_of_full_page(&rows).map(decode_tombstone).transpose()?;
        Ok(TombstonePage {
            tombstones,
            next_cursor: last_tombstone.map(|tombstone| format!("{ERASURES_STAGE}:{}", tombstone.id)),
        })
    }
}
