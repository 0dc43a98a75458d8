//! Suppressions. A suppression's id contains the address key, which is specific to the owner, so a lookup needs only
//! one index.

use belfry_core::ports::deliveries::Owner;
use belfry_core::ports::suppressions::{
    MAX_SUPPRESSIONS_PER_PAGE, OnConflict, PutSuppressionResult, SuppressionEntry, SuppressionEntryPage, SuppressionId,
    max_entries,
};
use belfry_core::store_rules::suppressions;
use belfry_domain::{Key, UnixMs};
use rusqlite::{OptionalExtension, params};

use crate::database::{Result, SqliteCore};
use crate::read::ReadQueries;
use crate::{rows, sql};

/// Sorts after every sort key, so it starts the newest-first listing.
const START_CURSOR: &str = "~";

fn parse_suppression(body: &str) -> Result<SuppressionEntry> {
    rows::from_json("a suppression", body)
}

impl SqliteCore {
    /// # Errors
    /// [`crate::errors::DbError`], as for every operation in this module.
    pub fn put_suppression(
        &mut self,
        owner: &Owner,
        new_entry: &SuppressionEntry,
        on_conflict: OnConflict,
    ) -> Result<PutSuppressionResult> {
        let id = new_entry.id(owner);
        let owner_id = self.intern_owner(owner)?;
        let existing = self.reads().suppression(id)?;
        if existing.is_none() && !self.ensure_suppression_capacity(id, new_entry)? {
            return Ok(PutSuppressionResult::TooMany);
        }
        let merged_entry = suppressions::merge_entry(existing.as_ref(), new_entry, on_conflict);
        let sort_key = suppressions::sort_key(merged_entry.since, id);
        let row = params![
            owner_id,
            id.address_key.as_bytes(),
            id.rule_key.as_bytes(),
            sort_key,
            rows::to_json(&merged_entry)?
        ];
        self.conn.prepare_cached(sql::PUT_SUPPRESSION)?.execute(row)?;
        Ok(PutSuppressionResult::Stored(Box::new(merged_entry)))
    }

    /// # Errors
    /// As [`SqliteCore::put_suppression`].
    pub fn swap_suppression(
        &mut self,
        owner: &Owner,
        expected: &SuppressionEntry,
        updated: &SuppressionEntry,
    ) -> Result<bool> {
        if self.reads().suppression(updated.id(owner))?.as_ref() != Some(expected) {
            return Ok(false);
        }
        self.put_suppression(owner, updated, OnConflict::Replace).map(|_| true)
    }

    /// Whether the address has capacity for another suppression. If it is full, expired entries are deleted first.
    fn ensure_suppression_capacity(&self, id: SuppressionId, new_entry: &SuppressionEntry) -> Result<bool> {
        let (entry_count, capacity) = (self.reads().count_suppressions(id)?, max_entries(new_entry));
        if entry_count < capacity {
            return Ok(true);
        }
        let expired_keys: Vec<Vec<u8>> = self.reads().expired_suppression_keys(id, new_entry.since)?;
        for entry_key in &expired_keys {
            self.conn.prepare_cached(sql::DROP_SUPPRESSION)?.execute(params![id.address_key.as_bytes(), entry_key])?;
        }
        Ok(entry_count - expired_keys.len() < capacity)
    }

    /// # Errors
    /// As [`SqliteCore::put_suppression`].
    pub fn remove_suppression(&mut self, owner: &Owner, id: SuppressionId) -> Result<()> {
        let Some(owner_id) = self.reads().owner_id(owner)? else { return Ok(()) };
        let row = params![owner_id, id.address_key.as_bytes(), id.rule_key.as_bytes()];
        self.conn.prepare_cached(sql::LIFT_SUPPRESSION)?.execute(row)?;
        Ok(())
    }
}

impl ReadQueries<'_> {
    fn suppression(&self, id: SuppressionId) -> Result<Option<SuppressionEntry>> {
        let mut statement = self.conn.prepare_cached(sql::SUPPRESSION)?;
        let row = params![id.address_key.as_bytes(), id.rule_key.as_bytes()];
        let body: Option<String> = statement.query_row(row, |row| row.get(0)).optional()?;
        body.as_deref().map(parse_suppression).transpose()
    }

    /// Returns the entry keys of the address's expired suppressions.
    fn expired_suppression_keys(&self, id: SuppressionId, now: UnixMs) -> Result<Vec<Vec<u8>>> {
        let mut statement = self.conn.prepare_cached(sql::KEYED_SUPPRESSIONS_OF_ADDRESS)?;
        let rows =
            statement.query_map([id.address_key.as_bytes()], |row| Ok((row.get(0)?, row.get::<_, String>(1)?)))?;
        let mut expired_keys = Vec::new();
        for row in rows {
            let (entry_key, body) = row?;
            if parse_suppression(&body)?.is_expired(now) {
                expired_keys.push(entry_key);
            }
        }
        Ok(expired_keys)
    }

    fn count_suppressions(&self, id: SuppressionId) -> Result<usize> {
        let mut statement = self.conn.prepare_cached(sql::COUNT_SUPPRESSIONS)?;
        let count: i64 = statement.query_row([id.address_key.as_bytes()], |row| row.get(0))?;
        Ok(usize::try_from(count).unwrap_or(usize::MAX))
    }

    /// # Errors
    /// As [`SqliteCore::put_suppression`].
    pub fn load_suppressions(&self, address: &Key) -> Result<Vec<SuppressionEntry>> {
        let mut statement = self.conn.prepare_cached(sql::SUPPRESSIONS_OF_ADDRESS)?;
        let bodies = statement.query_map([address.as_bytes()], |row| row.get::<_, String>(0))?;
        bodies.map(|body| parse_suppression(&body?)).collect()
    }

    /// # Errors
    /// As [`SqliteCore::put_suppression`].
    pub fn suppressions(&self, owner: &Owner, after: Option<&str>, limit: u16) -> Result<SuppressionEntryPage> {
        let Some(owner_id) = self.owner_id(owner)? else { return Ok(SuppressionEntryPage::default()) };
        let after = after.and_then(suppressions::parse_cursor).unwrap_or(START_CURSOR);
        let limit = limit.clamp(1, MAX_SUPPRESSIONS_PER_PAGE);
        let mut statement = self.conn.prepare_cached(sql::SUPPRESSIONS)?;
        // Fetch one extra row to learn whether there is another page.
        let rows = statement.query_map(params![owner_id, after, limit + 1], |row| {
            Ok((row.get::<_, String>(0)?, row.get::<_, String>(1)?))
        })?;
        let entries = rows.map(|row| {
            row.map_err(Into::into).and_then(|(sort_key, body)| Ok((sort_key, Some(parse_suppression(&body)?))))
        });
        Ok(suppressions::build_page(entries.collect::<Result<_>>()?, limit.into()))
    }
}
