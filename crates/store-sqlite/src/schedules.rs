//! Schedules, one row each.

use async_trait::async_trait;
use belfry_core::ports::deliveries::Owner;
use belfry_core::ports::schedules::{
    DueSchedules, MAX_DUE_SCHEDULES, MAX_SCHEDULE_PAGE_SIZE, MAX_SCHEDULES, Schedule, SchedulePage, ScheduleRecord,
    ScheduleStore, WriteScheduleResult,
};
use belfry_core::store_rules::schedules;
use belfry_domain::UnixMs;
use rusqlite::{OptionalExtension, params};

use crate::database::{Result, SqliteCore};
use crate::errors::StoreResult;
use crate::read::ReadQueries;
use crate::store::SqliteStore;
use crate::writer::AckMode::{Committed, OnDisk};
use crate::{rows, sql};

#[async_trait]
impl ScheduleStore for SqliteStore {
    async fn write_schedule(
        &self,
        owner: &Owner,
        name: &str,
        expected: Option<&str>,
        new_schedule: Option<&Schedule>,
    ) -> StoreResult<WriteScheduleResult> {
        let (owner, name, expected) = (owner.clone(), name.to_owned(), expected.map(str::to_owned));
        let new_schedule = new_schedule
            .map(|new_schedule| {
                Ok::<_, crate::errors::DbError>((new_schedule.next_due(), rows::to_json(new_schedule)?))
            })
            .transpose()?;
        let operation = move |db: &mut SqliteCore, _| {
            db.write_schedule((&owner, &name), expected.as_deref(), new_schedule.as_ref())
        };
        self.executor.write(OnDisk, operation).await
    }

    async fn get_schedule(&self, owner: &Owner, name: &str) -> StoreResult<Option<ScheduleRecord>> {
        let (owner, name) = (owner.clone(), name.to_owned());
        let stored_json = self.executor.read(move |reads, _| reads.schedule_json(&owner, &name)).await?;
        stored_json.map(schedules::parse_record).transpose()
    }

    async fn list_schedules(&self, owner: &Owner, after: Option<&str>, limit: u16) -> StoreResult<SchedulePage> {
        let (owner, after) = (owner.clone(), after.unwrap_or_default().to_owned());
        self.executor
            .read(move |reads, _| reads.schedules(&owner, &after, limit.clamp(1, MAX_SCHEDULE_PAGE_SIZE)))
            .await
    }

    async fn take_due_schedules(&self, now: UnixMs, retry_at: UnixMs, limit: u16) -> StoreResult<DueSchedules> {
        // Check with a read first, because usually nothing is due and no write is needed.
        let next_check = self.executor.read(|reads, _| reads.next_schedule_check(i64::MIN)).await?;
        if next_check.is_none_or(|next_check| next_check > now) {
            return Ok(DueSchedules { next_due: next_check, ..DueSchedules::default() });
        }
        self.executor
            .write(Committed, move |db, _| db.take_due_schedules(now, retry_at, limit.clamp(1, MAX_DUE_SCHEDULES)))
            .await
    }
}

impl SqliteCore {
    /// # Errors
    /// [`crate::errors::DbError`], as for every operation in this module.
    fn write_schedule(
        &mut self,
        (owner, name): (&Owner, &str),
        expected: Option<&str>,
        new_row: Option<&(Option<UnixMs>, String)>,
    ) -> Result<WriteScheduleResult> {
        let current_json = self.reads().schedule_json(owner, name)?;
        let is_unchanged = current_json.as_deref() == new_row.map(|(_, body)| body.as_str());
        if !is_unchanged && current_json.as_deref() != expected {
            return Ok(WriteScheduleResult::Conflict);
        }
        let owner_id = self.intern_owner(owner)?;
        let Some((check_at, body)) = new_row else {
            self.conn.prepare_cached(sql::DROP_SCHEDULE)?.execute(params![owner_id, name])?;
            return Ok(WriteScheduleResult::Done);
        };
        if current_json.is_none() {
            let schedule_count: i64 =
                self.conn.prepare_cached(sql::COUNT_SCHEDULES)?.query_row([owner_id], |row| row.get(0))?;
            if usize::try_from(schedule_count).is_ok_and(|schedule_count| schedule_count >= MAX_SCHEDULES) {
                return Ok(WriteScheduleResult::TooMany);
            }
        }
        let row = params![owner_id, name, check_at.map(|at| at.0), body];
        self.conn.prepare_cached(sql::PUT_SCHEDULE)?.execute(row)?;
        Ok(WriteScheduleResult::Done)
    }

    fn take_due_schedules(&mut self, now: UnixMs, retry_at: UnixMs, limit: u16) -> Result<DueSchedules> {
        let mut batch = DueSchedules::default();
        let mut statement = self.conn.prepare_cached(sql::DUE_SCHEDULES)?;
        let rows = statement.query_map(params![now.0, limit], |row| Ok((row.get(0)?, row.get(1)?)))?;
        let due_rows: Vec<(i64, String)> = rows.collect::<rusqlite::Result<_>>()?;
        for (seq, body) in due_rows {
            self.conn.prepare_cached(sql::POSTPONE_SCHEDULE_CHECK)?.execute([seq, retry_at.0])?;
            match schedules::parse_record(body) {
                Ok(schedule) => batch.schedules.push(schedule),
                Err(_) => batch.unreadable_count += 1,
            }
        }
        batch.next_due = self.reads().next_schedule_check(i64::MIN)?;
        Ok(batch)
    }
}

impl ReadQueries<'_> {
    /// Returns a schedule's stored JSON.
    fn schedule_json(&self, owner: &Owner, name: &str) -> Result<Option<String>> {
        let Some(owner_id) = self.owner_id(owner)? else { return Ok(None) };
        let mut statement = self.conn.prepare_cached(sql::SCHEDULE)?;
        Ok(statement.query_row(params![owner_id, name], |row| row.get(0)).optional()?)
    }

    fn schedules(&self, owner: &Owner, after: &str, limit: u16) -> Result<SchedulePage> {
        let Some(owner_id) = self.owner_id(owner)? else { return Ok(SchedulePage::default()) };
        let mut statement = self.conn.prepare_cached(sql::SCHEDULES)?;
        // Fetch one extra row to learn whether there is another page.
        let rows = statement.query_map(params![owner_id, after, limit + 1], |row| Ok((row.get(0)?, row.get(1)?)))?;
        Ok(schedules::build_page(rows.collect::<rusqlite::Result<_>>()?, limit.into()))
    }

    /// Returns the earliest time later than `after` at which a schedule must be checked.
    fn next_schedule_check(&self, after: i64) -> Result<Option<UnixMs>> {
        let mut statement = self.conn.prepare_cached(sql::NEXT_SCHEDULE_CHECK)?;
        Ok(statement.query_row([after], |row| row.get(0)).optional()?.map(UnixMs))
    }
}
