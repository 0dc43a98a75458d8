//! Stores the messages that the outbox provider captures instead of sending.

use belfry_core::ports::deliveries::Owner;
use belfry_core::ports::outbox::{OutboxMessage, SeqRange, fold_case};
use rusqlite::{Row, params};

use crate::database::{Result, SqliteCore};
use crate::read::ReadQueries;
use crate::rows::{self, signed, unsigned};
use crate::sql;

impl SqliteCore {
    /// # Errors
    /// [`crate::errors::DbError`], as for every operation in this module.
    pub fn add_message(&mut self, message: &OutboxMessage, max_messages: u32) -> Result<u64> {
        let owner = Owner { tenant: message.tenant.clone(), environment: message.environment.clone() };
        let owner_id = self.intern_owner(&owner)?;
        let body = rows::to_json(message)?;
        self.conn.prepare_cached(sql::ADD_OUTBOX)?.execute(params![owner_id, fold_case(&message.to), body])?;
        let seq = self.conn.last_insert_rowid();
        self.adjust_counter("outbox", 1);
        let excess_count = self.counter_value("outbox")? - i64::from(max_messages);
        if excess_count > 0 {
            let deleted_count = self.conn.prepare_cached(sql::TRIM_OUTBOX)?.execute([excess_count])?;
            self.adjust_counter("outbox", -i64::try_from(deleted_count).unwrap_or(0));
        }
        Ok(unsigned(seq))
    }

    /// # Errors
    /// As [`SqliteCore::add_message`].
    pub fn clear_messages(&mut self, owner: &Owner, to: Option<&str>) -> Result<u64> {
        let Some(owner_id) = self.reads().owner_id(owner)? else { return Ok(0) };
        let deleted_count = match to {
            None => self.conn.prepare_cached(sql::CLEAR_OUTBOX)?.execute([owner_id])?,
            Some(to) => self.conn.prepare_cached(sql::CLEAR_OUTBOX_TO)?.execute(params![owner_id, fold_case(to)])?,
        };
        self.adjust_counter("outbox", -i64::try_from(deleted_count).unwrap_or(0));
        Ok(deleted_count as u64)
    }
}

impl ReadQueries<'_> {
    /// # Errors
    /// As [`SqliteCore::add_message`].
    pub fn list_messages(
        &self,
        owner: &Owner,
        to: Option<&str>,
        range: SeqRange,
        limit: u16,
    ) -> Result<Vec<OutboxMessage>> {
        let Some(owner_id) = self.owner_id(owner)? else { return Ok(Vec::new()) };
        let after = signed(range.after.unwrap_or(0).min(i64::MAX as u64));
        let before = signed(range.before.unwrap_or(u64::MAX).min(i64::MAX as u64));
        let from_row = |row: &Row<'_>| Ok((row.get(0)?, row.get(1)?));
        let message_rows: Vec<(i64, String)> = match to {
            None => self
                .conn
                .prepare_cached(sql::OUTBOX_ALL)?
                .query_map(params![owner_id, after, limit, before], from_row)?
                .collect::<rusqlite::Result<_>>()?,
            Some(to) => self
                .conn
                .prepare_cached(sql::OUTBOX_TO)?
                .query_map(params![owner_id, after, limit, before, fold_case(to)], from_row)?
                .collect::<rusqlite::Result<_>>()?,
        };
        message_rows
            .into_iter()
            .map(|(seq, body)| {
                let message: OutboxMessage = rows::from_json("a message", &body)?;
                Ok(OutboxMessage { seq: unsigned(seq), ..message })
            })
            .collect()
    }
}
