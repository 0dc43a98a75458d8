//! Everything that the database may contain. Add a table, column or `meta` key here only once a copy carries it, or the
//! target can derive it or do without it.

use rusqlite::Connection;

use crate::database::Result;
use crate::errors::DbError;

/// Each table's copied columns, and those that are derived or transient.
const COLUMNS: &[(&str, &str, &str)] = &[
    ("api_keys", "seq body", "id hash created_at"),
    ("attached", "holder attachment", ""),
    ("attachments", "digest content", "id"),
    ("audience_rows", "broadcast upload chunk body", "seq"),
    ("broadcasts", "body", "seq owner id rev active"),
    ("cap_places", "ledger reservation latest gone_at", "seq"),
    // Moved to the history store before the copy.
    ("change_log", "", "version previous body"),
    ("claims", "id fence nonce worker lease_until alone", "delivery lease_ms"),
    ("collapse_groups", "grp newest kept_until", "id"),
    ("counts", "", "name n"),
    ("dead_tokens", "owner heard_at body", "seq id place"),
    ("deliveries", "state rev fence spent body", "seq id siblings collapse lane tenant address lease_ms alone due_at"),
    ("deliveries", "", "done_fence done_nonce done_rev ended_at receipt_until provider_ref"),
    ("devices", "owner recipient body", "seq id kind app token"),
    ("documents", "id list gone_at body", "seq stamp"),
    ("gather_slots", "grp until due_at open tenant environment", "items"),
    ("gathered", "grp until item", ""),
    ("inputs", "body", "seq template"),
    ("journal", "sink seq delivery rev state at", "notification"),
    ("lanes", "", "id name waiting sending"),
    ("meta", "key value", ""),
    ("move_queue", "", "seq changed_at lease_until"),
    ("moved_revisions", "id revision", ""),
    ("notifications", "seq repeats body", "id owner class state reference grp remembered_until keep_content_ms"),
    ("notifications", "", "ended_at hold_until content_due recipient event trace"),
    ("outbox", "seq body", "owner recipient"),
    ("owners", "tenant environment", "id"),
    ("pauses", "body", "id"),
    ("preferences", "person body", "seq"),
    ("profiles", "owner recipient body", "seq"),
    ("repeats", "notification nth line", ""),
    ("said", "broadcast body", ""),
    ("schedules", "owner name look_at body", "seq"),
    ("sinks", "name", "named_at added dropped"),
    ("subscriptions", "owner name recipient", "topic"),
    ("suppressions", "owner body", "seq address word place"),
    ("templates", "version files", "id kept_at session"),
    ("tombstones", "id fingerprint state remembered_until", "seq"),
    ("topic_mutes", "owner recipient name", ""),
    ("topics", "deleted", "id owner name subscribers"),
    ("workflow_counters", "grp name value", ""),
    ("workflow_lists", "list position record", ""),
    ("workflow_records", "id queue due_at body", "seq stamp"),
];

/// The `meta` keys that are copied through the store traits, as are the markers, and the transient ones.
const META_KEYS: [&str; 2] = [
    "secret hold change_version change_replayed",
    "hold_freed move_scan_seq move_scan_session padding probe seq_floor session",
];

/// Leaves out the tables of SQLite itself and of Litestream.
const STORED_COLUMNS: &str = "SELECT t.name, c.name FROM sqlite_schema t, pragma_table_info(t.name) c
    WHERE t.type = 'table' AND t.name NOT GLOB 'sqlite_*' AND t.name NOT GLOB '_litestream_*'";

fn is_listed(lists: [&str; 2], name: &str) -> bool {
    lists.iter().flat_map(|list| list.split(' ')).any(|listed| listed == name)
}

pub(super) fn ensure_all_known(conn: &Connection) -> Result<()> {
    let refuse = |what: String| Err(DbError::Corrupt(format!("this version cannot copy {what}").into()));
    for row in conn.prepare(STORED_COLUMNS)?.query_map([], |row| Ok((row.get(0)?, row.get(1)?)))? {
        let (table, column): (String, String) = row?;
        if !COLUMNS.iter().any(|(name, copied, derived)| *name == table && is_listed([copied, derived], &column)) {
            return refuse(format!("the column {table}.{column}"));
        }
    }
    for key in conn.prepare("SELECT key FROM meta WHERE key NOT GLOB 'marker:*'")?.query_map([], |row| row.get(0))? {
        let key: String = key?;
        if !is_listed(META_KEYS, &key) {
            return refuse(format!("the meta key {key}"));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use belfry_core::ports::copy::Section;
    use rusqlite::params_from_iter;

    use super::*;
    use crate::copy::queries::queries_of;

    fn new_database() -> Connection {
        let conn = Connection::open_in_memory().unwrap();
        crate::schema::create_tables(&conn).unwrap();
        conn
    }

    #[test]
    fn every_column_is_copied_or_listed_as_derived() {
        assert_eq!(ensure_all_known(&new_database()), Ok(()));
    }

    #[test]
    fn anything_unknown_is_refused() {
        for (change, name) in [
            ("CREATE TABLE badges (id)", "badges.id"),
            ("ALTER TABLE profiles ADD COLUMN state", "profiles.state"),
            ("INSERT INTO meta VALUES ('licence', 1)", "licence"),
        ] {
            let conn = new_database();
            conn.execute_batch(change).unwrap();
            assert!(ensure_all_known(&conn).unwrap_err().to_string().ends_with(name));
        }
    }

    #[test]
    fn no_batch_scans_or_sorts_its_table() {
        let conn = new_database();
        for query in [Section::Live, Section::Records, Section::Counters].into_iter().flat_map(queries_of) {
            let mut statement = conn.prepare(&format!("EXPLAIN QUERY PLAN {}", query.sql())).unwrap();
            let key = params_from_iter(query.key.split(',').map(|_| 0));
            for step in statement.query_map(key, |row| row.get::<_, String>(3)).unwrap() {
                assert!(step.as_ref().unwrap().starts_with("SEARCH"), "{}: {step:?}", query.table);
            }
        }
    }
}
