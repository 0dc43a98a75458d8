//! Attachment contents, each stored once and retained while anything references it.

use belfry_core::message::attachments::{AttachmentBlob, AttachmentId};
use rusqlite::{OptionalExtension, params};

use crate::database::{Result, SqliteCore};
use crate::read::ReadQueries;
use crate::sql;

impl SqliteCore {
    /// Stores the attachments and records that `holder_id` references them. A holder is a notification's row key, or a
    /// template's negated row id.
    pub(super) fn attach(&self, holder_id: i64, attachments: &[AttachmentBlob]) -> Result<()> {
        for AttachmentBlob { id, content } in attachments {
            let digest = id.as_bytes().as_slice();
            let existing_id =
                self.conn.prepare_cached(sql::ATTACHMENT)?.query_row([digest], |row| row.get(0)).optional()?;
            let attachment_row_id: i64 = if let Some(existing_id) = existing_id {
                existing_id
            } else {
                self.conn.prepare_cached(sql::ADD_ATTACHMENT)?.execute(params![digest, &**content])?;
                self.conn.last_insert_rowid()
            };
            self.conn.prepare_cached(sql::ATTACH)?.execute([holder_id, attachment_row_id])?;
        }
        Ok(())
    }

    /// Removes all references from the row `holder_id` and deletes the attachments that nothing else references.
    pub(super) fn detach(&self, holder_id: i64) -> Result<()> {
        let released_ids: Vec<i64> = self
            .conn
            .prepare_cached(sql::DETACH)?
            .query_map([holder_id], |row| row.get(0))?
            .collect::<rusqlite::Result<_>>()?;
        for attachment_row_id in released_ids {
            self.conn.prepare_cached(sql::DROP_ATTACHMENT)?.execute([attachment_row_id])?;
        }
        Ok(())
    }
}

impl ReadQueries<'_> {
    /// # Errors
    /// As [`ReadQueries::read`].
    pub fn attachment_contents(&self, ids: &[AttachmentId]) -> Result<Vec<Option<Vec<u8>>>> {
        let mut statement = self.conn.prepare_cached(sql::ATTACHED_CONTENT)?;
        let contents =
            ids.iter().map(|id| statement.query_row([id.as_bytes().as_slice()], |row| row.get(0)).optional());
        Ok(contents.collect::<rusqlite::Result<_>>()?)
    }

    /// Returns the attachments that the row `holder_id` references.
    pub(super) fn attached_to(&self, holder_id: i64) -> Result<Vec<AttachmentBlob>> {
        let mut statement = self.conn.prepare_cached(sql::ATTACHED_TO)?;
        let from_row = |row: &rusqlite::Row<'_>| {
            let content: Vec<u8> = row.get(1)?;
            Ok(AttachmentBlob { id: AttachmentId::from_bytes(row.get(0)?), content: content.into() })
        };
        let attachments = statement.query_map([holder_id], from_row)?;
        Ok(attachments.collect::<rusqlite::Result<_>>()?)
    }
}
