//! Encrypted documents, one row each.

use std::time::Duration;

use async_trait::async_trait;
use belfry_core::ports::changes::{Change, DocumentCopy};
use belfry_core::ports::documents::{DocumentKey, DocumentPart, DocumentStore, version_stamp};
use belfry_domain::{Key, UnixMs};
use rusqlite::{OptionalExtension, params};

use crate::database::{Result, SqliteCore};
use crate::errors::StoreResult;
use crate::read::ReadQueries;
use crate::sql;
use crate::store::SqliteStore;

/// Number of expired documents deleted with each write, because the purge alone might not keep up.
const CLEANUP_PER_WRITE: u16 = 2;

#[async_trait]
impl DocumentStore for SqliteStore {
    async fn swap_document(
        &self,
        document_key: DocumentKey,
        expected_stamp: &[u8],
        new_document: &[u8],
        ttl: Option<Duration>,
    ) -> StoreResult<bool> {
        let is_logged = document_key.is_logged && expected_stamp != version_stamp(new_document);
        let change = is_logged.then(|| Change::Document(DocumentCopy::new(document_key, new_document)));
        let (expected_stamp, new_document) = (expected_stamp.to_vec(), new_document.to_vec());
        let operation = move |db: &mut SqliteCore, now: UnixMs| {
            let current_stamp = db.reads().document(document_key.key, DocumentPart::Stamp)?;
            if current_stamp != expected_stamp && current_stamp != version_stamp(&new_document) {
                return Ok(false);
            }
            db.delete_expired_documents(now, CLEANUP_PER_WRITE)?;
            let (key, list) = (document_key.key.as_bytes(), document_key.list_key.as_ref().map(Key::as_bytes));
            if new_document.is_empty() {
                db.conn.prepare_cached(sql::DROP_DOCUMENT)?.execute([key])?;
            } else {
                let expires_at = ttl.map(|ttl| now.plus(ttl).0);
                db.conn.prepare_cached(sql::PUT_DOCUMENT)?.execute(params![
                    key,
                    list,
                    expires_at,
                    version_stamp(&new_document),
                    new_document
                ])?;
            }
            Ok(true)
        };
        self.write_logged_if(change, |is_swapped| *is_swapped, operation).await
    }

    async fn get_documents(&self, keys: Vec<Key>, part: DocumentPart) -> Vec<StoreResult<Vec<u8>>> {
        let key_count = keys.len();
        let query =
            move |reads: ReadQueries<'_>, _| Ok(keys.into_iter().map(|key| Ok(reads.document(key, part)?)).collect());
        self.executor.read(query).await.unwrap_or_else(|error| vec![Err(error); key_count])
    }

    async fn list_document_keys(&self, list: Key, after: Option<Key>, limit: u16) -> StoreResult<Vec<Key>> {
        let query = move |reads: ReadQueries<'_>, _| {
            let after = after.as_ref().map_or(&[][..], |after| after.as_bytes());
            let mut statement = reads.conn.prepare_cached(sql::LISTED_DOCUMENTS)?;
            let rows =
                statement.query_map(params![list.as_bytes(), after, limit], |row| row.get(0).map(Key::from_bytes))?;
            Ok(rows.collect::<rusqlite::Result<_>>()?)
        };
        self.executor.read(query).await
    }
}

impl SqliteCore {
    pub(super) fn delete_expired_documents(&self, now: UnixMs, limit: u16) -> Result<()> {
        self.conn.prepare_cached(sql::DROP_EXPIRED_DOCUMENTS)?.execute(params![now.0, limit])?;
        Ok(())
    }
}

impl ReadQueries<'_> {
    pub(crate) fn document(&self, key: Key, part: DocumentPart) -> Result<Vec<u8>> {
        let sql = match part {
            DocumentPart::Whole => sql::DOCUMENT,
            DocumentPart::Stamp => sql::DOCUMENT_STAMP,
        };
        Ok(self.conn.prepare_cached(sql)?.query_row([key.as_bytes()], |row| row.get(0)).optional()?.unwrap_or_default())
    }
}
