//! The JSON member names and enum tags that the program writes to SQLite.
//!
//! Replaying an old store cannot detect a renamed optional field that no response shows. Comparing the names in a newly
//! written store can.

use std::path::Path;

use rusqlite::Connection;
use rusqlite::types::ValueRef;
use serde_json::Value;

use crate::fixture::{Fixture, Names};
use crate::raw_store::sealing_key;

pub const SNAPSHOT: &str = "stored-names.txt";

/// Space-separated names of the JSON members whose value is the name of an enum variant.
const ENUM_MEMBER_NAMES: &str = "can channel code is kind outcome policy priority push_type standing state stop \
    suppressed_at_accept to unless urgency verb via what why";

/// The kinds of encrypted record whose names are compared, each with a member that identifies it. Statistics and other
/// records whose members depend on timing are left out.
const ENCRYPTED_KINDS: [(&str, &str); 11] = [
    ("brand", "logo_url"),
    ("template", "publications"),
    ("template_version", "sources"),
    ("workflow", "definition"),
    ("trigger", "phase"),
    ("trigger_content", "program"),
    ("batch", "closes_at"),
    ("inbox", "entries"),
    ("inbox_message", "payload"),
    ("endpoint", "url"),
    ("templates.files", "files"),
];

/// Returns every JSON path in the database, such as `deliveries.body.timeline.entries[].what=attempt`.
pub fn read_stored_names(database: &Path) -> Names {
    let connection = Connection::open(database).unwrap();
    let mut tables = connection.prepare("SELECT name FROM sqlite_schema WHERE type = 'table'").unwrap();
    let mut names = Names::new();
    let key = sealing_key();
    for table in tables.query_map([], |row| row.get::<_, String>(0)).unwrap().map(Result::unwrap) {
        let mut select = connection.prepare(&format!("SELECT * FROM \"{table}\"")).unwrap();
        let columns: Vec<String> = select.column_names().map(|column| format!("{table}.{column}")).collect();
        let mut rows = select.query([]).unwrap();
        while let Some(row) = rows.next().unwrap() {
            for (index, column) in columns.iter().enumerate() {
                let (ValueRef::Text(bytes) | ValueRef::Blob(bytes)) = row.get_ref_unwrap(index) else { continue };
                if let Ok(value @ (Value::Object(_) | Value::Array(_))) = serde_json::from_slice(bytes) {
                    collect_json_paths(column, &value, &mut names);
                } else if let Some((kind, value)) = key.open_bytes(bytes).as_deref().and_then(parse_decrypted) {
                    collect_json_paths(kind, &value, &mut names);
                }
            }
        }
    }
    names
}

/// Parses a document, which is a JSON pair of its key and value, or a workflow record, which follows its 12-byte key.
fn parse_decrypted(plaintext: &[u8]) -> Option<(&'static str, Value)> {
    let document = serde_json::from_slice::<(String, Value)>(plaintext).map(|(_, value)| value);
    let value = document.or_else(|_| serde_json::from_slice(&plaintext[12..])).ok()?;
    let (kind, _) = ENCRYPTED_KINDS.into_iter().find(|(_, member)| value.get(member).is_some())?;
    Some((kind, value))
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

/// Fails if a name that `release` wrote has gone.
pub fn assert_none_removed(release: &Fixture, database: &Path) {
    let names = read_stored_names(database);
    let recorded = release.read_names(SNAPSHOT);
    // If a run is slow enough for a worker to recheck a waiting delivery, its reason also appears in the timeline.
    let without_timeline = |name: &String| name.replace(".timeline.entries[].why=", ".why=");
    let mut removed_names = &recorded - &names;
    removed_names.retain(|name| !names.contains(&without_timeline(name)));
    assert!(removed_names.is_empty(), "entries of {SNAPSHOT} have disappeared: {removed_names:#?}");
}
