//! Store markers, as rows of the `meta` table.

use belfry_core::ports::markers::Marker;

use crate::database::{Result, SqliteCore};
use crate::read::ReadQueries;
use crate::schema::{VERSION, VERSION_WITH_MARKERS};
use crate::sql;

impl SqliteCore {
    pub(crate) fn set_marker(&self, marker: Marker, value: Option<&str>) -> Result<()> {
        let key = format!("marker:{}", marker.name());
        match value {
            Some(value) => self.conn.execute(sql::PUT_META, [&key, value])?,
            None => self.conn.execute(sql::DROP_MARKER, [&key])?,
        };
        let version = if self.reads().markers()?.is_empty() { VERSION } else { VERSION_WITH_MARKERS };
        Ok(self.conn.pragma_update(None, "user_version", version)?)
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
