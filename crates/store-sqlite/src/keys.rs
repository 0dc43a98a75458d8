//! API keys, the installation's secret and template snapshots.

use crate::errors::DbError;
use belfry_core::ports::api_keys::{ApiKey, ApiKeyPage, MAX_KEY_PAGE_SIZE, owner_index_entry, parse_owner_index_entry};
use belfry_core::ports::deliveries::Owner;
use belfry_core::ports::raw::RawValue;
use belfry_domain::UnixMs;
use rusqlite::{OptionalExtension, Row, params};

use crate::database::{Result, SqliteCore};
use crate::read::ReadQueries;
use crate::{rows, sql};

const SECRET_KEY: &str = "secret";

fn parse_api_key(body: &str) -> Result<ApiKey> {
    rows::from_json("an API key", body)
}

impl SqliteCore {
    /// # Errors
    /// [`DbError`], as for every operation in this module.
    pub fn create_key(&mut self, key: &ApiKey) -> Result<()> {
        let body = rows::to_json(key)?;
        self.conn.prepare_cached(sql::ADD_KEY)?.execute(params![key.id, key.hash, key.created_at.0, body])?;
        Ok(())
    }

    /// # Errors
    /// As [`SqliteCore::create_key`].
    pub fn update_key(&mut self, id: &str, update: impl FnOnce(&mut ApiKey)) -> Result<bool> {
        let body: Option<String> =
            self.conn.prepare_cached(sql::KEY_BY_ID)?.query_row([id], |row| row.get(0)).optional()?;
        let Some(body) = body else { return Ok(false) };
        let mut key = parse_api_key(&body)?;
        update(&mut key);
        self.conn.prepare_cached(sql::PUT_KEY)?.execute([id, &rows::to_json(&key)?])?;
        Ok(true)
    }

    /// # Errors
    /// As [`SqliteCore::create_key`].
    pub fn get_or_init_secret(&mut self, candidate: &[u8; 32]) -> Result<[u8; 32]> {
        self.conn.prepare_cached(sql::ADD_META)?.execute(params![SECRET_KEY, candidate])?;
        let stored_secret: Vec<u8> =
            self.conn.prepare_cached(sql::GET_META)?.query_row([SECRET_KEY], |row| row.get(0))?;
        stored_secret.try_into().map_err(|_| DbError::Corrupt("the installation's secret".into()))
    }

    /// # Errors
    /// As [`SqliteCore::create_key`].
    pub fn store_template(&mut self, now: UnixMs, version: &str, template: &RawValue) -> Result<()> {
        // Overwrite the files, because older Belfry versions stored attachments inline in them.
        let row = params![version, template.body, now.0, self.session];
        let id: i64 = self.conn.prepare_cached(sql::PUT_TEMPLATE)?.query_row(row, |row| row.get(0))?;
        // Attachment holders that are templates have negated ids, to distinguish them from notifications.
        self.detach(-id)?;
        self.attach(-id, &template.attachments)
    }
}

impl ReadQueries<'_> {
    /// # Errors
    /// As [`SqliteCore::create_key`].
    pub fn key_by_hash(&self, hash: &str) -> Result<Option<ApiKey>> {
        let body: Option<String> =
            self.conn.prepare_cached(sql::KEY_BY_HASH)?.query_row([hash], |row| row.get(0)).optional()?;
        body.as_deref().map(parse_api_key).transpose()
    }

    /// # Errors
    /// As [`SqliteCore::create_key`].
    pub fn key_by_id(&self, id: &str) -> Result<Option<ApiKey>> {
        let body: Option<String> =
            self.conn.prepare_cached(sql::KEY_BY_ID)?.query_row([id], |row| row.get(0)).optional()?;
        body.as_deref().map(parse_api_key).transpose()
    }

    /// # Errors
    /// As [`SqliteCore::create_key`].
    pub fn key_page(&self, tenant: Option<&str>, after: Option<u64>, limit: u16) -> Result<ApiKeyPage> {
        // The cursor is the `seq` of the last key listed. Keys are never deleted, so only a forged cursor is unknown.
        let cursor_seq = after.and_then(|cursor_seq| i64::try_from(cursor_seq).ok()).unwrap_or(0);
        let created_at: Option<i64> =
            self.conn.prepare_cached(sql::KEY_CREATED_AT)?.query_row([cursor_seq], |row| row.get(0)).optional()?;
        let (created_at, limit) = (created_at.unwrap_or(i64::MIN), limit.clamp(1, MAX_KEY_PAGE_SIZE));
        let from_row = |row: &Row<'_>| Ok((row.get(0)?, row.get(1)?));
        // Fetch one extra row to learn whether there is another page.
        let mut key_rows: Vec<(i64, String)> = match tenant {
            None => self
                .conn
                .prepare_cached(sql::KEYS)?
                .query_map(params![created_at, cursor_seq, limit + 1], from_row)?
                .collect::<rusqlite::Result<_>>()?,
            Some(tenant) => self
                .conn
                .prepare_cached(sql::KEYS_OF_TENANT)?
                .query_map(params![created_at, cursor_seq, limit + 1, tenant], from_row)?
                .collect::<rusqlite::Result<_>>()?,
        };
        let has_more = key_rows.len() > usize::from(limit);
        key_rows.truncate(limit.into());
        Ok(ApiKeyPage {
            next_cursor: key_rows.last().filter(|_| has_more).map(|(cursor_seq, _)| rows::unsigned(*cursor_seq)),
            keys: key_rows.iter().map(|(_, body)| parse_api_key(body)).collect::<Result<_>>()?,
        })
    }

    /// # Errors
    /// As [`SqliteCore::create_key`].
    pub fn owner_page(&self, after: Option<&Owner>, limit: u16) -> Result<Vec<Owner>> {
        let after = after.map(|owner| owner_index_entry(&owner.tenant, &owner.environment)).unwrap_or_default();
        let entries: Vec<String> = self
            .conn
            .prepare_cached(sql::KEY_OWNERS)?
            .query_map(params![after, limit.clamp(1, MAX_KEY_PAGE_SIZE)], |row| row.get(0))?
            .collect::<rusqlite::Result<_>>()?;
        let unreadable_entry = || DbError::Corrupt("the tenant index".into());
        entries.iter().map(|entry| parse_owner_index_entry(entry).ok_or_else(unreadable_entry)).collect()
    }

    /// # Errors
    /// As [`SqliteCore::create_key`].
    pub fn template(&self, version: &str) -> Result<Option<RawValue>> {
        let mut statement = self.conn.prepare_cached(sql::TEMPLATE)?;
        let template_row: Option<(i64, Vec<u8>)> =
            statement.query_row([version], |row| Ok((row.get(0)?, row.get(1)?))).optional()?;
        let Some((id, body)) = template_row else { return Ok(None) };
        Ok(Some(RawValue { body, attachments: self.attached_to(-id)? }))
    }
}
