//! Tombstones of records that have moved to the history store. Each is an ordinary tombstone plus a row in
//! `moved_revisions`, which a trigger deletes together with the tombstone.

use belfry_core::ports::history::{LiveState, MovedTombstone, RebuiltTombstone};
use belfry_domain::notification::Tombstone;
use belfry_domain::{NotificationId, UnixMs};
use rusqlite::{OptionalExtension, params};

use super::MAX_POSITION;
use crate::database::{Result, SqliteCore};
use crate::errors::DbError;
use crate::read::ReadQueries;
use crate::rows::{FingerprintColumn, notification_key, signed, unsigned};
use crate::sql;

const DAY_MS: i64 = 86_400_000;

impl SqliteCore {
    pub(super) fn replace_with_moved(&mut self, moved: &MovedTombstone) -> Result<bool> {
        let id = moved.tombstone.id;
        let Some(seq) = self.reads().notification_seq(id)? else {
            return Ok(matches!(self.reads().tombstone_state(id)?, LiveState::Moved(stored) if stored == *moved));
        };
        if self.reads().finished_revision(seq)? != Some(moved.revision) {
            return Ok(false);
        }
        // Retain the template, because the moved content still refers to it. The time is rounded up to a whole day, so
        // that the template's row is rarely rewritten.
        let needed_until = (moved.tombstone.dedup_until.0 / DAY_MS + 1).saturating_mul(DAY_MS);
        self.conn.prepare_cached(sql::EXTEND_TEMPLATE_RETENTION)?.execute([seq, needed_until])?;
        self.delete_record(seq)?;
        self.conn.prepare_cached(sql::UNQUEUE_MOVE)?.execute([seq])?;
        self.raise_seq_floor(seq)?;
        self.put_tombstone(&moved.tombstone, Some(moved.revision))?;
        self.needs_vacuum = true;
        Ok(true)
    }

    pub(super) fn erase_moved(&self, tombstone: &Tombstone, now: UnixMs) -> Result<bool> {
        if self.reads().notification_seq(tombstone.id)?.is_some() {
            return Ok(false);
        }
        if matches!(self.reads().tombstone_state(tombstone.id)?, LiveState::Moved(_)) {
            self.put_erased_tombstone(tombstone, now)?;
        }
        Ok(true)
    }

    pub(super) fn rebuild_tombstone(&self, rebuilt: &RebuiltTombstone, now: UnixMs) -> Result<bool> {
        let RebuiltTombstone { tombstone, moved_revision, position } = rebuilt;
        if *position <= MAX_POSITION {
            self.raise_seq_floor(signed(*position))?;
        }
        if self.reads().notification_seq(tombstone.id)?.is_some() {
            return Ok(false);
        }
        match (self.reads().tombstone_state(tombstone.id)?, *moved_revision) {
            (LiveState::Deleted(stored), _) if stored.dedup_until > now => {}
            (LiveState::Moved(stored), Some(revision))
                if revision <= stored.revision && stored.tombstone.dedup_until > now => {}
            (_, Some(revision)) => self.put_tombstone(tombstone, Some(revision))?,
            (_, None) => self.put_erased_tombstone(tombstone, now)?,
        }
        Ok(true)
    }

    /// Stores the tombstone if it has not expired and its id has neither a record nor a tombstone.
    pub(crate) fn tombstone_if_unused(&self, tombstone: &Tombstone, now: UnixMs) -> Result<()> {
        let id = tombstone.id;
        let is_unused = self.reads().notification_seq(id)?.is_none() && self.reads().tombstone(id)?.is_none();
        if is_unused && tombstone.dedup_until > now { self.put_tombstone(tombstone, None) } else { Ok(()) }
    }

    /// Replaces any stored tombstone with an ordinary one, or deletes it if the deduplication window has ended.
    fn put_erased_tombstone(&self, tombstone: &Tombstone, now: UnixMs) -> Result<()> {
        if tombstone.dedup_until > now {
            self.put_tombstone(tombstone, None)
        } else {
            self.delete_tombstone(tombstone.id)
        }
    }

    fn put_tombstone(&self, tombstone: &Tombstone, moved_revision: Option<u64>) -> Result<()> {
        // Delete explicitly: replacing the row would not run the trigger that clears `moved_revisions`.
        self.delete_tombstone(tombstone.id)?;
        let (id, fingerprint) = (notification_key(&tombstone.id), FingerprintColumn(tombstone.fingerprint.clone()));
        let row = params![id, fingerprint, tombstone.state.name(), tombstone.dedup_until.0];
        self.conn.prepare_cached(sql::ADD_TOMBSTONE)?.execute(row)?;
        if let Some(revision) = moved_revision {
            self.conn.prepare_cached(sql::ADD_MOVED_REVISION)?.execute(params![id, signed(revision)])?;
        }
        Ok(())
    }

    pub(super) fn delete_tombstone(&self, id: NotificationId) -> Result<()> {
        self.conn.prepare_cached(sql::DROP_TOMBSTONE_BY_ID)?.execute([notification_key(&id)])?;
        Ok(())
    }
}

impl ReadQueries<'_> {
    pub(super) fn live_state(&self, id: NotificationId) -> Result<LiveState> {
        let Some(seq) = self.notification_seq(id)? else { return self.tombstone_state(id) };
        let record =
            self.load_record(seq)?.ok_or_else(|| DbError::Corrupt("a record without its notification".into()))?;
        Ok(LiveState::Record(Box::new(record)))
    }

    /// Returns the state of an id that has no record.
    pub(super) fn tombstone_state(&self, id: NotificationId) -> Result<LiveState> {
        let Some(tombstone) = self.tombstone(id)? else { return Ok(LiveState::Absent) };
        let mut statement = self.conn.prepare_cached(sql::MOVED_REVISION)?;
        Ok(match statement.query_row([notification_key(&id)], |row| row.get(0)).optional()? {
            Some(revision) => LiveState::Moved(MovedTombstone { tombstone, revision: unsigned(revision) }),
            None => LiveState::Deleted(tombstone),
        })
    }
}
