//! Recipient preferences, one row per recipient.

use belfry_core::ports::preferences::{PreferenceRecord, RecipientRef};
use belfry_domain::Key;
use rusqlite::{OptionalExtension, params};

use crate::database::{Result, SqliteCore};
use crate::read::ReadQueries;
use crate::{rows, sql};

impl SqliteCore {
    /// # Errors
    /// [`crate::errors::DbError`], as for every operation in this module.
    pub fn write_preferences(
        &mut self,
        recipient: &RecipientRef,
        expected: Option<&PreferenceRecord>,
        new_record: Option<&PreferenceRecord>,
    ) -> Result<bool> {
        let stored_record = self.reads().load_preferences(recipient.preferences_key())?;
        if stored_record.as_ref() == new_record {
            return Ok(true);
        }
        if stored_record.as_ref() != expected {
            return Ok(false);
        }
        let key = recipient.preferences_key();
        match new_record {
            Some(new_record) => {
                let row = params![key.as_bytes(), rows::to_json(new_record)?];
                self.conn.prepare_cached(sql::PUT_PREFERENCES)?.execute(row)?
            }
            None => self.conn.prepare_cached(sql::DROP_PREFERENCES)?.execute([key.as_bytes()])?,
        };
        Ok(true)
    }

    /// # Errors
    /// As [`SqliteCore::write_preferences`].
    pub fn remove_preferences(&mut self, recipient: &RecipientRef) -> Result<()> {
        self.conn.prepare_cached(sql::DROP_PREFERENCES)?.execute([recipient.preferences_key().as_bytes()])?;
        Ok(())
    }
}

impl ReadQueries<'_> {
    /// # Errors
    /// As [`SqliteCore::write_preferences`].
    pub fn load_preferences(&self, key: Key) -> Result<Option<PreferenceRecord>> {
        let mut statement = self.conn.prepare_cached(sql::RECIPIENT_PREFERENCES)?;
        let body: Option<String> = statement.query_row([key.as_bytes()], |row| row.get(0)).optional()?;
        body.map(|body| rows::from_json("a preference record", &body)).transpose()
    }
}
