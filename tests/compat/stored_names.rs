//! The JSON member names and enum tags that the program writes to SQLite.
//!
//! Replaying an old store cannot detect a renamed optional field that no response shows. Comparing the names in a newly
//! written store can.

use std::path::Path;

use rusqlite::Connection;
use rusqlite::types::ValueRef;
use serde_json::Value;

use crate::fixture::{Names, assert_none_removed};
use crate::installation::{Installation, Store};
use crate::program::repository_root;
use crate::scenario;

pub const SNAPSHOT: &str = "stored-names.txt";

/// Space-separated names of the JSON members whose value is the name of an enum variant.
const ENUM_MEMBER_NAMES: &str = "can channel code is kind outcome policy priority push_type standing state stop \
    suppressed_at_accept to unless urgency verb via what why";

/// Returns every JSON path in the database, such as `deliveries.body.timeline.entries[].what=attempt`.
pub fn read_stored_names(database: &Path) -> Names {
    let connection = Connection::open(database).unwrap();
    let mut tables = connection.prepare("SELECT name FROM sqlite_schema WHERE type = 'table'").unwrap();
    let mut names = Names::new();
    for table in tables.query_map([], |row| row.get::<_, String>(0)).unwrap().map(Result::unwrap) {
        let mut select = connection.prepare(&format!("SELECT * FROM \"{table}\"")).unwrap();
        let columns: Vec<String> = select.column_names().map(|column| format!("{table}.{column}")).collect();
        let mut rows = select.query([]).unwrap();
        while let Some(row) = rows.next().unwrap() {
            for (index, column) in columns.iter().enumerate() {
                if let ValueRef::Text(bytes) | ValueRef::Blob(bytes) = row.get_ref_unwrap(index)
                    && let Ok(value @ (Value::Object(_) | Value::Array(_))) = serde_json::from_slice(bytes)
                {
                    collect_json_paths(column, &value, &mut names);
                }
            }
        }
    }
    names
}

fn collect_json_paths(path: &str, value: &Value, names: &mut Names) {
    match value {
        Value::Object(members) => {
            members.iter().for_each(|(key, value)| collect_json_paths(&format!("{path}.{key}"), value, names))
        }
        Value::Array(items) => items.iter().for_each(|item| collect_json_paths(&format!("{path}[]"), item, names)),
        Value::String(text) if is_enum_variant(path, text) => drop(names.insert(format!("{path}={text}"))),
        _ => drop(names.insert(path.to_owned())),
    }
}

fn is_enum_variant(path: &str, text: &str) -> bool {
    let member = path.trim_end_matches("[]").rsplit('.').next().unwrap();
    text.len() < 32
        && ENUM_MEMBER_NAMES.split(' ').any(|tag| tag == member)
        && text.chars().all(|ch| ch.is_ascii_lowercase() || ch == '_')
}

#[test]
fn sqlite_is_written_with_the_same_json_names() {
    let mut installation = Installation::new(Store::Sqlite, &repository_root().join("tests/compat/inputs"));
    scenario::run(&mut installation);
    installation.stop();
    assert_none_removed(SNAPSHOT, &read_stored_names(&installation.store_file()));
}
