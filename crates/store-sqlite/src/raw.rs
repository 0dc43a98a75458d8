//! Scans and rewrites values as bytes.

use belfry_core::crypto::identities::{ciphertext_in_profile, profile_prefix};
use belfry_core::ports::documents::version_stamp;
use belfry_core::ports::raw::{Collection, RawEntry, RawValue, ScanCursor, ScanPage};
use rusqlite::{OptionalExtension, params};

use crate::database::{Result, SqliteCore};
use crate::read::ReadQueries;
use crate::sql;

impl ReadQueries<'_> {
    pub(super) fn scan_raw(&self, collection: Collection, cursor: ScanCursor, limit: u16) -> Result<ScanPage> {
        let mut statement = self.conn.prepare_cached(match collection {
            Collection::Documents => sql::SCAN_DOCUMENTS,
            Collection::Records => sql::SCAN_WORKFLOW_RECORDS,
            Collection::Snapshots => sql::SCAN_TEMPLATES,
            Collection::Identities => sql::SCAN_PROFILES,
        })?;
        let mut position = cursor.position.cast_signed();
        let mut rows = statement.query(params![position, limit])?;
        let mut entries = Vec::new();
        while let Some(row) = rows.next()? {
            position = row.get(0)?;
            entries.push(RawEntry { id: row.get(1)?, stamp: row.get(2)? });
        }
        let is_full = entries.len() == usize::from(limit);
        if collection == Collection::Identities {
            let to_identity = |entry: RawEntry| Some(RawEntry { stamp: ciphertext_in_profile(&entry.stamp)?, ..entry });
            entries = entries.into_iter().filter_map(to_identity).collect();
        }
        Ok(ScanPage { entries, next: is_full.then_some(ScanCursor { shard: 0, position: position.cast_unsigned() }) })
    }
}

impl SqliteCore {
    pub(super) fn rewrite_raw(&self, collection: Collection, entry: &RawEntry, value: &RawValue) -> Result<bool> {
        let (update, delete) = match collection {
            Collection::Documents => (sql::REWRITE_DOCUMENT, sql::DROP_DOCUMENT),
            Collection::Records => (sql::REWRITE_WORKFLOW_RECORD, sql::DROP_WORKFLOW_RECORD),
            Collection::Snapshots => return self.rewrite_snapshot(entry, value),
            Collection::Identities => {
                let row = params![entry.id, profile_prefix(&entry.stamp), profile_prefix(&value.body)];
                return Ok(self.conn.prepare_cached(sql::REWRITE_PROFILE_PREFIX)?.execute(row)? == 1);
            }
        };
        let row = params![entry.id, entry.stamp, version_stamp(&value.body), value.body];
        let is_rewritten = self.conn.prepare_cached(update)?.execute(row)? == 1;
        if is_rewritten && value.body.is_empty() {
            self.conn.prepare_cached(delete)?.execute([&entry.id])?;
        }
        Ok(is_rewritten)
    }

    fn rewrite_snapshot(&self, entry: &RawEntry, value: &RawValue) -> Result<bool> {
        let row = params![entry.id, entry.stamp, value.body];
        let id = self.conn.prepare_cached(sql::REWRITE_TEMPLATE)?.query_row(row, |row| row.get::<_, i64>(0));
        let Some(id) = id.optional()? else { return Ok(false) };
        self.detach(-id)?;
        self.attach(-id, &value.attachments)?;
        if value.body.is_empty() {
            self.conn.prepare_cached(sql::DROP_TEMPLATE)?.execute([id])?;
        }
        Ok(true)
    }
}
