//! Storage for broadcasts and the chunks of their audiences.

use std::ops::Range;

use crate::errors::DbError;
use crate::errors::StoreResult;
use async_trait::async_trait;
use belfry_core::ports::broadcasts::{
    ActiveBroadcastPage, BroadcastStore, ChunkId, CreateBroadcastResult, MAX_ACTIVE_PAGE_SIZE, MAX_BROADCASTS,
    MAX_CHUNKS_PER_DELETE, broadcast_owner,
};
use belfry_core::ports::deliveries::Owner;
use belfry_domain::BroadcastId;
use belfry_domain::broadcast::Broadcast;
use rusqlite::{OptionalExtension, params};

use crate::database::{Result, SqliteCore};
use crate::read::ReadQueries;
use crate::store::SqliteStore;
use crate::writer::AckMode::OnDisk;
use crate::{rows, sql};

fn parse_broadcast(body: &str) -> Result<Broadcast> {
    rows::from_json("a broadcast", body)
}

fn rev_to_sql(rev: u64) -> Result<i64> {
    i64::try_from(rev).map_err(|_| DbError::Corrupt("a broadcast revision".into()))
}

impl SqliteCore {
    fn create_broadcast(&mut self, broadcast: &Broadcast, content: &str) -> Result<CreateBroadcastResult> {
        let broadcast_owner = broadcast_owner(broadcast);
        let owner_id = self.intern_owner(&broadcast_owner)?;
        if let Some(existing) = self.reads().broadcast(&broadcast_owner, broadcast.id)? {
            let existing_content = self.reads().broadcast_content(&broadcast_owner, broadcast.id)?.unwrap_or_default();
            let is_retry = existing == *broadcast && existing_content == content;
            return Ok(if is_retry {
                CreateBroadcastResult::Created
            } else {
                CreateBroadcastResult::Exists(Box::new(existing), existing_content)
            });
        }
        let broadcast_count: i64 =
            self.conn.prepare_cached(sql::COUNT_BROADCASTS)?.query_row([owner_id], |row| row.get(0))?;
        if usize::try_from(broadcast_count).unwrap_or(usize::MAX) >= MAX_BROADCASTS {
            return Ok(CreateBroadcastResult::TooMany);
        }
        let row = params![
            owner_id,
            broadcast.id.0.as_bytes(),
            rev_to_sql(broadcast.rev)?,
            broadcast.needs_worker(),
            rows::to_json(broadcast)?
        ];
        self.conn.prepare_cached(sql::ADD_BROADCAST)?.execute(row)?;
        let seq = self.conn.last_insert_rowid();
        self.conn.prepare_cached(sql::ADD_BROADCAST_CONTENT)?.execute(params![seq, content])?;
        Ok(CreateBroadcastResult::Created)
    }

    fn write_broadcast(&mut self, updated: &Broadcast) -> Result<bool> {
        let row =
            params![updated.id.0.as_bytes(), rev_to_sql(updated.rev)?, updated.needs_worker(), rows::to_json(updated)?];
        if self.conn.prepare_cached(sql::WRITE_BROADCAST)?.execute(row)? > 0 {
            return Ok(true);
        }
        Ok(self.reads().broadcast(&broadcast_owner(updated), updated.id)?.as_ref() == Some(updated))
    }

    fn remove_broadcast(&mut self, broadcast: &Broadcast) -> Result<bool> {
        let args = params![broadcast.id.0.as_bytes(), rev_to_sql(broadcast.rev)?];
        let deleted_seq: Option<i64> =
            self.conn.prepare_cached(sql::DROP_BROADCAST)?.query_row(args, |row| row.get(0)).optional()?;
        if let Some(seq) = deleted_seq {
            self.conn.prepare_cached(sql::DROP_BROADCAST_CONTENT)?.execute([seq])?;
            return Ok(true);
        }
        Ok(self.reads().broadcast(&broadcast_owner(broadcast), broadcast.id)?.is_none())
    }

    fn put_rows(&mut self, chunk_id: ChunkId, rows: &str) -> Result<()> {
        let ChunkId { broadcast, upload_number, chunk_index } = chunk_id;
        let row = params![broadcast.0.as_bytes(), upload_number, chunk_index, rows];
        self.conn.prepare_cached(sql::PUT_AUDIENCE_CHUNK)?.execute(row)?;
        Ok(())
    }

    fn swap_rows(&mut self, chunk_id: ChunkId, expected: &str, rows: &str) -> Result<bool> {
        let is_unchanged = self.reads().audience_chunk(chunk_id)?.as_deref() == Some(expected);
        if is_unchanged {
            self.put_rows(chunk_id, rows)?;
        }
        Ok(is_unchanged)
    }

    fn clear_rows(&mut self, broadcast_id: BroadcastId, upload_number: u32, chunks: Range<u32>) -> Result<()> {
        let row = params![
            broadcast_id.0.as_bytes(),
            upload_number,
            chunks.start,
            chunks.end.min(chunks.start + MAX_CHUNKS_PER_DELETE)
        ];
        if self.conn.prepare_cached(sql::CLEAR_AUDIENCE_CHUNKS)?.execute(row)? > 0 {
            self.needs_vacuum = true;
        }
        Ok(())
    }
}

