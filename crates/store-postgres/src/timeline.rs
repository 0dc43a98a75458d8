//! Tells a promoted server from the primary that it replaced, which may still accept writes. Every promotion begins a
//! timeline with a higher number.

use belfry_core::ports::history::ServerTimeline;
use parking_lot::Mutex;
use tokio_postgres::Client;

/// A WAL file's name begins with its timeline. The query fails on a standby.
const READ_TIMELINE: &str = "
    SELECT system_identifier, ('x' || left(pg_walfile_name(pg_current_wal_lsn()), 8))::bit(32)::int4
    FROM pg_control_system()";

/// Returns `None` if the server does not reveal its timeline.
pub(crate) async fn read(client: &Client) -> Option<ServerTimeline> {
    let row = client.query_typed(READ_TIMELINE, &[]).await.ok()?.pop()?;
    Some(ServerTimeline { system: row.try_get(0).ok()?, number: row.try_get(1).ok()? })
}

/// The newest timeline that any of this process's connections, or another node, has seen.
#[derive(Default)]
pub(crate) struct NewestTimeline(Mutex<Option<ServerTimeline>>);

impl NewestTimeline {
    /// Remembers `known` if it is newer, and returns the newest. A connection knows better which system is in use.
    pub fn merge(&self, known: Option<ServerTimeline>) -> Option<ServerTimeline> {
        let mut newest = self.0.lock();
        if known.is_some_and(|known| newest.is_none_or(|own| own.system == known.system && own.number < known.number)) {
            *newest = known;
        }
        *newest
    }

    /// Remembers `timeline` unless it is outdated, and returns whether it is.
    pub fn is_outdated(&self, timeline: Option<ServerTimeline>) -> bool {
        let Some(timeline) = timeline else { return false };
        let mut newest = self.0.lock();
        let is_outdated =
            newest.is_some_and(|newest| newest.system == timeline.system && newest.number > timeline.number);
        if !is_outdated {
            *newest = Some(timeline);
        }
        is_outdated
    }
}
