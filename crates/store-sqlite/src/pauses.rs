//! Storage for pauses, and the listing of waiting deliveries.

use belfry_core::ports::holds::HeldPage;
use belfry_core::ports::pauses::{MAX_PAUSES, PauseId, PauseRecord, PutPauseResult, WaitingPage};
use belfry_core::stored;
use belfry_domain::{Delivery, Notification, UnixMs};
use rusqlite::{OptionalExtension, params};

use crate::database::{Result, SqliteCore};
use crate::read::ReadQueries;
use crate::{rows, sql};

fn parse_pause(body: &str) -> Result<PauseRecord> {
    Ok(stored::decode("a pause", body.as_bytes())?)
}

impl SqliteCore {
    /// # Errors
    /// [`crate::errors::DbError`], as for every operation in this module.
    pub fn put_pause(&mut self, record: &PauseRecord) -> Result<PutPauseResult> {
        let id = record.id();
        let existing = self.reads().pause(id)?;
        if existing.is_none() && self.reads().pauses()?.len() >= MAX_PAUSES {
            return Ok(PutPauseResult::TooMany);
        }
        let active_record = existing.filter(|existing| !existing.pause.is_expired(record.pause.since));
        let mut pause = Box::new(record.clone());
        if let Some(active_record) = &active_record {
            pause.pause.since = active_record.pause.since;
        }
        let row = params![id.0.as_bytes(), rows::to_json(&*pause)?];
        self.conn.prepare_cached(sql::PUT_PAUSE)?.execute(row)?;
        Ok(PutPauseResult::Stored { pause, is_new: active_record.is_none() })
    }

    /// # Errors
    /// As [`SqliteCore::put_pause`].
    pub fn delete_pause(&mut self, id: PauseId) -> Result<Option<PauseRecord>> {
        let deleted_record = self.reads().pause(id)?;
        self.conn.prepare_cached(sql::DROP_PAUSE)?.execute([id.0.as_bytes()])?;
        Ok(deleted_record)
    }

    /// # Errors
    /// As [`SqliteCore::put_pause`].
    pub fn delete_expired_pauses(&mut self, now: UnixMs) -> Result<Vec<PauseRecord>> {
        let mut expired_records = self.reads().pauses()?;
        expired_records.retain(|record| record.pause.is_expired(now));
        for record in &expired_records {
            self.conn.prepare_cached(sql::DROP_PAUSE)?.execute([record.id().0.as_bytes()])?;
        }
        Ok(expired_records)
    }
}

impl ReadQueries<'_> {
    fn pause(&self, id: PauseId) -> Result<Option<PauseRecord>> {
        let mut statement = self.conn.prepare_cached(sql::PAUSE)?;
        let body: Option<String> = statement.query_row([id.0.as_bytes()], |row| row.get(0)).optional()?;
        body.as_deref().map(parse_pause).transpose()
    }

    /// # Errors
    /// As [`SqliteCore::put_pause`].
    pub fn pauses(&self) -> Result<Vec<PauseRecord>> {
        let mut statement = self.conn.prepare_cached(sql::PAUSES)?;
        let bodies = statement.query_map([], |row| row.get::<_, String>(0))?;
        bodies.map(|body| parse_pause(&body?)).collect()
    }

    /// # Errors
    /// As [`SqliteCore::put_pause`].
    pub fn waiting_deliveries(
        &self,
        after: Option<&str>,
        limit: u16,
        include_notifications: bool,
    ) -> Result<WaitingPage> {
        self.load_waiting_page(self.list_due_by((i64::MAX, ""), after, limit)?, include_notifications)
    }

    pub(super) fn load_waiting_page(&self, page: HeldPage, include_notifications: bool) -> Result<WaitingPage> {
        let with_notification = |delivery: Delivery| -> Result<(Delivery, Option<Notification>)> {
            let notification = if include_notifications { self.load_notification(&delivery)? } else { None };
            Ok((delivery, notification))
        };
        let deliveries = page.deliveries.into_iter().map(with_notification).collect::<Result<_>>()?;
        Ok(WaitingPage { deliveries, next_cursor: page.next_cursor })
    }

    pub(super) fn load_notification(&self, delivery: &Delivery) -> Result<Option<Notification>> {
        let Some(seq) = self.notification_seq(delivery.notification)? else { return Ok(None) };
        let mut statement = self.conn.prepare_cached(sql::NOTIFICATION)?;
        let body: Option<String> = statement.query_row([seq], |row| row.get("body")).optional()?;
        body.as_deref().map(rows::parse_notification).transpose()
    }
}