impl ReadQueries<'_> {
    fn broadcast(&self, owner: &Owner, id: BroadcastId) -> Result<Option<Broadcast>> {
        let Some(owner_id) = self.owner_id(owner)? else { return Ok(None) };
        let mut statement = self.conn.prepare_cached(sql::BROADCAST)?;
        let body: Option<String> =
            statement.query_row(params![id.0.as_bytes(), owner_id], |row| row.get(0)).optional()?;
        body.as_deref().map(parse_broadcast).transpose()
    }

    fn broadcast_content(&self, owner: &Owner, id: BroadcastId) -> Result<Option<String>> {
        let Some(owner_id) = self.owner_id(owner)? else { return Ok(None) };
        let mut statement = self.conn.prepare_cached(sql::BROADCAST_CONTENT)?;
        Ok(statement.query_row(params![id.0.as_bytes(), owner_id], |row| row.get(0)).optional()?)
    }

    fn broadcasts(&self, owner: &Owner) -> Result<Vec<Broadcast>> {
        let Some(owner_id) = self.owner_id(owner)? else { return Ok(Vec::new()) };
        let mut statement = self.conn.prepare_cached(sql::BROADCASTS)?;
        let bodies = statement.query_map([owner_id], |row| row.get::<_, String>(0))?;
        bodies.map(|body| parse_broadcast(&body?)).collect()
    }

    fn active_broadcasts(&self, after: Option<&str>, limit: u16) -> Result<ActiveBroadcastPage> {
        let after: i64 = after.and_then(|cursor| cursor.parse().ok()).unwrap_or(0);
        let limit = limit.clamp(1, MAX_ACTIVE_PAGE_SIZE);
        let mut statement = self.conn.prepare_cached(sql::ACTIVE_BROADCASTS)?;
        // Fetch one extra row to learn whether there is another page.
        let mut rows: Vec<(i64, String)> = statement
            .query_map(params![after, limit + 1], |row| Ok((row.get(0)?, row.get(1)?)))?
            .collect::<rusqlite::Result<_>>()?;
        let has_more = rows.len() > usize::from(limit);
        rows.truncate(limit.into());
        let next_cursor = rows.last().filter(|_| has_more).map(|(seq, _)| seq.to_string());
        Ok(ActiveBroadcastPage {
            broadcasts: rows.iter().filter_map(|(_, body)| parse_broadcast(body).ok()).collect(),
            next_cursor,
        })
    }

    fn audience_chunk(&self, chunk_id: ChunkId) -> Result<Option<String>> {
        let ChunkId { broadcast, upload_number, chunk_index } = chunk_id;
        let mut statement = self.conn.prepare_cached(sql::AUDIENCE_CHUNK)?;
        Ok(statement
            .query_row(params![broadcast.0.as_bytes(), upload_number, chunk_index], |row| row.get(0))
            .optional()?)
    }
}

#[async_trait]
impl BroadcastStore for SqliteStore {
    async fn create_broadcast(&self, broadcast: &Broadcast, content: &str) -> StoreResult<CreateBroadcastResult> {
        let (broadcast, content) = (broadcast.clone(), content.to_owned());
        self.executor.write(OnDisk, move |db, _| db.create_broadcast(&broadcast, &content)).await
    }

    async fn write_broadcast(&self, updated: &Broadcast) -> StoreResult<bool> {
        let updated = updated.clone();
        self.executor.write(OnDisk, move |db, _| db.write_broadcast(&updated)).await
    }

    async fn remove_broadcast(&self, broadcast: &Broadcast) -> StoreResult<bool> {
        let broadcast = broadcast.clone();
        self.executor.write(OnDisk, move |db, _| db.remove_broadcast(&broadcast)).await
    }

    async fn get_broadcast(&self, owner: &Owner, id: BroadcastId) -> StoreResult<Option<Broadcast>> {
        let owner = owner.clone();
        self.executor.read(move |reads, _| reads.broadcast(&owner, id)).await
    }

    async fn get_broadcast_content(&self, owner: &Owner, id: BroadcastId) -> StoreResult<Option<String>> {
        let owner = owner.clone();
        self.executor.read(move |reads, _| reads.broadcast_content(&owner, id)).await
    }

    async fn list_broadcasts(&self, owner: &Owner) -> StoreResult<Vec<Broadcast>> {
        let owner = owner.clone();
        self.executor.read(move |reads, _| reads.broadcasts(&owner)).await
    }

    async fn list_active_broadcasts(&self, after: Option<&str>, limit: u16) -> StoreResult<ActiveBroadcastPage> {
        let after = after.map(str::to_owned);
        self.executor.read(move |reads, _| reads.active_broadcasts(after.as_deref(), limit)).await
    }

    async fn put_rows(&self, chunk_id: ChunkId, rows: &str) -> StoreResult<()> {
        let rows = rows.to_owned();
        self.executor.write(OnDisk, move |db, _| db.put_rows(chunk_id, &rows)).await
    }

    async fn swap_rows(&self, chunk_id: ChunkId, expected: &str, rows: &str) -> StoreResult<bool> {
        let expected = expected.to_owned();
        let rows = rows.to_owned();
        self.executor.write(OnDisk, move |db, _| db.swap_rows(chunk_id, &expected, &rows)).await
    }

    async fn get_rows(&self, chunk_id: ChunkId) -> StoreResult<Option<String>> {
        self.executor.read(move |reads, _| reads.audience_chunk(chunk_id)).await
    }

    async fn clear_rows(&self, broadcast_id: BroadcastId, upload_number: u32, chunks: Range<u32>) -> StoreResult<()> {
        self.executor.write(OnDisk, move |db, _| db.clear_rows(broadcast_id, upload_number, chunks.clone())).await
    }
}
