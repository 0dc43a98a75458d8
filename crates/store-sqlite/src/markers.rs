//! Store markers, as rows of the `meta` table.

use std::path::Path;

use belfry_core::ports::markers::{Marker, Markers};
use rusqlite::{Connection, OpenFlags};

use crate::database::{Result, SqliteCore};
use crate::read::ReadQueries;
use crate::schema::VERSION_WITH_MARKERS;
use crate::sql;

/// Returns the markers of a database that a server may have locked, or `None` if they cannot be read.
#[must_use]
pub fn read_markers(database: &Path) -> Option<Markers> {
    let conn = Connection::open_with_flags(database, OpenFlags::SQLITE_OPEN_READ_ONLY).ok()?;
    let rows = ReadQueries { conn: &conn }.markers().ok()?;
    rows.into_iter().map(|(name, value)| Some((Marker::from_name(&name).ok()?, value))).collect()
}

impl SqliteCore {
    pub(crate) fn set_marker(&self, marker: Marker, value: Option<&str>) -> Result<()> {
        let key = format!("marker:{}", marker.name());
        match value {
            Some(value) => self.conn.execute(sql::PUT_META, [&key, value])?,
            None => self.conn.execute(sql::DROP_MARKER, [&key])?,
        };
        Ok(self.conn.pragma_update(None, "user_version", VERSION_WITH_MARKERS)?)
    }
}

impl ReadQueries<'_> {
    /// Returns names and values.
    pub(crate) fn markers(&self) -> Result<Vec<(String, String)>> {
        let mut statement = self.conn.prepare_cached(sql::MARKERS)?;
        let rows = statement.query_map([], |row| Ok((row.get(0)?, row.get(1)?)))?;
        Ok(rows.collect::<rusqlite::Result<_>>()?)
    }
}
